#include "core/tasks/update_configs.h"

#include "core/store/update_status.h"

bool update_turned_back(const struct api_job_update_details *d)
{
    static const uint32_t back =
        UPDATE_BIT(ROLLING_BACK) | UPDATE_BIT(ROLL_BACK_PAUSED) | UPDATE_BIT(ROLL_BACK_AWAITING_PULSE);
    for (uint32_t i = d->n_update_events; i > 0; i--)
        if (update_in(d->update_events[i - 1].status, UPDATES_ACTIVE))
            return update_in(d->update_events[i - 1].status, back);
    return false;
}

static const struct api_task_config *config_in(const struct api_instance_task_config *states, uint32_t n, int32_t id)
{
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; k < states[i].n_instances; k++)
            if (states[i].instances[k].first <= id && id <= states[i].instances[k].last) return states[i].task;
    return NULL;
}

const struct api_task_config *update_config_before(const struct api_job_update_details *d, int32_t id)
{
    return config_in(d->update->instructions->initial_state, d->update->instructions->n_initial_state, id);
}

const struct api_task_config *update_config_after(const struct api_job_update_details *d, int32_t id)
{
    const struct api_instance_task_config *desired = d->update->instructions->desired_state;
    return config_in(desired, desired != NULL, id);
}

const struct api_task_config *replacement_config(const struct sched *s, const struct task *t)
{
    struct api_job_update_key key = { .job = t->config->api->job, .id = task_killing_update(t) };
    if (!key.id.p) return NULL;
    const struct api_job_update_details *d = store_update(s->store, &key);
    if (!d) return t->config->api; /* pruned while the task was shutting down */
    if (update_turned_back(d)) return update_config_before(d, t->instance_id);

    /* An update that has failed or was aborted gives its version to no further instance. */
    const struct api_task_config *after = update_config_after(d, t->instance_id);
    return !after || update_is_active(d) ? after : t->config->api;
}

int64_t update_idle_ms(const struct sched *s, const struct api_job_update_details *d)
{
    int64_t progress_ms = d->update_events[d->n_update_events - 1].timestamp_ms;
    if (d->n_instance_events && d->instance_events[d->n_instance_events - 1].timestamp_ms > progress_ms)
        progress_ms = d->instance_events[d->n_instance_events - 1].timestamp_ms;

    /* The clock of an earlier leader may have been ahead of ours. */
    if (progress_ms > s->wall_ms) return s->mono_ms - s->leading_ms;
    return s->wall_ms - progress_ms;
}
