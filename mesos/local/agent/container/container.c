#include "mesos/local/agent/container/container_impl.h"

#include "core/base/logline.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { KILL_WAIT_MS = 10000, STATUS_KILLED = 137 };

const char *container_json_text(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(object, name));
    return text ? text : "";
}

struct child *container_call(struct container *c, const char *verb, const char *option, const char *value,
                             engine_callback *cb)
{
    char *argv[] = {
        (char *)c->config.engine->program, "container", (char *)verb, (char *)option, (char *)value, c->name, NULL
    };
    struct child_config config = engine_call(c->config.engine, argv, cb, c);
    return child_start(&config);
}

void container_note_progress(struct container *c)
{
    if (c->config.on_progress) c->config.on_progress(c->config.arg);
}

/* ---------------- the end ---------------- */

static void on_closed(uv_handle_t *handle)
{
    struct container *c = handle->data;
    if (c->failure.len && !c->end.has_run && c->order == ORDER_RUN) c->end.failure = buf_cstr(&c->failure);
    c->config.on_end(&c->end, c->config.arg);

    buf_release(&c->failure);
    free(c->stop_signal);
    free(c->address);
    free(c->image);
    free(c->name);
    free(c);
}

static void close_if_idle(struct container *c)
{
    if (c->state == CONTAINER_REMOVED && !c->step && !c->signal) uv_close((uv_handle_t *)&c->kill_timer, on_closed);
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
    container_enter(c, CONTAINER_REMOVED);
    close_if_idle(c);
}

static void remove_container(struct container *c)
{
    assert(!c->step);
    c->pid = 0;
    if (c->state == CONTAINER_PULLING) {
        container_enter(c, CONTAINER_REMOVED);
        close_if_idle(c);
        return;
    }
    container_enter(c, CONTAINER_REMOVING);
    c->step = container_call(c, "rm", "--force", "--volumes", on_removed);
}

/* ---------------- signals ---------------- */

static void send_signal(struct container *c);

/* Stops watching the container, which leads to its removal by force. */
static void abandon(struct container *c)
{
    if (container_is_watched(c)) c->driver->abandon(c);
}

static void note_signalled(struct container *c)
{
    c->progress.is_signalled = true;
    container_note_progress(c);
}

static void on_signal_sent(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->signal = NULL;
    /* An engine that has lost the container, or hangs, must not keep the task alive. */
    if (result->status && c->order == ORDER_KILL_SENT && !c->progress.has_exited) abandon(c);
    if (!result->status) note_signalled(c);
    if (c->order == ORDER_KILL) send_signal(c);
    close_if_idle(c);
}

static void on_group_signalled(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->signal = NULL;
    /* In an image without a shell, only the first process can be reached. */
    c->config.stop = CONTAINER_STOP_FIRST;
    if (!result->status) note_signalled(c);
    if (result->status || c->order == ORDER_KILL) send_signal(c);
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

static void on_kill_overdue(uv_timer_t *timer)
{
    struct container *c = timer->data;
    logline(LOG_WARN, "container-kill-overdue", "name=%s", c->name);
    abandon(c);
}

static void send_signal(struct container *c)
{
    if (c->state != CONTAINER_RUNNING || c->order == ORDER_KILL_SENT) return;
    assert(c->order != ORDER_RUN);

    /* A second stop signal makes many servers exit without draining. */
    if (c->progress.is_signalled && c->order == ORDER_STOP) return;

    /* One call at a time. SIGKILL does not wait for one that hangs, and follows when that has ended. */
    if (c->signal) {
        if (c->order == ORDER_KILL) child_kill(c->signal);
        return;
    }

    if (c->config.stop == CONTAINER_STOP_ALL && c->order == ORDER_STOP && c->pid > 1) {
        signal_group(c);
        return;
    }
    if (c->order == ORDER_KILL) c->order = ORDER_KILL_SENT;
    c->signal =
        container_call(c, "kill", "--signal", c->order == ORDER_KILL_SENT ? "KILL" : c->stop_signal, on_signal_sent);
}

void container_terminate(struct container *c)
{
    if (c->order != ORDER_RUN) return;
    c->order = ORDER_STOP;
    /* A pull can be abandoned. A container that is being created or started is signalled when that is over. */
    if (c->state == CONTAINER_PULLING) child_kill(c->step);
    send_signal(c);
}

void container_kill(struct container *c)
{
    if (c->order < ORDER_KILL) {
        c->order = ORDER_KILL;
        if (container_is_watched(c)) uv_timer_start(&c->kill_timer, on_kill_overdue, KILL_WAIT_MS, 0);
    }
    if (c->state == CONTAINER_PULLING) {
        child_kill(c->step);
    } else if (c->state == CONTAINER_KEPT) {
        remove_container(c);
    } else if (c->progress.has_run) {
        send_signal(c);
    } else {
        abandon(c);
    }
}

/* ---------------- watching ---------------- */

static void note_started(struct container *c, const cJSON *json)
{
    const cJSON *pid = cJSON_GetObjectItem(cJSON_GetObjectItem(json, "State"), "Pid");
    const cJSON *networks = cJSON_GetObjectItem(cJSON_GetObjectItem(json, "NetworkSettings"), "Networks");
    const char *stop_signal = container_json_text(cJSON_GetObjectItem(json, "Config"), "StopSignal");
    const cJSON *stop_number = cJSON_GetObjectItem(cJSON_GetObjectItem(json, "Config"), "StopSignal");
    struct buf chosen = { 0 };
    bool has_own_signal = c->config.stop == CONTAINER_STOP_AS_IMAGE;
    if (has_own_signal && cJSON_IsNumber(stop_number)) /* as Podman 4 has it */
        buf_addf(&chosen, "%d", stop_number->valueint);
    else
        buf_adds(&chosen, has_own_signal && *stop_signal ? stop_signal : "TERM");
    c->stop_signal = xstrdup(buf_cstr(&chosen));
    buf_release(&chosen);

    c->pid = !c->progress.has_exited && cJSON_IsNumber(pid) ? pid->valueint : 0;
    c->has_own_network =
        strcmp(container_json_text(cJSON_GetObjectItem(json, "HostConfig"), "NetworkMode"), "host") != 0;
    c->address = xstrdup(container_json_text(cJSON_GetArrayItem(networks, 0), "IPAddress"));
    c->progress.has_run = true;
}

cJSON *container_parse_inspection(const struct child_result *result)
{
    cJSON *list = cJSON_Parse(result->output), *entry = cJSON_DetachItemFromArray(list, 0);
    cJSON_Delete(list);
    return entry;
}

void container_note_state(struct container *c, const cJSON *inspection)
{
    assert(container_is_watched(c));
    const cJSON *state = cJSON_GetObjectItem(inspection, "State"), *code = cJSON_GetObjectItem(state, "ExitCode");
    bool runs = cJSON_IsTrue(cJSON_GetObjectItem(state, "Running"));

    /* Before the start, the time is the zero of Go: the year 1. */
    bool has_started = *container_json_text(state, "StartedAt") > '0' && !*container_json_text(state, "Error");
    if (!state || (!runs && !has_started && !c->progress.has_run)) return;

    if (!runs && cJSON_IsNumber(code)) {
        c->pid = 0;
        c->progress.has_exited = true;
        c->progress.status = code->valueint;
        c->progress.out_of_memory = cJSON_IsTrue(cJSON_GetObjectItem(state, "OOMKilled"));
    }
    bool is_news = c->state == CONTAINER_STARTING;
    if (is_news) note_started(c, inspection);
    enum container_state seen = c->progress.has_exited ? CONTAINER_EXITED : CONTAINER_RUNNING;
    if (seen != c->state) container_enter(c, seen);
    container_note_progress(c);

    /* This also repeats a signal that has failed while the engine was down. */
    if (c->order != ORDER_RUN)
        send_signal(c);
    else if (is_news)
        c->config.on_running(c->config.arg);
}

void container_note_end(struct container *c)
{
    assert(container_is_watched(c) && !c->attached && !c->detached);
    uv_timer_stop(&c->kill_timer);
    child_kill(c->signal); /* nothing is left to signal */

    /* Without a result from the engine, the container is about to be killed by its removal. */
    c->pid = 0;
    c->end.has_run = c->progress.has_run;
    c->end.status = c->progress.has_exited ? c->progress.status : STATUS_KILLED;
    c->end.out_of_memory = c->progress.out_of_memory;

    if (c->config.on_exit && c->end.has_run && c->order == ORDER_RUN) {
        container_enter(c, CONTAINER_KEPT);
        c->config.on_exit(c->config.arg);
        return;
    }
    remove_container(c);
}

/* ---------------- the start ---------------- */

/* With these options of a job, Docker's log would lack the output or the status, or have another format. */
static bool needs_attached_client(const struct words *options)
{
    static const char *const prefixes[] = { "--log-driver=", "--log-opt=", "--tty=", "--rm=", "--restart=" };
    for (size_t i = 0; i < options->n; i++)
        for (size_t k = 0; k < sizeof(prefixes) / sizeof(*prefixes); k++)
            if (str_has_prefix(str_c(options->v[i]), prefixes[k])) return true;
    return false;
}

static void on_created(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    if (result->status) buf_addf(&c->failure, "Failed to create the container: %s", result->error);
    if (result->status || c->order != ORDER_RUN) {
        remove_container(c);
        return;
    }
    container_enter(c, CONTAINER_STARTING);
    c->driver->start(c);
}

static void create(struct container *c, const char *image_id, struct container_request *request)
{
    struct words argv = { 0 };
    bool is_detached = c->config.engine->daemon && !needs_attached_client(&request->options);
    c->driver = is_detached ? &detached_driver : &attached_driver;
    engine_create_words(c->config.engine, c->name, is_detached, &argv);
    WORDS_ADD(&argv, "--env-file=/dev/stdin");
    words_add_list(&argv, (const char *const *)request->options.v, request->options.n);
    WORDS_ADD(&argv, image_id);
    words_add_list(&argv, (const char *const *)request->arguments.v, request->arguments.n);

    struct child_config config = engine_call(c->config.engine, argv.v, on_created, c);
    config.input = str_c(buf_cstr(&request->variables));
    config.env = request->client_env.v;
    engine_touch_image(c->config.engine, image_id);
    container_enter(c, CONTAINER_CREATING);
    c->config.engine->containers++;
    container_note_progress(c);
    c->step = child_start(&config);
    words_release(&argv);
}

static void on_image(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    struct container_request request = { 0 };
    cJSON *image = container_parse_inspection(result);
    const char *id = container_json_text(image, "Id");
    c->step = NULL;
    if (!*id) buf_addf(&c->failure, "Failed to pull image '%s': %s", c->image, result->error);
    if (*id && c->config.on_image) c->config.on_image(id, c->config.arg);

    if (*id && c->order == ORDER_RUN &&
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
    if (c->order == ORDER_RUN && engine_found(c->config.engine, result, &c->failure))
        get_image(c);
    else
        remove_container(c);
}

static struct container *container_new(const struct container_config *config, const char *name)
{
    struct container *c = xcalloc(1, sizeof(*c));
    c->config = *config;
    c->name = xstrdup(name);
    uv_timer_init(config->engine->loop, &c->kill_timer);
    c->kill_timer.data = c;
    return c;
}

struct container *container_adopt(const struct container_config *config, const char *name,
                                  const struct container_progress *progress)
{
    assert(engine_keeps_containers(config->engine) && config->engine->is_adopting && container_name_is_valid(name));
    struct container *c = container_new(config, name);
    c->progress = *progress;
    c->state = CONTAINER_STARTING;
    c->driver = &detached_driver;
    config->engine->containers++;
    WORDS_ADD(&config->engine->adopted, name);
    detached_adopt(c);
    return c;
}

struct container *container_start(const struct container_config *config)
{
    struct buf name = { 0 };
    buf_addf(&name, "%s%s", config->engine->prefix, config->id);
    struct container *c = container_new(config, buf_cstr(&name));
    c->image = xstrdup(config->image);
    buf_release(&name);

    if (config->engine->program)
        get_image(c);
    else
        c->step = engine_search(config->engine, on_searched, c);
    return c;
}

/* ---------------- reaching in ---------------- */

bool container_name_is_valid(const char *name)
{
    const char *end = name;
    while (isalnum((unsigned char)*end) || (*end && strchr("_.-", *end))) end++;
    return *name && !*end;
}

const char *container_name(const struct container *c)
{
    return c->name;
}

const struct container_progress *container_progress(const struct container *c)
{
    return &c->progress;
}

bool container_is_detached(const struct container *c)
{
    return c->driver == &detached_driver;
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
