/* Takes each replacement through its stages, and owns every timer for trying again. The replacements are in memory
 * only: the causes of a new leader make theirs again, from what they have stored. */
#include "core/base/order.h"
#include "core/replace/replace_impl.h"

#include "core/placement/placement.h"
#include "core/tasks/availability.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

enum {
    RETRY_MS = 500,                  /* for obstacles that may end without an event */
    RETRY_MS_PER_SIBLING = 10,       /* so that one job causes at most 100 retries a second */
    RENEWAL_MS = 60 * 1000,          /* for a wait that the queue wakes, because the other checks may fail meanwhile */
    RENEWAL_MS_PER_REPLACEMENT = 60, /* so that all waits together cause at most 17 renewals a second */
    POLICY_MS = 2000,                /* between two checks of an SLA policy, unless a flag says otherwise */
    NEWS_MS = 1000,                  /* for which news that may not matter are gathered */
    ATTEMPT_LOOKS = 20,              /* the least work of an attempt */
};

/* ---------------- stages ---------------- */

#define TO(stage) (1u << STAGE_##stage)
#define AFTER_THE_STOP (TO(STOPPING) | TO(STARTING) | TO(WATCHED) | TO(PASSED) | TO(FAILED) | TO(MOOT))

/* The next task may crash or be stopped in turn, and one step may pass several stages. Nothing follows an outcome. */
static const unsigned next_stages[STAGE_MOOT + 1] = {
    [STAGE_WAITING] = TO(WAITING) | TO(ROOM_HELD) | TO(STOPPING) | TO(MOOT),
    [STAGE_ROOM_HELD] = TO(WAITING) | TO(ROOM_HELD) | TO(STOPPING) | TO(MOOT),
    [STAGE_STOPPING] = AFTER_THE_STOP,
    [STAGE_STARTING] = AFTER_THE_STOP,
    [STAGE_WATCHED] = AFTER_THE_STOP,
};

static void set_in_line(struct sched *s, struct replacement *r, bool is_in_line)
{
    if (r->is_in_line == is_in_line) return;
    r->is_in_line = is_in_line;
    if (is_in_line) {
        DL_APPEND2(r->job->line, r, prev_in_line, next_in_line);
        s->gate->n_in_line++;
    } else {
        DL_DELETE2(r->job->line, r, prev_in_line, next_in_line);
        s->gate->n_in_line--;
    }
}

static void cancel_timer(struct sched *s, struct replacement *r)
{
    sched_timer_cancel(s, &r->timer);
    if (r->is_due) DL_DELETE2(s->gate->due, r, prev_due, next_due);
    r->is_due = false;
}

/* Gives up all that a replacement has while it waits. */
static void stop_waiting(struct sched *s, struct replacement *r)
{
    cancel_timer(s, r);
    wait_set_stuck(s, r, false);
    set_in_line(s, r, false);
    room_wait_end(s, &r->room);
    consent_drop(r);
    r->consent.question = 0;
    r->job->n_wanting_extras -= r->wants_extras;
    r->wants_extras = false;
    r->verdict = GATE_ALLOWS;
    r->ticket = 0;
    r->policy_ms = r->policy_delay_ms = r->pulls_ms = 0;
    r->pull_has_failed = false;
}

/* The only way to change the stage, except that a new replacement begins anew. */
static void enter(struct sched *s, struct replacement *r, enum replacement_stage stage)
{
    assert(next_stages[r->stage] & 1u << stage);
    if (replacement_waits(r) && stage >= STAGE_STOPPING) stop_waiting(s, r);
    r->stage = stage;
}

/* ---------------- jobs and their replacements ---------------- */

struct gated_job *gated_job_find(const struct sched *s, struct str job)
{
    return (struct gated_job *)map_find(&s->gate->jobs, job);
}

static void forget_job(struct sched *s, struct gated_job *g)
{
    assert(!g->n_replacements);
    sched_timer_cancel(s, &g->idle);
    arena_release(&g->arena);
    map_delete(&s->gate->jobs, g);
}

/* A job outlasts its replacements for a while, since the next replacement needs the times that it keeps. */
static void on_idle(struct sched *s, struct sched_timer *t)
{
    struct gated_job *g = container_of(t, struct gated_job, idle);
    if (g->n_replacements) return; /* the last one to go sets the timer again */

    int64_t left_ms = g->used_ms + GATE_IDLE_MS - s->mono_ms;
    if (left_ms > 0)
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, left_ms, on_idle);
    else
        forget_job(s, g);
}

static void note_use(struct sched *s, struct gated_job *g)
{
    g->used_ms = s->mono_ms;
    if (!g->n_replacements && !sched_timer_is_set(&g->idle))
        sched_timer_set(s, &g->idle, TIMER_NEEDS_NOTHING, GATE_IDLE_MS, on_idle);
}

struct gated_job *gated_job_of(struct sched *s, const struct job *j)
{
    struct gated_job *g = gated_job_find(s, j->text);
    if (!g) {
        g = map_add_new(&s->gate->jobs, j->text, sizeof(*g));
        g->key = thrift_clone(&api_job_key_desc, &j->key, &g->arena);
        g->reconciled_ms = g->waiting_ms = GATE_NEVER;
    }
    note_use(s, g);
    return g;
}

static struct str key_of(const int32_t *instance)
{
    return (struct str){ (const char *)instance, sizeof(*instance) };
}

struct replacement *replacement_find(const struct gated_job *g, int32_t instance, enum replacement_party party)
{
    if (!g || !g->replacements[party].first) return NULL;
    return (struct replacement *)map_find(&g->replacements[party], key_of(&instance));
}

struct replacement *replacement_waiting_for(const struct sched *s, const struct task *t, enum replacement_party party)
{
    const struct job *j = t && s->gate->n_replacements ? store_job(s->store, task_job(t)) : NULL;
    struct replacement *r = j ? replacement_find(gated_job_find(s, j->text), t->instance_id, party) : NULL;
    return replacement_waits(r) && str_eq(r->task->id, t->id) ? r : NULL;
}

static struct replacement *find_or_add(struct sched *s, const struct job *j, int32_t instance,
                                       const struct replacement_request *w)
{
    struct gated_job *g = gated_job_of(s, j);
    struct replacement *r = replacement_find(g, instance, party_of(w));
    if (r) return r;

    r = xcalloc(1, sizeof(*r));
    r->job = g;
    r->instance = instance;
    r->stage = STAGE_MOOT;
    map_add(&g->replacements[party_of(w)], &r->by_instance, key_of(&r->instance));
    g->n_replacements++;
    s->gate->n_replacements++;
    return r;
}

/* Takes references to the task and the successor that the replacement names now. */
static void keep_references(struct replacement *r)
{
    if (r->request.task) (void)task_ref(r->request.task);
    if (r->task) task_unref(r->task);
    r->task = r->request.task;

    if (r->request.successor) (void)config_ref(r->request.successor);
    config_unref(r->successor);
    r->successor = r->request.successor;
}

void replacement_withdraw(struct sched *s, struct replacement *r)
{
    /* Causes are released after the engine, which has freed their replacements. */
    if (!r || !s->gate) return;

    struct gated_job *g = r->job;
    if (replacement_waits(r)) stop_waiting(s, r);
    cancel_timer(s, r);
    map_remove(&g->replacements[party_of(&r->request)], &r->by_instance);
    g->n_replacements--;
    s->gate->n_replacements--;
    note_use(s, g);

    r->request = (struct replacement_request){ 0 };
    keep_references(r);
    buf_release(&r->message);
    buf_release(&r->obstacle);
    buf_release(&r->why);
    buf_release(&r->pull_failure);
    free(r);
}

void replacement_abandon(struct sched *s, struct replacement *r)
{
    if (!r || !s->gate) return;

    /* A replacement that waits gives up its room at once. One that has ended has no further turn. */
    if (replacement_waits(r) || replacement_has_ended(r)) {
        replacement_withdraw(s, r);
        return;
    }

    r->request.hooks = NULL;
    r->request.watch.is_wanted = false;
    replacement_wake(s, r);
}

static void withdraw_each(struct sched *s, const struct map *replacements)
{
    for (struct map_link *l = replacements->first, *next; l; l = next) {
        next = l->next;
        replacement_withdraw(s, (struct replacement *)l);
    }
}

void replacement_withdraw_all(struct sched *s, struct str job, enum replacement_party party)
{
    const struct gated_job *g = gated_job_find(s, job);
    if (g) withdraw_each(s, &g->replacements[party]);
}

/* ---------------- when to try again ---------------- */

static void on_work(struct sched *s, struct sched_timer *t)
{
    while (s->gate->due && step_has_capacity(&s->step)) replacement_advance(s, s->gate->due);

    /* A timer of 0 ms would run again in this step. */
    if (s->gate->due) sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_work);
}

void replacement_wake(struct sched *s, struct replacement *r)
{
    assert(!replacement_has_ended(r));
    if (r->is_due) return;
    r->is_due = true;
    DL_APPEND2(s->gate->due, r, prev_due, next_due);
    if (!sched_timer_is_set(&s->gate->work)) sched_timer_set(s, &s->gate->work, TIMER_NEEDS_FRAMEWORK, 0, on_work);
}

void gate_on_pull_end(struct sched *s, const struct api_job_key *job)
{
    const struct gated_job *g = gated_job_find(s, job_key_text(job, &s->step.scratch));
    for (enum replacement_party party = 0; g && party < PARTIES; party++)
        for (struct map_link *l = g->replacements[party].first; l; l = l->next)
            if (((struct replacement *)l)->verdict == GATE_WAITS_FOR_IMAGE)
                replacement_wake(s, (struct replacement *)l);
}

static void on_timer(struct sched *s, struct sched_timer *t)
{
    struct replacement *r = container_of(t, struct replacement, timer);
    r->is_retry = true;
    replacement_wake(s, r);
}

/* Polling slows down as more replacements poll. Changes of the job's tasks still wake the first of its line. */
static int64_t polling_ms(const struct sched *s, const struct replacement *r)
{
    int64_t ms = (int64_t)map_count(&r->job->replacements[party_of(&r->request)]) * RETRY_MS_PER_SIBLING;
    return min_i64(max_i64(max_i64(ms, s->gate->n_in_line), RETRY_MS), RENEWAL_MS);
}

static int64_t next_policy_delay_ms(struct sched *s, const struct replacement *r)
{
    if (party_of(&r->request) == PARTY_DRAIN) return s->config.host_maintenance_polling_interval;
    if (party_of(&r->request) != PARTY_UPDATE) return POLICY_MS;
    return truncated_backoff(s, r->policy_delay_ms, s->config.sla_aware_kill_retry_min_delay,
                             s->config.sla_aware_kill_retry_max_delay);
}

static int64_t retry_ms(struct sched *s, struct replacement *r, enum gate_verdict v)
{
    if (r->request.turn == REPLACE_DELAYED) return polling_ms(s, r);
    if (r->request.turn == REPLACE_COLLECTS || gate_waits_in_queue(v))
        return max_i64(RENEWAL_MS, (int64_t)s->gate->n_replacements * RENEWAL_MS_PER_REPLACEMENT);

    /* The queue reports the turn of a successor, but nothing reports that its secrets have been read. */
    bool awaits_turn = r->room.hold && r->room.status == ROOM_UNTRIED && !r->ticket;
    if (v == GATE_WAITS_FOR_ANSWER && !awaits_turn) return GATE_ANSWER_MS;
    if (v != GATE_WAITS_FOR_POLICY && v != GATE_WAITS_FOR_COORDINATOR) return polling_ms(s, r);

    /* An attempt in between does not put off the next regular check of the policy. */
    if (s->mono_ms >= r->policy_ms) {
        r->policy_delay_ms = next_policy_delay_ms(s, r);
        r->policy_ms = s->mono_ms + r->policy_delay_ms;
    }
    return r->policy_ms - s->mono_ms;
}

/* Whether another instance of the job can end the wait. A policy is checked at its own interval. */
static bool waits_for_siblings(const struct replacement *r, enum gate_verdict v)
{
    if (r->request.turn != REPLACE_NOW) return r->request.turn == REPLACE_DELAYED;
    return v < GATE_WAITS_FOR_RIVAL && v != GATE_WAITS_FOR_POLICY && v != GATE_WAITS_FOR_COORDINATOR;
}

static void try_later(struct sched *s, struct replacement *r, enum gate_verdict v)
{
    set_in_line(s, r, waits_for_siblings(r, v));
    int64_t ms = retry_ms(s, r, v);

    /* No event tells that the terms of the replacement change, or that a task which may recover has lost its
     * protection. */
    if (r->request.due_ms > s->mono_ms) ms = min_i64(ms, r->request.due_ms - s->mono_ms);
    if (task_may_recover(s, r->task)) ms = min_i64(ms, task_recovery_left_ms(s, r->task));
    sched_timer_set(s, &r->timer, TIMER_NEEDS_FRAMEWORK, ms, on_timer);

    /* The caller's message lasts only for this step. */
    if (r->request.message.p == (const char *)r->message.data) return;
    buf_set(&r->message, r->request.message);
    r->request.message = str_c(buf_cstr(&r->message));
}

void replacement_on_turn(struct sched *s, struct room_wait *room, bool has_new_status)
{
    struct replacement *r = container_of(room, struct replacement, room);
    if (has_new_status) replacement_wake(s, r);
    if (r->verdict != GATE_WAITS_FOR_ROOM) return;
    if (room->status != ROOM_MISSING) {
        wait_set_stuck(s, r, false);
        return;
    }
    wait_note(s, r, GATE_WAITS_FOR_ROOM, (struct str){ 0 });

    /* The cluster has changed, so another instance of the update may fit now. One wait of the job tells it. */
    bool is_soon = sched_timer_is_set(&r->timer) && r->timer.timer.due_ms <= s->mono_ms + NEWS_MS;
    if (r->request.cause == GATE_UPDATE && r->is_stuck && !r->next_stuck && !is_soon)
        sched_timer_set(s, &r->timer, TIMER_NEEDS_FRAMEWORK, NEWS_MS, on_timer);
}

/* ---------------- up to the stop ---------------- */

static void wake_line(struct sched *s, const struct gated_job *g)
{
    if (g->line) replacement_wake(s, g->line);
}

static void attempt(struct sched *s, struct replacement *r)
{
    assert(replacement_waits(r) && r->request.turn != REPLACE_DROPPED);
    const struct task *t = r->request.task;
    s->step.sla_looks += ATTEMPT_LOOKS;

    /* Only a cause that kills the task chooses its successor. After any other stop, the instance keeps its config. */
    enum api_schedule_status to = gate_causes[r->request.cause].to;
    if (to == API_SCHEDULE_STATUS_RESTARTING) r->request.successor = t->config;
    if (to == API_SCHEDULE_STATUS_DRAINING) r->request.successor = task_moves_if_drained(t) ? t->config : NULL;
    keep_references(r);

    /* A read of the secrets describes the present, so it does not outlast a delay. */
    if (r->request.turn != REPLACE_NOW) r->ticket = 0;

    enum gate_verdict v = r->verdict;
    if (r->request.turn == REPLACE_COLLECTS) {
        gate_collect(s, r);

        /* Only room is checked from now on, so any other obstacle would be reported after its end. */
        if (r->is_stuck && r->room.status == ROOM_MISSING) wait_note(s, r, GATE_WAITS_FOR_ROOM, (struct str){ 0 });
    }
    if (r->request.turn == REPLACE_NOW) {
        struct str why = { 0 };
        v = gate_check(s, r, &why);
        if (v != GATE_ALLOWS) wait_note(s, r, v, why);
    }
    enter(s, r, r->room.status == ROOM_READY ? STAGE_ROOM_HELD : STAGE_WAITING);
    if (r->request.turn != REPLACE_NOW || v != GATE_ALLOWS) {
        try_later(s, r, v);
        return;
    }

    gate_stop(s, r);
    enter(s, r, STAGE_STOPPING);
    wake_line(s, r->job);
}

struct replacement *replacement_start(struct sched *s, const struct replacement_request *w)
{
    const struct task *t = w->task;
    assert(status_in(t->status, TASKS_ACTIVE));
    struct replacement *r = find_or_add(s, store_job_of(t), t->instance_id, w);

    /* A replacement for the same task keeps its room, its consent and its place in every line. */
    if (replacement_waits(r) && !str_eq(r->task->id, t->id)) stop_waiting(s, r);
    if (!replacement_waits(r)) r->stage = STAGE_WAITING;
    cancel_timer(s, r);
    r->request = *w;
    attempt(s, r);
    return r;
}

/* Whether the task has ended, or someone else has stopped it since the replacement was made. `t` may be NULL. */
static bool is_overtaken(const struct replacement *r, const struct task *t)
{
    if (!t || status_in(t->status, TASKS_TERMINAL)) return true;
    return status_in(t->status, TASKS_STOPPING) && t->status != r->task->status;
}

/* ---------------- after the stop ---------------- */

/* `j` is the replacement's job; NULL: it is gone. */
static void look_at_successor(struct sched *s, struct replacement *r, const struct job *j)
{
    assert(!replacement_waits(r) && r->request.watch.is_wanted);
    const struct task *t = j ? store_job_instance(j, r->instance) : NULL;
    if (!t || task_is_leaving(t)) {
        enter(s, r, STAGE_MOOT);
        return;
    }

    enum replacement_stage stage = watch_judge(s, &r->request.watch, t, &r->stable_ms);
    if (stage == STAGE_STARTING && status_in(t->status, TASKS_STOPPING)) stage = STAGE_STOPPING;
    enter(s, r, stage);
    if (replacement_has_ended(r)) return;

    /* No event tells that the place of a pending task has been taken, or that a running one stays unavailable. */
    int64_t ms = watch_next_ms(s, r);
    if (stage == STAGE_STARTING && status_in(t->status, ST(PENDING) | ST(RUNNING)))
        ms = min_i64(ms, max_i64(NEWS_MS, polling_ms(s, r)));
    if (ms < INT64_MAX) sched_timer_set(s, &r->timer, TIMER_NEEDS_FRAMEWORK, ms, on_timer);
}

struct replacement *replacement_follow(struct sched *s, const struct job *j, int32_t instance,
                                       const struct replacement_request *w)
{
    assert(!w->task);
    struct replacement *r = find_or_add(s, j, instance, w);
    if (replacement_waits(r)) stop_waiting(s, r);
    r->stage = STAGE_STOPPING;
    cancel_timer(s, r);
    r->request = *w;
    keep_references(r);
    look_at_successor(s, r, j);
    return r;
}

/* ---------------- going on by itself ---------------- */

static const struct replacement_hooks *hooks_of(const struct replacement *r)
{
    static const struct replacement_hooks none;
    return r->request.hooks ? r->request.hooks : &none;
}

/* The cause may withdraw a replacement with a watch in its hook. Any other that has ended is freed here, after the
 * hook. */
static void tell_cause(struct sched *s, struct replacement *r)
{
    struct gated_job *g = r->job;
    int32_t instance = r->instance;
    enum replacement_party party = party_of(&r->request);
    bool has_watch = r->request.watch.is_wanted;
    if (hooks_of(r)->on_news) hooks_of(r)->on_news(s, r);
    if (has_watch) return;

    r = replacement_find(g, instance, party);
    if (r && replacement_has_ended(r) && !r->request.watch.is_wanted) replacement_withdraw(s, r);
}

static void give_up(struct sched *s, struct replacement *r)
{
    enter(s, r, STAGE_MOOT);
    wake_line(s, r->job);
    tell_cause(s, r);
}

void replacement_advance(struct sched *s, struct replacement *r)
{
    cancel_timer(s, r);
    if (!replacement_waits(r)) {
        s->step.sla_looks += ATTEMPT_LOOKS;
        if (!r->request.watch.is_wanted) {
            replacement_withdraw(s, r);
            return;
        }
        look_at_successor(s, r, store_job(s->store, r->job->key));
        tell_cause(s, r);
        return;
    }

    const struct task *t = store_task(s->store, r->task->id);
    if (is_overtaken(r, t)) {
        give_up(s, r);
        return;
    }

    r->request.task = t;
    keep_references(r);
    if (hooks_of(r)->review) hooks_of(r)->review(s, r);
    r->is_retry = false;
    if (r->request.turn == REPLACE_DROPPED) {
        give_up(s, r);
        return;
    }

    attempt(s, r);
    if (replacement_waits(r))
        tell_cause(s, r);
    else if (hooks_of(r)->on_stop)
        hooks_of(r)->on_stop(s, r);
}

static void on_instance_changed(struct sched *s, struct replacement *r, const struct job *j,
                                const struct task_changed *c)
{
    r->stable_ms = 0;
    if (replacement_has_ended(r)) return;

    /* A task that is still there may have gained or lost its protection. */
    if (replacement_waits(r)) {
        if (!str_eq(c->task->id, r->task->id)) return;
        if (is_overtaken(r, store_task(s->store, r->task->id)))
            give_up(s, r);
        else
            replacement_wake(s, r);
        return;
    }

    if (!r->request.watch.is_wanted) {
        replacement_withdraw(s, r);
        return;
    }

    enum replacement_stage before = r->stage;
    cancel_timer(s, r);
    look_at_successor(s, r, j);
    if (r->stage != before) tell_cause(s, r);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!s->gate->n_replacements) return;
    const struct task *t = c->task;
    const struct job *j = task_is_present(t) ? store_job_of(t) : store_job(s->store, task_job(t));
    struct gated_job *g = gated_job_find(s, j ? j->text : job_key_text(task_job(t), &s->step.scratch));
    if (!g || !g->n_replacements) return;

    for (enum replacement_party party = 0; party < PARTIES; party++) {
        struct replacement *r = replacement_find(g, t->instance_id, party);
        if (r) on_instance_changed(s, r, j, c);
    }

    /* An instance that has a task again, or is available again, may let the next one go. */
    if (task_runs_healthy(t) || c->from == API_SCHEDULE_STATUS_INIT) wake_line(s, g);
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    s->gate = xcalloc(1, sizeof(*s->gate));
    coordinators_init(s);
    preemption_set_budget(s, budget_left);
}

static void release(struct sched *s)
{
    s->gate->is_closing = true;
    for (struct map_link *l = s->gate->jobs.first, *next; l; l = next) {
        struct gated_job *g = (struct gated_job *)l;
        next = l->next;
        for (enum replacement_party party = 0; party < PARTIES; party++) withdraw_each(s, &g->replacements[party]);
        forget_job(s, g);
    }
    sched_timer_cancel(s, &s->gate->work);
    successor_release(s);
    coordinators_release(s);
    free(s->gate);
    s->gate = NULL;
}

/* The pass may end the watch of its instance, or that of an extra. */
static void on_passed_check(struct sched *s, struct str task_id)
{
    const struct task *t = store_task(s->store, task_id);
    const struct gated_job *g = t ? gated_job_find(s, store_job_of(t)->text) : NULL;
    if (!g) return;

    wake_line(s, g);
    for (enum replacement_party party = 0; party < PARTIES; party++) {
        struct replacement *r = replacement_find(g, t->instance_id, party);
        if (r && r->stage == STAGE_WATCHED) replacement_wake(s, r);
    }
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_COORDINATOR) coordinator_answered(s, ev);
    for (uint32_t i = 0; ev->type == EV_STATUS && i < s->step.update->statuses_taken; i++)
        if (ev->status.v[i].check_request) on_passed_check(s, ev->status.v[i].task_id);
}

const struct sched_feature replace_feature = {
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
