#include "mesos/local/agent/runner.h"

#include "mesos/local/agent/admission.h"
#include "mesos/local/agent/sandbox/attachments.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/environment.h"
#include "mesos/local/agent/sandbox/executor_log.h"
#include "mesos/local/agent/sandbox/fetcher.h"
#include "mesos/local/agent/health.h"
#include "mesos/local/agent/disk/mounts.h"
#include "mesos/local/agent/network/own_hosts.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/local/agent/container/registry_login.h"
#include "mesos/local/agent/process/cgroups.h"
#include "mesos/local/agent/run.h"
#include "mesos/local/agent/stop_order.h"
#include "mesos/local/agent/stored_run.h"
#include "mesos/local/agent/disk/transfer.h"
#include "mesos/local/agent/disk/upkeep.h"
#include "mesos/local/agent/disk/storage.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/container.h"
#include "mesos/proto.h"
#include "net/addr.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/rng.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

#define DNS_DOMAIN "aurora"
#define MEMORY_POLL_MS 200
#define ADMISSION_POLL_MS 20
#define STOP_POLL_MS 50
/* An engine reports the end by signal N as this status plus N. */
#define STATUS_SIGNAL 128

struct runner {
    struct runner_config config;
    char *work_dir;
    struct rng rng;
    struct http_client *client;
    struct engine engine;
    struct names *names;   /* NULL without --dns-port, and once it has closed */
    struct upkeep *upkeep; /* NULL before runner_start(), and once it has closed */
    struct run *runs;
    uint64_t sequence; /* of the last launch */
    struct group *groups;
    uv_timer_t *stopper; /* NULL until runner_stop_tasks() */
    enum stop_scope stop_scope;
    struct memory_census census;
    uint64_t census_period; /* of MEMORY_POLL_MS on the loop's clock, in which it was taken */
    bool closing;
    void (*cb)(void *arg);
    void *arg;
};

/* ---------------- memory ---------------- */

static void free_runner(void *runner)
{
    struct runner *r = runner;
    void (*cb)(void *) = r->cb;
    void *arg = r->arg;
    free(r->census.processes);
    free(r->work_dir);
    free(r);
    if (cb) cb(arg);
}

static void runner_maybe_closed(struct runner *r)
{
    if (!r->closing || r->runs || r->names || r->upkeep) return;
    engine_release(&r->engine);
    http_client_close(r->client, free_runner, r);
}

static void part_closed(void *arg)
{
    struct run *run = arg;
    struct runner *r = run->r;
    if (--run->open_parts) return;
    DL_DELETE(r->runs, run);
    mesos__task_info__free_unpacked(run->info, NULL);
    mesos__task_info__free_unpacked(run->stored_info, NULL);
    sandbox_release(&run->sandbox);
    buf_release(&run->outcome.message);
    words_release(&run->volumes);
    words_release(&run->binds);
    words_free(run->env);
    free(run);
    runner_maybe_closed(r);
}

static void on_closed(uv_handle_t *h)
{
    part_closed(h->data);
}

static void stop_checks(struct run *run)
{
    if (run->health) health_close(run->health, part_closed);
    run->health = NULL;
}

/* ---------------- the end ---------------- */

static void report(struct run *run, Mesos__TaskState state, int reason, const char *message)
{
    if (run->task) run->config->on_event(run->task, state, reason, message, run->config->arg);
}

static void say_starting(struct run *run)
{
    if (!run->said_starting) report(run, MESOS__TASK_STATE__TASK_STARTING, -1, NULL);
    run->said_starting = true;
}

static bool has_outcome(const struct run *run)
{
    return run->outcome.message.len > 0;
}

/* The first outcome counts. */
static void set_outcome(struct run *run, Mesos__TaskState state, int reason, const char *message)
{
    if (has_outcome(run)) return;
    run->outcome.state = state;
    run->outcome.reason = reason;
    buf_adds(&run->outcome.message, message);
}

/* An agent reports its own failures with a reason. The default executor only passes the agent's text on. */
static void set_launch_failure(struct run *run, const char *why)
{
    struct buf text = { 0 };
    bool by_executor = run->said_starting && run->sandbox.parent;
    buf_addf(&text, "%s%s", by_executor && *why ? "" : "Failed to launch container: ", why);
    set_outcome(run, MESOS__TASK_STATE__TASK_FAILED,
                by_executor ? -1 : MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LAUNCH_FAILED, buf_cstr(&text));
    buf_release(&text);
}

static void report_outcome(void *arg)
{
    struct run *run = arg;
    report(run, run->outcome.state, run->outcome.reason, buf_cstr(&run->outcome.message));
    run->task = NULL;
    uv_close((uv_handle_t *)&run->timer, on_closed);
    if (run->spawned) uv_close((uv_handle_t *)&run->process, on_closed);
}

static void leave_group(void *arg)
{
    struct run *run = arg;
    if (group_leave(&run->member)) report_outcome(run);
}

/* Nothing of the task runs any more. Without an outcome, it was killed before it started. */
static void finish(struct run *run)
{
    set_outcome(run, MESOS__TASK_STATE__TASK_KILLED, MESOS__TASK_STATUS__REASON__REASON_TASK_KILLED_DURING_LAUNCH,
                "Killed before delivery to the executor");
    run->has_ended = true;
    stored_run_update(run);
    stop_checks(run);
    uv_timer_stop(&run->timer);
    run->running = run->awaits_network = false;
    run->pid = 0;
    names_leave(run->names);
    run->names = NULL;
    run->hosts_file = NULL;
    if (run->records) records_end(run);
    free(run->records);
    run->records = NULL;

    /* The end is reported only when the last process has exited, since a successor may get the same volume. */
    if (isolation_end(&run->isolation, leave_group, run)) leave_group(run);
}

void exit_text(int64_t exit_status, int term_signal, struct buf *out)
{
    if (term_signal) {
        buf_addf(out, "terminated with signal %s", strsignal(term_signal));
    } else {
        buf_addf(out, "exited with status %lld", (long long)exit_status);
    }
}

static void finish_exited(struct run *run, int64_t exit_status, int term_signal)
{
    struct buf text = { 0 };
    buf_adds(&text, task_info_is_docker(run->info) ? "Container " : "Command ");
    exit_text(exit_status, term_signal, &text);
    executor_log(&run->sandbox, "executor.cpp:1041", "%s (pid: %d)", buf_cstr(&text), run->pid);
    executor_log(&run->sandbox, "process.cpp:935", "Stopped the socket accept loop");
    bool ok = exit_status == 0 && term_signal == 0;
    set_outcome(run,
                run->killed ? MESOS__TASK_STATE__TASK_KILLED
                : ok        ? MESOS__TASK_STATE__TASK_FINISHED
                            : MESOS__TASK_STATE__TASK_FAILED,
                -1, buf_cstr(&text));
    buf_release(&text);
    finish(run);
}

static void set_out_of_memory(struct run *run, uint64_t used_bytes)
{
    struct buf text = { 0 };
    memory_limit_text(run->limits.memory_bytes, used_bytes, &text);
    set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LIMITATION_MEMORY,
                buf_cstr(&text));
    buf_release(&text);
}

void run_complain(const struct run *run, const char *what, const char *detail)
{
    int fd = sandbox_open_output(&run->sandbox, "stderr");
    if (fd < 0) return;
    dprintf(fd, "%s: %s\n", what, detail);
    close(fd);
}

/* ---------------- a running task ---------------- */

int64_t run_grace_ms(const struct run *run)
{
    const Mesos__TaskInfo *info = run->info;
    if (!info->kill_policy || !info->kill_policy->grace_period) return LIMIT_LOCAL_KILL_GRACE_MS;
    return info->kill_policy->grace_period->nanoseconds / 1000000;
}

static void on_health(bool healthy, bool kill, void *arg)
{
    struct run *run = arg;
    run->was_healthy |= healthy;
    run->failed_checks |= kill;
    stored_run_update(run);
    if (run->task) run->config->on_health(run->task, healthy, kill, run->config->arg);
}

static void start_checks(struct run *run)
{
    const struct container *holder = group_network(run->member.group);
    if (!run->pid || !run->info->health_check || run->health || run->killed) return;

    /* An adopted task may be seen before the holder of its network. on_network() then calls this again. */
    if (group_has_network(run->member.group) && !holder) return;

    struct health_config c = { .loop = run->config->loop,
                               .client = run->r->client,
                               .check = run->info->health_check,
                               .task_id = run->info->task_id->value,
                               .sandbox = &run->sandbox,
                               .env = run->env,
                               .hosts_file = run->hosts_file,
                               .binds = &run->binds,
                               .isolation = &run->isolation,
                               .container = run->container,
                               .network = holder ? holder : run->container,
                               .guard = run->config->guard,
                               .mark = run->mark,
                               .has_passed = run->was_healthy,
                               .on_result = on_health,
                               .arg = run };
    run->health = health_start(&c);
    run->open_parts++;
}

static void set_running(struct run *run, pid_t pid)
{
    run->running = true;
    run->pid = pid;
    executor_log(&run->sandbox, "executor.cpp:740", "Forked command at %d", pid);
    report(run, MESOS__TASK_STATE__TASK_RUNNING, -1, NULL);
    start_checks(run);
}

/* Ends at once whatever runs for the task. finish() follows. */
static void kill_now(struct run *run)
{
    stored_run_update(run);
    stop_checks(run);
    if (run->fetching) session_signal(run->fetcher.pid, SIGKILL);
    if (run->container)
        container_kill(run->container);
    else if (run->running)
        session_signal(run->pid, SIGKILL);
}

void run_kill_for_disk(struct run *run, const char *message)
{
    assert(run->running);
    set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LIMITATION_DISK,
                message);
    kill_now(run);
}

/* ---------------- a process of the host ---------------- */

/* Starts a process in the sandbox, as the task's user. *ret_opened: the handle must be closed, even after an error. */
static int spawn(struct run *run, uv_process_t *process, uv_process_options_t o, bool *ret_opened)
{
    int stdout_fd = sandbox_open_output(&run->sandbox, "stdout");
    int stderr_fd = sandbox_open_output(&run->sandbox, "stderr");
    uv_stdio_container_t io[3] = { { .flags = UV_IGNORE },
                                   { .flags = UV_INHERIT_FD, .data.fd = stdout_fd },
                                   { .flags = UV_INHERIT_FD, .data.fd = stderr_fd } };
    o.cwd = run->sandbox.path;
    o.flags = UV_PROCESS_DETACHED; /* a session of its own */
    o.stdio = io;
    o.stdio_count = 3;
    if (run->sandbox.has_user && run->sandbox.uid != geteuid()) {
        o.flags |= UV_PROCESS_SETUID | UV_PROCESS_SETGID;
        o.uid = run->sandbox.uid;
        o.gid = run->sandbox.gid;
        /* Other processes with the same ids could enter a sealed sandbox through the fetcher's /proc/PID/cwd. */
        if (run->sandbox.is_sealed) o.gid = VOLUME_GID;
    }
    int err = UV_EIO;
    if (stdout_fd >= 0 && stderr_fd >= 0) {
        *ret_opened = true;
        run->open_parts++;
        records_link_output(run);
        err = own_hosts_spawn(run->config->loop, process, &o, run->hosts_file, &run->binds, &run->isolation);
    }
    if (stdout_fd >= 0) close(stdout_fd);
    if (stderr_fd >= 0) close(stderr_fd);
    return err;
}

static void on_exit_of(uv_process_t *p, int64_t exit_status, int term_signal)
{
    struct run *run = p->data;
    /* Its children must end as well, as with a container. */
    session_signal(p->pid, SIGKILL);
    process_marks_kill(run->mark);
    guard_remove(run->config->guard, p->pid);
    if (run->isolation.cgroup && cgroup_is_out_of_memory(run->isolation.cgroup))
        set_out_of_memory(run, run->limits.memory_bytes);
    finish_exited(run, exit_status, term_signal);
}

/* Reports what a real agent does: there, a helper process starts, fails, and writes the reason to the task's stderr. */
static void spawn_failed(struct run *run, const char *program, int err)
{
    struct buf what = { 0 };
    buf_addf(&what, "Failed to launch command '%s'", program);
    run_complain(run, buf_cstr(&what), uv_strerror(err));
    buf_release(&what);
    report(run, MESOS__TASK_STATE__TASK_RUNNING, -1, NULL);
    set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, -1,
                err == UV_E2BIG ? "Command exited with status 7" : "Command exited with status 1");
    finish(run);
}

static void on_memory_poll(uv_timer_t *timer)
{
    struct run *run = timer->data;
    assert(run->running);
    uint64_t period = uv_now(timer->loop) / MEMORY_POLL_MS;
    if (run->r->census_period != period) memory_census_take(&run->r->census);
    run->r->census_period = period;

    uint64_t used = session_memory_bytes(&run->r->census, run_session(run, &run->r->census));
    if (used <= run->limits.memory_bytes) return;
    set_out_of_memory(run, used);
    uv_timer_stop(timer);
    kill_now(run);
}

/* Sets the outcome if that fails. */
static bool isolate(struct run *run)
{
    struct isolation_config c = { .loop = run->config->loop,
                                  .guard = run->config->guard,
                                  .cgroup_root = run->config->cgroup_root,
                                  .container_id = run_container_id(run),
                                  .limits = run->limits,
                                  .max_processes = run->config->max_processes };
    for (const struct run *other = run->r->runs; other && !c.shared; other = other->next)
        if (run_has_executor(other, run->records)) c.shared = other->isolation.pids;

    /* The tasks of a group that share their memory share one cgroup. */
    if (task_group_memory(run->task)) {
        c.container_id = task_parent_container_id(run->task);
        c.limits = run_group_limits(run);
    }

    struct buf why = { 0 };
    bool ok = isolation_begin(&run->isolation, &c, &why);
    if (!ok) set_launch_failure(run, buf_cstr(&why));
    buf_release(&why);
    return ok;
}

static void start_process(struct run *run)
{
    const Mesos__CommandInfo *c = run->info->command;
    say_starting(run);
    if (!c->value) { /* the command executor aborts */
        set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_EXECUTOR_TERMINATED,
                    "Executor terminated");
        finish(run);
        return;
    }
    struct words argv = { 0 };
    if (c->shell) WORDS_ADD(&argv, "sh", "-c");
    if (c->shell || !c->n_arguments) WORDS_ADD(&argv, c->value);
    if (!c->shell) words_add_list(&argv, (const char *const *)c->arguments, c->n_arguments);
    uv_process_options_t o = {
        .exit_cb = on_exit_of, .file = c->shell ? "/bin/sh" : c->value, .args = argv.v, .env = run->env
    };
    struct words own_env = { 0 };
    if (transfer_command(run, &run->r->engine, &argv, &own_env)) {
        o.args = argv.v;
        o.env = own_env.v;
    }
    executor_log_launch(&run->sandbox, run->task);
    run->hosts_file = names_make_hosts_file(run->names);
    /* Only the command executor passes everything in one argument. */
    bool too_large = !run->sandbox.parent && launch_argument_too_long(c, run->env);
    run->mark = process_marks_take(&run->config->guard->marks);
    process_marks_begin(run->mark);
    int err = too_large ? UV_E2BIG : spawn(run, &run->process, o, &run->spawned);
    process_marks_end();
    words_release(&argv);
    words_release(&own_env);
    if (err) {
        spawn_failed(run, o.file, err);
        return;
    }

    guard_add(run->config->guard, run->process.pid);
    set_running(run, run->process.pid);
    if (run->config->enforce_memory && run->limits.memory_bytes)
        uv_timer_start(&run->timer, on_memory_poll, MEMORY_POLL_MS, MEMORY_POLL_MS);
}

/* ---------------- a container ---------------- */

static bool describe_container(const cJSON *image, struct container_request *out, struct buf *err_text, void *arg)
{
    struct run *run = arg;
    assert(run->task);
    if (!options_of_run(run, &run->r->engine, image, out, err_text)) return false;
    if (!volumes_record_container(run, err_text)) return false;

    /* When Docker itself stops the task, it gives it its grace period. Podman would also wait in a removal by force. */
    if (!run->r->engine.is_podman)
        words_addf(&out->options, "--stop-timeout=%lld", (long long)((run_grace_ms(run) + 999) / 1000));
    names_add_to_container(run->names, out);
    run->has_own_network = out->network != CONTAINER_ON_HOST;
    const char *user = cJSON_GetStringValue(cJSON_GetObjectItem(image, "User"));
    run->ignores_image_user = user && *user && !task_info_is_docker(run->info);
    if (!stored_run_add_place(run, err_text)) return false;
    say_starting(run);
    executor_log_launch(&run->sandbox, run->task);
    return true;
}

static void on_container_running(void *arg)
{
    struct run *run = arg;
    set_running(run, container_pid(run->container));
}

static void on_container_progress(void *arg)
{
    stored_run_update(arg);
}

/* It must not count as available while its end waits for Docker. */
static void on_container_vanished(void *arg)
{
    stop_checks(arg);
    on_health(false, false, arg);
}

static void on_container_end(const struct container_end *end, void *arg)
{
    struct run *run = arg;
    run->container = NULL;
    if (end->is_missing && !run->killed)
        set_outcome(run, MESOS__TASK_STATE__TASK_LOST, -1, "Docker no longer has the container");
    if (!end->has_run) {
        if (end->failure) set_launch_failure(run, end->failure);
        finish(run);
        return;
    }

    /* Last in stderr, so that the tail of the output has it. */
    if (end->status && !run->killed && run->ignores_image_user)
        run_complain(run, "mesos-local", "\"image\" ran this as the job's role; \"docker\" keeps the image's USER");
    /* The Docker containerizer reports nothing but the status. */
    bool is_docker = task_info_is_docker(run->info);
    if (end->out_of_memory && is_docker)
        run_complain(run, "mesos-local", "the container has exceeded its memory limit");
    if (end->out_of_memory && !is_docker && !run->killed) set_out_of_memory(run, run->limits.memory_bytes);

    /* An engine does not distinguish a signal from a status. These two are taken for the signals that we have sent. */
    int signo = end->status - STATUS_SIGNAL;
    bool by_signal = !is_docker && run->killed && (signo == SIGTERM || signo == SIGKILL);
    finish_exited(run, end->status, by_signal ? signo : 0);
}

static void on_container_image(const char *id, void *arg)
{
    struct run *run = arg;
    if (!run->task || !task_info_is_docker(run->info)) return;
    task_set_image(run->task, id);

    const Mesos__Labels *labels = run->info->labels;
    for (size_t i = 0; labels && i < labels->n_labels; i++)
        if (strcmp(labels->labels[i]->key, LABEL_KEEPS_IMAGES) == 0)
            engine_keep_image(&run->r->engine, run->info->name, id);
}

static struct container_config container_config_of(struct run *run)
{
    enum container_stop stop = run->sandbox.parent ? CONTAINER_STOP_FIRST : CONTAINER_STOP_ALL;
    if (task_info_is_docker(run->info)) stop = CONTAINER_STOP_AS_IMAGE;
    return (struct container_config){ .engine = &run->r->engine,
                                      .stop = stop,
                                      .sandbox = &run->sandbox,
                                      .on_image = on_container_image,
                                      .describe = describe_container,
                                      .on_running = on_container_running,
                                      .on_progress = on_container_progress,
                                      .on_vanished = on_container_vanished,
                                      .on_end = on_container_end,
                                      .arg = run };
}

/* A command without an image needs a container too if it must join a network. */
static void start_container(struct run *run)
{
    const char *image = task_info_image(run->info);
    const Mesos__ContainerInfo *c = run->info->container;
    bool is_docker = task_info_is_docker(run->info);
    struct container_config config = container_config_of(run);
    config.id = run_container_id(run);
    config.image = image ? image : ENGINE_EMPTY_IMAGE;
    config.always_pull = is_docker ? c->docker->force_pull_image : image && !c->mesos->image->cached;
    config.has_login = is_docker && registry_login_copy(&run->sandbox);

    words_release(&run->binds); /* they were for the fetcher */
    run->container = container_start(&config);
}

static void on_network(const char *failure, void *arg)
{
    struct run *run = arg;
    bool was_waiting = run->awaits_network;
    run->awaits_network = false;
    if (failure) set_launch_failure(run, failure);
    if (!was_waiting && !failure)
        start_checks(run);
    else if (!was_waiting)
        kill_now(run);
    else if (failure || run->killed)
        finish(run);
    else
        start_container(run);
}

/* ---------------- the start ---------------- */

/* An engine gives a Docker task its own processes. The program of an `image` must not be process 1, so it joins those
 * of its group's holder. */
static bool joins_processes_of_holder(const struct run *run)
{
    return run->confinement.is_isolated && task_info_image(run->info) && !task_info_is_docker(run->info);
}

static void start_fetched(struct run *run)
{
    if (has_outcome(run) || run->killed) {
        finish(run);
    } else if (group_has_network(run->member.group) || joins_processes_of_holder(run)) {
        run->awaits_network = !group_await_network(&run->member);
        if (!run->awaits_network) start_container(run);
    } else if (task_info_image(run->info)) {
        start_container(run);
    } else if (!storage_prepare_binds(run, &run->binds)) {
        set_launch_failure(run, "Failed to create the mount point of a shared directory");
        finish(run);
    } else if (run->confinement.is_isolated && !isolate(run)) {
        finish(run);
    } else {
        start_process(run);
    }
}

static void fetch_failed(struct run *run, int64_t exit_status, int term_signal)
{
    struct buf why = { 0 };
    buf_addf(&why, "Failed to fetch all URIs for container '%s': ", run_container_id(run));
    exit_text(exit_status, term_signal, &why);
    set_launch_failure(run, buf_cstr(&why));
    buf_release(&why);
}

static void on_fetched(uv_process_t *p, int64_t exit_status, int term_signal)
{
    struct run *run = p->data;
    run->fetching = false;
    guard_remove(run->config->guard, p->pid);
    uv_close((uv_handle_t *)p, on_closed);
    if ((exit_status || term_signal) && !run->killed) fetch_failed(run, exit_status, term_signal);
    start_fetched(run);
}

/* Returns whether on_fetched() will follow. */
static bool start_fetcher(struct run *run)
{
    struct words env = { 0 };
    WORDS_ADD(&env, "PATH=" ENVIRONMENT_PATH);
    if (run->config->fetch_ca) words_set_variable(&env, "CURL_CA_BUNDLE", run->config->fetch_ca);
    uv_process_options_t o = {
        .exit_cb = on_fetched, .file = "/bin/sh", .args = fetcher_arguments(run->info->command), .env = env.v
    };
    bool opened = false;
    run->fetching = spawn(run, &run->fetcher, o, &opened) == 0;
    words_free(o.args);
    words_release(&env);

    if (run->fetching) {
        guard_add(run->config->guard, run->fetcher.pid);
        return true;
    }
    if (opened) uv_close((uv_handle_t *)&run->fetcher, on_closed);
    fetch_failed(run, 1, 0);
    return false;
}

static void on_start(uv_timer_t *timer)
{
    struct run *run = timer->data;
    if (!has_outcome(run) && !run->killed) {
        /* A single task stays in TASK_STAGING during the fetch and the pull. */
        if (run->sandbox.parent) say_starting(run);
        if (run->info->command->n_uris && start_fetcher(run)) return;
    }
    start_fetched(run);
}

/* The CNI network of the task, or of its group; NULL if it uses the host's. */
static const Mesos__NetworkInfo *cni_network(const Mesos__TaskInfo *info)
{
    const Mesos__ContainerInfo *c = info->executor ? info->executor->container : info->container;
    bool named = c && !task_info_is_docker(info) && c->n_network_infos && c->network_infos[0]->name;
    return named ? c->network_infos[0] : NULL;
}

static bool is_supported(const struct run *run, struct buf *why)
{
    const Mesos__TaskInfo *info = run->info;
    const Mesos__NetworkInfo *network = cni_network(info);
    const Mesos__Image *image = info->container && info->container->mesos ? info->container->mesos->image : NULL;
    if (!info->command) {
        buf_adds(why, "The task has no command");
    } else if (network && strcmp(network->name, run->config->cni_network) != 0) {
        buf_addf(why, "Unknown CNI network '%s'", network->name);
    } else if (info->executor && info->container && info->container->n_network_infos) {
        buf_adds(why, "mesos-local gives no network of its own to a task of a group");
    } else if (image && !task_info_image(info)) {
        struct str type = proto_enum_name(&mesos__image__type__descriptor, (int)image->type);
        buf_addf(why, "Unsupported container image type: %.*s", STR_ARG(type));
    }
    return why->len == 0;
}

static void join_group(struct run *run)
{
    const struct sandbox *s = &run->sandbox;
    struct group_config c = { .engine = &run->r->engine,
                              .id = s->parent ? task_parent_container_id(run->task) : run_container_id(run),
                              .sandbox = s->parent ? s->parent : s->path,
                              .network = cni_network(run->info),
                              .address = run_agent_address(run),
                              .public_ports = run->config->public_ports,
                              .holds_processes = run->confinement.is_isolated };
    run->member =
        (struct group_member){ .on_network = on_network, .on_left = report_outcome, .arg = run, .names = run->names };
    if (s->parent || c.network || joins_processes_of_holder(run)) group_join(&run->r->groups, &c, &run->member);
}

/* From the loop, since the master may still be handling the launch. */
static void start_soon(void *arg)
{
    struct run *run = arg;
    uv_timer_start(&run->timer, on_start, 0, 0);
}

/* The scheduler replaces a task that it has not killed itself. */
static void on_resolver_moved(void *arg)
{
    struct run *run = arg;
    if (run->task) runner_kill(run, run_grace_ms(run));
}

static void join_names(struct run *run)
{
    struct named_task_config c = { .info = run->info,
                                   .sandbox = &run->sandbox,
                                   .agent_address = run_agent_address(run),
                                   .may_have_own_network = task_info_is_docker(run->info) || cni_network(run->info),
                                   .on_ready = start_soon,
                                   .on_resolver_moved = on_resolver_moved,
                                   .arg = run };
    run->names = names_join(run->r->names, &c);
}

/* Creates the sandbox. Sets the outcome if the task cannot start. */
static void prepare(struct run *run, struct buf *why)
{
    struct runner *r = run->r;
    const struct confinement *confinement = &run->confinement;
    /* A server seals the sandbox of every Docker task, since those of several roles may belong to nobody. */
    run->sandbox.is_sealed =
        confinement->keeps_image_user || (confinement->is_isolated && task_info_is_docker(run->info));
    if (sandbox_make(&run->sandbox, r->work_dir, run->task, confinement->owner, &r->rng, why)) {
        set_outcome(run, MESOS__TASK_STATE__TASK_DROPPED, MESOS__TASK_STATUS__REASON__REASON_EXECUTOR_TERMINATED,
                    buf_cstr(why));
        return;
    }
    task_set_sandbox(run->task, run->sandbox.path);
    run->records = records_begin(run);
    upkeep_expect_output(r->upkeep);
    if (r->names) join_names(run);
    if (!is_supported(run, why) || volumes_link(run, &run->volumes, why) || !mounts_prepare(run, why) ||
        !attachments_record(run, why)) {
        set_launch_failure(run, buf_cstr(why));
        return;
    }
    for (size_t i = 0; confinement->is_isolated && !task_info_image(run->info) && i < run->volumes.n; i += 2)
        WORDS_ADD(&run->binds, run->volumes.v[i + 1], run->volumes.v[i], "rw");
    run->env = environment_new(run->task, run->info, run->sandbox.path);
    run->limits = task_limits_of(run->task, run->info);
    join_group(run);
}

/* `error` is that of volumes_unseal(). */
static void end_admission(int error, void *arg)
{
    struct run *run = arg;
    struct buf why = { 0 };
    run->awaits_admission = false;
    if (error) {
        buf_addf(&why, "Failed to open the persistent volume for a command: %s", strerror(error));
        set_launch_failure(run, buf_cstr(&why));
    }
    if (!has_outcome(run) && !run->killed) prepare(run, &why);
    buf_release(&why);
    if (!run->names) start_soon(run);
}

/* Sets the outcome if the task must not run. */
static bool choose_confinement(struct run *run)
{
    struct buf why = { 0 };
    bool ok = confinement_choose(run->config, run->task, run->info, &run->confinement, &why);
    if (!ok)
        set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LAUNCH_FAILED,
                    buf_cstr(&why));
    buf_release(&why);
    return ok;
}

static void try_admission(uv_timer_t *timer)
{
    struct run *run = timer->data;
    if (run->killed) {
        end_admission(0, run);
        return;
    }

    const char *why = NULL;
    switch (admission_check(run, task_info_image(run->info) || cni_network(run->info), &why)) {
    case ADMISSION_WAITS:
        uv_timer_start(timer, try_admission, ADMISSION_POLL_MS, 0);
        return;
    case ADMISSION_REFUSED:
        set_launch_failure(run, why);
        break;
    case ADMISSION_GRANTED:
        if (choose_confinement(run) && volumes_unseal(run, end_admission, run)) return;
        break;
    }
    end_admission(0, run);
}

Mesos__TaskInfo *task_info_copy(const Mesos__TaskInfo *info)
{
    size_t n = mesos__task_info__get_packed_size(info);
    uint8_t *bytes = xmalloc(n);
    mesos__task_info__pack(info, bytes);
    Mesos__TaskInfo *copy = mesos__task_info__unpack(NULL, n, bytes);
    assert(copy);
    free(bytes);
    return copy;
}

static struct run *run_new(struct runner *r, const Mesos__TaskInfo *info)
{
    struct run *run = xcalloc(1, sizeof(*run));
    run->r = r;
    run->config = &r->config;
    run->info = task_info_copy(info);
    run->process.data = run->fetcher.data = run->timer.data = run;
    DL_APPEND(r->runs, run);
    uv_timer_init(r->config.loop, &run->timer);
    run->open_parts++;
    run->launched_ms = uv_now(r->config.loop);
    return run;
}

void *runner_run(struct runner *r, struct task *t, const Mesos__TaskInfo *info)
{
    struct run *run = run_new(r, info);
    run->task = t;
    stored_run_begin(run, ++r->sequence);
    run->awaits_admission = true;
    try_admission(&run->timer);
    return run;
}

/* ---------------- kills ---------------- */

static void on_grace_over(uv_timer_t *timer)
{
    struct run *run = timer->data;
    if (run->awaits_network)
        finish(run);
    else
        kill_now(run);
}

/* On a real agent, the scheduler's script finds the processes of its task in their cgroup. */
static void list_processes(const struct run *run)
{
    struct buf path = { 0 };
    buf_addf(&path, "%s.procs", run->sandbox.path);
    process_marks_list(run->mark, buf_cstr(&path));
    buf_release(&path);
}

static void terminate(struct run *run)
{
    if (!run->container && !run->isolation.pids) list_processes(run);
    if (run->container) {
        container_terminate(run->container);
    } else if (run->sandbox.parent) {
        kill(run->pid, SIGTERM); /* the default executor signals only the first process */
    } else {
        session_signal(run->pid, SIGTERM);
        executor_log(&run->sandbox, "executor.cpp:969", "Sent SIGTERM to the following process trees:\n[ \n--- %d\n]",
                     run->pid);
    }
}

void runner_kill(void *handle, int64_t grace_ms)
{
    struct run *run = handle;
    uv_loop_t *loop = run->config->loop;
    uint64_t grace = grace_ms < 0 || run->awaits_network ? 0 : (uint64_t)grace_ms;
    assert(run->task);
    /* A repeated kill can shorten the remaining time, but not extend it. */
    uint64_t at = uv_now(loop) + grace;
    if (run->killed && at >= run->kill_at) return;
    bool first = !run->killed;
    run->killed = true;
    run->kill_at = at;
    stored_run_update(run);
    stop_checks(run);
    if (run->fetching) session_signal(run->fetcher.pid, SIGKILL);
    if (!run->running && !run->container && !run->awaits_network) return; /* it will not start, or has ended */
    if (first && !run->awaits_network) terminate(run);
    uv_timer_start(&run->timer, on_grace_over, grace, 0);
}

static void stop_remaining(uv_timer_t *stopper)
{
    struct runner *r = stopper->data;
    if (!stop_order_advance(r, r->stop_scope)) return;
    uv_timer_stop(stopper);
    r->cb(r->arg);
}

void runner_stop_tasks(struct runner *r, enum stop_scope scope, void (*cb)(void *arg), void *arg)
{
    assert(!r->closing);
    r->stop_scope = scope;
    r->cb = cb;
    r->arg = arg;
    if (r->stopper) return;
    r->stopper = xmalloc(sizeof(*r->stopper));
    uv_timer_init(r->config.loop, r->stopper);
    r->stopper->data = r;
    uv_timer_start(r->stopper, stop_remaining, 0, STOP_POLL_MS);
}

bool runner_is_stopping(const struct runner *r)
{
    return r->stopper != NULL;
}

void runner_forget(void *handle)
{
    struct run *run = handle;
    run->task = NULL;
    run->killed = true;
    kill_now(run);
    if (run->awaits_network) uv_timer_start(&run->timer, on_grace_over, 0, 0);
}

void runner_release(struct runner *r, const struct task *t)
{
    if (r->config.is_server) task_store_remove(r->work_dir, task_id(t));
}

/* ---------------- tasks of an earlier mesos-local ---------------- */

static void adopt(struct run *run, struct stored_task stored)
{
    const Mesos__Stored__Place *place = stored.launch->place;
    stored_run_restore_place(run, place);
    run->said_starting = true;
    run->was_healthy = stored.progress->was_healthy;
    run->limits = task_limits_of(run->task, run->info);
    if (run->r->names) join_names(run);
    if (run->r->names) names_resume(run->names, place->names);
    join_group(run);
    if (place->holder && run->member.group) group_adopt_holder(&run->member, place->holder);

    struct container_config config = container_config_of(run);
    struct container_progress progress = stored_run_container_progress(stored.progress);
    run->container = container_adopt(&config, stored.progress->container, &progress);
    if (stored.progress->has_kill_at_ms) runner_kill(run, stored_run_grace_left_ms(stored.progress));

    /* Replace a task whose port the operator has opened or closed, since Docker cannot publish a port again. */
    bool publishes = run->has_own_network && (task_info_is_docker(run->info) || cni_network(run->info));
    if (publishes && task_info_ports_differ(run->info, place->public_ports, run->config->public_ports))
        runner_kill(run, run_grace_ms(run));
}

/* The message of its end, or NULL. A container that is not adopted is stopped as a leftover. */
static const char *why_not_adopted(struct runner *r, struct master *m, struct stored_task stored)
{
    const char *why = stored_run_why_gone(stored);
    if (why) return why;
    if (!master_has_room_for(m, stored.launch)) return "The agent no longer has the resources of the task";
    if (!engine_resume(&r->engine, stored.launch->place->docker_socket)) return "mesos-local no longer uses Docker";
    return NULL;
}

static void recover(struct runner *r, struct master *m, struct stored_task stored)
{
    const Mesos__Stored__Progress *progress = stored.progress;
    const char *why_gone = progress->has_ended ? NULL : why_not_adopted(r, m, stored);
    bool is_adopted = !progress->has_ended && !why_gone;
    struct run *run = run_new(r, stored.launch->info);
    run->task = master_recover_task(m, stored.launch, progress, is_adopted, run);
    if (!run->task) task_store_remove(r->work_dir, run->info->task_id->value);
    run->failed_checks = progress->failed_checks;

    const Mesos__Stored__Outcome *outcome = progress->outcome;
    if (outcome) set_outcome(run, outcome->state, outcome->reason, outcome->message);
    if (run->task && stored.launch->place) task_set_sandbox(run->task, stored.launch->place->sandbox);
    if (run->task && is_adopted) {
        adopt(run, stored);
        return;
    }

    if (why_gone)
        set_outcome(run, progress->has_kill_at_ms ? MESOS__TASK_STATE__TASK_KILLED : MESOS__TASK_STATE__TASK_LOST,
                    MESOS__TASK_STATUS__REASON__REASON_SLAVE_RESTARTED, why_gone);
    run->killed = true;
    start_soon(run);
}

void runner_start(struct runner *r, struct master *m)
{
    struct arena a = { 0 };
    size_t n = 0;
    const struct stored_task *tasks = r->config.is_server ? task_store_read(r->work_dir, &a, &n) : NULL;
    r->engine.is_adopting = true;
    for (size_t i = 0; i < n; i++) recover(r, m, tasks[i]);
    r->engine.is_adopting = false;
    if (n) r->sequence = tasks[n - 1].launch->sequence;
    if (n) logline(LOG_INFO, "recovered", "tasks=%zu containers=%zu", n, r->engine.adopted.n);
    arena_release(&a);

    r->upkeep = upkeep_new(r);
    if (r->engine.adopted.n) upkeep_expect_output(r->upkeep);
}

/* ---------------- the runner ---------------- */

int runner_new(const struct runner_config *c, struct runner **ret)
{
    struct runner *r = xcalloc(1, sizeof(*r));
    assert(c->work_dir[0] == '/');
    r->config = *c;
    r->work_dir = xstrdup(c->work_dir);
    r->config.work_dir = r->work_dir;
    r->rng.state = c->seed ^ 0x72756e6e6572;
    if (make_folders(r->work_dir)) {
        free(r->work_dir);
        free(r);
        return ERR_IO;
    }
    (void)http_client_new(c->loop, &r->client);
    engine_init(&r->engine, c->loop, c->guard, r->client, c->engine, r->work_dir);
    r->engine.is_server = c->is_server;

    struct sockaddr_storage dns_server = { 0 };
    if (c->dns_port && addr_parse(c->ip, c->dns_port, &dns_server) == 0)
        r->names = names_new(&r->engine, &dns_server, DNS_DOMAIN, c->job_addresses);
    *ret = r;
    return 0;
}

const struct runner_config *runner_config(const struct runner *r)
{
    return &r->config;
}

struct engine *runner_engine(struct runner *r)
{
    return &r->engine;
}

const struct inventory *runner_inventory(struct runner *r)
{
    return r->upkeep ? upkeep_inventory(r->upkeep) : NULL;
}

struct run *runner_runs(struct runner *r)
{
    return r->runs;
}

const char *run_container_id(const struct run *run)
{
    assert(run->sandbox.path);
    return strrchr(run->sandbox.path, '/') + 1;
}

bool run_has_executor(const struct run *run, const char *records)
{
    return run->records && strcmp(run->records, records) == 0;
}

struct run *runner_find(struct runner *r, const char *container_id)
{
    struct run *run = r->runs;
    while (run && !(run->running && run->task && strcmp(run_container_id(run), container_id) == 0)) run = run->next;
    return run;
}

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void on_names_closed(void *arg)
{
    struct runner *r = arg;
    r->names = NULL;
    runner_maybe_closed(r);
}

static void on_upkeep_closed(void *arg)
{
    struct runner *r = arg;
    r->upkeep = NULL;
    runner_maybe_closed(r);
}

void runner_close(struct runner *r, void (*cb)(void *arg), void *arg)
{
    struct run *run, *next;
    r->closing = true;
    r->cb = cb;
    r->arg = arg;
    DL_FOREACH_SAFE(r->runs, run, next)
    {
        runner_forget(run);
    }
    if (r->stopper) uv_close((uv_handle_t *)r->stopper, free_handle);
    if (r->names) names_close(r->names, on_names_closed, r);
    if (r->upkeep) upkeep_close(r->upkeep, on_upkeep_closed, r);
    runner_maybe_closed(r);
}
