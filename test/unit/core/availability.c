/* The rules of docs/availability.md at their exact limits. test/sim/availability.c combines them at random. */
#include "core/quota/quota.h"
#include "core/tasks/stop_cause.h"
#include "test/lib/update_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define WEB "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}"
#define OPTION(key, value) ",\"metadata\":[{\"key\":\"aurora." key "\",\"value\":\"" value "\"}]"
#define EXECUTOR(data) ",\"executorConfig\":{\"name\":\"shell\",\"data\":\"" data "\"}"
#define GROUPS_OF(n) "\"updateGroupSize\":" #n ",\"minWaitInInstanceRunningMs\":1000,\"rollbackOnFailure\":true"
#define KEEPS_19 ",\"tier\":\"preferred\",\"slaPolicy\":{\"countSlaPolicy\":{\"count\":19,\"durationSecs\":0}}"

static void call(struct rig *r, const char *method, const char *json)
{
    assert_string_equal(rig_answer(r, rig_call_json(r, method, json)), "OK");
}

static uint32_t count(struct rig *r, enum api_schedule_status status)
{
    return store_status_count(sched_store(r->s), status);
}
#define COUNT(r, name) count(r, API_SCHEDULE_STATUS_##name)

static void report_all(struct rig *r, uint32_t statuses, int state)
{
    struct arena a = { 0 };
    struct task_list l = store_status_tasks(sched_store(r->s), statuses, &a);
    for (uint32_t i = 0; i < l.n; i++) rig_status(r, arena_str(&a, l.v[i]->id).p, state);
    arena_release(&a);
}

static void start_pending(struct rig *r, const char *agent)
{
    rig_offer(r, agent, 1000, 1000000, 1000000, NULL);
    rig_run(r, 5 * SECOND);
    report_all(r, ST(ASSIGNED), RIG_RUNNING);
}

/* On agent a. */
static void run_service(struct rig *r, int instances, const char *more)
{
    assert_string_equal(rig_create(r, "web", instances, arena_strf(&r->replies, ",\"isService\":true%s", more).p),
                        "OK");
    start_pending(r, "a");
    assert_int_equal(COUNT(r, RUNNING), instances);
    rig_run(r, 10 * MINUTE);
    rig_clear(r);
}

static void report(struct rig *r, const char *task, int state, enum task_health health, const char *reason)
{
    rig_status_of(r, &(struct status_update){ .task_id = rig_id(r, task),
                                              .state = state,
                                              .source = 1,
                                              .health = health,
                                              .reason_name = str_c(reason),
                                              .timestamp_ms = -1 });
}

static void fail_over(struct rig *r)
{
    rig_fail_over(r, 0);
    rig_lead(r);
}

/* ---------------- why a task stopped ---------------- */

static void causes_of_a_stop(void **state)
{
    (void)state;
    enum { TASK_ERROR = 7 };
    static const struct {
        int state;
        enum task_health health;
        const char *reason;
        enum stop_cause cause;
    } rows[] = {
        { RIG_FAILED, HEALTH_UNKNOWN, NULL, STOP_OWN_FAILURE },
        { RIG_FINISHED, HEALTH_UNKNOWN, NULL, STOP_OWN_FAILURE },
        { RIG_KILLED, HEALTH_BAD, NULL, STOP_OWN_FAILURE },
        { TASK_ERROR, HEALTH_UNKNOWN, NULL, STOP_OWN_FAILURE },
        { RIG_LOST, HEALTH_UNKNOWN, "REASON_EXECUTOR_TERMINATED", STOP_OWN_FAILURE },
        { RIG_LOST, HEALTH_UNKNOWN, "REASON_SLAVE_REMOVED", STOP_PLATFORM },
        { RIG_KILLED, HEALTH_BAD, "REASON_SLAVE_DRAINING", STOP_PLATFORM },
        { RIG_FAILED, HEALTH_UNKNOWN, "REASON_CONTAINER_PREEMPTED", STOP_PLATFORM },
        { RIG_UNREACHABLE, HEALTH_UNKNOWN, NULL, STOP_PLATFORM },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct rig r;
        rig_init(&r, NULL);
        run_service(&r, 1, "");
        report(&r, "t0", rows[i].state, rows[i].health, rows[i].reason);
        rig_run(&r, SECOND);
        fail_over(&r);
        assert_int_equal(task_stop_cause(rig_task(&r, "t0")), rows[i].cause);
        rig_release(&r);
    }
}

static void a_reboot_is_no_failure_of_a_batch_task(void **state)
{
    (void)state;
    static const struct {
        bool has_started;
        int source;
        int64_t delay_ms;
        const char *tasks;
    } rows[] = {
        { true, SOURCE_SLAVE, 0, "t0 LOST; t1 PENDING" },
        { false, SOURCE_SLAVE, 10 * SECOND, "t0 LOST; t1 PENDING" },
        { false, SOURCE_SLAVE, 0, "t0 FAILED" }, /* the agent has no containerizer for it */
        { true, SOURCE_EXECUTOR, 0, "t0 FAILED" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct rig r;
        rig_init(&r, NULL);
        assert_string_equal(rig_create(&r, "web", 1, ",\"maxTaskFailures\":1"), "OK");
        rig_offer(&r, "a", 1, 128, 64, NULL);
        rig_run(&r, SECOND);
        if (rows[i].has_started) rig_status(&r, "t0", RIG_RUNNING);
        rig_run(&r, rows[i].delay_ms);

        rig_status_of(&r, &(struct status_update){ .task_id = rig_id(&r, "t0"),
                                                   .state = RIG_FAILED,
                                                   .source = rows[i].source,
                                                   .reason_name = STR("REASON_EXECUTOR_TERMINATED"),
                                                   .message = STR("Abnormal executor termination: unknown container"),
                                                   .timestamp_ms = -1 });
        assert_string_equal(rig_tasks(&r), rows[i].tasks);
        rig_release(&r);
    }
}

static void health_survives_partitions_and_failovers_in_bounded_space(void **state)
{
    struct rig *r = *state;
    run_service(r, 1, ",\"partitionPolicy\":{\"reschedule\":false}");
    for (int i = 0; i < 50; i++) {
        report(r, "t0", RIG_RUNNING, i % 2 ? HEALTH_BAD : HEALTH_GOOD, NULL);
        rig_status(r, "t0", RIG_UNREACHABLE);
        rig_status(r, "t0", RIG_RUNNING);
        fail_over(r);
        assert_int_equal(rig_task(r, "t0")->unhealthy, i % 2);
        assert_in_range(rig_task(r, "t0")->n_events, 5, 11);
    }
}

/* ---------------- kills ---------------- */

static void expect_timeout_after(struct rig *r, const char *more, int64_t ms)
{
    run_service(r, 1, more);
    call(r, "restartShards", "{\"job\":" WEB ",\"shardIds\":[0]}");
    rig_run(r, ms - 1);
    assert_string_equal(rig_tasks(r), "t0 RESTARTING");
    rig_run(r, 1);
    assert_string_equal(rig_tasks(r), "t0 LOST; t1 PENDING");
}

static void the_timeout_follows_delay_and_grace_period(void **state)
{
    expect_timeout_after(
        *state, EXECUTOR("{\\\"command\\\":\\\"x\\\",\\\"killGraceSecs\\\":600}") OPTION("shutdown_delay_ms", "60000"),
        16 * MINUTE);
}

static void an_update_does_not_begin_a_grace_period_again(void **state)
{
    struct rig *r = *state;
    run_service(r, 1, EXECUTOR("{\\\"command\\\":\\\"x\\\",\\\"killGraceSecs\\\":60}"));
    call(r, "restartShards", "{\"job\":" WEB ",\"shardIds\":[0]}");
    rig_run(r, 50 * SECOND);
    call(r, "applyJob",
         "{\"request\":{\"description\":{\"key\":" WEB ",\"instanceCount\":1,\"taskConfig\":{\"job\":" WEB ","
         "\"isService\":true,\"resources\":[{\"numCpus\":1},{\"ramMb\":128},{\"diskMb\":64}],"
         "\"executorConfig\":{\"name\":\"shell\",\"data\":\"y\"}}},"
         "\"metadata\":[{\"key\":\"aurora.progress_deadline_ms\",\"value\":\"20000\"}]}}");

    rig_run(r, 29 * SECOND); /* the kill hangs */
    assert_int_equal(web_status(r), API_JOB_UPDATE_STATUS_ROLLING_FORWARD);
    rig_run(r, 2 * SECOND);
    assert_int_not_equal(web_status(r), API_JOB_UPDATE_STATUS_ROLLING_FORWARD);
}

static void thermos_has_a_grace_period_too(void **state)
{
    expect_timeout_after(*state,
                         EXECUTOR("{\\\"task\\\":{\\\"name\\\":\\\"x\\\",\\\"finalization_wait\\\":60},"
                                  "\\\"lifecycle\\\":{\\\"http\\\":{\\\"graceful_shutdown_wait_secs\\\":600}}}"),
                         16 * MINUTE);
}

static void nothing_shortens_the_shutdown_delay(void **state)
{
    struct rig *r = *state;
    run_service(r, 1, OPTION("shutdown_delay_ms", "40000"));
    call(r, "restartShards", "{\"job\":" WEB ",\"shardIds\":[0]}");
    rig_run(r, 10 * SECOND);
    report(r, "t0", RIG_RUNNING, HEALTH_GOOD, NULL);
    call(r, "killTasks", "{\"job\":" WEB "}");
    fail_over(r);
    rig_run(r, 30 * SECOND - 1);
    rig_expect(r, "");
    rig_run(r, 1);
    rig_expect(r, "kill t0\n");
}

static void a_kill_does_not_time_out_without_mesos(void **state)
{
    struct rig *r = *state;
    run_service(r, 1, "");
    call(r, "restartShards", "{\"job\":" WEB ",\"shardIds\":[0]}");
    rig_disconnect(r);
    rig_run(r, 60 * MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RESTARTING");
}

static void a_restart_ends_the_penalty_for_good(void **state)
{
    struct rig *r = *state;
    run_service(r, 1, "");
    while (!COUNT(r, THROTTLED)) {
        start_pending(r, "a");
        report_all(r, ST(RUNNING), RIG_FAILED);
    }
    call(r, "restartShards", "{\"job\":" WEB ",\"shardIds\":[0]}");
    r->config.max_reschedule_task_delay_on_startup = 0;
    fail_over(r);
    start_pending(r, "a");
    assert_int_equal(COUNT(r, RUNNING), 1);
}

/* ---------------- drains ---------------- */

static void drain(struct rig *r)
{
    const struct api_response *response =
        rig_call_json(r, "slaDrainHosts",
                      "{\"hosts\":{\"hostNames\":[\"host-a\"]},\"evenIfBlocked\":true,\"timeoutSecs\":86400,"
                      "\"defaultSlaPolicy\":{\"percentageSlaPolicy\":{\"percentage\":95,\"durationSecs\":1800}}}");
    assert_int_equal(response->response_code, API_RESPONSE_CODE_OK);
    rig_run(r, 0);
}

static void a_small_service_waits_five_minutes_for_each_replacement(void **state)
{
    struct rig *r = *state;
    run_service(r, 3, "");
    drain(r);
    report_all(r, ST(DRAINING), RIG_KILLED);
    rig_run(r, 2 * MINUTE);
    fail_over(r);
    rig_run(r, 3 * MINUTE - SECOND);
    assert_int_equal(COUNT(r, RUNNING), 2);
    rig_run(r, 2 * SECOND);
    assert_int_equal(COUNT(r, RUNNING), 1);

    report_all(r, ST(DRAINING), RIG_KILLED);
    start_pending(r, "b");
    assert_int_equal(COUNT(r, DRAINING), 0);
    rig_run(r, SECOND);
    assert_int_equal(COUNT(r, DRAINING), 1);
}

static void batch_jobs_do_not_wait(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "batch", 3, ""), "OK");
    start_pending(r, "a");
    drain(r);
    assert_int_equal(COUNT(r, DRAINING), 3);
}

static void max_unavailable_does_not_expire(void **state)
{
    (void)state;
    static const struct {
        const char *option;
        uint32_t left; /* of 7 */
    } rows[] = {
        { OPTION("max_unavailable", "2"), 5 },
        { OPTION("max_unavailable", "7"), 0 },
        { OPTION("max_unavailable", "50%"), 4 },
        { OPTION("max_unavailable", "1%"), 6 },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct rig r;
        rig_init(&r, NULL);
        run_service(&r, 7, rows[i].option);
        drain(&r);
        assert_int_equal(COUNT(&r, RUNNING), rows[i].left);
        rig_run(&r, 11 * MINUTE);
        assert_int_equal(COUNT(&r, RUNNING), rows[i].left);
        rig_release(&r);
    }
}

static void scheduled_maintenance_that_has_begun_still_moves_one_at_a_time(void **state)
{
    struct rig *r = *state;
    run_service(r, 3, OPTION("max_unavailable", "1"));
    struct inverse_offer o = { STR("host-a"), r->now_ms };
    for (int minute = 0; minute <= 10; minute++) {
        rig_step(r, &(struct sched_event){ .type = EV_INVERSE_OFFERS, .inverse_offers = { &o, 1 } });
        assert_int_equal(COUNT(r, RUNNING), 2 - minute / 5);
        rig_run(r, MINUTE);
    }
}

static void a_new_leader_asks_mesos_before_it_stops_anything(void **state)
{
    struct rig *r = *state;
    run_service(r, 2, "");
    fail_over(r);
    drain(r);
    assert_non_null(strstr(buf_cstr(&r->trace), "reconcile t"));
    rig_status(r, "t1", RIG_LOST);
    rig_run(r, MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 LOST; t2 PENDING");
}

/* ---------------- updates ---------------- */

static void abort_while_killing(struct rig *r)
{
    web_create(r, 3, 1);
    web_update(r, 3, 2, GROUPS_OF(2));
    rig_run(r, SECOND);
    assert_string_equal(web_call(r, "abortJobUpdate"), "OK");
    assert_string_equal(web_tasks(r), "1 KILLING 1 KILLING 1");
}

static void an_abort_restores_instances_unless_a_user_kills_them(void **state)
{
    struct rig *r = *state;
    abort_while_killing(r);
    call(r, "killTasks", "{\"job\":" WEB ",\"instances\":[1]}");
    fail_over(r);
    web_run(r, 10 * SECOND);
    assert_string_equal(web_tasks(r), "1 - 1");
}

/* As a leader of an earlier release leaves it. */
static void a_new_leader_fills_the_gap_of_a_paused_update(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    web_update(r, 2, 2, GROUPS_OF(1));
    rig_run(r, SECOND);
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    rig_fail_over(r, 0);
    struct str id = rig_id(r, "t0");
    struct api_remove_tasks remove = { .has_task_ids = true, .n_task_ids = 1, .task_ids = &id };
    rig_replay(r, &(struct api_op){ .remove_tasks = &remove });
    rig_lead(r);
    assert_string_equal(web_call(r, "abortJobUpdate"), "OK");
    web_run(r, MINUTE);
    assert_string_equal(web_tasks(r), "2 1");
}

static void unavailable_instances_are_replaced_out_of_turn(void **state)
{
    struct rig *r = *state;
    call(r, "setQuota",
         "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":99},{\"ramMb\":9999},{\"diskMb\":9999}]}}");
    web_more = KEEPS_19;
    web_create(r, 20, 1);
    report(r, "t18", RIG_RUNNING, HEALTH_BAD, NULL);
    report(r, "t19", RIG_RUNNING, HEALTH_BAD, NULL);
    web_update(r, 20, 2, GROUPS_OF(1) ",\"slaAware\":true");
    web_more = "";

    web_run(r, 30 * SECOND);
    assert_string_equal(web_tasks(r), "1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 2 2");
    web_run_update(r, 10 * MINUTE);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
}

/* From 20 x 1 CPU to 40 x 0.5, with a failover. Each limit allows one stop at a time at the initial size. */
static void resize_within_a_full_quota(struct rig *r, const char *limit, const char *settings)
{
    call(r, "setQuota",
         "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":20},{\"ramMb\":9999},{\"diskMb\":9999}]}}");
    web_more = limit;
    web_create(r, 20, 1);
    web_more = arena_strf(&r->replies, "%s,\"resources\":[{\"numCpus\":0.5},{\"ramMb\":128},{\"diskMb\":64}]", limit).p;
    web_update(r, 40, 2, settings);
    web_more = "";

    for (int i = 0; i < 30000 && web_status(r) == API_JOB_UPDATE_STATUS_ROLLING_FORWARD; i++) {
        if (i == 50) fail_over(r);
        web_run(r, 100);
        assert_in_range(COUNT(r, RUNNING), 19, 40);
        struct usage quota = quota_amount(store_quota(sched_store(r->s), STR("role")));
        assert_true(quota_used(r->s, STR("role"), QUOTA_PROD_SHARED).cpus <= quota.cpus);
    }
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    assert_int_equal(COUNT(r, RUNNING), 40);
}

static void additions_that_wait_for_quota_use_no_budget(void **state)
{
    (void)state;
    static const char *const limits[] = {
        ",\"tier\":\"preferred\"" OPTION("max_unavailable", "1"),
        ",\"tier\":\"preferred\",\"slaPolicy\":{\"percentageSlaPolicy\":{\"percentage\":95,\"durationSecs\":0}}",
        KEEPS_19,
    };
    for (size_t i = 0; i < 2 * (sizeof(limits) / sizeof(*limits)); i++) {
        struct rig r;
        rig_init(&r, NULL);
        resize_within_a_full_quota(&r, limits[i / 2],
                                   i % 2 ? GROUPS_OF(1) ",\"slaAware\":true"
                                         : GROUPS_OF(7) ",\"slaAware\":true,\"waitForBatchCompletion\":true");
        rig_release(&r);
    }
}

/* From 4 x 1 CPU to 2 x 2. The last removal needs an available instance, which needs the quota of the first removal. */
static void an_unavailable_instance_that_waited_for_quota_goes_out_of_turn(void **state)
{
    struct rig *r = *state;
    call(r, "setQuota",
         "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":4},{\"ramMb\":9999},{\"diskMb\":9999}]}}");
    web_more = ",\"tier\":\"preferred\"" OPTION("max_unavailable", "1");
    web_create(r, 4, 1);
    report(r, "t0", RIG_RUNNING, HEALTH_BAD, NULL);
    report(r, "t1", RIG_RUNNING, HEALTH_BAD, NULL);
    web_more =
        arena_strf(&r->replies, "%s,\"resources\":[{\"numCpus\":2},{\"ramMb\":128},{\"diskMb\":64}]", web_more).p;
    web_update(r, 2, 2, GROUPS_OF(2) ",\"waitForBatchCompletion\":true");
    web_more = "";

    web_run_update(r, 10 * MINUTE);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
}

static void a_rollback_does_not_wait_for_what_never_ran(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, VERSION_HANGS);
    web_update(r, 3, VERSION_FAILS, GROUPS_OF(2));
    web_run_update(r, MINUTE);
    assert_int_equal(web_status(r), API_JOB_UPDATE_STATUS_ROLLED_BACK);
    web_run(r, 5 * SECOND);
    assert_string_equal(web_tasks(r), "777 STARTING 777 STARTING 777 STARTING");
}

static void a_rollback_keeps_its_place_from_a_pending_instance(void **state)
{
    struct rig *r = *state;
    web_more = ",\"constraints\":[{\"name\":\"host\",\"constraint\":{\"limit\":{\"limit\":1}}}]";
    web_create(r, 2, 1);
    assert_string_equal(web_tasks(r), "1 1 PENDING");
    web_update(r, 2, 2, GROUPS_OF(1));
    web_more = "";
    rig_run(r, SECOND);
    assert_string_equal(web_call(r, "rollbackJobUpdate"), "OK");
    web_run_update(r, MINUTE);
    assert_string_equal(web_tasks(r), "1 1 PENDING");
    assert_int_equal(web_status(r), API_JOB_UPDATE_STATUS_ROLLED_BACK);
}

static void a_crash_during_a_pause_counts(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    web_update(r, 3, 2, GROUPS_OF(1));
    while (!strstr(web_instance_events(r), "UPDATED")) web_run(r, 100);
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    rig_status(r, "t3", RIG_FAILED);
    fail_over(r);
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    web_run_update(r, 10 * MINUTE);
    assert_non_null(strstr(web_states(r), "ROLLING_BACK (Latest failure: instance 0 exited.); ROLLED_BACK"));
    assert_string_equal(web_tasks(r), "1 1 1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(causes_of_a_stop),
        cmocka_unit_test(a_reboot_is_no_failure_of_a_batch_task),
        RIG_TEST(health_survives_partitions_and_failovers_in_bounded_space),
        RIG_TEST(the_timeout_follows_delay_and_grace_period),
        RIG_TEST(an_update_does_not_begin_a_grace_period_again),
        RIG_TEST(thermos_has_a_grace_period_too),
        RIG_TEST(nothing_shortens_the_shutdown_delay),
        RIG_TEST(a_kill_does_not_time_out_without_mesos),
        RIG_TEST(a_restart_ends_the_penalty_for_good),
        RIG_TEST(a_small_service_waits_five_minutes_for_each_replacement),
        RIG_TEST(batch_jobs_do_not_wait),
        cmocka_unit_test(max_unavailable_does_not_expire),
        RIG_TEST(scheduled_maintenance_that_has_begun_still_moves_one_at_a_time),
        RIG_TEST(a_new_leader_asks_mesos_before_it_stops_anything),
        RIG_TEST(an_abort_restores_instances_unless_a_user_kills_them),
        RIG_TEST(a_new_leader_fills_the_gap_of_a_paused_update),
        RIG_TEST(unavailable_instances_are_replaced_out_of_turn),
        cmocka_unit_test(additions_that_wait_for_quota_use_no_budget),
        RIG_TEST(an_unavailable_instance_that_waited_for_quota_goes_out_of_turn),
        RIG_TEST(a_rollback_does_not_wait_for_what_never_ran),
        RIG_TEST(a_rollback_keeps_its_place_from_a_pending_instance),
        RIG_TEST(a_crash_during_a_pause_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
