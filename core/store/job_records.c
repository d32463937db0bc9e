#include "core/store/job_records.h"

#include "core/base/err.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_key.h"

const struct job_counts *store_job_counts(const struct store *s)
{
    return &s->job_counts;
}

void store_note_record_checked(const struct job *j)
{
    ((struct job *)j)->record_is_checked = true;
}

static bool ids_ascend(const struct api_range *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].first < 0 || v[i].first > v[i].last || (i && v[i].first <= v[i - 1].last)) return false;
    return true;
}

/* `job` may be NULL. */
static bool can_start(const struct api_job_configuration *job, const struct api_job_key *key)
{
    return !job || (job->task_config && job_key_valid(job->key) && job_key_eq(job->key, key));
}

static bool restart_is_valid(const struct api_job_restart *r)
{
    if (!r->id.p || !r->settings || r->settings->batch_size < 1 || r->settings->watch_ms < 0) return false;
    return ids_ascend(r->waiting, r->n_waiting) && ids_ascend(r->current, r->n_current) &&
           ids_ascend(r->failed, r->n_failed);
}

/* What readers rely on without looking. */
static bool record_is_valid(const struct api_job_record *r)
{
    if (!r || !job_key_valid(r->key) || r->instances < 0 || r->release < 0 || r->newest_release < 0) return false;
    if (!can_start(r->stopped, r->key) || !ids_ascend(r->instance_ids, r->n_instance_ids)) return false;
    if (!ids_ascend(r->instance_ids_before_kills, r->n_instance_ids_before_kills)) return false;

    const struct api_idle_job *idle = r->before_update;
    if (idle && (idle->instances < 0 || idle->release < 0 || !can_start(idle->stopped, r->key))) return false;
    if (idle && !ids_ascend(idle->instance_ids, idle->n_instance_ids)) return false;

    for (uint32_t i = 0; i < r->n_restarts; i++)
        if (!restart_is_valid(&r->restarts[i])) return false;

    uint32_t n_open = 0;
    for (uint32_t i = 0; i < r->n_runs; i++) {
        const struct api_stored_run *run = &r->runs[i];
        if ((int32_t)run->outcome < API_JOB_REASON_RUN_SUCCEEDED) return false;
        if (run->last_exit && (!run->last_exit->task_id.p || !run->last_exit->message.p)) return false;
        n_open += run->is_open;
    }
    return n_open <= 1;
}

int store_apply_job_record(struct store *s, const struct api_job_record *r)
{
    if (!record_is_valid(r)) return ERR_INVALID;

    /* The counts include the old record, so they are corrected before it is freed. */
    struct job_entry *j = store_get_job(s, r->key);
    job_set_record(s, j, NULL);
    int err = 0;
    if (r->has_goal)
        err = record_put(s, &s->job_records, j->pub.text, &api_job_record_desc, r);
    else
        record_remove(s, &s->job_records, j->pub.text);
    job_set_record(s, j, record_get(&s->job_records, j->pub.text));
    store_drop_job_if_empty(s, j);
    return err;
}
