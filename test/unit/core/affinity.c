/* Update affinity: the next task of an instance gets the agent of the last one. */
#include "core/placement/placement.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

static int set_up(void **state)
{
    struct sched_config c;
    rig_defaults(&c);
    c.enable_update_affinity = true;
    rig_init(*state = xcalloc(1, sizeof(struct rig)), &c);
    return 0;
}

#define AFFINITY_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)

static void keep(struct rig *r, const char *job, int32_t instance, const char *agent)
{
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = str_c(job) };
    placement_keep_agent(r->s, &key, instance, str_c(agent));
}

static int64_t stat(struct rig *r, const char *name)
{
    return stat_get(stats_int(r->stats, name));
}

static void the_instance_waits_for_its_agent(void **state)
{
    struct rig *r = *state;
    keep(r, "j", 0, "a");
    rig_create(r, "j", 2, "");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
    rig_expect(r, "launch b: t1\n");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
    rig_expect(r, "");
    rig_offer(r, "a", 0, 1000, 1000, NULL); /* its cpu is not free yet */
    rig_run(r, SECOND / 2);
    rig_expect(r, "");
    rig_rescind(r, "a");
    rig_offer(r, "a", 1, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
    rig_expect(r, "launch a: t0\n");
    assert_int_equal(stat(r, "update_affinity_cache_size"), 0);
    assert_int_equal(stat(r, "update_affinity_cache_explicit_removals"), 1);
}

static void the_instance_waits_for_two_allocation_rounds_only(void **state)
{
    struct rig *r = *state;
    keep(r, "j", 0, "a");
    rig_create(r, "j", 1, "");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, 2 * SECOND - 1);
    rig_expect(r, "");
    rig_run(r, 2);
    rig_expect(r, "launch b: t0\n");
    assert_int_equal(stat(r, "update_affinity_cache_size"), 0);
}

static void the_instance_does_not_return_to_a_deactivated_host(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    keep(r, "j", 0, "a");
    rig_call_json(r, "startMaintenance", "{\"hosts\":{\"hostNames\":[\"host-a\"]}}");
    rig_create(r, "j", 1, "");
    rig_run(r, 10);
    rig_expect(r, "launch b: t0\n");
}

static void others_do_not_get_the_agent(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    keep(r, "j", 0, "a");
    rig_create(r, "other", 1, "");
    rig_run(r, MINUTE);
    rig_expect(r, "");
    rig_create(r, "j", 1, "");
    rig_run(r, SECOND);
    rig_expect(r, "launch a: t1 t0\n"); /* the instance has got its place, and others may use the rest */
}

static void the_agent_is_kept_for_a_limited_time(void **state)
{
    struct rig *r = *state;
    keep(r, "j", 0, "a");
    keep(r, "k", 0, "b"); /* there will be no such task */
    assert_int_equal(stat(r, "update_affinity_cache_size"), 2);
    rig_create(r, "j", 1, "");
    rig_create(r, "other", 1, "");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, 3 * MINUTE - 1);
    rig_expect(r, "");
    rig_run(r, SECOND);
    rig_expect(r, "launch b: t1 t0\n");
    assert_int_equal(stat(r, "update_affinity_cache_size"), 0);
    assert_int_equal(stat(r, "update_affinity_cache_expiration_removals"), 2);
}

static void several_instances_share_an_agent(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 3; i++) keep(r, "j", i, "a");
    rig_create(r, "j", 3, "");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
    rig_expect(r, "");
    rig_offer(r, "a", 2, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
    assert_int_equal(r->launched, 2);
    rig_offer(r, "a", 1, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
    assert_int_equal(r->launched, 3);
}

static void a_later_agent_replaces_an_earlier_one(void **state)
{
    struct rig *r = *state;
    keep(r, "j", 0, "a");
    keep(r, "j", 0, "b");
    rig_create(r, "j", 1, "");
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    rig_run(r, SECOND);
    rig_expect(r, "");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, SECOND);
    rig_expect(r, "launch b: t0\n");
}

static void a_killed_task_frees_its_agent(void **state)
{
    struct rig *r = *state;
    keep(r, "j", 0, "a");
    rig_create(r, "j", 1, "");
    rig_create(r, "other", 1, "");
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    rig_call_json(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}}");
    rig_run(r, SECOND);
    rig_expect(r, "launch a: t1\n");
}

static void nothing_is_kept_unless_told_so(void **state)
{
    struct rig *r = *state;
    keep(r, "j", 0, "a");
    rig_create(r, "j", 1, "");
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    rig_run(r, SECOND);
    rig_expect(r, "launch b: t0\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        AFFINITY_TEST(the_instance_waits_for_its_agent),
        AFFINITY_TEST(the_instance_waits_for_two_allocation_rounds_only),
        AFFINITY_TEST(the_instance_does_not_return_to_a_deactivated_host),
        AFFINITY_TEST(others_do_not_get_the_agent),
        AFFINITY_TEST(the_agent_is_kept_for_a_limited_time),
        AFFINITY_TEST(several_instances_share_an_agent),
        AFFINITY_TEST(a_later_agent_replaces_an_earlier_one),
        AFFINITY_TEST(a_killed_task_frees_its_agent),
        RIG_TEST(nothing_is_kept_unless_told_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
