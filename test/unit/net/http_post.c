/* Posting to URLs, against our own server. */
#include "core/base/err.h"
#include "net/http.h"
#include "net/http_post.h"
#include "net/tls.h"
#include "test/lib/certs.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

struct fixture {
    uv_loop_t loop;
    struct http_server *server;
    struct http_poster *poster;
    struct buf seen;   /* the requests */
    struct buf answer; /* "err status text" */
    unsigned answers;
    struct http_header headers[2]; /* of the response */
    uint32_t n_headers;
    int64_t retry_after_secs;
    bool silent; /* the server does not answer */
};

static void on_request(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    struct str host = http_request_header(r, "Host"), type = http_request_header(r, "Content-Type");
    buf_addf(&f->seen, "%.*s %.*s %.*s %.*s %.*s", STR_ARG(r->method), STR_ARG(host), STR_ARG(r->target), STR_ARG(type),
             STR_ARG(r->body));
    if (!f->silent) http_respond(r, 201, NULL, f->headers, f->n_headers, "done", 4);
}

static void on_abandoned(struct http_request *r, void *arg)
{
    (void)r;
    (void)arg;
}

static void set_up_with(struct fixture *f, struct tls *serves, struct tls *trusts)
{
    uv_loop_init(&f->loop);
    struct http_server_config c = { .tls = serves, .on_request = on_request, .on_abandoned = on_abandoned, .arg = f };
    assert_int_equal(http_server_open(&f->loop, &c, "127.0.0.1", 0, &f->server), 0);
    f->poster = http_poster_new(&f->loop, trusts);
}

static int set_up(void **state)
{
    struct fixture *f = *state = xcalloc(1, sizeof(*f));
    set_up_with(f, NULL, NULL);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    if (f->poster) http_poster_close(f->poster);
    http_server_close(f->server, NULL, NULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    buf_release(&f->seen);
    buf_release(&f->answer);
    free(f);
    return 0;
}

static void on_answer(const struct http_post *post, int err, int status, struct str answer)
{
    struct fixture *f = post->arg;
    buf_reset(&f->answer);
    buf_addf(&f->answer, "%s %d %.*s", err ? err_str(err) : "ok", status, STR_ARG(answer));
    f->retry_after_secs = post->retry_after_secs;
    f->answers++;
}

static void start(struct fixture *f, const char *url, uint64_t timeout_ms)
{
    char text[128];
    (void)snprintf(text, sizeof(text), url, http_server_port(f->server));
    buf_reset(&f->seen);
    http_post(f->poster, &(struct http_post){ .url = str_c(text),
                                              .body = STR("{}"),
                                              .timeout_ms = timeout_ms,
                                              .max_answer_bytes = 100,
                                              .cb = on_answer,
                                              .arg = f });
}

static const char *post(struct fixture *f, const char *url)
{
    unsigned before = f->answers;
    start(f, url, 5000);
    assert_int_equal(f->answers, before); /* never from within the call */
    assert_true(RUN_UNTIL(&f->loop, f->answers > before));
    return buf_cstr(&f->answer);
}

static void urls(void **state)
{
    struct fixture *f = *state;
    char want[128];
    unsigned port = http_server_port(f->server);
    assert_string_equal(post(f, "http://127.0.0.1:%u"), "ok 201 done");
    (void)snprintf(want, sizeof(want), "POST 127.0.0.1:%u / application/json {}", port);
    assert_string_equal(buf_cstr(&f->seen), want);
    assert_string_equal(post(f, "HTTP://localhost:%u?a=b#c"), "ok 201 done"); /* which may be ::1, too */
    (void)snprintf(want, sizeof(want), "POST localhost:%u /?a=b application/json {}", port);
    assert_string_equal(buf_cstr(&f->seen), want);
    assert_string_equal(post(f, "http://[127.0.0.1]:%u/x/y"), "ok 201 done");
}

static void retry_after(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *value;
        int secs;
    } cases[] = { { "7", 7 },
                  { "-7", 0 },
                  { "soon", 0 },
                  { "Sun, 06 Nov 1994 08:10:00 GMT", 600 },
                  { "Sunday, 06-Nov-94 08:10:00 GMT", 600 },
                  { "Sun Nov  6 08:10:00 1994", 600 },
                  { "Sun, 06 Nov 1994 07:00:00 GMT", 0 },
                  { "Sun, 06 Nov 1994 08:10:00", 0 } };
    f->headers[1] = (struct http_header){ STR("Date"), STR("Sun, 06 Nov 1994 08:00:00 GMT") };
    f->n_headers = 2;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        f->headers[0] = (struct http_header){ STR("Retry-After"), str_c(cases[i].value) };
        (void)post(f, "http://127.0.0.1:%u");
        assert_int_equal(f->retry_after_secs, cases[i].secs);
    }

    /* Without the server's time, ours counts. */
    f->headers[0].value = STR("Fri, 01 Jan 2100 00:00:00 GMT");
    f->n_headers = 1;
    (void)post(f, "http://127.0.0.1:%u");
    assert_in_range(f->retry_after_secs + time(NULL) - INT64_C(4102444800), 0, 60);
}

static void bad_urls(void **state)
{
    struct fixture *f = *state;
    static const char *const urls[] = {
        "",
        "http://",
        "https://127.0.0.1:%u/",
        "http:///x",
        "http://:1",
        "http://[::1",
        "http://[::1]x",
        "http://127.0.0.1:0/",
        "http://h:65536/",
        "http://h:4294967376/",
        "http://u@:%u/",
        "http://127.0.0.1:%u/a b",
    };
    for (size_t i = 0; i < sizeof(urls) / sizeof(*urls); i++)
        assert_string_equal(post(f, urls[i]), "invalid argument 0 ");
    assert_string_equal(post(f, "http://127.0.0.1:1/"), "refused 0 ");
    assert_string_equal(post(f, "http://no-such-host.invalid/"), "not found 0 ");
}

static struct tls *settings(const struct tls_config *c)
{
    struct buf err = { 0 };
    struct tls *t;
    assert_int_equal(tls_new(c, &t, &err), 0);
    return t;
}

static void over_tls(void **state)
{
    (void)state;
    char dir[] = "/tmp/certs.XXXXXX";
    assert_non_null(mkdtemp(dir));
    struct cert ca = cert_make(dir, "ca", NULL, NULL, false);
    struct cert own = cert_make(dir, "own", &ca, "DNS:localhost", false);
    struct tls *serves = settings(&(struct tls_config){ .cert_file = own.cert_file, .key_file = own.key_file });
    struct tls *trusts = settings(&(struct tls_config){ .ca_file = ca.cert_file, .verify_server = true });
    struct fixture *f = xcalloc(1, sizeof(*f));
    set_up_with(f, serves, trusts);
    assert_string_equal(post(f, "https://localhost:%u/x"), "ok 201 done");
    assert_string_equal(post(f, "https://127.0.0.1:%u/x"), "refused 0 "); /* the certificate does not name it */
    tear_down((void **)&f);
    tls_free(serves);
    tls_free(trusts);
    cert_release(&ca);
    cert_release(&own);
    (void)rmdir(dir);
}

static void servers_that_do_not_answer(void **state)
{
    struct fixture *f = *state;
    f->silent = true;
    start(f, "http://127.0.0.1:%u/", 50);
    assert_true(RUN_UNTIL(&f->loop, f->answers));
    assert_string_equal(buf_cstr(&f->answer), "timed out 0 ");
}

static void closed_while_posting(void **state)
{
    struct fixture *f = *state;
    f->silent = true;
    start(f, "http://127.0.0.1:%u/", 5000);
    assert_true(RUN_UNTIL(&f->loop, f->seen.len));
    start(f, "http://localhost:%u/", 5000); /* is looking up the name */
    start(f, "", 5000);
    http_poster_close(f->poster);
    f->poster = NULL;
    uv_run(&f->loop, UV_RUN_NOWAIT);
    assert_int_equal(f->answers, 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(urls),
        TEST(retry_after),
        TEST(bad_urls),
        cmocka_unit_test(over_tls),
        TEST(servers_that_do_not_answer),
        TEST(closed_while_posting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
