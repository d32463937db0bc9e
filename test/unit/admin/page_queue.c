/* Pages that wait for their turn: the order, and the limits for one address and for all. */
#include "admin/api/http/page_queue.h"

#include "core/base/limits.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

struct fixture {
    uv_loop_t loop;
    struct http_server *server;
    struct page_queue queue;
    struct buf served; /* the letter of each page's client */
};

static struct fixture f;

static void run(struct exchange *x)
{
    buf_addc(&f.served, x->request->path.p[1]);
    exchange_send_text(x, 200, "page");
}

/* The path names the client. Clients a and b share an IPv6 network, and so do c and d, and so on. */
static void on_request(struct http_request *r, void *arg)
{
    (void)arg;
    uint8_t n = (uint8_t)(r->path.p[1] - 'a');
    struct ip client = { { 0x20, 1, [7] = n / 2, [15] = n } };
    page_queue_submit(&f.queue, exchange_new(r, 200, TYPE_TEXT, &(struct buf){ 0 }, &f.loop), client, run);
}

static void on_closed(void *arg)
{
    (void)arg;
}

static int set_up(void **state)
{
    (void)state;
    f = (struct fixture){ .queue.used_ns = LIMIT_PASS_PAGES_NS };
    uv_loop_init(&f.loop);
    struct http_server_config c = { .on_request = on_request, .on_abandoned = exchange_abandoned };
    return http_server_open(&f.loop, &c, "127.0.0.1", 0, &f.server);
}

static int tear_down(void **state)
{
    (void)state;
    http_server_close(f.server, on_closed, NULL);
    uv_run(&f.loop, UV_RUN_DEFAULT);
    page_queue_release(&f.queue);
    buf_release(&f.served);
    return uv_loop_close(&f.loop);
}

static struct peer ask(char client, unsigned times)
{
    struct peer p = peer_open(&f.loop, http_server_port(f.server));
    struct buf b = { 0 };
    while (times--) buf_addf(&b, "GET /%c HTTP/1.1\r\nHost: x\r\n\r\n", client);
    assert_true(peer_send_n(&p, b.data, b.len));
    buf_release(&b);
    return p;
}

/* Returns the number of connections that it has added to `peers`. */
static size_t queue_pages(char client, unsigned n, struct peer *peers)
{
    size_t used = 0;
    while (n) {
        unsigned batch = n < LIMIT_HTTP_PIPELINE ? n : LIMIT_HTTP_PIPELINE, expected = f.queue.waiting.n + batch;
        peers[used++] = ask(client, batch);
        assert_true(RUN_UNTIL(&f.loop, f.queue.waiting.n == expected));
        n -= batch;
    }
    return used;
}

static void assert_refused(char client, const char *status)
{
    struct peer p = ask(client, 1);
    assert_true(peer_expect(&p, status));
    peer_close(&p);
}

static void clients_take_turns(void **state)
{
    (void)state;
    struct peer peers[2];
    queue_pages('a', 3, &peers[0]);
    queue_pages('c', 2, &peers[1]);
    assert_true(RUN_UNTIL(&f.loop, !page_queue_continue(&f.queue)));
    assert_string_equal(buf_cstr(&f.served), "acaca");
    peer_close(&peers[0]);
    peer_close(&peers[1]);
}

static void waiting_pages_are_limited(void **state)
{
    (void)state;
    static struct peer peers[2 * LIMIT_WAITING_CALLS / LIMIT_HTTP_PIPELINE];
    size_t n = queue_pages('a', LIMIT_HOST_CONNECTIONS, peers);
    assert_refused('a', "HTTP/1.1 429");
    assert_refused('b', "HTTP/1.1 429");
    for (char client = 'c'; f.queue.waiting.n < LIMIT_WAITING_CALLS; client += 2) {
        unsigned room = LIMIT_WAITING_CALLS - f.queue.waiting.n;
        n += queue_pages(client, room < LIMIT_HOST_CONNECTIONS ? room : LIMIT_HOST_CONNECTIONS, peers + n);
    }
    assert_refused('z', "HTTP/1.1 503");
    assert_true(RUN_UNTIL(&f.loop, !page_queue_continue(&f.queue)));
    assert_int_equal(f.served.len, LIMIT_WAITING_CALLS);
    while (n) peer_close(&peers[--n]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(clients_take_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(waiting_pages_are_limited, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
