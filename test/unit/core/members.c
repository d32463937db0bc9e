/* An instance with sidecars against a model of Mesos that delays, repeats and loses messages, across failovers. */
#include "core/launch/task_members.h"
#include "core/store/task.h"
#include "core/tasks/availability.h"
#include "core/tasks/group_status.h"
#include "core/tasks/status.h"
#include "test/lib/random_value.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

enum { MAIN, SHIPPER, PROXY, MEMBERS, UPDATES = 16, ROUNDS = 60 };

static const char *const sidecar_names[MEMBERS] = { NULL, "shipper", "proxy" };

struct process {
    struct str id;
    struct status_update updates[UPDATES]; /* the agent sends the first that has no acknowledgement */
    uint32_t n, acknowledged;
    bool is_asked_about, is_being_killed;
};

static struct {
    struct rig rig;
    struct rng rng;
    struct arena arena;
    struct process members[MEMBERS];
    bool killed_as_unhealthy;
    bool is_faulty; /* messages get lost, and leaders change */
} w;

/* ---------------- the model ---------------- */

static const struct task *task(void)
{
    return rig_task(&w.rig, "t0");
}

static bool has_ended(const struct process *p)
{
    return p->n && status_in(status_meaning(p->updates[p->n - 1].state), TASKS_TERMINAL);
}

static void report(int member, int state, enum task_health health, const char *message)
{
    struct process *p = &w.members[member];
    assert_true(p->n < UPDATES && !has_ended(p));
    p->updates[p->n] = (struct status_update){ .task_id = p->id,
                                               .agent_id = STR("agent"),
                                               .state = state,
                                               .source = SOURCE_EXECUTOR,
                                               .reason = -1,
                                               .message = str_c(message),
                                               .has_uuid = true,
                                               .uuid = { (uint8_t)p->n },
                                               .health = health,
                                               .timestamp_ms = w.rig.now_ms };
    p->n++;
    rig_run(&w.rig, 1);
}

/* As Mesos's default executor. */
static void end(int member, int state, const char *message)
{
    report(member, state, w.killed_as_unhealthy ? HEALTH_BAD : HEALTH_UNKNOWN, message);
    for (int i = 0; i < MEMBERS && state != MESOS_FINISHED; i++) w.members[i].is_being_killed = true;
}

static struct process *process_of(struct str id)
{
    for (int i = 0; i < MEMBERS; i++)
        if (str_eq(w.members[i].id, id)) return &w.members[i];
    fail_msg("no member has the id %.*s", STR_ARG(id));
    return NULL;
}

static bool is_lost(void)
{
    return w.is_faulty && rng_below(&w.rng, 4) == 0;
}

static void take_acknowledgement(const struct effect *e)
{
    struct process *p = process_of(e->ack.task_id);
    if (has_ended(p) && e->ack.uuid[0] == p->n - 1) assert_true(status_in(task()->status, TASKS_TERMINAL));
    if (e->ack.uuid[0] == p->acknowledged && !is_lost()) p->acknowledged++;
}

static void after_step(struct rig *r)
{
    for (const struct effect *e = r->update.effects; e < r->update.effects + r->update.n_effects; e++) {
        if (e->type == EFFECT_ACK) take_acknowledgement(e);
        if (e->type == EFFECT_KILL && !is_lost()) process_of(e->kill.task_id)->is_being_killed = true;
        for (uint32_t i = 0; e->type == EFFECT_RECONCILE && i < e->reconcile.n; i++)
            process_of(e->reconcile.tasks[i].task_id)->is_asked_about |= !is_lost();
    }
    for (int i = 0; i < MEMBERS && task()->status != API_SCHEDULE_STATUS_LOST; i++)
        if (status_in(task()->status, TASKS_TERMINAL)) assert_true(has_ended(&w.members[i]));
}

static void act(int member)
{
    struct process *p = &w.members[member];
    if (p->is_being_killed && !has_ended(p) && !is_lost()) end(member, MESOS_KILLED, "Command terminated with signal");

    if (p->is_asked_about && p->n) {
        struct status_update u = p->updates[p->acknowledged < p->n ? p->acknowledged : p->n - 1];
        u.source = SOURCE_MASTER;
        u.has_uuid = false;
        u.message = STR("Reconciliation: Latest task state");
        u.reason_name = STR("REASON_RECONCILIATION");
        u.timestamp_ms = w.rig.now_ms;
        p->is_asked_about = false;
        rig_status_of(&w.rig, &u);
    }
    if (p->acknowledged < p->n && !is_lost()) rig_status_of(&w.rig, &p->updates[p->acknowledged]);
}

static void fail_over(void)
{
    rig_fail_over(&w.rig, 100);
    rig_lead(&w.rig);
}

/* Ends without faults, and with the regular reconciliation that a new leader begins after a minute. */
static void settle(void)
{
    bool was_faulty = w.is_faulty;
    for (int round = 0; round < ROUNDS; round++) {
        w.is_faulty = was_faulty && round < ROUNDS / 3;
        if (w.is_faulty && rng_below(&w.rng, 8) == 0) fail_over();
        for (int i = 0; i < MEMBERS; i++) act(w.is_faulty ? (int)rng_below(&w.rng, MEMBERS) : i);
        rig_run(&w.rig, w.is_faulty ? 200 : 2000);
    }
    w.is_faulty = was_faulty;
}

/* ---------------- the job ---------------- */

#define TCP_CHECK "\\\"healthCheck\\\":{\\\"tcp\\\":{\\\"port\\\":\\\"80\\\"}}"
#define COMMAND_CHECK "\\\"healthCheck\\\":{\\\"command\\\":\\\"true\\\"}"
#define SIDECAR(name) "{\\\"name\\\":\\\"" name "\\\",\\\"command\\\":\\\"x\\\",\\\"cpus\\\":0.1,\\\"ramMb\\\":16"
#define FILES ",\\\"files\\\":[{\\\"path\\\":\\\"a\\\",\\\"text\\\":\\\"\\\"}]"
#define IMAGE ",\"container\":{\"mesos\":{\"image\":{\"docker\":{\"name\":\"a\",\"tag\":\"1\"}}}}"

static void assign_task(uint64_t seed, bool is_service, const char *command_fields, const char *fields)
{
    static struct executor_setting executors[] = { { .name = { "CommandExecutor", 15 }, .runs_as_role = true } };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = executors;
    config.n_executors = 1;
    config.enable_mesos_fetcher = true;
    config.new_files_key = STR("key");

    memset(&w, 0, sizeof(w));
    w.rng.state = seed;
    w.is_faulty = seed != 0;
    rig_init(&w.rig, &config);
    struct str more = arena_strf(&w.arena,
                                 ",\"isService\":%s,\"maxTaskFailures\":1,\"executorConfig\":{\"name\":"
                                 "\"CommandExecutor\",\"data\":\"{\\\"command\\\":\\\"x\\\"%s}\"}%s",
                                 is_service ? "true" : "false", command_fields, fields);
    assert_string_equal(rig_create(&w.rig, "web", 1, more.p), "OK");
    rig_offer(&w.rig, "agent", 1, 128, 64, NULL);
    rig_run(&w.rig, 1000);
    assert_string_equal(rig_tasks(&w.rig), "t0 ASSIGNED");

    for (int i = 0; i < MEMBERS; i++) w.members[i].id = member_task_id(task()->id, str_c(sidecar_names[i]), &w.arena);
}

/* The main process has a port check, and the proxy has `check`. */
static void assign(uint64_t seed, bool is_service, const char *check, const char *fields)
{
    char command_fields[512];
    snprintf(command_fields, sizeof(command_fields),
             "," TCP_CHECK ",\\\"sidecars\\\":[" SIDECAR("shipper") "}," SIDECAR("proxy") ",%s}]", check);
    assign_task(seed, is_service, command_fields, fields);
    w.rig.after_step = after_step;
    for (int i = 0; i < MEMBERS; i++) report(i, MESOS_STARTING, HEALTH_UNKNOWN, NULL);
}

static void launch(uint64_t seed, bool is_service, const char *check)
{
    assign(seed, is_service, check, "");
    for (int i = 0; i < MEMBERS; i++) report(i, MESOS_RUNNING, HEALTH_UNKNOWN, NULL);
    report(MAIN, MESOS_RUNNING, HEALTH_GOOD, NULL);
}

static void start(uint64_t seed, bool is_service)
{
    launch(seed, is_service, TCP_CHECK);
    settle();
    assert_int_equal(task()->status, API_SCHEDULE_STATUS_STARTING);
    report(PROXY, MESOS_RUNNING, HEALTH_GOOD, NULL);
    settle();
    assert_true(task_is_available(w.rig.s, task()));
    assert_string_equal(store_files_key(sched_store(w.rig.s)).p, "key");
}

static void expect_end(enum api_schedule_status status, const char *message_start, uint64_t tasks)
{
    settle();
    assert_string_equal(status_name(task()->status), status_name(status));
    if (*message_start && !str_has_prefix(task_last_event(task())->message, message_start))
        fail_msg("the message is \"%s\"", task_last_event(task())->message.p);
    for (int i = 0; i < MEMBERS; i++) assert_int_equal(w.members[i].acknowledged, w.members[i].n);
    assert_int_equal(store_task_count(sched_store(w.rig.s)), tasks);
    rig_release(&w.rig);
    arena_release(&w.arena);
}

/* ---------------- scenarios; seed 0 has no faults ---------------- */

static void sidecar_fails(uint64_t seed)
{
    start(seed, true);
    end(SHIPPER, MESOS_FAILED, "Command exited with status 3");
    expect_end(API_SCHEDULE_STATUS_FAILED, seed ? "Sidecar shipper: " : "Sidecar shipper: Command exited with", 2);
}

static void sidecar_of_a_service_exits(uint64_t seed)
{
    start(seed, true);
    end(SHIPPER, MESOS_FINISHED, "Command exited with status 0");
    expect_end(API_SCHEDULE_STATUS_FAILED, "Sidecar shipper: ", 2);
}

static void sidecar_becomes_unhealthy(uint64_t seed)
{
    start(seed, true);
    for (int i = 0; i < 3; i++) {
        report(PROXY, MESOS_RUNNING, i % 2 ? HEALTH_GOOD : HEALTH_BAD, NULL);
        report(MAIN, MESOS_RUNNING, HEALTH_GOOD, NULL);
        settle();
        assert_int_equal(task_is_available(w.rig.s, task()), i % 2);

        /* A new leader may not have heard of every member yet. */
        if (seed) continue;
        struct api_instance_status status = { 0 };
        members_describe_sidecars(w.rig.s, task(), &status, &w.arena);
        assert_int_equal(status.n_sidecars, 2);
        assert_int_equal(status.sidecars[0].status, API_SCHEDULE_STATUS_RUNNING);
        assert_false(status.sidecars[0].has_healthy);
        assert_string_equal(status.sidecars[1].name.p, "proxy");
        assert_true(status.sidecars[1].has_healthy);
        assert_int_equal(status.sidecars[1].healthy, i % 2);
    }

    /* A new leader that has only reconciled cannot tell which of the two checks failed. */
    w.is_faulty = false;
    w.killed_as_unhealthy = true;
    end(PROXY, MESOS_KILLED, "Command terminated with signal");
    expect_end(API_SCHEDULE_STATUS_FAILED, "Sidecar proxy: Killed because its health checks failed.", 2);
}

static void main_process_fails(uint64_t seed)
{
    start(seed, true);
    end(MAIN, MESOS_FAILED, "Command exited with status 4");
    expect_end(API_SCHEDULE_STATUS_FAILED, seed ? "" : "Command exited with status 4", 2);
}

static void batch_ends_with_its_main_process(uint64_t seed)
{
    start(seed, false);
    end(SHIPPER, MESOS_FINISHED, "Command exited with status 0");
    settle();
    assert_true(task_is_available(w.rig.s, task()));
    end(MAIN, MESOS_FINISHED, "Command exited with status 0");
    expect_end(API_SCHEDULE_STATUS_FINISHED, "", 1);
}

static void user_kills(uint64_t seed)
{
    start(seed, true);
    rig_call_json(&w.rig, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}}");
    expect_end(API_SCHEDULE_STATUS_KILLED, "", 1);
}

static void test_scenarios(void **state)
{
    static void (*const scenarios[])(uint64_t) = {
        sidecar_fails,      sidecar_of_a_service_exits,       sidecar_becomes_unhealthy,
        main_process_fails, batch_ends_with_its_main_process, user_kills,
    };
    (void)state;
    uint64_t first = random_seed("core_members");
    for (size_t i = 0; i < sizeof(scenarios) / sizeof(*scenarios); i++) {
        scenarios[i](0);
        for (uint64_t seed = first + 1; seed < first + 40; seed++) scenarios[i](seed);
    }
}

static void test_a_command_check_that_never_reports(void **state)
{
    (void)state;
    launch(0, true, COMMAND_CHECK);
    for (int round = 0; round < ROUNDS && !w.members[MAIN].is_being_killed; round++) {
        for (int i = 0; i < MEMBERS; i++) act(i);
        rig_run(&w.rig, 2000);
    }
    assert_true(w.members[MAIN].is_being_killed);
    assert_false(w.members[SHIPPER].is_being_killed);
    expect_end(API_SCHEDULE_STATUS_FAILED,
               "Sidecar proxy: Its health check command never ran. In a task group that needs an agent with", 2);
}

/* After a failed fetch, the executor of a real agent reports nothing but this status. */
static void test_status_1_is_a_failed_fetch_only_before_the_command_runs(void **state)
{
    (void)state;
    for (int has_run = 0; has_run <= 1; has_run++) {
        assign(0, false, TCP_CHECK, ",\"mesosFetcherUris\":[{\"value\":\"http://example.com/a\"}]");
        if (has_run) report(MAIN, MESOS_RUNNING, HEALTH_UNKNOWN, NULL);
        end(MAIN, MESOS_FAILED, "Command exited with status 1");
        settle();
        assert_int_equal(task()->status, API_SCHEDULE_STATUS_FAILED);
        assert_int_equal(strstr(task_last_event(task())->message.p, "download failed") == NULL, has_run);
        rig_release(&w.rig);
        arena_release(&w.arena);
    }
}

static void report_at_once(int state, const char *message)
{
    report(MAIN, state, HEALTH_UNKNOWN, message);
    rig_status_of(&w.rig, &w.members[MAIN].updates[w.members[MAIN].n - 1]);
}

static bool new_leader_blames_the_fetch(const char *command_fields, int last_state)
{
    assign_task(0, false, command_fields, IMAGE);
    report_at_once(last_state, NULL);
    fail_over();
    report_at_once(MESOS_FAILED, "Command exited with status 1");
    rig_run(&w.rig, 10 * 60 * 1000);

    bool is_blamed = task()->status == API_SCHEDULE_STATUS_LOST;
    if (!is_blamed) assert_int_equal(task()->status, API_SCHEDULE_STATUS_FAILED);
    rig_release(&w.rig);
    arena_release(&w.arena);
    return is_blamed;
}

static void test_a_new_leader_blames_the_fetch_only_if_the_command_cannot_have_run(void **state)
{
    (void)state;
    assert_true(new_leader_blames_the_fetch(FILES, MESOS_STARTING));
    assert_true(new_leader_blames_the_fetch(FILES "," TCP_CHECK, MESOS_STARTING));
    assert_true(new_leader_blames_the_fetch(FILES ",\\\"sidecars\\\":[" SIDECAR("shipper") "}]", MESOS_STARTING));
    assert_false(new_leader_blames_the_fetch(FILES, MESOS_RUNNING));
    assert_false(new_leader_blames_the_fetch(FILES "," TCP_CHECK, MESOS_RUNNING));
    assert_false(new_leader_blames_the_fetch(FILES ",\\\"sidecars\\\":[" SIDECAR("shipper") "}]", MESOS_RUNNING));
}

static void test_the_sidecars_of_a_lost_task_are_killed_when_they_return(void **state)
{
    (void)state;
    start(0, true);
    for (int i = MEMBERS - 1; i >= 0; i--) {
        assert_int_equal(task()->status, API_SCHEDULE_STATUS_RUNNING);
        struct status_update lost = { .task_id = w.members[i].id, .state = MESOS_LOST, .reason = -1 };
        rig_status_of(&w.rig, &lost);
    }
    assert_int_equal(task()->status, API_SCHEDULE_STATUS_LOST);

    w.members[PROXY].is_asked_about = true;
    act(PROXY);
    assert_true(w.members[PROXY].is_being_killed);
    expect_end(API_SCHEDULE_STATUS_LOST, "", 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_scenarios),
        cmocka_unit_test(test_a_command_check_that_never_reports),
        cmocka_unit_test(test_status_1_is_a_failed_fetch_only_before_the_command_runs),
        cmocka_unit_test(test_a_new_leader_blames_the_fetch_only_if_the_command_cannot_have_run),
        cmocka_unit_test(test_the_sidecars_of_a_lost_task_are_killed_when_they_return),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
