#include "core/update/updater_impl.h"

#include "core/base/buf.h"
#include "core/replace/surge.h"
#include "core/store/update_status.h"
#include "core/tasks/availability.h"
#include "core/thrift/thrift.h"
#include "core/update/canary.h"
#include "core/update/engine.h"
#include "core/update/in_place.h"
#include "core/update/request.h"

#include <utlist.h>

/* Stored events that one piece of work reads. */
#define EVENTS_PER_LOOK 10
#define LAUNCH_POLL_MS 500

static const struct actions back_actions = { API_JOB_UPDATE_ACTION_INSTANCE_ROLLING_BACK,
                                             API_JOB_UPDATE_ACTION_INSTANCE_ROLLED_BACK,
                                             API_JOB_UPDATE_ACTION_INSTANCE_ROLLBACK_FAILED };
static const struct actions forward_actions = { API_JOB_UPDATE_ACTION_INSTANCE_UPDATING,
                                                API_JOB_UPDATE_ACTION_INSTANCE_UPDATED,
                                                API_JOB_UPDATE_ACTION_INSTANCE_UPDATE_FAILED };

/* ---------------- instances ---------------- */

struct instance *instance_find(const struct updater *u, int32_t id)
{
    struct instance *i;
    HASH_FIND(hh, u->instances, &id, sizeof(id), i);
    return i;
}

static struct instance *instance_get(struct updater *u, int32_t id)
{
    struct instance *i = instance_find(u, id);
    if (i) return i;
    i = xcalloc(1, sizeof(*i));
    i->id = id;
    i->updater = u;
    HASH_ADD(hh, u->instances, id, sizeof(id), i);
    return i;
}

static void instance_drop(struct sched *s, struct instance *i)
{
    struct updater *u = i->updater;
    replacement_abandon(s, i->wish);
    if (i->changed) DL_DELETE(u->changed, i);
    if (i->target) config_unref(i->target);
    HASH_DEL(u->instances, i);
    free(i);
}

void instance_changed(struct sched *s, struct instance *i)
{
    struct updater *u = i->updater;
    if (!i->changed) DL_APPEND(u->changed, i);
    i->changed = true;
    update_wake(s, u->owner);
}

static void on_poll(struct sched *s, struct sched_timer *t)
{
    struct updater *u = container_of(t, struct updater, poll);
    u->n_retried = 0;
    update_wake(s, u->owner);
}

void updater_poll(struct sched *s, struct updater *u, int64_t ms)
{
    sched_timer_set(s, &u->poll, TIMER_NEEDS_FRAMEWORK, ms, on_poll);
}

/* Jobs have few configurations, and neighbours usually share one. */
static struct config *target_of(struct sched *s, struct updater *u, const struct plan_range *r)
{
    const struct api_instance_task_config *c = u->forward ? r->after : r->before;
    if (!c) return NULL;
    if (c != u->target_of) {
        if (u->target) config_unref(u->target);
        u->target = store_intern_config(s->store, c->task);
        s->step.bytes += u->target->n_bytes; /* it had to be read, which takes as long as writing it */
        u->target_of = c;
    }
    return config_ref(u->target);
}

/* ---------------- life ---------------- */

static int64_t last_resume(const struct api_job_update_details *d)
{
    for (uint32_t i = d->n_update_events; i > 1; i--)
        if (update_in(d->update_events[i - 2].status, UPDATES_PAUSED)) return d->update_events[i - 1].timestamp_ms;
    return INT64_MIN;
}

struct updater *updater_new(struct sched *s, const struct api_job_update_details *d, bool forward, int when_blocked,
                            struct active_update *owner)
{
    const struct api_job_update_instructions *in = d->update->instructions;
    struct updater *u = xcalloc(1, sizeof(*u));
    *u = (struct updater){ .details = d, .settings = in->settings, .forward = forward, .owner = owner };
    u->actions = forward ? &forward_actions : &back_actions;
    u->cause = when_blocked ? GATE_UPDATE : GATE_AURORA_UPDATE;
    u->even_if_blocked = when_blocked == API_WHEN_BLOCKED_PROCEED;
    if (in->desired_state) u->version = store_intern_config(s->store, in->desired_state->task);
    u->may_launch = !forward || !u->version || u->even_if_blocked;
    u->n_events = d->n_instance_events;
    u->watch_ms = in->settings->min_wait_in_instance_running_ms;
    u->resumed_ms = last_resume(d);
    u->canaries = forward ? canary_limit(d) : 0;
    u->carried = carryover_of(in);
    u->surge = update_is_in_place(d) ? 0 : surge_of_update(d);
    u->extras.have_changed = u->surge > 0;
    plan_init(&u->plan, in, &u->arena);
    u->carry_at = forward && u->carried ? 0 : u->plan.end[PLAN_CHANGE];
    if (u->canaries > u->plan.end[PLAN_CHANGE]) u->canaries = (int32_t)u->plan.end[PLAN_CHANGE];
    u->restore.applies = restore_applies(s, u);
    progress_made(s, u);
    if (strategy_init(&u->strategy, in->settings->update_strategy, forward, u->plan.total)) return u;
    updater_free(s, u);
    return NULL;
}

void updater_free(struct sched *s, struct updater *u)
{
    if (!u) return;
    sched_timer_cancel(s, &u->deadline);
    sched_timer_cancel(s, &u->poll);
    sched_timer_cancel(s, &u->restore.rescan);
    sched_timer_cancel(s, &u->extras.retire);
    config_unref(u->version);
    config_unref(u->rewrite.checked);

    while (u->instances) instance_drop(s, u->instances);
    if (u->target) config_unref(u->target);
    buf_release(&u->launch_obstacle);
    buf_release(&u->room_obstacle);
    arena_release(&u->arena);
    free(u);
}

/* The gate measures against the job's final size. It must leave out new instances that are waiting for other tasks to
 * stop, or it would keep these very tasks. */
int64_t updater_size_at_gate(const struct sched *s, const struct updater *u, int64_t final_size)
{
    if (!u->canaries) return final_size - u->n_deferred_additions;

    /* The other additions and the removals wait for the promotion, as they do during the pause. */
    const struct job *j = updater_job(s, u);
    int64_t pending = j->n_in[API_SCHEDULE_STATUS_PENDING];
    return job_present(j) - (pending < u->n_deferred_additions ? pending : u->n_deferred_additions);
}

/* ---------------- stored events ---------------- */

static bool is_canary(const struct updater *u, const struct instance *i)
{
    const struct plan_range *r = u->canaries ? plan_range_of(&u->plan, i->id) : NULL;
    return r && r->after;
}

const struct instance *unavailable_canary(const struct sched *s, const struct updater *u)
{
    for (const struct instance *i = u->instances; i; i = i->hh.next) {
        if (!is_canary(u, i) || !i->ended || i->failed || i->was_skipped) continue;
        const struct task *t = instance_task(s, i);
        if (t && !task_runs_healthy(t)) return i;
    }
    return NULL;
}

static void set_ended(struct updater *u, struct instance *i, bool failed)
{
    const struct plan_range *r = plan_range_of(&u->plan, i->id);
    if (r && r->after && !i->was_skipped) u->n_passed += !failed - (i->ended && !i->failed);
    u->n_failed += failed - i->failed;
    i->failed = failed;
    u->n_ended += !i->ended;
    i->ended = true;
    if (failed) u->last_failed = i->id;
}

static void read_event(struct updater *u, const struct api_job_instance_update_event *e)
{
    if (!tenum_name(&api_job_update_action_enum, (int32_t)e->action)) return; /* from a newer version */
    struct instance *i = instance_get(u, e->instance_id);
    enum api_update_event_note note = instance_event_note(e);
    i->saved |= STATUS_BIT(e->action);
    if (e->action == forward_actions.working) {
        i->was_unavailable |= note == WAS_UNAVAILABLE;
        i->passed_gate |= note == SLA_PASSED;
        i->met_gate |= note == SLA_CHECKING;
    }
    if (e->action != u->actions->working && e->action != u->actions->done && e->action != u->actions->failed) return;
    if (!i->began_ms) i->began_ms = e->timestamp_ms;
    i->was_skipped |= instance_event_is_skip(e);
    i->checks_sla |= note == SLA_CHECKING;
    i->recent |= e->timestamp_ms > u->resumed_ms;
    u->any_began |= i->recent;
    if (e->action != u->actions->working) set_ended(u, i, i->failed || e->action == u->actions->failed);
}

static void read_events(struct updater *u)
{
    for (int i = 0; i < EVENTS_PER_LOOK && u->n_read < u->n_events; i++)
        read_event(u, &u->details->instance_events[u->n_read++]);
}

void instance_event(struct sched *s, struct instance *i, enum api_job_update_action action,
                    enum api_update_event_note note)
{
    if (i->saved & STATUS_BIT(action)) return;
    if (!i->began_ms) i->began_ms = s->wall_ms;
    i->saved |= STATUS_BIT(action);
    update_instance_event(s, i->updater->details, i->id, action, note);
}

/* ---------------- instances that are being changed ---------------- */

void instance_stop_working(struct instance *i)
{
    struct updater *u = i->updater;
    DL_DELETE2(u->working, i, working_prev, working_next);
    i->working = false;
    u->n_working--;
    u->n_carried -= u->forward && is_carried(u, i->range);
}

void instance_end(struct sched *s, struct instance *i, bool failed)
{
    struct updater *u = i->updater;
    /* The new version may be what has taken the agent down, so such an instance is no canary. */
    enum api_update_event_note why_skipped = 0;
    if (!failed && i->lacks_room) why_skipped = API_UPDATE_EVENT_NOTE_AGENT_IS_FULL;
    if (!failed && instance_has_no_agent(s, i, instance_task(s, i))) why_skipped = API_UPDATE_EVENT_NOTE_AGENT_HAS_LEFT;
    i->was_skipped |= why_skipped != 0;
    instance_event(s, i, failed ? u->actions->failed : u->actions->done, why_skipped);
    set_ended(u, i, failed);
    if (i->target && i->target->is_per_agent) job_changed(s, i->target->api->job); /* for canary_has_passed() */
    if (!i->working) return;

    if (u->n_deferred > u->n_deferred_additions) u->scan_at = 0; /* an unavailable one may fit the quota now */
    instance_withdraw(s, i);
    instance_stop_working(i);
    progress_made(s, u);
}

/* Failures of an updated instance count until the update completes. Not so in a rollback: failing it would leave the
 * remaining instances with the bad version. */
static bool may_still_fail(const struct instance *i)
{
    return i->updater->forward && i->ended && !i->failed && i->target;
}

static void go_on(struct sched *s, struct instance *i)
{
    DL_DELETE(i->updater->changed, i);
    i->changed = false;
    const struct task *t = instance_task(s, i);
    if (i->working)
        instance_act(s, i, t, instance_needs(s, i, t));
    else if (may_still_fail(i) && instance_has_failed(s, i, t))
        instance_end(s, i, true);
    broken_give_way(s, i);
}

void updater_task_changed(struct sched *s, struct updater *u, const struct task *t)
{
    if (t->is_extra && u->surge) {
        u->extras.have_changed = true;
        update_wake(s, u->owner);
    }

    struct instance *i = instance_find(u, t->instance_id);
    if (i && (i->working || may_still_fail(i))) {
        instance_changed(s, i);
    } else if (i && i->ended) {
        if (u->canaries) update_wake(s, u->owner); /* it may be the canary that was unavailable */
    } else {
        u->scan_at = 0;
        if (!task_runs_healthy(t) && !t->is_extra) u->broken_at = u->restore.at = 0;
        if (u->n_gated || u->deadline_passed || u->restore.applies) update_wake(s, u->owner);
    }
}

/* ---------------- the next instance ---------------- */

/* Positions of a rollback count from the end of the plan. */
static void begin_group(struct updater *u)
{
    u->group_end = strategy_group_end(&u->strategy, u->at, u->n_working);
    u->group_began = false;
    int64_t total = u->plan.total;
    if (u->forward)
        plan_group_init(&u->group, &u->plan, u->at, u->group_end);
    else
        plan_group_init(&u->group, &u->plan, total - u->group_end, total - u->at);
}

const struct plan_range *updater_range_at(const struct updater *u, int64_t at, int32_t *ret_id)
{
    if (!u->forward) at = u->plan.total - 1 - at;
    const struct plan_range *r = plan_find(&u->plan, at);
    *ret_id = (int32_t)(r->first + (at - r->at));
    return r;
}

struct instance *instance_in_range(struct sched *s, struct updater *u, const struct plan_range *r, int32_t id)
{
    struct instance *i = instance_get(u, id);
    if (!i->range) i->target = target_of(s, u, r);
    i->range = r;
    return i;
}

/* A rollback repairs what the update has touched, and waits for nothing else. */
static bool is_out_of_scope(const struct updater *u, int32_t id)
{
    return !u->forward && !instance_find(u, id);
}

bool updater_task_is_in_trouble(const struct sched *s, const struct updater *u, const struct task *t)
{
    static const uint32_t may_be_stuck = ST(PENDING) | ST(THROTTLED) | ST(STARTING) | ST(RUNNING);
    if (task_runs_healthy(t))
        return t->failure_count > 1 && task_age_ms(s, t) < u->settings->min_wait_in_instance_running_ms;
    return status_in(t->status, may_be_stuck) || (t->status == API_SCHEDULE_STATUS_ASSIGNED && t->failure_count);
}

/* The one place where the work on an instance begins. */
void begin_instance(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v)
{
    struct updater *u = i->updater;
    bool was_unavailable = u->forward && t && updater_task_is_in_trouble(s, u, t);
    if (!i->saved) i->was_unavailable = was_unavailable;
    instance_event(s, i, u->actions->working, was_unavailable ? WAS_UNAVAILABLE : 0);

    i->working = true;
    DL_APPEND2(u->working, i, working_prev, working_next);
    u->n_working++;
    u->n_carried += u->forward && is_carried(u, i->range);
    instance_act(s, i, t, v);
}

/* Starts the next instance, or passes over one that needs no change. */
static enum updater_progress start_next(struct sched *s, struct updater *u)
{
    if (u->at == u->group_end) begin_group(u);
    int32_t id;
    const struct plan_range *r = plan_group_next(&u->group, &u->plan, &id);
    u->at++;
    if (is_out_of_scope(u, id)) return UPDATER_BUSY;

    struct instance *i = instance_in_range(s, u, r, id);
    i->turn = TURN_USUAL;
    if (i->ended || i->working) {
        u->group_began |= i->recent;
        if (may_still_fail(i)) instance_changed(s, i); /* it may have, during a pause or a failover */
        return UPDATER_BUSY;
    }

    if (extras_adopt(s, i)) instance_event(s, i, u->actions->working, 0); /* for a rollback */
    const struct task *t = instance_task(s, i);
    enum instance_verdict v = instance_needs(s, i, t);
    if (deferral_postpones(s, i, t, v)) return UPDATER_BUSY;
    bool is_new = !(i->saved & STATUS_BIT(u->actions->working));
    if (v != INSTANCE_DONE && is_new && u->strategy.pauses && u->any_began && !u->group_began) return UPDATER_PAUSES;
    if (v == INSTANCE_DONE && !i->saved) { /* nothing had to be done: no events */
        instance_drop(s, i);
        return UPDATER_BUSY;
    }
    u->group_began = u->any_began = true;
    begin_instance(s, i, t, v);
    return UPDATER_BUSY;
}

/* Carried instances come first, and all together: watching them stops nothing. Examines one position of the plan. */
static void start_carried(struct sched *s, struct updater *u)
{
    const struct plan_range *r = plan_find(&u->plan, u->carry_at);
    if (!is_carried(u, r)) {
        u->carry_at = r->at + r->n;
        return;
    }

    struct instance *i = instance_in_range(s, u, r, (int32_t)(r->first + (u->carry_at++ - r->at)));
    if (may_still_fail(i)) instance_changed(s, i); /* it may have, during a pause or a failover */
    if (i->ended) return;
    if (!i->saved) instance_end_penalty(s, i);

    const struct task *t = instance_task(s, i);
    enum instance_verdict v = instance_needs(s, i, t);
    if (v == INSTANCE_DONE && !i->saved && !u->canaries)
        instance_drop(s, i);
    else if (!deferral_postpones(s, i, t, v))
        begin_instance(s, i, t, v);
}

/* When the gate holds back every instance in progress, the cause may be unavailable instances whose turn would then
 * never come. They are replaced out of turn, one at a time, unless the user wants to inspect each batch. So are
 * those that Aurora's rollback beyond its deadline has not reached. Examines one position of the plan; returns false if
 * there is none to examine. */
static bool start_unavailable(struct sched *s, struct updater *u)
{
    if (u->canaries) return false;
    if (u->scan_at < u->at && u->n_deferred == u->n_deferred_additions) u->scan_at = u->at;
    bool is_stuck = (u->deadline_passed && !u->restore.applies) || (u->n_gated && u->n_gated == u->n_working);
    if (!is_stuck || u->strategy.pauses || u->scan_at == u->plan.total) return false;

    int32_t id;
    const struct plan_range *r = updater_range_at(u, u->scan_at, &id);
    const struct task *t = store_job_instance(updater_job(s, u), id);
    u->scan_at++;
    if (!t || task_runs_healthy(t) || !r->before || !r->after || is_out_of_scope(u, id)) return true;

    struct instance *i = instance_in_range(s, u, r, id);
    if (may_still_fail(i)) instance_changed(s, i);
    if (i->ended || i->working || (u->scan_at <= u->at && !i->is_deferred)) return true;
    enum instance_verdict v = instance_needs(s, i, t);
    if (!deferral_postpones(s, i, t, v)) begin_instance(s, i, t, v);
    return true;
}

/* Nothing can begin in the usual order. A rollback outlasts its deadline: failing it would leave instances with the bad
 * version, and nothing to repair them. */
static enum updater_progress wait_or_make_way(struct sched *s, struct updater *u)
{
    if (u->deadline_passed && u->forward) return restore_delays_failure(s, u) ? UPDATER_BUSY : UPDATER_FAILED;
    return start_unavailable(s, u) || room_remove_early(s, u) ? UPDATER_BUSY : UPDATER_WAITS;
}

bool updater_version_is_proven(struct sched *s, struct updater *u)
{
    if (!u->forward || u->n_passed) return true;
    if (u->proof.was_sought) return u->proof.was_found;

    /* An earlier attempt may have updated other instances. */
    u->proof.was_sought = true;
    const struct job *j = updater_job(s, u);
    for (const struct task *t = NULL; !u->proof.was_found && (t = store_job_previous(j, t)); s->step.sla_looks++)
        u->proof.was_found = t->config == u->target && task_is_available(s, t) &&
                             task_age_ms(s, t) >= u->settings->min_wait_in_instance_running_ms;
    return u->proof.was_found;
}

/* A removal is over quickly and frees its place in the batch. Next to the first new task, removals could therefore stop
 * all other instances before that task has shown whether the version works. */
bool removals_must_wait(const struct updater *u)
{
    if (!u->forward || u->at < u->plan.end[PLAN_CHANGE] || !u->plan.end[PLAN_CHANGE]) return false;
    if (u->n_passed) return false;
    return u->n_working || u->n_deferred_for_room;
}

static bool has_only_removals_per_agent(const struct updater *u)
{
    return u->forward && u->plan.is_per_agent && u->at >= u->plan.end[PLAN_CHANGE] && u->at < u->plan.total;
}

/* The agents that were to show that the version works have all left, or its failures there were tolerated. */
static bool would_remove_without_proof(struct sched *s, struct updater *u)
{
    if (!has_only_removals_per_agent(u) || u->n_working || u->deferred) return false;
    if (!u->proof.was_found) u->proof.was_sought = false; /* an instance may have run long enough since */
    return !updater_version_is_proven(s, u);
}

/* Whether no further instance may begin before the promotion. */
static bool has_all_canaries(const struct updater *u)
{
    if (!u->canaries || u->n_ended >= u->plan.total) return false;

    /* A failed canary that the update tolerates is replaced by the next instance. */
    if (u->n_passed + u->n_working >= u->canaries) return true;

    /* Agents have left or are full, and only removals remain. */
    return u->n_passed && has_only_removals_per_agent(u);
}

/* A version that cannot be launched gets no additions and no extras either. */
static bool version_may_launch(struct sched *s, struct updater *u)
{
    if (u->may_launch || (update_is_in_place(u->details) && u->n_ended == u->plan.total)) return true;

    struct str why = { 0 };
    enum gate_verdict v = gate_check_launch(s, u->version, &u->ticket, &why);
    if (v != GATE_WAITS_FOR_ANSWER) buf_set(&u->launch_obstacle, why);
    u->may_launch = v == GATE_ALLOWS;
    if (!u->may_launch) updater_poll(s, u, v == GATE_WAITS_FOR_ANSWER ? GATE_ANSWER_MS : LAUNCH_POLL_MS);
    return u->may_launch;
}

enum updater_progress updater_work(struct sched *s, struct updater *u)
{
    if (u->n_read < u->n_events) {
        read_events(u);
        return UPDATER_BUSY;
    }
    if (in_place_work(s, u)) return UPDATER_BUSY;
    watch_once_review(s, u, u->extras.have_changed);
    if (u->extras.have_changed) extras_review(s, u);
    bool has_failed = updater_has_too_many_failures(u) || u->restore.has_failed;
    if (has_failed && !restore_delays_failure(s, u)) return UPDATER_FAILED;
    if (u->changed) {
        go_on(s, u->changed);
        return UPDATER_BUSY;
    }

    if (has_failed) return restore_start_next(s, u) ? UPDATER_BUSY : UPDATER_WAITS;
    if (!version_may_launch(s, u)) return u->deadline_passed ? UPDATER_FAILED : UPDATER_WAITS;
    if (restore_start_next(s, u)) return UPDATER_BUSY;
    if (u->carry_at < u->plan.end[PLAN_CHANGE]) {
        start_carried(s, u);
        return UPDATER_BUSY;
    }
    if (u->n_carried) return wait_or_make_way(s, u);

    if (has_all_canaries(u)) {
        if (u->n_working || unavailable_canary(s, u)) return wait_or_make_way(s, u);

        /* The extras have the new version too, so they would be further canaries. */
        return extras_retire(s, u) ? UPDATER_WAITS : UPDATER_CANARIES_DONE;
    }

    u->lacks_proof = would_remove_without_proof(s, u);
    if (u->lacks_proof) return UPDATER_FAILED;

    if (broken_start_next(s, u)) return UPDATER_BUSY;

    enum updater_progress resumed = deferral_resume(s, u);
    if (resumed != UPDATER_WAITS) return resumed;
    if (u->at < u->plan.total && !removals_must_wait(u) &&
        strategy_may_start(&u->strategy, u->at, u->group_end, u->n_working))
        return start_next(s, u);
    if (!u->n_working && !u->deferred) return extras_retire(s, u) ? UPDATER_WAITS : UPDATER_DONE;
    return wait_or_make_way(s, u);
}
