/* The engine inside the scheduler, and how the parts of the scheduler plug into it. For core/ only.
 *
 * A step runs one event to its end. The handler of the event changes tasks through core/tasks/tasks.h and hosts through
 * host_save(). Each change is applied to the store and recorded at once. When the handler has returned, the changes are
 * announced to all features, in the order in which they happened; that may cause further changes, which are announced
 * too. */
#ifndef AURORA_CORE_SCHED_SCHED_IMPL_H
#define AURORA_CORE_SCHED_SCHED_IMPL_H

#include "core/base/map.h"
#include "core/base/rng.h"
#include "core/base/timers.h"
#include "core/sched/hooks.h"
#include "core/sched/sched.h"
#include "core/sched/step.h"
#include "core/sched/task_fsm.h"
#include "core/store/store.h"
#include "core/store/task.h"

/* ---------------- changes ---------------- */

struct task_changed {
    const struct task *task; /* as of the change; its last version if it was deleted. A counted reference. */
    int from;                /* enum api_schedule_status; -1: replayed from the log before this process led */
    bool deleted;
    bool is_rewrite; /* it has no new event: task_rewrite(), task_set_command_runs() */
};

static inline bool task_was_in(const struct task_changed *c, uint32_t states)
{
    return c->from >= 0 && status_in((enum api_schedule_status)c->from, states);
}

static inline bool task_has_left(const struct task_changed *c, uint32_t states)
{
    return task_was_in(c, states) && (c->deleted || !status_in(c->task->status, states));
}

struct host_changed {
    struct str host; /* store_host() knows the new attributes and mode */
    bool is_new;
    bool mode_changed;
};

/* ---------------- features ---------------- */

struct command;

/* A part of the scheduler that the engine does not need to know: placement, pruning, reconciliation, ...
 * core/features.c and core/platform/features.c list them; they are called in that order. Any function may be NULL. */
struct sched_feature {
    /* Tasks in these states are announced to the feature when this process begins to lead, with from = -1, the oldest
     * first, as if they had just changed. Most tasks run, and nobody acts on that: a new leader must answer before it
     * has gone through all of them. */
    uint32_t replayed_states;
    bool hears_rewrites; /* on_task_changed() is also called for them, with from = the task's state */
    /* FEATURE_STATE(). The engine allocates it zeroed before init(), and frees it after all features are released. */
    struct feature_state {
        size_t pointer_at, size;
    } state;

    void (*init)(struct sched *s);
    /* Must free what the state points to, also in the middle of its work. All timers have been cancelled. */
    void (*release)(struct sched *s);
    /* Every event but EV_TIMER, after the engine has handled it. */
    void (*on_event)(struct sched *s, const struct sched_event *ev);
    void (*on_leading)(struct sched *s); /* in place of on_event(), for a feature that needs only EV_LEADING */
    void (*on_task_changed)(struct sched *s, const struct task_changed *c);
    void (*on_host_changed)(struct sched *s, const struct host_changed *c);
    /* These two are called immediately, and must not change tasks. See instances_created() and job_changed(). */
    void (*on_instances_created)(struct sched *s, const struct config *config, uint32_t n, int32_t version);
    void (*on_job_changed)(struct sched *s, const struct api_job_key *key);
    /* A command is about to accept this valid config. The feature may warn, or fail the command and return false. */
    bool (*accepts_config)(struct command *c, const struct api_task_config *task);
    /* All changes of the step have been announced: the last chance to add effects. Must not change tasks. */
    void (*on_step_end)(struct sched *s);

    /* The scheduler's questions. core/sched/hooks.h explains each. */
    bool (*on_deployment)(struct command *c, enum deploy_phase phase, const struct deployed_job *job);
    bool (*accepts_environment)(struct command *c, struct str role, struct str environment);
    bool (*delays_stop)(const struct sched *s, const struct task *t);
    struct task_reach (*reach)(const struct sched *s, const struct task *t);
    /* With REQUESTS_REJECTED it sets *ret_why, unless that and `a` are NULL. */
    enum request_verdict (*judge_requests)(const struct sched *s, const struct task *t, struct arena *a,
                                           struct str *ret_why);
    struct str (*job_fact)(struct sched *s, const struct api_job_key *key, enum job_fact fact, struct arena *a);
    struct str_list (*urls)(const struct sched *s, const struct api_task_config *task, struct arena *a);
    struct str_list (*kept_secrets)(const struct sched *s, const struct api_job_key *key, struct arena *a);
    struct str (*withholds_secret)(const struct sched *s, const struct api_task_config *task, struct str name,
                                   struct arena *a);
};
/* `member` is the feature's pointer in struct sched. */
#define FEATURE_STATE(member)                                                                                          \
    {                                                                                                                  \
        offsetof(struct sched, member), sizeof(*((struct sched *)NULL)->member)                                        \
    }

extern const struct sched_feature *const sched_features[]; /* ends with NULL */

/* What is built on top of the scheduler. core/platform defines it; a program without the platform defines it empty. */
extern const struct sched_extension {
    const struct added_feature {
        const struct sched_feature *feature;
        const struct sched_feature *after; /* one of sched_features. The rows are in its order. */
    } * features;
    uint32_t n_features;
    /* Indexed by enum api_method; may be NULL. A row with only `run` replaces the handler of the scheduler's row. */
    const struct method *methods;
} sched_extension;

enum { MAX_FEATURES = 80 };

extern const struct sched_feature task_timers_feature, history_feature, task_stats_feature, brake_feature,
    downloads_feature;

/* ---------------- timers ---------------- */

/* Some timers make sense only while tasks can be launched, killed and heard of. They wait until the framework has
 * registered for the first time since this process leads. */
enum timer_needs { TIMER_NEEDS_NOTHING, TIMER_NEEDS_FRAMEWORK, TIMER_NEEDS };

struct sched_timer;
/* The timer is not set when it is called, and may be set again or freed. */
typedef void (*sched_timer_fn)(struct sched *s, struct sched_timer *t);
struct sched_timer {
    struct timer timer;
    enum timer_needs needs;
    sched_timer_fn fire;
};

/* Sets or moves t. A delay below 0 counts as 0, one above LIMIT_TIMER_DELAY_MS as that. Without `fire`, it only
 * causes a step. */
void sched_timer_set(struct sched *s, struct sched_timer *t, enum timer_needs needs, int64_t delay_ms,
                     sched_timer_fn fire);
void sched_timer_cancel(struct sched *s, struct sched_timer *t);
static inline bool sched_timer_is_set(const struct sched_timer *t)
{
    return timer_is_set(&t->timer);
}
/* For the engine: the next deadline of those that may run now, and running the first one that is due. */
int64_t sched_timers_next(const struct sched *s);
bool sched_timers_run_one(struct sched *s);

/* ---------------- the rest ---------------- */

/* mesos.TaskStatus.Source */
enum { SOURCE_MASTER, SOURCE_SLAVE, SOURCE_EXECUTOR, STATUS_SOURCES };

struct sched_counters {
    struct stat *illegal_transitions, *timed_out_tasks, *kill_retries, *tasks_pruned, *lost_tasks;
    struct stat *explicit_runs, *implicit_runs;
    struct stat *slaves_lost, *executors_lost, *disconnects, *reregisters, *registered, *status_updates;
    struct stat *accept_races; /* launches on an offer that Mesos had taken back */
    struct stat_histogram *start_time;
    struct {
        struct stat_timer *time, *alias; /* the alias has no "_requests" in its names */
        struct stat_percentiles *percentiles;
    } delivery[STATUS_SOURCES]; /* of status updates; NULL: none so far */
};

struct status_gauge {
    struct store *const *store; /* it may be replaced */
    enum api_schedule_status status;
};

struct table_gauge {
    struct store *const *store;
    enum store_table table;
};

struct sched {
    struct sched_config config;
    struct stats *stats;
    struct sched_counters count;
    struct status_gauge gauges[TASK_STATES];
    struct table_gauge table_gauges[STORE_TABLES];
    struct store *store;
    struct rng rng;
    bool group_is_mixed;      /* see core/sched/group_support.h */
    bool group_is_behind;     /* likewise */
    bool leading;             /* EV_LEADING has come */
    int64_t leading_ms;       /* when, on the monotonic clock */
    bool registered;          /* EV_REGISTERED has come at least once since */
    bool framework_is_new;    /* the latest EV_REGISTERED has replaced the stored id */
    bool connected;           /* no EV_DISCONNECTED has come after the latest EV_REGISTERED */
    int64_t connected_ms;     /* of the latest EV_REGISTERED, on the monotonic clock */
    int64_t mono_ms, wall_ms; /* of the step in progress */
    struct step step;
    struct long_command *long_commands; /* those in progress: core/sched/long_command.h */
    struct parked_call *parked_calls;   /* core/sched/parked_calls.h */
    size_t promised_bytes;              /* that jobs in the making will add to the store */
    struct long_command *preparing;     /* the one that the large transaction belongs to */
    bool command_had_turn;              /* in the last EV_TIMER */
    struct {
        struct change *v; /* a queue: [at, n) */
        uint32_t at, n, cap;
        const struct sched_feature *listeners[64]; /* those with on_task_changed, and then NULL */
    } changes;
    struct timers timers[TIMER_NEEDS];
    const struct sched_feature *features[MAX_FEATURES + 1]; /* with those of the extension, and then NULL */
    const struct sched_feature *hooked[MAX_FEATURES + 1];   /* those for which feature_has_hooks(), and then NULL */

    /* The state of each feature; only the feature knows what is inside. */
    struct task_timer *task_timers; /* those that are set */
    struct map strays;
    struct map members;       /* core/tasks/group_status.h */
    struct map failing_tasks; /* core/tasks/failed_checks.h */
    struct passed_checks *passed_checks;
    struct downloads *downloads;
    struct placement *placement;
    struct storage_checks *storage_checks;
    struct directory_upkeep *directory_upkeep;
    struct file_searches *file_searches;
    struct sched_timer *secret_expiry; /* core/secrets/deleted.h */
    struct reconcile *reconcile;
    struct history *history;
    struct gate *gate;
    struct usage_rows *usage_rows;
    struct traffic *traffic;
    struct error_rates *error_rates;
    struct cron *cron;
    struct usage_stats *usage_stats;
    struct updates *updates;
    struct update_history *update_history;
    struct restarts *restarts;
    struct map handovers;
    struct map ailing_jobs;
    struct roster *roster;
    struct absent_hosts *absent_hosts;
    struct per_agent *per_agent;
    struct maintenance *maintenance;
    struct preemption *preemption;
    struct black_holes *black_holes;
    struct brake *brake;
    struct map full_disks; /* by host; only stored ones, which bounds it */
    struct map memory_kills;
    struct records *records;
    struct routes *routes;
    struct edges *edges;
    struct addresses *addresses;
    struct misleading_names *misleading_names;
    struct shared_users *shared_users;
    struct kept_ports *kept_ports;
    struct volumes *volumes;
    struct operations *operations;
    bool release_turn_is_taken; /* in this step */
    struct verdicts *verdicts;
    struct secret_watch *secret_watch;
    struct host_checks *host_checks;
    struct notices *notices;
    struct route_certificates *certificates;
    struct offsite *offsite;
    struct problems *problems;
    struct agent_problems *agent_problems;
    struct time_limits *time_limits;
    struct map maintenance_calendar; /* least recently announced first */
};

/* Truncated binary back-off: the first delay is in [initial, 2 initial], each later one 1 to 2 times the last. */
int64_t truncated_backoff(struct sched *s, int64_t last, int64_t initial, int64_t max);

/* For how long the task has been in its state. The clock of an earlier leader may have been ahead of ours. Then it is
 * at least as long as this process leads. */
int64_t task_age_ms(const struct sched *s, const struct task *t);

/* Since when status updates have been arriving without interruption, on the monotonic clock; now, if they are not. */
static inline int64_t sched_connected_since(const struct sched *s)
{
    return s->connected ? s->connected_ms : s->mono_ms;
}

/* sched_changes.c */
void task_changed(struct sched *s, const struct task *t, int from, bool deleted);
void task_rewritten(struct sched *s, const struct task *t);
/* A command or a cron run has stored n new instances, as this version of the job; 0: the version has not changed. */
void instances_created(struct sched *s, const struct config *config, uint32_t n, int32_t version);
/* The job's record or the state of its update has changed. */
void job_changed(struct sched *s, const struct api_job_key *key);
/* Stores a host's attributes and mode, unless they are stored like that already. */
void host_save(struct sched *s, struct api_host_attributes *h);
/* Announces all changes to all features until there are no more. */
void changes_announce(struct sched *s);

/* hooks.c: whether the feature answers any of the scheduler's questions. A new hook must be added there. */
bool feature_has_hooks(const struct sched_feature *f);

/* counters.c */
void sched_counters_init(struct sched *s);

/* command.c */
void command_run(struct sched *s, const struct sched_event *ev, int64_t arrived_ms);

#endif
