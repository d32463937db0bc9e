/* The hosts, paths and upstreams of sites, from the settings of proxies and from --host. */
#include "admin/client/compose/sites.h"

#include "core/base/text.h"
#include "core/thrift/task_routes.h"

static const char *route_problem(struct str host, struct str path, enum api_route_certificate certificate)
{
    struct api_route route = { .host = host, .path = path, .port = STR("http"), .certificate = certificate };
    return route_error(&route, (struct route_list){ 0 });
}

bool host_is_certifiable(struct str host)
{
    if (name_ends_in(host, "_localhost .localhost")) return false;
    return !route_problem(with_sample_values(host), STR("/"), API_ROUTE_CERTIFICATE_AUTO);
}

/* "/api" for "/api/" and for a pattern that ends in a star. */
static struct str route_path(struct str path)
{
    while (path.n && strchr("/*", path.p[path.n - 1])) path.n--;
    return path.n ? arena_str(&client.arena, path) : STR("/");
}

struct site *site_add(struct project *p, struct site **list, struct site site)
{
    /* Names such as "localhost" and "_" stand for whatever host the user will choose. */
    site.host = lower_case(site.host);
    if (!strchr(site.host.p, '.') || route_problem(site.host, STR("/"), API_ROUTE_CERTIFICATE_NONE))
        site.host = STR("");

    site.path = route_path(site.path);
    if (route_problem(STR("host"), site.path, API_ROUTE_CERTIFICATE_NONE)) site.path = (struct str){ 0 };

    struct site *copy = ARENA_NEW(&client.arena, struct site);
    *copy = site;
    copy->next = NULL;
    if (++p->used.sites > LIMIT_COMPOSE_ENTRIES) {
        project_error(p, site.at, "a project must have at most %d hosts and paths", LIMIT_COMPOSE_ENTRIES);
        return copy;
    }

    while (*list) list = &(*list)->next;
    *list = copy;
    return copy;
}

bool site_set_upstream(const struct project *p, struct site *site, struct str address)
{
    if (str_has_prefix(address, "http://")) address = text_after(address, strlen("http://"));
    if (!address.n || memchr(address.p, '/', address.n)) return false;

    struct str name = str_cut(&address, ':');
    site->port = address.n ? leading_port(address) : 80;
    for (site->service = p->services; site->service; site->service = site->service->next)
        if (item_find(site->service->names, name)) return site->port != 0;
    return false;
}

bool service_has_site(const struct project *p, const struct service *s)
{
    for (const struct site *site = p->sites; site; site = site->next)
        if (site->service == s || site->service->front == s) return true;
    return false;
}

const char *host_option_parse(const char *text, struct host_option *ret)
{
    *ret = (struct host_option){ .service = STR("") };
    struct str rest = str_c(text);
    if (strchr(text, '=')) {
        struct str port = str_cut(&rest, '=');
        int64_t number = 0;
        ret->service = arena_str(&client.arena, str_cut(&port, ':'));
        if (!ret->service.n) return "a service must stand before \"=\"";
        if (port.n && (!text_parse_i64(port, &number) || number < 1 || number > UINT16_MAX))
            return "a port must be from 1 to 65535";
        ret->port = (uint16_t)number;
    }

    /* The name in {{name}} keeps its letter case. */
    struct str host = { rest.p, (uint32_t)strcspn(rest.p, "/") };
    ret->host = strstr(rest.p, "{{") ? arena_str(&client.arena, host) : lower_case(host);
    ret->path = route_path(text_after(rest, host.n));
    return route_problem(with_sample_values(ret->host), with_sample_values(ret->path), API_ROUTE_CERTIFICATE_NONE);
}

bool is_forwarding_header(struct str name)
{
    return is_listed(lower_case(name), "host upgrade connection x-real-ip x-forwarded-for x-forwarded-proto "
                                       "x-forwarded-host x-forwarded-port");
}
