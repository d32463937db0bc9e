/* Single cases of successors that wait for room, and of the room that updates retain, on the agents of
 * lib/model.h. Seeds vary the timing. The scheduler is used through its JSON interface only. */
#include "test/sim/lib/scenario.h"
#include "test/sim/lib/seeds.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, SETTLE_MS = 12 * SECOND, CPUS = 4 };

#define EXPECT(x, holds) scenario_require(x, holds, "line %d: %s", __LINE__, #holds)

struct file {
    int job, instances, cpus, priority, watch_ms;
    bool is_batch, is_production, is_cron, crashes, has_surge;
    const char *role, *host;
};

static void no_check(struct scenario *x)
{
    (void)x;
}

static void start(struct scenario *x, int agents, uint64_t seed)
{
    struct sched_config config;
    scenario_config(&config);
    config.initial_flapping_task_delay = config.max_flapping_task_delay = 5 * (int64_t)MINUTE;
    x->m = model_new_brisk(seed, &config, agents, CPUS, x->why);
    x->m->max_kill_ms = SECOND;
    scenario_set_quota(x, 100);
}

static void deploy(struct scenario *x, struct file f)
{
    const char *key =
        SCENARIO_TEXT(x, "{'role':'%s','environment':'prod','name':'j%d'}", f.role ? f.role : "web", f.job);
    const char *where = "";
    if (f.host) where = SCENARIO_TEXT(x, "{'name':'host','constraint':{'value':{'values':['%s']}}}", f.host);
    bool is_accepted = model_call(
        x->m, "applyJob",
        "{'request':{'description':{'key':%s,%s'instanceCount':%d,'taskConfig':{'job':%s,'isService':%s,'tier':'%s',"
        "'priority':%d,'constraints':[%s],'resources':[{'numCpus':%d},{'ramMb':1},{'diskMb':1}],"
        "'executorConfig':{'name':'CommandExecutor','data':'%s'}}},'settings':{'updateGroupSize':1,"
        "'maxPerInstanceFailures':9,'minWaitInInstanceRunningMs':%d,'rollbackOnFailure':true},"
        "'metadata':[%s]}}",
        key, f.is_cron ? "'cronSchedule':'* * * * *'," : "", f.instances ? f.instances : 1, key,
        f.is_batch || f.is_cron ? "false" : "true", f.is_production ? "preferred" : "preemptible", f.priority, where,
        f.cpus ? f.cpus : 1, f.crashes ? "false" : "true", f.watch_ms ? f.watch_ms : SECOND,
        f.has_surge ? "{'key':'aurora.surge','value':'1'}" : "");
    EXPECT(x, is_accepted);
    scenario_run(x, f.is_cron ? MINUTE : SETTLE_MS);
}

/* Of the job's processes that serve. */
static int cpus_of(const struct scenario *x, int job)
{
    int cpus = 0;
    for (const struct model_process *p = x->m->processes; p < x->m->processes + x->m->n_processes; p++)
        if (p->job == job && model_serves(p)) cpus += p->cpus;
    return cpus;
}

static void finish_one(struct scenario *x, int job)
{
    struct model_process *p = x->m->processes, *end = p + x->m->n_processes;
    while (p < end && (p->job != job || !model_serves(p))) p++;
    EXPECT(x, p < end);
    if (p < end) model_exit_now(x->m, p, RIG_FINISHED);
    scenario_run(x, SETTLE_MS);
}

static void call_on_job(struct scenario *x, const char *method, int job)
{
    EXPECT(x, model_call(x->m, method, "{'job':{'role':'web','environment':'prod','name':'j%d'}}", job));
}

static bool explains(struct scenario *x, int job, const char *remedy)
{
    call_on_job(x, "explain", job);
    const struct api_explain_result *e = x->m->rig.reply->result->explain_result;
    for (uint32_t i = 0; i < e->n_remedies; i++)
        if (strstr(e->remedies[i].p, remedy)) return true;
    return false;
}

/* ---------------- collecting ---------------- */

/* j0 wants two more CPUs, and has collected one of those of j1. j2 has come later. */
static void collect_half(struct scenario *x, uint64_t seed, bool is_cron, const char *rival_role)
{
    start(x, 1, seed);
    deploy(x, (struct file){ .is_cron = is_cron });
    deploy(x, (struct file){ .job = 1, .instances = 3, .is_batch = true });
    deploy(x, (struct file){ .cpus = 3, .is_cron = is_cron });
    deploy(x, (struct file){ .job = 2, .is_batch = true, .role = rival_role });
    finish_one(x, 1);
    EXPECT(x, cpus_of(x, 0) == 1);
    EXPECT(x, !cpus_of(x, 2));
}

static void later_tasks_of_a_smaller_role_overtake_no_update_or_cron_run(struct scenario *x, uint64_t seed)
{
    collect_half(x, seed, seed % 2, "etl");
    finish_one(x, 1);
    EXPECT(x, x->m->processes[x->m->n_processes - 1].cpus == 3 && !cpus_of(x, 2));
}

static void an_earlier_task_goes_first(struct scenario *x, uint64_t seed)
{
    start(x, 1, seed);
    deploy(x, (struct file){ 0 });
    deploy(x, (struct file){ .job = 1, .instances = 4, .is_batch = true });
    deploy(x, (struct file){ .cpus = 2 });
    finish_one(x, 1);
    EXPECT(x, cpus_of(x, 0) == 1 && cpus_of(x, 1) == 3);
}

static void an_abort_gives_the_room_back(struct scenario *x, uint64_t seed)
{
    collect_half(x, seed, false, NULL);
    EXPECT(x, explains(x, 2, "replacement of web/prod/j0/0"));
    EXPECT(x, scenario_steer(x, "abortJobUpdate"));
    scenario_run(x, SETTLE_MS);
    EXPECT(x, cpus_of(x, 2) == 1);
}

static void a_hold_without_progress_expires_and_begins_again(struct scenario *x, uint64_t seed)
{
    collect_half(x, seed, false, NULL);
    scenario_run(x, 9 * (int64_t)MINUTE);
    EXPECT(x, !cpus_of(x, 2));
    scenario_run(x, MINUTE);
    EXPECT(x, cpus_of(x, 2) == 1);

    deploy(x, (struct file){ .job = 3, .is_batch = true });
    finish_one(x, 2);
    finish_one(x, 1);
    EXPECT(x, cpus_of(x, 0) == 3);
}

static void a_wait_that_services_rule_out_holds_nothing(struct scenario *x, uint64_t seed)
{
    collect_half(x, seed, false, NULL);
    deploy(x, (struct file){ .job = 3, .instances = 2, .priority = 1 });
    finish_one(x, 1);
    finish_one(x, 1);
    EXPECT(x, cpus_of(x, 3) == 2 && cpus_of(x, 2) == 1);
}

static void of_two_waits_for_one_place_the_older_gets_it(struct scenario *x, uint64_t seed)
{
    start(x, 1, seed);
    deploy(x, (struct file){ 0 });
    deploy(x, (struct file){ .job = 1, .role = "etl" });
    deploy(x, (struct file){ .job = 2, .instances = 2, .is_batch = true });
    deploy(x, (struct file){ .cpus = 3 });
    deploy(x, (struct file){ .job = 1, .cpus = 3, .role = "etl" });
    finish_one(x, 2);
    finish_one(x, 2);
    EXPECT(x, cpus_of(x, 0) == 3 && cpus_of(x, 1) == 1);
}

static void the_end_of_a_maintenance_wakes_a_drain(struct scenario *x, uint64_t seed)
{
    start(x, 2, seed);
    scenario_run(x, SETTLE_MS);
    scenario_drain(x, 1, 0);
    deploy(x, (struct file){ 0 });
    scenario_drain(x, 0, 3600);
    scenario_run(x, SETTLE_MS);
    EXPECT(x, scenario_mode(x, 0) == API_MAINTENANCE_MODE_DRAINING);
    scenario_activate(x, 1);
    scenario_run(x, 3 * (int64_t)SECOND);
    EXPECT(x, scenario_mode(x, 0) == API_MAINTENANCE_MODE_DRAINED);
}

static void a_sibling_goes_ahead_when_its_agent_gets_room(struct scenario *x, uint64_t seed)
{
    start(x, 2, seed);
    deploy(x, (struct file){ .instances = 2, .cpus = 2 });
    deploy(x, (struct file){ .job = 1, .cpus = 2, .host = "host0" });
    deploy(x, (struct file){ .job = 2, .cpus = 2, .host = "host1" });
    deploy(x, (struct file){ .instances = 2, .cpus = 3 });
    for (int n = 1; n <= 2; n++) {
        call_on_job(x, "killTasks", seed % 2 ? n : 3 - n);
        scenario_run(x, SETTLE_MS);
        EXPECT(x, cpus_of(x, 0) == 4 + n);
    }
}

static void the_instance_runs_until_the_victims_of_another_job_are_gone(struct scenario *x, uint64_t seed)
{
    start(x, 1, seed);
    x->m->max_kill_ms = 20 * SECOND;
    deploy(x, (struct file){ .instances = 2 });
    deploy(x, (struct file){ .job = 1, .instances = 2, .priority = 1 });
    deploy(x, (struct file){ .instances = 2, .cpus = 2, .priority = 2, .is_production = seed % 2 });
    while (model_alive(x->m, 1) == 2 && !x->why[0]) {
        EXPECT(x, cpus_of(x, 0) == 2 && x->m->rig.now_ms < x->m->processes[0].launched_ms + 5 * (int64_t)MINUTE);
        scenario_run(x, SECOND);
    }
    scenario_run(x, 5 * (int64_t)MINUTE);
    EXPECT(x, cpus_of(x, 0) == 4 && !x->m->processes[0].was_preempted && !x->m->processes[1].was_preempted);
}

static void a_successor_whose_agent_is_drained_collects_elsewhere(struct scenario *x, uint64_t seed)
{
    start(x, 2, seed);
    deploy(x, (struct file){ .job = 1, .instances = CPUS, .is_batch = true, .host = "host1" });
    deploy(x, (struct file){ .cpus = 2 });
    call_on_job(x, "restartJob", 0);
    rig_run(&x->m->rig, 10);
    EXPECT(x, !cpus_of(x, 0));
    scenario_drain(x, 0, 3600);
    scenario_run(x, SETTLE_MS);

    deploy(x, (struct file){ .job = 2, .is_batch = true });
    finish_one(x, 1);
    finish_one(x, 1);
    EXPECT(x, cpus_of(x, 0) == 2);
}

static void later_tasks_overtake_no_extra_of_an_update_or_a_drain(struct scenario *x, uint64_t seed)
{
    start(x, 2, seed);
    deploy(x, (struct file){ .job = 1, .instances = CPUS, .is_batch = true, .host = "host1" });
    deploy(x, (struct file){ .cpus = 3, .has_surge = true });
    if (seed % 2)
        scenario_drain(x, 0, 3600);
    else
        deploy(x, (struct file){ .cpus = 2, .has_surge = true });
    scenario_run(x, SETTLE_MS);
    deploy(x, (struct file){ .job = 2, .instances = CPUS, .is_batch = true, .host = "host1" });
    for (int n = 0; n < 3; n++) finish_one(x, 1);
    EXPECT(x, !model_serves(&x->m->processes[CPUS]) && cpus_of(x, 0));
}

/* ---------------- retaining ---------------- */

/* j0 has filled agent 0, and its update is being watched. j1 waits for that agent. Odd seeds have a failover. */
static void begin_update(struct scenario *x, uint64_t seed, struct file next)
{
    start(x, 2, seed);
    deploy(x, (struct file){ .cpus = CPUS, .host = "host0" });
    deploy(x, (struct file){ .job = 1, .host = "host0" });
    deploy(x, (struct file){ .job = 2 });
    next.watch_ms = 60 * MINUTE;
    if (!next.host) next.host = "host0";
    deploy(x, next);
    if (seed % 2) model_fail_over(x->m);
    scenario_run(x, SETTLE_MS);
    EXPECT(x, !cpus_of(x, 1));

    /* A version that crashes also keeps the room as the last place of its service. */
    EXPECT(x, explains(x, 1, next.crashes ? "web/prod/j0/0" : "rollback of web/prod/j0/0"));
}

static void a_rollback_finds_its_room(struct scenario *x, uint64_t seed)
{
    const struct file versions[] = { { .cpus = 1 }, { .cpus = CPUS, .crashes = true }, { .cpus = 3, .host = "host1" } };
    begin_update(x, seed, versions[seed % 3]);
    EXPECT(x, scenario_steer(x, "rollbackJobUpdate"));
    scenario_run(x, SETTLE_MS);
    EXPECT(x, cpus_of(x, 0) == CPUS);
}

static void retained_room_lapses_after_ten_minutes(struct scenario *x, uint64_t seed)
{
    begin_update(x, seed, (struct file){ .cpus = 1 });
    scenario_run(x, 9 * (int64_t)MINUTE);
    EXPECT(x, !cpus_of(x, 1));
    scenario_run(x, MINUTE);
    EXPECT(x, cpus_of(x, 1) == 1);
}

static void retained_room_yields_to_drains_and_to_more_important_tasks(struct scenario *x, uint64_t seed)
{
    begin_update(x, seed, (struct file){ .cpus = 1 });
    scenario_drain(x, 1, seed / 2 % 2 ? 3600 : 0);
    deploy(x, (struct file){ .job = 3, .is_production = true });
    EXPECT(x, scenario_mode(x, 1) == API_MAINTENANCE_MODE_DRAINED);
    EXPECT(x, !cpus_of(x, 1) && cpus_of(x, 2) == 1 && cpus_of(x, 3) == 1);

    EXPECT(x, scenario_steer(x, "abortJobUpdate"));
    scenario_run(x, SETTLE_MS);
    EXPECT(x, cpus_of(x, 1) == 1);
}

/* ---------------- previews ---------------- */

static void the_preview_of_a_drain_gives_room_away_once(struct scenario *x, uint64_t seed)
{
    start(x, 2, seed);
    deploy(x, (struct file){ .job = 2, .cpus = CPUS, .host = "host1" });
    deploy(x, (struct file){ .cpus = 2 });
    deploy(x, (struct file){ .job = 1, .cpus = 2 });
    deploy(x, (struct file){ .job = 2, .cpus = 2, .host = "host1" });
    EXPECT(x, model_call(x->m, "getPinnedInstances", "{'hosts':['host0']}"));
    EXPECT(x, x->m->rig.reply->result->pinned_instances_result->n_instances == 1);
}

struct wait_case {
    void (*play)(struct scenario *x, uint64_t seed);
};

static void run_seed(uint64_t seed, char why[256], void *arg)
{
    struct scenario x = { .why = why, .check_tick = no_check };
    ((const struct wait_case *)arg)->play(&x, seed);
    arena_release(&x.texts);
    model_free(x.m);
}

static void run_case(void **state)
{
    (void)seeds_run(run_seed, *state);
}

/* clang-format off */
#define CASE(f) { .name = #f, .test_func = run_case, .initial_state = &(struct wait_case){ f } }
/* clang-format on */

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    const struct CMUnitTest tests[] = {
        CASE(later_tasks_of_a_smaller_role_overtake_no_update_or_cron_run),
        CASE(an_earlier_task_goes_first),
        CASE(an_abort_gives_the_room_back),
        CASE(a_hold_without_progress_expires_and_begins_again),
        CASE(a_wait_that_services_rule_out_holds_nothing),
        CASE(of_two_waits_for_one_place_the_older_gets_it),
        CASE(the_end_of_a_maintenance_wakes_a_drain),
        CASE(a_sibling_goes_ahead_when_its_agent_gets_room),
        CASE(the_instance_runs_until_the_victims_of_another_job_are_gone),
        CASE(a_successor_whose_agent_is_drained_collects_elsewhere),
        CASE(later_tasks_overtake_no_extra_of_an_update_or_a_drain),
        CASE(a_rollback_finds_its_room),
        CASE(retained_room_lapses_after_ten_minutes),
        CASE(retained_room_yields_to_drains_and_to_more_important_tasks),
        CASE(the_preview_of_a_drain_gives_room_away_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
