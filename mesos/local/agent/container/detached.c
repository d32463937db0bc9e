/* Runs a container that Docker owns. mesos-local only watches it over Docker's socket, so either may restart:
 *
 *   start ─ look ─ follow its output ─ look at any news ─ copy the rest of its output ─ container_note_end()
 *
 * A look is an inspection, and only a look decides. While Docker is down, all but a stop waits for its return. */
#include "mesos/local/agent/container/container_impl.h"

#include <stdlib.h>

enum {
    RETRY_MS = 1000,
    SILENCE_MS = 10000, /* after which the output of a container that has exited is no longer followed */
};

struct detached {
    struct container *c;
    struct docker_daemon *daemon;
    struct docker_watcher watcher;
    struct output_copy output;
    uv_timer_t timer;

    struct http_call call; /* the start, or a look */
    struct buf target;
    bool is_calling, has_news; /* the news came during the call */
    bool was_started;          /* Docker has responded to a start */
    bool awaits_copy, is_copying_rest;
    bool is_closing;
    uint64_t n_bytes_before; /* of the output, when the wait for silence began */
};

/* ---------------- the end ---------------- */

static void on_closed(uv_handle_t *timer)
{
    struct detached *d = timer->data;
    struct container *c = d->c;
    docker_daemon_unwatch(d->daemon, &d->watcher);
    buf_release(&d->target);
    free(d);
    c->detached = NULL;
    container_note_end(c);
}

static void abandon(struct container *c)
{
    struct detached *d = c->detached;
    if (d->is_closing) return;
    d->is_closing = true;
    if (d->is_calling) http_client_cancel(&d->call);
    output_copy_release(&d->output);
    uv_close((uv_handle_t *)&d->timer, on_closed);
}

/* ---------------- output ---------------- */

static void look(void *detached);

static void on_retry(uv_timer_t *timer)
{
    look(timer->data);
}

static void on_output_advance(void *detached)
{
    container_note_progress(((struct detached *)detached)->c);
}

static void copy_rest(struct detached *d);

static void on_silence_over(uv_timer_t *timer)
{
    struct detached *d = timer->data;
    if (d->output.n_bytes == d->n_bytes_before) output_copy_cancel(&d->output);
    copy_rest(d);
}

/* Docker can end a followed log before its last lines, so one more request reads it to its end. That waits for the
 * follower, which may still hold a file that Docker has rotated away. */
static void copy_rest(struct detached *d)
{
    if (d->is_copying_rest) return;
    if (d->output.is_calling) {
        d->n_bytes_before = d->output.n_bytes;
        uv_timer_start(&d->timer, on_silence_over, SILENCE_MS, 0);
        return;
    }
    uv_timer_stop(&d->timer);
    d->is_copying_rest = true;
    if (d->output.has_log)
        output_copy_start(&d->output, false);
    else
        abandon(d->c);
}

static void on_output_end(bool is_complete, void *detached)
{
    struct detached *d = detached;
    bool was_rest = d->is_copying_rest;
    d->is_copying_rest = d->awaits_copy = false;
    if (was_rest && is_complete)
        abandon(d->c);
    else if (!was_rest && d->c->progress.has_exited)
        copy_rest(d);
    else
        uv_timer_start(&d->timer, on_retry, RETRY_MS, 0);
}

/* ---------------- calls ---------------- */

static void call(struct detached *d, const char *method, const char *verb, void (*cb)(struct http_call *, int))
{
    buf_reset(&d->target);
    buf_addf(&d->target, "/containers/%s/%s", d->c->name, verb);
    d->call = (struct http_call){ .data = d, .cb = cb, .method = method, .target = buf_cstr(&d->target) };
    d->is_calling = true;
    d->has_news = false;
    docker_daemon_call(d->daemon, &d->call);
}

/* The text becomes part of a status message, so it is reduced to printable ASCII. */
static void note_refusal(struct container *c, struct str body)
{
    enum { MESSAGE_BYTES = 600 };
    cJSON *json = cJSON_ParseWithLength(body.p, body.n);
    const char *message = container_json_text(json, "message");
    if (strlen(message) > MESSAGE_BYTES) message += strlen(message) - MESSAGE_BYTES;

    buf_adds(&c->failure, "Failed to start the container: Error response from daemon: ");
    for (; *message; message++) buf_addc(&c->failure, *message < ' ' || *message > '~' ? ' ' : *message);
    cJSON_Delete(json);
}

static void on_started(struct http_call *call, int err)
{
    struct detached *d = call->data;
    d->is_calling = false;
    if (d->is_closing) return;
    if (err) {
        uv_timer_start(&d->timer, on_retry, RETRY_MS, 0);
        return;
    }

    d->was_started = true;
    if (call->status >= 400) note_refusal(d->c, call->ret_body);
    look(d);
}

/* Without a log, the first output would be lost unless the copy precedes the start. */
static void start(struct detached *d)
{
    d->awaits_copy = !d->output.has_log && !d->output.is_calling;
    if (d->awaits_copy)
        output_copy_start(&d->output, true);
    else
        call(d, "POST", "start", on_started);
}

static void on_output_begin(void *detached)
{
    struct detached *d = detached;
    if (!d->awaits_copy) return;
    d->awaits_copy = false;
    if (d->is_calling)
        d->has_news = true;
    else if (d->c->order != ORDER_RUN)
        look(d);
    else
        start(d);
}

static void act_on_state(struct detached *d)
{
    struct container *c = d->c;
    if (c->state == CONTAINER_EXITED) {
        copy_rest(d);
    } else if (c->state == CONTAINER_RUNNING) {
        if (!d->output.is_calling) output_copy_start(&d->output, true);
    } else if (!d->was_started && c->order == ORDER_RUN) {
        if (!d->awaits_copy) start(d); /* the first one got no response, or was never sent */
    } else {
        if (!c->failure.len) buf_adds(&c->failure, "Failed to start the container");
        abandon(c);
    }
}

static void on_looked(struct http_call *call, int err)
{
    struct detached *d = call->data;
    d->is_calling = false;
    if (d->is_closing) return;
    if (!err && call->status == 404) {
        d->c->end.is_missing = !d->c->progress.has_exited;
        abandon(d->c);
        return;
    }

    cJSON *json = !err && call->status == 200 ? cJSON_ParseWithLength(call->ret_body.p, call->ret_body.n) : NULL;
    if (!json) {
        uv_timer_start(&d->timer, on_retry, RETRY_MS, 0);
        return;
    }
    container_note_state(d->c, json);
    cJSON_Delete(json);

    if (!d->is_closing) act_on_state(d);
    if (d->has_news) look(d);
}

static void look(void *detached)
{
    struct detached *d = detached;
    if (d->is_closing) return;
    if (docker_daemon_is_down(d->daemon))
        container_look_at_process(d->c);
    else if (d->is_calling)
        d->has_news = true;
    else
        call(d, "GET", "json", on_looked);
}

/* ---------------- the beginning ---------------- */

static struct detached *watch(struct container *c)
{
    struct detached *d = c->detached = xcalloc(1, sizeof(*d));
    d->c = c;
    d->daemon = c->config.engine->daemon;
    d->watcher = (struct docker_watcher){ .name = c->name, .on_news = look, .arg = d };
    d->output = (struct output_copy){ .daemon = d->daemon,
                                      .name = c->name,
                                      .sandbox = c->config.sandbox,
                                      .positions = c->progress.output,
                                      .has_log = engine_keeps_containers(c->config.engine),
                                      .on_begin = on_output_begin,
                                      .on_advance = on_output_advance,
                                      .on_end = on_output_end,
                                      .arg = d };
    uv_timer_init(c->config.engine->loop, &d->timer);
    d->timer.data = d;
    docker_daemon_watch(d->daemon, &d->watcher);
    return d;
}

static void start_new(struct container *c)
{
    start(watch(c));
}

void detached_adopt(struct container *c)
{
    look(watch(c));
}

const struct container_driver detached_driver = { .start = start_new, .abandon = abandon };
