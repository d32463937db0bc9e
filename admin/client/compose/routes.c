/* `routes`. Only --host makes one, and it must leave no doubt about the service and the port. */
#include "admin/client/compose/routes.h"

#include "core/base/text.h"
#include "core/thrift/task_routes.h"

#include <assert.h>

/* Mail, SSH, DNS, databases and queues. */
static const char other_protocols[] = "21 22 25 53 110 143 465 587 993 995 1433 1883 3306 5432 5672 6379 11211 27017";
static const char tls_ports[] = "443 8443";

struct route {
    struct host_option option; /* with its port */
    struct service *service;
};

static bool is_among(uint16_t number, const char *list)
{
    return is_listed(strf("%u", number), list);
}

static bool may_serve_web(const struct port *port)
{
    return !port->is_udp && !is_among(port->container, other_protocols);
}

/* ---------------- the option ---------------- */

static const char *route_problem(struct str host, struct str path, enum api_route_certificate certificate)
{
    struct api_route route = { .host = with_sample_values(host),
                               .path = with_sample_values(path),
                               .port = STR("http"),
                               .certificate = certificate };
    return route_error(&route, (struct route_list){ 0 });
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
    struct str host = { rest.p, (uint32_t)strcspn(rest.p, "/") }, path = text_after(rest, host.n);
    ret->host = strstr(rest.p, "{{") ? arena_str(&client.arena, host) : lower_case(host);
    while (path.n && strchr("/*", path.p[path.n - 1])) path.n--;
    ret->path = path.n ? arena_str(&client.arena, path) : STR("/");
    return route_problem(ret->host, ret->path, API_ROUTE_CERTIFICATE_NONE);
}

/* The option's NAME, with its path. */
static const char *address_of(const struct host_option *option)
{
    return textf("%s%s", option->host.p, option->path.n > 1 ? option->path.p : "");
}

/* ---------------- the service and its port ---------------- */

static bool is_on_host_network(const struct service *s)
{
    return item_is(item_find(s->from, STR("network_mode")), "host");
}

/* Whether other machines could reach a web port of the service at any address of its machine. */
static bool publishes_web_port(const struct service *s)
{
    for (const struct port *port = s->ports->v; port < s->ports->v + s->ports->n; port++)
        if (port->reach == REACH_NETWORK && may_serve_web(port)) return true;
    return false;
}

static bool could_be_meant(const struct service *s)
{
    return !s->is_batch && (publishes_web_port(s) || is_on_host_network(s) || is_routed_by_labels(s));
}

/* The ports that the file states, and that may speak plain HTTP. If some are public, only those count. */
static uint32_t find_http_ports(const struct service *s, uint16_t ret[LIMIT_TASK_PORT_DETAILS])
{
    enum port_reach least = publishes_web_port(s) ? REACH_NETWORK : REACH_PROJECT;
    uint32_t n = 0;
    for (const struct port *port = s->ports->v; port < s->ports->v + s->ports->n; port++)
        if (port->reach >= least && may_serve_web(port) && !is_among(port->container, tls_ports))
            ret[n++] = port->container;
    return n;
}

/* Appends each option that would give the address to the service. */
static void add_choices(struct buf *out, const struct service *s, const char *address)
{
    enum { MOST_PORTS_SHOWN = 4 };
    uint16_t ports[LIMIT_TASK_PORT_DETAILS];
    uint32_t n = find_http_ports(s, ports);
    if (n == 0 || n > MOST_PORTS_SHOWN) {
        buf_addf(out, "%s--host %s:PORT=%s", out->len ? " or " : "", s->from->name.p, address);
        return;
    }
    for (uint32_t i = 0; i < n; i++)
        buf_addf(out, "%s--host %s:%u=%s", out->len ? " or " : "", s->from->name.p, ports[i], address);
}

/* The options for the services that could be meant, or else for those with a private port. Empty if there are none. */
static const char *all_choices(const struct project *p, const char *address)
{
    struct buf text = { 0 };
    for (const struct service *s = p->services; s; s = s->next)
        if (could_be_meant(s)) add_choices(&text, s, address);
    if (text.len) return keep_text(&text).p;

    uint16_t ports[LIMIT_TASK_PORT_DETAILS];
    for (const struct service *s = p->services; s; s = s->next)
        if (!s->is_batch && find_http_ports(s, ports)) add_choices(&text, s, address);
    return keep_text(&text).p;
}

/* NULL after an error. */
static struct service *find_only_candidate(struct project *p, const struct host_option *option)
{
    struct service *found = NULL;
    uint32_t n = 0;
    for (struct service *s = p->services; s; s = s->next) {
        if (!could_be_meant(s)) continue;
        found = s;
        n++;
    }

    /* The user may have meant a proxy that is left out, or whatever was behind it. */
    EACH_ITEM (proxy, &p->left_out)
        if (found && item_first(item_find(proxy, STR("ports")))) n++;

    /* Labels alone do not make a service public: their proxy may have kept visitors out. */
    if (n == 1 && publishes_web_port(found)) return found;

    const char *address = address_of(option), *choices = all_choices(p, address);
    if (!*choices) choices = textf("--host SERVICE:PORT=%s", address);
    project_error(p, item_find(p->root, STR("services")), "%s, so name the one that becomes public: %s",
                  n > 1 ? "several services could be meant" : "no service publishes a web port on all addresses",
                  choices);
    return NULL;
}

/* NULL after an error. */
static struct service *find_named_service(struct project *p, const struct host_option *option)
{
    for (struct service *s = p->services; s; s = s->next)
        if (str_eq(s->from->name, option->service) && !s->is_batch) return s;
    project_error(p, item_find(p->root, STR("services")), "--host must name a service that %s (got \"%s\")",
                  item_find(&p->left_out, option->service) ? "is not left out" : "keeps running", option->service.p);
    return NULL;
}

/* False after an error. */
static bool choose_target(struct project *p, struct route *route)
{
    struct host_option *option = &route->option;
    route->service = option->service.n ? find_named_service(p, option) : find_only_candidate(p, option);
    if (!route->service) return false;
    if (option->port) return true;

    uint16_t ports[LIMIT_TASK_PORT_DETAILS];
    uint32_t n = find_http_ports(route->service, ports);
    if (n == 1) {
        option->port = ports[0];
        return true;
    }

    struct buf choices = { 0 };
    add_choices(&choices, route->service, address_of(option));
    project_error(p, route->service->from,
                  "the file names %s of %s for plain HTTP, so name the one that becomes public: %s",
                  n ? "several ports" : "no port", route->service->from->name.p, keep_text(&choices).p);
    return false;
}

/* ---------------- notes ---------------- */

/* Published files have such addresses where the user must write the real one. */
static bool has_sample_address(const struct item *variable)
{
    if (has_word(variable->name, "SMTP IMAP MAIL EMAIL LDAP") || name_ends_in(variable->name, "HOST")) return false;
    const char *value = variable->text.p;
    return str_has_prefix(variable->text, "http://localhost") || strstr(value, "example.com") ||
           strstr(value, "example.org");
}

/* Programs build their links and redirects from a variable with their public address. */
static void note_old_address(struct project *p, const struct route *route)
{
    EACH_ITEM (variable, route->service->variables) {
        if (!name_ends_in(variable->name, "URL DOMAIN DOMAINS HOSTS HOSTNAME ORIGIN ORIGINS")) continue;
        if (has_sample_address(variable) && !strstr(variable->text.p, route->option.host.p))
            note_action(p, route->service->from, "change %s to name %s, if it is the site's address", variable->name.p,
                        route->option.host.p);
    }
}

static void note_unpublished_port(struct project *p, const struct service *s, const struct port *port)
{
    const char *name = s->from->name.p;
    if (port->is_routed || port->reach < REACH_ONE_ADDRESS) return;

    /* The edge takes its place, also for HTTP/3. */
    if (is_among(port->container, tls_ports)) {
        if (!port->is_udp && item_first(item_find(s->job, STR("routes"))))
            note_action(p, port->at, "let %s serve plain HTTP, without a redirect: the edge has the certificates",
                        name);
        return;
    }

    const char *route = "";
    if (may_serve_web(port)) route = textf("for HTTP, add --host %s:%u=NAME; ", name, port->container);
    note_add(p, port->at, "port %u of %s is no longer published; %sfor a fixed port, add \"host\" to ports.%s",
             port->host ? port->host : port->container, name, route, port->name.p);
}

static void note_missing_host(struct project *p)
{
    for (const struct service *s = p->services; s; s = s->next)
        if (is_routed_by_labels(s)) return;

    const char *choices = all_choices(p, "NAME");
    if (*choices)
        note_action(p, item_find(p->root, STR("services")), "nothing is public; for \"routes\" and HTTPS, add %s",
                    choices);
}

/* ---------------- the field ---------------- */

static void write_route(struct project *p, const struct route *route)
{
    struct service *s = p->current = route->service;
    const struct host_option *option = &route->option;
    struct item *entry = item_add_element(item_field(s->job, STR("routes"), ITEM_LIST), ITEM_MAP, option->host);
    item_set_text(entry, "host", option->host);
    if (option->path.n > 1) item_set_text(entry, "path", option->path);

    struct str port = require_port(s, option->port)->name;
    assert(port.p);
    if (!str_eq(port, STR("http"))) item_set_text(entry, "port", port);

    bool is_local = name_ends_in(option->host, "_localhost .localhost");
    if (is_local || route_problem(option->host, STR("/"), API_ROUTE_CERTIFICATE_AUTO)) {
        item_set_text(entry, "certificate", STR("none"));
        note_add(p, s->from, "%s gets no automatic certificate, and so no HTTPS; name another with --host",
                 option->host.p);
    }
    if (item_count(entry) == 1) *entry = (struct item){ .kind = ITEM_TEXT, .text = option->host };

    if (!option->service.n)
        note_add(p, s->from, "%s leads to port %u of %s, the only service that Compose published", address_of(option),
                 option->port, s->from->name.p);
    if (is_on_host_network(s))
        note_add(p, s->from, "for its route, the job gets a network of its own; add its other \"ports\"");
    note_own_proxy(p, s);
    note_old_address(p, route);
}

/* Returns how many there are. An option that repeats another does not count. */
static uint32_t choose_routes(struct project *p, struct route *routes)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < p->hosts.n; i++) {
        struct route route = { 0 };
        if (host_option_parse(p->hosts.v[i], &route.option) || !choose_target(p, &route)) return 0;

        const char *address = address_of(&route.option);
        const struct route *same = routes;
        while (same < routes + n && strcmp(address_of(&same->option), address) != 0) same++;
        if (same == routes + n)
            routes[n++] = route;
        else if (same->service != route.service || same->option.port != route.option.port)
            project_error(p, route.service->from, "--host gives %s to both %s:%u and %s:%u; add a path to one", address,
                          same->service->from->name.p, same->option.port, route.service->from->name.p,
                          route.option.port);
    }
    return n;
}

void translate_routes(struct project *p)
{
    struct route *routes = ARENA_ARRAY(&client.arena, struct route, p->hosts.n + 1);
    uint32_t n = choose_routes(p, routes);
    for (uint32_t i = 0; i < n; i++) require_port(routes[i].service, routes[i].option.port)->is_routed = true;
    if (p->status) return;

    for (struct service *s = p->services; s; s = s->next) write_ports(s);
    for (uint32_t i = 0; i < n; i++) write_route(p, &routes[i]);

    for (p->current = p->services; p->current; p->current = p->current->next) {
        const struct port_list *ports = p->current->ports;
        note_routing_labels(p, p->current);
        for (uint32_t i = 0; i < ports->n; i++) note_unpublished_port(p, p->current, &ports->v[i]);
    }
    if (!n) note_missing_host(p);
}
