/* Rolling restarts at their limits, and next to other commands. test/e2e/test_restart.py has real processes. */
#include "core/base/limits.h"
#include "test/lib/update_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define JOB "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}"
#define SETTINGS(fields) JOB ",\"settings\":{" fields "}}"

static const char *call(struct rig *r, const char *method, const char *json)
{
    return rig_answer(r, rig_call_json(r, method, json));
}

static const struct api_job_status_result *status(struct rig *r)
{
    return rig_call_json(r, "getJobStatus", JOB "}")->result->job_status_result;
}

static uint32_t count(struct rig *r, enum api_schedule_status in)
{
    return store_status_count(sched_store(r->s), in);
}
#define COUNT(r, name) count(r, API_SCHEDULE_STATUS_##name)

static void assert_state(struct rig *r, enum api_restart_state state, int restarted)
{
    const struct api_job_restart *restart = status(r)->restarts;
    assert_int_equal(restart->state, state);
    assert_int_equal(restart->restarted, restarted);
}

/* Instance 0 has a new task, which is being watched. */
static void begin(struct rig *r)
{
    web_create(r, 3, 1);
    assert_string_equal(call(r, "restartJob", SETTINGS("\"watchMs\":60000")), "OK");
    web_run(r, 20 * SECOND);
    assert_string_equal(status(r)->restart_summary.p,
                        "0 of 3 instances restarted. Instance 0 must stay healthy for 60 s.");
}

static void a_new_leader_watches_again_and_restarts_nothing_twice(void **state)
{
    struct rig *r = *state;
    begin(r);
    rig_fail_over(r, 2 * MINUTE);
    rig_lead(r);
    web_run(r, 59 * SECOND);
    assert_int_equal(COUNT(r, KILLED), 1);

    web_run(r, 4 * MINUTE);
    assert_state(r, API_RESTART_STATE_COMPLETED, 3);
    assert_int_equal(COUNT(r, KILLED), 3);
    assert_int_equal(status(r)->version, 1);
    assert_null(status(r)->restart_summary.p);
}

static void a_forgotten_restart_does_not_continue(void **state)
{
    struct rig *r = *state;
    begin(r);
    rig_fail_over(r, 21 * MINUTE);
    rig_lead(r);
    web_run(r, 4 * MINUTE);
    assert_string_equal(
        status(r)->restart_summary.p,
        "Aborted because no scheduler has continued it for too long. 1 of 3 instances restarted. Not restarted: 1-2.");
    assert_int_equal(COUNT(r, KILLED), 1);
    web_run(r, 60 * MINUTE);
    assert_null(status(r)->restart_summary.p);
}

static void an_update_ends_it(void **state)
{
    struct rig *r = *state;
    begin(r);
    web_update(r, 3, 2, "\"updateGroupSize\":1,\"minWaitInInstanceRunningMs\":1000");
    assert_string_equal(call(r, "restartJob", JOB "}"), "JOB_UPDATING_ERROR: Job is currently updating");
    web_run(r, 4 * MINUTE);
    assert_state(r, API_RESTART_STATE_ABORTED, 0);
    assert_string_equal(web_tasks(r), "2 2 2");
}

static void a_stop_ends_it(void **state)
{
    struct rig *r = *state;
    begin(r);
    assert_string_equal(call(r, "stopJob", JOB "}"), "OK");
    web_run(r, 10 * SECOND);
    assert_string_equal(call(r, "startJob", JOB "}"), "OK");
    web_run(r, 3 * MINUTE);
    assert_state(r, API_RESTART_STATE_JOB_STOPPED, 0);
    assert_int_equal(COUNT(r, KILLED), 4);
}

static void it_passes_over_removed_instances(void **state)
{
    struct rig *r = *state;
    begin(r);
    assert_string_equal(call(r, "killTasks", JOB ",\"instances\":[0,1]}"), "OK");
    web_run(r, 2 * MINUTE);
    assert_state(r, API_RESTART_STATE_COMPLETED, 1);
    assert_int_equal(COUNT(r, RUNNING), 1);
}

static void an_instance_has_ten_minutes(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 2, ",\"isService\":true"), "OK");
    assert_string_equal(call(r, "restartJob", JOB "}"), "OK");
    rig_run(r, 10 * MINUTE - SECOND);
    assert_state(r, API_RESTART_STATE_RUNNING, 0);
    rig_run(r, 2 * SECOND);
    assert_state(r, API_RESTART_STATE_FAILED, 0);
    assert_non_null(strstr(status(r)->restart_summary.p, "Not restarted: 1. Instance 0 did not stay up: After 10"));
}

static void a_batch_task_may_finish(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 1, ""), "OK");
    assert_string_equal(call(r, "restartJob", JOB "}"), "OK");
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    rig_run(r, SECOND);
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t0", RIG_FINISHED);
    rig_run(r, SECOND);
    assert_state(r, API_RESTART_STATE_COMPLETED, 1);
}

static void failures_are_retried_up_to_both_limits(void **state)
{
    (void)state;
    static const struct {
        const char *request;
        int failures;
    } rows[] = {
        { SETTINGS("\"maxFailures\":9"), 1 },
        { SETTINGS("\"maxRetries\":9"), 1 },
        { SETTINGS("\"maxFailures\":9,\"maxRetries\":1"), 3 },
        { SETTINGS("\"maxFailures\":4,\"maxRetries\":9"), 5 },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct rig r;
        rig_init(&r, NULL);
        assert_string_equal(rig_create(&r, "web", 2, web_version(&r, VERSION_FAILS)), "OK");
        web_run(&r, 10 * SECOND);
        assert_string_equal(call(&r, "restartJob", rows[i].request), "OK");
        web_run(&r, 3 * MINUTE);
        assert_state(&r, API_RESTART_STATE_FAILED, 0);
        assert_int_equal(status(&r)->restarts->failures, rows[i].failures);
        rig_release(&r);
    }
}

static void a_batch_may_be_larger_than_a_step(void **state)
{
    struct rig *r = *state;
    enum { N = LIMIT_STEP_RESTART_LOOKS + 1 };
    assert_string_equal(rig_create(r, "web", N + 1, ",\"isService\":true"), "OK");
    for (int agent = 0; agent < 60; agent++)
        rig_offer(r, arena_strf(&r->replies, "a%d", agent).p, 1000, 1000000, 1000000, NULL);
    rig_run(r, 5 * SECOND);
    assert_int_equal(COUNT(r, ASSIGNED), N + 1);

    assert_string_equal(call(r, "restartJob", arena_strf(&r->replies, SETTINGS("\"batchSize\":%d"), N).p), "OK");
    rig_run(r, SECOND);
    assert_int_equal(COUNT(r, RESTARTING), N);
}

static void one_at_a_time_and_each_id_once(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    for (int i = 0; i <= LIMIT_JOB_RESTARTS; i++) {
        for (int attempt = 0; attempt < 2; attempt++)
            assert_string_equal(call(r, "restartJob", arena_strf(&r->replies, JOB ",\"restartId\":\"%d\"}", i).p),
                                "OK");
        assert_non_null(strstr(call(r, "restartJob", JOB "}"), "INVALID_REQUEST: The job is already being restarted"));
        assert_string_equal(call(r, "abortJobRestart", JOB ",\"restartId\":\"x\"}"), "OK: No such restart is running.");
        assert_string_equal(call(r, "abortJobRestart", JOB "}"), "OK");
    }
    assert_int_equal(status(r)->n_restarts, LIMIT_JOB_RESTARTS);
    assert_string_equal(status(r)->restarts[LIMIT_JOB_RESTARTS - 1].id.p, "1");
}

static void bad_requests_and_dry_runs_change_nothing(void **state)
{
    struct rig *r = *state;
    assert_string_equal(call(r, "restartJob", JOB "}"), "INVALID_REQUEST: Job role/prod/web does not exist.");
    web_create(r, 3, 1);
    assert_string_equal(call(r, "restartJob", JOB ",\"instances\":[2,3]}"),
                        "INVALID_REQUEST: Not all requested instances are active.");
    assert_string_equal(call(r, "restartJob", SETTINGS("\"batchSize\":0")),
                        "INVALID_REQUEST: settings.batchSize must be at least 1 (got 0).");
    assert_string_equal(call(r, "restartJob", SETTINGS("\"watchMs\":-1")),
                        "INVALID_REQUEST: settings.watchMs must be at least 0 (got -1).");

    r->options.dry_run = true;
    assert_non_null(strstr(call(r, "restartJob", JOB ",\"instances\":[2,0,2]}"), "restart 2 instances, 1 at a time."));
    r->options.dry_run = false;
    assert_int_equal(status(r)->n_restarts, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_new_leader_watches_again_and_restarts_nothing_twice),
        RIG_TEST(a_forgotten_restart_does_not_continue),
        RIG_TEST(an_update_ends_it),
        RIG_TEST(a_stop_ends_it),
        RIG_TEST(it_passes_over_removed_instances),
        RIG_TEST(an_instance_has_ten_minutes),
        RIG_TEST(a_batch_task_may_finish),
        cmocka_unit_test(failures_are_retried_up_to_both_limits),
        RIG_TEST(a_batch_may_be_larger_than_a_step),
        RIG_TEST(one_at_a_time_and_each_id_once),
        RIG_TEST(bad_requests_and_dry_runs_change_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
