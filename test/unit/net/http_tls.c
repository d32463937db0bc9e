/* HTTP over TLS: the server and the client, against each other and against raw sockets. */
#include "core/base/err.h"
#include "net/http.h"
#include "net/http_client.h"
#include "net/tls.h"
#include "test/lib/certs.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static char dir[] = "/tmp/certs.XXXXXX";
static struct cert ca, own;

struct fixture {
    uv_loop_t loop;
    struct tls *serves, *trusts;
    struct http_hosts hosts;
    struct http_server *server;
    struct http_client *client;
    unsigned n_requests, n_encrypted, n_closed;
};

struct result {
    unsigned n;
    int err;
    size_t bytes;
};

static void count_closed(void *arg)
{
    ((struct fixture *)arg)->n_closed++;
}

/* "/N" answers N bytes, everything else the body. */
static void on_request(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    struct buf b = { 0 };
    size_t n = strtoul(r->path.p + 1, NULL, 10);
    f->n_requests++;
    f->n_encrypted += r->is_encrypted;
    if (n)
        memset(buf_reserve(&b, n), 'b', n);
    else
        buf_add_str(&b, r->body);
    if (n) buf_commit(&b, n);
    http_respond_buf(r, 200, NULL, NULL, 0, &b);
}

static struct tls *settings(const struct tls_config *c)
{
    struct buf err = { 0 };
    struct tls *t;
    assert_int_equal(tls_new(c, &t, &err), 0);
    return t;
}

static struct fixture *start(bool allow_plain)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    uv_loop_init(&f->loop);
    struct tls_config serves = { .cert_file = own.cert_file, .key_file = own.key_file, .allow_plain = allow_plain };
    f->serves = settings(&serves);
    f->trusts = settings(&(struct tls_config){ .ca_file = ca.cert_file, .verify_server = true });
    f->hosts = (struct http_hosts){ .limit = { 100, SIZE_MAX, SIZE_MAX }, .share = { 100, SIZE_MAX, SIZE_MAX } };
    struct http_server_config c = { .tls = f->serves, .hosts = &f->hosts, .on_request = on_request, .arg = f };
    assert_int_equal(http_server_open(&f->loop, &c, "127.0.0.1", 0, &f->server), 0);
    f->client = http_client_new(&f->loop);
    return f;
}

static void stop(struct fixture *f)
{
    http_server_close(f->server, count_closed, f);
    http_client_close(f->client, count_closed, f);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->n_closed, 2);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    tls_free(f->serves);
    tls_free(f->trusts);
    free(f);
}

static void on_answer(struct http_call *c, int err)
{
    struct result *r = c->data;
    r->n++;
    r->err = err;
    r->bytes = err ? 0 : c->ret_body.n;
}

static struct http_call call_to(struct fixture *f, struct result *r, const char *method, const char *target)
{
    return (struct http_call){ .data = r,
                               .cb = on_answer,
                               .ip = "127.0.0.1",
                               .port = http_server_port(f->server),
                               .tls = f->trusts,
                               .method = method,
                               .target = target,
                               .max_body_bytes = 100 << 20 };
}

static void answers_of_all_sizes(void **state)
{
    (void)state;
    enum { N = 30 };
    static const char *const targets[] = { "/1", "/16384", "/16385", "/262144", "/262145", "/50000000", "/echo" };
    struct fixture *f = start(false);
    struct result r[N] = { 0 };
    struct http_call c[N];
    struct buf big = { 0 };
    memset(buf_reserve(&big, 3000000), 'x', 3000000);
    for (unsigned i = 0; i < N; i++) {
        bool echo = i % 7 == 6;
        c[i] = call_to(f, &r[i], echo ? "POST" : "GET", targets[i % 7]);
        if (echo) c[i].body = (struct str){ (char *)big.data, 100000 * i };
        assert_int_equal(http_client_call(f->client, &c[i]), 0);
    }
    for (unsigned i = 0; i < N; i++) {
        assert_true(RUN_UNTIL(&f->loop, r[i].n));
        assert_int_equal(r[i].err, 0);
        assert_int_equal(r[i].bytes, i % 7 == 6 ? 100000 * i : strtoul(targets[i % 7] + 1, NULL, 10));
    }
    assert_int_equal(f->n_encrypted, N);
    buf_release(&big);
    stop(f);
}

static void client_checks_the_server(void **state)
{
    (void)state;
    struct fixture *f = start(false);
    struct result r = { 0 };
    struct http_call c = call_to(f, &r, "GET", "/1");
    struct tls *others = settings(&(struct tls_config){ .verify_server = true }); /* the authorities of the system */
    c.tls = others;
    assert_int_equal(http_client_call(f->client, &c), 0);
    assert_true(RUN_UNTIL(&f->loop, r.n == 1));
    assert_int_equal(r.err, ERR_REFUSED);
    c.tls = f->trusts;
    c.host = "example.com";
    assert_int_equal(http_client_call(f->client, &c), 0);
    assert_true(RUN_UNTIL(&f->loop, r.n == 2));
    assert_int_equal(r.err, ERR_REFUSED);
    c.host = "localhost";
    assert_int_equal(http_client_call(f->client, &c), 0);
    assert_true(RUN_UNTIL(&f->loop, r.n == 3));
    assert_int_equal(r.err, 0);
    assert_int_equal(f->n_requests, 1);
    tls_free(others);
    stop(f);
}

static void without_encryption(void **state)
{
    (void)state;
    for (int allowed = 0; allowed < 2; allowed++) {
        struct fixture *f = start(allowed);
        struct peer p = peer_open(&f->loop, http_server_port(f->server));
        assert_true(peer_send(&p, "GET /3 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"));
        assert_true(peer_expect(&p, allowed ? "\r\n\r\nbbb" : "HTTP/1.1 400 Bad Request\r\n"));
        if (!allowed) assert_true(peer_expect(&p, "400 This port speaks HTTPS\n"));
        assert_true(peer_expect_end(&p) && !p.reset);
        assert_int_equal(f->n_requests, allowed);
        assert_int_equal(f->n_encrypted, 0);
        peer_close(&p);
        stop(f);
    }
}

/* To say 429 would take a handshake. */
static void one_connection_too_many(void **state)
{
    (void)state;
    struct fixture *f = start(false);
    f->hosts.share.connections = 1;
    struct peer first = peer_open(&f->loop, http_server_port(f->server)),
                second = peer_open(&f->loop, http_server_port(f->server));
    assert_true(peer_expect_end(&second) && !second.in.len);
    peer_poll(&first);
    assert_false(first.eof || first.reset);
    peer_close(&first);
    peer_close(&second);
    stop(f);
}

/* Connections that end at every point of a handshake leave nothing behind. */
static void peers_that_leave_early(void **state)
{
    (void)state;
    struct fixture *f = start(false);
    struct tls_session *s = tls_connect(f->trusts, &(struct sockaddr_storage){ 0 }, NULL);
    tls_shake(s);
    for (size_t n = 0; n <= s->out.len; n += s->out.len / 5) {
        struct peer p = peer_open(&f->loop, http_server_port(f->server));
        assert_true(peer_send_n(&p, s->out.data, n));
        for (int i = 0; i < 20; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
        if (n % 2)
            peer_close(&p);
        else
            peer_reset(&p);
    }
    tls_session_free(s);
    struct result r = { 0 };
    struct http_call c = call_to(f, &r, "GET", "/1");
    assert_int_equal(http_client_call(f->client, &c), 0);
    assert_true(RUN_UNTIL(&f->loop, r.n == 1));
    assert_int_equal(r.err, 0);
    stop(f);
}

/* A server that ends without the goodbye of TLS may be an attacker who cuts off the end. */
static void answer_that_is_cut_off(void **state)
{
    (void)state;
    struct fixture *f = start(false);
    for (int goodbye = 0; goodbye < 2; goodbye++) {
        struct result r = { 0 };
        struct http_call c = call_to(f, &r, "GET", "/");
        struct tls_session *s = tls_accept(f->serves);
        struct peer p;
        int listener = peer_listen(&c.port, 5);
        char byte;
        assert_int_equal(http_client_call(f->client, &c), 0);
        assert_true(peer_accept(&f->loop, listener, &p));
        while (!tls_read(s, &byte, 1)) {
            assert_true(peer_expect_bytes(&p, 1));
            tls_receive(s, p.in.data, p.in.len);
            buf_reset(&p.in);
            tls_shake(s);
            assert_true(peer_send_n(&p, s->out.data, s->out.len));
            buf_reset(&s->out);
        }
        tls_write(s, "HTTP/1.1 200 OK\r\n\r\nall until the end", 36);
        if (goodbye) tls_end(s);
        assert_true(peer_send_n(&p, s->out.data, s->out.len));
        shutdown(p.fd, SHUT_WR);
        assert_true(RUN_UNTIL(&f->loop, r.n == 1));
        assert_int_equal(r.err, goodbye ? 0 : ERR_CLOSED);
        assert_int_equal(r.bytes, goodbye ? 17 : 0);
        peer_close(&p);
        close(listener);
        tls_session_free(s);
    }
    stop(f);
}

static int set_up(void **state)
{
    (void)state;
    if (!mkdtemp(dir)) return -1;
    ca = cert_make(dir, "ca", NULL, NULL, false);
    own = cert_make(dir, "own", &ca, "DNS:localhost", false);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cert_release(&ca);
    cert_release(&own);
    return rmdir(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_of_all_sizes),   cmocka_unit_test(client_checks_the_server),
        cmocka_unit_test(without_encryption),     cmocka_unit_test(peers_that_leave_early),
        cmocka_unit_test(answer_that_is_cut_off), cmocka_unit_test(one_connection_too_many),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
