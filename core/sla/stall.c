#include "core/sla/stall.h"

enum { START_MS = 5 * 60 * 1000 }; /* for fetching an image, and for the first health check */

static bool has_task_in(const struct job *j, uint32_t statuses)
{
    for (int status = 0; status < TASK_STATES; status++)
        if (j->n_in[status] && status_in((enum api_schedule_status)status, statuses)) return true;
    return false;
}

bool job_has_stalled(const struct sched *s, const struct job *j)
{
    if (!s->connected || s->mono_ms - sched_connected_since(s) < STALL_MS) return false;

    /* A shutdown has a timeout of its own. */
    if (has_task_in(j, TASKS_STOPPING)) return false;

    const struct task *latest = store_job_previous(j, NULL);
    if (!latest) return true;

    int64_t quiet_ms = task_age_ms(s, latest);
    if (has_task_in(j, ST(ASSIGNED) | ST(STARTING))) return quiet_ms >= START_MS;
    return quiet_ms >= STALL_MS;
}
