/* The job record: what users have asked for, and what came of it. Each job has one in the store (JobRecord in
 * storage.thrift), with
 *
 *   the wanted state   its kind, its goal (running, stopped or ended), its version and its instances (instances.h)
 *   its versions       those that are stored (core/store/job_versions.h), and which of them became available
 *   its last runs      of a batch or cron job, each with an outcome that never changes once the run is over
 *   its last restarts  which belong to core/restart
 *
 * Every command that changes a job says so here, in the transaction of the change. Java Aurora and earlier releases do
 * not: they skip records in the log and drop them from snapshots. A new leader therefore checks each record once
 * against the tasks (derive.c). Until then, and on a standby, readers get a derived copy.
 *
 * The stored fields `release`, `newestRelease` and `availableReleases` hold numbers of versions. */
#ifndef AURORA_CORE_RECORD_RECORD_H
#define AURORA_CORE_RECORD_RECORD_H

#include "core/record/instances.h"
#include "core/sched/command.h"
#include "core/store/job_records.h"
#include "core/store/job_versions.h"

extern const struct sched_feature record_feature;

/* ---------------- the record: record.c ---------------- */

/* A copy to read or change, in `a`; blank for an unknown job. Its strings are valid until the next record_save(). */
struct api_job_record *record_load(const struct sched *s, const struct api_job_key *key, struct arena *a);
/* Stores the record. With an announcement, its state and reason become an event. */
void record_save(struct sched *s, const struct api_job_record *r, struct str announcement);
/* Checks the record of a job, unless this leader has done so. To be called before a command changes the job. */
void record_check(struct sched *s, const struct api_job_key *key);
/* Whether this leader has checked the records of all jobs. */
bool records_are_checked(const struct sched *s);
/* Removes the record and the versions. */
void record_remove_job(struct sched *s, const struct api_job_key *key);

/* A job of n such tasks, unless it has one per agent. It points to the task. */
struct api_job_configuration job_of_tasks(const struct api_task_config *task, int32_t n);
/* The job that the record stands for, with its number of instances. task_config is NULL if nothing of it is left. */
struct api_job_configuration record_job(const struct sched *s, const struct api_job_record *r);

/* ---------------- what commands report: changes.c ---------------- */

/* What a creation, a schedule or an update needs to know beside the job. Aurora's methods pass a zeroed one. */
struct change_terms {
    /* For the new version. */
    struct str message;
    struct api_job_source *source;
    int32_t file_digest;
    struct api_job_update_settings *settings;
    struct api_metadata *metadata;
    uint32_t n_metadata;
    struct api_resolved_image *image; /* NULL: the name is not resolved */
    bool has_image;                   /* `image` replaces the one that the job has for its name */
    int32_t forced_by;                /* the release that replaces the tasks in any case; 0: none */

    bool is_without_file;            /* it is a revert, a rollback, a start or a scaling */
    int32_t reverts_to;              /* the stored version that it restores; 0: it is no revert */
    int32_t kept_version;            /* the stored version that it scales or starts; 0: it makes a new one */
    const struct instance_set *kept; /* the instances that the job keeps or gets back; NULL: 0 to N - 1 */
};

/* A version that a command deploys. */
struct deployed_version {
    int32_t number;                          /* 0: the state has no room for it */
    struct api_stored_job_version *to_store; /* with the change; NULL: it is stored, or never will be */
};

/* Each of these follows its change. New instances are reported through instances_created(). */
void record_scheduled(struct sched *s, const struct api_job_configuration *template, struct deployed_version version);
void record_descheduled(struct sched *s, const struct api_job_key *key);
enum kill_scope {
    KILL_FOR_FEATURE, /* scaling, stopping, or the next run of a cron job */
    KILL_OF_INSTANCES,
    KILL_OF_JOB, /* it ends a stopped job too */
};
/* Precedes the kill: a job with one instance per agent has its instances on record only from here on. */
void record_kill_begins(struct sched *s, const struct api_job_key *key, enum kill_scope scope);
/* Whether a client may be killing all instances of such a job, batch by batch. None is started meanwhile. */
bool record_awaits_more_kills(const struct sched *s, const struct api_job_record *r);
void record_killed(struct sched *s, const struct api_job_key *key, bool killed_any, enum kill_scope scope);
/* `job` is what startJob will start; NULL if the state has no room for it. */
void record_stopped(struct sched *s, const struct api_job_key *key, const struct api_job_configuration *job);
/* Follows the stop of a service that a user has scaled to 0. Releases and reverts keep that size like any other. */
void record_scaled_to_zero(struct sched *s, const struct api_job_key *key);
static inline bool record_is_at_zero(const struct api_job_record *r)
{
    return r->has_goal && r->goal == API_JOB_GOAL_STOPPED && r->scaled_to_zero;
}
/* The job has one instance per agent, and gets this version without an update. `kept` is that of change_terms. */
void record_deployed_per_agent(struct sched *s, const struct api_job_key *key, const struct instance_set *kept,
                               struct deployed_version version);
/* The version changes no task: it differs only in its update settings, or the job is at zero. */
void record_settings_changed(struct sched *s, const struct api_job_key *key, struct deployed_version version);
/* Precedes the update's first event. */
void record_update_began(struct sched *s, const struct api_job_key *key, int32_t instances,
                         const struct instance_set *kept, struct deployed_version version);
/* The plan of that update has not warned that the job will be short of instances. */
void record_update_keeps_size(struct sched *s, const struct api_job_key *key);
/* That update is a part of a release. */
void record_update_is_released(struct sched *s, const struct api_job_key *key, enum api_release_watch watch);
/* Stores the size that a user has chosen for the job without a file. Does nothing for an unknown job. */
enum { SIZE_NOT_CHOSEN = -1 };
void record_size_chosen(struct sched *s, const struct api_job_key *key, int32_t instances);
void record_update_changed(struct sched *s, const struct api_job_update_details *d);

/* ---------------- versions: versions.c ---------------- */

/* Whether the command, which deploys a job, comes from a token that may not deploy to the whole role. */
bool command_is_confined(const struct command *c);
/* Whether such a command has made the job's version. The job then preempts nothing in other environments. */
bool job_is_confined(const struct sched *s, const struct api_job_key *key);

/* The version that the command deploys, without its number. It points into the job and the terms. */
struct api_stored_job_version *version_draft(struct command *c, struct api_job_configuration job,
                                             const struct change_terms *terms);
/* To be called after a deployment's last check, before its first change. */
struct deployed_version version_begin(struct sched *s, struct api_stored_job_version *draft,
                                      const struct change_terms *terms);
/* Before the instances of a job are replaced or killed: notes whether its version has become available. */
void version_settle(struct sched *s, const struct api_job_key *key);
/* The same, and a job that matches no version, as after an upgrade from Aurora, becomes one so that it can be restored.
 * Returns the number of the job's version. */
int32_t version_ensure(struct sched *s, const struct api_job_key *key);

/* Notes in the job's version, if it has one, which file has the job now. */
void version_set_source(struct sched *s, const struct api_job_key *key, struct api_job_source *source);

bool version_has_config(const struct api_stored_job_version *v, const struct api_task_config *task);
/* Whether two jobs are the same, apart from their number of instances. */
bool version_matches(const struct api_stored_job_version *v, const struct api_job_configuration *job);
/* Release 0.2.0 stored each scaling as a version, with the update settings of whichever version came before. Returns
 * the index of the version that all->v[at] has only scaled, or else `at`. */
uint32_t version_before_scaling(const struct job_versions *all, uint32_t at);
/* The version that users see as the job's: that of the record, or the last such scaling of it. */
int32_t version_shown(const struct sched *s, const struct api_job_record *r);
/* The job's running restart, in the store; NULL: none. `j` may be NULL. */
static inline const struct api_job_restart *restart_running(const struct job *j)
{
    if (!j || !j->record || !j->record->n_restarts) return NULL;
    return j->record->restarts[0].state == API_RESTART_STATE_RUNNING ? j->record->restarts : NULL;
}
/* For how long an instance must stay available. `v` may be NULL. */
int32_t version_watch_ms(const struct api_stored_job_version *v);
/* watch_of_start_ms() of the version, which may be NULL. */
int32_t version_start_watch_ms(const struct api_stored_job_version *v);
bool version_was_available(const struct api_job_record *r, int32_t number);
/* Whether a release has made the version, and has not succeeded. */
bool version_release_has_failed(const struct api_job_record *r, int32_t number);
void version_set_release_outcome(struct sched *s, const struct api_job_key *key, int32_t number, bool has_failed);
/* Whether the version's update or its release has failed. It is then deployed only by its number. */
static inline bool version_is_bad(const struct api_job_record *r, const struct api_stored_job_version *v)
{
    return v->info->has_failure || version_release_has_failed(r, v->info->number);
}

enum proof {
    PROOF_WATCHED, /* instances must have been available for the version's watch time */
    PROOF_SO_FAR,  /* or be available without ever having failed */
};
/* Marks a service's version in `r` if most of its instances prove it, and returns whether it did. Otherwise, if time
 * alone may prove it, *ret_wait_ms says when to ask again. It may be NULL. */
bool version_prove(const struct sched *s, struct api_job_record *r, enum proof proof, int64_t *ret_wait_ms);

/* ---------------- runs: runs.c ---------------- */

/* Whether a terminal task failed by its own fault. A service fails by exiting, whatever its exit status. */
bool task_has_failed(const struct task *t);
/* For how long the task has run or ran, from its first RUNNING event; 0 without one. */
int64_t task_uptime_ms(const struct sched *s, const struct task *t);
struct api_task_exit *task_exit(const struct task *t, struct arena *a);

/* The run in progress, or NULL. */
struct api_stored_run *run_in_progress(const struct api_job_record *r);
/* The newest run that was started and is over, or NULL. */
const struct api_stored_run *run_last_completed(const struct api_job_record *r);
/* SUCCEEDED, FAILED, or STOPPED for a run without a result. */
enum api_job_state state_after_run(enum api_job_reason outcome);
/* As clients see it, in `a`. */
struct api_job_run run_describe(const struct api_stored_run *run, struct arena *a);

/* What cron reports when a run is due: it is skipped, waits, replaces the one in progress, or cannot be created. */
void record_run_skipped(struct sched *s, const struct api_job_key *key);
void record_run_waits(struct sched *s, const struct api_job_key *key);
void record_run_replaced(struct sched *s, const struct api_job_key *key);
void record_run_not_created(struct sched *s, const struct api_job_key *key, struct str why);

#endif
