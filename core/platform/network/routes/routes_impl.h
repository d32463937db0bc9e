/* What the files of this directory share. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ROUTES_ROUTES_IMPL_H
#define AURORA_CORE_PLATFORM_NETWORK_ROUTES_ROUTES_IMPL_H

#include "core/base/limits.h"
#include "core/platform/network/routes/passwords.h"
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

    struct buf last_host;   /* that a new leader has cleared of stale claims */
    struct buf last_tidied; /* then the key of a record of passwords, of the kind: */
    uint32_t tidied_kinds;
    bool has_cleared_hosts, is_ready;
};

/* ---- table.c ---- */

/* Edges must hear of the job again, if it is in the table. */
void routes_note_change(struct sched *s, const struct api_job_key *key);

/* The same, and its routes are reviewed. */
void routes_request_review(struct sched *s, const struct api_job_key *key);

/* ---- password_records.c ---- */

struct password_list {
    struct api_route_password *v;
    uint32_t n;
};

/* In the store. There are none if another role has left them. */
struct password_list host_passwords(const struct sched *s, struct str host, struct str role);
/* Copies in the step's scratch memory, with capacity for n more passwords and n more open routes. The job's record is
 * blank if none is stored. */
struct password_list host_passwords_edit(struct sched *s, struct str host, struct str role, uint32_t n);
struct api_job_access *job_access_edit(struct sched *s, const struct api_job_key *key, uint32_t n);
/* Each writes only if something has changed. */
void host_passwords_save(struct sched *s, struct str host, struct str role, struct password_list all);
void job_access_save(struct sched *s, struct api_job_access *access);
/* Remove the record of a host that has been given up, or of a job that is gone, unless a change still needs it. */
void host_passwords_tidy(struct sched *s, struct str host);
void job_access_tidy(struct sched *s, const struct api_job_key *key);
/* Does that for the next record of a new leader. Returns false after the last. */
bool password_records_tidy_next(struct sched *s);

/* NULL: there is none. `port` is unset for those of a host. */
struct api_route_password *password_find(struct password_list all, struct str port, struct str path);
/* Appends it, unless the list has reached LIMIT_ROUTE_PASSWORDS. */
bool password_add(struct password_list *all, struct api_route_password password);
/* `access` may be NULL in these two. */
struct password_list job_passwords(const struct api_job_access *access);
enum api_openness route_openness(const struct api_job_access *access, const struct api_route *route);
void route_set_openness(struct api_job_access *access, const struct api_route *route, enum api_openness openness);

/* ---- passwords.c ---- */

/* Whether a password of the path `guarded` covers `path`: also in another letter case, and with a suffix. */
bool password_covers(struct str guarded, struct str path);
/* The password of the route's requests for `path`, if the route had this openness. NULL: they need none. */
const struct api_route_password *password_of_path(const struct sched *s, const struct api_job_key *job,
                                                  const struct api_route *route, enum api_openness openness,
                                                  struct str path);
/* Whether the route's file has opened it, but its deployment has not come that far. */
bool route_awaits_opening(const struct sched *s, const struct api_job_key *job, const struct api_route *route);

/* ---- password_changes.c ---- */

/* Ends the job's change, if it has one, so that all passwords stay. */
void passwords_cancel_change(struct sched *s, const struct api_job_key *key);
/* Gives a job without a record one. It precedes the review of the claims. */
void passwords_adopt(struct sched *s, const struct api_job_key *key, struct route_list routes);
/* Follows a deployment that is no release. Returns whether it waits for the job's tasks. */
bool passwords_follow_job(struct sched *s, const struct api_job_key *key);
/* The job's passwords of a port also hold under the name that this version, which may be NULL, has given it. */
void passwords_follow_ports(struct sched *s, const struct api_job_key *key, struct route_list old,
                            const struct api_task_config *version);
/* Stores the passwords of these routes where there is none. It follows the review of the claims. */
void passwords_complete(struct sched *s, const struct api_job_key *key, struct route_list routes);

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

/* The wildcard that would match the host; unset if none can. */
struct str wildcard_of_host(struct str host, struct arena *a);
/* The claim that gets the requests for `path` unless that path has a claim itself. NULL: there is none. */
const struct api_route_claim *claim_above(const struct api_route_host *h, struct str path);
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
