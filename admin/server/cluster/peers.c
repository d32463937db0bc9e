#include "admin/server/cluster/peers.h"

#include "admin/server/cluster/crosscheck.h"
#include "admin/server/cluster/datanode.h"
#include "admin/server/cluster/highwater.h"
#include "admin/server/cluster/members.h"
#include "admin/server/cluster/messenger.h"
#include "core/base/err.h"
#include "core/base/logline.h"
#include "zk/group.h"

#include <assert.h>
#include <stdlib.h>

enum registration {
    OBSERVING,
    JOINING,
    REGISTERED,
    ENDED, /* failed or closing */
};

enum role {
    OBSERVER,
    PARTICIPANT,
    RECORDING, /* the writer, which the group's record does not name yet */
    LEADER,
};

/* What has not been read yet in this session. */
enum { UNREAD_RECORD = 1, UNREAD_MEMBERS = 2 };

struct peers {
    struct peers_config c;
    enum registration registration;
    enum role role;
    unsigned unread;
    struct quorum_record group; /* the group's, from its znode; size 0: none */
    struct members members;
    struct reached_replica reached[MEMBERS_MAX];
    unsigned n_reached;
    struct messenger *messenger;
    struct zk_group *zk_group;
    struct datanode *node;
    struct highwater *highwater;   /* NULL until this replica has a place */
    struct crosscheck *crosscheck; /* NULL without ZooKeeper or peers */
    struct zk_listener *listener;
    uv_timer_t recheck;
    bool logged_uninitialized;
    bool had_record; /* the group has had a record, so founders may have been replaced */
    unsigned open_parts;
    void (*close_cb)(void *arg);
    void *close_arg;
    struct stat *member_count, *malformed;
};

static void reconsider(struct peers *p);

static void fail(struct peers *p, const char *why)
{
    if (p->registration == ENDED) return;
    p->registration = ENDED;
    logline(LOG_ERROR, "log-group-failed", "path=%s why=\"%s\"", p->c.group_path, why);
    if (p->c.on_failed) p->c.on_failed(why, p->c.arg);
}

/* ---- members ---- */

static unsigned voters(const struct peers *p, uint64_t v[QUORUM_SEEN_MAX])
{
    return members_voters(&p->members, log_quorum_record(p->c.log)->replica, v);
}

static void announce(struct peers *p)
{
    for (unsigned i = 0; i < p->members.n; i++) messenger_announce(p->messenger, &p->members.v[i].pid);
}

/* Stores which replicas vote now. If that is news, the members learn it. */
static void note_voters(struct peers *p)
{
    uint64_t v[QUORUM_SEEN_MAX];
    struct quorum_record before = *log_quorum_record(p->c.log);
    if (p->role == OBSERVER || !log_votes(p->c.log)) return;
    log_see_replicas(p->c.log, v, voters(p, v));
    if (!quorum_record_eq(&before, log_quorum_record(p->c.log))) announce(p);
}

static void tell_log(struct peers *p);

static void on_announced(const struct upid *from, const struct quorum_record *r, void *arg)
{
    struct peers *p = arg;
    struct member *m = members_find(&p->members, from);
    if (!m) return;
    /* It may take part only now, and have dropped the request that the writer waits for. */
    if (p->role != OBSERVER) tell_log(p);
    if (quorum_record_eq(&m->record, r)) return;
    m->record = *r;
    reconsider(p);
}

/* A member may list us before we list it. What it announced until then has been ignored, so we ask for it. */
static void greet(struct peers *p, const struct member *m)
{
    if (member_has_announced(m))
        messenger_announce(p->messenger, &m->pid);
    else
        messenger_ask(p->messenger, &m->pid);
}

static void tell_log(struct peers *p)
{
    const char *pids[MEMBERS_MAX];
    for (unsigned i = 0; i < p->members.n; i++) pids[i] = p->members.v[i].text;
    int err = log_set_peers(p->c.log, pids, p->members.n);
    assert(!err);
}

/* Takes the memory of `members`. */
static void replace_members(struct peers *p, struct members members)
{
    /* Mesos opens new connections to all members at each change. That would lose messages on their way, and a single
     * lost answer can cost a write, so only new members get a new connection. */
    for (unsigned i = 0; i < members.n; i++)
        messenger_connect(p->messenger, &members.v[i].pid, !members_find(&p->members, &members.v[i].pid));
    members_release(&p->members);
    p->members = members;
    for (unsigned i = 0; i < members.n; i++) greet(p, &members.v[i]);
    if (p->member_count) stat_set(p->member_count, members.n + 1);
    logline(LOG_INFO, "log-members", "n=%u quorum=%u", members.n + 1, p->c.quorum);
    if (p->role != OBSERVER) tell_log(p);
    reconsider(p);
}

static void add_member(struct peers *p, struct members *to, struct str data)
{
    bool added = members_add(to, data, messenger_self(p->messenger), &p->members, uv_now(p->c.loop));
    if (!added && p->malformed) stat_add(p->malformed, 1);
}

static void add_reached(const struct peers *p, struct members *to)
{
    const struct quorum_record *group = p->group.size ? &p->group : log_quorum_record(p->c.log);
    members_add_reached(to, p->reached, p->n_reached, group, &p->members);
}

static void on_members(const struct zk_member *m, uint32_t n, void *arg)
{
    struct peers *p = arg;
    struct members members = { 0 };
    bool listed = false;
    for (uint32_t i = 0; i < n; i++) {
        add_member(p, &members, m[i].data);
        listed = listed || m[i].owner == zk_session_id(p->c.zk);
    }
    add_reached(p, &members);
    p->unread &= ~(unsigned)UNREAD_MEMBERS;
    if (p->registration == JOINING || p->registration == REGISTERED) p->registration = listed ? REGISTERED : JOINING;
    replace_members(p, members);
}

int peers_set(struct peers *p, const char *const *pids, unsigned n)
{
    struct members members = { 0 };
    if (n > MEMBERS_MAX) return ERR_TOO_BIG;
    for (unsigned i = 0; i < n; i++) add_member(p, &members, str_c(pids[i]));
    replace_members(p, members);
    return 0;
}

unsigned peers_members(const struct peers *p)
{
    return p->members.n + 1;
}

const struct upid *peers_member(const struct peers *p, unsigned i)
{
    return &p->members.v[i].pid;
}

bool peers_votes(const struct peers *p)
{
    return p->role != OBSERVER && log_votes(p->c.log);
}

void peers_set_reached(struct peers *p, const struct reached_replica *v, unsigned n)
{
    if (n > MEMBERS_MAX) n = MEMBERS_MAX;
    bool same = n == p->n_reached, more = n > p->n_reached;
    for (unsigned i = 0; i < n; i++) {
        same = same && v[i].replica == p->reached[i].replica && upid_eq(&v[i].pid, &p->reached[i].pid);
        p->reached[i] = v[i];
    }
    p->n_reached = n;
    if (same || p->registration == ENDED) return;

    struct members members = { 0 };
    for (unsigned i = 0; i < p->members.n; i++)
        if (p->members.v[i].registered) add_member(p, &members, str_c(p->members.v[i].text));
    add_reached(p, &members);
    same = members.n == p->members.n;
    for (unsigned i = 0; i < members.n; i++) same = same && members_find(&p->members, &members.v[i].pid);
    if (!same) {
        replace_members(p, members);
        return;
    }

    members_release(&members);
    if (more && p->role != OBSERVER) tell_log(p); /* a member that is back may have missed the write in flight */
}

static void on_response(const struct upid *from, void *arg)
{
    struct peers *p = arg;
    if (p->c.on_response) p->c.on_response(from, p->c.arg);
}

/* ---- judging the quorum size ---- */

/* Free its members. */
static struct quorum_view view_of(const struct peers *p)
{
    return (struct quorum_view){ .flag = p->c.quorum,
                                 .own = *log_quorum_record(p->c.log),
                                 .znode = p->group,
                                 .members = members_view(&p->members),
                                 .n = p->members.n };
}

static enum quorum_verdict judge(const struct peers *p, struct buf *why)
{
    struct quorum_view view = view_of(p);
    enum quorum_verdict verdict = quorum_judge(&view, why);
    free((void *)view.members);
    return verdict;
}

static bool may_claim(const struct peers *p, struct buf *why)
{
    struct quorum_view view = view_of(p);
    bool may = quorum_may_claim(&view, why);
    free((void *)view.members);
    return may;
}

/* The group's record names this replica, or there is none. */
static bool has_place(const struct peers *p)
{
    uint64_t own = log_quorum_record(p->c.log)->replica;
    for (unsigned i = 0; i < p->group.n_seen; i++)
        if (p->group.seen[i] == own) return true;
    return !p->c.zk || !p->group.size;
}

void peers_stop_waiting(struct peers *p, const struct upid *pid)
{
    struct member *m = members_find(&p->members, pid);
    if (!m || m->silent_ms <= uv_now(p->c.loop) || !p->group.size || !has_place(p)) return;
    m->silent_ms = uv_now(p->c.loop);
    reconsider(p);
}

/* When everything that can be known of the others is known; UINT64_MAX: ZooKeeper has not answered yet. */
static uint64_t settled_ms(const struct peers *p)
{
    return p->unread ? UINT64_MAX : members_settled_ms(&p->members);
}

static bool is_settled(const struct peers *p)
{
    return uv_now(p->c.loop) >= settled_ms(p);
}

/* When a replica without a place in the record may claim one. It takes the place of another replica, so it waits longer
 * for silent members: one that is only slow would count as one that holds the log. */
static uint64_t claim_ms(const struct peers *p)
{
    uint64_t at = settled_ms(p);
    return at == 0 || at == UINT64_MAX ? at : at + PEERS_CLAIM_DELAY_MS;
}

static enum quorum_verdict judge_observer(const struct peers *p, struct buf *why)
{
    if (!is_settled(p)) return QUORUM_WAITS;
    enum quorum_verdict verdict = judge(p, why);
    if (verdict != QUORUM_SAFE) return verdict;
    if (p->registration == REGISTERED && !has_place(p)) (void)may_claim(p, why); /* says what it waits for */
    return QUORUM_WAITS;
}

enum quorum_verdict peers_judge(const struct peers *p, struct buf *why)
{
    struct buf unread = { 0 };
    enum quorum_verdict verdict = QUORUM_WAITS;
    if (!why) why = &unread;
    if (p->role == OBSERVER)
        verdict = judge_observer(p, why);
    else if (has_place(p)) /* else it claims one, since the first leader had not heard of it */
        verdict = judge(p, why);
    buf_release(&unread);
    return verdict;
}

/* ---- registering and taking part ---- */

static void join_group(struct peers *p)
{
    char own[UPID_TEXT_MAX];
    p->registration = JOINING;
    zk_group_join(p->zk_group, str_c(upid_text(messenger_self(p->messenger), own)));
}

static void on_disk_checked(void *arg)
{
    reconsider(arg);
}

/* The mark is read after the registration, a write, so even a lagging ZooKeeper server returns the latest one. */
static bool disk_is_checked(struct peers *p)
{
    struct highwater_config c = { .zk = p->c.zk,
                                  .log = p->c.log,
                                  .group_path = p->c.group_path,
                                  .ignore_stored = !p->group.size,
                                  .on_ready = on_disk_checked,
                                  .arg = p };
    if (!p->highwater) p->highwater = highwater_new(&c);
    return highwater_is_ready(p->highwater);
}

static void participate(struct peers *p)
{
    if (!disk_is_checked(p)) return;
    p->role = PARTICIPANT;
    messenger_accept_requests(p->messenger);
    log_join_group(p->c.log, p->group.changes);
    tell_log(p);
    announce(p); /* whoever has sent requests until now sends them again */
    note_voters(p);
}

/* Takes the next step of the registration or into the log, if what is known allows it. */
static void advance(struct peers *p)
{
    struct buf why = { 0 };
    bool must_join = p->registration == OBSERVING, must_participate = p->role == OBSERVER;
    if ((!must_join && !must_participate) || !is_settled(p)) return;
    enum quorum_verdict verdict = judge(p, &why);
    if (verdict == QUORUM_REFUSED && !must_participate)
        fail(p, buf_cstr(&why)); /* the others changed while our session was lost */
    else if (verdict == QUORUM_SAFE && must_join && p->c.zk)
        join_group(p);
    else if (verdict == QUORUM_SAFE && must_participate && p->registration == REGISTERED && has_place(p))
        participate(p);
    buf_release(&why);
}

static void look_for_existing_log(struct peers *p)
{
    struct quorum_view view = view_of(p);
    bool exists = !quorum_may_initialize(&view);
    free((void *)view.members);
    log_exists_elsewhere(p->c.log, exists);
    if (p->logged_uninitialized || !log_is_uninitialized(p->c.log)) return;
    p->logged_uninitialized = true;
    logline(LOG_WARN, "log-uninitialized", "reason=\"all replicas are empty%s\"",
            exists ? ", but the log exists: start the replicas that hold it, or create a new log (see docs/backups.md)"
                   : "; run `aurora-scheduler log initialize` on each");
}

/* A message may have been lost, so silent members are asked again. */
static void on_recheck(uv_timer_t *t)
{
    struct peers *p = t->data;
    for (unsigned i = 0; i < p->members.n; i++)
        if (!member_has_announced(&p->members.v[i])) messenger_ask(p->messenger, &p->members.v[i].pid);
    reconsider(p);
}

/* Nobody tells when a silent member has been silent for long enough, nor when this replica gets its vote. */
static void schedule_recheck(struct peers *p)
{
    uint64_t now = uv_now(p->c.loop), at = settled_ms(p);
    if (at <= now && p->role == OBSERVER && !has_place(p)) at = claim_ms(p);
    uv_timer_stop(&p->recheck);
    if (at > now && at != UINT64_MAX)
        uv_timer_start(&p->recheck, on_recheck, at - now, 0);
    else if (p->role != OBSERVER && !log_quorum_record(p->c.log)->n_seen)
        uv_timer_start(&p->recheck, on_recheck, PEERS_VOTE_CHECK_MS, 0);
}

static void claim_place(struct peers *p);
static void record_leader(struct peers *p);

/* Something is known that was not known before. */
static void reconsider(struct peers *p)
{
    if (p->registration == ENDED) return;
    advance(p);
    if (p->registration == ENDED) return;
    look_for_existing_log(p);
    note_voters(p);
    if (p->role < RECORDING)
        claim_place(p);
    else
        record_leader(p);
    schedule_recheck(p);
    if (p->c.on_changed) p->c.on_changed(p->c.arg);
}

/* ---- the group's record ---- */

static void write_record(struct peers *p, const struct quorum_record *r, void (*cb)(int err, void *arg))
{
    struct buf data = { 0 };
    quorum_encode(r, &data);
    (void)datanode_write(p->node, str_c(buf_cstr(&data)), cb, p);
    buf_release(&data);
}

static void refuse_record(struct peers *p)
{
    struct buf why = { 0 };
    zk_refusal(p->c.zk, "write the group's quorum record", p->c.group_path, &why);
    fail(p, buf_cstr(&why));
    buf_release(&why);
}

static void on_place_claimed(int err, void *arg)
{
    if (err == ERR_REFUSED) refuse_record(arg);
}

static bool may_claim_now(const struct peers *p)
{
    struct buf unread = { 0 };
    bool may = p->role == PARTICIPANT ||
               (uv_now(p->c.loop) >= claim_ms(p) && judge(p, &unread) == QUORUM_SAFE && may_claim(p, &unread));
    buf_release(&unread);
    return may;
}

/* A replica needs a place in the record before it takes part. A participant can lack one if the first leader, which
 * made the record, had not heard of it. A write that fails is repeated when the record is read again. */
static void claim_place(struct peers *p)
{
    uint64_t v[QUORUM_SEEN_MAX];
    struct quorum_record next = p->group;
    if (p->registration != REGISTERED || has_place(p) || next.size != log_quorum_record(p->c.log)->size) return;
    if (!may_claim_now(p)) return;
    (void)quorum_claim(&next, v, voters(p, v));
    write_record(p, &next, on_place_claimed);
}

static void on_leader_recorded(int err, void *arg)
{
    struct peers *p = arg;
    if (err == ERR_REFUSED) {
        refuse_record(p);
    } else if (!err && p->role == RECORDING) {
        p->role = LEADER;
        p->c.on_recorded(p->c.arg);
    }
}

static void remember_replicas(const struct peers *p, struct quorum_record *next)
{
    struct quorum_view view = view_of(p);
    quorum_remember(&view, next);
    free((void *)view.members);
}

/* Enters this replica as the leader, and later the replicas that it sees. */
static void record_leader(struct peers *p)
{
    uint64_t v[QUORUM_SEEN_MAX];
    const struct quorum_record *own = log_quorum_record(p->c.log), *group = &p->group;
    struct quorum_record next = *group;
    if (p->unread & UNREAD_RECORD) return;
    if (p->role == LEADER && group->size && group->replica != own->replica) return; /* it has been replaced */
    remember_replicas(p, &next);
    next.size = own->size;
    next.replica = own->replica;
    next.changes = own->changes;
    if (!p->had_record && !next.n_seen) log_see_founders(p->c.log, &next);
    (void)quorum_see(&next, v, voters(p, v));
    if (p->role == LEADER && quorum_record_eq(&next, group)) return;
    if (group->size && (group->size != own->size || group->changes != own->changes))
        fail(p, "the quorum size in ZooKeeper has been changed");
    else
        write_record(p, &next, on_leader_recorded);
}

void peers_lead(struct peers *p)
{
    assert(p->c.zk);
    assert(p->c.on_recorded);
    assert(p->role == PARTICIPANT);
    p->role = RECORDING;
    record_leader(p);
}

static void refuse_data(struct peers *p)
{
    struct buf why = { 0 };
    buf_addf(&why,
             "the data of the znode %s is not a quorum record of this version: check it, and if it is unused, delete "
             "the znode, or set another -native_log_zk_group_path",
             p->c.group_path);
    fail(p, buf_cstr(&why));
    buf_release(&why);
}

/* Mesos's replicas create the znode without data, which means that there is no record. */
static void on_record(struct str data, void *arg)
{
    struct peers *p = arg;
    struct quorum_record *r = &(struct quorum_record){ 0 };
    if (data.n && quorum_decode(data.p, data.n, r)) {
        refuse_data(p);
        return;
    }
    if (p->highwater) highwater_prune(p->highwater, &p->group, r);
    p->group = *r;
    p->had_record |= r->size != 0;
    p->unread &= ~(unsigned)UNREAD_RECORD;
    logline(LOG_INFO, "log-quorum-record", "path=%s quorum=%u leader=%016llx seen=%u", p->c.group_path, r->size,
            (unsigned long long)r->replica, r->n_seen);
    reconsider(p);
}

/* ---- beginning and end ---- */

static void on_part_failed(const char *why, void *arg)
{
    fail(arg, why);
}

/* Follows the members; join_group() registers. */
static int watch_group(struct peers *p)
{
    struct zk_group_config c = {
        .session = p->c.zk, .path = p->c.group_path, .on_members = on_members, .on_failed = on_part_failed, .arg = p
    };
    p->registration = OBSERVING;
    p->unread = UNREAD_RECORD | UNREAD_MEMBERS;
    return zk_group_new(&c, &p->zk_group);
}

/* The registration ended with the session, and others may have taken our place: all is judged again. */
static void on_session(enum zk_event ev, void *arg)
{
    struct peers *p = arg;
    if (ev != ZK_LOST || p->registration == ENDED) return;
    zk_group_free(p->zk_group);
    int err = watch_group(p);
    assert(!err);
}

static int open_group(struct peers *p)
{
    struct datanode_config c = {
        .session = p->c.zk, .path = p->c.group_path, .on_data = on_record, .on_failed = on_part_failed, .arg = p
    };
    struct crosscheck_config check = { .loop = p->c.loop,
                                       .lp = p->c.lp,
                                       .log = p->c.log,
                                       .members = &p->members,
                                       .stats = p->c.stats,
                                       .on_diverged = on_part_failed,
                                       .arg = p };
    if (p->c.quorum > 1) p->crosscheck = crosscheck_new(&check);
    p->listener = zk_listen(p->c.zk, on_session, p);
    int err = watch_group(p);
    return err ? err : datanode_new(&c, &p->node);
}

static void stats_init(struct peers *p)
{
    if (!p->c.stats) return;
    p->member_count = stats_int(p->c.stats, "log_members");
    p->malformed = stats_int(p->c.stats, "log_members_malformed");
}

static void on_part_closed(void *arg)
{
    struct peers *p = arg;
    if (--p->open_parts) return;
    void (*cb)(void *arg) = p->close_cb;
    void *cb_arg = p->close_arg;
    members_release(&p->members);
    free((void *)p->c.group_path);
    free(p);
    if (cb) cb(cb_arg);
}

static void on_timer_closed(uv_handle_t *h)
{
    on_part_closed(h->data);
}

void peers_close(struct peers *p, void (*cb)(void *arg), void *arg)
{
    assert(!p->open_parts);
    p->registration = ENDED;
    p->close_cb = cb;
    p->close_arg = arg;
    crosscheck_free(p->crosscheck);
    highwater_free(p->highwater);
    datanode_free(p->node);
    zk_group_free(p->zk_group);
    zk_unlisten(p->listener);
    p->open_parts = 2;
    messenger_close(p->messenger, on_part_closed, p);
    uv_close((uv_handle_t *)&p->recheck, on_timer_closed);
}

static int open_messenger(struct peers *p)
{
    struct messenger_config c = { .loop = p->c.loop,
                                  .lp = p->c.lp,
                                  .log = p->c.log,
                                  .stats = p->c.stats,
                                  .on_announced = on_announced,
                                  .on_response = on_response,
                                  .arg = p };
    return messenger_new(&c, &p->messenger);
}

int peers_new(const struct peers_config *c, struct peers **ret)
{
    assert(!c->zk || c->group_path);
    if (c->quorum < 1 || c->quorum > LIMIT_LOG_QUORUM) return ERR_INVALID;
    assert(log_quorum_record(c->log)->size == c->quorum);
    struct peers *p = xcalloc(1, sizeof(*p));
    p->c = *c;
    int err = open_messenger(p);
    if (err) {
        free(p);
        return err;
    }
    p->c.group_path = xstrdup(c->group_path ? c->group_path : "");
    stats_init(p);
    uv_timer_init(c->loop, &p->recheck);
    p->recheck.data = p;
    if (c->zk) {
        err = open_group(p);
    } else {
        p->role = PARTICIPANT;
        messenger_accept_requests(p->messenger);
    }
    if (err)
        peers_close(p, NULL, NULL);
    else
        *ret = p;
    return err;
}
