/* The registry and what /vars, /vars.json and /graphdata show of it. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/rng.h"
#include "core/base/stats.h"
#include "test/lib/vars.h"
#include "test/lib/work.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

static int write_graph(struct stats *s, struct str metrics, int64_t since_ms, struct buf *out, struct str *ret_unknown)
{
    struct stats_graph g = { .metrics = metrics, .since_ms = since_ms };
    int err = stats_begin_graph(s, &g);
    if (!err)
        while ((err = stats_copy_graph(s, &g)) > 0) continue;
    for (size_t row = 0; !err && stats_write_graph_row(&g, row, out);) row++;
    *ret_unknown = g.unknown;
    stats_graph_release(&g);
    return err;
}

static void assert_vars(struct stats *s, const char *want)
{
    struct buf b = { 0 };
    write_all_stats(s, STATS_VARS, &b);
    assert_string_equal(buf_cstr(&b), want);
    buf_release(&b);
}

static int64_t get_seven(void *arg)
{
    return 7 + *(int64_t *)arg;
}

static void test_lines_are_sorted_whole(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    assert_vars(s, "");
    stat_add(stats_int(s, "a_b"), 1);
    stat_set(stats_int(s, "a"), -2);
    stat_set_double(stats_double(s, "a-b"), 12);
    stats_string(s, "Z", str_c("text with\nlines"));
    assert_vars(s, "Z text with\\nlines\na -2\na-b 12.0\na_b 1");
    stats_string(s, "Z", STR("other"));
    stats_int(s, "0");
    assert_vars(s, "0 0\nZ other\na -2\na-b 12.0\na_b 1");
    stats_free(s);
}

static void test_strings_stay_on_their_line(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    stats_string(s, "a\nb 1", STR("\r\x1b[2J\t\\ \xc2\x85 \xe2\x80\xa8 \xc3\xbc \xe2"));
    assert_vars(s, "a_b_1 \\u000d\\u001b[2J\t\\ \\u0085 \\u2028 \xc3\xbc \xe2");
    stats_free(s);
}

static void test_names_are_normalised_if_tracked(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct stat *st = stats_int(s, "a b\"c/d.e-f");
    assert_ptr_equal(st, stats_int(s, "a_b_c/d.e-f"));
    assert_ptr_equal(st, stats_intf(s, "a_%s", "b_c/d.e-f"));
    stats_int_untracked(s, "sla_R/E/N_x:y");
    stat_set_double(stats_double_untracked(s, "sla:up"), 99.5);
    assert_vars(s, "a_b_c/d.e-f 0\nsla:up 99.5\nsla_R/E/N_x:y 0");
    stats_free(s);
}

static void test_gauges_are_asked_and_first_wins(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    int64_t one = 1, two = 2;
    stats_gauge(s, "g", get_seven, &one);
    stats_gauge(s, "g", get_seven, &two);
    stat_set_double(stats_double(s, "n"), NAN);
    assert_vars(s, "g 8\nn 0.0");
    one = 10;
    assert_vars(s, "g 17\nn 0.0");
    assert_int_equal(stat_get(stats_int(s, "g")), 17);
    stat_set_double(stats_double(s, "i"), INFINITY);
    assert_vars(s, "g 17\ni 0.0\nn 0.0");
    stats_free(s);
}

static void test_timers(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct stat_timer *t = stats_timer(s, "save", "nanos");
    assert_ptr_equal(t, stats_timer(s, "save", "nanos"));
    assert_ptr_not_equal(t, stats_timer(s, "save", "ms"));
    stat_timer_add(t, 30);
    stats_tick(s, 1000); /* no interval yet, so no rate */
    struct buf b = { 0 };
    write_all_stats(s, STATS_VARS, &b);
    assert_non_null(strstr(buf_cstr(&b), "save_events 1\nsave_events_per_sec 0.0\n"));
    stat_timer_add(t, 10);
    stat_timer_add(t, 20);
    stats_tick(s, 3000);
    buf_reset(&b);
    write_all_stats(s, STATS_VARS, &b);
    assert_string_equal(buf_cstr(&b), "save_events 3\nsave_events_per_sec 1.0\nsave_ms_per_event 0.0\nsave_ms_total 0\n"
                                      "save_ms_total_per_sec 0.0\nsave_nanos_per_event 15.0\nsave_nanos_total 60\n"
                                      "save_nanos_total_per_sec 15.0");
    stats_tick(s, 3000); /* the clock stood still */
    buf_reset(&b);
    write_all_stats(s, STATS_VARS, &b);
    assert_non_null(strstr(buf_cstr(&b), "save_events_per_sec 0.0\n"));
    buf_release(&b);
    stats_free(s);
}

static void test_sums_do_not_overflow(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct stat_timer *t = stats_timer(s, "delay", "micros");
    stat_timer_add(t, INT64_MIN);
    stats_tick(s, 1000);
    for (int i = 0; i < 4; i++) stat_timer_add(t, INT64_MAX);
    stats_tick(s, 2000);
    assert_int_equal(stat_get(stats_int(s, "delay_micros_total")), INT64_MAX);
    for (int i = 0; i < 4; i++) stat_add(stats_int(s, "n"), INT64_MIN / 2);
    assert_int_equal(stat_get(stats_int(s, "n")), INT64_MIN);
    stats_free(s);
}

static void test_stats_can_be_removed(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    for (char name[] = "a"; *name <= 'e'; ++*name) stat_add(stats_int(s, name), *name - 'a');
    stats_int_untracked(s, "sla_R/E/N:x");
    stats_tick(s, 1000);
    stats_remove(s, "e"); /* the last one, and not sorted yet */
    stats_remove(s, "none");
    assert_vars(s, "a 0\nb 1\nc 2\nd 3\nsla_R/E/N:x 0");
    stats_remove(s, "a");
    stats_remove(s, "sla_R/E/N:x");
    stats_remove(s, "a");
    assert_vars(s, "b 1\nc 2\nd 3");
    stats_tick(s, 2000);
    assert_int_equal(stat_get(stats_int(s, "a")), 0);
    assert_vars(s, "a 0\nb 1\nc 2\nd 3");
    for (char name[] = "a"; *name <= 'd'; ++*name) stats_remove(s, name);
    assert_vars(s, "");
    stats_free(s);
}

static void test_lines_stay_sorted_while_stats_come_and_go(void **state)
{
    (void)state;
    enum { NAMES = 200 };
    bool is_there[NAMES] = { false };
    struct rng g = { 1 };
    struct stats *s = stats_new();
    for (int round = 0; round < 500; round++) {
        char name[8];
        struct buf want = { 0 };
        for (uint64_t changes = rng_below(&g, 40); changes; changes--) {
            uint64_t i = rng_below(&g, NAMES);
            snprintf(name, sizeof(name), "s%03d", (int)i);
            is_there[i] = !is_there[i];
            if (is_there[i])
                stats_int(s, name);
            else
                stats_remove(s, name);
        }
        for (int i = 0; i < NAMES; i++)
            if (is_there[i]) buf_addf(&want, "%ss%03d 0", want.len ? "\n" : "", i);
        assert_vars(s, buf_cstr(&want));
        buf_release(&want);
    }
    stats_free(s);
}

static void test_every_change_shows_in_the_next_read(void **state)
{
    (void)state;
    static const int64_t values[] = { 1, 2, 10, 11, -1, 9, 0, INT64_MIN, 7 };
    struct stats *s = stats_new();
    struct stat *a = stats_int(s, "a"), *d = stats_double(s, "d");
    int64_t gauge = 0, now[3] = { 0 };
    stats_gauge(s, "g", get_seven, &gauge);
    struct rng g = { 1 };
    const char *string = NULL;
    for (int round = 0; round < 2000; round++) {
        now[rng_below(&g, 3)] = values[rng_below(&g, sizeof(values) / sizeof(values[0]))];
        stat_set(a, now[0]);
        stat_set_double(d, (double)(now[1] % 100) + 0.5);
        gauge = now[2];
        if (round % 50 == 0) {
            string = round % 100 ? "x" : "y";
            stats_string(s, "b", str_c(string));
        }

        char want[128];
        (void)snprintf(want, sizeof(want), "a %lld\nb %s\nd %.1f\ng %lld", (long long)now[0], string,
                       (double)(now[1] % 100) + 0.5, (long long)now[2] + 7);
        assert_vars(s, want);
    }
    stats_free(s);
}

static void test_json(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct buf b = { 0 };
    write_all_stats(s, STATS_PRETTY_JSON, &b);
    assert_string_equal(buf_cstr(&b), "{}");
    stat_set(stats_int(s, "n"), 5);
    stat_set_double(stats_double(s, "d"), 0.5);
    stats_string(s, "t", STR("a=\"b\""));
    buf_reset(&b);
    write_all_stats(s, STATS_JSON, &b);
    assert_string_equal(buf_cstr(&b), "{\"d\":0.5,\"n\":5,\"t\":\"a\\u003d\\\"b\\\"\"}");
    buf_reset(&b);
    write_all_stats(s, STATS_PRETTY_JSON, &b);
    assert_string_equal(buf_cstr(&b), "{\n  \"d\": 0.5,\n  \"n\": 5,\n  \"t\": \"a\\u003d\\\"b\\\"\"\n}");
    buf_release(&b);
    stats_free(s);
}

static void assert_graph(struct stats *s, struct str metrics, int64_t since, const char *want)
{
    struct buf b = { 0 };
    struct str unknown;
    assert_int_equal(write_graph(s, metrics, since, &b, &unknown), 0);
    assert_string_equal(buf_cstr(&b), want);
    buf_release(&b);
}

static void test_graph(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    stats_retain(s, 3);
    struct stat *a = stats_int(s, "a");
    stats_int_untracked(s, "hidden");
    stats_string(s, "text", STR("x"));
    assert_graph(s, STR("a"), 0, "{\"names\":[\"time\",\"a\"],\"data\":[]}");
    stat_set(a, 5);
    stats_tick(s, 1000);
    struct stat *late = stats_double(s, "late");
    stat_set_double(late, 1.5);
    stats_tick(s, 2000);
    assert_graph(s, STR("time,late,a"), 0,
                 "{\"names\":[\"time\",\"late\",\"a\"],\"data\":[[1000,0.0,5],[2000,1.5,5]]}");
    assert_graph(s, STR("a"), 1000, "{\"names\":[\"time\",\"a\"],\"data\":[[2000,5]]}");
    stat_set(a, 6);
    stats_tick(s, 3000);
    stats_tick(s, 4000); /* the first row goes */
    assert_graph(s, STR("a,,a"), 0, "{\"names\":[\"time\",\"a\",\"a\"],\"data\":[[2000,5,5],[3000,6,6],[4000,6,6]]}");
    for (int i = 5; i < 100; i++) { /* every value new: points are dropped as fast as they come */
        stat_set(a, i);
        stats_tick(s, i * 1000);
    }
    assert_graph(s, STR("a,late"), 0,
                 "{\"names\":[\"time\",\"a\",\"late\"],\"data\":[[97000,97,1.5],[98000,98,1.5],[99000,99,1.5]]}");
    struct buf b = { 0 };
    write_all_stats(s, STATS_SERIES_NAMES, &b);
    assert_string_equal(buf_cstr(&b), "[\"a\",\"late\"]");
    buf_release(&b);
    stats_free(s);
}

static void test_graph_errors(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct buf b = { 0 }, list = { 0 };
    struct str unknown;
    stats_int(s, "a");
    stats_int_untracked(s, "hidden");
    stats_tick(s, 1000);
    assert_int_equal(write_graph(s, STR("a,nope,b"), 0, &b, &unknown), ERR_NOT_FOUND);
    assert_true(str_eq(unknown, STR("nope")));
    assert_int_equal(write_graph(s, STR("hidden"), 0, &b, &unknown), ERR_NOT_FOUND);
    for (unsigned i = 0; i < LIMIT_GRAPH_METRICS; i++) buf_adds(&list, "a,");
    assert_int_equal(write_graph(s, str_c(buf_cstr(&list)), 0, &b, &unknown), 0);
    buf_adds(&list, "a");
    buf_reset(&b);
    assert_int_equal(write_graph(s, str_c(buf_cstr(&list)), 0, &b, &unknown), ERR_TOO_BIG);
    assert_int_equal(b.len, 0);
    buf_release(&b);
    buf_release(&list);
    stats_free(s);
}

static void expect_percentiles(struct stats *s, const char *want)
{
    static const char *const ranks[] = { "10_0", "50_0", "99_99" };
    struct buf b = { 0 }, vars = { 0 };
    write_all_stats(s, STATS_VARS, &vars);
    for (int i = 0; i < 3; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "x_%s_percentile ", ranks[i]);
        const char *at = strstr(buf_cstr(&vars), name);
        assert_non_null(at);
        at += strlen(name);
        buf_addf(&b, "%s%.*s", i ? " " : "", (int)strcspn(at, "\n"), at);
    }
    assert_string_equal(buf_cstr(&b), want);
    buf_release(&b);
    buf_release(&vars);
}

static void test_percentiles(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct stat_percentiles *p = stats_percentiles(s, "x");
    assert_ptr_equal(stats_percentiles(s, "x"), p);
    expect_percentiles(s, "0.0 0.0 0.0");
    for (int i = 5; i > 0; i--) stat_percentiles_add(p, 10000 * i);
    stats_tick(s, 1000);
    expect_percentiles(s, "14000.0 30000.0 49996.0");
    stat_percentiles_add(p, 7);
    stats_tick(s, 2000);
    expect_percentiles(s, "7.0 7.0 7.0");
    stats_tick(s, 3000);
    expect_percentiles(s, "0.0 0.0 0.0");
    for (int i = 0; i < 5000; i++) stat_percentiles_add(p, i < 4000 ? 1 : 2); /* more than are kept */
    stats_tick(s, 4000);
    expect_percentiles(s, "2.0 2.0 2.0");
    stats_free(s);
}

/* ---------------- batches ---------------- */

enum { MANY = 30000 };

static const char *numbered(uint64_t i)
{
    static char name[64];
    (void)snprintf(name, sizeof(name), "resources_per_role_total_consumed_%06d", (int)i);
    return name;
}

static struct stats *many_stats(uint32_t n)
{
    struct stats *s = stats_new();
    for (uint64_t i = 0; i < n; i++) stat_set(stats_int(s, numbered(i * 7919 % n)), 1);
    return s;
}

static void test_batches_join_to_one_document(void **state)
{
    (void)state;
    static const struct {
        const char *begin, *before, *after, *separator, *end;
    } forms[] = { [STATS_VARS] = { "", "", " 1", "\n", "" },
                  [STATS_JSON] = { "{", "\"", "\":1", ",", "}" },
                  [STATS_PRETTY_JSON] = { "{", "\n  \"", "\": 1", ",", "\n}" },
                  [STATS_SERIES_NAMES] = { "[", "\"", "\"", ",", "]" } };
    struct stats *s = many_stats(MANY);
    for (enum stats_format f = STATS_VARS; f <= STATS_SERIES_NAMES; f++) {
        struct buf got = { 0 }, want = { 0 };
        for (uint32_t i = 0; i < MANY; i++)
            buf_addf(&want, "%s%s%s%s", i ? forms[f].separator : forms[f].begin, forms[f].before, numbered(i),
                     forms[f].after);
        buf_adds(&want, forms[f].end);
        write_all_stats(s, f, &got);
        assert_true(strcmp(buf_cstr(&got), buf_cstr(&want)) == 0);
        assert_true(got.len <= stats_text_bytes(s));
        buf_release(&got);
        buf_release(&want);
    }
    for (uint32_t i = 0; i < MANY; i++) stats_remove(s, numbered(i));
    assert_int_equal(stats_text_bytes(s), 0);
    stats_free(s);
}

static void test_stats_come_and_go_between_batches(void **state)
{
    (void)state;
    static bool was_removed[MANY];
    struct rng g = { 1 };
    struct stats *s = many_stats(MANY);
    struct stats_cursor cursor = { 0 };
    struct buf vars = { 0 };
    while (stats_write(s, STATS_VARS, &cursor, &vars)) {
        uint64_t last = strtoull(strrchr(buf_cstr(&vars), '_') + 1, NULL, 10), from = rng_below(&g, MANY - 500);
        for (uint64_t i = 0; i <= 500; i++) {
            uint64_t victim = i < 500 ? from + i : last;
            stats_remove(s, numbered(victim));
            was_removed[victim] = true;
        }
        for (int i = 0; i < 200; i++) stats_int(s, numbered(rng_below(&g, MANY)));
    }

    long next = 0;
    for (const char *at = buf_cstr(&vars); (at = strstr(at, "consumed_")); next++) {
        at += strlen("consumed_");
        long shown = strtol(at, NULL, 10);
        assert_true(shown >= next);
        for (; next < shown; next++) assert_true(was_removed[next]);
    }
    for (; next < MANY; next++) assert_true(was_removed[next]);
    buf_release(&vars);
    stats_cursor_release(&cursor);
    stats_free(s);
}

static void test_a_tick_is_shown_when_it_is_complete(void **state)
{
    (void)state;
    struct stats *s = many_stats(MANY);
    struct stat *a = stats_int(s, "a"), *z = stats_int(s, "z");
    stats_retain(s, 1);
    stats_tick(s, 1000);
    while (stats_continue_tick(s)) continue;

    stat_set(a, 1);
    stat_set(z, 2);
    stats_tick(s, 2000);
    stats_tick(s, 3000); /* skipped */
    assert_graph(s, STR("a,z"), 0, "{\"names\":[\"time\",\"a\",\"z\"],\"data\":[[1000,0,0]]}");
    for (uint32_t i = 0; i < MANY; i++) stats_remove(s, numbered(i));
    assert_false(stats_continue_tick(s));
    assert_graph(s, STR("a,z"), 0, "{\"names\":[\"time\",\"a\",\"z\"],\"data\":[[2000,1,2]]}");
    stats_free(s);
}

static void test_a_long_graph_is_copied_in_batches(void **state)
{
    (void)state;
    enum { TICKS = 20000 };
    struct stats *s = stats_new();
    struct buf want = { 0 }, got = { 0 };
    stats_retain(s, TICKS);
    buf_adds(&want, "{\"names\":[\"time\",\"a\"],\"data\":[");
    for (int i = 1; i <= TICKS; i++) {
        stat_set(stats_int(s, "a"), i / 7);
        stats_tick(s, i);
        buf_addf(&want, "[%d,%d]%s", i, i / 7, i < TICKS ? "," : "]}");
    }
    assert_graph(s, STR("a"), 0, buf_cstr(&want));

    struct stats_graph expiring = { .metrics = STR("a") }, removed = expiring;
    assert_int_equal(stats_begin_graph(s, &expiring), 0);
    assert_int_equal(stats_copy_graph(s, &expiring), 1);
    for (int i = 1; i < TICKS; i++) stats_tick(s, TICKS + i);
    assert_int_equal(stats_copy_graph(s, &expiring), 0);
    for (size_t row = 0; stats_write_graph_row(&expiring, row, &got);) row++;
    assert_null(strstr(buf_cstr(&got), "[19999,"));
    assert_string_equal(strrchr(buf_cstr(&got), '['), "[20000,2857]]}");

    assert_int_equal(stats_begin_graph(s, &removed), 0);
    assert_int_equal(stats_copy_graph(s, &removed), 1);
    stats_remove(s, "a");
    assert_int_equal(stats_copy_graph(s, &removed), ERR_NOT_FOUND);
    stats_graph_release(&expiring);
    stats_graph_release(&removed);
    buf_release(&want);
    buf_release(&got);
    stats_free(s);
}

static void ignore_stat(const struct stat_view *v, void *arg)
{
    (void)v;
    (void)arg;
}

/* The most work of one call, after a stat has been added and another removed. */
static uint64_t worst_call(uint32_t n)
{
    enum { EACH = STATS_SERIES_NAMES + 1, TICK };
    struct stats *s = many_stats(n);
    uint64_t worst = 0;
    for (uint32_t kind = STATS_VARS; kind <= TICK; kind++) {
        struct stats_cursor cursor = { 0 };
        struct buf out = { 0 };
        uint64_t before = work_done();
        stats_remove(s, numbered(kind));
        stats_int(s, numbered(n + kind));
        if (kind == TICK) stats_tick(s, 1000);
        for (bool more = true; more; before = work_done()) {
            more = kind == TICK   ? stats_continue_tick(s)
                   : kind == EACH ? stats_each(s, &cursor, ignore_stat, NULL)
                                  : stats_write(s, (enum stats_format)kind, &cursor, &out);
            if (work_done() - before > worst) worst = work_done() - before;
        }
        stats_cursor_release(&cursor);
        buf_release(&out);
    }
    stats_free(s);
    return worst;
}

static void test_the_work_of_a_call_does_not_grow(void **state)
{
    (void)state;
    uint64_t small = worst_call(MANY);
    assert_in_range(worst_call(4 * MANY), 0, small + small / 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines_are_sorted_whole),
        cmocka_unit_test(test_strings_stay_on_their_line),
        cmocka_unit_test(test_names_are_normalised_if_tracked),
        cmocka_unit_test(test_gauges_are_asked_and_first_wins),
        cmocka_unit_test(test_timers),
        cmocka_unit_test(test_sums_do_not_overflow),
        cmocka_unit_test(test_stats_can_be_removed),
        cmocka_unit_test(test_lines_stay_sorted_while_stats_come_and_go),
        cmocka_unit_test(test_every_change_shows_in_the_next_read),
        cmocka_unit_test(test_json),
        cmocka_unit_test(test_percentiles),
        cmocka_unit_test(test_graph),
        cmocka_unit_test(test_graph_errors),
        cmocka_unit_test(test_batches_join_to_one_document),
        cmocka_unit_test(test_stats_come_and_go_between_batches),
        cmocka_unit_test(test_a_tick_is_shown_when_it_is_complete),
        cmocka_unit_test(test_a_long_graph_is_copied_in_batches),
        cmocka_unit_test(test_the_work_of_a_call_does_not_grow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
