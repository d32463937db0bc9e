/* A restart in words. */
#include "core/restart/pace.h"

#include "core/base/buf.h"
#include "core/replace/replace.h"
#include "core/jobs/ranges.h"
#include "core/tasks/availability.h"

enum {
    SHOWN_MS = 60 * 60 * 1000, /* after a restart has failed or was aborted */
    NAMED_RANGES = 10,
};

/* "1-3, 7" */
static void add_instances(struct buf *out, const struct api_range *v, uint32_t n)
{
    for (uint32_t i = 0; i < n && i < NAMED_RANGES; i++) {
        buf_addf(out, "%s%d", i ? ", " : "", v[i].first);
        if (v[i].last > v[i].first) buf_addf(out, "-%d", v[i].last);
    }
    if (n > NAMED_RANGES) buf_adds(out, " and more");
}

/* Only the first instance of the batch is examined. */
static void add_wait(struct buf *out, const struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    if (!s->connected) {
        buf_adds(out, " The scheduler is not connected to Mesos.");
        return;
    }

    const struct task *next = restart_next_task(s, j, r);
    const char *why = gate_why(replacement_waiting_for(s, next, PARTY_RESTART));
    if (why) buf_addf(out, " Instance %d %s.", next->instance_id, why);

    if (!r->is_rebalance && !r->n_waiting && !r->n_current && !r->n_failed)
        buf_adds(out, " The service has yet to pass its last check.");

    const struct task *t = r->n_current ? store_job_instance(j, r->current[0].first) : NULL;
    if (!t) return;
    if (task_is_available(s, t))
        buf_addf(out, " Instance %d must stay healthy for %g s.", t->instance_id, (double)r->settings->watch_ms / 1000);
    else
        buf_addf(out, " Instance %d %s.", t->instance_id, task_why_unavailable(s, t));
}

static bool is_worth_a_word(const struct sched *s, const struct api_job_record *record)
{
    const struct api_job_restart *r = record->restarts;
    if (r->state == API_RESTART_STATE_RUNNING) return true;
    if (r->state != API_RESTART_STATE_FAILED && r->state != API_RESTART_STATE_ABORTED) return false;

    /* The job has been stopped, started or deployed since. */
    if (record->changed_ms > r->changed_ms || record->newest_release_ms > r->changed_ms) return false;
    return s->wall_ms - r->changed_ms < SHOWN_MS;
}

void restart_describe(const struct sched *s, const struct api_job_record *record, struct api_job_status_result *out,
                      struct arena *a)
{
    if (!record->n_restarts) return;
    THRIFT_SET(out, restarts, ARENA_ARRAY(a, struct api_job_restart, record->n_restarts));
    for (; out->n_restarts < record->n_restarts; out->n_restarts++)
        out->restarts[out->n_restarts] =
            *(struct api_job_restart *)thrift_clone(&api_job_restart_desc, &record->restarts[out->n_restarts], a);

    if (!is_worth_a_word(s, record)) return;

    const struct api_job_restart *r = record->restarts;
    struct buf text = { 0 };
    if (r->state == API_RESTART_STATE_FAILED) buf_adds(&text, "Gave up. ");
    if (r->state == API_RESTART_STATE_ABORTED) buf_addf(&text, "Aborted %.*s. ", STR_ARG(r->cause));

    /* A restart that has ended watches no instance any more, but they have their new tasks. */
    struct ranges unwatched = { .v = r->current, .n = r->state == API_RESTART_STATE_RUNNING ? 0 : r->n_current };
    int32_t restarted = r->restarted + (int32_t)ranges_count(&unwatched);
    buf_addf(&text, "%d of %d instance%s %s.", restarted, r->total, r->total == 1 ? "" : "s",
             r->is_rebalance ? "moved by a rebalance" : "restarted");

    if (r->state == API_RESTART_STATE_RUNNING) {
        add_wait(&text, s, store_job(s->store, record->key), r);
    } else if (r->n_waiting) {
        buf_adds(&text, " Not restarted: ");
        add_instances(&text, r->waiting, r->n_waiting);
        buf_addc(&text, '.');
    }
    if (r->without_surge.p) buf_addf(&text, " update.surge is not used, because %.*s.", STR_ARG(r->without_surge));
    if (r->last_failure.p) buf_addf(&text, " %.*s", STR_ARG(r->last_failure));

    out->restart_summary = buf_take(&text, a);
}
