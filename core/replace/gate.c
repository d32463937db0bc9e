/* One attempt to stop a task: the checks in their order, and the stop. */
#include "core/replace/replace_impl.h"

#include "core/replace/surge.h"
#include "core/placement/fit/holds.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/quota/quota.h"
#include "core/tasks/availability.h"
#include "core/tasks/downloads.h"
#include "core/tasks/health.h"
#include "core/tasks/tasks.h"
#include "core/thrift/task_data.h"

#include <assert.h>

enum { HANDOVER_MS = 5 * 60 * 1000 }; /* allowed for a task to stop, and for its successor to fetch */

bool gate_protects(struct sched *s, const struct task *t, const struct config *successor)
{
    if (status_in(t->status, ST(ASSIGNED) | ST(STARTING)) || task_runs_healthy(t)) return true;
    if (task_may_recover(s, t) || task_awaits_readiness(s, t)) return true;

    if (t->config == successor || t->status == API_SCHEDULE_STATUS_KILLING) return false;

    /* Protect an instance with a volume that grows: without the room, it would not fit when its agent returns. */
    if (successor && task_data_mb(t->config->api) && config_is_larger(successor, t->config)) return true;

    /* The instance is down. Protect it unless it is blocked, since it may return with its present config. */
    return !gate_task_is_blocked(s, t);
}

/* ---------------- room ---------------- */

static bool needs_room(const struct sched *s, const struct replacement_request *w)
{
    struct fit_agent home;
    if (!fit_home(s, w->successor, w->task->instance_id, &home)) return gate_checks(w, CHECK_ROOM);

    /* The instance is bound to the draining agent, so do not wait for room elsewhere. */
    if (party_of(w) == PARTY_DRAIN) return false;

    return gate_checks(w, CHECK_ROOM) || gate_checks(w, CHECK_HOME);
}

/* Whether the task is an extra that would give its place to the successor: surge.h. */
static bool is_spare_extra(const struct task *t)
{
    /* No extra is spare while a task of the job is pending, since that task may need the extra's place. */
    return t->is_extra && !store_job_of(t)->n_in[API_SCHEDULE_STATUS_PENDING];
}

/* A fit_leaves_fn, for the tasks that the cause would remove. */
static bool is_removed(const struct task *t, void *replacement)
{
    const struct replacement_request *w = &((const struct replacement *)replacement)->request;
    return w->leaves && w->leaves(t, w->leaves_arg);
}

static bool is_removed_or_spare(const struct task *t, void *replacement)
{
    return is_removed(t, replacement) || is_spare_extra(t);
}

static struct room_request request_room(struct sched *s, struct replacement *r)
{
    const struct replacement_request *w = &r->request;
    struct room_request request = { .config = w->successor,
                                    .instance = r->instance,
                                    .is_drain = party_of(w) == PARTY_DRAIN,
                                    .only_collects = w->turn != REPLACE_NOW,
                                    .target = w->target,
                                    .leaves = w->leaves ? is_removed : NULL,
                                    .arg = r,
                                    .on_turn = replacement_on_turn };
    if (!w->target.p && surge_would_give_way(s, w)) request.leaves = is_removed_or_spare;
    return request;
}

static enum gate_verdict check_room(struct sched *s, struct replacement *r)
{
    static const enum gate_verdict verdicts[] = {
        [ROOM_UNTRIED] = GATE_WAITS_FOR_ANSWER,
        [ROOM_UNKNOWN] = GATE_WAITS_FOR_OFFERS,
        [ROOM_MISSING] = GATE_WAITS_FOR_ROOM,
        [ROOM_COMING] = GATE_WAITS_FOR_CLEARING,
        [ROOM_READY] = GATE_ALLOWS,
    };
    struct room_request request = request_room(s, r);
    enum room_status status = room_wait_ask(s, &r->room, &request);
    if (status == ROOM_READY && config_has_storage(request.config) && storage_delays_stop(s, &r->room))
        return GATE_WAITS_FOR_ANSWER;
    return verdicts[status];
}

void gate_collect(struct sched *s, struct replacement *r)
{
    assert(r->request.successor);
    (void)check_room(s, r);
}

/* ---------------- the successor ---------------- */

static enum gate_verdict check_launch(struct sched *s, struct replacement *r, struct str *ret_why)
{
    if (!gate_checks(&r->request, CHECK_LAUNCH)) return GATE_ALLOWS;

    /* Require the certificate to stay valid for HANDOVER_MS, until the successor has fetched its downloads. */
    *ret_why = download_obstacle(s, r->request.successor, HANDOVER_MS, &s->step.scratch);
    if (ret_why->p) return GATE_WAITS_FOR_CERTIFICATE;

    return gate_check_launch(s, r->request.successor, &r->ticket, ret_why);
}

static enum gate_verdict check_launch_first(struct sched *s, struct replacement *r, struct str *ret_why)
{
    if (!gate_checks(&r->request, CHECK_LAUNCH_FIRST) || r->request.even_if_blocked) return GATE_ALLOWS;

    /* Leave a certificate that needs renewal to check_launch(), which awaits it in the usual order. */
    if (download_obstacle(s, r->request.successor, 0, &s->step.scratch).p) return GATE_ALLOWS;

    return gate_check_launch(s, r->request.successor, &r->ticket, ret_why);
}

static bool waits_for_successor(struct sched *s, const struct replacement_request *w)
{
    if (!w->successor || w->even_if_blocked) return false;

    /* Restart an unhealthy instance only if its successor can start, since the task may still recover. */
    if (w->cause == GATE_UNHEALTHY) return true;
    return gate_protects(s, w->task, w->successor);
}

/* Checks the successor's quota, launch and room. With GATE_ALLOWS, r->room is ready or has not begun. */
static enum gate_verdict check_successor(struct sched *s, struct replacement *r, bool has_stand_in, struct str *ret_why)
{
    const struct replacement_request *w = &r->request;
    enum gate_verdict v = GATE_ALLOWS;
    if (gate_checks(w, CHECK_QUOTA) && !quota_allows_step(s, store_job_of(w->task), w->task, w->successor)) {
        v = GATE_WAITS_FOR_QUOTA;
    } else if (waits_for_successor(s, w)) {
        v = check_launch(s, r, ret_why);
        if (v == GATE_WAITS_FOR_ANSWER) return v;
        if (v == GATE_ALLOWS && needs_room(s, w)) {
            v = check_room(s, r);

            /* A drain goes on without room if an extra stands in: the extra serves until the instance has a place. */
            if (v != GATE_WAITS_FOR_ROOM || !has_stand_in || party_of(w) != PARTY_DRAIN) return v;
            return GATE_ALLOWS;
        }
    }

    /* Room that is complete goes to the successor, even if the stop no longer waits for it. */
    if (v == GATE_ALLOWS && w->successor && r->room.status == ROOM_READY && check_room(s, r) == GATE_ALLOWS) return v;

    /* End the wait for room: the successor could not use it, or the stop does not wait for it. */
    room_wait_end(s, &r->room);
    return v;
}

/* ---------------- all checks, and the stop ---------------- */

static enum gate_verdict run_checks(struct sched *s, struct replacement *r, struct str *ret_why)
{
    const struct replacement_request *w = &r->request;
    *ret_why = str_c(gate_rival(s, w->cause, store_job_of(w->task), w->task));
    if (ret_why->p) {
        room_wait_end(s, &r->room);
        return GATE_WAITS_FOR_RIVAL;
    }

    bool needs_edge = gate_checks(w, CHECK_EDGE) && !w->even_if_blocked && task_is_available(s, w->task);
    if (needs_edge && features_delay_stop(s, w->task)) {
        room_wait_end(s, &r->room);
        return GATE_WAITS_FOR_EDGE;
    }

    enum gate_verdict v = check_launch_first(s, r, ret_why);
    if (v != GATE_ALLOWS) return v;

    if (gate_checks(w, CHECK_ROOM_FIRST)) v = check_room(s, r);
    if (v != GATE_ALLOWS) return v;

    /* Count the replacements that keep the job's extras alive. Updates and restarts keep theirs, also between
     * replacements. */
    struct gate_limits limits = gate_limits_of(s, w);
    r->job->n_wanting_extras -= r->wants_extras;
    r->wants_extras = limits.surge.n && !w->has_own_surge;
    r->job->n_wanting_extras += r->wants_extras;

    v = budget_check(s, w, &limits);
    if (v != GATE_ALLOWS) return v;

    /* Collect no room behind other work: the hold would expire, and then preempt again. */
    v = outage_check_holders(s, w, ret_why);
    if (v != GATE_ALLOWS) {
        room_wait_end(s, &r->room);
        return v;
    }

    /* An extra makes up for missing room only if the task is available; otherwise the extra may not be either. */
    bool has_stand_in = limits.surge.n && task_is_available(s, w->task);
    v = check_successor(s, r, has_stand_in, ret_why);
    if (v != GATE_ALLOWS) return v;

    if (gate_checks(w, CHECK_IMAGE) && waits_for_successor(s, w)) v = image_check(s, r, ret_why);
    if (v != GATE_ALLOWS) return v;

    v = outage_check(s, w, ret_why);
    if (v != GATE_ALLOWS) return v;

    return coordinator_check(s, r, limits.policy);
}

enum gate_verdict gate_check(struct sched *s, struct replacement *r, struct str *ret_why)
{
    enum gate_verdict v = run_checks(s, r, ret_why);
    if (v == GATE_ALLOWS || v == GATE_WAITS_FOR_ANSWER) return v;

    /* After a failed check, discard the read of the secrets and the consent: both will be stale at the next attempt. */
    r->ticket = 0;
    if (v != GATE_WAITS_FOR_COORDINATOR) consent_drop(r);
    return v;
}

static void commit_room(struct sched *s, struct replacement *r)
{
    if (r->room.status == ROOM_READY) {
        room_wait_commit(s, &r->room);
        return;
    }
    room_wait_end(s, &r->room);

    /* Look for room only for a cron run or a drain. Any other instance that is stopped without waiting holds its own
     * place; a cron task does not, and a place on a drained agent is of no use. */
    if ((r->request.cause != GATE_CRON && r->request.cause != GATE_DRAIN) || !r->request.successor) return;
    struct room_request request = request_room(s, r);
    room_take_if_any(s, &request);
}

/* What is stored with the stop, once the successor's room is committed. */
static struct api_planned_stop plan_stop(struct sched *s, const struct replacement_request *w)
{
    static const enum api_stop_cause causes[PARTIES] = {
        [PARTY_UPDATE] = API_STOP_CAUSE_UPDATE,       [PARTY_CATCH_UP] = API_STOP_CAUSE_CATCH_UP,
        [PARTY_RESTART] = API_STOP_CAUSE_RESTART,     [PARTY_TRANSFER] = API_STOP_CAUSE_TRANSFER,
        [PARTY_UNHEALTHY] = API_STOP_CAUSE_UNHEALTHY, [PARTY_DRAIN] = API_STOP_CAUSE_DRAIN,
        [PARTY_CRON] = API_STOP_CAUSE_CRON,
    };
    struct api_planned_stop stop = hold_plan_stop(s, w->task, causes[party_of(w)]);
    if (w->cause == GATE_REBALANCE) stop.cause = API_STOP_CAUSE_REBALANCE;
    if (stop.cause != API_STOP_CAUSE_UPDATE) return stop;

    const struct api_job_update_details *update = store_job_of(w->task)->active_update;
    assert(update);
    stop.update_id = update->update->summary->key->id;
    return stop;
}

void gate_stop(struct sched *s, struct replacement *r)
{
    const struct task *t = step_pin(&s->step, r->request.task);
    const struct gate_cause_row *row = &gate_causes[r->request.cause];

    /* Reset the clock of awaits_replacement(), since this stop begins a new outage. */
    if (task_is_available(s, t)) r->job->waiting_ms = GATE_NEVER;

    /* A throttled task has no process to stop, so its restart only ends the penalty. */
    if (t->status == API_SCHEDULE_STATUS_THROTTLED && row->to == API_SCHEDULE_STATUS_RESTARTING) {
        task_restart(s, t, r->request.message);
        return;
    }

    /* A drain that has found no room has no agent to prefer. */
    bool has_agent = r->room.status == ROOM_READY || party_of(&r->request) != PARTY_DRAIN;
    bool has_images = gate_checks(&r->request, CHECK_IMAGE) && waits_for_successor(s, &r->request);

    commit_room(s, r);
    struct api_planned_stop stop = plan_stop(s, &r->request);
    struct task_order order = {
        .to = row->to, .only_from = -1, .message = r->request.message, .cause = row->log_name, .stop = &stop
    };
    task_change(s, t->id, &order);
    if (has_agent && has_images) image_bind_successor(s, &r->request);
}
