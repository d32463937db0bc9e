#include "admin/api/events/webhook.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/store/task.h"
#include "core/thrift/thrift.h"
#include "net/handles.h"
#include "net/http_post.h"

#include <assert.h>
#include <stdlib.h>

#define RETRY_MS 1000
#define TRIES 4
/* Events that one look at the stream may skip. */
#define LOOKS 1000
#define ANSWER_BYTES 65536

struct post {
    struct webhook *webhook;
    uv_timer_t *timer; /* until the next try */
    struct buf body;
    unsigned tries; /* so far; 0: the post is free */
};

struct webhook {
    struct webhook_config c;
    const struct store *store; /* NULL: this process does not lead */
    struct http_poster *poster;
    struct event_id at; /* the last event that was looked at */
    struct post posts[LIMIT_WEBHOOK_POSTS];
    uv_timer_t *more; /* there are more events to look at */
    struct stat *attempts, *success, *errors, *user_errors, *dropped;
};

/* ---------------- the body ---------------- */

/* The value of a JSON string that needs no escapes. */
static struct str unquote(struct str s)
{
    return s.n > 2 ? (struct str){ s.p + 1, s.n - 2 } : (struct str){ 0 };
}

/* The number of the task's events when this one happened; 0 if it has none like it. */
static uint32_t count_until(const struct task *t, const struct event *e)
{
    uint32_t n = t->n_events;
    while (n && (t->events[n - 1].timestamp_ms != e->at_ms || (int)t->events[n - 1].status != e->status)) n--;
    return n;
}

/* Writes the task as it was after the event, which may not be the last one any more. */
static bool write_body(const struct webhook *w, const struct event *e, struct buf *out)
{
    const struct task *t = store_task(w->store, unquote(e->task));
    uint32_t n = t ? count_until(t, e) : 0;
    if (!n) return false;
    struct arena arena = { 0 };
    struct api_scheduled_task api;
    task_to_api(t, &api, &arena);
    api.status = t->events[n - 1].status;
    api.n_task_events = n;
    buf_adds(out, "{\"task\":");
    int err = json_write(out, &api_scheduled_task_desc, &api, JSON_GSON | JSON_UNION_SET_FIELD);
    buf_addf(out, ",\"oldState\":{\"value\":\"%s\"}}", n > 1 ? status_name(t->events[n - 2].status) : "INIT");
    arena_release(&arena);
    return err == 0;
}

/* ---------------- posts ---------------- */

static void look(struct webhook *w);

static void end_post(struct post *p)
{
    p->tries = 0;
    buf_release(&p->body);
    look(p->webhook);
}

static void try_post(struct post *p);

static void on_retry(uv_timer_t *t)
{
    try_post(t->data);
}

static void on_answer(const struct http_post *post, int err, int status, struct str answer)
{
    (void)answer;
    struct post *p = post->arg;
    struct webhook *w = p->webhook;
    stat_add(err ? w->errors : status == 200 ? w->success : w->user_errors, 1);
    if (!err && status < 500) {
        end_post(p);
    } else if (p->tries == TRIES) {
        logline(LOG_WARN, "webhook-failed", "status=%d tries=%u", status, p->tries);
        stat_add(w->dropped, 1);
        end_post(p);
    } else {
        uint64_t first = w->c.retry_ms ? w->c.retry_ms : RETRY_MS;
        uv_timer_start(p->timer, on_retry, first << (p->tries - 1), 0);
    }
}

static void try_post(struct post *p)
{
    struct webhook *w = p->webhook;
    const struct webhook_settings *s = w->c.settings;
    struct buf now = { 0 };
    buf_addf(&now, "%lld", (long long)w->c.now_ms(NULL));
    struct http_header headers[LIMIT_WEBHOOK_HEADERS + 1];
    memcpy(headers, s->headers, s->n_headers * sizeof(*headers));
    headers[s->n_headers] = (struct http_header){ STR("Timestamp"), { buf_cstr(&now), (uint32_t)now.len } };
    p->tries++;
    stat_add(w->attempts, 1);
    http_post(w->poster, &(struct http_post){ .url = s->url,
                                              .body = { buf_cstr(&p->body), (uint32_t)p->body.len },
                                              .headers = headers,
                                              .n_headers = s->n_headers + 1,
                                              .timeout_ms = s->timeout_ms,
                                              .max_answer_bytes = ANSWER_BYTES,
                                              .cb = on_answer,
                                              .arg = p });
    buf_release(&now);
}

/* ---------------- events ---------------- */

static struct post *free_post(struct webhook *w)
{
    for (int i = 0; i < LIMIT_WEBHOOK_POSTS; i++)
        if (!w->posts[i].tries) return &w->posts[i];
    return NULL;
}

static bool is_wanted(const struct webhook *w, const struct event *e)
{
    return e->kind == EVENT_TASK && !e->removed && (w->c.settings->statuses >> e->status & 1);
}

static void on_more(uv_timer_t *t)
{
    look(t->data);
}

/* Posts the next events, as many as there are free posts. */
static void look(struct webhook *w)
{
    struct post *p;
    uint32_t n = events_count(w->c.events), i = events_after(w->c.events, w->at);
    for (int looks = 0; i < n && (p = free_post(w)); i++) {
        if (looks++ == LOOKS) {
            uv_timer_start(w->more, on_more, 1, 0);
            return;
        }
        const struct event *e = events_at(w->c.events, i);
        if (!events_reach(w->c.events, w->at)) stat_add(w->dropped, 1); /* at least one */
        w->at = e->id;
        if (!is_wanted(w, e)) continue;
        if (write_body(w, e, &p->body)) {
            try_post(p);
        } else { /* the task has been deleted */
            buf_reset(&p->body);
            stat_add(w->dropped, 1);
        }
    }
}

static void on_published(void *arg)
{
    look(arg);
}

/* ---------------- start and end ---------------- */

struct webhook *webhook_new(const struct webhook_config *c)
{
    struct webhook *w = xcalloc(1, sizeof(*w));
    w->c = *c;
    assert(c->settings->n_headers <= LIMIT_WEBHOOK_HEADERS);
    w->poster = http_poster_new(c->loop, c->tls);
    w->more = loop_timer_new(c->loop, w);
    for (int i = 0; i < LIMIT_WEBHOOK_POSTS; i++) {
        w->posts[i].webhook = w;
        w->posts[i].timer = loop_timer_new(c->loop, &w->posts[i]);
    }
    w->attempts = stats_int(c->stats, "webhooks_attempts");
    w->success = stats_int(c->stats, "webhooks_success");
    w->errors = stats_int(c->stats, "webhooks_errors");
    w->user_errors = stats_int(c->stats, "webhooks_user_errors");
    w->dropped = stats_int(c->stats, "webhooks_dropped");
    return w;
}

void webhook_start(struct webhook *w, const struct store *store)
{
    w->store = store;
    w->at = events_newest(w->c.events);
    events_on_published(w->c.events, on_published, w);
}

void webhook_close(struct webhook *w)
{
    events_on_published(w->c.events, NULL, NULL);
    http_poster_close(w->poster);
    loop_handle_free(w->more);
    for (int i = 0; i < LIMIT_WEBHOOK_POSTS; i++) {
        loop_handle_free(w->posts[i].timer);
        buf_release(&w->posts[i].body);
    }
    free(w);
}
