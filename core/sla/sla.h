/* The one gate for stopping an instance. Job updates and maintenance ask here, and so share one budget per job: the
 * instances that it should have, less those that are available (core/tasks/availability.h). docs/availability.md
 * describes the rules for users. */
#ifndef AURORA_CORE_SLA_SLA_H
#define AURORA_CORE_SLA_SLA_H

#include "core/sched/sched_impl.h"
#include "core/thrift/availability_options.h"

extern const struct sched_feature sla_feature;

/* Stops the task, or makes it ready to be stopped. Called only while the task is stored and active. */
typedef void (*sla_stop_fn)(struct sched *s, const struct task *t);

/* The extra instances that must stand in for the task: core/sla/surge.h. */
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

struct sla_question {
    const struct task *task;
    const struct api_sla_policy *policy;    /* may be NULL */
    struct max_unavailable max_unavailable; /* holds in addition to the policy */
    int64_t countdown_ms;                   /* for coordinators: until the task is stopped anyway; -1: never */
    bool spares_coordinator;                /* an early retry: a coordinator is not asked again */
    struct surge_terms surge;               /* after a coordinator's consent, `stop` must check surge_covers() */
    sla_stop_fn stop;
};

enum sla_verdict {
    SLA_ALLOWS,
    SLA_WAITS_FOR_MESOS,       /* to confirm which tasks of the job are running */
    SLA_WAITS_FOR_BUDGET,      /* of max_unavailable */
    SLA_WAITS_FOR_REPLACEMENT, /* no policy applies to the service, so it moves one instance at a time */
    SLA_WAITS_FOR_POLICY,      /* a count or a percentage */
    SLA_WAITS_FOR_COORDINATOR,
    SLA_WAITS_FOR_EXTRA, /* to become available */
    SLA_WAITS_FOR_QUOTA, /* for the extras */
};

/* Whether the policy says everything that a check needs. Otherwise it must not be used. */
bool sla_policy_complete(const struct api_sla_policy *p);

/* Calls q->stop if the task may be stopped: immediately with SLA_ALLOWS, or in a later step when a coordinator has
 * agreed. Otherwise nothing happens, and the caller asks again later. An unavailable task may always be stopped. */
enum sla_verdict sla_ask(struct sched *s, const struct sla_question *q);

/* When to ask again, if `n_waiting` callers do the same; -1: at the interval that the flags set for SLA policies. */
int64_t sla_retry_ms(enum sla_verdict v, int64_t n_waiting);
/* Completes "the instance ...". Not for SLA_ALLOWS. */
const char *sla_verdict_text(enum sla_verdict v);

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
