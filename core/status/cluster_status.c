/* getClusterStatus. It visits every job, so it judges by the store's counters wherever they suffice. */
#include "core/base/limits.h"
#include "core/maintenance/calendar.h"
#include "core/status/status.h"
#include "core/store/update_status.h"
#include "core/update/engine.h"

struct survey {
    struct command *c;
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
    entry->job = thrift_clone(&api_job_key_desc, &j->key, v->c->a);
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
            entry->reason = arena_strf(v->c->a, "%u %s %s.", problems[i].n,
                                       problems[i].n == 1 ? "instance is" : "instances are", problems[i].condition);
        return true;
    }
    return false;
}

static void report_failed_run(struct survey *v, const struct job *j)
{
    struct api_job_run run = { 0 };
    if (!job_runs(j, &run, 1, &v->budget, &v->c->s->step.scratch) || run.state != API_JOB_STATE_FAILED) return;
    struct api_job_attention *entry = add_entry(v, j, API_JOB_STATE_FAILED);
    if (entry) entry->reason = arena_strf(v->c->a, "The last run failed: %s", run.last_exit->message.p);
}

static bool examine_job(const struct job *j, void *survey)
{
    struct survey *v = survey;
    if (report_instances(v, j)) return true;

    if (j->active_update && !update_in(j->active_update->update->summary->state->status, UPDATES_ROLLING)) {
        struct api_job_attention *entry = add_entry(v, j, API_JOB_STATE_WAITING);
        if (entry) entry->reason = update_waiting_for(v->c->s, j->active_update, v->c->a);
    } else if (j->n_tasks == j->n_terminal && j->n_in[API_SCHEDULE_STATUS_FAILED]) {
        report_failed_run(v, j);
    }
    return true;
}

void cmd_get_cluster_status(struct command *c)
{
    if (!command_ready(c)) return;
    struct api_cluster_status_result *r = ARENA_NEW(c->a, struct api_cluster_status_result);
    THRIFT_SET(r, connected_to_mesos, c->s->connected);
    THRIFT_SET(r, omitted, 0);
    THRIFT_SET(r, attention, ARENA_ARRAY(c->a, struct api_job_attention, LIMIT_STATUS_ROWS));
    THRIFT_SET(r, maintenance, calendar_list(c->s, &r->n_maintenance, c->a));

    struct str role = ((const struct api_get_cluster_status_args *)c->args)->role;
    store_each_job(c->s->store, role, examine_job, &(struct survey){ c, r, LIMIT_STATUS_LOOKS });
    command_result(c)->cluster_status_result = r;
}
