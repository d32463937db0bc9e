/* Whether a service works now. Releases, reverts, aborts, restarts and restores all end with this verdict.
 *
 * An instance has *passed* when it has lasted its watch, has then passed a check that began afterwards, and every edge
 * has reached it. Mesos reports each check that fails or times out, but not each that passes. So a check has passed
 * when its interval and its timeout have gone by without a failure, while Mesos was connected.
 *
 * Apart from the reports of edges, the verdict follows from the stored tasks, so every leader agrees. */
#ifndef AURORA_CORE_REPLACE_SUCCESS_H
#define AURORA_CORE_REPLACE_SUCCESS_H

#include "core/sched/sched_impl.h"

/* For how long work waits for room, or for a task that its `grace` no longer covers, without `progress_deadline`. */
enum { DEFAULT_DEADLINE_MS = 10 * 60 * 1000 };

struct service_question {
    const struct api_job_key *job;
    const int32_t *instances; /* ascending; without any, the question is about all */
    uint32_t n_instances;

    /* On the wall clock. */
    int64_t since_ms;   /* a task that started earlier may crash, and no wait counts before it */
    int64_t changed_ms; /* of something else that the service may need; a check must begin later. 0: nothing. */

    int64_t waited_ms;       /* for how long the verdict has been undecided */
    const int64_t *watch_ms; /* NULL: that of the job */
    bool ends_with_watch;    /* no further check is awaited after it */
    int32_t tolerated;       /* instances that may fail beyond the job's own setting. One must pass in any case. */
    int64_t deadline_ms;     /* 0: that of the job */
};

struct service_verdict {
    enum api_service_outcome outcome;
    struct str why; /* unless it works: a sentence that quotes nothing private, in the step's scratch memory */
    const struct task *throttled; /* an instance that has not failed, and sits out a penalty; NULL: none */
};

/* A job that is no service, or should not run, works. It visits the job's active tasks. */
struct service_verdict service_judge(struct sched *s, struct service_question q);

/* The one definition: it is a service that should have an instance, and none is available. `j` may be NULL. */
bool job_is_down(const struct job *j, const struct api_job_record *r);
/* Whether it is down, or has been so within the last half minute because of crashes. */
bool job_was_down_lately(struct sched *s, const struct api_job_key *key);
/* The job's `progress_deadline`, or else the default. */
int64_t job_deadline_ms(const struct sched *s, const struct api_job_key *key);

#endif
