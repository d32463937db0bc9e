/* A replica's membership (log/paxos/membership.h): how it learns of later ones, and how the writer changes it.
 *
 * A replica adopts a membership when it learns the entry, or when a peer reports it, since the entry may have been
 * truncated. Either way the membership was chosen. It becomes durable before any later vote leaves the replica. */
#ifndef AURORA_LOG_GROUP_H
#define AURORA_LOG_GROUP_H

#include "log/log.h"
#include "log/paxos/membership.h"

/* The ballot of all that `log import` writes. */
#define LOG_IMPORT_PROPOSAL 1

struct log_group_hooks {
    /* Whether the process at this pid is registered in the group's znode. process: that of the message's stamp; 0 asks
     * for a scheduler that sends no stamps. NULL: every sender is. */
    bool (*is_registered)(const char *pid, uint64_t process, void *arg);
    /* The membership has changed, or the replica holds the log now. Must not call functions that change the log. */
    void (*on_changed)(void *arg);
    void *arg;
};

void log_set_group_hooks(struct log *l, struct log_group_hooks hooks);

const struct membership *log_membership(const struct log *l);
struct stamp log_stamp(const struct log *l);
/* Whether this replica was a voter, and is none in `m`, which is a membership of its log. */
bool log_is_removed_in(const struct log *l, const struct membership *m);
/* See struct replica_report. The directory keeps it until the replica becomes a voter or takes a new id. */
bool log_is_spare(const struct log *l);
void log_become_spare(struct log *l);

/* Whether the directory is from `log import`, and has not taken part in an election yet. */
bool log_is_import(const struct log *l);
/* Gives a replica the count of changes of the group that it joins, which is stored with its first vote. Does nothing
 * unless the replica has no identity, and is new or an import. */
void log_join_group(struct log *l, uint32_t changes);
/* Whether this replica, which has no identity or no entries, belongs to the log of `m`. */
bool log_may_join(const struct log *l, const struct membership *m);
/* m is a later membership of this log, one that log_may_join(), or one that quorum_prefers(). */
void log_adopt(struct log *l, const struct membership *m);

/* As log_append(): writes the membership, then repeats phase 1 with its voters. The caller must hold the lease, and
 * `next` must come from log/paxos/reconfigure.h. */
void log_reconfigure(struct log *l, struct log_req *r, const struct membership *next);
/* Whether this process is the writer, and has completed phase 1 in the current epoch. */
bool log_is_writer(const struct log *l);
/* Of the writer: its first position after its latest phase 1. */
uint64_t log_settle_below(const struct log *l);

#endif
