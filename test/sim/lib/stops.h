/* Judges each stop of an instance by what follows on the agents of lib/model.h. The replicated log tells it only what
 * users see too: when and why a task is told to stop, and the states of updates and hosts.
 *
 * A stop opens a debt, which the next launch of that instance pays. stops.c judges the debts:
 *
 *   successor  no instance is stopped for a successor that cannot start
 *   room       freed room goes to its beneficiary or a more important task, and nothing is stopped twice for it
 *   readiness  both hold for an instance whose readiness check is failing
 *   move       both hold for a transfer, from its end on, whether it has succeeded or failed
 *
 * These four hold up to one fault between two rests. After several, any instance may get scarce room, so an unpaid debt
 * is left to the rule `waiting` of lib/rest.c.
 *
 * stop_rules.c judges the moment of the decision:
 *
 *   budget     all causes together leave at most one instance of a job unavailable
 *   policy     a drain and a move respect the job's SLA policy
 *   surge      an extra serves for each instance that an update or a drain replaces, unless the user was told
 *   data-last  a drain stops an instance with `data` only when no task that can move is left on any of its hosts
 *   move-size  a move stops no instance whose files are known not to fit
 *   switch     a move or an import does not switch to an agent that is down or drained
 *   drained    no host is DRAINED while a process runs there, be it the task of a transfer
 *   rollback   a rollback leaves no instance down on the version that it undoes */
#ifndef AURORA_SIM_STOPS_H
#define AURORA_SIM_STOPS_H

#include "test/sim/lib/model.h"

enum { STOPS_AGENTS = 3, STOPS_JOBS = 10, STOPS_INSTANCES = STOPS_AGENTS, POLICY_DURATION_MS = 3000 };

enum stop_kind { BY_UPDATE, BY_RESTART, BY_DRAIN, BY_TRANSFER, BY_LOSS, STOP_KINDS };

/* Why a debt may stay unpaid. stops.c names the rule of the manual for each. */
enum excuse {
    NO_EXCUSE,
    EXCUSE_PREEMPTOR,
    EXCUSE_DRAIN,
    EXCUSE_SECRET,
    EXCUSE_VERSION,
    EXCUSE_CONSENT,
    EXCUSE_FAULTS,
    EXCUSES
};

struct stop_debt {
    const struct model_process *stopped; /* NULL: there is no debt */
    enum stop_kind kind;
    enum excuse excuse;
    bool was_unready;
    int64_t since_ms;
    int64_t unreachable_ms;            /* when an agent that may have its room was last down */
    const struct model_process *taker; /* the first of another job that was launched on its agent since */
};

/* The job web/prod/NAME. Its command is "@" and the number of its version. */
struct judged_job {
    const char *name;
    int instances; /* at most STOPS_INSTANCES; 0: its stops are not judged */
    bool is_production;
    bool has_data, is_per_agent, is_cron, has_surge;
    bool has_limit; /* max_unavailable is 1; otherwise only the batch of an update is */
    enum { NO_POLICY, COUNT_POLICY, COORDINATOR_POLICY } policy; /* the count is one less than the instances */

    /* What its user has done. */
    bool is_mixed;                /* its versions may differ in their size or their agents */
    bool cannot_start;            /* its newest version lacks a secret, or fits on no agent */
    int64_t secret_gone_ms;       /* 0: it has its secret */
    bool consents[STOP_KINDS];    /* with even_if_blocked */
    bool lacks_surge[STOP_KINDS]; /* by the word of the plan or the dry run */
    int version;                  /* of the last update; 0: it is not a new one */
    int n_restarts_asked;
    bool is_restarting; /* a restart has been accepted, and was not over at the last rest */

    /* What has been seen. */
    bool is_updating, is_rolling_back;
    int64_t update_ended_ms;
    const struct model_process *latest[STOPS_INSTANCES];
    const struct model_process *replaced[STOPS_INSTANCES]; /* for which an extra stands in; NULL: none */
    bool lost_room[STOPS_INSTANCES];                       /* of these: it was drained, or its debt is excused */
    int64_t agreed_ms[STOPS_INSTANCES];                    /* by the coordinator */
    int n_restarts[STOPS_INSTANCES];
    struct stop_debt debts[STOPS_INSTANCES];
};

struct stop_counts {
    int n_stops;
    int n_excused[EXCUSES]; /* of the stops */
    int n_unpaid[EXCUSES];  /* of those */
    int n_victims, n_excused_victims;
};

struct stops {
    struct model *m;
    struct judged_job jobs[STOPS_JOBS];
    struct stop_counts *counts;
    bool is_closed[STOPS_AGENTS];            /* a user has asked for its drain */
    int64_t closed_ms[STOPS_AGENTS];         /* when that was */
    int64_t drained_ms[STOPS_AGENTS];        /* since when it is DRAINED; 0: it is not */
    int n_victims, production_cpus_launched; /* since the last rest */
    int n_faults;                            /* since the last rest, failovers included */
    bool has_victims_of_wait;                /* since the last rest, a task was preempted for one that still ran */
    int64_t failover_ms;                     /* the last one that n_faults includes */
    struct seen_process {
        struct judged_job *job; /* NULL: it is the task of a transfer */
        int version;
        bool is_doomed;           /* the scheduler has decided to stop it */
        int64_t unjudged_loss_ms; /* when it was lost, if that has opened no debt */
    } seen[MODEL_PROCESSES];
};

#define EACH_JUDGED_JOB(x, j) for (struct judged_job * (j) = (x)->jobs; (j) < (x)->jobs + STOPS_JOBS; (j)++)

static inline struct seen_process *stops_seen(struct stops *x, const struct model_process *p)
{
    return &x->seen[p - x->m->processes];
}

static inline bool stops_is_bound(const struct judged_job *j)
{
    return j->has_data || j->is_per_agent;
}

/* placement.md, "What is promised". */
static inline bool stops_had_several_faults(const struct stops *x)
{
    return x->n_faults > 1;
}

/* NULL: the instance has no process that is alive. */
struct model_process *stops_process(struct stops *x, const struct judged_job *j, int instance);
/* The newest one of the process's instance; NULL: there is none. */
const struct model_transfer *stops_transfer(const struct stops *x, const struct model_process *p);
/* The agent of the process, or that to which a transfer has since taken its instance. */
int stops_home(const struct stops *x, const struct model_process *p);

/* ---- for the hooks of the model, and after each tick ---- */
void stops_on_step(struct stops *x, const struct api_op *ops, uint32_t n);
void stops_on_launch(struct stops *x, const struct model_process *p, const struct task *t);
void stops_on_kill(struct stops *x, const struct model_process *p);
void stops_on_tick(struct stops *x);

/* ---- what users and faults are about to do ---- */
/* For each fault except a failover, which stops_on_tick() notices itself. */
void stops_before_fault(struct stops *x);
/* The instances on the agent must get their places back. */
void stops_before_reboot(struct stops *x, int agent);
void stops_before_drain(struct stops *x, int agent);
void stops_before_secret_goes(struct stops *x, struct judged_job *j);
/* The job's next tasks need so many CPUs; INT32_MAX: they fit nowhere. */
void stops_before_growth(struct stops *x, struct judged_job *j, int cpus);
/* A production task may no longer want the room for which it has preempted. */
void stops_excuse_victims(struct stops *x);

/* Checks the number of victims, and begins a new count of victims and faults. */
void stops_at_rest(struct stops *x);
void stops_print_counts(const struct stop_counts *counts);

/* ---- stop_rules.c, for stops.c ---- */
/* The processes that serve, or whose exit is still on its way to the scheduler. */
int stops_count_serving(struct stops *x, const struct judged_job *j, int from_instance, int64_t for_ms);
/* The process is doomed already, and its debt is not open yet. */
void stops_judge_decision(struct stops *x, const struct model_process *p, enum stop_kind kind);
void stops_judge_rollback(struct stops *x, const struct judged_job *j);
void stops_judge_hosts(struct stops *x);

#endif
