#include "admin/api/http/access.h"

#include "core/json/write.h"

enum auth_verdict access_check_read(struct auth *a, struct str user, const struct route *route, struct buf *why)
{
    if (route->traits & PUBLIC) return AUTH_ALLOWED;
    return route->traits & ALL_USERS ? auth_read(a, user, why) : auth_read_job(a, user, NULL, why);
}

bool access_allows_job(struct page *p, const struct api_job_key *job)
{
    struct buf why = { 0 };
    if (auth_read_job(p->site->c.auth, p->user, job, &why) == AUTH_ALLOWED) return true;

    p->status = 403;
    p->content_type = TYPE_JSON;
    json_begin_object(p->out);
    json_add_string_field(p->out, "error", str_c(buf_cstr(&why)));
    json_end_object(p->out);
    buf_release(&why);
    return false;
}
