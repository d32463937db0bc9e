/* The hosts, paths and upstreams of sites, from the settings of proxies and from --host. */
#include "admin/client/compose/sites.h"

#include "core/base/text.h"
#include "core/thrift/task_routes.h"

/* Those in a guard that most likely keep visitors out. */
#define TELLING_SETTINGS "*auth* *allow* *deny* *whitelist* *remote_ip* *client* *private*"
enum { MOST_SETTINGS_SHOWN = 3 };

static const char *route_problem(struct str host, struct str path, enum api_route_certificate certificate)
{
    struct api_route route = { .host = host, .path = path, .port = STR("http"), .certificate = certificate };
    return route_error(&route, (struct route_list){ 0 });
}

const char *host_problem(struct str host)
{
    const char *problem = route_problem(host, STR("/"), API_ROUTE_CERTIFICATE_NONE);
    if (problem) return problem;
    return strchr(host.p, '.') ? NULL : "it is no public name";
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
    site.host = site.written_host = lower_case(site.host);
    if (is_listed(site.host, "localhost _ unset")) site.written_host = STR("");
    if (host_problem(site.host)) site.host = STR("");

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

static struct str next_setting(struct str *guard)
{
    const char *end = strstr(guard->p, ", ");
    struct str setting =
        arena_str(&client.arena, (struct str){ guard->p, end ? (uint32_t)(end - guard->p) : guard->n });
    *guard = text_after(*guard, end ? setting.n + strlen(", ") : setting.n);
    return setting;
}

void guard_add(const char **guard, const char *fmt, ...)
{
    enum { MAX_GUARD_BYTES = 400 };
    struct buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&text, fmt, ap);
    va_end(ap);

    /* The text may be another guard, which has some of the same settings. */
    for (struct str rest = keep_text(&text); rest.n;) {
        const char *setting = next_setting(&rest).p;
        if (*guard && strlen(*guard) > MAX_GUARD_BYTES) setting = "further settings";
        if (!*guard)
            *guard = setting;
        else if (!strstr(*guard, setting))
            *guard = arena_strf(&client.arena, "%s, %s", *guard, setting).p;
    }
}

const char *guard_summary(const char *guard)
{
    struct str rest = str_c(guard), chosen = next_setting(&rest);
    unsigned n_others = 0;
    for (; rest.n; n_others++) {
        struct str setting = next_setting(&rest);
        if (!matches_any(chosen, TELLING_SETTINGS) && matches_any(setting, TELLING_SETTINGS)) chosen = setting;
    }
    if (n_others < MOST_SETTINGS_SHOWN) return guard;
    return arena_strf(&client.arena, "%s and %u other settings", chosen.p, n_others).p;
}

void barrier_add(struct project *p, const struct item *at, struct str host, const char *guard)
{
    site_add(p, &p->barriers, (struct site){ .at = at, .host = host, .guard = guard });
}

void proxy_add_host(struct proxy_settings *settings, struct str host, const char *guard)
{
    if (item_count(&settings->hosts) >= LIMIT_COMPOSE_ENTRIES) {
        guard_add(&settings->guard, "the hosts beyond the first %d", LIMIT_COMPOSE_ENTRIES);
        return;
    }

    struct item *entry = item_field(&settings->hosts, lower_case(host), ITEM_TEXT);
    const char *all = entry->text.p;
    if (guard) guard_add(&all, "%s", guard);
    if (all) entry->text = str_c(all);
}

void proxy_add_private_host(struct proxy_settings *settings, struct str host, uint16_t port)
{
    /* A site for any host on the only port, on loopback, is made for a proxy in front. Only --host gives it a route. */
    const struct port_list *published = settings->published;
    bool awaits_proxy = published->n == 1 && published->v[0].reach == REACH_MACHINE &&
                        published->v[0].container == port && host_problem(host);
    proxy_add_host(settings, host, awaits_proxy ? NULL : arena_strf(&client.arena, "the private port %u", port).p);
}

bool port_is_public(const struct port_list *published, uint16_t container)
{
    if (!published) return true;

    bool is_usual = container == 80 || container == 443;
    if (item_is(item_find(published->s->from, STR("network_mode")), "host")) return is_usual;

    /* Beside a proxy's main port, an unusual one is often closed by a firewall. */
    for (const struct port *port = published->v; port < published->v + published->n; port++) {
        if (port->container != container || port->is_udp || port->reach != REACH_NETWORK) continue;
        if (is_usual || port->host == 80 || port->host == 443 || published->n == 1) return true;
    }
    return false;
}

bool site_set_upstream(const struct project *p, struct site *site, struct str address)
{
    if (str_has_prefix(address, "http://")) address = text_after(address, strlen("http://"));
    if (!address.n || memchr(address.p, '/', address.n)) return false;

    struct str name = str_cut(&address, ':');
    site->port = address.n ? leading_port(address) : 80;
    for (site->service = p->services; site->service; site->service = site->service->next)
        if (service_has_name(p, site->service, name)) return site->port != 0;
    return false;
}

bool service_has_site(const struct project *p, const struct service *s)
{
    for (const struct site *site = p->sites; site; site = site->next)
        if (site->service == s || site->service->front == s) return true;
    return false;
}

bool service_is_guarded(const struct project *p, const struct service *s)
{
    for (const struct site *site = p->sites; site; site = site->next)
        if (site->service == s && site->guard) return true;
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
