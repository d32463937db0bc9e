#include "core/launch/check_headers.h"

#include "core/thrift/task_routes.h"

#include <ctype.h>

/* In the notation of printf's %b, since a URL has no spaces or line breaks. */
static void add_escaped(struct buf *out, struct str text)
{
    for (uint32_t i = 0; i < text.n; i++) {
        unsigned char c = (unsigned char)text.p[i];
        if (isalnum(c) || c == '-' || c == '.')
            buf_addc(out, (char)c);
        else
            buf_addf(out, "\\0%03o", c);
    }
}

static void add_header(struct buf *out, struct str name, struct str value)
{
    buf_adds(out, out->len ? "\\n" : CHECK_HEADERS_MARK);
    add_escaped(out, name);
    add_escaped(out, STR(": "));
    add_escaped(out, value);
}

/* The first host whose requests reach the job, or for a sidecar, the port of its check. Unset: it gets none. */
static struct str default_host(const struct launch_plan *plan, const struct launch_process *process, struct arena *a)
{
    const struct api_http_check *http = process->command.health_check->http;
    struct str host = { 0 };
    if (!task_has_routes(plan->task) || http_check_find_header(http, STR("Host")) >= 0) return host;

    struct arena scratch = { 0 };
    struct route_list routes = task_routes(plan->task, &scratch);
    for (uint32_t i = 0; i < routes.n && !host.p; i++) {
        const struct api_route *route = &routes.v[i];
        if (route->redirect.p || route_is_wildcard(route)) continue;
        if (!process->sidecar.p || str_eq(route->port, http->port)) host = arena_str(a, route->host);
    }
    arena_release(&scratch);
    return host;
}

struct str check_headers_fragment(const struct launch_plan *plan, const struct launch_process *process, struct arena *a)
{
    const struct api_health_check *check = process->command.health_check;
    if (!check || !check->http) return (struct str){ 0 };
    const struct api_http_check *http = check->http;

    struct buf out = { 0 };
    for (uint32_t i = 0; i < http->n_headers; i++) add_header(&out, http->headers_keys[i], http->headers[i]);
    struct str host = default_host(plan, process, a);
    if (host.p) add_header(&out, STR("Host"), host);
    if (!out.len) return (struct str){ 0 };

    return buf_take(&out, a);
}

bool launch_checks_with_headers(const struct launch_plan *plan)
{
    for (uint32_t i = 0; i < plan->n_processes; i++)
        if (plan->processes[i].check_fragment.p) return true;
    return false;
}
