/* libprocess over TLS: between two of our own, against raw sockets, and the variables that turn it on. */
#include "core/base/err.h"
#include "net/libprocess.h"
#include "net/tls.h"
#include "test/lib/certs.h"
#include "test/lib/loop.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static char dir[] = "/tmp/certs.XXXXXX";
static struct cert ca, own, old, foreign_ca, foreign;

/* A process that counts what it is told. */
struct node {
    struct tls *tls;
    struct libprocess *lp;
    struct lp_process *process;
    unsigned n_messages, n_exits;
    struct buf bodies;
    bool closed;
};

static void on_message(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t size,
                       void *arg)
{
    struct node *n = arg;
    (void)p, (void)from, (void)name;
    n->n_messages++;
    buf_add(&n->bodies, body, size);
}

static void on_exited(struct lp_process *p, const struct upid *peer, void *arg)
{
    (void)p, (void)peer;
    ((struct node *)arg)->n_exits++;
}

/* c: NULL: without TLS. */
static void node_open(struct node *n, uv_loop_t *loop, const struct tls_config *c)
{
    struct buf err = { 0 };
    struct lp_handlers h = { .on_message = on_message, .on_exited = on_exited, .arg = n };
    *n = (struct node){ 0 };
    if (c) assert_int_equal(tls_new(c, &n->tls, &err), 0);
    struct libprocess_config lc = { .loop = loop, .ip = "127.0.0.1", .tls = n->tls, .connect_timeout_ms = 2000 };
    assert_int_equal(libprocess_new(&lc, &n->lp), 0);
    assert_int_equal(lp_spawn(n->lp, "n", &h, &n->process), 0);
}

static void on_closed(void *arg)
{
    ((struct node *)arg)->closed = true;
}

static void node_close(struct node *n, uv_loop_t *loop)
{
    libprocess_close(n->lp, on_closed, n);
    assert_true(RUN_UNTIL(loop, n->closed));
    tls_free(n->tls);
    buf_release(&n->bodies);
}

/* Everything is checked in both directions. */
static struct tls_config strict(void)
{
    return (struct tls_config){ .cert_file = own.cert_file,
                                .key_file = own.key_file,
                                .ca_file = ca.cert_file,
                                .verify_server = true,
                                .verify_ip = true,
                                .require_client_cert = true };
}

static void messages_in_order(void **state)
{
    enum { N = 1000, BIG = 3000000 };
    uv_loop_t *loop = *state;
    struct tls_config c = strict();
    struct node a, b;
    struct buf want = { 0 }, big = { 0 };
    node_open(&a, loop, &c);
    node_open(&b, loop, &c);
    for (int i = 0; i < N; i++) {
        char text[16];
        int n = snprintf(text, sizeof(text), "%d;", i);
        buf_adds(&want, text);
        assert_int_equal(lp_send(a.process, lp_self(b.process), "x", text, (size_t)n), 0);
        if (i % 7 == 0) uv_run(loop, UV_RUN_NOWAIT);
    }
    assert_true(RUN_UNTIL(loop, b.n_messages == N));
    assert_string_equal(buf_cstr(&b.bodies), buf_cstr(&want));
    memset(buf_reserve(&big, BIG), 'b', BIG);
    for (int i = 0; i < 3; i++) assert_int_equal(lp_send(b.process, lp_self(a.process), "x", big.data, BIG), 0);
    assert_true(RUN_UNTIL(loop, a.n_messages == 3));
    assert_int_equal(a.bodies.len, 3 * BIG);
    lp_link(a.process, lp_self(b.process));
    buf_release(&want);
    buf_release(&big);
    node_close(&b, loop);
    assert_true(RUN_UNTIL(loop, a.n_exits == 1));
    node_close(&a, loop);
}

#define CERT(c) .cert_file = (c).cert_file, .key_file = (c).key_file
#define TRUSTS(authority) .ca_file = (authority).cert_file, .verify_server = true

/* A message arrives, or the sender hears that the connection has failed. */
static void who_reaches_whom(void **state)
{
    const struct {
        const char *what;
        const struct tls_config *sender, *receiver; /* NULL: without TLS */
        bool arrives;
    } rows[] = {
        { "plain to TLS", NULL, &(struct tls_config){ CERT(own) }, false },
        { "plain to a downgrade", NULL, &(struct tls_config){ CERT(own), .allow_plain = true }, true },
        { "TLS to plain", &(struct tls_config){ CERT(own) }, NULL, false },
        { "downgrade to plain", &(struct tls_config){ CERT(own), .allow_plain = true }, NULL, true },
        { "nobody is checked", &(struct tls_config){ CERT(foreign) }, &(struct tls_config){ CERT(old) }, true },
        { "expired", &(struct tls_config){ CERT(own), TRUSTS(ca) }, &(struct tls_config){ CERT(old) }, false },
        { "unknown authority", &(struct tls_config){ CERT(own), TRUSTS(ca) }, &(struct tls_config){ CERT(foreign) },
          false },
        { "a refusal leads to a downgrade, as in Mesos",
          &(struct tls_config){ CERT(own), TRUSTS(ca), .allow_plain = true },
          &(struct tls_config){ CERT(foreign), .allow_plain = true }, true },
        { "but the receiver must allow it", &(struct tls_config){ CERT(own), TRUSTS(ca), .allow_plain = true },
          &(struct tls_config){ CERT(foreign) }, false },
        { "no client certificate", &(struct tls_config){ TRUSTS(ca) },
          &(struct tls_config){ CERT(own), TRUSTS(ca), .require_client_cert = true }, false },
        { "a foreign client certificate", &(struct tls_config){ CERT(foreign), TRUSTS(ca) },
          &(struct tls_config){ CERT(own), TRUSTS(ca), .require_client_cert = true }, false },
    };
    uv_loop_t *loop = *state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct node a, b;
        print_message("%s\n", rows[i].what);
        node_open(&a, loop, rows[i].sender);
        node_open(&b, loop, rows[i].receiver);
        lp_link(a.process, lp_self(b.process));
        assert_int_equal(lp_send(a.process, lp_self(b.process), "x", "hello", 5), 0);
        assert_true(RUN_UNTIL(loop, a.n_exits + b.n_messages));
        assert_int_equal(b.n_messages, rows[i].arrives);
        assert_int_equal(a.n_exits, !rows[i].arrives);
        node_close(&a, loop);
        node_close(&b, loop);
    }
}

static void send_in_pieces(uv_loop_t *loop, struct peer *p, struct tls_session *s)
{
    for (size_t i = 0; i < s->out.len; i++) {
        assert_true(peer_send_n(p, s->out.data + i, 1));
        uv_run(loop, UV_RUN_NOWAIT);
    }
    buf_reset(&s->out);
}

/* Each byte comes alone, in the handshake and after it. */
static void records_in_pieces(void **state)
{
    static const char message[] =
        "POST /n/x HTTP/1.1\r\nLibprocess-From: s@127.0.0.1:5\r\nContent-Length: 5\r\n\r\nhello";
    uv_loop_t *loop = *state;
    struct tls_config c = strict();
    struct node n;
    node_open(&n, loop, &c);
    struct peer p = peer_open(loop, libprocess_port(n.lp));
    struct tls_session *s = tls_connect(n.tls, &(struct sockaddr_storage){ 0 }, "127.0.0.1");
    for (tls_shake(s); s->state == TLS_SHAKING; tls_shake(s)) {
        send_in_pieces(loop, &p, s);
        assert_true(peer_expect_bytes(&p, 1));
        tls_receive(s, p.in.data, p.in.len);
        buf_reset(&p.in);
    }
    assert_int_equal(s->state, TLS_OPEN);
    tls_write(s, message, sizeof(message) - 1);
    send_in_pieces(loop, &p, s);
    assert_true(RUN_UNTIL(loop, n.n_messages));
    assert_string_equal(buf_cstr(&n.bodies), "hello");
    tls_session_free(s);
    peer_close(&p);
    node_close(&n, loop);
}

/* It holds up nobody else, whether it connects or is connected to. */
static void handshake_that_never_ends(void **state)
{
    uv_loop_t *loop = *state;
    struct tls_config c = strict();
    struct node a, b;
    struct peer silent;
    uint16_t port;
    int fd = peer_listen(&port, 5);
    struct upid to = { .id = "m", .ip = htonl(INADDR_LOOPBACK), .port = port };
    node_open(&a, loop, &c);
    node_open(&b, loop, &c);
    struct peer p = peer_open(loop, libprocess_port(b.lp));
    assert_true(peer_send_n(&p, "\x16\x03\x01\x02", 4));
    lp_link(a.process, &to);
    assert_true(peer_accept(loop, fd, &silent));
    assert_true(peer_send_n(&silent, "\x16\x03\x03", 3));
    assert_int_equal(lp_send(a.process, lp_self(b.process), "x", "hello", 5), 0);
    assert_true(RUN_UNTIL(loop, b.n_messages));
    assert_int_equal(a.n_exits, 0);
    assert_true(RUN_UNTIL(loop, a.n_exits));
    assert_true(peer_expect_end(&silent));
    peer_close(&silent);
    peer_close(&p);
    close(fd);
    node_close(&a, loop);
    node_close(&b, loop);
}

/* ---- the environment ---- */

enum { VARIABLES_MAX = 4 };

static void variables(void **state)
{
    const struct {
        const char *names[VARIABLES_MAX], *values[VARIABLES_MAX];
        const char *error; /* a part of it; NULL: none */
        bool on;
    } rows[] = {
        { .on = false },
        { { "LIBPROCESS_SSL_ENABLED" }, { "false" }, NULL, false },
        { { "LIBPROCESS_SSL_ENABLED", "LIBPROCESS_SSL_VERIFY_CERT" }, { "0", "what" }, NULL, false },
        { { "LIBPROCESS_SSL_ENABLED" }, { "yes" }, "LIBPROCESS_SSL_ENABLED: 'yes' is not true or false", false },
        { { "LIBPROCESS_SSL_ENABLED" }, { "1" }, "needs LIBPROCESS_SSL_CERT_FILE and LIBPROCESS_SSL_KEY_FILE", false },
        { { "LIBPROCESS_SSL_ENABLED", "LIBPROCESS_SSL_CERT_FILE", "LIBPROCESS_SSL_KEY_FILE" },
          { "true", own.cert_file, own.key_file },
          NULL,
          true },
        { { "LIBPROCESS_SSL_ENABLED" }, { "" }, NULL, false },
        { { "LIBPROCESS_SSL_enabled", "LIBPROCESS_SSL_CERT_FILE", "LIBPROCESS_SSL_KEY_FILE" },
          { "", own.cert_file, own.key_file },
          NULL,
          true },
        { { "SSL_ENABLED", "SSL_CERT_FILE", "SSL_KEY_FILE" }, { "true", own.cert_file, own.key_file }, NULL, true },
        { { "LIBPROCESS_SSL_ENABLED", "SSL_CERT_FILE", "LIBPROCESS_SSL_CERT_FILE", "LIBPROCESS_SSL_KEY_FILE" },
          { "true", "/nonexistent", own.cert_file, own.key_file },
          NULL,
          true },
        { { "LIBPROCESS_SSL_ENABLED", "LIBPROCESS_SSL_CERT_FILE", "LIBPROCESS_SSL_KEY_FILE", "SSL_CA_FILE" },
          { "true", own.cert_file, own.key_file, "/nonexistent" },
          "/nonexistent",
          false },
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct tls *t = NULL;
        struct buf err = { 0 };
        for (int k = 0; k < VARIABLES_MAX && rows[i].names[k]; k++) setenv(rows[i].names[k], rows[i].values[k], 1);
        assert_int_equal(libprocess_tls(&t, &err), rows[i].error ? ERR_INVALID : 0);
        if (rows[i].error) assert_non_null(strstr(buf_cstr(&err), rows[i].error));
        assert_int_equal(t != NULL, rows[i].on);
        for (int k = 0; k < VARIABLES_MAX && rows[i].names[k]; k++) unsetenv(rows[i].names[k]);
        tls_free(t);
        buf_release(&err);
    }
}

static int set_up(void **state)
{
    (void)state;
    if (!mkdtemp(dir)) return -1;
    ca = cert_make(dir, "ca", NULL, NULL, false);
    own = cert_make(dir, "own", &ca, "IP:127.0.0.1", false);
    old = cert_make(dir, "old", &ca, "IP:127.0.0.1", false);
    cert_expire(&old, &ca);
    foreign_ca = cert_make(dir, "foreign-ca", NULL, NULL, false);
    foreign = cert_make(dir, "foreign", &foreign_ca, "IP:127.0.0.1", false);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    struct cert *all[] = { &ca, &own, &old, &foreign_ca, &foreign };
    for (int i = 0; i < 5; i++) cert_release(all[i]);
    return rmdir(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOOP_TEST(messages_in_order),         LOOP_TEST(who_reaches_whom), LOOP_TEST(records_in_pieces),
        LOOP_TEST(handshake_that_never_ends), cmocka_unit_test(variables),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
