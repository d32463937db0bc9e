/* RPC calls over real connections: in which order they run, what runs beside a large one, who may not write. */
#include "admin/api/rpc/calls.h"

#include "admin/api/rpc/exchange.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { THREADS = 4 }; /* of the pool, libuv's default */

struct fixture {
    uv_loop_t loop;
    uv_work_t holding[THREADS]; /* hold_pool() */
    uv_sem_t released;
    struct http_server *server;
    struct calls *calls;
    struct stats *stats;
    struct buf ran; /* "name:instances " of each call */
    uv_prepare_t end_of_pass;
    bool stands; /* calls that wait for their turn are not started */
    bool closed;
    bool lenient; /* serve as /apibeta, which runs calls without arguments */
};

static void on_request(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    calls_serve(f->calls, r, f->lenient ? RPC_BETA : RPC_V1, (struct str){ r->path.p + 1, r->path.n - 1 },
                (struct str){ 0 });
}

/* Takes all the time that calls have in one pass of the loop. */
static void spend_pass(void)
{
    for (uint64_t end = uv_hrtime() + LIMIT_PASS_CALLS_NS; uv_hrtime() < end;) continue;
}

static void run(struct rpc_call *call, void *arg)
{
    struct fixture *f = arg;
    const struct rpc_request *q = rpc_call_request(call);
    const struct api_kill_tasks_args *args = q->args;
    bool kills = method_id(q->method) == API_METHOD_KILL_TASKS;
    buf_addf(&f->ran, "%.*s:%u ", STR_ARG(q->name), kills ? args->n_instances : 0);
    if (f->stands) spend_pass();
    struct arena a = { 0 };
    rpc_call_answer(call, rpc_call_response(call, &a));
    arena_release(&a);
}

static void on_closed(void *arg)
{
    ((struct fixture *)arg)->closed = true;
}

static void on_end_of_pass(uv_prepare_t *h)
{
    struct fixture *f = h->data;
    if (!f->stands) (void)calls_continue(f->calls);
}

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    uv_loop_init(&f->loop);
    uv_prepare_init(&f->loop, &f->end_of_pass);
    f->end_of_pass.data = f;
    uv_prepare_start(&f->end_of_pass, on_end_of_pass);
    assert_int_equal(uv_sem_init(&f->released, 0), 0);
    f->stats = stats_new();
    struct calls_config c = { .loop = &f->loop, .stats = f->stats, .run = run, .arg = f };
    f->calls = calls_new(&c);
    struct http_server_config sc = { .on_request = on_request, .on_abandoned = exchange_abandoned, .arg = f };
    assert_int_equal(http_server_open(&f->loop, &sc, "127.0.0.1", 0, &f->server), 0);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    http_server_close(f->server, on_closed, f);
    uv_close((uv_handle_t *)&f->end_of_pass, NULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_true(f->closed);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    uv_sem_destroy(&f->released);
    calls_free(f->calls);
    stats_free(f->stats);
    buf_release(&f->ran);
    free(f);
    return 0;
}

static void add_request(struct buf *out, const char *method, const char *headers, const struct buf *body)
{
    buf_addf(out, "POST /%s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n", method, headers, body->len);
    buf_add(out, body->data, body->len);
}

/* killTasks with that many instances; padded with blanks to that many bytes. */
static void add_kill(struct buf *out, uint32_t instances, size_t bytes)
{
    struct buf body = { 0 };
    buf_adds(&body, "{\"job\":{\"role\":\"a\",\"environment\":\"b\",\"name\":\"c\"},\"instances\":[0");
    for (uint32_t i = 1; i < instances; i++) buf_addf(&body, ",%u", i);
    buf_adds(&body, "]}");
    while (body.len < bytes) buf_addc(&body, ' ');
    add_request(out, "killTasks", "", &body);
    buf_release(&body);
}

static void add_small(struct buf *out, const char *method)
{
    struct buf body = { 0 };
    buf_adds(&body, "{}");
    add_request(out, method, "", &body);
    buf_release(&body);
}

static bool send_buf(struct peer *p, struct buf *b)
{
    bool ok = peer_send_n(p, b->data, b->len);
    buf_release(b);
    return ok;
}

static void calls_of_a_connection_keep_their_order(void **state)
{
    struct fixture *f = *state;
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct buf b = { 0 };
    add_small(&b, "getJobs");
    add_kill(&b, 100000, 0);
    add_small(&b, "getTierConfigs");
    add_kill(&b, 2, LIMIT_INLINE_DECODE_BYTES + 1);
    add_kill(&b, 3, LIMIT_INLINE_DECODE_BYTES);
    add_small(&b, "noSuchMethod");
    add_small(&b, "snapshot");
    assert_true(send_buf(&p, &b));
    assert_true(RUN_UNTIL(&f->loop, peer_count(&p, "HTTP/1.1 ") == 7));
    assert_string_equal(buf_cstr(&f->ran),
                        "getJobs:0 killTasks:100000 getTierConfigs:0 killTasks:2 killTasks:3 snapshot:0 ");
    peer_close(&p);
}

static void urgent_calls_do_not_block_the_loop(void **state)
{
    struct fixture *f = *state;
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct buf b = { 0 };
    for (uint32_t i = 1; i <= 4; i++) add_kill(&b, i, 0);
    add_small(&b, "getJobs");
    add_kill(&b, 5, 0);
    f->stands = true;
    assert_true(send_buf(&p, &b));
    assert_true(RUN_UNTIL(&f->loop, f->ran.len));
    assert_null(strstr(buf_cstr(&f->ran), "killTasks:3"));

    f->stands = false;
    assert_true(RUN_UNTIL(&f->loop, peer_count(&p, "HTTP/1.1 ") == 6));
    assert_string_equal(buf_cstr(&f->ran), "killTasks:1 killTasks:2 killTasks:3 killTasks:4 getJobs:0 killTasks:5 ");
    peer_close(&p);
}

static void hold_thread(uv_work_t *w)
{
    uv_sem_wait(&((struct fixture *)w->data)->released);
}

/* Keeps all threads of the pool busy, so that a large body is certainly not decoded before release_pool(). */
static void hold_pool(struct fixture *f)
{
    for (int i = 0; i < THREADS; i++) {
        f->holding[i].data = f;
        assert_int_equal(uv_queue_work(&f->loop, &f->holding[i], hold_thread, NULL), 0);
    }
}

static void release_pool(struct fixture *f)
{
    for (int i = 0; i < THREADS; i++) uv_sem_post(&f->released);
}

static void others_go_on_beside_a_large_body(void **state)
{
    struct fixture *f = *state;
    struct peer large = peer_open(&f->loop, http_server_port(f->server));
    struct peer small = peer_open(&f->loop, http_server_port(f->server));
    struct buf b = { 0 };
    hold_pool(f);
    add_kill(&b, 1, LIMIT_INLINE_DECODE_BYTES + 1);
    add_small(&b, "getJobs");
    assert_true(send_buf(&large, &b));
    add_small(&b, "getTierConfigs");
    assert_true(send_buf(&small, &b));
    assert_true(peer_expect(&small, "\"responseCode\":\"OK\""));
    release_pool(f);
    assert_true(RUN_UNTIL(&f->loop, peer_count(&large, "HTTP/1.1 200") == 2));
    assert_string_equal(buf_cstr(&f->ran), "getTierConfigs:0 killTasks:1 getJobs:0 ");
    peer_close(&large);
    peer_close(&small);
}

/* The client goes while its request is being decoded: the call runs, as a smaller one would have. */
static void a_client_goes_before_its_body_is_decoded(void **state)
{
    struct fixture *f = *state;
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct peer other = peer_open(&f->loop, http_server_port(f->server));
    struct buf b = { 0 };
    hold_pool(f);
    add_kill(&b, 5, LIMIT_INLINE_DECODE_BYTES + 1);
    assert_true(send_buf(&p, &b));
    add_small(&b, "getJobs");
    assert_true(send_buf(&other, &b));
    assert_true(peer_expect(&other, "OK"));
    peer_reset(&p);
    for (int i = 0; i < 10; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
    release_pool(f);
    assert_true(RUN_UNTIL(&f->loop, strstr(buf_cstr(&f->ran), "killTasks:5 ")));
    peer_close(&other);
}

static unsigned count_in(struct peer peers[LIMIT_DECODING_CALLS + 1], const char *text)
{
    unsigned n = 0;
    for (unsigned i = 0; i <= LIMIT_DECODING_CALLS; i++) n += peer_count(&peers[i], text);
    return n;
}

static void too_many_large_bodies_are_refused(void **state)
{
    struct fixture *f = *state;
    struct peer peers[LIMIT_DECODING_CALLS + 1];
    hold_pool(f);
    for (unsigned i = 0; i <= LIMIT_DECODING_CALLS; i++) {
        struct buf b = { 0 };
        peers[i] = peer_open(&f->loop, http_server_port(f->server));
        add_kill(&b, 1, LIMIT_INLINE_DECODE_BYTES + 1);
        assert_true(send_buf(&peers[i], &b));
    }
    assert_true(RUN_UNTIL(&f->loop, count_in(peers, "ERROR_TRANSIENT") == 1));
    assert_int_equal(f->ran.len, 0);
    release_pool(f);
    assert_true(RUN_UNTIL(&f->loop, count_in(peers, "\"OK\"") == LIMIT_DECODING_CALLS));
    assert_int_equal(count_in(peers, "ERROR_TRANSIENT"), 1);
    for (unsigned i = 0; i <= LIMIT_DECODING_CALLS; i++) peer_close(&peers[i]);
}

/* ---------------- turns ---------------- */

static struct peer ask(struct fixture *f, uint8_t host, const char *method, unsigned times)
{
    struct peer p = peer_open_from(&f->loop, host, http_server_port(f->server));
    struct buf b = { 0 };
    for (unsigned i = 0; i < times; i++) add_small(&b, method);
    assert_true(send_buf(&p, &b));
    return p;
}

static void let_arrive(struct fixture *f)
{
    for (int i = 0; i < 20; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
}

/* One client's calls take all the time. Another one is next all the same, and a kill goes first. */
static void clients_take_turns(void **state)
{
    struct fixture *f = *state;
    f->stands = true;
    struct peer greedy = ask(f, 1, "getJobs", 5);
    let_arrive(f);
    struct peer modest = ask(f, 2, "getJobSummary", 1), operator= peer_open(&f->loop, http_server_port(f->server));
    struct buf b = { 0 };
    let_arrive(f);
    add_kill(&b, 1, 0);
    assert_true(send_buf(&operator, & b) && peer_expect(&operator, "OK"));
    add_kill(&b, 2, 0);
    assert_true(send_buf(&greedy, &b)); /* waits for the earlier calls of its connection */
    let_arrive(f);
    assert_string_equal(buf_cstr(&f->ran), "getJobs:0 killTasks:1 ");
    f->stands = false;
    assert_true(RUN_UNTIL(&f->loop, peer_count(&greedy, "HTTP/1.1 200") == 6));
    assert_string_equal(buf_cstr(&f->ran), "getJobs:0 killTasks:1 getJobs:0 getJobSummary:0 getJobs:0 getJobs:0 "
                                           "getJobs:0 killTasks:2 ");
    peer_close(&greedy);
    peer_close(&modest);
    peer_close(&operator);
}

static void only_calls_that_stop_something_skip_the_queue(void **state)
{
    struct fixture *f = *state;
    f->stands = f->lenient = true;
    struct peer greedy = ask(f, 1, "getJobs", 2);
    let_arrive(f);
    for (int i = 0; i < API_METHODS; i++) {
        struct peer p = ask(f, 1, method_by_id(i)->idl->name, 1);
        let_arrive(f);
        peer_close(&p);
    }
    assert_string_equal(buf_cstr(&f->ran), "getJobs:0 killTasks:0 pauseJobUpdate:0 abortJobUpdate:0 abortJobRestart:0 "
                                           "stopJob:0 abortRelease:0 revertApplication:0 startMaintenance:0 "
                                           "drainHosts:0 slaDrainHosts:0 revokeToken:0 ");
    peer_close(&greedy);
}

/* Each client may have LIMIT_CLIENT_CALLS calls that wait, and all together LIMIT_WAITING_CALLS. */
static void waiting_calls_are_limited(void **state)
{
    enum { EACH = 50, CONNS = LIMIT_WAITING_CALLS / EACH, OF_CLIENT = LIMIT_CLIENT_CALLS / EACH };
    struct fixture *f = *state;
    struct peer first = ask(f, 200, "getJobs", 1), peers[CONNS];
    f->stands = true;
    let_arrive(f);
    struct peer second = ask(f, 200, "getJobs", 2); /* one runs, and one waits */
    let_arrive(f);
    for (unsigned i = 0; i < OF_CLIENT; i++) peers[i] = ask(f, 1, "getJobs", EACH);
    let_arrive(f);
    struct peer over = ask(f, 1, "getJobs", 1);
    assert_true(peer_expect(&over, "ERROR_TRANSIENT"));
    peer_close(&over);
    for (unsigned i = OF_CLIENT; i < CONNS; i++) {
        peers[i] = ask(f, (uint8_t)(1 + i / OF_CLIENT), "getJobs", EACH - (i == CONNS - 1));
        let_arrive(f);
    }
    for (unsigned i = 0; i < CONNS; i++) assert_int_equal(peer_count(&peers[i], "HTTP"), 0);
    over = ask(f, 201, "getJobs", 1);
    assert_true(peer_expect(&over, "ERROR_TRANSIENT"));
    peer_close(&over);
    f->stands = false;
    for (unsigned i = 0; i < CONNS; i++) {
        unsigned n = EACH - (i == CONNS - 1);
        assert_true(RUN_UNTIL(&f->loop, peer_count(&peers[i], "HTTP/1.1 200") == n));
        peer_close(&peers[i]);
    }
    peer_close(&first);
    peer_close(&second);
}

static void keep_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    buf_addf(arg, "%s\n", line);
}

static void the_log_names_the_job(void **state)
{
    struct fixture *f = *state;
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct buf lines = { 0 }, b = { 0 };
    logline_set_sink(keep_line, &lines);
    add_kill(&b, 1, 0);
    add_small(&b, "snapshot");
    add_small(&b, "snapshot?dryRun");
    add_small(&b, "getJobs");
    assert_true(send_buf(&p, &b));
    assert_true(RUN_UNTIL(&f->loop, peer_count(&p, "HTTP/1.1 ") == 4));
    logline_set_sink(NULL, NULL);
    assert_non_null(
        strstr(buf_cstr(&lines), "audit user=- address=127.0.0.1 method=killTasks job=a/b/c outcome=OK instances=0\n"));
    assert_non_null(strstr(buf_cstr(&lines), "audit user=- address=127.0.0.1 method=snapshot outcome=OK\n"));
    assert_non_null(strstr(buf_cstr(&lines), "method=snapshot dry_run=true outcome=OK\n"));
    assert_null(strstr(buf_cstr(&lines), "getJobs"));
    buf_release(&lines);
    peer_close(&p);
}

static void pages_of_other_origins_may_only_read(void **state)
{
    struct fixture *f = *state;
    static const char foreign[] = "Origin: http://evil.example\r\nContent-Type: text/plain\r\n";
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct buf body = { 0 }, b = { 0 };
    buf_adds(&body, "{}");
    for (int i = 0; i < API_METHODS; i++) {
        add_request(&b, method_by_id(i)->idl->name, foreign, &body);
        assert_true(send_buf(&p, &b));
        assert_true(peer_expect(&p, "}"));
        assert_int_equal(peer_count(&p, "HTTP/1.1 403"), method_by_id(i)->writes);
        assert_int_equal(peer_count(&p, "AUTH_FAILED"), method_by_id(i)->writes);
        buf_reset(&p.in);
    }
    assert_null(strstr(buf_cstr(&f->ran), "killTasks"));
    assert_non_null(strstr(buf_cstr(&f->ran), "getJobs"));
    buf_release(&body);
    peer_close(&p);
}

#define CALLS_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CALLS_TEST(calls_of_a_connection_keep_their_order),
        CALLS_TEST(urgent_calls_do_not_block_the_loop),
        CALLS_TEST(others_go_on_beside_a_large_body),
        CALLS_TEST(a_client_goes_before_its_body_is_decoded),
        CALLS_TEST(too_many_large_bodies_are_refused),
        CALLS_TEST(clients_take_turns),
        CALLS_TEST(only_calls_that_stop_something_skip_the_queue),
        CALLS_TEST(waiting_calls_are_limited),
        CALLS_TEST(the_log_names_the_job),
        CALLS_TEST(pages_of_other_origins_may_only_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
