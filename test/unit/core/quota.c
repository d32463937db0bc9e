/* What production jobs may use, and setQuota and getQuota. */
#include "core/base/limits.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define PROD ",\"tier\":\"preferred\""
#define DEDICATED ",\"constraints\":[{\"name\":\"dedicated\",\"constraint\":{\"value\":{\"values\":[\"role/x\"]}}}]"

static const char *answer(struct rig *r, const char *method, const char *json)
{
    return rig_answer(r, rig_call_json(r, method, json));
}

static const char *set_quota(struct rig *r, double cpus, int ram_mb, int disk_mb)
{
    char json[200];
    snprintf(json, sizeof(json),
             "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":%g},{\"ramMb\":%d},{\"diskMb\":%d}]}}",
             cpus, ram_mb, disk_mb);
    return answer(r, "setQuota", json);
}

static void add_aggregate(struct buf *b, const struct api_resource_aggregate *a)
{
    double cpus = 0, ram_mb = 0, disk_mb = 0;
    for (uint32_t i = 0; i < a->n_resources; i++) {
        cpus += a->resources[i].num_cpus;
        ram_mb += (double)a->resources[i].ram_mb;
        disk_mb += (double)a->resources[i].disk_mb;
    }
    buf_addf(b, "%s%g/%g/%g", b->len ? " " : "", cpus, ram_mb, disk_mb);
}

/* "cpus/ram/disk" of the quota, then of production, other, dedicated production and other dedicated tasks. */
static void expect_quota(struct rig *r, const char *text)
{
    const struct api_response *resp = rig_call_json(r, "getQuota", "{\"ownerRole\":\"role\"}");
    const struct api_get_quota_result *q = resp->result->get_quota_result;
    struct buf b = { 0 };
    add_aggregate(&b, q->quota);
    add_aggregate(&b, q->prod_shared_consumption);
    add_aggregate(&b, q->non_prod_shared_consumption);
    add_aggregate(&b, q->prod_dedicated_consumption);
    add_aggregate(&b, q->non_prod_dedicated_consumption);
    assert_string_equal(buf_cstr(&b), text);
    buf_release(&b);
}

/* Each instance takes 1 CPU, 128 MB of RAM and 64 MB of disk. */
static void only_production_jobs_need_quota(void **state)
{
    struct rig *r = *state;
    expect_quota(r, "0/0/0 0/0/0 0/0/0 0/0/0 0/0/0");
    assert_string_equal(rig_create(r, "none", 1, PROD),
                        "INVALID_REQUEST: Insufficient resource quota: RAM quota exceeded by 128.00 MB; "
                        "CPU quota exceeded by 1.00 core(s); disk quota exceeded by 64.00 MB");
    assert_string_equal(set_quota(r, 2, 300, 1000), "OK");
    assert_string_equal(rig_create(r, "p", 2, PROD), "OK");
    assert_string_equal(rig_create(r, "more", 1, PROD),
                        "INVALID_REQUEST: Insufficient resource quota: RAM quota exceeded by 84.00 MB; "
                        "CPU quota exceeded by 1.00 core(s)");
    assert_string_equal(rig_create(r, "n", 3, ""), "OK");
    assert_string_equal(rig_create(r, "pd", 4, PROD DEDICATED), "OK");
    assert_string_equal(rig_create(r, "nd", 5, DEDICATED), "OK");
    expect_quota(r, "2/300/1000 2/256/128 3/384/192 4/512/256 5/640/320");
}

static void killed_tasks_return_their_quota(void **state)
{
    struct rig *r = *state;
    set_quota(r, 1, 1000, 1000);
    rig_create(r, "p", 1, PROD);
    rig_offer(r, "a", 10, 10000, 1000, NULL);
    rig_run(r, 100);
    rig_status(r, "t0", RIG_RUNNING);
    answer(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"p\"}}");
    assert_string_equal(rig_create(r, "q", 1, PROD),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 1.00 core(s)");
    rig_status(r, "t0", RIG_KILLED);
    assert_string_equal(rig_create(r, "q", 1, PROD), "OK");
}

static void fractions_are_rounded_as_in_aurora(void **state)
{
    struct rig *r = *state;
    set_quota(r, 0.5, 1000, 1000);
    assert_string_equal(rig_create(r, "p", 1, PROD ",\"resources\":[{\"numCpus\":0.625},{\"ramMb\":1},{\"diskMb\":1}]"),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 0.13 core(s)");
    assert_string_equal(rig_create(r, "p", 1, PROD ",\"resources\":[{\"numCpus\":0.501},{\"ramMb\":1},{\"diskMb\":1}]"),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 0.00 core(s)");
    assert_string_equal(rig_create(r, "p", 5, PROD ",\"resources\":[{\"numCpus\":0.1},{\"ramMb\":1},{\"diskMb\":1}]"),
                        "OK");
}

static void set_quota_refuses(void **state)
{
    struct rig *r = *state;
    static const char *const cases[][2] = {
        { "{}", "ERROR: Argument cannot be blank" },
        { "{\"ownerRole\":\" \"}", "ERROR: Argument cannot be blank" },
        { "{\"ownerRole\":\"role\"}", "ERROR: " },
        { "{\"ownerRole\":\"a b\",\"quota\":{}}", "INVALID_REQUEST: Invalid role name: a b" },
        { "{\"ownerRole\":\"role\",\"quota\":{}}", "ERROR: Quota resources must be exactly: [CPUS, RAM_MB, DISK_MB]" },
        { "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"namedPort\":\"x\"}]}}",
          "ERROR: Quota resources must be exactly: [CPUS, RAM_MB, DISK_MB]" },
        { "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1},{\"ramMb\":2}"
          "]}}",
          "ERROR: Too many resource values in quota." },
        { "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":-1},{\"ramMb\":1},{\"diskMb\":1}]}}",
          "INVALID_REQUEST: Negative values in: IResourceAggregate{resources=[IResource{setField=DISK_MB, value=1}, "
          "IResource{setField=RAM_MB, value=1}, IResource{setField=NUM_CPUS, value=-1.0}]}" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_string_equal(answer(r, "setQuota", cases[i][0]), cases[i][1]);
    assert_int_equal(r->update.n_ops, 0);
    expect_quota(r, "0/0/0 0/0/0 0/0/0 0/0/0 0/0/0");
}

static void a_quota_never_gets_smaller_than_what_is_used(void **state)
{
    struct rig *r = *state;
    set_quota(r, 2, 256, 128);
    rig_create(r, "p", 2, PROD);
    assert_string_equal(
        set_quota(r, 2, 256, 127),
        "INVALID_REQUEST: Quota: IResourceAggregate{resources=[IResource{setField=DISK_MB, value=127}, "
        "IResource{setField=RAM_MB, value=256}, IResource{setField=NUM_CPUS, value=2.0}]} is less then "
        "current prod reservation: ResourceBag{resourceVectors={RAM_MB=256.0, CPUS=2.0, DISK_MB=128.0}}");
    assert_string_equal(set_quota(r, 2, 256, 128), "OK");
}

/* Large jobs take many steps, and are not in the store before the last. */
static void jobs_in_the_making_share_the_quota(void **state)
{
    struct rig *r = *state;
    set_quota(r, 1000, 1000000, 1000000);
    struct api_job_key one = { STR("role"), STR("prod"), STR("one") }, two = one;
    two.name = STR("two");
    struct api_resource res[] = { { .has_num_cpus = true, .num_cpus = 1 },
                                  { .has_ram_mb = true, .ram_mb = 1 },
                                  { .has_disk_mb = true, .disk_mb = 1 } };
    struct api_executor_config executor = { STR("shell"), .data.str = STR("true") };
    struct api_task_config task = { .job = &one, .tier = STR("preferred"), .executor_config = &executor };
    task.n_resources = 3;
    task.resources = res;
    struct api_job_configuration job = { .key = &one, .has_instance_count = true, .instance_count = 600 };
    job.task_config = &task;
    struct api_create_job_args args = { &job };
    assert_true(job.instance_count > LIMIT_STEP_CHANGED_TASKS);
    assert_null(rig_call(r, "createJob", &args));
    job.key = task.job = &two;
    const struct api_response *resp = rig_call(r, "createJob", &args);
    assert_non_null(resp);
    assert_string_equal(rig_answer(r, resp),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 200.00 core(s)");
    assert_memory_equal(set_quota(r, 599, 1000000, 1000000), "INVALID_REQUEST", 15);
    rig_run(r, 0);
    expect_quota(r, "1000/1e+06/1e+06 600/600/600 0/0/0 0/0/0 0/0/0");
}

/* ---------------- statistics ---------------- */

static void expect_stat(struct rig *r, const char *name, int64_t value)
{
    if (stat_get(stats_int(r->stats, name)) != value)
        fail_msg("%s is %lld", name, (long long)stat_get(stats_int(r->stats, name)));
}

static void statistics_follow_tasks_and_quotas(void **state)
{
    struct rig *r = *state;
    set_quota(r, 5, 1000, 2000);
    rig_create(r, "p", 2, PROD);
    rig_create(r, "n", 3, "");
    rig_create(r, "pd", 4, PROD DEDICATED);
    expect_stat(r, "resources_total_consumed_cpu_cores", 9);
    expect_stat(r, "resources_dedicated_consumed_ram_mb", 4 * 128);
    expect_stat(r, "resources_quota_consumed_disk_mb", 2 * 64);
    expect_stat(r, "resources_free_pool_consumed_cpu_cores", 3);
    expect_stat(r, "resources_per_role_quota_consumed_role_cpu_cores", 2);
    expect_stat(r, "resources_allocated_quota_disk_mb", 2000);
    expect_stat(r, "quota_per_role_role_ram_mb", 1000);
    answer(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"n\"}}");
    expect_stat(r, "resources_total_consumed_cpu_cores", 6);
    rig_fail_over(r, 1000);
    rig_lead(r);
    expect_stat(r, "resources_total_consumed_cpu_cores", 6);
    expect_stat(r, "quota_per_role_role_ram_mb", 1000);
}

static void namesakes_share_statistics(void **state)
{
    struct rig *r = *state;
    static const char *const roles[] = { "role", "Role" };
    for (int i = 0; i < 4; i++) {
        char json[600];
        snprintf(
            json, sizeof(json),
            "{\"description\":{\"key\":{\"role\":\"%s\",\"environment\":\"prod\",\"name\":\"j%d\"},\"instanceCount\":%"
            "d,"
            "\"taskConfig\":{\"job\":{\"role\":\"%s\",\"environment\":\"prod\",\"name\":\"j%d\"},\"executorConfig\":{"
            "\"name\":\"shell\"},\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}]}}}",
            roles[i % 2], i, i + 1, roles[i % 2], i);
        assert_string_equal(answer(r, "createJob", json), "OK");
    }
    expect_stat(r, "resources_total_consumed_cpu_cores", 10);
    answer(r, "killTasks", "{\"job\":{\"role\":\"Role\",\"environment\":\"prod\",\"name\":\"j1\"}}");
    answer(r, "killTasks", "{\"job\":{\"role\":\"Role\",\"environment\":\"prod\",\"name\":\"j3\"}}");
    expect_stat(r, "resources_per_role_total_consumed_role_cpu_cores", 4);
    answer(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j0\"}}");
    expect_stat(r, "resources_per_role_total_consumed_role_cpu_cores", 3);
    expect_stat(r, "resources_total_consumed_cpu_cores", 3);
}

/* ---------------- cron templates and updates ---------------- */

#define KEY(name) "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"" name "\"}"

/* Instances of 1 CPU with the tier, or what else `more` says. */
static const char *schedule(struct rig *r, int instances, const char *more)
{
    char json[1000];
    snprintf(json, sizeof(json),
             "{\"description\":{\"key\":" KEY(
                 "cron") ",\"instanceCount\":%d,\"cronSchedule\":\"0 0 1 1 *\","
                         "\"cronCollisionPolicy\":\"KILL_EXISTING\",\"taskConfig\":{\"job\":" KEY(
                             "cron") ","
                                     "\"executorConfig\":{\"name\":\"shell\"},\"resources\":[{\"numCpus\":1},{"
                                     "\"ramMb\":1},{\"diskMb\":1}]%s}}}",
             instances, more);
    return answer(r, "scheduleCronJob", json);
}

static void cron_jobs_need_quota_for_one_run(void **state)
{
    struct rig *r = *state;
    set_quota(r, 600, 10000, 10000);
    assert_string_equal(schedule(r, 601, PROD),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 1.00 core(s)");
    assert_string_equal(schedule(r, 601, PROD DEDICATED), "OK");
    /* The old template did not count: nothing is subtracted for it. */
    assert_string_equal(schedule(r, 601, PROD),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 1.00 core(s)");
    assert_string_equal(schedule(r, 600, PROD), "OK");
    assert_string_equal(schedule(r, 600, PROD), "OK");
    expect_quota(r, "600/10000/10000 600/600/600 0/0/0 0/0/0 0/0/0");
    /* Neither a run nor its creation, which takes several steps, counts in addition. */
    assert_string_equal(answer(r, "startCronJob", "{\"job\":" KEY("cron") "}"), "OK");
    for (int i = 0; i < 20; i++) {
        expect_quota(r, "600/10000/10000 600/600/600 0/0/0 0/0/0 0/0/0");
        rig_go_on(r);
    }
    assert_int_equal(store_task_count(sched_store(r->s)), 600);
}

static const char *update(struct rig *r, int instances, double cpus)
{
    char json[1000];
    snprintf(json, sizeof(json),
             "{\"request\":{\"instanceCount\":%d,\"settings\":{\"updateGroupSize\":1,\"minWaitInInstanceRunningMs\":1},"
             "\"taskConfig\":{\"job\":" KEY("p") ",\"isService\":true,\"executorConfig\":{\"name\":\"shell\"},"
                                                 "\"resources\":[{\"numCpus\":%g},{\"ramMb\":1},{\"diskMb\":1}]" PROD
                                                 "}}}",
             instances, cpus);
    return answer(r, "startJobUpdate", json);
}

static void updates_need_quota_for_the_larger_state(void **state)
{
    struct rig *r = *state;
    set_quota(r, 4, 10000, 10000);
    assert_string_equal(rig_create(r, "p", 3, PROD ",\"isService\":true"), "OK");
    assert_string_equal(update(r, 3, 1.5),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 0.50 core(s)");
    assert_string_equal(update(r, 5, 0.5), "OK");
    expect_quota(r, "4/10000/10000 3/384/192 0/0/0 0/0/0 0/0/0");
    assert_string_equal(rig_create(r, "q", 2, PROD),
                        "INVALID_REQUEST: Insufficient resource quota: CPU quota exceeded by 1.00 core(s)");
}

static struct api_task_config stored_config(struct api_job_key *key, struct api_resource *cpus, int n)
{
    *cpus = (struct api_resource){ .has_num_cpus = true, .num_cpus = n };
    return (struct api_task_config){
        .job = key, .has_production = true, .production = true, .n_resources = 1, .resources = cpus
    };
}

static void templates_and_updates_count(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    struct api_job_key cron_key = { STR("role"), STR("prod"), STR("cron") }, key = cron_key;
    key.name = STR("updated");
    struct api_resource cpus[2];
    struct api_task_config cron_task = stored_config(&cron_key, &cpus[0], 3), task = stored_config(&key, &cpus[1], 10);
    struct api_job_configuration cron = { .key = &cron_key, .has_instance_count = true, .instance_count = 2 };
    cron.task_config = &cron_task;
    struct api_save_cron_job save_cron = { .job_config = &cron };
    rig_replay(&r, &(struct api_op){ .save_cron_job = &save_cron });
    struct api_job_update_key ukey = { &key, STR("1") };
    struct api_range range = { .has_first = true, .first = 3, .has_last = true, .last = 5 };
    struct api_instance_task_config desired = { .task = &task, .n_instances = 1, .instances = &range };
    struct api_job_update_settings settings = { 0 };
    struct api_job_update_instructions in = { .desired_state = &desired, .settings = &settings };
    struct api_job_update_summary summary = { .key = &ukey };
    struct api_job_update update = { &summary, &in };
    struct api_save_job_update save = { .job_update = &update };
    struct api_job_update_event event = { .has_status = true, .status = API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED };
    struct api_save_job_update_event save_event = { .event = &event, .key = &ukey };
    rig_replay(&r, &(struct api_op){ .save_job_update = &save });
    rig_replay(&r, &(struct api_op){ .save_job_update_event = &save_event });
    rig_lead(&r);
    expect_quota(&r, "0/0/0 36/0/0 0/0/0 0/0/0 0/0/0");
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(only_production_jobs_need_quota),
        RIG_TEST(killed_tasks_return_their_quota),
        RIG_TEST(fractions_are_rounded_as_in_aurora),
        RIG_TEST(set_quota_refuses),
        RIG_TEST(a_quota_never_gets_smaller_than_what_is_used),
        RIG_TEST(jobs_in_the_making_share_the_quota),
        RIG_TEST(statistics_follow_tasks_and_quotas),
        RIG_TEST(namesakes_share_statistics),
        RIG_TEST(cron_jobs_need_quota_for_one_run),
        RIG_TEST(updates_need_quota_for_the_larger_state),
        cmocka_unit_test(templates_and_updates_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
