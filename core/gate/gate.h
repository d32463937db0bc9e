/* The one gate for stopping an instance on purpose: see README.md. */
#ifndef AURORA_CORE_GATE_GATE_H
#define AURORA_CORE_GATE_GATE_H

#include "core/placement/fit/room_wait.h"
#include "core/sched/command.h"
#include "core/thrift/availability_options.h"

extern const struct sched_feature gate_feature;

enum gate_cause {
#define CHECK(...)
#define CAUSE(name, ...) GATE_##name,
#include "core/gate/causes.def"
};

/* The extra instances that must stand in for the task: core/gate/surge.h. */
struct surge_terms {
    int32_t n;             /* how many the job gets; 0: it needs none */
    struct config *config; /* of those that are started */
    int64_t watch_ms;      /* for how long an extra must have been available */
    /* If set, only an extra with this config lets the task go, and the job may have so many with all configs. The
     * others still stand in for instances that are down. */
    int32_t limit_with_others;
    /* Whether an unavailable instance needs no extra in its place. NULL stands for surge_gave_up_on(). */
    bool (*is_excused)(struct sched *s, const struct task *t, const void *arg);
    const void *arg;
};

typedef void (*gate_ask_fn)(struct sched *s, const struct task *t);

struct gate_request {
    enum gate_cause cause;
    const struct task *task;
    struct str message;                     /* of the task's event */
    struct config *successor;               /* of the instance's next task; NULL: it gets none */
    bool even_if_blocked;                   /* the user accepts a successor that cannot start */
    fit_leaves_fn leaves;                   /* tasks of the job that will make room for the successor; may be NULL */
    void *arg;                              /* must last until the request has passed or is withdrawn */
    int32_t batch;                          /* how many instances the caller replaces at a time */
    const struct api_sla_policy *policy;    /* may be NULL */
    struct max_unavailable max_unavailable; /* holds in addition to the policy */
    struct surge_terms surge;
    int64_t countdown_ms;    /* for coordinators: until the task is stopped anyway; -1: never */
    bool spares_coordinator; /* an early retry: a coordinator is not asked again */
    gate_ask_fn ask_again;   /* called when a coordinator has agreed, or there is news about room; may be NULL */
};

enum gate_verdict {
    GATE_ALLOWS,
    GATE_WAITS_FOR_MESOS,       /* to confirm which tasks of the job are running */
    GATE_WAITS_FOR_BUDGET,      /* of max_unavailable */
    GATE_WAITS_FOR_REPLACEMENT, /* no policy applies to the service, so it moves one instance at a time */
    GATE_WAITS_FOR_POLICY,      /* a count or a percentage */
    GATE_WAITS_FOR_COORDINATOR,
    GATE_WAITS_FOR_EXTRA, /* to become available */
    GATE_WAITS_FOR_SURGE_QUOTA,
    GATE_WAITS_FOR_WATCH,
    GATE_WAITS_FOR_BATCH,
    /* From here on they concern the successor. */
    GATE_WAITS_FOR_ANSWER, /* secrets are being read, or its turn in the queue has yet to come */
    GATE_WAITS_FOR_OFFERS,
    GATE_WAITS_FOR_CLEARING, /* tasks that are stopping, or will be preempted, have its room */
    /* From here on they need attention. */
    GATE_WAITS_FOR_QUOTA,
    GATE_WAITS_FOR_LAUNCH,
    GATE_WAITS_FOR_ROOM,
};

/* Stops the task and holds room for its successor, if the checks of the cause pass. Otherwise the task waits, and the
 * caller asks again or withdraws. */
enum gate_verdict gate_stop(struct sched *s, const struct gate_request *q);
/* Whether the gate will call ask_again when the room is there. Asking earlier only renews the request. */
static inline bool gate_waits_in_queue(enum gate_verdict v)
{
    return v == GATE_WAITS_FOR_CLEARING || v == GATE_WAITS_FOR_ROOM;
}
/* Lets the successor collect its room while the caller turns to other instances. The request needs no renewal, and must
 * be withdrawn. ask_again is also called when the task stops for another cause. */
void gate_defer(struct sched *s, const struct gate_request *q);
/* When to ask again, if `n_waiting` callers do the same; -1: at the interval that the flags set for SLA policies. */
int64_t gate_retry_ms(enum gate_verdict v, int64_t n_waiting);
/* Whether anything is lost by stopping the task for this successor, should that not start. */
bool gate_protects(struct sched *s, const struct task *t, const struct config *successor);

/* ---- waits.c. `t` may be NULL. ---- */

void gate_withdraw(struct sched *s, const struct task *t, enum gate_cause cause);
/* The successor's entry in the queue; NULL: it has none. */
const struct room_wait *gate_room(const struct sched *s, const struct task *t, enum gate_cause cause);
/* Completes "Instance N ..."; NULL if the task is not waiting. */
const char *gate_why(const struct sched *s, const struct task *t, enum gate_cause cause);
/* The same in sentences, with the instance that is awaited. */
struct str gate_explain(const struct sched *s, const struct task *t, enum gate_cause cause, struct arena *a);
/* The oldest wait of the job (role/environment/name) that needs attention, or NULL. */
const struct gate_wait *gate_holdup(const struct sched *s, struct str job);
struct str gate_holdup_text(const struct sched *s, const struct gate_wait *w, struct arena *a);
/* The successor for which no agent has room; NULL if the wait has another reason. */
struct config *gate_holdup_successor(const struct gate_wait *w);

/* ---- successor.c. Strings are in the step's scratch memory. ---- */

/* The check LAUNCH. Sets *ret_why with GATE_WAITS_FOR_LAUNCH. *ticket starts as 0, and must be kept between calls. */
enum gate_verdict gate_check_launch(struct sched *s, struct config *config, uint64_t *ticket, struct str *ret_why);
/* Whether the task is pending for lack of room or of a secret. */
bool gate_task_is_blocked(struct sched *s, const struct task *t);

/* ---- warnings.c ---- */

/* Warns if the successors of these tasks could not start, judging by one task of each config. If `successor` is NULL,
 * they keep their configs. Instances from the number `size` on make room. Must be the command's last call. */
void gate_warn(struct command *c, struct task_list tasks, struct config *successor, int32_t size);

/* ---- budget.c ---- */

/* Whether the policy says everything that a check needs. Otherwise it must not be used. */
bool sla_policy_complete(const struct api_sla_policy *p);
/* How long a count or a percentage may keep the task from being stopped only because other instances have not been
 * available for its duration yet; 0 if too few of them are available at all. */
int64_t sla_uptime_wait_ms(struct sched *s, const struct task *t, const struct api_sla_policy *p);

/* What a rolling update is making of a job. Its limits are measured against that. */
struct sla_goal {
    int64_t final_size; /* when the update completes in its current direction; -1: no update is rolling */
    int64_t size;       /* for now: without instances that cannot be added or removed yet */
};
typedef struct sla_goal (*sla_goal_fn)(struct sched *s, const struct job *j);
/* The gate asks this function about jobs with an active update. */
void sla_set_goal_source(struct sched *s, sla_goal_fn goal_of);

#endif
