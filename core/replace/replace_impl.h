/* Inside core/replace. */
#ifndef AURORA_CORE_REPLACE_REPLACE_IMPL_H
#define AURORA_CORE_REPLACE_REPLACE_IMPL_H

#include "core/replace/replace.h"

enum { GATE_IDLE_MS = 2 * 60 * 1000 };  /* after which the gate forgets an unused job or read of secrets */
enum { REACH_PATIENCE_MS = 30 * 1000 }; /* after its watch, for which an edge may fail to connect to a task */
#define GATE_NEVER INT64_MIN

enum gate_check {
#define CHECK(name, ...) CHECK_##name,
#define RIVAL(...)
#define CAUSE(...)
#include "core/replace/causes.def"
};

enum gate_rival {
#define CHECK(...)
#define RIVAL(name, ...) RIVAL_##name,
#define CAUSE(...)
#include "core/replace/causes.def"
    RIVALS
};

extern const struct gate_cause_row {
    const char *log_name, *noun;
    enum replacement_party party;
    enum api_schedule_status to;
    unsigned checks, rivals; /* as bits */
} gate_causes[];

static inline bool gate_checks(const struct replacement_request *w, enum gate_check check)
{
    return gate_causes[w->cause].checks >> check & 1;
}

static inline enum replacement_party party_of(const struct replacement_request *w)
{
    return gate_causes[w->cause].party;
}

struct gate {
    struct map jobs;
    uint32_t n_replacements, n_in_line;
    struct replacement *due; /* the replacements that are due for an attempt, or for a look at their next task */
    struct sched_timer work;
    struct map secrets; /* successor.c */
    struct map surging; /* jobs with extra instances: surge.c */
    struct coordinators *coordinators;
    sla_goal_fn goal_of;
    void (*end_restart)(struct sched *s, const struct api_job_key *job);
    uint64_t n_reads; /* of secrets */
    bool is_closing;
};

/* Times are on the monotonic clock, or GATE_NEVER. */
struct gated_job {
    struct map_link by_text; /* first member */
    struct api_job_key *key;
    struct map replacements[PARTIES]; /* by instance */
    uint32_t n_replacements, n_wanting_extras;
    struct replacement *line;  /* the replacements that wait for other instances of the job, the oldest first */
    struct replacement *stuck; /* the replacements that need attention, the oldest first */
    int64_t used_ms;
    int64_t reconciled_ms; /* when Mesos was asked about its tasks */
    int64_t waiting_ms;    /* since when it has been waiting for a replacement */
    struct sched_timer idle;
    struct arena arena;
};

/* engine.c */
struct gated_job *gated_job_of(struct sched *s, const struct job *j);
/* NULL: the engine knows nothing of the job. */
struct gated_job *gated_job_find(const struct sched *s, struct str job);
/* The party's replacement for the instance, at any stage; NULL: none. `g` may be NULL. */
struct replacement *replacement_find(const struct gated_job *g, int32_t instance, enum replacement_party party);
/* Reviews the replacement and makes an attempt, or looks at its next task; then tells the cause. It may free `r`. */
void replacement_advance(struct sched *s, struct replacement *r);
/* Schedules replacement_advance() for the next step that has the capacity. */
void replacement_wake(struct sched *s, struct replacement *r);
/* Wakes the replacements of the job that wait for an image. */
void gate_on_pull_end(struct sched *s, const struct api_job_key *job);
/* A room_request.on_turn. */
void replacement_on_turn(struct sched *s, struct room_wait *room, bool has_new_status);

/* gate.c */
/* Runs the checks of the cause. Sets *ret_why if the verdict has details. */
enum gate_verdict gate_check(struct sched *s, struct replacement *r, struct str *ret_why);
/* Lets the successor wait for room, without any other check. */
void gate_collect(struct sched *s, struct replacement *r);
/* Hands the room to the instance, and stops its task. gate_check() must have just allowed that. */
void gate_stop(struct sched *s, struct replacement *r);

/* images.c */
/* The check IMAGE, on the agent of the successor's hold. Sets *ret_why with GATE_WAITS_FOR_LAUNCH. */
enum gate_verdict image_check(struct sched *s, struct replacement *r, struct str *ret_why);
/* Follows the stop: the successor prefers the agent that has passed the check, unless placement must choose. */
void image_bind_successor(struct sched *s, const struct replacement_request *w);

/* outages.c */
/* The check LOCK. Sets *ret_why with GATE_WAITS_FOR_LOCK. */
enum gate_verdict outage_check(struct sched *s, const struct replacement_request *w, struct str *ret_why);
/* The same, but it does not take a lock that is free. */
enum gate_verdict outage_check_holders(struct sched *s, const struct replacement_request *w, struct str *ret_why);

/* waits.c */
void wait_note(struct sched *s, struct replacement *r, enum gate_verdict v, struct str why);
void wait_set_stuck(struct sched *s, struct replacement *r, bool is_stuck);

/* watch.c */
/* The delay after which watch_judge() may give another result for an unchanged task; INT64_MAX: never. */
int64_t watch_next_ms(const struct sched *s, const struct replacement *r);

/* successor.c */
/* "With 2 CPUs, ..., it MISFIT or elsewhere" */
struct str successor_describe(struct sched *s, const struct config *config, const char *misfit);
void successor_release(struct sched *s);

/* budget.c */
/* Whether the job can do without the task. Starts the extras that this needs, but asks no coordinator. Clears
 * limits->surge unless an extra stands in for the task, or is awaited. */
enum gate_verdict budget_check(struct sched *s, const struct replacement_request *w, struct gate_limits *limits);
/* Whether the job's limits and its coordinator have a say: the task is available, or may become so again. */
bool budget_covers(const struct sched *s, const struct replacement_request *w);
/* Whether the task is unhealthy, and the cause must assume that it will recover. */
bool budget_expects_recovery(const struct sched *s, const struct replacement_request *w, const struct task *t);
/* A preemption_budget_fn: how many more tasks of the job may stop within max_unavailable; INT32_MAX: no limit. */
int32_t budget_left(struct sched *s, const struct task *t);
/* Whether the states of the job's tasks are current. If not, Mesos is asked about them. */
bool gate_knows_what_runs(struct sched *s, const struct job *j);
/* When the instance's outage began, on the wall clock. `t` is its task, which does not run healthy. */
int64_t sla_outage_began_ms(struct sched *s, const struct task *t);

/* coordinator.c */
void coordinators_init(struct sched *s);
void coordinators_release(struct sched *s);
/* Asks the coordinator. This check is last because a coordinator may act on its consent, as by moving a primary. */
enum gate_verdict coordinator_check(struct sched *s, struct replacement *r, const struct api_sla_policy *policy);
/* Ends the agreement, if there is one, and the wait for a busy coordinator. */
void consent_drop(struct replacement *r);
/* Handles EV_COORDINATOR. */
void coordinator_answered(struct sched *s, const struct sched_event *ev);

/* coordinator_wire.c */
/* cluster/role/environment/name/instance */
struct str coordinator_task_key(const struct sched *s, const struct task *t, struct arena *a);
struct str coordinator_url(struct str url, struct str task_key, struct arena *a);
struct str coordinator_request(const struct task *t, struct str task_key, int64_t countdown_ms, struct arena *a);
/* Whether the answer is a JSON object in which the member `key` is true. */
bool coordinator_agrees(struct str answer, struct str key, struct arena *a);

#endif
