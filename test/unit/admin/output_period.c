/* Which bytes of a task's output belong to a period. */
#include "admin/api/agents/output_period.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* Bytes up to 10 arrived in second 100, up to 20 in second 200, and up to 30 in second 300. The last two parts end
 * three bytes into a line. */
#define NOTES OUTPUT_TIMES_HEADER "100000 999 10 0\n99001 999 10 3\n99001 999 10 3\n"

static struct output_period locate(const char *notes, int64_t size, struct ms_range seconds, int64_t last_second)
{
    struct output_period p = { .wanted = { seconds.first_ms * 1000, seconds.last_ms * 1000 },
                               .life = { 50000, last_second * 1000 } };
    period_take_notes(&p, str_c(notes));
    period_locate(&p, size);
    return p;
}

static void a_period_has_every_part_that_it_touches(void **state)
{
    (void)state;
    static const struct {
        const char *notes;
        int64_t size;
        struct ms_range seconds;
        int64_t last_second, start, end;
    } rows[] = {
        { NOTES, 30, { 0, 999 }, 400, 0, 30 },
        { NOTES, 30, { 101, 200 }, 400, 10, 17 },
        { NOTES, 30, { 201, 999 }, 400, 17, 30 },
        { NOTES, 30, { 101, 199 }, 400, 30, 30 },
        { NOTES, 30, { 301, 999 }, 400, 30, 30 },
        { NOTES, 35, { 301, 999 }, 400, 27, 35 }, /* not noted yet, with the start of its line */
        { NOTES, 35, { 0, 250 }, 400, 0, 17 },
        { NOTES, 25, { 350, 999 }, 400, 0, 25 },  /* emptied since */
        { NOTES, 30, { 140, 150 }, 150, 10, 30 }, /* the agent's clock is ahead */
        { "", 30, { 350, 999 }, 400, 0, 30 },
        { "", 30, { 401, 999 }, 400, 30, 30 },
        { "", 30, { 0, 49 }, 400, 30, 30 },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct output_period p = locate(rows[i].notes, rows[i].size, rows[i].seconds, rows[i].last_second);
        assert_int_equal(p.has_notes, *rows[i].notes != 0);
        assert_int_equal(p.start, rows[i].start);
        assert_int_equal(p.end, rows[i].end);
        free(p.times.v);
    }
}

static void each_part_has_its_time(void **state)
{
    (void)state;
    static const struct {
        int64_t offset, end, at_ms;
        bool may_be_outside;
    } rows[] = { { 0, 10, 100999, false },  { 9, 10, 100999, false }, { 10, 17, 200999, false },
                 { 17, 27, 300999, false }, { 27, 35, 400000, true }, { 34, 35, 400000, true } };
    struct output_period p = locate(NOTES, 35, (struct ms_range){ 0, 350 }, 400);
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct period_part part = period_part_at(&p, rows[i].offset);
        assert_int_equal(part.end, rows[i].end);
        assert_int_equal(part.at_ms, rows[i].at_ms);
        assert_int_equal(part.may_be_outside, rows[i].may_be_outside);
    }
    free(p.times.v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_period_has_every_part_that_it_touches),
        cmocka_unit_test(each_part_has_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
