/* Restores, former members that return, and a ZooKeeper that loses its data. ../README.md has the rules.
 *
 * A log stands for a quorum of its replicas, which start and stop together. Log 0 was begun empty. The others are
 * imports, which may start at any time, wanted or not. No log has a date. `log new-group` is left out, and a leader
 * writes the record and the succession in one step.
 *
 * Apart from that, one replica has several processes: restarts, or copies of its directory. For them, ZooKeeper's clock
 * advances with each registration. */
#define LOGS 3
#define NONE LOGS
#define PROCESSES 2

typedef Log {
    bool runs, has_led;
    bool has_held; /* the record, since it started */
    bool rejected; /* it has been kept out */
}
Log logs[LOGS];

byte rank[PROCESSES];
byte n_processes;

/* ZooKeeper. Sets of logs have a bit for each. */
byte clock, sequence;
byte holder = NONE;
byte succession; /* the holder, if there is one, is its last */

/* What an observer knows of the time since ZooKeeper last lost its data. */
byte abandoned; /* the logs whose record the operator has deleted, and which have not led since */

bool latest_stays = true, unreached = true; /* asserted; spin reports the name */

#define me logs[_pid]
#define my_bit (1 << _pid)
#define is_import (_pid > 0 && !me.has_led)
#ifdef NO_GENERATION
#define rival_holds (holder != NONE && is_import)
#else
#define rival_holds (holder != NONE && holder != _pid)
#endif
#ifdef NO_SUCCESSION
#define is_passed false
#else
#define is_passed (succession & my_bit)
#endif
#ifdef NO_MARK
#define is_barred false
#else
#define is_barred (me.rejected && !(is_import && succession))
#endif

inline require(condition) {
    latest_stays = condition;
    assert(latest_stays)
}

inline stop() {
    me.runs = false;
    me.has_held = false
}

inline lead() {
    /* A log that was kept out returns only as an import for which the operator has deleted the record. */
    require(!me.rejected || is_import && abandoned);

    /* Only a group that has run throughout, and was not given up, takes the record from another log. */
    require(holder == NONE || holder == _pid || me.has_held && !(abandoned & my_bit));

    me.has_led = true;
    me.has_held = true;
    me.rejected = false;
    holder = _pid;
    succession = succession | my_bit;
    abandoned = abandoned & ~my_bit
}

/* The succession starts again, so it no longer proves the operator's decisions. */
inline reclaim() {
#ifdef REACH_DISPLACED
    unreached = false;
    assert(unreached);
#endif
    succession = 0;
    lead();
    abandoned = 0
}

active [LOGS] proctype log() {
end:
    do
    :: atomic { !me.runs -> me.runs = true }
    :: atomic { me.runs -> stop() }
    :: atomic { me.runs && !rival_holds && !is_barred -> lead() }
    :: atomic { me.runs && rival_holds && is_passed -> require((abandoned & my_bit) != 0); me.rejected = true; stop() }
    :: atomic { me.runs && rival_holds && !is_passed && !me.has_held -> me.rejected = true; stop() }
    :: atomic { me.runs && rival_holds && !is_passed && me.has_held && !logs[holder].runs -> reclaim() }
    od
}

active proctype surroundings() {
    do
    :: atomic { holder = NONE; succession = 0; abandoned = 0; sequence = 0 }

    /* The operator deletes the record. */
    :: atomic { holder != NONE -> abandoned = abandoned | 1 << holder; holder = NONE }

    /* Another process of the replica registers. It must outrank the one before it. */
    :: atomic {
        n_processes < PROCESSES -> clock++; sequence++;
#ifdef NO_REGISTRATION_TIME
        rank[n_processes] = sequence;
#else
        rank[n_processes] = clock;
#endif
        latest_stays = n_processes == 0 || rank[n_processes] > rank[n_processes - 1];
        assert(latest_stays);
        n_processes++
    }
    od
}
