/* Cron schedules: what is accepted, how it is printed, and when it comes next in a time zone. */
#include "core/base/err.h"
#include "core/cron/schedule.h"
#include "core/cron/zone_rule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---------------- the grammar ---------------- */

static const char *const good[][2] = {
    { "* * * * *", "* * * * *" },
    { "0,1-57,58 * * * *", "0-58 * * * *" },
    { "*/60 * * * *", "0 * * * *" },
    { "*/2147483647 * * * *", "0 * * * *" },
    { "1, * * * *", "1 * * * *" },
    { "1,,2 * * * *", "1-2 * * * *" },
    { "*,1 * * * *", "* * * * *" },
    { "0  0\t*  *  *", "0 0 * * *" },
    { "00 01 * * *", "0 1 * * *" },
    { "5-59/10 * * * *", "5,15,25,35,45,55 * * * *" },
    { "0-59/58 * * * *", "0,58 * * * *" },
    { "1-5,7,9-11 0-23 * * 1-5", "1-5,7,9-11 * * * 1-5" },
    { "0 0 1-31 * 0", "0 0 * * 0" },
    { "0 0 1 * 0-6", "0 0 1 * *" },
    { "0 0 */3 * *", "0 0 1,4,7,10,13,16,19,22,25,28,31 * *" },
    { "0 12 * FEB,mar FRI-SAT", "0 12 * 2-3 5-6" },
    { "1 1 * JAN,FEB-DEC *", "1 1 * * *" },
    { "0 0 * 1JAN *", "0 0 * 11 *" },
    { "* * 30 2 *", "* * 30 2 *" },
};

static const char *const bad[] = {
    "",
    " ",
    "x",
    "@reboot",
    "* * * * 8",
    "* * * * FRI-MON",
    "0 0 */2 * 1",
    "0 0 * * mondays",
    "* * * *",
    "* * * * * *",
    "* * **",
    "60 * * * *",
    "* 24 * * *",
    "* * 0 * *",
    "* * 32 * *",
    "* * * 0 *",
    "* * * 13 *",
    "5-1 * * * *",
    "*/0 * * * *",
    "0-59/0 * * * *",
    "1/2/3 * * * *",
    "1-2-3 * * * *",
    "-1 * * * *",
    "1- * * * *",
    "*/ * * * *",
    "** * * * *",
    ", * * * *",
    "* * L * *",
    "* * ? * *",
    "* * * * 1#2",
    "4294967296 * * * *",
    "*/2147483648 * * * *",
    "* * * MON *",
};

static void the_grammar(void **state)
{
    (void)state;
    struct schedule s;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        struct buf b = { 0 };
        if (schedule_parse(str_c(good[i][0]), &s) != 0) fail_msg("refused: %s", good[i][0]);
        schedule_print(&s, &b);
        assert_string_equal(buf_cstr(&b), good[i][1]);
        buf_release(&b);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        if (schedule_parse(str_c(bad[i]), &s) != ERR_INVALID) fail_msg("accepted: %s", bad[i]);
    assert_int_equal(schedule_parse((struct str){ "1\0 * * * *", 10 }, &s), ERR_INVALID);
}

static void crontab_spellings_are_stored_as_auroras(void **state)
{
    (void)state;
    static const char *const v[][2] = {
        { "@daily", "0 0 * * *" },
        { " @Hourly\n", "0 * * * *" },
        { "@weekly", "0 0 * * 0" },
        { "@annually", "0 0 1 1 *" },
        { " 0 3 * * * ", "0 3 * * *" },
        { "*/5 3 * * 7", "*/5 3 * * 0" },
        { "0 3 * * SAT-SUN", "0 3 * * 0,6" },
        { "0 3 1 * MON-SUN", "0 3 1 * *" },
        { "0 3 * * 1-7/2", "0 3 * * 0-1,3,5" },
        { "0 3 * June monday-FRI", "0 3 * 6 1-5" },
        { "5/20 0-12/12 * * *", "5,25,45 0,12 * * *" },
        { "30 4 1,15 * 5", "30 4 1,15 * *,,5" },
    };
    struct arena a = { 0 };
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        struct schedule typed, stored;
        assert_string_equal(schedule_portable(str_c(v[i][0]), &a).p, v[i][1]);
        assert_string_equal(schedule_portable(str_c(v[i][1]), &a).p, v[i][1]);
        assert_int_equal(schedule_parse(str_c(v[i][0]), &typed), 0);
        assert_int_equal(schedule_parse(str_c(v[i][1]), &stored), 0);
        assert_memory_equal(&typed, &stored, offsetof(struct schedule, is_frequent) + 1);
    }
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
        assert_string_equal(schedule_portable(str_c(good[i][0]), &a).p, good[i][0]);
    arena_release(&a);
}

static void some_schedules_never_come(void **state)
{
    (void)state;
    static const struct {
        const char *schedule;
        bool comes;
    } v[] = {
        { "0 0 30 2 *", false }, { "0 0 31 2,4,6,9,11 *", false }, { "0 0 29 2 *", true }, { "0 0 31 4-5 *", true }
    };
    struct arena a = { 0 };
    struct zone utc;
    zone_fixed(0, &utc, &a);
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        struct schedule s;
        assert_int_equal(schedule_parse(str_c(v[i].schedule), &s), 0);
        assert_int_equal(schedule_has_days(&s), v[i].comes);
        assert_int_equal(schedule_next(&s, &utc, 0) >= 0, v[i].comes);
    }
    arena_release(&a);
}

/* ---------------- time zones ---------------- */

static struct str read_file(const char *path, struct arena *a)
{
    char *data = arena_alloc(a, 1 << 16);
    FILE *f = fopen(path, "re");
    assert_non_null(f);
    size_t n = fread(data, 1, 1 << 16, f);
    (void)fclose(f);
    return (struct str){ data, (uint32_t)n };
}

static struct str zone_file(const char *name, struct arena *a)
{
    char path[128];
    snprintf(path, sizeof(path), "test/data/cron/zoneinfo/%s", name);
    return read_file(path, a);
}

static bool is_near_change(const struct zone *z, int64_t ms)
{
    return zone_find(z, ms / 1000 - 3600) != zone_find(z, ms / 1000 + 3600);
}

/* The next times after each other, as Quartz gives them. Within an hour of a change of the clock, crontab's rules apply
 * instead: see daylight_saving_time(). */
static void check_line(char *line, const struct zone *z)
{
    char *end, *schedule = strtok(line, "|"), *after = strtok(NULL, "|"), *times = strtok(NULL, "|");
    struct schedule s;
    assert_int_equal(schedule_parse(str_c(schedule), &s), 0);
    int64_t at = strtoll(after, NULL, 10) * 1000;
    for (; *times && *times != '\n'; times = end) {
        int64_t want = strtoll(times, &end, 10) * 1000, next = schedule_next(&s, z, at);
        if (next != want && !is_near_change(z, next < want ? next : want))
            fail_msg("%s after %lld: %lld, not %lld", schedule, (long long)at, (long long)next, (long long)want);
        at = want;
    }
}

static void the_next_times_are_those_of_quartz(void **state)
{
    (void)state;
    struct arena a = { 0 };
    struct zone z = { 0 };
    char line[1024], name[sizeof(line)] = "";
    int lines = 0;
    FILE *f = fopen("test/data/cron/next.txt", "re");
    assert_non_null(f);
    for (; fgets(line, sizeof(line), f); lines++) {
        if (*line == '#') continue;
        char *rest = strchr(line, '|');
        *rest = 0;
        if (strcmp(line, name) != 0) assert_int_equal(zone_read(zone_file(line, &a), &z, &a), 0);
        snprintf(name, sizeof(name), "%s", line);
        check_line(rest + 1, &z);
    }
    (void)fclose(f);
    assert_true(lines > 300);
    arena_release(&a);
}

static void daylight_saving_time(void **state)
{
    (void)state;
    /* Berlin in 2026: on 29 March 02:00 becomes 03:00, and on 25 October 03:00 becomes 02:00. */
    enum { SPRING = 1774746000, AUTUMN = 1792890000, DAY = 1440 };
    static const struct {
        const char *schedule;
        int64_t change, runs[4]; /* in minutes after the change; the search starts at -61 */
    } v[] = {
        { "*/30 * * * *", AUTUMN, { -60, -30, 0, 30 } },
        { "@hourly", AUTUMN, { -60, 0, 60, 120 } },
        { "15 0-23 * * *", AUTUMN, { -45, 15, 75, 135 } },
        { "*/30 2 * * *", AUTUMN, { -60, -30, 0, 30 } },
        { "30 2 * * *", AUTUMN, { -30, DAY + 30, 2 * DAY + 30, 3 * DAY + 30 } },
        { "0 2,3 * * *", AUTUMN, { -60, 60, DAY, DAY + 60 } },
        { "15 * * * *", SPRING, { -45, 15, 75, 135 } },
        { "30 2 * * *", SPRING, { 0, DAY - 30, 2 * DAY - 30, 3 * DAY - 30 } },
        { "0,30 2,3 * * *", SPRING, { 0, 30, DAY - 60, DAY - 30 } },
        { "30 2 * * MON-SAT", SPRING, { DAY - 30, 2 * DAY - 30, 3 * DAY - 30, 4 * DAY - 30 } },
        { "0 3 1 * MON", SPRING, { DAY, 3 * DAY, 8 * DAY, 15 * DAY } },
    };
    struct arena a = { 0 };
    struct zone z;
    assert_int_equal(zone_read(zone_file("Europe/Berlin", &a), &z, &a), 0);
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        struct schedule s;
        assert_int_equal(schedule_parse(str_c(v[i].schedule), &s), 0);
        /* From every minute on the way, as a new leader would ask. */
        for (int64_t at = -61, k = 0; at < v[i].runs[3]; at++) {
            k += at == v[i].runs[k];
            int64_t next = (schedule_next(&s, &z, (v[i].change + at * 60) * 1000) / 1000 - v[i].change) / 60;
            if (next != v[i].runs[k]) fail_msg("%s after minute %d: %d", v[i].schedule, (int)at, (int)next);
        }
    }
    arena_release(&a);
}

static void a_time_on_the_minute_is_not_after_itself(void **state)
{
    (void)state;
    struct arena a = { 0 };
    struct zone utc;
    struct schedule s;
    zone_fixed(0, &utc, &a);
    assert_int_equal(schedule_parse(STR("* * * * *"), &s), 0);
    assert_int_equal(schedule_next(&s, &utc, 59999), 60000);
    assert_int_equal(schedule_next(&s, &utc, 60000), 120000);
    assert_int_equal(schedule_next(&s, &utc, -1), 0);
    arena_release(&a);
}

static void a_damaged_file_is_refused(void **state)
{
    (void)state;
    struct arena a = { 0 };
    struct zone z;
    struct str file = zone_file("Europe/Berlin", &a);
    for (uint32_t n = 0; n < file.n; n++) {
        char *copy = memcpy(xmalloc(n), file.p, n); /* a read beyond the end would be noticed */
        assert_int_equal(zone_read((struct str){ copy, n }, &z, &a), ERR_INVALID);
        free(copy);
    }
    for (uint32_t i = 0; i < file.n; i++) { /* any byte may be wrong: no crash */
        char *copy = memcpy(xmalloc(file.n), file.p, file.n);
        copy[i] = (char)(copy[i] ^ 0x85);
        (void)zone_read((struct str){ copy, file.n }, &z, &a);
        free(copy);
    }
    arena_release(&a);
}

static void a_file_of_the_first_version(void **state)
{
    (void)state;
    struct arena a = { 0 };
    struct zone z;
    struct str file = zone_file("Europe/Berlin", &a);
    ((char *)file.p)[4] = 0;
    assert_int_equal(zone_read(file, &z, &a), 0);
    assert_int_equal(z.periods[zone_find(&z, 1782000000)].offset, 7200); /* June 2026 */
    arena_release(&a);
}

/* ---------------- rules ---------------- */

static void rules(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t year;
        struct zone_period first, second;
    } v[] = {
        { "CET-1CEST,M3.5.0,M10.5.0/3", 2026, { 1774746000, 7200 }, { 1792890000, 3600 } },
        { "AEST-10AEDT,M10.1.0,M4.1.0/3", 2026, { 1775318400, 36000 }, { 1791043200, 39600 } },
        { "<-02>2<-01>,M3.5.0/-1,M10.5.0/0", 2026, { 1774746000, -3600 }, { 1792890000, -7200 } },
        { "A0B,J60/0,J365/0", 2024, { 1709251200, 3600 }, { 1735599600, 0 } }, /* 1 March, 31 December */
        { "A0B,59/0,J1/0", 2024, { 1704063600, 0 }, { 1709164800, 3600 } },    /* 29 February, 1 January */
    };
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        struct zone_rule r;
        struct zone_period p[2];
        assert_int_equal(zone_rule_parse(str_c(v[i].text), &r), 0);
        zone_rule_changes(&r, v[i].year, p);
        assert_int_equal(p[0].begin, v[i].first.begin);
        assert_int_equal(p[0].offset, v[i].first.offset);
        assert_int_equal(p[1].begin, v[i].second.begin);
        assert_int_equal(p[1].offset, v[i].second.offset);
    }
    static const char *const wrong[] = { "",
                                         "CET",
                                         "-1",
                                         "CET-1CEST",
                                         "CET-1CEST,M3.5.0",
                                         "CET-1x1",
                                         "C-1D,M13.1.0,J1",
                                         "C-1D,M3.6.0,J1",
                                         "C-1D,J0,J1",
                                         "C-1D,J1,J2x",
                                         "<C-1",
                                         "C-168",
                                         "C-1:60",
                                         "C-1D,M3.1.0/168,J1" };
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct zone_rule r;
        if (zone_rule_parse(str_c(wrong[i]), &r) != ERR_INVALID) fail_msg("accepted: %s", wrong[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_grammar),
        cmocka_unit_test(crontab_spellings_are_stored_as_auroras),
        cmocka_unit_test(daylight_saving_time),
        cmocka_unit_test(some_schedules_never_come),
        cmocka_unit_test(the_next_times_are_those_of_quartz),
        cmocka_unit_test(a_time_on_the_minute_is_not_after_itself),
        cmocka_unit_test(a_damaged_file_is_refused),
        cmocka_unit_test(a_file_of_the_first_version),
        cmocka_unit_test(rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
