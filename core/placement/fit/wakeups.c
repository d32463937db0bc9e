#include "core/placement/fit/wakeups.h"

#include "core/placement/placement_impl.h"

#include <assert.h>
#include <utlist.h>

/* The budget of turns that find no room, in step.sla_looks. */
enum {
    LOOKS_PER_MS = 15,
    LOOKS_PER_CHANGE = 500,      /* credited for each change, since a busy cluster outdates searches sooner */
    TURN_LOOKS = 50,             /* what a turn costs besides its looks */
    DEBT_FOR_BATCHES = 980000,   /* above this debt, no wait is woken only to search all agents */
    DEBT_FOR_SEARCHES = 1000000, /* above this debt, only new waits search all agents */
    DEBT_FOR_OFFERS = 2000000,   /* above this debt, offers wake only the waits of their own hosts */
    MAX_DEBT = 2020000,
    SEARCHES_AT_ONCE = 20,
    YIELD_MS = 10,
};

struct declined_offer {
    struct map_link by_agent; /* first member */
    milli free[2][RES_KINDS];
    uint64_t n_events; /* wakeups.n_events when the offer was declined */
    int64_t due_ms;    /* when it should have returned, on the monotonic clock */
};

static struct wakeups *wakeups_of(const struct sched *s)
{
    return &s->placement->wakeups;
}

static bool has_waits(const struct wakeups *all)
{
    return all->current || all->outdated;
}

static int64_t debt(struct sched *s)
{
    struct wakeups *all = wakeups_of(s);
    all->debt -= (s->mono_ms - all->debt_ms) * LOOKS_PER_MS;
    all->debt_ms = s->mono_ms;
    if (all->debt < 0) all->debt = 0;
    return all->debt;
}

/* ---------------- waking ---------------- */

static void wakeups_wake(struct sched *s, struct room_wait *w)
{
    if (w->status == ROOM_READY || timer_is_set(&w->turn.ready) || room_wait_pauses(s, w)) return;
    turns_begin(s, &w->turn);
    pending_start_round(s, 0);
}

static void wake_suited(struct sched *s, struct room_wait *first)
{
    for (struct room_wait *w = first; w; w = w->next)
        if (!w->has_home && traits_may_fit_soon(&wakeups_of(s)->fresh, &w->need)) wakeups_wake(s, w);
}

static void on_pace(struct sched *s, struct sched_timer *t)
{
    /* Delay the flush while groups are ready and nothing is new, so that long searches do not starve them. */
    if (s->placement->pending.lists[GROUP_READY] && !wakeups_of(s)->has_news)
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, YIELD_MS, on_pace);
    else
        wakeups_flush(s);
}

static void flush_after(struct sched *s, int64_t delay_ms)
{
    sched_timer_set(s, &wakeups_of(s)->pace, TIMER_NEEDS_FRAMEWORK, delay_ms, on_pace);
}

/* Whether the debt is within the limit. If not, schedules a flush for the time when it will be. */
static bool can_afford(struct sched *s, int64_t limit)
{
    int64_t excess = debt(s) - limit;
    if (excess > 0) flush_after(s, 1 + excess / LOOKS_PER_MS);
    return excess <= 0;
}

void wakeups_flush(struct sched *s)
{
    struct wakeups *all = wakeups_of(s);
    all->has_news = false;
    if (all->fresh.takes) {
        if (!can_afford(s, DEBT_FOR_OFFERS)) return;
        wake_suited(s, all->current);
        wake_suited(s, all->outdated);
        all->fresh = (struct offer_traits){ 0 };
    }

    if (!all->outdated || !can_afford(s, DEBT_FOR_BATCHES)) return;
    struct room_wait *w = all->outdated;
    for (int n = 0; w && n < SEARCHES_AT_ONCE; n++, w = w->next) wakeups_wake(s, w);
}

/* ---------------- waits ---------------- */

static void unlink_wait(struct wakeups *all, struct room_wait *w)
{
    struct room_wait **list = w->searched == all->version ? &all->current : &all->outdated;
    DL_DELETE(*list, w);
}

void wakeups_add(struct sched *s, struct room_wait *w)
{
    struct wakeups *all = wakeups_of(s);
    all->n_events++;
    w->searched = all->version - 1;
    DL_PREPEND(all->outdated, w);
    wakeups_wake(s, w);
}

void wakeups_remove(struct sched *s, struct room_wait *w)
{
    struct wakeups *all = wakeups_of(s);
    unlink_wait(all, w);
    if (all->outdated) flush_after(s, 1);
    if (has_waits(all)) return;

    sched_timer_cancel(s, &all->pace);
    sched_timer_cancel(s, &all->late);
    all->fresh = (struct offer_traits){ 0 };
}

void wakeups_search_again(struct sched *s, struct room_wait *w)
{
    struct wakeups *all = wakeups_of(s);
    assert(w->status != ROOM_READY);
    if (w->searched == all->version) {
        DL_DELETE(all->current, w);
        DL_APPEND(all->outdated, w);
        w->searched--;
    }

    /* A wait that only checks whether its obstacle has gone is woken by a flush, and so within the budget. */
    if (w->status == ROOM_MISSING)
        flush_after(s, 0);
    else
        wakeups_wake(s, w);
}

struct fit_search *wakeups_begin_turn(struct sched *s, struct room_wait *w)
{
    const struct wakeups *all = wakeups_of(s);
    turns_end(s, &w->turn);
    if (!w->search.last_host.len) w->searching = all->version;
    int64_t limit = w->status == ROOM_UNTRIED ? DEBT_FOR_OFFERS : DEBT_FOR_SEARCHES;
    return debt(s) <= limit ? &w->search : NULL;
}

void wakeups_end_turn(struct sched *s, struct room_wait *w, bool has_seen_all, uint32_t looks)
{
    struct wakeups *all = wakeups_of(s);
    all->debt = debt(s) + TURN_LOOKS + looks;
    if (all->debt > MAX_DEBT) all->debt = MAX_DEBT;
    if (has_seen_all) {
        struct room_wait **list = w->searching == all->version ? &all->current : &all->outdated;
        unlink_wait(all, w);
        w->searched = w->searching;
        DL_APPEND(*list, w);
    }
    if (all->outdated) flush_after(s, 1);
}

/* ---------------- events ---------------- */

static void begin_version(struct sched *s)
{
    struct wakeups *all = wakeups_of(s);
    all->version++;
    all->debt -= LOOKS_PER_CHANGE;
    all->has_news = true;
    DL_CONCAT(all->outdated, all->current);
    all->current = NULL;
    flush_after(s, 0);
}

static void note_host(struct sched *s, struct str host)
{
    begin_version(s);
    for (struct hold *h = holds_on(s, host); h; h = h->next)
        if (h->wait) wakeups_wake(s, h->wait);
}

void wakeups_on_host(struct sched *s, struct str host)
{
    if (!has_waits(wakeups_of(s))) return;
    wakeups_of(s)->n_events++;
    note_host(s, host);
}

static void on_late(struct sched *s, struct sched_timer *t)
{
    container_of(t, struct wakeups, late)->n_events++;
    begin_version(s);
}

/* Wakes the waits only after -max_offer_wait. Before the offer comes, a wait could overtake older pending tasks. */
void wakeups_on_change(struct sched *s)
{
    struct wakeups *all = wakeups_of(s);
    if (has_waits(all) && !sched_timer_is_set(&all->late))
        sched_timer_set(s, &all->late, TIMER_NEEDS_FRAMEWORK, s->config.max_offer_wait, on_late);
}

void wakeups_on_declined(struct sched *s, const struct held_offer *o)
{
    struct wakeups *all = wakeups_of(s);
    struct str id = o->offer.agent_id;
    while (all->declined.first && !wakeups_awaits_offer(s, all->declined.first->key))
        map_delete(&all->declined, all->declined.first);
    if (map_find(&all->declined, id)) return;

    struct declined_offer *d = map_add_new(&all->declined, id, sizeof(*d));
    memcpy(d->free, o->traits.free, sizeof(d->free));
    d->n_events = all->n_events;
    d->due_ms = s->mono_ms + s->config.offer_filter_duration + s->config.max_offer_wait;
}

const milli *wakeups_declined_amounts(const struct sched *s, struct str agent_id, bool revocable)
{
    const struct declined_offer *d = (struct declined_offer *)map_find(&wakeups_of(s)->declined, agent_id);
    return d && s->mono_ms <= d->due_ms ? d->free[revocable] : NULL;
}

bool wakeups_awaits_offer(const struct sched *s, struct str agent_id)
{
    return wakeups_declined_amounts(s, agent_id, false) != NULL;
}

void wakeups_on_offer(struct sched *s, const struct held_offer *o)
{
    struct wakeups *all = wakeups_of(s);
    if (!o->is_held || (!has_waits(all) && !all->declined.first)) return;

    /* Ignore a declined offer that returns unchanged, unless a wait may have missed it meanwhile. */
    struct declined_offer *d = (struct declined_offer *)map_find(&all->declined, o->offer.agent_id);
    bool is_same = d && memcmp(d->free, o->traits.free, sizeof(d->free)) == 0;
    bool is_known = is_same && d->n_events == all->n_events;
    if (d) map_delete(&all->declined, &d->by_agent);
    if (is_known || !has_waits(all)) return;

    all->n_events += !is_same;
    offer_traits_join(&all->fresh, &o->traits);
    note_host(s, o->offer.hostname);
}
