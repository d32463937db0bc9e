/* Runs a container under `start --attach`, a client that copies its output and exits with it. This is for an engine
 * without a daemon that could own the container, such as Podman. */
#include "mesos/local/agent/container/container_impl.h"
#include "mesos/agent/output/paths.h"

#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

enum { FIRST_POLL_MS = 100, LAST_POLL_MS = 1000 };

struct attached {
    struct child *client;   /* NULL once it has exited */
    char *client_directory; /* NULL: the work directory */
    uv_timer_t poll;        /* for the next look at a container that is starting */
    uint64_t poll_ms;
};

static void free_attached(uv_handle_t *poll)
{
    struct container *c = poll->data;
    free(c->attached->client_directory);
    free(c->attached);
    c->attached = NULL;
    container_note_end(c);
}

/* Podman 4 does not report a kill for lack of memory, but its monitor leaves a file where the client ran. */
static bool has_oom_file(const struct attached *a)
{
    return a->client_directory && access(path_format("%s/oom", a->client_directory).text, F_OK) == 0;
}

static void inspect(struct container *c, engine_callback *cb)
{
    c->step = container_call(c, "inspect", "--size=false", "--", cb);
}

static void take_inspection(struct container *c, const struct child_result *result)
{
    cJSON *json = container_parse_inspection(result);
    container_note_state(c, json);
    cJSON_Delete(json);
}

static void on_final_state(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->step = NULL;
    take_inspection(c, result);
    c->progress.out_of_memory |= has_oom_file(c->attached);
    uv_close((uv_handle_t *)&c->attached->poll, free_attached);
}

static void on_poll(uv_timer_t *timer);

static void on_polled(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    struct attached *a = c->attached;
    c->step = NULL;
    if (!a->client) {
        inspect(c, on_final_state);
        return;
    }

    take_inspection(c, result);
    a->poll_ms = MIN(2 * a->poll_ms, LAST_POLL_MS);
    if (c->state == CONTAINER_STARTING) uv_timer_start(&a->poll, on_poll, a->poll_ms, 0);
}

static void on_poll(uv_timer_t *timer)
{
    inspect(timer->data, on_polled);
}

static void on_client_end(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->attached->client = NULL;
    c->pid = 0;
    buf_addf(&c->failure, "Failed to start the container: %s", result->error);
    uv_timer_stop(&c->attached->poll);
    if (!c->step) inspect(c, on_final_state);
}

static void start(struct container *c)
{
    struct attached *a = c->attached = xcalloc(1, sizeof(*a));
    uv_timer_init(c->config.engine->loop, &a->poll);
    a->poll.data = c;

    char *argv[] = { (char *)c->config.engine->program, "start", "--attach", c->name, NULL };
    struct child_config config = engine_call(c->config.engine, argv, on_client_end, c);
    config.timeout_ms = 0;
    if (c->config.engine->is_podman) a->client_directory = sandbox_private_directory(c->config.sandbox);
    if (a->client_directory) config.cwd = a->client_directory;
    config.stdout_fd = sandbox_open_output(c->config.sandbox, "stdout");
    config.stderr_fd = sandbox_open_output(c->config.sandbox, "stderr");
    if (config.stdout_fd >= 0 && config.stderr_fd >= 0) {
        a->client = child_start(&config);
        a->poll_ms = FIRST_POLL_MS;
        uv_timer_start(&a->poll, on_poll, a->poll_ms, 0);
    } else {
        buf_adds(&c->failure, "Failed to open stdout and stderr in the sandbox");
        uv_close((uv_handle_t *)&a->poll, free_attached);
    }
    if (config.stdout_fd >= 0) close(config.stdout_fd);
    if (config.stderr_fd >= 0) close(config.stderr_fd);
}

static void abandon(struct container *c)
{
    child_kill(c->attached->client);
}

const struct container_driver attached_driver = { .start = start, .abandon = abandon };
