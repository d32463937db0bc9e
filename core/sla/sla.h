/* The one gate for stopping an instance. Job updates and maintenance ask here, and so share one budget per job: the
 * instances that it should have, less those that are available (core/sched/availability.h). docs/availability.md
 * describes the rules for users. */
#ifndef AURORA_CORE_SLA_SLA_H
#define AURORA_CORE_SLA_SLA_H

#include "core/sched/sched_impl.h"
#include "core/thrift/availability_options.h"

extern const struct sched_feature sla_feature;

/* Stops the task, or makes it ready to be stopped. Called only while the task is stored and active. */
typedef void (*sla_stop_fn)(struct sched *s, const struct task *t);

struct sla_question {
    const struct task *task;
    const struct api_sla_policy *policy;    /* may be NULL */
    struct max_unavailable max_unavailable; /* holds in addition to the policy */
    int64_t countdown_ms;                   /* for coordinators: until the task is stopped anyway; -1: never */
    bool spares_coordinator;                /* an early retry: a coordinator is not asked again */
    sla_stop_fn stop;
};

enum sla_verdict {
    SLA_ALLOWS,
    SLA_WAITS_FOR_MESOS,       /* to confirm which tasks of the job are running */
    SLA_WAITS_FOR_BUDGET,      /* of max_unavailable */
    SLA_WAITS_FOR_REPLACEMENT, /* no policy applies to the service, so it moves one instance at a time */
    SLA_WAITS_FOR_POLICY,      /* a count or a percentage */
    SLA_WAITS_FOR_COORDINATOR,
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

/* Defined in core/update: the size that the job will have when its active update completes in its current direction;
 * -1 if it has none. */
int64_t update_planned_size(struct sched *s, const struct job *j);
/* Defined in core/update: how many of these instances have no task because they are waiting for quota. */
int64_t update_deferred_additions(const struct sched *s, const struct job *j);

#endif
