#include "core/maintenance/held_jobs.h"

#include "core/base/map.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/sla/stall.h"

#include <assert.h>

enum { REVIEW_MS = 10 * 1000 };

struct held_job {
    struct map_link by_text; /* first member */
    const struct task *task; /* the last one that was held back; a counted reference */
    enum sla_verdict verdict;
    bool is_timed;
    int64_t since_ms; /* on the monotonic clock */
    struct sched_timer review;
    char text[];
};

static bool is_current(const struct sched *s, const struct held_job *h)
{
    const struct task *t = store_task(s->store, h->task->id);
    const struct api_host_attributes *host = t ? store_host(s->store, t->slave_host) : NULL;
    return host && host->mode == API_MAINTENANCE_MODE_DRAINING && status_in(t->status, TASKS_TO_DRAIN);
}

/* NULL: no drain waits for the job. */
static const struct held_job *find_current(const struct sched *s, struct str job)
{
    const struct held_job *h =
        maintenance_held_jobs(s)->first ? (const struct held_job *)map_find(maintenance_held_jobs(s), job) : NULL;
    return h && is_current(s, h) ? h : NULL;
}

static void forget_job(struct sched *s, struct held_job *h)
{
    sched_timer_cancel(s, &h->review);
    map_remove(maintenance_held_jobs(s), &h->by_text);
    task_unref(h->task);
    free(h);
}

static void on_review(struct sched *s, struct sched_timer *t)
{
    struct held_job *h = container_of(t, struct held_job, review);
    if (is_current(s, h))
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, REVIEW_MS, on_review);
    else
        forget_job(s, h);
}

void held_jobs_note(struct sched *s, const struct task *t, enum sla_verdict verdict, bool is_timed)
{
    assert(verdict != SLA_ALLOWS);
    const struct job *j = store_job(s->store, task_job(t));
    struct held_job *h = (struct held_job *)map_find(maintenance_held_jobs(s), j->text);
    if (!h) {
        h = xcalloc(1, sizeof(*h) + j->text.n);
        memcpy(h->text, j->text.p, j->text.n);
        map_add(maintenance_held_jobs(s), &h->by_text, (struct str){ h->text, j->text.n });
        sched_timer_set(s, &h->review, TIMER_NEEDS_NOTHING, REVIEW_MS, on_review);
    }
    if (!h->task || !is_current(s, h)) {
        h->since_ms = s->mono_ms;
        job_changed(s, &j->key);
    }

    const struct task *previous = h->task;
    h->task = task_ref(t);
    if (previous) task_unref(previous);
    h->verdict = verdict;
    h->is_timed = is_timed;
}

bool drain_waits_for_job(const struct sched *s, struct str job)
{
    return find_current(s, job) != NULL;
}

bool drain_is_stuck(const struct sched *s, const struct job *j)
{
    const struct held_job *h = find_current(s, j->text);
    return h && !h->is_timed && s->mono_ms - h->since_ms >= STALL_MS && job_has_stalled(s, j);
}

struct str drain_stuck_text(const struct sched *s, const struct job *j, struct arena *a)
{
    const struct held_job *h = find_current(s, j->text);
    assert(h);
    return arena_strf(a, "The drain of %.*s is stuck. %s", STR_ARG(h->task->slave_host),
                      maintenance_explain_wait(s, h->task, h->verdict, a).p);
}

void held_jobs_release(struct sched *s)
{
    while (maintenance_held_jobs(s)->first) forget_job(s, (struct held_job *)maintenance_held_jobs(s)->first);
}
