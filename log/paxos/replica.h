/* The role that stores the log and votes. Pure: a request goes in; what must be stored, and the answer, come out. The
 * caller stores first, then sends the answer.
 *
 * replica_step() changes the state in memory at once, so several requests can be stepped and then stored in one commit.
 * Until that commit is durable, none of their answers may be sent, and no step may read a record that is part of it. If
 * the commit fails, memory is ahead of the disk, and this replica must not answer any more. */
#ifndef AURORA_LOG_PAXOS_REPLICA_H
#define AURORA_LOG_PAXOS_REPLICA_H

#include "log/paxos/iset.h"
#include "log/paxos/message.h"

struct replica {
    enum replica_status status;
    uint64_t promised;     /* the highest implicit promise */
    uint64_t begin, end;   /* the first position not truncated, the last that ever had a record; begin <= end + 1 */
    struct iset holes;     /* positions in [begin, end] without a record */
    struct iset unlearned; /* positions in [begin, end] with a record that is not learned */
    struct iset damaged;   /* those of `unlearned` whose record is corrupt; see replica_damage() */
    struct {
        uint64_t position, proposal; /* proposal 0: none since the start */
        enum action_type type;
        uint64_t to;
    } accepted;              /* the last write */
    uint64_t unread;         /* see replica_keep_from() */
    struct action postponed; /* a learned truncation that has not moved `begin` yet; ACTION_NONE: there is none */
};

struct replica_output {
    bool store_metadata; /* the replica's status and promised */
    bool store_action;
    bool store_learned; /* the record at action.position becomes learned; `action` has no bytes */
    bool purge;         /* once this is stored, records below the replica's `begin` may be deleted at any time */
    bool has_reply;
    struct action action; /* its bytes belong to the request or the record */
    struct message reply; /* as above */
};

/* An empty log: status EMPTY, begin = end = 0, position 0 is a hole. */
void replica_init(struct replica *r);
void replica_release(struct replica *r);

/* Restoring from disk: after replica_init(), the metadata if there are any, then all records by ascending position. */
void replica_restore_metadata(struct replica *r, enum replica_status status, uint64_t promised);
void replica_restore_action(struct replica *r, const struct action *a);
/* In place of a record that is corrupt. */
void replica_restore_damaged(struct replica *r, uint64_t position);
/* The record at the position has turned out to be corrupt. The replica no longer knows what it promised or accepted
 * there, so it abstains, and counts the position as missing until it learns it. False: that is no news. */
bool replica_damage(struct replica *r, uint64_t position);
/* Whether the replica has a record at the position, and does not know it to be corrupt. */
bool replica_has_record(const struct replica *r, uint64_t position);

/* Whether stepping the request needs the record that is stored at *ret_position. A write after the end never does. */
bool replica_reads(const struct replica *r, const struct message *request, uint64_t *ret_position);
/* Handles a promise, write, learned, chosen or recover request. record: the one that replica_reads() asked for, if it
 * did. */
void replica_step(struct replica *r, const struct message *request, const struct action *record,
                  struct replica_output *out);
/* Changes the status, during recovery, and adopts a promise, which must not be lower than the replica's own. */
void replica_set_metadata(struct replica *r, enum replica_status status, uint64_t promised, struct replica_output *out);

/* A reader still wants the positions from `unread` on; UINT64_MAX: none, as after replica_init(). A truncation is
 * learned as always, but while the reader can get all that it removes, `begin` stays. Only one truncation waits.
 * Returns true if that wait is over: *ret is then a learned message, which the caller must step. */
bool replica_keep_from(struct replica *r, uint64_t unread, struct message *ret);

/* Whether this replica has not learned the position. Positions below `begin` are never missing. */
bool replica_missing(const struct replica *r, uint64_t position);
/* The first missing position in [from, to]; UINT64_MAX: none is missing. */
uint64_t replica_next_missing(const struct replica *r, uint64_t from, uint64_t to);

#endif
