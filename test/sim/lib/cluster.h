/* The machines of one simulated run. Each runs one process of unmodified product code, under a supervisor that restarts
 * whatever exits. README.md in the parent directory shows what is real and what is modelled. */
#ifndef AURORA_SIM_CLUSTER_H
#define AURORA_SIM_CLUSTER_H

#include "log/integrity.h"
#include "log/paxos/reconfigure.h"
#include "test/sim/lib/checker.h"
#include "test/sim/lib/world.h"

#define SECOND_US ((uint64_t)1000000)
/* The wall clock at the start of a run: 12:26:40 UTC. */
#define EPOCH_MS INT64_C(1600000000000)

/* Declares both sides of a function that the linker intercepts. The Makefile passes --wrap for every __wrap_ function
 * that is defined in this directory. */
#define WRAP(name) extern __typeof__(name) __real_##name, __wrap_##name

/* The replicas come first. Node i has the address 192.0.2.(i + 1), which exists in the model only. */
enum { NODE_ZOOKEEPER = SIM_NODES_MAX, NODE_MESOS, NODES };
#define ZOOKEEPER_ADDRESS "192.0.2.6:2181"
#define LOG_GROUP_PATH "/aurora/log"
#define MESOS_ADDRESS "192.0.2.7:5050"

/* Faults of single operations. Probabilities are per mille. */
struct faults {
    unsigned lose, repeat;  /* a message of the replicated log is dropped, or sent twice */
    unsigned lose_learned;  /* a learned message is dropped, in addition to `lose` */
    unsigned late;          /* a TCP segment takes up to late_max_us */
    unsigned reset;         /* a TCP segment breaks its connection */
    unsigned crash;         /* the process crashes in a file operation */
    unsigned fail;          /* a write or a sync returns EIO */
    unsigned stall;         /* a sync takes up to stall_max_us */
    unsigned crash_early;   /* a process crashes while it replays or empties its journal, or recovers from its peers */
    unsigned restart_voter; /* a replica restarts right after a vote */
    unsigned power;         /* a crash is a power loss */
    unsigned new_port;      /* a process starts on another port than its predecessor */
    unsigned lose_disk;     /* a process finds its disk empty */
    unsigned old_image;     /* a process finds its disk restored from an image */
    unsigned lose_file;     /* a process finds one file missing, or restored from an image */
    unsigned guest;         /* a scheduler of another cluster takes the address of a process that has ended */
    unsigned corrupt;       /* a process finds a synced write corrupted */
    uint64_t delay_max_us, late_max_us, disk_max_us, stall_max_us, work_max_us, restart_max_us;
};

struct sim_node {
    struct cluster *c;
    unsigned id;
    char ip[16], directory[256]; /* directory: of the replicated log */
    uint16_t port;               /* of libprocess */
    void (*main)(struct sim_node *n);
    bool up, powered_off;
    uint64_t life;          /* counts the processes that have started here */
    uint64_t resume_us;     /* the process is paused until then, as by SIGSTOP */
    uint64_t away_until_us; /* the supervisor starts no process before then */
    bool sigterm;           /* the signal is pending */

    /* The monotonic clock showed mono_us at the world's since_us. It runs at `rate` per mille of the true speed. */
    uint64_t mono_us, since_us, rate;
    int64_t wall_ahead_ms;

    bool full;            /* writes fail with ENOSPC */
    bool corrupt;         /* a stored byte was flipped, and the replica has not got over that yet */
    bool damaged;         /* it has kept its vote with a corrupt record that is not repaired yet (rot.h) */
    bool has_rotted;      /* its files may hold corrupt records, even if those are truncated */
    bool outdated;        /* the disk is an old image, and the replica has not got over that yet */
    bool lost_file;       /* `corrupt` is set because a file is missing or old */
    bool hung;            /* syncs do not return */
    bool copied;          /* another node has the same replica */
    bool guest;           /* the process belongs to another cluster, and the checker ignores it */
    unsigned quorum_flag; /* -native_log_quorum_size */
    struct {
        uint64_t replica; /* 0: there is no image of the disk */
        struct log_mark mark;
    } image;
    bool replaced;           /* the process has told the operator to move its directory away */
    unsigned rejections;     /* consecutive starts that rejected the directory as corrupt */
    unsigned crash_in;       /* file operations until a crash; 0: none is planned */
    bool restart_after_vote; /* the next vote for a peer is followed by a quick restart */
    bool restart_quickly;    /* the next start is immediate, and mostly on a new port */

    struct log *log;  /* of the running process; NULL: not open */
    uint64_t replica; /* the id that the log had when it was last opened */
    uint64_t ballot;  /* with which the process last became the writer; 0: never */
    uint64_t next;    /* the position that its next write must get */
};

/* What has happened, summed over runs. */
struct fault_counts {
    unsigned crashes, power_losses, early_crashes, exits, new_ports, voter_restarts;
    unsigned torn_writes, corruptions, rejected_starts, lost_disks;
    unsigned rotten_records, repaired_records;
    unsigned lost_files, copies, hung_disks, full_queues, new_groups, restores, forgotten_imports;
    unsigned old_images, guests, zookeeper_restores, commands, epochs, resizes, majorities_lost;
};

struct cluster {
    struct world w;
    struct checker check;
    struct faults faults;
    struct fault_counts *counts;
    unsigned n;         /* machines */
    unsigned installed; /* those that have a scheduler, a bit each */
    bool resizes;       /* an operator grows and shrinks the group */
    bool dissolved;     /* `log new-group` has made all directories outdated */
    bool restored;      /* there are several logs now, which the checker cannot follow */
    unsigned alive;     /* nodes that the supervisor restarts, a bit each */
    unsigned anonymous; /* nodes whose messages have no replica id, like those of older releases */
    unsigned foreign;   /* of those, nodes without binding writes, like Mesos's replicas */
    unsigned writer;    /* the node that last won an election of the log */
    /* Gives an operator's command to the process, which may not lead. Required if `resizes` is set. */
    void (*command)(struct sim_node *n, struct reconfigure_goal goal);
    struct sim_node nodes[NODES];
    bool cut[NODES][NODES]; /* from, to */
};

/* Sets up n replicas that will run `program`, and starts ZooKeeper. A cluster is never released, because each run has
 * an operating-system process of its own (isolation.h). */
void cluster_init(struct cluster *c, uint64_t seed, unsigned n, void (*program)(struct sim_node *n),
                  struct fault_counts *counts);
/* Adds machines without a scheduler, for an operator who resizes the group. Before any node is started. */
void cluster_allow_resizing(struct cluster *c, void (*command)(struct sim_node *n, struct reconfigure_goal goal));
/* Returns false as soon as a check has failed, or the invariants need not hold any more. */
bool cluster_run(struct cluster *c, uint64_t us);
void fault_counts_print(const struct fault_counts *t);

void node_start(struct sim_node *n);
/* Kills the process or cuts the power. Does not return if the caller is a thread of that process. */
void node_crash(struct sim_node *n);
/* The process exits by itself. Does not return. */
void node_exit(struct sim_node *n);
/* Sends SIGTERM. */
void node_terminate(struct sim_node *n);
void node_pause(struct sim_node *n, uint64_t us);
bool node_is_paused(const struct sim_node *n);
/* Installs a scheduler with an empty disk. */
void node_install(struct sim_node *n);
/* -native_log_auto_initialize. Nothing tells a newcomer to a group of one from its founder if ZooKeeper is empty. */
bool node_may_found(const struct sim_node *n);
/* With the probability faults.crash_early, plans a crash within the next few file operations. */
void node_risk_early_crash(struct sim_node *n);

/* With TRACE=1, prints a line with the virtual time and the node, which may be NULL. */
void node_trace(const struct sim_node *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
