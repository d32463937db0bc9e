/* What a step costs does not grow with the number of tasks: with 100,000 of them each kind of step stays within the
 * limits that test/lib/sched_rig.h sets for all steps. */
#include "test/lib/sched_rig.h"
#include "test/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { JOBS = 25, INSTANCES = 4000, AGENTS = 500, SECOND = 1000, HOUR = 3600 * SECOND };

/* Replays a task of the job "j<job>", whose owner, resources and executor are those of rig_create(). */
static void replay_task(struct rig *r, int job, int instance, enum api_schedule_status status)
{
    struct arena a = { 0 };
    struct api_resource resources[] = { { .has_num_cpus = true, .num_cpus = 1 },
                                        { .has_ram_mb = true, .ram_mb = 128 },
                                        { .has_disk_mb = true, .disk_mb = 64 } };
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = arena_strf(&a, "j%d", job) };
    struct api_task_config config = { .job = &key,
                                      .owner = &(struct api_identity){ .user = STR("user") },
                                      .has_is_service = true,
                                      .is_service = true,
                                      .has_resources = true,
                                      .n_resources = 3,
                                      .resources = resources,
                                      .executor_config = &(struct api_executor_config){ .name = STR("shell"),
                                                                                        .data.str = STR("true") } };
    struct api_task_event event = {
        .has_timestamp = true, .timestamp = r->now_ms, .has_status = true, .status = status
    };
    struct api_assigned_task assigned = { .task_id = arena_strf(&a, "role-prod-j%d-%d", job, instance),
                                          .task = &config,
                                          .has_instance_id = true,
                                          .instance_id = instance };
    if (status != API_SCHEDULE_STATUS_PENDING) {
        assigned.slave_id = arena_strf(&a, "agent%d", instance % AGENTS);
        assigned.slave_host = arena_strf(&a, "host-agent%d", instance % AGENTS);
    }
    struct api_scheduled_task task = { .assigned_task = &assigned,
                                       .has_status = true,
                                       .status = status,
                                       .has_task_events = true,
                                       .n_task_events = 1,
                                       .task_events = &event };
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &task };
    rig_replay(r, &(struct api_op){ .save_tasks = &save });
    arena_release(&a);
}

/* j0 waits for offers, j1 has finished, all others run. */
static int set_up(void **state)
{
    struct rig *r = *state = xcalloc(1, sizeof(*r));
    rig_init_follower(r, NULL);
    for (int job = 0; job < JOBS; job++)
        for (int i = 0; i < INSTANCES; i++)
            replay_task(r, job, i,
                        job == 0   ? API_SCHEDULE_STATUS_PENDING
                        : job == 1 ? API_SCHEDULE_STATUS_FINISHED
                                   : API_SCHEDULE_STATUS_RUNNING);
    rig_lead(r);
#ifdef SANITIZED
    assert_true(r->work > 0); /* it is counted */
#endif
    return 0;
}

static void offers_and_launches(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 50; i++) {
        char agent[32];
        (void)snprintf(agent, sizeof(agent), "agent%d", i);
        rig_offer(r, agent, 20, 100000, 100000, NULL);
    }
    rig_run(r, 10 * SECOND);
    assert_true(r->launched > 0);
    rig_offer(r, "small", 0, 1, 1, NULL);
    rig_rescind(r, "small");
}

static void status_updates(void **state)
{
    struct rig *r = *state;
    rig_status(r, "role-prod-j2-7", RIG_FAILED);
    rig_status(r, "role-prod-j2-8", RIG_FINISHED);
    rig_status(r, "role-prod-j2-9", RIG_UNREACHABLE);
    rig_status(r, "stranger", RIG_RUNNING);
    rig_step(r, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { STR("agent3") } });
    rig_run(r, 10 * SECOND);
}

static void commands(void **state)
{
    static const struct {
        const char *method, *args;
    } calls[] = {
        { "getTasksStatus", "{\"query\":{\"taskIds\":[\"role-prod-j3-1\"]}}" },
        { "getTasksStatus", "{\"query\":{\"role\":\"role\",\"jobName\":\"j3\",\"instanceIds\":[5]}}" },
        { "getTasksStatus", "{\"query\":{\"slaveHosts\":[\"host-agent5\"]}}" },
        { "getTasksWithoutConfigs", "{\"query\":{\"role\":\"role\",\"statuses\":[\"KILLING\"]}}" },
        { "getTasksWithoutConfigs", "{\"query\":{\"role\":\"role\",\"jobName\":\"j3\",\"limit\":10}}" },
        { "getTasksWithoutConfigs", "{\"query\":{\"role\":\"nobody\"}}" },
        { "getRoleSummary", "{}" },
        { "getJobSummary", "{\"role\":\"role\"}" },
        { "getJobs", "{\"ownerRole\":\"role\"}" },
        { "getConfigSummary", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j4\"}}" },
        { "restartShards", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j4\"},\"shardIds\":[5]}" },
        { "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j4\"},\"instances\":[4]}" },
        { "pruneTasks", "{\"query\":{\"jobName\":\"j1\",\"limit\":3}}" },
        { "getQuota", "{\"ownerRole\":\"role\"}" },
        { "setQuota",
          "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}]}}" },
    };
    struct rig *r = *state;

    /* The agent of this instance is lost and the others are full, so the call searches them all. */
    const char *lost = "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j4\"},\"shardIds\":[3]}";
    assert_non_null(strstr(rig_answer(r, rig_call_json(r, "restartShards", lost)), "OK: Warning: no agent can take"));

    for (size_t i = 0; i < sizeof(calls) / sizeof(*calls); i++) {
        print_message("%s %s\n", calls[i].method, calls[i].args);
        assert_string_equal(rig_answer(r, rig_call_json(r, calls[i].method, calls[i].args)), "OK");
    }
    assert_string_equal(rig_create(r, "new", 10, ""), "OK");
}

/* Reconciliation, repeated kills, pruning of j1. */
static void timers(void **state)
{
    struct rig *r = *state;
    rig_run(r, 2 * HOUR);
}

/* Reconciliation looks for tasks that have an agent; here it passes 100,000 others, which are pruned afterwards. */
static void reconciling_few_tasks_among_many(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    for (int job = 0; job < JOBS; job++)
        for (int i = 0; i < INSTANCES; i++) replay_task(&r, job, i, API_SCHEDULE_STATUS_FINISHED);
    replay_task(&r, JOBS, 0, API_SCHEDULE_STATUS_RUNNING);
    rig_lead(&r);
    rig_clear(&r);
    rig_run(&r, 61 * SECOND);
    assert_non_null(strstr(buf_cstr(&r.trace), "reconcile t"));
    assert_string_equal(rig_answer(&r, rig_call_json(&r, "pruneTasks", "{\"query\":{\"jobName\":\"none\"}}")), "OK");
    assert_int_equal(store_task_count(sched_store(r.s)), JOBS * INSTANCES + 1);
    assert_string_equal(rig_answer(&r, rig_call_json(&r, "pruneTasks", "{\"query\":{}}")), "OK");
    assert_int_equal(store_task_count(sched_store(r.s)), 1);
    rig_release(&r);
}

/* A search for preemptions goes through all agents that have offered anything. */
static void preemption(void **state)
{
    struct rig *r = *state;
    rig_call_json(r, "setQuota",
                  "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1e6},{\"ramMb\":1000000},{\"diskMb\":"
                  "1000000}]}}");
    for (int i = 0; i < 50; i++) {
        char agent[32];
        (void)snprintf(agent, sizeof(agent), "agent%d", i);
        rig_offer(r, agent, 0, 1, 1, NULL);
    }
    rig_create(r, "large", 1,
               ",\"tier\":\"preferred\",\"resources\":[{\"numCpus\":100000},{\"ramMb\":1},{\"diskMb\":1}]");
    rig_run(r, 5 * 60 * SECOND);
    assert_true(stat_get(stats_int(r->stats, "preemptor_slot_search_failed_for_prod")) >= 50);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reconciling_few_tasks_among_many),
        cmocka_unit_test(offers_and_launches),
        cmocka_unit_test(status_updates),
        cmocka_unit_test(commands),
        cmocka_unit_test(timers),
        cmocka_unit_test_setup_teardown(preemption, set_up, rig_tear_down),
    };
    return cmocka_run_group_tests(tests, set_up, rig_tear_down);
}
