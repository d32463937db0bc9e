/* aurora job status */
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"

#include <stdio.h>
#include <stdlib.h>

/* A service that fails again and again has many old tasks; people want the newest. */
#define ENDED_SHOWN 10

static struct job_pattern pattern;

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &pattern, "the jobs; '*' stands for any text"),
    OPTIONS_END,
};

/* ---- JSON ---- */

static void add_tasks(struct buf *out, const struct tasks *l, bool active)
{
    bool first = true;
    for (uint32_t i = 0; i < l->n; i++) {
        if (status_is_active(l->v[i].status) != active) continue;
        if (!first) buf_addc(out, ',');
        json_write(out, &api_scheduled_task_desc, &l->v[i], JSON_PLAIN);
        first = false;
    }
}

static void add_job(struct buf *out, const char *job, const struct tasks *l)
{
    buf_addf(out, "%s{\"job\":\"%s\",\"active\":[", out->len > 1 ? "," : "", job);
    add_tasks(out, l, true);
    buf_adds(out, "],\"inactive\":[");
    add_tasks(out, l, false);
    buf_adds(out, "]}");
}

/* ---- text ---- */

static const struct api_task_event *newest(const struct api_scheduled_task *t)
{
    static const struct api_task_event none;
    return t->n_task_events ? &t->task_events[t->n_task_events - 1] : &none;
}

/* Why tasks wait. */
typedef const struct api_get_pending_reason_result *reasons;

static reasons find_reasons(const struct found_job *job, const struct tasks *l, struct arena *a)
{
    bool any = false;
    for (uint32_t i = 0; i < l->n; i++) any |= l->v[i].status == API_SCHEDULE_STATUS_PENDING;
    struct api_job_key key = job->key;
    struct api_task_query q = { .has_job_keys = true, .n_job_keys = 1, .job_keys = &key };
    struct api_get_pending_reason_args args = { &q };
    struct api_response *r;
    if (!any || rpc_call(job->cluster, API_METHOD_GET_PENDING_REASON, &args, RPC_REPEAT, a, &r) || !r->result)
        return NULL;
    return r->result->get_pending_reason_result;
}

static const char *message_of(const struct api_scheduled_task *t, reasons all)
{
    const struct api_task_event *e = newest(t);
    for (uint32_t i = 0; all && t->status == API_SCHEDULE_STATUS_PENDING && i < all->n_reasons; i++)
        if (str_eq(all->reasons[i].task_id, t->assigned_task->task_id)) return all->reasons[i].reason.p;
    return e->message.p ? e->message.p : "";
}

static void add_row(struct table_out *table, const struct api_scheduled_task *t, reasons all)
{
    const struct api_assigned_task *a = t->assigned_task;
    const char *state = tenum_name(&api_schedule_status_enum, t->status);
    table_row(table, arena_strf(&client.arena, "%d", a->instance_id).p, state ? state : "?",
              age_text(newest(t)->timestamp), a->slave_host.p ? a->slave_host.p : "-", message_of(t, all), NULL);
}

static int by_end(const void *a, const void *b)
{
    int64_t x = newest(a)->timestamp, y = newest(b)->timestamp;
    return (x < y) - (x > y);
}

/* Active tasks by instance, others by time. The headings are those of Aurora's client. */
static void print_some(const struct tasks *l, bool active, reasons all)
{
    uint32_t n = 0;
    struct table_out t = { .colour_column = 1 };
    if (!active && l->n) qsort(l->v, l->n, sizeof(*l->v), by_end);
    table_row(&t, "INSTANCE", "STATE", "FOR", "HOST", "MESSAGE", NULL);
    for (uint32_t i = 0; i < l->n; i++) {
        if (status_is_active(l->v[i].status) != active) continue;
        if (active || n < ENDED_SHOWN) add_row(&t, &l->v[i], all);
        n++;
    }
    printf("%s tasks (%u):%s\n", active ? "Active" : "Inactive", n,
           !active && n > ENDED_SHOWN ? " the newest; --json has all" : "");
    if (n)
        table_print(&t);
    else
        table_out_release(&t);
}

static void print_tasks(const struct found_job *job, const struct tasks *l, struct arena *a)
{
    struct buf head = { 0 };
    add_coloured(&head, BOLD, job->text);
    print_buf(&head);
    print_some(l, true, find_reasons(job, l, a));
    print_some(l, false, NULL);
}

/* ---- the verb ---- */

static const char *pattern_text(void)
{
    return arena_strf(&client.arena, "%s/%s/%s/%s", pattern.cluster, pattern.role, pattern.environment, pattern.name).p;
}

static enum status nothing_found(void)
{
    if (!client.json) return fail(STATUS_PARAMETER, "Found no jobs matching %s", pattern_text());
    struct buf out = { 0 };
    buf_addf(&out, "{\"jobspec\":\"%s\",\"error\":\"No matching jobs found\"}", pattern_text());
    print_buf(&out);
    return STATUS_OK;
}

static enum status run(void)
{
    struct job_list jobs;
    struct buf json = { 0 };
    enum status st = pattern_complete(&job_status, &pattern);
    if (!st) st = jobs_that_fit(&pattern, &jobs);
    uint32_t found = 0;
    buf_addc(&json, '[');
    for (uint32_t i = 0; !st && i < jobs.n; i++) {
        struct arena a = { 0 };
        struct tasks tasks;
        struct job_key key = { .job = jobs.v[i].key };
        st = tasks_of_job(jobs.v[i].cluster, &key, false, false, &a, &tasks);
        if (!st && tasks.n) {
            found++;
            if (client.json)
                add_job(&json, jobs.v[i].text, &tasks);
            else
                print_tasks(&jobs.v[i], &tasks, &a);
        }
        arena_release(&a);
    }
    buf_addc(&json, ']');
    if (!st && !found)
        st = nothing_found();
    else if (!st && client.json)
        print_buf(&json);
    buf_release(&json);
    return st;
}

const struct verb job_status = {
    .name = "status",
    .summary = "Show the tasks of jobs",
    .options = options,
    .run = run,
};
