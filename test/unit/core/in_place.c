/* Changes in place, for tasks that are not simply running. */
#include "core/jobspec/jobspec.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define COMMAND ",\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":\"true\"}"
#define SERVICE ",\"isService\":true,\"maxTaskFailures\":-1,\"partitionPolicy\":{\"reschedule\":true,\"delaySecs\":60}"

static void start_backwards(struct rig *r)
{
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    rig_release(r);
    rig_init(r, &config);

    assert_string_equal(rig_create(r, "j", 2, SERVICE COMMAND), "OK");
    rig_offer(r, "a", 100, 100000, 100000, NULL);
    rig_run(r, 5000);
    rig_status(r, "t1", RIG_RUNNING);
    rig_run(r, 1000);
    rig_status(r, "t0", RIG_RUNNING);
    rig_run(r, 1000);
}

static void set_partition_delay(struct rig *r, int64_t secs)
{
    struct api_task_config task = *rig_task(r, "t0")->config->api;
    struct api_partition_policy policy = *task.partition_policy;
    policy.delay_secs = secs;
    task.partition_policy = &policy;
    struct api_job_configuration job = { .key = task.job, .task_config = &task };
    THRIFT_SET(&job, instance_count, 2);
    struct api_apply_job_args args = { &(struct api_deploy_request){ .description = &job } };
    assert_true(rig_call(r, "applyJob", &args)->result->apply_job_result->in_place);
    rig_run(r, 1000);
}

/* SLA policies count the young tasks from the end of that order. */
static void tasks_keep_their_order_of_age(void **state)
{
    struct rig *r = *state;
    start_backwards(r);
    set_partition_delay(r, 600);
    const struct task *youngest = rig_task(r, "t0");
    assert_int_equal(youngest->config->api->partition_policy->delay_secs, 600);
    assert_ptr_equal(store_job_previous(store_job_of(youngest), NULL), youngest);
}

static void a_partition_follows_the_new_policy(void **state)
{
    struct rig *r = *state;
    start_backwards(r);
    rig_status(r, "t0", RIG_UNREACHABLE);
    set_partition_delay(r, 600);
    rig_run(r, 100000);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_PARTITIONED);
    set_partition_delay(r, 90);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_LOST);
}

static void an_executor_sees_every_field(void **state)
{
    (void)state;
    struct api_executor_config executor = { STR("CommandExecutor"), .data.str = STR("true") };
    struct api_task_config before = { .executor_config = &executor }, after = before;
    after.contact_email = STR("a@example.com");
    assert_true(jobspec_changes_in_place(&before, &after));
    executor.name = STR("AuroraExecutor");
    assert_false(jobspec_changes_in_place(&before, &after));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(tasks_keep_their_order_of_age),
        RIG_TEST(a_partition_follows_the_new_policy),
        cmocka_unit_test(an_executor_sees_every_field),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
