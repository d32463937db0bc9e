/* What people give to aurora_admin: lists of hosts, durations, percentages, sizes, instances. */
#include "admin/client/operator/admin.h"
#include "admin/client/lib/keys.h"
#include "admin/client/verbs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <cmocka.h>

static struct buf why;

static void check_hosts(enum status st, const struct hosts *h, const char *expected)
{
    struct buf out = { 0 };
    assert_int_equal(st, STATUS_OK);
    for (uint32_t i = 0; i < h->n; i++) buf_addf(&out, "%s%.*s", i ? " " : "", STR_ARG(h->v[i]));
    assert_string_equal(buf_cstr(&out), expected);
    buf_release(&out);
}

static void test_lists_of_hosts(void **state)
{
    (void)state;
    struct hosts h;
    check_hosts(hosts_read("b", NULL, &h), &h, "b");
    check_hosts(hosts_read(",b, a ,,b,ab,", NULL, &h), &h, "a ab b");
    assert_true(hosts_have(&h, STR("ab")));
    assert_false(hosts_have(&h, STR("abc")));
    check_hosts(hosts_read(NULL, NULL, &h), &h, "");
    assert_false(hosts_have(&h, STR("a")));
    assert_int_equal(hosts_read("", NULL, &h), STATUS_CRASH);
    assert_int_equal(hosts_read(" , ,", NULL, &h), STATUS_CRASH);
}

static enum status read_text(const char *text, struct hosts *h)
{
    char path[] = "/tmp/aurora-hosts-XXXXXX";
    int fd = mkstemp(path);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
    enum status st = hosts_read(NULL, path, h);
    unlink(path);
    return st;
}

static void test_files_of_hosts(void **state)
{
    (void)state;
    struct hosts h;
    check_hosts(read_text("b\na", &h), &h, "a b");
    check_hosts(read_text("\n\r\n  b\r\na\t\r\nb\n\n", &h), &h, "a b");
    assert_int_equal(read_text("", &h), STATUS_CRASH);
    assert_int_equal(read_text(" \r\n\n", &h), STATUS_CRASH);
    assert_int_equal(hosts_read(NULL, "/nowhere/hosts", &h), STATUS_CRASH);
    assert_int_equal(hosts_read(NULL, "/tmp", &h), STATUS_CRASH);
    assert_int_equal(hosts_read("a", "/nowhere/hosts", &h), STATUS_CRASH);
}

static void test_many_hosts(void **state)
{
    (void)state;
    enum { N = 10000 };
    struct buf text = { 0 };
    struct hosts h;
    for (int i = N; i-- > 0;) buf_addf(&text, "host-%05d.example.com\n", i);
    assert_int_equal(read_text(buf_cstr(&text), &h), STATUS_OK);
    assert_int_equal(h.n, N);
    assert_true(str_eq(h.v[N - 1], STR("host-09999.example.com")));
    buf_release(&text);
}

static void test_durations(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t seconds;
    } right[] = { { "0s", 0 },           { "90s", 90 },    { "1h30m", 5400 },
                  { "1d2h3m4s", 93784 }, { "7d", 604800 }, { "1d1s", 86401 } };
    static const char *const wrong[] = { "", "s", "30", "1x", "soon", "-1s", "1,5h", "1h30", "1h1h", "99999999999s" };
    int64_t v;
    for (unsigned i = 0; i < sizeof(right) / sizeof(*right); i++) {
        assert_true(parse_duration(right[i].text, &v, &why));
        assert_int_equal(v, right[i].seconds);
    }
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
        if (parse_duration(wrong[i], &v, &why)) fail_msg("accepted: '%s'", wrong[i]);
}

static void test_percentages(void **state)
{
    (void)state;
    static const char *const wrong[] = { "", "0", "-1", "100.01", "101", "half", "50%", "nan", "inf" };
    double v;
    assert_true(parse_percentage("100", &v, &why));
    assert_true(parse_percentage("0.01", &v, &why));
    assert_true(v == 0.01);
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
        if (parse_percentage(wrong[i], &v, &why)) fail_msg("accepted: '%s'", wrong[i]);
}

static void test_instances(void **state)
{
    (void)state;
    static const char *const wrong[] = {
        "", ",", "1,", ",1", "1,,2", "3-1", "-1", "1-", "a", "0-1000000", "2147483648"
    };
    struct job_key k = { 0 };
    assert_true(parse_instance_list("7,0-2,1-3,7", &k, &why));
    assert_int_equal(k.n_instances, 5);
    assert_int_equal(k.instances[4], 7);
    assert_true(parse_instance_list("2147483647", &k, &why));
    assert_int_equal(k.instances[0], 2147483647);
    assert_true(parse_instance_list("0-999999", &k, &why));
    assert_int_equal(k.n_instances, 1000000);
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
        if (parse_instance_list(wrong[i], &k, &why)) fail_msg("accepted: '%s'", wrong[i]);
}

/* The status of `aurora_admin set_quota west www CPU RAM 1GB`. */
static enum status quota(const char *cpus, const char *ram)
{
    char *argv[] = { "west", "www", (char *)cpus, (char *)ram, "1GB" };
    bool done;
    return options_parse(&admin_set_quota, 5, argv, &done);
}

static void test_sizes_and_statuses(void **state)
{
    (void)state;
    static const char *const right[] = { "1GB", "1gb", "1.5g", "512MB", "100k", "2TB", "0mb" };
    static const char *const wrong[] = {
        "1024", "1XB", "GB", "", "1,5GB", "-1GB", "1.5.5GB", "1e9TB", "9999999999999TB"
    };
    client.is_admin = true;
    client.command = "aurora_admin set_quota";
    for (unsigned i = 0; i < sizeof(right) / sizeof(*right); i++) assert_int_equal(quota("1", right[i]), STATUS_OK);
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) assert_int_equal(quota("1", wrong[i]), STATUS_CRASH);
    assert_int_equal(quota("one", "1GB"), STATUS_CRASH);
    assert_int_equal(quota("--nothing", "1GB"), STATUS_USAGE);
    assert_int_equal(quota("-1", "1GB"), STATUS_OK); /* the scheduler refuses it */
}

static int release(void **state)
{
    (void)state;
    buf_release(&why);
    arena_release(&client.arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lists_of_hosts),     cmocka_unit_test(test_files_of_hosts),
        cmocka_unit_test(test_many_hosts),         cmocka_unit_test(test_durations),
        cmocka_unit_test(test_percentages),        cmocka_unit_test(test_instances),
        cmocka_unit_test(test_sizes_and_statuses),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
