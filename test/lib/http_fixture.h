/* An HTTP server whose handler answers by the path, for raw sockets. */
#ifndef AURORA_TEST_HTTP_FIXTURE_H
#define AURORA_TEST_HTTP_FIXTURE_H

#include "net/http.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { PENDING_MAX = 256 };

struct fixture {
    uv_loop_t loop;
    struct http_server *server;
    struct http_server_config cfg;
    struct http_request *pending[PENDING_MAX]; /* of /later and /stream */
    unsigned n_pending;
    unsigned n_requests, n_abandoned, n_closed, n_drained;
    size_t body_bytes; /* of all requests */
    struct buf last_target;
    bool close_in_handler;
    bool closed;
};

static inline void on_closed(void *arg)
{
    ((struct fixture *)arg)->closed = true;
}

static inline void answer_text(struct http_request *r, const char *text)
{
    http_respond(r, 200, "text/plain", NULL, 0, text, strlen(text));
}

/* "/big/N": N bytes. */
static inline void answer_big(struct http_request *r)
{
    struct buf b = { 0 };
    size_t n = strtoul(r->path.p + 5, NULL, 10);
    memset(buf_reserve(&b, n), 'b', n);
    buf_commit(&b, n);
    http_respond_buf(r, 200, NULL, NULL, 0, &b);
    assert_int_equal(b.len, 0);
}

static inline void on_request(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    f->n_requests++;
    f->body_bytes += r->body.n;
    assert_int_equal(r->body.p[r->body.n], 0);
    assert_null(http_request_header(r, "X-Trailer").p); /* a trailer is not a header */
    buf_reset(&f->last_target);
    buf_add_str(&f->last_target, r->target);
    buf_cstr(&f->last_target);
    if (str_eq(r->path, STR("/later")) || str_eq(r->path, STR("/stream"))) {
        assert_true(f->n_pending < PENDING_MAX);
        f->pending[f->n_pending++] = r;
    } else if (str_eq(r->path, STR("/echo"))) {
        http_respond(r, 200, NULL, NULL, 0, r->body.p, r->body.n);
    } else if (str_eq(r->path, STR("/nothing"))) {
        http_respond_nothing(r);
    } else if (r->path.n > 5 && !memcmp(r->path.p, "/big/", 5)) {
        answer_big(r);
    } else if (str_eq(r->path, STR("/empty"))) {
        http_respond(r, 204, NULL, NULL, 0, NULL, 0);
    } else {
        answer_text(r, "OK\n");
    }
    if (f->close_in_handler) http_server_close(f->server, on_closed, f);
}

static inline void on_abandoned(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    f->n_abandoned++;
    for (unsigned i = 0; i < f->n_pending; i++)
        if (f->pending[i] == r) f->pending[i] = NULL;
}

static inline void on_drain(struct http_request *r, void *arg)
{
    (void)r;
    ((struct fixture *)arg)->n_drained++;
}

static inline void on_conn_closed(struct http_conn *c, void *arg)
{
    (void)c;
    ((struct fixture *)arg)->n_closed++;
}

static inline struct fixture *start(struct http_server_config cfg)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    uv_loop_init(&f->loop);
    cfg.on_request = on_request;
    cfg.on_abandoned = on_abandoned;
    cfg.on_close = on_conn_closed;
    cfg.on_drain = on_drain;
    cfg.arg = f;
    f->cfg = cfg;
    assert_int_equal(http_server_open(&f->loop, &cfg, "127.0.0.1", 0, &f->server), 0);
    assert_true(http_server_port(f->server) != 0);
    return f;
}

/* Every test ends here: nothing may be left in the loop. */
static inline void stop(struct fixture *f)
{
    if (!f->close_in_handler) http_server_close(f->server, on_closed, f);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_true(f->closed);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    buf_release(&f->last_target);
    free(f);
}

static inline int set_up(void **state)
{
    *state = start((struct http_server_config){ 0 });
    return 0;
}

static inline int tear_down(void **state)
{
    stop(*state);
    return 0;
}

#define SERVER_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

static inline struct peer join(struct fixture *f)
{
    return peer_open(&f->loop, http_server_port(f->server));
}

#endif
