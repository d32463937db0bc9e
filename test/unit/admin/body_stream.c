/* Streamed bodies over real connections: failures, deadlines, and what they leave to others. */
#include "admin/api/rpc/body_stream.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define LAST_CHUNK "\r\n0\r\n\r\n"

struct fixture {
    uv_loop_t loop;
    struct http_server *server;
    struct body_streams streams;
    unsigned n_parts, fails_at; /* of each body; fails_at counts from 1, and 0 is never */
    bool is_gated;              /* each part waits for `gate` */
    uv_sem_t gate;
    unsigned n_begun, n_freed;
    bool other_work_is_done;
};

struct body {
    struct exchange x; /* first */
    struct fixture *f;
    unsigned part;
};

static int produce(struct exchange *x, bool restart, struct buf *out, size_t until)
{
    struct body *b = (struct body *)x;
    if (b->f->is_gated) uv_sem_wait(&b->f->gate);
    b->part = restart ? 1 : b->part + 1;
    memset(buf_reserve(out, until), 'x', until);
    buf_commit(out, until);
    return b->part == b->f->fails_at ? ERR_INVALID : b->part < b->f->n_parts;
}

static void free_body(struct exchange *x)
{
    ((struct body *)x)->f->n_freed++;
    free(x);
}

static void on_request(struct http_request *r, void *arg)
{
    struct body *b = xcalloc(1, sizeof(*b));
    b->f = arg;
    b->f->n_begun++;
    b->x.free = free_body;
    b->x.answer.status = 200;
    exchange_begin(&b->x, r, &b->f->loop);
    body_stream_send(&b->f->streams, &b->x, (struct body_source){ .produce = produce });
}

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct http_server_config config = {
        .on_request = on_request, .on_abandoned = exchange_abandoned, .on_drain = exchange_drained, .arg = f
    };
    uv_loop_init(&f->loop);
    assert_int_equal(uv_sem_init(&f->gate, 0), 0);
    assert_int_equal(http_server_open(&f->loop, &config, "127.0.0.1", 0, &f->server), 0);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    http_server_close(f->server, NULL, NULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->n_freed, f->n_begun);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    uv_sem_destroy(&f->gate);
    free(f);
    return 0;
}

static struct peer request_body(struct fixture *f)
{
    unsigned before = f->n_begun;
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    assert_true(peer_send(&p, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(RUN_UNTIL(&f->loop, f->n_begun > before));
    return p;
}

static void assert_truncated(struct peer *p)
{
    assert_true(peer_expect_end(p));
    assert_int_equal(peer_count(p, LAST_CHUNK), 0);
    peer_close(p);
}

static void a_failure_is_visible_before_and_after_the_head(void **state)
{
    struct fixture *f = *state;
    f->n_parts = 3;
    struct peer p = request_body(f);
    assert_true(peer_expect(&p, LAST_CHUNK));
    peer_close(&p);

    f->fails_at = 1;
    p = request_body(f);
    assert_true(peer_expect(&p, "HTTP/1.1 500"));
    peer_close(&p);

    f->fails_at = 3;
    p = request_body(f);
    assert_truncated(&p);
}

static void an_unread_body_is_released_at_its_deadline(void **state)
{
    struct fixture *f = *state;
    f->n_parts = 1000;
    f->streams.deadline_ms = 1000;
    struct peer p = request_body(f);
    assert_true(RUN_UNTIL(&f->loop, f->n_freed == 1));
    assert_truncated(&p);
}

static void do_nothing(uv_work_t *work)
{
    (void)work;
}

static void on_other_work(uv_work_t *work, int status)
{
    ((struct fixture *)work->data)->other_work_is_done = status == 0;
}

static void streams_leave_a_thread_and_skip_clients_that_have_gone(void **state)
{
    enum { CLIENTS = LIMIT_ENCODING_CALLS + 2 };
    struct fixture *f = *state;
    struct peer peers[CLIENTS];
    f->n_parts = 1;
    f->is_gated = true;
    for (int i = 0; i < CLIENTS; i++) peers[i] = request_body(f);

    uv_work_t other = { .data = f };
    assert_int_equal(uv_queue_work(&f->loop, &other, do_nothing, on_other_work), 0);
    assert_true(RUN_UNTIL(&f->loop, f->other_work_is_done));

    peer_reset(&peers[CLIENTS - 1]);
    assert_true(RUN_UNTIL(&f->loop, f->n_freed == 1));
    for (int i = 0; i < CLIENTS - 1; i++) uv_sem_post(&f->gate);
    for (int i = 0; i < CLIENTS - 1; i++) {
        assert_true(peer_expect_bytes(&peers[i], LIMIT_RESPONSE_PART_BYTES));
        peer_close(&peers[i]);
    }
}

#define STREAM_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STREAM_TEST(a_failure_is_visible_before_and_after_the_head),
        STREAM_TEST(an_unread_body_is_released_at_its_deadline),
        STREAM_TEST(streams_leave_a_thread_and_skip_clients_that_have_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
