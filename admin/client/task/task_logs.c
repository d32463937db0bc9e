/* aurora task logs */
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/task/logs.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"

static struct texts arguments;

/* The patterns among the arguments. */
static struct selection {
    struct job_pattern pattern;
    struct clusters clusters;
} * patterns;
static uint32_t n_patterns;

static const struct option options[] = {
    SEVERAL_ARGUMENTS("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_texts, &arguments,
                      "a job, or some of its instances; also a job file, or ROLE/ENV or a pattern as in 'job list'"),
    GROUP(log_range_options),
    FLAG("by-time", 0, &log_options.by_time, "merge the files by the times at which their lines were written"),
    VALUE("sidecar", 0, "NAME", parse_text, &log_options.sidecar, "the output of this sidecar"),
    FLAG("previous", 'p', &log_options.previous, "the run before the current one, for example after a crash"),
    VALUE("file", 0, "NAME", parse_text, &log_options.file,
          "a file in the sandbox, unfiltered: stderr has the executor's log"),
    OPTIONS_END,
};

static enum status select_key(const struct job_key *key, enum log_source source)
{
    struct cluster *cluster;
    enum status st = cluster_find(key->cluster, &cluster);
    if (!st) logs_add_job(key, cluster, source);
    return st;
}

static enum status select_file(const char *path)
{
    struct jobs all;
    struct job_key *keys;
    enum status st = jobfile_select(path, &(struct job_key){ 0 }, &all, &keys);
    for (uint32_t i = 0; !st && i < all.n; i++) st = select_key(&keys[i], LOG_SET);
    return st;
}

/* Also selects the jobs whose tasks have all terminated, which jobs_that_fit() omits. Adds the matches to *n. */
static enum status select_with_past(const struct selection *s, uint32_t *n)
{
    struct api_get_job_summary_args args = { .role = job_pattern_role(&s->pattern) };
    enum status st = STATUS_OK;
    struct arena a = { 0 };
    for (uint32_t c = 0; !st && c < s->clusters.n; c++) {
        struct api_response *r;
        st = rpc_ask(s->clusters.v[c], API_METHOD_GET_JOB_SUMMARY, &args, RPC_REPEAT, &a, &r);
        const struct api_job_summary_result *all = st ? NULL : r->result->job_summary_result;
        for (uint32_t i = 0; all && i < all->n_summaries; i++) {
            const struct api_job_key *job = all->summaries[i].job ? all->summaries[i].job->key : NULL;
            if (!job || !job_key_valid(job) || !job_pattern_fits(&s->pattern, job)) continue;
            logs_add_job(&(struct job_key){ .job = *job }, s->clusters.v[c], LOG_PAST_OF_SET);
            ++*n;
        }
    }
    arena_release(&a);
    return st;
}

static enum status select_pattern(const char *text, const struct job_pattern *pattern)
{
    struct selection *s = &patterns[n_patterns++];
    s->pattern = *pattern;
    struct job_list found;
    enum status st = jobs_that_fit(pattern, &found);
    for (uint32_t i = 0; !st && i < found.n; i++)
        logs_add_job(&(struct job_key){ .job = found.v[i].key }, found.v[i].cluster, LOG_SET);

    uint32_t n = found.n;
    if (!st) st = clusters_find(pattern->cluster, &s->clusters);
    if (!st && log_options.since_ms) st = select_with_past(s, &n);
    if (!st && !n) return fail(STATUS_PARAMETER, "No job matches %s.", text);
    return st;
}

static enum status select_jobs(const char *text)
{
    struct job_key key = { 0 };
    struct job_pattern pattern;
    struct buf not_a_key = { 0 }, unused = { 0 };
    bool is_key = parse_instances_key(text, &key, &not_a_key);

    enum status st;
    if (jobfile_is_meant(text, is_key))
        st = select_file(text);
    else if (is_key)
        st = select_key(&key, arguments.n > 1 ? LOG_ONE_OF_KEYS : LOG_ONLY_KEY);
    else if (strchr(text, '/') && parse_job_pattern(text, &pattern, &unused) && !pattern.single)
        st = select_pattern(text, &pattern);
    else
        st = usage_error(&task_logs, "%s", buf_cstr(&not_a_key));
    buf_release(&not_a_key);
    buf_release(&unused);
    return st;
}

static enum status select_new(void)
{
    enum status st = STATUS_OK;
    for (uint32_t i = 0, n = 0; !st && i < n_patterns; i++) st = select_with_past(&patterns[i], &n);
    return st;
}

static enum status select_all(void)
{
    enum status st = STATUS_OK;
    patterns = ARENA_ARRAY(&client.arena, struct selection, arguments.n);
    for (uint32_t i = 0; !st && i < arguments.n; i++) st = select_jobs(arguments.v[i]);

    /* Select the idle jobs now, or they would later count as new, and their old output would be printed. */
    if (!st && log_options.follow) st = select_new();
    return st;
}

static enum status run(void)
{
    return logs_run(&(struct log_selector){ .verb = &task_logs, .select = select_all, .select_new = select_new });
}

const struct verb task_logs = {
    .name = "logs",
    .summary = "Show the output of instances",
    .description =
        "Copies the stdout and stderr of the instances to its own. With several instances, each line begins with the "
        "instance number; with several jobs, with the key. The scheduler proxies the files, so the agents need not be "
        "reachable. An instance that is "
        "waiting to restart shows its last run. With --since, earlier tasks are read too, and a warning names output "
        "that is gone. The exit status is 4 if output cannot be read.",
    .options = options,
    .run = run,
};
