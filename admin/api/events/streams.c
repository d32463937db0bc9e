#include "admin/api/events/streams.h"

#include "admin/api/events/filter.h"
#include "admin/api/rpc/exchange.h"
#include "core/base/text.h"
#include "net/handles.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

#define ROUND_MS 100 /* between two rounds to all clients */
/* Other work, as the number of bytes that could be sent in the same time: a system call, and the comparison of an event
 * with a filter. */
#define CALL_WORK (8u << 10)
#define LOOK_WORK 50
/* Events that become visible in one pass of the loop, and that are compared with the filter of one client. */
#define PUBLISH_PER_PASS 2000
#define LOOKS_PER_TURN 2000
#define HEARTBEAT_MS 15000
#define TICK_MS 1000
#define MAX_HEADERS 6

struct client {
    struct http_request *request; /* the key */
    struct event_filter filter;
    struct event_id seen; /* everything up to here has been sent or filtered out */
    uint64_t sent_ms;     /* loop time */
    unsigned told;        /* which version of streams.leader */
    bool paused;          /* until the client has read what it got */
    bool must_reset;      /* its id is not one of ours */
    struct client *prev, *next;
    UT_hash_handle hh;
};

struct streams {
    struct streams_config c;
    struct client *clients; /* a list */
    struct client *by_request;
    struct client *turn; /* the next one of this round; NULL: the round is over */
    size_t work;         /* in this pass of the loop, in bytes */
    bool more;           /* a client has not got everything, or news came during the round */
    uint64_t round_ms;   /* when the last round began */
    uv_timer_t *round, *tick;
    uv_idle_t *slice;
    struct buf leader; /* who leads: members of a JSON object */
    unsigned version;
    bool leads;
    struct stat *clients_stat, *events_stat, *resets;
};

/* ---------------- what clients get ---------------- */

static void write_id(struct event_id id, struct buf *out)
{
    buf_adds(out, "id: ");
    event_id_write(id, out);
    buf_adds(out, "\n\n");
}

static void write_event(const struct event *e, struct buf *out)
{
    static const char *const names[EVENT_KINDS] = { "event: task\ndata: ", "event: update\ndata: ",
                                                    "event: host\ndata: ", "event: job\ndata: " };
    buf_adds(out, names[e->kind]);
    buf_add_str(out, e->data);
    buf_addc(out, '\n');
    write_id(e->id, out);
}

static void write_leader(struct streams *s, struct client *c, const char *name, struct buf *out)
{
    buf_addf(out, "event: %s\ndata: {", name);
    buf_add(out, s->leader.data, s->leader.len);
    buf_addf(out, ",\"now\":%lld}\n", (long long)s->c.now_ms(s->c.arg));
    /* A client resumes only after it has got an id. One that is due a reset must keep its own until then. */
    if (c->must_reset)
        buf_addc(out, '\n');
    else
        write_id(c->seen, out);
    c->told = s->version;
}

static void write_reset(struct streams *s, struct client *c, struct buf *out)
{
    c->must_reset = false;
    c->seen = events_newest(s->c.events);
    buf_adds(out, "event: reset\ndata: {\"reason\":\"Some events after your last one are no longer available\"}\n");
    write_id(c->seen, out);
    stat_add(s->resets, 1);
}

/* Only a leader knows that there is no such event yet. Others may still be reading the log. */
static bool has_gap(const struct streams *s, const struct client *c)
{
    bool from_future = s->leads && event_id_cmp(c->seen, events_newest(s->c.events)) > 0;
    return c->must_reset || from_future || !events_reach(s->c.events, c->seen);
}

/* Returns whether there is more for the client. */
static bool write_events(struct streams *s, struct client *c, struct buf *out)
{
    const struct events *events = s->c.events;
    uint32_t first = events_after(events, c->seen), i = first, n = events_count(events);
    uint32_t end = n - i < LOOKS_PER_TURN ? n : i + LOOKS_PER_TURN;
    for (; i < end && out->len < LIMIT_EVENT_STREAM_BYTES; i++) {
        const struct event *e = events_at(events, i);
        c->seen = e->id;
        if (!event_filter_matches(&c->filter, e)) continue;
        write_event(e, out);
        stat_add(s->events_stat, 1);
    }
    s->work += (i - first) * LOOK_WORK;
    return i < n;
}

static void client_free(struct client *c)
{
    event_filter_release(&c->filter);
    free(c);
}

static void remove_client(struct streams *s, struct client *c)
{
    if (s->turn == c) s->turn = c->next;
    DL_DELETE(s->clients, c);
    HASH_DEL(s->by_request, c);
    stat_set(s->clients_stat, HASH_COUNT(s->by_request));
    client_free(c);
}

static void serve(struct streams *s, struct client *c)
{
    if (http_client_ended(c->request)) { /* no browser does that and goes on reading */
        http_stream_end(c->request);
        remove_client(s, c);
        return;
    }
    struct buf out = { 0 };
    uint64_t now = uv_now(s->c.loop);
    if (c->paused) return;
    if (c->told != s->version) write_leader(s, c, "leader", &out);
    if (has_gap(s, c)) write_reset(s, c, &out);
    if (write_events(s, c, &out)) s->more = true;
    if (!out.len && now - c->sent_ms >= s->c.heartbeat_ms) {
        buf_adds(&out, "event: ping\ndata: {}\n");
        write_id(c->seen, &out);
    }
    if (!out.len) return;
    c->sent_ms = now;
    s->work += CALL_WORK + out.len;
    c->paused = !http_stream_write(c->request, &out);
}

/* ---------------- rounds ---------------- */

static void on_round(uv_timer_t *t);

static void plan_round(struct streams *s)
{
    if (uv_is_active((uv_handle_t *)s->slice)) {
        s->more = true;
        return;
    }
    if (uv_is_active((uv_handle_t *)s->round)) return;
    uint64_t now = uv_now(s->c.loop), due = s->round_ms + ROUND_MS;
    uv_timer_start(s->round, on_round, due > now ? due - now : 0, 0);
}

static void on_slice(uv_idle_t *h)
{
    struct streams *s = h->data;
    if (events_publish(s->c.events, PUBLISH_PER_PASS)) return;
    for (s->work = 0; s->turn && s->work < LIMIT_EVENT_PASS_BYTES;) {
        struct client *c = s->turn;
        s->turn = c->next;
        serve(s, c);
    }
    if (s->turn) return;
    uv_idle_stop(h);
    if (s->more) plan_round(s);
}

static void on_round(uv_timer_t *t)
{
    struct streams *s = t->data;
    s->round_ms = uv_now(s->c.loop);
    s->turn = s->clients;
    s->more = false;
    uv_idle_start(s->slice, on_slice);
}

static void on_news(void *arg)
{
    plan_round(arg);
}

/* Learns who leads. */
static void look(struct streams *s)
{
    struct buf now = { 0 };
    s->leads = s->c.describe(&now, s->c.arg);
    if (now.len != s->leader.len || memcmp(now.data, s->leader.data, now.len) != 0) s->version++;
    buf_release(&s->leader);
    s->leader = now;
}

static void on_tick(uv_timer_t *t)
{
    struct streams *s = t->data;
    if (!s->clients) return;
    look(s);
    plan_round(s); /* for heartbeats */
}

/* ---------------- clients ---------------- */

/* Goes back to the newest n events that match. */
static void rewind_by(struct streams *s, struct client *c, int64_t n)
{
    const struct events *events = s->c.events;
    uint32_t i = events_count(events), looks = 0;
    while (n > 0 && i > 0 && looks++ < LIMIT_EVENT_LOOKS) n -= event_filter_matches(&c->filter, events_at(events, --i));
    if (i == events_count(events)) return;
    c->seen = events_at(events, i)->id;
    c->seen.index--; /* the first one of an entry is 1 */
}

static void find_start(struct streams *s, struct client *c)
{
    struct str last = http_request_header(c->request, "Last-Event-ID");
    struct arena a = { 0 };
    int64_t n;
    if (!last.n) last = query_value(c->request->query, "lastEventId", &a);

    /* An id that nobody can have written is as good as one that is too old. */
    c->seen = events_newest(s->c.events);
    if (last.p)
        c->must_reset = !event_id_parse(last, &c->seen);
    else if (text_parse_i64(query_value(c->request->query, "recent", &a), &n))
        rewind_by(s, c, n < LIMIT_EVENT_RECENT ? n : LIMIT_EVENT_RECENT);
    arena_release(&a);
}

static void begin(struct streams *s, struct client *c, const struct http_header *headers, uint32_t n_headers)
{
    struct http_header all[MAX_HEADERS] = { { STR("Cache-Control"), STR("no-store") },
                                            { STR("X-Accel-Buffering"), STR("no") } };
    struct buf out = { 0 };
    assert(n_headers + 2 <= MAX_HEADERS);
    if (n_headers) memcpy(all + 2, headers, n_headers * sizeof(*headers));
    http_stream_begin(c->request, 200, "text/event-stream", all, n_headers + 2);
    look(s);
    buf_adds(&out, "retry: 1000\n");
    write_leader(s, c, "hello", &out);
    (void)http_stream_write(c->request, &out);
    c->sent_ms = uv_now(s->c.loop);
}

void streams_serve(struct streams *s, struct http_request *r, const struct http_header *headers, uint32_t n_headers)
{
    if (HASH_COUNT(s->by_request) >= LIMIT_EVENT_STREAMS) {
        exchange_reply_error(r, 503, "Too many clients are subscribed to events");
        return;
    }
    struct client *c = xcalloc(1, sizeof(*c));
    c->request = r;
    const char *mistake = event_filter_read(r->query, &c->filter);
    if (mistake) {
        exchange_reply_error(r, 400, mistake);
        client_free(c);
        return;
    }
    find_start(s, c);
    DL_APPEND(s->clients, c);
    HASH_ADD_PTR(s->by_request, request, c);
    stat_set(s->clients_stat, HASH_COUNT(s->by_request));
    begin(s, c, headers, n_headers);
    plan_round(s);
}

static struct client *find(const struct streams *s, const struct http_request *r)
{
    struct client *c;
    HASH_FIND_PTR(s->by_request, &r, c);
    return c;
}

bool streams_abandoned(struct streams *s, struct http_request *r)
{
    struct client *c = find(s, r);
    if (!c) return false;
    remove_client(s, c);
    return true;
}

void streams_drained(struct streams *s, struct http_request *r)
{
    struct client *c = find(s, r);
    if (!c) return;
    c->paused = false;
    plan_round(s);
}

/* ---------------- life ---------------- */

struct streams *streams_new(const struct streams_config *c)
{
    struct streams *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    if (!s->c.heartbeat_ms) s->c.heartbeat_ms = HEARTBEAT_MS;
    s->round = loop_timer_new(c->loop, s);
    s->tick = loop_timer_new(c->loop, s);
    s->slice = loop_idle_new(c->loop, s);
    uv_timer_start(s->tick, on_tick, TICK_MS, TICK_MS);
    s->clients_stat = stats_int(c->stats, "event_streams");
    s->events_stat = stats_int(c->stats, "event_streams_events_sent");
    s->resets = stats_int(c->stats, "event_streams_resets");
    events_listen(c->events, on_news, s);
    return s;
}

void streams_close(struct streams *s)
{
    assert(!s->clients);
    events_listen(s->c.events, NULL, NULL);
    loop_handle_free(s->round);
    loop_handle_free(s->tick);
    loop_handle_free(s->slice);
    buf_release(&s->leader);
    free(s);
}
