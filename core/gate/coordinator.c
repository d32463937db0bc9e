/* Questions to coordinators: services of the users that decide about the tasks of their jobs. A coordinator, known by
 * its URL, has one question at a time, so that it needs to think only of the present state of its tasks. While it has
 * not answered, other questions to it are dropped; whoever asked will ask again.
 *
 * A consent describes the present, so it serves only the request that has asked for it, and only for a few seconds.
 *
 * A question that is lost with the leader is asked again by the next one. */
#include "core/base/err.h"
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/gate/gate_impl.h"

#include <assert.h>

enum { CONSENT_MS = 5000, RETRY_MS = 20 };

struct question {
    uint64_t id;
    bool sent;
    int64_t deadline_ms; /* monotonic: when the task is stopped anyway; -1: never */
    enum gate_cause cause;
    struct str url, status_key, task_id; /* in arena */
    struct arena arena;
    struct question *next; /* in the queue */
    UT_hash_handle hh;     /* by url */
};

struct coordinators {
    struct question *asked;
    struct question *queue, **queue_end; /* those that wait because many others are in progress */
    uint32_t n_sent;
    uint64_t last_id;
    struct stat *attempts, *success, *errors, *user_errors, *starvation;
};

void coordinators_init(struct sched *s)
{
    struct coordinators *c = s->gate->coordinators = xcalloc(1, sizeof(*c));
    assert(s->config.max_parallel_coordinated_maintenance > 0);
    c->queue_end = &c->queue;
    c->attempts = stats_int(s->stats, "sla_coordinator_attempts");
    c->success = stats_int(s->stats, "sla_coordinator_success");
    c->errors = stats_int(s->stats, "sla_coordinator_errors");
    c->user_errors = stats_int(s->stats, "sla_coordinator_user_errors");
    c->starvation = stats_int(s->stats, "sla_coordinator_lock_starvation");
}

static void forget(struct coordinators *c, struct question *q)
{
    HASH_DEL(c->asked, q);
    arena_release(&q->arena);
    free(q);
}

void coordinators_release(struct sched *s)
{
    struct coordinators *c = s->gate->coordinators;
    while (c->asked) forget(c, c->asked);
    free(c);
}

/* ---------------- asking ---------------- */

static const struct task *active_task(const struct sched *s, const struct question *q)
{
    const struct task *t = store_task(s->store, q->task_id);
    return t && status_in(t->status, TASKS_ACTIVE) ? t : NULL;
}

static void send(struct sched *s, struct question *q, const struct task *t)
{
    struct coordinators *c = s->gate->coordinators;
    struct arena *a = &s->step.update->arena;
    struct str key = coordinator_task_key(s, t, &s->step.scratch);
    int64_t left = q->deadline_ms < 0 ? -1 : q->deadline_ms > s->mono_ms ? q->deadline_ms - s->mono_ms : 0;
    struct effect *e = step_effect(&s->step, EFFECT_COORDINATOR);
    e->coordinator.question = q->id;
    e->coordinator.url = coordinator_url(q->url, key, a);
    e->coordinator.body = coordinator_request(t, key, left, a);
    q->sent = true;
    c->n_sent++;
    stat_add(c->attempts, 1);
}

static void send_queued(struct sched *s)
{
    struct coordinators *c = s->gate->coordinators;
    while (c->queue && c->n_sent < s->config.max_parallel_coordinated_maintenance) {
        struct question *q = c->queue;
        c->queue = q->next;
        if (!c->queue) c->queue_end = &c->queue;
        const struct task *t = active_task(s, q);
        if (t)
            send(s, q, t);
        else
            forget(c, q);
    }
}

static void add_question(struct sched *s, const struct gate_request *asked)
{
    struct coordinators *c = s->gate->coordinators;
    const struct api_coordinator_sla_policy *p = asked->policy->coordinator_sla_policy;
    struct question *q = xcalloc(1, sizeof(*q));
    q->id = ++c->last_id;
    q->deadline_ms = asked->countdown_ms < 0 ? -1 : s->mono_ms + asked->countdown_ms;
    q->cause = asked->cause;
    q->url = arena_str(&q->arena, p->coordinator_url);
    q->status_key = arena_str(&q->arena, p->status_key.p ? p->status_key : STR("drain"));
    q->task_id = arena_str(&q->arena, asked->task->id);
    HASH_ADD_KEYPTR(hh, c->asked, q->url.p, q->url.n, q);
    *c->queue_end = q;
    c->queue_end = &q->next;
}

static void ask(struct sched *s, const struct gate_request *asked, struct consent *consent)
{
    struct coordinators *c = s->gate->coordinators;
    struct str url = asked->policy->coordinator_sla_policy->coordinator_url;
    if (!url.n) return; /* stored by an older scheduler */
    struct question *q;
    HASH_FIND(hh, c->asked, url.p, url.n, q);
    if (q || HASH_COUNT(c->asked) >= LIMIT_COORDINATORS) {
        if (!q || !str_eq(q->task_id, asked->task->id)) stat_add(c->starvation, 1);
        return;
    }
    add_question(s, asked);
    consent->question = c->last_id;
    send_queued(s);
}

void consent_drop(struct sched *s, struct consent *consent)
{
    consent->until_ms = 0;
    sched_timer_cancel(s, &consent->retry);
}

enum gate_verdict coordinator_check(struct sched *s, const struct gate_request *q, struct consent *consent)
{
    if (!gate_checks(q, CHECK_LIMITS) || !q->policy || !q->policy->coordinator_sla_policy) return GATE_ALLOWS;
    if (!budget_covers(s, q)) return GATE_ALLOWS;

    /* Causes share a wait, so another request may have taken it over. */
    if (consent->cause != q->cause || consent->successor != q->successor) {
        consent_drop(s, consent);
        consent->question = 0;
        consent->cause = q->cause;
        consent->successor = q->successor;
    }
    if (consent->until_ms && s->mono_ms < consent->until_ms) return GATE_ALLOWS;

    /* A consent that has expired unused is asked for again, also in an early retry. */
    if (consent->owes_question || consent->until_ms) ask(s, q, consent);
    consent->owes_question = false;
    return GATE_WAITS_FOR_COORDINATOR;
}

/* ---------------- answers ---------------- */

static struct question *question_with(const struct coordinators *c, uint64_t id)
{
    struct question *q = c->asked;
    while (q && !(q->sent && q->id == id)) q = q->hh.next;
    return q;
}

/* Returns whether the coordinator agrees. */
static bool read_answer(struct sched *s, const struct question *q, const struct sched_event *ev)
{
    struct coordinators *c = s->gate->coordinators;
    int status = ev->coordinator.status;
    if (status == 200) {
        stat_add(c->success, 1);
        return coordinator_agrees(ev->coordinator.body, q->status_key, &s->step.scratch);
    }
    stat_add(status ? c->user_errors : c->errors, 1);
    logline(LOG_WARN, "coordinator-failed", "task=%.*s url=%s status=%d error=%s", STR_ARG(q->task_id),
            log_value(q->url).text, status, status ? "none" : err_str(ev->coordinator.err));
    return false;
}

/* The other checks run again, and may have to read secrets. The caller's own next attempt could come too late. */
static void use_consent(struct sched *s, struct sched_timer *timer)
{
    struct gate_wait *w = container_of(timer, struct gate_wait, consent.retry);
    const struct task *t = store_task(s->store, w->task->id);
    if (!t || !w->ask_again || s->mono_ms >= w->consent.until_ms) return;

    sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, RETRY_MS, use_consent);
    w->ask_again(s, t);
}

static void deliver_answer(struct sched *s, struct gate_wait *w, const struct task *t, uint64_t question, bool agrees)
{
    if (!agrees) {
        if (w->verdict == GATE_WAITS_FOR_COORDINATOR) wait_set_stuck(s, w, true);
        return;
    }

    if (w->consent.question == question) {
        w->consent.until_ms = s->mono_ms + CONSENT_MS;
        use_consent(s, &w->consent.retry);
        return;
    }

    /* It has agreed to an earlier request. The present one has found it busy, and gets its own question now. */
    if (w->verdict != GATE_WAITS_FOR_COORDINATOR) return;
    w->consent.owes_question = true;
    w->ask_again(s, t);
}

void coordinator_answered(struct sched *s, const struct sched_event *ev)
{
    struct coordinators *c = s->gate->coordinators;
    struct question *q = question_with(c, ev->coordinator.question);
    if (!q) return;
    bool agrees = read_answer(s, q, ev);
    const struct task *t = active_task(s, q);
    logline(LOG_INFO, "coordinator-answered", "task=%.*s url=%s agrees=%s", STR_ARG(q->task_id), log_value(q->url).text,
            agrees ? "true" : "false");
    struct gate_wait *w = wait_find(s, t, q->cause);
    c->n_sent--;
    forget(c, q); /* so that whoever stops the task can ask about the next one */
    if (w) deliver_answer(s, w, t, ev->coordinator.question, agrees);
    send_queued(s);
}
