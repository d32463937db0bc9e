#include "core/gate/gate_impl.h"

#include "core/placement/fit/holds.h"
#include "core/placement/placement.h"
#include "core/quota/quota.h"
#include "core/tasks/availability.h"
#include "core/tasks/downloads.h"
#include "core/tasks/tasks.h"

#include <assert.h>

enum {
    RETRY_MS = 500,
    ANSWER_MS = 20,
    BLOCKED_MS = 2000,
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
#define CAUSE(name, to, log_name, noun, checks, text) { API_SCHEDULE_STATUS_##to, log_name, noun, checks },
#include "core/gate/causes.def"
};

bool gate_protects(struct sched *s, const struct task *t, const struct config *successor)
{
    if (status_in(t->status, ST(ASSIGNED) | ST(STARTING)) || task_runs_healthy(t)) return true;

    /* The instance is down, but may return with the config that it has. */
    return t->config != successor && t->status != API_SCHEDULE_STATUS_KILLING && !gate_task_is_blocked(s, t);
}

static bool needs_room(const struct sched *s, const struct gate_request *q)
{
    struct fit_agent home;
    if (!fit_home(s, q->successor, q->task->instance_id, &home)) return gate_checks(q, CHECK_ROOM);

    /* It returns when the maintenance ends, which a wait would only delay. */
    if (gate_causes[q->cause].to == API_SCHEDULE_STATUS_DRAINING) return false;

    return gate_checks(q, CHECK_ROOM) || gate_checks(q, CHECK_HOME);
}

/* A fit_leaves_fn. An extra gives way to a regular instance: surge.h. */
static bool makes_room(const struct task *t, void *request)
{
    const struct gate_request *q = request;
    if (q->leaves && q->leaves(t, q->arg)) return true;

    /* An instance that is pending already may need that very place. */
    return t->is_extra && !store_job_of(t)->n_in[API_SCHEDULE_STATUS_PENDING];
}

static enum gate_verdict check_successor(struct sched *s, const struct gate_request *q, struct gate_wait *w,
                                         struct fit_answer *ret_room, struct str *ret_why)
{
    const struct task *t = q->task;
    const struct job *j = store_job(s->store, task_job(t));
    if (gate_checks(q, CHECK_QUOTA) && !quota_allows_step(s, j, t, q->successor)) return GATE_WAITS_FOR_QUOTA;
    if (!q->successor || !gate_protects(s, t, q->successor)) return GATE_ALLOWS;

    /* An instance holds its own place without a search. The tasks of a cron run do not. */
    if (q->even_if_blocked && q->cause != GATE_CRON) return GATE_ALLOWS;

    enum gate_verdict v = GATE_ALLOWS;
    if (gate_checks(q, CHECK_LAUNCH) && !q->even_if_blocked) {
        /* A certificate that is valid now must still be so when the successor needs it. */
        *ret_why = download_obstacle(s, q->successor, HANDOVER_MS, &s->step.scratch);
        if (ret_why->p) return GATE_WAITS_FOR_LAUNCH;

        v = gate_check_launch(s, q->successor, &w->ticket, ret_why);
    }
    if (v != GATE_ALLOWS || !needs_room(s, q)) return v;

    struct fit_question question = fit_question_for(s, q->successor, t->instance_id);
    if (q->leaves || j->n_extra) question.leaves = makes_room;
    question.arg = (void *)q;
    v = successor_find_room(s, &question, &w->search, ret_room, ret_why);
    if (v != GATE_ALLOWS) ret_room->verdict = FIT_UNKNOWN;
    return q->even_if_blocked ? GATE_ALLOWS : v;
}

/* It comes last, because a coordinator may act on its consent, as by handing over a primary. */
static enum gate_verdict check_coordinator(struct sched *s, const struct gate_request *q, struct gate_wait *w)
{
    if (!gate_checks(q, CHECK_LIMITS) || !q->policy || !q->policy->coordinator_sla_policy) return GATE_ALLOWS;
    if (!task_is_available(s, q->task) || w->has_consent) return GATE_ALLOWS;

    if (w->owes_question) coordinator_ask(s, q);
    w->owes_question = false;
    return GATE_WAITS_FOR_COORDINATOR;
}

enum gate_verdict gate_stop(struct sched *s, const struct gate_request *q)
{
    const struct task *t = q->task;
    assert(status_in(t->status, TASKS_ACTIVE));
    struct gate_wait *w = wait_open(s, q);
    w->owes_question |= !q->spares_coordinator;

    struct fit_answer room = { .verdict = FIT_UNKNOWN };
    struct str why = { 0 };
    enum gate_verdict v = budget_check(s, q);
    if (v == GATE_ALLOWS) v = check_successor(s, q, w, &room, &why);
    if (v == GATE_ALLOWS) v = check_coordinator(s, q, w);
    if (v != GATE_ALLOWS) {
        /* A consent and a read last only while the successor is being checked. */
        if (v != GATE_WAITS_FOR_ANSWER) {
            w->has_consent = false;
            w->ticket = 0;
        }
        wait_note(s, w, q, v, why);
        return v;
    }

    /* The wait for the next replacement begins. */
    struct gated_job *g = (struct gated_job *)map_find(&s->gate->jobs, store_job(s->store, task_job(t))->text);
    if (g && task_is_available(s, t)) g->waiting_ms = GATE_NEVER;

    const struct gate_cause_row *row = &gate_causes[q->cause];
    step_pin(&s->step, t);
    gate_withdraw(s, t, q->cause);
    if (room.verdict == FIT_YES) hold_take(s, q->successor, t->instance_id, &room);
    task_change(s, t->id,
                &(struct task_order){ .to = row->to, .only_from = -1, .message = q->message, .cause = row->log_name });
    return GATE_ALLOWS;
}

int64_t gate_retry_ms(enum gate_verdict v, int64_t n_waiting)
{
    if (v == GATE_ALLOWS || v == GATE_WAITS_FOR_POLICY || v == GATE_WAITS_FOR_COORDINATOR) return -1;
    int64_t ms = n_waiting * RETRY_MS_PER_WAITER, least_ms = RETRY_MS;
    if (v == GATE_WAITS_FOR_ANSWER) least_ms = ANSWER_MS;
    if (v == GATE_WAITS_FOR_ROOM) least_ms = BLOCKED_MS;
    if (ms > GATE_IDLE_MS / 2) return GATE_IDLE_MS / 2;
    return ms > least_ms ? ms : least_ms;
}

static void init(struct sched *s)
{
    struct gate *g = s->gate = xcalloc(1, sizeof(*g));
    g->blocked_tasks = stats_int(s->stats, "blocked_successors");
    g->blocked_cpus = stats_double(s->stats, "blocked_successors_cpu_cores");
    g->blocked_ram = stats_int(s->stats, "blocked_successors_ram_mb");
    g->blocked_disk = stats_int(s->stats, "blocked_successors_disk_mb");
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

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!c->deleted && !status_in(c->task->status, TASKS_STOPPING | TASKS_TERMINAL)) return;
    gate_withdraw(s, c->task, GATE_UPDATE);
    gate_withdraw(s, c->task, GATE_RESTART);
    gate_withdraw(s, c->task, GATE_DRAIN);
}

const struct sched_feature gate_feature = {
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
