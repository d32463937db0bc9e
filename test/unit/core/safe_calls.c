/* What keeps calls from doing harm: dry runs, repetitions with an Idempotency-Key, revisions of jobs, and
 * answers that say how old they are. */
#include "test/lib/sched_rig.h"

#include "core/base/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define KEY(name) "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"" name "\"}"
#define JOB "{\"job\":" KEY("j") "}"
#define SIZE "\"executorConfig\":{\"name\":\"shell\"},\"resources\":[{\"numCpus\":2},{\"ramMb\":1},{\"diskMb\":1}]"
#define TASK "{\"job\":" KEY("j") ",\"isService\":true," SIZE "}"
#define UPDATE(n) "{\"request\":{\"taskConfig\":" TASK ",\"instanceCount\":" n ",\"settings\":{\"updateGroupSize\":1}}}"
#define CRON                                                                                                           \
    "{\"key\":" KEY("c") ",\"instanceCount\":1,\"cronSchedule\":\"* * * * *\",\"taskConfig\":{\"job\":" KEY(           \
        "c") ",\"executorConfig\":{\"name\":\"shell\"},\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}]}}"

static const char *answer(struct rig *r, const char *method, const char *json)
{
    return rig_answer(r, rig_call_json(r, method, json));
}

static uint64_t state_hash(const struct rig *r)
{
    return store_hash(sched_store(r->s));
}

/* ---------------- dry runs ---------------- */

#define DRY "OK: Dry run: this would "

static void every_method_has_a_dry_run(void **state)
{
    static const struct {
        const char *method, *args, *want;
    } calls[] = {
        { "killTasks", JOB, DRY "kill 3 tasks." },
        { "killTasks", "{\"job\":" KEY("j") ",\"instances\":[1,7]}", DRY "kill 1 task." },
        { "restartShards", "{\"job\":" KEY("j") ",\"shardIds\":[0]}", DRY "restart 1 task." },
        { "restartShards", "{\"job\":" KEY("j") ",\"shardIds\":[9]}",
          "INVALID_REQUEST: Not all requested shards are active." },
        { "addInstances", "{\"key\":{\"jobKey\":" KEY("j") ",\"instanceId\":0},\"count\":4}",
          DRY "create 4 instances." },
        { "scheduleCronJob", "{\"description\":" CRON "}", DRY "replace the cron job." },
        { "replaceCronTemplate", "{\"config\":" CRON "}", DRY "replace the cron job." },
        { "descheduleCronJob", "{\"job\":" KEY("c") "}", DRY "remove the cron job." },
        { "startCronJob", "{\"job\":" KEY("c") "}", DRY "start the cron job." },
        { "startJobUpdate", UPDATE("2"), DRY "change 2 instances and remove 1." },
        { "setQuota",
          "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}]}}",
          DRY "set the quota." },
        { "forceTaskState", "{\"taskId\":\"x\",\"status\":\"LOST\"}", DRY "move the task to LOST." },
        { "startMaintenance", "{\"hosts\":{\"hostNames\":[\"h\"]}}", DRY "change the maintenance mode of 1 host." },
        { "drainHosts", "{\"hosts\":{\"hostNames\":[\"h\"]}}", DRY "change the maintenance mode of 1 host." },
        { "slaDrainHosts",
          "{\"hosts\":{\"hostNames\":[\"h\"]},\"timeoutSecs\":1,\"defaultSlaPolicy\":{\"countSlaPolicy\":"
          "{\"count\":1,\"durationSecs\":1}}}",
          DRY "change the maintenance mode of 1 host." },
        { "endMaintenance", "{\"hosts\":{\"hostNames\":[\"h\"]}}", DRY "change the maintenance mode of 1 host." },
        { "triggerExplicitTaskReconciliation", "{\"settings\":{}}", DRY "ask Mesos about all tasks." },
        { "triggerImplicitTaskReconciliation", "{}", DRY "ask Mesos for all tasks." },
        { "pruneTasks", "{\"query\":{\"role\":\"role\"}}", DRY "delete the terminal tasks that match." },
        { "createJob",
          "{\"description\":{\"key\":" KEY("n") ",\"instanceCount\":2,\"taskConfig\":{\"job\":" KEY(
              "n") ",\"executorConfig\":{\"name\":\"shell\"},\"resources\":[{\"numCpus\":2},{\"ramMb\":1},{\"diskMb\":"
                   "1}]}}}",
          DRY "create 2 instances." },
    };
    struct rig *r = *state;
    rig_create(r, "j", 3, ",\"isService\":true");
    assert_string_equal(answer(r, "scheduleCronJob", "{\"description\":" CRON "}"), "OK");
    rig_clear(r);
    uint64_t before = state_hash(r);
    r->options.dry_run = true;
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        assert_string_equal(answer(r, calls[i].method, calls[i].args), calls[i].want);
        assert_int_equal(state_hash(r), before);
        rig_expect(r, "");
    }
}

static void updates_have_dry_runs(void **state)
{
    static const char *const methods[] = { "pauseJobUpdate", "abortJobUpdate", "rollbackJobUpdate", "pulseJobUpdate" };
    struct rig *r = *state;
    rig_create(r, "j", 3, ",\"isService\":true");
    const struct api_response *a = rig_call_json(r, "startJobUpdate", UPDATE("3"));
    char args[200];
    (void)snprintf(args, sizeof(args), "{\"key\":{\"job\":" KEY("j") ",\"id\":\"%.*s\"}}",
                   STR_ARG(a->result->start_job_update_result->key->id));
    uint64_t before = state_hash(r);
    r->options.dry_run = true;
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        assert_non_null(strstr(answer(r, methods[i], args), DRY));
        assert_int_equal(state_hash(r), before);
    }
    r->options.dry_run = false;
    assert_string_equal(answer(r, "pauseJobUpdate", args), "OK");
    r->options.dry_run = true;
    assert_string_equal(answer(r, "resumeJobUpdate", args),
                        DRY "change the update from ROLL_FORWARD_PAUSED to ROLLING_FORWARD.");
}

static void reads_are_no_dry_runs(void **state)
{
    struct rig *r = *state;
    rig_create(r, "j", 3, ",\"isService\":true");
    r->options.dry_run = true;
    const struct api_response *a = rig_call_json(r, "getTasksStatus", "{\"query\":{}}");
    assert_int_equal(a->result->schedule_status_result->n_tasks, 3);
    assert_string_equal(answer(r, "maintenanceStatus", "{\"hosts\":{\"hostNames\":[\"h\"]}}"), "OK");
}

/* ---------------- repetitions ---------------- */

static void repetition_gets_the_first_answer(void **state)
{
    struct rig *r = *state;
    r->options.key = STR("k1");
    assert_string_equal(rig_create(r, "j", 2, ""), "OK");
    uint64_t before = state_hash(r);
    assert_string_equal(rig_create(r, "j", 2, ""), "OK");
    assert_true(str_eq(r->reply->server_info->cluster_name, STR("test")));
    assert_string_equal(rig_create(r, "j", 3, ""), "INVALID_REQUEST: The Idempotency-Key belongs to another request.");
    assert_string_equal(answer(r, "killTasks", JOB),
                        "INVALID_REQUEST: The Idempotency-Key belongs to another request.");
    assert_int_equal(state_hash(r), before);
    r->options.key = STR("k2");
    assert_string_equal(rig_create(r, "j", 2, ""), "INVALID_REQUEST: Job role/prod/j already exists");
    /* What was refused may succeed later. */
    r->options.key = (struct str){ 0 };
    assert_string_equal(answer(r, "killTasks", JOB), "OK");
    r->options.key = STR("k2");
    assert_string_equal(rig_create(r, "j", 2, ""), "OK");
}

static void repetition_after_a_fail_over(void **state)
{
    struct rig *r = *state;
    rig_create(r, "j", 2, ",\"isService\":true");
    r->options.key = STR("k");
    const char *args = UPDATE("2");
    struct str id = rig_call_json(r, "startJobUpdate", args)->result->start_job_update_result->key->id;
    char first[64];
    (void)snprintf(first, sizeof(first), "%.*s", STR_ARG(id));
    rig_fail_over(r, 1000);
    rig_lead(r);
    const struct api_response *again = rig_call_json(r, "startJobUpdate", args);
    assert_int_equal(again->response_code, API_RESPONSE_CODE_OK);
    assert_true(str_eq(again->result->start_job_update_result->key->id, str_c(first)));
}

static void large_jobs(void **state)
{
    struct rig *r = *state;
    r->options.key = STR("k");
    assert_string_equal(rig_create(r, "j", 3000, ""), "OK");
    assert_string_equal(rig_create(r, "j", 3000, ""), "OK");
    assert_int_equal(store_task_count(sched_store(r->s)), 3000);
    assert_string_equal(answer(r, "killTasks", JOB),
                        "INVALID_REQUEST: The Idempotency-Key belongs to another request.");
    r->options.key = STR("kill");
    assert_string_equal(answer(r, "killTasks", JOB), "OK");
    assert_string_equal(answer(r, "killTasks", JOB), "OK"); /* not "No tasks to kill." */
}

static void keys_have_limits(void **state)
{
    struct rig *r = *state;
    char long_key[LIMIT_IDENTIFIER_BYTES + 2];
    memset(long_key, 'k', sizeof(long_key));
    r->options.key = (struct str){ long_key, LIMIT_IDENTIFIER_BYTES + 1 };
    assert_string_equal(rig_create(r, "j", 1, ""), "INVALID_REQUEST: The Idempotency-Key must have 1 to 255 bytes.");
    r->options.key.n--;
    assert_string_equal(rig_create(r, "j", 1, ""), "OK");
    rig_run(r, STORE_ANSWER_MS);
    assert_string_equal(rig_create(r, "j", 1, ""), "OK");
    rig_run(r, 1);
    assert_string_equal(rig_create(r, "j", 1, ""), "INVALID_REQUEST: Job role/prod/j already exists");
}

static void keep(struct store *s, int i, int64_t at, uint32_t bytes)
{
    char key[20];
    (void)snprintf(key, sizeof(key), "%d", i);
    char *response = xcalloc(1, bytes);
    struct api_kept_answer a = {
        .key = str_c(key), .has_timestamp_ms = true, .timestamp_ms = at, .response = { response, bytes }
    };
    assert_int_equal(store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .answer = &a } }), 0);
    free(response);
}

static void oldest_answers_go_first(void **state)
{
    (void)state;
    struct store *s = store_new();
    for (int i = 0; i < LIMIT_KEPT_ANSWERS; i++) keep(s, i, i, 10);
    assert_non_null(store_answer(s, STR("0")));
    keep(s, LIMIT_KEPT_ANSWERS, LIMIT_KEPT_ANSWERS, 10);
    assert_null(store_answer(s, STR("0")));
    assert_non_null(store_answer(s, STR("1")));
    keep(s, 1, LIMIT_KEPT_ANSWERS, 10); /* it is the newest now */
    keep(s, -1, STORE_ANSWER_MS + 5, 10);
    assert_null(store_answer(s, STR("4")));
    assert_non_null(store_answer(s, STR("5")));
    assert_non_null(store_answer(s, STR("1")));
    for (int i = 0; i < 64; i++) keep(s, -2 - i, STORE_ANSWER_MS + 5, LIMIT_KEPT_ANSWER_BYTES);
    assert_null(store_answer(s, STR("-2")));
    assert_non_null(store_answer(s, STR("-3")));
    store_free(s);
}

/* ---------------- revisions ---------------- */

static struct str revision(struct rig *r)
{
    const struct api_response *a = rig_call_json(
        r, "getTasksStatus", "{\"query\":{\"role\":\"role\",\"environment\":\"prod\",\"jobName\":\"j\"}}");
    static char text[17];
    assert_int_equal(a->revision.n, 16);
    (void)snprintf(text, sizeof(text), "%.*s", STR_ARG(a->revision));
    return (struct str){ text, 16 };
}

static void revision_changes_with_what_users_ask_for(void **state)
{
    struct rig *r = *state;
    r->options.wants_revision = true;
    assert_true(str_eq(revision(r), STR("0000000000000000")));
    rig_create(r, "j", 2, ",\"isService\":true");
    char first[17];
    (void)snprintf(first, sizeof(first), "%.*s", STR_ARG(r->reply->revision));
    assert_true(str_eq(revision(r), str_c(first)));
    rig_offer(r, "a", 100, 100000, 100000, NULL);
    rig_run(r, 1000);
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t0", RIG_FAILED);
    rig_run(r, 100000);
    assert_true(str_eq(revision(r), str_c(first)));
    rig_fail_over(r, 1000);
    rig_lead(r);
    assert_true(str_eq(revision(r), str_c(first)));
    answer(r, "killTasks", "{\"job\":" KEY("j") ",\"instances\":[0]}");
    assert_false(str_eq(r->reply->revision, str_c(first)));
    (void)snprintf(first, sizeof(first), "%.*s", STR_ARG(r->reply->revision));
    assert_true(str_eq(revision(r), str_c(first)));
}

static void changes_from_an_old_state_are_refused(void **state)
{
    struct rig *r = *state;
    r->options.wants_revision = true;
    rig_create(r, "j", 3, ",\"isService\":true");
    r->options.revision = revision(r);
    assert_string_equal(answer(r, "killTasks", "{\"job\":" KEY("j") ",\"instances\":[0]}"), "OK");
    uint64_t before = state_hash(r);
    assert_non_null(strstr(answer(r, "killTasks", JOB), "JOB_UPDATING_ERROR: The job has changed: its revision is "));
    assert_int_equal(state_hash(r), before);
    assert_string_equal(
        answer(r, "drainHosts", "{\"hosts\":{\"hostNames\":[\"h\"]}}"),
        "INVALID_REQUEST: drainHosts does not accept a revision, because it does not apply to a single job.");
    r->options.revision = revision(r);
    assert_string_equal(answer(r, "killTasks", JOB), "OK");
}

/* ---------------- answers of a scheduler that does not lead ---------------- */

static void stale_answers_say_how_old_they_are(void **state)
{
    struct rig *r = *state;
    static const struct api_lag lag = {
        .has_positions = true, .positions = 3, .has_changed_ms = true, .changed_ms = 5
    };
    rig_create(r, "j", 2, "");
    rig_fail_over(r, 0);
    assert_string_equal(answer(r, "getTasksStatus", "{\"query\":{}}"), "ERROR_TRANSIENT: Storage is not READY");
    assert_null(r->reply->lag);
    r->options.lag = &lag;
    const struct api_response *a = rig_call_json(r, "getTasksStatus", "{\"query\":{}}");
    assert_int_equal(a->result->schedule_status_result->n_tasks, 2);
    assert_int_equal(a->lag->positions, 3);
    assert_int_equal(a->lag->changed_ms, 5);
}

static void most_reads_may_be_stale(void **state)
{
    static const struct api_lag lag;
    static const char *const calls[][2] = {
        { "getJobs", "{}" },
        { "getRoleSummary", "{}" },
        { "getTierConfigs", "{}" },
        { "getJobSummary", "{\"role\":\"role\"}" },
        { "getConfigSummary", JOB },
        { "getQuota", "{\"ownerRole\":\"role\"}" },
        { "getJobUpdateSummaries", "{\"jobUpdateQuery\":{}}" },
    };
    struct rig *r = *state;
    rig_create(r, "j", 2, "");
    rig_fail_over(r, 0);
    r->options.lag = &lag;
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++) {
        assert_true(method_may_be_stale(rig_method(calls[i][0])));
        assert_string_equal(answer(r, calls[i][0], calls[i][1]), "OK");
        assert_non_null(r->reply->lag);
    }
    assert_false(method_may_be_stale(rig_method("killTasks")));
    assert_false(method_may_be_stale(rig_method("explain")));
    assert_false(method_may_be_stale(rig_method("listBackups")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(every_method_has_a_dry_run),
        RIG_TEST(updates_have_dry_runs),
        RIG_TEST(reads_are_no_dry_runs),
        RIG_TEST(repetition_gets_the_first_answer),
        RIG_TEST(repetition_after_a_fail_over),
        RIG_TEST(large_jobs),
        RIG_TEST(keys_have_limits),
        cmocka_unit_test(oldest_answers_go_first),
        RIG_TEST(revision_changes_with_what_users_ask_for),
        RIG_TEST(changes_from_an_old_state_are_refused),
        RIG_TEST(stale_answers_say_how_old_they_are),
        RIG_TEST(most_reads_may_be_stale),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
