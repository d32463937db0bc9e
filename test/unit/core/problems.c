/* When the problems of jobs and agents begin and end, on virtual time. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/sched/sched_impl.h"
#include "core/status/problems.h"
#include "core/status/status.h"
#include "core/tasks/status_message.h"
#include "core/usage/rows.h"
#include "test/lib/update_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}"
#define JOB "{\"job\":" KEY "}"
#define HOST_A "{\"hosts\":{\"hostNames\":[\"host-a\"]}}"
#define SERVICE ",\"isService\":true"
#define PACE "\"updateGroupSize\":1,\"minWaitInInstanceRunningMs\":2000,\"rollbackOnFailure\":true"
#define CRON_JOB(job_fields)                                                                                           \
    "{\"description\":{\"key\":" KEY ",\"instanceCount\":1" job_fields ",\"taskConfig\":{\"job\":" KEY ","             \
    "\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"},"                                                       \
    "\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}]}}}"

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)

static struct api_job_key web = { STR("role"), STR("prod"), STR("web") };
static int n_begun_or_ended; /* problems, since count_problems() */

static void count_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    (void)arg;
    n_begun_or_ended += str_has_prefix(str_c(line), "problem-began ") || str_has_prefix(str_c(line), "problem-ended ");
}

static void count_problems(void)
{
    n_begun_or_ended = 0;
    logline_set_sink(count_line, NULL);
}

static void call(struct rig *r, const char *method, const char *json)
{
    const char *answer = rig_answer(r, rig_call_json(r, method, json));
    if (strncmp(answer, "OK", 2) != 0) fail_msg("%s: %s", method, answer);
}

static const struct api_cluster_status_result *status(struct rig *r, const char *args)
{
    return rig_call_json(r, "getClusterStatus", args)->result->cluster_status_result;
}

/* The kinds that are listed after this time. */
static const char *kinds_after(struct rig *r, int64_t ms)
{
    rig_run(r, ms);
    const struct api_cluster_status_result *all = status(r, "{}");
    struct str text = STR("");
    for (uint32_t i = 0; i < all->n_problems; i++)
        text = arena_strf(&r->replies, "%s%s%s", text.p, i ? " " : "", all->problems[i].kind.p);
    return text.p;
}

static const struct task *instance(struct rig *r)
{
    return store_job_instance(store_job(r->s->store, &web), 0);
}

static void report(struct rig *r, struct status_update u)
{
    const struct task *t = task_ref(instance(r));
    u.task_id = t->id;
    u.agent_id = t->slave_id;
    rig_status_of(r, &u);
    task_unref(t);
}

static void offer(struct rig *r, const char *agent)
{
    rig_offer(r, agent, 100, 100000, 100000, NULL);
}

static void assign(struct rig *r)
{
    while (instance(r)->status == API_SCHEDULE_STATUS_THROTTLED) rig_run(r, SECOND);
    offer(r, "a");
    rig_run(r, 2 * SECOND);
    assert_int_equal(instance(r)->status, API_SCHEDULE_STATUS_ASSIGNED);
}

static void start(struct rig *r)
{
    assign(r);
    report(r, (struct status_update){ .state = RIG_RUNNING });
}

static void crash(struct rig *r)
{
    report(r, (struct status_update){ .state = RIG_FAILED, .message = STR("sword-fish exited with status 3") });
}

static void fail_over(struct rig *r)
{
    rig_fail_over(r, 10);
    rig_lead(r);
}

/* ---------------- jobs ---------------- */

static void crash_loop_is_one_problem_at_any_pace(void **state)
{
    (void)state;
    static const int64_t lifetimes[] = { SECOND, MINUTE, 20 * MINUTE, 2 * HOUR, 8 * HOUR };
    for (size_t i = 0; i < sizeof(lifetimes) / sizeof(*lifetimes); i++) {
        struct rig r;
        rig_init(&r, NULL);
        count_problems();
        rig_create(&r, "web", 1, SERVICE);
        for (int n = 0; n < 8; n++) {
            start(&r);
            rig_run(&r, n % 2 ? lifetimes[i] : lifetimes[i] * 3 / 4);
            crash(&r);
        }
        start(&r);
        assert_string_equal(kinds_after(&r, lifetimes[i]), "job_crashing");
        assert_int_equal(n_begun_or_ended, 1);
        assert_string_equal(status(&r, "{}")->problems->reason.p,
                            "1 instance keeps crashing. In the last crash, instance 0 exited with status 3.");

        fail_over(&r);
        assert_false(problems_are_complete(r.s, PROBLEM_JOB_CRASHING, r.now_ms + HOUR));
        assert_string_equal(kinds_after(&r, 5 * SECOND), "job_crashing");
        assert_true(problems_are_complete(r.s, PROBLEM_JOB_CRASHING, r.now_ms));
        assert_string_equal(kinds_after(&r, 2 * lifetimes[i] + 30 * SECOND), "");
        rig_release(&r);
    }
}

static void rare_crashes_are_no_problem(void **state)
{
    struct rig *r = *state;
    count_problems();
    rig_create(r, "web", 1, SERVICE);
    for (int n = 0; n < 4; n++) {
        start(r);
        rig_run(r, 8 * HOUR + SECOND);
        crash(r);
    }
    assert_int_equal(n_begun_or_ended, 0);
}

static void pending_starting_and_unhealthy(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "small", 0, 1, 1, NULL);
    rig_create(r, "web", 1, SERVICE);
    assert_string_equal(kinds_after(r, 9 * SECOND), "");
    assert_string_equal(kinds_after(r, 2 * SECOND), "job_pending");
    assert_int_equal(status(r, "{\"role\":\"role\"}")->n_problems, 1);
    assert_int_equal(status(r, "{\"role\":\"rol\"}")->n_problems, 0);

    assign(r);
    report(r, (struct status_update){ .state = RIG_STARTING });
    assert_string_equal(kinds_after(r, 14 * MINUTE), "");
    assert_string_equal(kinds_after(r, 2 * MINUTE), "job_unavailable");
    report(r, (struct status_update){ .state = RIG_RUNNING, .health = HEALTH_GOOD });
    assert_string_equal(kinds_after(r, 2 * SECOND), "");
    report(r, (struct status_update){ .state = RIG_RUNNING, .health = HEALTH_BAD });
    assert_string_equal(kinds_after(r, 2 * SECOND), "job_unavailable");
}

static void launches_that_keep_getting_lost(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    for (int n = 0; n < 4; n++) {
        assign(r);
        assert_string_equal(kinds_after(r, 4 * MINUTE), n == 3 ? "job_unavailable" : "");
        report(r, (struct status_update){ .state = RIG_LOST });
    }
}

static void failed_run_lasts_until_one_succeeds(void **state)
{
    struct rig *r = *state;
    count_problems();
    call(r, "scheduleCronJob", CRON_JOB(",\"cronSchedule\":\"0 3 29 2 *\""));
    fail_over(r);
    for (int n = 0; n < 3; n++) {
        call(r, "startCronJob", JOB);
        rig_run(r, 2 * SECOND);
        start(r);
        assert_string_equal(kinds_after(r, MINUTE), n ? "run_failed" : "");
        report(r, (struct status_update){ .state = n < 2 ? RIG_FAILED : RIG_FINISHED });
    }
    assert_string_equal(kinds_after(r, 2 * SECOND), "");
    assert_int_equal(n_begun_or_ended, 2);
}

static void only_the_last_retry_fails_a_run(void **state)
{
    struct rig *r = *state;
    count_problems();
    rig_create(r, "web", 1, ",\"maxTaskFailures\":3");
    for (int n = 0; n < 3; n++) {
        start(r);
        assert_int_equal(n_begun_or_ended, 0);
        crash(r);
    }
    assert_string_equal(kinds_after(r, 72 * HOUR), "run_failed");
    call(r, "forgetJob", JOB);
    assert_string_equal(kinds_after(r, 2 * SECOND), "");
}

static void overrunning_cron_job(void **state)
{
    struct rig *r = *state;
    call(r, "scheduleCronJob", CRON_JOB(",\"cronSchedule\":\"* * * * *\",\"cronCollisionPolicy\":\"CANCEL_NEW\""));
    while (!instance(r)) rig_run(r, SECOND);
    start(r);
    assert_string_equal(kinds_after(r, 2 * MINUTE), "run_overdue");
}

static void only_a_failed_or_forgotten_update_is_a_problem(void **state)
{
    struct rig *r = *state;
    count_problems();
    web_create(r, 3, 1);
    web_update(r, 3, 2, PACE);
    web_run_update(r, HOUR);
    web_update(r, 3, 3, PACE);
    web_call(r, "pauseJobUpdate");
    web_run(r, MINUTE);
    rig_run(r, 23 * HOUR);
    assert_int_equal(n_begun_or_ended, 0);
    assert_string_equal(kinds_after(r, HOUR), "update_stuck");
    web_call(r, "rollbackJobUpdate");
    web_run_update(r, HOUR);
    assert_string_equal(kinds_after(r, 2 * SECOND), "");

    web_update(r, 3, VERSION_FAILS, PACE);
    web_run_update(r, HOUR);
    assert_string_equal(kinds_after(r, 2 * SECOND), "update_failed");
    fail_over(r);
    assert_string_equal(kinds_after(r, 23 * HOUR), "update_failed");
    assert_string_equal(kinds_after(r, HOUR), "");
}

/* ---------------- agents ---------------- */

static void lost_agent_outlasts_a_failover_but_not_a_day(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    start(r);
    report(r, (struct status_update){ .state = RIG_LOST });
    rig_step(r, &(struct sched_event){ .type = EV_AGENT_LOST,
                                       .agent_lost.agent_id = store_host(r->s->store, STR("host-a"))->slave_id });
    call(r, "killTasks", JOB);
    assert_string_equal(kinds_after(r, MINUTE), "no_usable_agent agent_lost");
    offer(r, "b");
    assert_string_equal(kinds_after(r, 0), "agent_lost");

    fail_over(r);
    offer(r, "b");
    assert_string_equal(kinds_after(r, 15 * SECOND), "agent_lost");
    assert_true(problems_are_complete(r->s, PROBLEM_AGENT_LOST, r->now_ms));
    assert_string_equal(kinds_after(r, 24 * HOUR), "");
}

static void blocked_drain(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    start(r);
    call(r, "slaDrainHosts",
         "{\"hosts\":{\"hostNames\":[\"host-a\"]},\"timeoutSecs\":86400,"
         "\"defaultSlaPolicy\":{\"countSlaPolicy\":{\"count\":0,\"durationSecs\":0}}}");
    for (int i = 0; i < 59; i++) {
        report(r, (struct status_update){ .state = RIG_RUNNING });
        rig_run(r, MINUTE);
    }
    assert_string_equal(kinds_after(r, 0), "no_usable_agent successor_blocked");
    assert_string_equal(kinds_after(r, 2 * MINUTE), "no_usable_agent drain_stuck successor_blocked");
    call(r, "endMaintenance", HOST_A);
    assert_string_equal(kinds_after(r, 2 * SECOND), "");
}

static void fail_two_launches(struct rig *r, struct str message)
{
    for (int n = 0; n < 2; n++) {
        assign(r);
        assert_int_equal(problems_count(r->s, PROBLEM_LAUNCHES_FAILING), 0);
        report(r, (struct status_update){ .state = RIG_FAILED,
                                          .source = SOURCE_SLAVE,
                                          .reason_name = STR("REASON_CONTAINER_LAUNCH_FAILED"),
                                          .message = message });
    }
}

static void failed_launches_count_only_if_the_job_is_not_at_fault(void **state)
{
    struct rig *r = *state;
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 } };
    r->s->config.executors = &executor;
    r->s->config.n_executors = 1;
    rig_create(r, "web", 1, SERVICE ",\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":\"true\"}");
    fail_two_launches(r, STR("No such user 'role'"));
    assert_string_equal(kinds_after(r, 2 * SECOND), "job_crashing");
    fail_two_launches(r, STR("Failed to enable controllers"));
    assert_string_equal(kinds_after(r, 2 * SECOND), "no_usable_agent launches_failing job_crashing");
    start(r);
    assert_string_equal(kinds_after(r, 0), "job_crashing");
}

static void kill_for_memory(struct rig *r, int state, uint8_t uuid, const char *message)
{
    report(r, (struct status_update){ .state = state,
                                      .source = SOURCE_SLAVE,
                                      .reason_name = STR("REASON_CONTAINER_LIMITATION_MEMORY"),
                                      .message = str_c(message),
                                      .has_uuid = true,
                                      .uuid = { uuid } });
}

static void a_machine_that_runs_out_of_memory_blames_no_limit(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    start(r);
    kill_for_memory(r, RIG_RUNNING, 1, MESSAGE_MACHINE_OUT_OF_MEMORY);
    assert_string_equal(kinds_after(r, MINUTE), "job_out_of_memory");
    assert_string_equal(status(r, "{}")->problems[0].reason.p,
                        "A process of instance 0 was killed because the machine ran out of memory.");

    const struct usage_row *row = usage_rows_get(usage_present(r->s), USAGE_OF_JOB, STR("role/prod/web"));
    assert_int_equal(row->memory_kills, 1);
    assert_false(row->has_hit_limit);
}

static void a_kill_that_ends_its_task_slowly_counts_once(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    start(r);
    kill_for_memory(r, RIG_RUNNING, 1, NULL);
    kill_for_memory(r, RIG_FAILED, 2,
                    "Memory limit exceeded." MESSAGE_KILL_WAS_REPORTED " Container exited with status 137");

    assert_int_equal(usage_rows_get(usage_present(r->s), USAGE_OF_JOB, STR("role/prod/web"))->memory_kills, 1);
}

static void the_end_of_a_task_is_recorded(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    start(r);
    report(r, (struct status_update){ .state = RIG_FAILED, .has_last_use = true, .last_use = { 200, 2, 5 } });

    const struct usage_row *row = usage_rows_get(usage_present(r->s), USAGE_OF_JOB, STR("role/prod/web"));
    assert_true(row->peak_ram_mb == 200 && !row->is_sampled && row->cpu_secs == 2 && row->measured_secs == 5);
}

static void a_worker_that_is_killed_for_memory(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, SERVICE);
    start(r);
    uint32_t n_events = instance(r)->n_events;
    kill_for_memory(r, RIG_RUNNING, 1, NULL);
    kill_for_memory(r, RIG_RUNNING, 1, NULL);
    assert_int_equal(usage_rows_get(usage_present(r->s), USAGE_OF_JOB, STR("role/prod/web"))->memory_kills, 1);
    assert_int_equal(instance(r)->n_events, n_events);
    assert_string_equal(kinds_after(r, 50 * MINUTE), "job_out_of_memory");
    assert_non_null(
        strstr(status(r, "{}")->problems[0].reason.p, "instance 0 ran out of memory, and was killed; raise \"ram\""));

    kill_for_memory(r, RIG_RUNNING, 2, NULL);
    assert_string_equal(kinds_after(r, 50 * MINUTE), "job_out_of_memory");
    assert_string_equal(kinds_after(r, 11 * MINUTE), "");

    kill_for_memory(r, RIG_RUNNING, 3, NULL);
    call(r, "killTasks", JOB);
    report(r, (struct status_update){ .state = RIG_KILLED });
    assert_string_equal(kinds_after(r, 2 * SECOND), "");
}

/* ---------------- sizes. The rig fails a step that does too much. ---------------- */

static void count_series(const struct stat_view *v, void *n)
{
    *(int *)n += str_has_prefix(v->name, "host_problem_");
}

static int named_hosts(struct rig *r)
{
    int n = 0;
    struct stats_cursor c = { 0 };
    while (stats_each(r->stats, &c, count_series, &n)) continue;
    stats_cursor_release(&c);
    return n;
}

static void many_problems_have_few_series(void **state)
{
    enum { N = 2000 };
    struct rig *r = *state;
    r->compares_seldom = true;
    char name[24];
    for (int i = 0; i < N; i++) {
        (void)snprintf(name, sizeof(name), "n%d", i);
        rig_offer(r, name, 0, 1, 1, NULL);
        struct str id = store_host(r->s->store, arena_strf(&r->replies, "host-%s", name))->slave_id;
        rig_step(r, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost.agent_id = id });
        rig_create(r, name, 1, SERVICE);
    }
    rig_run(r, 15 * SECOND);
    assert_int_equal(status(r, "{}")->n_problems, 1 + 2 * LIMIT_PROBLEMS_NAMED);
    assert_int_equal(status(r, "{}")->omitted_problems, 2 * (N - LIMIT_PROBLEMS_NAMED));
    assert_int_equal(named_hosts(r), LIMIT_PROBLEMS_NAMED);

    /* The last one gets its series when the others have ended. */
    for (int i = 0; i < N - 1; i++) {
        (void)snprintf(name, sizeof(name), "host-n%d", i);
        problem_end(r->s, PROBLEM_AGENT_LOST, str_c(name));
    }
    assert_int_equal(named_hosts(r), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(crash_loop_is_one_problem_at_any_pace),
        RIG_TEST(rare_crashes_are_no_problem),
        RIG_TEST(pending_starting_and_unhealthy),
        RIG_TEST(launches_that_keep_getting_lost),
        RIG_TEST(failed_run_lasts_until_one_succeeds),
        RIG_TEST(only_the_last_retry_fails_a_run),
        RIG_TEST(overrunning_cron_job),
        RIG_TEST(only_a_failed_or_forgotten_update_is_a_problem),
        RIG_TEST(lost_agent_outlasts_a_failover_but_not_a_day),
        RIG_TEST(blocked_drain),
        RIG_TEST(failed_launches_count_only_if_the_job_is_not_at_fault),
        RIG_TEST(a_worker_that_is_killed_for_memory),
        RIG_TEST(a_kill_that_ends_its_task_slowly_counts_once),
        RIG_TEST(a_machine_that_runs_out_of_memory_blames_no_limit),
        RIG_TEST(the_end_of_a_task_is_recorded),
        RIG_TEST(many_problems_have_few_series),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
