/* Alarms: their functions are called once, in order, and not without end. The heap has its own test, core_timers. */
#include "mesos/local/master/alarms.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

struct fixture {
    struct timers timers;
    struct alarm alarm;
    int fired;
};

static void again(void *arg)
{
    struct fixture *f = arg;
    assert_false(alarm_is_set(&f->alarm));
    f->fired++;
    alarm_start(&f->timers, &f->alarm, 5, again, f);
}

static void test_limit_per_run(void **state)
{
    (void)state;
    struct fixture f = { 0 };
    alarm_start(&f.timers, &f.alarm, 5, again, &f);
    alarms_run(&f.timers, 4, 10);
    assert_int_equal(f.fired, 0);
    alarms_run(&f.timers, 5, 10);
    assert_int_equal(f.fired, 10);
    alarm_stop(&f.timers, &f.alarm);
    assert_false(alarm_is_set(&f.alarm));
    alarms_run(&f.timers, 5, 10);
    assert_int_equal(f.fired, 10);
    timers_release(&f.timers);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_limit_per_run) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
