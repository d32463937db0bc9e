/* Entries wait for clients that come back, and for no others. */
#include "admin/server/commit_delay.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static void waits_until_the_clients_are_back(void **state)
{
    (void)state;
    struct commit_delay d = { 0 };
    assert_true(commit_delay_begins(&d, 8, 3));
    for (size_t held = 3; held < 8; held++) assert_false(commit_delay_ends(&d, held));
    assert_true(commit_delay_ends(&d, 8));
    assert_false(commit_delay_ends(&d, 9));
}

static void only_a_few_clients_with_responses_cause_a_delay(void **state)
{
    (void)state;
    struct commit_delay d = { 0 };
    assert_false(commit_delay_begins(&d, 0, 0));
    assert_false(commit_delay_begins(&d, 1, 0));
    assert_false(commit_delay_begins(&d, 5, 5));
    assert_false(commit_delay_begins(&d, COMMIT_DELAY_COMMANDS + 1, 0));
    assert_true(commit_delay_begins(&d, COMMIT_DELAY_COMMANDS, 0));
}

static void clients_that_do_not_return_are_seldom_delayed(void **state)
{
    (void)state;
    struct commit_delay d = { 0 };
    int delays = 0;
    for (int entry = 0; entry < 10000; entry++) {
        if (!commit_delay_begins(&d, 4, 2)) continue;
        delays++;
        commit_delay_expire(&d, 2);
    }
    assert_in_range(delays, 10000 / (COMMIT_DELAY_SKIPS + 1), 50);

    /* Once a delay helps again, a useless one causes only a short backoff. */
    while (!commit_delay_begins(&d, 4, 2)) {
    }
    assert_true(commit_delay_ends(&d, 4));
    assert_true(commit_delay_begins(&d, 4, 2));
    commit_delay_expire(&d, 2);
    for (int i = 0; i < 4; i++) assert_false(commit_delay_begins(&d, 4, 2));
    assert_true(commit_delay_begins(&d, 4, 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waits_until_the_clients_are_back),
        cmocka_unit_test(only_a_few_clients_with_responses_cause_a_delay),
        cmocka_unit_test(clients_that_do_not_return_are_seldom_delayed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
