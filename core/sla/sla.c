#include "core/sla/sla_impl.h"

#include "core/base/hash.h"
#include "core/sla/surge.h"
#include "core/tasks/availability.h"
#include "core/tasks/reconcile.h"

#include <assert.h>

enum {
    REPLACEMENT_WAIT_MS = 5 * 60 * 1000, /* for a service to which no policy applies */
    RETRY_MS = 500,
    RETRY_MS_PER_WAITER = 10, /* so that early retries stay below 100 a second */
    IDLE_MS = 2 * 60 * 1000,  /* after which the gate forgets a job */
};
#define NEVER INT64_MIN

/* A job that is waiting at the gate. Times are on the monotonic clock, or NEVER. */
struct gated_job {
    int64_t reconciled_ms; /* when Mesos was asked about its tasks */
    int64_t waiting_ms;    /* since when it has been waiting for a replacement */
    struct sched_timer idle;
    UT_hash_handle hh;
    char key[];
};

static void forget_job(struct sched *s, struct sched_timer *t)
{
    struct gated_job *g = container_of(t, struct gated_job, idle);
    sched_timer_cancel(s, t);
    HASH_DEL(s->sla->jobs, g);
    free(g);
}

static struct gated_job *gated_job_of(struct sched *s, const struct job *j)
{
    struct gated_job *g;
    HASH_FIND(hh, s->sla->jobs, j->text.p, j->text.n, g);
    if (!g) {
        g = xcalloc(1, sizeof(*g) + j->text.n);
        memcpy(g->key, j->text.p, j->text.n);
        g->reconciled_ms = g->waiting_ms = NEVER;
        HASH_ADD_KEYPTR(hh, s->sla->jobs, g->key, j->text.n, g);
    }
    sched_timer_set(s, &g->idle, TIMER_NEEDS_NOTHING, IDLE_MS, forget_job);
    return g;
}

/* Tasks may have been lost while no scheduler was connected, and Mesos does not say so unless it is asked. The regular
 * reconciliation comes too late for a drain or an update that a new leader continues. */
bool sla_knows_what_runs(struct sched *s, const struct job *j)
{
    if (!s->connected) return false;
    if (reconcile_is_current(s)) return true;

    struct gated_job *g = gated_job_of(s, j);
    if (g->reconciled_ms < s->connected_ms) {
        g->reconciled_ms = s->mono_ms;
        reconcile_job(s, j);
    }
    return s->mono_ms - g->reconciled_ms >= RECONCILE_RESPONSE_MS;
}

/* The age of an outage is stored, so a failover does not restart the wait. The gate's own clock bounds the wait when
 * outages keep recurring, as in a crash loop. */
static bool replacement_is_overdue_or_done(struct sched *s, const struct job *j)
{
    struct gated_job *g = gated_job_of(s, j);
    if (g->waiting_ms == NEVER) g->waiting_ms = s->mono_ms;
    if (s->mono_ms - g->waiting_ms < REPLACEMENT_WAIT_MS && sla_has_recent_outage(s, j, REPLACEMENT_WAIT_MS))
        return false;
    g->waiting_ms = NEVER;
    return true;
}

static enum sla_verdict decide(struct sched *s, const struct sla_question *q)
{
    const struct task *t = q->task;
    if (!task_is_available(s, t)) return SLA_ALLOWS;

    bool has_policy = sla_policy_applies(s, t, q->policy), has_budget = q->max_unavailable.amount > 0;
    bool coordinated = has_policy && q->policy->coordinator_sla_policy;
    if (!has_policy && !has_budget && !t->config->api->is_service) return SLA_ALLOWS;

    const struct job *j = store_job(s->store, task_job(t));
    if ((has_budget || !coordinated || q->surge.n) && !sla_knows_what_runs(s, j)) return SLA_WAITS_FOR_MESOS;
    enum sla_verdict of_surge = q->surge.n ? surge_ask(s, t, &q->surge) : SLA_ALLOWS;
    if (of_surge != SLA_ALLOWS) return of_surge;
    if (!sla_budget_allows(s, t, q->max_unavailable)) return SLA_WAITS_FOR_BUDGET;
    if (coordinated) return SLA_WAITS_FOR_COORDINATOR;
    if (has_policy) return sla_policy_allows(s, t, q->policy) ? SLA_ALLOWS : SLA_WAITS_FOR_POLICY;
    return has_budget || q->surge.n || replacement_is_overdue_or_done(s, j) ? SLA_ALLOWS : SLA_WAITS_FOR_REPLACEMENT;
}

enum sla_verdict sla_ask(struct sched *s, const struct sla_question *q)
{
    enum sla_verdict v = decide(s, q);
    if (v == SLA_ALLOWS) q->stop(s, q->task);
    if (v == SLA_WAITS_FOR_COORDINATOR && !q->spares_coordinator) coordinator_ask(s, q);
    return v;
}

void sla_agreed(struct sched *s, const struct task *t, struct max_unavailable max, sla_stop_fn stop)
{
    if (max.amount)
        sla_ask(s, &(struct sla_question){ .task = t, .max_unavailable = max, .stop = stop });
    else
        stop(s, t);
}

int64_t sla_retry_ms(enum sla_verdict v, int64_t n_waiting)
{
    if (v == SLA_ALLOWS || v == SLA_WAITS_FOR_POLICY || v == SLA_WAITS_FOR_COORDINATOR) return -1;
    int64_t ms = n_waiting * RETRY_MS_PER_WAITER;
    if (ms > IDLE_MS / 2) return IDLE_MS / 2;
    return ms > RETRY_MS ? ms : RETRY_MS;
}

const char *sla_verdict_text(enum sla_verdict v)
{
    static const char *const texts[] = {
        [SLA_WAITS_FOR_MESOS] = "cannot be stopped until Mesos has confirmed which tasks are running",
        [SLA_WAITS_FOR_BUDGET] = "cannot be stopped without exceeding max_unavailable",
        [SLA_WAITS_FOR_REPLACEMENT] = "cannot be stopped while another instance is unavailable",
        [SLA_WAITS_FOR_POLICY] = "cannot be stopped without violating the SLA policy",
        [SLA_WAITS_FOR_COORDINATOR] = "cannot be stopped until the SLA coordinator agrees",
        [SLA_WAITS_FOR_EXTRA] = "cannot be stopped until an extra instance stands in for it",
        [SLA_WAITS_FOR_QUOTA] =
            "cannot be stopped until the role has the quota for the extra instances of update.surge",
    };
    assert(v != SLA_ALLOWS);
    return texts[v];
}

static void init(struct sched *s)
{
    s->sla = xcalloc(1, sizeof(*s->sla));
    coordinators_init(s);
}

static void release(struct sched *s)
{
    while (s->sla->jobs) forget_job(s, &s->sla->jobs->idle);
    coordinators_release(s);
    free(s->sla);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_COORDINATOR) coordinator_answered(s, ev);
}

const struct sched_feature sla_feature = { .init = init, .release = release, .on_event = on_event };
