/* On which terms a task leaves its host: for a drain, or for maintenance that Mesos announces.
 *
 * From -unavailability_threshold before announced maintenance on, tasks are moved away from the machine, and placement
 * gives it no new ones. The mode of the host stays as it is, since the machine may be used again without a word to us
 * once it has returned. */
#include "core/base/limits.h"
#include "core/launch/plan.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/placement/agents/agent_roster.h"
#include "core/tasks/kills.h"
#include "core/thrift/job_key.h"

enum {
    LATE_SURGE_MS = 2 * 60 * 1000,     /* for which extras are awaited by drainHosts, and after maintenance has begun */
    NEXT_INVERSE_OFFER_MS = 30 * 1000, /* at the latest */
};

/* Why a task must leave. Times are on the monotonic clock. */
struct notice {
    const struct api_host_maintenance_request *request; /* NULL: its host is not being drained */
    int64_t deadline_ms;                                /* of that drain */
    bool is_announced;
    int64_t begins_ms; /* of that maintenance */
};

static struct notice notice_for(struct sched *s, const struct task *t)
{
    struct notice n = { 0 };
    if (drain_deadline(s, t->slave_host, &n.deadline_ms)) n.request = store_maintenance(s->store, t->slave_host);

    /* The instance of a job with one per agent has nowhere to go, and serves until the machine goes down. */
    int64_t from_ms = t->config->is_per_agent ? -1 : roster_unavailable_from(s, t->slave_host);
    n.is_announced = from_ms >= 0 && from_ms - s->wall_ms < s->config.unavailability_threshold;
    if (n.is_announced) n.begins_ms = s->mono_ms + (from_ms - s->wall_ms);
    return n;
}

/* ---------------- the order ---------------- */

enum drain_stage drain_stage_of(const struct task *t)
{
    if (t->config->is_per_agent) return DRAIN_PER_AGENT;
    return config_plan(t->config)->has_data ? DRAIN_DATA : DRAIN_MOVABLE;
}

static bool host_has_earlier_stage(struct sched *s, const struct task *t)
{
    struct task_list l = store_host_current_tasks(s->store, t->slave_host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += l.n;
    for (uint32_t i = 0; i < l.n; i++)
        if (drain_stage_of(l.v[i]) < drain_stage_of(t)) return true;
    return false;
}

static bool stays_for_others(struct sched *s, const struct task *t, const struct notice *n)
{
    if (drain_stage_of(t) == DRAIN_MOVABLE) return false;
    if (drain_stage_of(t) == DRAIN_PER_AGENT) return host_has_earlier_stage(s, t);

    /* An instance with data goes when its time is up, early enough for a clean stop. */
    if (n->request && s->mono_ms >= n->deadline_ms) return false;
    if (n->is_announced && n->begins_ms - s->mono_ms <= NEXT_INVERSE_OFFER_MS + kill_grace_ms(s, t)) return false;

    /* Until then it serves the instances on all hosts of the drain. */
    return (n->request && drain_has_movable_tasks(s, t->slave_host)) || host_has_earlier_stage(s, t);
}

/* ---------------- the replacement ---------------- */

static void review_request(struct sched *s, struct replacement *r);

/* Whether the drain stops the task without asking: at its deadline, and a per-agent instance without limits at once. */
static bool is_forced(const struct sched *s, const struct task *t, const struct notice *n)
{
    if (!n->request) return false;
    if (s->mono_ms >= n->deadline_ms) return true;
    return t->config->is_per_agent && !t->config->api->sla_policy && !max_unavailable_of(t->config->api).amount;
}

/* A user's consent covers only the instances that the plan has named. */
static bool may_stop_without_successor(const struct api_host_maintenance_request *request, const struct task *t)
{
    if (request->when_blocked == API_WHEN_BLOCKED_PROCEED) return true;

    const struct api_instance_keys *named = request->consented;
    for (uint32_t i = 0; named && i < named->n_instances; i++)
        if (named->instances[i].instance_id == t->instance_id && job_key_eq(named->instances[i].job_key, task_job(t)))
            return true;
    return false;
}

static struct replacement_request request_for(struct sched *s, const struct task *t)
{
    static const struct replacement_hooks hooks = { .review = review_request };
    struct notice n = notice_for(s, t);
    struct replacement_request w = {
        .cause = GATE_DRAIN, .task = t, .message = STR("Draining machine for maintenance."), .hooks = &hooks
    };

    /* Mesos does not say that it has called a maintenance off. It only stops announcing it. */
    if ((!n.request && !n.is_announced) || stays_for_others(s, t, &n)) {
        w.turn = REPLACE_DROPPED;
        return w;
    }

    /* drainHosts waits for no policy. It does wait for extras, which take only as long as one start. */
    if (is_forced(s, t, &n)) {
        w.cause = GATE_FORCED_DRAIN;
        w.has_own_surge = n.request->timeout_secs > 0 || s->mono_ms - n.deadline_ms >= LATE_SURGE_MS;
        w.even_if_blocked = may_stop_without_successor(n.request, t);
        return w;
    }

    /* Maintenance may begin without notice, so extras get some more time: stopping the task is a certain outage. */
    if (n.is_announced && s->mono_ms >= n.begins_ms) {
        w.cause = GATE_LATE_DRAIN;
        w.has_own_surge = s->mono_ms - n.begins_ms > LATE_SURGE_MS;
        return w;
    }

    w.due_ms = n.is_announced ? n.begins_ms : n.deadline_ms;
    if (!n.request) return w;

    if (n.deadline_ms < w.due_ms) w.due_ms = n.deadline_ms;
    w.even_if_blocked = may_stop_without_successor(n.request, t);
    w.default_policy = n.request->default_sla_policy;
    return w;
}

static void review_request(struct sched *s, struct replacement *r)
{
    r->request = request_for(s, r->request.task);

    /* The announced maintenance may have been called off, so leave the stop to the next inverse offer. Only room,
     * secrets and consent cannot wait for that, since they expire. */
    bool is_urgent = r->room.hold || r->verdict == GATE_WAITS_FOR_ANSWER || r->verdict == GATE_WAITS_FOR_COORDINATOR;
    if (r->request.turn == REPLACE_NOW && !is_urgent && !store_maintenance(s->store, r->request.task->slave_host))
        r->request.turn = REPLACE_DELAYED;
}

void maintenance_visit_task(struct sched *s, const struct task *t)
{
    struct replacement_request w = request_for(s, t);
    if (w.turn == REPLACE_DROPPED)
        replacement_withdraw(s, replacement_waiting_for(s, t, PARTY_DRAIN));
    else
        (void)replacement_start(s, &w);
}

/* What a step cannot do is left for the next inverse offer. Hosts and tasks are taken from a random position on, so
 * that none is always left out. */
void maintenance_announced(struct sched *s, const struct sched_event *ev)
{
    uint64_t first = rng_below(&s->rng, UINT32_MAX);
    for (uint32_t i = 0; i < ev->inverse_offers.n && step_has_capacity(&s->step); i++) {
        const struct inverse_offer *o = &ev->inverse_offers.v[(first + i) % ev->inverse_offers.n];
        if (!o->hostname.p || o->unavailable_from_ms - s->wall_ms >= s->config.unavailability_threshold) continue;

        uint32_t active = store_host_active(s->store, o->hostname);
        struct task_list l = store_host_current_tasks(s->store, o->hostname, active, &s->step.scratch);
        for (uint32_t k = 0; k < l.n && step_has_capacity(&s->step); k++, s->step.sla_looks++) {
            const struct task *t = l.v[(first + k) % l.n];
            if (status_in(t->status, TASKS_TO_DRAIN)) maintenance_visit_task(s, t);
        }
    }
}
