/* Clients that follow the events: very many of them, slow ones, and ones that have missed something. */
/* TIER = "ci" */
#include "admin/api/events/streams.h"

#include "core/base/limits.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/resource.h>
#include <cmocka.h>

#define CLIENTS 1000
#define EVENTS 500
#define EVENT_BYTES 100 /* at least */

struct fixture {
    uv_loop_t loop;
    struct stats *stats;
    struct events *events;
    struct streams *streams;
    struct http_server *server;
    bool leads;
    unsigned closed;
    uint64_t position;
};

static bool describe(struct buf *out, void *arg)
{
    const struct fixture *f = arg;
    buf_addf(out, "\"leads\":%s", f->leads ? "true" : "false");
    return f->leads;
}

static int64_t now_ms(void *arg)
{
    (void)arg;
    return 7;
}

static void on_request(struct http_request *r, void *arg)
{
    streams_serve(((struct fixture *)arg)->streams, r, NULL, 0);
}

static void on_abandoned(struct http_request *r, void *arg)
{
    assert_true(streams_abandoned(((struct fixture *)arg)->streams, r));
}

static void on_drain(struct http_request *r, void *arg)
{
    streams_drained(((struct fixture *)arg)->streams, r);
}

static struct fixture *start(uint32_t max_events, uint64_t idle_ms)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    uv_loop_init(&f->loop);
    f->stats = stats_new();
    f->events = events_new(max_events, LIMIT_EVENTS_BYTES);
    f->leads = true;
    struct streams_config c = { .loop = &f->loop,
                                .events = f->events,
                                .stats = f->stats,
                                .describe = describe,
                                .now_ms = now_ms,
                                .heartbeat_ms = 500,
                                .arg = f };
    f->streams = streams_new(&c);
    struct http_server_config h = {
        .on_request = on_request, .on_abandoned = on_abandoned, .on_drain = on_drain, .idle_ms = idle_ms, .arg = f
    };
    assert_int_equal(http_server_open(&f->loop, &h, "127.0.0.1", 0, &f->server), 0);
    return f;
}

static void on_closed(void *arg)
{
    ((struct fixture *)arg)->closed++;
}

static void stop(struct fixture *f)
{
    http_server_close(f->server, on_closed, f);
    streams_close(f->streams);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->closed, 1);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    events_free(f->events);
    stats_free(f->stats);
    free(f);
}

/* One event about a host whose name has n bytes. */
static void happen(struct fixture *f, uint32_t n)
{
    static char name[LIMIT_EVENT_MESSAGE_BYTES];
    memset(name, 'h', sizeof(name));
    struct api_host_attributes host = { .host = { name, n } };
    struct api_save_host_attributes saved = { .host_attributes = &host };
    events_replay(f->events, &(struct api_op){ .save_host_attributes = &saved }, ++f->position, 0);
}

static struct peer follow(struct fixture *f, const char *last_id)
{
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct buf request = { 0 };
    buf_adds(&request, "GET /e HTTP/1.1\r\nHost: x\r\n");
    if (last_id) buf_addf(&request, "Last-Event-ID: %s\r\n", last_id);
    buf_adds(&request, "\r\n");
    assert_true(peer_send(&p, buf_cstr(&request)));
    buf_release(&request);
    return p;
}

/* Runs the loop until everybody has the text, and returns the most events that one pass has sent. */
static int64_t run_until_all_have(struct fixture *f, struct peer *peers, const char *text)
{
    const struct stat *sent = stats_int(f->stats, "event_streams_events_sent");
    int64_t most = 0;
    for (int i = 0; i < CLIENTS;) {
        int64_t before = stat_get(sent);
        uv_run(&f->loop, UV_RUN_NOWAIT);
        if (stat_get(sent) - before > most) most = stat_get(sent) - before;
        while (i < CLIENTS && peer_has_(&peers[i], text)) i++;
        assert_false(i < CLIENTS && peers[i].eof);
    }
    return most;
}

/* However many clients there are, a pass of the loop does little for them: it sends few bytes, and to few clients. */
static void test_many(void **state)
{
    (void)state;
    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
    struct fixture *f = start(LIMIT_EVENTS, 0);
    struct peer *peers = xcalloc(CLIENTS, sizeof(*peers));
    for (int i = 0; i < CLIENTS; i++) peers[i] = follow(f, NULL);
    assert_int_equal(run_until_all_have(f, peers, "event: hello"), 0);
    happen(f, 1);
    assert_in_range(run_until_all_have(f, peers, "id: 1.1\n"), 1, CLIENTS / 5);
    for (int i = 1; i < EVENTS; i++) happen(f, EVENT_BYTES);
    assert_in_range(run_until_all_have(f, peers, "id: 500.1\n"), 1,
                    (LIMIT_EVENT_PASS_BYTES + LIMIT_EVENT_STREAM_BYTES) / EVENT_BYTES);
    for (int i = 0; i < CLIENTS; i++) {
        assert_int_equal(peer_count(&peers[i], "event: host"), EVENTS);
        peer_close(&peers[i]);
    }
    free(peers);
    stop(f);
}

/* It is cut off, while others go on. When it returns, it learns that it has missed something. */
static void test_no_reader(void **state)
{
    (void)state;
    struct fixture *f = start(1000, 500);
    struct peer lazy = follow(f, NULL), good = follow(f, NULL);
    assert_true(peer_expect(&lazy, "event: hello"));
    assert_true(peer_expect(&good, "event: hello"));
    struct stat *clients = stats_int(f->stats, "event_streams");
    char last[40];
    while (stat_get(clients) == 2) {
        for (int i = 0; i < 500; i++) happen(f, LIMIT_EVENT_MESSAGE_BYTES);
        (void)snprintf(last, sizeof(last), "id: %llu.1\n", (unsigned long long)f->position);
        assert_true(peer_expect(&good, last));
        buf_reset(&good.in);
    }
    assert_int_equal(stat_get(clients), 1);
    peer_close(&lazy);

    lazy = follow(f, "1.1");
    assert_true(peer_expect(&lazy, "event: reset"));
    assert_true(peer_expect(&lazy, last));
    peer_close(&lazy);
    peer_close(&good);
    stop(f);
}

static void test_resume(void **state)
{
    (void)state;
    struct fixture *f = start(3, 0);
    for (int i = 0; i < 4; i++) happen(f, 1);
    struct peer gone = follow(f, NULL);
    assert_true(peer_expect(&gone, "event: hello"));
    peer_close(&gone);
    assert_true(RUN_UNTIL(&f->loop, stat_get(stats_int(f->stats, "event_streams")) == 0));
    struct peer p = follow(f, "2.1");
    assert_true(peer_expect(&p, "id: 4.1\n"));
    assert_int_equal(peer_count(&p, "event: host"), 2);
    assert_int_equal(peer_count(&p, "event: reset"), 0);
    buf_reset(&p.in);
    /* Nothing happens, but the connection lives. */
    assert_true(peer_expect(&p, "event: ping\ndata: {}\nid: 4.1\n\n"));
    peer_close(&p);

    /* Another scheduler may be ahead of one that does not lead. */
    f->leads = false;
    p = follow(f, "5.1");
    assert_true(peer_expect(&p, "event: hello"));
    happen(f, 1);
    happen(f, 1);
    assert_true(peer_expect(&p, "id: 6.1\n"));
    assert_int_equal(peer_count(&p, "event: host"), 1);
    assert_int_equal(peer_count(&p, "event: reset"), 0);
    f->leads = true;
    assert_true(peer_expect(&p, "event: leader\ndata: {\"leads\":true,\"now\":7}\nid: "));
    peer_close(&p);
    p = follow(f, "7.1");
    assert_true(peer_expect(&p, "event: reset"));
    peer_close(&p);
    stop(f);
}

static void test_too_many(void **state)
{
    (void)state;
    struct fixture *f = start(3, 0);
    struct peer *peers = xcalloc(LIMIT_EVENT_STREAMS + 1, sizeof(*peers));
    for (int i = 0; i <= LIMIT_EVENT_STREAMS; i++) peers[i] = follow(f, NULL);
    for (int i = 0; i < LIMIT_EVENT_STREAMS; i++) assert_true(peer_expect(&peers[i], "event: hello"));
    assert_true(peer_expect(&peers[LIMIT_EVENT_STREAMS], " 503 "));
    for (int i = 0; i <= LIMIT_EVENT_STREAMS; i++) peer_close(&peers[i]);
    free(peers);
    stop(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_many), cmocka_unit_test(test_no_reader),
                                        cmocka_unit_test(test_resume), cmocka_unit_test(test_too_many) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
