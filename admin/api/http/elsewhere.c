#include "admin/api/http/elsewhere.h"

#include "core/base/origin.h"

#include "build_info.h"
#include "core/json/write.h"

/* Appends the origins of the first n of the other schedulers, each after a blank. */
static void add_origins(const struct lead *lead, uint32_t n, bool only_https, struct buf *out)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct zk_endpoint *e = &lead_others(lead)->v[i];
        if (!only_https) {
            buf_addc(out, ' ');
            origin_write(out, "http", e->host, e->port);
        }
        if (e->https_port) {
            buf_addc(out, ' ');
            origin_write(out, "https", e->host, e->https_port);
        }
    }
}

void elsewhere_write(const struct lead *lead, bool only_https, struct buf *out)
{
    if (lead) add_origins(lead, lead_others(lead)->n_present, only_https, out);
}

void elsewhere_write_json(const struct lead *lead, bool only_https, struct buf *out)
{
    struct buf origins = { 0 };
    elsewhere_write(lead, only_https, &origins);
    buf_addc(out, '[');
    for (struct str rest = str_trim(str_c(buf_cstr(&origins))); rest.n;)
        json_add_string_element(out, str_cut(&rest, ' '));
    buf_addc(out, ']');
    buf_release(&origins);
}

void elsewhere_tell_client(const struct lead *lead, bool only_https, struct http_request *r)
{
    if (!str_has_prefix(http_request_header(r, "User-Agent"), "aurora")) return;
    http_add_header(r, RELEASE_HEADER, STR(BUILD_VERSION));

    struct buf origins = { 0 };
    elsewhere_write(lead, only_https, &origins);
    if (origins.len) http_add_header(r, SCHEDULERS_HEADER, str_trim(str_c(buf_cstr(&origins))));
    buf_release(&origins);
}

bool elsewhere_is(const struct lead *lead, struct str origin)
{
    if (!lead || !origin.n) return false;
    struct buf origins = { 0 };
    add_origins(lead, lead_others(lead)->n, false, &origins);
    bool found = str_list_has(buf_str(&origins), ' ', origin);
    buf_release(&origins);
    return found;
}
