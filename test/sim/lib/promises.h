/* What the scheduler promises to a job, whatever happens: a task on an agent that cannot be reached is replaced only as
 * its partition policy says, drains and careful updates leave as many tasks running as its SLA policy demands, and the
 * production jobs of a role stay within its quota. Every operation of the log is checked. */
#ifndef AURORA_SIM_PROMISES_H
#define AURORA_SIM_PROMISES_H

#include "core/base/buf.h"
#include "core/base/rng.h"
#include "core/store/store.h"
#include "test/sim/lib/truth.h"

/* -min_required_instances_for_sla_check of the simulated schedulers. */
#define SLA_LEAST_INSTANCES 2

/* What the coordinator of the jobs has agreed to, if their SLA policy names one. */
struct consents {
    const struct mesos *mesos;                  /* a task that it has reported lost needs no permission to be stopped */
    bool agreed[TRUTH_JOBS_MAX][TRUTH_IDS_MAX]; /* for an instance, and its task has not been stopped yet */
};
/* Decides about the task that a request names in its URL. */
bool coordinator_decides(struct consents *k, struct str url, struct rng *g);

/* Before the operation is applied. The times in the log prove something only if all clocks agree. */
void policies_check(struct checker *c, struct consents *k, const struct store *s, const struct api_op *op);
/* After it. */
void quota_check(struct checker *c, const struct store *s);

/* ---- requests ---- */

struct promises {
    bool production, has_sla;
    char json[320]; /* members of a TaskConfig */
};
/* For a new job. */
void promises_choose(struct promises *p, unsigned instances, struct rng *g);
/* Arguments of setQuota for the role of all jobs. */
void quota_json(unsigned cpus, struct buf *b);

#endif
