/* The group's record (log/paxos/quorum.h). With a closed membership it is a copy that the leader keeps for a rollback
 * and for the offline commands. With an open one, its places are all that says which replicas have been replaced. */
#include "admin/server/cluster/datanode.h"
#include "admin/server/cluster/highwater.h"
#include "admin/server/cluster/peers_internal.h"
#include "core/base/err.h"
#include "core/base/logline.h"

#include <assert.h>
#include <inttypes.h>

bool peers_has_place(const struct peers *p)
{
    return !p->c.zk || !p->group.size || quorum_has_seen(&p->group, log_quorum_record(p->c.log)->replica);
}

bool peers_is_behind_record(const struct peers *p)
{
    /* A rival's count says nothing about this log. */
    if (p->standing == STANDING_WAITS || p->standing == STANDING_RECLAIMS) return false;
    return p->group.changes > log_membership(p->c.log)->changes;
}

/* A write that fails is repeated when the record is read again. */
static void write_record(struct peers *p, const struct quorum_record *r, void (*cb)(int err, void *arg))
{
    struct buf data = { 0 };
    if (p->standing == STANDING_CLEAR)
        assert(r->changes >= p->group.changes); /* that number keeps out the members that have missed a change */
    else if (p->standing != STANDING_RECLAIMS || !peers_prepare_reclaim(p))
        return;

    quorum_encode(r, &data);
    (void)datanode_write(p->node, str_c(buf_cstr(&data)), cb, p);
    buf_release(&data);
}

static void on_record_written(int err, void *arg)
{
    struct peers *p = arg;
    struct buf why = { 0 };
    if (err != ERR_REFUSED) return;
    zk_refusal(p->c.zk, "write the group's quorum record", p->c.group_path, &why);
    peers_fail(p, buf_cstr(&why));
    buf_release(&why);
}

static void on_leader_recorded(int err, void *arg)
{
    struct peers *p = arg;
    on_record_written(err, p);
    if (err || p->role != RECORDING || p->registration == ENDED) return;
    p->role = LEADER;
    p->c.on_recorded(p->c.arg);
}

/* ---- an open membership ---- */

/* Only a replica that has fetched the log takes a place, so one that cannot fetch it displaces no other. */
static void claim_place(struct peers *p)
{
    uint64_t holders[QUORUM_SEEN_MAX];
    const struct quorum_record *own = log_quorum_record(p->c.log);
    struct quorum_record next = p->group;
    if (p->registration != REGISTERED || !log_votes(p->c.log) || peers_has_place(p) || next.size != own->size) return;
    if (next.changes < own->changes) return; /* the record of an earlier log */
    (void)quorum_claim(&next, holders, members_holders(&p->members, own->replica, holders));
    write_record(p, &next, on_record_written);
}

/* Enters this replica as the leader, and later the replicas that it sees. */
static void record_holders(struct peers *p)
{
    uint64_t holders[QUORUM_SEEN_MAX];
    const struct quorum_record *own = log_quorum_record(p->c.log), *group = &p->group;
    if (p->role == LEADER && group->size && group->replica != own->replica) return; /* it has been replaced */
    if (group->size && (group->size != own->size || group->changes != own->changes)) {
        peers_fail(p, "the quorum size in ZooKeeper has been changed");
        return;
    }

    struct quorum_record next = group->size ? *group : *own;
    next.replica = own->replica;
    (void)quorum_see(&next, holders, members_holders(&p->members, own->replica, holders));
    if (p->role == RECORDING || !quorum_record_eq(&next, group)) write_record(p, &next, on_leader_recorded);
}

/* ---- a closed membership ---- */

/* A replica whose membership is behind the record waits for a peer that knows more. So the record shows only a
 * membership that a quorum has stored, which phase 1 proves. */
static void record_voters(struct peers *p)
{
    struct quorum_record next = { .replica = log_quorum_record(p->c.log)->replica };
    if (!log_is_writer(p->c.log) || peers_is_behind_record(p)) return;
    quorum_list_voters(&next, log_membership(p->c.log));
    if (p->role == RECORDING || !quorum_record_eq(&next, &p->group)) write_record(p, &next, on_leader_recorded);
}

/* ---- both ---- */

void peers_update_record(struct peers *p)
{
    const struct membership *m = log_membership(p->c.log);
    if (!p->c.zk || p->role == OBSERVER || p->unread & UNREAD_RECORD) return;
    if (m->open && p->role == PARTICIPANT)
        claim_place(p);
    else if (m->open)
        record_holders(p);
    else if (p->role == RECORDING)
        record_voters(p);
}

void peers_lead(struct peers *p)
{
    assert(p->c.zk);
    assert(p->c.on_recorded);
    assert(p->role == PARTICIPANT);
    p->role = RECORDING;
    peers_update_record(p);
}

void peers_confirm_lead(struct peers *p)
{
    if (p->role == LEADER && !(p->unread & UNREAD_RECORD) && !log_membership(p->c.log)->open) record_voters(p);
}

/* Mesos's replicas create the znode without data, which means that there is no record. */
void peers_on_record(struct str data, void *peers)
{
    struct peers *p = peers;
    struct quorum_record r = { 0 };
    if (data.n && quorum_decode(data.p, data.n, &r)) {
        struct buf why = { 0 };
        buf_addf(&why,
                 "the data of the znode %s is not a quorum record of this version: check it, and if it is unused, "
                 "delete the znode, or set another -native_log_zk_group_path",
                 p->c.group_path);
        peers_fail(p, buf_cstr(&why));
        buf_release(&why);
        return;
    }

    if (p->highwater && r.replica == log_quorum_record(p->c.log)->replica) highwater_prune(p->highwater, &r);
    p->group = r;
    p->unread &= ~(unsigned)UNREAD_RECORD;
    logline(LOG_INFO, "log-quorum-record", "path=%s quorum=%u leader=%016" PRIx64 " seen=%u", p->c.group_path, r.size,
            r.replica, r.n_seen);
    peers_reconsider(p);
}
