/* Choosing among agents: the bound on waiting, constraints on plain agents, and places that production takes back. */
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, TWO_ROUNDS = 2 * SECOND, RECLAIM_MS = 10 * SECOND };

#define CONSTRAINT(name, rule) ",\"constraints\":[{\"name\":\"" name "\",\"constraint\":" rule "}]"
#define IS(name, value) CONSTRAINT(name, "{\"value\":{\"values\":[\"" value "\"]}}")
#define IS_NOT(name, value) CONSTRAINT(name, "{\"value\":{\"negated\":true,\"values\":[\"" value "\"]}}")
#define PER(name, n) CONSTRAINT(name, "{\"limit\":{\"limit\":" #n "}}")
#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}"

static void offer(struct rig *r, const char *agent, int cpus)
{
    rig_offer(r, agent, cpus, 1000000, 1000000, NULL);
    rig_run(r, 1);
}

/* t1 is on b, whose next offer is held; its sibling t2 has booked a. */
static void book(struct rig *r)
{
    offer(r, "a", 10);
    offer(r, "b", 10);
    rig_create(r, "first", 1, "");
    rig_run(r, 1);
    rig_create(r, "j", 2, "");
    rig_run(r, 1);
    offer(r, "b", 9);
    rig_expect(r, "launch a: t0\nlaunch b: t1\n");
}

static void a_task_waits_for_the_better_agent(void **state)
{
    struct rig *r = *state;
    book(r);
    rig_run(r, TWO_ROUNDS - 10);
    offer(r, "a", 9);
    rig_expect(r, "launch a: t2\n");
}

static void the_wait_is_bounded(void **state)
{
    struct rig *r = *state;
    book(r);
    rig_run(r, TWO_ROUNDS);
    rig_expect(r, "launch b: t2\n");
}

static void offers_that_are_too_small_do_not_prolong_the_wait(void **state)
{
    struct rig *r = *state;
    book(r);
    for (int i = 0; i < 2; i++) {
        offer(r, "a", 0);
        rig_run(r, SECOND - 1);
    }
    rig_expect(r, "decline a\ndecline a\nlaunch b: t2\n");
}

static void maintenance_cancels_a_booking(void **state)
{
    struct rig *r = *state;
    book(r);
    rig_call_json(r, "startMaintenance", "{\"hosts\":{\"hostNames\":[\"host-a\"]}}");
    offer(r, "a", 9);
    rig_expect(r, "launch b: t2\n");
}

static void the_filter_has_the_last_word(void **state)
{
    struct rig *r = *state;
    book(r);
    rig_offer(r, "a", 9, 1000, 1000, "dedicated=other");
    rig_run(r, 1);
    rig_expect(r, "launch b: t2\n");
}

static void a_killed_task_leaves_no_booking(void **state)
{
    struct rig *r = *state;
    book(r);
    rig_call_json(r, "killTasks", "{\"job\":" KEY "}");
    offer(r, "a", 1);
    rig_create(r, "next", 1, IS("host", "host-a"));
    rig_run(r, 1);
    rig_expect(r, "kill t1\nlaunch a: t3\n");
}

/* More tasks than one step places, and than a new leader counts in one step. */
static void a_large_job_is_spread_evenly(void **state)
{
    enum { AGENTS = 40, TASKS = 8 * AGENTS - 3 };
    struct rig *r = *state;
    struct arena a = { 0 };
    for (int i = 0; i < AGENTS; i++) offer(r, arena_strf(&a, "a%d", i).p, 100);
    rig_create(r, "j", TASKS, "");
    rig_run(r, 100);
    assert_int_equal(r->launched, TASKS);

    rig_fail_over(r, 0);
    rig_lead(r);
    for (int i = 0; i < AGENTS; i++) offer(r, arena_strf(&a, "a%d", i).p, 100);
    rig_call_json(r, "addInstances", "{\"key\":{\"jobKey\":" KEY ",\"instanceId\":0},\"count\":3}");
    rig_run(r, 100);
    for (int i = 0; i < AGENTS; i++) assert_int_equal(store_host_active(r->mirror, arena_strf(&a, "host-a%d", i)), 8);
    arena_release(&a);
}

static void constraints_on_plain_agents(void **state)
{
    (void)state;
    static const struct {
        const char *attributes, *constraint;
        uint64_t launched; /* of 2 */
    } cases[] = {
        { NULL, PER("host", 1), 1 },
        { NULL, IS("host", "host-a"), 2 },
        { NULL, IS_NOT("host", "host-a"), 0 },
        { "host=x", IS("host", "host-a"), 0 },
        { "host=x", IS("host", "x"), 2 },
        { NULL, PER("rack", 1), 0 },
        { "rack=1.0", IS("rack", "1"), 2 },
        { "rack=1.0", IS("rack", "1.0"), 2 },
        { "rack=1.0", IS("rack", "01"), 2 },
        { "rack=1.0", IS("rack", "10"), 0 },
        { "rack=1.0", IS("rack", "1a"), 0 },
        { "rack=1.0", IS_NOT("rack", "1"), 0 },
        { "day=2.0240101E7", IS("day", "20240101"), 2 },
        { "dedicated=other", IS_NOT("dedicated", "role"), 0 },
        { NULL, IS_NOT("dedicated", "role"), 2 },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct rig r;
        rig_init(&r, NULL);
        rig_offer(&r, "a", 10, 1000, 1000, cases[i].attributes);
        assert_string_equal(rig_create(&r, "j", 2, cases[i].constraint), "OK");
        rig_run(&r, SECOND);
        if (r.launched != cases[i].launched) fail_msg("case %zu: %s", i, rig_tasks(&r));
        rig_release(&r);
    }
}

static void a_throttled_production_task_takes_its_place_back(void **state)
{
    struct rig *r = *state;
    rig_call_json(
        r, "setQuota",
        "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1},{\"ramMb\":999},{\"diskMb\":999}]}}");
    rig_create(r, "filler", 1, "");
    rig_create(r, "j", 1, ",\"tier\":\"preferred\",\"isService\":true");
    rig_run(r, 1);
    offer(r, "a", 1);
    rig_status(r, "t1", RIG_FAILED);
    offer(r, "a", 1);
    rig_status(r, "t2", RIG_FAILED);
    offer(r, "a", 1);
    assert_string_equal(rig_tasks(r), "t0 ASSIGNED; t1 FAILED; t2 FAILED; t3 THROTTLED");

    while (rig_task(r, "t3")->status == API_SCHEDULE_STATUS_THROTTLED) rig_run(r, SECOND);
    rig_run(r, RECLAIM_MS);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_PREEMPTING);
    rig_status(r, "t0", RIG_KILLED);
    offer(r, "a", 1);
    assert_int_equal(rig_task(r, "t3")->status, API_SCHEDULE_STATUS_ASSIGNED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_task_waits_for_the_better_agent),
        RIG_TEST(the_wait_is_bounded),
        RIG_TEST(offers_that_are_too_small_do_not_prolong_the_wait),
        RIG_TEST(maintenance_cancels_a_booking),
        RIG_TEST(the_filter_has_the_last_word),
        RIG_TEST(a_killed_task_leaves_no_booking),
        RIG_TEST(a_large_job_is_spread_evenly),
        RIG_TEST(constraints_on_plain_agents),
        RIG_TEST(a_throttled_production_task_takes_its_place_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
