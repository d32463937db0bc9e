/* The one verdict on a job and on each of its instances: a state, and its reason as a code and in words. The RPC, the
 * cluster overview, events and metrics all show what these functions return; clients compute none of their own. */
#ifndef AURORA_CORE_STATUS_STATUS_H
#define AURORA_CORE_STATUS_STATUS_H

#include "core/base/limits.h"
#include "core/sched/command.h"
#include "core/store/image.h"

void cmd_get_job_status(struct command *c);
void cmd_get_job_reports(struct command *c);
/* The result of getJobStatus for a job with few tasks. It is valid until the end of the step. */
struct api_job_status_result *job_status_in_one_step(struct sched *s, struct api_job_key *key, struct arena *a);
void cmd_get_task_history(struct command *c);
void cmd_get_cluster_status(struct command *c);
/* What getJobStatus would tell a client that waits, without the list of instances. It visits the job's active tasks. */
const struct api_job_status_result *job_status_now(struct sched *s, struct api_job_key *key, struct api_job_wait *wait,
                                                   struct arena *a);

/* ---- verdict.c ---- */

struct task_verdict {
    enum api_job_state state;
    enum api_job_reason reason;
    /* If it has crashed and not recovered: */
    const struct task *last_crash;
    int32_t n_crashes;   /* in a row, as far as they were examined */
    int64_t since_ms;    /* of the first of these */
    int64_t recovery_ms; /* for how much longer it must run; 0: it does not run */
};
/* Of an active task. */
struct task_verdict task_verdict(const struct sched *s, const struct task *t);

/* What keeps a job from its next state while its instances may all be available. Its reason is then PENDING. */
enum holdup { HOLDUP_NONE, HOLDUP_EXTRA_CRASHES, HOLDUP_UPDATE, HOLDUP_GATE };

/* The instances of a service that keep crashing, even if they have recovered for now. */
struct crash_loops {
    uint32_t n_instances;
    int64_t since_ms;
    const struct task *last_crash;
};

struct verdict {
    enum api_job_state state;
    enum api_job_reason reason;
    uint32_t n_instances; /* that have this reason */
    int64_t expires_ms;   /* after this time it may change although no task has; 0: it cannot */
    uint32_t cost;        /* roughly, in tasks examined */
    /* The failing instances of a service, as far as they were found. */
    int32_t failing[LIMIT_FAILING_INSTANCES];
    uint32_t n_failing;
    int32_t n_crashes;
    int64_t since_ms;
    const struct task *culprit; /* the task that crashed last, or else an unhealthy one */
    struct crash_loops loops;
    enum holdup holdup;
    const struct task *crashed_extra;          /* terminal; for HOLDUP_EXTRA_CRASHES */
    const struct api_task_exit *final_failure; /* if the reason is CRASHED because of run_final_failure() */
    bool is_failed_one_off;
    bool lacks_secret; /* the reason is PENDING only because of secret_watch_problem() */
};
/* `j` is NULL if only versions of the job are stored. */
void job_verdict(const struct sched *s, const struct job *j, const struct api_job_record *r, struct verdict *ret);
bool verdict_needs_attention(const struct verdict *v);
void verdict_expire_within(struct verdict *v, int64_t ms);
/* Whether it is a command of `aurora run`. */
bool job_is_one_off(const struct sched *s, const struct api_job_record *r);
/* The exit of an instance without a retry left, which makes the run in progress fail. NULL if there is none. */
const struct api_task_exit *run_final_failure(const struct api_job_record *r);
struct str final_failure_text(const struct api_task_exit *e, struct arena *a);
/* The reason in a sentence or two. */
struct str verdict_text(const struct sched *s, const struct job *j, const struct api_job_record *r,
                        const struct verdict *v, struct arena *a);

/* ---- job_problems.c ---- */

/* Brings the list up to date, and returns whether the job has a problem. Adds to the verdict's cost, and lets it expire
 * when time alone may begin or end one. */
bool job_problems_update(struct sched *s, const struct job *j, const struct api_job_record *r, struct verdict *v);
/* The job is gone. */
void job_problems_end(struct sched *s, struct str job_text);
/* Completes "instance N ...". The message itself may quote the task's output or the URL of a download. */
const char *exit_words(const struct api_task_exit *e, struct arena *a);

/* ---- attention.c ---- */

/* A search for the jobs that need attention, in batches. */
struct attention_search {
    struct job_rows jobs;
    struct api_cluster_status_result *result; /* gets `attention` and `omitted` */
    bool with_notices;                        /* also `notices` */
    struct arena *arena;
};
/* The image needs no parts. It and the arena must live as long as the search. An unset role means all. */
void attention_begin(struct attention_search *search, struct image *image, struct str role, struct arena *a);
/* Returns whether more jobs remain. */
bool attention_next_batch(struct attention_search *search, const struct sched *s);

/* ---- announce.c ---- */

/* Stores each change of a verdict, which makes it an event, and keeps the metrics and the problems of jobs. */
extern const struct sched_feature verdict_feature;

/* ---- agent_problems.c ---- */

extern const struct sched_feature agent_problems_feature;

/* ---- deadline.c ---- */

/* For how long an active task has shown no progress of its instance. Each lookup of an ancestor costs 1 of *budget. */
int64_t task_quiet_ms(const struct sched *s, const struct task *t, int64_t *budget);

/* Why the wait is over, in `a`; unset if it is not. `status` is complete otherwise, and `quiet_ms` is the least
 * task_quiet_ms() of its instances. */
struct str job_overdue(const struct sched *s, const struct job *j, const struct api_job_wait *wait,
                       const struct api_job_status_result *status, int64_t quiet_ms, struct arena *a);

/* ---- notices.c ---- */

extern const struct sched_feature notices_feature;

/* Appends to result->notices, which is unset or has LIMIT_STATUS_ROWS places. */
void notices_describe(const struct sched *s, struct api_cluster_status_result *result, struct arena *a);

/* ---- memory_kills.c ---- */

extern const struct sched_feature memory_kills_feature;

#endif
