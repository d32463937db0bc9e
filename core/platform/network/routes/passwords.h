/* The passwords of routes. A password belongs to its host, and not to the version that names it, so a rollback or a
 * revert keeps it. Two records hold it:
 *
 *   HOST_PASSWORDS  by host. It covers all longer paths there, whichever job serves them.
 *   JOB_ACCESS      by job. It covers the same paths on every host that leads to the same port. This record also has
 *                   the job's *open routes*, for which the passwords of shorter paths and other hosts do not count.
 *
 * Only a file ends a password, by a *change* of the job's record:
 *
 *   the deployment begins ─► all its services are replaced ─► it succeeds
 *   new passwords apply      the others are lifted            they are deleted
 *             └────────────────────────┴─► it fails: all stay
 *
 * password_files.c judges a file and begins its change, password_changes.c follows the change, passwords.c says which
 * password a request needs, and password_records.c keeps the records. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ROUTES_PASSWORDS_H
#define AURORA_CORE_PLATFORM_NETWORK_ROUTES_PASSWORDS_H

#include "core/platform/network/routes/routes.h"

/* ---------------- reading ---------------- */

/* The job's routes, each with the password that its requests need now, and a further route for each longer path that
 * needs another. The secret of another environment is named ENVIRONMENT/NAME. They point into the table and the
 * store. */
struct route_list routes_as_served(const struct sched *s, const struct routed_job *job, struct arena *a);
/* Turns such a name into a plain one, and returns a key with the environment that has the secret. */
struct api_job_key password_secret_owner(const struct api_job_key *job, struct str *name);
/* The reason of the problem route_undecided; unset: the job does not have it. */
struct str routes_describe_undecided(const struct sched *s, const struct routed_job *job, struct arena *a);
/* NULL: the job has no record. */
const struct api_job_access *job_access(const struct store *store, const struct api_job_key *key);
/* The hook kept_secrets. */
struct str_list passwords_kept_secrets(const struct sched *s, const struct api_job_key *key, struct arena *a);

/* ---------------- deploying a file ---------------- */

/* The jobs that one deployment gets from a file. */
struct deployed_file {
    const struct api_deploy_request *jobs;
    uint32_t n_jobs;
    const struct api_job_key *application; /* NULL: it is no release */
    bool deploys_whole_role;               /* its author may */
};

enum password_verdict { PASSWORDS_REJECTED, PASSWORDS_STAY, PASSWORDS_CHANGE };

/* Rejects, with an error in the response, a file that would open a guarded place by omission. */
enum password_verdict passwords_admit(struct command *c, struct deployed_file file);
/* Begins a release, before its first job. The table must be ready. What passwords_admit() would reject stays
 * guarded. */
void passwords_begin_release(struct sched *s, struct deployed_file file);

/* The same two for a job without a release. The second follows the command's change, and does nothing after an error
 * or in a dry run. `update` may be NULL. */
bool passwords_admit_job(struct command *c, const struct api_task_config *task);
void passwords_begin_job(struct command *c, const struct api_task_config *task,
                         const struct api_job_update_key *update);

/* ---------------- following a deployment ---------------- */

enum deployment_progress { DEPLOYMENT_UNDER_WAY, DEPLOYMENT_HAS_REPLACED, DEPLOYMENT_SUCCEEDED, DEPLOYMENT_FAILED };

/* For each job of a release. It may be called again with the same progress. */
void passwords_follow_release(struct sched *s, const struct api_job_key *application, const struct api_job_key *job,
                              enum deployment_progress progress);
/* The job is about to go back to this config. No password ends, and those of the config begin where there is none. */
void passwords_keep(struct sched *s, const struct api_task_config *restored);

#endif
