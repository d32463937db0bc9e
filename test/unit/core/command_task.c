/* The executor data of CommandExecutor, and what health checks mean for a task. */
#include "core/base/err.h"
#include "core/store/task.h"
#include "core/thrift/command_task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* ---------------- reading ---------------- */

static void data_is_a_command_unless_it_is_an_object_with_one(void **state)
{
    (void)state;
    static const char *const commands[] = {
        "", "sleep 1", "{ a; b; }", "{ \"/opt/my program\"; }", "{}", "{\"a\":1}", "[{\"command\":\"x\"}]", "{\"comm",
    };
    for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        struct arena a = { 0 };
        struct api_command_task t;
        assert_int_equal(command_task_read(str_c(commands[i]), &a, &t, NULL), 0);
        assert_string_equal(t.command.p, commands[i]);
        assert_null(t.health_check);
        arena_release(&a);
    }
}

static void an_object_has_defaults(void **state)
{
    (void)state;
    struct arena a = { 0 };
    struct api_command_task t;
    struct str data = STR(" {\"environment\":{\"A\":\"1\"},\"healthCheck\":{\"http\":{}},\"command\":\"x\"}\n");
    assert_int_equal(command_task_read(data, &a, &t, NULL), 0);
    assert_string_equal(t.command.p, "x");
    assert_string_equal(t.environment_keys[0].p, "A");
    assert_string_equal(t.health_check->http->port.p, "health");
    assert_string_equal(t.health_check->http->path.p, "/");
    assert_string_equal(t.health_check->http->scheme.p, "http");
    assert_true(t.health_check->interval_secs == 5);
    assert_int_equal(t.health_check->max_consecutive_failures, 2);
    arena_release(&a);
}

#define CHECK(members) "{\"command\":\"x\",\"healthCheck\":{" members "}}"

static void errors_name_the_member(void **state)
{
    (void)state;
    static const struct {
        const char *data, *error;
    } cases[] = {
        { "{\"command\":\"x\"", "unexpected end of input" },
        { "{\"command\":\"x\"} y", "malformed input" },
        { "{\"command\":5}", "command: not a string" },
        { "{\"command\":\" \"}", "command must not be empty" },
        { "{\"command\":\"a\\u0000b\"}", "command must not contain a NUL character" },
        { "{\"command\":\"x\",\"enviroment\":{}}", "enviroment: unknown" },
        { "{\"command\":\"x\",\"environment\":{\"A=B\":\"1\"}}", "environment names must not be empty or contain" },
        { "{\"command\":\"x\",\"killGraceSecs\":-1}", "killGraceSecs must be at least 0 and at most 86400 (got -1)" },
        { CHECK(""), "healthCheck must have exactly one of http, tcp and command" },
        { CHECK("\"tcp\":{},\"command\":\"y\""), "healthCheck must have exactly one of http, tcp and command" },
        { CHECK("\"tcp\":{},\"arguments\":[\"y\"]"), "healthCheck must have exactly one of http, tcp and command" },
        { CHECK("\"command\":\"y\",\"arguments\":[\"y\"]"), "healthCheck must not have both command and arguments" },
        { CHECK("\"arguments\":[]"), "healthCheck.arguments must start with a program" },
        { CHECK("\"arguments\":[\" \",\"y\"]"), "healthCheck.arguments must start with a program" },
        { CHECK("\"tcp\":{},\"unavailableAfter\":0"), "healthCheck.unavailableAfter must be from 1 to" },
        { CHECK("\"tcp\":{},\"unavailableAfter\":4"), "healthCheck.unavailableAfter must be from 1 to" },
        { CHECK("\"command\":\"\""), "healthCheck.command must not be empty" },
        { CHECK("\"http\":{\"path\":\"health\"}"), "healthCheck.http.path must begin with /" },
        { CHECK("\"http\":{\"scheme\":\"ftp\"}"), "healthCheck.http.scheme must be http or https" },
        { CHECK("\"tcp\":{},\"timeoutSecs\":0"),
          "healthCheck.timeoutSecs must be greater than 0 and at most 86400 (got 0)" },
        { CHECK("\"tcp\":{},\"intervalSecs\":86401"),
          "healthCheck.intervalSecs must be at least 0 and at most 86400 (got 86401)" },
        { CHECK("\"tcp\":{},\"maxConsecutiveFailures\":-1"),
          "healthCheck.maxConsecutiveFailures must not be negative (got -1)" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct arena a = { 0 };
        struct buf why = { 0 };
        struct api_command_task t;
        assert_int_equal(command_task_read(str_c(cases[i].data), &a, &t, &why), ERR_INVALID);
        if (!strstr(buf_cstr(&why), cases[i].error)) fail_msg("%s: %s", cases[i].data, buf_cstr(&why));
        buf_release(&why);
        arena_release(&a);
    }
}

/* ---------------- health ---------------- */

#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}"

static const char *create(struct rig *r, const char *data)
{
    struct buf json = { 0 };
    buf_adds(&json, "{\"description\":{\"key\":" KEY ",\"owner\":{\"user\":\"u\"},\"instanceCount\":1,\"taskConfig\":{"
                    "\"job\":" KEY ",\"isService\":true,\"maxTaskFailures\":-1,\"resources\":[{\"numCpus\":1},"
                    "{\"ramMb\":1},{\"diskMb\":1},{\"namedPort\":\"web\"}],"
                    "\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":");
    json_write_string(&json, str_c(data), JSON_PLAIN);
    buf_adds(&json, "}}}}");
    const char *answer = rig_answer(r, rig_call_json(r, "createJob", buf_cstr(&json)));
    buf_release(&json);
    return answer;
}

static void report(struct rig *r, int mesos_state, enum task_health health)
{
    struct status_update u = { .task_id = rig_id(r, "t0"),
                               .state = mesos_state,
                               .source = 2,
                               .reason = -1,
                               .message = STR("Command terminated with signal Terminated"),
                               .health = health,
                               .timestamp_ms = -1 };
    rig_status_of(r, &u);
}

static int set_up(void **state)
{
    static struct executor_setting command = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    struct sched_config c;
    rig_defaults(&c);
    c.executors = &command;
    c.n_executors = 1;
    struct rig *r = *state = calloc(1, sizeof(*r));
    rig_init(r, &c);
    return 0;
}

static void start(struct rig *r, const char *data)
{
    assert_string_equal(create(r, data), "OK");
    rig_offer(r, "a", 100, 1000, 1000, NULL);
    rig_run(r, 1000);
    report(r, RIG_STARTING, HEALTH_UNKNOWN);
    report(r, RIG_RUNNING, HEALTH_UNKNOWN);
}

static void a_task_runs_once_it_is_healthy(void **state)
{
    struct rig *r = *state;
    start(r, CHECK("\"tcp\":{\"port\":\"web\"}"));
    assert_string_equal(rig_tasks(r), "t0 STARTING");
    report(r, RIG_RUNNING, HEALTH_BAD);
    assert_string_equal(rig_tasks(r), "t0 STARTING");
    report(r, RIG_RUNNING, HEALTH_GOOD);
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    /* A failure that is tolerated, and an answer to reconciliation that knows nothing of health. */
    report(r, RIG_RUNNING, HEALTH_BAD);
    report(r, RIG_RUNNING, HEALTH_UNKNOWN);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED STARTING RUNNING RUNNING");
    assert_true(rig_task(r, "t0")->unhealthy);
}

static void a_task_killed_for_its_health_has_failed(void **state)
{
    struct rig *r = *state;
    start(r, CHECK("\"command\":\"true\""));
    report(r, RIG_KILLED, HEALTH_BAD);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED STARTING FAILED");
    assert_string_equal(task_last_event(rig_task(r, "t0"))->message.p, "Killed because its health checks failed.");
}

static void a_returning_agent_says_nothing_of_health(void **state)
{
    struct rig *r = *state;
    start(r, CHECK("\"command\":\"true\""));
    report(r, RIG_UNREACHABLE, HEALTH_UNKNOWN);
    report(r, RIG_RUNNING, HEALTH_UNKNOWN);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED STARTING PARTITIONED STARTING");
    report(r, RIG_RUNNING, HEALTH_GOOD);
    report(r, RIG_UNREACHABLE, HEALTH_UNKNOWN);
    report(r, RIG_RUNNING, HEALTH_UNKNOWN);
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
}

static void a_task_may_fail_while_its_agent_is_away(void **state)
{
    struct rig *r = *state;
    start(r, CHECK("\"command\":\"true\""));
    report(r, RIG_UNREACHABLE, HEALTH_UNKNOWN);
    report(r, RIG_KILLED, HEALTH_BAD);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED STARTING PARTITIONED FAILED");
}

static void a_task_that_somebody_kills_is_killed(void **state)
{
    struct rig *r = *state;
    start(r, CHECK("\"command\":\"true\""));
    rig_call_json(r, "killTasks", "{\"job\":" KEY "}");
    report(r, RIG_KILLED, HEALTH_BAD);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED STARTING KILLING KILLED");
}

static void without_checks_nothing_changes(void **state)
{
    struct rig *r = *state;
    start(r, "{\"command\":\"x\"}");
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    report(r, RIG_KILLED, HEALTH_UNKNOWN);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED STARTING RUNNING KILLED");
}

static void a_check_needs_a_port_of_the_task(void **state)
{
    struct rig *r = *state;
    assert_string_equal(create(r, CHECK("\"http\":{}")),
                        "INVALID_REQUEST: Invalid data for executor 'CommandExecutor': healthCheck: the task has no "
                        "port 'health'; set \"health.port\" to one of \"ports\"");
    assert_string_equal(create(r, CHECK("\"http\":{\"port\":\"65536\"}")),
                        "INVALID_REQUEST: Invalid data for executor 'CommandExecutor': healthCheck: the task has no "
                        "port '65536'; set \"health.port\" to one of \"ports\"");
    assert_string_equal(create(r, CHECK("\"http\":{\"port\":\"65535\"}")), "OK");
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(data_is_a_command_unless_it_is_an_object_with_one),
        cmocka_unit_test(an_object_has_defaults),
        cmocka_unit_test(errors_name_the_member),
        T(a_task_runs_once_it_is_healthy),
        T(a_task_killed_for_its_health_has_failed),
        T(a_returning_agent_says_nothing_of_health),
        T(a_task_may_fail_while_its_agent_is_away),
        T(a_task_that_somebody_kills_is_killed),
        T(without_checks_nothing_changes),
        T(a_check_needs_a_port_of_the_task),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
