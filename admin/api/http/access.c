#include "admin/api/http/access.h"

enum auth_verdict access_check_read(struct auth *a, struct str user, const struct route *route, struct denial *why)
{
    if (route->traits & PUBLIC) return AUTH_ALLOWED;
    return route->traits & ALL_USERS ? auth_read(a, user, why) : auth_read_job(a, user, NULL, why);
}

static bool deny_page(struct page *p, struct denial *why)
{
    p->status = 403;
    p->content_type = TYPE_JSON;
    exchange_write_error(buf_cstr(&why->message), p->out);
    denial_attach(why, p->request);
    denial_release(why);
    return false;
}

bool access_allows_job(struct page *p, const struct api_job_key *job)
{
    struct denial why = { 0 };
    return auth_read_job(p->site->c.auth, p->user, job, &why) == AUTH_ALLOWED || deny_page(p, &why);
}

static bool has_data_or_secrets(const struct launch_plan *plan)
{
    const struct api_container *c = plan->task->container;
    if (c && c->mesos && c->mesos->n_volumes) return true;
    return plan->has_data || launch_command(plan)->has_storage || plan->secrets.n || plan->is_unreadable;
}

/* The output, and the directories in which clients look for it. Only Thermos writes into .logs. */
static bool is_output(const struct launch_plan *plan, struct str path)
{
    if (!path.n || str_eq(path, STR("stdout")) || str_eq(path, STR("stderr"))) return true;
    if (str_has_prefix(path, "sandbox/")) (void)str_cut(&path, '/');
    return str_eq(path, STR(".logs")) || (plan->kind == LAUNCH_EXECUTOR && str_has_prefix(path, ".logs/"));
}

bool access_allows_file(struct page *p, const struct launch_plan *plan, struct str path)
{
    /* Any other path counts as data, because it may be a link or a copy. */
    if (is_output(plan, path) || !has_data_or_secrets(plan)) return access_allows_job(p, plan->task->job);

    struct denial why = { 0 };
    return auth_read_data(p->site->c.auth, p->user, plan->task->job, &why) == AUTH_ALLOWED || deny_page(p, &why);
}
