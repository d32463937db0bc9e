/* Reads the status of many jobs with few calls. A subcommand asks for each job that gets no report by itself, as it
 * must with a scheduler that lacks getJobReports. */
#ifndef AURORA_ADMIN_CLIENT_JOB_JOB_REPORTS_H
#define AURORA_ADMIN_CLIENT_JOB_JOB_REPORTS_H

#include "admin/client/lib/tasks.h"

struct job_reports {
    struct job_list jobs;
    enum api_reported_tasks tasks;
    /* Private; zeroed at first. The last call has covered the jobs from `first` to before `end`. */
    uint32_t first, end;
    const struct api_job_report *page;
    struct arena arena;
};

/* The report on job i, which is valid until the next call; NULL: there is none. i must not decrease. */
const struct api_job_report *job_reports_at(struct job_reports *r, uint32_t i);
void job_reports_release(struct job_reports *r);

#endif
