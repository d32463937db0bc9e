#include "admin/client/job/stall.h"

#include <assert.h>
#include <time.h>

enum {
    MAX_POLL_MS = 2000,          /* a poll that takes longer has been waiting for a scheduler, not for the job */
    MIN_ROLLBACK_MS = 30 * 1000, /* most rollbacks complete, and the caller should see that */
};

/* Returns whether there has been no progress for so long. The deadline is the job's, so it is measured in real time,
 * whatever the client's speed. */
static bool has_stalled(struct stall *w, bool has_progressed, int64_t limit_ms)
{
    assert(limit_ms > 0);
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    int64_t now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000, passed_ms = now_ms - w->polled_ms;

    if (has_progressed || !w->polled_ms)
        w->stalled_ms = 0;
    else
        w->stalled_ms += passed_ms < MAX_POLL_MS ? passed_ms : MAX_POLL_MS;
    w->polled_ms = now_ms;
    return w->stalled_ms >= limit_ms;
}

/* `waiting` instances are active, but not available. */
static bool job_has_progressed(const struct stall *w, const struct api_job_status_result *status, int32_t waiting)
{
    /* The watch and a shutdown are deliberate waits. */
    if (!waiting || status->reason_code == API_JOB_REASON_STOPPING) return true;

    /* Instances of a batch job may queue while others run. */
    if (!status->is_service && status->available) return true;

    return waiting < w->least_waiting;
}

const char *stall_of_job(struct stall *w, const struct api_job_status_result *status, struct arena *a)
{
    if (!w->deadline_ms) w->deadline_ms = status->progress_deadline_ms;
    if (w->deadline_ms <= 0) return NULL;

    int32_t waiting = status->active - status->available;
    bool has_progressed = job_has_progressed(w, status, waiting);
    if (has_progressed || !w->least_waiting) w->least_waiting = waiting;
    if (!has_stalled(w, has_progressed, w->deadline_ms)) return NULL;

    return arena_strf(a, "No progress within the deadline of %g s. %.*s The scheduler keeps trying.",
                      (double)w->deadline_ms / 1000, STR_ARG(status->summary))
        .p;
}

const char *stall_of_rollback(struct stall *w, const struct api_job_status_result *status, struct arena *a)
{
    if (!w->deadline_ms) w->deadline_ms = status->progress_deadline_ms;
    if (w->deadline_ms <= 0) return NULL;

    int32_t waiting = status->active - status->available;
    bool has_progressed = !waiting || waiting != w->least_waiting || status->reason_code == API_JOB_REASON_STOPPING;
    w->least_waiting = waiting;
    if (!has_stalled(w, has_progressed, w->deadline_ms > MIN_ROLLBACK_MS ? w->deadline_ms : MIN_ROLLBACK_MS))
        return NULL;

    return arena_strf(a, "The update did not succeed, and its rollback is still waiting. %.*s",
                      STR_ARG(status->update_waiting_for))
        .p;
}
