#include "admin/api/events/notify_ledger.h"

#include "core/base/limits.h"
#include "core/base/order.h"
#include "core/placement/agents/agent_roster.h"

#include <assert.h>
#include <stdlib.h>

enum {
    /* A problem has ended when it has stayed away for `after`, within these bounds. */
    SHORTEST_AWAY_MS = 5000,
    LONGEST_AWAY_MS = 5 * 60 * 1000,
    /* News waits for further news for half of `after`, within these. */
    SHORTEST_GATHERING_MS = 2000,
    LONGEST_GATHERING_MS = 20 * 1000,
    NO_MASTER_MS = 20 * 1000,
};

static int64_t clamp(int64_t value, int64_t least, int64_t most)
{
    return max_i64(least, min_i64(value, most));
}

static void copy_problem(struct ledger_entry *e, const struct problem *p)
{
    free(e->strings);
    e->problem = *p;
    struct str *parts[] = { &e->problem.id, &e->problem.subject, &e->problem.reason, &e->problem.path };
    char *at = e->strings = xmalloc((size_t)p->id.n + p->subject.n + p->reason.n + p->path.n);
    for (size_t i = 0; i < sizeof(parts) / sizeof(struct str *); i++) {
        if (parts[i]->n) memcpy(at, parts[i]->p, parts[i]->n);
        parts[i]->p = at;
        at += parts[i]->n;
    }
    e->by_id.key = e->problem.id;
}

static void add_entry(struct notify_ledger *l, const struct problem *p, enum ledger_state state, int64_t now_ms)
{
    if (l->counts[p->kind] == LIMIT_NOTIFY_PROBLEMS || map_find(&l->entries, p->id)) return;
    struct ledger_entry *e = xcalloc(1, sizeof(*e));
    e->state = state;
    e->reviewed_ms = now_ms;
    copy_problem(e, p);
    map_add(&l->entries, &e->by_id, e->problem.id);
    l->counts[p->kind]++;
}

static void remove_entry(struct notify_ledger *l, struct ledger_entry *e)
{
    l->counts[e->problem.kind]--;
    map_remove(&l->entries, &e->by_id);
    free(e->strings);
    free(e);
}

void notify_ledger_watch(struct notify_ledger *l, const struct problem *p, int64_t now_ms)
{
    add_entry(l, p, LEDGER_WATCHED, now_ms);
}

void notify_ledger_release(struct notify_ledger *l)
{
    while (l->entries.first) remove_entry(l, (struct ledger_entry *)l->entries.first);
}

/* ---------------- news ---------------- */

static bool is_news(const struct ledger_entry *e)
{
    return e->state == LEDGER_BEGAN || e->state == LEDGER_ENDED;
}

static bool has_lasted(const struct notify_ledger *l, const struct ledger_entry *e)
{
    /* A leader without a master exits after -max_registration_delay, so none might ever see `after` pass. */
    if (e->problem.kind == PROBLEM_NO_MASTER && e->lasted_ms >= NO_MASTER_MS) return true;

    return e->lasted_ms >= l->after_ms;
}

/* For a problem that is no longer listed. */
static bool is_cured(const struct sched *s, const struct problem *p)
{
    if (p->kind == PROBLEM_AGENT_LOST) {
        const struct api_host_attributes *host = store_host(sched_store(s), p->subject);
        return host && roster_has_heard(s, p->subject) && roster_presence(s, host) == AGENT_PRESENT;
    }

    /* These leave the list after a time even if nothing has improved. */
    if (p->kind == PROBLEM_UPDATE_FAILED || p->kind == PROBLEM_LAUNCHES_FAILING) return false;

    /* One without a reason is an earlier leader's, and a new leader cannot find every problem. */
    return p->reason.n > 0;
}

/* Returns false if the entry is no longer needed. */
static bool review_entry(const struct notify_ledger *l, struct ledger_entry *e, const struct sched *s, int64_t now_ms)
{
    const struct problem *p = problem_find(s, e->problem.id);
    int64_t elapsed_ms = now_ms - e->reviewed_ms;
    e->reviewed_ms = now_ms;

    /* The times of a problem that comes and goes add up. */
    if (p) {
        e->lasted_ms += elapsed_ms;
        e->away_ms = 0;
        if (!str_eq(p->reason, e->problem.reason)) copy_problem(e, p);
        if (e->state == LEDGER_WATCHED && has_lasted(l, e)) e->state = LEDGER_BEGAN;
        if (e->state == LEDGER_ENDED) e->state = LEDGER_TOLD;
        return true;
    }

    /* A new leader may not have found it again yet. */
    if (!problems_are_complete(s, e->problem.kind, now_ms)) return true;

    e->is_cured = is_cured(s, &e->problem);
    e->away_ms += elapsed_ms;
    if (e->away_ms < clamp(l->after_ms, SHORTEST_AWAY_MS, LONGEST_AWAY_MS)) return true;

    /* One that began while the receiver was down stays BEGAN, so it is told all the same. */
    if (e->state == LEDGER_TOLD) e->state = LEDGER_ENDED;
    return e->state != LEDGER_WATCHED;
}

bool notify_ledger_review(struct notify_ledger *l, const struct sched *s, int64_t now_ms)
{
    if (!l->has_news) l->news_ms = now_ms;
    l->has_news = false;
    for (struct map_link *link = l->entries.first, *next; link; link = next) {
        struct ledger_entry *e = (struct ledger_entry *)link;
        next = link->next;
        if (review_entry(l, e, s, now_ms))
            l->has_news |= is_news(e);
        else
            remove_entry(l, e);
    }
    return l->has_news;
}

bool notify_ledger_is_due(const struct notify_ledger *l, int64_t now_ms)
{
    return l->has_news && now_ms - l->news_ms >= clamp(l->after_ms / 2, SHORTEST_GATHERING_MS, LONGEST_GATHERING_MS);
}

void notify_ledger_note_delivery(struct notify_ledger *l)
{
    assert(l->has_news);
    l->has_news = false;
    for (struct map_link *link = l->entries.first, *next; link; link = next) {
        struct ledger_entry *e = (struct ledger_entry *)link;
        next = link->next;
        if (e->state == LEDGER_BEGAN) e->state = LEDGER_TOLD;
        if (e->state == LEDGER_ENDED) remove_entry(l, e);
    }
}

/* ---------------- for the next leader ---------------- */

void notify_ledger_export(const struct notify_ledger *l, int32_t receiver, struct api_notified_problems *out)
{
    for (const struct map_link *link = l->entries.first; link; link = link->next) {
        const struct ledger_entry *e = (const struct ledger_entry *)link;
        if (e->state != LEDGER_TOLD && e->state != LEDGER_ENDED) continue;
        out->problems[out->n_problems++] = (struct api_notified_problem){
            .has_receiver = true, .receiver = receiver, .id = e->problem.id, .path = e->problem.path
        };
    }
}

void notify_ledger_import(struct notify_ledger *l, int32_t receiver, const struct api_notified_problems *stored,
                          int64_t now_ms)
{
    for (uint32_t i = 0; stored && i < stored->n_problems; i++) {
        const struct api_notified_problem *told = &stored->problems[i];
        if (told->receiver != receiver || !told->id.n) continue;

        struct problem p = { .id = told->id, .subject = told->id, .path = told->path };
        struct str name = str_cut(&p.subject, '/');
        while (p.kind < PROBLEM_KINDS && !str_eq(name, str_c(problem_kinds[p.kind].name))) p.kind++;

        /* A later release may have kinds that this one cannot judge. */
        if (p.kind < PROBLEM_KINDS) add_entry(l, &p, LEDGER_TOLD, now_ms);
    }
}
