/* What the files of this directory share. */
#ifndef AURORA_CORE_ROUTES_ROUTES_IMPL_H
#define AURORA_CORE_ROUTES_ROUTES_IMPL_H

#include "core/base/limits.h"
#include "core/routes/routes.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

struct routes {
    struct feed feed;
    struct map jobs_by_age, queue;
    struct map edges; /* reach.c */
    struct cursor *cursors;
    uint32_t n_routes, n_jobs_with_routes;
    uint64_t hosts_version, certificates_version;
    struct sched_timer timer;
    struct buf admitted; /* the key of the job that was last allowed new routes in this step; empty: none */

    struct buf last_host; /* that a new leader has cleared of stale claims */
    bool is_ready;
};

/* ---- table.c ---- */

/* Edges must hear of the job again, if it is in the table. */
void routes_note_change(struct sched *s, const struct api_job_key *key);

/* ---- passwords.c ---- */

/* The routes of all versions of a job. */
struct merged_routes {
    struct route_list list;
    bool *is_lent; /* for each: it has its password only from another version */
    uint32_t capacity;
};

/* The secret with which a version guards what `route` would reach in its tasks; unset: it has none. */
struct str password_of_version(struct route_list version, const struct api_route *route, struct str environment);
/* Whether `route`, which is one of `all`, is open, and leads to the longer path that `guarded` has on another host. */
bool route_bypasses(struct route_list all, const struct api_route *route, const struct api_route *guarded,
                    struct str environment);
void passwords_lend(struct merged_routes *all, struct route_list version, struct str environment);

/* ---- claims.c ---- */

/* An empty one if none is stored. */
const struct api_route_host *route_host(const struct sched *s, struct str host);
/* The role's first claim of the path, or of any path if that is unset. NULL: it has none. */
struct api_route_claim *serving_claim(const struct api_route_host *h, struct str path);
/* What the claim's job wants there; NULL if the table does not have it. */
const struct api_route *claimed_route(const struct sched *s, struct str host, const struct api_route_claim *claim);
/* Makes the job's claims on the host match its routes. Returns whether one still waits to take over. */
bool claims_review(struct sched *s, struct str host, const struct routed_job *job);
/* Lets the job's routes on the host take over, where another job serves them. */
void claims_take(struct sched *s, struct str host, const struct api_job_key *job, struct route_list routes);
/* Removes the claims that no job in the table wants. Returns whether the host remains. */
bool claims_drop_stale(struct sched *s, struct str host);

/* ---- environments.c ---- */

/* The claim of another environment of the job's role that gets requests which the route asks for. NULL: none. */
const struct api_route_claim *claim_of_loser(const struct sched *s, const struct api_route *route,
                                             const struct api_job_key *job);
/* Whether the job's environment claimed the route's requests before that claim, and still does. */
bool is_earlier_owner(const struct sched *s, const struct api_route *route, const struct api_job_key *job,
                      const struct api_route_claim *loser);
/* A claim by which another environment serves a longer path within the route's. NULL: none. */
const struct api_route_claim *foreign_claim_below(const struct sched *s, const struct api_route *route,
                                                  const struct api_job_key *job);
/* RouteClaim.sinceMs for a claim that is about to be added to `h`, the record of the host. */
int64_t claim_since_ms(const struct sched *s, struct str host, const struct api_route_host *h, struct str path,
                       const struct api_job_key *job);

/* Whether no earlier route has the host of routes.v[i]. */
static inline bool is_first_of_host(struct route_list routes, uint32_t i)
{
    for (uint32_t k = 0; k < i; k++)
        if (str_eq(routes.v[k].host, routes.v[i].host)) return false;
    return true;
}

static inline bool job_has_ended(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    return j && j->record && j->record->goal == API_JOB_GOAL_ENDED;
}

/* A job that was killed gives its routes up to any other job of its role and environment. */
static inline bool job_yields_routes(const struct sched *s, const struct api_job_key *owner,
                                     const struct api_job_key *to)
{
    return str_eq(owner->environment, to->environment) && job_has_ended(s, owner);
}

#endif
