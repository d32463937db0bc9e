/* Exits that a scheduler hears of only after it has stopped the task for its time limit. */
#include "core/store/task.h"
#include "core/tasks/stop_cause.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { LIMIT_MS = 10000 };

/* The scheduler is down from just after the start until the limit has long passed. Returns the time of the start. */
static int64_t miss_the_exit(struct rig *r)
{
    rig_create(r, "j", 1,
               ",\"maxTaskFailures\":2,\"metadata\":[{\"key\":\"aurora.time_limit_ms\",\"value\":\"10000\"}]");
    rig_offer(r, "a", 100, 100000, 100000, NULL);
    rig_run(r, 1000);
    rig_status(r, "t0", RIG_RUNNING);
    int64_t started_ms = task_last_event_ms(rig_task(r, "t0"));

    rig_fail_over(r, 60000);
    rig_lead(r);
    rig_run(r, 1000);
    assert_string_equal(rig_tasks(r), "t0 RESTARTING");
    return started_ms;
}

static void report_exit(struct rig *r, int state, int64_t at_ms, const char *reason)
{
    rig_status_of(r, &(struct status_update){ .task_id = rig_id(r, "t0"),
                                              .state = state,
                                              .reason = -1,
                                              .reason_name = str_c(reason),
                                              .message = STR("Command exited"),
                                              .timestamp_ms = at_ms });
}

static void success_within_the_limit_is_a_success(void **state)
{
    struct rig *r = *state;
    report_exit(r, RIG_FINISHED, miss_the_exit(r) + LIMIT_MS - 1, NULL);
    assert_string_equal(rig_tasks(r), "t0 FINISHED");
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED RUNNING FINISHED");
}

static void success_at_the_limit_is_a_failure(void **state)
{
    struct rig *r = *state;
    report_exit(r, RIG_FINISHED, miss_the_exit(r) + LIMIT_MS, NULL);
    assert_string_equal(rig_tasks(r), "t0 FAILED; t1 PENDING");
}

static void success_that_reconciliation_finds_is_a_success(void **state)
{
    struct rig *r = *state;
    report_exit(r, RIG_FINISHED, miss_the_exit(r) + 61000, "REASON_RECONCILIATION");
    assert_string_equal(rig_tasks(r), "t0 FINISHED");
}

static void failure_within_the_limit_keeps_its_own_message(void **state)
{
    struct rig *r = *state;
    report_exit(r, RIG_FAILED, miss_the_exit(r) + 1, NULL);
    const struct task *t = rig_task(r, "t0");
    assert_int_equal(t->failure_count, 1);
    assert_string_equal(task_last_event(t)->message.p, "Command exited");
    assert_int_equal(task_stop_cause(t), STOP_OWN_FAILURE);
    assert_non_null(rig_task(r, "t1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(success_within_the_limit_is_a_success),
        RIG_TEST(success_at_the_limit_is_a_failure),
        RIG_TEST(success_that_reconciliation_finds_is_a_success),
        RIG_TEST(failure_within_the_limit_keeps_its_own_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
