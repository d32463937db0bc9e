/* Whether a service works now. Every command that starts or replaces a service, or its data, ends with this verdict.
 *
 * An instance has *passed* when it has lasted its watch, has passed a check since the last change that could affect it,
 * and every edge has reached it. Where another task of its version has lasted the watch, it needs only to *start well*.
 *
 * Apart from the reports of edges and of passed checks, the verdict follows from the stored tasks. */
#ifndef AURORA_CORE_REPLACE_SUCCESS_H
#define AURORA_CORE_REPLACE_SUCCESS_H

#include "core/replace/wait_kind.h"
#include "core/sched/sched_impl.h"

/* For how long work waits for room, or for a task that its `grace` no longer covers, without `progress_deadline`. */
enum { DEFAULT_DEADLINE_MS = 10 * 60 * 1000 };

/* Which tasks must last the watch. The others need only to start well. */
enum watch_scope {
    WATCH_EACH_TASK,
    WATCH_FIRST_TASK,
    WATCH_NO_TASK, /* one of the version has done so already */
};

struct service_question {
    const struct api_job_key *job;
    const int32_t *instances; /* ascending; without any, the question is about all */
    uint32_t n_instances;

    /* On the wall clock. */
    int64_t since_ms;   /* a task that started earlier may crash, and no wait counts before it */
    int64_t changed_ms; /* of something else that the service may need; a check must begin later. 0: nothing. */

    enum watch_scope scope;
    bool is_start;           /* the service has just been created: it needs all its instances, and none may fail */
    int64_t waited_ms;       /* for how long the verdict has been undecided */
    const int64_t *watch_ms; /* NULL: that of the job */
    bool skips_check;        /* the watch does not end with a check: JobWait.mostWatchMs */
    int32_t tolerated;       /* instances that may fail beyond the job's own setting. One must pass in any case. */
    int64_t deadline_ms;     /* 0: that of the job */
};

struct service_verdict {
    enum api_service_outcome outcome;
    struct str why;         /* unless it works: a sentence that quotes nothing private, in the step's scratch memory */
    struct wait_state wait; /* what it waits for, or has waited for in vain */
    const struct task *throttled; /* an instance that has not failed, and sits out a penalty; NULL: none */
};

/* A job that is no service, or should not run, works. It visits the job's active tasks. */
struct service_verdict service_judge(struct sched *s, struct service_question q);

/* For how long a task must be available to have started well: with a check not at all, and never beyond `watch_ms`. */
int64_t start_well_ms(const struct config *config, const struct api_stored_job_version *version, int64_t watch_ms);

/* The one definition: it is a service that should have an instance, and none is available. `j` may be NULL. */
bool job_is_down(const struct job *j, const struct api_job_record *r);
/* Whether the service is down, or each of its available instances has just crashed twice in a row. */
bool job_is_broken(struct sched *s, const struct api_job_key *key);
/* Whether a task from before this time is available, and has lasted its watch if it follows a crash. */
bool job_has_recovered(struct sched *s, const struct api_job_key *key, int64_t created_before_ms);
/* The job's `progress_deadline`, or else the default. */
int64_t job_deadline_ms(const struct sched *s, const struct api_job_key *key);

#endif
