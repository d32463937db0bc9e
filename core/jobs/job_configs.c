#include "core/jobs/job_configs.h"

#include "core/launch/shared_storage.h"
#include "core/record/record.h"

void job_each_config(const struct sched *s, const struct job *j, config_visitor *visit, void *arg)
{
    const struct config *last = NULL;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); last = t->config)
        if (t->config != last) visit(t->config->api, arg);

    if (j->cron) visit(j->cron->task_config, arg);

    /* A stopped job has no task, and neither has a per-agent job while no agent is eligible. */
    if (job_is_stopped(j) || job_follows_agents(j)) {
        const struct api_task_config *task = record_job(s, j->record).task_config;
        if (task) visit(task, arg);
    }

    if (!j->active_update) return;
    const struct api_job_update_instructions *in = j->active_update->update->instructions;
    if (in->desired_state) visit(in->desired_state->task, arg);
    for (uint32_t i = 0; i < in->n_initial_state; i++) visit(in->initial_state[i].task, arg);
}

struct mount_search {
    const struct sched *s;
    const struct api_job_key *directory;
    const struct job *visited, *found;
};

static void find_mount(const struct api_task_config *task, void *arg)
{
    struct mount_search *x = arg;
    struct arena a = { 0 };
    if (storage_is_mounted(launch_plan_make(task, &a), x->directory)) x->found = x->visited;
    arena_release(&a);
}

static bool search_job(const struct job *j, void *arg)
{
    struct mount_search *x = arg;
    x->visited = j;
    if (str_eq(j->key.environment, x->directory->environment)) job_each_config(x->s, j, find_mount, x);
    return !x->found;
}

const struct job *job_using_directory(const struct sched *s, const struct api_job_key *directory)
{
    struct mount_search x = { .s = s, .directory = directory };
    store_each_job(s->store, directory->role, search_job, &x);
    return x.found;
}
