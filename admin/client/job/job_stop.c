/* aurora job stop, start and forget */
#include "admin/client/job/each_job.h"
#include "admin/client/job/rollout.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/update/updates.h"
#include "admin/client/verbs.h"

static struct job_key key;

static const struct option job_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_key_or_file, &key, JOB_OR_FILE),
    GROUP(jobfile_options),
    OPTIONS_END,
};

static const struct option waiting_options[] = {
    GROUP(job_options),
    GROUP(full_watch_options),
    GROUP(rollout_options),
    OPTIONS_END,
};

/* ---- stop ---- */

static bool aborts_update;

static const struct option stop_options[] = {
    GROUP(job_options),
    FLAG("abort-update", 0, &aborts_update, "first abort an update that is in progress; a terminal asks"),
    GROUP(rollout_options),
    OPTIONS_END,
};

/* Without the user's consent it does nothing, and the scheduler then rejects the stop. */
static enum status abort_update(struct cluster *c, const struct job_key *job)
{
    if (!aborts_update && !user_can_be_asked()) return STATUS_OK;

    struct api_job_update_key *update = NULL;
    enum status st = rpc_wait_ready(c);
    if (!st) st = update_find_active(c, &job->job, &update);
    if (st || !update) return st;
    if (!aborts_update && !user_agrees(textf("%s is being updated. Abort the update?", job->text))) return STATUS_OK;

    struct api_abort_job_update_args args = { update, STR("The job is being stopped") };
    return rpc_do(c, API_METHOD_ABORT_JOB_UPDATE, &args, RPC_ONCE);
}

static enum status stop(struct cluster *c)
{
    enum status st = abort_update(c, &key);
    if (st) return st;
    struct rollout rollout = { .cluster = c, .key = &key, .stops_job = true, .action = "STOP" };
    return rollout_call(&rollout, API_METHOD_STOP_JOB, &(struct api_stop_job_args){ &key.job });
}

static enum status stop_each(void)
{
    return for_key_or_file(&key, (struct each_job){ .act = stop, .heading = "Stopping", .backwards = true });
}

const struct verb job_stop = {
    .name = "stop",
    .summary = "Kill the tasks of a job and suspend its schedule, but keep the job",
    .description =
        "The job stays listed until 'aurora job start', 'run', 'killall' or 'forget'. The jobs of a file are "
        "stopped from the last to the first. If one does not exist, the others are still stopped, and the "
        "exit status is 6.",
    .options = stop_options,
    .run = stop_each,
};

/* ---- start and forget ---- */

/* The scheduler neither starts nor forgets a job whose last instances are still shutting down, as they are after
 * `job stop --detach`. */
static enum status wait_for_shutdown(struct cluster *c)
{
    enum status st = rpc_wait_ready(c);
    const struct api_job_status_result *status = st ? NULL : diagnosis_fetch(c, &key, &client.arena);
    if (!status || !status->active || status->available || status->update_id.p) return st;
    for (uint32_t i = 0; i < status->n_instances; i++)
        if (status->instances[i].status != API_SCHEDULE_STATUS_KILLING) return STATUS_OK;
    return status->cron_schedule.p ? STATUS_OK : tasks_wait(c, &key, true, 0);
}

static enum status start(struct cluster *c)
{
    struct rollout rollout = { .cluster = c, .key = &key, .is_start = true };
    enum status st = wait_for_shutdown(c);
    return st ? st : rollout_call(&rollout, API_METHOD_START_JOB, &(struct api_start_job_args){ &key.job });
}

static enum status start_each(void)
{
    struct each_job how = { .act = start };
    if (!file_argument()) return for_only_job(&key, how);
    struct key_list keys;
    enum status st = keys_of_file(NULL, &keys);
    if (st) return st;
    rollout_warn_of_lost_order(keys.n);
    return for_each_key(keys, &key, how);
}

const struct verb job_start = {
    .name = "start",
    .summary = "Start a stopped job as it was",
    .description = "It also starts a job that was killed, and runs a batch job again. It waits like 'aurora job run'.",
    .options = waiting_options,
    .run = start_each,
};

static const struct option forget_options[] = {
    GROUP(job_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

static enum status forget(struct cluster *c)
{
    enum status st = wait_for_shutdown(c);
    if (st) return st;
    st = rpc_do(c, API_METHOD_FORGET_JOB, &(struct api_forget_job_args){ &key.job }, RPC_ONCE);
    return st ? status_of_rejection(c, &key, st) : output_done(job_json(&key), "Forgot %s.", key.text);
}

static enum status forget_each(void)
{
    return for_key_or_file(&key, (struct each_job){ .act = forget });
}

const struct verb job_forget = {
    .name = "forget",
    .summary = "Remove all that is left of a stopped or ended job",
    .description = "That is its versions, runs, updates and terminal tasks. Sandboxes and volumes stay on the agents.",
    .options = forget_options,
    .run = forget_each,
};
