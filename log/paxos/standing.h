/* What a replica does when a restore has left its cluster with two logs (pure). "Two logs" in README.md has the
 * vocabulary and the rules, which the code cites as R1 to R7. */
#ifndef AURORA_LOG_PAXOS_STANDING_H
#define AURORA_LOG_PAXOS_STANDING_H

#include "log/paxos/quorum.h"

enum standing {
    STANDING_CLEAR,    /* no rival holds the group's record */
    STANDING_RECLAIMS, /* a rival holds it and does not run: this group goes on, and its leader replaces the record */
    STANDING_WAITS,    /* this replica keeps running, but must not lead */
    STANDING_REJECTED, /* it stops, although its log may be the right one */
    STANDING_REPLACED, /* it stops, because an operator has replaced its log */
};

/* With the last three, why gets a sentence that says what the operator can do. */
enum standing standing_judge(const struct quorum_view *v, struct buf *why);
/* Whether the directory was last used with this -cluster_name and group path. If not, it gets no mark. */
bool standing_is_at_home(const struct quorum_view *v);
/* Whether a rival holds the record, and a quorum of its voters may be running. */
bool standing_holder_runs(const struct quorum_view *v);

/* Whether the member is of a rival or of the parent log. What it reports then contradicts nothing. */
bool standing_is_outsider(const struct quorum_view *v, const struct quorum_member *m);
/* For a single scheduler that has begun with an empty directory: whether it must give way to the group of this member,
 * whose count of changes is higher. A generation alone is no reason. */
bool standing_outweighs_single(const struct quorum_view *v, const struct quorum_member *m);
/* For a replica that starts: whether a rival is about to write the missing record. If so, why gets a sentence. */
bool standing_rival_is_first(const struct quorum_view *v, struct buf *why);
/* Whether the record lets a replica change from `own`, which has no identity or no entries, to the log of `other`. */
bool standing_may_join(const struct quorum_record *znode, const struct membership *own, const struct membership *other);

/* Says that `other`, a member's name or THE_RECORD, has a log that is not ordered with this one, and how to decide. */
void standing_explain_unordered(const char *other, struct buf *why);
#define THE_RECORD "the group in ZooKeeper"
void standing_advise_deleting_record(const struct quorum_view *v, struct buf *why);

#endif
