/* Which job gets the requests for a host and path.
 *
 * A job *wants* the routes of its version, and during an update also those of the versions that it replaces. So new
 * routes apply at the start, old ones end after success, and a rollback restores them. A job that is stopped or killed
 * wants them until it is forgotten. Passwords are stored apart from the versions (passwords.h).
 *
 * Each wanted route is a *claim* in the stored record of its host (claims.c). A host belongs to one role, and that
 * role's first claim of a path *serves* it. Admission (admit.c) rejects a second claim unless the user takes the route
 * over. The claim that loses stays in line, so the route returns if the job that took it is rolled back.
 *
 * A route can also take requests with a longer path, or with a host that a wildcard matches. Taking them from another
 * environment in any of these ways needs the permission for the whole role, unless the job's environment is their
 * earlier owner (environments.c).
 *
 * The leader has a table of the jobs with routes, in the order of their last change (table.c). Edges follow that. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ROUTES_ROUTES_H
#define AURORA_CORE_PLATFORM_NETWORK_ROUTES_ROUTES_H

#include "core/base/cursor.h"
#include "core/base/map.h"
#include "core/sched/command.h"
#include "core/sched/feed.h"
#include "core/thrift/task_routes.h"

extern const struct sched_feature routes_feature;

enum { EDGE_CONTACT_MS = 30 * 1000 }; /* after which an edge is not in contact; longer than any call waits */

/* ---------------- for commands that deploy a valid task: admit.c ---------------- */

/* Returns false with an error in the response. */
bool routes_admit(struct command *c, const struct api_task_config *task, enum route_claim claim);
void routes_warn(struct command *c, const struct api_task_config *task, enum route_claim claim);
/* Follows a command with ROUTES_TAKE. It does nothing after an error or in a dry run. */
void routes_take(struct command *c, const struct api_task_config *task);

/* ---------------- deployments.c ---------------- */

/* The hook on_deployment. */
bool routes_on_deployment(struct command *c, enum deploy_phase phase, const struct deployed_job *job);
/* Stops the job. Unlike after a stop by a user, routes that it has taken over return to their earlier jobs. */
void job_retire(struct command *c, const struct api_job_key *key, struct str message);

/* ---------------- the secrets of routes: route_secrets.c ---------------- */

/* A sentence on the first secret of a route that is known to be missing; unset: there is none. */
struct str routes_missing_secret(const struct sched *s, const struct api_task_config *task, struct arena *a);
/* The hook withholds_secret. No task gets a route's private key: with that of a wildcard, a preview could pass for
 * production. */
struct str routes_withhold_secret(const struct sched *s, const struct api_task_config *task, struct str name,
                                  struct arena *a);

/* ---------------- addresses: urls.c ---------------- */

/* "https://example.com/shop", with the port of an edge if that is not the usual one. */
struct str route_url(const struct sched *s, const struct api_route *route, struct arena *a);
/* Without the redirects. */
struct str_list routes_urls(const struct sched *s, const struct api_task_config *task, struct arena *a);

/* ---------------- hosts: claims.c ---------------- */

/* Each route that the task's job serves goes to the next running job in line, if there is one. */
void routes_pass_on(struct sched *s, const struct api_task_config *task);
/* The job that keeps `job` from serving the route, in the store; NULL: none does. */
const struct api_job_key *route_rival(const struct sched *s, const struct api_route *route,
                                      const struct api_job_key *job);
/* The first host if `after` is unset or gone; unset after the last. */
struct str routes_next_host(const struct sched *s, struct str after);

struct host_tls {
    enum api_route_certificate certificate;
    struct str secret;
    const struct api_job_key *job; /* whose secret it is; NULL: no job serves the host */
};
/* Valid until the end of the step. While the host's jobs disagree, the first one with a certificate decides. */
struct host_tls routes_host_tls(const struct sched *s, struct str host);

/* ---------------- environments.c ---------------- */

/* The job of another environment that would get the requests if `job` did not serve the route. NULL: none. */
const struct api_job_key *route_takes_from(const struct sched *s, const struct api_route *route,
                                           const struct api_job_key *job);

/* ---------------- the leader's table: table.c ---------------- */

struct routed_job {
    struct feed_entry entry; /* first member; it changes with its routes, their owners and its endpoints */
    struct api_job_key *key;
    struct route_list routes; /* that it wants. Without any, it only tells edges that they have ended. */

    struct map_link in_queue; /* while its routes must be reviewed */
    struct map_link by_age;   /* for walks */
    bool is_queued, takes_over;
    bool awaits_tasks; /* a password ends when those of another version have gone */
    struct str source; /* the stored form of `routes` */
    struct arena arena, routes_arena;
};

/* Whether a new leader has completed its table. */
bool routes_are_ready(const struct sched *s);
bool routes_has_job(const struct sched *s, const struct api_job_key *key);
/* NULL: it is not in the table. */
const struct routed_job *routes_of_job(const struct sched *s, const struct api_job_key *key);
/* Grows when routes or their owners change. */
uint64_t routes_hosts_version(const struct sched *s);
/* Makes all edges ask for their certificates. It may be called between steps. */
void routes_certificates_changed(struct sched *s);
uint64_t routes_certificates_version(const struct sched *s);
/* Its entries are the jobs, by their keys. */
struct feed *routes_feed(const struct sched *s);
/* A walk over several steps. NULL is the end. */
void routes_walk(const struct sched *s, struct cursor *c);
const struct routed_job *routes_next_job(struct cursor *c);

#endif
