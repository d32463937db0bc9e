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

/* What the proxy applies to all services, and may keep visitors out; or NULL. */
static const char *common_guard(struct project *p, struct service *s)
{
    if (contains(item_find(s->from, STR("volumes")), "/etc/nginx/htpasswd")) return "the proxy's htpasswd";
    EACH_ITEM (file, mounted_texts(p, s, "/etc/nginx/vhost.d"))
        if (contains(file, "auth_") || contains(file, "deny ")) return "the proxy's vhost.d";

    const char *guard = "a middleware of Traefik's entry point";
    if (contains(item_find(s->from, STR("command")), ".http.middlewares")) return guard;
    if (contains(item_find(s->from, STR("environment")), "_HTTP_MIDDLEWARES")) return guard;
    EACH_ITEM (file, mounted_texts(p, s, "/"))
        if (name_ends_in(file->name, "traefik.yml traefik.yaml traefik.toml") && contains(file, "middlewares"))
            return guard;
    return NULL;
}

static void replace_label_reader(struct project *p, struct service *s)
{
    bool is_traefik = is_made_from(s, "traefik"), has_own_routers = false, has_labels = false;
    EACH_ITEM (file, mounted_texts(p, s, "/")) has_own_routers |= is_traefik && contains(file, "routers");
    for (const struct site *site = p->sites; site; site = site->next) has_labels |= site->service != s;
    if (has_own_routers && !has_labels) {
        note_action(p, s->from, "let %s serve plain HTTP on port 80, without a redirect: it stays behind the route",
                    s->from->name.p);
        site_add(p, &p->sites, (struct site){ .at = s->from, .service = s, .port = 80 });
        return;
    }

    const char *guard = common_guard(p, s);
    for (struct service *other = p->services; guard && other; other = other->next) other->guard = guard;

    if (is_traefik && keep_traefik(p, s)) {
        note_add(p, s->from, "%s stays behind the route for its middlewares, with new settings", s->from->name.p);
    } else {
        leave_out(p, s, EDGE_DOES_IT);
    }
    if (has_own_routers) note_action(p, s->from, "add \"routes\" for the routers in the files of %s", s->from->name.p);
}

/* ---------------- proxies with a configuration ---------------- */

/* A Caddyfile for `caddy reverse-proxy --from HOST --to UPSTREAM`; unset for any other command. */
static struct str caddyfile_of_command(const struct item *command)
{
    if (!contains(command, "reverse-proxy")) return (struct str){ 0 };
    struct buf line = { 0 };
    buf_addf(&line, "%.*s", STR_ARG(command->text));
    EACH_ITEM (word, command) buf_addf(&line, " %.*s", STR_ARG(word->text));

    struct str rest = keep_text(&line), from = STR(":80"), to = STR("");
    for (struct str word; (word = next_word(&rest, " =\n\"'")).n;) {
        if (is_listed(word, "--from -from -f")) from = next_word(&rest, " =\n\"'");
        if (is_listed(word, "--to -to -t")) to = next_word(&rest, " =\n\"'");
    }
    return arena_strf(&client.arena, "%s\nreverse_proxy %s", from.p, to.p);
}

static void read_caddy(struct project *p, struct service *s, struct proxy_settings *settings)
{
    struct str of_command = caddyfile_of_command(item_find(s->from, STR("command")));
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

static void keep_behind_route(struct project *p, struct service *s, const struct proxy_settings *settings)
{
    const char *name = s->from->name.p;
    if (settings->needs_certificate)
        note_action(p, s->from, "let %s serve plain HTTP, without a redirect to HTTPS: the edge has the certificates",
                    name);
    if (settings->sends_own_scheme)
        note_action(p, s->from, "let %s send $http_x_forwarded_proto in place of $scheme, which is now \"http\"", name);
    if (settings->checks_addresses) s->guard = "a check of the client's address, which is now the edge's";
    if (settings->chooses_by_host && p->hosts.n)
        note_action(p, s->from, "check that the sites in the Caddyfile of %s have the names of --host", name);
    if (service_has_site(p, s)) return;

    struct site site = { .at = s->from, .service = s, .port = settings->port };
    if (settings->sites && !settings->hosts.first) site_add(p, &p->sites, site);
    EACH_ITEM (host, &settings->hosts) {
        site.host = host->name;
        site_add(p, &p->sites, site);
    }
}

static void replace_configured_proxy(struct project *p, struct service *s)
{
    struct proxy_settings settings = { .at = s->from, .hosts.kind = ITEM_MAP };
    if (is_made_from(s, "caddy"))
        read_caddy(p, s, &settings);
    else
        EACH_ITEM (file, mounted_texts(p, s, "/etc/nginx"))
            if (!name_ends_in(file->name, ".pem .crt .key mime.types")) read_nginx_file(p, file->text, &settings);

    /* Without a host there will be no route, and the proxy's port remains the way in. */
    bool has_host = p->hosts.n > 0;
    for (const struct site *site = settings.sites; site; site = site->next) has_host |= site->host.n > 0;
    if (settings.extra.p || !settings.sites || !has_host || service_has_site(p, s)) {
        keep_behind_route(p, s, &settings);
        return;
    }

    for (const struct site *site = settings.sites; site; site = site->next) site_add(p, &p->sites, *site);
    leave_out(p, s, EDGE_DOES_IT);
}

/* ---------------- all of them ---------------- */

void replace_proxies(struct project *p)
{
    for (struct service *s = p->services; s; s = s->next) {
        s->labels = labels_of(p, s);
        collect_middlewares(p, s);
    }
    for (p->current = p->services; p->current; p->current = p->current->next) {
        if (is_made_from(p->current, label_readers)) continue;
        read_traefik_labels(p, p->current);
        read_caddy_labels(p, p->current);
    }

    /* A service that is left out keeps its `next`. */
    bool has_proxy = false;
    for (struct service *s = p->services; s && !p->status; s = s->next) {
        p->current = s;
        if (is_made_from(s, label_readers))
            replace_label_reader(p, s);
        else if (is_made_from(s, "caddy nginx nginx-unprivileged") && item_first(item_find(s->from, STR("ports"))))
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
        if (item_first(site->middlewares) && !site->service->front && !site->service->guard)
            site->service->guard = arena_strf(&client.arena, "the middleware %s", site->middlewares->first->text.p).p;
}
