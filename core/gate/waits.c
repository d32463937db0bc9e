/* What is waiting at the gate, and why. Nothing of it is stored: the callers of a new leader ask again. */
#include "core/gate/gate_impl.h"

#include "core/gate/surge.h"
#include "core/tasks/availability.h"

#include <assert.h>
#include <utlist.h>

enum {
    NEWS_MS = 1000, /* for which news that may not matter are gathered */
    BUSY_MS = 5,
};

/* Each completes "Instance N cannot be stopped ...". */
static const char *const verdict_texts[] = {
    [GATE_WAITS_FOR_MESOS] = "until Mesos has confirmed which tasks are running",
    [GATE_WAITS_FOR_BUDGET] = "without exceeding max_unavailable",
    [GATE_WAITS_FOR_REPLACEMENT] = "while another instance is unavailable",
    [GATE_WAITS_FOR_POLICY] = "without violating the SLA policy",
    [GATE_WAITS_FOR_COORDINATOR] = "until the SLA coordinator agrees",
    [GATE_WAITS_FOR_EXTRA] = "until an extra instance stands in for it",
    [GATE_WAITS_FOR_SURGE_QUOTA] = "until the role has the quota for the extra instances of update.surge",
    [GATE_WAITS_FOR_WATCH] = "until the last replacement has passed its watch",
    [GATE_WAITS_FOR_BATCH] = "until another instance has returned from a restart or a drain",
    [GATE_WAITS_FOR_ANSWER] = "until it is known whether its next task can start",
    [GATE_WAITS_FOR_OFFERS] = "until Mesos has offered the free resources",
    [GATE_WAITS_FOR_CLEARING] = "until other tasks have made room for its next task, by shutdown or preemption",
    [GATE_WAITS_FOR_QUOTA] = "until the role has the quota for its next task",
    [GATE_WAITS_FOR_LAUNCH] = "while its next task cannot start",
    [GATE_WAITS_FOR_ROOM] = "while no agent can take its next task",
};

static void forget_job(struct sched *s, struct sched_timer *t)
{
    struct gated_job *g = container_of(t, struct gated_job, idle);
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, GATE_IDLE_MS, forget_job);
    if (g->stuck) return;

    sched_timer_cancel(s, t);
    map_remove(&s->gate->jobs, &g->by_text);
    free(g);
}

struct gated_job *gated_job_of(struct sched *s, const struct job *j)
{
    struct gated_job *g = (struct gated_job *)map_find(&s->gate->jobs, j->text);
    if (!g) {
        g = xcalloc(1, sizeof(*g) + j->text.n);
        memcpy(g->text, j->text.p, j->text.n);
        g->reconciled_ms = g->waiting_ms = GATE_NEVER;
        map_add(&s->gate->jobs, &g->by_text, (struct str){ g->text, j->text.n });
    }
    sched_timer_set(s, &g->idle, TIMER_NEEDS_NOTHING, GATE_IDLE_MS, forget_job);
    return g;
}

void wait_set_stuck(struct sched *s, struct gate_wait *w, bool is_stuck)
{
    if (is_stuck == (w->stuck_in != NULL)) return;
    if (is_stuck) {
        w->stuck_in = gated_job_of(s, store_job(s->store, task_job(w->task)));
        DL_APPEND(w->stuck_in->stuck, w);
    } else {
        DL_DELETE(w->stuck_in->stuck, w);
        w->stuck_in = NULL;
    }
    if (!s->gate->is_closing) job_changed(s, task_job(w->task));
}

static void forget_wait(struct sched *s, struct sched_timer *t)
{
    struct gate_wait *w = container_of(t, struct gate_wait, idle);
    sched_timer_cancel(s, t);
    wait_set_stuck(s, w, false);
    sched_timer_cancel(s, &w->news);
    sched_timer_cancel(s, &w->recovery);
    map_remove(&s->gate->waits[gate_causes[w->cause].to], &w->by_task);
    room_wait_end(s, &w->room);
    buf_release(&w->why);
    consent_drop(s, &w->consent);
    task_unref(w->task);
    free(w);
}

struct gate_wait *wait_find(const struct sched *s, const struct task *t, enum gate_cause cause)
{
    const struct map *waits = &s->gate->waits[gate_causes[cause].to];
    return t && waits->first ? (struct gate_wait *)map_find(waits, t->id) : NULL;
}

static void await_recovery(struct sched *s, struct gate_wait *w, const struct task *t);

struct gate_wait *wait_open(struct sched *s, const struct gate_request *q)
{
    struct gate_wait *w = wait_find(s, q->task, q->cause);
    if (!w) {
        w = xcalloc(1, sizeof(*w));
        w->task = task_ref(q->task);
        map_add(&s->gate->waits[gate_causes[q->cause].to], &w->by_task, w->task->id);
    }
    w->cause = q->cause;
    w->ask_again = q->ask_again;
    await_recovery(s, w, q->task);
    return w;
}

/* Whether nothing is under way that would end the wait. An unavailable instance needs attention by itself. */
static bool is_stuck(struct sched *s, const struct gate_wait *w, enum gate_verdict v)
{
    if (v == GATE_WAITS_FOR_EXTRA) return surge_is_blocked(s, store_job(s->store, task_job(w->task)));

    /* The update has skipped this agent on purpose. */
    if (w->cause == GATE_CATCH_UP && v == GATE_WAITS_FOR_ROOM) return false;

    /* From its first refusal on. */
    if (v == GATE_WAITS_FOR_COORDINATOR) return w->verdict == v && w->stuck_in;

    return v == GATE_WAITS_FOR_SURGE_QUOTA || v >= GATE_WAITS_FOR_QUOTA;
}

static void set_verdict(struct sched *s, struct gate_wait *w, enum gate_verdict v, struct str why)
{
    if (v == GATE_WAITS_FOR_ROOM) why = successor_describe(s, w->room.request.config, buf_cstr(&w->room.misfit));
    w->verdict = v;
    struct str before = arena_str(&s->step.scratch, str_c(buf_cstr(&w->why)));
    buf_reset(&w->why);
    buf_addf(&w->why, "cannot be stopped %s", verdict_texts[v]);
    if (v >= GATE_WAITS_FOR_LAUNCH) buf_addf(&w->why, ". %.*s", STR_ARG(why));
    if (w->stuck_in && !str_eq(before, str_c(buf_cstr(&w->why)))) job_changed(s, task_job(w->task));
}

void wait_note(struct sched *s, struct gate_wait *w, enum gate_verdict v, struct str why)
{
    assert(v != GATE_ALLOWS);
    int64_t idle_ms = GATE_IDLE_MS;
    if (gate_retry_ms(v, 1) < 0)
        idle_ms += s->config.host_maintenance_polling_interval + s->config.sla_aware_kill_retry_max_delay;
    sched_timer_set(s, &w->idle, TIMER_NEEDS_NOTHING, idle_ms, forget_wait);

    /* An obstacle stands while it is being checked again. */
    if ((v == GATE_WAITS_FOR_ANSWER || v == GATE_WAITS_FOR_OFFERS) && w->stuck_in) return;

    wait_set_stuck(s, w, is_stuck(s, w, v));
    set_verdict(s, w, v, why);
}

void gate_withdraw(struct sched *s, const struct task *t, enum gate_cause cause)
{
    struct gate_wait *w = s->gate ? wait_find(s, t, cause) : NULL;
    if (w) forget_wait(s, &w->idle);
}

void waits_release(struct sched *s)
{
    s->gate->is_closing = true;
    for (struct map *waits = s->gate->waits; waits < s->gate->waits + TASK_STATES; waits++)
        for (struct map_link *l = waits->first, *next; l; l = next) {
            next = l->next;
            forget_wait(s, &((struct gate_wait *)l)->idle);
        }
    while (s->gate->jobs.first) forget_job(s, &((struct gated_job *)s->gate->jobs.first)->idle);
}

/* ---------------- news ---------------- */

static void on_news(struct sched *s, struct sched_timer *t)
{
    struct gate_wait *w = container_of(t, struct gate_wait, news);
    const struct task *task = store_task(s->store, w->task->id);
    if (!step_has_capacity(&s->step))
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, BUSY_MS, on_news);
    else if (task && w->ask_again)
        w->ask_again(s, task);
}

static void on_sustained_failure(struct sched *s, struct sched_timer *t)
{
    sched_timer_set(s, &container_of(t, struct gate_wait, recovery)->news, TIMER_NEEDS_FRAMEWORK, 0, on_news);
}

/* No event tells that a task which may recover has lost its protection. */
static void await_recovery(struct sched *s, struct gate_wait *w, const struct task *t)
{
    if (task_may_recover(s, t))
        sched_timer_set(s, &w->recovery, TIMER_NEEDS_FRAMEWORK, task_recovery_left_ms(s, t), on_sustained_failure);
}

static void tell_later(struct sched *s, struct gate_wait *w)
{
    if (w->room.hold && w->room.status != ROOM_READY && !sched_timer_is_set(&w->news))
        sched_timer_set(s, &w->news, TIMER_NEEDS_FRAMEWORK, NEWS_MS, on_news);
}

void wait_on_turn(struct sched *s, struct room_wait *room, bool has_new_status)
{
    struct gate_wait *w = container_of(room, struct gate_wait, room);
    if (has_new_status) sched_timer_set(s, &w->news, TIMER_NEEDS_FRAMEWORK, 0, on_news);
    if (w->verdict != GATE_WAITS_FOR_ROOM) return;
    if (room->status != ROOM_MISSING) {
        wait_set_stuck(s, w, false);
        return;
    }
    set_verdict(s, w, GATE_WAITS_FOR_ROOM, (struct str){ 0 });

    /* The cluster has changed, so another instance of the update may fit now. One wait of the job tells it. */
    if (w->cause == GATE_UPDATE && w->stuck_in && w == w->stuck_in->stuck->prev) tell_later(s, w);
}

void waits_on_task_changed(struct sched *s, const struct task_changed *c)
{
    static const enum gate_cause one_per_state[] = { GATE_UPDATE, GATE_RESTART, GATE_DRAIN };
    const struct map *waits = s->gate->waits;
    if (!waits[API_SCHEDULE_STATUS_KILLING].first && !waits[API_SCHEDULE_STATUS_RESTARTING].first &&
        !waits[API_SCHEDULE_STATUS_DRAINING].first)
        return;

    for (size_t k = 0; k < sizeof(one_per_state) / sizeof(*one_per_state); k++) {
        struct gate_wait *w = wait_find(s, c->task, one_per_state[k]);
        if (!w) continue;

        /* The task may have lost its protection. */
        if (!c->deleted && !status_in(c->task->status, TASKS_STOPPING | TASKS_TERMINAL)) {
            tell_later(s, w);
            await_recovery(s, w, c->task);
            continue;
        }

        /* These callers do not watch the task themselves. */
        gate_ask_fn ask_again = w->is_deferred || w->cause == GATE_CRON ? w->ask_again : NULL;
        forget_wait(s, &w->idle);
        if (ask_again) ask_again(s, c->task);
    }
}

const struct room_wait *gate_room(const struct sched *s, const struct task *t, enum gate_cause cause)
{
    const struct gate_wait *w = wait_find(s, t, cause);
    return w && w->room.hold ? &w->room : NULL;
}

/* ---------------- words ---------------- */

const char *gate_why(const struct sched *s, const struct task *t, enum gate_cause cause)
{
    struct gate_wait *w = wait_find(s, t, cause);
    return w && w->why.len ? buf_cstr(&w->why) : NULL;
}

struct str gate_explain(const struct sched *s, const struct task *t, enum gate_cause cause, struct arena *a)
{
    enum { RECENT_TASKS = 20 };
    const char *why = gate_why(s, t, cause);
    if (!why) return (struct str){ 0 };
    const struct job *j = store_job(s->store, task_job(t));
    struct str text = arena_strf(a, "Instance %d %s.", t->instance_id, why);
    if (gate_causes[cause].to == API_SCHEDULE_STATUS_DRAINING)
        text = arena_strf(a, "Instance %d of %.*s %s.", t->instance_id, STR_ARG(j->text), why);

    if (gate_causes[cause].to == API_SCHEDULE_STATUS_DRAINING &&
        wait_find(s, t, cause)->verdict >= GATE_WAITS_FOR_LAUNCH)
        return arena_strf(a, "%s 'aurora agent drain --even-if-blocked' stops it anyway.", text.p);

    struct buf extra = { 0 };
    if (surge_describe(s, j, &extra)) {
        text = arena_strf(a, "%s %s", text.p, buf_cstr(&extra));
        buf_release(&extra);
        return text;
    }

    /* The usual cause is an unavailable instance, whose task is among those that changed last. */
    const struct task *other = store_job_previous(j, NULL);
    for (int n = 0; other && n < RECENT_TASKS; n++, other = store_job_previous(j, other))
        if (!task_is_available(s, other) && !task_is_leaving(other))
            return arena_strf(a, "%s Instance %d %s.", text.p, other->instance_id, task_why_unavailable(s, other));
    return text;
}

const struct gate_wait *gate_holdup(const struct sched *s, struct str job)
{
    const struct gated_job *g = s->gate->jobs.first ? (struct gated_job *)map_find(&s->gate->jobs, job) : NULL;
    return g ? g->stuck : NULL;
}

struct str gate_holdup_text(const struct sched *s, const struct gate_wait *w, struct arena *a)
{
    const char *why = gate_explain(s, w->task, w->cause, a).p;
    if (gate_causes[w->cause].to == API_SCHEDULE_STATUS_DRAINING)
        return arena_strf(a, "The drain of %.*s is stuck. %s", STR_ARG(w->task->slave_host), why);
    return arena_strf(a, "The %s is stuck. %s", gate_causes[w->cause].noun, why);
}

struct config *gate_holdup_successor(const struct gate_wait *w)
{
    return w->verdict == GATE_WAITS_FOR_ROOM ? w->room.request.config : NULL;
}
