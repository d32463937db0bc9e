#include "mesos/local/agent/health.h"

#include "core/base/alloc.h"
#include "core/base/buf.h"
#include "core/launch/script.h"
#include "mesos/local/agent/container/docker_exec.h"
#include "mesos/local/agent/environment.h"
#include "mesos/local/agent/sandbox/executor_log.h"
#include "mesos/local/agent/network/own_hosts.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* Kills the processes whose environment has the variable $1, and the process groups that they lead. An engine leaves a
 * command running when its caller goes away. */
static const char reaper_script[] = "for file in $(grep -lsxzF -e \"$1\" /proc/[0-9]*/environ); do\n"
                                    "  pid=${file#/proc/} pid=${pid%/*}\n"
                                    "  kill -s KILL -- \"-$pid\" \"$pid\"\n"
                                    "done\n";

enum {
    EARLY_INTERVAL_MS = 250, /* between two checks until the first pass */
    EARLY_MS = 60 * 1000,    /* for which that lasts beyond the grace period */
};

struct health {
    struct health_config config;
    struct probe *probe; /* NULL: each check is a process */
    struct words argv;
    bool as_agent; /* the first word needs the user of mesos-local */
    bool is_command, is_http;
    struct buf name; /* in the executor's log */
    int report;      /* the pipe with the errors of a probe; -1: none */
    uint64_t delay_ms, interval_ms, timeout_ms, grace_ms;
    uint32_t tolerated; /* failures in a row before the task is killed */

    /* Of a command in a container. */
    const struct engine *engine;
    struct buf variable; /* that marks its processes for the reaper */
    char *exec_in;       /* the container's name, if Docker's socket runs the command; otherwise a process does */
    bool sees_processes;
    struct docker_exec *exec;
    struct child *reaper;

    uv_timer_t timer; /* for the next check, or for the end of the present one */
    uv_process_t process;
    bool is_probing;
    bool checking, timed_out, passed; /* of a process */
    uint64_t begun_at;
    bool has_passed; /* once */
    uint32_t failures;
    uint64_t due_at;          /* of the next regular check */
    bool is_early;            /* the check in progress comes before that, and leaves no trace unless it passes */
    int64_t asked, answering; /* the request that is open, and the one after which the last check began; 0: none */
    void (*closed)(void *arg);
};

/* ---------------- what to run ---------------- */

static void enter_container(struct health *h, const struct container *c)
{
    h->engine = container_engine(c);
    buf_addf(&h->variable, "MESOS_LOCAL_CHECK=%s", container_name(c));
    h->sees_processes = container_progress(c)->pid != 0;
    if (container_is_detached(c))
        h->exec_in = xstrdup(container_name(c));
    else
        container_exec_words(c, false, false, buf_cstr(&h->variable), &h->argv);
}

static void set_command(struct health *h, const Mesos__CommandInfo *c)
{
    h->is_command = true;
    h->as_agent = h->config.container != NULL;
    if (h->as_agent) enter_container(h, h->config.container);
    if (c && c->value && !c->shell) {
        /* The first argument is argv[0], except to Mesos's Docker executor. */
        size_t skipped = c->n_arguments && !h->config.has_docker_executor ? 1 : 0;
        WORDS_ADD(&h->argv, c->value);
        for (size_t i = skipped; i < c->n_arguments; i++) WORDS_ADD(&h->argv, c->arguments[i]);
    } else {
        WORDS_ADD(&h->argv, "/bin/sh", "-c", c && c->value ? c->value : "false", "sh");
    }
}

static void on_probed(enum probe_result result, const char *why, void *arg);

static void set_probe(struct health *h, const Mesos__HealthCheck *m)
{
    const struct container *network = h->config.network;
    const char *address = network ? container_network_words(network, h->config.sandbox, &h->argv) : "127.0.0.1";
    h->as_agent = h->argv.n > 0;

    /* Only a process can enter the user namespace of a rootless engine. */
    if (!h->as_agent || geteuid() == 0)
        h->probe = probe_new(&(struct probe_config){ .loop = h->config.loop,
                                                     .client = h->config.client,
                                                     .check = m,
                                                     .address = address,
                                                     .network_of = h->as_agent ? container_pid(network) : 0,
                                                     .on_result = on_probed,
                                                     .arg = h });
    if (m->http) {
        struct arena a = { 0 };
        struct str url = arena_strf(&a, "%s://%s:%u%s", m->http->scheme ? m->http->scheme : "http", address,
                                    m->http->port, m->http->path ? m->http->path : "");
        WORDS_ADD(&h->argv, "/bin/sh", "-c", script_of_http_check(url, &a).p);
        arena_release(&a);
    } else {
        WORDS_ADD(&h->argv, "/bin/bash", "-c", "exec 3<>/dev/tcp/$0");
        words_addf(&h->argv, "%s/%u", address, m->tcp->port);
    }
}

static void on_timer(uv_timer_t *timer);

static uint64_t ms(double seconds)
{
    return (uint64_t)(seconds * 1000);
}

struct health *health_start(const struct health_config *c)
{
    const Mesos__HealthCheck *m = c->check;
    struct health *h = xcalloc(1, sizeof(*h));
    h->config = *c;
    h->config.check = NULL;
    if (m->http || m->tcp)
        set_probe(h, m);
    else
        set_command(h, m->command);
    h->is_http = m->http != NULL;
    const char *probe = h->is_http ? "HTTP" : "TCP";
    buf_addf(&h->name, "%s health check for task '%s'", h->is_command ? "COMMAND" : probe, c->task_id);
    h->report = -1;
    h->delay_ms = c->has_passed ? 0 : ms(m->delay_seconds);
    h->interval_ms = ms(m->interval_seconds);
    h->timeout_ms = ms(m->timeout_seconds);
    h->grace_ms = ms(m->grace_period_seconds);
    h->tolerated = m->consecutive_failures ? m->consecutive_failures - 1 : 0;
    uv_timer_init(c->loop, &h->timer);
    h->timer.data = h->process.data = h;
    h->begun_at = uv_now(c->loop);
    h->due_at = h->begun_at + h->delay_ms;
    uv_timer_start(&h->timer, on_timer, h->delay_ms, 0);
    return h;
}

/* ---------------- results ---------------- */

static void log_cause(struct health *h, const char *why)
{
    if (h->is_early) return;
    executor_log(h->config.sandbox, "health_checker.cpp:283", "%s failed: %s", buf_cstr(&h->name), why);
}

/* In the words of Mesos, which `aurora job status` reads. */
static void log_failure(struct health *h, int status)
{
    static const char before_code[] = "returned error: ";
    char error[256] = "";
    if (h->report >= 0) (void)!read(h->report, error, sizeof(error) - 1);
    error[strcspn(error, "\n")] = 0;
    const char *code = strstr(error, before_code);

    struct buf why = { 0 };
    if (h->timed_out)
        buf_addf(&why, "%s timed out after %gsecs", h->is_http ? "curl" : "Command", (double)h->timeout_ms / 1000);
    else if (h->is_command)
        buf_addf(&why, "Command exited with status %d", status);
    else if (!h->is_http)
        buf_adds(&why, "TCP connection failed");
    else if (code)
        buf_addf(&why, "Unexpected HTTP response code: %s", code + strlen(before_code));
    else
        buf_addf(&why, "curl exited with status %d: %s", status, error);
    log_cause(h, buf_cstr(&why));
    buf_release(&why);
}

static void log_status(struct health *h, int status)
{
    if (h->is_early) return;
    executor_log(h->config.sandbox, "checker_process.cpp:985", "%s returned: %d", buf_cstr(&h->name), status);
}

static int open_output(const struct health *h)
{
    return h->is_early ? -1 : executor_log_open(h->config.sandbox);
}

/* Whether no check has passed yet, and the task has run for at most this long. */
static bool is_starting(const struct health *h, uint64_t within_ms)
{
    return !h->has_passed && !h->config.has_passed && uv_now(h->config.loop) - h->begun_at <= within_ms;
}

static void on_failure(struct health *h)
{
    if (h->is_early || is_starting(h, h->grace_ms)) return;
    h->failures++;
    h->config.on_result(false, h->failures > h->tolerated, h->config.arg);
}

static void on_success(struct health *h)
{
    bool news = !h->has_passed || h->failures;
    h->has_passed = true;
    h->failures = 0;
    if (news) h->config.on_result(true, false, h->config.arg);

    int64_t request = h->answering;
    if (!request || request != h->asked) return;
    h->asked = h->answering = 0;
    h->config.on_answer(request, h->config.arg);
}

/* ---------------- checks ---------------- */

static void on_timer_closed(uv_handle_t *handle)
{
    struct health *h = handle->data;
    void (*closed)(void *) = h->closed;
    void *arg = h->config.arg;
    words_release(&h->argv);
    buf_release(&h->name);
    buf_release(&h->variable);
    free(h->exec_in);
    free(h);
    closed(arg);
}

/* Follows each check, after its result. */
static void schedule_check(struct health *h)
{
    uint64_t now = uv_now(h->config.loop);
    if (!h->is_early) h->due_at = now + h->interval_ms;

    uint64_t wait_ms = h->due_at > now ? h->due_at - now : 0;
    if (is_starting(h, h->grace_ms + EARLY_MS) && wait_ms > EARLY_INTERVAL_MS) wait_ms = EARLY_INTERVAL_MS;
    if (h->answering != h->asked) wait_ms = 0;
    uv_timer_start(&h->timer, on_timer, wait_ms, 0);
}

static void on_reaped(const struct child_result *result, void *arg)
{
    struct health *h = arg;
    (void)result;
    h->reaper = NULL;
    if (h->closed)
        uv_close((uv_handle_t *)&h->timer, on_timer_closed);
    else
        schedule_check(h);
}

/* No check begins while the last one may still run in the container. */
static void await_next_check(struct health *h, bool may_still_run)
{
    if (!may_still_run || !h->engine) {
        schedule_check(h);
        return;
    }
    char *argv[] = { "/bin/sh", "-c", (char *)reaper_script, "reaper", (char *)buf_cstr(&h->variable), NULL };
    struct child_config config = engine_call(h->engine, argv, on_reaped, h);
    h->reaper = child_start(&config);
}

static void end_check(struct health *h)
{
    h->checking = false;
    if (h->report >= 0) close(h->report);
    h->report = -1;
    if (!h->closed) (h->passed ? on_success : on_failure)(h);
    /* The result may have led to health_close(), which waited for this check. */
    if (!h->closed) await_next_check(h, h->timed_out);
}

static void on_process_closed(uv_handle_t *handle)
{
    struct health *h = handle->data;
    bool was_closed = h->closed != NULL;
    end_check(h);
    if (was_closed) uv_close((uv_handle_t *)&h->timer, on_timer_closed);
}

static void kill_check(struct health *h)
{
    /* Only a command on the host can have started other process groups. */
    if (h->is_command && !h->config.container)
        guard_kill(h->config.guard, h->process.pid);
    else
        kill(-h->process.pid, SIGKILL);
}

static void on_exit_of(uv_process_t *p, int64_t status, int term_signal)
{
    struct health *h = p->data;
    kill_check(h);
    guard_remove(h->config.guard, p->pid);
    uv_timer_stop(&h->timer);
    log_status(h, (int)status);
    h->passed = status == 0 && term_signal == 0 && !h->timed_out;
    if (!h->passed && !h->closed) log_failure(h, (int)status);
    uv_close((uv_handle_t *)p, on_process_closed);
}

static void start_process(struct health *h)
{
    static char *plain_env[] = { "PATH=" ENVIRONMENT_PATH, NULL };
    const struct sandbox *box = h->config.sandbox;
    uv_process_options_t o = { .exit_cb = on_exit_of,
                               .file = h->argv.v[0],
                               .args = h->argv.v,
                               .env = h->config.env,
                               .cwd = box->path,
                               .flags = UV_PROCESS_DETACHED };
    /* The variables of a container are not for processes of the host. The engine's client needs our own. */
    if (h->config.container) {
        o.env = h->is_command ? NULL : plain_env;
        o.cwd = "/";
    }
    if (!h->as_agent && box->has_user && box->uid != geteuid()) {
        o.flags |= UV_PROCESS_SETUID | UV_PROCESS_SETGID;
        o.uid = box->uid;
        o.gid = box->gid;
    }
    h->checking = true;
    h->timed_out = h->passed = false;

    /* The output of a check command goes to the task's stderr. */
    int fd = h->is_command ? open_output(h) : -1;
    int ends[2];
    if (h->is_http && pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0) {
        h->report = ends[0];
        fd = ends[1];
    }
    uv_stdio_container_t output = { .flags = fd < 0 ? UV_IGNORE : UV_INHERIT_FD, .data.fd = fd };
    o.stdio = (uv_stdio_container_t[]){ { .flags = UV_IGNORE }, output, output };
    o.stdio_count = 3;
    process_marks_begin(h->config.mark);
    int err = own_hosts_spawn(h->config.loop, &h->process, &o, h->is_command ? h->config.hosts_file : NULL,
                              h->is_command ? h->config.binds : &(struct words){ 0 }, h->config.isolation);
    process_marks_end();
    if (fd >= 0) close(fd);
    if (err) {
        uv_close((uv_handle_t *)&h->process, on_process_closed);
        return;
    }
    guard_add(h->config.guard, h->process.pid);
    if (h->timeout_ms) uv_timer_start(&h->timer, on_timer, h->timeout_ms, 0);
}

static void end_probe(struct health *h, bool passed)
{
    h->is_probing = false;
    schedule_check(h);
    (passed ? on_success : on_failure)(h);
}

static void on_probed(enum probe_result result, const char *why, void *arg)
{
    struct health *h = arg;
    if (result == PROBE_FAILED) log_cause(h, why);
    if (result != PROBE_NEEDS_CURL) {
        end_probe(h, result == PROBE_PASSED);
        return;
    }

    /* Keep to curl from now on, so that the task does not get each request twice. */
    probe_free(h->probe);
    h->probe = NULL;
    h->is_probing = false;
    uv_timer_stop(&h->timer);
    start_process(h);
}

static void on_exec_end(enum exec_end end, int status, void *arg)
{
    struct health *h = arg;
    h->exec = NULL;
    uv_timer_stop(&h->timer);
    await_next_check(h, end != EXEC_EXITED);
    if (end == EXEC_UNKNOWN) return;

    h->timed_out = end == EXEC_TIMED_OUT;
    log_status(h, status);
    if (end == EXEC_EXITED && status == 0) {
        on_success(h);
        return;
    }
    log_failure(h, status);
    on_failure(h);
}

static void start_exec(struct health *h)
{
    /* A check that cannot be run has no result, and the task keeps its health. */
    if (engine_is_down(h->engine)) {
        await_next_check(h, false);
        return;
    }
    h->exec = docker_exec_start(&(struct docker_exec_config){ .engine = h->engine,
                                                              .container = h->exec_in,
                                                              .argv = &h->argv,
                                                              .variable = buf_cstr(&h->variable),
                                                              .sees_processes = h->sees_processes,
                                                              .output_fd = open_output(h),
                                                              .on_end = on_exec_end,
                                                              .arg = h });
    if (h->timeout_ms) uv_timer_start(&h->timer, on_timer, h->timeout_ms, 0);
}

static void begin_check(struct health *h)
{
    h->is_early = uv_now(h->config.loop) < h->due_at && h->answering == h->asked;
    h->answering = h->asked;

    /* The first pass has come after this check was scheduled. */
    if (h->is_early && h->has_passed) {
        schedule_check(h);
        return;
    }
    if (h->exec_in) {
        start_exec(h);
        return;
    }
    h->is_probing = h->probe && probe_start(h->probe);
    if (!h->is_probing)
        start_process(h);
    else if (h->timeout_ms)
        uv_timer_start(&h->timer, on_timer, h->timeout_ms, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct health *h = timer->data;
    h->timed_out = h->is_probing || h->checking;
    if (h->is_probing) {
        probe_cancel(h->probe);
        log_failure(h, 0);
        end_probe(h, false);
    } else if (h->exec) {
        docker_exec_time_out(h->exec);
    } else if (h->checking) {
        kill_check(h);
    } else {
        begin_check(h);
    }
}

void health_request(struct health *h, int64_t request)
{
    h->asked = request;
    bool is_idle = !h->is_probing && !h->checking && !h->exec && !h->reaper;
    if (is_idle) uv_timer_start(&h->timer, on_timer, 0, 0);
}

void health_close(struct health *h, void (*cb)(void *arg))
{
    h->closed = cb;
    probe_free(h->probe);
    h->probe = NULL;
    if (h->exec) docker_exec_cancel(h->exec);
    if (h->reaper) {
        child_kill(h->reaper);
    } else if (!h->checking) {
        uv_close((uv_handle_t *)&h->timer, on_timer_closed);
    } else if (!uv_is_closing((uv_handle_t *)&h->process)) {
        kill_check(h);
    }
}
