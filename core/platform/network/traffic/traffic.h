/* The requests that the edges have passed to each job, and what follows from them.
 *
 * The figures are in the leader's memory only, so a new leader begins without any. Missing figures fail no update, and
 * are no problem. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_TRAFFIC_TRAFFIC_H
#define AURORA_CORE_PLATFORM_NETWORK_TRAFFIC_TRAFFIC_H

#include "core/sched/command.h"

enum { TRAFFIC_STEP_MS = 10 * 1000 }; /* of a job's history */

struct tally {
    int64_t requests, errors;
};

static inline void tally_add(struct tally *sum, struct tally more)
{
    sum->requests += more.requests;
    sum->errors += more.errors;
}

/* From 0 to 1. */
static inline double tally_rate(struct tally t)
{
    return t.requests ? (double)t.errors / (double)t.requests : 0;
}

/* The figures without the requests of scanners. */
static inline struct tally tally_of_visitors(const struct api_traffic_figures *f)
{
    return (struct tally){ f->requests - f->stray_errors, f->errors - f->stray_errors };
}

/* ---- history.c: what the users of a job have seen, including the edges' own responses. `job` is its text. ---- */

extern const struct sched_feature traffic_feature;

void traffic_add(struct sched *s, struct str job, const struct api_traffic_figures *figures);
/* Of the last five minutes. NULL: no request has been reported for an hour. */
struct api_traffic_figures *traffic_recent(const struct sched *s, struct str job, struct arena *a);
struct api_job_traffic_result *traffic_history(const struct sched *s, struct str job, struct arena *a);
/* The latest requests of visitors, if so many of them have failed that it is a problem; otherwise zero. */
struct tally traffic_failing(const struct sched *s, struct str job, bool is_listed);

/* ---- error_rate.c: update.max_error_rate, from the requests of single tasks ---- */

extern const struct sched_feature error_rate_feature;

void error_rate_count(struct sched *s, const struct api_task_traffic *entries, uint32_t n);

/* ---- calls.c ---- */

void cmd_report_traffic(struct command *c);
void cmd_get_job_traffic(struct command *c);

#endif
