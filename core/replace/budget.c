/* The rules that the scheduler decides itself: how many instances of a job must stay available. */
#include "core/replace/replace_impl.h"

#include "core/base/limits.h"
#include "core/replace/surge.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/holds.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
#include "core/tasks/health.h"
#include "core/tasks/reconcile.h"

#include <assert.h>

enum {
    REPLACEMENT_WAIT_MS = 5 * 60 * 1000, /* for the checks SINGLY and BATCH */
    LONGEST_WATCH_MS = 10 * 1000,        /* for the check WATCH */
};

bool sla_policy_complete(const struct api_sla_policy *p)
{
    if (!p) return false;
    if (p->percentage_sla_policy)
        return p->percentage_sla_policy->has_percentage && p->percentage_sla_policy->has_duration_secs;
    if (p->count_sla_policy) return p->count_sla_policy->has_count && p->count_sla_policy->has_duration_secs;
    return p->coordinator_sla_policy && p->coordinator_sla_policy->coordinator_url.n;
}

/* Counts instances by their tasks; an update replaces a killed task in the step in which it terminates. Omits the
 * per-agent tasks that are pending on a full agent: no other agent could take them, and waiting does not help. */
static int64_t present_instances(struct sched *s, const struct job *j)
{
    int64_t n = job_present(j);
    uint32_t pending = job_follows_agents(j) ? j->n_in[API_SCHEDULE_STATUS_PENDING] : 0;
    for (const struct task *t = NULL; pending && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        pending -= t->status == API_SCHEDULE_STATUS_PENDING;
        n -= t->config->is_per_agent && fit_is_crowded_out(s, t);
    }
    return n;
}

void sla_set_goal_source(struct sched *s, sla_goal_fn goal_of)
{
    s->gate->goal_of = goal_of;
}

static struct sla_goal goal_of(struct sched *s, const struct job *j)
{
    return j->active_update ? s->gate->goal_of(s, j) : (struct sla_goal){ .final_size = -1 };
}

/* The goal of a rolling update, or else the job's present size: a paused update may never continue. */
static int64_t sla_job_size(struct sched *s, const struct job *j)
{
    struct sla_goal goal = goal_of(s, j);
    return goal.final_size >= 0 ? goal.size : present_instances(s, j);
}

/* A count or a percentage applies neither to small jobs nor, by default, to jobs that are not production. */
static bool sla_policy_applies(struct sched *s, const struct task *t, const struct api_sla_policy *p)
{
    if (!p || p->coordinator_sla_policy) return p != NULL;
    if (!t->config->api->production && !s->config.sla_aware_kill_non_prod) return false;

    const struct job *j = store_job(s->store, task_job(t));
    int64_t least = s->config.min_required_instances_for_sla_check;
    return job_present(j) >= least || goal_of(s, j).final_size >= least;
}

/* How many of `size` tasks must run while one is stopped. A policy that would allow none to be stopped allows one. */
static int64_t least_count(const struct api_count_sla_policy *p, int64_t size)
{
    return p->count < size ? p->count : size - 1;
}

static int64_t least_percentage(const struct api_percentage_sla_policy *p, int64_t size)
{
    double wanted = p->percentage, n = (double)size;
    if (!((1 - wanted / 100.0) * n >= 1)) wanted = (n - 1) / n * 100; /* also if it is not a number */
    if (wanted <= 0) return 0;
    int64_t least = (int64_t)(wanted / 100 * n);
    while (least && (double)(least - 1) / n * 100.0 >= wanted) least--;
    while ((double)least / n * 100.0 < wanted) least++;
    return least;
}

/* Clamps the policy's duration, which may be negative or huge. A negative one counts every task that runs. */
static int64_t duration_ms_of(const struct api_sla_policy *p)
{
    int64_t most = LIMIT_TIMER_DELAY_MS / 1000;
    int64_t secs =
        p->percentage_sla_policy ? p->percentage_sla_policy->duration_secs : p->count_sla_policy->duration_secs;
    if (secs < -1) return -1000;
    return (secs < most ? secs : most) * 1000;
}

/* How many other instances must be available while one is stopped. */
static int64_t least_available(struct sched *s, const struct job *j, const struct api_sla_policy *p)
{
    assert(p->percentage_sla_policy || p->count_sla_policy);
    int64_t size = sla_job_size(s, j);
    if (!size) return 0;
    const struct api_percentage_sla_policy *percentage = p->percentage_sla_policy;
    return percentage ? least_percentage(percentage, size) : least_count(p->count_sla_policy, size);
}

static bool sla_policy_allows(struct sched *s, const struct task *t, const struct api_sla_policy *p, int64_t recovering)
{
    const struct job *j = store_job(s->store, task_job(t));
    int64_t least = least_available(s, j, p);
    if (least <= 0) return true;
    int64_t duration_ms = duration_ms_of(p);
    bool counts = recovering || task_age_ms(s, t) > duration_ms;
    return job_has_available(s, j, least + counts - recovering, duration_ms);
}

int64_t sla_uptime_wait_ms(struct sched *s, const struct task *t, const struct api_sla_policy *p)
{
    const struct job *j = store_job(s->store, task_job(t));
    return duration_ms_of(p) > 0 && job_has_available(s, j, least_available(s, j, p) + 1, -1) ? duration_ms_of(p) : 0;
}

static int64_t least_within(struct max_unavailable max, int64_t size)
{
    int64_t budget = max.is_percentage ? size * max.amount / 100 : max.amount;
    return size - (budget < 1 ? 1 : budget);
}

/* Uses only the store's counts, because preemption asks about many tasks. */
int32_t budget_left(struct sched *s, const struct task *t)
{
    struct max_unavailable max = max_unavailable_of(t->config->api);
    if (!max.amount || !task_is_available(s, t)) return INT32_MAX;
    const struct job *j = store_job(s->store, task_job(t));
    int64_t left = j->n_in[API_SCHEDULE_STATUS_RUNNING] - j->n_unhealthy - least_within(max, job_present(j));
    return left > 0 ? (int32_t)left : 0;
}

/* Counts the available replacements, other than `own`, that have not passed their watch. */
static int64_t count_watched(struct sched *s, const struct job *j, const struct task *own)
{
    int64_t watch_ms = version_watch_ms(j->record ? store_job_version(s->store, &j->key, j->record->release) : NULL);
    if (watch_ms > LONGEST_WATCH_MS) watch_ms = LONGEST_WATCH_MS;

    int64_t n = 0;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)) && task_age_ms(s, t) < watch_ms;
         s->step.sla_looks++)
        n += t != own && t->ancestor_id.p && task_is_available(s, t);
    return n;
}

/* Searches the task and its ancestors for the last end of RUNNING. Failing that, returns the oldest event seen. */
int64_t sla_outage_began_ms(struct sched *s, const struct task *t)
{
    enum { ANCESTORS = 8, LOOKUP_COST = 10 };
    int64_t began_ms = task_last_event_ms(t);
    for (int n = 0; t && n < ANCESTORS; n++, t = store_task(s->store, t->ancestor_id)) {
        s->step.sla_looks += LOOKUP_COST;
        for (uint32_t i = t->n_events; i > 0; i--) {
            if (t->events[i - 1].status == API_SCHEDULE_STATUS_RUNNING) return began_ms;
            began_ms = t->events[i - 1].timestamp_ms;
        }
    }
    return began_ms;
}

static bool sla_has_recent_outage(struct sched *s, const struct job *j, const struct replacement_request *w,
                                  int64_t recovering)
{
    if (job_has_available(s, j, present_instances(s, j) - recovering, -1)) return false;
    int64_t healthy = j->n_in[API_SCHEDULE_STATUS_RUNNING] - j->n_unhealthy;
    if (!job_has_available(s, j, healthy, -1)) return true; /* some are reported lost, which has no timestamp */

    int64_t from_ms = s->wall_ms - REPLACEMENT_WAIT_MS;
    const struct task *t = NULL;
    while ((t = store_job_previous(j, t)) && task_last_event_ms(t) > from_ms) {
        s->step.sla_looks++;
        if (recovering && budget_expects_recovery(s, w, t)) continue;
        if (!task_runs_healthy(t) && !task_is_leaving(t) && !t->is_extra && sla_outage_began_ms(s, t) > from_ms)
            return true;
    }
    return false;
}

/* Whether to wait for an instance that went down recently. The age of an outage is stored, so a failover does not
 * restart the wait. The gate's own clock bounds the wait when outages keep recurring, as in a crash loop. */
static bool awaits_replacement(struct sched *s, const struct job *j, const struct replacement_request *w,
                               int64_t recovering)
{
    struct gated_job *g = gated_job_of(s, j);
    if (!sla_has_recent_outage(s, j, w, recovering)) {
        g->waiting_ms = GATE_NEVER;
        return false;
    }
    if (g->waiting_ms == GATE_NEVER) g->waiting_ms = s->mono_ms;
    return s->mono_ms - g->waiting_ms < REPLACEMENT_WAIT_MS;
}

/* Whether a restart or a drain has stopped the instance, and it is on its way back. */
static bool is_returning(struct sched *s, const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_RUNNING || task_is_leaving(t) || t->is_extra) return false;

    /* Look for the stop, skipping launches that were lost, as in a failover. End at a task that has run or failed. */
    enum { ANCESTORS = 4 };
    const struct task *stopped = status_in(t->status, TASKS_STOPPING) ? t : store_task(s->store, t->ancestor_id);
    for (int n = 0; stopped && n < ANCESTORS; n++, stopped = store_task(s->store, stopped->ancestor_id)) {
        bool has_run = false;
        for (const struct task_event *e = stopped->events; e < stopped->events + stopped->n_events; e++) {
            if (status_in(e->status, ST(RESTARTING) | ST(DRAINING))) return !gate_task_is_blocked(s, t);
            has_run |= e->status == API_SCHEDULE_STATUS_RUNNING;
        }
        if (has_run || stopped->status != API_SCHEDULE_STATUS_LOST) return false;
    }
    return false;
}

/* Whether the instance has been stopped on purpose, and is about to get its room. */
static bool is_being_replaced(const struct sched *s, const struct hold *h)
{
    if (h->state == HOLD_COMMITTED) return true;
    if (!h->is_claim || !h->predecessor || !task_planned_stop(h->predecessor)) return false;
    if (task_was_stopped_for(h->predecessor, API_STOP_CAUSE_PREEMPTION)) return false;
    if (h->state == HOLD_PREEMPTING || hold_host_has_returned(s, h)) return true;

    /* Its place is not lost while its agent offers nothing in spite of free resources, as during a restart. */
    struct fit_agent agent = hold_agent(s, h);
    if (!agent.host || agent.offer || !host_is_in_service(agent.host)) return false;

    /* Assume a restart also if the agent has made no offer to this leader: it then looks just like a full agent. */
    return !roster_has_heard(s, agent.host->host) || !roster_seems_full(s, agent.host->host);
}

/* Whether the stops of other causes leave no place in the batch. The caller keeps its own stops within the batch. */
static bool batch_is_taken(struct sched *s, const struct job *j, const struct replacement_request *w)
{
    int64_t down = j->n_tasks - j->n_terminal - j->n_in[API_SCHEDULE_STATUS_RUNNING];
    if (down < w->batch) return false;

    int32_t replaced = 0;
    for (const struct task *t = NULL; down && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (task_age_ms(s, t) > REPLACEMENT_WAIT_MS) return false;
        if (t->status == API_SCHEDULE_STATUS_RUNNING) continue;
        if (is_returning(s, t)) return true;
        down--;

        /* Also count the stops of a catch-up, of an earlier update, or of a rollback that does not wait for them. */
        if (!w->successor || w->cause == GATE_AURORA_UPDATE) continue;
        const struct hold *h = hold_of(s, &j->key, t->instance_id);
        if (h && is_being_replaced(s, h) && ++replaced >= w->batch) return true;
    }
    return false;
}

/* Whether the last leader's stops fill the batch. That leader may have skipped ahead, while a new one starts over. */
static bool batch_is_inherited(struct sched *s, const struct job *j, const struct replacement_request *w)
{
    if (!j->active_update || w->successor == w->task->config || reconcile_is_current(s)) return false;

    int32_t changing = 0;
    int64_t down = j->n_tasks - j->n_terminal - j->n_in[API_SCHEDULE_STATUS_RUNNING];
    for (const struct task *t = NULL; down && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (t->status == API_SCHEDULE_STATUS_RUNNING) continue;
        down--;
        if (t->status == API_SCHEDULE_STATUS_KILLING)
            changing += !task_is_leaving(t);
        else if (t->config == w->successor && !t->ancestor_id.p)
            changing += !gate_task_is_blocked(s, t);
    }
    return changing >= w->batch;
}

/* Reconciles the job first: tasks may have been lost while no scheduler was connected, and Mesos says so only if asked.
 * The regular reconciliation comes too late for a drain or an update that a new leader continues. */
bool gate_knows_what_runs(struct sched *s, const struct job *j)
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

/* ---------------- one replacement ---------------- */

struct gate_limits gate_limits_of(struct sched *s, const struct replacement_request *w)
{
    const struct api_task_config *config = w->limits_from ? w->limits_from : w->task->config->api;
    struct gate_limits limits = { 0 };
    if (gate_checks(w, CHECK_LIMITS)) limits.max_unavailable = max_unavailable_of(config);
    if (gate_checks(w, CHECK_POLICY) && !w->ignores_policy) limits.policy = config->sla_policy;
    if (gate_checks(w, CHECK_POLICY) && !limits.policy && !limits.max_unavailable.amount)
        limits.policy = w->default_policy;
    if (gate_checks(w, CHECK_SURGE)) limits.surge = w->has_own_surge ? w->surge : surge_terms_of_job(s, w->task);
    return limits;
}

bool budget_is_spent(struct sched *s, const struct task *t)
{
    const struct job *j = store_job_of(t);
    const struct api_sla_policy *policy = t->config->api->sla_policy;
    struct max_unavailable max = max_unavailable_of(t->config->api);
    if (!task_is_available(s, t)) return false;
    if (max.amount && !job_has_available(s, j, least_within(max, sla_job_size(s, j)) + 1, -1)) return true;
    if (!sla_policy_applies(s, t, policy) || policy->coordinator_sla_policy) return false;
    return !job_has_available(s, j, least_available(s, j, policy) + 1, -1);
}

bool budget_expects_recovery(const struct sched *s, const struct replacement_request *w, const struct task *t)
{
    if (!t->unhealthy || !gate_checks(w, CHECK_READINESS)) return task_may_recover(s, t);

    /* The task that must stop keeps its short protection in any case. */
    if (t == w->task && task_may_recover(s, t)) return true;

    /* A cause that repairs nothing also expects an instance to recover that is waiting to become ready again. It does
     * not expect that of an instance that has never been ready, since the move itself may have broken it. */
    return (task_may_recover(s, t) || task_awaits_readiness(s, t)) && task_has_been_ready(t);
}

static int64_t count_recovering(struct sched *s, const struct job *j, const struct replacement_request *w)
{
    int64_t n = 0;
    uint32_t unseen = j->n_unhealthy;
    for (const struct task *t = NULL; unseen && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        unseen -= t->unhealthy && t->status == API_SCHEDULE_STATUS_RUNNING;
        n += budget_expects_recovery(s, w, t);
    }
    return n;
}

bool budget_covers(const struct sched *s, const struct replacement_request *w)
{
    if (task_is_available(s, w->task)) return true;
    return w->cause != GATE_AURORA_UPDATE && budget_expects_recovery(s, w, w->task);
}

/* Without limits the cause sets the pace. A service that is too small for its policy goes one at a time. */
static enum gate_verdict check_pace(struct sched *s, const struct replacement_request *w, bool has_policy,
                                    int64_t recovering)
{
    const struct job *j = store_job(s->store, task_job(w->task));
    if (!w->task->config->api->is_service) return GATE_ALLOWS;
    if (gate_checks(w, CHECK_BATCH) && (batch_is_taken(s, j, w) || batch_is_inherited(s, j, w)))
        return GATE_WAITS_FOR_BATCH;

    if (!gate_checks(w, CHECK_SINGLY) && !has_policy) return GATE_ALLOWS;
    if (!gate_knows_what_runs(s, j)) return GATE_WAITS_FOR_MESOS;
    return awaits_replacement(s, j, w, recovering) ? GATE_WAITS_FOR_REPLACEMENT : GATE_ALLOWS;
}

/* `policy` is a count or a percentage that applies, or NULL. */
static enum gate_verdict check_limits(struct sched *s, const struct replacement_request *w, struct max_unavailable max,
                                      const struct api_sla_policy *policy, int64_t recovering)
{
    const struct job *j = store_job(s->store, task_job(w->task));
    if (!max.amount && !policy) return GATE_ALLOWS;
    if (!gate_knows_what_runs(s, j)) return GATE_WAITS_FOR_MESOS;

    if (max.amount) {
        int64_t needed = least_within(max, sla_job_size(s, j)) + 1 - recovering;
        if (!job_has_available(s, j, needed, -1)) return GATE_WAITS_FOR_BUDGET;
        if (gate_checks(w, CHECK_WATCH) && !job_has_available(s, j, needed + count_watched(s, j, w->task), -1))
            return GATE_WAITS_FOR_WATCH;
    }
    return policy && !sla_policy_allows(s, w->task, policy, recovering) ? GATE_WAITS_FOR_POLICY : GATE_ALLOWS;
}

/* Checks for an extra. Clears *terms if none can start and the stop goes ahead: it is forced, or surge is optional. */
static enum gate_verdict check_surge(struct sched *s, const struct replacement_request *w, struct surge_terms *terms)
{
    if (!terms->n) return GATE_ALLOWS;
    if (!gate_knows_what_runs(s, store_job(s->store, task_job(w->task)))) return GATE_WAITS_FOR_MESOS;

    enum gate_verdict v = surge_ask(s, w, terms);
    if (v == GATE_ALLOWS) return v;
    if (!w->even_if_blocked && !surge_is_optional(s, w)) return v;
    if (v != GATE_WAITS_FOR_SURGE_QUOTA && !surge_is_hopeless(s, w)) return v;

    *terms = (struct surge_terms){ 0 };
    return GATE_ALLOWS;
}

enum gate_verdict budget_check(struct sched *s, const struct replacement_request *w, struct gate_limits *limits)
{
    const struct task *t = w->task;
    if (!budget_covers(s, w)) {
        limits->surge = (struct surge_terms){ 0 };
        return GATE_ALLOWS;
    }

    enum gate_verdict v = check_surge(s, w, &limits->surge);
    if (v != GATE_ALLOWS) return v;

    /* Judge the stop of a task that may recover as if all such tasks had recovered. If they do, the limits have held;
     * if not, the stop has cost nothing. So the repair of a job that fails everywhere begins without a delay. */
    int64_t recovering = t->unhealthy ? count_recovering(s, store_job(s->store, task_job(t)), w) : 0;

    bool is_lenient = gate_checks(w, CHECK_LENIENT);
    const struct api_sla_policy *policy = sla_policy_applies(s, t, limits->policy) ? limits->policy : NULL;
    bool has_coordinator = policy && policy->coordinator_sla_policy;
    if (!limits->max_unavailable.amount && !policy && !limits->surge.n)
        return check_pace(s, w, limits->policy != NULL, recovering);

    v = check_limits(s, w, limits->max_unavailable, has_coordinator ? NULL : policy, recovering);
    if (!is_lenient) return v;

    /* The agent may go down at any moment. If the limits cannot allow the stop now, go one at a time. */
    if (limits->surge.n || (v == GATE_ALLOWS && !has_coordinator)) return GATE_ALLOWS;
    return check_pace(s, w, true, recovering);
}
