/* aurora job diff */
#include "admin/client/job/each_job.h"
#include "admin/client/jobfile/aurora/deploy.h"
#include "admin/client/jobfile/changes.h"
#include "admin/client/verbs.h"
#include "core/cron/schedule.h"

static struct {
    struct job_key key, from;
    struct job job;
    const char *file;
} o;

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_instances_key, &o.key,
                      "the job, or some of its instances"),
    ARGUMENT("FILE", parse_text, &o.file, "the job file; '-' is standard input"),
    VALUE("from", 0, "CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.from, "compare with this job instead"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

static enum status compare_with(struct cluster *c, const struct job_key *key, const struct job *job)
{
    struct api_job_configuration *now;
    enum status st = job_description(c, key, &now);
    return st ? st : print_diff(now, job->description);
}

/* There may be no such cron job yet. */
static enum status compare_cron(struct cluster *c, const struct job *job)
{
    struct api_job_configuration none = { .task_config = ARENA_NEW(&client.arena, struct api_task_config) }, *now;
    enum status st = job_description(c, &o.key, &now);
    if (st && st != STATUS_PARAMETER) return st;
    job->description->cron_schedule = schedule_portable(job->description->cron_schedule, &client.arena);
    return print_diff(st ? &none : now, job->description);
}

static enum status compare(struct cluster *c)
{
    struct cluster *from;
    struct job job = o.job;
    enum status st = aurora_job_prepare(c, &job);
    if (!st && job_populate(c, job.description)) st = STATUS_CONFIG;
    if (st) return st;
    if (o.from.cluster) {
        st = cluster_find(o.from.cluster, &from);
        return st ? st : compare_with(from, &o.from, &job);
    }
    return job.description->cron_schedule.n ? compare_cron(c, &job) : print_changes(c, &job, &o.key);
}

static enum status run(void)
{
    return for_each_job_in(o.file, &o.key, &o.job, (struct each_job){ .act = compare, .heading = "Comparing" });
}

const struct verb job_diff = {
    .name = "diff",
    .summary = "Show what an update with a job file would change; see 'job plan'",
    .description = "Differences are shown by the program in $DIFF_VIEWER, or by diff.",
    .options = options,
    .run = run,
};
