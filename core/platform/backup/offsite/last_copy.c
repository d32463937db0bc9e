/* The copy that precedes the destruction of data. */
#include "core/platform/backup/offsite/offsite_impl.h"

enum last_copy offsite_make_last_copy(struct sched *s, const struct api_job_key *job, int32_t instance,
                                      int64_t since_ms)
{
    if (offsite_mode(s) != OFFSITE_ON) return LAST_COPY_DONE;
    struct item it = offsite_item(s, job, instance);
    if (!it.series.p || (!it.api->scheduled && !it.api->copy_id.p)) return LAST_COPY_DONE;

    /* The files of a failed run must not become the newest copy. */
    if (offsite_last_run_has_failed(&it)) return LAST_COPY_DONE;

    if (it.api->copy_id.p && it.api->copied_ms >= since_ms) return LAST_COPY_DONE;
    if (it.stored.has_request || it.stored.is_running) return LAST_COPY_AWAITED;
    if (it.api->error.p && it.stored.requested_ms >= since_ms && it.stored.failed_ms >= it.stored.requested_ms)
        return LAST_COPY_FAILED;

    offsite_request(s, &it, it.policy.mode);
    offsite_save_item(s, &it);
    offsite_sweep_soon(s);
    return LAST_COPY_AWAITED;
}
