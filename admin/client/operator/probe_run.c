#include "admin/client/operator/probe_run.h"

#include "admin/client/lib/wait.h"

#include "admin/client/task/agent_proxy.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/json/write.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    POLL_MS = 200,
    LONGEST_POLL_MS = 5000,
    EXEC_MS = 30 * 1000,
    CONCURRENT_PROBES = 4,       /* of one agent, which may be small */
    PATIENCE_MS = 60 * 1000,     /* of the parent: with a silent child, and for the removal */
    REMOVAL_MS = 15 * 60 * 1000, /* the child's; a task on a dead agent takes minutes to become LOST */
};

/* The child's bytes to its parent. A verdict follows the probing, and another one the removal. */
enum report { REPORT_PROGRESS, REPORT_SUCCESS, REPORT_FAILURE };

struct runner {
    struct cluster *cluster;
    struct probe *probes, *end;
    int64_t timeout_ms;
    struct arena arena; /* of one round */
};

static void conclude(struct probe *p, enum probe_state state, struct str message)
{
    (void)snprintf(p->message, sizeof(p->message), "%.*s", STR_ARG(utf8_cut(message, PROBE_MESSAGE_BYTES - 1)));
    p->state = state;
}

/* The tasks of all jobs that may exist. */
static enum status fetch_tasks(struct runner *r, struct tasks *ret)
{
    struct api_task_query query = { .has_job_keys = true };
    query.job_keys = ARENA_ARRAY(&r->arena, struct api_job_key, (size_t)(r->end - r->probes));
    for (const struct probe *p = r->probes; p < r->end; p++)
        if (p->may_exist) query.job_keys[query.n_job_keys++] = p->job;

    /* An empty query would select all tasks of the cluster. */
    *ret = (struct tasks){ 0 };
    return query.n_job_keys ? tasks_query(r->cluster, &query, &r->arena, ret) : STATUS_OK;
}

static bool is_task_of(const struct api_scheduled_task *t, const struct probe *p)
{
    return str_eq(t->assigned_task->task->job->name, p->job.name);
}

static enum status kill_job(struct runner *r, struct probe *p)
{
    struct api_response *response;
    return rpc_call(r->cluster, API_METHOD_KILL_TASKS, &(struct api_kill_tasks_args){ .job = &p->job }, RPC_REPEAT,
                    &r->arena, &response);
}

/* The pause grows with the wait, to spare a machine that is slow already. */
static const struct wait polling = { .pause_ms = POLL_MS, .growth_percent = 10, .max_pause_ms = LONGEST_POLL_MS };

/* ---- probing ---- */

static enum status start_probe(struct runner *r, struct probe *p)
{
    struct api_response *response;
    struct api_deploy_request request = { .file = p->file };
    p->may_exist = true;
    enum status st = rpc_call(r->cluster, API_METHOD_APPLY_JOB, &(struct api_apply_job_args){ &request }, RPC_REPEAT,
                              &r->arena, &response);
    if (st == STATUS_AUTH) p->may_exist = false;
    if (st) return st;

    p->state = PROBE_STARTED;
    p->started_ms = client_now_ms();
    if (response->response_code == API_RESPONSE_CODE_OK) return STATUS_OK;
    p->may_exist = false;
    conclude(p, PROBE_NOT_RUN,
             arena_strf(&r->arena, "the scheduler rejected its job: %s", rpc_messages(response, &r->arena).p));
    return STATUS_OK;
}

static void probe_exec(struct runner *r, struct probe *p, struct str task_id)
{
    struct buf body = { 0 };
    buf_addc(&body, '{');
    json_add_string_field(&body, "task", task_id);
    buf_adds(&body, ",\"command\":[\"true\"]}");
    struct http_exchange x = { .cluster = r->cluster,
                               .path = "/api/v1/exec",
                               .body = str_c(buf_cstr(&body)),
                               .content_type = "application/json",
                               .timeout_ms = EXEC_MS };
    http_run(&x);

    /* The last line has the result. */
    struct str rest = str_trim(str_c(buf_cstr(&x.answer))), line = STR("");
    while (rest.n) line = str_cut(&rest, '\n');
    const struct node *result = node_read(arena_str(&r->arena, line), &r->arena);
    const struct node *status = node_member(result, "exit"), *error = node_member(result, "error");
    if (error) line = error->string;

    if (status && status->number == 0)
        conclude(p, PROBE_PASSED, STR(""));
    else if (x.status == 401 || x.status == 403)
        conclude(p, PROBE_NOT_RUN, line);
    else
        conclude(p, PROBE_FAILED, x.status ? line : str_c(buf_cstr(&x.error)));
    http_release(&x);
    buf_release(&body);
}

static struct str pending_reason(struct runner *r, const struct probe *p)
{
    struct api_response *response;
    struct api_task_query query = { .role = p->job.role, .environment = p->job.environment, .job_name = p->job.name };
    if (rpc_ask(r->cluster, API_METHOD_GET_PENDING_REASON, &(struct api_get_pending_reason_args){ &query }, RPC_REPEAT,
                &r->arena, &response))
        return STR("");
    const struct api_get_pending_reason_result *result = response->result->get_pending_reason_result;
    return result && result->n_reasons ? result->reasons[0].reason : STR("");
}

static void judge_task(struct runner *r, struct probe *p, const struct api_scheduled_task *t)
{
    const char *status = tenum_name(&api_schedule_status_enum, (int32_t)t->status);
    struct str message = task_last_event(t)->message;

    if (t->status == API_SCHEDULE_STATUS_FINISHED && p->goal == GOAL_FINISHED)
        conclude(p, PROBE_PASSED, STR(""));
    else if (t->status == API_SCHEDULE_STATUS_RUNNING && p->goal == GOAL_RUNNING)
        conclude(p, PROBE_PASSED, STR(""));
    else if (t->status == API_SCHEDULE_STATUS_RUNNING && p->goal == GOAL_EXEC)
        probe_exec(r, p, t->assigned_task->task_id);
    else if (!status_is_active(t->status))
        conclude(p, PROBE_FAILED, arena_strf(&r->arena, "%s: %.*s", status, STR_ARG(message)));
    if (p->state != PROBE_STARTED || client_now_ms() - p->started_ms < r->timeout_ms) return;

    /* An agent that is full is not broken. */
    if (!t->assigned_task->slave_host.n)
        conclude(p, PROBE_NOT_RUN,
                 arena_strf(&r->arena, "its task stayed pending: %s", arena_str(&r->arena, pending_reason(r, p)).p));
    else
        conclude(p, PROBE_FAILED, arena_strf(&r->arena, "still %s after --timeout.", status));
}

static bool may_start(const struct runner *r, const struct probe *p)
{
    if (!p->after) return true;
    if (p->after->state != PROBE_PASSED) return false;

    uint32_t n_started = 0;
    for (const struct probe *other = r->probes; other < r->end; other++)
        n_started += other->after == p->after && other->state == PROBE_STARTED;
    return n_started < CONCURRENT_PROBES;
}

static enum status advance_probe(struct runner *r, struct probe *p, const struct tasks *tasks)
{
    if (p->state == PROBE_WAITING) {
        if (may_start(r, p)) return start_probe(r, p);
        if (p->after->state > PROBE_PASSED) p->state = PROBE_SKIPPED;
        return STATUS_OK;
    }

    /* A launch that Mesos has rejected has a successor, and only the first task knows why. */
    const struct api_scheduled_task *task = NULL;
    bool is_active = false;
    for (const struct api_scheduled_task *t = tasks->v; t < tasks->v + tasks->n; t++) {
        if (!is_task_of(t, p)) continue;
        if (!task || !status_is_active(t->status)) task = t;
        is_active |= status_is_active(t->status);
    }
    if (task)
        judge_task(r, p, task);
    else
        conclude(p, PROBE_NOT_RUN, STR("its job was removed."));

    /* The next probes may need its resources. */
    return p->state != PROBE_STARTED && is_active ? kill_job(r, p) : STATUS_OK;
}

static void report(int parent, enum report what)
{
    (void)!write(parent, &(uint8_t){ (uint8_t)what }, 1);
}

static bool has_hung_up(int socket)
{
    return poll(&(struct pollfd){ .fd = socket, .events = POLLIN }, 1, 0) > 0;
}

static enum status probe_all(struct runner *r, int parent)
{
    enum status st = STATUS_OK;
    bool is_done = false;
    for (struct wait w = polling; !st && !is_done && wait_round(&w);) {
        struct tasks tasks;
        is_done = true;
        arena_release(&r->arena);
        st = fetch_tasks(r, &tasks);
        for (struct probe *p = r->probes; p < r->end && !st; p++) {
            if (has_hung_up(parent)) return STATUS_INTERRUPTED;
            if (p->state > PROBE_STARTED) continue;
            st = advance_probe(r, p, &tasks);
            report(parent, REPORT_PROGRESS);
            is_done &= p->state > PROBE_STARTED;
        }
    }
    return st;
}

/* ---- removal ---- */

/* One step: kills the job, or else deletes its volumes, or else forgets it. */
static enum status remove_job(struct runner *r, struct probe *p, const struct tasks *tasks)
{
    for (const struct api_scheduled_task *t = tasks->v; t < tasks->v + tasks->n; t++) {
        if (!is_task_of(t, p) || !status_is_active(t->status)) continue;
        return t->status == API_SCHEDULE_STATUS_KILLING ? STATUS_OK : kill_job(r, p);
    }

    struct api_response *response;
    enum status st = rpc_ask(r->cluster, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ .job = &p->job },
                             RPC_REPEAT, &r->arena, &response);
    const struct api_volumes_result *volumes = st ? NULL : response->result->volumes_result;
    for (uint32_t i = 0; volumes && i < volumes->n_volumes && !st; i++)
        if (volumes->volumes[i].state != API_VOLUME_STATE_DELETING)
            st = rpc_call(r->cluster, API_METHOD_DELETE_VOLUME,
                          &(struct api_delete_volume_args){ .job = &p->job, .volume_id = volumes->volumes[i].id },
                          RPC_REPEAT, &r->arena, &response);
    if (st || (volumes && volumes->n_volumes)) return st;

    /* A rejection is retried, unless the scheduler does not know the job. */
    st = rpc_call(r->cluster, API_METHOD_FORGET_JOB, &(struct api_forget_job_args){ &p->job }, RPC_REPEAT, &r->arena,
                  &response);
    if (st) return st;
    bool has_tasks = false;
    for (uint32_t i = 0; i < tasks->n; i++) has_tasks |= is_task_of(&tasks->v[i], p);
    p->may_exist = has_tasks && response->response_code != API_RESPONSE_CODE_OK;
    return STATUS_OK;
}

static bool remove_all(struct runner *r)
{
    struct wait w = polling;
    for (w.limit_ms = REMOVAL_MS; wait_round(&w);) {
        struct tasks tasks;
        arena_release(&r->arena);
        if (fetch_tasks(r, &tasks)) return false;

        /* A job that cannot be removed must not keep the others. */
        bool can_proceed = false, is_done = true;
        for (struct probe *p = r->probes; p < r->end; p++) {
            if (!p->may_exist) continue;
            can_proceed |= remove_job(r, p, &tasks) == STATUS_OK && p->may_exist;
            is_done &= !p->may_exist;
        }
        if (!can_proceed) return is_done;
    }
    return false;
}

/* ---- the two processes ---- */

static _Noreturn void run_child(struct runner *r, int parent)
{
    rpc_skip_warnings();

    /* A monitor waits for the end of the output. */
    dup2(STDERR_FILENO, STDOUT_FILENO);

    report(parent, probe_all(r, parent) == STATUS_OK ? REPORT_SUCCESS : REPORT_FAILURE);
    report(parent, remove_all(r) ? REPORT_SUCCESS : REPORT_FAILURE);
    _exit(0);
}

/* Returns REPORT_PROGRESS if the child falls silent first, as it does while the scheduler is away. */
static enum report await_verdict(int child)
{
    uint8_t byte = REPORT_PROGRESS;
    while (byte == REPORT_PROGRESS) {
        int n = poll(&(struct pollfd){ .fd = child, .events = POLLIN }, 1, PATIENCE_MS);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) return REPORT_PROGRESS;
        if (read(child, &byte, 1) != 1) return REPORT_FAILURE;
    }
    return (enum report)byte;
}

struct probe *probes_new(uint32_t n)
{
    void *memory =
        mmap(NULL, (n + 1) * sizeof(struct probe), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) abort();
    return memory;
}

enum probes_end probes_run(struct cluster *c, struct probe *probes, uint32_t n, int64_t timeout_ms)
{
    int child;
    pid_t pid = keeper_fork("\nInterrupted. Removing the probes.\n", &child);
    if (pid < 0) return PROBES_BROKEN;
    if (pid == 0) run_child(&(struct runner){ c, probes, probes + n, .timeout_ms = timeout_ms }, child);

    enum report probing = await_verdict(child);
    shutdown(child, SHUT_WR);
    if (probing == REPORT_PROGRESS) return PROBES_BROKEN;

    enum report removal = await_verdict(child);
    if (probing != REPORT_SUCCESS) return PROBES_BROKEN;
    return removal == REPORT_SUCCESS ? PROBES_DONE : PROBES_NOT_REMOVED;
}
