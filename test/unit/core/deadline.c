/* When getJobStatus tells a client to stop waiting. */
#include "test/lib/update_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND INT64_C(1000)
#define JOB "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}"
#define LONG_AGO (3600 * SECOND)

/* With a deadline of 10 s. */
static const char *overdue(struct rig *r, int64_t waited_ms)
{
    struct str json =
        arena_strf(&r->replies, JOB ",\"wait\":{\"waitedMs\":%lld,\"deadlineMs\":10000}}", (long long)waited_ms);
    return rig_call_json(r, "getJobStatus", json.p)->result->job_status_result->overdue.p;
}

/* The job has just made progress. */
static const char *expect_overdue_after(struct rig *r, int64_t ms)
{
    rig_run(r, ms - 1);
    assert_null(overdue(r, LONG_AGO));
    rig_run(r, 1);
    const char *why = overdue(r, LONG_AGO);
    assert_non_null(why);
    return why;
}

static void only_the_wait_and_time_with_mesos_count(void **state)
{
    struct rig *r = *state;
    rig_run(r, 60 * SECOND);
    assert_string_equal(rig_create(r, "web", 1, ",\"isService\":true"), "OK");
    assert_non_null(strstr(expect_overdue_after(r, 10 * SECOND), "No progress within the deadline of 10 s. 0 of 1"));
    assert_null(overdue(r, 10 * SECOND - 1));
    assert_null(
        rig_call_json(r, "getJobStatus", JOB ",\"wait\":{\"waitedMs\":99999}}")->result->job_status_result->overdue.p);

    rig_fail_over(r, 60 * SECOND);
    rig_lead(r);
    expect_overdue_after(r, 10 * SECOND);
}

static void an_available_instance_is_progress_and_a_lost_launch_is_not(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 2, ",\"isService\":true"), "OK");
    rig_offer(r, "a", 1000, 1000000, 1000000, NULL);
    rig_run(r, 9 * SECOND);
    rig_status(r, "t0", RIG_RUNNING);
    rig_run(r, 5 * SECOND);
    rig_status(r, "t1", RIG_LOST);
    expect_overdue_after(r, 5 * SECOND);
}

static void a_batch_job_may_queue(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 2, ""), "OK");
    rig_offer(r, "a", 1000, 1000000, 1000000, NULL);
    rig_run(r, 5 * SECOND);
    rig_status(r, "t0", RIG_RUNNING);
    rig_run(r, 60 * SECOND);
    assert_null(overdue(r, LONG_AGO));
    rig_status(r, "t0", RIG_FINISHED);
    expect_overdue_after(r, 10 * SECOND);
}

static void a_rollback_has_thirty_seconds(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 1, web_version(r, 1)), "OK");
    web_run(r, 10 * SECOND);
    web_update(r, 1, VERSION_HANGS, "\"updateGroupSize\":1");
    web_run(r, 60 * SECOND);
    assert_null(overdue(r, LONG_AGO));

    assert_string_equal(web_call(r, "rollbackJobUpdate"), "OK");
    rig_run(r, 40 * SECOND);
    assert_null(overdue(r, LONG_AGO)); /* the task is shutting down */
    rig_status(r, "t1", RIG_KILLED);
    assert_non_null(strstr(expect_overdue_after(r, 30 * SECOND), "its rollback is still waiting. Instance 0"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(only_the_wait_and_time_with_mesos_count),
        RIG_TEST(an_available_instance_is_progress_and_a_lost_launch_is_not),
        RIG_TEST(a_batch_job_may_queue),
        RIG_TEST(a_rollback_has_thirty_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
