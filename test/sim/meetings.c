/* Meetings of operations that take longer than a pair, in the shop of lib/pairs_shop.h. */
#include "core/status/problems.h"
#include "test/sim/lib/pairs_shop.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

static char why[256];

static int set_up(void **state)
{
    *why = '\0';
    *state = shop_open(1, why);
    return 0;
}

static int tear_down(void **state)
{
    shop_close(*state);
    assert_string_equal(why, "");
    return 0;
}

static void pass(struct shop *shop, int64_t ms)
{
    for (int64_t end_ms = shop->m->rig.now_ms + ms; shop->m->rig.now_ms < end_ms;) shop_tick(shop);
}

static void request_dump(struct shop *shop)
{
    assert_true(model_call(shop->m, "backupVolume", "{" SHOP_JOB ",'instance':0}", SHOP_DB));
}

static void await_success(struct shop *shop, int number)
{
    for (int seconds = 0; shop_release(shop, "prod", number)->state < API_RELEASE_STATE_SUCCEEDED; seconds++) {
        assert_true(seconds < 3600);
        pass(shop, SECOND);
    }
    assert_int_equal(shop_release(shop, "prod", number)->state, API_RELEASE_STATE_SUCCEEDED);
}

static void frequent_releases_do_not_end_the_backups(void **state)
{
    struct shop *shop = *state;
    request_dump(shop);
    int releases = 0;
    for (; shop->n_dumps == 1; releases++) {
        assert_true(releases < 6);
        pass(shop, 10 * SECOND);
        await_success(shop, shop_send(shop, 3 + releases % 2, 1, false));
    }
    assert_true(releases > 1);
}

static void a_long_wait_is_a_problem_and_uses_up_no_time_limit(void **state)
{
    struct shop *shop = *state;
    shop->dump_mb = 12000;
    request_dump(shop);

    int number = 0;
    for (int releases = 0; !problems_count(shop->m->rig.s, PROBLEM_LOCK_WAIT); releases++) {
        assert_true(releases < 6);
        pass(shop, 10 * SECOND);
        number = shop_send(shop, 3 + releases % 2, 1, false);
        for (int i = 0; i < 16 * 12 && shop_release(shop, "prod", number)->state < API_RELEASE_STATE_SUCCEEDED; i++)
            pass(shop, 5 * SECOND);
    }
    assert_string_equal(shop_release(shop, "prod", number)->waiting_for.p,
                        "It waits for the end of the dump of web/prod/j1.");

    await_success(shop, number);
    assert_int_equal(shop->n_dumps, 2);
    assert_int_equal(problems_count(shop->m->rig.s, PROBLEM_LOCK_WAIT), 0);
}

static void a_slow_worker_gets_its_successor_at_its_stop_signal(void **state)
{
    struct shop *shop = *state;
    pass(shop, MINUTE);
    const struct model_process *old = NULL;
    EACH_PRESENT(shop->m, p)
    {
        if (p->job != SHOP_WORKER) continue;
        p->shutdown_ms = 50 * SECOND;
        if (str_eq(p->name, STR("web/prod/j4/0"))) old = p;
    }
    assert_non_null(old);

    await_success(shop, shop_send(shop, 3, 1, false));
    int prompt = 0;
    EACH_PRESENT(shop->m, p)
    {
        if (p->job == SHOP_WORKER && shop_process(shop, p)->version == 3)
            prompt += p->launched_ms - old->killed_ms < 3 * SECOND;
    }
    assert_int_equal(prompt, 1);
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    model_trace_scheduler();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(frequent_releases_do_not_end_the_backups, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_wait_is_a_problem_and_uses_up_no_time_limit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_slow_worker_gets_its_successor_at_its_stop_signal, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
