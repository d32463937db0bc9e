#include "mesos/local/agent/container/docker_daemon.h"

#include "core/base/buf.h"
#include "core/base/logline.h"
#include "mesos/local/agent/container/engine.h"

#include <assert.h>
#include <cjson/cJSON.h>
#include <stdlib.h>
#include <utlist.h>

/* The filter is {"type":["container"],"event":["die"]}. Docker responds before it subscribes the caller, so `since`
 * also asks for the few events that it keeps. */
#define EVENTS "/events?since=1&filters=%7B%22type%22:%5B%22container%22%5D,%22event%22:%5B%22die%22%5D%7D"

enum {
    RECONNECT_MS = 1000,
    MONITOR_MS = 5000, /* for its version, Docker starts two programs */
    QUESTION_MS = 10000,
    EVENT_BYTES = 1 << 20,
};

struct docker_daemon {
    struct http_client *client;
    char *socket_path;
    struct docker_watcher *watchers;

    struct http_call events;
    struct buf line;  /* the beginning of the next event */
    uv_timer_t timer; /* repeats while it is down */
    bool is_calling, is_down;

    bool is_monitored;
    uv_timer_t monitor; /* for the next question of its own */
    struct docker_question question;
    enum docker_fault fault;
    uint64_t first_fault_ms; /* since it last worked */
    uint64_t last_fault_ms;  /* 0: there has been none */
};

/* ---------------- whether it works ---------------- */

static void on_monitor(uv_timer_t *timer)
{
    struct docker_daemon *d = timer->data;
    if (!d->question.daemon) docker_daemon_ask(d, &d->question);
}

static void note_fault(struct docker_daemon *d, enum docker_fault fault, uint64_t since_ms)
{
    if (fault == DOCKER_WITHOUT_CONTAINERD && d->fault != fault)
        logline(LOG_WARN, "containerd-down", "socket=%s", d->socket_path);
    if (d->fault == DOCKER_WORKS) d->first_fault_ms = since_ms;
    d->fault = fault;
    if (fault != DOCKER_WORKS) d->last_fault_ms = uv_now(d->monitor.loop);

    if (fault != DOCKER_WORKS || d->is_monitored)
        uv_timer_start(&d->monitor, on_monitor, fault == DOCKER_WORKS ? MONITOR_MS : RECONNECT_MS, 0);
}

/* Docker leaves containerd out of its version if that does not respond. Podman's socket lists no "Engine". */
static bool lacks_containerd(struct str version)
{
    cJSON *json = cJSON_ParseWithLength(version.p, version.n);
    const cJSON *components = cJSON_GetObjectItem(json, "Components");
    bool has_engine = false, has_containerd = false;
    for (const cJSON *component = components ? components->child : NULL; component; component = component->next) {
        struct str name = str_c(cJSON_GetStringValue(cJSON_GetObjectItem(component, "Name")));
        has_engine |= str_eq(name, STR("Engine"));
        has_containerd |= str_eq(name, STR("containerd"));
    }
    cJSON_Delete(json);
    return has_engine && !has_containerd;
}

static void on_version(struct http_call *call, int err)
{
    struct docker_question *q = call->data;
    struct docker_daemon *d = q->daemon;
    if (!d) return; /* docker_daemon_close() */
    q->daemon = NULL;

    enum docker_fault fault = DOCKER_WORKS;
    if (err || call->status >= 500)
        fault = DOCKER_SILENT;
    else if (lacks_containerd(call->ret_body))
        fault = DOCKER_WITHOUT_CONTAINERD;
    note_fault(d, fault, q->asked_ms);
    if (q->on_answer) q->on_answer(q->arg);
}

void docker_daemon_ask(struct docker_daemon *d, struct docker_question *q)
{
    assert(!q->daemon);
    q->daemon = d;
    q->asked_ms = uv_now(d->monitor.loop);
    q->call = (struct http_call){
        .data = q, .cb = on_version, .method = "GET", .target = "/version", .timeout_ms = QUESTION_MS
    };
    docker_daemon_call(d, &q->call);
}

enum docker_fault docker_daemon_fault(const struct docker_daemon *d, uint64_t lasting_ms)
{
    return uv_now(d->monitor.loop) - d->first_fault_ms >= lasting_ms ? d->fault : DOCKER_WORKS;
}

bool docker_daemon_has_failed_since(const struct docker_daemon *d, uint64_t since_ms)
{
    return d->fault != DOCKER_WORKS || d->last_fault_ms >= since_ms;
}

/* ---------------- events ---------------- */

/* A NULL name stands for all. */
static void tell_watchers(const struct docker_daemon *d, const char *name)
{
    for (struct docker_watcher *w = d->watchers; w; w = w->next)
        if (!name || strcmp(name, w->name) == 0) w->on_news(w->arg);
}

static void take_event(const struct docker_daemon *d, struct str line)
{
    cJSON *event = cJSON_ParseWithLength(line.p, line.n);
    const cJSON *attributes = cJSON_GetObjectItem(cJSON_GetObjectItem(event, "Actor"), "Attributes");
    tell_watchers(d, cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(attributes, "name")));
    cJSON_Delete(event);
}

static void on_events(struct http_call *call, struct str part)
{
    struct docker_daemon *d = call->data;

    /* The stream begins. Any container may have exited before. */
    if (!part.n) {
        if (d->is_down) logline(LOG_INFO, "docker-up", "socket=%s", d->socket_path);
        d->is_down = false;
        uv_timer_stop(&d->timer);
        tell_watchers(d, NULL);
        return;
    }

    buf_add_str(&d->line, part);
    for (const uint8_t *end; (end = memchr(d->line.data, '\n', d->line.len));) {
        size_t n = (size_t)(end - d->line.data);
        take_event(d, (struct str){ (const char *)d->line.data, (uint32_t)n });
        buf_consume(&d->line, n + 1);
    }
    if (d->line.len > EVENT_BYTES) http_client_cancel(call);
}

static void on_timer(uv_timer_t *timer);

static void on_events_end(struct http_call *call, int err)
{
    struct docker_daemon *d = call->data;
    (void)err;
    d->is_calling = false;
    if ((!d->watchers && !d->is_monitored) || d->is_down) return;
    note_fault(d, DOCKER_SILENT, uv_now(d->timer.loop));
    logline(LOG_WARN, "docker-down", "socket=%s", d->socket_path);
    d->is_down = true;
    uv_timer_start(&d->timer, on_timer, RECONNECT_MS, RECONNECT_MS);
}

static void follow_events(struct docker_daemon *d)
{
    if (d->is_calling) return;
    d->is_calling = true;
    buf_reset(&d->line);
    d->events =
        (struct http_call){ .data = d, .cb = on_events_end, .on_data = on_events, .method = "GET", .target = EVENTS };
    docker_daemon_call(d, &d->events);
}

static void on_timer(uv_timer_t *timer)
{
    struct docker_daemon *d = timer->data;
    follow_events(d);
    tell_watchers(d, NULL);
}

void docker_daemon_watch(struct docker_daemon *d, struct docker_watcher *w)
{
    DL_APPEND(d->watchers, w);
    follow_events(d);
}

void docker_daemon_unwatch(struct docker_daemon *d, struct docker_watcher *w)
{
    DL_DELETE(d->watchers, w);
    if (d->watchers || d->is_monitored) return;
    d->is_down = false;
    uv_timer_stop(&d->timer);
    if (d->is_calling) http_client_cancel(&d->events);
}

void docker_daemon_monitor(struct docker_daemon *d)
{
    d->is_monitored = true;
    follow_events(d);
    on_monitor(&d->monitor);
}

bool docker_daemon_is_down(const struct docker_daemon *d)
{
    return d->is_down;
}

const char *docker_daemon_socket(const struct docker_daemon *d)
{
    return d->socket_path;
}

void docker_daemon_call(struct docker_daemon *d, struct http_call *call)
{
    call->unix_path = d->socket_path;
    call->has_own_connection = true;
    if (!call->timeout_ms) call->timeout_ms = ENGINE_TIMEOUT_MS;

    /* A Unix socket reports even a lack of descriptors through the callback. */
    int err = http_client_call(d->client, call);
    assert(!err);
}

struct docker_daemon *docker_daemon_new(uv_loop_t *loop, struct http_client *client, const char *socket_path)
{
    struct docker_daemon *d = xmalloc(sizeof(*d));
    *d = (struct docker_daemon){ .client = client, .socket_path = xstrdup(socket_path) };
    uv_timer_init(loop, &d->timer);
    uv_timer_init(loop, &d->monitor);
    d->timer.data = d->monitor.data = d;
    return d;
}

static void free_daemon(uv_handle_t *timer)
{
    struct docker_daemon *d = timer->data;
    buf_release(&d->line);
    free(d->socket_path);
    free(d);
}

static void on_monitor_closed(uv_handle_t *monitor)
{
    struct docker_daemon *d = monitor->data;
    uv_close((uv_handle_t *)&d->timer, free_daemon);
}

void docker_daemon_close(struct docker_daemon *d)
{
    if (!d) return;
    assert(!d->watchers);
    d->is_monitored = false;
    uv_timer_stop(&d->timer);
    if (d->is_calling) http_client_cancel(&d->events);
    if (d->question.daemon) {
        d->question.daemon = NULL;
        http_client_cancel(&d->question.call);
    }
    uv_close((uv_handle_t *)&d->monitor, on_monitor_closed);
}
