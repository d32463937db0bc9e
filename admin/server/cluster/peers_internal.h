/* What a struct peers consists of:
 *
 *   peers.c          registration, the verdict, and taking part
 *   peers_reports.c  the members, and the reports exchanged with them
 *   peers_record.c   the group's record in ZooKeeper
 *   peers_standing.c other logs of the cluster */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_PEERS_INTERNAL_H
#define AURORA_ADMIN_SERVER_CLUSTER_PEERS_INTERNAL_H

#include "admin/server/cluster/messenger.h"
#include "admin/server/cluster/peers.h"
#include "log/paxos/standing.h"
#include "zk/group.h"

enum registration {
    OBSERVING,
    JOINING,
    REGISTERED,
    ENDED, /* failed or closing */
};

enum peer_role {
    OBSERVER,
    PARTICIPANT,
    RECORDING, /* the writer, which the group's record does not name yet */
    LEADER,
};

/* What has not been read yet in this session. */
enum { UNREAD_RECORD = 1, UNREAD_MEMBERS = 2, UNREAD_SUCCESSION = 4 };

struct peers {
    struct peers_config c;
    enum registration registration;
    enum peer_role role;
    unsigned unread;
    struct quorum_record group; /* the group's, from its znode; size 0: none */
    struct members members;
    struct voter self;         /* without the id, which the log knows */
    uint32_t rank;             /* see struct replica_report; 0: not registered yet */
    int64_t registered_ms;     /* see struct replica_report */
    int64_t joined_ms;         /* when the latest own znode was created, by ZooKeeper's clock */
    int64_t clock_offset_ms;   /* that clock minus the loop's */
    uint64_t participates_ms;  /* when this replica began to take part */
    uint32_t cluster;          /* see struct log_origin */
    uint64_t listens_until_ms; /* an empty replica with quorum size 1 begins no log before then */
    bool was_voter_elsewhere;  /* a log of other replicas has a voter with this host and directory */
    struct membership offered; /* the latest that peers have reported; an observer does not adopt it yet */
    uint64_t report_ms;        /* when the next reports are due */
    uint64_t removed_ms;       /* when this replica learned of its removal; 0: it has not */
    struct messenger *messenger;
    struct zk_group *zk_group;
    struct datanode *node;
    struct highwater *highwater;   /* NULL until this replica is registered */
    struct crosscheck *crosscheck; /* NULL without ZooKeeper */
    struct zk_listener *listener;
    uv_timer_t timer;
    bool logged_uninitialized, logged_fetch;
    unsigned warned_quorum; /* the quorum size that the flag was last compared with */
    void (*close_cb)(void *arg);
    void *close_arg;
    struct stat *member_count, *malformed, *epoch, *voters, *vacancies, *flag_outdated;

    struct succession succession;
    struct datanode *succession_node;
    uint64_t holder_grace_ms; /* a rival that holds the record counts as running until then */
    enum standing standing;   /* as of the last peers_reconsider() */
    bool succession_denied;   /* by ZooKeeper's ACLs */
    bool has_held_record;     /* its group has, while this process or the peer that let it in took part */
    bool logged_other_log;
};

/* ---- peers.c ---- */

/* Something is known that was not known before. */
void peers_reconsider(struct peers *p);
/* The same, but from the timer, for callers that are inside the log. */
void peers_reconsider_soon(struct peers *p);
void peers_fail(struct peers *p, const char *why);
/* The latest membership that applies to this replica, adopted or offered. */
const struct membership *peers_latest_membership(const struct peers *p);
/* All that this replica knows of its group. The result borrows `members`. */
struct quorum_view peers_view(const struct peers *p, struct quorum_member members[MEMBERS_MAX]);
/* Whether this replica, which has no identity or no entries, may become one of the log of `m`. */
bool peers_may_join_as_new(const struct peers *p, const struct membership *m);

/* ---- peers_reports.c ---- */

/* Sets p->self, opens the messenger, and hooks into the log. */
int peers_open_reports(struct peers *p);
/* See zk_group_config.on_members. */
void peers_on_members(const struct zk_member *m, uint32_t n, void *peers);
/* Brings member.foreign up to date. */
void peers_mark_foreign(struct peers *p);
/* Tells all members of a change of this replica. */
void peers_announce(struct peers *p);
/* Sends the periodic reports, and drops members that have fallen silent. */
void peers_report_if_due(struct peers *p);

/* ---- peers_record.c ---- */

/* See datanode_config.on_data. */
void peers_on_record(struct str data, void *peers);
/* The group's record names this replica, or there is none. */
bool peers_has_place(const struct peers *p);
/* The group's record shows a change of the quorum size that this replica has not adopted. */
bool peers_is_behind_record(const struct peers *p);
/* Writes the record if this replica's role requires that. */
void peers_update_record(struct peers *p);

/* ---- peers_standing.c ---- */

int peers_open_succession(struct peers *p);
/* Brings p->standing and the succession up to date. */
void peers_update_standing(struct peers *p);
/* See quorum_view.group_runs. */
bool peers_group_runs(const struct peers *p);
/* This import must not exit yet: its next start could not tell a deleted record from a lost one. */
bool peers_must_note_record(const struct peers *p);
/* Whether the rival's record may be overwritten now. If not, peers_reconsider() follows when that may have changed. */
bool peers_prepare_reclaim(struct peers *p);
/* If the standing keeps this replica out, has the directory say so, since ZooKeeper may forget. */
void peers_mark_directory(struct peers *p);

#endif
