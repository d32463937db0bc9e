/* A password belongs to its host. Random files change a site's hosts, ports and passwords; their releases succeed, fail
 * their smoke test, or are reverted, and leaders fail over. The judge visits each place through the table of edges.
 *
 *   private   no visitor without a login gets a place from a task whose edition guards it
 *   stays     a guarded place stays so until a file that opens it has been deployed, or its host is given up
 *   file      after a release that has succeeded, exactly the places that its file guards need a login */
#include "core/jobspec/jobspec.h"
#include "core/store/task.h"
#include "core/thrift/task_routes.h"
#include "test/sim/lib/scenario.h"
#include "test/sim/lib/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, HOSTS = 2, PATHS = 2, ROUNDS = 6, SMOKE = 2 };
enum choice { ABSENT, OMITTED, GUARDED, OPEN };
static const char *const hosts[HOSTS] = { "a.test", "b.test" }, *const paths[PATHS] = { "/", "/admin" };

#define APPLICATION "'application':{'role':'web','environment':'prod','name':'store'}"
#define RULE(w, rule, holds, ...) ((holds) ? (void)0 : seeds_violate((w)->m->why, rule, __VA_ARGS__))

struct edition {
    enum choice routes[HOSTS][PATHS];
    bool fails;
};

struct world {
    struct model *m;
    struct edition editions[ROUNDS + 1];
    int edition_of[MODEL_PROCESSES];
    int deploying;                  /* the edition whose file may open places now; 0: none */
    bool needs_login[HOSTS][PATHS]; /* at the last visit */
    unsigned *n_refused;
};

static bool guards(const struct edition *e, int host, int path)
{
    if (e->routes[host][path] >= GUARDED) return e->routes[host][path] == GUARDED;
    return e->routes[host][0] == GUARDED || (path && e->routes[!host][path] == GUARDED);
}

static void on_launch(void *observer, struct model_process *p, const struct task *t)
{
    struct world *w = observer;
    int edition = (int)strtol(strchr(t->config->api->executor_config->data.str.p, '@') + 1, NULL, 10);
    w->edition_of[p - w->m->processes] = edition;
    if (p->job == SMOKE && w->editions[edition].fails) p->behavior = FAILS_AT_ONCE;
}

static void visit(struct world *w, const struct api_edge_job *job, int host, int path)
{
    const struct api_route *route =
        route_serving((struct route_list){ job->routes, job->n_routes }, str_c(hosts[host]), str_c(paths[path]));
    bool had_login = w->needs_login[host][path];
    w->needs_login[host][path] = route && route->protected_port.p;
    if (!route || route->protected_port.p) return;

    const struct edition *file = &w->editions[w->deploying];
    bool is_opened = file->routes[host][0] == OPEN || file->routes[host][path] == OPEN ||
                     file->routes[!host][path] == OPEN || (path && file->routes[!host][0] == OPEN);
    RULE(w, "stays", !had_login || is_opened, "%s%s has lost its password", hosts[host], paths[path]);
    for (uint32_t i = 0; i < job->n_endpoints; i++) {
        EACH_PRESENT(w->m, p)
        {
            if (!job->endpoints[i].n_ports || !str_eq(p->task_id, job->endpoints[i].task_id)) continue;
            const struct edition *e = &w->editions[w->edition_of[p - w->m->processes]];
            RULE(w, "private", !e->routes[host][0] || !guards(e, host, path), "%s%s is public", hosts[host],
                 paths[path]);
        }
    }
}

static void tick(struct world *w)
{
    struct model *m = w->m;
    model_run(m, m->tick_ms);
    EACH_PRESENT(m, p)
    {
        if (p->job == SMOKE && p->is_alive && p->state == RIG_RUNNING && p->behavior == WORKS)
            model_exit(m, p, RIG_FINISHED);
    }
    if (model_call(m, "getEdgeState", "{'request':{'edge':{'name':'e','httpPort':80,'httpsPort':443}}}")) {
        struct api_edge_state *state = m->rig.reply->result->edge_state;
        for (int i = 0; state->n_jobs && i < HOSTS * PATHS; i++) visit(w, state->jobs, i / PATHS, i % PATHS);
        (void)model_call(
            m, "getEdgeState",
            "{'request':{'edge':{'name':'e','httpPort':80,'httpsPort':443},'cursor':'%s','unreachedTasks':[]}}",
            state->cursor.p);
    }
    if (!model_draw(m, 0, 200)) model_fail_over(m);
}

static bool await_release(struct world *w)
{
    for (int64_t end_ms = w->m->rig.now_ms + 1200 * SECOND; !*w->m->why;) {
        assert_true(model_call(w->m, "getRelease", "{" APPLICATION "}"));
        enum api_release_state state = w->m->rig.reply->result->release_result->release->state;
        RULE(w, "ends", w->m->rig.now_ms < end_ms, "the release does not end");
        tick(w);
        if (state >= API_RELEASE_STATE_SUCCEEDED) return state == API_RELEASE_STATE_SUCCEEDED;
    }
    return false;
}

static const char *draw_routes(struct world *w, struct edition *e)
{
    static const char *const words[] = {
        [OMITTED] = "", [GUARDED] = ", password: {secret: s}", [OPEN] = ", password: none"
    };
    const char *text = "";
    int absent = model_draw(w->m, 0, HOSTS + 1);
    for (int i = 0; i < HOSTS * PATHS; i++) {
        int host = i / PATHS, path = i % PATHS;
        enum choice choice = e->routes[host][path] =
            host == absent ? ABSENT : model_draw(w->m, path ? ABSENT : OMITTED, OPEN);
        if (choice != ABSENT)
            text = arena_strf(&w->m->arena, "%s%s{host: %s, path: %s%s}", text, *text ? ", " : "", hosts[host],
                              paths[path], words[choice])
                       .p;
    }
    return text;
}

static bool send_file(struct world *w, int edition)
{
    struct arena *a = &w->m->arena;
    const char *routes = draw_routes(w, &w->editions[edition]);
    struct api_release_request request = {
        .file = arena_strf(
            a,
            "application: web/prod/store\ncommon: &c {command: '@%d', cpus: 1, ram: 100, disk: 1}\njobs:\n"
            "- {<<: *c, job: web/prod/j1, ports: [p%d], routes: [%s], shutdown_delay: 1s, update: {watch: 1s}}\n"
            "- {<<: *c, job: web/prod/j2, service: false}\n",
            edition, model_draw(w->m, 1, 2), routes)
    };
    const struct jobspec *specs = jobspec_read_release(&request, &(struct jobspec_report){ .arena = a });
    assert_non_null(specs);

    /* The model stores no secrets. */
    request.file = (struct str){ 0 };
    THRIFT_SET(&request, jobs, ARENA_ARRAY(a, struct api_deploy_request, request.n_jobs));
    for (uint32_t i = 0; i < request.n_jobs; i++) {
        request.jobs[i] = (struct api_deploy_request){ .description = specs[i].job, .settings = specs[i].settings };
        THRIFT_SET(&request.jobs[i], even_if_blocked, true);
    }
    return model_call_with(w->m, "startRelease", &(struct api_start_release_args){ &request }, routes);
}

static void play_release(struct world *w, int edition)
{
    struct edition *e = &w->editions[edition];
    e->fails = !model_draw(w->m, 0, 2);
    if (!send_file(w, edition)) {
        ++*w->n_refused;
        return;
    }
    w->deploying = edition;
    bool has_succeeded = await_release(w);
    for (int i = 0; i < 4; i++) tick(w);
    w->deploying = 0;

    for (int i = 0; has_succeeded && i < HOSTS * PATHS; i++) {
        int host = i / PATHS, path = i % PATHS;
        RULE(w, "file", !e->routes[host][0] || w->needs_login[host][path] == guards(e, host, path),
             "%s%s differs from its file", hosts[host], paths[path]);
    }
    if (!model_draw(w->m, 0, 2) && model_call(w->m, "revertApplication", "{" APPLICATION "}")) (void)await_release(w);
}

static void run_seed(uint64_t seed, char why[256], void *n_refused)
{
    struct sched_config config;
    scenario_config(&config);
    struct world *w = xcalloc(1, sizeof(*w));
    struct model *m = w->m = model_new_brisk(seed, &config, 2, 4, why);
    m->tick_ms = 500;
    m->rig.compares_seldom = true;
    m->hooks.launch = on_launch;
    m->observer = w;
    w->n_refused = n_refused;
    assert_true(model_call(
        m, "setQuota", "{'ownerRole':'web','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}"));
    for (int edition = 1; edition <= ROUNDS && !*why; edition++) play_release(w, edition);
    model_free(m);
    free(w);
}

static void a_password_belongs_to_its_host(void **state)
{
    (void)state;
    unsigned n_refused = 0, seeds = (unsigned)seeds_run(run_seed, &n_refused);
    print_message("%u seeds: %u of %u files were refused\n", seeds, n_refused, seeds * ROUNDS);
    assert_true(seeds < 20 || (n_refused && n_refused < seeds * ROUNDS * 3 / 4));
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    model_trace_scheduler();
    const struct CMUnitTest tests[] = { cmocka_unit_test(a_password_belongs_to_its_host) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
