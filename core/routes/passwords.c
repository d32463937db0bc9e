/* Every route of a job leads to all of its tasks. While those have different versions, each version therefore *lends*
 * its passwords to the routes of the others. */
#include "core/routes/routes_impl.h"

static bool is_open(const struct api_route *route, struct str environment)
{
    /* A redirect leads no request to an instance. */
    return !route->redirect.p && !route_password_in(route, environment).p;
}

struct str password_of_version(struct route_list version, const struct api_route *route, struct str environment)
{
    const struct api_route *own = route_serving(version, route->host, route->path);
    struct str secret = own ? route_password_in(own, environment) : (struct str){ 0 };
    if (secret.p || (own && str_eq(own->port, route->port))) return secret;

    /* The version serves these requests on other hosts, if at all. They are public if one of those is open. */
    for (const struct api_route *r = version.v; r < version.v + version.n; r++) {
        if (!str_eq(r->port, route->port) || !path_covers(r->path, route->path)) continue;
        if (route_serving(version, r->host, route->path) != r) continue;
        secret = route_password_in(r, environment);
        if (!secret.p) break;
    }
    return secret;
}

bool route_bypasses(struct route_list all, const struct api_route *route, const struct api_route *guarded,
                    struct str environment)
{
    if (!is_open(route, environment) || !route_password_in(guarded, environment).p) return false;
    if (!str_eq(route->port, guarded->port) || route->path.n >= guarded->path.n) return false;
    return path_covers(route->path, guarded->path) && route_serving(all, route->host, guarded->path) == route;
}

static void lend(struct merged_routes *all, struct api_route *route, struct str secret)
{
    route->password_secret = secret;
    route->has_open_environments = false;
    route->n_open_environments = 0;
    all->is_lent[route - all->list.v] = true;
}

/* Gives an open route's host the longer paths that the version guards on its own hosts. */
static void lend_paths(struct merged_routes *all, const struct api_route *route, struct route_list version,
                       struct str environment)
{
    for (const struct api_route *guarded = version.v; guarded < version.v + version.n; guarded++) {
        if (all->list.n == all->capacity || !route_bypasses(all->list, route, guarded, environment)) continue;

        struct api_route *below = &all->list.v[all->list.n];
        *below = *route;
        below->path = guarded->path;
        struct str secret = password_of_version(version, below, environment);
        if (!secret.p) continue;
        all->list.n++;
        lend(all, below, secret);
    }
}

void passwords_lend(struct merged_routes *all, struct route_list version, struct str environment)
{
    for (struct api_route *route = all->list.v, *end = route + all->list.n; route < end; route++) {
        if (!is_open(route, environment)) continue;
        struct str secret = password_of_version(version, route, environment);
        if (secret.p)
            lend(all, route, secret);
        else
            lend_paths(all, route, version, environment);
    }
}
