/* aurora config list */
#include "admin/client/lib/clusters.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"

static const char *file;

static const struct option options[] = {
    ARGUMENT("FILE", parse_text, &file, "the job file; '-' is standard input"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

/* A job whose key the command line must give has none here. */
static const char *key_of(const struct job *j)
{
    const char *cluster = j->cluster ? j->cluster : cluster_has_default() ? DEFAULT_CLUSTER : "?";
    return j->description->key ? job_text(cluster, j->description->key) : "?";
}

static enum status run(void)
{
    struct jobs jobs;
    if (jobfile_read(file, &jobs)) return STATUS_FAILED;
    struct buf out = { 0 };
    buf_adds(&out, client.json ? "[" : "jobs=[");
    for (uint32_t i = 0; i < jobs.n; i++)
        buf_addf(&out, client.json ? "%s\"%s\"" : "%s%s", i ? ", " : "", key_of(&jobs.v[i]));
    buf_addc(&out, ']');
    return print_buf(&out);
}

const struct verb config_list = {
    .name = "list",
    .summary = "List the jobs in a job file",
    .description = "Also validates the file, without contacting the scheduler.",
    .options = options,
    .run = run,
};
