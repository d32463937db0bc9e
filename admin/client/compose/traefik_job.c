/* Keeps Traefik behind the edge, for the services to which it adds a login or whose paths it rewrites.
 *
 * It can no longer ask Docker for labels, so it gets its routers in a file. Each service has a port of its own there:
 * the edge chooses by the host, and the file needs no change when a host does. */
#include "admin/client/compose/sites.h"

#include <assert.h>

#define DIRECTORY "/etc/traefik/"
enum { FIRST_PORT = 8001 };

static bool can_be_front_of(const struct project *p, const struct service *s)
{
    const struct site *first = NULL;
    bool has_middleware = false;
    for (const struct site *site = p->sites; site; site = site->next) {
        if (site->service != s) continue;
        if (!first) first = site;

        /* The file has no hosts, so it cannot tell the routers of two apart. */
        if (!site->path.p || (site->at != first->at && !str_eq(site->host, first->host))) return false;
        has_middleware |= item_first(site->middlewares) != NULL;
    }
    return has_middleware;
}

bool keep_traefik(struct project *p, struct service *traefik)
{
    uint16_t port = FIRST_PORT;
    for (struct service *s = p->services; s; s = s->next) {
        if (s == traefik || s->front || !can_be_front_of(p, s)) continue;
        s->front = traefik;
        s->front_port = port++;
    }
    if (port == FIRST_PORT) return false;

    /* Drop its other fields: they are about certificates and Docker. */
    for (struct item *field = traefik->from->first, *next; field; field = next) {
        next = field->next;
        if (!is_listed(field->name, "image build restart")) item_remove(traefik->from, field);
    }
    return true;
}

static struct item *add_file(struct service *traefik, struct str name, struct str text)
{
    struct item *file = item_field(item_field(traefik->job, STR("files"), ITEM_MAP), name, ITEM_MAP);
    item_set_text(file, "mount", arena_strf(&client.arena, DIRECTORY "%s", name.p));
    item_set_text(file, "text", text);
    return file;
}

/* Puts the hashes of passwords into a secret, and returns the path of its file. */
static struct str add_users(struct project *p, struct service *traefik, struct str middleware, struct str users)
{
    struct buf lines = { 0 };
    for (struct str user; (user = next_word(&users, ",")).n;) buf_addf(&lines, "%s\n", str_trim(user).p);
    buf_adds(&lines, "#"); /* a secret cannot be empty */

    struct str name = secret_use(secret_add(p, middleware, (struct compose_secret){ .value = keep_text(&lines) }));
    struct item *file = add_file(traefik, name, arena_strf(&client.arena, "%%secret:%s%%", name.p));
    item_set_boolean(file, "template", true);
    return item_find(file, STR("mount"))->text;
}

static void add_middleware(struct project *p, struct service *traefik, struct item *all, struct str name)
{
    if (item_find(all, name)) return;
    EACH_ITEM (label, item_find(&p->middlewares, name)) {
        struct str option = label->name, values = label->text;
        struct item *type = item_field(item_field(all, name, ITEM_MAP), str_cut(&option, '.'), ITEM_MAP);
        if (str_eq(option, STR("users"))) {
            item_set_text(type, "usersFile", add_users(p, traefik, name, values));
        } else if (str_eq(option, STR("prefixes"))) {
            for (struct str value; (value = next_word(&values, ", ")).n;)
                item_add_element(item_field(type, option, ITEM_LIST), ITEM_TEXT, value);
        } else {
            item_set_text(type, option.p, text_of(p, label));
        }
    }
}

/* HTTP and HTTPS often have a router each for one path. The first with the most middlewares counts. */
static bool is_superseded(const struct project *p, const struct site *site)
{
    const struct site *best = NULL;
    for (const struct site *o = p->sites; o; o = o->next) {
        if (o->service != site->service || !str_eq(o->path, site->path)) continue;
        if (o->is_exact_path != site->is_exact_path) continue;
        if (!best || item_count(o->middlewares) > item_count(best->middlewares)) best = o;
    }
    return best != site;
}

static void add_router(struct project *p, struct item *http, const struct site *site)
{
    struct service *s = site->service;
    struct item *routers = item_field(http, STR("routers"), ITEM_MAP);
    struct str name = arena_strf(&client.arena, "%s-%u", s->job_name.p, item_count(routers) + 1);
    struct item *router = item_field(routers, name, ITEM_MAP);
    item_add_element(item_field(router, STR("entryPoints"), ITEM_LIST), ITEM_TEXT, s->job_name);
    item_set_text(router, "rule",
                  arena_strf(&client.arena, "%s(`%s`)", site->is_exact_path ? "Path" : "PathPrefix", site->path.p));
    item_set_number(router, "priority", 2.0 * site->path.n + site->is_exact_path);
    item_set_text(router, "service", name);
    EACH_ITEM (middleware, site->middlewares) {
        item_add_element(item_field(router, STR("middlewares"), ITEM_LIST), ITEM_TEXT, middleware->text);
        add_middleware(p, s->front, item_field(http, STR("middlewares"), ITEM_MAP), middleware->text);
    }

    uint16_t port = site_port(p, site);
    require_port(s, port)->is_routed = true;
    struct item *target = item_field(item_field(http, STR("services"), ITEM_MAP), name, ITEM_MAP);
    struct item *servers = item_field(item_field(target, STR("loadBalancer"), ITEM_MAP), STR("servers"), ITEM_LIST);
    item_set_text(item_add_element(servers, ITEM_MAP, (struct str){ 0 }), "url",
                  arena_strf(&client.arena, "http://%s:%u", s->job_name.p, port));
}

void configure_traefik(struct project *p, struct service *traefik)
{
    struct item http = { .kind = ITEM_MAP, .name = STR("http") };
    for (const struct site *site = p->sites; site; site = site->next)
        if (site->service->front == traefik && !is_superseded(p, site)) add_router(p, &http, site);
    if (!http.first) return;
    add_file(traefik, STR("routers.yaml"), item_as_yaml(&http));

    struct item *args = item_field(traefik->job, STR("args"), ITEM_LIST);
    assert(!args->first);
    item_add_element(args, ITEM_TEXT, STR("--providers.file.filename=" DIRECTORY "routers.yaml"));
    for (const struct service *s = p->services; s; s = s->next) {
        if (s->front != traefik) continue;
        const char *option = arena_strf(&client.arena, "--entrypoints.%s", s->job_name.p).p;
        item_add_element(args, ITEM_TEXT, arena_strf(&client.arena, "%s.address=:%u", option, s->front_port));

        /* Believe the edge's X-Forwarded-Proto, so that the service knows of HTTPS. */
        item_add_element(args, ITEM_TEXT, arena_strf(&client.arena, "%s.forwardedheaders.insecure=true", option));
    }
}
