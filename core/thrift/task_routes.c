#include "core/thrift/task_routes.h"

#include "core/base/limits.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "core/thrift/availability_options.h"
#include "core/thrift/job_key.h"
#include "core/thrift/thrift.h"
#include "core/thrift/value.h"

#include <assert.h>

enum { MAX_HOST_BYTES = 253, MAX_LABEL_BYTES = 63 };

#define DIGITS "0123456789"
#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* ---------------- rules ---------------- */

static bool consists_of(struct str text, const char *alphabet)
{
    for (uint32_t i = 0; i < text.n; i++)
        if (!text.p[i] || !strchr(alphabet, text.p[i])) return false;
    return true;
}

static const char *host_error(struct str host)
{
    if (!host.n) return "a host must not be empty";
    if (memchr(host.p, ':', host.n)) return "a host has no scheme and no port";
    if (memchr(host.p, '/', host.n)) return "a host has no path; write {\"host\": ..., \"path\": ...}";
    if (memchr(host.p, ',', host.n)) return "a host has no comma; give each host an entry of its own";
    if (memchr(host.p, '*', host.n)) return "a wildcard must be the first label of \"host\", as in *.example.com";
    if (!consists_of(host, LOWER_CASE DIGITS "-."))
        return "a host has only letters, digits, hyphens and dots; write an international name in its xn-- form";
    if (host.n > MAX_HOST_BYTES) return "a host has at most 253 characters";
    if (host.p[host.n - 1] == '.') return "a host must not end with a dot";

    while (host.n) {
        struct str label = str_cut(&host, '.');
        if (!label.n || label.n > MAX_LABEL_BYTES) return "each label of a host has 1 to 63 characters";
        if (label.p[0] == '-' || label.p[label.n - 1] == '-') return "a label must not begin or end with a hyphen";
    }
    return NULL;
}

static const char *path_error(struct str path)
{
    static_assert(LIMIT_ROUTE_PATH_BYTES == 200, "the message has the number");
    if (!str_has_prefix(path, "/")) return "\"path\" must begin with a slash";
    if (path.n > LIMIT_ROUTE_PATH_BYTES) return "\"path\" has at most 200 characters";
    if (!consists_of(path, LOWER_CASE UPPER_CASE DIGITS "/-._~@"))
        return "\"path\" is a prefix of letters, digits and \"/-._~@\", not a pattern";
    if (path.n > 1 && path.p[path.n - 1] == '/') return "\"path\" must not have an empty segment";

    for (struct str rest = { path.p + 1, path.n - 1 }; rest.n;)
        if (consists_of(str_cut(&rest, '/'), ".")) return "\"path\" must not have an empty segment, or one of dots";
    return NULL;
}

static const char *certificate_error(const struct api_route *r)
{
    bool has_secret = r->certificate == API_ROUTE_CERTIFICATE_SECRET;
    if (!tenum_name(&api_route_certificate_enum, r->certificate) || has_secret != (r->secret.p != NULL))
        return "\"certificate\" must be \"auto\", \"none\" or {\"secret\": \"name\"}";

    /* A client sends no server name for an address, so an edge could not choose the certificate. */
    if (consists_of(r->host, DIGITS ".") && r->certificate != API_ROUTE_CERTIFICATE_NONE)
        return "an address needs \"certificate\": \"none\"";
    if (route_is_wildcard(r) && r->certificate == API_ROUTE_CERTIFICATE_AUTO)
        return "a wildcard gets no automatic certificate; set \"certificate\" to a secret or \"none\"";
    return NULL;
}

static const char *target_error(const struct api_route *r, struct route_list earlier)
{
    if (r->has_timeout_ms && r->timeout_ms <= 0) return "\"timeout\" must be positive";
    if (!r->redirect.p)
        return r->port.n ? NULL : "it needs \"port\", unless the job has only one port or one named http";
    if (r->port.p || r->has_timeout_ms) return "\"redirect\" excludes \"port\" and \"timeout\"";
    if (r->has_hold_ms) return "\"redirect\" excludes \"hold\"";
    if (host_error(r->redirect)) return "\"redirect\" must be a host, without a scheme, port or path";

    /* The earlier routes have no loop, so this ends. */
    for (const struct api_route *at = r; at && at->redirect.p; at = route_find(earlier, at->redirect, r->path))
        if (str_eq(at->redirect, r->host)) return "\"redirect\" leads back to the same host";
    return NULL;
}

static const char *guard_error(const struct api_route *r)
{
    static_assert(ROUTE_MAX_RATE_PERIOD_SECS == 3600, "the message has the number");
    bool has_rate = r->has_rate_requests || r->has_rate_period_secs;
    if (r->protected_port.p) return "\"protectedPort\" is only for edges";
    if (r->redirect.p && (r->password_secret.p || r->is_open || has_rate))
        return "\"redirect\" excludes \"password\" and \"rate\"";
    if (has_rate &&
        (r->rate_requests < 1 || r->rate_period_secs < 1 || r->rate_period_secs > ROUTE_MAX_RATE_PERIOD_SECS))
        return "\"rate\" must be like 100/10s: at least one request, in whole seconds from 1s to 1h";
    if (r->has_open_environments && !r->password_secret.p) return "\"password\" must be {\"secret\": \"name\"}";
    for (uint32_t i = 0; i < r->n_open_environments; i++)
        if (!identifier_valid(r->open_environments[i]))
            return "\"except\" must be a list of environments, such as [prod]";
    return NULL;
}

struct str route_password_in(const struct api_route *route, struct str environment)
{
    if (strs_contain(route->open_environments, route->n_open_environments, environment)) return (struct str){ 0 };
    return route->password_secret;
}

bool route_is_declared_open(const struct api_route *route, struct str environment)
{
    return route->is_open || (route->password_secret.p && !route_password_in(route, environment).p);
}

const char *route_error(const struct api_route *route, struct route_list earlier)
{
    static_assert(LIMIT_JOB_ROUTES == 100, "the message has the number");
    if (earlier.n >= LIMIT_JOB_ROUTES) return "a job has at most 100 routes";

    struct str name = route->host;
    if (route_is_wildcard(route)) (void)str_cut(&name, '.');
    const char *error = host_error(name);
    if (!error) error = path_error(route->path);
    if (!error) error = certificate_error(route);
    if (!error) error = target_error(route, earlier);
    if (!error) error = guard_error(route);
    return error ? error : route_conflict(route, earlier);
}

const char *route_conflict(const struct api_route *route, struct route_list earlier)
{
    if (route_find(earlier, route->host, route->path)) return "an earlier entry has the same host and path";
    for (uint32_t i = 0; i < earlier.n; i++)
        if (str_eq(earlier.v[i].host, route->host) && !routes_agree_on_certificate(&earlier.v[i], route))
            return "all routes of a host must have the same \"certificate\"";
    return NULL;
}

const struct api_route *route_find(struct route_list routes, struct str host, struct str path)
{
    for (uint32_t i = 0; i < routes.n; i++)
        if (str_eq(routes.v[i].host, host) && str_eq(routes.v[i].path, path)) return &routes.v[i];
    return NULL;
}

bool path_covers(struct str prefix, struct str path)
{
    if (!prefix.n || prefix.n > path.n || memcmp(prefix.p, path.p, prefix.n) != 0) return false;
    return prefix.n == 1 || prefix.n == path.n || path.p[prefix.n] == '/';
}

static bool is_wildcard_of(const struct api_route *route, struct str host)
{
    (void)str_cut(&host, '.');
    return route_is_wildcard(route) && str_eq((struct str){ route->host.p + 2, route->host.n - 2 }, host);
}

const struct api_route *route_serving(struct route_list routes, struct str host, struct str path)
{
    const struct api_route *own = NULL, *by_wildcard = NULL;
    bool has_host = false;
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        bool is_own = str_eq(r->host, host);
        has_host |= is_own;
        if (!(is_own || is_wildcard_of(r, host)) || !path_covers(r->path, path)) continue;

        const struct api_route **longest = is_own ? &own : &by_wildcard;
        if (!*longest || r->path.n > (*longest)->path.n) *longest = r;
    }

    /* A host with any route leaves its wildcard. */
    return has_host ? own : by_wildcard;
}

bool routes_agree_on_certificate(const struct api_route *a, const struct api_route *b)
{
    return a->certificate == b->certificate && str_eq(a->secret, b->secret);
}

const char *route_text(const struct api_route *route, struct arena *a)
{
    return arena_textf(a, "%s%s", route->host.p, route->path.n > 1 ? route->path.p : "");
}

/* ---------------- the stored form ---------------- */

const char *routes_decode(struct str stored, struct route_list *ret, struct arena *a)
{
    static const char malformed[] = "it is not a JSON list of routes";
    *ret = (struct route_list){ 0 };
    if (!stored.n || memchr(stored.p, 0, stored.n)) return malformed;

    /* Read the list in one pass, as the only field of a struct. */
    struct api_edge_job holder = { 0 };
    struct str json = arena_strf(a, "{\"routes\":%.*s}", STR_ARG(stored));
    if (json_read(json.p, json.n, &api_edge_job_desc, &holder, a, JSON_STRICT, NULL)) return malformed;
    if (tdesc_count_set(&api_edge_job_desc, &holder) != 1) return malformed;
    if (!holder.n_routes || holder.n_routes > LIMIT_JOB_ROUTES) return malformed;

    struct route_list routes = { holder.routes, 0 };
    for (; routes.n < holder.n_routes; routes.n++) {
        struct api_route *route = &routes.v[routes.n];
        if (route->has_hold_ms || route->has_is_open) return malformed;
        route->has_certificate = true;
        const char *error = route_error(route, routes);
        if (error) return error;
    }
    *ret = routes;
    return NULL;
}

/* Skips the entries that it cannot read or match, so that a stored job never loses its routes for them. */
static void add_details(struct route_list routes, struct str stored, struct arena *a)
{
    const struct node *list = stored.n ? node_read(stored, a) : NULL;
    if (!list || list->kind != NODE_ARRAY || node_count(list) > LIMIT_JOB_ROUTES) return;

    for (const struct node *n = list->first; n; n = n->next) {
        struct api_route entry = { 0 };
        if (json_read(n->source.p, n->source.n, &api_route_desc, &entry, a, JSON_STRICT, NULL)) continue;
        const struct api_route *route = route_find(routes, entry.host, entry.path);
        if (!route || route->redirect.p) continue;

        struct api_route *own = &routes.v[route - routes.v];
        if (entry.has_hold_ms && entry.hold_ms >= 0) THRIFT_SET(own, hold_ms, entry.hold_ms);
        if (entry.is_open && !own->password_secret.p) THRIFT_SET(own, is_open, true);
    }
}

struct route_list task_routes(const struct api_task_config *task, struct arena *a)
{
    struct route_list routes;
    (void)routes_decode(task_option(task, OPTION_ROUTES), &routes, a);
    add_details(routes, task_option(task, OPTION_ROUTE_DETAILS), a);
    return routes;
}

static void add_entry(struct buf *json, const struct api_route *entry)
{
    buf_addc(json, json->len ? ',' : '[');
    (void)json_write(json, &api_route_desc, entry, JSON_PLAIN);
}

/* Releases `json`. */
static struct str finish_list(struct buf *json, struct arena *a)
{
    if (!json->len) return (struct str){ 0 };
    json_end_array(json);
    return buf_take(json, a);
}

struct str routes_encode(struct route_list routes, struct arena *a)
{
    struct buf json = { 0 };
    for (uint32_t i = 0; i < routes.n; i++) {
        struct api_route entry = routes.v[i];
        entry.has_hold_ms = entry.has_is_open = false;
        add_entry(&json, &entry);
    }
    return finish_list(&json, a);
}

struct str route_details_encode(struct route_list routes, struct arena *a)
{
    struct buf json = { 0 };
    for (uint32_t i = 0; i < routes.n; i++) {
        const struct api_route *r = &routes.v[i];
        struct api_route entry = {
            .host = r->host, .path = r->path, .has_hold_ms = r->has_hold_ms, .hold_ms = r->hold_ms
        };
        if (r->is_open) THRIFT_SET(&entry, is_open, true);
        if (r->has_hold_ms || r->is_open) add_entry(&json, &entry);
    }
    return finish_list(&json, a);
}

bool task_has_default_delay(const struct api_task_config *task)
{
    if (!task_has_routes(task) || task_option(task, OPTION_DELAY_IS_CHOSEN).p) return false;
    return option_positive(task_option(task, OPTION_SHUTDOWN_DELAY)) == ROUTES_SHUTDOWN_DELAY_MS;
}

bool metadata_is_route_detail(const struct api_metadata *m)
{
    return str_eq(m->key, STR(OPTION_ROUTE_DETAILS)) || str_eq(m->key, STR(OPTION_DELAY_IS_CHOSEN));
}

bool routes_lead_to_port(struct route_list routes, struct str port)
{
    for (uint32_t i = 0; i < routes.n; i++)
        if (str_eq(routes.v[i].port, port)) return true;
    return false;
}
