#include "core/gate/gate_impl.h"

#include "core/placement/placement.h"
#include "core/placement/storage_checks.h"
#include "core/quota/quota.h"
#include "core/tasks/availability.h"
#include "core/tasks/downloads.h"
#include "core/tasks/tasks.h"

#include <assert.h>

enum {
    RETRY_MS = 500,
    ANSWER_MS = 20,
    RENEWAL_MS = GATE_IDLE_MS / 2,
    HANDOVER_MS = 5 * 60 * 1000, /* allowed for a task to stop, and for its successor to fetch */
    RETRY_MS_PER_WAITER = 10,    /* so that early retries stay below 100 a second */
};

enum {
#define CHECK(name, ...) name = 1 << CHECK_##name,
#define CAUSE(...)
#include "core/gate/causes.def"
};

const struct gate_cause_row gate_causes[] = {
#define CHECK(...)
#define CAUSE(name, to, log_name, noun, checks, text) { log_name, noun, API_SCHEDULE_STATUS_##to, checks },
#include "core/gate/causes.def"
};

bool gate_protects(struct sched *s, const struct task *t, const struct config *successor)
{
    if (status_in(t->status, ST(ASSIGNED) | ST(STARTING)) || task_runs_healthy(t) || task_may_recover(s, t))
        return true;

    /* The instance is down, but may return with the config that it has. */
    return t->config != successor && t->status != API_SCHEDULE_STATUS_KILLING && !gate_task_is_blocked(s, t);
}

static bool needs_room(const struct sched *s, const struct gate_request *q)
{
    struct fit_agent home;
    if (!fit_home(s, q->successor, q->task->instance_id, &home)) return gate_checks(q, CHECK_ROOM);

    /* The instance is bound to the draining agent, so do not wait for room elsewhere. */
    if (gate_causes[q->cause].to == API_SCHEDULE_STATUS_DRAINING) return false;

    return gate_checks(q, CHECK_ROOM) || gate_checks(q, CHECK_HOME);
}

/* A fit_leaves_fn. An extra gives way to a regular instance: surge.h. */
static bool is_spare_extra(const struct task *t, void *unused)
{
    (void)unused;

    /* An instance that is pending already may need that very place. */
    return t->is_extra && !store_job_of(t)->n_in[API_SCHEDULE_STATUS_PENDING];
}

/* The same, and the tasks that the caller would remove. */
static bool makes_room(const struct task *t, void *wait)
{
    const struct gate_wait *w = wait;
    return w->leaves(t, w->arg) || is_spare_extra(t, NULL);
}

static struct room_request request_room(const struct gate_request *q, struct gate_wait *w)
{
    w->leaves = q->leaves;
    w->arg = q->arg;
    struct room_request r = { .config = q->successor,
                              .instance = q->task->instance_id,
                              .is_drain = gate_causes[q->cause].to == API_SCHEDULE_STATUS_DRAINING,
                              .arg = w,
                              .on_turn = wait_on_turn };
    if (store_job_of(q->task)->n_extra) r.leaves = is_spare_extra;
    if (q->leaves) r.leaves = makes_room;
    return r;
}

static enum gate_verdict check_room(struct sched *s, const struct gate_request *q, struct gate_wait *w)
{
    static const enum gate_verdict verdicts[] = {
        [ROOM_UNTRIED] = GATE_WAITS_FOR_ANSWER,
        [ROOM_UNKNOWN] = GATE_WAITS_FOR_OFFERS,
        [ROOM_MISSING] = GATE_WAITS_FOR_ROOM,
        [ROOM_COMING] = GATE_WAITS_FOR_CLEARING,
        [ROOM_READY] = GATE_ALLOWS,
    };
    struct room_request r = request_room(q, w);
    enum room_status status = room_wait_ask(s, &w->room, &r);
    if (status == ROOM_READY && config_has_storage(r.config) && storage_delays_stop(s, &w->room))
        return GATE_WAITS_FOR_ANSWER;
    return verdicts[status];
}

static enum gate_verdict check_launch(struct sched *s, const struct gate_request *q, struct gate_wait *w,
                                      struct str *ret_why)
{
    if (!gate_checks(q, CHECK_LAUNCH)) return GATE_ALLOWS;

    /* A certificate that is valid now must still be so when the successor needs it. */
    *ret_why = download_obstacle(s, q->successor, HANDOVER_MS, &s->step.scratch);
    if (ret_why->p) return GATE_WAITS_FOR_LAUNCH;

    return gate_check_launch(s, q->successor, &w->ticket, ret_why);
}

static bool waits_for_successor(struct sched *s, const struct gate_request *q)
{
    if (!q->successor || q->even_if_blocked) return false;

    /* An unhealthy instance may still recover, so it is not restarted in vain. */
    if (q->cause == GATE_UNHEALTHY) return true;
    return gate_protects(s, q->task, q->successor);
}

/* With GATE_ALLOWS, w->room is ready or has not begun. */
static enum gate_verdict check_successor(struct sched *s, const struct gate_request *q, struct gate_wait *w,
                                         struct str *ret_why)
{
    const struct task *t = q->task;
    enum gate_verdict v = GATE_ALLOWS;
    if (gate_checks(q, CHECK_QUOTA) && !quota_allows_step(s, store_job_of(t), t, q->successor)) {
        v = GATE_WAITS_FOR_QUOTA;
    } else if (waits_for_successor(s, q)) {
        v = check_launch(s, q, w, ret_why);
        if (v == GATE_WAITS_FOR_ANSWER) return v;
        if (v == GATE_ALLOWS && needs_room(s, q)) return check_room(s, q, w);
    }

    /* The successor could not use the room, or the stop does not wait for it. */
    room_wait_end(s, &w->room);
    return v;
}

static void commit_room(struct sched *s, const struct gate_request *q, struct gate_wait *w)
{
    if (w->room.hold) {
        room_wait_commit(s, &w->room);
    } else if (q->cause == GATE_CRON && q->successor) {
        /* An instance that is stopped without waiting holds its own place. The tasks of a cron run do not. */
        struct room_request r = request_room(q, w);
        room_take_if_any(s, &r);
    }
}

void gate_defer(struct sched *s, const struct gate_request *q)
{
    assert(q->successor && q->ask_again);
    struct gate_wait *w = wait_open(s, q);
    w->is_deferred = true;
    sched_timer_cancel(s, &w->idle);
    (void)check_room(s, q, w);
}

enum gate_verdict gate_stop(struct sched *s, const struct gate_request *q)
{
    const struct task *t = q->task;
    assert(status_in(t->status, TASKS_ACTIVE));
    struct gate_wait *w = wait_open(s, q);
    w->consent.owes_question |= !q->spares_coordinator;

    w->is_deferred = false;
    struct str why = { 0 };
    enum gate_verdict v = budget_check(s, q);
    if (v == GATE_ALLOWS) v = check_successor(s, q, w, &why);
    if (v == GATE_ALLOWS) v = coordinator_check(s, q, &w->consent);
    if (v != GATE_ALLOWS) {
        /* Unless a check is still running, discard the coordinator's approval and the secrets ticket. */
        if (v != GATE_WAITS_FOR_ANSWER) {
            consent_drop(s, &w->consent);
            w->ticket = 0;
        }
        wait_note(s, w, v, why);
        return v;
    }

    /* The wait for the next replacement begins. */
    struct gated_job *g = (struct gated_job *)map_find(&s->gate->jobs, store_job(s->store, task_job(t))->text);
    if (g && task_is_available(s, t)) g->waiting_ms = GATE_NEVER;

    const struct gate_cause_row *row = &gate_causes[q->cause];
    step_pin(&s->step, t);
    commit_room(s, q, w);
    gate_withdraw(s, t, q->cause);
    task_change(s, t->id,
                &(struct task_order){ .to = row->to, .only_from = -1, .message = q->message, .cause = row->log_name });
    return GATE_ALLOWS;
}

int64_t gate_retry_ms(enum gate_verdict v, int64_t n_waiting)
{
    if (v == GATE_ALLOWS || v == GATE_WAITS_FOR_POLICY || v == GATE_WAITS_FOR_COORDINATOR) return -1;
    int64_t ms = n_waiting * RETRY_MS_PER_WAITER, least_ms = RETRY_MS;
    if (v == GATE_WAITS_FOR_ANSWER) least_ms = ANSWER_MS;
    if (gate_waits_in_queue(v) || ms > RENEWAL_MS) return RENEWAL_MS;
    return ms > least_ms ? ms : least_ms;
}

static void init(struct sched *s)
{
    s->gate = xcalloc(1, sizeof(*s->gate));
    coordinators_init(s);
    preemption_set_budget(s, budget_left);
}

static void release(struct sched *s)
{
    waits_release(s);
    successor_release(s);
    coordinators_release(s);
    free(s->gate);
    s->gate = NULL; /* its callers are released later, and withdraw their requests */
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_COORDINATOR) coordinator_answered(s, ev);
}

const struct sched_feature gate_feature = {
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_task_changed = waits_on_task_changed,
};
