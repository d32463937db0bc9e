/* What a struct log consists of. Each part has one subject and one state:
 *
 *   log_writer.c    this process's elections and writes
 *   log_learner.c   what other processes write: recovery until this replica votes, then catching up
 *   log_reader.c    reads of stored entries
 *   log_peers.c     the other replicas: their numbers, messages to and from them
 *   log_group.c     the membership: whose messages are heard, and whose votes count
 *   log_integrity.c faults of the own disk, and checksums for comparing replicas
 *   log_scrub.c     single corrupt records
 *   log.c           opening, closing, storage failures, and log_run(), which lets the parts advance
 *
 * Every event ends with log_run(). It calls the replica and each part until none has anything left to do. Users'
 * callbacks may start new work meanwhile; what they call then returns at once and log_run() takes another turn. */
#ifndef AURORA_LOG_LOG_INTERNAL_H
#define AURORA_LOG_LOG_INTERNAL_H

#include "log/disk/local.h"
#include "log/group.h"
#include "log/integrity.h"
#include "log/log.h"
#include "log/paxos/catchup.h"
#include "log/paxos/recover.h"
#include "log/scrub.h"

/* A timer that fires later than this has been delayed by a blocked loop. An answer may have arrived in time and still
 * wait to be read, so deadlines are extended by the delay. */
#define LOG_LATE_MS 20

/* Whose request a message answers: the upper bits of its number. */
enum log_role { LOG_ROLE_WRITER, LOG_ROLE_RECOVERY, LOG_ROLE_CATCHUP, LOG_ROLE_PING };

/* Statistics of one kind of request; zeroed: none are kept. */
struct log_timing {
    struct stat_timer *time;
    struct stat *timeouts, *failures;
};

enum log_writer_state {
    LOG_WRITER_IDLE,
    LOG_WRITER_WAITING,  /* an election waits until this replica votes */
    LOG_WRITER_RUNNING,  /* the coordinator works on the request */
    LOG_WRITER_FINISHED, /* the result is passed on in the loop's next pass */
};

struct log_writer {
    enum log_writer_state state;
    struct coordinator coordinator;
    struct log_req *req;
    struct log_timing *timing; /* of this kind of request; NULL: an election or a change of the membership */
    uint64_t started_ns;
    bool leased;                   /* log_extend_write() has been called */
    uint64_t vote_by_ms;           /* WAITING ends then */
    uint64_t late_ms, extended_ms; /* a deadline that passed while the loop was blocked, and its replacement */
    int result;                    /* FINISHED */
    uv_timer_t timer;              /* FINISHED */
    struct log_timing append, truncate;
    struct buf change;     /* RUNNING: the membership entry that is being written; empty: another request */
    uint64_t settle_below; /* see log_settle_below() */
};

enum log_learner_state {
    LOG_LEARNER_RECOVERING, /* this replica does not vote; recovery starts once the peers are known */
    LOG_LEARNER_VOTING,
};

struct log_learner {
    enum log_learner_state state;
    struct recover recover;
    struct catchup catchup;
    bool following; /* catch up with another writer while voting */
    bool news;      /* on_learned() is due */
    void (*on_learned)(void *arg);
    void *arg;
};

enum log_reader_state {
    LOG_READER_IDLE,
    LOG_READER_READING,       /* the disk has been asked for a slice */
    LOG_READER_AWAITS_REPAIR, /* the next record is corrupt */
    LOG_READER_FINISHED,      /* the result is passed on in the loop's next pass */
};

struct log_reader {
    enum log_reader_state state;
    struct log_req *req;
    uint64_t from, to;
    int (*on_entry)(uint64_t position, const void *bytes, size_t n, void *arg);
    void *arg;
    uint64_t started_ns;   /* the request */
    unsigned queued_steps; /* READING: that have passed while the disk was committing */
    unsigned steps_left;   /* READING: of the slice's time-out */
    int result;            /* FINISHED */
    uv_timer_t timer;      /* READING, FINISHED */
    struct log_timing timing;
    struct stat *skipped;
};

/* [i] is member i for as long as it is listed (log/paxos/tally.h). Member 0 is this replica. */
struct log_peers {
    char *pids[COORDINATOR_MEMBERS_MAX];
    uint64_t acknowledged[COORDINATOR_MEMBERS_MAX]; /* the latest position; see log_peer() */
    unsigned n;
    bool are_known; /* log_set_peers() has been called, so this replica takes part */
};

struct log_group {
    struct membership membership;
    struct buf stored; /* what the directory holds of it, or will with the next commit; empty without an identity */
    uint64_t process;  /* see struct stamp */
    bool was_voter;    /* this replica is or was a voter */
    bool spare;        /* see struct replica_report */
    bool is_blank;     /* it has brought no entries of its own, so it may join any log */
    bool was_import;   /* see log_is_import(); as of the start */
    bool heard_older;  /* this process has heard a scheduler that knows nothing of memberships */
    struct log_group_hooks hooks;
};

struct log_sum {
    uint64_t position;
    uint32_t crc;
};

struct log_integrity {
    bool corrupt; /* the directory was corrupt at the start */
    struct log_mark durable;
    uint64_t known;        /* see log_durable_known() */
    uint64_t committed_ms; /* when the last commit ended; 0: none has */
    void (*on_commit)(void *arg);
    void *arg;
    struct log_sum *sums; /* one per record that is not truncated, by position */
    size_t n_sums, cap_sums;
    struct stat *outdated;
};

struct log_scrub {
    uint64_t pause_ms;
    uint64_t due_ms;      /* of the next step; UINT64_MAX: one is under way, or scrubbing has ended */
    struct iset reported; /* corrupt positions whose repair has not been reported */
};

enum log_turn { LOG_TURN_NONE, LOG_TURN_RUNNING, LOG_TURN_AGAIN };

struct log {
    struct log_config c;
    struct storage *storage;
    struct replica replica;
    struct quorum_record record; /* kept with the metadata */
    struct local *local;
    struct log_writer writer;
    struct log_learner learner;
    struct log_reader reader;
    struct log_peers peers;
    struct log_group group;
    struct log_integrity integrity;
    struct log_scrub scrub;
    enum log_turn turn;
    uv_timer_t timer; /* the earliest deadline of writer and learner */

    int failure; /* of the storage */
    struct buf error;
    bool closing;
    unsigned open_handles;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* ---- log.c ---- */

void log_run(struct log *l);
/* Called from within log_run(): something has changed that another part may wait for. */
void log_run_again(struct log *l);
void log_set_error(struct log *l, const char *text);
void log_timing_init(struct log_timing *t, struct stats *s, const char *what);
void log_timing_add(struct log_timing *t, uint64_t started_ns, int err);

/* ---- log_writer.c ---- */

void log_writer_init(struct log *l);
void log_writer_advance(struct log *l);
uint64_t log_writer_deadline(const struct log *l);
void log_writer_answer(struct log *l, uint64_t request, unsigned member, const struct message *m);
/* This replica votes now: an election that waited for that begins. */
void log_writer_may_begin(struct log *l);
/* The epoch has changed, by this entry or, if it is NULL, by a peer's report. */
void log_writer_reconfigure(struct log *l, const struct action *entry);
/* The storage has failed. */
void log_writer_fail(struct log *l, int err);
/* Ends a request with ERR_CLOSED. True: this process was the writer, so its replica has the whole log. */
bool log_writer_stop(struct log *l);

/* ---- log_learner.c ---- */

void log_learner_init(struct log *l, uint64_t seed);
/* Starts recovery if this replica does not vote. */
void log_learner_start(struct log *l);
/* No more catching up: this process begins to write, or ends. */
void log_learner_stop(struct log *l);
/* The epoch has changed. */
void log_learner_reconfigure(struct log *l);
void log_learner_advance(struct log *l);
uint64_t log_learner_deadline(const struct log *l);
void log_learner_answer(struct log *l, enum log_role role, uint64_t request, unsigned member, const struct message *m);
/* The replica's metadata are durable. */
void log_learner_stored(struct log *l);
/* Calls on_learned() if there is news. */
void log_learner_tell(struct log *l);

/* ---- log_reader.c ---- */

void log_reader_init(struct log *l);
/* Continues a read that waits for a repair. */
void log_reader_advance(struct log *l);
/* Ends a request with ERR_CLOSED. */
void log_reader_stop(struct log *l);

/* ---- log_group.c ---- */

/* Restores the membership, before the records are read. `m` is corrected if the membership is ahead of it.
 * ERR_CORRUPT, ERR_IO. */
int log_group_restore(struct log *l, struct storage_metadata *m, struct buf *err_text);
/* The replica's status or the membership has changed: derives its id, the quorum record and what must be stored. */
void log_group_update(struct log *l);
/* Whether the replica has a vote, and a promise or entries. */
bool log_has_voted(const struct log *l);
/* The disk is an old image, and the replica is RECOVERING. */
void log_group_distrust_id(struct log *l);
/* Adopts the membership in a learned record, if it is a later one. */
void log_group_learn(struct log *l, const struct action *a);
/* This replica and these others begin a new log. */
void log_group_found(struct log *l, const struct tally *founders);
/* Whether a peer's message may be acted on. */
bool log_group_admits(struct log *l, const char *from, const struct message *m);
unsigned log_quorum(const struct log *l);
/* Whether peers can replace this directory, which could not be opened or restored. */
bool log_has_other_voters(const struct log *l);

/* ---- log_integrity.c ---- */

void log_integrity_init(struct log *l);
/* Drops what was restored from a corrupt directory and opens an empty replacement. Logs and clears `why`. */
int log_integrity_replace(struct log *l, struct buf *why);
/* See local_config.on_record and on_committed. */
void log_integrity_record(const struct action *a, void *log);
void log_integrity_committed(uint64_t promised, uint64_t end, uint64_t known, void *log);

/* ---- log_scrub.c ---- */

/* Restores the rest of the records after storage_restore() has failed with ERR_CORRUPT. Fails likewise unless the
 * corrupt ones are truncated or can be repaired one by one. */
int log_scrub_restore_rest(struct log *l);
void log_scrub_init(struct log *l);
void log_scrub_advance(struct log *l);
/* See local_config.on_damaged. */
void log_scrub_on_damaged(uint64_t position, void *log);

/* ---- log_peers.c ---- */

void log_peers_release(struct log *l);
/* Sends a role's requests and learned messages, to this process's replica as well. */
void log_peers_send(struct log *l, enum log_role role, const struct coordinator_output *out);
/* This process's replica has answered a request; see local_config.on_answer. */
void log_peers_own_answer(const struct local_origin *o, const struct message *answer, void *log);

#endif
