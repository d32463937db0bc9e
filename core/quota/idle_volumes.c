#include "core/quota/idle_volumes.h"

#include "core/volumes/volumes.h"

static bool ranges_have(const struct api_range *v, uint32_t n, int32_t instance)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].first <= instance && instance <= v[i].last) return true;
    return false;
}

/* What the quota counts for the volume, apart from the configs of this class. */
static int64_t counted_mb(const struct sched *s, const struct api_persistent_volume *v, enum quota_class class)
{
    if (volume_needs_quota(s, volume_quota_class(v))) return v->size_mb;
    if (volume_quota_class(v) != QUOTA_PROD_SHARED) return 0;
    if (class != QUOTA_PROD_SHARED) return v->size_mb;
    return store_volume_uncovered_mb(s->store, v);
}

struct usage idle_volumes_reused(const struct sched *s, const struct api_task_config *task,
                                 const struct api_range *instances, uint32_t n)
{
    struct usage sum = { 0 };
    if (!task_data_mb(task)) return sum;
    enum quota_class class = config_quota_class(task);
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, task->job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        if (!ranges_have(instances, n, v->instance) || store_instance_volume(s->store, v->job, v->instance) != v)
            continue;
        sum.disk_mb += counted_mb(s, v, class);
        if (v->size_mb > task_data_mb(task)) sum.disk_mb -= v->size_mb - task_data_mb(task);
    }
    return sum;
}
