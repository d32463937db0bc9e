/* Which password a request needs now. */
#include "core/platform/network/routes/routes_impl.h"

#include <assert.h>
#include <ctype.h>

/* admin/edge/guards.py does the same for requests. Of the characters of a route's path, only a dot begins a suffix. */
bool password_covers(struct str guarded, struct str path)
{
    if (guarded.n > path.n) return false;
    for (uint32_t i = 0; i < guarded.n; i++)
        if (tolower((unsigned char)guarded.p[i]) != tolower((unsigned char)path.p[i])) return false;
    return guarded.n == 1 || guarded.n == path.n || path.p[guarded.n] == '/' || path.p[guarded.n] == '.';
}

/* Whether a route with this openness is spared a password that it would otherwise inherit. */
static bool is_spared(const struct api_job_access *access, enum api_openness openness,
                      const struct api_route_password *inherited)
{
    switch (openness) {
    case API_OPENNESS_OPEN:
        return true;
    case API_OPENNESS_OPENING:
        return access && access->change && access->change->is_in_effect;
    case API_OPENNESS_UNDECIDED:
        return inherited->is_adopted;
    default:
        return false;
    }
}

static bool is_longer_cover(const struct api_route_password *p, struct str path, const struct api_route_password *best)
{
    return !p->is_lifted && password_covers(p->path, path) && (!best || p->path.n > best->path.n);
}

const struct api_route_password *password_of_path(const struct sched *s, const struct api_job_key *job,
                                                  const struct api_route *route, enum api_openness openness,
                                                  struct str path)
{
    assert(path_covers(route->path, path));
    const struct api_job_access *access = job_access(s->store, job);
    const struct api_route_password *best = NULL;

    /* The host's password of the route's own path is not inherited. It counts until a file has ended it. */
    struct password_list all = host_passwords(s, route->host, job->role);
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++) {
        if (p->path.n < route->path.n && is_spared(access, openness, p)) continue;
        if (is_longer_cover(p, path, best)) best = p;
    }

    /* Of two passwords for one path, the host's wins. */
    all = job_passwords(access);
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++) {
        if (!str_eq(p->port, route->port)) continue;
        if (p->path.n <= route->path.n && is_spared(access, openness, p)) continue;
        if (is_longer_cover(p, path, best)) best = p;
    }
    return best;
}

bool route_awaits_opening(const struct sched *s, const struct api_job_key *job, const struct api_route *route)
{
    enum api_openness openness = route_openness(job_access(s->store, job), route);
    return openness == API_OPENNESS_OPENING && password_of_path(s, job, route, openness, route->path);
}

/* ---------------- what edges serve ---------------- */

static struct str secret_name_for(const struct api_job_key *job, const struct api_route_password *p, struct arena *a)
{
    if (str_eq(p->job->environment, job->environment)) return p->secret;
    return arena_strf(a, "%.*s/%.*s", STR_ARG(p->job->environment), STR_ARG(p->secret));
}

struct api_job_key password_secret_owner(const struct api_job_key *job, struct str *name)
{
    struct api_job_key owner = *job;
    if (name->n && memchr(name->p, '/', name->n)) owner.environment = str_cut(name, '/');
    return owner;
}

struct serving {
    const struct sched *s;
    const struct api_job_key *job;
    const struct api_job_access *access;
    struct route_list all;
    struct arena *a;
};

/* Adds the route's requests for `path` as a route. */
static void add_served(struct serving *x, const struct api_route *route, struct str path)
{
    struct api_route *served = &x->all.v[x->all.n++];
    *served = *route;
    served->path = path;
    served->has_open_environments = served->has_is_open = served->is_open = false;
    served->n_open_environments = 0;
    if (route->redirect.p) return;

    /* The route's own password also counts if the records have had no room for it. */
    const struct api_route_password *p = password_of_path(x->s, x->job, route, route_openness(x->access, route), path);
    served->password_secret = p ? secret_name_for(x->job, p, x->a) : route_password_in(route, x->job->environment);
}

/* Adds each path of these passwords that is longer than the route's, and whose requests no other route gets. The
 * route's own entry is x->all.v[first]. */
static void add_longer_paths(struct serving *x, const struct api_route *route, uint32_t first, struct password_list all)
{
    const struct api_route_host *h = route_host(x->s, route->host);
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++) {
        if (p->is_lifted || (p->port.p && !str_eq(p->port, route->port))) continue;
        if (p->path.n == route->path.n || !path_covers(route->path, p->path) || serving_claim(h, p->path)) continue;

        const struct api_route_claim *above = claim_above(h, p->path);
        if (above && above->path.n > route->path.n) continue;
        if (!route_find((struct route_list){ x->all.v + first, x->all.n - first }, route->host, p->path))
            add_served(x, route, p->path);
    }
}

struct route_list routes_as_served(const struct sched *s, const struct routed_job *job, struct arena *a)
{
    struct serving x = { .s = s, .job = job->key, .access = job_access(s->store, job->key), .a = a };
    size_t capacity = 1;
    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++)
        capacity += 1 + host_passwords(s, r->host, job->key->role).n + job_passwords(x.access).n;
    x.all.v = ARENA_ARRAY(a, struct api_route, capacity);

    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
        uint32_t first = x.all.n;
        add_served(&x, r, r->path);
        if (r->redirect.p || route_rival(s, r, job->key)) continue;
        add_longer_paths(&x, r, first, host_passwords(s, r->host, job->key->role));
        add_longer_paths(&x, r, first, job_passwords(x.access));
    }
    assert(x.all.n < capacity);
    return x.all;
}

/* ---------------- the problem ---------------- */

struct str routes_describe_undecided(const struct sched *s, const struct routed_job *job, struct arena *a)
{
    const struct api_job_access *access = job_access(s->store, job->key);
    if (!access || !access->n_open_routes) return (struct str){ 0 };

    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
        if (route_openness(access, r) != API_OPENNESS_UNDECIDED) continue;
        if (!password_of_path(s, job->key, r, API_OPENNESS_INHERITS, r->path)) continue;
        if (password_of_path(s, job->key, r, API_OPENNESS_UNDECIDED, r->path) || route_rival(s, r, job->key)) continue;
        return arena_strf(a,
                          "Route %s is public, although its host or its port has a password. Give the route a "
                          "\"password\", or \"password: none\", and run its file.",
                          route_text(r, a));
    }
    return (struct str){ 0 };
}
