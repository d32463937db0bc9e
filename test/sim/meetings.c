/* Meetings of operations that take longer than a pair, in the shop of lib/pairs_shop.h. */
#include "core/record/record.h"
#include "core/status/problems.h"
#include "core/tasks/status.h"
#include "core/platform/backup/transfer/transfer_impl.h"
#include "test/sim/lib/pairs_shop.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

static char why[256];

static int set_up(void **state)
{
    *why = '\0';
    *state = shop_open(2, why);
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

static void a_release_waits_in_order_behind_a_requested_dump(void **state)
{
    struct shop *shop = *state;
    shop_begin_long_dump(shop);
    await_success(shop, shop_send(shop, 3, 1, false));
    assert_int_equal(shop->n_dumps, 2);
}

static void a_long_wait_is_a_problem_and_uses_up_no_time_limit(void **state)
{
    struct shop *shop = *state;
    shop->dump_mb = 12000;
    shop_begin_long_dump(shop);

    int number = shop_send(shop, 3, 1, false);
    pass(shop, 14 * MINUTE);
    assert_int_equal(problems_count(shop->m->rig.s, PROBLEM_LOCK_WAIT), 0);
    pass(shop, 2 * MINUTE);
    assert_int_equal(problems_count(shop->m->rig.s, PROBLEM_LOCK_WAIT), 1);
    assert_string_equal(
        shop_release(shop, "prod", number)->waiting_for.p,
        "It waits for the end of the dump of web/prod/j1 ('aurora volume abort web/prod/j1/0' ends it).");

    await_success(shop, number);
    assert_int_equal(shop->n_dumps, 2);
    assert_int_equal(problems_count(shop->m->rig.s, PROBLEM_LOCK_WAIT), 0);
}

/* ---------------- workers ---------------- */

/* Returns whether the worker has had more processes than instances during the release. */
static bool workers_meet(struct shop *shop, int number)
{
    EACH_PRESENT(shop->m, p)
    {
        if (p->job == SHOP_WORKER) p->shutdown_ms = 59 * SECOND;
    }

    int most = 0;
    while (shop_release(shop, "prod", number)->state < API_RELEASE_STATE_SUCCEEDED) {
        shop_tick(shop);
        if (model_alive(shop->m, SHOP_WORKER) > most) most = model_alive(shop->m, SHOP_WORKER);
    }
    await_success(shop, number);
    return most > SHOP_WORKERS;
}

static int revert(struct shop *shop)
{
    assert_true(model_call(shop->m, "revertApplication", "{" SHOP_APPLICATION "}"));
    return shop->m->rig.reply->result->release_result->release->number;
}

static void workers_overlap_only_if_their_file_has_surge(void **state)
{
    struct shop *shop = *state;
    shop->has_worker_surge = false;
    pass(shop, MINUTE);
    assert_false(workers_meet(shop, shop_send(shop, 3, 1, false)));

    shop->has_worker_surge = true;
    assert_true(workers_meet(shop, shop_send(shop, 4, 1, false)));
    pass(shop, MINUTE);
    assert_false(workers_meet(shop, revert(shop)));
}

static void with_surge_a_slow_worker_gets_its_successor_at_its_stop_signal(void **state)
{
    struct shop *shop = *state;
    shop->has_worker_surge = true;
    pass(shop, MINUTE);
    const struct model_process *old = model_process(shop->m, STR("web/prod/j4/0"));
    assert_true(workers_meet(shop, shop_send(shop, 3, 1, false)));
    assert_true(model_alive(shop->m, SHOP_WORKER) > SHOP_WORKERS);
    assert_in_range(model_process(shop->m, STR("web/prod/j4/0"))->launched_ms - old->killed_ms, 0, 3 * SECOND);

    /* The old tasks do not use up the surge of the next change. */
    int n_before = model_alive(shop->m, SHOP_WORKER);
    assert_true(model_call(shop->m, "restartJob", "{" SHOP_JOB "}", SHOP_WORKER));
    pass(shop, 2 * SECOND);
    assert_int_equal(model_alive(shop->m, SHOP_WORKER), n_before + 1);
}

/* ---------------- restores ---------------- */

#define ANSWER(shop) rig_answer(&(shop)->m->rig, (shop)->m->rig.reply)

static struct str begin_restore(struct shop *shop, const char *arguments)
{
    assert_true(model_call(shop->m, "restoreVolume", "{" SHOP_JOB ",'instance':0,'stop':true,%s}", SHOP_DB, arguments));
    shop->restored = shop->last_dump;
    return model_transfer(shop->m, shop->m->rig.reply->result->volumes_result->transfers->id)->id;
}

/* Returns the warning of the restore, which may be unset. */
static struct str restore(struct shop *shop, const char *arguments)
{
    struct str id = begin_restore(shop, arguments);
    while (model_transfer(shop->m, id)->ended_ms == NOT_YET) shop_tick(shop);
    assert_true(model_transfer(shop->m, id)->has_succeeded);
    struct str warning = arena_str(&shop->m->arena, transfer_find(shop->m->rig.s, id)->warning);
    pass(shop, 3 * MINUTE);
    return warning;
}

static void a_restore_from_before_a_migration_says_so_and_the_file_repeats_it(void **state)
{
    struct shop *shop = *state;
    assert_non_null(strstr(restore(shop, "'copyId':'0123abcd'").p, "is from before the last run of web/prod/j2"));
    assert_int_equal(shop->acknowledged.migrated_version, 1);
    model_fail_over(shop->m);
    await_success(shop, shop_send(shop, 2, 1, false));
    assert_int_equal(shop->acknowledged.migrated_version, 2);

    /* Neither the newest copy nor an earlier one undoes a migration that is older than both. */
    struct str earlier =
        arena_strf(&shop->m->arena, "'copyId':'0000abcd','copiedMs':%lld", (long long)shop->m->rig.now_ms);
    request_dump(shop);
    pass(shop, 3 * MINUTE);
    assert_null(restore(shop, "'copyId':'0123abcd'").p);
    assert_null(restore(shop, earlier.p).p);
    assert_int_equal(shop_send(shop, 2, 1, false), 3);

    assert_non_null(strstr(restore(shop, "'copyId':'0000abcd'").p, "may be from before"));
}

static void a_copy_of_another_job_may_lack_any_migration(void **state)
{
    struct shop *shop = *state;
    pass(shop, 3 * MINUTE);
    const char *source = "'source':{'role':'web','environment':'test','name':'j1'}";
    struct str arguments =
        arena_strf(&shop->m->arena, "%s,'copyId':'0000abcd','copiedMs':%lld", source, (long long)shop->m->rig.now_ms);
    assert_non_null(strstr(restore(shop, arguments.p).p, "may be from before"));
}

static void an_import_into_a_new_job_delays_no_release(void **state)
{
    struct shop *shop = *state;
    struct model *m = shop->m;
    struct api_job_key key = { STR("web"), STR("prod"), STR("j1") };
    struct api_job_configuration db = record_job(m->rig.s, record_load(m->rig.s, &key, &m->arena));
    struct api_job_configuration *copy = thrift_clone(&api_job_configuration_desc, &db, &m->arena);
    key.name = STR("copy");
    copy->key = copy->task_config->job = &key;

    struct api_import_volume_args args = { .job = &key, .has_instance = true, .description = copy };
    assert_true(model_call_with(m, "importVolume", &args, "copy"));
    struct model_transfer *t = model_transfer(m, m->rig.reply->result->volumes_result->transfers->id);
    t->size_mb = 90;
    pass(shop, SECOND);
    assert_true(shop_send(shop, 3, 1, false));
    pass(shop, 2 * SECOND);
    assert_true(model_alive(m, SHOP_MIGRATE) && t->ended_ms == NOT_YET);
}

/* ---------------- waits that must end ---------------- */

static void the_claim_of_a_restart_ends_with_its_abort(void **state)
{
    struct shop *shop = *state;
    shop->hanging_db_version = 1;
    assert_true(model_call(shop->m, "restartJob", "{" SHOP_JOB "}", SHOP_DB));
    pass(shop, 10 * SECOND);
    int number = shop_send(shop, 3, 1, false);
    pass(shop, 5 * SECOND);
    assert_non_null(
        strstr(shop_release(shop, "prod", number)->waiting_for.p, "'aurora job restart --abort web/prod/j1'"));

    assert_true(model_call(shop->m, "abortJobRestart", "{" SHOP_JOB "}", SHOP_DB));
    for (int leader = 0; leader < 2; leader++) {
        pass(shop, 5 * SECOND);
        assert_string_equal(shop_release(shop, "prod", number)->waiting_for.p, "j1: It is not available yet.");
        model_fail_over(shop->m);
    }
}

static void a_fix_waits_behind_a_stuck_release_until_that_is_aborted(void **state)
{
    struct shop *shop = *state;
    shop->migration_waits = true;
    model_fail_checks(shop->m, model_process(shop->m, STR("web/prod/j1/0")), 60 * MINUTE);
    pass(shop, MINUTE);
    int stuck = shop_send(shop, 3, 1, false);
    pass(shop, 10 * SECOND);

    int fix = shop_send(shop, 4, 4, false);
    pass(shop, 2 * MINUTE);
    assert_int_equal(shop_release(shop, "prod", fix)->state, API_RELEASE_STATE_QUEUED);
    assert_non_null(strstr(shop_release(shop, "prod", fix)->waiting_for.p, "'aurora app abort web/prod/store'"));

    assert_true(model_call(shop->m, "abortRelease", "{" SHOP_APPLICATION ",'number':%d}", stuck));
    await_success(shop, fix);
}

/* Returns the restore, which has found the database without a task, and waits for a revert that changes it. */
static struct model_transfer *restore_during_revert(struct shop *shop, const char *stop)
{
    struct model *m = shop->m;
    struct api_job_key db = { STR("web"), STR("prod"), STR("j1") };
    await_success(shop, shop_send(shop, 2, 2, false));
    pass(shop, MINUTE);
    model_exit_now(m, model_process(m, STR("web/prod/j1/0")), MESOS_FAILED);
    while (transfer_writer(m->rig.s, &db, 0)) shop_tick(shop);
    assert_true(model_call(m, "revertApplication", "{" SHOP_APPLICATION ",'number':2}"));
    int number = m->rig.reply->result->release_result->release->number;

    assert_true(
        model_call(m, "restoreVolume", "{" SHOP_JOB ",'instance':0,'stop':%s,'copyId':'0123abcd'}", SHOP_DB, stop));
    assert_non_null(strstr(ANSWER(shop), "the restore waits for the end of release"));
    shop->restored = shop->last_dump;
    struct model_transfer *t = model_transfer(m, m->rig.reply->result->volumes_result->transfers->id);
    pass(shop, 20 * SECOND);
    assert_non_null(shop_working(shop, SHOP_DB, false));

    await_success(shop, number);
    for (int seconds = 0; t->ended_ms == NOT_YET && seconds < 600; seconds++) pass(shop, SECOND);
    return t;
}

static void a_restore_that_waits_lets_its_instance_start(void **state)
{
    assert_true(restore_during_revert(*state, "true")->has_succeeded);
}

static void a_restore_without_consent_fails_if_its_instance_has_started_meanwhile(void **state)
{
    struct shop *shop = *state;
    struct model_transfer *t = restore_during_revert(shop, "false");
    assert_non_null(strstr(transfer_find(shop->m->rig.s, t->id)->message.p, "give --stop"));
    assert_non_null(shop_working(shop, SHOP_DB, false));
}

static void a_job_of_a_release_may_not_wait_for_that_release(void **state)
{
    struct shop *shop = *state;
    struct model *m = shop->m;
    int number = shop_send(shop, 3, 1, false);
    while (!model_alive(m, SHOP_MIGRATE)) shop_tick(shop);

    m->rig.options.caller = STR("web/prod/j2");
    const char *rejection = "would wait for release 3 of web/prod/store, which is waiting for the job j2";
    assert_false(model_call(m, "backupVolume", "{" SHOP_JOB ",'instance':0}", SHOP_DB));
    assert_non_null(strstr(ANSWER(shop), rejection));
    assert_false(model_call(m, "importVolume", "{" SHOP_JOB ",'instance':0,'stop':true}", SHOP_DB));
    assert_non_null(strstr(ANSWER(shop), rejection));
    assert_false(model_call(m, "restartJob", "{" SHOP_JOB "}", SHOP_DB));
    assert_non_null(strstr(ANSWER(shop), rejection));
    assert_int_equal(shop_send(shop, 4, 1, false), 0);
    assert_non_null(strstr(ANSWER(shop), rejection));

    /* Any other job may wait. */
    m->rig.options.caller = STR("web/prod/j4");
    request_dump(shop);
    await_success(shop, number);
}

/* The shop's own rule fails the test if the migration queues behind the dump. */
static void a_migration_outside_a_release_waits_for_a_requested_dump(void **state)
{
    struct shop *shop = *state;
    shop_begin_long_dump(shop);
    shop_run_batch(shop, SHOP_MIGRATE);
    pass(shop, 5 * SECOND);
    assert_true(model_call(shop->m, "getPendingReason", "{'query':{'jobName':'j2'}}"));
    assert_non_null(strstr(shop->m->rig.reply->result->get_pending_reason_result->reasons->reason.p,
                           "Waiting for the end of the dump of web/prod/j1 ('aurora volume abort"));

    for (int seconds = 0; !model_alive(shop->m, SHOP_MIGRATE); seconds++) {
        assert_true(seconds < 300);
        pass(shop, SECOND);
    }
    assert_int_equal(shop->n_dumps, 2);
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    model_trace_scheduler();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_release_waits_in_order_behind_a_requested_dump, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_wait_is_a_problem_and_uses_up_no_time_limit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(workers_overlap_only_if_their_file_has_surge, set_up, tear_down),
        cmocka_unit_test_setup_teardown(with_surge_a_slow_worker_gets_its_successor_at_its_stop_signal, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_restore_from_before_a_migration_says_so_and_the_file_repeats_it, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_copy_of_another_job_may_lack_any_migration, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_import_into_a_new_job_delays_no_release, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_claim_of_a_restart_ends_with_its_abort, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_fix_waits_behind_a_stuck_release_until_that_is_aborted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_restore_that_waits_lets_its_instance_start, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_restore_without_consent_fails_if_its_instance_has_started_meanwhile, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_job_of_a_release_may_not_wait_for_that_release, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_migration_outside_a_release_waits_for_a_requested_dump, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
