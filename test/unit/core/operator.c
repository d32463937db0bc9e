/* What operators do to tasks: forceTaskState, pruneTasks, reconciliation; and addInstances. */
#include "core/base/limits.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define JOB "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}"

static const char *answer(struct rig *r, const char *method, const char *json)
{
    return rig_answer(r, rig_call_json(r, method, json));
}

/* n tasks of the job RUNNING on one agent. */
static void running(struct rig *r, const char *job, int n)
{
    uint32_t before = (uint32_t)store_task_count(sched_store(r->s));
    assert_string_equal(rig_create(r, job, n, ""), "OK");
    while (store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_PENDING)) {
        rig_offer(r, "a", 1000, 1000000, 1000000, NULL);
        rig_run(r, 1000);
    }
    for (int i = 0; i < n; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%u", before + (uint32_t)i);
        rig_status(r, name, RIG_RUNNING);
    }
    rig_clear(r);
}

/* ---------------- addInstances ---------------- */

static void add_instances_refuses(void **state)
{
    struct rig *r = *state;
    running(r, "j", 2);
    assert_string_equal(answer(r, "addInstances", "{\"count\":1}"), "ERROR: ");
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"instanceId\":0},\"count\":1}"), "ERROR: ");
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":0}}"),
                        "INVALID_REQUEST: Instance count must be positive.");
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":2},\"count\":1}"),
                        "INVALID_REQUEST: No active task found for a given instance ID.");
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":0},\"count\":3999}"),
                        "INVALID_REQUEST: Instance count must be between 1 and 4000 inclusive.");
    assert_string_equal(
        answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":0},\"count\":2147483647}"),
        "INVALID_REQUEST: Instance count must be between 1 and 4000 inclusive.");
    assert_int_equal(store_task_count(sched_store(r->s)), 2);
}

static void instances_are_added_after_the_last(void **state)
{
    struct rig *r = *state;
    running(r, "j", 3);
    answer(r, "killTasks", "{\"job\":" JOB ",\"instances\":[0]}");
    rig_status(r, "t0", RIG_KILLED);
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":0},\"count\":1}"),
                        "INVALID_REQUEST: No active task found for a given instance ID.");
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":1},\"count\":2}"), "OK");
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 RUNNING; t2 RUNNING; t3 PENDING; t4 PENDING");
    assert_int_equal(rig_task(r, "t3")->instance_id, 3);
    assert_int_equal(rig_task(r, "t4")->instance_id, 4);
    assert_ptr_equal(rig_task(r, "t4")->config, rig_task(r, "t1")->config);
    /* So many that they take several steps. */
    assert_string_equal(answer(r, "addInstances", "{\"key\":{\"jobKey\":" JOB ",\"instanceId\":1},\"count\":3996}"),
                        "OK");
    assert_int_equal(rig_task(r, "t4000")->instance_id, 4000);
}

/* ---------------- forceTaskState ---------------- */

static void force_task_state(void **state)
{
    struct rig *r = *state;
    running(r, "j", 1);
    char json[200];
    assert_string_equal(answer(r, "forceTaskState", "{\"status\":\"LOST\"}"), "ERROR: Argument cannot be blank");
    assert_string_equal(answer(r, "forceTaskState", "{\"taskId\":\"x\"}"), "ERROR: ");
    struct api_force_task_state_args unknown = { .task_id = STR("x"), .has_status = true, .status = 8 };
    assert_string_equal(rig_answer(r, rig_call(r, "forceTaskState", &unknown)), "ERROR: ");
    assert_string_equal(answer(r, "forceTaskState", "{\"taskId\":\"x\",\"status\":\"LOST\"}"), "OK");
    snprintf(json, sizeof(json), "{\"taskId\":\"%.*s\",\"status\":\"PENDING\"}", STR_ARG(rig_id(r, "t0")));
    assert_string_equal(answer(r, "forceTaskState", json), "OK");
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    snprintf(json, sizeof(json), "{\"taskId\":\"%.*s\",\"status\":\"LOST\"}", STR_ARG(rig_id(r, "t0")));
    assert_string_equal(answer(r, "forceTaskState", json), "OK");
    assert_string_equal(rig_tasks(r), "t0 LOST; t1 PENDING");
    const struct task *t = rig_task(r, "t0");
    assert_true(str_eq(t->events[t->n_events - 1].message, STR("Transition forced by UNSECURE")));
}

/* Nobody has chosen an agent: the task is given up like any other that does not start. */
static void a_task_may_be_forced_to_be_assigned(void **state)
{
    struct rig *r = *state;
    rig_create(r, "j", 1, "");
    char json[200];
    snprintf(json, sizeof(json), "{\"taskId\":\"%.*s\",\"status\":\"ASSIGNED\"}", STR_ARG(rig_id(r, "t0")));
    assert_string_equal(answer(r, "forceTaskState", json), "OK");
    assert_string_equal(rig_tasks(r), "t0 ASSIGNED");
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    rig_run(r, 1000);
    rig_expect(r, "");
    rig_run(r, 300000);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED LOST");
}

/* ---------------- pruneTasks ---------------- */

/* Jobs j and k with one task RUNNING, one FINISHED and one FAILED each. */
static void ended(struct rig *r)
{
    running(r, "j", 3);
    running(r, "k", 3);
    rig_status(r, "t1", RIG_FINISHED);
    rig_status(r, "t2", RIG_FAILED);
    rig_status(r, "t4", RIG_FINISHED);
    rig_status(r, "t5", RIG_FAILED);
}

static void prune_tasks(void **state)
{
    static const char *const cases[][3] = {
        { "{}", "ERROR: ", "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"statuses\":[\"FAILED\",\"RUNNING\"]}}", "ERROR: Tasks in non-terminal state cannot be pruned.",
          "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"limit\":0}}", "OK", "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"limit\":-1}}", "ERROR: limit must not be negative", "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"jobName\":\"none\"}}", "OK", "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"taskIds\":[\"none\"]}}", "OK", "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"statuses\":[\"INIT\"]}}", "OK", "t0 t1 t2 t3 t4 t5" },
        { "{\"query\":{\"limit\":1,\"offset\":3}}", "OK", "t0 t2 t3 t4 t5" },
        { "{\"query\":{\"jobName\":\"j\"}}", "OK", "t0 t3 t4 t5" },
        { "{\"query\":{\"statuses\":[\"FAILED\"]}}", "OK", "t0 t1 t3 t4" },
        { "{\"query\":{\"statuses\":[]}}", "OK", "t0 t3" },
        { "{\"query\":{}}", "OK", "t0 t3" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rig r;
        struct buf left = { 0 };
        rig_init(&r, NULL);
        ended(&r);
        assert_string_equal(answer(&r, "pruneTasks", cases[i][0]), cases[i][1]);
        for (int k = 0; k < 6; k++) {
            char name[16];
            snprintf(name, sizeof(name), "t%d", k);
            if (rig_task(&r, name)) buf_addf(&left, "%s%s", left.len ? " " : "", name);
        }
        assert_string_equal(buf_cstr(&left), cases[i][2]);
        buf_release(&left);
        rig_release(&r);
    }
}

static void named_tasks_are_pruned_unless_they_are_active(void **state)
{
    struct rig *r = *state;
    ended(r);
    struct str ids[] = { rig_id(r, "t0"), rig_id(r, "t1"), rig_id(r, "t5") };
    struct api_task_query q = { .has_task_ids = true, .n_task_ids = 3, .task_ids = ids };
    assert_string_equal(rig_answer(r, rig_call(r, "pruneTasks", &(struct api_prune_tasks_args){ &q })), "OK");
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t2 FAILED; t3 RUNNING; t4 FINISHED");
}

/* Others go on in between. */
static void many_tasks_are_pruned_in_slices(void **state)
{
    (void)state;
    enum { N = 3 * LIMIT_STEP_CHANGED_TASKS };
    struct sched_config config;
    struct rig rig, *r = &rig;
    rig_defaults(&config);
    config.max_starting_tasks_per_agent = 0;
    rig_init(r, &config);
    running(r, "j", N);
    for (int i = 1; i < N; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        rig_status(r, name, RIG_FINISHED);
    }
    struct api_task_query q = { 0 };
    assert_null(rig_call(r, "pruneTasks", &(struct api_prune_tasks_args){ &q }));
    assert_int_equal(store_task_count(sched_store(r->s)), N - LIMIT_STEP_CHANGED_TASKS);
    rig_status(r, "t0", RIG_FINISHED);
    assert_string_equal(rig_answer(r, rig_finish(r)), "OK");
    assert_true(store_task_count(sched_store(r->s)) <= 1);
    rig_release(r);
}

/* ---------------- reconciliation ---------------- */

static void reconciliation_on_demand(void **state)
{
    struct rig *r = *state;
    running(r, "j", 3);
    assert_string_equal(answer(r, "triggerExplicitTaskReconciliation", "{}"), "ERROR: ");
    assert_string_equal(answer(r, "triggerExplicitTaskReconciliation", "{\"settings\":{\"batchSize\":0}}"),
                        "INVALID_REQUEST: Batch size must be greater than zero.");
    rig_run(r, 0);
    rig_expect(r, "");
    assert_string_equal(answer(r, "triggerExplicitTaskReconciliation", "{\"settings\":{}}"), "OK");
    rig_run(r, 0);
    rig_expect(r, "reconcile t0 t1 t2\n");
    assert_string_equal(answer(r, "triggerExplicitTaskReconciliation", "{\"settings\":{\"batchSize\":2}}"), "OK");
    rig_run(r, 0);
    rig_expect(r, "reconcile t0 t1\n");
    rig_run(r, 5000);
    rig_expect(r, "reconcile t2\n");
    assert_string_equal(answer(r, "triggerImplicitTaskReconciliation", "{}"), "OK");
    rig_run(r, 0);
    rig_expect(r, "reconcile all\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(add_instances_refuses),
        RIG_TEST(instances_are_added_after_the_last),
        RIG_TEST(force_task_state),
        RIG_TEST(a_task_may_be_forced_to_be_assigned),
        cmocka_unit_test(prune_tasks),
        RIG_TEST(named_tasks_are_pruned_unless_they_are_active),
        cmocka_unit_test(many_tasks_are_pruned_in_slices),
        RIG_TEST(reconciliation_on_demand),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
