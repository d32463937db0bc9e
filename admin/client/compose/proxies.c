/* Which of a project's proxies the edge replaces, and which stay behind a route. */
#include "admin/client/compose/mounts.h"
#include "admin/client/compose/sites.h"

#include <assert.h>

#define EDGE_DOES_IT "the edge forwards requests and gets certificates"

static const char label_readers[] = "traefik nginx-proxy caddy-docker-proxy";
/* These only assist a proxy. */
static const char companions[] = "acme-companion letsencrypt-nginx-proxy-companion docker-gen certbot "
                                 "traefik-certs-dumper docker-socket-proxy socket-proxy";

static void leave_out(struct project *p, struct service *s, const char *reason)
{
    struct service **link = &p->services;
    while (*link && *link != s) link = &(*link)->next;
    assert(*link);
    if (link == &p->services && !s->next) return;
    *link = s->next;

    for (struct site **site = &p->sites; *site;) {
        if ((*site)->service == s)
            *site = (*site)->next;
        else
            site = &(*site)->next;
    }

    notes_remove_about(p, s);
    item_append(&p->left_out, item_copy(s->from));
    p->current = NULL;
    note_add(p, s->from, "%s is left out: %s", s->from->name.p, reason);
}

/* Whether a name or a value anywhere in the item has this text, in any letter case. */
static bool contains(const struct item *item, const char *text)
{
    if (!item) return false;
    if ((item->name.p && strcasestr(item->name.p, text)) || (item->text.p && strcasestr(item->text.p, text)))
        return true;
    EACH_ITEM (child, item)
        if (contains(child, text)) return true;
    return false;
}

static bool is_made_from(const struct service *s, const char *images)
{
    return service_has_image(s, images) || image_is_listed(dockerfile_argument(s, "FROM"), images);
}

/* ---------------- proxies that ask Docker ---------------- */

/* Guards every site if the proxy's own ports, or its image, may keep visitors out. */
static void check_way_in(struct project *p, struct service *s, const char **guard)
{
    if (item_find(s->from, STR("build"))) guard_add(guard, "the settings in the image of %s", s->from->name.p);

    const struct port_list *published = published_ports(p, s);
    bool has_public_port = port_is_public(published, 80);
    for (const struct port *port = published->v; port < published->v + published->n; port++) {
        has_public_port |= port_is_public(published, port->container);
        bool is_usual = port->host == 80 || port->host == 443 || port->container == 80 || port->container == 443;
        if (is_usual && port->reach != REACH_NETWORK)
            guard_add(guard, "the single address of port %u of %s", port->host, s->from->name.p);
    }

    /* Visitors then come through a tunnel or a VPN. */
    if (!has_public_port) guard_add(guard, "the lack of a public port of %s", s->from->name.p);
}

static void guard_all_hosts(struct project *p, struct service *proxy, const char *guard)
{
    check_way_in(p, proxy, &guard);
    if (guard) barrier_add(p, proxy->from, STR(""), guard);
}

static void replace_label_reader(struct project *p, struct service *s)
{
    bool is_traefik = is_made_from(s, "traefik"), has_own_routers = false, has_labels = false;
    EACH_ITEM (file, mounted_texts(p, s, "/")) has_own_routers |= is_traefik && contains(file, "routers");
    for (const struct site *site = p->sites; site; site = site->next) has_labels |= site->service != s;
    if (has_own_routers && !has_labels) {
        note_action(p, s->from, "let %s serve plain HTTP on port 80, without a redirect: it stays behind the route",
                    s->from->name.p);
        site_add(p, &p->sites, (struct site){ .at = s->from, .service = s, .port = 80, .is_from_file = true });
        guard_add(&s->guard, "the routers in its files");
        return;
    }

    if (is_traefik && keep_traefik(p, s)) {
        note_add(p, s->from, "%s stays behind the route for its middlewares, with new settings", s->from->name.p);
    } else {
        leave_out(p, s, EDGE_DOES_IT);
    }
    if (has_own_routers) note_action(p, s->from, "add \"routes\" for the routers in the files of %s", s->from->name.p);
}

/* ---------------- proxies with a configuration ---------------- */

/* A Caddyfile for `caddy reverse-proxy --from HOST --to UPSTREAM`; unset for any other command. */
static struct str read_caddy_command(const struct item *command, struct proxy_settings *settings)
{
    if (!command) return (struct str){ 0 };
    struct str rest = command_line(command), from = STR(":80"), to = STR("");
    for (struct str word; (word = next_word(&rest, " =\n\"'")).n;) {
        if (is_listed(word, "--from -from -f"))
            from = next_word(&rest, " =\n\"'");
        else if (is_listed(word, "--to -to -t"))
            to = next_word(&rest, " =\n\"'");
        else if (!matches_any(word, "caddy reverse-proxy run --config *[Cc]addyfile --adapter --watch --access-log"))
            guard_add(&settings->guard, "\"%s\" in Caddy's command", word.p);
    }
    if (!contains(command, "reverse-proxy")) return (struct str){ 0 };
    return arena_strf(&client.arena, "%s\nreverse_proxy %s", from.p, to.p);
}

static void read_caddy(struct project *p, struct service *s, struct proxy_settings *settings)
{
    struct str of_command = read_caddy_command(item_find(s->from, STR("command")), settings);
    if (of_command.p) {
        read_caddyfile(p, s, of_command, settings);
        return;
    }

    EACH_ITEM (file, mounted_texts(p, s, "/")) {
        if (!name_ends_in(file->name, "Caddyfile")) continue;
        read_caddyfile(p, s, file->text, settings);
        if (settings->plain_text.p && !file->masked.p) {
            s->caddyfile = file;
            file->text = settings->plain_text;
            settings->needs_certificate = false;
            settings->port = 80;
        }
        return;
    }

    /* Its Caddyfile is in the image, or missing. */
    settings->needs_certificate = contains(item_find(s->from, STR("ports")), "443");
}

/* A route straight to a service that only the proxy could reach would skip whatever the proxy does. */
static void guard_upstreams(struct project *p, const struct service *proxy, const struct proxy_settings *settings)
{
    for (struct service *s = p->services; s; s = s->next) {
        if (s == proxy || service_has_site(p, s) || item_first(item_find(s->from, STR("ports")))) continue;
        bool is_upstream = service_depends_on(proxy, s);
        for (const struct site *site = settings->sites; site; site = site->next) is_upstream |= site->service == s;
        if (is_upstream) guard_add(&s->guard, "the proxy %s", proxy->from->name.p);
    }
}

static void keep_behind_route(struct project *p, struct service *s, const struct proxy_settings *settings)
{
    const char *name = s->from->name.p;
    if (settings->needs_certificate)
        note_action(p, s->from, "let %s serve plain HTTP, without a redirect to HTTPS: the edge has the certificates",
                    name);
    if (settings->sends_own_scheme)
        note_action(p, s->from, "let %s send $http_x_forwarded_proto in place of $scheme, which is now \"http\"", name);
    if (settings->chooses_by_host && p->hosts.n)
        note_action(p, s->from, "check that the sites in the Caddyfile of %s have the names of --host", name);

    guard_upstreams(p, s, settings);

    /* A request for any host may reach a site that names none. Behind another proxy, any host may arrive. */
    bool is_behind_proxy = service_has_site(p, s);
    if (settings->guard) guard_add(&s->guard, "%s", settings->guard);
    EACH_ITEM (host, &settings->hosts)
        if (host->text.p && (is_behind_proxy || host_problem(host->name))) guard_add(&s->guard, "%s", host->text.p);
    if (is_behind_proxy) return;

    struct site site = { .at = s->from, .service = s, .port = settings->port, .is_from_file = true };
    if (settings->sites && !settings->hosts.first) site_add(p, &p->sites, site);
    EACH_ITEM (host, &settings->hosts) {
        /* An nginx that only serves files, for any host, is an ordinary web server. */
        if (!host->name.n && !settings->sites && is_made_from(s, "nginx nginx-unprivileged")) continue;
        site.host = host->name;
        site.guard = host->text.p;
        site_add(p, &p->sites, site);
    }
}

static void take_over_sites(struct project *p, const struct service *s, const struct proxy_settings *settings)
{
    for (const struct site *site = settings->sites; site; site = site->next) {
        struct site *copy = site_add(p, &p->sites, *site);
        copy->written_host = site->written_host;
        copy->is_from_file = true;

        /* A site without a host of its own gets the guards of all blocks without one. */
        if (settings->guard) guard_add(&copy->guard, "%s", settings->guard);
        EACH_ITEM (host, &settings->hosts)
            if (host->text.p && (site->host.n ? str_eq(host->name, site->host) : host_problem(host->name) != NULL))
                guard_add(&copy->guard, "%s", host->text.p);
    }

    p->current = NULL;
    EACH_ITEM (host, &settings->hosts) {
        const struct site *site = settings->sites;
        while (site && !str_eq(site->written_host, host->name)) site = site->next;
        if (!site && strchr(host->name.p, '.'))
            note_action(p, s->from, "add a route for %s if it needs one: %s forwards it to no service", host->name.p,
                        s->from->name.p);
    }
}

static void read_nginx(struct project *p, const struct service *s, struct proxy_settings *settings)
{
    EACH_ITEM (file, mounted_texts(p, s, "/etc/nginx"))
        if (!matches_any(file->name, "*.pem *.crt *.key *mime.types *passwd*"))
            read_nginx_file(p, file->text, settings);
    if (!settings->sites) return;

    /* Settings that cannot be read here may apply to the sites of the others. */
    if (item_find(s->from, STR("build")))
        guard_add(&settings->guard, "the settings in the image of %s", s->from->name.p);
    EACH_ITEM (path, mounted_paths(p, s)) {
        if (!matches_any(path->name, "/etc/nginx/*.conf /etc/nginx/*.template /etc/nginx/conf.d")) continue;
        if (!mounted_texts(p, s, path->name.p)->first) guard_add(&settings->guard, "the unreadable %s", path->name.p);
    }
}

static bool gets_visitors(const struct project *p, const struct service *s)
{
    if (item_first(item_find(s->from, STR("ports"))) || service_has_site(p, s)) return true;
    return item_is(item_find(s->from, STR("network_mode")), "host");
}

static void replace_configured_proxy(struct project *p, struct service *s)
{
    struct proxy_settings settings = { .at = s->from, .hosts.kind = ITEM_MAP };
    if (!service_has_site(p, s)) settings.published = published_ports(p, s);
    if (is_made_from(s, "caddy"))
        read_caddy(p, s, &settings);
    else
        read_nginx(p, s, &settings);

    /* Without a host there will be no route, and the proxy's port remains the way in. */
    bool has_host = p->hosts.n > 0;
    for (const struct site *site = settings.sites; site; site = site->next) has_host |= site->host.n > 0;
    if (settings.extra.p || !settings.sites || !has_host || service_has_site(p, s)) {
        keep_behind_route(p, s, &settings);
        return;
    }

    take_over_sites(p, s, &settings);
    leave_out(p, s, EDGE_DOES_IT);
}

/* ---------------- all of them ---------------- */

/* Returns whether the project has a proxy that reads labels or variables. */
static bool read_labels(struct project *p)
{
    bool has_reader = false, has_generator = false;
    for (struct service *s = p->services; s; s = s->next) {
        s->labels = labels_of(p, s);
        collect_middlewares(p, s);
        has_generator |= service_has_image(s, "docker-gen");
    }

    const struct traefik *traefik = NULL;
    for (struct service *s = p->services; s; s = s->next) {
        p->current = s;
        if (is_made_from(s, "traefik")) {
            /* Only their constraints could tell which of two reads a label. */
            if (traefik) barrier_add(p, s->from, STR(""), "the choice between two Traefiks");
            traefik = read_traefik_options(p, s);
            guard_all_hosts(p, s, traefik->guard);
        } else if (is_made_from(s, "caddy-docker-proxy")) {
            guard_all_hosts(p, s, caddy_proxy_guard(p, s));
        } else if (is_made_from(s, "nginx-proxy") || (has_generator && is_made_from(s, "nginx"))) {
            guard_all_hosts(p, s, nginx_proxy_guard(p, s));
        } else {
            continue;
        }
        has_reader = true;
    }

    for (p->current = p->services; p->current; p->current = p->current->next) {
        read_traefik_labels(p, p->current, traefik);
        if (!is_made_from(p->current, label_readers)) read_caddy_labels(p, p->current);
    }
    return has_reader;
}

/* Routers in Traefik's own labels redirect to HTTPS, or show its pages. Any other one takes requests from a service. */
static void drop_own_sites(struct project *p, const struct service *traefik)
{
    for (struct site **link = &p->sites; *link;) {
        const struct site *site = *link;
        if (site->service != traefik) {
            link = &(*link)->next;
            continue;
        }

        const char *guard = arena_strf(&client.arena, "the label %s", site->at->name.p).p;
        if (site->path.n != 1 || item_first(site->middlewares)) barrier_add(p, site->at, site->host, guard);
        p->current = NULL;
        if (site->host.n) note_add(p, traefik->from, "Traefik's own host %s gets no route", site->host.p);
        *link = site->next;
    }
}

void replace_proxies(struct project *p)
{
    p->has_label_reader = read_labels(p);
    for (const struct service *s = p->services; s; s = s->next)
        if (is_made_from(s, "traefik")) drop_own_sites(p, s);

    /* A service that is left out keeps its `next`. */
    bool has_proxy = false;
    for (struct service *s = p->services; s && !p->status; s = s->next) {
        p->current = s;
        if (is_made_from(s, label_readers))
            replace_label_reader(p, s);
        else if (is_made_from(s, "caddy nginx nginx-unprivileged") && gets_visitors(p, s))
            replace_configured_proxy(p, s);
        else
            continue;
        has_proxy = true;
    }

    for (struct service *s = p->services; s; s = s->next) {
        if (has_proxy && service_has_image(s, companions)) leave_out(p, s, EDGE_DOES_IT);
        if (service_has_image(s, "watchtower autoheal")) leave_out(p, s, "only the scheduler replaces containers");
    }

    for (const struct site *site = p->sites; site; site = site->next)
        if (item_first(site->middlewares) && !site->service->front)
            guard_add(&site->service->guard, "the middleware %s", site->middlewares->first->text.p);
}
