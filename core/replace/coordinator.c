/* Questions to coordinators: services of the users that decide about the tasks of their jobs. A coordinator, known by
 * its URL, has one question at a time, so that it needs to think only of the present state of its tasks. While it has
 * not answered, the other wishes that need its consent stand in line.
 *
 * A consent describes the present, so it serves only the wish that has asked for it, and only for a few seconds.
 *
 * A question that is lost with the leader is asked again by the next one. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/replace/replace_impl.h"

#include <assert.h>
#include <utlist.h>

enum { CONSENT_MS = 5000 };

struct question {
    uint64_t id;
    bool sent;
    int64_t deadline_ms; /* monotonic: when the task is stopped anyway; -1: never */
    enum replacement_party party;
    struct replacement *line;            /* those that wait for the answer in order to ask */
    struct str url, status_key, task_id; /* in arena */
    struct arena arena;
    struct question *prev, *next; /* in the queue */
    UT_hash_handle hh;            /* by url */
};

struct coordinators {
    struct question *asked;
    struct question *queue; /* those that wait because many others are in progress */
    uint32_t n_sent;
    uint64_t last_id;
    struct stat *attempts, *success, *errors, *user_errors, *starvation;
};

void coordinators_init(struct sched *s)
{
    struct coordinators *c = s->gate->coordinators = xcalloc(1, sizeof(*c));
    assert(s->config.max_parallel_coordinated_maintenance > 0);
    c->attempts = stats_int(s->stats, "sla_coordinator_attempts");
    c->success = stats_int(s->stats, "sla_coordinator_success");
    c->errors = stats_int(s->stats, "sla_coordinator_errors");
    c->user_errors = stats_int(s->stats, "sla_coordinator_user_errors");
    c->starvation = stats_int(s->stats, "sla_coordinator_lock_starvation");
}

static void leave_line(struct replacement *r)
{
    if (r->consent.behind) DL_DELETE2(r->consent.behind->line, r, consent.prev, consent.next);
    r->consent.behind = NULL;
}

static void join_line(struct replacement *r, struct question *q)
{
    if (r->consent.behind == q) return;
    leave_line(r);
    r->consent.behind = q;
    DL_APPEND2(q->line, r, consent.prev, consent.next);
}

static struct question *question_to(const struct coordinators *c, struct str url)
{
    struct question *q;
    HASH_FIND(hh, c->asked, url.p, url.n, q);
    return q;
}

static void free_question(struct question *q)
{
    assert(!q->line);
    arena_release(&q->arena);
    free(q);
}

void coordinators_release(struct sched *s)
{
    struct coordinators *c = s->gate->coordinators;
    for (struct question *q; (q = c->asked); free_question(q)) HASH_DEL(c->asked, q);
    free(c);
}

/* Lets the wishes in its line try again, until one of them has asked. The others then wait behind that one. */
static void pass_turn(struct sched *s, struct question *q, bool is_at_once)
{
    while (q->line) {
        struct replacement *r = q->line;
        struct question *next = question_to(s->gate->coordinators, q->url);
        if (next) {
            join_line(r, next);
            continue;
        }

        leave_line(r);
        r->policy_ms = 0;
        if (is_at_once && step_has_capacity(&s->step))
            replacement_advance(s, r);
        else
            replacement_wake(s, r);
    }
    free_question(q);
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
        DL_DELETE(c->queue, q);
        const struct task *t = active_task(s, q);
        if (t) {
            send(s, q, t);
        } else {
            HASH_DEL(c->asked, q);
            pass_turn(s, q, false);
        }
    }
}

static void add_question(struct sched *s, struct replacement *r, const struct api_coordinator_sla_policy *p)
{
    struct coordinators *c = s->gate->coordinators;
    struct question *q = xcalloc(1, sizeof(*q));
    r->consent.question = q->id = ++c->last_id;
    q->party = party_of(&r->request);
    q->deadline_ms = q->party == PARTY_DRAIN ? r->request.due_ms : -1;
    q->url = arena_str(&q->arena, p->coordinator_url);
    q->status_key = arena_str(&q->arena, p->status_key.p ? p->status_key : STR("drain"));
    q->task_id = arena_str(&q->arena, r->task->id);
    HASH_ADD_KEYPTR(hh, c->asked, q->url.p, q->url.n, q);
    DL_APPEND(c->queue, q);
}

static void ask(struct sched *s, struct replacement *r, const struct api_coordinator_sla_policy *p)
{
    struct coordinators *c = s->gate->coordinators;
    if (!p->coordinator_url.n) return; /* stored by an older scheduler */

    struct question *q = question_to(c, p->coordinator_url);
    if (q && q->id == r->consent.question) return;
    if (q || HASH_COUNT(c->asked) >= LIMIT_COORDINATORS) {
        if (!q || !str_eq(q->task_id, r->task->id)) stat_add(c->starvation, 1);
        if (q) join_line(r, q);
        return;
    }

    leave_line(r);
    add_question(s, r, p);
    send_queued(s);
}

void consent_drop(struct replacement *r)
{
    /* One that was waiting in line has not had its question, so it asks as soon as the other checks pass again. */
    if (r->consent.behind) r->policy_ms = 0;
    leave_line(r);
    r->consent.until_ms = 0;
}

enum gate_verdict coordinator_check(struct sched *s, struct replacement *r, const struct api_sla_policy *policy)
{
    if (!policy || !policy->coordinator_sla_policy || gate_checks(&r->request, CHECK_LENIENT)) return GATE_ALLOWS;
    if (!budget_covers(s, &r->request)) return GATE_ALLOWS;

    /* The coordinator has not been asked about another successor. */
    if (r->consent.successor != r->request.successor) {
        consent_drop(r);
        r->consent.question = 0;
        r->consent.successor = r->request.successor;
        r->policy_ms = 0;
    }
    if (s->mono_ms < r->consent.until_ms) return GATE_ALLOWS;

    if (s->mono_ms >= r->policy_ms) ask(s, r, policy->coordinator_sla_policy);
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

static void deliver_answer(struct sched *s, struct replacement *r, bool agrees)
{
    if (!agrees) {
        if (r->verdict == GATE_WAITS_FOR_COORDINATOR) wait_set_stuck(s, r, true);
        return;
    }

    /* All checks run again. If the consent expires unused, the next attempt asks without delay. */
    r->consent.until_ms = s->mono_ms + CONSENT_MS;
    r->policy_ms = 0;
    replacement_advance(s, r);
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
    c->n_sent--;
    HASH_DEL(c->asked, q);

    /* The answer serves no later wish for the same task. */
    struct replacement *r = replacement_waiting_for(s, t, q->party);
    if (r && r->consent.question == q->id) deliver_answer(s, r, agrees);
    pass_turn(s, q, true);
    send_queued(s);
}
