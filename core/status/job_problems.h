/* The problems of a job. They follow from its verdict, but leave out what passes by itself, such as a single crash or a
 * canary that awaits its promotion, and they outlast the good moments of a job that is broken. */
#ifndef AURORA_CORE_STATUS_JOB_PROBLEMS_H
#define AURORA_CORE_STATUS_JOB_PROBLEMS_H

#include "core/status/status.h"

/* Brings the list up to date, and returns whether the job has a problem. Adds to the verdict's cost, and lets it expire
 * when time alone may begin or end one. */
bool job_problems_update(struct sched *s, const struct job *j, const struct api_job_record *r, struct verdict *v);
/* The job is gone. */
void job_problems_end(struct sched *s, struct str job_text);

#endif
