/* `health.unavailable_after`, and what the fields of 0.10 ask of a group. */
#include "core/jobspec/jobspec.h"
#include "core/launch/task_members.h"
#include "core/sched/group_support.h"
#include "core/tasks/availability.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

#define THREE "'health':{'command':'c','failures':'unlimited','unavailable_after':3}"

static struct api_job_key web = { { "role", 4 }, { "prod", 4 }, { "web", 3 } };

static struct world {
    struct rig rig;
    struct arena arena;
    uint8_t n_updates;
} w;

static int set_up(void **state)
{
    (void)state;
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    w = (struct world){ 0 };

    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    rig_init(&w.rig, &config);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_release(&w.rig);
    arena_release(&w.arena);
    return 0;
}

/* `fields` are members of the job file, with single quotes. */
static const char *apply(const char *command, const char *fields)
{
    struct str text =
        arena_strf(&w.arena, "{'job':'role/prod/web','command':'%s','update':{'watch':'30s'},%s}", command, fields);
    for (char *p = (char *)text.p; *p; p++)
        if (*p == '\'') *p = '"';

    struct jobspec spec;
    struct jobspec_report problems = { .arena = &w.arena };
    if (!jobspec_read_file(text, &spec, &problems)) fail_msg("%s", problems.error.text.p);
    struct api_deploy_request request = { .description = spec.job, .settings = spec.settings };
    rig_call(&w.rig, "applyJob", &(struct api_apply_job_args){ &request });
    return rig_answer(&w.rig, rig_finish(&w.rig));
}

static const struct job *job(void)
{
    return store_job(sched_store(w.rig.s), &web);
}

static const struct task *task(void)
{
    return store_job_instance(job(), 0);
}

static struct status_update next_update(const char *sidecar, int state, enum task_health health)
{
    struct str id = member_task_id(task()->id, sidecar ? str_c(sidecar) : (struct str){ 0 }, &w.arena);
    return (struct status_update){ .task_id = arena_str(&w.arena, id),
                                   .agent_id = STR("a"),
                                   .state = state,
                                   .source = SOURCE_EXECUTOR,
                                   .reason = -1,
                                   .has_uuid = true,
                                   .uuid = { ++w.n_updates },
                                   .health = health,
                                   .timestamp_ms = -1 };
}

static void send(struct status_update u)
{
    rig_status_of(&w.rig, &u);
}

/* One check a second, of which '+' passes and '-' fails. Returns for each whether the instance is then available. */
static const char *check(const char *sidecar, const char *results)
{
    char *seen = (char *)arena_str(&w.arena, str_c(results)).p;
    for (char *c = seen; *c; c++) {
        send(next_update(sidecar, RIG_RUNNING, *c == '+' ? HEALTH_GOOD : HEALTH_BAD));
        rig_run(&w.rig, SECOND);
        *c = task_is_available(w.rig.s, task()) ? 'y' : 'n';
    }
    return seen;
}

static void launch(void)
{
    rig_offer(&w.rig, "a", 100, 100000, 100000, NULL);
    rig_run(&w.rig, 5 * SECOND);
    assert_int_equal(task()->status, API_SCHEDULE_STATUS_ASSIGNED);
}

static void start(const char *fields)
{
    assert_memory_equal(apply("one", fields), "OK", 2);
    launch();
}

static void only_failures_in_a_row_count(void **state)
{
    (void)state;
    start(THREE);
    assert_string_equal(check(NULL, "+--+--+----+--"), "yyyyyyyyynnyyy");
}

static void by_default_the_first_one_counts(void **state)
{
    (void)state;
    start("'health':{'command':['c']}");
    assert_string_equal(check(NULL, "+-+"), "yny");
}

static void a_task_that_has_never_passed_is_not_available(void **state)
{
    (void)state;
    start(THREE);
    assert_string_equal(check(NULL, "--+-"), "nnyy");
}

static void a_repeated_result_counts_once(void **state)
{
    (void)state;
    start(THREE);
    check(NULL, "+");
    struct status_update u = next_update(NULL, RIG_RUNNING, HEALTH_BAD);
    for (int i = 0; i < 5; i++) send(u);

    u = next_update(NULL, RIG_RUNNING, HEALTH_BAD);
    u.source = SOURCE_SLAVE;
    send(u);
    u.source = SOURCE_MASTER;
    u.has_uuid = false;
    for (int i = 0; i < 5; i++) send(u);
    assert_string_equal(check(NULL, "--"), "yn");
}

static void a_new_leader_counts_again_and_revives_nothing(void **state)
{
    (void)state;
    start(THREE);
    check(NULL, "+--");
    rig_fail_over(&w.rig, SECOND);
    rig_lead(&w.rig);
    assert_string_equal(check(NULL, "---"), "yyn");

    rig_fail_over(&w.rig, SECOND);
    rig_lead(&w.rig);
    assert_string_equal(check(NULL, "-+"), "ny");
}

static void each_process_has_its_own_count(void **state)
{
    (void)state;
    start(THREE ",'sidecars':{'a':{'command':'a'," THREE "},'b':{'command':'b','health':{'command':'c'}}}");
    check("a", "+");
    check("b", "+");
    assert_string_equal(check(NULL, "+--"), "yyy");
    assert_string_equal(check("a", "---+"), "yyny");
    assert_string_equal(check("b", "-+"), "ny");
    assert_string_equal(check(NULL, "-+"), "ny");
}

static void update(void)
{
    start(THREE);
    check(NULL, "+");
    rig_run(&w.rig, MINUTE);
    assert_memory_equal(apply("two", THREE), "OK", 2);
    rig_run(&w.rig, SECOND);
    send(next_update(NULL, RIG_KILLED, HEALTH_UNKNOWN));
    rig_run(&w.rig, SECOND);
    launch();
}

static void each_failure_begins_the_watch_again(void **state)
{
    (void)state;
    update();
    for (int i = 0; i < 5; i++) {
        assert_string_equal(check(NULL, "+-+"), "yny");
        rig_run(&w.rig, 20 * SECOND);
        assert_non_null(job()->active_update);
    }

    rig_run(&w.rig, 15 * SECOND);
    assert_null(job()->active_update);
    assert_string_equal(check(NULL, "---"), "yyn");
}

static void the_fields_wait_for_the_whole_group(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { THREE, "\"health.unavailable_after\" needs release" },
        { "'health':{'command':['c']}", "\"health.command\" with a list needs release" },
        { "'sidecars':{'a':{'command':'a'," THREE "}}", "needs release" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        sched_set_group_features(w.rig.s, GROUP_FEATURES_NONE);
        const char *answer = apply("one", cases[i][0]);
        if (!strstr(answer, cases[i][1])) fail_msg("%s", answer);
    }

    /* Under the usual name, Java Aurora would give the data to a shell. */
    sched_set_group_features(w.rig.s, GROUP_FEATURES_PREVIOUS);
    start(THREE);
    assert_true(task_is_extended(task()->config->api));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_failures_in_a_row_count),
        TEST(by_default_the_first_one_counts),
        TEST(a_task_that_has_never_passed_is_not_available),
        TEST(a_repeated_result_counts_once),
        TEST(a_new_leader_counts_again_and_revives_nothing),
        TEST(each_process_has_its_own_count),
        TEST(each_failure_begins_the_watch_again),
        TEST(the_fields_wait_for_the_whole_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
