/* The figures that edges report: their history, the problem job_failing_requests, and update.max_error_rate. */
#include "core/platform/network/traffic/traffic.h"

#include "core/base/limits.h"
#include "core/base/stats.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_options.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, VERSIONS = 4 };

#define KEY "{'role':'role','environment':'prod','name':'web'}"
#define OPTION(key, value) "{'key':'" key "','value':'" value "'}"
#define LIMIT OPTION(OPTION_MAX_ERROR_RATE, "50000")
#define SURGE "," OPTION(OPTION_SURGE, "1")
#define EXPECT_UPDATE(state_) assert_int_equal(update()->update->summary->state->status, API_JOB_UPDATE_STATUS_##state_)

static struct small_cluster *m;

/* Each available task gets so many requests a second, and fails a percentage that depends on its version. */
static struct load {
    int requests, percent[VERSIONS];
    int owed[VERSIONS]; /* hundredths of an error */
} load;

static const struct job *job(void)
{
    return store_job(m->rig.s->store, &(struct api_job_key){ STR("role"), STR("prod"), STR("web") });
}

static const struct api_job_update_details *update(void)
{
    struct api_job_update_query latest = { .has_limit = true, .limit = 1 };
    return store_updates(m->rig.s->store, &latest, &m->texts).v[0];
}

static void assert_has(const char *text, const char *words)
{
    if (!strstr(text, words)) fail_msg("\"%s\" lacks \"%s\"", text, words);
}

static const char *apply(int version, int instances, const char *options)
{
    return small_call(m, "applyJob",
                      small_text(m,
                                 "{'request':{'description':{'key':" KEY ",'instanceCount':%d,'taskConfig':{'job':" KEY
                                 ",'isService':true,'resources':[{'numCpus':1},{'ramMb':1},{'diskMb':1}],"
                                 "'executorConfig':{'name':'shell','data':'%d'}}},'settings':{'updateGroupSize':1,"
                                 "'rollbackOnFailure':true,'minWaitInInstanceRunningMs':20000},'metadata':[%s]}}",
                                 instances, version, options));
}

static void deploy(int version, int instances, const char *options)
{
    /* The job has no routes, since serve() takes the place of the edges. */
    static const char warned[] =
        "OK: Warning: update.max_error_rate has no effect without \"routes\", since the edges count the errors";
    assert_string_equal(apply(version, instances, options), strstr(options, OPTION_MAX_ERROR_RATE) ? warned : "OK");
}

static const char *report(int requests, int errors, int ms, const char *tasks)
{
    return small_call(m, "reportTraffic",
                      small_text(m,
                                 "{'report':{'jobs':[{'job':" KEY ",'figures':{'requests':%d,'errors':%d,"
                                 "'responseMs':%d}}],'tasks':[%s]}}",
                                 requests, errors, ms, tasks));
}

static void serve(int seconds)
{
    for (; seconds; seconds--) {
        const char *tasks = "";
        int requests = 0, all_errors = 0;
        for (const struct task *t = NULL; (t = store_job_previous(job(), t));) {
            if (!task_is_available(m->rig.s, t)) continue;
            int version = t->config->api->executor_config->data.str.p[0] - '0';
            load.owed[version] += load.requests * load.percent[version];
            int errors = load.owed[version] / 100;
            load.owed[version] %= 100;
            tasks = small_text(m, "{'taskId':'%s','figures':{'requests':%d,'errors':%d}}%s%s", t->id.p, load.requests,
                               errors, *tasks ? "," : "", tasks);
            requests += load.requests;
            all_errors += errors;
        }
        assert_string_equal(report(requests, all_errors, 1, tasks), "OK");
        small_run(m, SECOND);
    }
}

static int finish(void **state)
{
    (void)state;
    if (m) small_cluster_free(m);
    m = NULL;
    return 0;
}

/* Version 0 has served for a while afterwards. */
static void begin(int instances, struct load with)
{
    finish(NULL);
    m = small_cluster_new(1, (const int[]){ 4, 4, 0 });
    load = with;
    deploy(0, instances, "");
    serve(30);
}
#define BEGIN(instances, per_second, ...) begin(instances, (struct load){ per_second, .percent = { __VA_ARGS__ } })

/* ---------------- update.max_error_rate ---------------- */

static void a_version_fails_only_above_the_limit_and_the_old_rate(void **state)
{
    (void)state;
    static const struct {
        int requests, old_percent, new_percent;
        bool fails;
    } cases[] = {
        { 10, 0, 100, true },    { 100, 0, 6, true },     { 100, 0, 5, false },  { 10, 30, 90, true },
        { 9000, 30, 33, false }, { 10, 100, 100, false }, { 10, 90, 20, false }, { 1, 20, 30, false },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        for (int instances = 1; instances <= 2; instances++) {
            BEGIN(instances, cases[i].requests, cases[i].old_percent, cases[i].new_percent);
            deploy(1, instances, LIMIT);
            serve(70);
            enum api_job_update_status wanted = API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
            if (cases[i].fails) wanted = API_JOB_UPDATE_STATUS_ROLLED_BACK;
            if (update()->update->summary->state->status != wanted) fail_msg("case %zu, %d instances", i, instances);
        }
    }
}

static void a_failing_extra_ends_the_update_before_any_instance_stops(void **state)
{
    (void)state;
    BEGIN(2, 10, 0, 100);
    const char *first = small_text(m, "%s", store_job_instance(job(), 0)->id.p);
    deploy(1, 2, LIMIT SURGE);
    serve(15);
    EXPECT_UPDATE(ROLLED_BACK);
    assert_string_equal(store_job_instance(job(), 0)->id.p, first);
    assert_string_equal(update()->update_events[1].message.p,
                        "Latest failure: extra instance 2 is running, but the new version failed 20 of 20 requests "
                        "(100%; update.max_error_rate is 5%), and the old one 0 of 40.");
}

static void a_quiet_service_waits_a_while_for_the_verdict_on_its_extra(void **state)
{
    (void)state;
    for (int has_visitors = 0; has_visitors <= 1; has_visitors++) {
        BEGIN(1, 1, 0, 100);
        const char *first = small_text(m, "%s", store_job_instance(job(), 0)->id.p);
        deploy(1, 1, LIMIT SURGE);
        serve(12);
        small_run(m, MINUTE);
        assert_string_equal(store_job_instance(job(), 0)->id.p, first);

        if (has_visitors) serve(20);
        small_run(m, 3 * MINUTE);
        if (!has_visitors) EXPECT_UPDATE(ROLLED_FORWARD);
        assert_int_equal(!strcmp(store_job_instance(job(), 0)->id.p, first), has_visitors);
    }
    EXPECT_UPDATE(ROLLED_BACK);
}

static void a_failing_extra_leaves_at_once_if_the_old_version_serves(void **state)
{
    (void)state;
    for (int instances = 1; instances <= 2; instances++) {
        /* Alone, the new version is judged only if it has had no chance to serve well before. */
        BEGIN(instances, instances == 1 ? 0 : 10, 0, 0);
        deploy(1, instances, LIMIT SURGE);
        serve(30);
        load.requests = 10;
        struct str extra = arena_str(&m->texts, store_job_instance(job(), instances)->id);
        load.percent[1] = 100;
        serve(4);
        EXPECT_UPDATE(ROLLING_BACK);
        assert_int_equal(task_is_available(m->rig.s, store_task(m->rig.s->store, extra)), instances == 1);
        serve(60);
        EXPECT_UPDATE(ROLLED_BACK);
    }
}

static void nothing_fails_without_the_option_or_enough_requests(void **state)
{
    (void)state;
    BEGIN(1, 10, 0, 100);
    deploy(1, 1, "");
    serve(40);
    EXPECT_UPDATE(ROLLED_FORWARD);

    for (int requests = 19; requests <= 20; requests++) {
        BEGIN(1, 0, 0, 100);
        deploy(1, 1, LIMIT);
        small_run(m, 10 * SECOND);
        load.requests = requests;
        serve(1);
        small_run(m, MINUTE);
        if (requests == 19) EXPECT_UPDATE(ROLLED_FORWARD);
    }
    EXPECT_UPDATE(ROLLED_BACK);
}

static void an_outage_of_both_versions_fails_nothing(void **state)
{
    (void)state;
    for (int onset = 0; onset < 75; onset += 2) {
        BEGIN(3, 50, 0, 0);
        deploy(1, 3, LIMIT);
        serve(onset);
        load.percent[0] = load.percent[1] = 100;
        serve(90 - onset);
        EXPECT_UPDATE(ROLLED_FORWARD);
    }
}

static void an_outage_just_before_a_quiet_release_fails_nothing(void **state)
{
    (void)state;
    for (int has_extra = 0; has_extra <= 1; has_extra++) {
        BEGIN(1, 4, 0, 0);
        load.percent[0] = load.percent[1] = 100;
        serve(1);
        deploy(1, 1, has_extra ? LIMIT SURGE : LIMIT);
        serve(90);
        EXPECT_UPDATE(ROLLED_FORWARD);
    }
}

static const struct problem *problem(void)
{
    return problem_of(m->rig.s, PROBLEM_JOB_FAILING_REQUESTS, STR("role/prod/web"));
}

static void a_scanner_fails_no_update_and_is_no_problem(void **state)
{
    (void)state;
    BEGIN(1, 0, 0, 0);
    deploy(1, 1, LIMIT);
    small_run(m, 10 * SECOND);
    static const char figures[] = "'figures':{'requests':100,'errors':100,'strayErrors':98}";
    const char *scan = small_text(m, "{'report':{'jobs':[{'job':" KEY ",%s}],'tasks':[{'taskId':'%s',%s}]}}", figures,
                                  store_job_instance(job(), 0)->id.p, figures);
    assert_string_equal(small_call(m, "reportTraffic", scan), "OK");
    small_run(m, MINUTE);
    EXPECT_UPDATE(ROLLED_FORWARD);
    assert_null(problem());
    assert_int_equal(traffic_recent(m->rig.s, job()->text, &m->texts)->errors, 100);
}

static void earlier_batches_hide_no_errors(void **state)
{
    (void)state;
    BEGIN(4, 100, 0, 0);
    deploy(1, 4, LIMIT);
    while (update()->n_instance_events < 5) serve(1);
    load.percent[1] = 7;
    serve(25);
    EXPECT_UPDATE(ROLLING_BACK);
}

static void a_failed_release_neither_excuses_nor_fails_the_next(void **state)
{
    (void)state;
    BEGIN(1, 10, 0, 100, 100);
    for (int version = 1; version <= 2; version++) {
        deploy(version, 1, LIMIT);
        serve(40);
        EXPECT_UPDATE(ROLLED_BACK);
    }
    load.percent[2] = 0;
    deploy(2, 1, LIMIT);
    serve(40);
    EXPECT_UPDATE(ROLLED_FORWARD);

    /* A revert is the way out, so it is not judged. */
    load.percent[0] = 100;
    assert_string_equal(small_call_on(m, "revertJob", "web"), "OK: Revert to version 1");
    serve(40);
    EXPECT_UPDATE(ROLLED_FORWARD);
}

static void an_overloaded_service_can_grow(void **state)
{
    (void)state;
    BEGIN(1, 100, 50);
    deploy(0, 3, LIMIT);
    serve(60);
    assert_int_equal(small_available(m, "web"), 3);
}

static void a_new_leader_judges_only_with_figures_of_both_versions(void **state)
{
    (void)state;
    for (int instances = 1; instances <= 2; instances++) {
        BEGIN(instances, 10, 0, 100);
        deploy(1, instances, LIMIT);
        small_run(m, 8 * SECOND);
        small_fail_over(m);
        serve(60);
        if (instances == 1) EXPECT_UPDATE(ROLLED_FORWARD);
    }
    EXPECT_UPDATE(ROLLED_BACK);
}

static void a_canary_that_fails_in_its_pause_is_not_promoted(void **state)
{
    (void)state;
    BEGIN(3, 10, 0, 0);
    deploy(1, 3, LIMIT "," OPTION(OPTION_CANARY, "1"));
    serve(30);
    load.percent[1] = 100;
    serve(10);
    EXPECT_UPDATE(ROLL_FORWARD_PAUSED);
    small_call_on(m, "getJobStatus", "web");
    assert_has(m->rig.reply->result->job_status_result->reason.p, "Canary instance 0 is running, but the new version");

    const char *second = small_text(m, "%s", store_job_instance(job(), 1)->id.p);
    small_call(m, "promoteJobUpdate",
               small_text(m, "{'key':{'job':" KEY ",'id':'%s'}}", update()->update->summary->key->id.p));
    serve(40);
    EXPECT_UPDATE(ROLLED_BACK);
    assert_string_equal(store_job_instance(job(), 1)->id.p, second);
}

static void a_drain_changes_no_verdict(void **state)
{
    (void)state;
    for (int percent = 0; percent <= 50; percent += 50) {
        BEGIN(2, 10, 0, percent);
        small_drain(m, "'host-a0'", false);
        deploy(1, 2, LIMIT SURGE);
        serve(150);
        if (!percent) EXPECT_UPDATE(ROLLED_FORWARD);
        assert_string_equal(small_spread(m, "web"), "0 2");
    }
    EXPECT_UPDATE(ROLLED_BACK);
}

static void bad_input_is_rejected(void **state)
{
    (void)state;
    BEGIN(1, 0, 0);
    assert_has(apply(1, 1, OPTION(OPTION_MAX_ERROR_RATE, "5%")), "must be an integer from 0 to 1000000");
    sched_set_group_features(m->rig.s, GROUP_FEATURES_NONE);
    assert_has(apply(1, 1, LIMIT), "may run Java Aurora");

    assert_has(report(1, 2, 0, ""), "errors <= requests");
    assert_has(report(1, -1, 0, ""), "errors <= requests");
    assert_has(report(LIMIT_TRAFFIC_FIGURE + 1, 0, 0, ""), "errors <= requests");
    assert_has(report(1, 0, -1, ""), "responseMs must be");
    assert_has(report(1, 0, 0, "{'taskId':'gone'}"), "must have figures");
    assert_null(traffic_recent(m->rig.s, job()->text, &m->texts));
    assert_string_equal(report(LIMIT_TRAFFIC_FIGURE, 0, 0, "{'taskId':'gone','figures':{'requests':1}}"), "OK");
}

/* ---------------- the problem and the history ---------------- */

static void many_errors_are_a_problem(void **state)
{
    (void)state;
    static const struct {
        int percent;
        bool is_problem;
    } phases[] = { { 9, false }, { 10, true }, { 5, true }, { 4, false }, { 100, true } };
    BEGIN(1, 100, 0);
    for (size_t i = 0; i < sizeof(phases) / sizeof(*phases); i++) {
        load.percent[0] = phases[i].percent;
        serve(75);
        assert_int_equal(problem() != NULL, phases[i].is_problem);
    }
    assert_has(problem()->reason.p, "requests (100%) got a status of 5xx");

    small_call_on(m, "stopJob", "web");
    report(100, 100, 0, "");
    small_run(m, 10 * SECOND);
    assert_null(problem());
}

static void a_quiet_job_has_the_problem_until_its_errors_are_old(void **state)
{
    (void)state;
    BEGIN(1, 0, 0);
    for (int i = 0; i < 10; i++) {
        assert_null(problem());
        report(1, 1, 0, "");
        small_run(m, MINUTE);
    }
    assert_non_null(problem());
    small_run(m, 15 * (int64_t)MINUTE);
    assert_null(problem());
}

static const struct api_job_traffic_result *history(void)
{
    assert_string_equal(small_call_on(m, "getJobTraffic", "web"), "OK");
    return m->rig.reply->result->job_traffic_result;
}

static int64_t requests_metric(void)
{
    return stat_get(stats_int_untracked(m->rig.s->stats, "job_requests_role/prod/web"));
}

static void the_history_has_an_hour_of_all_edges(void **state)
{
    (void)state;
    BEGIN(1, 0, 0);
    for (int i = 0; i < 3; i++) {
        small_run(m, 35 * (int64_t)MINUTE);
        report(30, 1, 10, "");
        report(10, 2, 50, "");
    }
    small_run(m, TRAFFIC_STEP_MS);

    const struct api_job_traffic_result *h = history();
    int64_t requests = 0;
    for (uint32_t i = 0; i < h->n_points; i++) requests += h->points[i].requests;
    assert_int_equal(requests, 80);
    assert_int_equal(h->points[h->n_points - 1].errors, 3);
    assert_int_equal(h->recent->requests, 40);
    assert_int_equal((int)h->recent->response_ms, 20);
    assert_int_equal(requests_metric(), 120);

    small_run(m, 60 * (int64_t)MINUTE);
    assert_null(history()->recent);
    assert_int_equal(requests_metric(), 0);
}

static void jobs_and_metrics_have_limits(void **state)
{
    (void)state;
    BEGIN(1, 0, 0);
    for (int i = 1; i <= LIMIT_TRAFFIC_JOBS + 1; i++) {
        struct str name = str_c(small_text(m, "a/b/%d", i));
        size_t bytes = stats_text_bytes(m->rig.s->stats);
        traffic_add(m->rig.s, name, &(struct api_traffic_figures){ .requests = 1 });
        assert_int_equal(stats_text_bytes(m->rig.s->stats) > bytes, i <= LIMIT_TRAFFIC_METRIC_JOBS);
        assert_int_equal(traffic_recent(m->rig.s, name, &m->texts) != NULL, i <= LIMIT_TRAFFIC_JOBS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_version_fails_only_above_the_limit_and_the_old_rate),
        cmocka_unit_test(a_failing_extra_ends_the_update_before_any_instance_stops),
        cmocka_unit_test(a_quiet_service_waits_a_while_for_the_verdict_on_its_extra),
        cmocka_unit_test(a_failing_extra_leaves_at_once_if_the_old_version_serves),
        cmocka_unit_test(nothing_fails_without_the_option_or_enough_requests),
        cmocka_unit_test(an_outage_of_both_versions_fails_nothing),
        cmocka_unit_test(an_outage_just_before_a_quiet_release_fails_nothing),
        cmocka_unit_test(a_scanner_fails_no_update_and_is_no_problem),
        cmocka_unit_test(earlier_batches_hide_no_errors),
        cmocka_unit_test(a_failed_release_neither_excuses_nor_fails_the_next),
        cmocka_unit_test(an_overloaded_service_can_grow),
        cmocka_unit_test(a_new_leader_judges_only_with_figures_of_both_versions),
        cmocka_unit_test(a_canary_that_fails_in_its_pause_is_not_promoted),
        cmocka_unit_test(a_drain_changes_no_verdict),
        cmocka_unit_test(bad_input_is_rejected),
        cmocka_unit_test(many_errors_are_a_problem),
        cmocka_unit_test(a_quiet_job_has_the_problem_until_its_errors_are_old),
        cmocka_unit_test(the_history_has_an_hour_of_all_edges),
        cmocka_unit_test(jobs_and_metrics_have_limits),
    };
    return cmocka_run_group_tests(tests, NULL, finish);
}
