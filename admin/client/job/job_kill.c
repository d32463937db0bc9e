/* aurora job kill, aurora job killall */
#include "admin/client/job/each_job.h"
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/typos.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_options.h"

#include <stdio.h>

/* As long as Aurora's client waits for killed tasks. */
#define PATIENCE_MS 254000

static struct {
    struct job_key key;
    int batch_size, max_total_failures;
    bool no_batching, strict, open_browser, dry_run;
    const char *message, *config;
} o = { .batch_size = 1 };

static const struct option shared[] = {
    VALUE("batch-size", 0, "N", parse_count, &o.batch_size, "kill N instances at a time (default: 1)"),
    VALUE("max-total-failures", 0, "N", parse_int, &o.max_total_failures,
          "continue if up to N batches do not terminate in time (default: 0)"),
    FLAG("no-batching", 0, &o.no_batching, "kill all instances concurrently"),
    VALUE("message", 'm', "TEXT", parse_text, &o.message, "the reason, recorded in the task events"),
    FLAG("dry-run", 0, &o.dry_run, "only print what would be killed"),
    FLAG("open-browser", 0, &o.open_browser, "open the page of the job"),
    VALUE("config", 0, "FILE", parse_text, &o.config, NULL), /* had hooks */
    GROUP(jobfile_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

static const struct option kill_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME/INSTANCES", parse_instances_key, &o.key, "the instances, such as .../0-3,7"),
    FLAG("strict", 0, &o.strict, "kill nothing if one of the instances is not active"),
    GROUP(shared),
    OPTIONS_END,
};

static const struct option killall_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_key_or_file, &o.key, JOB_OR_FILE),
    GROUP(shared),
    OPTIONS_END,
};

/* Without instances: the whole job. */
static struct api_kill_tasks_args request(struct job_key *batch)
{
    return (struct api_kill_tasks_args){ .job = &batch->job,
                                         .has_instances = batch->has_instances,
                                         .n_instances = batch->n_instances,
                                         .instances = batch->instances,
                                         .message = str_c(o.message) };
}

static enum status kill_tasks(struct cluster *c, struct job_key *batch)
{
    struct api_kill_tasks_args args = request(batch);
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_KILL_TASKS, &args, RPC_ONCE, &client.arena, &r);
    if (!st && r->n_details) warn("%s", rpc_messages(r, &client.arena).p);
    return st ? st : tasks_wait(c, batch, true, PATIENCE_MS);
}

static enum status kill_at_once(struct cluster *c)
{
    enum status st = kill_tasks(c, &o.key);
    return st == STATUS_TIMEOUT ? fail(st, "The tasks of %s were not killed in time.", o.key.text) : st;
}

static enum status kill_in_batches(struct cluster *c, const struct job_key *all)
{
    int failures = 0;
    for (uint32_t i = 0; i < all->n_instances; i += (uint32_t)o.batch_size) {
        struct job_key batch = *all;
        uint32_t left = all->n_instances - i;
        batch.instances = all->instances + i;
        batch.n_instances = left < (uint32_t)o.batch_size ? left : (uint32_t)o.batch_size;
        enum status st = kill_tasks(c, &batch);
        if (st && st != STATUS_TIMEOUT) return st;
        if (!st && !client.json)
            printf("Successfully killed instances [%s]\n", instances_text(batch.instances, batch.n_instances));
        if (st) fail(st, "Instances [%s] were not killed in time", instances_text(batch.instances, batch.n_instances));
        if (st && ++failures > o.max_total_failures)
            return fail(STATUS_FAILED, "Too many instances did not terminate. Giving up.");
        fflush(stdout);
    }
    return failures ? fail(STATUS_FAILED, "Some instances did not terminate.") : STATUS_OK;
}

static void warn_of_sla(const struct tasks *active)
{
    const struct api_sla_policy *p = active->n ? active->v[0].assigned_task->task->sla_policy : NULL;
    if (p && !p->coordinator_sla_policy)
        warn("The job has an SLA policy. Check that it still fits the smaller number of instances.");
}

static enum status kill_selected(struct cluster *c)
{
    struct tasks active;
    enum status st = tasks_of_job(c, &o.key, true, false, &client.arena, &active);
    if (!st && o.strict) st = check_instances(&o.key, &active);
    if (st) return st;
    if (o.key.has_instances) warn_of_sla(&active);
    struct job_key k = tasks_instances(&o.key, &active);
    if (!k.n_instances && !o.key.has_instances && !o.dry_run) { /* a job without tasks may have to end too */
        const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &client.arena);
        if (status && (status->reason_code == API_JOB_REASON_STOPPED ||
                       (status->per_agent && status->state == API_JOB_STATE_WAITING)))
            return kill_at_once(c);
    }
    if (!k.n_instances) {
        fail(STATUS_OK, "No tasks to kill found for job %s", o.key.text);
        warn_if_job_is_unknown(c, &o.key.job);
        return STATUS_OK;
    }
    /* Single instances of a job with one per agent would only be started again. A dry run rejects their kill. */
    bool is_indivisible = task_is_per_agent(active.v[0].assigned_task->task);
    if (o.dry_run || (is_indivisible && o.key.has_instances)) {
        struct api_kill_tasks_args args = request(is_indivisible ? &o.key : &k);
        struct api_response *dry;
        st = rpc_dry_run(c, API_METHOD_KILL_TASKS, &args, &dry);
        if (st) return st;
        if (o.dry_run) {
            print_instances_plan("kill", &k);
            plan_print_steps(dry->plan);
            return STATUS_OK;
        }
    }
    return o.no_batching || is_indivisible ? kill_at_once(c) : kill_in_batches(c, &k);
}

static void warn_of_schedule(struct cluster *c)
{
    const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &client.arena);
    if (status && status->cron_schedule.p)
        warn("%s stays scheduled. 'aurora cron deschedule' removes its schedule, and 'aurora job stop' suspends it.",
             o.key.text);
}

static enum status run(struct cluster *c, const char *verb)
{
    struct job job;
    enum status st = o.config ? jobfile_find(o.config, &o.key, &job) : STATUS_OK;
    if (!st) st = o.no_batching && !o.key.has_instances && !o.dry_run ? kill_at_once(c) : kill_selected(c);
    if (!st && !o.key.has_instances) warn_of_schedule(c);
    if (st || o.dry_run) return st;
    output_done(job_json(&o.key), "Job %s succeeded", verb);
    if (o.open_browser) open_job_page(c, &o.key.job);
    return STATUS_OK;
}

static enum status run_kill(struct cluster *c)
{
    if (o.key.has_instances) return run(c, "kill");
    return fail(STATUS_PARAMETER,
                "No instances given. Append them to the job key, as in %s/0-3, or use 'aurora job killall'.",
                o.key.text);
}

static enum status run_killall(struct cluster *c)
{
    return run(c, "killall");
}

static enum status killall_each(void)
{
    return for_key_or_file(
        &o.key, (struct each_job){ .act = run_killall, .heading = o.dry_run ? NULL : "Killing", .backwards = true });
}

const struct verb job_kill = {
    .name = "kill",
    .summary = "Kill instances of a job",
    .description = "Kills the instances in batches, and waits until the tasks of each batch have terminated.",
    .options = kill_options,
    .run_in = run_kill,
};

const struct verb job_killall = {
    .name = "killall",
    .summary = "Kill all instances of a job; 'job stop' can be undone",
    .options = killall_options,
    .run = killall_each,
};
