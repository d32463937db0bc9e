/* aurora job rebalance */
#include "admin/client/job/each_job.h"
#include "admin/client/job/rolling_restart.h"
#include "admin/client/job/rollout.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/verbs.h"
#include "core/json/write.h"

#include <stdio.h>

enum { POLL_MS = 500 };
enum { PASSES = 5 }; /* over several jobs, since the moves of one may make room for another */

static struct {
    struct job_key key;
    struct job_pattern pattern; /* its cluster is NULL unless the argument has a wildcard */
    bool dry_run;
} o;

/* Without a wildcard, a key that lacks its name must not move a whole environment. */
static bool parse_jobs(const char *text, void *to, struct buf *why)
{
    if (parse_key_or_file(text, to, why)) return true;
    if (!strpbrk(text, "*?")) return false;
    buf_reset(why);
    return parse_job_pattern(text, &o.pattern, why);
}

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_jobs, &o.key, "the job; or a job file or a pattern with '*'"),
    FLAG("dry-run", 0, &o.dry_run, "only print what would move, and why no more"),
    GROUP(jobfile_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

struct outcome {
    struct job_key key;
    struct api_rebalance_plan plan; /* the latest */
    int32_t moved;
};

static enum status fetch_plan(struct cluster *c, struct outcome *job)
{
    enum status st = rpc_fetch(c, API_METHOD_PLAN_REBALANCE, &(struct api_plan_rebalance_args){ &job->key.job },
                               &api_rebalance_plan_desc, &job->plan);
    return status_of_rejection(c, &job->key, st);
}

/* Sets *ret_has_moved if an instance has. */
static enum status rebalance(struct outcome *job, bool *ret_has_moved)
{
    struct cluster *c;
    enum status st = cluster_find(job->key.cluster, &c);
    if (!st) st = fetch_plan(c, job);
    if (st || !job->plan.n_moves) return st;
    if (o.dry_run)
        return rpc_try(c, API_METHOD_REBALANCE_JOB, &(struct api_rebalance_job_args){ .job = &job->key.job });

    struct restart_outcome outcome;
    st = rolling_restart_run(c, &job->key, NULL, POLL_MS, &outcome);
    if (st) return st;
    if (outcome.job_has_stopped) return fail(STATUS_FAILED, "%s was stopped or killed.", job->key.text);
    if (outcome.gave_up) return fail(STATUS_FAILED, "No further instance is moved, because one has failed.");
    job->moved += outcome.restarted;
    *ret_has_moved |= outcome.restarted > 0;
    return fetch_plan(c, job);
}

static struct str summary_of(const struct outcome *job)
{
    if (!job->moved) return job->plan.summary;
    return strf("%s moved.", plural((uint64_t)job->moved, "instance"));
}

static void write_outcome(struct buf *out, const struct outcome *job)
{
    json_begin_object(out);
    json_add_string_field(out, "job", str_c(job->key.text));
    json_add_int_field(out, "moved", job->moved);
    json_begin_array_field(out, "wouldMove");
    for (uint32_t i = 0; i < job->plan.n_moves; i++)
        add_json_field(out, NULL, &api_instance_move_desc, &job->plan.moves[i]);
    json_end_array(out);
    json_add_string_field(out, "summary", summary_of(job));
    json_end_object(out);
}

static void print_outcome(const struct outcome *job)
{
    const struct api_rebalance_plan *plan = &job->plan;
    for (uint32_t i = 0; o.dry_run && i < plan->n_moves; i++)
        printf("%s/%d would move from %s to %s.\n", job->key.text, plan->moves[i].instance,
               one_line(plan->moves[i].from_host), one_line(plan->moves[i].to_host));
    printf("%s: %s\n", job->key.text, one_line(summary_of(job)));
}

static enum status print_outcomes(const struct outcome *jobs, uint32_t n)
{
    struct buf json = { 0 };
    bool is_list = o.pattern.cluster || file_argument();
    uint32_t n_blocked = 0;
    for (const struct outcome *job = jobs; job < jobs + n; job++) {
        n_blocked += job->plan.is_blocked && !job->moved;
        if (json.len) buf_addc(&json, ',');
        if (client.json)
            write_outcome(&json, job);
        else
            print_outcome(job);
    }
    if (client.json) printf(is_list ? "[%s]\n" : "%s\n", buf_cstr(&json));
    buf_release(&json);
    return n_blocked ? fail(STATUS_REFUSED, "%s cannot be rebalanced now.", plural(n_blocked, "job")) : STATUS_OK;
}

static enum status run(void)
{
    struct key_list keys = { .v = &o.key, .n = 1 };
    enum status st = STATUS_OK;
    if (o.pattern.cluster) st = services_of_pattern(&o.pattern, &keys);
    if (file_argument()) st = keys_of_file(NULL, &keys);
    if (st) return st;

    struct outcome *jobs = ARENA_ARRAY(&client.arena, struct outcome, keys.n);
    for (uint32_t i = 0; i < keys.n; i++) jobs[i].key = keys.v[i];

    bool has_moved = true;
    for (int pass = 0; has_moved && pass < (keys.n > 1 ? PASSES : 1); pass++) {
        has_moved = false;
        for (uint32_t i = 0; i < keys.n && !st; i++) st = rebalance(&jobs[i], &has_moved);
    }
    return st ? st : print_outcomes(jobs, keys.n);
}

const struct verb job_rebalance = {
    .name = "rebalance",
    .summary = "Move instances to agents on which a service is spread better",
    .description =
        "One instance moves at a time, with the checks of a drain, and is then watched. Ctrl-C and --timeout "
        "end it. The exit status is 4 if a moved instance fails, and 10 if a job cannot be rebalanced now.",
    .options = options,
    .run = run,
};
