/* The list of restic's snapshots, and the input of a child. test/e2e/test_offsite.py runs restic itself. */
#include "admin/server/config/offsite_file.h"
#include "admin/server/offsite/layout.h"
#include "admin/server/offsite/locks.h"
#include "admin/server/process/child.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cmocka.h>

#define DIGITS "0123456789abcdef"
#define SNAPSHOT(time, tags) "{\"id\":\"" DIGITS DIGITS DIGITS DIGITS "\",\"time\":\"" time "\",\"tags\":[" tags "]},"

static atomic_bool never;

static void copies_of_format_1_are_sorted_across_zones(void **state)
{
    (void)state;
    /* clang-format off */
    struct str list = STR("["
        SNAPSHOT("1970-01-01T05:30:01.5+05:30", "\"aurora=1\",\"item=volume/a/b/c/12\",\"bytes=7\"")
        SNAPSHOT("1970-01-01T00:00:02Z", "\"aurora=1\",\"item=directory/a/b/3\",4")
        SNAPSHOT("1970-01-01T00:00:03Z", "\"aurora=2\"")
        SNAPSHOT("yesterday", "\"aurora=1\"")
        "{\"id\":\"--prune\",\"time\":\"1970-01-01T00:00:03Z\",\"tags\":[\"aurora=1\"]},null]");
    /* clang-format on */
    struct arena a = { 0 };
    struct api_offsite_copies all;
    struct offsite_rival rival;
    const struct lineage first = { .generations = { { 0, INT64_MAX } }, .n = 1 };
    assert_true(layout_read_copies(list, &first, &all, &rival, &a));
    assert_int_equal(all.n_copies, 2);
    assert_true(all.copies[0].time_ms == 2000 && !all.copies[0].has_instance);
    assert_true(all.copies[1].time_ms == 1500 && all.copies[1].instance == 12 && all.copies[1].bytes == 7);

    while (list.n--) assert_false(layout_read_copies(list, &first, &all, &rival, &a));
    arena_release(&a);
}

static struct offsite_rival rival_of(struct lineage lineage)
{
    /* clang-format off */
    struct str list = STR("["
        SNAPSHOT("1970-01-01T00:00:02Z", "\"aurora=1\"")
        SNAPSHOT("1970-01-01T00:00:05Z", "\"aurora=1\",\"generation=4000\"")
        SNAPSHOT("1970-01-01T00:00:07Z", "\"aurora=1\"")
        SNAPSHOT("1970-01-01T00:00:06Z", "\"aurora=1\"")
        "null]");
    /* clang-format on */
    struct arena a = { 0 };
    struct api_offsite_copies all;
    struct offsite_rival rival;
    assert_true(layout_read_copies(list, &lineage, &all, &rival, &a));
    arena_release(&a);
    return rival;
}

static void a_rival_is_a_newer_generation_or_one_that_goes_on(void **state)
{
    (void)state;
    struct offsite_rival r = rival_of((struct lineage){ { { 4000, INT64_MAX }, { 0, 4000 } }, 2 });
    assert_true(r.copied_ms == 7000 && r.generation == 0 && !r.is_newer);

    r = rival_of((struct lineage){ { { 3000, INT64_MAX }, { 0, 3000 } }, 2 });
    assert_true(r.copied_ms == 5000 && r.generation == 4000 && r.is_newer);

    /* This restore has avoided all the copies with --at. */
    assert_int_equal(rival_of((struct lineage){ { { 8000, INT64_MAX }, { 0, 1000 } }, 2 }).copied_ms, 0);
}

static void closing_the_input_does_not_end_it(void **state)
{
    (void)state;
    for (int ends = 0; ends < 2; ends++) {
        struct child c = { .data = CHILD_READS_DATA, .is_cancelled = &never, .limit_secs = ends ? 60 : 1 };
        assert_int_equal(child_start(&c, (const char *const[]){ "wc", "-c", NULL }, environ), 0);
        (void)child_write(&c, "half", 4);
        if (ends) child_end_input(&c);
        close(c.data_fd);
        c.data_fd = -1;
        assert_int_equal(child_finish(&c), ends);
        assert_string_equal(buf_cstr(&c.messages), ends ? "4\n" : "");
        buf_release(&c.messages);
    }
}

static void the_kernel_takes_a_child_before_the_scheduler(void **state)
{
    (void)state;
    struct child c = { .data = CHILD_READS_DATA, .is_cancelled = &never, .limit_secs = 60 };
    const char *const argv[] = { "cat", "-", "/proc/self/oom_score_adj", NULL };
    assert_int_equal(child_start(&c, argv, environ), 0);
    child_end_input(&c);
    assert_true(child_finish(&c));
    assert_string_equal(buf_cstr(&c.messages), "1000\n");
    buf_release(&c.messages);
}

static void errors_show_no_part_of_a_password(void **state)
{
    (void)state;
    struct arena a = { 0 };
    struct offsite_file f = { .login = STR("u:a@long%SECRET") };
    assert_string_equal(offsite_file_mask(&f, STR("unable: u:a@long%SECRET@host"), &a).p, "unable: u:***@host");
    assert_null(strstr(offsite_file_mask(&f, STR("parse \"x\": invalid URL escape \"%SE\""), &a).p, "%SE"));
    arena_release(&a);
}

static void only_expired_locks_and_those_of_dead_children_are_abandoned(void **state)
{
    (void)state;
    enum { DEAD = 1 << 30 }; /* above any id of Linux */
    char path[] = "/tmp/restic-children-XXXXXX";
    close(mkstemp(path));
    struct utsname own;
    assert_int_equal(uname(&own), 0);

    const struct {
        int year, pid;
        const char *host;
        uid_t uid;
        bool is_child, is_abandoned;
    } cases[] = {
        { 2999, getpid(), own.nodename, getuid(), true, false },
        { 2999, DEAD, own.nodename, getuid(), false, false },
        { 2999, DEAD, own.nodename, getuid(), true, true },
        { 2999, DEAD, own.nodename, getuid() + 1, true, false },
        { 2999, DEAD, "another", getuid(), true, false },
        { 2020, DEAD + 1, "another", getuid(), false, true },
    };
    struct arena a = { 0 };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        if (cases[i].is_child) locks_note_child(path, cases[i].pid);
        struct str lock =
            arena_strf(&a, "{\"time\":\"%d-01-01T00:00:00.5Z\",\"hostname\":\"%s\",\"pid\":%d,\"uid\":%u}",
                       cases[i].year, cases[i].host, cases[i].pid, cases[i].uid);
        assert_int_equal(lock_is_abandoned(path, lock, &a), cases[i].is_abandoned);
    }
    assert_false(lock_is_abandoned(path, STR("no lock"), &a));
    arena_release(&a);
    assert_int_equal(unlink(path), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(copies_of_format_1_are_sorted_across_zones),
        cmocka_unit_test(the_kernel_takes_a_child_before_the_scheduler),
        cmocka_unit_test(errors_show_no_part_of_a_password),
        cmocka_unit_test(a_rival_is_a_newer_generation_or_one_that_goes_on),
        cmocka_unit_test(closing_the_input_does_not_end_it),
        cmocka_unit_test(only_expired_locks_and_those_of_dead_children_are_abandoned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
