/* Inside core/record. */
#ifndef AURORA_CORE_RECORD_RECORD_IMPL_H
#define AURORA_CORE_RECORD_RECORD_IMPL_H

#include "core/record/record.h"

/* A final attempt that has ended in this step. Its run may be over. */
struct ended_attempt {
    const struct task *task; /* pinned */
    struct ended_attempt *next;
};

struct records {
    struct ended_attempt *ended; /* newest first, in the step's scratch memory */
    /* The sweep: sweep.c */
    struct sched_timer timer;
    bool has_checked_all;         /* later sweeps prune */
    bool is_at_versions;          /* the jobs come first */
    struct api_job_key *kept_job; /* with kept_number, the last one that the sweep has kept; NULL: none */
    int32_t kept_number;
    struct arena arena; /* of kept_job */
};

/* ---- record.c ---- */
/* As record_load(), but never derived. For callers that report a change, which the tasks already show. */
struct api_job_record *record_as_stored(const struct sched *s, const struct api_job_key *key, struct arena *a);
void record_store(struct sched *s, const struct api_job_record *r);
/* record_check() while a change of the job's tasks is being announced. */
void record_check_during_change(struct sched *s, const struct job *j);
/* Makes `perAgent` and what depends on it agree with the version. */
void record_set_per_agent(const struct sched *s, struct api_job_record *r);
void record_set_goal(struct api_job_record *r, enum api_job_kind kind, enum api_job_goal goal, int64_t now_ms);

/* ---- instances.c ---- */
/* The instances are 0 to count - 1. */
void record_set_count(struct api_job_record *r, int32_t count);
/* The record points into the set. Its `perAgent` must be right already. */
void record_set_instances(struct api_job_record *r, struct instance_set set);
struct instance_set instances_of_tasks(struct task_list sorted, struct arena *a);

/* ---- derive.c ---- */
/* Corrects whatever the tasks, the template and the versions contradict. A true record stays as it is. */
void record_derive(const struct sched *s, struct api_job_record *r, bool may_close_run, struct arena *a);

/* ---- derive_runs.c ---- */
void runs_derive(const struct sched *s, const struct job *j, struct api_job_record *r, bool may_close, struct arena *a);
/* When the job's newest first attempt was created; 0 if it has none. */
int64_t job_launched_ms(const struct job *j);
/* Walks through the active tasks, then the terminal ones; of each the most recently changed first. */
const struct task *job_next_older(const struct job *j, const struct task *t);

/* ---- changes.c ---- */
void record_on_instances_created(struct sched *s, const struct config *config, uint32_t n, int32_t version);
/* The job returns to `beforeUpdate`, which must be set. */
void record_undo_update(const struct sched *s, struct api_job_record *r);

/* ---- versions.c ---- */
void version_store(struct sched *s, const struct api_stored_job_version *v);
void version_remove(struct sched *s, const struct api_stored_job_version *v);
/* For how long an instance of a service must stay available to prove the version. */
int64_t version_proof_ms(const struct api_stored_job_version *v);
void version_set_available(struct api_job_record *r, int32_t number);
/* Makes it the job's version. */
void version_adopt(struct api_job_record *r, int32_t number, int64_t now_ms);
/* The version that the active tasks have: the newest good one among them, or else the newest. 0: none. */
int32_t version_of_tasks(const struct sched *s, const struct job *j, const struct job_versions *all);
/* New agents get the version of a job with one instance per agent. If its update has not succeeded, the last good one
 * takes its place. */
void version_leave_failed(const struct sched *s, struct api_job_record *r);

/* ---- runs.c ---- */
/* Adds a run as the newest, and drops the oldest if there are too many. */
struct api_stored_run *run_add(struct api_job_record *r, struct api_stored_run run);
/* Returns whether the outcome is worse than the run's so far, which it then replaces. */
bool run_worsen(struct api_stored_run *run, enum api_job_reason outcome);
void run_close(struct api_job_record *r, struct api_stored_run *run, int64_t finished_ms);
/* What a final attempt means for its run. */
enum api_job_reason attempt_outcome(const struct task *t);
void runs_on_task_changed(struct sched *s, const struct task_changed *c);
void runs_on_step_end(struct sched *s);

/* ---- sweep.c ---- */
void sweep_on_leading(struct sched *s);

#endif
