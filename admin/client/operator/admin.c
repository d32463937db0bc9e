#include "admin/client/operator/admin.h"

#include "admin/client/lib/input_file.h"
#include "core/base/order.h"

#include <stdlib.h>

struct admin_options admin;
struct host_options host_options;

static bool ignored;

const struct option admin_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER", parse_text, &admin.cluster, "the name of the cluster in clusters.json"),
    FLAG("bypass-leader-redirect", 0, &client.bypass_redirect,
         "send the request to this scheduler, even if it is not the leader"),
    FLAG("quiet", 'q', &ignored, NULL),
    OPTIONS_END,
};

const struct option host_option_table[] = {
    VALUE("hosts", 0, "HOST,..", parse_text, &host_options.list, "the hosts"),
    VALUE("filename", 0, "FILE", parse_text, &host_options.file, "a file with one host per line"),
    OPTIONS_END,
};

enum status admin_cluster(struct cluster **ret)
{
    if (!admin.cluster && !cluster_has_default())
        return fail(STATUS_CRASH,
                    "An argument is missing. The first one is the cluster; clusters.json has %s.\nTry '%s --help'.",
                    cluster_names(), client.command);
    return cluster_find(admin.cluster ? admin.cluster : DEFAULT_CLUSTER, ret);
}

/* ---- hosts ---- */

/* Sorts them, and removes duplicates. */
static void tidy(struct hosts *h)
{
    uint32_t n = 0;
    if (h->n) qsort(h->v, h->n, sizeof(*h->v), compare_str);
    for (uint32_t i = 0; i < h->n; i++)
        if (!i || !str_eq(h->v[i], h->v[i - 1])) h->v[n++] = h->v[i];
    h->n = n;
}

enum status hosts_read(const char *list, const char *file, struct hosts *ret)
{
    if (list && file) return fail(STATUS_CRASH, "Give either a list of hosts or a file, not both.");
    struct str text = str_c(list);
    if (file && input_file_read(file, &text)) return STATUS_CRASH;

    *ret = (struct hosts){ 0 };
    for (uint32_t number = 1; text.n; number++) {
        for (struct str line = input_file_line(&text); line.n;) {
            struct str host = arena_str(&client.arena, str_trim(str_cut(&line, ',')));
            if (strpbrk(host.p, " \t;\"'"))
                return fail(STATUS_CRASH, "%s:%u: '%s' is not a host name; separate hosts by lines or commas",
                            file ? file : "the list of hosts", number, host.p);
            if (!host.n) continue;
            ret->v = client_grow(ret->v, ret->n, sizeof(host));
            ret->v[ret->n++] = host;
        }
    }
    tidy(ret);
    return (list || file) && !ret->n ? fail(STATUS_CRASH, "No hosts in %s.", file ? file : "this list") : STATUS_OK;
}

bool hosts_have(const struct hosts *h, struct str host)
{
    return h->n && bsearch(&host, h->v, h->n, sizeof(*h->v), compare_str);
}

enum status hosts_given(struct hosts *ret)
{
    if (!host_options.list == !host_options.file)
        return fail(STATUS_CRASH, "No hosts given. Use --hosts or --filename.");
    return hosts_read(host_options.list, host_options.file, ret);
}
