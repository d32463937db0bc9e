/* Records which replicas have responded to one request, so that each counts once. Pure.
 *
 * A member number stands for an address, not for a replica: a replica that restarts on another port is listed under a
 * second number, and a freed number goes to the next address. Responses are therefore counted by the durable replica id
 * that they carry.
 *
 * Responses of Mesos's replicas and of older releases carry no id. Member numbers tell those apart only while the
 * membership stays the same. A tally that has seen both such a response and a membership change is void: it counts
 * nothing more, and its owner must send the request again under a new request number, with a new tally. */
#ifndef AURORA_LOG_PAXOS_TALLY_H
#define AURORA_LOG_PAXOS_TALLY_H

#include <stdbool.h>
#include <stdint.h>

#define TALLY_MEMBERS_MAX 64

/* Zero-initialized is empty. */
struct tally {
    unsigned n;                           /* responses counted */
    uint32_t replicas[TALLY_MEMBERS_MAX]; /* the id in each counted response; 0: it had none */
    uint64_t members;                     /* member numbers counted since the last membership change, a bit each */
    bool has_anonymous;                   /* a peer has responded without an id */
    bool members_changed;                 /* the membership has changed since the request was first sent */
};

/* Returns whether the response counts. Member 0 is the own replica. `replica` is 0 if the response has no id. */
bool tally_add(struct tally *t, unsigned member, uint32_t replica);
/* Call when a peer may have joined, left or restarted after the request was sent. */
void tally_members_changed(struct tally *t);
bool tally_is_void(const struct tally *t);

#endif
