/* Where the other replicas of the log are, and what each has reported (pure, except for log lines). Who votes is a
 * separate question: log/paxos/membership.h.
 *
 * A member is an address that is registered in the group's znode, or from which a replica of this log reports. The name
 * of a znode has its process's random id as a label. A znode without one is of Java Aurora: an *older* member. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_MEMBERS_H
#define AURORA_ADMIN_SERVER_CLUSTER_MEMBERS_H

#include "log/paxos/coordinator.h"
#include "log/paxos/quorum.h"
#include "log/paxos/reconfigure.h"
#include "net/libprocess.h"

#define MEMBERS_MAX (COORDINATOR_MEMBERS_MAX - 1)
/* How long a starting scheduler waits for a member's first report. */
#define MEMBERS_SILENCE_MS 2000
/* Replicas report this often, and count as present for the second time span afterwards. */
#define MEMBERS_REPORT_MS 1000
#define MEMBERS_PRESENT_MS 3000
/* Without ZooKeeper: whichever process has the address is registered. */
#define MEMBER_ANY_PROCESS UINT64_MAX
#define MEMBER_LABEL_BYTES 24

struct member {
    struct upid pid;
    char text[UPID_TEXT_MAX];
    bool registered;
    bool listed;                  /* the log's messages go to it: it is registered or present */
    bool foreign;                 /* it takes part in a log with another identity */
    uint64_t process;             /* of its latest znode; 0: an older member */
    uint64_t silent_ms;           /* without a report until then, none is expected */
    uint64_t present_ms;          /* it is present until then */
    uint64_t first_heard_ms;      /* when its current process first reported that it takes part */
    struct log_origin origin;     /* of its log */
    bool has_grown;               /* see membership_has_grown() */
    struct replica_report report; /* its latest; stamp.process 0: none */
    struct quorum_record record;  /* derived from its report; size 0: nothing yet */
};

/* Zero-initialised is empty. Pointers to members are valid until members_update(). */
struct members {
    struct member *v;
    unsigned n;
};

/* The label for the znode of a process, and back; 0 if it is not such a label. */
const char *member_label(uint64_t process, char out[MEMBER_LABEL_BYTES + 1]);
uint64_t member_process(struct str label);

void members_release(struct members *m);
/* A new listing of the znodes begins. members_register() follows for each, oldest first, and then members_update(). */
void members_unregister_all(struct members *m);
/* data is a znode's: a process id. `self` is skipped. False: it is malformed, or one too many, and has been logged. */
bool members_register(struct members *m, struct str data, uint64_t process, const struct upid *self, uint64_t now_ms);
/* Adds the address if it is new. NULL: there are too many. */
struct member *members_add(struct members *m, const struct upid *pid, uint64_t now_ms);
/* Brings `listed` up to date, and returns whether it has changed for any member. A member that is not listed is
 * forgotten, unless it is the last known address of a voter. */
bool members_update(struct members *m, const struct membership *membership, uint64_t now_ms);
/* Returns whether the report is news for the log: another process, status or epoch, or the end of a silence. */
bool member_take_report(struct member *m, const struct replica_report *r, const struct membership *reported,
                        uint64_t now_ms);

/* The member at this address, whatever the id of the process there. NULL: there is none. */
struct member *members_find(const struct members *m, const struct upid *pid);
bool member_is_older(const struct member *m);
/* Whether its znode belongs to this process; 0 asks for an older member. m may be NULL. */
bool member_is_registered_as(const struct member *m, uint64_t process);
bool member_has_announced(const struct member *m);
/* The same, but the report of an earlier process at its address does not count. */
bool member_has_reported(const struct member *m);
/* Whether two processes take part as one replica, and the second must stop. The one that has started later stays: it
 * was admitted only because the other was silent, and may have voted meanwhile. */
bool member_outranks(const struct replica_report *a, const struct replica_report *b);
/* Whether a member outranks this one, and has been running at the same time. */
bool member_is_outranked(const struct members *m, const struct member *of, uint64_t now_ms);
/* When all registered members will have reported or count as silent. */
uint64_t members_settled_ms(const struct members *m);
/* The ids of the listed replicas that hold the log, `own` first. Returns how many there are. */
unsigned members_holders(const struct members *m, uint64_t own, uint64_t v[QUORUM_SEEN_MAX]);
/* The registered members as log/paxos/quorum.h wants them; names are borrowed. Returns how many there are. */
unsigned members_view(const struct members *m, struct quorum_member v[MEMBERS_MAX]);
/* Adds the members to a roll call that has the own replica. */
void members_call_roll(const struct members *m, uint64_t now_ms, struct roll_call *r);

#endif
