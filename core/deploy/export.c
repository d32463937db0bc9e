/* exportJob: a cron template, the active tasks of a job, or else its last tasks, as a job file. */
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/jobs/checks.h"
#include "core/jobspec/jobspec.h"
#include "core/sched/versioning.h"
#include "core/thrift/job_key.h"
#include "core/update/request.h"

/* One more than the highest instance id among the tasks with t's config that had not terminated before `since_ms`. */
static int32_t instance_count_since(struct sched *s, const struct task *t, int64_t since_ms)
{
    struct task_list all = store_job_tasks(s->store, t->config->api->job, &s->step.scratch);
    int32_t highest = t->instance_id;
    for (uint32_t i = 0; i < all.n; i++) {
        const struct task *other = all.v[i];
        bool counts = status_in(other->status, TASKS_ACTIVE) || task_last_event_ms(other) >= since_ms;
        if (counts && other->config == t->config && other->instance_id > highest) highest = other->instance_id;
    }
    return highest < INT32_MAX ? highest + 1 : highest;
}

/* The run began with the first attempt of t's instance. Earlier runs may have had more instances. */
int32_t batch_instance_count(struct sched *s, const struct task *t)
{
    const struct task *first = t;
    for (uint32_t left = store_job(s->store, t->config->api->job)->n_tasks; left && first->ancestor_id.p; left--) {
        const struct task *ancestor = store_task(s->store, first->ancestor_id);
        if (!ancestor) break;
        first = ancestor;
    }
    return instance_count_since(s, t, first->n_events ? first->events[0].timestamp_ms : 0);
}

/* A file has one config and consecutive instances. For any other job, a warning says what applying it would change. */
static struct api_job_configuration describe_active_job(struct command *c, struct task_list active)
{
    struct config_groups groups = config_groups(active, c->a);
    const struct task *typical = active.v[0];
    uint64_t most = 0;
    for (uint32_t i = 0; i < groups.n; i++) {
        uint64_t count = ranges_count(&(struct ranges){ .v = groups.v[i].instances, .n = groups.v[i].n_instances });
        if (count <= most) continue;
        most = count;
        typical = groups.first[i];
    }
    if (groups.n > 1)
        command_warn(c, arena_strf(c->a,
                                   "the instances have %u different configurations; this is that of instance %d, "
                                   "and applying it updates the others",
                                   groups.n, typical->instance_id));

    if (!typical->config->api->is_service)
        return job_of_tasks(typical->config->api, batch_instance_count(c->s, typical));
    if (active.v[active.n - 1]->instance_id != (int32_t)active.n - 1)
        command_warn(c, arena_strf(c->a,
                                   "the instance numbers have gaps; applying this file replaces the instances "
                                   "above %u with the missing ones",
                                   active.n - 1));
    return job_of_tasks(typical->config->api, (int32_t)active.n);
}

/* The job as it was when its last task began to stop. */
static struct api_job_configuration describe_terminated_job(struct command *c, const struct api_job_key *key)
{
    struct task_list all = store_job_tasks(c->s->store, key, &c->s->step.scratch);
    const struct task *last = all.v[0];
    for (uint32_t i = 1; i < all.n; i++)
        if (task_last_event_ms(all.v[i]) > task_last_event_ms(last)) last = all.v[i];

    command_warn(c, STR("the job has no active tasks; applying this file starts it again"));
    if (!last->config->api->is_service) return job_of_tasks(last->config->api, batch_instance_count(c->s, last));
    bool has_stopped = status_in(last->status, TASKS_TERMINAL) && last->n_events > 1;
    int64_t stopping_ms = has_stopped ? last->events[last->n_events - 2].timestamp_ms : task_last_event_ms(last);
    return job_of_tasks(last->config->api, instance_count_since(c->s, last, stopping_ms));
}

void cmd_export_job(struct command *c)
{
    const struct api_job_key *key = ((const struct api_export_job_args *)c->args)->job;
    if (!job_is_known(c, key)) return;

    const struct api_job_configuration *template = store_cron_job(c->s->store, key);
    if (!template && !store_job_has_tasks(c->s->store, key)) {
        command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "Job %s does not exist.", job_key_text(key, c->a).p);
        return;
    }
    struct task_list active = update_present_tasks(c->s, key);
    struct api_job_configuration job = template   ? *template
                                       : active.n ? describe_active_job(c, active)
                                                  : describe_terminated_job(c, key);

    enum jobspec_format format = jobspec_best_format(&job);
    if (format == JOBSPEC_LONG && !jobspec_is_lossless(&job, format))
        command_warn(c, STR("the job has values that JSON cannot represent; applying this file changes them"));

    struct buf file = { 0 };
    jobspec_write(&file, &job, format);
    struct api_export_job_result *result = ARENA_NEW(c->a, struct api_export_job_result);
    result->file = arena_str(c->a, (struct str){ buf_cstr(&file), (uint32_t)file.len });
    command_result(c)->export_job_result = result;
    buf_release(&file);
}
