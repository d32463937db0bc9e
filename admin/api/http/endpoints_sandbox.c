/* Files of tasks and what tasks use: /api/v1/output, /files, /download, /usage, /jobusage and /machine. */
#include "admin/api/http/endpoints.h"

#include "admin/api/agents/task_place.h"
#include "admin/api/http/access.h"
#include "admin/server/config/settings.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/output_times.h"
#include "core/launch/shared_storage.h"
#include "core/sched/sched.h"
#include "core/store/store.h"
#include "core/tasks/downloads.h"
#include "core/store/task.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "core/volumes/volume_use.h"
#include "net/url.h"

static void refuse(struct page *p, int status, const char *why)
{
    exchange_reply_error(p->request, status, why);
    p->taken = true;
}

/* Whether the path stays in the sandbox. */
static bool is_inside(struct str path)
{
    if (path.n > LIMIT_SANDBOX_PATH_BYTES || (path.n && (*path.p == '/' || memchr(path.p, 0, path.n)))) return false;
    return !str_list_has(path, '/', STR(".."));
}

/* Agents respond alike for a file that never existed and for one that they have removed. */
static const char *why_no_file(const struct task *t, bool is_output)
{
    bool has_started = false, is_terminal = status_in(t->status, TASKS_TERMINAL);
    for (uint32_t i = 0; i < t->n_events; i++)
        has_started |= status_in(t->events[i].status, ST(STARTING) | ST(RUNNING) | ST(FINISHED));

    if (!has_started)
        return is_terminal ? "There is no such file. The task never started"
                           : "There is no such file. The task has not started yet";
    if (is_terminal) return "There is no such file. Agents remove the files of tasks some time after they terminate";
    if (is_output) return "There is no such file now. The agent may be restarting, or the task has deleted it";
    return "There is no such file";
}

#define SHARED_IS_HIDDEN                                                                                               \
    "Agents do not serve the files of a shared directory. Use 'aurora task exec' or 'aurora volume export --shared'"

/* Only the task has the mount, so the agent sees an empty directory. */
static bool is_in_shared_directory(const struct launch_plan *plan, struct str path)
{
    struct str first = str_cut(&path, '/');
    while (str_eq(first, STR("."))) first = str_cut(&path, '/');
    for (uint32_t i = 0; i < storage_count(plan); i++)
        if (str_eq(storage_mount_at(plan, i).path, first)) return true;
    return false;
}

int64_t page_number(const struct page *p, const char *name, int64_t otherwise, int64_t max)
{
    struct arena a = { 0 };
    int64_t v;
    bool ok = text_parse_i64(query_value(p->request->query, name, &a), &v) && v >= 0;
    arena_release(&a);
    return !ok ? otherwise : v < max ? v : max;
}

/* From its assignment to its end, or to the present. */
static struct ms_range life_of(const struct task *t, int64_t now_ms)
{
    struct ms_range life = { .last_ms = now_ms };
    for (uint32_t i = 0; i < t->n_events; i++)
        if (t->events[i].status == API_SCHEDULE_STATUS_ASSIGNED) life.first_ms = t->events[i].timestamp_ms;
    if (status_in(t->status, TASKS_TERMINAL)) life.last_ms = task_last_event_ms(t);
    return life;
}

/* The client may read the task's files. */
static void serve_place(struct page *p, const struct task *t, struct str name, struct sandbox_query q, struct arena *a)
{
    struct task_place place;
    const char *error =
        task_place_find(t, query_value(p->request->query, "sidecar", a), p->view->settings->executors, a, &place);
    if (error) {
        refuse(p, 404, error);
        return;
    }
    if (task_place_hides(&place, name)) {
        refuse(p, 403, SANDBOX_FILE_IS_PRIVATE);
        return;
    }

    /* The fetcher logs the URL of the task's secrets. Nobody may see it while it works. */
    bool reads_file = q.want == SANDBOX_PIECE || q.want == SANDBOX_PERIOD || q.want == SANDBOX_DOWNLOAD;
    if (reads_file && download_of_secrets_is_open(p->view->sched, t->id)) {
        refuse(p, 404, "There is no such file. The task has not started yet");
        return;
    }

    struct str framework_id = sched_framework_id(p->view->sched);
    q.path = q.want == SANDBOX_USAGE ? place.executor_id : task_place_file(&place, framework_id, name, a);

    /* A member of a group that could not be launched has no sandbox. The executor's log has the cause. */
    bool is_output = str_eq(name, STR("stdout")) || str_eq(name, STR("stderr"));
    bool is_of_executor = is_output && page_number(p, "executor", 0, 1);
    struct str sandbox = task_place_executor_sandbox(&place, framework_id, a);
    if (is_of_executor) {
        q.path = arena_strf(a, "%s%.*s", sandbox.p, STR_ARG(name));
    } else if (place.plan->kind == LAUNCH_GROUP && status_in(t->status, TASKS_TERMINAL) && is_output) {
        q.other_path = arena_strf(a, "%s%.*s", sandbox.p, STR_ARG(name));
        if (!place.process->sidecar.p) q.executor_sandbox = sandbox;
    }
    if (q.want == SANDBOX_PERIOD && is_output && !is_of_executor)
        q.times_path = arena_strf(a, "%s%s", sandbox.p, output_times_name(place.process->sidecar, name, a).p);
    q.life = life_of(t, p->site->c.now_ms(p->site->c.arg));
    q.unless_private = reads_file && place.plan->has_secret_files;
    if (q.unless_private && !is_output) q.mounts_in = task_place_open_mounts(&place, framework_id, a);
    q.client = auth_client(p->site->c.auth, p->request);
    q.whole_lines = page_number(p, "own", 0, 1) && is_output;
    q.own = q.whole_lines && str_eq(name, STR("stderr"));
    q.agent_id = t->slave_id;
    q.host = t->slave_host;
    q.not_found = why_no_file(t, is_output);
    if (name.n && !place.process->sidecar.p && is_in_shared_directory(place.plan, name)) {
        q.not_found = "There is no such file. " SHARED_IS_HIDDEN;
        http_add_header(p->request, "Aurora-Note", STR(SHARED_IS_HIDDEN));
    }
    sandbox_serve(&p->site->sandbox, p->request, &q);
    p->taken = true;
}

static void serve(struct page *p, struct sandbox_query q, const char *file_param, bool needs_file)
{
    struct arena a = { 0 };
    struct str name = query_value(p->request->query, file_param, &a);
    const struct task *t = store_task(sched_store(p->view->sched), query_value(p->request->query, "task", &a));
    if (!t)
        refuse(p, 404, "There is no such task");
    else if (!t->slave_id.n)
        refuse(p, 409, "The task has no agent yet");
    else if ((needs_file && !name.n) || !is_inside(name))
        refuse(p, 400, "The path does not name a file in the sandbox");
    else if (q.want == SANDBOX_USAGE || access_allows_file(p, config_plan(t->config), name))
        serve_place(p, t, name, q, &a);
    arena_release(&a);
}

void page_output(struct page *p)
{
    struct sandbox_query q = { .want = SANDBOX_PIECE, .offset = page_number(p, "offset", -1, INT64_MAX / 2) };
    q.period.first_ms = page_number(p, "since", -1, INT64_MAX / 2);
    q.period.last_ms = page_number(p, "until", INT64_MAX / 2, INT64_MAX / 2);
    int64_t most = LIMIT_SANDBOX_PIECE_BYTES;
    if (q.period.first_ms >= 0) {
        q.want = SANDBOX_PERIOD;
        most = PERIOD_MAX_BYTES;
    }

    int64_t length = page_number(p, "length", most, most);
    q.length = length ? (uint32_t)length : 1;
    serve(p, q, "file", true);
}

void page_files(struct page *p)
{
    serve(p, (struct sandbox_query){ .want = SANDBOX_LIST }, "path", false);
}

void page_download(struct page *p)
{
    struct sandbox_query q = { .want = SANDBOX_DOWNLOAD, .offset = page_number(p, "offset", -1, INT64_MAX / 2) };
    q.skips_gaps = page_number(p, "skip", 0, 1);
    serve(p, q, "file", true);
}

void page_usage(struct page *p)
{
    serve(p, (struct sandbox_query){ .want = SANDBOX_USAGE }, "", false);
}

void page_machine(struct page *p)
{
    static const char unavailable[] = "Only mesos-local 0.8 or later reports the use of its machine";
    const struct survey_results *known = survey_results(p->site->c.survey);
    if (known->master.facts.program != PROGRAM_LOCAL || !known->list || !known->list->n) {
        refuse(p, 404, unavailable);
        return;
    }

    /* The machine may have images of any job, and the operator's own. */
    struct arena a = { 0 };
    bool reads_all_jobs = auth_describe(p->site->c.auth, p->user, (struct api_job_key){ 0 }, &a)->may_read;
    arena_release(&a);

    /* All its agents are one process, so any of them can be asked. */
    struct sandbox_query q = { .want = SANDBOX_MACHINE,
                               .client = auth_client(p->site->c.auth, p->request),
                               .agent_id = known->list->v[0].id,
                               .host = known->list->v[0].host,
                               .path = str_c(reads_all_jobs ? "/monitor/machine?images=1" : "/monitor/machine"),
                               .not_found = unavailable };
    sandbox_serve(&p->site->sandbox, p->request, &q);
    p->taken = true;
}

static void add_volume(const struct sched *s, const struct task *t, struct usage_instance *instance)
{
    const struct api_persistent_volume *v = store_instance_volume(sched_store(s), t->config->api->job, t->instance_id);
    if (!v || !task_data_mb(t->config->api)) return;
    instance->data_size_mb = v->size_mb;
    instance->data_used_bytes = volume_used_bytes(s, v);
}

/* Adds the instances that have an agent, beginning at a number. Gaps in the numbers have a bound of their own. */
static void add_instances(const struct page *p, const struct job *j, int64_t number, struct usage_query *q)
{
    struct arena *a = &q->arena;
    int64_t last = j->n_tasks > j->n_terminal ? store_job_last_instance(j) : -1;
    int64_t end = number + (int64_t)100 * LIMIT_USAGE_INSTANCES;
    q->instances = ARENA_ARRAY(a, struct usage_instance, LIMIT_USAGE_INSTANCES);
    for (; number <= last && number < end && q->n_instances < LIMIT_USAGE_INSTANCES; number++) {
        const struct task *t = store_job_instance(j, (int32_t)number);
        if (!t || !t->slave_id.n || status_in(t->status, TASKS_TERMINAL)) continue;
        q->instances[q->n_instances++] =
            (struct usage_instance){ .number = t->instance_id,
                                     .task_id = arena_str(a, t->id),
                                     .executor_id = task_executor_id(t, p->view->settings->executors, a),
                                     .agent_id = arena_str(a, t->slave_id),
                                     .host = arena_str(a, t->slave_host),
                                     .request = t->config->usage };
        usage_list_processes(&q->instances[q->n_instances - 1], t->config, a);
        add_volume(p->view->sched, t, &q->instances[q->n_instances - 1]);
    }
    q->next_instance = number <= last ? (int32_t)number : -1;
}

void page_job_usage(struct page *p)
{
    struct usage_query q = { .client = auth_client(p->site->c.auth, p->request) };
    struct api_job_key key = job_key_split(query_value(p->request->query, "job", &q.arena));

    const struct job *j = job_key_valid(&key) ? store_job(sched_store(p->view->sched), &key) : NULL;
    if (!j) {
        if (job_key_valid(&key))
            refuse(p, 404, "There is no such job");
        else
            refuse(p, 400, "The parameter job must be ROLE/ENVIRONMENT/NAME");
        arena_release(&q.arena);
        return;
    }
    add_instances(p, j, page_number(p, "from", 0, INT32_MAX), &q);
    job_usages_serve(&p->site->job_usages, p->request, &q);
    p->taken = true;
}
