#include "admin/client/lib/tasks.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/forced_kills.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/wait.h"
#include "core/store/task_status.h"

#include <stdlib.h>

#define FIRST_LOOK_MS 250
#define LOOK_MS 2000

bool status_is_active(enum api_schedule_status s)
{
    return !status_in(s, TASKS_TERMINAL);
}

struct api_resource resources_sum(const struct api_resource_aggregate *all)
{
    struct api_resource sum = { 0 };
    for (uint32_t i = 0; all && i < all->n_resources; i++) {
        sum.num_cpus += all->resources[i].num_cpus;
        sum.ram_mb += all->resources[i].ram_mb;
        sum.disk_mb += all->resources[i].disk_mb;
        sum.num_gpus += all->resources[i].num_gpus;
    }
    return sum;
}

const struct api_task_event *task_last_event(const struct api_scheduled_task *t)
{
    static const struct api_task_event none;
    return t->n_task_events ? &t->task_events[t->n_task_events - 1] : &none;
}

static int by_instance(const void *a, const void *b)
{
    const struct api_scheduled_task *x = a, *y = b;
    int32_t i = x->assigned_task->instance_id, k = y->assigned_task->instance_id;
    if (i != k) return (i > k) - (i < k);
    bool active = status_is_active(x->status), other = status_is_active(y->status);
    if (active != other) return active ? -1 : 1;
    int64_t s = task_last_event(x)->timestamp, t = task_last_event(y)->timestamp;
    return (s < t) - (s > t);
}

void tasks_sort(struct tasks *l)
{
    if (l->n) qsort(l->v, l->n, sizeof(*l->v), by_instance);
}

/* Keeps the tasks that are whole and wanted. */
static void select_tasks(struct tasks *l, bool only_active)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < l->n; i++)
        if (l->v[i].assigned_task && l->v[i].assigned_task->task && (!only_active || status_is_active(l->v[i].status)))
            l->v[n++] = l->v[i];
    l->n = n;
}

static enum status ask_for_tasks(struct cluster *c, enum api_method method, struct api_task_query *q, struct arena *a,
                                 struct tasks *ret)
{
    struct api_response *r;
    enum status st = rpc_ask(c, method, &(struct api_get_tasks_status_args){ q }, RPC_REPEAT, a, &r);
    const struct api_schedule_status_result *found = st ? NULL : r->result->schedule_status_result;
    *ret = found ? (struct tasks){ found->tasks, found->n_tasks } : (struct tasks){ 0 };
    return st;
}

struct api_task_query tasks_in_states(uint32_t states)
{
    const struct tenum *all = &api_schedule_status_enum;
    struct api_task_query q = { 0 };
    THRIFT_SET(&q, statuses, ARENA_ARRAY(&client.arena, enum api_schedule_status, all->n));
    for (uint32_t i = 0; i < all->n; i++)
        if (status_in(all->values[i], states)) q.statuses[q.n_statuses++] = all->values[i];
    return q;
}

enum status tasks_query(struct cluster *c, struct api_task_query *q, struct arena *a, struct tasks *ret)
{
    return ask_for_tasks(c, API_METHOD_GET_TASKS_WITHOUT_CONFIGS, q, a, ret);
}

enum status tasks_of_job(struct cluster *c, const struct job_key *key, bool only_active, bool with_data,
                         struct arena *a, struct tasks *ret)
{
    struct api_job_key job = key->job;
    struct api_task_query q = { .has_job_keys = true,
                                .n_job_keys = 1,
                                .job_keys = &job,
                                .has_instance_ids = key->has_instances,
                                .n_instance_ids = key->n_instances,
                                .instance_ids = key->instances };
    enum api_method method = with_data ? API_METHOD_GET_TASKS_STATUS : API_METHOD_GET_TASKS_WITHOUT_CONFIGS;
    enum status st = ask_for_tasks(c, method, &q, a, ret);
    select_tasks(ret, only_active);
    tasks_sort(ret);
    return st;
}

enum status job_status_find(struct cluster *c, struct api_job_key job, struct arena *a,
                            const struct api_job_status_result **ret)
{
    struct api_response *r;
    struct api_get_job_status_args args = { .job = &job };
    enum status st = rpc_call(c, API_METHOD_GET_JOB_STATUS, &args, RPC_REPEAT, a, &r);
    *ret = st ? NULL : r->result->job_status_result;
    return st || r->response_code == API_RESPONSE_CODE_INVALID_REQUEST ? st : rpc_check(r);
}

/* ---- waiting ---- */

static bool has_reached(const struct tasks *l, bool until_ended)
{
    for (uint32_t i = 0; i < l->n; i++)
        if (status_is_active(l->v[i].status) && (until_ended || l->v[i].status != API_SCHEDULE_STATUS_RUNNING))
            return false;
    return true;
}

enum status tasks_wait(struct cluster *c, const struct job_key *key, bool until_ended, int64_t patience_ms)
{
    struct wait w = { .pause_ms = FIRST_LOOK_MS, .growth_percent = 100, .max_pause_ms = LOOK_MS };
    for (w.limit_ms = patience_ms; wait_round(&w);) {
        struct arena a = { 0 };
        struct tasks tasks;
        enum status st = tasks_of_job(c, key, true, false, &a, &tasks);
        bool done = !st && has_reached(&tasks, until_ended);
        arena_release(&a);
        if (st || done) return st;
        if (until_ended) forced_kills_watch(c, &key->job);
        if (wait_elapsed_ms(&w) >= LOOK_MS - FIRST_LOOK_MS)
            diagnosis_report_wait(c, key, until_ended ? "the tasks to terminate" : "the tasks to run");
    }
    return STATUS_TIMEOUT;
}

enum status tasks_wait_until(struct cluster *c, const struct job_key *key, const char *state)
{
    if (strcmp(state, "PENDING") == 0) return STATUS_OK;
    enum status st = tasks_wait(c, key, strcmp(state, "FINISHED") == 0, 0);
    if (!st) diagnosis_report_failure(c, key); /* in words only: the exit status is that of Aurora's client */
    return st;
}

struct job_key tasks_instances(const struct job_key *key, const struct tasks *l)
{
    struct job_key k = *key;
    key_clear_instances(&k);
    for (uint32_t i = 0; i < l->n; i++) key_add_instance(&k, l->v[i].assigned_task->instance_id);
    return k;
}

enum status check_instances(const struct job_key *key, const struct tasks *active)
{
    struct buf missing = { 0 };
    for (uint32_t i = 0, k = 0; i < key->n_instances; i++) {
        while (k < active->n && active->v[k].assigned_task->instance_id < key->instances[i]) k++;
        if (k == active->n || active->v[k].assigned_task->instance_id != key->instances[i])
            buf_addf(&missing, "%s%d", missing.len ? ", " : "", key->instances[i]);
    }
    if (!missing.len) return STATUS_OK;
    return fail(STATUS_PARAMETER, "Invalid instance parameter: [%s]", buf_take(&missing, &client.arena).p);
}

void print_instances_plan(const char *verb, const struct job_key *k)
{
    struct buf out = { 0 };
    if (client.json) {
        buf_addf(&out, "{\"job\":\"%s\",\"instances\":[", k->text);
        for (uint32_t i = 0; i < k->n_instances; i++) buf_addf(&out, "%s%d", i ? "," : "", k->instances[i]);
        buf_adds(&out, "]}");
    } else {
        buf_addf(&out, "Would %s instance%s %s of %s.", verb, k->n_instances == 1 ? "" : "s",
                 instances_text(k->instances, k->n_instances), k->text);
    }
    print_buf(&out);
}

/* ---- patterns ---- */

static int by_key(const void *a, const void *b)
{
    const struct found_job *x = a, *y = b;
    return thrift_compare(&api_job_key_desc, &x->key, &y->key);
}

static void add_job(struct job_list *l, struct cluster *c, const struct api_job_key *key, bool may_be_cron)
{
    l->v = client_grow(l->v, l->n, sizeof(*l->v));
    l->v[l->n++] = (struct found_job){ c, *key, job_text(c->name, key), may_be_cron };
}

static enum status add_jobs(struct job_list *l, struct cluster *c, const struct job_pattern *p)
{
    struct api_get_jobs_args args = { .owner_role = job_pattern_role(p) };
    THRIFT_SET(&args, without_configs, true);
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_JOBS, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    const struct api_get_jobs_result *all = r->result->get_jobs_result;
    uint32_t before = l->n;
    for (uint32_t i = 0; all && i < all->n_configs; i++) {
        const struct api_job_key *key = all->configs[i].key;
        if (key && key->role.p && key->environment.p && key->name.p && job_pattern_fits(p, key))
            add_job(l, c, key, all->configs[i].cron_schedule.p || !all->configs[i].instance_count);
    }
    if (l->n > before) qsort(l->v + before, l->n - before, sizeof(*l->v), by_key);
    return STATUS_OK;
}

enum status jobs_that_fit(const struct job_pattern *p, struct job_list *ret)
{
    struct clusters clusters;
    struct api_job_key single = { str_c(p->role), str_c(p->environment), str_c(p->name) };
    enum status st = clusters_find(p->cluster, &clusters);
    *ret = (struct job_list){ 0 };
    for (uint32_t i = 0; i < clusters.n && !st; i++) {
        if (p->single)
            add_job(ret, clusters.v[i], &single, true);
        else
            st = add_jobs(ret, clusters.v[i], p);
    }
    return st;
}
