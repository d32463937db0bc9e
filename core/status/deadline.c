/* When a client should stop waiting for a job that has a progress deadline. The updater fails an update by itself
 * (core/update/progress.c). The scheduler gives up neither new instances nor a rollback, which may still succeed, but
 * a pipeline must not wait for them forever. The answer follows from the tasks, so nothing is stored. */
#include "core/status/status.h"

#include "core/base/order.h"
#include "core/replace/replace.h"
#include "core/tasks/pulling.h"
#include "core/tasks/status.h"
#include "core/volumes/copies.h"

#include <assert.h>

enum { MIN_ROLLBACK_MS = 30 * 1000 }; /* most rollbacks complete, and the caller should see that */

int64_t task_quiet_ms(const struct sched *s, const struct task *t, int64_t *budget)
{
    /* It has become available, or has ceased to be, with its last event. */
    if (task_has_run(t) || !t->n_events) return task_age_ms(s, t);

    /* A task that is lost before it runs is no progress, and neither is its successor. */
    while (t->ancestor_id.p && (*budget)-- > 0) {
        const struct task *ancestor = store_task(s->store, t->ancestor_id);
        if (!ancestor || !ancestor->n_events || task_has_run(ancestor)) break;
        t = ancestor;
    }

    /* If the clock of an earlier leader was ahead, only the time of this one is known. */
    int64_t created_ms = t->events[0].timestamp_ms;
    if (created_ms > s->wall_ms) return s->mono_ms - s->leading_ms;
    return s->wall_ms - created_ms;
}

/* Whether the job is waiting for something that may never happen. */
static bool awaits_instances(const struct api_job_status_result *status)
{
    /* The watch and a shutdown are deliberate waits. */
    if (status->available == status->active || status->reason_code == API_JOB_REASON_STOPPING) return false;

    /* Instances of a batch job may queue while others run. */
    return status->is_service || !status->available;
}

struct str job_overdue(const struct sched *s, const struct job *j, const struct api_job_wait *wait,
                       const struct api_job_status_result *status, int64_t quiet_ms, struct arena *a)
{
    int64_t deadline_ms = wait->deadline_ms > 0 ? wait->deadline_ms : status->progress_deadline_ms;
    if (!j || deadline_ms <= 0) return (struct str){ 0 };

    /* A rollback may wait at the gate while every instance is available. */
    if (!awaits_instances(status) && !(j->active_update && gate_holdup(s, j->text))) return (struct str){ 0 };

    /* Neither the time before the wait nor time without Mesos counts. */
    quiet_ms = min_i64(quiet_ms, min_i64(wait->waited_ms, s->mono_ms - sched_connected_since(s)));

    /* Nor does the time for which a transfer keeps an instance down. */
    int64_t held_ms = transfer_held_until_ms(s, &j->key, ANY_INSTANCE);
    if (held_ms) quiet_ms = min_i64(quiet_ms, s->mono_ms - held_ms);

    /* A pull has a time limit of its own. */
    quiet_ms = min_i64(quiet_ms, job_since_pull_ms(s, j));

    /* A task that has run and terminated has made way for the others. */
    const struct task *last = store_job_last_terminal(j);
    if (last && task_has_run(last)) quiet_ms = min_i64(quiet_ms, task_age_ms(s, last));

    const struct api_job_update_details *update = j->active_update;
    if (!update) {
        if (quiet_ms < deadline_ms) return (struct str){ 0 };
        return arena_strf(a, "No progress within the deadline of %g s. %.*s The scheduler keeps trying.",
                          (double)deadline_ms / 1000, STR_ARG(status->summary));
    }

    /* On the way forward the updater has the deadline, and a pause has none. */
    if (update->update->summary->state->status != API_JOB_UPDATE_STATUS_ROLLING_BACK) return (struct str){ 0 };

    assert(update->n_update_events > 0);
    quiet_ms = min_i64(quiet_ms, s->wall_ms - update->update_events[update->n_update_events - 1].timestamp_ms);
    if (quiet_ms < deadline_ms || quiet_ms < MIN_ROLLBACK_MS) return (struct str){ 0 };
    return arena_strf(a, "The update did not succeed, and its rollback is still waiting. %.*s",
                      STR_ARG(status->update_waiting_for));
}
