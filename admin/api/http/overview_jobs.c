#include "admin/api/http/overview_jobs.h"

#include "admin/api/events/events.h"
#include "core/json/write.h"

#include <assert.h>

bool overview_jobs_survey(struct overview_jobs *jobs, const struct sched *sched)
{
    if (!jobs->image) {
        jobs->image = image_open(sched_store(sched), 0);
        attention_begin(&jobs->search, jobs->image, (struct str){ 0 }, &jobs->arena);
    }
    return attention_next_batch(&jobs->search, sched);
}

void overview_jobs_release(struct overview_jobs *jobs)
{
    image_unref(jobs->image);
    arena_release(&jobs->arena);
    *jobs = (struct overview_jobs){ 0 };
}

struct failing_job {
    const struct api_job_attention *entry;
    const struct task *last;
};

static int latest_first(const void *a, const void *b)
{
    int64_t x = task_last_event_ms(((const struct failing_job *)a)->last);
    int64_t y = task_last_event_ms(((const struct failing_job *)b)->last);
    return (x < y) - (x > y);
}

static void append_event(struct event *e, void *out)
{
    buf_add_str(out, e->data);
    free(e);
}

/* The task is written as the event stream has shown it. */
static void write_failing_job(const struct failing_job *job, struct buf *out)
{
    const struct api_job_attention *entry = job->entry;
    json_begin_object_element(out);
    json_add_string_field(out, "role", entry->job->role);
    json_add_string_field(out, "environment", entry->job->environment);
    json_add_string_field(out, "name", entry->job->name);
    json_add_string_field(out, "reasonCode", str_c(tenum_name(&api_job_reason_enum, (int32_t)entry->reason_code)));
    json_add_int_field(out, "failures", entry->failures);
    json_add_int_field(out, "since", entry->since_ms);
    json_begin_array_field(out, "instances");
    for (uint32_t i = 0; i < entry->n_instances; i++) json_add_int_element(out, entry->instances[i]);
    json_end_array(out);

    struct arena a = { 0 };
    struct api_scheduled_task task;
    task_to_api(job->last, &task, &a);
    json_add_name(out, STR("last"));
    event_each(&(struct api_op){ .save_tasks = &(struct api_save_tasks){ true, 1, &task } }, 0, append_event, out);
    json_end_object(out);
    arena_release(&a);
}

void overview_jobs_write(const struct overview_jobs *jobs, const struct store *store, struct buf *out)
{
    const struct api_cluster_status_result *found = jobs->search.result;
    assert(found);
    json_begin_array_field(out, "attention");
    for (uint32_t i = 0; i < found->n_attention && i < LIMIT_DIGEST_JOBS; i++) {
        json_add_separator(out);
        (void)json_write(out, &api_job_attention_desc, &found->attention[i], JSON_PLAIN);
    }
    json_end_array(out);

    /* A task may have been pruned since its job was examined. */
    struct failing_job *failing = xcalloc(found->n_attention + 1, sizeof(*failing));
    uint32_t n = 0;
    for (uint32_t i = 0; i < found->n_attention; i++) {
        failing[n] = (struct failing_job){ &found->attention[i], store_task(store, found->attention[i].task_id) };
        n += failing[n].last != NULL;
    }
    qsort(failing, n, sizeof(*failing), latest_first);

    json_begin_array_field(out, "failing");
    for (uint32_t i = 0; i < n && i < LIMIT_DIGEST_JOBS; i++) write_failing_job(&failing[i], out);
    json_end_array(out);
    free(failing);
}
