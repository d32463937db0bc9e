/* The addresses that users are shown. */
#include "core/platform/network/routes/routes_impl.h"

enum { HTTP_PORT = 80, HTTPS_PORT = 443 };

struct str route_url(const struct sched *s, const struct api_route *route, struct arena *a)
{
    bool is_plain = route->certificate == API_ROUTE_CERTIFICATE_NONE;
    int32_t usual = is_plain ? HTTP_PORT : HTTPS_PORT, port = usual;
    const struct api_feature_record *first = store_next_record(s->store, API_RECORD_KIND_EDGE, NULL);
    if (first && first->edge) port = is_plain ? first->edge->http_port : first->edge->https_port;

    const char *port_text = port == usual ? "" : arena_textf(a, ":%d", port);
    const char *path = route->path.n > 1 ? route->path.p : "";
    return arena_strf(a, "%s://%s%s%s", is_plain ? "http" : "https", route->host.p, port_text, path);
}

struct str_list routes_urls(const struct sched *s, const struct api_task_config *task, struct arena *a)
{
    struct route_list routes = task_routes(task, a);
    struct str_list urls = { ARENA_ARRAY(a, struct str, routes.n), 0 };
    for (uint32_t i = 0; i < routes.n; i++)
        if (!routes.v[i].redirect.p) urls.v[urls.n++] = route_url(s, &routes.v[i], a);
    return urls;
}
