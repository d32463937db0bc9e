#include "core/quota/idle_volumes.h"

#include "core/volumes/volumes.h"

static bool ranges_have(const struct api_range *v, uint32_t n, int32_t instance)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].first <= instance && instance <= v[i].last) return true;
    return false;
}

static bool is_counted(const struct sched *s, const struct api_persistent_volume *v, enum quota_class class)
{
    if (volume_needs_quota(s, volume_quota_class(v))) return true;
    if (volume_quota_class(v) != QUOTA_PROD_SHARED) return false;
    if (class != QUOTA_PROD_SHARED) return true;
    return store_volume_is_idle(s->store, v);
}

struct usage idle_volumes_reused(const struct sched *s, const struct api_task_config *task,
                                 const struct api_range *instances, uint32_t n)
{
    struct usage sum = { 0 };
    if (!task_data_mb(task)) return sum;
    enum quota_class class = config_quota_class(task);
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, task->job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v))
        if (ranges_have(instances, n, v->instance) && is_counted(s, v, class) &&
            store_instance_volume(s->store, v->job, v->instance) == v)
            sum.disk_mb += v->size_mb;
    return sum;
}
