/* `routes`: from --host, or else from the project's sites. */
#include "admin/client/compose/sites.h"

#include <assert.h>

/* Their pages are for the operator, so they are the web service only if there is no other. */
static const char tools[] =
    "adminer phpmyadmin pgadmin4 pgweb mongo-express redis-commander redisinsight mailhog "
    "mailpit mailcatcher maildev flower logstash prometheus alertmanager cadvisor node-exporter";

/* ---------------- the web service ---------------- */

/* Signs that a service is the one that visitors call. Each outweighs all that are listed before it. */
enum sign {
    IS_NAMED_BY_NO_OPTION = 1 << 0,
    HAS_USUAL_PORT = 1 << 1,
    HAS_USUAL_NAME = 1 << 2,
    IS_CALLED_BY_NO_SITE = 1 << 3,
    IS_WEB_SERVER = 1 << 4,
    HAS_PORT_80 = 1 << 5,
    IS_PUBLISHED = 1 << 6,
    HAS_WEB_PORT = 1 << 7,
    HAS_ROOT_SITE = 1 << 8,
    IS_NO_TOOL = 1 << 9,
};

static bool publishes_web_port(const struct service *s)
{
    const struct port *port = web_port(s);
    return port && port->reach != REACH_PROJECT && !service_is_backend(s);
}

static unsigned signs_of_port(const struct port *port, bool has_site)
{
    if (!port) return 0;
    unsigned signs = HAS_WEB_PORT;
    if (is_usual_web_port(port->container)) signs |= HAS_USUAL_PORT;
    if (port->reach != REACH_PROJECT && !has_site) signs |= IS_PUBLISHED;
    if (port->host == 80) signs |= HAS_PORT_80;
    return signs;
}

static bool is_named_by_option(const struct project *p, const struct service *s)
{
    struct host_option option;
    for (uint32_t i = 0; i < p->hosts.n; i++)
        if (!host_option_parse(p->hosts.v[i], &option) && str_eq(option.service, s->from->name)) return true;
    return false;
}

/* 0 if it cannot be the web service. */
static unsigned signs_of(const struct project *p, const struct service *s)
{
    unsigned signs = signs_of_port(web_port(s), service_has_site(p, s));
    for (const struct site *site = p->sites; site; site = site->next) {
        if (site->service != s) continue;
        if (site->port) signs |= HAS_WEB_PORT;
        signs |= site->path.n == 1 ? HAS_ROOT_SITE | IS_PUBLISHED : IS_PUBLISHED;
    }
    if (!signs || s->is_batch || (service_is_backend(s) && !service_has_site(p, s))) return 0;

    if (!service_has_image(s, tools) && !name_ends_in(s->job_name, tools)) signs |= IS_NO_TOOL;
    if (name_ends_in(s->job_name, "nginx caddy proxy frontend")) signs |= IS_WEB_SERVER;
    if (name_ends_in(s->job_name, "web app server www ui")) signs |= HAS_USUAL_NAME;
    if (!is_named_by_option(p, s)) signs |= IS_NAMED_BY_NO_OPTION;

    for (const struct service *user = p->services; user; user = user->next)
        if (publishes_web_port(user) && !service_has_image(user, tools) && service_depends_on(user, s)) return signs;
    return signs | IS_CALLED_BY_NO_SITE;
}

/* NULL if there is none. *ret_rival is another service with the same signs, or NULL. */
static struct service *find_web_service(const struct project *p, const struct service **ret_rival)
{
    struct service *best = NULL;
    *ret_rival = NULL;
    for (struct service *s = p->services; s; s = s->next) {
        if (!s->web_signs || (best && s->web_signs < best->web_signs)) continue;
        *ret_rival = best && s->web_signs == best->web_signs ? best : NULL;
        best = s;
    }
    return best;
}

/* ---------------- choosing the routes ---------------- */

uint16_t site_port(struct project *p, const struct site *site)
{
    if (site->port) return site->port;
    const struct port *port = web_port(site->service);
    if (port) return port->container;

    const char *name = site->service->from->name.p;
    note_action(p, site->at, "check that %s listens on port 80, since the file names none; or add --host %s:PORT=NAME",
                name, name);
    return 80;
}

/* Services that share their variables or labels name the same site. The likeliest web service gets it. */
static void add_route(struct site **routes, struct site route)
{
    for (; *routes; routes = &(*routes)->next) {
        struct site *other = *routes;
        if (!str_eq(other->host, route.host) || !str_eq(other->path, route.path)) continue;
        route.next = other->next;
        bool is_same = route.service == other->service;
        if (route.service->web_signs > other->service->web_signs || (is_same && route.is_accepted)) *other = route;
        if (is_same && route.guard && !other->is_accepted) guard_add(&other->guard, "%s", route.guard);
        return;
    }
    *routes = ARENA_NEW(&client.arena, struct site);
    **routes = route;
    (*routes)->next = NULL;
}

/* The service's site with the shortest path, or NULL. Those with this host come first. */
static const struct site *main_site(const struct project *p, const struct service *s, struct str host)
{
    const struct site *best = NULL;
    for (const struct site *site = p->sites; site; site = site->next) {
        if (site->service != s || !site->path.p) continue;
        bool is_named = str_eq(site->host, host), best_is_named = best && str_eq(best->host, host);
        if (!best || is_named > best_is_named || (is_named == best_is_named && site->path.n < best->path.n))
            best = site;
    }
    return best;
}

static bool has_one_host(const struct project *p, const struct service *s)
{
    const struct site *first = NULL;
    for (const struct site *site = p->sites; site; site = site->next) {
        if (site->service != s || !site->written_host.n) continue;
        if (first && !str_eq(site->written_host, first->written_host)) return false;
        first = site;
    }
    return true;
}

static void add_barriers(const struct project *p, const char **guard, struct str host)
{
    for (const struct site *barrier = p->barriers; barrier; barrier = barrier->next)
        if (!barrier->host.n || barrier->host.p[0] == '*' || str_eq(barrier->host, host))
            guard_add(guard, "%s", barrier->guard);
}

/* Gives each site the guards of its service and its host too. */
static void complete_guards(struct project *p)
{
    for (struct site *site = p->sites; site; site = site->next) {
        if (site->service->guard) guard_add(&site->guard, "%s", site->service->guard);
        if (!site->is_from_file) add_barriers(p, &site->guard, site->host);
    }
}

/* NULL after an error. */
static struct service *service_of_option(struct project *p, const struct host_option *option)
{
    const struct item *services = item_find(p->root, STR("services"));
    if (option->service.n && !item_find(&p->left_out, option->service)) {
        for (struct service *s = p->services; s; s = s->next)
            if (str_eq(s->from->name, option->service) && !s->is_batch) return s;
        project_error(p, services, "--host must name a service that keeps running (got \"%s\")", option->service.p);
        return NULL;
    }

    const struct service *rival;
    struct service *s = find_web_service(p, &rival);
    if (!s)
        project_error(p, services, "no service publishes a web port; write --host SERVICE:PORT=%s", option->host.p);
    else if (rival)
        project_error(p, services, "both %s and %s may be the web service; write --host SERVICE=%s",
                      rival->from->name.p, s->from->name.p, option->host.p);
    return p->status ? NULL : s;
}

static void add_routes_of_option(struct project *p, struct site **routes, const struct host_option *option)
{
    struct service *s = service_of_option(p, option);
    if (!s) return;
    for (const struct site *route = *routes; route; route = route->next)
        if (route->service != s && str_eq(route->host, option->host) && str_eq(route->path, option->path))
            project_error(p, s->from, "--host gives %s to both %s and %s; add a path to one", option->host.p,
                          route->service->from->name.p, s->from->name.p);

    const struct site *home = main_site(p, s, option->host);
    bool is_named = str_eq(option->service, s->from->name);
    if (!home || option->port || option->path.n > 1) {
        struct site route = { .at = s->from, .service = s, .host = option->host, .path = option->path };
        route.port = home && !option->port ? home->port : option->port;
        route.guard = home ? home->guard : s->guard;
        if (!home) add_barriers(p, &route.guard, option->host);
        route.is_accepted = is_named;
        add_route(routes, route);
        return;
    }

    /* The name replaces the service's host, also for the services that have paths below it. */
    for (struct site *site = p->sites; site; site = site->next) {
        if (!str_eq(site->host, home->host) || !site->path.p) continue;
        if (site->service != s && site->path.n <= home->path.n && (option->service.n || site->path.n == 1)) continue;
        site->is_replaced = has_one_host(p, site->service);
        struct site route = *site;
        route.host = option->host;
        route.is_accepted = is_named && site->service == s;
        add_route(routes, route);
    }
}

static struct site *choose_routes(struct project *p)
{
    struct site *routes = NULL;
    for (uint32_t i = 0; i < p->hosts.n; i++) {
        struct host_option option;
        if (!host_option_parse(p->hosts.v[i], &option)) add_routes_of_option(p, &routes, &option);
    }
    for (const struct site *site = p->sites; site && !p->hosts.n; site = site->next)
        if (site->host.n && site->path.p) add_route(&routes, *site);
    return routes;
}

/* ---------------- notes ---------------- */

static void note_missing_route(struct project *p, const struct site *site, const struct site *routes)
{
    const char *name = site->service->from->name.p, *host = site->written_host.p;
    if (!site->path.p) {
        note_action(p, site->at, "add a route to %s: the path of a route is a prefix, and no pattern", name);
        return;
    }
    if (site->is_replaced) return;

    const char *warning = "";
    if (site->guard)
        warning = arena_strf(&client.arena, ", which publishes it without %s", guard_summary(site->guard)).p;
    if (site->written_host.n && !site->host.n) {
        note_action(p, site->at, "%s has no route for %s: %s; add --host %s=NAME%s", name, host,
                    host_problem(site->written_host), name, warning);
        return;
    }

    /* A site for any host is served by any route to its service. */
    for (const struct site *route = routes; route; route = route->next) {
        if (!site->host.n && route->service == site->service) return;
        if (!site->host.n || !str_eq(route->host, site->host) || !str_eq(route->path, site->path)) continue;
        if (route->service != site->service)
            note_add(p, site->at, "%s has no route for %s%s, which leads to %s", name, host,
                     site->path.n > 1 ? site->path.p : "", route->service->from->name.p);
        return;
    }
    if (routes || site->guard)
        note_add(p, site->at, "%s has no route%s%s; for one, add --host %s=NAME%s", name, host[0] ? " for " : "", host,
                 name, warning);
}

static void note_missing_routes(struct project *p, const struct site *routes)
{
    const struct service *rival, *web = find_web_service(p, &rival);
    if (!routes && web)
        note_action(p, web->from, "add --host NAME, so that %s gets a route and HTTPS", web->job_name.p);
    for (const struct site *site = p->sites; site; site = site->next) note_missing_route(p, site, routes);
}

/* The value of the --host that gives exactly this route, for a shell. */
static const char *option_for(const struct site *route)
{
    const char *port = "";
    if (route->path.n > 1 && route->port) port = arena_strf(&client.arena, ":%u", route->port).p;

    struct buf word = { 0 };
    add_shell_text(&word, arena_strf(&client.arena, "%s%s=%s%s", route->service->from->name.p, port, route->host.p,
                                     route->path.n > 1 ? route->path.p : ""));
    return keep_text(&word).p;
}

/* The requests for a path without a route go to the route above it, which the proxy kept them from. */
static void note_uncovered_paths(struct project *p, const struct site *route)
{
    for (const struct site *site = p->sites; site; site = site->next) {
        if (site->service == route->service || !str_eq(site->host, route->host)) continue;
        bool is_below = site->path.n > route->path.n && str_has_prefix(site->path, route->path.p);
        if (!site->path.p || (site->guard && is_below))
            note_action(p, site->at, "while %s has no route, its requests for %s reach %s; check that this is safe",
                        site->service->from->name.p, route->host.p, route->service->from->name.p);
    }
}

/* Publishes nothing that the proxy may have kept visitors away from, unless the user has named the service. */
static bool may_publish(struct project *p, const struct site *route)
{
    const struct service *s = p->current = route->service;
    const char *name = s->from->name.p, *path = route->path.n > 1 ? route->path.p : "";
    if (s->is_batch) {
        note_action(p, s->from, "%s has no route for %s%s, because it runs only once", name, route->host.p, path);
        return false;
    }
    if (route->guard && !route->is_accepted) {
        note_action(p, s->from,
                    "%s has no route for %s%s, because visitors may have been kept out by %s; to publish it anyway, "
                    "add --host %s",
                    name, route->host.p, path, guard_summary(route->guard), option_for(route));
        return false;
    }

    if (route->guard) note_add(p, s->from, "the route to %s lacks %s", name, route->guard);
    if (route->is_exact_path && !s->front && route->path.n > 1)
        note_add(p, route->at, "the route for %s%s also publishes all paths below it", route->host.p, path);
    if (!p->hosts.n && !route->is_from_file && !p->has_label_reader)
        note_add(p, s->from,
                 "%s is now public; if its proxy, which is not in this file, kept visitors out, remove "
                 "the route",
                 route->host.p);
    return true;
}

/* Published files have such addresses where the user must write the real one. */
static bool has_sample_address(const struct item *variable)
{
    if (has_word(variable->name, "SMTP IMAP MAIL EMAIL LDAP") || name_ends_in(variable->name, "HOST")) return false;
    const char *value = variable->text.p;
    return str_has_prefix(variable->text, "http://localhost") || strstr(value, "example.com") ||
           strstr(value, "example.org");
}

/* Programs build their links and redirects from a variable with their public address. */
static void note_old_address(struct project *p, const struct site *route)
{
    const struct site *old = main_site(p, route->service, route->host);
    EACH_ITEM (variable, route->service->variables) {
        if (!name_ends_in(variable->name, "URL DOMAIN DOMAINS HOST HOSTS HOSTNAME ORIGIN ORIGINS")) continue;
        if (is_listed(variable->name, "VIRTUAL_HOST LETSENCRYPT_HOST") || strstr(variable->text.p, route->host.p))
            continue;
        if (has_sample_address(variable) || (old && find_host(variable->text, old->host)))
            note_action(p, route->service->from, "change %s to name %s, if it is the site's address", variable->name.p,
                        route->host.p);
    }
}

/* ---------------- the field ---------------- */

/* Chooses the job and the port that get the requests. */
static void connect_route(struct project *p, struct site *route)
{
    struct service *s = p->current = route->service;
    if (s->front) {
        route->service = s->front;
        route->port = s->front_port;
    }
    route->port = site_port(p, route);
    require_port(route->service, route->port)->is_routed = true;
    if (item_is(item_find(s->from, STR("network_mode")), "host"))
        note_add(p, s->from, "for its route, the job gets a network of its own; add its other \"ports\"");
}

static void write_route(struct project *p, const struct site *route)
{
    struct service *s = p->current = route->service;
    struct item *entry = item_add_element(item_field(s->job, STR("routes"), ITEM_LIST), ITEM_MAP, route->host);
    item_set_text(entry, "host", route->host);
    if (route->path.n > 1) item_set_text(entry, "path", route->path);

    struct str port = require_port(s, route->port)->name;
    assert(port.p);
    if (!str_eq(port, STR("http"))) item_set_text(entry, "port", port);

    if (!host_is_certifiable(route->host)) {
        item_set_text(entry, "certificate", STR("none"));
        note_add(p, route->at, "%s gets no automatic certificate, and so no HTTPS; name another with --host",
                 route->host.p);
    }
    if (item_count(entry) == 1) *entry = (struct item){ .kind = ITEM_TEXT, .text = route->host };
}

void translate_routes(struct project *p)
{
    for (struct service *s = p->services; s; s = s->next) s->web_signs = signs_of(p, s);
    complete_guards(p);
    struct site *routes = choose_routes(p);
    bool has_hosts = routes != NULL;
    note_missing_routes(p, routes);
    if (routes) note_old_address(p, routes);

    for (struct site **link = &routes; *link;) {
        if (!may_publish(p, *link)) {
            *link = (*link)->next;
            continue;
        }
        note_uncovered_paths(p, *link);
        connect_route(p, *link);
        link = &(*link)->next;
    }

    for (p->current = p->services; p->current; p->current = p->current->next) configure_traefik(p, p->current);
    for (p->current = p->services; p->current; p->current = p->current->next) {
        release_host_ports(p, p->current, has_hosts);
        write_ports(p->current);
    }
    for (const struct site *route = routes; route && !p->status; route = route->next) write_route(p, route);
}
