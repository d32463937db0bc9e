#include "log/paxos/reconfigure.h"

#include "log/paxos/quorum.h"

#include <assert.h>
#include <inttypes.h>

/* ---- who is there ---- */

const struct attendee *roll_call_find(const struct roll_call *r, uint64_t id)
{
    for (const struct attendee *a = r->attendees; a < r->attendees + r->n; a++)
        if (a->report.self.id == id) return a;
    return NULL;
}

static bool is_working(const struct roll_call *r, const struct attendee *a)
{
    return a && a->present && !a->unconfirmed && a->report.participates && a->report.holds_log &&
           a->report.stamp.log == r->membership->log;
}

unsigned roll_call_count(const struct roll_call *r, const struct membership *m)
{
    unsigned n = 0;
    for (unsigned i = 0; i < m->n; i++) n += is_working(r, roll_call_find(r, m->voters[i].id));
    return n;
}

static bool is_missing(const struct roll_call *r, const struct voter *v)
{
    const struct attendee *a = roll_call_find(r, v->id);
    return !a || !a->present;
}

static bool is_newcomer(const struct roll_call *r, const struct attendee *a)
{
    return a->present && a->report.participates && !membership_find(r->membership, a->report.self.id);
}

static bool has_caught_up(const struct roll_call *r, const struct attendee *a)
{
    return is_working(r, a) && a->report.stamp.epoch == r->membership->epoch && a->report.known >= r->settle_below;
}

static void add_name(struct buf *why, const struct voter *v)
{
    if (v->name[0])
        buf_adds(why, v->name);
    else
        buf_addf(why, "%016" PRIx32, v->id);
}

/* ---- the conditions of every change ---- */

/* Quorums of memberships that are two steps apart need not intersect. So whatever was chosen before the writer's latest
 * phase 1 must be learned by a quorum of the current voters, which every quorum of the next membership intersects. */
static bool is_settled(const struct roll_call *r)
{
    unsigned n = 0;
    for (const struct attendee *a = r->attendees; a < r->attendees + r->n; a++)
        n += membership_counts(r->membership, a->report.self.id) && has_caught_up(r, a);
    return n >= membership_quorum(r->membership);
}

static bool keeps_quorum(const struct roll_call *r, const struct membership *next, struct buf *why)
{
    unsigned working = roll_call_count(r, next), quorum = membership_quorum(next);
    if (working >= quorum) return true;
    buf_addf(why,
             "the group would lose its quorum: it would need %u voters, and only %u would be running; start or "
             "remove the voters that are down first",
             quorum, working);

    for (const struct voter *v = next->voters; v < next->voters + next->n; v++) {
        if (is_missing(r, v) || !roll_call_find(r, v->id)->unconfirmed) continue;
        buf_adds(why, "; ");
        add_name(why, v);
        buf_adds(why, " has not confirmed that its disk works");
    }
    return false;
}

static enum reconfigure_verdict propose(const struct roll_call *r, const struct membership *next, struct buf *why)
{
    if (!keeps_quorum(r, next, why)) return RECONFIGURE_REJECTED;
    assert(membership_may_follow(r->membership, next));
    if (is_settled(r)) return RECONFIGURE_PROPOSE;
    buf_adds(why, "a quorum of the voters has not learned all earlier entries yet");
    return RECONFIGURE_WAITS;
}

static void begin_successor(const struct roll_call *r, struct membership *ret)
{
    *ret = *r->membership;
    ret->origin.cluster = r->cluster;
    membership_begin_epoch(ret);
}

/* ---- without an operator ---- */

/* Names the voters of an open membership: the replicas that hold the log, then those that the group's record lists and
 * that may only be down. False: it is not known yet who they are. */
static bool close_membership(const struct roll_call *r, struct membership *next)
{
    unsigned most = 2 * membership_quorum(next) - 1;
    if (r->older || r->unknown) return false;
    if (!next->log) next->log = r->identity;

    next->n = 0;
    for (const struct attendee *a = r->attendees; a < r->attendees + r->n; a++) {
        if (!is_working(r, a)) continue;
        if (next->n == most) return false;
        if (next->n == next->size) membership_resize(next, most);
        membership_fill_place(next, &a->report.self);
    }

    for (unsigned i = 0; i < r->n_listed && next->n < next->size; i++) {
        struct voter absent = { .id = (uint32_t)r->listed[i] };
        const struct voter *before = membership_find(r->membership, absent.id);
        if (!absent.id || membership_find(next, absent.id)) continue;
        if (before) absent = *before;
        absent.features = 0; /* it may have been rolled back */
        membership_fill_place(next, &absent);
    }
    return true;
}

/* Returns whether a voter has reported other features, or has moved. */
static bool update_voters(const struct roll_call *r, struct membership *next)
{
    bool changed = false;
    for (struct voter *v = next->voters; v < next->voters + next->n; v++) {
        const struct attendee *a = roll_call_find(r, v->id);
        if (!is_working(r, a)) continue;
        const struct voter *now = &a->report.self;
        changed |= v->features != now->features || v->site != now->site || strcmp(v->name, now->name) != 0;
        *v = *now;
    }
    return changed;
}

/* A spare takes a vacant place only if no other newcomer is there, not even one that is still fetching the log. */
static const struct attendee *choose_newcomer(const struct roll_call *r)
{
    const struct attendee *spare = NULL;
    bool awaited = false;
    for (const struct attendee *a = r->attendees; a < r->attendees + r->n; a++) {
        if (!is_newcomer(r, a)) continue;
        awaited |= !a->report.spare;
        if (!has_caught_up(r, a)) continue;
        if (!a->report.spare) return a;
        spare = a;
    }
    return awaited ? NULL : spare;
}

/* The voter that a newcomer clearly replaces: the only missing one that had its host and directory, or else the only
 * missing one at all, if that has left ZooKeeper too and no voter had them. NULL: it is not clear. */
static const struct voter *find_predecessor(const struct roll_call *r, const struct attendee *newcomer)
{
    const struct membership *m = r->membership;
    const struct voter *same_site = NULL, *missing = NULL;
    unsigned n_same_site = 0, n_missing = 0;
    bool site_is_taken = false;
    if (newcomer->report.spare) return NULL;

    for (const struct voter *v = m->voters; v < m->voters + m->n; v++) {
        bool has_site = v->site && v->site == newcomer->report.self.site;
        site_is_taken |= has_site; /* a voter that has just died is still present */
        if (!is_missing(r, v)) continue;
        missing = v;
        n_missing++;
        if (!has_site) continue;
        same_site = v;
        n_same_site++;
    }
    if (n_same_site == 1) return same_site;
    if (n_missing != 1 || r->unknown || site_is_taken) return NULL;

    const struct attendee *last_report = roll_call_find(r, missing->id);
    return last_report && last_report->registered ? NULL : missing;
}

/* Returns whether it has made a change in *next. */
static bool choose_change(const struct roll_call *r, struct membership *next)
{
    if (r->membership->open) return close_membership(r, next);
    if (r->older) return false;
    if (update_voters(r, next)) return true;

    if (next->n < next->size) {
        const struct attendee *newcomer = choose_newcomer(r);
        if (newcomer) membership_fill_place(next, &newcomer->report.self);
        return newcomer != NULL;
    }

    /* The place is vacated first: with the newcomer added first, the quorum would depend on it. */
    for (const struct attendee *a = r->attendees; a < r->attendees + r->n; a++) {
        const struct voter *lost = is_newcomer(r, a) && has_caught_up(r, a) ? find_predecessor(r, a) : NULL;
        if (!lost) continue;
        membership_vacate_place(next, lost->id);
        return true;
    }
    return false;
}

enum reconfigure_verdict reconfigure_by_itself(const struct roll_call *r, struct membership *ret, struct buf *why)
{
    begin_successor(r, ret);
    if (!choose_change(r, ret)) return RECONFIGURE_DONE;
    return propose(r, ret, why) == RECONFIGURE_PROPOSE ? RECONFIGURE_PROPOSE : RECONFIGURE_WAITS;
}

/* ---- an operator's command ---- */

static enum reconfigure_verdict check_newcomer(const struct roll_call *r, uint32_t id, struct buf *why)
{
    const struct attendee *a = roll_call_find(r, id);
    if (!a || !a->present) {
        buf_addf(why, "replica %016" PRIx32 " is not running; start its scheduler first", id);
        return RECONFIGURE_REJECTED;
    }
    if (has_caught_up(r, a)) return RECONFIGURE_PROPOSE;
    add_name(why, &a->report.self);
    if (a->unconfirmed && a->report.holds_log)
        buf_adds(why, " has not confirmed that its disk works");
    else
        buf_adds(why, " is still fetching the log");
    return RECONFIGURE_WAITS;
}

static enum reconfigure_verdict add_voter(const struct roll_call *r, uint32_t id, struct membership *next,
                                          struct buf *why)
{
    enum reconfigure_verdict verdict = check_newcomer(r, id, why);
    if (verdict != RECONFIGURE_PROPOSE) return verdict;
    if (next->n == MEMBERSHIP_PLACES_MAX) {
        buf_addf(why, "a group has at most %d voters", MEMBERSHIP_PLACES_MAX);
        return RECONFIGURE_REJECTED;
    }

    if (next->n == next->size) membership_resize(next, next->size + 1);
    membership_fill_place(next, &roll_call_find(r, id)->report.self);
    return propose(r, next, why);
}

static enum reconfigure_verdict remove_voter(const struct roll_call *r, uint32_t id, struct membership *next,
                                             struct buf *why)
{
    if (next->n == 1) {
        buf_adds(why, "the only voter cannot be removed");
        return RECONFIGURE_REJECTED;
    }
    membership_vacate_place(next, id);

    /* Vacant places go too if the remaining voters would not be a majority of the places. */
    unsigned size = next->size - 1;
    if (2 * next->n <= size) size = next->n;
    membership_resize(next, size);
    return propose(r, next, why);
}

static enum reconfigure_verdict drop_vacancies(const struct roll_call *r, struct membership *next, struct buf *why)
{
    if (next->n == next->size) return RECONFIGURE_DONE;
    membership_resize(next, next->n);
    return propose(r, next, why);
}

static enum reconfigure_verdict begin_generation(const struct roll_call *r, struct membership *next, struct buf *why)
{
    next->changes = generation_after(next->changes, r->now);
    return propose(r, next, why);
}

static enum reconfigure_verdict begin_replacement(const struct roll_call *r, const struct reconfigure_goal *g,
                                                  struct membership *next, struct buf *why)
{
    /* A voter that runs keeps its vote until the newcomer has one, so that no step lowers the number of copies that
     * count. */
    if (!is_missing(r, membership_find(next, g->remove))) return add_voter(r, g->add, next, why);

    /* One that is down goes first. With the newcomer added first, the quorum would depend on the newcomer. */
    enum reconfigure_verdict verdict = check_newcomer(r, g->add, why);
    if (verdict != RECONFIGURE_PROPOSE) return verdict;
    membership_vacate_place(next, g->remove);
    return propose(r, next, why);
}

enum reconfigure_verdict reconfigure_toward(const struct roll_call *r, const struct reconfigure_goal *g,
                                            struct membership *ret, struct buf *why)
{
    const struct membership *m = r->membership;
    assert(g->restores + g->drops_vacancies + (g->add || g->remove) == 1);

    /* Older schedulers cannot follow a change of the count, and must not prevent a restore. */
    if (r->older && g->restores) return RECONFIGURE_DONE;
    if (r->older) {
        buf_addf(why, "%u of the schedulers run Java Aurora; replace them first", r->older);
        return RECONFIGURE_REJECTED;
    }
    if (m->open) {
        buf_adds(why, "the group has not stored its voters yet");
        return RECONFIGURE_WAITS;
    }

    bool adds = g->add && !membership_find(m, g->add), removes = g->remove && membership_find(m, g->remove);
    begin_successor(r, ret);
    if (g->restores) return begin_generation(r, ret, why);
    if (g->drops_vacancies) return drop_vacancies(r, ret, why);
    if (g->add && g->remove && !g->begun && adds != removes) {
        buf_addf(why, "replica %016" PRIx32 " is %s", adds ? g->remove : g->add, adds ? "no voter" : "a voter already");
        if (removes) buf_adds(why, "; if a replacement was interrupted, remove the old voter");
        return RECONFIGURE_REJECTED;
    }
    if (adds && removes) return begin_replacement(r, g, ret, why);
    if (adds) return add_voter(r, g->add, ret, why);
    return removes ? remove_voter(r, g->remove, ret, why) : RECONFIGURE_DONE;
}

/* ---- for the newcomer's operator ---- */

void reconfigure_explain_wait(const struct roll_call *r, struct buf *why)
{
    const struct membership *m = r->membership;
    const struct attendee *own = &r->attendees[0];
    unsigned working = roll_call_count(r, m), quorum = membership_quorum(m);
    if (working < quorum) {
        quorum_explain_fetch(quorum, working, why);
        return;
    }
    if (m->n < m->size || find_predecessor(r, own)) {
        buf_adds(why, "this replica takes the place of a lost one when it has fetched the log");
        return;
    }

    buf_adds(why, "this replica has no vote; to grow the group, run `aurora_admin replica add ");
    add_name(why, &own->report.self);
    buf_adds(why, "`; to replace a voter, run `aurora_admin replica replace VOTER ");
    add_name(why, &own->report.self);
    buf_adds(why, "`");
    const char *separator = "; these voters are down: ";
    for (const struct voter *v = m->voters; v < m->voters + m->n; v++) {
        if (!is_missing(r, v)) continue;
        buf_adds(why, separator);
        add_name(why, v);
        separator = ", ";
    }
}
