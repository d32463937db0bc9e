/* Jobs with one instance per agent, in the cases that the simulation (test/sim/jobs_per_agent.c) does not reach. */
#include "core/sched/group_support.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };
#define JOB "{\"role\":\"www\",\"environment\":\"prod\",\"name\":\"shipper\"}"

static struct arena texts;

static void start(struct rig *r, int64_t max_tasks_per_job)
{
    static struct executor_setting executors[] = { { .name = { "CommandExecutor", 15 }, .runs_as_role = true },
                                                   { .name = { "shell", 5 } } };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = executors;
    config.n_executors = 2;
    config.max_tasks_per_job = max_tasks_per_job;
    config.hold_offers_forever = true;
    rig_init(r, &config);
}

static void finish(struct rig *r)
{
    rig_release(r);
    arena_release(&texts);
}

/* `more` are further fields of the task. */
static const char *deploy(struct rig *r, const char *method, int cpus, const char *more)
{
    struct str json = arena_strf(
        &texts,
        "{\"request\":{\"description\":{\"key\":" JOB ",\"instanceCount\":1,\"taskConfig\":{\"job\":" JOB
        ",\"isService\":true,\"metadata\":[{\"key\":\"aurora.per_agent\",\"value\":\"true\"}],\"resources\":["
        "{\"numCpus\":%d},{\"ramMb\":1},{\"diskMb\":1}],\"executorConfig\":{\"name\":\"CommandExecutor\","
        "\"data\":\"true\"}%s}},\"settings\":{\"updateGroupSize\":1,\"minWaitInInstanceRunningMs\":1000}}}",
        cpus, more);
    return rig_answer(r, rig_call_json(r, method, json.p));
}

static void set_quota(struct rig *r, int cpus)
{
    struct str json = arena_strf(
        &texts, "{\"ownerRole\":\"www\",\"quota\":{\"resources\":[{\"numCpus\":%d},{\"ramMb\":99},{\"diskMb\":99}]}}",
        cpus);
    assert_string_equal(rig_answer(r, rig_call_json(r, "setQuota", json.p)), "OK");
}

static const struct api_job_status_result *status(struct rig *r)
{
    return rig_call_json(r, "getJobStatus", "{\"job\":" JOB "}")->result->job_status_result;
}

static const struct job *job_of(struct rig *r)
{
    return store_job(sched_store(r->s), &(struct api_job_key){ STR("www"), STR("prod"), STR("shipper") });
}

/* The agent a1 runs t0, a preemptible task that leaves it nothing to offer. */
static void fill_an_agent(struct rig *r)
{
    assert_string_equal(rig_create(r, "filler", 1, ""), "OK");
    rig_offer(r, "a1", 1, 1000, 1000, NULL);
    rig_run(r, SECOND);
    rig_status(r, "t0", RIG_RUNNING);
}

static void a_full_agent_counts_also_for_a_new_leader(void **state)
{
    (void)state;
    struct rig r;
    start(&r, 10);
    fill_an_agent(&r);
    rig_fail_over(&r, 0);
    rig_lead(&r);
    rig_offer(&r, "a2", 4, 1000, 1000, NULL);
    assert_string_equal(deploy(&r, "applyJob", 1, ""), "OK");
    rig_run(&r, SECOND);
    rig_status(&r, "t2", RIG_RUNNING);
    rig_run(&r, 10 * MINUTE);
    assert_string_equal(rig_tasks(&r), "t0 RUNNING; t1 PENDING; t2 RUNNING");
    const struct api_response *reasons = rig_call_json(&r, "getPendingReason", "{\"query\":{\"role\":\"www\"}}");
    assert_non_null(strstr(reasons->result->get_pending_reason_result->reasons[0].reason.p, "RAM on host-a1"));

    /* It blocks no update, and gets the new version all the same. */
    rig_offer(&r, "a2", 3, 1000, 1000, NULL);
    assert_string_equal(deploy(&r, "applyJob", 2, ""), "OK");
    rig_run(&r, SECOND);
    rig_status(&r, "t2", RIG_KILLED);
    rig_run(&r, SECOND);
    rig_status(&r, "t3", RIG_RUNNING);
    rig_run(&r, 5 * SECOND);
    assert_null(job_of(&r)->active_update);
    assert_string_equal(rig_tasks(&r), "t0 RUNNING; t2 KILLED; t3 RUNNING; t4 PENDING");
    assert_ptr_equal(rig_task(&r, "t3")->config, rig_task(&r, "t4")->config);
    finish(&r);
}

static void status_counts_the_dedicated_agents(void **state)
{
    (void)state;
    struct rig r;
    start(&r, 10);
    rig_offer(&r, "a1", 4, 1000, 1000, "rack=a");
    rig_offer(&r, "a2", 4, 1000, 1000, "rack=a,dedicated=db");
    rig_offer(&r, "a3", 4, 1000, 1000, "rack=b,dedicated=db");
    const char *where = ",\"constraints\":[{\"name\":\"rack\",\"constraint\":{\"value\":{\"values\":[\"a\"]}}}]";
    assert_string_equal(deploy(&r, "applyJob", 1, where), "OK");
    rig_run(&r, SECOND);
    rig_status(&r, "t0", RIG_RUNNING);
    assert_string_equal(status(&r)->summary.p, "1 of 1 instance available. The job skips 1 dedicated agent.");
    finish(&r);
}

static void a_production_instance_preempts_on_its_own_agent(void **state)
{
    (void)state;
    struct rig r;
    start(&r, 10);
    fill_an_agent(&r);
    set_quota(&r, 1);
    assert_string_equal(deploy(&r, "applyJob", 1, ",\"tier\":\"preferred\""), "OK");
    rig_run(&r, 2 * MINUTE);
    assert_string_equal(rig_tasks(&r), "t0 RUNNING; t1 PENDING");
    rig_run(&r, 3 * MINUTE);
    assert_string_equal(rig_tasks(&r), "t0 PREEMPTING; t1 PENDING");
    rig_status(&r, "t0", RIG_KILLED);
    rig_offer(&r, "a1", 1, 1000, 1000, NULL);
    rig_run(&r, SECOND);
    assert_string_equal(rig_tasks(&r), "t0 KILLED; t1 ASSIGNED; t2 PENDING");
    finish(&r);
}

static void a_new_agent_gets_its_instance_before_other_tasks(void **state)
{
    (void)state;
    struct rig r;
    start(&r, 10);
    assert_string_equal(rig_create(&r, "filler", 1, ""), "OK");
    assert_non_null(strstr(deploy(&r, "applyJob", 1, ""), "OK: Warning: no agent in service satisfies"));
    rig_run(&r, 60 * MINUTE);
    assert_string_equal(status(&r)->summary.p, "No agent in service satisfies the job's constraints.");
    rig_offer(&r, "a1", 1, 1000, 1000, NULL);
    rig_run(&r, SECOND);
    assert_string_equal(rig_tasks(&r), "t0 PENDING; t1 ASSIGNED");
    finish(&r);
}

static void limits_reject_the_job_or_explain_the_missing_instances(void **state)
{
    (void)state;
    static const char production[] = ",\"tier\":\"preferred\"";
    struct rig r;
    start(&r, 2);
    set_quota(&r, 0);
    rig_offer(&r, "a1", 4, 1000, 1000, NULL);
    assert_non_null(strstr(deploy(&r, "applyJob", 1, production), "CPU quota exceeded by 1.00"));
    set_quota(&r, 1);
    sched_set_group_features(r.s, 0);
    assert_non_null(strstr(deploy(&r, "applyJob", 1, production), "INVALID_REQUEST"));
    sched_set_group_features(r.s, GROUP_FEATURES_OWN);
    assert_string_equal(deploy(&r, "applyJob", 1, production), "OK");

    rig_offer(&r, "a2", 4, 1000, 1000, NULL);
    rig_offer(&r, "a3", 4, 1000, 1000, NULL);
    rig_run(&r, 10 * SECOND);
    assert_int_equal(status(&r)->active, 1);
    assert_string_equal(status(&r)->reason.p, "Some agents have no instance, because the role's quota is used up.");
    set_quota(&r, 3);
    rig_run(&r, 10 * SECOND);
    assert_int_equal(status(&r)->active, 2);
    assert_non_null(strstr(status(&r)->summary.p, "the job has reached -max_tasks_per_job"));
    finish(&r);
}

/* The agent may have gone while no scheduler was connected. */
static void an_agent_that_stays_silent_is_given_up(void **state)
{
    (void)state;
    struct rig r;
    start(&r, 10);
    rig_offer(&r, "a1", 1, 1000, 1000, NULL);
    assert_string_equal(deploy(&r, "applyJob", 2, ""), "OK");
    rig_run(&r, 10 * MINUTE);
    assert_string_equal(rig_tasks(&r), "t0 PENDING");
    rig_disconnect(&r);
    rig_fail_over(&r, 0);
    rig_lead(&r);
    rig_run(&r, MINUTE);
    assert_string_equal(rig_tasks(&r), "");
    rig_offer(&r, "a1", 2, 1000, 1000, NULL);
    rig_run(&r, SECOND);
    assert_string_equal(rig_tasks(&r), "t1 ASSIGNED");
    assert_int_equal(rig_task(&r, "t1")->instance_id, 0);
    finish(&r);
}

/* The rig limits the work of each step. Only the request itself may look at all hosts. */
static void ten_thousand_agents_are_handled_in_batches(void **state)
{
    (void)state;
    enum { AGENTS = 10000, WORK_PER_HOST = 150 };
    struct rig r;
    start(&r, AGENTS + 1);
    for (int i = 0; i < AGENTS; i++) rig_offer(&r, arena_strf(&texts, "a%d", i).p, 1 + i % 2, 1000, 1000, NULL);
    r.config_bytes = (size_t)AGENTS * WORK_PER_HOST / 2;
    assert_string_equal(deploy(&r, "applyJob", 2, ""), "OK");
    r.config_bytes = 0;
    rig_run(&r, 3 * SECOND);
    assert_int_equal(job_of(&r)->n_in[API_SCHEDULE_STATUS_ASSIGNED], AGENTS / 2);
    assert_int_equal(job_of(&r)->n_in[API_SCHEDULE_STATUS_PENDING], AGENTS / 2);

    /* One more agent costs little, although 5,000 instances are waiting. */
    uint64_t launched = r.launched;
    rig_offer(&r, "late", 2, 1000, 1000, NULL);
    assert_true(r.work < RIG_STEP_WORK / 20);
    rig_run(&r, 5);
    assert_int_equal(r.launched, launched + 1);
    finish(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_agent_counts_also_for_a_new_leader),
        cmocka_unit_test(a_production_instance_preempts_on_its_own_agent),
        cmocka_unit_test(status_counts_the_dedicated_agents),
        cmocka_unit_test(a_new_agent_gets_its_instance_before_other_tasks),
        cmocka_unit_test(limits_reject_the_job_or_explain_the_missing_instances),
        cmocka_unit_test(an_agent_that_stays_silent_is_given_up),
        cmocka_unit_test(ten_thousand_agents_are_handled_in_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
