/* Files of tasks: the list of agents, their answers, and readers that wait, leave or are too many. The master and the
 * agent are one HTTP server. */
#include "admin/api/agents/sandbox.h"

#include "admin/api/agents/agent_calls.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static void test_list(void **state)
{
    (void)state;
    static const char text[] =
        "{\"slaves\":[{\"id\":\"S2\",\"hostname\":\"b\",\"pid\":\"slave(1)@10.0.0.2:5051\",\"active\":false,"
        "\"attributes\":{\"rack\":\"r\\\"1\",\"n\":2.5},\"resources\":{\"cpus\":8.5,\"mem\":1024,\"disk\":3,\"ports\":"
        "\"[1-2]\"},\"used_resources\":{\"cpus\":1},\"x\":[{\"y\":null}]},{\"id\":\"S1\"}],\"recovered_slaves\":[]}";
    struct agent_list l = { 0 };
    assert_int_equal(agent_list_read(str_c(text), &l), 0);
    assert_int_equal(l.n, 2);
    const struct agent *a = &l.v[1];
    assert_string_equal(l.v[0].id.p, "S1");
    assert_null(l.v[0].ip.p);
    assert_string_equal(a->ip.p, "10.0.0.2");
    assert_int_equal(a->port, 5051);
    assert_false(a->active);
    assert_true(a->cpus == 8.5 && a->ram_mb == 1024 && a->disk_mb == 3);
    assert_string_equal(a->attributes->name.p, "n");
    assert_string_equal(a->attributes->next->value.p, "r\"1");
    agent_list_release(&l);
    for (uint32_t n = 0; n < sizeof(text) - 1; n++) { /* cut anywhere */
        assert_int_not_equal(agent_list_read((struct str){ text, n }, &l), 0);
        agent_list_release(&l);
    }
}

/* The bytes that the client gets for one piece of standard error. */
static void assert_converted(struct notice_filter *filter, const char *piece, const char *expected)
{
    struct buf record = { 0 }, got = { 0 }, wanted = { 0 };
    buf_adds(&record, "{\"data\":{\"type\":\"STDERR\",\"data\":\"");
    text_base64(&record, str_c(piece), true);
    buf_adds(&record, "\"}}");
    assert_int_equal(agent_convert_output(str_c(buf_cstr(&record)), filter, &got), 0);

    buf_adds(&wanted, "{\"stderr\":\"");
    text_base64(&wanted, str_c(expected), true);
    buf_adds(&wanted, "\"}\n");
    assert_string_equal(buf_cstr(&got), *expected ? buf_cstr(&wanted) : "");
    buf_release(&record);
    buf_release(&got);
    buf_release(&wanted);
}

static void test_a_notice_in_pieces(void **state)
{
    (void)state;
    struct notice_filter filter = { 0 }, other = { 0 };
    assert_converted(&filter, "Overwriting environment variable '", "");
    assert_converted(&filter, "MESOS_EXECUTOR_AUTHENTICATION_TOKEN", "");
    assert_converted(&filter, "'\nown", "own");
    assert_converted(&other, "Overwriting environment variable '", "");
    assert_converted(&other, "A'", "Overwriting environment variable 'A'");
}

static void assert_piece(const char *json, const char *data, int64_t offset)
{
    struct buf got = { 0 };
    int64_t at = -9;
    assert_int_equal(sandbox_read_piece(str_c(json), &got, &at), data != NULL);
    if (data) assert_string_equal(buf_cstr(&got), data);
    if (data) assert_int_equal(at, offset);
    buf_release(&got);
}

static void test_answers(void **state)
{
    (void)state;
    assert_piece("{\"data\":\"a\\n\\/\\\"\xff\\u00e4\\u20AC\",\"offset\":7}", "a\n/\"\xff\xe4\xe2\x82\xac", 7);
    assert_piece(" { \"offset\" : -1 , \"data\" : \"\" } ", "", -1);
    assert_piece("{\"data\":\"a\"}", NULL, 0);
    assert_piece("{\"data\":\"a\\u00\",\"offset\":7}", NULL, 0);
    assert_piece("{\"data\":\"a", NULL, 0);
    assert_piece("", NULL, 0);
    static const struct {
        const char *data;
        int64_t offset;
        bool tail;
        const char *answer;
    } rows[] = {
        { "a\nb", 0, true, "{\"offset\":0,\"next\":3,\"size\":9,\"data\":\"a\\nb\"}" },
        { "a\nb", 5, true, "{\"offset\":7,\"next\":8,\"size\":9,\"data\":\"b\"}" },
        { "ab", 5, true, "{\"offset\":5,\"next\":7,\"size\":9,\"data\":\"ab\"}" },
        { "a\xe2\x82", 0, false, "{\"offset\":0,\"next\":1,\"size\":9,\"data\":\"a\"}" },
        { "a\xe2\x82\xac", 0, false, "{\"offset\":0,\"next\":4,\"size\":9,\"data\":\"a\xe2\x82\xac\"}" },
        { "\xe2", 0, false, "{\"offset\":0,\"next\":1,\"size\":9,\"data\":\"\xef\xbf\xbd\"}" },
        { "", 20, false, "{\"offset\":20,\"next\":20,\"size\":20,\"data\":\"\"}" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct buf out = { 0 };
        if (rows[i].tail)
            sandbox_write_tail(str_c(rows[i].data), rows[i].offset, 9, 0, &out);
        else
            sandbox_write_piece(str_c(rows[i].data), rows[i].offset, 9, &out);
        assert_string_equal(buf_cstr(&out), rows[i].answer);
        buf_release(&out);
    }
}

static void test_usage(void **state)
{
    (void)state;
    static const char text[] =
        "[{\"executor_id\":\"a\",\"statistics\":{\"cpus_limit\":9,\"disk_used_bytes\":1}},"
        "{\"statistics\":{\"timestamp\":1.5004,\"cpus_user_time_secs\":2,\"cpus_system_time_secs\":0.25,\"x\":[1],"
        "\"mem_rss_bytes\":1572864},\"executor_id\":\"b\"},{\"executor_id\":\"c\"},"
        "{\"executor_id\":\"data\",\"statistics\":{\"disk_statistics\":[{\"used_bytes\":3145728,"
        "\"persistence\":{\"id\":\"v\"}},{\"used_bytes\":1}]}},"
        "{\"executor_id\":\"new\",\"statistics\":{\"disk_statistics\":[{\"persistence\":{}},{\"used_bytes\":1}]}}]";
    static const struct {
        const char *executor, *answer;
    } rows[] = { { "a", "{\"cpuLimit\":9,\"diskMb\":9.5367431640625e-07}" },
                 { "b", "{\"at\":1500,\"cpuSecs\":2.25,\"ramMb\":1.5}" },
                 { "c", "{}" },
                 { "data", "{\"dataMb\":3}" },
                 { "new", "{}" } };
    struct buf out = { 0 };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        buf_reset(&out);
        assert_int_equal(sandbox_write_usage(str_c(text), str_c(rows[i].executor), &out), 0);
        assert_string_equal(buf_cstr(&out), rows[i].answer);
    }
    buf_reset(&out);
    assert_int_equal(sandbox_write_usage(str_c(text), STR("d"), &out), ERR_NOT_FOUND);
    assert_int_not_equal(sandbox_write_usage(STR("[{\"executor_id\":"), STR("a"), &out), 0);
    assert_int_equal(out.len, 0);
    buf_release(&out);
}

/* ---------------- over HTTP ---------------- */

struct fixture {
    uv_loop_t loop;
    struct agents *agents;
    struct sandbox sandbox;
    struct http_server *server, *mesos;
    uint16_t agent_port; /* that the master names */
    bool silent;         /* the agent does not answer */
    bool needs_login;
    unsigned lists, closed;
    int64_t size; /* of the file */
};

static void on_client(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    struct sandbox_query q = { .agent_id = STR("S1"), .path = STR("/a b"), .offset = 0, .length = 10 };
    if (str_eq(r->path, STR("/download"))) q.want = SANDBOX_DOWNLOAD;
    if (q.want == SANDBOX_DOWNLOAD) q.offset = -1; /* as for a request without one */
    if (str_eq(r->path, STR("/list"))) q.want = SANDBOX_LIST;
    q.client = addr_ip(&r->peer);
    q.not_found = "There is no such file";
    sandbox_serve(&f->sandbox, r, &q);
}

static void on_abandoned(struct http_request *r, void *arg)
{
    assert_true(sandbox_abandoned(&((struct fixture *)arg)->sandbox, r));
}

static void on_drain(struct http_request *r, void *arg)
{
    sandbox_drained(&((struct fixture *)arg)->sandbox, r);
}

static void answer_list(struct fixture *f, struct buf *out)
{
    f->lists++;
    buf_addf(out, "{\"slaves\":[{\"id\":\"S1\",\"pid\":\"slave(1)@127.0.0.1:%u\"}]}", f->agent_port);
}

static void answer_piece(struct fixture *f, struct str query, struct buf *out)
{
    struct buf offset = { 0 };
    assert_int_equal(query_param(query, "offset", &offset), 0);
    int64_t at = strtoll(buf_cstr(&offset), NULL, 10), n = f->size - at;
    buf_release(&offset);
    buf_adds(out, "{\"data\":\"");
    for (int64_t i = 0; at >= 0 && i < n && i < LIMIT_SANDBOX_PIECE_BYTES; i++) buf_addc(out, 'x');
    buf_addf(out, "\",\"offset\":%lld}", (long long)(at < 0 ? f->size : at));
}

static void on_mesos(struct http_request *r, void *arg)
{
    struct fixture *f = arg;
    struct buf out = { 0 };
    bool is_master = str_eq(r->path, STR("/master/slaves"));
    if (f->needs_login && !str_eq(http_request_header(r, "Authorization"), str_c(is_master ? "Basic m" : "Basic a"))) {
        http_respond_buf(r, 401, NULL, NULL, 0, &out);
        return;
    }
    if (is_master) {
        answer_list(f, &out);
    } else if (f->silent) {
        return;
    } else if (str_eq(r->path, STR("/files/read"))) {
        answer_piece(f, r->query, &out);
    } else {
        assert_true(str_eq(r->target, STR("/files/browse?path=/a%20b")));
        buf_adds(&out, "[{\"path\":\"/a/<b>\",\"mode\":\"drwx\",\"size\":4096,\"mtime\":1.5}]");
    }
    http_respond_buf(r, 200, NULL, NULL, 0, &out);
}

static void ignore(struct http_request *r, void *arg)
{
    (void)r;
    (void)arg;
}

static uint16_t serve(struct fixture *f, struct http_server_config c, struct http_server **ret)
{
    c.arg = f;
    assert_int_equal(http_server_open(&f->loop, &c, "127.0.0.1", 0, ret), 0);
    return http_server_port(*ret);
}

static struct fixture *start(void)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    char pid[40];
    uv_loop_init(&f->loop);
    f->agents = agents_new(&f->loop, NULL);
    f->sandbox = (struct sandbox){ .loop = &f->loop, .agents = f->agents };
    serve(f, (struct http_server_config){ .on_request = on_client, .on_abandoned = on_abandoned, .on_drain = on_drain },
          &f->server);
    f->agent_port = serve(f, (struct http_server_config){ .on_request = on_mesos, .on_abandoned = ignore }, &f->mesos);
    (void)snprintf(pid, sizeof(pid), "master@127.0.0.1:%u", f->agent_port);
    agents_set_master(f->agents, pid);
    return f;
}

static void on_closed(void *arg)
{
    ((struct fixture *)arg)->closed++;
}

static void stop(struct fixture *f)
{
    http_server_close(f->server, on_closed, f);
    http_server_close(f->mesos, on_closed, f);
    agents_close(f->agents);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->closed, 2);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    free(f);
}

static struct peer get_from(struct fixture *f, uint8_t host, const char *path)
{
    struct peer p = peer_open_from(&f->loop, host, http_server_port(f->server));
    struct buf request = { 0 };
    buf_addf(&request, "GET %s HTTP/1.0\r\n\r\n", path);
    assert_true(peer_send(&p, buf_cstr(&request)));
    buf_release(&request);
    return p;
}

static struct peer get(struct fixture *f, const char *path)
{
    return get_from(f, 1, path);
}

static void assert_answer(struct fixture *f, const char *path, const char *text)
{
    struct peer p = get(f, path);
    assert_true(peer_expect(&p, text));
    assert_true(peer_expect_end(&p));
    peer_close(&p);
}

static void test_reading(void **state)
{
    (void)state;
    struct fixture *f = start();
    f->size = 3;
    assert_answer(f, "/piece", "{\"offset\":0,\"next\":3,\"size\":3,\"data\":\"xxx\"}");
    f->size = 0;
    assert_answer(f, "/piece", "{\"offset\":0,\"next\":0,\"size\":0,\"data\":\"\"}");
    assert_answer(f, "/list", "[{\"name\":\"<b>\",\"folder\":true,\"size\":4096,\"at\":1500}]");
    assert_int_equal(f->lists, 1);
    stop(f);
}

static void test_logins(void **state)
{
    (void)state;
    struct fixture *f = start();
    f->needs_login = true;
    f->size = 1;
    assert_answer(f, "/piece", "The Mesos master");
    agents_set_logins(f->agents, STR("Basic m"), (struct str){ 0 });
    assert_answer(f, "/piece", "-mesos_agent_http_authentication_file");
    agents_set_logins(f->agents, STR("Basic m"), STR("Basic a"));
    assert_answer(f, "/piece", "\"data\":\"x\"");
    stop(f);
}

/* The list is read anew once it is a few seconds old, but not for every reader. */
static void test_agent_that_is_away(void **state)
{
    (void)state;
    struct fixture *f = start();
    uint16_t port = f->agent_port, unused;
    close(peer_listen(&unused, 1));
    f->agent_port = unused;
    assert_answer(f, "/piece", " 502 ");
    assert_answer(f, "/piece", "{\"error\":\"The agent does not respond\"}");
    assert_int_equal(f->lists, 1);
    f->agent_port = port;
    f->size = 1;
    uint64_t since = uv_hrtime();
    assert_true(RUN_UNTIL(&f->loop, uv_hrtime() - since > 2100000000));
    assert_answer(f, "/piece", "\"data\":\"x\"");
    assert_int_equal(f->lists, 2);
    stop(f);
}

static void assert_rejected(struct fixture *f, uint8_t host, const char *path, const char *status)
{
    struct peer p = get_from(f, host, path);
    assert_true(peer_expect(&p, status));
    peer_close(&p);
}

static void assert_limits(const char *path, int of_client, int total)
{
    struct fixture *f = start();
    struct peer peers[LIMIT_SANDBOX_READERS];
    f->silent = true;
    for (int i = 0; i < total; i++) {
        if (i == of_client) assert_rejected(f, 1, path, " 429 ");
        peers[i] = get_from(f, (uint8_t)(1 + i / of_client), path);
    }
    assert_rejected(f, 100, path, " 503 ");
    for (int i = 0; i < total; i++) {
        assert_int_equal(peer_count(&peers[i], "HTTP"), 0);
        peer_close(&peers[i]);
    }
    stop(f); /* in the middle of it */
}

static void test_too_many_readers(void **state)
{
    (void)state;
    assert_limits("/piece", LIMIT_CLIENT_SANDBOX_READERS, LIMIT_SANDBOX_READERS);
    assert_limits("/download", LIMIT_CLIENT_DOWNLOADS, LIMIT_DOWNLOADS);
}

/* The file is not read faster than the client takes it. */
static void test_download(void **state)
{
    (void)state;
    struct fixture *f = start();
    f->size = LIMIT_SANDBOX_DOWNLOAD_BYTES + 5;
    struct peer p = get(f, "/download");
    assert_true(peer_expect(&p, "Content-Disposition: attachment"));
    assert_true(peer_expect_bytes(&p, LIMIT_SANDBOX_DOWNLOAD_BYTES));
    assert_true(peer_expect_end(&p));
    const char *body = memmem(p.in.data, p.in.len, "\r\n\r\n", 4);
    assert_int_equal(p.in.len - (size_t)(body + 4 - (char *)p.in.data), LIMIT_SANDBOX_DOWNLOAD_BYTES);
    peer_close(&p);

    p = get(f, "/download"); /* does not read, and leaves */
    for (int i = 0; i < 2000; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
    peer_reset(&p);
    f->size = 2;
    assert_answer(f, "/download", "\r\n\r\nxx");
    stop(f);
}

static void test_the_container_of_a_task_at_the_master(void **state)
{
    (void)state;
    static const char text[] = "{\"tasks\":[{\"id\":\"t\",\"framework_id\":\"f\",\"statuses\":["
                               "{\"container_status\":{\"container_id\":{\"value\":\"c\"}}}]}]}";
    struct buf out = { 0 };
    assert_int_equal(agent_find_container(str_c(text), STR("other"), STR("t"), &out), ERR_NOT_FOUND);
    assert_int_equal(agent_find_container(str_c(text), STR("f"), STR("t"), &out), 0);
    assert_string_equal(buf_cstr(&out), "{\"value\":\"c\"}");
    buf_release(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_list),
        cmocka_unit_test(test_answers),
        cmocka_unit_test(test_a_notice_in_pieces),
        cmocka_unit_test(test_usage),
        cmocka_unit_test(test_the_container_of_a_task_at_the_master),
        cmocka_unit_test(test_reading),
        cmocka_unit_test(test_agent_that_is_away),
        cmocka_unit_test(test_logins),
        cmocka_unit_test(test_download),
        cmocka_unit_test(test_too_many_readers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
