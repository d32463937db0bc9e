#include "log/paxos/standing.h"

#include <assert.h>

/* ---- whose record, whose member ---- */

static uint32_t own_changes(const struct quorum_view *v)
{
    if (v->membership) return v->membership->changes;
    return v->own.changes;
}

static bool lists_a_voter(const struct quorum_record *r, const struct membership *m)
{
    for (unsigned i = 0; i < m->n; i++)
        if (quorum_has_seen(r, m->voters[i].id)) return true;
    return false;
}

static bool is_of_cluster(const struct quorum_view *v, struct log_origin origin)
{
    return !origin.cluster || origin.cluster == v->cluster;
}

bool standing_is_at_home(const struct quorum_view *v)
{
    return !v->membership || is_of_cluster(v, v->membership->origin);
}

/* Whether the log that r describes is a rival, provided that it is not this replica's. */
static bool would_be_rival(const struct quorum_view *v, const struct quorum_record *r)
{
    /* Neither log comes from a restore. */
    if (!is_generation(own_changes(v)) && !is_generation(r->changes)) return false;

    /* Until it has an identity, a replica recognizes its restore by the generation. */
    if (!v->membership) return r->changes != v->own.changes;

    /* A single scheduler that has begun with an empty directory gives way to a group (quorum.c), if its flag may be
     * from before that group grew, or if the group has been running all along. */
    bool is_single_beside_group = r->size == 1 && r->changes == 0 && membership_quorum(v->membership) > 1;
    return !is_single_beside_group || !(membership_has_grown(v->membership) || v->group_runs);
}

static bool is_of_parent(const struct quorum_view *v, const struct quorum_member *m)
{
    if (!v->membership || !v->membership->origin.parent) return false;
    return m->foreign && m->log == v->membership->origin.parent && standing_is_at_home(v);
}

static bool is_of_rival(const struct quorum_view *v, const struct quorum_member *m)
{
    if (!m->foreign || is_of_parent(v, m)) return false;

    /* Two restores may have one generation. Ours would have written the record before it got an identity. */
    if (!v->membership && is_generation(m->record.changes) && !quorum_is_related(&m->record, &v->znode)) return true;
    return would_be_rival(v, &m->record);
}

static bool rival_holds_record(const struct quorum_view *v)
{
    const struct quorum_record *z = &v->znode;
    if (!z->n_seen || quorum_has_seen(z, v->own.replica) || !would_be_rival(v, z)) return false;

    /* A survivor keeps its id in a new group, so a familiar id may belong to another log by now. */
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++)
        if (is_of_rival(v, m) && m->record.changes == z->changes && quorum_has_seen(z, m->record.replica)) return true;

    if (v->membership && lists_a_voter(z, v->membership)) return false;
    return !quorum_is_related(&v->own, z);
}

bool standing_is_outsider(const struct quorum_view *v, const struct quorum_member *m)
{
    if (is_of_parent(v, m)) return true;

    /* An offline resize gives the same group another identity. Its record then lists both replicas. */
    if (quorum_has_seen(&v->znode, m->record.replica) && quorum_has_seen(&v->znode, v->own.replica)) return false;
    return is_of_rival(v, m);
}

/* How many of the replicas that r lists are registered. */
static unsigned count_registered(const struct quorum_view *v, const struct quorum_record *r)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->n_seen; i++) {
        bool is_registered = false;
        for (const struct quorum_member *m = v->members; m < v->members + v->n; m++)
            is_registered |= m->heard && m->record.replica == r->seen[i];
        n += is_registered;
    }
    return n;
}

bool standing_outweighs_single(const struct quorum_view *v, const struct quorum_member *m)
{
    if (!is_of_rival(v, m) || m->has_grown) return true;

    /* By R2, only a group that has been running all along stays registered under our record. */
    return quorum_has_seen(&v->znode, v->own.replica) && count_registered(v, &m->record) >= m->record.size;
}

bool standing_holder_runs(const struct quorum_view *v)
{
    /* A member that has not reported may be one of its voters. */
    return rival_holds_record(v) && count_registered(v, &v->znode) + quorum_count_silent(v) >= v->znode.size;
}

/* ---- advice ---- */

static void advise_choosing(struct buf *why)
{
    buf_adds(why, "; keep the directories of both, and check -native_log_file_path and -native_log_zk_group_path; if "
                  "this directory is from before a restore, start with an empty one; to choose its log instead, stop "
                  "all schedulers and run `aurora-scheduler log new-group --force` on it (docs/reference/replicas.md)");
}

void standing_explain_unordered(const char *other, struct buf *why)
{
    buf_addf(why, "%s holds another log than this directory, and it is not known which is the later one", other);
    advise_choosing(why);
}

void standing_advise_deleting_record(const struct quorum_view *v, struct buf *why)
{
    buf_addf(why, "; to abandon that log, stop all schedulers and run `zkCli.sh delete %s`", v->group_path);
}

/* ---- logs that are ordered ---- */

/* R1. The name of what shows that an operator has replaced this replica's log. NULL: nothing does. */
static const char *find_replacement(const struct quorum_view *v)
{
    const struct quorum_record *z = &v->znode;
    if (v->is_import || !v->own.n_seen || !standing_is_at_home(v)) return NULL;

    /* `log new-group` has just run on one of our replicas. It writes a record of one voter and no leader. */
    bool omits_us = z->n_seen && !quorum_has_seen(z, v->own.replica);
    bool is_new_group = z->size == 1 && !z->replica && is_generation(z->changes) && z->changes > own_changes(v);
    if (omits_us && is_new_group && quorum_is_related(&v->own, z)) return THE_RECORD;

    /* The other facts name a log by its identity. */
    if (!v->membership) return NULL;

    /* A member's log was made from ours by that command. */
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++)
        if (m->foreign && m->origin.parent == v->membership->log && is_of_cluster(v, m->origin)) return m->name;

    /* Our record was deleted or overwritten on purpose. The record must agree, since a leader of an older release
     * leaves the succession as it is. */
    if (!succession_has_passed(&v->succession, v->membership->log)) return NULL;
    if (rival_holds_record(v)) return THE_RECORD;
    if (omits_us && is_generation(z->changes) && z->changes != own_changes(v)) return THE_RECORD;
    return NULL;
}

static bool is_replaced(const struct quorum_view *v, struct buf *why)
{
    const char *witness = find_replacement(v);
    if (witness)
        buf_addf(why, "%s holds a later log than this directory, which is from before a restore or `log new-group`",
                 witness);
    else if (v->was_replaced)
        buf_adds(why, "the file SUPERSEDED says that this directory is from before a restore or `log new-group`");
    else
        return false;
    buf_adds(why,
             ", so its data is outdated; move it away to join the restored group, and keep it, since `log dump` may "
             "find lost writes in it (docs/reference/replicas.md#two-logs)");
    return true;
}

/* ---- logs that are not ---- */

static enum standing judge_import(const struct quorum_view *v, struct buf *why)
{
    assert(v->is_import);

    /* R4. The record that kept it out is gone, but no operator has deleted it. */
    if (!v->znode.size && v->was_rejected && !v->succession.had_record) {
        buf_adds(why, "this directory was imported from a backup and rejected because of another log, which ZooKeeper "
                      "no longer knows; if that log is lost, remove the file REJECTED from this directory "
                      "(docs/reference/replicas.md#two-logs)");
        return STANDING_REJECTED;
    }
    if (!v->znode.size || quorum_has_seen(&v->znode, v->own.replica)) return STANDING_CLEAR;

    /* The other imports of this restore have just elected a leader. */
    if (is_generation(v->own.changes) && v->own.changes == v->znode.changes) return STANDING_CLEAR;

    /* R2. An import must not replace a group that is only down. */
    buf_addf(why, "this directory was imported from a backup, but the znode %s has the record of another log",
             v->group_path);
    standing_advise_deleting_record(v, why);
    buf_adds(why, "; if that log is the restored one already, a further scheduler joins it without an import");
    return STANDING_REJECTED;
}

static enum standing judge_under_rival(const struct quorum_view *v, struct buf *why)
{
    /* R7. It has nothing to defend, and may still join the holder. */
    if (!v->own.n_seen) {
        standing_explain_unordered(THE_RECORD, why);
        return STANDING_WAITS;
    }

    /* R2. Only a running group has a claim, and none against an offline command, whose record names no leader. */
    if (!v->group_runs || !v->membership || v->membership->open || !v->znode.replica) {
        standing_explain_unordered(THE_RECORD, why);
        return STANDING_REJECTED;
    }

    /* R5. Two leaders would take the framework from each other, and kill each other's tasks. */
    if (standing_holder_runs(v) || v->holder_ran_lately) {
        standing_explain_unordered(THE_RECORD, why);
        buf_adds(why, "; this group still has its quorum, and goes on when the schedulers of the other log stop");
        return STANDING_WAITS;
    }
    return STANDING_RECLAIMS;
}

enum standing standing_judge(const struct quorum_view *v, struct buf *why)
{
    if (is_replaced(v, why)) return STANDING_REPLACED;
    if (v->is_import) return judge_import(v, why);
    if (rival_holds_record(v)) return judge_under_rival(v, why);

    /* R3. A ZooKeeper that is empty, or restored from a backup, does not undo a rejection. */
    if (v->was_rejected && !(v->znode.size && v->group_runs)) {
        buf_adds(why, "the file REJECTED says that the cluster has had another log than this directory, and it is not "
                      "known which is the later one");
        advise_choosing(why);
        return STANDING_REJECTED;
    }
    return STANDING_CLEAR;
}

/* R6. */
bool standing_rival_is_first(const struct quorum_view *v, struct buf *why)
{
    if (v->znode.size || !v->own.n_seen) return false;

    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++) {
        if (!is_of_rival(v, m) || count_registered(v, &m->record) < m->record.size) continue;
        standing_explain_unordered(m->name, why);
        return true;
    }
    return false;
}

static bool is_record_of(const struct quorum_record *r, const struct membership *m)
{
    return r->changes == m->changes && lists_a_voter(r, m);
}

/* R7. */
bool standing_may_join(const struct quorum_record *znode, const struct membership *own, const struct membership *other)
{
    /* It has met a member of one log before the other one wrote the record. */
    if (own->log) return is_record_of(znode, other) && !is_record_of(znode, own);

    /* There is no holder, or no restore. */
    if (!znode->size || (!is_generation(znode->changes) && !is_generation(other->changes))) return true;
    return lists_a_voter(znode, other);
}
