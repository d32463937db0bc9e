/* The world of all simulations of the core: a Mesos master, its agents, the processes and volumes on them, and what
 * else answers the scheduler. The real core leads, on virtual time.
 *
 * The model records every process that ever ran, and checkers judge by that record. A connected leader hears of a
 * change before its next timer, so they need no margins for news in transit.
 *
 *   model.c            time, calls, leaders, secrets and coordinators
 *   model_offers.c     the master's allocator
 *   model_tasks.c      launches, kills, health checks and status updates
 *   model_volumes.c    reservations and volumes, and the rules that protect their data
 *   model_transfers.c  the senders and receivers of exports, imports and moves
 *   model_agents.c     agents that go and return */
#ifndef AURORA_SIM_MODEL_H
#define AURORA_SIM_MODEL_H

#include "core/base/rng.h"
#include "core/launch/transfer_task.h"
#include "test/lib/sched_rig.h"

enum { MODEL_AGENTS = 20, MODEL_PROCESSES = 8000, MODEL_RESERVATIONS = 1000, MODEL_TRANSFERS = 100 };
/* What each agent has, and how often the master offers it. */
enum { MODEL_MB_PER_CPU = 1000, MODEL_DISK_MB = 10000, MODEL_PORT = 8080, MODEL_ROUND_MS = 1000 };
#define NOT_YET INT64_MAX

struct model_resources {
    milli cpus, ram_mb, disk_mb;
    bool has_port;
};

enum volume_content {
    CONTENT_CURRENT,  /* the data of its instance */
    CONTENT_PARTIAL,  /* a receiver has not completed it */
    CONTENT_COPY,     /* equal to the current data */
    CONTENT_IMPORTED, /* what a user wants to replace them with */
    CONTENT_STALE,    /* the instance has since run on another volume */
};

struct model_reservation {
    enum { DISK_UNRESERVED, DISK_RESERVED, DISK_IS_VOLUME } state;
    enum volume_content content;
    struct str id, instance;
    int agent, size_mb;
    int used_mb;         /* by its files; 0: its agent does not measure it */
    int reported_mb;     /* what the present leader has heard of that */
    struct str offer_id; /* unset: it is not offered */
    bool is_copy;        /* a transfer has created it */
    bool is_deleted;     /* by a user */
    bool was_used;       /* by its instance */
};

enum behavior {
    WORKS,
    CRASHES_EARLY,
    CRASHES_LATE,
    TURNS_UNHEALTHY,
    NEVER_STARTS,
    FAILS_AT_ONCE, /* the command "false" */
    OVERLOADS,     /* the dependency, which then stays away until no such process is left */
};

struct model_process {
    struct str task_id;
    struct str name; /* role/environment/job/instance; of the task of a transfer, "sender", "receiver" or "loader" */
    int job;         /* n for the job "j<n>", otherwise 0 */
    int instance, priority, agent;
    int cpus; /* whole ones */
    struct model_resources resources;
    struct model_reservation *volume; /* NULL: none */
    struct model_transfer *transfer;  /* NULL: it is an instance of a job */
    bool is_production;

    /* The hook `launch` may change these. */
    enum behavior behavior;
    bool has_check;      /* its status updates tell its health */
    bool has_dependency; /* its check has unlimited failures, and fails while the dependency is away */
    int64_t grace_ms;    /* from a kill to SIGKILL */
    int64_t shutdown_ms; /* that it needs after a kill; 0: a random time up to model.max_kill_ms */
    bool hangs;          /* none of its checks ends, although none has timed out yet */

    int state; /* RIG_STARTING and so on */
    bool is_alive, is_healthy;
    bool is_acknowledged;  /* the leader knows its present condition */
    int64_t check_request; /* that it has yet to answer; 0: none */
    bool is_written_off;   /* the master has lost its agent, so the scheduler may have replaced it */
    bool was_preempted, was_cut_short, was_drained_by_mesos;

    int64_t launched_ms, healthy_ms; /* healthy_ms: since when it has been running and healthy */
    int64_t killed_ms, exited_ms;    /* NOT_YET. A kill counts when it is sent, whether or not it arrives. */
    int64_t changes_ms, exits_ms;    /* when it starts, breaks or recovers, and when it exits; NOT_YET: never */
    int64_t destroyed_ms;            /* its children may write until then */
};

struct model_transfer {
    struct str id, instance;
    enum api_transfer_kind kind;
    struct model_process *tasks[TRANSFER_SIDES]; /* NULL: it is the client, or has not been launched */
    struct model_reservation *source, *target;   /* NULL: the side is the client, or has not begun */
    bool is_done[TRANSFER_SIDES];
    bool is_dump;               /* whoever begins the import of a dump sets this */
    bool is_corrupt;            /* the receiver gets other bytes than were sent */
    bool is_rehearsal;          /* its volume never becomes the instance's */
    bool has_succeeded;         /* by the word of the leader */
    int sent_mb, size_mb;       /* of the archive */
    int64_t began_ms, ended_ms; /* NOT_YET */
};

struct model_offer {
    struct str id; /* unset: the place is free */
    struct model_resources resources;
};

/* Agent i runs on "host<i>", in rack i % 2 until it moves. */
struct model_agent {
    struct str id, host;
    int generation; /* part of its id */
    bool has_moved;
    bool is_down;             /* it takes no calls, and has no offers */
    bool is_cut_off;          /* nor does anyone reach its processes */
    int64_t down_ms;          /* when it last went */
    int64_t lost_ms, back_ms; /* when the master gives it up, and when it returns by itself; NOT_YET: never */
    bool is_lost;
    struct model_offer offers[2];
    int64_t refused_until_ms;
};

/* Each may be NULL, and gets model.observer as its first argument. None may step the scheduler. */
struct model_hooks {
    /* The operations of a step, before its effects. */
    void (*step)(void *observer, const struct api_op *ops, uint32_t n);
    /* Not for the tasks of transfers. */
    void (*launch)(void *observer, struct model_process *p, const struct task *t);
    /* Before the kill takes effect, and again for each retry. */
    void (*kill)(void *observer, const struct model_process *p, bool is_lost);
    /* The leader is about to hear that the process has exited. */
    void (*exit)(void *observer, const struct model_process *p);
    /* Returns whether the coordinator agrees that role/environment/job/instance stops. */
    bool (*coordinator)(void *observer, struct str instance);
    bool (*lacks_secret)(void *observer, struct str name);
    /* A new scheduler is about to lead. */
    void (*lead)(void *observer);
    void (*offsite)(void *observer, const struct offsite_work *work);
};

/* A question of the leader, which the next tick answers. */
struct model_question {
    struct str subject; /* a task id, unset for all tasks; or an instance */
    uint64_t id;        /* of a question to a coordinator; 0: it is one to the master */
};

struct model {
    struct rig rig;
    struct rng rng;
    struct arena arena;
    char *why; /* the first violation, in 256 bytes */
    struct model_hooks hooks;
    void *observer;

    /* A simulation may change these at any time. */
    int tick_ms;
    int max_start_ms, max_kill_ms; /* a process starts, and exits after a kill, within these times */
    bool honours_revive;           /* in three of four seeds */
    bool takes_check_requests;     /* as mesos-local does */
    bool is_healed;                /* every process works, whatever its behavior */
    int64_t dependency_back_ms;    /* it is away until then */
    bool may_refuse_growth;        /* drop_percent has been set */
    int forget_percent;            /* of new volumes, whose agent crashes before it has read their creation */
    int drop_percent;              /* of operations on reservations, which the master drops */
    int crash_percent;             /* of ACCEPT calls, before or after which the leader crashes */
    int lost_kill_percent;         /* of first kills */
    int slow_kill_percent;         /* of processes, which use their whole grace period */

    int n_agents, agent_cpus;
    struct model_agent agents[MODEL_AGENTS];
    int n_processes, n_present, n_reservations, n_transfers, n_offers;
    struct model_process processes[MODEL_PROCESSES];
    struct model_process *present[MODEL_PROCESSES]; /* those that are alive, or whose exit is not acknowledged */
    struct model_reservation reservations[MODEL_RESERVATIONS];
    struct model_transfer transfers[MODEL_TRANSFERS];
    bool is_overloaded; /* the dependency */
    int64_t next_round_ms, next_request_ms, next_survey_ms;
    int64_t changed_ms; /* when a process was last launched or killed or has changed, or a transfer has moved */

    bool has_crashed; /* the leader's further calls are lost */
    bool is_connected;
    int n_crashes;
    int64_t failover_ms, connect_ms; /* the last failover, and when that leader has registered or will */
    struct secret_read read;         /* the open one; id 0: none */
    struct model_question *questions;
    uint32_t n_questions, cap_questions;
};

#define EACH_PROCESS(m, p)                                                                                             \
    for (struct model_process * (p) = (m)->processes; (p) < (m)->processes + (m)->n_processes; (p)++)
#define EACH_PRESENT(m, p)                                                                                             \
    for (struct model_process *const *at_##p = (m)->present, *(p);                                                     \
         at_##p < (m)->present + (m)->n_present && ((p) = *at_##p); at_##p++)

/* ---------------- time, calls and leaders ---------------- */

/* No agent has made an offer yet. */
struct model *model_new(uint64_t seed, const struct sched_config *config, int agents, int cpus, char why[256]);
/* The same for scripted users: ticks are short, processes start within 400 ms, and all agents have made an offer. */
struct model *model_new_brisk(uint64_t seed, const struct sched_config *config, int agents, int cpus, char why[256]);
void model_free(struct model *m);
/* After a violation it lets only one tick pass. */
void model_run(struct model *m, int64_t ms);
/* Uniform in [low, high]. */
int model_draw(struct model *m, int low, int high);
/* Keeps the first violation. */
void model_require(struct model *m, bool holds, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Prints a line with the time, if the variable TRACE is set. */
void model_trace(const struct model *m, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The same for the scheduler's log. */
void model_trace_scheduler(void);

/* getJobHistory compares all versions, so its work does not follow the tasks that it touches. */
enum { WORK_PER_VERSION = 50000 }; /* in basic blocks: test/lib/sched_rig.h */

/* These return whether the response, which is in rig.reply, is OK. In JSON arguments, ' stands for ". */
bool model_call(struct model *m, const char *method, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
bool model_call_with(struct model *m, const char *method, const void *args, const char *shown);

void model_fail_over(struct model *m);
/* The new leader has this state instead of that of the log. */
void model_restore(struct model *m, const struct store *state);
/* The new leader registers only after the pause. Meanwhile agents keep their updates, and the master drops its own. */
void model_fail_over_slowly(struct model *m, int64_t pause_ms);

/* ---------------- processes ---------------- */

/* The one that is alive, and among several the newest. `name` is role/environment/job/instance. NULL: there is none. */
struct model_process *model_process(struct model *m, struct str name);
/* It runs, passes its checks, and has not been told to stop. */
bool model_serves(const struct model_process *p);
/* Processes of the job "j<job>" that have not exited. */
int model_alive(const struct model *m, int job);
/* Whole CPUs, rounded up. */
int model_used_cpus(const struct model *m, int agent);

/* The process exits by itself, with RIG_FAILED or the like. The leader hears of it in the next tick, or at once. */
void model_exit(struct model *m, struct model_process *p, int state);
void model_exit_now(struct model *m, struct model_process *p, int state);
/* The checks of a healthy process fail for so long. */
void model_fail_checks(struct model *m, struct model_process *p, int64_t ms);

/* ---------------- volumes and transfers ---------------- */

/* The one with the current data of role/environment/job/instance. NULL: there is none. */
struct model_reservation *model_volume(struct model *m, struct str instance);
/* The transfer that the leader has under this id. Its client, if it has one, connects now. */
struct model_transfer *model_transfer(struct model *m, struct str id);

/* ---------------- agents ---------------- */

/* The agent dies with its processes, and the master reports them lost. */
void model_lose_agent(struct model *m, int agent);
/* The same, but its processes go on behind the partition. */
void model_partition_agent(struct model *m, int agent);
/* The agent's own process is down, while its tasks run and talk. The master gives it up after 75 to 90 seconds. */
void model_stop_agent(struct model *m, int agent);
/* With a new id, its processes are gone. */
void model_return_agent(struct model *m, int agent, bool with_new_id);
/* The agent, the master and the leader restart together. The agent's tasks are gone, and no one reports them. */
void model_cut_power(struct model *m, int agent);
/* The agent restarts in the other rack, and keeps its processes. */
void model_move_agent(struct model *m, int agent);
/* Mesos announces maintenance of the agent that begins at start_ms. */
void model_announce_maintenance(struct model *m, int agent, int64_t start_ms);

#endif
