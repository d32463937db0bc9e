/* Finds the jobs that need attention. An image fixes which jobs are examined; each is judged as it is now. */
#include "core/base/order.h"
#include "core/status/status.h"

#include "core/replace/success.h"

#include "core/replace/replace.h"
#include "core/launch/wall.h"
#include "core/record/record.h"
#include "core/status/older_secrets.h"
#include "core/status/secret_watch.h"
#include "core/store/secret_records.h"
#include "core/tasks/brake.h"
#include "core/tasks/launch_notices.h"

/* The cost of a batch is counted in rows. */
enum { JUDGING_COST = 10, DERIVING_COST = 50, TASKS_PER_ROW = 4 };

void attention_begin(struct attention_search *search, struct image *image, struct str role, struct arena *a)
{
    search->arena = a;
    search->jobs = job_rows_of_role(image, role, a);
    search->result = ARENA_NEW(a, struct api_cluster_status_result);
    THRIFT_SET(search->result, omitted, 0);
    THRIFT_SET(search->result, attention, ARENA_ARRAY(a, struct api_job_attention, LIMIT_STATUS_ROWS));
}

/* Most jobs are like this, and their row says so. */
static bool is_plainly_running(const struct sched *s, const struct job_row *row)
{
    const struct job *j = &row->job;

    /* A drain, an update or the runs of a cron job may be in trouble although every task runs. */
    if (gate_holdup(s, j->text) || row->has_update || j->cron) return false;

    /* So may its secrets. */
    if (secret_watch_problem(s, j->text).p) return false;

    /* A job with one instance per agent may lack instances. */
    if (row->latest && row->latest->config->is_per_agent) return false;

    /* A batch job's failed instance may have been pruned. */
    if (row->latest && !row->latest->config->api->is_service) return false;

    uint32_t running = j->n_in[API_SCHEDULE_STATUS_RUNNING];
    if (!running || j->n_unhealthy) return false;

    /* In any other state, a task may be a sign of trouble. */
    return running + j->n_in[API_SCHEDULE_STATUS_KILLED] == j->n_tasks;
}

static void describe_entry(struct api_job_attention *entry, const struct verdict *v, struct arena *a)
{
    /* Programs expect no RUNNING job in this list. */
    THRIFT_SET(entry, state, v->lacks_secret ? API_JOB_STATE_WAITING : v->state);
    THRIFT_SET(entry, reason_code, v->reason);
    THRIFT_SET(entry, failures, v->n_crashes);
    THRIFT_SET(entry, instances, ARENA_ARRAY(a, int32_t, v->n_failing));
    if (!v->n_failing) return;

    entry->n_instances = v->n_failing;
    memcpy(entry->instances, v->failing, v->n_failing * sizeof(*v->failing));
    qsort(entry->instances, entry->n_instances, sizeof(*entry->instances), compare_i32);
    THRIFT_SET(entry, since_ms, v->since_ms);
    entry->task_id = arena_str(a, v->culprit->id);
}

/* Returns the cost. */
static uint32_t examine_job(struct attention_search *search, const struct sched *s, const struct job *j)
{
    struct arena scratch = { 0 };
    bool is_on_record = j->record && j->record_is_checked;
    const struct api_job_record *r = is_on_record ? j->record : record_load(s, &j->key, &scratch);
    struct verdict v;
    job_verdict(s, j, r, &v);

    struct api_cluster_status_result *result = search->result;
    if (verdict_needs_attention(&v) && result->n_attention == LIMIT_STATUS_ROWS) {
        result->omitted++;
    } else if (verdict_needs_attention(&v)) {
        struct api_job_attention *entry = &result->attention[result->n_attention++];
        entry->job = thrift_clone(&api_job_key_desc, &j->key, search->arena);
        entry->reason = verdict_text(s, j, r, &v, search->arena);
        describe_entry(entry, &v, search->arena);
        if (job_is_down(j, r)) THRIFT_SET(entry, is_down, true);
    }
    arena_release(&scratch);

    /* A derivation and the report on canaries examine the job's tasks. */
    uint32_t looks = v.cost + (!is_on_record || v.reason == API_JOB_REASON_AWAITING_PROMOTION ? j->n_tasks : 0);
    return (is_on_record ? JUDGING_COST : DERIVING_COST) + looks / TASKS_PER_ROW;
}

static void add_notice(struct attention_search *search, struct api_cluster_notice notice)
{
    struct api_cluster_status_result *result = search->result;
    if (!result->notices)
        THRIFT_SET(result, notices, ARENA_ARRAY(search->arena, struct api_cluster_notice, LIMIT_STATUS_ROWS));
    result->notices[result->n_notices++] = notice;
}

/* Returns the cost. */
static uint32_t examine_launch(struct attention_search *search, const struct sched *s, const struct job_row *row)
{
    struct api_cluster_status_result *result = search->result;
    bool is_suspect =
        row->job.cron || row->has_update || (row->latest && launch_may_have_notice(row->latest->config->api));
    if (!is_suspect || result->n_notices == LIMIT_STATUS_ROWS) return 0;

    const struct job *j = store_job(s->store, &row->job.key);
    struct api_cluster_notice notice;
    uint32_t looks = 0;
    if (j && launch_notice_of(s, j, search->arena, &looks, &notice)) add_notice(search, notice);
    return JUDGING_COST + looks / TASKS_PER_ROW;
}

/* Returns the cost. These notices leave half of the list to those about launches, which matter more. */
static uint32_t examine_secrets(struct attention_search *search, const struct sched *s, const struct job_row *row)
{
    if (search->result->n_notices >= LIMIT_STATUS_ROWS / 2) return 0;
    if (!row->latest || !row->latest->config->api->is_service) return 0;
    if (!store_secrets(s->store, row->job.key.role).n) return 0;

    const struct job *j = store_job(s->store, &row->job.key);
    struct api_cluster_notice notice;
    uint32_t looks = 0;
    if (j && older_secret_notice_of(s, j, search->arena, &looks, &notice)) add_notice(search, notice);
    return JUDGING_COST + looks / TASKS_PER_ROW;
}

/* Adds a notice for a job that escapes the wall. Returns the cost. */
static uint32_t examine_wall(struct attention_search *search, const struct sched *s, const struct job_row *row)
{
    if (!s->config.closed_environments || search->result->n_notices >= LIMIT_STATUS_ROWS / 2) return 0;
    if (!row->latest || !status_in(row->latest->status, TASKS_ACTIVE)) return 0;
    if (!launch_escapes_role(config_plan(row->latest->config))) return 1;

    struct api_cluster_notice notice = {
        .job = thrift_clone(&api_job_key_desc, &row->job.key, search->arena),
        .message = STR("It is not confined to its environment, and can reach every job. 'aurora job plan' says why."),
    };
    THRIFT_SET(&notice, is_warning, false);
    add_notice(search, notice);
    return JUDGING_COST;
}

bool attention_next_batch(struct attention_search *search, const struct sched *s)
{
    for (uint32_t cost = 0; cost < LIMIT_READ_ROWS; cost++) {
        const struct job_row *row = job_rows_next_any(&search->jobs);
        if (!row) return false;
        if (!job_rows_has(&search->jobs, row)) continue;
        if (search->with_notices) cost += examine_launch(search, s, row);
        if (search->with_notices) cost += examine_secrets(search, s, row);
        if (search->with_notices) cost += examine_wall(search, s, row);
        if (is_plainly_running(s, row) && !brake_waiting(s)) continue;
        const struct job *j = store_job(s->store, &row->job.key);
        if (j) cost += examine_job(search, s, j);
    }
    return true;
}
