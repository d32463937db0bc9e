#include "core/tasks/launch_notices.h"

#include "core/base/logline.h"
#include "core/sched/sched_impl.h"
#include "core/store/task.h"

struct launch_policy launch_policy_of(const struct sched_config *c)
{
    return (struct launch_policy){ .allow_root = c->allow_root_jobs,
                                   .trust_archives = c->trust_fetched_archives,
                                   .denies_docker_config = !c->allow_fetched_docker_config,
                                   .trusted_images = c->trusted_images,
                                   .shared_storage = c->shared_storage };
}

const char *config_launch_problem(const struct sched *s, const struct config *c, struct arena *a)
{
    if (!launch_may_have_problem(c->api)) return NULL;
    struct launch_policy policy = launch_policy_of(&s->config);
    return launch_problem(config_plan(c), &policy, a);
}

bool launch_may_have_notice(const struct api_task_config *task)
{
    for (uint32_t i = 0; i < task->n_metadata; i++)
        if (str_has_prefix(task->metadata[i].key, SECRET_OPTION_PREFIX)) return true;
    return launch_may_have_problem(task);
}

/* The store keeps no plan of a template. Making one counts as a look at a task for each of these. */
enum { BYTES_PER_LOOK = 256 };

static const char *template_problem(const struct sched *s, const struct job *j, struct arena *a, uint32_t *looks)
{
    const struct api_task_config *task = j->cron ? j->cron->task_config : NULL;
    if (!task || !launch_may_have_problem(task)) return NULL;
    *looks += executor_data_bytes(task->executor_config) / BYTES_PER_LOOK;

    struct arena scratch = { 0 };
    struct launch_policy policy = launch_policy_of(&s->config);
    const char *problem = launch_problem(launch_plan_make(task, &scratch), &policy, a);
    arena_release(&scratch);
    return problem;
}

static bool shows_secrets(const struct task *t)
{
    return t->slave_id.p && launch_could_show_secrets(config_plan(t->config)) && !task_downloads_variables(t);
}

bool launch_notice_of(const struct sched *s, const struct job *j, struct arena *a, uint32_t *looks,
                      struct api_cluster_notice *ret)
{
    const char *problem = template_problem(s, j, a, looks);
    uint32_t n_showing = 0;

    /* Most jobs are ruled out by one config. Only during an update are the others likely to differ. */
    const struct task *t = store_job_previous(j, NULL);
    if (t && !j->active_update && !launch_may_have_notice(t->config->api)) t = NULL;
    for (const struct config *checked = NULL; t && !problem; t = store_job_previous(j, t)) {
        if (t->config != checked) problem = config_launch_problem(s, t->config, a);
        checked = t->config;
        n_showing += shows_secrets(t);
        ++*looks;
    }
    if (!problem && !n_showing) return false;

    *ret = (struct api_cluster_notice){ .job = thrift_clone(&api_job_key_desc, &j->key, a) };
    THRIFT_SET(ret, is_warning, problem != NULL);
    if (problem)
        ret->message = arena_strf(a, "No new task can start: %s", problem);
    else
        ret->message = arena_strf(a,
                                  "ps shows the secret variables of %u of its tasks. Restart the job; its agents must "
                                  "reach the scheduler (-task_files_url).",
                                  n_showing);
    return true;
}

uint32_t launch_notice_log(struct sched *s, const struct job *j)
{
    struct api_cluster_notice notice;
    uint32_t looks = 0;
    if (launch_notice_of(s, j, &s->step.scratch, &looks, &notice))
        logline(LOG_WARN, "launch-notice", "job=%s message=%s", log_value(j->text).text,
                log_value(notice.message).text);
    return looks;
}
