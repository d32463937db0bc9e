/* Whether a quorum size is safe (pure). If the size is not the same on all replicas, or is not more than half of their
 * number, acknowledged writes can be lost silently. Mesos has no defence against that.
 *
 * Every replica has a record: its quorum size, its own random id, and the ids of the replicas that it has seen. The
 * record is stored with the log and announced to peers. The group has one too, as data of its znode, which outlives all
 * processes. Mesos's replicas are not affected: they drop messages with an unknown name, and read only the znode's
 * children. So a member that announces nothing may be one of theirs, an unreachable peer, or a registration whose
 * process has ended.
 *
 * A scheduler judges the size before it registers in the group, again before each election, and before an EMPTY log is
 * initialised. A running leader goes on whatever happens. The newcomer that brings a contradiction is the one that
 * stays out, so nobody's mistake can stop a healthy cluster.
 *
 * Two rules protect acknowledged writes:
 *
 * - A replica needs a place among the 2 size - 1 of the group's record before it takes part. One that holds the log but
 *   has no place was replaced while it was away. Its log is old, and its vote could undo later writes.
 * - Two replicas that announce the same id are a folder and its copy, which must not have two votes. */
#ifndef AURORA_LOG_PAXOS_QUORUM_H
#define AURORA_LOG_PAXOS_QUORUM_H

#include "core/base/buf.h"
#include "core/base/limits.h"

#define QUORUM_SEEN_MAX (2 * LIMIT_LOG_QUORUM - 1)

struct quorum_record {
    uint64_t replica; /* the own id; in the group's record the last leader's, 0: nobody has led since a change */
    unsigned size;    /* 0: there is no record */
    uint32_t changes; /* how often the size has been changed; a lower number means out of date */
    uint64_t seen[QUORUM_SEEN_MAX]; /* latest first, including the own; none before the log is initialised */
    unsigned n_seen;
};

struct quorum_member {
    const char *name; /* its process id, for messages */
    bool heard;       /* whether it has announced a record */
    struct quorum_record record;
};

struct quorum_view {
    unsigned flag; /* -native_log_quorum_size */
    struct quorum_record own, znode;
    const struct quorum_member *members; /* all others that are registered in the group */
    unsigned n;
};

enum quorum_verdict {
    QUORUM_SAFE,
    QUORUM_WAITS,   /* unsafe as long as silent members are registered, which may disappear by themselves */
    QUORUM_REFUSED, /* unsafe until an operator changes something */
};

/* Unless the size is safe, why gets a sentence on what is wrong and what to set. */
enum quorum_verdict quorum_judge(const struct quorum_view *v, struct buf *why);
/* Whether an EMPTY log may be initialised: not if the log exists already. */
bool quorum_may_initialize(const struct quorum_view *v);

/* Enters the replicas that are in the group now. If there are more than 2 size - 1, those that have not been seen for
 * the longest time have been replaced and are forgotten. Returns whether the record has changed and must be stored. */
bool quorum_see(struct quorum_record *r, const uint64_t *replicas, unsigned n);

/* Whether this replica may take a place in the group's record. There must be enough replicas that hold the log, or
 * empty ones could displace those that have it. */
bool quorum_may_claim(const struct quorum_view *v, struct buf *why);
/* As quorum_see(), for the group's record: voters[0] claims a place. After a change of the size the first place stays
 * as it is, since it names the replica that has everything (log/paxos/quorum_change.h). */
bool quorum_claim(struct quorum_record *z, const uint64_t *voters, unsigned n);

/* Rebuilds the places of a group's record that was lost from what those present remember. That needs a quorum of the
 * remembered replicas, since nobody can have taken part unknown to all of a quorum, and places for all of them. If
 * there are too many, some have been replaced and nobody knows which; z then stays as it is, and only those present get
 * a place. */
void quorum_remember(const struct quorum_view *v, struct quorum_record *z);

bool quorum_has_seen(const struct quorum_record *r, uint64_t replica);
bool quorum_record_eq(const struct quorum_record *a, const struct quorum_record *b);

/* A replica announces its record with the first message. With the second it also asks for that of the receiver. Both
 * have the same body, which is also the znode's data. ERR_MALFORMED. */
#define QUORUM_MESSAGE "aurora.internal.log.QuorumRecord"
#define QUORUM_QUESTION_MESSAGE "aurora.internal.log.QuorumQuestion"
void quorum_encode(const struct quorum_record *r, struct buf *out);
int quorum_decode(const void *data, size_t n, struct quorum_record *ret);

#endif
