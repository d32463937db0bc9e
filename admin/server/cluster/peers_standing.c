/* This replica beside another log of its cluster: gathers the facts for log/paxos/standing.h, and stores those that
 * later processes need, in the succession's znode and in the directory. */
#include "admin/server/cluster/datanode.h"
#include "admin/server/cluster/peers_internal.h"
#include "core/base/err.h"
#include "core/base/logline.h"
#include "log/integrity.h"

#include <assert.h>

/* A rival that holds the record keeps it while its schedulers restart. */
enum { HOLDER_GRACE_MS = 10000 };

/* ---- the succession ---- */

/* ACLs that were set up for an earlier release may cover only the group's path. The scheduler must still start. */
static void on_denied(const char *why, void *arg)
{
    struct peers *p = arg;
    logline(LOG_WARN, "log-succession-disabled", "reason=%s", log_value(str_c(why)).text);
    p->succession_denied = true;
    p->succession = (struct succession){ 0 };
    p->unread &= ~(unsigned)UNREAD_SUCCESSION;
    peers_reconsider(p);
}

static void on_succession(struct str data, void *arg)
{
    struct peers *p = arg;
    if (p->succession_denied) return;
    p->succession = succession_decode(data);
    p->unread &= ~(unsigned)UNREAD_SUCCESSION;
    peers_reconsider(p);
}

int peers_open_succession(struct peers *p)
{
    struct buf path = { 0 };
    buf_addf(&path, "%s-succession", p->c.group_path);
    struct datanode_config c = {
        .session = p->c.zk, .path = buf_cstr(&path), .on_data = on_succession, .on_failed = on_denied, .arg = p
    };
    int err = datanode_new(&c, &p->succession_node);
    buf_release(&path);
    return err;
}

static void on_written(int err, void *arg)
{
    if (err == ERR_REFUSED) on_denied("no permission to write the succession of logs", arg);
}

/* A write that fails is repeated by the next peers_reconsider(). */
static void write_succession(struct peers *p, const struct succession *s)
{
    struct buf data = { 0 };
    assert(p->group.size);
    succession_encode(s, &data);
    (void)datanode_write(p->succession_node, str_c(buf_cstr(&data)), on_written, p);
    buf_release(&data);
}

bool peers_must_note_record(const struct peers *p)
{
    return log_is_import(p->c.log) && p->group.size && !p->succession.had_record && !p->succession_denied;
}

static void update_succession(struct peers *p)
{
    if (p->unread || p->succession_denied) return;
    if (peers_must_note_record(p)) {
        write_succession(p, &(struct succession){ .had_record = true });
        return;
    }

    struct succession next = p->succession;
    const struct membership *m = log_membership(p->c.log);
    bool is_recorded = p->role == LEADER && p->group.replica == log_quorum_record(p->c.log)->replica;
    if (is_recorded && m->log && succession_enter(&next, m->log)) write_succession(p, &next);
}

bool peers_prepare_reclaim(struct peers *p)
{
    assert(p->standing == STANDING_RECLAIMS);

    /* The holder's members may not be known yet. */
    if (p->unread) return false;
    if (!p->succession.n) return true;

    /* No operator has decided against the holder, so the succession must not show it as replaced. */
    write_succession(p, &(struct succession){ .had_record = true });
    return false;
}

/* ---- the standing ---- */

bool peers_group_runs(const struct peers *p)
{
    struct roll_call roll;
    const struct membership *m = peers_latest_membership(p);
    if (!m->log) return false;
    peers_call_roll(p, &roll);
    if (p->role != OBSERVER) return p->has_held_record && roll_call_count(&roll, m) >= membership_quorum(m);

    /* A registered peer sees the same record, and would have stopped if its group had no claim. */
    for (const struct attendee *a = roll.attendees + 1; a < roll.attendees + roll.n; a++) {
        bool takes_part = a->present && a->registered && a->report.participates;
        if (takes_part && a->report.holds_log && a->report.stamp.log == m->log) return true;
    }
    return false;
}

static const char *peers_other_log(const struct peers *p)
{
    for (const struct member *m = p->members.v; m < p->members.v + p->members.n; m++) {
        if (!m->registered || !m->foreign || !m->report.participates || !m->report.holds_log) continue;
        if (m->report.self.name[0]) return m->report.self.name;
        return m->text;
    }
    return NULL;
}

static void warn_of_other_log(struct peers *p)
{
    const char *other = peers_other_log(p);
    if (other && !p->logged_other_log)
        logline(LOG_WARN, "log-rival",
                "peer=%s action=\"it runs with another log; stop the schedulers of the wrong one, or choose one with "
                "`aurora-scheduler log new-group --force` (docs/reference/replicas.md#two-logs)\"",
                log_value(str_c(other)).text);
    p->logged_other_log = other != NULL;
}

void peers_update_standing(struct peers *p)
{
    if (!p->c.zk) return;
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    struct buf why = { 0 };
    p->standing = standing_judge(&view, &why);
    buf_release(&why);

    if (standing_holder_runs(&view)) p->holder_grace_ms = uv_now(p->c.loop) + HOLDER_GRACE_MS;
    update_succession(p);
    if (p->role == OBSERVER) return;

    p->has_held_record |= p->group.size && p->standing == STANDING_CLEAR;
    warn_of_other_log(p);
}

void peers_mark_directory(struct peers *p)
{
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    if (!log_votes(p->c.log) || !standing_is_at_home(&view)) return;

    if (p->standing == STANDING_REPLACED) log_mark_superseded(p->c.log);
    if (p->standing == STANDING_REJECTED) log_mark_rejected(p->c.log);
}
