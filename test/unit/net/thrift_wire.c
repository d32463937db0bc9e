/* Thrift messages without HTTP: where they end, and the server's limits for them. */
#include "net/thrift_wire.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define CALL "\x80\1\0\1\0\0\0\4ping\0\0\0\1\0"
#define OLD_CALL "\0\0\0\4ping\1\0\0\0\1\0"
enum { CALL_BYTES = sizeof(CALL) - 1, OLD_CALL_BYTES = sizeof(OLD_CALL) - 1 };

/* Feeds two pieces. Returns whether a message ends with the last byte and is the given one. */
static bool reads(const char *data, size_t n, size_t cut, size_t max, struct str want)
{
    struct thrift_wire w = { 0 };
    struct buf body = { 0 };
    size_t used = 0;
    enum http_parse rv = thrift_wire_feed(&w, &body, max, data, cut, &used);
    if (rv == HTTP_PARSE_MORE) {
        assert_int_equal(used, cut);
        rv = thrift_wire_feed(&w, &body, max, data + cut, n - cut, &used);
        used += cut;
    }
    bool ok = rv == HTTP_PARSE_DONE && used == n && str_eq((struct str){ buf_cstr(&body), (uint32_t)body.len }, want);
    buf_release(&body);
    return ok;
}

static void messages_in_pieces(void **state)
{
    (void)state;
    static const struct {
        struct str sent, message;
    } kinds[] = { { STR(CALL), STR(CALL) },
                  { STR(OLD_CALL), STR(OLD_CALL) },
                  { STR("\0\0\0\x11" CALL), STR(CALL) },
                  { STR("\0\0\0\x0e" OLD_CALL), STR(OLD_CALL) } };
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        assert_true(thrift_wire_begins(kinds[i].sent.p[0]));
        for (size_t cut = 1; cut < kinds[i].sent.n; cut++)
            assert_true(reads(kinds[i].sent.p, kinds[i].sent.n, cut, 1000, kinds[i].message));
    }
}

static void length_has_a_limit(void **state)
{
    (void)state;
    assert_true(reads(CALL, CALL_BYTES, 1, CALL_BYTES, STR(CALL)));
    assert_false(reads(CALL, CALL_BYTES, 1, CALL_BYTES - 1, STR(CALL)));
    assert_true(reads("\0\0\0\x11" CALL, CALL_BYTES + 4, 1, CALL_BYTES, STR(CALL)));
    assert_false(reads("\0\0\0\x11" CALL, CALL_BYTES + 4, 1, CALL_BYTES - 1, STR(CALL)));
}

/* ---------------- in the server ---------------- */

static const struct http_request as = { .method = STR("POST"), .path = STR("/call") };

static void echo(struct http_request *r, void *arg)
{
    (void)arg;
    assert_true(r->is_thrift && str_eq(r->path, as.path));
    http_respond(r, r->body.n == OLD_CALL_BYTES ? 500 : 200, "text/plain", NULL, 0, r->body.p, r->body.n);
}

struct fixture {
    uv_loop_t loop;
    struct http_server *server;
    struct http_request *pending[2 * LIMIT_HTTP_PIPELINE];
    unsigned n_pending;
};

static void start(struct fixture *f, struct http_server_config c)
{
    c.thrift_as = &as;
    c.arg = f;
    *f = (struct fixture){ 0 };
    uv_loop_init(&f->loop);
    assert_int_equal(http_server_open(&f->loop, &c, "127.0.0.1", 0, &f->server), 0);
}

static void stop(struct fixture *f)
{
    http_server_close(f->server, NULL, NULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&f->loop), 0);
}

static struct peer join(struct fixture *f)
{
    return peer_open(&f->loop, http_server_port(f->server));
}

static void connections_end_like_those_of_http(void **state)
{
    (void)state;
    struct fixture f;
    start(&f, (struct http_server_config){ .on_request = echo, .request_ms = 50, .idle_ms = 200 });
    struct peer half = join(&f), idle = join(&f), refused = join(&f);
    assert_true(peer_send_n(&half, CALL, CALL_BYTES - 1));
    assert_true(peer_send_n(&idle, CALL, CALL_BYTES));
    assert_true(peer_send_n(&refused, OLD_CALL, OLD_CALL_BYTES));
    assert_true(peer_expect_end(&half) && peer_expect_end(&idle) && peer_expect_end(&refused));
    assert_int_equal(half.in.len, 0);
    assert_int_equal(idle.in.len, CALL_BYTES);
    assert_int_equal(refused.in.len, 0);
    peer_close(&half);
    peer_close(&idle);
    peer_close(&refused);
    stop(&f);
}

static void keep(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    f->pending[f->n_pending++] = r;
}

static void answer(struct http_request *r)
{
    http_respond(r, 200, NULL, NULL, 0, "x", 1);
}

static void pipeline_limit(void **state)
{
    (void)state;
    struct fixture f;
    start(&f, (struct http_server_config){ .on_request = keep });
    struct peer p = join(&f);
    for (int i = 0; i < LIMIT_HTTP_PIPELINE + 1; i++) assert_true(peer_send_n(&p, CALL, CALL_BYTES));
    assert_true(RUN_UNTIL(&f.loop, f.n_pending >= LIMIT_HTTP_PIPELINE));
    for (int i = 0; i < 100; i++) uv_run(&f.loop, UV_RUN_NOWAIT);
    assert_int_equal(f.n_pending, LIMIT_HTTP_PIPELINE);
    answer(f.pending[0]);
    assert_true(RUN_UNTIL(&f.loop, f.n_pending == LIMIT_HTTP_PIPELINE + 1));
    for (unsigned i = f.n_pending; i-- > 1;) answer(f.pending[i]);
    assert_true(peer_expect_bytes(&p, LIMIT_HTTP_PIPELINE + 1));
    peer_close(&p);
    stop(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_in_pieces),
        cmocka_unit_test(length_has_a_limit),
        cmocka_unit_test(connections_end_like_those_of_http),
        cmocka_unit_test(pipeline_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
