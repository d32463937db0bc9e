/* Which environment's requests a route would take, and which of two environments had them first. */
#include "core/platform/network/routes/routes_impl.h"

struct str wildcard_of_host(struct str host, struct arena *a)
{
    struct str domain = host, label = str_cut(&domain, '.');
    if (!domain.n || str_eq(label, STR("*"))) return (struct str){ 0 };
    return arena_strf(a, "*.%.*s", STR_ARG(domain));
}

/* The record of the wildcard that matches the host. It is empty if there is none, or if the host is a wildcard. */
static const struct api_route_host *wildcard_of(const struct sched *s, struct str host)
{
    static const struct api_route_host none;
    struct arena a = { 0 };
    struct str name = wildcard_of_host(host, &a);
    const struct api_route_host *wildcard = name.p ? route_host(s, name) : &none;
    arena_release(&a);
    return wildcard;
}

const struct api_route_claim *claim_above(const struct api_route_host *h, struct str path)
{
    const struct api_route_claim *longest = NULL;
    for (const struct api_route_claim *c = h->claims; c < h->claims + h->n_claims; c++) {
        if (!str_eq(c->job->role, h->role) || c->path.n == path.n || !path_covers(c->path, path)) continue;
        if (!longest || c->path.n > longest->path.n) longest = c;
    }
    return longest;
}

/* A host with any claim leaves its wildcard, so it takes the requests of all paths there. */
static const struct api_route_claim *foreign_wildcard_claim(const struct sched *s, struct str host,
                                                            const struct api_job_key *job)
{
    const struct api_route_host *w = wildcard_of(s, host);
    for (const struct api_route_claim *c = w->claims; c < w->claims + w->n_claims; c++) {
        if (!str_eq(c->job->role, job->role) || job_keys_share_environment(c->job, job)) continue;
        if (serving_claim(w, c->path) == c) return c;
    }
    return NULL;
}

const struct api_route_claim *claim_of_loser(const struct sched *s, const struct api_route *route,
                                             const struct api_job_key *job)
{
    const struct api_route_host *h = route_host(s, route->host);
    if (!h->n_claims) return foreign_wildcard_claim(s, route->host, job);

    const struct api_route_claim *claim = serving_claim(h, route->path);
    if (!claim) claim = claim_above(h, route->path);
    if (!claim || !str_eq(claim->job->role, job->role) || job_keys_share_environment(claim->job, job)) return NULL;
    return claim;
}

const struct api_job_key *route_takes_from(const struct sched *s, const struct api_route *route,
                                           const struct api_job_key *job)
{
    const struct api_route_host *h = route_host(s, route->host);
    const struct api_route_claim *own = serving_claim(h, route->path);
    if (!own || !job_key_eq(own->job, job)) return NULL;

    /* Without this route, the next claim in line would serve its path, or else a shorter path, or else the wildcard. */
    const struct api_route_claim *next = own + 1, *end = h->claims + h->n_claims;
    while (next < end && !(str_eq(next->path, own->path) && str_eq(next->job->role, h->role))) next++;
    if (next == end) next = claim_above(h, route->path);
    if (!next) next = foreign_wildcard_claim(s, route->host, job);
    return next && !job_keys_share_environment(next->job, job) ? next->job : NULL;
}

const struct api_route_claim *foreign_claim_below(const struct sched *s, const struct api_route *route,
                                                  const struct api_job_key *job)
{
    const struct api_route_host *h = route_host(s, route->host);
    for (const struct api_route_claim *c = h->claims; c < h->claims + h->n_claims; c++) {
        if (c->path.n == route->path.n || !path_covers(route->path, c->path)) continue;
        if (!job_keys_share_environment(c->job, job) && serving_claim(h, c->path) == c) return c;
    }
    return NULL;
}

/* The oldest claim of the job's environment in this record that covers the path. NULL: there is none. */
static const struct api_route_claim *oldest_own_claim(const struct api_route_host *h, struct str path,
                                                      const struct api_job_key *job)
{
    const struct api_route_claim *oldest = NULL;
    for (const struct api_route_claim *c = h->claims; c < h->claims + h->n_claims; c++) {
        if (!job_keys_share_environment(c->job, job) || !path_covers(c->path, path)) continue;
        if (!oldest || c->since_ms < oldest->since_ms) oldest = c;
    }
    return oldest;
}

int64_t claim_since_ms(const struct sched *s, struct str host, const struct api_route_host *h, struct str path,
                       const struct api_job_key *job)
{
    /* A claim inherits the time of one by which its environment has asked for these requests before. So the earlier
     * owner stays that after it has renamed a job, or has taken a route back. */
    const struct api_route_claim *own = oldest_own_claim(h, path, job);
    const struct api_route_claim *by_wildcard = oldest_own_claim(wildcard_of(s, host), path, job);
    if (by_wildcard && (!own || by_wildcard->since_ms < own->since_ms)) own = by_wildcard;
    if (own) return own->since_ms;

    /* A new claim is the youngest of its host, even if the clock has gone back. */
    int64_t since_ms = s->wall_ms;
    for (uint32_t i = 0; i < h->n_claims; i++)
        if (h->claims[i].since_ms >= since_ms && h->claims[i].since_ms < INT64_MAX)
            since_ms = h->claims[i].since_ms + 1;
    return since_ms;
}

bool is_earlier_owner(const struct sched *s, const struct api_route *route, const struct api_job_key *job,
                      const struct api_route_claim *loser)
{
    const struct api_route_host *h = route_host(s, route->host);

    /* A new host takes all paths from its wildcard, and a claim of one path gives no right to the others. */
    if (!h->n_claims) return false;

    const struct api_route_claim *own = oldest_own_claim(h, route->path, job);
    if (own && own->since_ms < loser->since_ms) return true;

    /* Claims of releases up to 0.7.0 have no time, but a host lists them in the order of their arrival. */
    if (own && own->since_ms == loser->since_ms && own < loser) return true;

    own = oldest_own_claim(wildcard_of(s, route->host), route->path, job);
    return own && own->since_ms < loser->since_ms;
}
