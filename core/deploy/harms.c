#include "core/deploy/harms.h"

#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "core/thrift/task_routes.h"
#include "core/volumes/volume_use.h"

/* A volume counts as having files until its agent has reported otherwise. */
static bool instance_has_files(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct api_persistent_volume *v = store_instance_volume(s->store, job, instance);
    return v && v->state != API_VOLUME_STATE_CREATING && !volume_lacks_files(s, v, STR("/"));
}

void plan_empty_volumes(struct command *c, struct call_plan *plan, const struct api_task_config *task,
                        const int32_t *added, uint32_t n_added, int32_t count)
{
    if (!task || !task_data_mb(task) || !task_routes(task, c->a).n) return;

    bool has_files = false;
    for (int32_t id = 0; id < count && !has_files; id++) has_files = instance_has_files(c->s, task->job, id);
    if (!has_files) return;

    int32_t *empty = ARENA_ARRAY(c->a, int32_t, n_added);
    uint32_t n = 0;
    for (uint32_t i = 0; i < n_added; i++)
        if (!instance_has_files(c->s, task->job, added[i])) empty[n++] = added[i];
    if (!n) return;

    plan_add(plan, API_PLAN_STEP_KIND_HARM,
             "Visitors of %s would reach an empty volume on %s, since each instance has its own. "
             "Only \"storage\" is shared.",
             job_key_text(task->job, c->a).p, plan_instances(plan, empty, n));
}

void plan_harms_of_file(struct command *c, struct call_plan *plan, const struct deployment *d)
{
    /* A request that only follows its own update adds nothing. */
    const struct ranges *ranges = &d->update.diff.added;
    if (!plan_is_needed(plan) || d->under_way || !ranges->n || !task_data_mb(d->job->task_config)) return;

    int32_t *added = ARENA_ARRAY(c->a, int32_t, ranges_count(ranges));
    uint32_t n = 0;
    for (const struct api_range *r = ranges->v; r < ranges->v + ranges->n; r++)
        for (int32_t id = r->first; id <= r->last; id++) added[n++] = id;
    plan_empty_volumes(c, plan, d->job->task_config, added, n, d->job->instance_count);
}
