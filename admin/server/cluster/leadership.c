#include "admin/server/cluster/leadership.h"

#include <stdio.h>

enum {
    LEADER_BEAT_MS = 50,
    STANDBY_BEAT_MS = 100,
    SUSPECT_BEAT_MS = 250,

    TAKEOVER_PATIENCE_MS = 5000, /* a new leader's first step takes time in proportion to the state */
    STALL_FACTOR = 4,            /* a leader asks for this many times its longest recent stall */
    STALL_MEMORY_MS = 30000,
    STABLE_MS = 10000, /* a leader that lasts this long, times the backoff factor, ends the backoff */
    STREAK_MAX = 6,

    PASSED_OVER_MS = 5000, /* how long a leader keeps leading although only others reach ZooKeeper */

    LAG_MAX = 16,        /* positions that a successor fetches in less time than it waits for its lease */
    REPLAY_MAX_MS = 300, /* a standby that keeps up applies a position well within this time */
    /* A leader whose lease is renewed for this long after a higher promise knows that no quorum has made it. */
    FAILED_CANDIDATE_MS = 2 * LEASE_MAX_MS,

    MESOS_DOUBT_MS = 500,     /* a leader is unregistered for this long before the group probes the master */
    MESOS_MEMORY_MS = 2500,   /* how long a response to a probe counts, and how long probing outlasts its cause */
    MESOS_WITHDRAW_MS = 1500, /* candidates that cannot reach the master withdraw before the leader resigns */
    MESOS_RESIGN_MS = 3000,
};

void leadership_init(struct leadership *l, const struct leadership_config *c, uint64_t now_ms)
{
    memset(l, 0, sizeof(*l));
    l->c = *c;
    l->now_ms = now_ms;
    l->own.process = c->process;
    contacts_init(&l->contacts, c->process, now_ms);
    lease_init(&l->lease, now_ms);
}

static bool is_leading(const struct leadership *l)
{
    return l->state == LEADERSHIP_LEADING || l->state == LEADERSHIP_ACTIVE;
}

/* Tracks a condition in *since. Returns whether it has held without a break for `ms`. */
static bool held_for(const struct leadership *l, uint64_t *since, bool condition, uint64_t ms)
{
    if (!condition)
        *since = 0;
    else if (!*since)
        *since = l->contacts.awake_ms;
    return condition && l->contacts.awake_ms - *since >= ms;
}

/* ---- what the group says ---- */

/* A reached member whose heartbeat has all these flags, or NULL. */
static const struct contact *member_saying(const struct leadership *l, uint64_t flags)
{
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++)
        if (p->member && contact_is_reached(&l->contacts, p) && contact_says(p, flags)) return p;
    return NULL;
}

const struct contact *leadership_other_leader(const struct leadership *l)
{
    return member_saying(l, HEARTBEAT_LEADS);
}

typedef bool opinion_fn(const struct heartbeat *h, uint64_t process);

static bool is_present(const struct heartbeat *h, uint64_t process)
{
    (void)h, (void)process;
    return true;
}

static bool sees_no_leader(const struct heartbeat *h, uint64_t process)
{
    (void)process;
    return !(h->flags & HEARTBEAT_SEES_LEADER);
}

static bool suspects(const struct heartbeat *h, uint64_t process)
{
    for (unsigned i = 0; i < h->n_alive; i++)
        if (h->alive[i] == process) return false;
    return h->process != process && (h->flags & HEARTBEAT_COMPLETE);
}

/* Whether a quorum of this replica and those that it reaches has the opinion. */
static bool quorum_agrees(const struct leadership *l, opinion_fn *opinion, uint64_t process)
{
    unsigned n = l->facts.votes && opinion(&l->own, process);
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++)
        n += contact_counts(&l->contacts, p) && opinion(&p->last, process);
    return n >= l->c.quorum;
}

/* Whether the candidate is alive, but cannot learn that it is elected. */
static bool lacks_zookeeper(const struct leadership *l, uint64_t process)
{
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++) {
        if (p->last.process == process && contact_is_reached(&l->contacts, p))
            return !(p->last.flags & (HEARTBEAT_ZOOKEEPER | HEARTBEAT_LEADS));
    }
    return false;
}

static bool reaches_mesos(const struct leadership *l)
{
    const struct leadership_facts *f = &l->facts;
    return f->registered || (f->master_heard_ms && l->now_ms < f->master_heard_ms + MESOS_MEMORY_MS);
}

/* Whether, for `ms` now, another candidate has reached the Mesos master and this process has not. */
static bool is_worse_for_mesos(struct leadership *l, uint64_t ms)
{
    bool worse = l->out.probe_mesos && !reaches_mesos(l) &&
                 member_saying(l, HEARTBEAT_REACHES_MESOS | HEARTBEAT_STANDS | HEARTBEAT_ZOOKEEPER);
    return held_for(l, &l->since.worse_for_mesos, worse, ms);
}

/* Whether the other standby has clearly less to fetch, or else less to replay. This relation has no cycles. */
static bool is_more_current(const struct heartbeat *other, const struct heartbeat *own)
{
    if (other->known > own->known + LAG_MAX) return true;
    return other->known + LAG_MAX >= own->known && (own->flags & ~other->flags & HEARTBEAT_REPLAYS);
}

/* Whether a successor is needed, and another candidate would be ready sooner. One that gives way stands again when it
 * has caught up, or when there is a leader. */
static bool lags_behind_candidate(const struct leadership *l)
{
    if (l->own.flags & HEARTBEAT_SEES_LEADER) return false;
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++)
        if (contact_counts(&l->contacts, p) && contact_says(p, HEARTBEAT_STANDS | HEARTBEAT_ZOOKEEPER) &&
            is_more_current(&p->last, &l->own))
            return true;
    return false;
}

/* ---- what this process says ---- */

/* From the third short-lived leader in a row, each may be silent twice as long as the one before. */
static uint64_t backoff_factor(const struct leadership *l)
{
    return l->streak > 3 ? (uint64_t)1 << (l->streak - 3) : 1;
}

/* An overloaded leader asks for more time, because its successor would meet the same load. */
static uint64_t patience_ms(const struct leadership *l)
{
    if (l->state < LEADERSHIP_FENCING) return CONTACT_SILENCE_MS;
    uint64_t backoff = CONTACT_SILENCE_MS * backoff_factor(l);
    uint64_t load = is_leading(l) ? STALL_FACTOR * l->stall_ms : TAKEOVER_PATIENCE_MS;
    return backoff > load ? backoff : load;
}

/* Fills own.alive, and returns the flags that describe the other members. */
static uint64_t survey_members(struct leadership *l)
{
    uint64_t flags = HEARTBEAT_COMPLETE;
    l->own.n_alive = 0;
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++) {
        if (p->member && contact_is_mute(p)) flags |= HEARTBEAT_MIXED;
        if (contact_is_suspect(&l->contacts, p)) continue;
        if (p->last.process)
            l->own.alive[l->own.n_alive++] = p->last.process;
        else
            flags &= ~(uint64_t)HEARTBEAT_COMPLETE;
        if (p->member && contact_says(p, HEARTBEAT_LEADS)) flags |= HEARTBEAT_SEES_LEADER;
    }
    return flags;
}

/* Whether a position that the replica learned REPLAY_MAX_MS ago is still not applied. */
static bool replays_slowly(struct leadership *l)
{
    const struct leadership_facts *f = &l->facts;
    if (f->applied >= l->replay_goal) {
        l->replay_goal = f->known;
        l->since.replaying = 0;
    }
    bool replays = l->state <= LEADERSHIP_CANDIDATE && f->applied < l->replay_goal;
    return held_for(l, &l->since.replaying, replays, REPLAY_MAX_MS);
}

static void send_heartbeats_now(struct leadership *l)
{
    for (unsigned i = 0; i < l->contacts.n; i++) l->contacts.v[i].send_ms = 0;
}

/* Brings the own heartbeat up to date. News is sent immediately, because a failover waits for it. */
static void describe_self(struct leadership *l)
{
    const struct leadership_facts *f = &l->facts;
    struct heartbeat *h = &l->own;
    uint64_t n_alive = h->n_alive, flags = survey_members(l);

    if (f->votes) flags |= HEARTBEAT_VOTES;
    if (f->connected) flags |= HEARTBEAT_ZOOKEEPER;
    if (f->listed && f->foreign) flags |= HEARTBEAT_MIXED;
    if (f->elected) flags |= HEARTBEAT_ELECTED;
    if (l->state == LEADERSHIP_CANDIDATE) flags |= HEARTBEAT_STANDS;
    if (l->state >= LEADERSHIP_FENCING) flags |= HEARTBEAT_LEADS | HEARTBEAT_SEES_LEADER;
    if (replays_slowly(l)) flags |= HEARTBEAT_REPLAYS;
    if (reaches_mesos(l)) flags |= HEARTBEAT_REACHES_MESOS;
    if (held_for(l, &l->since.unregistered, is_leading(l) && !f->registered, MESOS_DOUBT_MS))
        flags |= HEARTBEAT_LACKS_MESOS;

    if (flags != h->flags || n_alive != h->n_alive || f->ballot != h->ballot) send_heartbeats_now(l);
    h->flags = flags;
    h->replica = f->replica;
    h->promised = f->promised;
    h->known = f->known;
    h->ballot = f->ballot;
    h->patience_ms = patience_ms(l);
    h->streak = l->streak;
}

bool leadership_heartbeat(struct leadership *l, struct contact *to, struct heartbeat *ret)
{
    if (!l->c.heartbeats || l->now_ms < to->send_ms) return false;
    uint64_t interval = l->own.ballot ? LEADER_BEAT_MS : STANDBY_BEAT_MS;
    to->send_ms = l->now_ms + (contact_is_suspect(&l->contacts, to) ? SUSPECT_BEAT_MS : interval);

    l->own.sequence++;
    *ret = l->own;
    ret->sent_ms = l->now_ms;
    ret->lease_ms = l->lease.duration_ms;
    ret->echo_process = to->last.process;
    ret->echo_ms = to->last.sent_ms;
    ret->granted_ms = to->granted_ms;
    ret->granted_until_ms = to->granted_until_ms;
    if (l->state == LEADERSHIP_ACTIVE) (void)snprintf(ret->service, sizeof(ret->service), "%s", l->c.service);
    return true;
}

/* ---- authority ---- */

/* No other scheduler deletes this one's candidate, so it leads for as long as its ZooKeeper session lasts. */
static bool relies_on_session(const struct leadership *l)
{
    return !l->c.heartbeats || (l->out.pin && l->facts.pinned);
}

static bool has_authority(const struct leadership *l, uint64_t now_ms)
{
    if (l->c.alone) return true;
    if (l->fast && now_ms < l->lease.until_ms) return true;
    return relies_on_session(l) && l->facts.elected && now_ms < l->facts.session_until_ms;
}

bool leadership_may_act(const struct leadership *l, uint64_t now_ms)
{
    return is_leading(l) && has_authority(l, now_ms);
}

bool leadership_confirmed(const struct leadership *l, uint64_t now_ms, uint64_t within_ms)
{
    if (!is_leading(l)) return false;
    return has_authority(l, now_ms) || (!relies_on_session(l) && now_ms < l->lease.confirmed_ms + within_ms);
}

bool leadership_reaches(const struct leadership *l, const struct contact *p, uint64_t now_ms)
{
    if (!p->member) return false;
    if (contact_is_reached(&l->contacts, p) && now_ms < p->echo_ms + p->last.patience_ms) return true;

    /* Without fast failover a member may send no heartbeats, so its other responses count. */
    return !l->fast && contact_responds(p, now_ms);
}

unsigned leadership_reachable(const struct leadership *l, uint64_t now_ms)
{
    const struct membership *m = l->contacts.membership;
    unsigned n = !m || membership_counts(m, l->facts.replica);
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++) {
        bool is_voter = !m || !p->last.process || membership_counts(m, p->last.replica);
        n += is_voter && leadership_reaches(l, p, now_ms);
    }
    return n;
}

bool leadership_in_contact(const struct leadership *l, uint64_t now_ms)
{
    if (is_leading(l)) return leadership_confirmed(l, now_ms, CONTACT_SILENCE_MS);
    return leadership_reachable(l, now_ms) >= l->c.quorum;
}

/* ---- transitions ---- */

void leadership_stop(struct leadership *l, int exit_status, const char *why)
{
    if (l->state == LEADERSHIP_STOPPED) return;
    l->state = LEADERSHIP_STOPPED;
    l->out.exit_status = exit_status;
    l->out.why = why;
    l->own.flags = HEARTBEAT_STOPPED;
    l->own.ballot = 0;
    send_heartbeats_now(l);
}

/* The streak goes on if the latest leader fell silent. One that exited, or was killed, was not deposed by mistake. */
static uint64_t next_streak(const struct leadership *l)
{
    const struct contact *latest = NULL;
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++)
        if (p->last.ballot && p->last.ballot >= l->facts.promised) latest = p;
    if (!latest || latest->breaks) return 1;
    return latest->last.streak < STREAK_MAX ? latest->last.streak + 1 : STREAK_MAX;
}

static bool is_eligible(const struct leadership *l, bool worse_for_mesos)
{
    /* Without fast failover, ZooKeeper alone chooses. */
    if (!l->fast) return true;

    /* A leader needs the votes of a quorum, its own among them. */
    if (!l->facts.votes || !quorum_agrees(l, is_present, 0)) return false;

    /* It gives way to a candidate that would serve better, or sooner. */
    return !worse_for_mesos && !lags_behind_candidate(l);
}

/* A leader may outlive its candidate, so being first in ZooKeeper is not enough (compare Raft's pre-vote). */
static bool is_vacant(const struct leadership *l)
{
    if (l->facts.pinned_by_other) return false;
    if (l->fast) return quorum_agrees(l, sees_no_leader, 0);
    return !member_saying(l, HEARTBEAT_SEES_LEADER);
}

/* Stands for election while it could lead, clears the way when all candidates before it are gone, and takes over. */
static void step_standby(struct leadership *l)
{
    const struct leadership_facts *f = &l->facts;
    bool eligible = is_eligible(l, is_worse_for_mesos(l, MESOS_WITHDRAW_MS));
    if (!eligible || l->state == LEADERSHIP_FOLLOWING) {
        l->state = eligible && f->quorum_safe ? LEADERSHIP_CANDIDATE : LEADERSHIP_FOLLOWING;
        l->since.unsafe = 0;
        return;
    }

    bool vacant = is_vacant(l);
    l->out.evict = l->fast && vacant && f->n_ahead;
    for (unsigned i = 0; i < f->n_ahead; i++)
        l->out.evict &= quorum_agrees(l, suspects, f->ahead[i]) || lacks_zookeeper(l, f->ahead[i]);

    bool chosen = l->c.alone || (f->elected && f->connected && vacant);
    if (held_for(l, &l->since.unsafe, chosen && !f->quorum_safe, l->c.max_registration_ms)) {
        leadership_stop(l, 1, "elected, but the quorum size has not been confirmed within max_registration_delay");
    } else if (chosen && f->quorum_safe) {
        l->state = LEADERSHIP_FENCING;
        l->streak = next_streak(l);
    }
}

/* The highest ballot that a member has promised to another process than this one; 0: none is above ours. */
static uint64_t higher_promise(const struct leadership *l)
{
    uint64_t highest = l->facts.promised;
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++)
        if (p->member && p->last.promised > highest) highest = p->last.promised;
    return highest > l->facts.ballot && highest > l->facts.bid ? highest : 0;
}

/* A replica that has promised a higher ballot rejects all writes and grants no lease. If the candidate has failed, the
 * leader takes a still higher ballot, or the group would tolerate one fault fewer until the next failover. */
static uint64_t failed_candidates_ballot(struct leadership *l, bool leased)
{
    uint64_t ballot = higher_promise(l);
    bool failed = ballot && is_leading(l) && !leadership_other_leader(l);
    return held_for(l, &l->since.outbid, failed, FAILED_CANDIDATE_MS) && leased ? ballot : 0;
}

/* Whether the loss of the ZooKeeper session ends this leadership. */
static bool needs_session(const struct leadership *l)
{
    if (l->c.alone) return false;

    /* A lease can take the place of the session only after the takeover, and only without a pin. */
    return !l->fast || l->out.pin || !is_leading(l);
}

/* Stops the process if it has lost the leadership, or if another scheduler would serve better. */
static void check_tenure(struct leadership *l)
{
    const struct leadership_facts *f = &l->facts;
    bool unconfirmed =
        f->ballot && !has_authority(l, l->now_ms) && l->now_ms >= l->lease.confirmed_ms + CONTACT_SILENCE_MS;
    uint64_t limit_ms =
        l->c.write_timeout_ms > l->c.session_timeout_ms ? l->c.write_timeout_ms : l->c.session_timeout_ms;
    bool passed_over = !f->elected && member_saying(l, HEARTBEAT_ELECTED | HEARTBEAT_ZOOKEEPER);
    uint64_t led_ms = is_leading(l) ? l->now_ms - l->leading_ms : 0;

    if (f->deleted)
        leadership_stop(l, 0, "our candidate node was deleted");
    else if (needs_session(l) && !f->elected)
        leadership_stop(l, 0, "the ZooKeeper session was lost");
    else if (unconfirmed && is_leading(l) && higher_promise(l))
        leadership_stop(l, 0, "another scheduler has taken over");
    else if (held_for(l, &l->since.unconfirmed, unconfirmed, limit_ms))
        leadership_stop(l, f->elected, "no quorum of schedulers confirms this leader");
    else if (held_for(l, &l->since.passed_over, passed_over, PASSED_OVER_MS))
        leadership_stop(l, 0, "the ZooKeeper session was lost, and another scheduler has one");
    else if (is_worse_for_mesos(l, MESOS_RESIGN_MS))
        leadership_stop(l, 0, "the Mesos master responds to another scheduler, but not to this one");
    else if (l->state == LEADERSHIP_LEADING && !f->registered && led_ms >= l->c.max_registration_ms)
        leadership_stop(l, 1, "Mesos has not registered the framework within max_registration_delay");
    else if (led_ms >= l->c.max_leading_ms && (f->connected || !l->fast)) /* a successor needs ZooKeeper */
        leadership_stop(l, 0, "max_leading_duration has passed");
}

static bool wants_pin(const struct leadership *l, bool leased)
{
    if (!l->c.heartbeats) return false;
    if (!l->fast) return true;

    /* After the last member without heartbeats has left, the pin stays until a lease replaces it. */
    return l->out.pin && !leased;
}

static void step_leader(struct leadership *l)
{
    const struct leadership_facts *f = &l->facts;
    bool leased = l->fast && l->now_ms < l->lease.until_ms;

    l->out.pin = wants_pin(l, leased);
    /* After a lost session the leader's new candidate is at the end of the line. The others line up again behind it. */
    l->out.evict = leased && f->n_ahead;
    l->out.raise_above = failed_candidates_ballot(l, leased);
    if (is_leading(l) && l->now_ms - l->leading_ms >= STABLE_MS * backoff_factor(l)) l->streak = 0;
    check_tenure(l);

    bool grant_runs = l->lease.grantee != l->c.process && l->now_ms < l->lease.grant_ends_ms;
    if (l->state == LEADERSHIP_FENCING && f->replayed) {
        l->state = LEADERSHIP_RECORDING;
    } else if (l->state == LEADERSHIP_RECORDING && f->recorded && has_authority(l, l->now_ms) && !grant_runs) {
        l->state = LEADERSHIP_LEADING;
        l->has_led = true;
        l->leading_ms = l->now_ms;
    } else if (l->state == LEADERSHIP_LEADING && f->registered) {
        l->state = LEADERSHIP_ACTIVE;
        send_heartbeats_now(l);
    }
}

static void advance_clock(struct leadership *l, uint64_t now_ms)
{
    uint64_t gap_ms = now_ms - l->now_ms;
    if (is_leading(l) && (gap_ms >= l->stall_ms || now_ms - l->stalled_at_ms > STALL_MEMORY_MS)) {
        l->stall_ms = gap_ms > l->stall_ms / 2 ? gap_ms : l->stall_ms / 2;
        l->stalled_at_ms = now_ms;
    }
    l->now_ms = now_ms;
    contacts_advance(&l->contacts, now_ms);
}

static bool allows_fast_failover(const struct leadership *l)
{
    if (!l->c.heartbeats || l->c.quorum <= 1) return false;

    /* Every scheduler must send heartbeats, as far as this one or any member that it reaches knows. */
    if (l->facts.foreign || (l->own.flags & HEARTBEAT_MIXED)) return false;
    return !member_saying(l, HEARTBEAT_MIXED);
}

void leadership_step(struct leadership *l, const struct leadership_facts *facts, uint64_t now_ms)
{
    advance_clock(l, now_ms);
    /* By the previous facts: what a process reads from ZooKeeper after a pause may be as old as the pause. */
    if (is_leading(l) && !l->c.alone && relies_on_session(l) && now_ms >= l->facts.session_until_ms)
        leadership_stop(l, 0, "the ZooKeeper session was lost");
    if (l->state == LEADERSHIP_STOPPED) return;

    if (facts->quorum) l->c.quorum = facts->quorum;
    if (facts->epoch != l->facts.epoch) lease_reconfigure(&l->lease);
    l->facts = *facts;
    describe_self(l);
    l->fast = allows_fast_failover(l);
    if (l->c.heartbeats) lease_step(&l->lease, &l->contacts, &l->own, l->c.quorum);

    if ((l->own.flags & HEARTBEAT_LACKS_MESOS) || member_saying(l, HEARTBEAT_LACKS_MESOS))
        l->probe_until_ms = now_ms + MESOS_MEMORY_MS;
    l->out.probe_mesos = l->fast && now_ms < l->probe_until_ms;

    l->out.evict = false;
    if (l->state <= LEADERSHIP_CANDIDATE)
        step_standby(l);
    else
        step_leader(l);
    l->out.stand = l->state != LEADERSHIP_FOLLOWING;
}

static void lower_deadline(const struct leadership *l, uint64_t *deadline, uint64_t at_ms)
{
    if (at_ms > l->now_ms && at_ms < *deadline) *deadline = at_ms;
}

uint64_t leadership_deadline(const struct leadership *l)
{
    if (l->state == LEADERSHIP_STOPPED) return UINT64_MAX;
    uint64_t deadline = l->c.alone ? UINT64_MAX : l->now_ms + STANDBY_BEAT_MS;
    if (is_leading(l)) {
        lower_deadline(l, &deadline, l->leading_ms + l->c.max_registration_ms);
        lower_deadline(l, &deadline, l->leading_ms + l->c.max_leading_ms);
    }
    lower_deadline(l, &deadline, l->lease.grant_ends_ms);
    for (const struct contact *p = l->contacts.v; p < l->contacts.v + l->contacts.n; p++)
        lower_deadline(l, &deadline, p->send_ms);
    return deadline;
}
