/* The peak between two readings of a cgroup, without its page cache. test_task_cgroups.py has a real kernel. */
#include "mesos/local/agent/process/meter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct meter_reading in_mb(uint64_t needed, uint64_t cache, uint64_t high, uint64_t faulted, uint64_t limit_hits)
{
    return (struct meter_reading){ .needed_bytes = needed << 20,
                                   .cache_bytes = cache << 20,
                                   .high_bytes = high << 20,
                                   .faulted_bytes = faulted << 20,
                                   .limit_hits = limit_hits };
}

static uint64_t peak_mb(struct meter_reading before, struct meter_reading now)
{
    return meter_peak_between(&before, &now) >> 20;
}

static void a_peak_between_readings_is_found(void **state)
{
    (void)state;
    assert_int_equal(peak_mb(in_mb(0, 0, 0, 0, 0), in_mb(0, 15, 215, 200, 0)), 200);

    /* Shared memory that is written as a file causes no faults. */
    assert_int_equal(peak_mb(in_mb(1, 15, 16, 1, 0), in_mb(1, 15, 76, 1, 0)), 61);

    /* It has freed the memory, and then read a file. */
    assert_int_equal(peak_mb(in_mb(0, 0, 0, 0, 0), in_mb(0, 150, 200, 200, 0)), 200);

    /* At the limit, it takes the place of the cache, and the mark stands still. */
    assert_int_equal(peak_mb(in_mb(12, 500, 512, 12, 7), in_mb(12, 200, 512, 312, 9)), 312);
}

static void the_page_cache_is_no_need(void **state)
{
    (void)state;
    assert_int_equal(peak_mb(in_mb(5, 100, 105, 5, 0), in_mb(5, 300, 305, 5, 0)), 5);

    /* The file is deleted: after the mark, and after it has filled the cgroup. */
    assert_int_equal(peak_mb(in_mb(5, 300, 305, 5, 0), in_mb(5, 0, 305, 900, 0)), 5);
    assert_int_equal(peak_mb(in_mb(5, 0, 5, 5, 0), in_mb(5, 0, 512, 6, 40)), 6);
}

static void memory_that_is_used_again_counts_once(void **state)
{
    (void)state;
    assert_int_equal(peak_mb(in_mb(5, 20, 25, 5, 0), in_mb(5, 20, 30, 900, 0)), 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(a_peak_between_readings_is_found),
                                        cmocka_unit_test(the_page_cache_is_no_need),
                                        cmocka_unit_test(memory_that_is_used_again_counts_once) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
