#include "mesos/local/agent/container/container.h"

#include "core/base/logline.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FIRST_POLL_MS = 100, LAST_POLL_MS = 1000, KILL_WAIT_MS = 10000, STATUS_KILLED = 137 };

struct container {
    struct container_config config;
    char *name, *image;
    char *client_directory; /* in which the attached client runs; NULL: the work directory */
    struct child *step;     /* the call that is in progress, other than the two below */
    struct child *attached; /* `start --attach`, which lasts as long as the container runs */
    struct child *signal;   /* `kill` */
    uv_timer_t poll;        /* for the next look at a container that is starting, and later for its end after SIGKILL */
    uint64_t poll_ms;

    bool creating;    /* it may exist in the engine */
    bool exited;      /* the attached client has ended */
    bool terminating; /* no further step may start it */
    bool killing, kill_sent;
    bool kept; /* has exited, and is removed only by container_kill() */
    bool removed;

    pid_t pid;
    bool has_own_network;
    char *address, *stop_signal;
    struct container_end end;
    struct buf failure;
};

static const char *json_text(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(object, name));
    return text ? text : "";
}

/* Calls the client with the name of the container as its last argument. */
static struct child *call(struct container *c, const char *verb, const char *option, const char *value,
                          engine_callback *cb)
{
    char *argv[] = {
        (char *)c->config.engine->program, "container", (char *)verb, (char *)option, (char *)value, c->name, NULL
    };
    struct child_config config = engine_call(c->config.engine, argv, cb, c);
    return child_start(&config);
}

/* ---------------- the end ---------------- */

static void on_closed(uv_handle_t *handle)
{
    struct container *c = handle->data;
    if (c->failure.len && !c->end.has_run && !c->terminating) c->end.failure = buf_cstr(&c->failure);
    c->config.on_end(&c->end, c->config.arg);

    buf_release(&c->failure);
    free(c->stop_signal);
    free(c->address);
    free(c->client_directory);
    free(c->image);
    free(c->name);
    free(c);
}

static void close_if_idle(struct container *c)
{
    if (c->removed && !c->step && !c->attached && !c->signal) uv_close((uv_handle_t *)&c->poll, on_closed);
}

static void on_removed(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    /* If the removal has failed, the container stays counted, and a sweep or the janitor tries again. */
    if (result->status == 0)
        c->config.engine->containers--;
    else
        WORDS_ADD(&c->config.engine->left, c->name);
    if (result->status && c->end.has_run)
        logline(LOG_WARN, "container-left", "name=%s error=%s", c->name, result->error);
    c->removed = true;
    close_if_idle(c);
}

static void remove_container(struct container *c)
{
    assert(!c->step);
    c->pid = 0;
    c->removed = !c->creating;
    if (c->creating) c->step = call(c, "rm", "--force", "--volumes", on_removed);
    close_if_idle(c);
}

/* ---------------- signals ---------------- */

static void send_signal(struct container *c);

static void on_signal_sent(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->signal = NULL;
    /* An engine that has lost the container, or hangs, must not keep the task alive. */
    if (result->status && c->kill_sent) child_kill(c->attached);
    if (c->killing) send_signal(c);
    close_if_idle(c);
}

static void on_group_signalled(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->signal = NULL;
    /* In an image without a shell, only the first process can be reached. */
    c->config.stop = CONTAINER_STOP_FIRST;
    if (result->status || c->killing) send_signal(c);
    close_if_idle(c);
}

/* The id that a process has in its own PID namespace. */
static int own_pid_of(pid_t pid)
{
    char line[256];
    (void)snprintf(line, sizeof(line), "/proc/%d/status", (int)pid);
    FILE *status = fopen(line, "re");
    if (!status) return pid;
    while (fgets(line, sizeof(line), status))
        if (str_has_prefix(str_c(line), "NSpid:\t")) pid = (pid_t)strtol(strrchr(line, '\t'), NULL, 10);
    (void)fclose(status);
    return pid;
}

/* An engine signals only the first process, so a shell in the container signals the group. */
static void signal_group(struct container *c)
{
    char command[48];
    pid_t inner = session_of_command(c->pid);
    int n = snprintf(command, sizeof(command), "kill -TERM -%d", own_pid_of(c->pid));
    if (inner != c->pid) (void)snprintf(command + n, sizeof(command) - (size_t)n, " -%d", own_pid_of(inner));
    char *argv[] = { (char *)c->config.engine->program, "exec", c->name, "/bin/sh", "-c", command, NULL };
    struct child_config config = engine_call(c->config.engine, argv, on_group_signalled, c);
    c->signal = child_start(&config);
}

/* Ending the attached client leads to on_detached(), and from there to a removal by force. */
static void on_kill_overdue(uv_timer_t *timer)
{
    struct container *c = timer->data;
    logline(LOG_WARN, "container-kill-overdue", "name=%s", c->name);
    child_kill(c->attached);
}

static void send_signal(struct container *c)
{
    if (c->exited || c->kill_sent) return;

    /* One call at a time. SIGKILL does not wait for one that hangs, and follows when that has ended. */
    if (c->signal) {
        if (c->killing) child_kill(c->signal);
        return;
    }

    if (c->config.stop == CONTAINER_STOP_ALL && !c->killing && c->pid > 1) {
        signal_group(c);
        return;
    }
    c->kill_sent = c->killing;
    if (c->kill_sent) uv_timer_start(&c->poll, on_kill_overdue, KILL_WAIT_MS, 0);
    c->signal = call(c, "kill", "--signal", c->killing ? "KILL" : c->stop_signal, on_signal_sent);
}

void container_terminate(struct container *c)
{
    if (c->terminating) return;
    c->terminating = true;
    /* A pull can be abandoned. A container that is being created or started is signalled when that is over. */
    if (!c->creating) child_kill(c->step);
    if (c->end.has_run) send_signal(c);
}

void container_kill(struct container *c)
{
    c->killing = true;
    container_terminate(c);
    if (c->kept) {
        c->kept = false;
        remove_container(c);
    } else if (c->end.has_run)
        send_signal(c);
    else
        child_kill(c->attached);
}

/* ---------------- watching ---------------- */

static void note_running(struct container *c, const cJSON *json)
{
    const cJSON *pid = cJSON_GetObjectItem(cJSON_GetObjectItem(json, "State"), "Pid");
    const cJSON *networks = cJSON_GetObjectItem(cJSON_GetObjectItem(json, "NetworkSettings"), "Networks");
    const char *stop_signal = json_text(cJSON_GetObjectItem(json, "Config"), "StopSignal");
    const cJSON *stop_number = cJSON_GetObjectItem(cJSON_GetObjectItem(json, "Config"), "StopSignal");
    struct buf chosen = { 0 };
    bool has_own_signal = c->config.stop == CONTAINER_STOP_AS_IMAGE;
    if (has_own_signal && cJSON_IsNumber(stop_number)) /* as Podman 4 has it */
        buf_addf(&chosen, "%d", stop_number->valueint);
    else
        buf_adds(&chosen, has_own_signal && *stop_signal ? stop_signal : "TERM");
    c->stop_signal = xstrdup(buf_cstr(&chosen));
    buf_release(&chosen);

    c->pid = !c->exited && cJSON_IsNumber(pid) ? pid->valueint : 0;
    c->has_own_network = strcmp(json_text(cJSON_GetObjectItem(json, "HostConfig"), "NetworkMode"), "host") != 0;
    c->address = xstrdup(json_text(cJSON_GetArrayItem(networks, 0), "IPAddress"));
    c->end.has_run = true;
    if (c->terminating)
        send_signal(c);
    else
        c->config.on_running(c->config.arg);
}

/* The answer to `inspect` is a list with one entry. The caller deletes the result, which may be NULL. */
static cJSON *parse_inspection(const struct child_result *result)
{
    cJSON *list = cJSON_Parse(result->output), *entry = cJSON_DetachItemFromArray(list, 0);
    cJSON_Delete(list);
    return entry;
}

static bool has_started(const cJSON *state)
{
    /* Before the start, the time is the zero of Go: the year 1. */
    return *json_text(state, "StartedAt") > '0' && !*json_text(state, "Error");
}

/* Podman 4 does not report a kill for lack of memory, but its monitor leaves a file where the client ran. */
static bool has_oom_file(const struct container *c)
{
    struct buf path = { 0 };
    if (!c->client_directory) return false;
    buf_addf(&path, "%s/oom", c->client_directory);
    bool found = access(buf_cstr(&path), F_OK) == 0;
    buf_release(&path);
    return found;
}

static void on_final_state(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    cJSON *json = parse_inspection(result);
    const cJSON *state = cJSON_GetObjectItem(json, "State"), *code = cJSON_GetObjectItem(state, "ExitCode");
    c->step = NULL;
    if (!c->end.has_run && has_started(state)) note_running(c, json);

    /* Without a result from the engine, the container is about to be killed by its removal. */
    bool has_result = cJSON_IsNumber(code) && cJSON_IsFalse(cJSON_GetObjectItem(state, "Running"));
    c->end.status = has_result ? code->valueint : STATUS_KILLED;
    c->end.out_of_memory = cJSON_IsTrue(cJSON_GetObjectItem(state, "OOMKilled")) || has_oom_file(c);
    cJSON_Delete(json);

    c->kept = c->config.on_exit && c->end.has_run && !c->terminating;
    if (c->kept)
        c->config.on_exit(c->config.arg);
    else
        remove_container(c);
}

static void inspect(struct container *c, engine_callback *cb)
{
    c->step = call(c, "inspect", "--size=false", "--", cb);
}

static void on_poll(uv_timer_t *timer);

static void on_polled(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    if (c->exited) {
        inspect(c, on_final_state);
        return;
    }
    cJSON *json = parse_inspection(result);
    if (cJSON_IsTrue(cJSON_GetObjectItem(cJSON_GetObjectItem(json, "State"), "Running"))) {
        note_running(c, json);
    } else {
        c->poll_ms = 2 * c->poll_ms < LAST_POLL_MS ? 2 * c->poll_ms : LAST_POLL_MS;
        uv_timer_start(&c->poll, on_poll, c->poll_ms, 0);
    }
    cJSON_Delete(json);
}

static void on_poll(uv_timer_t *timer)
{
    inspect(timer->data, on_polled);
}

static void on_detached(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->attached = NULL;
    c->exited = true;
    c->pid = 0;
    /* This counts only if the container has never run. The text is then the engine's. */
    buf_addf(&c->failure, "Failed to start the container: %s", result->error);
    uv_timer_stop(&c->poll);
    child_kill(c->signal); /* nothing is left to signal */
    if (!c->step) inspect(c, on_final_state);
}

/* ---------------- the start ---------------- */

static void attach(struct container *c)
{
    char *argv[] = { (char *)c->config.engine->program, "start", "--attach", c->name, NULL };
    struct child_config config = engine_call(c->config.engine, argv, on_detached, c);
    config.timeout_ms = 0;
    if (c->config.engine->is_podman) c->client_directory = sandbox_private_directory(c->config.sandbox);
    if (c->client_directory) config.cwd = c->client_directory;
    config.stdout_fd = sandbox_open_output(c->config.sandbox, "stdout");
    config.stderr_fd = sandbox_open_output(c->config.sandbox, "stderr");
    if (config.stdout_fd >= 0 && config.stderr_fd >= 0) {
        c->attached = child_start(&config);
        c->poll_ms = FIRST_POLL_MS;
        uv_timer_start(&c->poll, on_poll, c->poll_ms, 0);
    } else {
        buf_adds(&c->failure, "Failed to open stdout and stderr in the sandbox");
        remove_container(c);
    }
    if (config.stdout_fd >= 0) close(config.stdout_fd);
    if (config.stderr_fd >= 0) close(config.stderr_fd);
}

static void on_created(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    if (result->status) buf_addf(&c->failure, "Failed to create the container: %s", result->error);
    if (result->status || c->terminating)
        remove_container(c);
    else
        attach(c);
}

static void create(struct container *c, const char *image_id, struct container_request *request)
{
    struct words argv = { 0 };
    engine_create_words(c->config.engine, c->name, &argv);
    WORDS_ADD(&argv, "--env-file=/dev/stdin");
    words_add_list(&argv, (const char *const *)request->options.v, request->options.n);
    WORDS_ADD(&argv, image_id);
    words_add_list(&argv, (const char *const *)request->arguments.v, request->arguments.n);

    struct child_config config = engine_call(c->config.engine, argv.v, on_created, c);
    config.input = str_c(buf_cstr(&request->variables));
    config.env = request->client_env.v;
    engine_touch_image(c->config.engine, image_id);
    c->creating = true;
    c->config.engine->containers++;
    c->step = child_start(&config);
    words_release(&argv);
}

static void on_image(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    struct container_request request = { 0 };
    cJSON *image = parse_inspection(result);
    const char *id = json_text(image, "Id");
    c->step = NULL;
    if (!*id) buf_addf(&c->failure, "Failed to pull image '%s': %s", c->image, result->error);

    if (*id && !c->terminating &&
        c->config.describe(cJSON_GetObjectItem(image, "Config"), &request, &c->failure, c->config.arg))
        create(c, id, &request);
    else
        remove_container(c);

    words_release(&request.options);
    words_release(&request.arguments);
    words_release(&request.client_env);
    buf_release(&request.variables);
    cJSON_Delete(image);
}

static void get_image(struct container *c)
{
    char *logins = c->config.has_login ? sandbox_private_directory(c->config.sandbox) : NULL;
    c->step = engine_get_image(c->config.engine, c->image, c->config.always_pull, logins, on_image, c);
    free(logins);
}

static void on_searched(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    if (!c->terminating && engine_found(c->config.engine, result, &c->failure))
        get_image(c);
    else
        remove_container(c);
}

struct container *container_start(const struct container_config *config)
{
    struct container *c = xcalloc(1, sizeof(*c));
    struct buf name = { 0 };
    buf_addf(&name, "%s%s", config->engine->prefix, config->id);
    c->config = *config;
    c->name = xstrdup(buf_cstr(&name));
    c->image = xstrdup(config->image);
    buf_release(&name);
    uv_timer_init(config->engine->loop, &c->poll);
    c->poll.data = c;

    if (config->engine->program)
        get_image(c);
    else
        c->step = engine_search(config->engine, on_searched, c);
    return c;
}

/* ---------------- reaching in ---------------- */

const char *container_name(const struct container *c)
{
    return c->name;
}

pid_t container_pid(const struct container *c)
{
    return c->pid;
}

void container_exec_words(const struct container *c, bool has_input, bool has_terminal, struct words *out)
{
    assert(c->config.engine->program);
    WORDS_ADD(out, c->config.engine->program, "exec");
    if (has_input) WORDS_ADD(out, "--interactive");
    if (has_terminal) WORDS_ADD(out, "--tty");
    WORDS_ADD(out, c->name);
}

const char *container_network_words(const struct container *c, const struct sandbox *user, struct words *out)
{
    bool is_rootless = c->config.engine->is_rootless;
    if (!c->has_own_network) return "127.0.0.1";
    /* A member of the group docker cannot enter the network, but has a route to it. */
    if (!is_rootless && geteuid() != 0) return c->address;

    WORDS_ADD(out, "nsenter", "--net");
    words_addf(out, "--target=%d", (int)c->pid);
    if (is_rootless) {
        WORDS_ADD(out, "--user", "--preserve-credentials");
    } else if (user->has_user) {
        words_addf(out, "--setuid=%u", (unsigned)user->uid);
        words_addf(out, "--setgid=%u", (unsigned)user->gid);
    }
    return "127.0.0.1";
}
