#include "core/jobs/job_configs.h"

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
