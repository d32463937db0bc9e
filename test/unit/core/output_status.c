/* An agent of a later release may report more than this scheduler knows. */
#include "core/launch/output_status.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void an_unknown_state_keeps_its_figures(void **state)
{
    (void)state;
    struct output_status status = output_status_parse(STR("later 1000 81 7"), 1000);
    assert_int_equal(status.state, OUTPUT_UNKNOWN);
    assert_int_equal(status.blocks_percent, 81);
    assert_int_equal(status.inodes_percent, 7);
}

static void unknown_lines_are_skipped(void **state)
{
    (void)state;
    struct str lines = STR("later\nv1 empty logs\nv1 later\nv1 12 inodes\nv1 4096 bytes\nv2 later 3 bytes\n");
    struct volume_line volume;
    assert_true(volume_line_next(&lines, &volume));
    assert_true(str_eq(volume.id, STR("v1")));
    assert_true(str_eq(volume.empty, STR("logs")));
    assert_int_equal(volume.used_bytes, 4096);
    assert_false(volume_line_next(&lines, &volume));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unknown_state_keeps_its_figures),
        cmocka_unit_test(unknown_lines_are_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
