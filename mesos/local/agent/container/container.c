#include "mesos/local/agent/container/container_impl.h"

#include "core/base/logline.h"
#include "mesos/local/agent/container/port_files.h"
#include "mesos/agent/output/paths.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PROCESS_POLL_MS = 2000, HIDDEN_POLL_MS = 100, STATUS_KILLED = 137 };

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

static bool has_failed_to_launch(const struct container *c)
{
    return c->failure.len && !c->end.has_run && c->order == ORDER_RUN;
}

static void release_request(struct container_request *request)
{
    words_release(&request->preparation);
    words_release(&request->options);
    words_release(&request->arguments);
    words_release(&request->client_env);
    buf_release(&request->variables);
}

static void on_closed(uv_handle_t *handle)
{
    struct container *c = handle->data;
    if (has_failed_to_launch(c)) c->end.failure = buf_cstr(&c->failure);
    c->config.on_end(&c->end, c->config.arg);

    release_request(&c->request);
    buf_release(&c->failure);
    free(c->stop_signal);
    free(c->address);
    free(c->image_id);
    free(c->image);
    free(c->name);
    free(c);
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct container *c = handle->data;
    uv_close((uv_handle_t *)&c->kill_timer, on_closed);
}

static void on_docker_asked(void *arg)
{
    struct container *c = arg;
    c->end.has_engine_failed = docker_daemon_has_failed_since(c->config.engine->daemon, c->begun_ms);
    uv_close((uv_handle_t *)&c->poll_timer, on_poll_closed);
}

void container_close_if_idle(struct container *c)
{
    if (c->state != CONTAINER_REMOVED || c->step || c->signal) return;

    /* The client's message does not tell whether the job or Docker is to blame. */
    if (has_failed_to_launch(c) && c->config.engine->daemon) {
        c->question = (struct docker_question){ .on_answer = on_docker_asked, .arg = c };
        docker_daemon_ask(c->config.engine->daemon, &c->question);
        return;
    }
    uv_close((uv_handle_t *)&c->poll_timer, on_poll_closed);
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
    container_close_if_idle(c);
}

void container_remove(struct container *c)
{
    assert(!c->step);
    c->pid = 0;
    if (c->state == CONTAINER_PULLING) {
        container_enter(c, CONTAINER_REMOVED);
        container_close_if_idle(c);
        return;
    }
    container_enter(c, CONTAINER_REMOVING);
    if (!c->needs_careful_removal) {
        c->step = container_call(c, "rm", "--force", "--volumes", on_removed);
        return;
    }

    struct words call = { 0 };
    WORDS_ADD(&call, "remove_container", c->name);
    c->step = engine_call_on_volumes(c->config.engine, &call, ENGINE_RESCUE_TIMEOUT_MS, on_removed, c);
    words_release(&call);
}

/* ---------------- watching ---------------- */

void container_look_at_process(struct container *c)
{
    bool is_gone =
        c->progress.pid ? !first_process_is_alive(&c->process) : c->pid && kill(c->pid, 0) != 0 && errno == ESRCH;
    if (!is_gone) return;

    /* A stop is complete without the status. Any other end has to wait for it. */
    if (c->order != ORDER_RUN && c->progress.pid) {
        c->end.has_exited_unseen = !c->progress.has_exited && c->order != ORDER_KILL_SENT;
        container_abandon(c);
        return;
    }
    if (!c->pid) return;
    c->pid = 0;
    if (c->config.on_vanished) c->config.on_vanished(c->config.arg);
}

static void on_poll(uv_timer_t *timer)
{
    struct container *c = timer->data;
    if (c->detached && engine_is_down(c->config.engine)) container_look_at_process(c);
}

/* All containers share one wakeup. */
static void start_polls(struct container *c)
{
    uint64_t wait_ms = PROCESS_POLL_MS - uv_now(c->config.engine->loop) % PROCESS_POLL_MS;
    uv_timer_start(&c->poll_timer, on_poll, wait_ms, PROCESS_POLL_MS);
}

/* Opens the way to a running container that does not pass through its engine. */
static void take_process(struct container *c, const cJSON *json, pid_t pid)
{
    const cJSON *network = cJSON_GetObjectItem(json, "NetworkSettings");
    const cJSON *first_network = cJSON_GetArrayItem(cJSON_GetObjectItem(network, "Networks"), 0);
    c->pid = pid;
    (void)snprintf(c->progress.id, sizeof(c->progress.id), "%s", container_json_text(json, "Id"));
    c->progress.pid = first_process_open(&c->process, pid, c->progress.id) == ANSWER_YES ? pid : 0;
    if (!c->progress.pid) return;

    start_polls(c);
    if (!engine_keeps_containers(c->config.engine)) return;
    first_process_widen_output(pid);
    port_file_write(c->name, pid, container_json_text(first_network, "IPAddress"),
                    cJSON_GetObjectItem(network, "Ports"));
}

static void note_started(struct container *c, const cJSON *json)
{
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

    c->progress.stop_signal = signal_number(c->stop_signal);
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

    /* After `docker restart`, it has another process. */
    const cJSON *pid = cJSON_GetObjectItem(state, "Pid");
    bool has_process = !c->progress.has_exited && cJSON_IsNumber(pid);
    if (has_process && (is_news || pid->valueint != c->pid)) take_process(c, inspection, pid->valueint);

    enum container_state seen = c->progress.has_exited ? CONTAINER_EXITED : CONTAINER_RUNNING;
    if (seen != c->state) container_enter(c, seen);
    container_note_progress(c);

    /* This also repeats a signal that has failed while the engine was down. */
    if (c->order != ORDER_RUN)
        container_send_signal(c);
    else if (is_news)
        c->config.on_running(c->config.arg);
}

static void note_process_gone(struct container *c)
{
    uv_timer_stop(&c->poll_timer);
    first_process_close(&c->process);
    if (engine_keeps_containers(c->config.engine)) port_file_remove(c->name);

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
    container_remove(c);
}

static void on_hidden_poll(uv_timer_t *timer)
{
    struct container *c = timer->data;
    if (!first_process_is_alive(&c->process))
        note_process_gone(c);
    else if (c->order >= ORDER_KILL || uv_now(timer->loop) >= c->kill_hidden_ms)
        (void)first_process_signal(&c->process, SIGKILL);
}

void container_note_end(struct container *c)
{
    assert(container_is_watched(c) && !c->attached && !c->detached);
    uv_timer_stop(&c->kill_timer);
    child_kill(c->signal); /* the engine has nothing left to signal */
    if (!first_process_is_alive(&c->process)) {
        note_process_gone(c);
        return;
    }

    /* Stop it through the kernel, and wait: its successor may get the same volume. */
    logline(LOG_WARN, "container-hidden", "name=%s pid=%d", c->name, (int)c->progress.pid);
    container_enter(c, CONTAINER_HIDDEN);
    if (!c->progress.is_signalled) {
        (void)first_process_signal(&c->process, c->progress.stop_signal);
        c->progress.is_signalled = true;
        container_note_progress(c);
    }
    c->kill_hidden_ms = uv_now(c->config.engine->loop) + (uint64_t)c->config.grace_ms;
    uv_timer_start(&c->poll_timer, on_hidden_poll, HIDDEN_POLL_MS, HIDDEN_POLL_MS);
    if (c->order == ORDER_RUN && c->config.on_vanished) c->config.on_vanished(c->config.arg);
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
        container_remove(c);
        return;
    }
    container_enter(c, CONTAINER_STARTING);
    c->driver->start(c);
}

static void create(struct container *c)
{
    struct container_request *request = &c->request;
    struct words argv = { 0 };
    engine_create_words(c->config.engine, c->name, container_is_detached(c), &argv);
    WORDS_ADD(&argv, "--env-file=/dev/stdin");
    words_add_list(&argv, (const char *const *)request->options.v, request->options.n);
    WORDS_ADD(&argv, c->image_id);
    words_add_list(&argv, (const char *const *)request->arguments.v, request->arguments.n);

    struct child_config config = engine_call(c->config.engine, argv.v, on_created, c);
    config.input = str_c(buf_cstr(&request->variables));
    config.env = request->client_env.v;
    c->step = child_start(&config);
    words_release(&argv);
    release_request(request);
}

static void add_printed_options(struct container *c, const struct child_result *result)
{
    for (struct str lines = str_c(result->output); lines.n;) {
        struct str option = str_cut(&lines, '\n');
        words_addf(&c->request.options, "%.*s", STR_ARG(option));
    }
}

static void on_mounts_prepared(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    c->needs_careful_removal = result->status || *result->output;
    if (result->status) buf_addf(&c->failure, "Failed to prepare the container's mounts: %s", result->error);
    if (result->status || c->order != ORDER_RUN) {
        container_remove(c);
        return;
    }

    add_printed_options(c, result);
    create(c);
}

static void prepare_mounts(struct container *c)
{
    static const char *const trusted[] = { [TRUSTS_NONE] = "none", [TRUSTS_VOLUME] = "volume", [TRUSTS_ALL] = "all" };
    struct words call = { 0 };
    WORDS_ADD(&call, "prepare_container", c->name, c->image_id, trusted[c->request.trust],
              c->request.has_sandbox_user ? "user" : "image");
    words_add_list(&call, (const char *const *)c->request.options.v, c->request.options.n);
    c->step = engine_call_on_volumes(c->config.engine, &call, ENGINE_TIMEOUT_MS, on_mounts_prepared, c);
    words_release(&call);
}

static void continue_creation(struct container *c)
{
    if (c->request.has_kept_files)
        prepare_mounts(c);
    else
        create(c);
}

static void on_prepared(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    if (c->order != ORDER_RUN) {
        container_remove(c);
        return;
    }
    if (result->status)
        logline(LOG_WARN, "container-unprepared", "name=%s error=%s", c->name, log_value(str_c(result->error)).text);
    add_printed_options(c, result);
    continue_creation(c);
}

static void begin_creation(struct container *c, const char *image_id)
{
    bool is_detached = c->config.engine->daemon && !needs_attached_client(&c->request.options);
    c->driver = is_detached ? &detached_driver : &attached_driver;
    c->image_id = xstrdup(image_id);
    engine_touch_image(c->config.engine, image_id);
    container_enter(c, CONTAINER_CREATING);
    c->config.engine->containers++;
    container_note_progress(c);

    if (!c->request.preparation.n) {
        continue_creation(c);
        return;
    }
    c->step = engine_run(c->config.engine, &c->request.preparation, ENGINE_TIMEOUT_MS, on_prepared, c);
}

static void on_image(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    cJSON *image = container_parse_inspection(result);
    const char *id = container_json_text(image, "Id");
    c->step = NULL;
    if (!*id) buf_addf(&c->failure, "Failed to pull image '%s': %s", c->image, result->error);
    const char *last_line = strrchr(result->output, '\n');
    const cJSON *config = cJSON_GetObjectItem(image, "Config");
    if (*id && c->config.on_image)
        c->config.on_image(id, last_line ? last_line + 1 : "", cJSON_GetObjectItem(config, "Volumes"), c->config.arg);

    if (*id && c->order == ORDER_RUN && c->config.describe(config, &c->request, &c->failure, c->config.arg)) {
        begin_creation(c, id);
    } else {
        container_remove(c);
    }
    cJSON_Delete(image);
}

static void get_image(struct container *c)
{
    char *logins = c->config.has_login ? sandbox_private_directory(c->config.sandbox) : NULL;
    struct image_request request = c->config.source;
    request.name = c->image;
    c->step = engine_get_image(c->config.engine, &request, logins, on_image, c);
    free(logins);
}

static void on_searched(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    if (c->order == ORDER_RUN && engine_found(c->config.engine, result, &c->failure))
        get_image(c);
    else
        container_remove(c);
}

static struct container *container_new(const struct container_config *config, const char *name)
{
    struct container *c = xcalloc(1, sizeof(*c));
    c->config = *config;
    c->name = xstrdup(name);
    uv_timer_init(config->engine->loop, &c->kill_timer);
    uv_timer_init(config->engine->loop, &c->poll_timer);
    c->kill_timer.data = c->poll_timer.data = c;
    c->begun_ms = uv_now(config->engine->loop);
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
    c->needs_careful_removal = true;
    config->engine->containers++;
    WORDS_ADD(&config->engine->adopted, name);

    /* Docker may be down, so the stored process has to do until it responds. */
    if (progress->has_exited || first_process_open(&c->process, progress->pid, progress->id) == ANSWER_UNKNOWN)
        c->progress.pid = 0;
    c->pid = c->progress.pid;
    if (c->pid) start_polls(c);
    detached_adopt(c);
    return c;
}

struct container *container_start(const struct container_config *config)
{
    struct container *c = container_new(config, path_format("%s%s", config->engine->prefix, config->id).text);
    c->image = xstrdup(config->image);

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

const struct engine *container_engine(const struct container *c)
{
    return c->config.engine;
}

pid_t container_pid(const struct container *c)
{
    return c->pid;
}

void container_exec_words(const struct container *c, bool has_input, bool has_terminal, const char *variable,
                          struct words *out)
{
    assert(c->config.engine->program);
    WORDS_ADD(out, c->config.engine->program, "exec");
    if (has_input) WORDS_ADD(out, "--interactive");
    if (has_terminal) WORDS_ADD(out, "--tty");
    if (variable) WORDS_ADD(out, "--env", variable);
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
