/* Status 0 is true. A site with the health check of the production guide is released again and again, behind one or two
 * edges. The judge asks the site for its edition, as a visitor does: through each edge's own table.
 *
 * An edition works, crashes or hangs within its watch, listens only on loopback, or fails its smoke test. The site may
 * have data. Edges fall silent for a while, and leaders fail over.
 *
 *   success   after a release that has succeeded, visitors get only its edition, at once and two minutes later
 *   failure   a broken edition fails its release, and visitors then get only the one before
 *   revert    without a number, it undoes only a release that has just succeeded. Visitors of a single instance
 *             without data get only the earlier edition within five seconds
 *   ends      every release ends, and a good one succeeds
 *   stays     a site without data always has an instance of a good edition, which an edge that is current knows */
#include "core/jobspec/jobspec.h"
#include "core/store/task.h"
#include "test/sim/lib/scenario.h"
#include "test/sim/lib/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, EDGES = 2, ROUNDS = 5, MAX_TASKS = 8 };
enum { WATCH_MS = 30 * SECOND, TIMEOUT_MS = 30 * SECOND };
enum job_number { SITE = 1, SMOKE };
enum flaw { NO_FLAW, CRASHES, HANGS, IS_DEAF, FAILS_SMOKE_TEST, FLAWS };

#define APPLICATION "'application':{'role':'web','environment':'prod','name':'store'}"
#define RULE(w, rule, holds, ...) ((holds) ? (void)0 : seeds_violate((w)->m->why, rule, __VA_ARGS__))

struct edge {
    struct str cursor;
    const struct model_process *servers[MAX_TASKS];
    int n_servers;
    int64_t silent_until_ms;
};

struct world {
    struct model *m;
    struct edge edges[EDGES];
    int n_edges, n_instances;
    bool has_data;
    enum flaw flaws[ROUNDS + 2]; /* by edition */
    int n_editions, good;        /* the last good edition */
    int editions[MODEL_PROCESSES];
    int64_t breaks_ms[MODEL_PROCESSES]; /* when the process crashes or hangs */
    unsigned *n_outcomes;               /* by flaw */
};

static int edition_of(const struct world *w, const struct model_process *p)
{
    return w->editions[p - w->m->processes];
}

static bool shows(const struct world *w, const struct model_process *p, enum flaw flaw)
{
    return w->flaws[edition_of(w, p)] == flaw && w->m->rig.now_ms >= w->breaks_ms[p - w->m->processes];
}

/* ---------------- the world ---------------- */

static void on_launch(void *observer, struct model_process *p, const struct task *t)
{
    struct world *w = observer;
    int edition = (int)strtol(strchr(t->config->api->executor_config->data.str.p, '@') + 1, NULL, 10);
    w->editions[p - w->m->processes] = edition;
    if (p->job == SMOKE && w->flaws[edition] == FAILS_SMOKE_TEST) p->behavior = FAILS_AT_ONCE;

    bool breaks_later = w->flaws[edition] == CRASHES || w->flaws[edition] == HANGS;
    w->breaks_ms[p - w->m->processes] = breaks_later ? w->m->rig.now_ms + model_draw(w->m, SECOND, WATCH_MS) : 0;
}

static void advance_process(struct world *w, struct model_process *p)
{
    if (!p->is_alive || p->state != RIG_RUNNING || p->killed_ms != NOT_YET) return;
    if (p->job == SMOKE) {
        if (p->behavior == WORKS) model_exit(w->m, p, RIG_FINISHED);
        return;
    }

    /* Mesos learns of a hang when a check times out, and kills the task after the third. */
    int64_t broken_ms = w->m->rig.now_ms - w->breaks_ms[p - w->m->processes];
    p->hangs = shows(w, p, HANGS);
    if (shows(w, p, CRASHES) || (shows(w, p, HANGS) && broken_ms >= 3 * TIMEOUT_MS))
        model_exit(w->m, p, RIG_FAILED);
    else if (shows(w, p, HANGS) && broken_ms >= TIMEOUT_MS && p->is_healthy)
        model_fail_checks(w->m, p, 10 * MINUTE);
}

static void take_endpoints(struct world *w, struct edge *e, const struct api_edge_job *job)
{
    assert_true(job->n_endpoints <= MAX_TASKS);
    e->n_servers = 0;
    for (uint32_t i = 0; i < job->n_endpoints; i++) {
        EACH_PROCESS(w->m, p)
        {
            if (str_eq(p->task_id, job->endpoints[i].task_id)) e->servers[e->n_servers++] = p;
        }
    }
}

static void call_as_edge(struct world *w, struct edge *e)
{
    struct model *m = w->m;
    struct str unreached[MAX_TASKS];
    struct api_unreachable_port port = { .has_port = true, .port = 1, .has_is_refused = true, .is_refused = true };
    struct api_edge edge = { .name = e == w->edges ? STR("one") : STR("two") };
    THRIFT_SET(&edge, http_port, 80);
    THRIFT_SET(&edge, https_port, 443);
    struct api_edge_request request = { .edge = &edge, .cursor = e->cursor };
    THRIFT_SET(&request, unreached_tasks, unreached);
    for (int i = 0; i < e->n_servers; i++) {
        if (!shows(w, e->servers[i], IS_DEAF)) continue;
        port.task_id = unreached[request.n_unreached_tasks++] = e->servers[i]->task_id;
        THRIFT_SET(&request, unreachable_ports, &port);
        request.n_unreachable_ports = 1;
    }

    if (!model_call_with(m, "getEdgeState", &(struct api_get_edge_state_args){ &request }, "")) return;
    const struct api_edge_state *state = m->rig.reply->result->edge_state;
    if (!str_eq(e->cursor, state->cursor)) e->cursor = arena_str(&m->arena, state->cursor);
    if (state->n_jobs) take_endpoints(w, e, state->jobs);
}

static bool is_silent(const struct world *w, const struct edge *e)
{
    return w->m->rig.now_ms < e->silent_until_ms;
}

/* The edition that a visitor gets from the process; 0: the request fails. */
static int visit(const struct world *w, const struct model_process *p)
{
    if (!p->is_alive || shows(w, p, HANGS) || shows(w, p, IS_DEAF)) return 0;
    return edition_of(w, p);
}

static void judge_stay(struct world *w)
{
    for (const struct edge *e = w->edges; e < w->edges + w->n_edges; e++) {
        if (is_silent(w, e) && w->n_edges > 1) continue;
        bool is_served = false;
        for (int i = 0; i < e->n_servers; i++) is_served |= visit(w, e->servers[i]) != 0;
        RULE(w, "stays", is_served, "edge %d has no instance that responds", (int)(e - w->edges));
    }
}

static void pass(struct world *w, int64_t ms)
{
    struct model *m = w->m;
    for (int64_t end_ms = m->rig.now_ms + ms; m->rig.now_ms < end_ms && !*m->why;) {
        model_run(m, m->tick_ms);
        EACH_PRESENT(m, p) advance_process(w, p);
        for (struct edge *e = w->edges; e < w->edges + w->n_edges; e++)
            if (!is_silent(w, e)) call_as_edge(w, e);
        if (w->good && !w->has_data) judge_stay(w);
        if (!model_draw(m, 0, 600)) model_fail_over(m);
    }
}

/* ---------------- the users ---------------- */

static void send_file(struct world *w, int edition)
{
    struct arena *a = &w->m->arena;
    struct api_release_request request = {
        .file = arena_strf(a,
                           "application: web/prod/store\n"
                           "common: &c {command: '@%d', cpus: 1, ram: 100, disk: 1}\n"
                           "jobs:\n"
                           "- {<<: *c, job: web/prod/j1, instances: %d, ports: [http], routes: [shop.example.com],%s\n"
                           "   health: {path: /up, every: 2s, timeout: 30s, grace: 2m}, update: {watch: 30s}}\n"
                           "- {<<: *c, job: web/prod/j2, service: false}\n",
                           edition, w->n_instances, w->has_data ? " data: {size: 100}," : "")
    };
    struct jobspec_report report = { .arena = a };
    const struct jobspec *specs = jobspec_read_release(&request, &report);
    assert_non_null(specs);

    request.file = (struct str){ 0 };
    THRIFT_SET(&request, jobs, ARENA_ARRAY(a, struct api_deploy_request, request.n_jobs));
    for (uint32_t i = 0; i < request.n_jobs; i++)
        request.jobs[i] = (struct api_deploy_request){ .description = specs[i].job, .settings = specs[i].settings };
    struct str shown = arena_strf(a, "edition %d with flaw %d", edition, w->flaws[edition]);

    /* As the client does, try again while a new leader is not ready. */
    struct api_start_release_args args = { &request };
    for (int i = 0; !model_call_with(w->m, "startRelease", &args, shown.p); i++) {
        assert_true(i < 10 && w->m->rig.reply->response_code == API_RESPONSE_CODE_ERROR_TRANSIENT);
        model_run(w->m, SECOND);
    }
}

/* Returns whether the newest release has succeeded. */
static bool await_release(struct world *w)
{
    for (int64_t end_ms = w->m->rig.now_ms + 20 * MINUTE; !*w->m->why; pass(w, SECOND)) {
        assert_true(model_call(w->m, "getRelease", "{" APPLICATION "}"));
        const struct api_release *r = w->m->rig.reply->result->release_result->release;
        RULE(w, "ends", w->m->rig.now_ms < end_ms, "%s %s", r->summary.p, r->waiting_for.p);
        if (r->state < API_RELEASE_STATE_SUCCEEDED) continue;
        model_trace(w->m, "%s", r->summary.p);
        return r->state == API_RELEASE_STATE_SUCCEEDED;
    }
    return false;
}

/* ---------------- the judge ---------------- */

static void expect_edition(struct world *w, const char *rule, int edition)
{
    int n_edges = 0;
    for (const struct edge *e = w->edges; e < w->edges + w->n_edges; e++) {
        if (is_silent(w, e) && w->n_edges > 1) continue;
        n_edges++;
        RULE(w, rule, e->n_servers, "an edge has no instance of edition %d", edition);
        for (int i = 0; i < e->n_servers; i++)
            RULE(w, rule, visit(w, e->servers[i]) == edition, "a visitor gets edition %d, and not %d",
                 visit(w, e->servers[i]), edition);
    }
    assert_true(n_edges);
}

/* `earlier` is the edition that a revert without a number must restore; 0: it must be refused. */
static void play_revert(struct world *w, int earlier)
{
    bool is_accepted = model_call(w->m, "revertApplication", "{" APPLICATION "}");
    RULE(w, "revert", is_accepted == (earlier > 0), "%s", rig_answer(&w->m->rig, w->m->rig.reply));
    if (!is_accepted) return;

    int64_t failover_ms = w->m->failover_ms;
    pass(w, 5 * SECOND);
    if (!w->has_data && w->n_instances == 1 && w->m->failover_ms == failover_ms) expect_edition(w, "revert", earlier);

    RULE(w, "ends", await_release(w), "the revert to edition %d has failed", earlier);
    expect_edition(w, "success", w->good = earlier);
}

static void play_release(struct world *w)
{
    struct model *m = w->m;
    int edition = ++w->n_editions;
    enum flaw flaw = w->flaws[edition] = w->good && model_draw(m, 0, 2) ? model_draw(m, 1, FLAWS - 1) : NO_FLAW;

    /* The scheduler needs ten seconds to notice that. */
    if (w->good && !model_draw(m, 0, 2)) {
        w->edges[0].silent_until_ms = m->rig.now_ms + model_draw(m, 20 * SECOND, 4 * MINUTE);
        pass(w, 12 * SECOND);
    }

    send_file(w, edition);
    bool has_succeeded = await_release(w);
    w->n_outcomes[flaw]++;
    RULE(w, "failure", !has_succeeded || flaw == NO_FLAW, "edition %d has succeeded with flaw %d", edition, flaw);
    RULE(w, "ends", has_succeeded || flaw != NO_FLAW, "edition %d has failed", edition);
    int earlier = has_succeeded ? w->good : 0;
    if (has_succeeded) w->good = edition;

    expect_edition(w, has_succeeded ? "success" : "failure", w->good);
    pass(w, 2 * MINUTE);
    expect_edition(w, has_succeeded ? "success" : "failure", w->good);
    while (is_silent(w, w->edges) && !*m->why) pass(w, SECOND);
    pass(w, SECOND);
    if (!*m->why && model_draw(m, 0, 1)) play_revert(w, earlier);
}

static void run_seed(uint64_t seed, char why[256], void *n_outcomes)
{
    struct sched_config config;
    scenario_config(&config);
    config.has_mesos_role = true;
    config.mesos_role = STR("aurora");

    struct world *w = xcalloc(1, sizeof(*w));
    struct model *m = w->m = model_new_brisk(seed, &config, 2, 4, why);
    m->tick_ms = 250;
    m->rig.compares_seldom = true;
    m->takes_check_requests = seed % 2;
    m->hooks.launch = on_launch;
    m->observer = w;
    assert_true(model_call(
        m, "setQuota", "{'ownerRole':'web','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}"));

    w->n_outcomes = n_outcomes;
    w->n_edges = model_draw(m, 1, EDGES);
    w->has_data = !model_draw(m, 0, 2);
    w->n_instances = w->has_data ? 1 : model_draw(m, 1, 2);
    for (int i = 0; i < ROUNDS && !*why; i++) play_release(w);
    model_free(m);
    free(w);
}

static void status_0_is_true(void **state)
{
    (void)state;
    unsigned n[FLAWS] = { 0 };
    uint64_t seeds = seeds_run(run_seed, n);
    print_message("%u seeds: %u good editions; %u crash, %u hang, %u are deaf, and %u fail their smoke test\n",
                  (unsigned)seeds, n[NO_FLAW], n[CRASHES], n[HANGS], n[IS_DEAF], n[FAILS_SMOKE_TEST]);
    assert_true(seeds < 20 || (n[CRASHES] && n[HANGS] && n[IS_DEAF] && n[FAILS_SMOKE_TEST]));
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    model_trace_scheduler();
    const struct CMUnitTest tests[] = { cmocka_unit_test(status_0_is_true) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
