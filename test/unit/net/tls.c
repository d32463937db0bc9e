/* TLS without sockets: two sessions, whose bytes the test carries from one to the other. */
#include "core/base/err.h"
#include "net/addr.h"
#include "net/tls.h"
#include "test/lib/certs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static char dir[] = "/tmp/certs.XXXXXX";
static struct cert ca, own, foreign_ca, foreign;

/* A client and a server with settings of their own. */
struct pair {
    struct tls *settings[2];
    struct tls_session *client, *server;
};

static struct pair pair_new(const struct tls_config *client, const struct tls_config *server, const char *host)
{
    struct pair p;
    struct buf err = { 0 };
    struct sockaddr_storage a;
    assert_int_equal(tls_new(client, &p.settings[0], &err) + tls_new(server, &p.settings[1], &err), 0);
    assert_int_equal(addr_parse("127.0.0.1", 1, &a), 0);
    p.client = tls_connect(p.settings[0], &a, host);
    p.server = tls_accept(p.settings[1]);
    return p;
}

static void pair_free(struct pair *p)
{
    tls_session_free(p->client);
    tls_session_free(p->server);
    tls_free(p->settings[0]);
    tls_free(p->settings[1]);
}

/* In pieces of that size; the receiver works after each. */
static void carry(struct tls_session *from, struct tls_session *to, size_t piece)
{
    for (size_t at = 0; at < from->out.len; at += piece) {
        size_t left = from->out.len - at;
        tls_receive(to, from->out.data + at, left < piece ? left : piece);
        tls_shake(to);
    }
    buf_reset(&from->out);
}

static void shake_hands(struct pair *p, size_t piece)
{
    tls_shake(p->client);
    for (int i = 0; i < 4; i++) {
        carry(p->client, p->server, piece);
        carry(p->server, p->client, piece);
    }
}

static struct tls_config server_config(void)
{
    return (struct tls_config){ .cert_file = own.cert_file, .key_file = own.key_file, .ca_file = ca.cert_file };
}

static void byte_by_byte(void **state)
{
    (void)state;
    struct tls_config c = server_config();
    struct pair p = pair_new(&c, &c, NULL);
    char got[100];
    shake_hands(&p, 1);
    assert_int_equal(p.client->state, TLS_OPEN);
    assert_int_equal(p.server->state, TLS_OPEN);
    assert_int_equal(tls_read(p.client, got, sizeof(got)), 0);
    tls_write(p.client, "hello", 5);
    for (size_t i = 0; i < p.client->out.len; i++) {
        assert_int_equal(tls_read(p.server, got, sizeof(got)), 0);
        tls_receive(p.server, p.client->out.data + i, 1);
    }
    assert_int_equal(tls_read(p.server, got, 2), 2);
    assert_int_equal(tls_read(p.server, got + 2, sizeof(got) - 2), 3);
    assert_memory_equal(got, "hello", 5);
    pair_free(&p);
}

/* Far more than a record or any buffer. */
static void long_write(void **state)
{
    enum { N = 5000000 };
    (void)state;
    struct tls_config c = server_config();
    struct pair p = pair_new(&c, &c, NULL);
    struct buf in = { 0 }, got = { 0 };
    shake_hands(&p, SIZE_MAX);
    for (size_t i = 0; i < N; i++) buf_addc(&in, (char)(i * i >> 3));
    tls_write(p.server, in.data, in.len);
    carry(p.server, p.client, 70001);
    size_t n;
    while ((n = tls_read(p.client, (char *)buf_reserve(&got, 10000), 10000))) buf_commit(&got, n);
    assert_int_equal(got.len, N);
    assert_memory_equal(got.data, in.data, N);
    assert_int_equal(p.client->state, TLS_OPEN);
    buf_release(&in);
    buf_release(&got);
    pair_free(&p);
}

static void half_close(void **state)
{
    (void)state;
    struct tls_config c = server_config();
    struct pair p = pair_new(&c, &c, NULL);
    char got[10];
    shake_hands(&p, SIZE_MAX);
    tls_write(p.client, "ask", 3);
    tls_end(p.client);
    tls_end(p.client);
    carry(p.client, p.server, SIZE_MAX);
    assert_int_equal(tls_read(p.server, got, sizeof(got)), 3);
    assert_int_equal(p.server->state, TLS_OPEN);
    assert_int_equal(tls_read(p.server, got, sizeof(got)), 0);
    assert_int_equal(p.server->state, TLS_ENDED);
    tls_write(p.server, "answer", 6);
    tls_end(p.server);
    carry(p.server, p.client, SIZE_MAX);
    assert_int_equal(tls_read(p.client, got, sizeof(got)), 6);
    assert_int_equal(tls_read(p.client, got, sizeof(got)), 0);
    assert_int_equal(p.client->state, TLS_ENDED);
    pair_free(&p);
}

/* Who is refused by whom, and why. */
static void certificates(void **state)
{
    (void)state;
#define OURS .cert_file = own.cert_file, .key_file = own.key_file
#define THEIRS .cert_file = foreign.cert_file, .key_file = foreign.key_file
#define TRUSTS(authority) .ca_file = authority.cert_file
    static const char unknown[] = "unable to get local issuer certificate";
    const struct {
        struct tls_config client, server;
        const char *host, *client_error, *server_error;
    } rows[] = {
        { .client = { TRUSTS(ca), .verify_server = true }, .server = { OURS } },
        { .client = { TRUSTS(foreign_ca), .verify_server = true }, .server = { OURS }, .client_error = unknown },
        { .client = { TRUSTS(foreign_ca) }, .server = { OURS } },
        { .client = { TRUSTS(ca), .verify_server = true, .verify_ip = true }, .server = { OURS } },
        { .client = { TRUSTS(foreign_ca), .verify_server = true, .verify_ip = true },
          .server = { THEIRS },
          .client_error = "IP address mismatch" },
        { .client = { TRUSTS(ca) }, .server = { OURS }, .host = "localhost" },
        { .client = { TRUSTS(ca) }, .server = { OURS }, .host = "127.0.0.1" },
        { .client = { TRUSTS(ca) }, .server = { OURS }, .host = "example.com", .client_error = "hostname mismatch" },
        { .client = { OURS }, .server = { OURS, TRUSTS(ca), .require_client_cert = true } },
        { .client = { TRUSTS(ca) },
          .server = { OURS, TRUSTS(ca), .require_client_cert = true },
          .server_error = "peer did not return a certificate" },
        { .client = { THEIRS }, .server = { OURS, TRUSTS(ca), .require_client_cert = true }, .server_error = unknown },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct pair p = pair_new(&rows[i].client, &rows[i].server, rows[i].host);
        shake_hands(&p, SIZE_MAX);
        assert_int_equal(p.client->state, rows[i].client_error ? TLS_FAILED : TLS_OPEN);
        if (rows[i].client_error) assert_string_equal(p.client->error, rows[i].client_error);
        if (rows[i].server_error) assert_string_equal(p.server->error, rows[i].server_error);
        if (!rows[i].client_error && !rows[i].server_error) assert_int_equal(p.server->state, TLS_OPEN);
        /* The client of TLS 1.3 has finished before it hears that its certificate is refused. */
        char byte;
        assert_int_equal(tls_read(p.client, &byte, 1), 0);
        assert_int_equal(p.client->state, rows[i].client_error || rows[i].server_error ? TLS_FAILED : TLS_OPEN);
        pair_free(&p);
    }
}

static void not_tls(void **state)
{
    (void)state;
    struct tls_config c = server_config();
    struct pair p = pair_new(&c, &c, NULL);
    tls_receive(p.server, "\x16\x03\x01garbage that goes on and on", 30);
    tls_shake(p.server);
    assert_int_equal(p.server->state, TLS_FAILED);
    assert_non_null(p.server->error);
    pair_free(&p);
}

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");
    assert_true(f && fputs(text, f) >= 0 && fclose(f) == 0);
}

/* Files that cannot be used are named, and a reload keeps what there was. */
static void files(void **state)
{
    (void)state;
    struct buf err = { 0 };
    struct tls *t = NULL;
    struct tls_config c = { .cert_file = "/nonexistent", .key_file = own.key_file };
    assert_int_equal(tls_new(&c, &t, &err), ERR_INVALID);
    assert_string_equal(buf_cstr(&err), "cannot use the certificate /nonexistent: No such file or directory");
    c = (struct tls_config){ .cert_file = own.cert_file, .key_file = foreign.key_file };
    buf_reset(&err);
    assert_int_equal(tls_new(&c, &t, &err), ERR_INVALID);
    assert_non_null(strstr(buf_cstr(&err), "key values mismatch"));
    c = (struct tls_config){ .ca_file = own.key_file };
    assert_int_equal(tls_new(&c, &t, &err), ERR_INVALID);
    assert_null(t);

    struct tls_config client = { .ca_file = ca.cert_file, .verify_server = true };
    struct cert changing = cert_make(dir, "changing", &ca, NULL, false);
    struct tls_config server = { .cert_file = changing.cert_file, .key_file = changing.key_file };
    struct pair p = pair_new(&client, &server, NULL);
    write_file(changing.cert_file, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    assert_int_equal(tls_load(p.settings[1], &err), ERR_INVALID);
    tls_renew(p.settings[1]);
    shake_hands(&p, SIZE_MAX);
    assert_int_equal(p.client->state, TLS_OPEN);
    tls_session_free(p.server);
    p.server = tls_accept(p.settings[1]);
    tls_session_free(p.client);
    struct sockaddr_storage a = { 0 };
    p.client = tls_connect(p.settings[0], &a, NULL);
    shake_hands(&p, SIZE_MAX);
    assert_int_equal(p.client->state, TLS_OPEN);
    pair_free(&p);
    cert_release(&changing);
    buf_release(&err);
}

/* In Mesos's legacy scheme, the configured name of a server counts only if the reverse lookup fails. */
static void named_server(void **state)
{
    (void)state;
    static const struct {
        const char *given, *reverse;
        uint16_t port;
        bool accepted;
    } rows[] = { { "localhost", NULL, 1, true },
                 { "other", NULL, 1, false },
                 { "localhost", NULL, 2, false },
                 { "localhost", "other", 1, false },
                 { "other", "localhost", 1, true } };
    struct tls_config server = server_config(), client = server;
    client.verify_server = client.require_client_cert = true;
    client.reverse_name = TLS_REVERSE_LEGACY;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct sockaddr_storage named, peer;
        assert_int_equal(addr_parse("127.0.0.1", rows[i].port, &named) + addr_parse("127.0.0.1", 1, &peer), 0);
        struct pair p = pair_new(&client, &server, NULL);
        tls_name_server(p.settings[0], (struct sockaddr_in *)&named, str_c(rows[i].given));
        tls_session_free(p.client);
        p.client = tls_connect(p.settings[0], &peer, NULL);
        shake_hands(&p, SIZE_MAX);
        assert_true(tls_needs_name(p.settings[0], p.client, &peer));
        assert_int_equal(tls_accepts_name(p.settings[0], p.client, rows[i].reverse), rows[i].accepted);
        pair_free(&p);
    }
}

/* With verify_ip, a certificate that names the peer's address needs no reverse lookup. */
static void address_avoids_the_lookup(void **state)
{
    (void)state;
    struct tls_config server = server_config(), client = server;
    client.verify_server = client.verify_ip = true;
    client.reverse_name = TLS_REVERSE_LEGACY;
    struct sockaddr_storage same, other;
    assert_int_equal(addr_parse("127.0.0.1", 1, &same) + addr_parse("127.0.0.2", 1, &other), 0);
    struct pair p = pair_new(&client, &server, NULL);
    shake_hands(&p, SIZE_MAX);
    assert_false(tls_needs_name(p.settings[0], p.client, &same));
    assert_true(tls_needs_name(p.settings[0], p.client, &other));
    pair_free(&p);
}

/* A key with a password must not stop the scheduler at a prompt. */
static void key_with_password(void **state)
{
    (void)state;
    struct cert c = cert_make(dir, "locked", &ca, NULL, false);
    FILE *f = fopen(c.key_file, "we");
    assert_non_null(f);
    assert_int_equal(PEM_write_PrivateKey(f, c.key, EVP_aes_128_cbc(), NULL, 0, NULL, "secret"), 1);
    fclose(f);
    struct tls *t;
    struct buf err = { 0 };
    struct tls_config config = { .cert_file = c.cert_file, .key_file = c.key_file };
    assert_int_equal(tls_new(&config, &t, &err), ERR_INVALID);
    buf_release(&err);
    cert_release(&c);
}

static int set_up(void **state)
{
    (void)state;
    if (!mkdtemp(dir)) return -1;
    ca = cert_make(dir, "ca", NULL, NULL, false);
    own = cert_make(dir, "own", &ca, "IP:127.0.0.1,DNS:localhost", false);
    foreign_ca = cert_make(dir, "foreign-ca", NULL, NULL, false);
    foreign = cert_make(dir, "foreign", &foreign_ca, "DNS:localhost", false);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    struct cert *all[] = { &ca, &own, &foreign_ca, &foreign };
    for (int i = 0; i < 4; i++) cert_release(all[i]);
    return rmdir(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(byte_by_byte),
        cmocka_unit_test(long_write),
        cmocka_unit_test(half_close),
        cmocka_unit_test(certificates),
        cmocka_unit_test(not_tls),
        cmocka_unit_test(files),
        cmocka_unit_test(key_with_password),
        cmocka_unit_test(named_server),
        cmocka_unit_test(address_avoids_the_lookup),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
