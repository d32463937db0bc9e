#include "admin/client/job/job_reports.h"

#include "admin/client/lib/diagnosis.h"

#include <assert.h>

static void fetch_page(struct job_reports *r, uint32_t first)
{
    arena_release(&r->arena);
    struct cluster *c = r->jobs.v[first].cluster;
    uint32_t max = api_get_job_reports_args_desc.fields[0].max_elements;
    struct api_get_job_reports_args args = { 0 };
    THRIFT_SET(&args, tasks, r->tasks);
    THRIFT_SET(&args, jobs, ARENA_ARRAY(&r->arena, struct api_job_key, max));
    for (uint32_t i = first; i < r->jobs.n && r->jobs.v[i].cluster == c && args.n_jobs < max; i++)
        args.jobs[args.n_jobs++] = r->jobs.v[i].key;

    r->first = first;
    r->end = first + args.n_jobs;
    r->page = NULL;

    /* For one job, the call would save nothing. */
    if (args.n_jobs == 1) return;

    const struct api_job_reports *found = diagnosis_try(c, API_METHOD_GET_JOB_REPORTS, &args, &r->arena).job_reports;
    if (!found || !found->n_reports || found->n_reports > args.n_jobs) return;
    r->page = found->reports;
    r->end = first + found->n_reports;
}

const struct api_job_report *job_reports_at(struct job_reports *r, uint32_t i)
{
    assert(r->first <= i && i < r->jobs.n);
    if (i >= r->end) fetch_page(r, i);
    return r->page && r->page[i - r->first].status ? &r->page[i - r->first] : NULL;
}

void job_reports_release(struct job_reports *r)
{
    arena_release(&r->arena);
}
