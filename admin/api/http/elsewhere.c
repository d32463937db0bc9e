#include "admin/api/http/elsewhere.h"

#include "admin/server/cluster/schedulers.h"
#include "core/base/origin.h"

#include "build_info.h"

static void add_origins(const struct zk_endpoint *e, struct buf *out)
{
    buf_addc(out, ' ');
    origin_write(out, "http", e->host, e->port);
    if (!e->https_port) return;
    buf_addc(out, ' ');
    origin_write(out, "https", e->host, e->https_port);
}

void elsewhere_write(const struct lead *lead, struct buf *out)
{
    const struct schedulers_list *l = lead ? lead_others(lead) : NULL;
    for (uint32_t i = 0; l && i < l->n_present; i++) add_origins(&l->v[i], out);
}

static const char *next_word(struct buf *words, char **rest)
{
    if (!*rest) buf_cstr(words);
    return strtok_r(*rest ? NULL : (char *)words->data, " ", rest);
}

/* The addresses have no characters that JSON escapes (see zk_service_read). */
void elsewhere_write_json(const struct lead *lead, bool only_https, struct buf *out)
{
    struct buf origins = { 0 };
    elsewhere_write(lead, &origins);
    char *rest = NULL;
    const char *comma = "";
    buf_addc(out, '[');
    for (const char *w; (w = next_word(&origins, &rest));) {
        if (only_https && !str_has_prefix(str_c(w), "https:")) continue;
        buf_addf(out, "%s\"%s\"", comma, w);
        comma = ",";
    }
    buf_addc(out, ']');
    buf_release(&origins);
}

void elsewhere_tell_client(const struct lead *lead, bool only_https, struct http_request *r)
{
    if (!str_has_prefix(http_request_header(r, "User-Agent"), "aurora")) return;
    http_add_header(r, RELEASE_HEADER, STR(BUILD_VERSION));
    if (!lead) return;

    struct buf origins = { 0 }, header = { 0 };
    elsewhere_write(lead, &origins);
    char *rest = NULL;
    for (const char *w; (w = next_word(&origins, &rest));)
        if (!only_https || str_has_prefix(str_c(w), "https:")) buf_addf(&header, "%s%s", header.len ? " " : "", w);
    if (header.len) http_add_header(r, SCHEDULERS_HEADER, str_c(buf_cstr(&header)));
    buf_release(&origins);
    buf_release(&header);
}

bool elsewhere_is(const struct lead *lead, struct str origin)
{
    const struct schedulers_list *l = lead && origin.n ? lead_others(lead) : NULL;
    struct buf origins = { 0 };
    for (uint32_t i = 0; l && i < l->n; i++) add_origins(&l->v[i], &origins);
    char *rest = NULL;
    const char *w;
    while ((w = next_word(&origins, &rest)) && !str_eq(str_c(w), origin)) continue;
    buf_release(&origins);
    return w != NULL;
}
