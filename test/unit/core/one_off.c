/* A one-off task that an agent may have started gets no successor. */
#include "core/tasks/status.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define JOB "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}"
#define ONE_OFF ",\"maxTaskFailures\":3,\"metadata\":[{\"key\":\"aurora.one_off\",\"value\":\"1\"}]"

static struct rig *assigned(void **state, const char *more)
{
    struct rig *r = *state;
    rig_create(r, "j", 1, more);
    rig_offer(r, "a", 100, 100000, 100000, NULL);
    rig_run(r, 1000);
    assert_string_equal(rig_tasks(r), "t0 ASSIGNED");
    return r;
}

static struct rig *running(void **state, const char *more)
{
    struct rig *r = assigned(state, more);
    rig_status(r, "t0", RIG_RUNNING);
    return r;
}

static void report_lost(struct rig *r, int source, const char *reason)
{
    rig_status_of(r, &(struct status_update){ .task_id = rig_id(r, "t0"),
                                              .state = MESOS_DROPPED,
                                              .source = source,
                                              .reason = -1,
                                              .reason_name = str_c(reason) });
}

/* Also under the next leader. */
static void expect_end(struct rig *r, const char *tasks, enum api_job_reason outcome)
{
    for (int leader = 0; leader < 2; leader++) {
        assert_string_equal(rig_tasks(r), tasks);
        const struct api_job_status_result *status =
            rig_call_json(r, "getJobStatus", JOB "}")->result->job_status_result;
        assert_int_equal(status->n_runs, 1);
        assert_int_equal(status->runs[0].reason_code, outcome);
        assert_int_equal(status->reason_code, outcome);
        assert_non_null(status->runs[0].last_exit);
        assert_false(status->needs_attention);

        rig_fail_over(r, 1000);
        rig_lead(r);
        rig_run(r, 1000);
    }
}

static void drain(struct rig *r)
{
    rig_call_json(r, "drainHosts", "{\"hosts\":{\"hostNames\":[\"host-a\"]}}");
    rig_run(r, 1000);
    assert_string_equal(rig_tasks(r), "t0 DRAINING");
}

static void drained_across_a_failover(void **state)
{
    struct rig *r = running(state, ONE_OFF);
    drain(r);
    rig_fail_over(r, 1000);
    rig_lead(r);
    rig_status(r, "t0", RIG_KILLED);
    expect_end(r, "t0 KILLED", API_JOB_REASON_RUN_KILLED);
}

static void finished_during_a_drain(void **state)
{
    struct rig *r = running(state, ONE_OFF);
    drain(r);
    rig_status(r, "t0", RIG_FINISHED);
    expect_end(r, "t0 FINISHED", API_JOB_REASON_RUN_SUCCEEDED);
}

static void agent_is_unreachable(void **state)
{
    struct rig *r = running(state, ONE_OFF);
    rig_status(r, "t0", RIG_UNREACHABLE);
    rig_run(r, 600000);
    expect_end(r, "t0 LOST", API_JOB_REASON_RUN_KILLED);
}

static void launch_is_never_confirmed(void **state)
{
    struct rig *r = assigned(state, ONE_OFF);
    rig_run(r, 600000);
    expect_end(r, "t0 LOST", API_JOB_REASON_RUN_KILLED);
}

static void agent_cannot_start_it(void **state)
{
    struct rig *r = assigned(state, ONE_OFF);
    report_lost(r, SOURCE_SLAVE, "REASON_EXECUTOR_TERMINATED");
    expect_end(r, "t0 LOST", API_JOB_REASON_RUN_FAILED);
}

static void failure_is_not_retried(void **state)
{
    struct rig *r = running(state, ONE_OFF);
    rig_status(r, "t0", RIG_FAILED);
    expect_end(r, "t0 FAILED", API_JOB_REASON_RUN_FAILED);
}

static void invalid_offer_is_retried(void **state)
{
    struct rig *r = assigned(state, ONE_OFF);
    report_lost(r, SOURCE_MASTER, "REASON_INVALID_OFFERS");
    assert_string_equal(rig_tasks(r), "t0 LOST; t1 PENDING");
}

static void user_may_restart_it(void **state)
{
    struct rig *r = running(state, ONE_OFF);
    rig_call_json(r, "restartShards", JOB ",\"shardIds\":[0]}");
    rig_status(r, "t0", RIG_KILLED);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 PENDING");
}

static void service_is_replaced(void **state)
{
    struct rig *r = running(state, ONE_OFF ",\"isService\":true");
    rig_status(r, "t0", RIG_KILLED);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 PENDING");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(drained_across_a_failover), RIG_TEST(finished_during_a_drain), RIG_TEST(agent_is_unreachable),
        RIG_TEST(launch_is_never_confirmed), RIG_TEST(agent_cannot_start_it),   RIG_TEST(failure_is_not_retried),
        RIG_TEST(invalid_offer_is_retried),  RIG_TEST(user_may_restart_it),     RIG_TEST(service_is_replaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
