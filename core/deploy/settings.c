/* getJobSettings: stored task configs as the fields of a job file. */
#include "core/deploy/deploy.h"
#include "core/jobs/checks.h"
#include "core/jobspec/jobspec.h"
#include "core/record/record.h"
#include "core/tasks/update_configs.h"

struct listing {
    struct command *c;
    struct api_job_settings_result *result;
    size_t bytes; /* of the configs so far */
};

/* The entry has no fields if `task` is NULL, is too large, or has no job file in the short format. */
static void add_config(struct listing *l, const struct api_task_config *task)
{
    struct api_job_diff *entry = &l->result->configs[l->result->n_configs++];
    *entry = (struct api_job_diff){ .has_instances = true, .has_fields = true };
    if (!task) return;

    l->bytes += executor_data_bytes(task->executor_config);
    if (l->bytes > jobspec_diff_budget(task)) return;

    struct api_job_configuration job = job_of_tasks(task, 1);
    struct arena scratch = { 0 };
    const struct node *short_file = jobspec_short_tree(&job, &scratch);
    if (short_file) *entry = jobspec_diff_with(NULL, &job, short_file, l->c->a);
    arena_release(&scratch);
}

/* Returns false after an error. */
static bool list_update(struct listing *l, const struct api_get_job_settings_args *args)
{
    const struct api_job_update_key key = { .job = args->job, .id = args->update_id };
    const struct api_job_update_details *d = store_update(l->c->s->store, &key);
    if (!d) return REJECT(l->c, "updateId must name an update of the job.");

    const struct api_job_update_instructions *update = d->update->instructions;
    for (uint32_t i = 0; i < args->n_instances; i++) add_config(l, update_config_before(d, args->instances[i]));
    if (update->desired_state) add_config(l, update->desired_state->task);
    return true;
}

static void list_job(struct listing *l, const struct api_get_job_settings_args *args)
{
    const struct sched *s = l->c->s;
    if (!args->n_instances) {
        add_config(l, record_job(s, record_load(s, args->job, l->c->a)).task_config);
        return;
    }

    const struct job *j = store_job(s->store, args->job);
    for (uint32_t i = 0; i < args->n_instances; i++) {
        const struct task *t = j ? store_job_instance(j, args->instances[i]) : NULL;
        add_config(l, t ? t->config->api : NULL);
    }
}

void cmd_get_job_settings(struct command *c)
{
    const struct api_get_job_settings_args *args = c->args;
    if (!job_is_known(c, args->job)) return;

    struct listing l = { .c = c, .result = ARENA_NEW(c->a, struct api_job_settings_result) };
    THRIFT_SET(l.result, configs, ARENA_ARRAY(c->a, struct api_job_diff, args->n_instances + 1));
    if (!args->update_id.p)
        list_job(&l, args);
    else if (!list_update(&l, args))
        return;
    command_result(c)->job_settings_result = l.result;
}
