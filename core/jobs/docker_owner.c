/* Who owns the sandbox and the volume of a `docker` job whose file does not say (OPTION_DOCKER_OWNER).
 *
 * With -executor_user as the owner, the role needs no account. But an image whose USER has the role's id writes both as
 * their owner, and the scheduler cannot see that id. So a job keeps the owner that it has had. */
#include "core/jobs/checks.h"

#include "core/launch/plan.h"
#include "core/store/job_versions.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

static bool has_choice(const struct api_task_config *task, struct arena *a)
{
    if (!task->container || !task->container->docker || !task->job || !job_key_valid(task->job)) return false;
    if (task_option(task, OPTION_DOCKER_OWNER).p || task->n_mesos_fetcher_uris) return false;
    return launch_plan_make(task, a)->kind == LAUNCH_DOCKER;
}

/* The config that the job has now, or had before it was stopped or killed. NULL for a new job. */
static const struct api_task_config *last_config(const struct store *store, const struct api_job_key *key)
{
    const struct api_job_configuration *template = store_cron_job(store, key);
    if (template) return template->task_config;

    const struct job *j = store_job(store, key);
    if (j && j->n_tasks) return store_job_latest_task(j)->config->api;

    struct job_versions versions = store_job_versions(store, key);
    return versions.n ? versions.v[0]->job->task_config : NULL;
}

/* NULL unless the job's last config has an owner to keep. */
static const struct launch_plan *last_docker_plan(struct command *c, const struct api_job_key *key)
{
    const struct api_task_config *last = last_config(c->s->store, key);
    const struct launch_plan *plan = last ? launch_plan_make(last, c->a) : NULL;
    return plan && plan->kind == LAUNCH_DOCKER ? plan : NULL;
}

/* Only its owner can write such a volume. */
static bool has_volume_of_role(const struct store *store, const struct api_job_key *key)
{
    for (const struct api_persistent_volume *v = store_first_job_volume(store, key); v;
         v = store_next_volume(store, VOLUMES_OF_JOB, v))
        if (volume_is_kept(v) && !v->for_docker) return true;
    return false;
}

static void give_to_executor_user(struct api_task_config *task, struct arena *a)
{
    task_set_option(task, OPTION_DOCKER_OWNER, STR(DOCKER_OWNER_EXECUTOR_USER), a);
}

void docker_owner_keep(struct command *c, struct api_task_config *task)
{
    if (!has_choice(task, c->a)) return;
    const struct launch_plan *last = last_docker_plan(c, task->job);
    if (last && last->owner == OWNER_EXECUTOR_USER) give_to_executor_user(task, c->a);
}

void docker_owner_choose(struct command *c, struct api_task_config *task)
{
    if (!has_choice(task, c->a) || last_docker_plan(c, task->job)) return;
    if (!has_volume_of_role(c->s->store, task->job)) give_to_executor_user(task, c->a);
}
