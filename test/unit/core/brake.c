/* The brake on mass failure. */
#include "core/tasks/brake.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };
enum { PER_AGENT = 20, MAX_TASKS = 1400 };
enum { MASTER = 0, AGENT = 1 };

/* Mesos reports tasks, given by their numbers, in one message. */
static void report_these(struct rig *r, const int *tasks, uint32_t n, int state, int source)
{
    struct arena a = { 0 };
    struct status_update *v = ARENA_ARRAY(&a, struct status_update, n);
    for (uint32_t i = 0; i < n; i++) {
        v[i] = (struct status_update){ .state = state, .source = source, .reason = -1, .timestamp_ms = -1 };
        v[i].task_id = rig_id(r, arena_strf(&a, "t%d", tasks[i]).p);
        v[i].agent_id = arena_strf(&a, "a%d", tasks[i] / PER_AGENT);
        v[i].has_uuid = source == AGENT;
    }
    for (uint32_t at = 0; at < n; at += r->update.statuses_taken)
        rig_step(r, &(struct sched_event){ .type = EV_STATUS, .status = { v + at, n - at } });
    arena_release(&a);
}

static void report(struct rig *r, int first, int n, int state, int source)
{
    int tasks[MAX_TASKS];
    assert_true(n <= MAX_TASKS);
    for (int i = 0; i < n; i++) tasks[i] = first + i;
    report_these(r, tasks, (uint32_t)n, state, source);
}

/* t0, t1, ... run, PER_AGENT on each agent. */
static void start(struct rig *r, int agents, const char *more)
{
    char name[32];
    for (int i = 0; i < agents; i++) {
        snprintf(name, sizeof(name), "j%d", i);
        assert_string_equal(rig_create(r, name, PER_AGENT, more), "OK");
        snprintf(name, sizeof(name), "a%d", i);
        rig_offer(r, name, PER_AGENT, 100000, 100000, NULL);
        rig_run(r, SECOND);
    }
    report(r, 0, agents * PER_AGENT, RIG_RUNNING, AGENT);
    rig_run(r, 2 * MINUTE); /* the first reconciliation */
    assert_int_equal(store_busy_agents(sched_store(r->s)), agents);
    rig_clear(r);
}

static void lose_agents(struct rig *r, int first, int n)
{
    report(r, first * PER_AGENT, n * PER_AGENT, RIG_LOST, MASTER);
}

static unsigned n_lost(struct rig *r)
{
    return store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_LOST);
}

static struct brake_state look(struct rig *r)
{
    struct brake_state b;
    brake_look(r->s, &b);
    assert_int_equal(b.waiting, stat_get(stats_int(r->stats, "mass_failure_tasks_waiting")));
    return b;
}

/* Time passes, and this is what Mesos answers when it is asked about tasks. */
static void answer_all(struct rig *r, int64_t ms, int state)
{
    for (int64_t end = r->now_ms + ms; r->now_ms < end;) {
        int tasks[MAX_TASKS];
        uint32_t n = 0;
        rig_clear(r);
        rig_run(r, SECOND);
        for (const char *at = strstr(buf_cstr(&r->trace), " t"); at; at = strstr(at + 1, " t"))
            tasks[n++] = atoi(at + 2);
        report_these(r, tasks, n, state, MASTER);
    }
}

/* ---------------- when it holds ---------------- */

static void more_than_a_hundred_tasks_a_minute_wait(void **state)
{
    struct rig *r = *state;
    start(r, 70, "");
    lose_agents(r, 0, 5);
    assert_int_equal(n_lost(r), 100);
    assert_int_equal(look(r).waiting, 0);
    lose_agents(r, 5, 2);
    assert_int_equal(n_lost(r), 100);
    assert_int_equal(look(r).waiting, 40);
    assert_int_equal(stat_get(stats_int(r->stats, "mass_failure_brakes")), 1);
}

static void one_large_agent_is_no_mass_failure(void **state)
{
    struct rig *r = *state;
    struct sched_config c = r->config;
    c.mass_failure_max_tasks = PER_AGENT / 2;
    rig_release(r);
    rig_init(r, &c);
    start(r, 40, "");
    report(r, PER_AGENT, 1, RIG_LOST, MASTER);
    lose_agents(r, 0, 1);
    report(r, PER_AGENT + 1, 1, RIG_LOST, MASTER);
    assert_int_equal(n_lost(r), PER_AGENT + 2);
    assert_int_equal(look(r).waiting, 0);
    lose_agents(r, 2, 1);
    assert_int_equal(look(r).waiting, 13);
}

static void so_does_what_more_than_a_tenth_of_the_agents_had(void **state)
{
    struct rig *r = *state;
    start(r, 30, "");
    for (int i = 0; i < 4; i++) report(r, i * PER_AGENT, 1, RIG_LOST, MASTER);
    assert_int_equal(n_lost(r), 3);
    assert_int_equal(look(r).waiting, 1);
}

static void a_small_cluster_may_lose_two_agents(void **state)
{
    struct rig *r = *state;
    start(r, 3, "");
    lose_agents(r, 0, 2);
    assert_int_equal(n_lost(r), 40);
    lose_agents(r, 2, 1);
    assert_int_equal(n_lost(r), 40);
    assert_int_equal(look(r).waiting, 20);
}

static void one_after_the_other_is_no_mass_failure(void **state)
{
    struct rig *r = *state;
    start(r, 10, "");
    for (int i = 0; i < 10; i++) {
        lose_agents(r, i, 1);
        rig_run(r, MINUTE);
    }
    assert_int_equal(n_lost(r), 200);
    assert_int_equal(look(r).waiting, 0);
}

static void what_agents_say_and_users_want_is_done(void **state)
{
    struct rig *r = *state;
    start(r, 10, "");
    report(r, 0, 120, RIG_LOST, AGENT);
    assert_int_equal(n_lost(r), 120);
    for (int i = 6; i < 10; i++) {
        char json[128];
        snprintf(json, sizeof(json), "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j%d\"}}", i);
        rig_call_json(r, "killTasks", json);
    }
    lose_agents(r, 6, 4);
    assert_int_equal(n_lost(r), 200);
    assert_int_equal(look(r).waiting, 0);
}

static void it_can_be_turned_off(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.mass_failure_max_tasks = c.mass_failure_max_agents = 0;
    struct rig r;
    rig_init(&r, &c);
    start(&r, 10, "");
    lose_agents(&r, 0, 10);
    assert_int_equal(n_lost(&r), 200);
    rig_release(&r);
}

/* ---------------- what happens meanwhile ---------------- */

static void a_task_that_returns_stays(void **state)
{
    struct rig *r = *state;
    start(r, 10, "");
    lose_agents(r, 0, 10);
    unsigned given_up = n_lost(r);
    assert_int_equal(given_up, 40);
    assert_int_equal(look(r).waiting, 160);
    answer_all(r, 20 * SECOND, RIG_RUNNING);
    assert_int_equal(look(r).waiting, 0);
    assert_int_equal(n_lost(r), given_up);
}

static void the_others_go_on_slowly(void **state)
{
    struct rig *r = *state;
    start(r, 10, "");
    lose_agents(r, 0, 10);
    answer_all(r, 3 * MINUTE, RIG_LOST);
    assert_in_range(n_lost(r), 40 + 28, 40 + 30);
    assert_int_equal(look(r).waiting + n_lost(r), 200);
}

static void an_operator_can_confirm(void **state)
{
    struct rig *r = *state;
    start(r, 10, "");
    lose_agents(r, 0, 10);
    rig_step(r, &(struct sched_event){ .type = EV_CONFIRM_FAILURE });
    answer_all(r, 5 * SECOND, RIG_LOST);
    assert_int_equal(n_lost(r), 200);
    assert_int_equal(look(r).waiting, 0);
    assert_true(look(r).confirmed_ms > 9 * MINUTE);
}

static void waiting_updates_are_not_acknowledged(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 100; i++) {
        char name[32];
        snprintf(name, sizeof(name), "stray%d", i);
        rig_status(r, name, RIG_RUNNING);
    }
    rig_clear(r);
    struct status_update u = { .task_id = STR("unknown"),
                               .state = RIG_RUNNING,
                               .source = AGENT,
                               .reason = -1,
                               .has_uuid = true,
                               .timestamp_ms = -1 };
    rig_status_of(r, &u);
    rig_expect(r, "");
    assert_int_equal(look(r).waiting, 1);
    rig_step(r, &(struct sched_event){ .type = EV_CONFIRM_FAILURE });
    rig_clear(r);
    rig_status_of(r, &u);
    rig_expect(r, "kill t100\nack t100\n");
}

/* A task that somebody kills does not have to wait, nor does one that has ended. */
static void a_killed_task_does_not_wait(void **state)
{
    struct rig *r = *state;
    start(r, 3, "");
    lose_agents(r, 0, 3);
    assert_int_equal(look(r).waiting, 20);
    report(r, 40, 1, RIG_FINISHED, AGENT);
    assert_int_equal(look(r).waiting, 19);
    rig_call_json(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j2\"}}");
    assert_int_equal(look(r).waiting, 0);
}

static void partitioned_tasks_wait_too(void **state)
{
    struct rig *r = *state;
    start(r, 10, ",\"partitionPolicy\":{\"reschedule\":true,\"delaySecs\":30}");
    report(r, 0, 200, RIG_UNREACHABLE, MASTER);
    rig_run(r, 31 * SECOND);
    assert_int_equal(n_lost(r), 40);
    assert_int_equal(look(r).waiting, 160);
    answer_all(r, MINUTE, RIG_UNREACHABLE);
    assert_in_range(n_lost(r), 45, 50);
    rig_step(r, &(struct sched_event){ .type = EV_CONFIRM_FAILURE });
    answer_all(r, 11 * SECOND, RIG_UNREACHABLE);
    assert_int_equal(n_lost(r), 200);
    assert_int_equal(look(r).waiting, 0);
}

static void a_new_leader_hears_the_same_news(void **state)
{
    struct rig *r = *state;
    start(r, 10, "");
    lose_agents(r, 0, 10);
    assert_int_equal(n_lost(r), 40);
    rig_fail_over(r, MINUTE);
    rig_lead(r);
    assert_int_equal(look(r).waiting, 0);
    answer_all(r, 70 * SECOND, RIG_LOST);
    assert_in_range(n_lost(r), 80, 85);
    assert_true(look(r).waiting > 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(more_than_a_hundred_tasks_a_minute_wait),
        RIG_TEST(one_large_agent_is_no_mass_failure),
        RIG_TEST(so_does_what_more_than_a_tenth_of_the_agents_had),
        RIG_TEST(a_small_cluster_may_lose_two_agents),
        RIG_TEST(one_after_the_other_is_no_mass_failure),
        RIG_TEST(what_agents_say_and_users_want_is_done),
        cmocka_unit_test(it_can_be_turned_off),
        RIG_TEST(a_task_that_returns_stays),
        RIG_TEST(the_others_go_on_slowly),
        RIG_TEST(an_operator_can_confirm),
        RIG_TEST(waiting_updates_are_not_acknowledged),
        RIG_TEST(a_killed_task_does_not_wait),
        RIG_TEST(partitioned_tasks_wait_too),
        RIG_TEST(a_new_leader_hears_the_same_news),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
