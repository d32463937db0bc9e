/* What edges are told while an instance is replaced, and when their reports end its shutdown delay. */
#include "core/jobspec/jobspec.h"
#include "core/tasks/availability.h"
#include "core/thrift/task_routes.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

#define ROUTED "ports: [http]\nroutes: a.test\n"

static struct small_cluster *m;

static struct jobspec read_job(const char *key, const char *fields)
{
    struct jobspec spec;
    struct jobspec_report report = { .arena = &m->texts };
    const char *file = small_text(m, "job: %s\ncommand: run\ncpus: 1\nram: 10\ndisk: 1\n%s\n", key, fields);
    if (!jobspec_read_file(str_c(file), &spec, &report)) fail_msg("%s", report.error.text.p);
    return spec;
}

static void deploy(const char *key, const char *fields)
{
    struct api_deploy_request request = { .description = read_job(key, fields).job };
    const struct api_response *r = rig_call(&m->rig, "applyJob", &(struct api_apply_job_args){ &request });
    assert_int_equal((r ? r : rig_finish(&m->rig))->response_code, API_RESPONSE_CODE_OK);
    small_run(m, MINUTE);
}

static int finish(void **state)
{
    (void)state;
    if (m) small_cluster_free(m);
    m = NULL;
    return 0;
}

static void begin(const char *fields)
{
    static struct executor_setting command = { .name = { "CommandExecutor", 15 } };
    finish(NULL);
    m = small_cluster_new(1, (const int[]){ 4, 4, 0 });
    m->rig.config.executors = m->rig.s->config.executors = &command;
    m->rig.config.n_executors = m->rig.s->config.n_executors = 1;
    m->rig.config_bytes = RIG_STEP_WORK;
    deploy("role/prod/web", fields);
}

/* `more` has further members of the request, each after a comma. Returns the one job with routes. */
static const struct api_edge_job *call_as(const char *edge, const char *more)
{
    const char *json = small_text(m, "{'request':{'edge':{'name':'%s','httpPort':1,'httpsPort':2}%s}}", edge, more);
    assert_string_equal(small_call(m, "getEdgeState", json), "OK");
    return thrift_clone(&api_edge_job_desc, m->rig.reply->result->edge_state->jobs, &m->texts);
}

static const struct job *web(void)
{
    return store_job(m->rig.s->store, &(struct api_job_key){ STR("role"), STR("prod"), STR("web") });
}

static int n_kills;

static void count_kills(struct rig *r)
{
    for (uint32_t i = 0; i < r->update.n_effects; i++) n_kills += r->update.effects[i].type == EFFECT_KILL;
}

/* Restarts instance 0 beside two edges, and returns the seconds until its task is killed. */
static int seconds_to_stop(int idle_edges)
{
    call_as("e0", "");
    call_as("e1", "");
    n_kills = 0;
    m->rig.after_step = count_kills;
    struct str id = arena_str(&m->texts, store_job_instance(web(), 0)->id);
    small_call(m, "restartShards", "{'job':{'role':'role','environment':'prod','name':'web'},'shardIds':[0]}");
    assert_int_equal(store_task(m->rig.s->store, id)->status, API_SCHEDULE_STATUS_RESTARTING);

    /* An edge that repeats its report does not speak for another. */
    for (int i = 0; i < 2 * idle_edges; i++) call_as(i < 2 ? "e0" : "e1", small_text(m, ",'idleTasks':['%s']", id.p));
    int seconds = 0;
    for (rig_run(&m->rig, 1); !n_kills; seconds++) rig_run(&m->rig, SECOND);
    return seconds;
}

#define EXPECT_DELAY(idle_edges, seconds) assert_int_equal(seconds_to_stop(idle_edges), seconds)

static void the_default_delay_ends_when_all_edges_are_idle(void **state)
{
    (void)state;
    for (int idle_edges = 0; idle_edges <= 2; idle_edges++) {
        begin(ROUTED);
        EXPECT_DELAY(idle_edges, idle_edges == 2 ? 0 : 10);
    }

    /* Callers by name get the time to find the other instance. */
    begin(ROUTED "instances: 2");
    EXPECT_DELAY(2, 3);

    /* An edge that has just left may still have requests. */
    begin(ROUTED);
    call_as("gone", ",'leaves':true");
    small_run(m, SECOND);
    EXPECT_DELAY(2, 10);
}

static void a_delay_that_a_user_has_set_lasts(void **state)
{
    (void)state;
    begin(ROUTED "shutdown_delay: 7s");
    EXPECT_DELAY(2, 7);

    begin(ROUTED);
    deploy("role/prod/web", ROUTED "shutdown_delay: 10s");
    assert_int_equal(m->rig.launched, 1);
    assert_true(jobspec_is_lossless(read_job("role/prod/web", ROUTED "shutdown_delay: 10s").job, JOBSPEC_SHORT));
    EXPECT_DELAY(2, 10);
}

static void so_does_that_of_a_job_with_other_clients(void **state)
{
    (void)state;
    begin("ports: [http, admin]\nroutes: a.test");
    EXPECT_DELAY(2, 10);

    static const struct {
        const char *key, *url;
        int seconds;
    } callers[] = {
        { "role/prod/worker", "http://web:80/", 10 },
        { "role/prod/worker", "http://cobweb/web-2", 0 },
        { "role/test/worker", "http://web:80/", 0 },
        { "role/test/worker", "http://web.prod.role.aurora/", 10 },
    };
    for (size_t i = 0; i < sizeof(callers) / sizeof(*callers); i++) {
        begin(ROUTED);
        deploy(callers[i].key, small_text(m, "env: {URL: \"%s\"}", callers[i].url));
        EXPECT_DELAY(2, callers[i].seconds);
    }
}

static void edges_hold_requests_only_while_an_instance_is_on_its_way(void **state)
{
    (void)state;
    begin(ROUTED);
    assert_false(call_as("e0", "")->is_starting);
    small_call(m, "restartShards", "{'job':{'role':'role','environment':'prod','name':'web'},'shardIds':[0]}");
    assert_int_equal(call_as("e0", "")->n_stopping_tasks, 1);
    for (; !job_running_healthy(web()); small_run(m, SECOND / 2)) assert_true(call_as("e0", "")->is_starting);
    assert_false(call_as("e0", "")->is_starting);

    small_call_on(m, "stopJob", "web");
    assert_false(call_as("e0", "")->is_starting);
}

static void a_hold_changes_in_place_and_0_7_can_read_its_routes(void **state)
{
    (void)state;
    static const char fields[] = "ports: [http]\nroutes: [{host: a.test, hold: 0s}, {host: b.test, hold: 1m}, c.test]";
    begin("ports: [http]\nroutes: [a.test, b.test, c.test]");
    struct str before = arena_str(&m->texts, task_option(store_job_instance(web(), 0)->config->api, OPTION_ROUTES));
    deploy("role/prod/web", fields);
    assert_int_equal(m->rig.launched, 1);
    assert_true(str_eq(task_option(store_job_instance(web(), 0)->config->api, OPTION_ROUTES), before));
    assert_true(jobspec_is_lossless(read_job("role/prod/web", fields).job, JOBSPEC_SHORT));

    const struct api_route *routes = call_as("e0", "")->routes;
    assert_true(routes[0].has_hold_ms && !routes[0].hold_ms && !routes[2].has_hold_ms);
    assert_int_equal(routes[1].hold_ms, MINUTE);
}

static void edges_know_of_a_delay_that_keeps_visitors_waiting(void **state)
{
    (void)state;
    begin(ROUTED "shutdown_delay: 60s");
    small_call(m, "restartShards", "{'job':{'role':'role','environment':'prod','name':'web'},'shardIds':[0]}");
    rig_run(&m->rig, 59 * SECOND);
    assert_int_equal(call_as("e0", "")->n_stopping_tasks, 1);
    rig_run(&m->rig, 2 * SECOND);
    assert_int_equal(call_as("e0", "")->n_stopping_tasks, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_delay_ends_when_all_edges_are_idle),
        cmocka_unit_test(a_delay_that_a_user_has_set_lasts),
        cmocka_unit_test(edges_know_of_a_delay_that_keeps_visitors_waiting),
        cmocka_unit_test(so_does_that_of_a_job_with_other_clients),
        cmocka_unit_test(edges_hold_requests_only_while_an_instance_is_on_its_way),
        cmocka_unit_test(a_hold_changes_in_place_and_0_7_can_read_its_routes),
    };
    return cmocka_run_group_tests(tests, NULL, finish);
}
