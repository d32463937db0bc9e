/* The other replicas that are registered in the log's group, and what each has announced (pure, except for log lines).
 *
 * Members are identified by their process id, however many znodes carry it. A member that announces nothing within
 * MEMBERS_SILENCE_MS is one of Mesos's replicas, or its process has ended and the registration has not. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_MEMBERS_H
#define AURORA_ADMIN_SERVER_CLUSTER_MEMBERS_H

#include "log/paxos/coordinator.h"
#include "log/paxos/quorum.h"
#include "net/libprocess.h"

#define MEMBERS_MAX (COORDINATOR_MEMBERS_MAX - 1)
#define MEMBERS_SILENCE_MS 2000

struct member {
    struct upid pid;
    char text[UPID_TEXT_MAX];
    bool registered;             /* false: it has no znode, and is a member because it sends heartbeats */
    uint64_t silent_ms;          /* without an announcement until then, none is expected */
    struct quorum_record record; /* as announced; size 0: nothing yet */
};

/* Zero-initialised is empty. */
struct members {
    struct member *v;
    unsigned n;
};

/* A voting replica whose scheduler exchanges heartbeats with this one. */
struct reached_replica {
    struct upid pid;
    uint64_t replica;
};

void members_release(struct members *m);
/* Adds the member whose process id a znode has as data, with what `known` has of it. `self` and members that are listed
 * already are skipped. False: it is malformed, or one too many, and has been logged. */
bool members_add(struct members *m, struct str data, const struct upid *self, const struct members *known,
                 uint64_t now_ms);
/* Adds reached replicas that have lost their registration, as long as `group` has a place for them and the members stay
 * within the number that its quorum size allows. A replica that has been replaced therefore stays out. */
void members_add_reached(struct members *m, const struct reached_replica *v, unsigned n,
                         const struct quorum_record *group, const struct members *known);
/* NULL: it is not listed. */
struct member *members_find(const struct members *m, const struct upid *pid);
bool member_has_announced(const struct member *m);
/* When all members will have announced their records or count as silent. */
uint64_t members_settled_ms(const struct members *m);
/* The ids of all replicas that vote, `own` first. Returns how many there are. */
unsigned members_voters(const struct members *m, uint64_t own, uint64_t v[QUORUM_SEEN_MAX]);
/* As log/paxos/quorum.h wants them; names are borrowed. Free the result. */
struct quorum_member *members_view(const struct members *m);

#endif
