/* Which membership the writer proposes next (pure): what an operator has asked for, or else what is clear without one.
 *
 * Safety needs only that a change is a single step and that the log is settled (README.md). Everything else here is
 * policy: a wrong guess about who is gone can cost a voter its place, but no write. */
#ifndef AURORA_LOG_PAXOS_RECONFIGURE_H
#define AURORA_LOG_PAXOS_RECONFIGURE_H

#include "core/base/buf.h"
#include "log/paxos/membership.h"
#include "log/paxos/tally.h"

struct attendee {
    struct replica_report report; /* its latest */
    bool present;                 /* it has reported in the last few seconds */
    bool registered;              /* in ZooKeeper */
    uint64_t age_ms;              /* of the report */
    bool unconfirmed;             /* a command must not rely on it, since its disk has not just completed a write */
};

/* What a replica knows of its group. */
struct roll_call {
    const struct membership *membership;
    struct attendee attendees[TALLY_MEMBERS_MAX]; /* distinct replicas; the own one first */
    unsigned n;
    unsigned older;         /* registered schedulers that know nothing of memberships */
    unsigned unknown;       /* other registered schedulers that have not reported */
    uint64_t settle_below;  /* the writer's first position after its latest phase 1 */
    const uint64_t *listed; /* the replicas in the group's record in ZooKeeper (log/paxos/quorum.h) */
    unsigned n_listed;
    uint64_t identity; /* random, not 0: for a log that has none */
    uint32_t now;      /* generation_at() the present */
    uint32_t cluster;  /* see struct log_origin */
};

/* An operator's command: add, remove, or both to replace. 0: no replica. */
struct reconfigure_goal {
    uint32_t add, remove;
    bool begun;           /* a replacement has made its first step */
    bool drops_vacancies; /* instead of adding or removing a replica */
    bool restores;        /* instead of all that: the log begins a new generation */
};

enum reconfigure_verdict {
    RECONFIGURE_DONE,     /* nothing has to be changed */
    RECONFIGURE_PROPOSE,  /* *ret is the next membership */
    RECONFIGURE_WAITS,    /* ask again when the replicas have reported; `why` says what for */
    RECONFIGURE_REJECTED, /* `why` says what the operator can do */
};

/* Closes an open membership, keeps the voters' features and names up to date, fills vacant places, and vacates the
 * place of a voter that a newcomer clearly replaces. Never REJECTED. */
enum reconfigure_verdict reconfigure_by_itself(const struct roll_call *r, struct membership *ret, struct buf *why);
/* The next step toward the goal. The caller sets g->begun once a step of a replacement is committed. */
enum reconfigure_verdict reconfigure_toward(const struct roll_call *r, const struct reconfigure_goal *g,
                                            struct membership *ret, struct buf *why);

/* NULL: that replica has not reported. */
const struct attendee *roll_call_find(const struct roll_call *r, uint64_t id);
/* The voters that are present and hold the log. */
unsigned roll_call_count(const struct roll_call *r, const struct membership *m);
/* Tells the own replica, which is no voter, what it waits for and which command ends that. */
void reconfigure_explain_wait(const struct roll_call *r, struct buf *why);

#endif
