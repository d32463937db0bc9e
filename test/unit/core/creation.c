/* Large jobs are created in slices: others go on in between, and nobody sees the job before all of it is there. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct api_job_key the_key = { .role = { "role", 4 }, .environment = { "prod", 4 }, .name = { "big", 3 } };

/* Begins to create it; what the first step answers. */
static const struct api_response *begin_with(struct rig *r, struct api_job_key *key, int instances, uint32_t data_bytes)
{
    static struct api_resource res[] = { { .has_num_cpus = true, .num_cpus = 1 },
                                         { .has_ram_mb = true, .ram_mb = 1 },
                                         { .has_disk_mb = true, .disk_mb = 1 } };
    static char data[2 * LIMIT_STEP_BYTES];
    memset(data, 'x', sizeof(data));
    r->config_bytes = data_bytes;
    struct api_executor_config executor = { .name = { "AuroraExecutor", 14 }, .data.str = { data, data_bytes } };
    struct api_identity owner = { .user = { "user", 4 } };
    struct api_task_config task = { .job = key,
                                    .owner = &owner,
                                    .has_resources = true,
                                    .n_resources = 3,
                                    .resources = res,
                                    .executor_config = &executor };
    struct api_job_configuration job = {
        .key = key, .owner = &owner, .has_instance_count = true, .instance_count = instances, .task_config = &task
    };
    return rig_call(r, "createJob", &(struct api_create_job_args){ .description = &job });
}

static const struct api_response *begin(struct rig *r, int instances)
{
    return begin_with(r, &the_key, instances, 2);
}

static uint64_t count(struct rig *r)
{
    return store_task_count(sched_store(r->s));
}

static void a_small_job_is_created_at_once(void **state)
{
    struct rig *r = *state;
    const struct api_response *resp = begin(r, LIMIT_STEP_CHANGED_TASKS);
    assert_non_null(resp);
    assert_string_equal(rig_answer(r, resp), "OK");
    assert_int_equal(count(r), LIMIT_STEP_CHANGED_TASKS);
}

static void keep_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    buf_addf(arg, "%s\n", line);
}

static void a_large_one_is_one_log_line(void **state)
{
    struct rig *r = *state;
    struct buf log = { 0 };
    logline_set_sink(keep_line, &log);
    assert_null(begin(r, LIMIT_STEP_CHANGED_TASKS + 1));
    rig_finish(r);
    logline_set_sink(NULL, NULL);
    char want[80];
    snprintf(want, sizeof(want), "instances-created job=role/prod/big first=0 instances=%d\n",
             LIMIT_STEP_CHANGED_TASKS + 1);
    assert_string_equal(buf_cstr(&log), want);
    buf_release(&log);
}

/* By number, or by size: one step of the log must not grow with either. */
static void a_large_one_is_prepared_in_slices(void **state)
{
    struct rig *r = *state;
    assert_null(begin(r, LIMIT_STEP_CHANGED_TASKS + 1));
    assert_int_equal(r->update.prepare->save_tasks->n_tasks, LIMIT_STEP_CHANGED_TASKS);
    assert_false(r->update.prepares_last);
    assert_int_equal(count(r), 0);
    assert_true(sched_timeout(r->s) > r->now_ms); /* nothing to do before it is packed */
    rig_go_on(r);
    assert_false(r->update.prepares_last);
    rig_go_on(r);
    assert_non_null(r->update.prepare->remove_tasks->job_version);
    assert_true(r->update.prepares_last);
    assert_int_equal(count(r), 0);
    assert_null(r->reply);
    rig_go_on(r);
    assert_true(r->update.commits);
    assert_int_equal(count(r), LIMIT_STEP_CHANGED_TASKS + 1);
    assert_null(r->reply); /* the features have not heard of the tasks */
    assert_string_equal(rig_answer(r, rig_finish(r)), "OK");

    struct api_job_key other = { STR("role"), STR("prod"), STR("heavy") };
    assert_null(begin_with(r, &other, 9, LIMIT_STEP_BYTES / 4));
    for (; !r->reply; rig_go_on(r))
        if (r->update.prepare && !r->update.prepares_last)
            assert_in_range(r->update.prepare->save_tasks->n_tasks, 1, 3);
    assert_int_equal(count(r), LIMIT_STEP_CHANGED_TASKS + 10);
}

static void one_task_larger_than_a_step(void **state)
{
    struct rig *r = *state;
    assert_non_null(begin_with(r, &the_key, 1, 2 * LIMIT_STEP_BYTES));
    struct api_job_key other = { STR("role"), STR("prod"), STR("other") };
    assert_null(begin_with(r, &other, 2, 2 * LIMIT_STEP_BYTES));
    assert_int_equal(r->update.prepare->save_tasks->n_tasks, 1);
    assert_string_equal(rig_answer(r, rig_finish(r)), "OK");
    assert_int_equal(count(r), 3);
}

static void what_does_not_fit_into_the_log_changes_nothing(void **state)
{
    struct rig *r = *state;
    for (int slices = 1; slices <= 4; slices++) {
        assert_null(begin(r, 2 * LIMIT_STEP_CHANGED_TASKS + 1));
        for (int i = 1; i < slices; i++) rig_go_on(r);
        r->prepare_fails = ERR_TOO_BIG;
        rig_go_on(r);
        r->prepare_fails = 0;
        assert_non_null(strstr(rig_answer(r, r->reply), "INVALID_REQUEST: The job is too large to be stored"));
        assert_int_equal(r->update.n_ops, 0);
        assert_int_equal(count(r), 0);
    }
    assert_null(begin(r, LIMIT_STEP_CHANGED_TASKS + 1)); /* the next one is not concerned */
    assert_string_equal(rig_answer(r, rig_finish(r)), "OK");
    assert_int_equal(count(r), LIMIT_STEP_CHANGED_TASKS + 1);
}

static void large_ones_take_turns(void **state)
{
    struct rig *r = *state;
    struct api_job_key keys[5];
    char names[5][8];
    for (int i = 0; i < 5; i++) {
        snprintf(names[i], sizeof(names[i]), "job%d", i);
        keys[i] = (struct api_job_key){ STR("role"), STR("prod"), str_c(names[i]) };
        assert_null(begin_with(r, &keys[i], 600, 2));
        if (i) assert_null(r->update.prepare);
    }
    for (int i = 0; i < 5; i++) {
        r->reply = NULL;
        assert_string_equal(rig_answer(r, rig_finish(r)), "OK");
        assert_true(count(r) >= 600 * (uint64_t)(i + 1));
    }
}

static void nobody_touches_a_job_in_the_making(void **state)
{
    struct rig *r = *state;
    assert_null(begin(r, LIMIT_STEP_CHANGED_TASKS + 1));
    const struct api_response *kill = rig_call(r, "killTasks", &(struct api_kill_tasks_args){ .job = &the_key });
    assert_string_equal(rig_answer(r, kill), "ERROR_TRANSIENT: Job role/prod/big is being created");
    const struct api_response *again = begin(r, 1);
    assert_string_equal(rig_answer(r, again), "ERROR_TRANSIENT: Job role/prod/big is being created");
    /* Others go on. */
    const struct api_response *tiers = rig_call(r, "getTierConfigs", &(struct api_get_tier_configs_args){ 0 });
    assert_string_equal(rig_answer(r, tiers), "OK");
    r->reply = NULL;
    assert_string_equal(rig_answer(r, rig_finish(r)), "OK");
    kill = rig_call(r, "killTasks", &(struct api_kill_tasks_args){ .job = &the_key });
    assert_string_equal(rig_answer(r, kill ? kill : rig_finish(r)), "OK");
    assert_int_equal(count(r), 0);
}

/* Counting what other large jobs will need. */
static void the_state_has_a_limit(void **state)
{
    (void)state;
    struct sched_config c;
    struct rig r;
    rig_defaults(&c);
    c.max_tasks_per_job = INT32_MAX;
    rig_init(&r, &c);
    struct api_job_key other = { STR("role"), STR("prod"), STR("other") };
    int most = (int)(LIMIT_STATE_BYTES / TASK_BYTES_WITHOUT_CONFIG);
    assert_true(most > 5000000);
    const struct api_response *resp = begin(&r, most + 1);
    assert_non_null(strstr(rig_answer(&r, resp), "INVALID_REQUEST: The scheduler has no capacity for"));
    assert_int_equal(count(&r), 0);
    assert_null(begin(&r, most - 10)); /* the config needs a little, too */
    assert_non_null(
        strstr(rig_answer(&r, begin_with(&r, &other, 11, 2)), "INVALID_REQUEST: The scheduler has no capacity"));
    rig_release(&r);
}

/* At any of its steps. */
static void an_unfinished_one_is_freed(void **state)
{
    (void)state;
    for (int steps = 0; steps < 5; steps++) {
        struct rig r;
        rig_init(&r, NULL);
        assert_null(begin(&r, LIMIT_STEP_CHANGED_TASKS + 1));
        for (int i = 0; i < steps; i++) rig_go_on(&r);
        rig_release(&r);
    }
}

/* An operator may do so before the features have heard of the task. */
static void a_new_task_may_be_killed_at_once(void **state)
{
    struct rig *r = *state;
    assert_null(begin(r, LIMIT_STEP_CHANGED_TASKS + 1));
    while (!r->update.commits) rig_go_on(r);
    struct api_force_task_state_args args = { .task_id = rig_id(r, "t7"),
                                              .has_status = true,
                                              .status = API_SCHEDULE_STATUS_KILLING };
    assert_string_equal(rig_answer(r, rig_call(r, "forceTaskState", &args)), "OK");
    r->reply = NULL;
    assert_string_equal(rig_answer(r, rig_finish(r)), "OK");
    assert_int_equal(count(r), LIMIT_STEP_CHANGED_TASKS);
    for (int i = 0; i < 13; i++) { /* each starts 20 at a time */
        char agent[16];
        snprintf(agent, sizeof(agent), "a%d", i);
        rig_offer(r, agent, 50, 50000, 50000, NULL);
        rig_run(r, 1000);
    }
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_ASSIGNED), LIMIT_STEP_CHANGED_TASKS);
}

/* The next leader must see the same sums, with and without a cron template. */
static void a_large_run_of_a_cron_job_counts_once(void **state)
{
    struct rig *r = *state;
    struct api_job_key key = { STR("role"), STR("prod"), STR("c") };
    assert_string_equal(
        rig_answer(r, rig_call_json(r, "scheduleCronJob",
                                    "{\"description\":{\"key\":{\"role\":\"role\",\"environment\":\"prod\","
                                    "\"name\":\"c\"},\"instanceCount\":600,\"cronSchedule\":\"* * * * *\","
                                    "\"taskConfig\":{\"job\":{\"role\":\"role\",\"environment\":\"prod\","
                                    "\"name\":\"c\"},\"resources\":[{\"numCpus\":1},{\"ramMb\":1},"
                                    "{\"diskMb\":1}],\"executorConfig\":{\"name\":\"AuroraExecutor\","
                                    "\"data\":\"{}\"}}}}")),
        "OK");
    rig_run(r, 60000);
    assert_int_equal(store_job(sched_store(r->s), &key)->n_tasks, 600);
    assert_int_equal(store_role(sched_store(r->s), STR("role"))->used[QUOTA_NON_PROD_SHARED].cpus, 600000);
    assert_int_equal(store_role(r->mirror, STR("role"))->used[QUOTA_NON_PROD_SHARED].cpus, 600000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_small_job_is_created_at_once),        RIG_TEST(a_large_one_is_prepared_in_slices),
        RIG_TEST(one_task_larger_than_a_step),           RIG_TEST(what_does_not_fit_into_the_log_changes_nothing),
        RIG_TEST(a_large_one_is_one_log_line),           RIG_TEST(large_ones_take_turns),
        RIG_TEST(nobody_touches_a_job_in_the_making),    cmocka_unit_test(the_state_has_a_limit),
        cmocka_unit_test(an_unfinished_one_is_freed),    RIG_TEST(a_new_task_may_be_killed_at_once),
        RIG_TEST(a_large_run_of_a_cron_job_counts_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
