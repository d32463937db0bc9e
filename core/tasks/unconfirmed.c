#include "core/tasks/unconfirmed.h"

#include "core/base/limits.h"

static bool lacks_master(const struct sched *s)
{
    return s->leading && !s->connected;
}

/* The agents of one server and of the trial have loopback addresses as their names. */
bool task_is_unconfirmed(const struct sched *s, const struct task *t)
{
    return lacks_master(s) && t->status == API_SCHEDULE_STATUS_RUNNING && str_has_prefix(t->slave_host, "127.0.0.");
}

bool job_is_unconfirmed(const struct sched *s, const struct job *j)
{
    if (!lacks_master(s) || !j->n_in[API_SCHEDULE_STATUS_RUNNING]) return false;

    const struct task *t = store_job_previous(j, NULL);
    for (uint32_t looks = LIMIT_RECORD_LOOKS; t && looks && t->status != API_SCHEDULE_STATUS_RUNNING; looks--)
        t = store_job_previous(j, t);
    return t && task_is_unconfirmed(s, t);
}
