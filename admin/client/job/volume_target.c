#include "admin/client/job/volume_target.h"

#include "admin/client/job/outcome.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/wait.h"
#include "core/launch/plan.h"
#include "core/launch/shared_storage.h"
#include "core/store/task_status.h"
#include "core/thrift/job_key.h"

#include <stdio.h>

enum { POLL_MS = 250, RESTART_MS = 2 * 60 * 1000 };

enum status target_find(const struct verb *v, struct transfer_watch *w)
{
    if (w->is_shared && w->key->has_instances) return usage_error(v, "a shared directory has no instances");
    if (!w->is_shared && w->key->n_instances != 1) return usage_error(v, "name one instance, as in %s/0", w->key->text);
    return cluster_find(w->key->cluster, &w->cluster);
}

const char *target_name(const struct transfer_watch *w)
{
    if (w->is_shared) return textf("the shared directory %s", w->key->text);
    if (!w->key->has_instances) return w->key->text;
    return textf("%s/%d", w->key->text, w->key->instances[0]);
}

enum status target_confirm(const struct verb *v, const struct transfer_watch *w, bool yes, const char *action)
{
    if (yes) return STATUS_OK;
    if (!user_can_be_asked()) return usage_error(v, "without a terminal, give --yes");
    if (user_agrees(textf("%s %s?", action, target_name(w)))) return STATUS_OK;
    return fail(STATUS_FAILED, "Nothing was changed.");
}

bool target_runs_again(const struct transfer_watch *w)
{
    if (!w->transfer.has_stopped || w->is_shared) return true;
    for (struct wait wait = { .pause_ms = POLL_MS, .limit_ms = RESTART_MS }; wait_round(&wait);) {
        struct tasks active = { 0 };
        if (tasks_of_job(w->cluster, w->key, true, false, &client.arena, &active)) return false;
        if (!active.n || active.v[0].status == API_SCHEDULE_STATUS_RUNNING) return true;
        if (active.v[0].status == API_SCHEDULE_STATUS_THROTTLED) return false;
    }
    return false;
}

static enum status print_directory_switch(const struct transfer_watch *w)
{
    const struct api_volume_transfer *t = &w->transfer;
    if (client.json)
        print_json(&api_volume_transfer_desc, t);
    else
        printf("Replaced the files of %s.\n", target_name(w));
    (void)fflush(stdout);
    if (t->source_id.p)
        say("Its earlier files stay as a spare, until 'aurora volume delete --shared --id %s %s'.",
            one_line(t->source_id), w->key->text);
    if (t->has_stopped) say("The tasks that mount it are starting again.");
    return STATUS_OK;
}

enum status target_await_switch(struct transfer_watch *w)
{
    const struct api_volume_transfer *t = &w->transfer;
    enum status st = transfer_watch_end(w);
    if (t->phase == API_TRANSFER_PHASE_FAILED && t->kind == API_TRANSFER_KIND_MOVE && w->has_target)
        say("What was copied stays on %s, until 'aurora volume delete --id %s %s'.", one_line(t->target_host),
            one_line(t->target_id), w->key->text);
    if (st) return st;
    if (w->is_shared) return print_directory_switch(w);

    if (client.json)
        print_json(&api_volume_transfer_desc, t);
    else
        printf("%s now has the volume %s on %s.\n", target_name(w), one_line(t->target_id), one_line(t->target_host));
    (void)fflush(stdout);
    if (t->source_id.p)
        say("The source stays as a spare, until 'aurora volume delete --id %s %s'.", one_line(t->source_id),
            w->key->text);
    else
        say("Any earlier volume stays as a spare, until 'aurora volume delete --id'.");
    return STATUS_OK;
}

/* Returns STATUS_FAILED, with the reason, unless the job or these instances of it work. */
static enum status await_verdict(const struct transfer_watch *w, struct outcome_question q)
{
    struct str why;
    enum status st = outcome_await(w->cluster, q, &why);
    if (st || !why.p) return st;
    return fail(STATUS_FAILED,
                "The data is in place, but %s does not work with it. %s 'aurora volume use%s' returns to a spare.",
                job_text(w->cluster->name, q.job), one_line(why), w->is_shared ? " --shared" : "");
}

static enum status await_instance(const struct transfer_watch *w)
{
    /* Data may arrive before its job. For a job that is stopped, the verdict itself follows from the record. */
    const struct api_job_status_result *status;
    enum status st = job_status_find(w->cluster, w->key->job, &client.arena, &status);
    if (st || !status) return st;

    return await_verdict(w, (struct outcome_question){ .job = &w->key->job, .instance = w->key->instances });
}

static bool has_job(const struct api_job_key *jobs, uint32_t n, const struct api_job_key *job)
{
    for (uint32_t i = 0; i < n; i++)
        if (job_key_eq(&jobs[i], job)) return true;
    return false;
}

/* A watch counts from the start of its task, so the waits for these services overlap. */
static enum status await_users_of_directory(const struct transfer_watch *w)
{
    const struct api_job_key *directory = &w->key->job;
    struct api_task_query q = tasks_in_states(TASKS_ACTIVE);
    q.role = directory->role;
    q.environment = directory->environment;
    struct api_schedule_status_result active = { 0 };
    enum status st = rpc_fetch(w->cluster, API_METHOD_GET_TASKS_STATUS, &(struct api_get_tasks_status_args){ &q },
                               &api_schedule_status_result_desc, &active);

    struct api_job_key *judged = ARENA_ARRAY(&client.arena, struct api_job_key, active.n_tasks);
    uint32_t n_judged = 0;
    for (uint32_t i = 0; i < active.n_tasks && !st; i++) {
        const struct api_assigned_task *assigned = active.tasks[i].assigned_task;
        const struct api_task_config *task = assigned ? assigned->task : NULL;
        if (!task || !task->is_service || has_job(judged, n_judged, task->job)) continue;
        if (!storage_is_mounted(launch_plan_make(task, &client.arena), directory)) continue;

        judged[n_judged++] = *task->job;
        st = await_verdict(w, (struct outcome_question){ .job = task->job });
    }
    return st;
}

enum status target_await_services(const struct transfer_watch *w)
{
    if (w->detaches) return STATUS_OK;
    return w->is_shared ? await_users_of_directory(w) : await_instance(w);
}
