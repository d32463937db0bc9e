/* Maintenance that Mesos announces. From -unavailability_threshold before it on, tasks are moved away from the
 * machine, and placement gives it no new ones. The mode of the host stays as it is, since the machine may be used again
 * without a word to us once it has returned. */
#include "core/base/limits.h"
#include "core/gate/gate.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/placement/agent_roster.h"
#include "core/tasks/kills.h"

static void ask_again(struct sched *s, const struct task *t)
{
    /* Mesos does not say that it has called a maintenance off. It only stops announcing it. */
    int64_t from_ms = roster_unavailable_from(s, t->slave_host);
    if (from_ms < 0) {
        gate_withdraw(s, t, GATE_DRAIN);
        return;
    }

    struct gate_request q = maintenance_request(s, t);
    q.countdown_ms = from_ms > s->wall_ms ? from_ms - s->wall_ms : 0;
    q.ask_again = ask_again;
    (void)gate_stop(s, &q);
}

/* The job's own limits hold until the maintenance begins. After that the machine may go down at any moment, so a task
 * that they hold back moves like one without a policy: that takes bounded time, and still not the whole service.
 * Maintenance may begin without notice, so extras get some more time: stopping the task first is a certain outage. */
static void move_task(struct sched *s, const struct task *t, int64_t left_ms)
{
    enum { NEXT_INVERSE_OFFER_MS = 30 * 1000 }; /* at the latest */
    if (maintenance_defers(s, t, left_ms <= NEXT_INVERSE_OFFER_MS + kill_grace_ms(s, t))) return;

    struct gate_request q = maintenance_request(s, t);
    q.countdown_ms = left_ms > 0 ? left_ms : 0;
    q.spares_coordinator = q.even_if_blocked = left_ms <= 0;
    q.ask_again = ask_again;
    if (left_ms <= -FORCED_SURGE_MS) q.surge.n = 0;
    if (gate_stop(s, &q) == GATE_ALLOWS) return;

    if (q.surge.n) surge_keep(s, store_job(s->store, task_job(t)), NEXT_INVERSE_OFFER_MS);
    q.cause = GATE_LATE_DRAIN;
    if (left_ms <= 0) (void)gate_stop(s, &q);
}

/* What the gate denies, or a step cannot do, is left for the next inverse offer. Hosts and tasks are taken from a
 * random position on, so that those that have to wait do not starve the rest. */
void maintenance_announced(struct sched *s, const struct sched_event *ev)
{
    enum { QUESTION_COST = 10 };
    uint64_t first = rng_below(&s->rng, UINT32_MAX);
    for (uint32_t i = 0; i < ev->inverse_offers.n && step_has_capacity(&s->step); i++) {
        const struct inverse_offer *o = &ev->inverse_offers.v[(first + i) % ev->inverse_offers.n];
        int64_t left_ms = o->unavailable_from_ms - s->wall_ms;
        if (!o->hostname.p || left_ms >= s->config.unavailability_threshold) continue;

        uint32_t active = store_host_active(s->store, o->hostname);
        struct task_list l = store_host_current_tasks(s->store, o->hostname, active, &s->step.scratch);
        for (uint32_t k = 0; k < l.n && step_has_capacity(&s->step); k++) {
            const struct task *t = l.v[(first + k) % l.n];
            s->step.sla_looks += QUESTION_COST;
            /* The instance of a job with one per agent has nowhere to go, and serves until the end. */
            if (status_in(t->status, TASKS_TO_DRAIN) && !t->config->is_per_agent) move_task(s, t, left_ms);
        }
    }
}
