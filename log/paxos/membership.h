/* Who votes (pure). A membership is an entry of the log, and governs the positions after it. README.md has the rules.
 *
 * A group has `size` places, and its quorum is a majority of the places. A vacant place counts like a voter that is
 * down, so replacing a voter never changes the quorum.
 *
 * Java Aurora knows nothing of this. While it takes part, the membership is *open*: every replica that is registered in
 * ZooKeeper counts, as it does for Java Aurora. A log that has not adopted an identity yet is open too. */
#ifndef AURORA_LOG_PAXOS_MEMBERSHIP_H
#define AURORA_LOG_PAXOS_MEMBERSHIP_H

#include "core/base/limits.h"
#include "log/paxos/generation.h"

#include <stdbool.h>
#include <stdint.h>

enum { MEMBERSHIP_PLACES_MAX = 2 * LIMIT_LOG_QUORUM - 1, VOTER_NAME_BYTES = 96 };
#define VOTER_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]"

struct voter {
    uint32_t id;                 /* of the replica; a replica that has lost data gets a new one */
    uint32_t features;           /* enum group_features of its scheduler */
    uint64_t site;               /* hash of its host name and directory; 0: unknown */
    char name[VOTER_NAME_BYTES]; /* HOST:PORT of its scheduler, for operators; "": unknown */
};

struct membership {
    uint64_t log;   /* the log's identity; 0: none, and then the epoch is 0 */
    uint64_t epoch; /* grows by one with each entry */
    bool open;      /* set by any replica that hears an older scheduler; only the next entry clears it */
    unsigned size;
    uint32_t changes; /* as in struct quorum_record */
    uint32_t quorums; /* bit q is set if the quorum is or was q */
    struct log_origin origin;
    unsigned n;
    struct voter voters[MEMBERSHIP_PLACES_MAX];
};

/* What each message of the log says about its sender. */
struct stamp {
    uint64_t process; /* random; also in the name of the sender's znode. 0: the message has no stamp */
    uint64_t log, epoch;
};

/* What a replica tells the others about itself, along with its membership. */
struct replica_report {
    struct stamp stamp;
    struct voter self;
    uint64_t known;    /* its disk has learned all positions below this one */
    bool participates; /* it has checked its disk and its flags, and has not been removed */
    bool holds_log;    /* it has fetched the log, or began it */
    bool spare;        /* it has seen all voters alive, so it was not started to replace one */
    bool asks;         /* the receiver should respond with its own report */

    bool probes_disk;     /* the receiver should write to its disk, so that its next report shows whether that works */
    uint64_t disk_age_ms; /* since its disk last completed a write */
    uint32_t rank;        /* the sequence number of the process's first znode, plus one */
    uint64_t outranked;   /* the receiver's process, if a later process has its id; else 0 */
    uint32_t quorum_flag; /* -native_log_quorum_size */

    int64_t registered_ms; /* when that znode was created, by ZooKeeper's clock */
};

/* What a directory stores about its own replica, along with the membership. */
struct replica_role {
    uint32_t voter; /* its id, if it is or was a voter; else 0 */
    bool spare;     /* see struct replica_report */
};

/* Sets *m to that of a log without an identity. */
void membership_init(struct membership *m, unsigned quorum, uint32_t changes);
/* Gives *m, which has no identity, the first epoch of a new log. Founders that know the same ids, in any order, arrive
 * at the same identity. */
void membership_found(struct membership *m, const uint32_t *ids, unsigned n);
/* Whether this replica alone has founded the log with that identity, from an empty directory. */
bool membership_is_founded_by(uint64_t log, uint64_t replica);
/* Whether the numbers are in range and the voters distinct. Only valid memberships may be passed to other functions. */
bool membership_is_valid(const struct membership *m);

unsigned membership_quorum(const struct membership *m);
bool membership_had_quorum(const struct membership *m, unsigned quorum);
/* Whether the quorum size was 1 once, and is larger now. */
bool membership_has_grown(const struct membership *m);
/* NULL: it is no voter. */
const struct voter *membership_find(const struct membership *m, uint64_t id);
/* Whether the responses of this replica count. id is 0 if a response has none. */
bool membership_counts(const struct membership *m, uint64_t id);
/* The level of features that all voters support. */
unsigned membership_features(const struct membership *m);

/* Whether a replica with `own` must adopt `heard`: it is of the same log, and later. */
bool membership_supersedes(const struct membership *heard, const struct membership *own);
/* Whether `next` is a safe successor: every quorum of it shares a voter with every quorum of `m`. */
bool membership_may_follow(const struct membership *m, const struct membership *next);

/* Building the successor of a membership: copy it, begin the next epoch, and make one of the changes. */
void membership_begin_epoch(struct membership *m);
void membership_fill_place(struct membership *m, const struct voter *v);
void membership_vacate_place(struct membership *m, uint32_t id);
void membership_resize(struct membership *m, unsigned size);

#endif
