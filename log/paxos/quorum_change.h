/* Changing the quorum size, while no scheduler runs (pure; the command is admin/tools/quorumtool.h).
 *
 * An entry that was acknowledged with size q is on q replicas. Among any q' replicas of the new group there must be one
 * that has it:
 *
 * - Growing (q' > q): fewer than q of the at most 2q-1 old replicas lack an entry, so any q' replicas include one that
 *   has it. A replica that joins empty fetches the log from q' others. Each old replica just takes the new size.
 * - Shrinking: only a replica that has everything may take the new size. All others start empty or as its copies. The
 *   group's record names that replica: a leader enters itself when it has everything (admin/server/cluster/peers.h),
 *   and acknowledges only what it has itself. Its disk is known to be complete only if the leader closed the log in
 *   order.
 *
 * With the new size, q' replicas must have the log before an empty one can fetch it. Until somebody leads, the record
 * names no leader, and a replica that has everything may be copied until there are enough. Each copy gets an id of its
 * own.
 *
 * Records count the changes. A folder that missed one is out of date, even if its size is the right one again.
 *
 * The group's record is changed before the folder. If the command is interrupted, or other folders still have the old
 * size, quorum_judge() refuses the combination, and the command can be repeated. */
#ifndef AURORA_LOG_PAXOS_QUORUM_CHANGE_H
#define AURORA_LOG_PAXOS_QUORUM_CHANGE_H

#include "log/paxos/quorum.h"

struct quorum_change {
    unsigned to;              /* -native_log_quorum_size */
    struct quorum_record own; /* the folder's record */
    bool votes;               /* the folder holds the log */
    bool complete;            /* the folder is marked as complete */
    struct quorum_record znode;
    unsigned members; /* registered in the group now */
};

struct quorum_plan {
    bool changes_znode, changes_own; /* in this order; neither: nothing has to be done */
    struct quorum_record znode, own;
    bool may_be_copied; /* until somebody leads */
};

/* Plans to change folder and group to the size `to`. ERR_INVALID: why gets a sentence on what to do. */
int quorum_plan_size(const struct quorum_change *c, struct quorum_plan *ret, struct buf *why);
/* Plans to give the id `replica` to a folder that was copied after the size was changed. ERR_INVALID as above. */
int quorum_plan_copy(const struct quorum_change *c, uint64_t replica, struct quorum_plan *ret, struct buf *why);

#endif
