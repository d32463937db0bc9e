/* Restores, former members that return, and a ZooKeeper that loses its data. ../README.md has the rules.
 *
 * A log stands for a quorum of its replicas, which start and stop together. Log 0 was begun empty, and each further one
 * is a restore. Apart from that, one replica has several processes: restarts, or copies of its directory. ZooKeeper's
 * clock advances with each restore and registration, and is never set back. */
#define LOGS 3
#define RESIZES 2
#define PROCESSES 2

typedef Log {
    byte changes;
    bool runs, has_led;
    bool rejected; /* it has been told that its data is outdated */
}
Log logs[LOGS];
byte n_logs = 1, resizes;

byte rank[PROCESSES];
byte n_processes;

/* ZooKeeper. */
byte clock, sequence;
bool has_record;
byte record; /* its count of changes */

/* What an observer knows. */
byte newest; /* the last log that has led */
bool lost;   /* ZooKeeper has lost its data since that log last wrote the record */

bool latest_stays = true, unreached = true; /* asserted; spin reports the name */

#define me logs[_pid]
#define is_import (_pid > 0 && !me.has_led)
#define is_later(i) (logs[i].runs && logs[i].has_led && logs[i].changes > me.changes)
#ifdef NO_MARK
#define is_marked false
#else
#define is_marked me.rejected
#endif

inline reject() {
    latest_stays = _pid < newest;
    assert(latest_stays);
#ifdef REACH_DISPLACED /* it has led again, since nothing told it of two restores */
    unreached = !(_pid == 0 && newest == 2 && has_record && record == me.changes);
    assert(unreached);
#endif
    me.rejected = true;
    me.runs = false
}

/* An earlier log may lead only if neither ZooKeeper nor its own directories know better. */
inline lead() {
    latest_stays = _pid >= newest || lost && !me.rejected;
    assert(latest_stays);
    if
    :: _pid >= newest -> newest = _pid; lost = false
    :: else
    fi;
    me.has_led = true;
    has_record = true;
    record = me.changes
}

active [LOGS] proctype log() {
end:
    do
    :: atomic { _pid < n_logs && !me.runs && !is_marked -> me.runs = true }
    :: atomic { me.runs -> me.runs = false }
    :: atomic { me.runs && !is_import && (record > me.changes || is_later(0) || is_later(1) || is_later(2)) -> reject() }
    :: atomic { me.runs && !is_import && record <= me.changes -> lead() }
    :: atomic {
        me.runs && is_import && !has_record -> clock++;
#ifndef NO_GENERATION
        me.changes = clock;
#endif
        lead()
    }

    /* Even an earlier log may be resized, but not as often as seconds have passed until the next restore. */
    :: atomic { me.runs && me.has_led && resizes < RESIZES -> resizes++; me.changes++ }
    od
}

active proctype surroundings() {
    do
    :: atomic { has_record = false; record = 0; sequence = 0; lost = true }

    /* The operator deletes the record and imports a backup. */
    :: atomic {
        n_logs < LOGS && logs[n_logs - 1].has_led -> n_logs++;
        clock = clock + RESIZES;
        has_record = false; record = 0; lost = true
    }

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
