/* getClusterStatus. It visits every job, so it judges by the store's counters wherever they suffice. */
#include "core/base/limits.h"
#include "core/maintenance/calendar.h"
#include "core/placement/placement.h"
#include "core/sched/read.h"
#include "core/status/status.h"
#include "core/update/engine.h"

struct survey {
    struct batched_read read; /* its cursor is in the offers */
    struct job_rows jobs;
    struct api_cluster_status_result *result;
    int64_t budget; /* of job_runs() */
};

/* Returns NULL if the list is full. */
static struct api_job_attention *add_entry(struct survey *v, const struct job *j, enum api_job_state state)
{
    if (v->result->n_attention == LIMIT_STATUS_ROWS) {
        v->result->omitted++;
        return NULL;
    }
    struct api_job_attention *entry = &v->result->attention[v->result->n_attention++];
    struct arena *a = &v->read.arena;
    entry->job = ARENA_NEW(a, struct api_job_key);
    *entry->job =
        (struct api_job_key){ arena_str(a, j->key.role), arena_str(a, j->key.environment), arena_str(a, j->key.name) };
    THRIFT_SET(entry, state, state);
    return entry;
}

static bool report_instances(struct survey *v, const struct job *j)
{
    const struct {
        uint32_t n;
        enum api_job_state state;
        const char *condition;
    } problems[] = {
        { j->n_in[API_SCHEDULE_STATUS_THROTTLED], API_JOB_STATE_FAILING, "throttled after repeated failures" },
        { j->n_unhealthy, API_JOB_STATE_FAILING, "unhealthy" },
        { j->n_in[API_SCHEDULE_STATUS_PARTITIONED], API_JOB_STATE_WAITING, "unreachable" },
        { j->n_in[API_SCHEDULE_STATUS_PENDING], API_JOB_STATE_WAITING, "pending" },
    };
    for (size_t i = 0; i < sizeof(problems) / sizeof(*problems); i++) {
        if (!problems[i].n) continue;
        struct api_job_attention *entry = add_entry(v, j, problems[i].state);
        if (entry)
            entry->reason = arena_strf(&v->read.arena, "%u %s %s.", problems[i].n,
                                       problems[i].n == 1 ? "instance is" : "instances are", problems[i].condition);
        return true;
    }
    return false;
}

/* Returns the number of tasks that it has examined. */
static int64_t report_failed_run(struct sched *s, struct survey *v, const struct job *j)
{
    struct api_job_run run = { 0 };
    int64_t before = v->budget;
    if (job_runs(j, &run, 1, &v->budget, &s->step.scratch) && run.state == API_JOB_STATE_FAILED) {
        struct api_job_attention *entry = add_entry(v, j, API_JOB_STATE_FAILED);
        if (entry) entry->reason = arena_strf(&v->read.arena, "The last run failed: %s", run.last_exit->message.p);
    }
    return before - v->budget;
}

/* The rows decide which jobs may need attention. Updates and runs are described as they are now. Returns the cost. */
static int64_t examine_job(struct sched *s, struct survey *v, const struct job_row *row)
{
    if (!job_rows_has(&v->jobs, row) || report_instances(v, &row->job)) return 1;
    bool may_have_failed = row->job.n_tasks == row->job.n_terminal && row->job.n_in[API_SCHEDULE_STATUS_FAILED];
    const struct job *j = row->has_idle_update || may_have_failed ? store_job(s->store, &row->job.key) : NULL;
    if (!j) return 1;
    if (!row->has_idle_update) return 1 + report_failed_run(s, v, j);

    struct api_job_attention *entry = j->active_update ? add_entry(v, j, API_JOB_STATE_WAITING) : NULL;
    if (!entry) return 1;
    entry->reason = update_waiting_for(s, j->active_update, &v->read.arena);
    return 1 + j->n_tasks / (LIMIT_READ_TASK_LOOKS / LIMIT_READ_ROWS); /* a canary's report examines them */
}

static bool survey_next_batch(struct sched *s, struct batched_read *r)
{
    struct survey *v = (struct survey *)r;
    int64_t cost = 0;
    for (; r->cursor.at && cost < LIMIT_READ_ROWS; cost++) calendar_note_offer(s, placement_next_offer(&r->cursor));
    while (cost < LIMIT_READ_ROWS) {
        const struct job_row *row = job_rows_next_any(&v->jobs);
        if (!row) return false;
        cost += examine_job(s, v, row);
    }
    return true;
}

static void finish_survey(struct command *c, struct batched_read *r)
{
    struct api_cluster_status_result *result = ((struct survey *)r)->result;
    THRIFT_SET(result, connected_to_mesos, c->s->connected);
    THRIFT_SET(result, maintenance, calendar_list(c->s, &result->n_maintenance, c->a));
    command_result(c)->cluster_status_result = result;
}

static const struct batched_read_kind survey_kind = { survey_next_batch, finish_survey };

void cmd_get_cluster_status(struct command *c)
{
    if (!command_ready(c)) return;
    struct survey *v = xcalloc(1, sizeof(*v));
    struct arena *a = &v->read.arena;
    v->budget = LIMIT_STATUS_LOOKS;
    v->result = ARENA_NEW(a, struct api_cluster_status_result);
    THRIFT_SET(v->result, omitted, 0);
    THRIFT_SET(v->result, attention, ARENA_ARRAY(a, struct api_job_attention, LIMIT_STATUS_ROWS));

    v->read.image = image_open(c->s->store, 0);
    v->jobs = job_rows_of_role(v->read.image, ((const struct api_get_cluster_status_args *)c->args)->role, a);
    placement_walk_offers(c->s, &v->read.cursor);
    batched_read_start(c, &v->read, &survey_kind);
}
