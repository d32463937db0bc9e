/* Whether a job may have the routes that it asks for. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/platform/network/routes/reach.h"

#include "core/store/secret_records.h"

/* A new host would take its requests from a wildcard, so it needs the wildcard's role. */
static bool wildcard_allows(struct command *c, const struct api_route *route, const struct api_job_key *job)
{
    const char *domain = strchr(route->host.p, '.');
    if (!domain || route_host(c->s, route->host)->n_claims) return true;

    const struct api_route_host *wildcard = route_host(c->s, arena_strf(c->a, "*%s", domain));
    if (!wildcard->n_claims || str_eq(wildcard->role, job->role)) return true;
    return REJECT(c, "Host %s belongs to the role %.*s, which has *%s.", route->host.p, STR_ARG(wildcard->role),
                  domain);
}

/* A login for staging must not take the requests of production. */
static bool environment_allows(struct command *c, const struct api_route *route, const struct api_job_key *job,
                               enum route_claim claim)
{
    const struct api_route_claim *loser = claim_of_loser(c->s, route, job);
    if (!loser || c->deploys_whole_role) return true;

    /* A version that is resumed waits in line behind a job with the same host and path, and so takes nothing. */
    if (claim == ROUTES_RESUME && route_rival(c->s, route, job)) return true;

    const char *text = route_text(route, c->a), *other = job_key_text(loser->job, c->a).p;
    if (!is_earlier_owner(c->s, route, job, loser))
        return REJECT(c,
                      "Route %s belongs to %s. Taking requests from another environment needs the permission for the "
                      "whole role.",
                      text, other);
    if (claim == ROUTES_TAKE) return true;
    return REJECT(c, "Route %s belongs to %s. To take it back, use 'aurora job run --take-routes'.", text, other);
}

static bool owner_allows(struct command *c, const struct api_route *route, const struct api_job_key *job,
                         enum route_claim claim)
{
    const struct api_job_key *rival = route_rival(c->s, route, job);
    if (!rival) return wildcard_allows(c, route, job);

    struct str other = job_key_text(rival, c->a);
    if (!str_eq(rival->role, job->role))
        return REJECT(c, "Host %s belongs to the role %.*s until its jobs, such as %.*s, drop it or are forgotten.",
                      route->host.p, STR_ARG(rival->role), STR_ARG(other));

    if (claim == ROUTES_TAKE || job_yields_routes(c->s, rival, job)) return true;
    return REJECT(c, "Route %s belongs to %.*s. To move it, use 'aurora job run --take-routes'.",
                  route_text(route, c->a), STR_ARG(other));
}

/* A job that serves the host with another certificate, on a path that `routes` leave to it. NULL: there is none. */
static const char *find_disagreement(struct command *c, const struct api_route *route, struct route_list routes,
                                     const struct api_job_key *job)
{
    const struct api_route_host *h = route_host(c->s, route->host);
    for (uint32_t i = 0; i < h->n_claims; i++) {
        const struct api_job_key *other = h->claims[i].job;
        const struct api_route *theirs = claimed_route(c->s, route->host, &h->claims[i]);
        if (!theirs || job_key_eq(other, job) || routes_agree_on_certificate(route, theirs)) continue;
        if (!route_find(routes, theirs->host, theirs->path) && !route_rival(c->s, theirs, other))
            return job_key_text(other, c->a).p;
    }
    return NULL;
}

static struct route_list present_routes(const struct sched *s, const struct api_job_key *key)
{
    const struct routed_job *job = routes_of_job(s, key);
    return job ? job->routes : (struct route_list){ 0 };
}

static bool limits_allow(struct command *c, struct route_list added)
{
    if (added.n && c->s->routes->n_routes + added.n > LIMIT_ROUTES)
        return REJECT(c, "The cluster may have at most %d routes.", LIMIT_ROUTES);

    uint32_t n_hosts = store_record_count(c->s->store, API_RECORD_KIND_ROUTE_HOST);
    for (uint32_t i = 0; i < added.n; i++) {
        if (!is_first_of_host(added, i)) continue;
        uint32_t n_claims = route_host(c->s, added.v[i].host)->n_claims;
        if (!n_claims && ++n_hosts > LIMIT_ROUTE_HOSTS)
            return REJECT(c, "The cluster may have routes for at most %d hosts.", LIMIT_ROUTE_HOSTS);

        for (uint32_t k = i; k < added.n; k++) n_claims += str_eq(added.v[k].host, added.v[i].host);
        if (n_claims > LIMIT_HOST_ROUTES)
            return REJECT(c, "Host %s may have at most %d routes.", added.v[i].host.p, LIMIT_HOST_ROUTES);
    }
    return true;
}

bool routes_admit(struct command *c, const struct api_task_config *task, enum route_claim claim)
{
    struct route_list routes = task_routes(task, c->a);
    if (!routes.n) return true;
    if (!command_ready(c)) return false;

    struct route_list present = present_routes(c->s, task->job);
    struct route_list added = { ARENA_ARRAY(c->a, struct api_route, routes.n), 0 };
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        if (!environment_allows(c, r, task->job, claim)) return false;
        bool is_allowed =
            claim == ROUTES_RESUME ? wildcard_allows(c, r, task->job) : owner_allows(c, r, task->job, claim);
        if (!is_allowed) return false;
        if (route_find(present, r->host, r->path)) continue;
        added.v[added.n++] = *r;

        /* Only a new route must agree. Otherwise two jobs could never change the certificate of their host. */
        const char *other = claim == ROUTES_RESUME ? NULL : find_disagreement(c, r, routes, task->job);
        if (other) return REJECT(c, "Host %s must have the same \"certificate\" as in %s.", r->host.p, other);
    }

    if (added.n) buf_set(&c->s->routes->admitted, job_key_text(task->job, c->a));

    /* A new leader does not know yet which of the routes it has counted. */
    return !routes_are_ready(c->s) || limits_allow(c, added);
}

/* Only a new use gets the warning, because the core cannot see whether -secrets_dir has the secret. */
static void warn_of_missing_secret(struct command *c, const struct api_job_key *job, const struct api_route *r,
                                   const struct api_route *before)
{
    if (r->certificate != API_ROUTE_CERTIFICATE_SECRET || store_job_secret(c->s->store, job, r->secret)) return;
    if (before && str_eq(before->secret, r->secret)) return;
    WARN(c,
         "the certificate of %s is no stored secret. Unless -secrets_dir has it, run 'aurora "
         "secret set --file PEM %.*s/%.*s/%.*s'",
         r->host.p, STR_ARG(job->role), STR_ARG(job->environment), STR_ARG(r->secret));
}

/* Either case is usually a file that was run for another environment with the same host. */
static void warn_of_other_environment(struct command *c, const struct api_job_key *job, const struct api_route *r)
{
    const struct api_route_claim *loser = route_rival(c->s, r, job) ? NULL : claim_of_loser(c->s, r, job);
    if (loser)
        WARN(c, "route %s takes requests from %s, which is in another environment", route_text(r, c->a),
             job_key_text(loser->job, c->a).p);

    const struct api_route_claim *below = foreign_claim_below(c->s, r, job);
    if (below)
        WARN(c, "requests for %s%.*s go to %s, which is in another environment", r->host.p, STR_ARG(below->path),
             job_key_text(below->job, c->a).p);
}

void routes_warn(struct command *c, const struct api_task_config *task, enum route_claim claim)
{
    struct route_list routes = task_routes(task, c->a);
    if (!routes.n) return;
    if (!any_edge_is_known(c->s))
        command_warn(c, STR("no aurora-edge is running, so nothing serves the job's routes yet"));

    struct route_list present = present_routes(c->s, task->job);
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        const struct api_job_key *rival = route_rival(c->s, r, task->job);
        const char *text = route_text(r, c->a);
        struct str owner = job_key_text(rival, c->a);
        bool moves = rival && str_eq(rival->role, task->job->role) &&
                     (claim == ROUTES_TAKE || job_yields_routes(c->s, rival, task->job));
        if (moves)
            WARN(c, "route %s moves here from %.*s", text, STR_ARG(owner));
        else if (rival && claim == ROUTES_RESUME)
            WARN(c, "route %s stays with %.*s, which has it now", text, STR_ARG(owner));

        warn_of_other_environment(c, task->job, r);

        const struct api_route *before = route_find(present, r->host, r->path);
        warn_of_missing_secret(c, task->job, r, before);
        const char *other = before ? find_disagreement(c, r, routes, task->job) : NULL;
        if (other) WARN(c, "host %s has only one \"certificate\"; change it in %s too", r->host.p, other);
    }
}

void routes_take(struct command *c, const struct api_task_config *task)
{
    if (c->response->response_code != API_RESPONSE_CODE_OK || c->is_dry) return;

    struct route_list routes = task_routes(task, &c->s->step.scratch);
    for (uint32_t i = 0; i < routes.n; i++)
        if (is_first_of_host(routes, i)) claims_take(c->s, routes.v[i].host, task->job, routes);

    /* The command itself may have changed nothing. A large job that is still being created is reviewed later. */
    if (!c->deferred) job_changed(c->s, task->job);
}
