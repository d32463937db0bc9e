/* Finds out what one instance needs, and asks the engine (core/replace) for it. */
#include "core/placement/agents/agent_roster.h"
#include "core/placement/placement.h"
#include "core/store/task.h"
#include "core/tasks/availability.h"
#include "core/tasks/health.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_messages.h"
#include "core/thrift/task_routes.h"
#include "core/update/engine.h"
#include "core/update/updater_impl.h"

#include <assert.h>

/* ---------------- wishes ---------------- */

static void review_wish(struct sched *s, struct replacement *r);
static void on_stop(struct sched *s, struct replacement *r);
static void on_news(struct sched *s, struct replacement *r);

struct watch updater_watch(const struct updater *u, int64_t since_ms)
{
    return (struct watch){ .is_wanted = true,
                           .ms = u->watch_ms,
                           .ends_with_check = updater_watch_ends_with_check(u),
                           .since_ms = since_ms,
                           .max_failures = u->settings->max_per_instance_failures,
                           .judges_requests = u->forward,
                           .needs_edge = u->forward && !u->even_if_blocked,
                           .counts_each_failure = u->cause == GATE_AURORA_UPDATE };
}

/* Failures count from this time on. If an earlier leader had a clock that was ahead, it is not known, and all count:
 * otherwise an update to a version that fails would never end. */
static int64_t failures_since(const struct sched *s, const struct instance *i)
{
    if (!i->began_ms) return s->wall_ms + 1;
    return i->began_ms > s->wall_ms ? INT64_MIN : i->began_ms;
}

static struct watch watch_of(const struct sched *s, const struct instance *i)
{
    struct watch w = updater_watch(i->updater, failures_since(s, i));
    w.needs_contact = i->saved & STATUS_BIT(i->updater->actions->working);
    return w;
}

static struct replacement_request wish_to_watch(const struct sched *s, struct instance *i)
{
    static const struct replacement_hooks hooks = { review_wish, on_stop, on_news };
    return (struct replacement_request){ .cause = i->updater->cause,
                                         .even_if_blocked = i->updater->even_if_blocked,
                                         .watch = watch_of(s, i),
                                         .hooks = &hooks,
                                         .arg = i };
}

/* The limits are those that the job will have; a rollback returns to the earlier ones. If the update has no such
 * configuration because it only removes the instance, they are the task's own. */
static struct replacement_request wish_to_replace(struct sched *s, struct instance *i, const struct task *t)
{
    struct updater *u = i->updater;
    const struct api_instance_task_config *state =
        u->forward ? u->details->update->instructions->desired_state : i->range->before;
    struct replacement_request w = wish_to_watch(s, i);
    w.task = t;
    w.message = arena_strf(&s->step.scratch, MESSAGE_UPDATE_KILL "%.*s", STR_ARG(u->details->update->summary->key->id));
    w.successor = i->target;
    w.batch = (int32_t)(u->n_working > u->strategy.sizes[0] ? u->n_working : u->strategy.sizes[0]);
    w.limits_from = state ? state->task : NULL;
    w.ignores_policy = !u->settings->sla_aware;
    w.has_own_surge = true;
    w.surge = extras_terms(i);
    room_count_on_surplus(s, u, &w);
    return w;
}

const struct room_wait *instance_room(const struct instance *i)
{
    return i->wish && i->wish->room.hold ? &i->wish->room : NULL;
}

void instance_withdraw(struct sched *s, struct instance *i)
{
    replacement_withdraw(s, i->wish);
    i->wish = NULL;
    i->is_queued = false;
}

void instance_queue(struct sched *s, struct instance *i, const struct task *t)
{
    struct replacement_request w = wish_to_replace(s, i, t);
    w.turn = REPLACE_COLLECTS;
    i->wish = replacement_start(s, &w);
    i->is_queued = true;
}

/* ---------------- stopping tasks ---------------- */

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
    return arena_textf(&s->step.scratch, "updates_sla_kill_%s_%.*s", what, STR_ARG(job));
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

/* Only an update with limits has events and metrics about them. */
static bool has_limits(struct sched *s, const struct replacement_request *w)
{
    struct gate_limits limits = gate_limits_of(s, w);
    return limits.policy || limits.max_unavailable.amount || limits.surge.n;
}

/* The wish for an attempt that is about to be made. `is_counted`: it is not merely due to news. */
static struct replacement_request prepare_attempt(struct sched *s, struct instance *i, const struct task *t,
                                                  bool is_counted)
{
    struct updater *u = i->updater;
    watch_once_review(s, u, true);
    struct replacement_request w = wish_to_replace(s, i, t);
    if (extras_delay_stop(s, i, t) || restore_spares(s, u, t)) {
        w.turn = REPLACE_DELAYED;
        return w;
    }

    /* A rollback does not wait for capacity that the job never had. */
    bool is_down = !task_is_available(s, t) && !task_awaits_readiness(s, t);
    if (!u->forward && i->was_unavailable && is_down) w.even_if_blocked = true;

    if (!has_limits(s, &w)) return w;
    if (!i->checks_sla) update_instance_event(s, u->details, i->id, u->actions->working, SLA_CHECKING);
    i->checks_sla = true;
    if (is_counted) count_sla(s, i, "attempt");
    return w;
}

static void note_wait(struct sched *s, struct instance *i)
{
    const struct replacement *r = i->wish;
    if (r->request.turn != REPLACE_NOW) return;
    set_gate(i, r->verdict);
    if (r->verdict == GATE_WAITS_FOR_POLICY) progress_await_uptime(s, i);
    if (r->verdict == GATE_WAITS_FOR_LOCK || r->verdict == GATE_WAITS_FOR_IMAGE) progress_await_operation(i);

    /* An image that cannot be pulled fails the update, as its task would have. A rollback keeps trying. */
    if (r->pull_has_failed && i->updater->forward && !i->updater->deadline_passed) progress_give_up(s, i->updater);
    progress_await_recovery(s, i, r->request.task);
}

static void on_stop(struct sched *s, struct replacement *r)
{
    struct instance *i = r->request.arg;
    struct updater *u = i->updater;
    const struct task *t = r->request.task;
    if (has_limits(s, &r->request)) {
        update_instance_event(s, u->details, i->id, u->actions->working, SLA_PASSED);
        count_sla(s, i, "success");
    }
    if (r->request.surge.n && !u->n_ended) progress_made(s, u); /* the extras have passed their watch */
    if (t->slave_id.p && i->target && instance_fits_in_place(t->config->api, i->target->api))
        placement_keep_agent(s, task_job(t), i->id, t->slave_id);

    /* A task without an agent is deleted. Any other is replaced when it terminates: see engine.c. */
    if (i->target && !instance_task(s, i)) tasks_insert(s, i->target, &i->id, 1, "update");
}

static void replace_task(struct sched *s, struct instance *i, const struct task *t)
{
    struct replacement_request w = prepare_attempt(s, i, t, true);
    i->is_queued = false;
    i->wish = replacement_start(s, &w);
    if (replacement_waits(i->wish))
        note_wait(s, i);
    else
        on_stop(s, i->wish);
}

/* Whether the update itself has something to decide first: it has failed, or has missed its pulse. */
static bool is_interrupted(const struct sched *s, const struct updater *u)
{
    return (updater_has_too_many_failures(u) && !u->restore.has_failed) || update_misses_pulse(s, u->details);
}

static void review_wish(struct sched *s, struct replacement *r)
{
    struct instance *i = r->request.arg;
    if (!i->working) return;

    /* No change of a task tells that no edge can reach an extra. */
    if (r->verdict == GATE_WAITS_FOR_EXTRA && i->target && task_has_routes(i->target->api))
        i->updater->extras.have_changed = true;

    /* If the instance needs anything else now, or must be deferred, on_news() has the updater see to it. */
    const struct task *t = r->request.task;
    enum instance_verdict v = instance_needs(s, i, t);
    if (v != INSTANCE_KILL || !deferral_allows(s, i, t, v) || is_interrupted(s, i->updater)) {
        r->request.turn = REPLACE_DELAYED;
        return;
    }

    set_gate(i, GATE_ALLOWS);
    progress_end_wait(s, i);
    r->request = prepare_attempt(s, i, t, r->is_retry);
}

static void on_news(struct sched *s, struct replacement *r)
{
    struct instance *i = r->request.arg;
    if (i->is_deferred) {
        deferral_wake(s, i);
    } else if (replacement_waits(r) && r->request.turn == REPLACE_NOW) {
        note_wait(s, i);
        update_wake(s, i->updater->owner);
    } else {
        instance_changed(s, i);
    }
}

/* ---------------- one instance ---------------- */

const struct task *instance_task(const struct sched *s, const struct instance *i)
{
    const struct job *j = updater_job(s, i->updater);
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

bool instance_has_failed(const struct sched *s, const struct instance *i, const struct task *t)
{
    if (i->is_rewritten || !t || t->config != i->target) return false;
    struct watch w = watch_of(s, i);
    return watch_failures(s, &w, t) > w.max_failures;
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

    enum replacement_stage stage = STAGE_WAITING;
    if (t && t->config == i->target) {
        struct watch w = watch_of(s, i);
        int64_t stable_ms = i->wish ? i->wish->stable_ms : 0;
        stage = watch_judge(s, &w, t, &stable_ms);
    }

    enum instance_verdict v = instance_judge(t, i->target, stage);
    i->lacks_room = room_is_missing(s, i, t, v);
    if (i->lacks_room && room_excuses(s, i)) return INSTANCE_DONE;
    return v;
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
    struct fit_agent home = { 0 };
    (void)fit_home(s, i->target, i->id, &home);
    for (const struct task *t = store_job_previous(j, NULL); t; t = store_job_previous(j, t)) {
        s->step.sla_looks++;
        bool may_have_its_place = !home.host || str_eq(t->slave_host, home.host->host);
        gained += may_have_its_place && task_is_available(s, t) && was_pending_at(t, began_ms);
        lost += t->status == API_SCHEDULE_STATUS_PENDING && task_last_event_ms(t) > began_ms;
    }
    return gained > 0 && gained >= lost;
}

/* The engine reports on the instance from now on, unless it does so already. */
static void follow_task(struct sched *s, struct instance *i)
{
    if (i->wish && !replacement_waits(i->wish) && !replacement_has_ended(i->wish)) return;
    struct replacement_request w = wish_to_watch(s, i);
    i->wish = replacement_follow(s, store_job_of(instance_task(s, i)), i->id, &w);
}

void instance_act(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v)
{
    set_gate(i, GATE_ALLOWS);
    progress_end_wait(s, i);
    if (deferral_postpones(s, i, t, v)) return;

    if (v == INSTANCE_WAIT && !i->updater->forward && fit_is_crowded_out(s, t) && is_displaced(s, i, store_job_of(t))) {
        instance_end(s, i, false);
        return;
    }

    switch (v) {
    case INSTANCE_WAIT:
    case INSTANCE_WATCH:
        if (status_in(t->status, TASKS_STOPPING)) progress_await_shutdown(s, i, t);
        follow_task(s, i);
        return;
    case INSTANCE_ADD:
        tasks_insert(s, i->target, &i->id, 1, "update");
        return;
    case INSTANCE_KILL:
        replace_task(s, i, t);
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
