/* Whether a scheduler may take part in the log with its flags and its directory (pure). A scheduler judges that before
 * it registers in the group, and again before each election. The one that brings a contradiction stays out, so no
 * mistake can stop a healthy group.
 *
 * A closed membership (log/paxos/membership.h) decides alone. An open one does not say who votes, so the quorum size
 * must be the same on all replicas and more than half of their number. For that, each replica announces a record: its
 * quorum size, its id, and the replicas that it has seen. The group has one too, as data of its znode. A replica that
 * holds the log and has no place there was replaced while it was down. Mesos's replicas announce nothing, and read only
 * the znode's children.
 *
 * The leader of a closed membership keeps the group's record up to date for a rollback and for the offline commands. */
#ifndef AURORA_LOG_PAXOS_QUORUM_H
#define AURORA_LOG_PAXOS_QUORUM_H

#include "core/base/buf.h"
#include "log/paxos/membership.h"
#include "log/paxos/succession.h"

#define QUORUM_SEEN_MAX (2 * LIMIT_LOG_QUORUM - 1)

struct quorum_record {
    uint64_t replica; /* the own id; in the group's record the last leader's, 0: nobody has led since a change */
    unsigned size;    /* 0: there is no record */
    uint32_t changes; /* grows with each change of the size, and with each restore (log/paxos/generation.h) */
    uint64_t seen[QUORUM_SEEN_MAX]; /* latest first, including the own; none before the log is initialised */
    unsigned n_seen;
};

struct quorum_member {
    const char *name; /* its process id, for messages */
    bool heard;       /* whether it has announced a record */
    struct quorum_record record;
    bool foreign; /* it takes part in a log with another identity */
    bool blank;   /* it has reported that it has no entries */
    uint64_t log; /* its log's identity; 0: none, or unknown */
    struct log_origin origin;
    bool has_grown; /* see membership_has_grown() */
};

struct quorum_view {
    unsigned flag; /* -native_log_quorum_size */
    struct quorum_record own, znode;
    const struct quorum_member *members; /* all others that are registered in the group */
    unsigned n;
    const struct membership *membership; /* the latest one known; NULL: the log has no identity */
    bool removed;                        /* this replica was a voter, and is none in it */
    const char *directory;               /* for messages; NULL if the membership is not this directory's own */
    const char *group_path;              /* for messages */
    uint32_t cluster;                    /* by the flags; see struct log_origin */
    bool is_import;                      /* see log_is_import() */

    /* For log/paxos/standing.h. */
    struct succession succession;
    bool was_replaced, was_rejected; /* the directory has the mark of that standing */
    bool group_runs;        /* its group has held the record, and still has a quorum; at a start: a peer takes part */
    bool holder_ran_lately; /* standing_holder_runs() was true a few seconds ago */
};

enum quorum_verdict {
    QUORUM_SAFE,
    QUORUM_WAITS,   /* unsafe as long as silent members are registered, which may disappear by themselves */
    QUORUM_REFUSED, /* unsafe until an operator changes something */
};

/* Unless the size is safe, why gets a sentence on what is wrong and what to set. */
enum quorum_verdict quorum_judge(const struct quorum_view *v, struct buf *why);
/* For a replica that takes part already: whether another log has taken the place of its own. If so, why gets a
 * sentence. */
bool quorum_is_superseded(const struct quorum_view *v, struct buf *why);
/* The count of changes for log_join_group(). unrecorded: generation_at() when the group's znode became empty. */
uint32_t quorum_changes_to_join(const struct quorum_view *v, uint32_t unrecorded);
/* Whether a voter of `own` must change to `other`, which has another identity. That happens if it was down while its
 * group was rolled back, changed by the older release, and upgraded again. */
bool quorum_prefers(const struct quorum_record *znode, const struct membership *other, const struct membership *own,
                    uint64_t replica);
/* Says that the group's record is ahead of this replica. */
void quorum_explain_lag(const struct quorum_record *znode, struct buf *why);
/* Says that a directory was written with another quorum size than the flag's. */
void quorum_explain_directory(const char *path, unsigned stored, unsigned flag, struct buf *why);
/* Says that this replica is no voter any more. */
void quorum_explain_removal(const struct membership *m, struct buf *why);
/* Whether an EMPTY log may be initialised: not if the log exists already. */
bool quorum_may_initialize(const struct quorum_view *v);

/* Enters the replicas that are in the group now. If there are more than 2 size - 1, those that have not been seen for
 * the longest time have been replaced and are forgotten. Returns whether the record has changed and must be stored. */
bool quorum_see(struct quorum_record *r, const uint64_t *replicas, unsigned n);

/* Makes the voters the replicas that the record has seen, and takes over the quorum size and its changes. */
void quorum_list_voters(struct quorum_record *r, const struct membership *m);

/* Whether enough replicas hold the log for an empty one to fetch it. */
bool quorum_can_fetch(const struct quorum_view *v, struct buf *why);
/* Says that they are not. */
void quorum_explain_fetch(unsigned quorum, unsigned holders, struct buf *why);
/* As quorum_see(), for the group's record: voters[0] claims a place. After a change of the size the first place stays
 * as it is, since it names the replica that has everything. */
bool quorum_claim(struct quorum_record *z, const uint64_t *voters, unsigned n);

/* The members that have not announced a record. */
unsigned quorum_count_silent(const struct quorum_view *v);
bool quorum_has_seen(const struct quorum_record *r, uint64_t replica);
/* Whether `other` lists the replica of `own`, or one that it has seen: both then have a common history. */
bool quorum_is_related(const struct quorum_record *own, const struct quorum_record *other);
bool quorum_record_eq(const struct quorum_record *a, const struct quorum_record *b);

/* The data of the group's znode. ERR_MALFORMED. */
void quorum_encode(const struct quorum_record *r, struct buf *out);
int quorum_decode(const void *data, size_t n, struct quorum_record *ret);

#endif
