/* The field `routes`: its rules, owners, the default surge, and what edges are told. */
#include "core/jobspec/jobspec.h"
#include "core/platform/network/routes/reach.h"
#include "core/platform/network/routes/routes.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/tokens/tokens.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE };
enum { ROUTE_WORK = 40000 }; /* what a step may spend on each route of one job, in the units of rig.config_bytes */

#define CLUSTER(...) start_cluster((const int[]){ __VA_ARGS__, 0 })
#define EDGE "'edge':{'name':'e1','httpPort':80,'httpsPort':443}"
#define FOLLOWER "'edge':{'name':'e2','httpPort':80,'httpsPort':443}"
#define WEB "role/prod/web"
#define NEXT "role/prod/next"
#define STAGING "role/staging/web"
#define LOGIN "routes: {host: a.test, path: /login}"
#define WILDCARD "routes: {host: '*.w.test', certificate: none}"
#define BELOW_WILDCARD "routes: {host: x.w.test, certificate: none}"

static struct small_cluster *m;
static int least_available;

static void start_cluster(const int *cpus)
{
    static struct executor_setting command = { .name = { "CommandExecutor", 15 } };
    m = small_cluster_new(1, cpus);
    m->rig.config.executors = m->rig.s->config.executors = &command;
    m->rig.config.n_executors = m->rig.s->config.n_executors = 1;
    m->rig.config_bytes = RIG_STEP_WORK; /* a plan writes the job file and reads it back */
}

static int tear_down(void **state)
{
    (void)state;
    small_cluster_free(m);
    return 0;
}

#define assert_has(text, words) check_has(text, words, __LINE__)
static void check_has(const char *text, const char *words, int line)
{
    if (!text || !strstr(text, words)) fail_msg("line %d: \"%s\" lacks \"%s\"", line, text ? text : "", words);
}

/* `fields` are lines of YAML. Returns the error, or NULL. */
static const char *read_job(const char *key, const char *fields, struct jobspec *ret)
{
    const char *ports = strstr(fields, "ports:") ? "" : "ports: [http]\n";
    const char *file = small_text(m, "job: %s\ncommand: run\ncpus: 1\nram: 10\ndisk: 1\n%s%s\n", key, ports, fields);
    struct jobspec_report report = { .arena = &m->texts };
    (void)jobspec_read_file(str_c(file), ret, &report);
    return report.error.text.p;
}

static struct api_deploy_request *request_for(const char *key, const char *fields)
{
    struct jobspec spec;
    const char *error = read_job(key, fields, &spec);
    if (error) fail_msg("%s", error);
    struct api_deploy_request *r = ARENA_NEW(&m->texts, struct api_deploy_request);
    *r = (struct api_deploy_request){ .description = spec.job,
                                      .settings = spec.settings,
                                      .n_metadata = spec.n_update_metadata };
    THRIFT_SET(r, metadata, spec.update_metadata);
    return r;
}

static const char *call(const char *method, const void *args)
{
    const struct api_response *r = rig_call(&m->rig, method, args);
    return rig_answer(&m->rig, r ? r : rig_finish(&m->rig));
}

/* Once a test has called as an edge, no instance is replaced without one that applies each change. */
static void follow_as_edge(struct small_cluster *cluster)
{
    if (!any_edge_is_known(cluster->rig.s) || !routes_are_ready(cluster->rig.s)) return;
    const char *cursor = "";
    for (int i = 0; i < 2; i++) {
        small_call(m, "getEdgeState",
                   small_text(m, "{'request':{" FOLLOWER ",'cursor':'%s','unreachedTasks':[]}}", cursor));
        cursor = small_text(m, "%s", m->rig.reply->result->edge_state->cursor.p);
    }
}

static const char *apply(const char *key, const char *fields, bool takes)
{
    struct api_apply_job_args args = { request_for(key, fields) };
    THRIFT_SET(args.request, take_routes, takes);
    if (strstr(fields, "secret: site")) THRIFT_SET(args.request, even_if_blocked, true); /* none is stored */
    if (!m->check) m->check = follow_as_edge;
    return call("applyJob", &args);
}

static void deploy(const char *key, const char *fields)
{
    assert_has(apply(key, fields, false), "OK");
    small_run(m, 5 * MINUTE);
}

static const struct api_edge_state *edge_state(const char *cursor)
{
    assert_has(small_call(m, "getEdgeState", small_text(m, "{'request':{" EDGE ",'cursor':'%s'}}", cursor)), "OK");
    return thrift_clone(&api_edge_state_desc, m->rig.reply->result->edge_state, &m->texts);
}

/* What a new edge serves for the job: "a.test b.test/shop 2", with the number of endpoints that have a port. */
static const char *served(const char *key)
{
    const struct api_edge_state *state = edge_state("");
    const char *text = "";
    int n = 0;
    for (uint32_t k = 0; k < state->n_jobs; k++) {
        const struct api_edge_job *j = &state->jobs[k];
        if (strcmp(j->job.p, key) != 0) continue;
        for (uint32_t i = 0; i < j->n_routes; i++)
            text = small_text(m, "%s%s ", text, route_text(&j->routes[i], &m->texts));
        for (uint32_t i = 0; i < j->n_endpoints; i++) n += j->endpoints[i].n_ports > 0;
    }
    return small_text(m, "%s%d", text, n);
}

static const struct job *web(void)
{
    return store_job(m->rig.s->store, &(struct api_job_key){ STR("role"), STR("prod"), STR("web") });
}

static void note_available(struct small_cluster *cluster)
{
    int n = small_available(cluster, "web");
    if (n < least_available) least_available = n;
}

static void bad_routes_are_rejected_with_their_reason(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "'https://a.test'", "no scheme" },
        { "'a.test:80'", "no port" },
        { "'a.test,b.test'", "no comma" },
        { "a.test/shop", "no path" },
        { "\"a.test\\nb\"", "only letters" },
        { "\"a.test\\0\"", "only letters" },
        { "bücher.test", "xn--" },
        { "a..test", "each label" },
        { "a-.test", "hyphen" },
        { "a.test.", "end with a dot" },
        { "''", "not be empty" },
        { "[7]", "must be a host" },
        { "'*.a.test'", "no automatic certificate" },
        { "'a.*.test'", "first label" },
        { "10.0.0.1", "an address needs" },
        { "[a.test, A.test]", "same host and path" },
        { "[a.test, {host: a.test, path: /x, certificate: none}]", "same \"certificate\"" },
        { "{host: a.test, path: shop}", "begin with a slash" },
        { "{host: a.test, path: '/a;b'}", "not a pattern" },
        { "{host: a.test, path: /a/../b}", "dots" },
        { "{host: a.test, port: admin}", "one of \"ports\"" },
        { "{host: a.test, prot: http}", "prot" },
        { "{host: a.test, timeout: 0}", "at least" },
        { "{host: a.test, certificate: yes}", "must be \"auto\"" },
        { "{host: a.test, certificate: {secret: ../x}}", "name of a secret" },
        { "{host: a.test, redirect: 'https://b.test'}", "must be a host" },
        { "{host: a.test, redirect: b.test, port: http}", "excludes" },
        { "[{host: a.test, redirect: b.test}, {host: b.test, redirect: a.test}]", "leads back" },
        { "a.test\nports: [x, y]", "needs \"port\"" },
        { "a.test\nports: {http: {protocol: udp}}", "UDP" },
    };
    CLUSTER(4);
    struct jobspec spec;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        assert_has(read_job(WEB, small_text(m, "routes: %s", cases[i][0]), &spec), cases[i][1]);

    assert_has(apply(WEB, "routes: a.test\nservice: false", false), "requires a service");
    assert_has(rig_create(&m->rig, "raw", 1, ",\"metadata\":[{\"key\":\"aurora.routes\",\"value\":\"[{}]\"}]"),
               "INVALID_REQUEST");
    sched_set_group_features(m->rig.s, GROUP_FEATURES_NONE);
    assert_has(apply(WEB, "routes: a.test", false), "may run Java Aurora");
}

static void an_export_keeps_routes_and_their_defaults(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "routes: a.test", "10000" },
        { "routes: []", NULL },
        { "routes: a.test\nshutdown_delay: 0", NULL },
        { "routes: [{host: A.test, path: /x/, port: b, timeout: 1.5s, certificate: {secret: s}}, "
          "{host: '*.b.test', redirect: a.test, certificate: none}]\nports: [a, b]\nshutdown_delay: 3",
          "3000" },
    };
    CLUSTER(4);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct api_job_configuration *job = request_for(WEB, cases[i][0])->description;
        assert_true(str_eq(task_option(job->task_config, OPTION_SHUTDOWN_DELAY), str_c(cases[i][1])));
        assert_true(jobspec_is_lossless(job, JOBSPEC_SHORT));
    }
}

static void routes_change_in_place_and_follow_the_job(void **state)
{
    (void)state;
    CLUSTER(4);
    deploy(WEB, "instances: 2");
    deploy(WEB, "instances: 2\nroutes: a.test");
    deploy(WEB, "instances: 2\nroutes: b.test");
    assert_int_equal(m->rig.launched, 2);
    assert_string_equal(served(WEB), "b.test 2");

    assert_has(small_call_on(m, "stopJob", "web"), "OK");
    small_run(m, MINUTE);
    assert_string_equal(served(WEB), "b.test 0");
    const char *cursor = edge_state("")->cursor.p;
    assert_int_equal(edge_state(cursor)->n_jobs, 0);
    assert_has(small_call_on(m, "forgetJob", "web"), "OK");
    assert_int_equal(edge_state(cursor)->n_jobs, 1);
    assert_string_equal(served(WEB), "0");
    assert_int_equal(store_record_count(m->rig.s->store, API_RECORD_KIND_ROUTE_HOST), 0);
}

static void old_routes_last_until_an_update_succeeds(void **state)
{
    (void)state;
    CLUSTER(4);
    deploy(WEB, "routes: a.test");
    assert_has(apply(WEB, "routes: b.test\nenv: {V: 2}", false), "OK");
    assert_string_equal(served(WEB), "b.test a.test 1");
    assert_has(call("rollbackJobUpdate",
                    &(struct api_rollback_job_update_args){ .key = web()->active_update->update->summary->key }),
               "OK");
    small_run(m, 5 * MINUTE);
    assert_string_equal(served(WEB), "a.test 1");

    deploy(WEB, "routes: b.test\nenv: {V: 2}");
    assert_has(apply(WEB, "routes: b.test\nports: [renamed]", false), "OK");
    assert_string_equal(served(WEB), "b.test 1");
}

static bool demands_password(const char *host, const char *path)
{
    const struct api_edge_job *j = &edge_state("")->jobs[0];
    return route_find((struct route_list){ j->routes, j->n_routes }, str_c(host), str_c(path))->protected_port.p;
}

/* Whether edges demand a password for a.test. */
static bool is_protected(void)
{
    return demands_password("a.test", "/");
}

static bool has_private_task(void)
{
    struct task_list tasks = store_job_current_tasks(m->rig.s->store, &web()->key, &m->texts);
    for (uint32_t i = 0; i < tasks.n; i++) {
        struct str routes = task_option(tasks.v[i]->config->api, OPTION_ROUTES);
        if (routes.p && strstr(routes.p, "site")) return true;
    }
    return false;
}

static void run_with_password_in_step(int64_t ms)
{
    for (int64_t passed = 0; passed < ms; passed += 500) {
        assert_true(is_protected() || !has_private_task());
        small_run(m, 500);
    }
}

static const char *call_on_update(const char *method)
{
    return call(method, &(struct api_rollback_job_update_args){ .key = web()->active_update->update->summary->key });
}

#define PUBLIC "instances: 3\nenv: {V: public}\nroutes: {host: a.test, password: none}"
#define PRIVATE "instances: 3\nenv: {V: private}\nroutes: {host: a.test, password: {secret: site}}"

static void no_new_route_leads_past_the_password_of_an_old_instance(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(WEB, PRIVATE);
    deploy(NEXT, "routes: {host: a.test, path: /api}");
    assert_non_null(edge_state("")->jobs[1].routes[0].protected_port.p);
    assert_has(apply(WEB, "routes: a.test", false), "a.test has a password, and the file names none");
    assert_has(apply(WEB, "routes: b.test", false), "leads to a port that has a password");

    assert_has(apply(WEB, "instances: 3\nenv: {V: public}\nroutes: {host: b.test, password: none}", false), "OK");
    assert_has(small_call(m, "listRoutes", "{}"), "OK");
    assert_true(m->rig.reply->result->routes_result->routes[2].needs_password);
    small_run(m, 5 * MINUTE);
    assert_has(small_call(m, "listRoutes", "{}"), "OK");
    assert_false(m->rig.reply->result->routes_result->routes[1].needs_password);
}

static void a_guarded_path_is_guarded_on_every_host_of_its_port(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(WEB, "routes: [a.test, b.test, {host: a.test, path: /admin, password: {secret: site}}]");
    assert_true(demands_password("b.test", "/admin") && !demands_password("b.test", "/"));
    assert_has(apply(WEB, "routes: b.test", false), "b.test/admin has a password");
    deploy(WEB, "routes: [a.test, b.test, {host: a.test, path: /admin, password: none}]");
    assert_string_equal(served(WEB), "a.test b.test a.test/admin 1");
    assert_false(demands_password("a.test", "/admin"));
}

static void a_route_that_has_yet_to_open_takes_no_site_over(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(NEXT, "routes: shop.test");
    deploy(WEB, PRIVATE);
    assert_has(apply(WEB, "instances: 3\nenv: {V: public}\nroutes: {host: shop.test, password: none}", true), "OK");
    for (; has_private_task(); small_run(m, 500)) assert_string_equal(served(NEXT), "shop.test 1");
    small_run(m, 5 * MINUTE);
    assert_string_equal(served(WEB), "shop.test 3");
}

static void a_password_outlasts_the_instances_of_its_version(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(WEB, PRIVATE);
    assert_has(apply(WEB, PUBLIC, false), "OK");
    run_with_password_in_step(5 * MINUTE);
    assert_false(is_protected());

    /* A rollback keeps it. */
    assert_has(apply(WEB, PRIVATE, false), "OK");
    run_with_password_in_step(MINUTE);
    assert_true(has_private_task());
    assert_has(call_on_update("rollbackJobUpdate"), "OK");
    run_with_password_in_step(5 * MINUTE);
    assert_true(is_protected());

    /* An aborted update leaves both versions, which a new leader must find. */
    deploy(WEB, PRIVATE);
    assert_has(apply(WEB, PUBLIC, false), "OK");
    run_with_password_in_step(MINUTE);
    assert_has(call_on_update("abortJobUpdate"), "OK");
    small_fail_over(m);
    small_run(m, MINUTE);
    assert_true(has_private_task() && is_protected());
    assert_has(apply(WEB, PUBLIC, false), "OK");
    run_with_password_in_step(5 * MINUTE);
    assert_false(is_protected());

    /* A change of only the routes replaces no instance, and applies immediately. */
    deploy(WEB, PRIVATE);
    assert_has(apply(WEB, "instances: 3\nenv: {V: private}\nroutes: {host: a.test, password: none}", false), "OK");
    small_run(m, 1000);
    assert_false(is_protected());
}

static void a_host_has_one_role_and_a_path_one_job(void **state)
{
    (void)state;
    CLUSTER(8);
    assert_has(apply(WEB, "routes: [a.test, {host: '*.w.test', certificate: none}]", false), "OK");
    assert_has(apply(NEXT, "routes: a.test", false), "Route a.test belongs to role/prod/web");
    small_fail_over(m);
    assert_has(apply("other/prod/web", "routes: {host: a.test, path: /x}", true), "belongs to the role role");
    assert_has(apply("other/prod/web", "routes: x.w.test", true), "which has *.w.test");

    struct api_deploy_request *taken = request_for(NEXT, "routes: a.test");
    assert_has(call("createJob", &(struct api_create_job_args){ .description = taken->description }), "belongs to");
    small_run(m, MINUTE);
    assert_has(call("planJob", &(struct api_plan_job_args){ .request = taken }), "OK");
    assert_has(m->rig.reply->result->plan_job_result->rejection.p, "--take-routes");
    assert_has(apply(NEXT, "routes: {host: a.test, path: /x, certificate: none}", false), "same \"certificate\"");
    deploy(NEXT, "routes: {host: a.test, path: /x}");

    assert_has(small_call_on(m, "killTasks", "web"), "OK");
    deploy(NEXT, "routes: a.test");
    assert_string_equal(served(NEXT), "a.test 1");
}

static void a_taken_route_moves_when_it_can_be_served_and_may_return(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(WEB, "routes: a.test");
    assert_has(apply(NEXT, "routes: a.test", true), "moves here from role/prod/web");
    assert_string_equal(served(WEB), "a.test 1");
    assert_string_equal(served(NEXT), "0");
    const char *cursor = edge_state("")->cursor.p;
    small_fail_over(m);
    small_run(m, MINUTE);
    assert_true(edge_state(cursor)->is_reset);
    assert_string_equal(served(WEB), "0");
    assert_string_equal(served(NEXT), "a.test 1");

    assert_has(apply(WEB, "routes: a.test", false), "belongs to role/prod/next");
    assert_has(small_call_on(m, "stopJob", "web"), "OK");
    small_run(m, MINUTE);
    assert_has(small_call_on(m, "startJob", "web"), "stays with role/prod/next");
    small_run(m, MINUTE);

    assert_has(apply(WEB, "routes: a.test", true), "OK");
    assert_string_equal(served(WEB), "a.test 1");
    deploy(WEB, "routes: b.test");
    assert_string_equal(served(NEXT), "a.test 1");
}

/* The other calls of these tests are those of a token for one environment. */
static const char *apply_for_role(const char *key, const char *fields, bool takes)
{
    m->rig.options.deploys_whole_role = true;
    const char *answer = small_text(m, "%s", apply(key, fields, takes));
    m->rig.options.deploys_whole_role = false;
    small_run(m, 5 * MINUTE);
    return answer;
}

/* "a.test/login from role/prod/web;" for each route that takes requests from another environment. */
static const char *crossings(void)
{
    assert_has(small_call(m, "listRoutes", "{}"), "OK");
    const struct api_routes_result *all = m->rig.reply->result->routes_result;
    const char *text = "";
    for (const struct api_route_status *r = all->routes; r < all->routes + all->n_routes; r++)
        if (r->takes_from)
            text = small_text(m, "%s%s from %s;", text, route_text(r->route, &m->texts),
                              job_key_text(r->takes_from, &m->texts).p);
    return text;
}

static void no_route_takes_requests_from_another_environment(void **state)
{
    (void)state;
    static const char *const taking[] = {
        "routes: a.test",
        LOGIN,
        "routes: {host: a.test, path: /pay, redirect: evil.test}",
        "routes: {host: b.test, path: /api/v1}",
        BELOW_WILDCARD,
        "routes: {host: x.w.test, path: /x, certificate: none}",
        "routes: {host: '*.w.test', path: /x, certificate: none}",
        "routes: {host: x.v.test, path: /other, certificate: none}",
    };
    CLUSTER(8);
    deploy(WEB, "routes: [a.test, {host: b.test, path: /api}, {host: '*.w.test', certificate: none}, "
                "{host: '*.v.test', path: /v, certificate: none}]");
    for (size_t i = 0; i < sizeof(taking) / sizeof(*taking); i++) {
        assert_has(apply(STAGING, taking[i], false), "permission for the whole role");
        assert_has(apply(STAGING, taking[i], true), "permission for the whole role");
        struct api_create_job_args created = { .description = request_for(STAGING, taking[i])->description };
        assert_has(call("createJob", &created), "permission for the whole role");
    }

    /* Production gets none of these requests. */
    deploy(STAGING, "routes: [{host: b.test, path: /apis}, b.test, {host: y.x.w.test, certificate: none}, "
                    "{host: '*.test', certificate: none}]");
    assert_string_equal(crossings(), "a.test from role/staging/web;b.test/api from role/staging/web;");
    assert_has(apply(STAGING, LOGIN, true), "permission for the whole role");
    deploy(NEXT, LOGIN);
}

static void the_earlier_owner_takes_a_route_back(void **state)
{
    (void)state;
    static const char *const cases[][2] = { { "routes: a.test", LOGIN },
                                            { LOGIN, LOGIN },
                                            { WILDCARD, BELOW_WILDCARD } };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const char *taken = cases[i][1];
        if (i) small_cluster_free(m);
        CLUSTER(8);
        deploy(WEB, cases[i][0]);
        assert_has(apply_for_role(STAGING, taken, true), "from role/prod/web");
        assert_has(served(STAGING), " 1");
        assert_has(crossings(), " from role/prod/web;");

        /* A route that exists needs no permission. */
        small_fail_over(m);
        small_run(m, MINUTE);
        deploy(STAGING, small_text(m, "%s\nenv: {V: 2}", taken));

        assert_has(apply(NEXT, taken, false), "To take it back, use");
        assert_has(apply(NEXT, taken, true), "OK");
        small_run(m, MINUTE);
        assert_string_equal(served(STAGING), "0");
        assert_has(apply(STAGING, taken, true), "permission for the whole role");
    }
}

static void the_first_claim_wins_whatever_the_clock_says(void **state)
{
    (void)state;
    CLUSTER(8);
    m->rig.clock_set_ms = HOUR;
    deploy(STAGING, LOGIN);
    m->rig.clock_set_ms = 0;
    assert_has(apply(WEB, "routes: a.test", false), "requests for a.test/login go to role/staging/web");
    assert_has(apply(NEXT, LOGIN, true), "permission for the whole role");
}

static void claims_of_release_0_7_count_in_their_order(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(WEB, "routes: a.test");
    assert_has(apply_for_role(STAGING, LOGIN, false), "OK");

    struct api_feature_record *r = thrift_clone(
        &api_feature_record_desc, store_record(m->rig.s->store, API_RECORD_KIND_ROUTE_HOST, STR("a.test")), &m->texts);
    for (struct api_route_claim *c = r->route_host->claims; c < r->route_host->claims + 2; c++)
        *c = (struct api_route_claim){ .path = c->path, .job = c->job, .has_takes_over = true };
    rig_step(&m->rig, &(struct sched_event){ .type = EV_RECORD, .record = r });

    assert_has(apply(NEXT, LOGIN, true), "OK");
    small_run(m, MINUTE);
    assert_string_equal(served(NEXT), "a.test/login 1");
    assert_has(apply(STAGING, LOGIN, true), "permission for the whole role");
}

static void a_revert_takes_no_requests_from_another_environment(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(STAGING, LOGIN);
    deploy(STAGING, "routes: b.test");
    deploy(WEB, "routes: a.test");
    assert_has(small_call(m, "revertJob", "{'job':{'role':'role','environment':'staging','name':'web'}}"),
               "permission for the whole role");
}

static const char *release_staging(const char *fields)
{
    struct api_release_request request = { .application =
                                               &(struct api_job_key){ STR("role"), STR("staging"), STR("app") },
                                           .has_jobs = true,
                                           .jobs = request_for(STAGING, fields),
                                           .n_jobs = 1 };
    return call("startRelease", &(struct api_start_release_args){ &request });
}

static void a_release_has_the_permission_of_its_author(void **state)
{
    (void)state;
    CLUSTER(8);
    deploy(WEB, "routes: a.test");
    assert_has(release_staging(LOGIN), "permission for the whole role");

    /* This release is queued, and production gets the host before it begins. */
    assert_has(release_staging("routes: c.test"), "OK");
    assert_has(release_staging("routes: {host: b.test, path: /login}"), "OK");
    deploy(NEXT, "routes: b.test");
    assert_string_equal(served(STAGING), "c.test 1");

    assert_has(release_staging("routes: d.test\nenv: {V: 2}"), "OK");
    m->rig.options.deploys_whole_role = true;
    assert_has(release_staging(LOGIN), "OK");
    m->rig.options.deploys_whole_role = false;
    small_fail_over(m);
    small_run(m, 10 * MINUTE);
    assert_string_equal(served(STAGING), "a.test/login 1");
}

static void the_default_surge_covers_updates_restarts_and_drains(void **state)
{
    (void)state;
    CLUSTER(2, 2);
    deploy(WEB, "routes: a.test");
    least_available = 1;
    m->check = note_available;
    deploy(WEB, "routes: a.test\nenv: {V: 2}");
    assert_has(small_call_on(m, "restartJob", "web"), "OK");
    small_run(m, 5 * MINUTE);
    small_drain(m, small_text(m, "'%s'", store_job_instance(web(), 0)->slave_host.p), false);
    small_run(m, 5 * MINUTE);
    assert_int_equal(m->rig.launched, 7);
    assert_int_equal(least_available, 1);

    deploy(WEB, "routes: a.test\nupdate: {surge: 0}");
    assert_int_equal(least_available, 0);
}

static void expect_update_without_room(const char *fields, const char *warning)
{
    assert_has(call("planJob", &(struct api_plan_job_args){ .request = request_for(WEB, fields) }), warning);
    const struct api_plan_job_result *plan = m->rig.reply->result->plan_job_result;
    assert_int_equal(plan->placement->placeable, plan->placement->needed);
    assert_null(plan->extras_obstacle.p);
    deploy(WEB, fields);
    assert_null(web()->active_update);
    assert_int_equal(web()->n_extra, 0);
    assert_has(apply(WEB, fields, false), "OK");
    assert_int_equal(m->rig.reply->result->apply_job_result->action, API_DEPLOY_ACTION_NONE);
}

static void the_default_surge_needs_no_room(void **state)
{
    (void)state;
    CLUSTER(1, 1);
    deploy(WEB, "routes: a.test\nwhere: {host: host-a0}");
    expect_update_without_room("routes: a.test\nwhere: {host: host-a1}", "The extra will stop first");

    deploy(WEB, "routes: a.test\ninstances: 2");
    least_available = 2;
    m->check = note_available;
    expect_update_without_room("routes: a.test\ninstances: 2\nenv: {V: 2}", "the update will go on without one");
    assert_int_equal(least_available, 1);

    deploy(WEB, "routes: a.test\ninstances: 2\nupdate: {surge: 1}");
    assert_non_null(web()->active_update);
}

static const char *edge_problem(void)
{
    const struct problem *p = problem_of(m->rig.s, PROBLEM_EDGE_BEHIND, STR(""));
    return p ? p->reason.p : NULL;
}

static void an_edge_that_fails_or_falls_silent_is_a_problem(void **state)
{
    (void)state;
    CLUSTER(1);
    small_call(m, "getEdgeState", "{'request':{" EDGE ",'error':'disk\\nfull'}}");
    small_run(m, 10 * SECOND);
    assert_has(edge_problem(), "Edge e1 cannot apply a change: disk full.");
    (void)edge_state("");
    small_run(m, 10 * SECOND);
    assert_null(edge_problem());

    small_fail_over(m);
    small_run(m, MINUTE);
    assert_has(edge_problem(), "Edge e1 has stopped asking");
    rig_run(&m->rig, 24 * (int64_t)HOUR);
    assert_null(edge_problem());

    (void)edge_state("");
    small_call(m, "getEdgeState", "{'request':{" EDGE ",'leaves':true}}");
    small_run(m, MINUTE);
    assert_null(edge_problem());
}

static void a_full_edge_is_a_problem(void **state)
{
    (void)state;
    CLUSTER(1);
    small_call(m, "getEdgeState", "{'request':{" EDGE ",'fullAt':8000}}");
    small_run(m, 10 * SECOND);
    const struct problem *p = problem_of(m->rig.s, PROBLEM_EDGE_FULL, STR(""));
    assert_has(p ? p->reason.p : NULL, "Edge e1 uses nearly all of its 8000 connections");

    (void)edge_state("");
    small_run(m, 10 * SECOND);
    assert_null(problem_of(m->rig.s, PROBLEM_EDGE_FULL, STR("")));
}

static void a_stopped_edge_is_missed_until_its_token_is_revoked(void **state)
{
    (void)state;
    CLUSTER(1);

    /* The token has the name of the rig's caller. */
    struct api_grant grant = { .has_kind = true, .kind = API_GRANT_KIND_EDGE };
    struct api_token token = { .name = STR("UNSECURE"), .created_by = STR("operator"), .n_grants = 1 };
    THRIFT_SET(&token, grants, &grant);
    THRIFT_SET(&token, used_ms, 1);
    struct api_stored_token stored = { .token = &token, .hash = str_c(small_text(m, "%064d", 1)) };
    struct api_feature_record record = token_record(&stored);
    rig_step(&m->rig, &(struct sched_event){ .type = EV_RECORD, .record = &record });
    (void)edge_state("");
    small_run(m, MINUTE);
    small_call(m, "getEdgeState", "{'request':{" EDGE ",'leaves':true}}");
    small_run(m, 20 * SECOND);
    assert_int_equal(problems_count(m->rig.s, PROBLEM_EDGE_MISSING), 0);

    small_fail_over(m);
    small_run(m, MINUTE);
    rig_run(&m->rig, 25 * (int64_t)HOUR);
    assert_int_equal(problems_count(m->rig.s, PROBLEM_EDGE_MISSING), 1);
    assert_has(small_call(m, "revokeToken", "{'tokenName':'UNSECURE'}"), "OK");
    small_run(m, 10 * SECOND);
    assert_int_equal(problems_count(m->rig.s, PROBLEM_EDGE_MISSING), 0);
}

static void a_waiting_edge_hears_of_a_change_at_once(void **state)
{
    (void)state;
    CLUSTER(1);
    struct api_edge edge = { .name = STR("e1"), .http_port = 80, .https_port = 443 };
    struct api_edge_request request = { .edge = &edge, .cursor = edge_state("")->cursor, .wait_ms = 9 * SECOND };
    assert_null(rig_call(&m->rig, "getEdgeState", &(struct api_get_edge_state_args){ &request }));
    rig_run(&m->rig, SECOND);
    assert_null(m->rig.reply);
    assert_has(apply(WEB, "routes: a.test", false), "OK");
    rig_run(&m->rig, 1);
    assert_int_equal(m->rig.reply->result->edge_state->n_jobs, 1);
}

static void a_host_is_taken_while_other_work_waits(void **state)
{
    (void)state;
    CLUSTER(1);
    routes_certificates_changed(m->rig.s);
    assert_has(apply(WEB, "routes: a.test", false), "OK");
    assert_has(apply(NEXT, "routes: a.test", false), "belongs to " WEB);
    assert_has(apply("other/prod/web", "routes: a.test", false), "belongs to the role");
}

static void a_full_table_comes_in_pages(void **state)
{
    (void)state;
    CLUSTER(1);
    const char *fields = "";
    m->rig.config_bytes = (size_t)LIMIT_JOB_ROUTES * ROUTE_WORK;
    for (int job = 0; job < LIMIT_ROUTE_HOSTS / LIMIT_JOB_ROUTES; job++) {
        fields = "routes:";
        for (int i = 0; i < LIMIT_JOB_ROUTES; i++) fields = small_text(m, "%s\n- h%d.j%d.test", fields, i, job);
        assert_has(apply(small_text(m, WEB "%d", job), fields, false), "OK");
    }
    assert_has(read_job(WEB, small_text(m, "%s\n- more.test", fields), &(struct jobspec){ 0 }), "at most 100 routes");
    assert_has(apply(WEB, "routes: more.test", false), "at most 5000 hosts");

    small_fail_over(m);
    small_run(m, 5 * SECOND);
    uint32_t n_routes = 0, n_pages = 0;
    for (const struct api_edge_state *page = NULL; !page || page->more; n_pages++) {
        page = edge_state(page ? page->cursor.p : "");
        for (uint32_t i = 0; i < page->n_jobs; i++) n_routes += page->jobs[i].n_routes;
    }
    assert_int_equal(n_routes, LIMIT_ROUTE_HOSTS);
    assert_true(n_pages > 1);
    assert_has(small_call(m, "listRoutes", "{}"), "OK");
    assert_int_equal(m->rig.reply->result->routes_result->n_routes, LIMIT_ROUTE_HOSTS);
}

#define TEST(f) cmocka_unit_test_teardown(f, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(bad_routes_are_rejected_with_their_reason),
        TEST(an_export_keeps_routes_and_their_defaults),
        TEST(routes_change_in_place_and_follow_the_job),
        TEST(a_password_outlasts_the_instances_of_its_version),
        TEST(no_new_route_leads_past_the_password_of_an_old_instance),
        TEST(a_guarded_path_is_guarded_on_every_host_of_its_port),
        TEST(a_route_that_has_yet_to_open_takes_no_site_over),
        TEST(old_routes_last_until_an_update_succeeds),
        TEST(a_host_has_one_role_and_a_path_one_job),
        TEST(a_taken_route_moves_when_it_can_be_served_and_may_return),
        TEST(no_route_takes_requests_from_another_environment),
        TEST(the_earlier_owner_takes_a_route_back),
        TEST(the_first_claim_wins_whatever_the_clock_says),
        TEST(claims_of_release_0_7_count_in_their_order),
        TEST(a_revert_takes_no_requests_from_another_environment),
        TEST(a_release_has_the_permission_of_its_author),
        TEST(the_default_surge_covers_updates_restarts_and_drains),
        TEST(the_default_surge_needs_no_room),
        TEST(an_edge_that_fails_or_falls_silent_is_a_problem),
        TEST(a_full_edge_is_a_problem),
        TEST(a_stopped_edge_is_missed_until_its_token_is_revoked),
        TEST(a_waiting_edge_hears_of_a_change_at_once),
        TEST(a_host_is_taken_while_other_work_waits),
        TEST(a_full_table_comes_in_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
