#include "core/update/replacement.h"

#include "core/placement/fit/holds.h"
#include "core/tasks/tasks.h"

static void insert_if_absent(struct sched *s, const struct api_task_config *api, int32_t id)
{
    const struct job *j = store_job(s->store, api->job);
    if (j && store_job_instance(j, id)) return;

    struct config *config = hold_intern_config(s, hold_of(s, api->job, id), api);
    tasks_insert(s, config, &id, 1, "update");
    config_unref(config);
}

void replacement_on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->deleted || c->from < 0 || !status_in(c->task->status, TASKS_TERMINAL)) return;
    const struct api_task_config *config = replacement_config(s, c->task);
    if (config) insert_if_absent(s, config, c->task->instance_id);
}

void replacement_fill_gaps(struct sched *s, const struct api_job_update_details *d)
{
    const struct job *j = store_job(s->store, d->update->summary->key->job);
    for (uint32_t i = 0; i < d->n_instance_events && !step_full(&s->step); i++) {
        int32_t id = d->instance_events[i].instance_id;
        if (store_job_instance(j, id)) continue;
        const struct api_task_config *before = update_config_before(d, id), *after = update_config_after(d, id);
        if (before && after) insert_if_absent(s, update_turned_back(d) ? before : after, id);
    }
}
