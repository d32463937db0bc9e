/* How a voting replica keeps up with another writer. Pure. It learns most positions from the writer's own messages.
 * This fetches those that it missed: it asks a quorum how far the log goes, then fills the gaps.
 *
 * It never disturbs the writer. Filling a position takes away the writer's promise there, but a writer has only one
 * position in flight, the last. That one is left alone until its write must have ended.
 *
 * Used like the coordinator: each call fills one coordinator_output, and catchup_advance() is called whenever the own
 * replica has stepped, the members have changed, or catchup_deadline() has passed, until the output is empty. `done`
 * means that all positions below catchup.end are learned. Stop it before the own coordinator starts an election. */
#ifndef AURORA_LOG_PAXOS_CATCHUP_H
#define AURORA_LOG_PAXOS_CATCHUP_H

#include "log/paxos/filler.h"
#include "log/paxos/survey.h"

/* How often the peers are asked while nothing seems to be missing. */
#define CATCHUP_INTERVAL_MS 1000
/* A gap below the newest position is fetched after this time, since its message may only have been overtaken. */
#define CATCHUP_GRACE_MS 50
/* How long to wait for a quorum's answers. */
#define CATCHUP_TIMEOUT_MS 500

enum catchup_state { CATCHUP_STOPPED, CATCHUP_WAITS, CATCHUP_SURVEY, CATCHUP_FILL, CATCHUP_FETCH };

struct catchup {
    const struct replica *local;
    uint64_t write_ms; /* no write takes longer */
    enum catchup_state state;
    struct survey survey;
    struct filler filler;
    uint64_t due_ms;  /* when to ask the peers next, or to stop waiting for answers */
    uint64_t gap;     /* the gap for which due_ms was moved forward; UINT64_MAX: none */
    uint64_t end;     /* the highest position that any replica has reported */
    uint64_t end_ms;  /* when it was reported first, or its writer was last known to be alive */
    uint64_t decided; /* the writer has finished all positions below this one */
};

/* write_ms: no writer waits longer for a write. local must outlive it. */
void catchup_init(struct catchup *c, unsigned quorum, uint64_t write_ms, uint64_t seed, const struct replica *local);
void catchup_release(struct catchup *c);
/* The number of members, including the own replica. */
void catchup_members(struct catchup *c, unsigned n);
/* See coordinator_reconfigure(). */
void catchup_reconfigure(struct catchup *c, unsigned quorum);

/* Only when stopped, and while the own replica votes. */
void catchup_start(struct catchup *c, uint64_t now_ms, struct coordinator_output *out);
/* Whether no positions are being filled. */
bool catchup_may_fetch(const struct catchup *c);
/* Only then. Learns the missing positions in [from, to] without asking how far the log goes, and then stops. No writer
 * may have one of them in flight. Unlike catching up, this may run beside the own coordinator. */
void catchup_fetch(struct catchup *c, uint64_t from, uint64_t to, uint64_t now_ms, struct coordinator_output *out);
void catchup_stop(struct catchup *c);
void catchup_answer(struct catchup *c, uint64_t request, unsigned member, const struct message *m, uint64_t now_ms,
                    struct coordinator_output *out);
void catchup_advance(struct catchup *c, uint64_t now_ms, struct coordinator_output *out);
/* See log_hear_writer(). */
void catchup_hear_writer(struct catchup *c, uint64_t decided, uint64_t now_ms);
/* See coordinator_deadline(). */
uint64_t catchup_deadline(const struct catchup *c);

#endif
