/* Replaces, adds and removes the task of one instance, as far as the gate allows. */
#include "core/gate/surge.h"
#include "core/placement/agent_roster.h"
#include "core/placement/placement.h"
#include "core/store/task.h"
#include "core/tasks/availability.h"
#include "core/tasks/health.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_messages.h"
#include "core/update/engine.h"
#include "core/update/events.h"
#include "core/update/updater_impl.h"

#include <assert.h>

#define DOUBT_MS 1000

/* ---------------- stopping tasks ---------------- */

/* The limits are those that the job will have; a rollback returns to the earlier ones. If the update has no such
 * configuration because it only removes the instance, they are the task's own. */
static struct gate_request request_for(struct sched *s, const struct instance *i, const struct task *t)
{
    const struct updater *u = i->updater;
    const struct api_instance_task_config *state =
        u->forward ? u->details->update->instructions->desired_state : i->range->before;
    const struct api_task_config *config = state ? state->task : t->config->api;
    struct str id = u->details->update->summary->key->id;
    int64_t batch = u->n_working > u->strategy.sizes[0] ? u->n_working : u->strategy.sizes[0];
    return (struct gate_request){ .cause = u->cause,
                                  .task = t,
                                  .message = arena_strf(&s->step.scratch, MESSAGE_UPDATE_KILL "%.*s", STR_ARG(id)),
                                  .successor = i->target,
                                  .even_if_blocked = u->even_if_blocked,
                                  .batch = (int32_t)batch,
                                  .policy = u->settings->sla_aware ? config->sla_policy : NULL,
                                  .max_unavailable = max_unavailable_of(config),
                                  .countdown_ms = -1,
                                  .surge = extras_terms(i),
                                  .ask_again = update_ask_again };
}

static bool is_about_limits(enum gate_verdict v)
{
    return v != GATE_ALLOWS && v < GATE_WAITS_FOR_BATCH;
}

static void set_gate(struct instance *i, enum gate_verdict v)
{
    i->updater->n_gated += is_about_limits(v) - is_about_limits(i->gate);
    i->updater->n_waiting += (v != GATE_ALLOWS) - (i->gate != GATE_ALLOWS);
    i->gate = v;
}

static const char *sla_stat_name(struct sched *s, const char *what, const struct api_job_key *key)
{
    struct str job = job_key_text(key, &s->step.scratch);
    return arena_strf(&s->step.scratch, "updates_sla_kill_%s_%.*s", what, STR_ARG(job)).p;
}

static void count_sla(struct sched *s, const struct instance *i, const char *what)
{
    const struct api_job_key *key = i->updater->details->update->summary->key->job;
    stat_add(stats_int(s->stats, sla_stat_name(s, what, key)), 1);
}

void update_remove_stats(struct sched *s, const struct api_job_key *job)
{
    stats_remove(s->stats, sla_stat_name(s, "attempt", job));
    stats_remove(s->stats, sla_stat_name(s, "success", job));
}

static void on_timer(struct sched *s, struct sched_timer *t)
{
    instance_changed(s, container_of(t, struct instance, timer));
}

static void wait_at_gate(struct sched *s, struct instance *i, const struct gate_request *q)
{
    int64_t delay_ms = gate_retry_ms(i->gate, i->updater->n_waiting);
    if (delay_ms < 0)
        delay_ms = i->sla_delay = truncated_backoff(s, i->sla_delay, s->config.sla_aware_kill_retry_min_delay,
                                                    s->config.sla_aware_kill_retry_max_delay);
    sched_timer_set(s, &i->timer, TIMER_NEEDS_FRAMEWORK, delay_ms, on_timer);
    if (i->gate == GATE_WAITS_FOR_POLICY) progress_await_uptime(s, i, q);
    progress_await_recovery(s, i, q->task);
}

/* ---------------- one instance ---------------- */

const struct task *instance_task(const struct sched *s, const struct instance *i)
{
    const struct job *j = store_job(s->store, i->updater->details->update->summary->key->job);
    return j ? store_job_instance(j, i->id) : NULL;
}

void instance_end_penalty(struct sched *s, const struct instance *i)
{
    const struct task *t = instance_task(s, i);
    if (!t) return;
    task_change(s, t->id,
                &(struct task_order){ .to = API_SCHEDULE_STATUS_PENDING,
                                      .only_from = API_SCHEDULE_STATUS_THROTTLED,
                                      .message = STR("Started for a job update."),
                                      .cause = "update" });
}

/* When a healthy task will have been so for the whole watch. The time that has passed is measured once: the wall clock
 * may be set, and differs between leaders.
 *
 * An instance may fail while no scheduler is in touch with Mesos. One that is being changed must therefore run for the
 * whole time again after that. If the brake on mass failure doubts that the task runs, look at it again soon. */
static int64_t stable_at(const struct sched *s, struct instance *i, const struct task *t)
{
    if (!task_is_available(s, t)) return s->mono_ms + DOUBT_MS;
    int64_t wait = i->updater->settings->min_wait_in_instance_running_ms;
    int64_t passed = s->wall_ms - task_last_event_ms(t);
    if (!i->stable_ms) i->stable_ms = s->mono_ms + wait - (passed < 0 ? 0 : passed < wait ? passed : wait);
    int64_t in_touch = i->saved & STATUS_BIT(i->updater->actions->working) ? sched_connected_since(s) + wait : 0;
    return i->stable_ms > in_touch ? i->stable_ms : in_touch;
}

/* Failures count from this time on. If an earlier leader had a clock that was ahead, it is not known, and all count:
 * otherwise an update to a version that fails would never end. */
static int64_t failures_since(const struct sched *s, const struct instance *i)
{
    if (!i->began_ms) return s->wall_ms + 1;
    return i->began_ms > s->wall_ms ? INT64_MIN : i->began_ms;
}

int64_t update_counted_failures(const struct sched *s, const struct updater *u, const struct task *t, int64_t since_ms,
                                int64_t most)
{
    /* Nothing will start it again, so it has no retry to wait for. */
    if (task_stays_unhealthy(s, t)) return most + 1;

    /* Aurora counts each failure. */
    if (u->cause == GATE_AURORA_UPDATE) return instance_failures(s->store, t, since_ms, most + 1);
    return instance_own_failures(s, t, since_ms, most);
}

bool instance_has_failed(const struct sched *s, const struct instance *i, const struct task *t)
{
    if (i->is_rewritten) return false;
    int64_t most = i->updater->settings->max_per_instance_failures;
    return t && t->config == i->target && update_counted_failures(s, i->updater, t, failures_since(s, i), most) > most;
}

/* A rollback owes nothing more than the old configuration to an instance that the update did not take down. */
static bool is_restored(const struct instance *i, const struct task *t)
{
    if (i->updater->forward || !t || t->config != i->target || t->status == API_SCHEDULE_STATUS_KILLING) return false;
    return i->was_unavailable || is_carried(i->updater, i->range) || (i->met_gate && !i->passed_gate);
}

bool instance_has_no_agent(const struct sched *s, const struct instance *i, const struct task *t)
{
    if (!i->target || !i->target->is_per_agent || (t && t->config == i->target)) return false;
    const struct api_host_attributes *host = store_numbered_host(s->store, i->id);
    bool is_unheard = host && roster_presence(s, host) == AGENT_UNHEARD;
    if (is_unheard && t && !t->slave_id.p) return false;         /* it may be full */
    if (is_unheard && !t && !fit_offers_are_in(s)) return false; /* its first offer may be on its way */
    return !roster_wants(s, i->target->api, host);
}

enum instance_verdict instance_needs(struct sched *s, struct instance *i, const struct task *t)
{
    i->lacks_room = false;
    if (is_restored(i, t) || instance_has_no_agent(s, i, t)) return INSTANCE_DONE;
    struct instance_facts f = { .target = i->target, .task = t };
    f.max_failures = i->updater->settings->max_per_instance_failures;
    if (t && t->config == i->target) {
        f.failures = update_counted_failures(s, i->updater, t, failures_since(s, i), f.max_failures);
        f.stable = s->mono_ms >= stable_at(s, i, t);
    }

    enum instance_verdict v = instance_judge(&f);
    i->lacks_room = room_is_missing(s, i, t, v);
    if (i->lacks_room && room_excuses(s, i)) return INSTANCE_DONE;
    return v;
}

void instance_queue(struct sched *s, struct instance *i, const struct task *t)
{
    struct gate_request q = request_for(s, i, t);
    room_count_on_surplus(s, i->updater, &q);
    gate_defer(s, &q);
    i->is_queued = true;
}

static void kill_instance(struct sched *s, struct instance *i, const struct task *t)
{
    i->is_queued = false;
    if (extras_delay_stop(s, i, t)) {
        gate_withdraw(s, t, i->updater->cause);
        sched_timer_set(s, &i->timer, TIMER_NEEDS_FRAMEWORK, DOUBT_MS, on_timer);
        return;
    }

    /* Only an update with limits has events and metrics about the gate. */
    struct updater *u = i->updater;
    struct gate_request q = request_for(s, i, t);
    bool has_limits = q.policy || q.max_unavailable.amount || q.surge.n;
    if (has_limits && !i->checks_sla) update_instance_event(s, u->details, i->id, u->actions->working, SLA_CHECKING);
    if (has_limits && !i->has_consent) count_sla(s, i, "attempt");
    i->checks_sla |= has_limits;

    /* A rollback does not wait for capacity that the job never had. */
    if (!u->forward && i->was_unavailable && !task_is_available(s, t)) q.even_if_blocked = true;

    room_count_on_surplus(s, u, &q);
    set_gate(i, gate_stop(s, &q));
    if (i->gate != GATE_ALLOWS) {
        wait_at_gate(s, i, &q);
        return;
    }

    if (has_limits) {
        update_instance_event(s, u->details, i->id, u->actions->working, SLA_PASSED);
        count_sla(s, i, "success");
    }
    if (q.surge.n && !u->n_ended) progress_made(s, u); /* the extras have passed their watch */
    if (t->slave_id.p && i->target && instance_fits_in_place(t->config->api, i->target->api))
        placement_keep_agent(s, task_job(t), i->id, t->slave_id);

    /* A task without an agent is deleted. Any other is replaced when it terminates: core/update/replacement.h. */
    if (i->target && !instance_task(s, i)) tasks_insert(s, i->target, &i->id, 1, "update");
}

static bool was_pending_at(const struct task *t, int64_t ms)
{
    for (uint32_t k = 1; k < t->n_events; k++)
        if (t->events[k].status == API_SCHEDULE_STATUS_ASSIGNED)
            return t->events[k - 1].timestamp_ms <= ms && ms < t->events[k].timestamp_ms;
    return false;
}

/* In a job that did not fit completely, instances that had been pending take the places that the update frees. If as
 * many of them are available as restored ones are pending, the job is as it was, and no wait would improve it. */
static bool is_displaced(struct sched *s, const struct instance *i, const struct job *j)
{
    int64_t began_ms = i->updater->details->update->summary->state->created_timestamp_ms, gained = 0, lost = 0;
    for (const struct task *t = store_job_previous(j, NULL); t; t = store_job_previous(j, t)) {
        s->step.sla_looks++;
        gained += task_is_available(s, t) && was_pending_at(t, began_ms);
        lost += t->status == API_SCHEDULE_STATUS_PENDING && task_last_event_ms(t) > began_ms;
    }
    return gained > 0 && gained >= lost;
}

/* No change of the task tells that its place has been taken, so the instance is looked at from time to time. */
static void wait_for_pending(struct sched *s, struct instance *i, const struct task *t)
{
    int64_t delay_ms = DOUBT_MS + gate_retry_ms(GATE_WAITS_FOR_OFFERS, i->updater->n_working);
    if (!i->updater->forward && fit_is_crowded_out(s, t) && is_displaced(s, i, store_job(s->store, task_job(t))))
        instance_end(s, i, false);
    else
        sched_timer_set(s, &i->timer, TIMER_NEEDS_FRAMEWORK, delay_ms, on_timer);
}

void instance_act(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v)
{
    set_gate(i, GATE_ALLOWS);
    progress_end_wait(s, i);
    bool is_deferred = deferral_postpones(s, i, t, v);
    if ((is_deferred && !i->is_queued) || v != INSTANCE_KILL) gate_withdraw(s, t, i->updater->cause);
    if (is_deferred) return;

    switch (v) {
    case INSTANCE_WAIT:
        if (status_in(t->status, TASKS_STOPPING)) progress_await_shutdown(s, i, t);
        if (t->status == API_SCHEDULE_STATUS_PENDING) wait_for_pending(s, i, t);
        return;
    case INSTANCE_WATCH:
        sched_timer_set(s, &i->timer, TIMER_NEEDS_FRAMEWORK, stable_at(s, i, t) - s->mono_ms, on_timer);
        return;
    case INSTANCE_ADD:
        tasks_insert(s, i->target, &i->id, 1, "update");
        return;
    case INSTANCE_KILL:
        kill_instance(s, i, t);
        return;
    case INSTANCE_DONE:
    case INSTANCE_FAILED:
        instance_end(s, i, v == INSTANCE_FAILED);

        /* It may count on early removals now: room_count_on_surplus(). */
        if (i->updater->working && i->updater->working->gate == GATE_WAITS_FOR_ROOM)
            instance_changed(s, i->updater->working);
        return;
    }
    assert(!"no such verdict");
}

void updater_ask_again(struct sched *s, struct updater *u, const struct task *t)
{
    struct instance *i = instance_find(u, t->instance_id);
    if (i && i->is_deferred) deferral_wake(s, i);
    if (!i || !i->working) return;
    i->has_consent = true;
    instance_act(s, i, t, instance_needs(s, i, t));
    i->has_consent = false;
    update_wake(s, u->owner);
}
