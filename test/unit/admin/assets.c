/* The files of the web interface over HTTP: compressed or not, cached, and under a strict policy. The table is what
 * admin/api/http/assets.py writes for two small files. */
#include "admin/api/http/assets.h"

#include "net/http_client.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

const struct asset assets[] = {
    { "app-1.js", "text/javascript;charset=utf-8", "\"2c07d877ba5b1548\"",
      "\037\213\010\000\000\000\000\000\002\003\313\111\055\121\110\124\260\125\060\004\000\127\232\127\067\011\000\000"
      "\000",
      29, 9 },
    { "index.html", "text/html;charset=utf-8", "\"a5652be1ca864d36\"",
      "\037\213\010\000\000\000\000\000\002\003\263\051\260\313\110\315\311\311\267\321\057\260\003\000\104\373\256\322"
      "\014\000\000\000",
      32, 12 },
};
const uint32_t n_assets = 2;

struct fixture {
    uv_loop_t loop;
    struct http_server *server;
    struct http_client *client;
    int status; /* of the last answer */
    struct buf body, headers;
};

static void on_request(struct http_request *r, void *arg)
{
    (void)arg;
    if (!assets_respond(r, (struct str){ r->path.p + 1, r->path.n - 1 }, " http://b:1"))
        http_respond(r, 404, NULL, NULL, 0, "", 0);
}

static void on_answer(struct http_call *c, int err)
{
    struct fixture *f = c->data;
    assert_int_equal(err, 0);
    f->status = c->status;
    buf_reset(&f->body);
    buf_reset(&f->headers);
    buf_add_str(&f->body, c->ret_body);
    for (uint32_t i = 0; i < c->n_ret_headers; i++)
        buf_addf(&f->headers, "%.*s: %.*s\n", STR_ARG(c->ret_headers[i].name), STR_ARG(c->ret_headers[i].value));
}

static void get(struct fixture *f, const char *method, const char *path, const char *name, const char *value)
{
    struct http_header header = { str_c(name), str_c(value) };
    struct http_call call = { .data = f,
                              .cb = on_answer,
                              .ip = "127.0.0.1",
                              .port = http_server_port(f->server),
                              .method = method,
                              .target = path,
                              .headers = &header,
                              .n_headers = name ? 1 : 0 };
    f->status = 0;
    assert_int_equal(http_client_call(f->client, &call), 0);
    while (!f->status) uv_run(&f->loop, UV_RUN_ONCE);
}

static void start(struct fixture *f)
{
    struct http_server_config c = { .on_request = on_request };
    uv_loop_init(&f->loop);
    assert_int_equal(http_server_open(&f->loop, &c, "127.0.0.1", 0, &f->server), 0);
    f->client = http_client_new(&f->loop);
}

static void on_closed(void *arg)
{
    (void)arg;
}

static void stop(struct fixture *f)
{
    http_client_close(f->client, on_closed, NULL);
    http_server_close(f->server, on_closed, NULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    buf_release(&f->body);
    buf_release(&f->headers);
}

static bool has(struct fixture *f, const char *header)
{
    return strstr(buf_cstr(&f->headers), header);
}

static void test_files(void **state)
{
    (void)state;
    struct fixture f = { 0 };
    start(&f);
    get(&f, "GET", "/index.html", NULL, NULL);
    assert_int_equal(f.status, 200);
    assert_string_equal(buf_cstr(&f.body), "<p>hello</p>");
    assert_true(has(&f, "Cache-Control: no-cache\n"));
    assert_true(has(&f, "Content-Type: text/html;charset=utf-8\n"));
    assert_true(has(&f, "Content-Security-Policy: default-src 'none'; script-src 'self'; "));
    assert_true(has(&f, "connect-src 'self' http://b:1\n"));
    assert_false(has(&f, "Content-Encoding"));

    get(&f, "GET", "/app-1.js", "Accept-Encoding", "gzip, br");
    assert_int_equal(f.body.len, assets[0].gzip_bytes);
    assert_true(has(&f, "Content-Encoding: gzip\n"));
    assert_true(has(&f, "Cache-Control: public, max-age=31536000, immutable\n"));

    get(&f, "HEAD", "/app-1.js", NULL, NULL);
    assert_int_equal(f.body.len, 0);
    assert_true(has(&f, "Content-Length: 9\n"));
    stop(&f);
}

static void test_known_and_unknown(void **state)
{
    (void)state;
    struct fixture f = { 0 };
    start(&f);
    get(&f, "GET", "/index.html", "If-None-Match", assets[1].etag);
    assert_int_equal(f.status, 304);
    assert_int_equal(f.body.len, 0);
    get(&f, "GET", "/index.html", "If-None-Match", assets[0].etag);
    assert_int_equal(f.status, 200);
    get(&f, "GET", "/app-2.js", NULL, NULL);
    assert_int_equal(f.status, 404);
    get(&f, "GET", "/", NULL, NULL);
    assert_int_equal(f.status, 404);
    stop(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_files), cmocka_unit_test(test_known_and_unknown) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
