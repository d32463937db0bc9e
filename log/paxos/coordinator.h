/* The role that writes the log. Pure. It wins an election when a quorum promises to accept no older writer, learns all
 * positions that its own replica misses, and then writes one position after the other. Recovery uses it without an
 * election, to learn a range of positions.
 *
 * Each call fills one coordinator_output, which the caller carries out; messages go to all members, including the own
 * replica. Call coordinator_advance() whenever the own replica has stepped, the members have changed, or
 * coordinator_deadline() or coordinator_resend_ms() has passed, until the output is empty.
 *
 * After a failed write its outcome is unknown, so the coordinator demotes itself. Only the next election can tell. */
#ifndef AURORA_LOG_PAXOS_COORDINATOR_H
#define AURORA_LOG_PAXOS_COORDINATOR_H

#include "core/base/rng.h"
#include "log/paxos/replica.h"
#include "log/paxos/tally.h"

/* The caller numbers the members; 0 is the own replica. */
#define COORDINATOR_MEMBERS_MAX TALLY_MEMBERS_MAX
#define COORDINATOR_DELAY_MS 100 /* after a rejection: between one and two times this */
/* An unanswered request is sent again after twice the duration of the previous round, within these bounds. A large
 * value adds a millisecond for each COORDINATOR_RESEND_BYTES_PER_MS. */
#define COORDINATOR_RESEND_MIN_MS 200
#define COORDINATOR_RESEND_MAX_MS 4000
#define COORDINATOR_RESEND_BYTES_PER_MS 1024

struct coordinator_config {
    unsigned quorum;
    uint64_t seed;
    uint64_t election_timeout_ms; /* of one attempt */
    unsigned election_attempts;
    uint64_t write_timeout_ms;
    uint64_t fill_timeout_ms; /* catch-up: until a position is tried again; 0: never */
    bool resends;             /* an unanswered request is sent again before its round times out */
};

enum coordinator_state {
    COORDINATOR_IDLE,
    COORDINATOR_DELAYED,      /* between two attempts of an election */
    COORDINATOR_PROMISE,      /* election: implicit promise */
    COORDINATOR_FILL_DELAYED, /* filling: between two attempts of a position */
    COORDINATOR_FILL_PROMISE,
    COORDINATOR_FILL_WRITE,
    COORDINATOR_FILL_LEARN, /* until the own replica has learned the position */
    COORDINATOR_ELECTED,
    COORDINATOR_WRITE,
    COORDINATOR_WRITE_LEARN,
    COORDINATOR_RENEW, /* phase 1 again, after the writer has changed the membership */
};

struct coordinator_output {
    bool has_request; /* `message` goes to all members; their answers go to coordinator_answer() */
    bool has_learned; /* `learned` goes to all members and is not answered */
    bool for_own;     /* `learned` goes to the own replica only: the others know it, or fetch it */
    uint64_t skipped; /* members, a bit each, that do not get `message`, since they have it */
    uint64_t briefly; /* members, a bit each, that get `chosen` in place of `learned`, since they have the value */
    bool done;        /* the election, write or catch-up has ended */
    int err;          /* with done: 0, ERR_REJECTED, ERR_TIMEOUT */
    uint64_t request;
    uint64_t position;                       /* with done: the position written; of an election, the last position */
    struct message message, learned, chosen; /* bytes are valid until the next call */
};

struct coordinator {
    struct coordinator_config config;
    const struct replica *local;
    struct rng rng;
    enum coordinator_state state;
    bool elected;         /* positions are filled for an election, not to catch up */
    bool outdated;        /* the epoch has changed, so the responses counted so far are void */
    bool in_full;         /* the value being written is announced with MESSAGE_LEARNED, never MESSAGE_CHOSEN */
    unsigned members;     /* own replica included */
    unsigned attempts;    /* that this election has left */
    uint64_t proposal;    /* of the election and its writes */
    uint64_t fill;        /* the proposal that filling has reached */
    uint64_t highest;     /* proposal in any rejection */
    uint64_t brief;       /* members, a bit each, that accepted their last write and know MESSAGE_CHOSEN */
    uint64_t forgetful;   /* members, a bit each, that accepted a write as Mesos does; see share_ballot() */
    uint64_t informed;    /* members, a bit each, that have promised `proposal`, or were asked to since the election */
    uint64_t index;       /* the next position to write; while filling, the last one to fill */
    uint64_t from;        /* the first position to fill */
    uint64_t position;    /* of the current round */
    uint64_t resume_ms;   /* of a delay */
    uint64_t deadline_ms; /* of the attempt, the write or the position */
    uint64_t round_ms;    /* how long the last round took that was decided */
    struct {
        uint64_t number;            /* of the request; numbers never repeat */
        bool unsent;                /* sent once the members are a quorum */
        bool lost;                  /* the members have changed: promises are asked for again, with a higher number */
        uint64_t begun_ms, sent_ms; /* sent_ms: the last time */
        struct tally tally;
        unsigned accepted, rejected, ignored;
        uint64_t end;         /* implicit promise: the highest that was reported */
        struct message *best; /* explicit promise: the action with the highest proposal */
        struct message message;
    } round;
    struct message *value; /* what the position is filled with; NULL: NOP */
};

/* local must outlive it. */
void coordinator_init(struct coordinator *c, const struct coordinator_config *config, const struct replica *local);
void coordinator_release(struct coordinator *c);
/* A peer may have joined, left or restarted. n includes the own replica. */
void coordinator_members(struct coordinator *c, unsigned n);
/* Another process has changed the membership. Elections and fills start again; a writer has been replaced. */
void coordinator_reconfigure(struct coordinator *c, unsigned quorum);

/* Only when idle. Ends with the last position, or with the last attempt's ERR_TIMEOUT or ERR_REJECTED. */
void coordinator_elect(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out);
/* Only when elected. value: type and payload; its bytes must stay until done. */
void coordinator_write(struct coordinator *c, const struct action *value, uint64_t now_ms,
                       struct coordinator_output *out);
/* The same for a membership entry, whose value every replica must see when it learns it. */
void coordinator_write_membership(struct coordinator *c, const struct action *value, uint64_t now_ms,
                                  struct coordinator_output *out);
/* Only when elected, after that write. Ends like a write, once a quorum of the new voters has renewed its promise. */
void coordinator_renew(struct coordinator *c, unsigned quorum, uint64_t now_ms, struct coordinator_output *out);
/* Only when idle. Learns the missing positions in [from, to] one after the other, and never gives up. See
 * log/paxos/filler.h. */
void coordinator_catch_up(struct coordinator *c, uint64_t from, uint64_t to, uint64_t now_ms,
                          struct coordinator_output *out);

void coordinator_answer(struct coordinator *c, uint64_t request, unsigned member, const struct message *m,
                        uint64_t now_ms, struct coordinator_output *out);
void coordinator_advance(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out);
/* When to call coordinator_advance() if nothing else happens; UINT64_MAX: never. */
uint64_t coordinator_deadline(const struct coordinator *c);
/* When coordinator_advance() sends the current request again; UINT64_MAX: not before the deadline. */
uint64_t coordinator_resend_ms(const struct coordinator *c);
/* Stops whatever is under way, without a result. Others may still learn what was written. */
void coordinator_demote(struct coordinator *c);

#endif
