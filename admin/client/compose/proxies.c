/* A project's own proxy stays a job, with its rules. Only what cannot work as a job is left out. */
#include "admin/client/compose/routes.h"

#include <assert.h>

static const char proxies[] = "nginx nginx-unprivileged openresty caddy traefik haproxy httpd";

static const struct {
    const char *images, *reason;
} docker_clients[] = {
    { "nginx-proxy caddy-docker-proxy docker-gen", "it routes by asking Docker, which a job cannot" },
    { "docker-socket-proxy socket-proxy", "a job cannot use Docker's socket" },
    { "acme-companion letsencrypt-nginx-proxy-companion certbot traefik-certs-dumper",
      "the edge gets the certificates" },
    { "watchtower autoheal", "only the scheduler replaces containers" },
};

static bool is_made_from(const struct service *s, const char *images)
{
    return service_has_image(s, images) || image_is_listed(dockerfile_argument(s, "FROM"), images);
}

/* Whether a name or a value anywhere in the item has this text, in any letter case. */
static bool contains(const struct item *item, const char *text)
{
    if (item->name.p && strcasestr(item->name.p, text)) return true;
    if (item->text.p && strcasestr(item->text.p, text)) return true;
    EACH_ITEM (child, item)
        if (contains(child, text)) return true;
    return false;
}

/* Traefik has rules of its own only in files. */
static bool is_traefik_without_files(const struct service *s)
{
    if (!service_has_image(s, "traefik")) return false;
    EACH_ITEM (field, s->from)
        if (is_listed(field->name, "build configs env_file")) return false;

    struct str signs = STR("providers.file providers_file configfile .yml .yaml .toml /etc/traefik");
    for (struct str sign; (sign = next_word(&signs, " ")).n;)
        if (contains(s->from, sign.p)) return false;
    return true;
}

/* NULL if the service stays. */
static const char *reason_to_leave_out(const struct service *s)
{
    if (is_traefik_without_files(s)) return docker_clients[0].reason;
    for (size_t i = 0; i < sizeof(docker_clients) / sizeof(*docker_clients); i++)
        if (is_made_from(s, docker_clients[i].images)) return docker_clients[i].reason;
    return NULL;
}

void leave_out_docker_clients(struct project *p)
{
    assert(!p->current);
    for (struct service **link = &p->services; *link;) {
        struct service *s = *link;
        const char *reason = reason_to_leave_out(s);

        /* An application needs a job. */
        if (!reason || (s == p->services && !s->next)) {
            link = &s->next;
            continue;
        }

        *link = s->next;
        notes_remove_about(p, s);
        item_append(&p->left_out, item_copy(s->from));
        note_add(p, s->from, "%s is left out: %s", s->from->name.p, reason);
    }
}

void note_own_proxy(struct project *p, const struct service *routed)
{
    const char *name = routed->from->name.p;

    /* A rule that admits private addresses would now admit everyone. */
    if (is_made_from(routed, proxies))
        note_action(p, routed->from,
                    "%s now gets every request from the edge's private address, over plain HTTP; if its rules use the "
                    "visitor's address or scheme, take those from X-Forwarded-For and X-Forwarded-Proto",
                    name);
    if (is_made_from(routed, "caddy"))
        note_action(p, routed->from,
                    "write http:// before each host name in the Caddyfile of %s, or it redirects for ever", name);

    for (const struct service *proxy = p->services; proxy; proxy = proxy->next)
        if (is_made_from(proxy, proxies) && service_uses(proxy, routed))
            note_action(p, routed->from, "the route to %s bypasses %s and its rules; to keep those, give %s the --host",
                        name, proxy->from->name.p, proxy->from->name.p);
}
