/* core/placement/agents/absent_hosts.c */
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#define HOUR_MS (INT64_C(60) * 60 * 1000)
#define DAY_MS (24 * HOUR_MS)

static void replay_host(struct rig *r, const char *name, enum api_maintenance_mode mode, int32_t number)
{
    struct api_agent_number numbered = { .has_value = true, .value = number };
    struct api_host_attributes host = { .host = str_c(name), .slave_id = str_c(name), .has_mode = true, .mode = mode };
    if (number >= 0) host.agent_number = &numbered;
    rig_replay(
        r, &(struct api_op){ .save_host_attributes = &(struct api_save_host_attributes){ .host_attributes = &host } });
}

static uint32_t count_hosts(struct rig *r)
{
    return store_table_size(sched_store(r->s), STORE_HOSTS);
}

/* Advances the wall clock by this time, which includes one sweep. */
static void pass(struct rig *r, int64_t ms)
{
    r->clock_set_ms += ms - HOUR_MS;
    rig_run(r, HOUR_MS + 1000);
}

static void test_hosts_go_after_30_days_across_leaders(void **state)
{
    struct rig *r = *state;
    r->config.forget_numbered_hosts = true;
    rig_fail_over(r, 0);
    for (int i = 0; i < 120; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "h%d", i);
        replay_host(r, name, API_MAINTENANCE_MODE_NONE, i);
    }
    rig_lead(r);
    pass(r, HOUR_MS);
    rig_fail_over(r, 0);
    rig_lead(r);
    pass(r, 30 * DAY_MS - HOUR_MS / 2);
    assert_int_equal(count_hosts(r), 120);
    pass(r, HOUR_MS);
    assert_int_equal(count_hosts(r), 1);

    /* A walk that stood at a forgotten host misses none, and no number is given twice. */
    assert_string_equal(store_next_host(sched_store(r->s), STR("h5"))->host.p, "h119");
    rig_fail_over(r, 0);
    assert_int_equal(store_next_agent_number(sched_store(r->s)), 120);
}

static void test_numbers_drains_volumes_and_agents_stay(void **state)
{
    struct rig *r = *state;
    rig_fail_over(r, 0);
    replay_host(r, "gone", API_MAINTENANCE_MODE_NONE, -1);
    replay_host(r, "first", API_MAINTENANCE_MODE_NONE, 0);
    replay_host(r, "second", API_MAINTENANCE_MODE_NONE, 1);
    replay_host(r, "drained", API_MAINTENANCE_MODE_DRAINED, -1);
    replay_host(r, "scheduled", API_MAINTENANCE_MODE_SCHEDULED, -1);
    replay_host(r, "data", API_MAINTENANCE_MODE_NONE, -1);
    struct api_job_key job = { STR("role"), STR("prod"), STR("db") };
    struct api_persistent_volume volume = { .id = STR("v"), .job = &job, .host = STR("data"), .agent_id = STR("data") };
    THRIFT_SET(&volume, state, API_VOLUME_STATE_READY);
    rig_replay(r, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .volume = &volume } });
    rig_lead(r);
    rig_offer(r, "idle", 1, 1, 1, NULL);

    pass(r, HOUR_MS);
    pass(r, 365 * DAY_MS);
    assert_null(store_host(sched_store(r->s), STR("gone")));
    assert_int_equal(count_hosts(r), 6);
}

static void visit(struct rig *r)
{
    rig_offer(r, "a", 1, 1, 1, NULL);
    rig_step(r, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { STR("a") } });
    pass(r, HOUR_MS);
}

static void test_a_host_returns(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 2; i++) {
        visit(r);
        pass(r, 20 * DAY_MS);
        assert_int_equal(count_hosts(r), 1);
    }
    pass(r, 20 * DAY_MS);
    assert_int_equal(count_hosts(r), 0);

    assert_string_equal(rig_create(r, "web", 1, ""), "OK");
    rig_offer(r, "a", 8, 8000, 8000, NULL);
    rig_run(r, 5000);
    assert_string_equal(rig_tasks(r), "t0 ASSIGNED");
}

static void test_nothing_goes_without_a_master(void **state)
{
    struct rig *r = *state;
    visit(r);
    rig_disconnect(r);
    pass(r, 365 * DAY_MS);
    assert_int_equal(count_hosts(r), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(test_hosts_go_after_30_days_across_leaders),
        RIG_TEST(test_numbers_drains_volumes_and_agents_stay),
        RIG_TEST(test_a_host_returns),
        RIG_TEST(test_nothing_goes_without_a_master),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
