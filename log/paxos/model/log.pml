/* Ballots and memberships: no position gets two values. ../README.md has the rules and the bounds.
 *
 * The model follows the votes on one position, which may be any: changes come before it, at it, or after it. Every
 * other position is assumed to get one value, which any writer may supply. That loses nothing, since some position
 * would have to be the first with two.
 *
 * Two writers and a filler run concurrently. Each may exit at any time, and is replaced by one with any ballot and any
 * epoch that has been chosen. A new leader's fills are the filler's. A request reaches the replicas one by one, in any
 * order, or never; a late response is a slow proposer. Once a round has its quorum, further replicas would only add
 * promises or copies of the chosen value, so they are left out. A replica learns the position or adopts an epoch only
 * when a rule makes it, because doing so earlier only makes it reject more. */
#include "group.pml"

/* Two values are enough to see a conflict: that of the first writer, and all others, including a fill's no-op. */
#define FIRST 1
#define OTHER 2

/* A replica's disk. */
byte epoch[REPLICAS], promised[REPLICAS];
typedef Record { byte promised, performed, value; bool learned }
Record record[REPLICAS];
#define has_record(r) (record[r].promised || record[r].learned)

mtype = { ELECT, RENEW, READY, PROMISE, WRITE };
typedef Proposer {
    mtype state; /* 0: not running */
    byte ballot, epoch, value;
    byte tally;     /* the replicas that have accepted this round */
    byte performed; /* a fill: the ballot of `value` */
    bool is_past;   /* a writer: the position precedes its next one */
    bool settles;   /* a writer: the position precedes its latest phase 1 */
}
Proposer proposers[3];
#define me proposers[_pid - 1]
#define is_first_writer (_pid == 1)
#define is_filler (_pid == 3)

/* What an observer knows. */
byte home;   /* the epoch that governs the position */
byte newest; /* the highest epoch that is chosen */
bool exists; /* a replica has had a record of the position */
byte chosen; /* a proposer has counted a quorum for this value; a writer acknowledges at that moment */

byte r, n; /* 0 between steps */
bool agreement = true, unreached = true; /* asserted; spin reports the name */

/* ---- a replica ---- */

#ifdef NO_EPOCH_CHECK
#define in_epoch(r) true
#else
#define in_epoch(r) (epoch[r] <= me.epoch) /* if it is behind, it adopts the request's epoch first */
#endif

/* As in replica.c, the promise for all positions does not apply to one that has a record. A filler that is told a
 * learned value takes it and writes nothing, which is the same as no response here. */
#define floor(r) (record[r].promised -> record[r].promised : promised[r])
#define accepts(r) (in_epoch(r) && \
    (me.state == ELECT && me.ballot > promised[r] || \
     me.state == RENEW && me.ballot >= promised[r] || \
     me.state == PROMISE && !record[r].learned && me.ballot > floor(r) || \
     me.state == WRITE && !record[r].learned && me.ballot >= floor(r)))

#define store(r, b, v) record[r].promised = b; record[r].performed = b; record[r].value = v
#define learn(r) store(r, 0, 0); record[r].learned = true /* the value is `chosen` */

/* Replica r accepts the request, and the proposer receives the response. */
inline respond() {
#ifndef NO_DURABLE_EPOCH
    epoch[r] = max(epoch[r], me.epoch);
#endif
    me.tally = me.tally | 1 << r;
    if
    :: me.state == ELECT ->
        promised[r] = me.ballot;
        me.is_past = me.is_past || has_record(r)
    :: me.state == RENEW -> promised[r] = me.ballot
    :: me.state == PROMISE ->
        record[r].promised = me.ballot;
        me.value = (record[r].performed > me.performed -> record[r].value : me.value);
        me.performed = max(me.performed, record[r].performed)
    :: me.state == WRITE ->
        store(r, me.ballot, me.value);
        exists = true
    fi
}

/* ---- a proposer ---- */

#ifdef NO_COUNTING
#define counted ((1 << REPLICAS) - 1)
#else
#define counted voters(me.epoch)
#endif
#define has_quorum (size(me.tally & counted) >= quorum(me.epoch))

/* A replica without a vote accepts writes too, and reports them once it has a vote. */
#define is_asked(r) (me.state == WRITE || has(counted, r))
#ifdef WHOLE_ROUNDS
#define may_respond(r) (me.tally < 1 << r && is_asked(r) && accepts(r)) /* their order makes no difference */
#else
#define may_respond(r) (!has(me.tally, r) && is_asked(r) && accepts(r))
#endif

/* A writer that gives up in phase 1 leaves only promises behind, which is no worse than never having asked. */
#define may_exit (me.state && !(me.tally && (me.state == ELECT || me.state == RENEW)))

inline exit() {
    me.state = 0; me.ballot = 0; me.epoch = 0; me.value = 0;
    me.tally = 0; me.performed = 0; me.is_past = false; me.settles = false
}

/* The writer's change is chosen. */
inline enter_next_epoch() {
    me.epoch++;
    newest = max(newest, me.epoch);
    me.settles = me.is_past;
#ifdef NO_RENEWAL
    me.state = READY
#else
    me.state = RENEW
#endif
}

inline choose() {
    agreement = !chosen || chosen == me.value;
    assert(agreement);
#if defined(REACH_WRITE_AFTER_CHANGES)
    unreached = !(!is_filler && home == LAST_EPOCH);
#elif defined(REACH_SECOND_WRITER) /* it decides a position that the first one is still writing */
    unreached = !(!is_first_writer && !is_filler && home == LAST_EPOCH && proposers[0].value && proposers[0].tally);
#elif defined(REACH_FILL_AFTER_CHANGE)
    unreached = !(is_filler && me.epoch > home);
#endif
    assert(unreached);
    chosen = me.value
}

/* A quorum has accepted the round. */
inline decide() {
    me.tally = 0;
    if
    :: me.state == ELECT || me.state == RENEW ->
        me.settles = me.is_past;
        me.state = READY
    :: me.state == PROMISE ->
        me.value = (me.value -> me.value : OTHER);
        me.performed = 0;
        me.state = WRITE
    :: me.state == WRITE && is_filler -> choose(); exit()
    :: me.state == WRITE && !is_filler ->
        choose();
        me.is_past = true;
        me.value = 0;
        me.state = READY
    fi
}

inline start() {
    select (n : 1 .. BALLOTS);
    if
    :: me.epoch = 0
    :: newest >= 1 -> me.epoch = 1
    :: newest >= 2 -> me.epoch = 2
    fi;
    me.ballot = n;
    me.state = (is_filler -> PROMISE : ELECT)
}

/* One replica responds. With WHOLE_ROUNDS, all that ever will respond do so before anything else happens. */
inline run_round() {
    do
    :: if
       any_replica(may_respond)
       :: else -> exit(); break
       fi;
       d_step {
           respond();
           if
           :: has_quorum -> decide()
           :: else
           fi
       }
       if
#ifdef WHOLE_ROUNDS
       :: me.tally
       :: me.tally && may_exit -> exit(); break
       :: !me.tally -> break
#else
       :: break
#endif
       fi
    od
}

/* Any quorum of the voters learns the position. */
inline settle() {
    do
    :: n < quorum(me.epoch) && has(voters(me.epoch), r) -> learn(r); n++; r++
    :: n < quorum(me.epoch) && n + size(voters(me.epoch) >> (r + 1)) >= quorum(me.epoch) -> r++
    :: else -> break
    od
}

/* A writer goes on only when it has learned all earlier positions, and stops if one has another writer's change.
 * If its election has found no record of the position, it writes there even from a later epoch. */
#ifdef NO_STOP
#define is_current true
#else
#define is_current (me.epoch == newest)
#endif
#define writes_here (!me.is_past && me.epoch >= home)
#define changes_elsewhere (is_current && me.epoch < LAST_EPOCH && (me.is_past || me.epoch < home))

/* A change at another position. It is chosen without a vote, even after the writer's time: a fill may do that. */
inline change() {
#ifndef NO_SETTLING
    if
    :: me.settles -> settle()
    :: else
    fi;
#endif
    enter_next_epoch()
}

inline step() {
    if
    :: if
       :: !me.state && (!is_filler || exists) -> start()
       :: me.state == READY && writes_here -> me.state = WRITE; me.value = (is_first_writer -> FIRST : OTHER)
       :: me.state && me.state != READY
       fi;
       run_round()
    :: me.state == READY && changes_elsewhere && me.epoch == newest && (chosen || !me.is_past) -> change()
    :: may_exit -> exit()

    /* The value at the position was a change. */
    :: is_filler && chosen && newest == home && home < LAST_EPOCH -> newest++

    /* What the remaining rules exclude. */
#ifdef NO_RESTART /* a round goes on in the next epoch */
    :: me.state && me.state != READY && me.epoch < newest -> me.epoch++
#endif
#ifdef NO_STOP /* a writer goes on after the change of another */
    :: me.state == READY && me.epoch < newest -> me.epoch++
#endif
#ifdef NO_NEW_ID /* C comes back empty under its old id, with the promises of A and B, before anything is chosen */
    :: is_filler && !chosen -> store(2, 0, 0); promised[2] = max(promised[0], promised[1])
#endif
#ifdef NO_IDENTITY /* A accepts a write of another log */
    :: is_filler && !record[0].learned && floor(0) <= 1 -> store(0, 1, OTHER)
#endif
    fi
}

/* With five voters, A, B and C vote in every epoch, and between whole rounds no tally names them. States that differ
 * only in their order are then the same. */
#if defined(WHOLE_ROUNDS) && LAST_REPLICA == 4
#define disk(r) (epoch[r] << 20 | promised[r] << 16 | record[r].promised << 12 | record[r].performed << 8 | \
                 record[r].value << 4 | record[r].learned)
#define swap(x, y) n = x; x = y; y = n
inline order(a, b) {
    if
    :: disk(a) > disk(b) ->
        swap(epoch[a], epoch[b]); swap(promised[a], promised[b]);
        swap(record[a].promised, record[b].promised); swap(record[a].performed, record[b].performed);
        swap(record[a].value, record[b].value); swap(record[a].learned, record[b].learned)
    :: else
    fi
}
#define sort_replicas() d_step { order(0, 1); order(1, 2); order(0, 1) };
#else
#define sort_replicas()
#endif

proctype proposer() {
end:
    do
    :: atomic {
        step();
        if
        :: !is_filler && me.state && !writes_here && !changes_elsewhere -> exit() /* it can do nothing more */
        :: else
        fi;
        sort_replicas()
        r = 0; n = 0
    }
    od
}

init {
    atomic {
#ifdef HOME /* a shorter search for a counterexample */
        home = HOME;
#else
        select (home : 0 .. LAST_EPOCH);
#endif
        run proposer(); run proposer(); run proposer()
    }
}
