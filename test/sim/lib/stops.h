/* Judges each stop of an instance by what follows on the agents of lib/volume_agents.h. The replicated log tells it
 * only why a kill was sent.
 *
 * A stop opens a debt, which the next launch of that instance pays. The debt is excused only by what the scheduler
 * could not foresee, such as a fault after the stop, or by a more important task.
 *
 *   successor  no instance is stopped for a successor that cannot start
 *   room       freed room goes to its beneficiary or a more important task, and nothing is stopped twice for it
 *   budget     all causes together leave at most one instance of a job unavailable */
#ifndef AURORA_SIM_STOPS_H
#define AURORA_SIM_STOPS_H

#include "test/sim/lib/volume_agents.h"

enum { STOPS_JOBS = 10, STOPS_INSTANCES = VOLUME_AGENTS };

struct stop_debt {
    const struct model_process *stopped; /* NULL: there is no debt */
    enum api_schedule_status cause;      /* LOST for a reboot */
    int64_t since_ms;
    const struct model_process *taker; /* the first of another job that was launched on its agent since */
};

/* The job web/prod/NAME. */
struct judged_job {
    const char *name;
    int instances; /* at most STOPS_INSTANCES; 0: its stops are not judged */
    bool is_production;
    bool is_bound;        /* its instances cannot leave a drained agent */
    bool has_limit;       /* max_unavailable is 1; otherwise only the batch of an update is */
    bool has_grown;       /* so an update may need the room of several instances */
    bool cannot_start;    /* its newest version lacks a secret, or fits on no agent */
    int64_t excused_ms;   /* stops until then open no debt */
    int n_restarts_asked; /* by the user */
    int n_restarts[STOPS_INSTANCES];
    struct stop_debt debts[STOPS_INSTANCES];
};

struct stops {
    struct volume_agents *m;
    struct judged_job jobs[STOPS_JOBS];
    int n_seen; /* processes */
    bool was_killed[MODEL_PROCESSES];
    int64_t changed_ms; /* the last launch or kill */

    /* Since the last rest. */
    int n_victims, production_cpus_launched;
    bool victims_are_excused;

    int n_paid, n_excused; /* debts */
};

/* Records a violation, unless the variable RULE names another rule. */
void stops_violate(struct stops *x, const char *rule, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* NULL: the instance has no process that is alive. */
struct model_process *stops_process(struct stops *x, const struct judged_job *j, int instance);

void stops_observe(struct stops *x, const struct effect *e);
/* The instances on the agent are about to die, and must get their places back. */
void stops_before_reboot(struct stops *x, int agent);
/* Drops the job's debts, and those of the next `ms`, in which the scheduler may not have the news yet. */
void stops_excuse(struct stops *x, struct judged_job *j, int64_t ms);
void stops_check_debts(struct stops *x);
void stops_check_victims_at_rest(struct stops *x);

#endif
