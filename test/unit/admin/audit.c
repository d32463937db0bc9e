/* The lines about changes: their text, their file, and the address behind proxies. */
#include "admin/api/auth/audit.h"

#include "admin/api/auth/proxies.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

struct fixture {
    uv_loop_t loop;
    struct stats *stats;
    struct audit *audit;
    char dir[32], path[64], moved[64];
    struct buf log, err;
};

static void keep_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    buf_addf(arg, "%s\n", line);
}

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    uv_loop_init(&f->loop);
    f->stats = stats_new();
    strcpy(f->dir, "/tmp/admin_audit.XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    (void)snprintf(f->path, sizeof(f->path), "%s/audit.log", f->dir);
    (void)snprintf(f->moved, sizeof(f->moved), "%s/audit.log.1", f->dir);
    logline_set_sink(keep_line, &f->log);
    *state = f;
    return 0;
}

static void close_audit(struct fixture *f)
{
    uv_run(&f->loop, UV_RUN_DEFAULT);
    audit_free(f->audit);
    f->audit = NULL;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    close_audit(f);
    logline_set_sink(NULL, NULL);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    stats_free(f->stats);
    buf_release(&f->log);
    buf_release(&f->err);
    unlink(f->path);
    unlink(f->moved);
    assert_int_equal(rmdir(f->dir), 0);
    free(f);
    return 0;
}

static void record(struct fixture *f, const char *job)
{
    struct audit_entry e = { .user = STR("bob"),
                             .client = { { [10] = 0xff, 0xff, 10, 1, 2, 3 } },
                             .method = STR("killTasks"),
                             .job = str_c(job),
                             .outcome = STR("OK") };
    audit_write(f->audit, &e);
}

/* How often the file contains the text. */
static unsigned count_in(const char *path, const char *text)
{
    struct buf b = { 0 };
    FILE *file = fopen(path, "r");
    if (!file) return 0;
    for (int c; (c = fgetc(file)) != EOF;) buf_addc(&b, (char)c);
    (void)fclose(file);
    unsigned n = 0;
    for (const char *at = buf_cstr(&b); (at = strstr(at, text)); at++) n++;
    buf_release(&b);
    return n;
}

static void lines_are_in_the_log_and_in_the_file(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(audit_new(&f->loop, f->path, f->stats, &f->audit, &f->err), 0);
    record(f, "www/prod/a");
    record(f, "x y\nuser=root");
    assert_true(RUN_UNTIL(&f->loop, count_in(f->path, "\n") == 2));
    static const char line[] = " user=bob address=10.1.2.3 method=killTasks job=www/prod/a outcome=OK\n";
    assert_non_null(strstr(buf_cstr(&f->log), line));
    assert_int_equal(count_in(f->path, line), 1);
    assert_int_equal(count_in(f->path, "job=\"x y\\nuser=root\" outcome=OK\n"), 1);
}

static void a_renamed_file_is_replaced(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(audit_new(&f->loop, f->path, f->stats, &f->audit, &f->err), 0);
    record(f, "a");
    assert_true(RUN_UNTIL(&f->loop, count_in(f->path, "job=a ") == 1));
    assert_int_equal(rename(f->path, f->moved), 0);
    record(f, "b"); /* perhaps under way to the old file */
    audit_reopen(f->audit);
    record(f, "c");
    close_audit(f);
    assert_int_equal(count_in(f->moved, "job=a "), 1);
    assert_int_equal(count_in(f->moved, "job=b ") + count_in(f->path, "job=b "), 1);
    assert_int_equal(count_in(f->path, "job=c "), 1);
}

static void what_a_full_disk_does_not_take_is_kept_up_to_a_limit(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(audit_new(&f->loop, "/dev/full", f->stats, &f->audit, &f->err), 0);
    struct stat *dropped = stats_int(f->stats, "audit_lines_dropped");
    logline_set_level(LOG_ERROR);
    size_t line = strlen("2026-12-23T00:00:00.000Z user=bob address=10.1.2.3 method=killTasks job=a outcome=OK\n");
    for (size_t i = 0; i < LIMIT_AUDIT_BYTES / line; i++) record(f, "a");
    assert_int_equal(stat_get(dropped), 0);
    record(f, "a");
    assert_int_equal(stat_get(dropped), 1);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    logline_set_level(LOG_INFO);
    assert_non_null(strstr(buf_cstr(&f->log), "audit-failed file=/dev/full error=\"No space left on device\""));
    audit_free(f->audit);
    f->audit = NULL;
}

static void a_file_that_cannot_be_opened(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(audit_new(&f->loop, f->dir, f->stats, &f->audit, &f->err), ERR_IO);
    assert_non_null(strstr(buf_cstr(&f->err), "flag -audit_log: cannot write to "));
}

/* ---------------- proxies ---------------- */

static void the_client_behind_proxies(void **state)
{
    (void)state;
    static const struct str trusted[] = { { "10.0.0.0/8", 10 }, { "192.0.2.7", 9 }, { "2001:db8::/33", 13 } };
    static const struct {
        const char *peer, *first, *second, *client;
    } rows[] = {
        { "10.1.2.3", NULL, NULL, "10.1.2.3" },
        { "10.1.2.3", "198.51.100.1", NULL, "198.51.100.1" },
        { "11.1.2.3", "198.51.100.1", NULL, "11.1.2.3" }, /* not a proxy */
        { "192.0.2.7", "198.51.100.1", NULL, "198.51.100.1" },
        { "192.0.2.8", "198.51.100.1", NULL, "192.0.2.8" },
        { "::ffff:10.1.2.3", "198.51.100.1", NULL, "198.51.100.1" },
        { "10.1.2.3", "1.1.1.1, 198.51.100.1, 10.9.9.9", NULL, "198.51.100.1" }, /* 1.1.1.1 is what the client says */
        { "10.1.2.3", "1.1.1.1", "198.51.100.1,10.9.9.9", "198.51.100.1" },
        { "10.1.2.3", "198.51.100.1", "10.9.9.9", "198.51.100.1" },
        { "10.1.2.3", "10.7.7.7, 10.8.8.8", NULL, "10.7.7.7" },
        { "10.1.2.3", "1.1.1.1, unknown, 10.9.9.9", NULL, "10.9.9.9" },
        { "10.1.2.3", "", NULL, "10.1.2.3" },
        { "2001:db8::1", "2001:db9::5", NULL, "2001:db9::5" },
        { "2001:db8:8000::1", "2001:db9::5", NULL, "2001:db8:8000::1" }, /* differs in the 33rd bit */
    };
    struct proxies p;
    struct str bad;
    char text[ADDR_TEXT_MAX];
    assert_int_equal(proxies_init(&p, trusted, 3, &bad), 0);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct http_header headers[] = { { STR("x-forwarded-for"), str_c(rows[i].first) },
                                         { STR("X-Forwarded-For"), str_c(rows[i].second) } };
        struct http_request r = { .headers = headers, .n_headers = (rows[i].first != NULL) + (rows[i].second != NULL) };
        assert_int_equal(addr_parse(rows[i].peer, 80, &r.peer), 0);
        assert_string_equal(ip_text(proxies_client(&p, &r), text), rows[i].client);
    }
    proxies_release(&p);
}

static void what_is_no_network(void **state)
{
    (void)state;
    static const char *const rows[] = {
        "", "proxy", "10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "::/129", "10.0.0.0/8/8"
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct proxies p;
        struct str bad, text = str_c(rows[i]);
        assert_int_equal(proxies_init(&p, &text, 1, &bad), ERR_INVALID);
        assert_true(str_eq(bad, text));
        proxies_release(&p);
    }
}

#define AUDIT_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        AUDIT_TEST(lines_are_in_the_log_and_in_the_file),
        AUDIT_TEST(a_renamed_file_is_replaced),
        AUDIT_TEST(what_a_full_disk_does_not_take_is_kept_up_to_a_limit),
        AUDIT_TEST(a_file_that_cannot_be_opened),
        cmocka_unit_test(the_client_behind_proxies),
        cmocka_unit_test(what_is_no_network),
    };
    return cmocka_run_group_tests_name("admin/api/auth: audit", tests, NULL, NULL);
}
