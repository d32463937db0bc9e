/* What the HTTP server does with clients that are slow, too many, or take too much. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "test/lib/http_fixture.h"

static void time_outs(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = 30, .request_ms = 40 });
    struct peer idle = join(f), fresh = join(f), half = join(f), body = join(f);
    assert_true(peer_send(&idle, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(peer_send(&half, "GET / HTTP/1.1\r\nHo"));
    assert_true(peer_send(&body, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhell"));
    assert_true(peer_expect_end(&idle) && idle.eof);
    assert_int_equal(peer_count(&idle, "200 OK"), 1);
    assert_true(peer_expect_end(&fresh) && fresh.in.len == 0);
    assert_true(peer_expect_end(&half) && peer_count(&half, "HTTP/1.1 408 Request Timeout") == 1);
    assert_true(peer_expect_end(&body) && peer_count(&body, "HTTP/1.1 408 Request Timeout") == 1);
    peer_close(&half);
    peer_close(&body);
    assert_true(RUN_UNTIL(&f->loop, f->n_closed == 4));
    /* A handler may take its time. */
    struct peer slow = join(f), other = join(f);
    assert_true(peer_send(&slow, "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(peer_expect_end(&other));
    answer_text(f->pending[0], "done");
    assert_true(peer_expect(&slow, "done"));
    assert_int_equal(f->n_abandoned, 0);
    peer_close(&idle);
    peer_close(&fresh);
    peer_close(&slow);
    peer_close(&other);
    stop(f);
}

static void busy_loop_cuts_nobody_off(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = 20, .request_ms = 20 });
    struct peer p = join(f), q = join(f);
    assert_true(peer_send(&q, "GET / HT"));
    assert_true(RUN_UNTIL(&f->loop, (uv_run(&f->loop, UV_RUN_NOWAIT), true)));
    uint64_t end = uv_hrtime() + 60000000; /* the loop stands still for longer than both time-outs */
    while (uv_hrtime() < end) continue;
    assert_true(peer_send(&p, "GET / HTTP/1.1\r\nHost: x\r\n\r\n") && peer_send(&q, "TP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(peer_expect(&p, "OK\n") && peer_expect(&q, "OK\n"));
    peer_close(&p);
    peer_close(&q);
    stop(f);
}

static void never_means_never(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = UINT64_MAX, .request_ms = UINT64_MAX });
    struct peer p = join(f);
    uint64_t end = uv_hrtime() + 50000000;
    while (uv_hrtime() < end) uv_run(&f->loop, UV_RUN_NOWAIT);
    assert_true(peer_send(&p, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(peer_expect(&p, "OK\n"));
    peer_close(&p);
    stop(f);
}

static void refused_client_has_little_time_to_close(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = UINT64_MAX, .request_ms = UINT64_MAX });
    struct peer p = join(f);
    uint64_t begin = uv_hrtime();
    assert_true(peer_send(&p, "rubbish\r\n\r\n") && peer_expect_end(&p));
    assert_int_equal(f->n_closed, 0); /* only our side is closed */
    assert_true(peer_send(&p, "and more"));
    assert_true(RUN_UNTIL(&f->loop, f->n_closed == 1));
    assert_true(uv_hrtime() - begin >= (uint64_t)(LIMIT_HTTP_LINGER_MS - 10) * 1000000);
    assert_int_equal(f->n_requests, 0);
    peer_close(&p);
    stop(f);
}

static void connection_cap(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .max_connections = 2 });
    struct peer a = join(f), b = join(f);
    assert_true(peer_send(&b, "GET / HTTP/1.1\r\nHost: x\r\n\r\n") && peer_expect(&b, "OK\n"));
    struct peer over[LIMIT_HTTP_REFUSED_CONNECTIONS + 1];
    for (unsigned i = 0; i <= LIMIT_HTTP_REFUSED_CONNECTIONS; i++) over[i] = join(f);
    for (unsigned i = 0; i < LIMIT_HTTP_REFUSED_CONNECTIONS; i++) {
        assert_true(peer_expect_end(&over[i]));
        assert_int_equal(peer_count(&over[i], "HTTP/1.1 503 Service Unavailable"), 1);
    }
    assert_true(peer_expect_end(&over[LIMIT_HTTP_REFUSED_CONNECTIONS]));
    assert_int_equal(over[LIMIT_HTTP_REFUSED_CONNECTIONS].in.len, 0);
    for (unsigned i = 0; i <= LIMIT_HTTP_REFUSED_CONNECTIONS; i++) peer_close(&over[i]);
    peer_close(&b);
    assert_true(RUN_UNTIL(&f->loop, f->n_closed == LIMIT_HTTP_REFUSED_CONNECTIONS + 2));
    b = join(f);
    assert_true(peer_send(&b, "GET / HTTP/1.1\r\nHost: x\r\n\r\n") && peer_expect(&b, "OK\n"));
    peer_close(&a);
    peer_close(&b);
    stop(f);
}

/* A server whose clients have these shares, and twice as much together. */
static struct fixture *start_with_shares(struct http_hosts *hosts, struct http_use share)
{
    *hosts = (struct http_hosts){ .share = share,
                                  .limit = { 2 * share.connections, 2 * share.request_bytes, 2 * share.answer_bytes } };
    return start((struct http_server_config){ .hosts = hosts });
}

static struct peer join_from(struct fixture *f, uint8_t host)
{
    return peer_open_from(&f->loop, host, http_server_port(f->server));
}

static void get(struct peer *p, const char *expected)
{
    buf_reset(&p->in);
    assert_true(peer_send(p, "GET / HTTP/1.1\r\nHost: x\r\n\r\n") && peer_expect(p, expected));
}

/* The most bytes of requests that one pass of the loop has taken from a client who sends without a pause. */
static size_t longest_turn(uint32_t buffers)
{
    enum { REQUESTS = 12000 };
    static const char request[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
    struct fixture *f = start((struct http_server_config){ .buffers_per_turn = buffers });
    struct peer p = join(f);
    struct buf all = { 0 };
    unsigned most = 0;
    get(&p, "OK\n");
    for (int i = 0; i < REQUESTS; i++) buf_adds(&all, request);
    for (size_t sent = 0; f->n_requests <= REQUESTS;) {
        ssize_t k = send(p.fd, all.data + sent, all.len - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (k > 0) sent += (size_t)k;
        unsigned before = f->n_requests;
        uv_run(&f->loop, UV_RUN_NOWAIT);
        if (f->n_requests - before > most) most = f->n_requests - before;
        peer_poll(&p);
    }
    peer_close(&p);
    buf_release(&all);
    stop(f);
    return most * (sizeof(request) - 1);
}

/* Then it is the turn of others. */
static void a_turn_is_a_few_full_buffers(void **state)
{
    (void)state;
    enum { BUFFER = 64 << 10, PART = 100 /* of a request, from the turn before */ };
    assert_in_range(longest_turn(0), 1, BUFFER + PART);
    assert_in_range(longest_turn(2), BUFFER + PART, 2 * BUFFER + PART);
}

/* Each address has two connections, and all together have four. */
static void connections_of_one_address(void **state)
{
    (void)state;
    enum { REFUSED = LIMIT_HTTP_REFUSED_CONNECTIONS };
    struct http_hosts hosts;
    struct fixture *f = start_with_shares(&hosts, (struct http_use){ .connections = 2 });
    struct peer two[2] = { join_from(f, 1), join_from(f, 1) }, over[REFUSED + 1];
    for (int i = 0; i < 2; i++) get(&two[i], "OK\n");
    for (int i = 0; i <= REFUSED; i++) over[i] = join_from(f, 1);
    for (int i = 0; i <= REFUSED; i++) {
        assert_true(peer_expect_end(&over[i]));
        assert_int_equal(peer_count(&over[i], "HTTP/1.1 429 Too Many Requests"), i < REFUSED);
        peer_close(&over[i]);
    }
    assert_true(RUN_UNTIL(&f->loop, f->n_closed == REFUSED + 1));
    struct peer others[3] = { join_from(f, 2), join_from(f, 2), join_from(f, 3) };
    for (int i = 0; i < 2; i++) get(&others[i], "OK\n");
    assert_true(peer_expect(&others[2], "HTTP/1.1 503"));
    for (int i = 0; i < 3; i++) peer_close(&others[i]);
    for (int i = 0; i < 2; i++) peer_close(&two[i]);
    stop(f);
    assert_null(hosts.by_ip);
    assert_int_equal(hosts.used.connections + hosts.used.request_bytes + hosts.used.answer_bytes, 0);
}

/* Sends the head of a request and n bytes of its body, of which one is missing. */
static void send_most(struct peer *p, size_t n)
{
    struct buf b = { 0 };
    buf_addf(&b, "POST /later HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n", n + 1);
    memset(buf_reserve(&b, n), 'b', n);
    buf_commit(&b, n);
    (void)peer_send_n(p, b.data, b.len);
    buf_release(&b);
}

/* The large requests of an address share its memory; small ones are accepted nevertheless, as are those of others. */
static void requests_of_one_address(void **state)
{
    (void)state;
    enum { SMALL = LIMIT_HTTP_SMALL_BYTES, SHARE = 4 * SMALL };
    struct http_hosts hosts;
    struct fixture *f = start_with_shares(&hosts, (struct http_use){ 9, SHARE, SHARE });
    struct peer a = join_from(f, 1), b = join_from(f, 1), c = join_from(f, 1), other = join_from(f, 2);
    send_most(&a, SHARE - SMALL - 1);
    assert_true(RUN_UNTIL(&f->loop, hosts.used.request_bytes == SHARE - SMALL - 1));
    send_most(&b, SMALL + 1); /* the limit */
    assert_true(RUN_UNTIL(&f->loop, hosts.used.request_bytes == SHARE));
    send_most(&c, SMALL); /* small */
    send_most(&other, SHARE - SMALL);
    assert_true(RUN_UNTIL(&f->loop, hosts.used.request_bytes == 2 * SHARE));
    struct peer third = join_from(f, 3);
    send_most(&third, SMALL + 1);
    assert_true(peer_expect(&third, "HTTP/1.1 503"));
    peer_close(&third);
    assert_int_equal(a.in.len + b.in.len + c.in.len + other.in.len, 0);
    assert_true(peer_send(&b, "b")); /* its last byte */
    assert_true(RUN_UNTIL(&f->loop, f->n_pending == 1));
    assert_true(peer_send(&a, "b"));
    assert_true(RUN_UNTIL(&f->loop, f->n_pending == 2)); /* complete ones are served */
    struct peer d = join_from(f, 1);
    send_most(&d, SMALL + 1);
    assert_true(peer_expect(&d, "HTTP/1.1 429"));
    for (int i = 0; i < 2; i++) answer_text(f->pending[i], "x");
    assert_true(RUN_UNTIL(&f->loop, hosts.used.request_bytes == SHARE));
    peer_close(&a);
    peer_close(&b);
    peer_close(&c);
    peer_close(&d);
    peer_close(&other);
    stop(f);
    assert_int_equal(hosts.used.request_bytes, 0);
}

/* What clients have not read is known, in total and of each address. */
static void answers_of_one_address(void **state)
{
    (void)state;
    struct http_hosts hosts;
    struct fixture *f = start_with_shares(&hosts, (struct http_use){ 9, 0, 10000000 });
    struct peer a = join_from(f, 1), b = join_from(f, 1), other = join_from(f, 2);
    assert_true(peer_send(&b, "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(peer_send(&other, "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(RUN_UNTIL(&f->loop, f->n_pending == 2));
    assert_int_equal(http_answers_waiting(f->pending[0]), 0);
    assert_true(peer_send(&a, "GET /big/30000000 HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(RUN_UNTIL(&f->loop, hosts.used.answer_bytes > 20000000));
    bool first = f->pending[0]->peer.ss_family &&
                 ip_eq(addr_ip(&f->pending[0]->peer), (struct ip){ { [10] = 0xff, 0xff, 127, 0, 0, 1 } });
    assert_int_equal(http_answers_waiting(f->pending[!first]), 429);
    assert_int_equal(http_answers_waiting(f->pending[first]), 503);
    while (hosts.used.answer_bytes > 10000000) {
        assert_true(RUN_UNTIL(&f->loop, peer_has_(&a, "b")));
        buf_reset(&a.in);
    }
    assert_int_equal(http_answers_waiting(f->pending[!first]), 0);
    for (int i = 0; i < 2; i++) answer_text(f->pending[i], "x");
    peer_close(&a);
    peer_close(&b);
    peer_close(&other);
    stop(f);
}

/* An idle client makes room for a new one. */
static void idle_connections_make_room(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .max_connections = 2 });
    struct peer a = join(f), b = join(f);
    get(&a, "OK\n");
    get(&b, "OK\n");
    uint64_t until = uv_hrtime() + (LIMIT_HTTP_SPARED_MS + 100) * UINT64_C(1000000);
    assert_true(RUN_UNTIL(&f->loop, uv_hrtime() > until));
    get(&a, "OK\n");
    struct peer c = join(f);
    get(&c, "OK\n");
    assert_true(peer_expect_end(&b));
    get(&a, "OK\n");
    peer_close(&a);
    peer_close(&b);
    peer_close(&c);
    stop(f);
}

static void count_slow_clients(enum log_level level, const char *line, void *count)
{
    (void)level;
    *(int *)count += strstr(line, "slow-client-closed peer=127.0.0.1:") && strstr(line, " min_bytes=1048576 ");
}

/* A byte now and then is not enough. */
static void reader_that_trickles_is_dropped(void **state)
{
    (void)state;
    enum { IDLE_MS = 200 };
    struct fixture *f = start((struct http_server_config){ .idle_ms = IDLE_MS });
    struct peer p = join(f);
    char piece[16 << 10];
    static int logged;
    logline_set_sink(count_slow_clients, &logged);
    assert_true(peer_send(&p, "GET /big/30000000 HTTP/1.1\r\nHost: x\r\n\r\n"));
    for (uint64_t next = 0; !f->n_closed; uv_run(&f->loop, UV_RUN_NOWAIT)) {
        if (uv_hrtime() < next) continue;
        next = uv_hrtime() + IDLE_MS * UINT64_C(1000000) / 20;
        assert_int_not_equal(recv(p.fd, piece, sizeof(piece), MSG_DONTWAIT), 0);
    }
    logline_set_sink(NULL, NULL);
    assert_int_equal(logged, 1);
    peer_close(&p);
    stop(f);
}

static void slow_reader_is_not_read_from(void **state)
{
    (void)state;
    enum { N = 100, BYTES = 1000000 };
    struct fixture *f = start((struct http_server_config){ .max_out_bytes = BYTES });
    struct peer p = join(f);
    for (int i = 0; i < N; i++) assert_true(peer_send(&p, "GET /big/1000000 HTTP/1.1\r\nHost: x\r\n\r\n"));
    unsigned before = 0;
    do {
        before = f->n_requests;
        for (int i = 0; i < 100; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
    } while (f->n_requests != before);
    /* No more than fit into the kernel's buffers, and a few. */
    assert_in_range(f->n_requests, 1, N - 1);
    unsigned n = 0;
    for (; n < N; n++) {
        const char *end = NULL;
        assert_true(RUN_UNTIL(&f->loop, peer_has_(&p, "\r\n\r\n")));
        end = memmem(p.in.data, p.in.len, "\r\n\r\n", 4);
        size_t head = (size_t)(end - (char *)p.in.data) + 4;
        assert_true(peer_expect_bytes(&p, head + BYTES));
        buf_consume(&p.in, head + BYTES);
    }
    assert_int_equal(f->n_requests, N);
    peer_close(&p);
    stop(f);
}

static void reader_without_progress_is_dropped(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = 50 });
    struct peer p = join(f);
    assert_true(peer_send(&p, "GET /big/30000000 HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(RUN_UNTIL(&f->loop, f->n_closed == 1));
    peer_close(&p);
    stop(f);
}

static void reader_may_pause_only_as_long_as_allowed(void **state)
{
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = 50 });
    struct peer p = join(f);
    struct buf b = { 0 };
    assert_true(peer_send(&p, "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(RUN_UNTIL(&f->loop, f->n_pending == 1));
    uint64_t start_ms = uv_now(&f->loop);
    http_stream_begin(f->pending[0], 200, NULL, NULL, 0);
    http_allow_pause(f->pending[0], 500);
    memset(buf_reserve(&b, 30000000), 's', 30000000);
    buf_commit(&b, 30000000);
    http_stream_write(f->pending[0], &b);

    assert_true(RUN_UNTIL(&f->loop, f->n_closed == 1));
    assert_true(uv_now(&f->loop) - start_ms >= 500);
    peer_close(&p);
    stop(f);
}

/* The second answer is much longer, so that more bytes wait although the peer keeps reading. */
static void reader_with_progress_is_kept(void **state)
{
    enum { IDLE_MS = 500, PIECE = 64 << 10 };
    (void)state;
    struct fixture *f = start((struct http_server_config){ .idle_ms = IDLE_MS });
    struct peer p = join(f);
    char piece[PIECE];
    size_t got = 0, total = 12000000 + 40000000;
    assert_true(peer_send(&p, "GET /big/12000000 HTTP/1.1\r\nHost: x\r\n\r\n"
                              "GET /big/40000000 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"));
    uint64_t begin = uv_hrtime();
    while (got < total) {
        /* Read at a rate at which all of it takes three idle times. */
        uint64_t elapsed = uv_hrtime() - begin;
        size_t due = (size_t)((double)total * (double)elapsed / (3e6 * IDLE_MS));
        ssize_t n = 1;
        while (n > 0 && got < total && got < due) {
            n = recv(p.fd, piece, sizeof(piece), MSG_DONTWAIT);
            if (n > 0) got += (size_t)n;
        }
        assert_true(n != 0 && elapsed < (uint64_t)PEER_DEADLINE_MS * 1000000);
        uv_run(&f->loop, UV_RUN_NOWAIT);
    }
    peer_close(&p);
    stop(f);
}

static void pipeline_limit(void **state)
{
    struct fixture *f = *state;
    struct peer p = join(f);
    for (int i = 0; i < 2 * LIMIT_HTTP_PIPELINE; i++)
        assert_true(peer_send(&p, "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_true(RUN_UNTIL(&f->loop, f->n_pending >= LIMIT_HTTP_PIPELINE));
    for (int i = 0; i < 100; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
    assert_int_equal(f->n_pending, LIMIT_HTTP_PIPELINE);
    answer_text(f->pending[0], "x");
    assert_int_equal(f->n_pending, LIMIT_HTTP_PIPELINE); /* no handler is called from within an answer */
    assert_true(RUN_UNTIL(&f->loop, f->n_pending == LIMIT_HTTP_PIPELINE + 1));
    for (unsigned i = 1; i < 2 * LIMIT_HTTP_PIPELINE; i++) {
        assert_true(RUN_UNTIL(&f->loop, f->n_pending > i));
        answer_text(f->pending[i], "x");
    }
    assert_true(RUN_UNTIL(&f->loop, peer_count(&p, "200 OK") == 2 * LIMIT_HTTP_PIPELINE));
    peer_close(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(time_outs),
        cmocka_unit_test(busy_loop_cuts_nobody_off),
        cmocka_unit_test(never_means_never),
        cmocka_unit_test(refused_client_has_little_time_to_close),
        cmocka_unit_test(connection_cap),
        cmocka_unit_test(a_turn_is_a_few_full_buffers),
        cmocka_unit_test(connections_of_one_address),
        cmocka_unit_test(requests_of_one_address),
        cmocka_unit_test(answers_of_one_address),
        cmocka_unit_test(idle_connections_make_room),
        cmocka_unit_test(reader_that_trickles_is_dropped),
        cmocka_unit_test(slow_reader_is_not_read_from),
        cmocka_unit_test(reader_without_progress_is_dropped),
        cmocka_unit_test(reader_may_pause_only_as_long_as_allowed),
        cmocka_unit_test(reader_with_progress_is_kept),
        SERVER_TEST(pipeline_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
