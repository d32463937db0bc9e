/* What the chosen log says, op by op. All stores, answers and effects of a scheduler cluster are compared with this
 * one history. The checker's chosen values are read with the real codec into a separate store, and the state of each
 * job of the test is remembered after every op. An answer is linearizable exactly if it matches a point of this
 * history that is not before what was known when the question was asked.
 *
 * Jobs are role/prod/j<number>. Each is created once, as a service, so each instance must run. */
#ifndef AURORA_SIM_TRUTH_H
#define AURORA_SIM_TRUTH_H

#include "core/store/store.h"
#include "log/entry/entry.h"
#include "test/sim/lib/checker.h"

#define TRUTH_JOBS_MAX 256
#define TRUTH_INSTANCES_MAX 4
/* addInstances counts on from the highest id, whatever is missing below it. */
#define TRUTH_IDS_MAX 64

/* The state of a job. */
struct job_view {
    uint64_t print; /* a hash of the ids, states and event counts of its tasks, independent of their order */
    unsigned tasks, active;
    unsigned live; /* neither terminal nor being killed */
};

struct job_moment {
    uint64_t op; /* the op after which the job looks like this, until the next moment */
    struct job_view view;
};

struct job_history {
    struct job_moment *v;
    size_t n, cap;
    bool kill_acknowledged;
    unsigned first_tasks[TRUTH_IDS_MAX];
};

struct seen_task;
struct consents; /* test/sim/lib/promises.h */

struct truth {
    struct checker *check;
    struct store *store;
    struct entry_reader reader;
    uint64_t next; /* the position that is read next */
    uint64_t ops;
    uint64_t *hashes; /* of the store, by `next` */
    size_t cap;
    struct job_history jobs[TRUTH_JOBS_MAX];
    struct seen_task *tasks; /* all tasks that the log has ever contained */
    unsigned snapshots;
    bool clocks_agree; /* of all schedulers, in this run */
    struct consents *consents;
    int64_t last_cron_run_ms;
    unsigned cron_runs, referring_ops;
};

void truth_init(struct truth *t, struct checker *check);
/* Reads the values that have been chosen since the last call. */
void truth_advance(struct truth *t);

/* The store's hash after all positions below `next`. Reads up to there. Returns false if some of them are not chosen
 * yet. */
bool truth_hash(struct truth *t, uint64_t next, uint64_t *ret);
/* A reader that begins at `begin`, where the log was truncated, has the whole snapshot, and thus the state, only
 * after this position. */
uint64_t truth_whole_from(const struct truth *t, uint64_t begin);
/* Whether the task has ever been in this state, according to the log. */
bool truth_has_task(const struct truth *t, struct str task_id, enum api_schedule_status status);

/* The state of one job, from its tasks. */
void view_add(struct job_view *v, struct str task_id, enum api_schedule_status status, uint32_t n_events);
/* The first op, not before `floor`, after which the job looks like this; UINT64_MAX: none. */
uint64_t truth_explains(const struct truth *t, unsigned job, const struct job_view *view, uint64_t floor);
/* The first op after which the job existed, or after which none of its tasks lived any more; UINT64_MAX: none. */
uint64_t truth_created(const struct truth *t, unsigned job);
uint64_t truth_killed(const struct truth *t, unsigned job);
/* The job must not come to life again after this. */
void truth_kill_acknowledged(struct truth *t, unsigned job);

/* The number of a job of the test; TRUTH_JOBS_MAX: it is another job. */
unsigned truth_job(const struct api_job_key *key);

#endif
