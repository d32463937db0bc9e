/* Single cases of updates and drains on the agents of lib/model.h: one instance per agent, surge, stop and start,
 * and what needs attention. Seeds vary the timing, and odd seeds have a failover in the middle. The scheduler is used
 * through its JSON interface only. */
#include "test/sim/lib/scenario.h"
#include "test/sim/lib/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, CPUS = 4, BROKEN = 3 };

#define PER_AGENT "{'key':'aurora.per_agent','value':'true'}"
#define ONE_DOWN "{'key':'aurora.max_unavailable','value':'1'}"
#define IN_RACK(n) "{'name':'rack','constraint':{'value':{'values':['r" #n "']}}}"
#define ONE_PER_HOST "{'name':'host','constraint':{'limit':{'limit':1}}}"
#define OPTION(name, n) "{'key':'aurora." name "','value':'" #n "'}"
#define EXPECT(c, holds) scenario_require(&(c)->x, holds, "line %d: %s; agents: %s", __LINE__, #holds, versions(c))
#define EXPECT_VERSIONS(c, text) EXPECT(c, strcmp(versions(c), text) == 0)

struct cluster {
    struct scenario x; /* first member */
    bool has_failover;
    int least; /* processes of the job that must serve at every tick */
};

/* The job j0, or another one of the same role. */
struct file {
    int job, version, instances, cpus, batch, watch_ms;
    bool is_preemptible, keeps_failure, is_cron;
    const char *metadata, *where, *options;
};

static void check_tick(struct scenario *x)
{
    int serving = 0;
    for (const struct model_process *p = x->m->processes; p < x->m->processes + x->m->n_processes; p++)
        serving += !p->job && model_serves(p);
    scenario_require(x, serving >= ((struct cluster *)x)->least, "only %d instances serve", serving);
}

static void start(struct cluster *c, int agents, uint64_t seed)
{
    struct sched_config config;
    scenario_config(&config);
    c->x.m = model_new_brisk(seed, &config, agents, CPUS, c->x.why);
    c->x.m->max_kill_ms = 1000;
    scenario_set_quota(&c->x, 100);
}

static void run(struct cluster *c, int64_t ms)
{
    scenario_run(&c->x, ms);
}

static void run_with_failover(struct cluster *c, int64_t ms)
{
    run(c, model_draw(c->x.m, 0, 5 * SECOND));
    if (c->has_failover) model_fail_over(c->x.m);
    run(c, ms);
}

static const char *or_empty(const char *text)
{
    return text ? text : "";
}

/* `method` is applyJob, planJob or startJobUpdate. */
static bool send_file(struct cluster *c, const char *method, struct file f)
{
    const char *key = SCENARIO_TEXT(&c->x, "{'role':'web','environment':'prod','name':'j%d'}", f.job);
    const char *job = SCENARIO_TEXT(
        &c->x,
        "'instanceCount':%d,'taskConfig':{'job':%s,'isService':%s,'tier':'%s','priority':%d,'metadata':[%s],"
        "'constraints':[%s],'resources':[{'numCpus':%d},{'ramMb':1},{'diskMb':1}],"
        "'executorConfig':{'name':'CommandExecutor','data':'%s'}}",
        f.instances ? f.instances : 1, key, f.is_cron ? "false" : "true",
        f.is_preemptible ? "preemptible" : "preferred", f.version, or_empty(f.metadata), or_empty(f.where),
        f.cpus ? f.cpus : 1, f.version == BROKEN ? "false" : "true");
    if (f.is_cron) job = SCENARIO_TEXT(&c->x, "'cronSchedule':'* * * * *',%s", job);
    if (strcmp(method, "startJobUpdate") != 0) job = SCENARIO_TEXT(&c->x, "'description':{'key':%s,%s}", key, job);
    return model_call(c->x.m, method,
                      "{'request':{%s,'metadata':[%s],'settings':{'updateGroupSize':%d,"
                      "'minWaitInInstanceRunningMs':%d,'rollbackOnFailure':%s}}}",
                      job, or_empty(f.options), f.batch ? f.batch : 1, f.watch_ms ? f.watch_ms : SECOND,
                      f.keeps_failure ? "false" : "true");
}

/* The versions of j0's processes by agent, such as "1 - 12": the last agent has two. */
static const char *versions(struct cluster *c)
{
    const struct model *m = c->x.m;
    const char *text = "";
    for (int agent = 0; agent < m->n_agents; agent++) {
        const char *own = "";
        for (const struct model_process *p = m->processes; p < m->processes + m->n_processes; p++)
            if (!p->job && p->agent == agent && p->exited_ms == NOT_YET)
                own = SCENARIO_TEXT(&c->x, "%s%d", own, p->priority);
        text = SCENARIO_TEXT(&c->x, "%s%s%s", text, agent ? " " : "", *own ? own : "-");
    }
    return text;
}

static void deploy(struct cluster *c, struct file f)
{
    EXPECT(c, send_file(c, "applyJob", f));
}

/* A job that no version of j0 may preempt takes CPUs of the agent. */
static void occupy(struct cluster *c, int job, int agent, int cpus)
{
    const char *where = SCENARIO_TEXT(&c->x, "{'name':'host','constraint':{'value':{'values':['host%d']}}}", agent);
    deploy(c, (struct file){ .job = job, .version = 50, .cpus = cpus, .where = where });
    run(c, 5 * SECOND);
    EXPECT(c, model_alive(c->x.m, job) == 1);
}

static void kill_job(struct cluster *c, int job)
{
    EXPECT(c, model_call(c->x.m, "killTasks", "{'job':{'role':'web','environment':'prod','name':'j%d'}}", job));
}

static int count_launches(const struct cluster *c, int version)
{
    int n = 0;
    for (int i = 0; i < c->x.m->n_processes; i++)
        n += !c->x.m->processes[i].job && c->x.m->processes[i].priority == version;
    return n;
}

static struct model_process *process_of(struct cluster *c, int instance)
{
    for (struct model_process *p = c->x.m->processes; p < c->x.m->processes + c->x.m->n_processes; p++)
        if (!p->job && p->instance == instance && p->exited_ms == NOT_YET) return p;
    return NULL;
}

static bool is_updating(struct cluster *c)
{
    return scenario_status(&c->x)->update_id.p != NULL;
}

/* The job's reason if getJobStatus and getClusterStatus both say that it needs attention; otherwise "". */
static const char *attention(struct cluster *c)
{
    const struct api_job_status_result *s = scenario_status(&c->x);
    const char *reason = s->needs_attention ? SCENARIO_TEXT(&c->x, "%.*s", STR_ARG(s->reason)) : "";
    assert_true(model_call(c->x.m, "getClusterStatus", "{}"));
    const struct api_cluster_status_result *all = c->x.m->rig.reply->result->cluster_status_result;
    bool is_listed = false;
    for (uint32_t i = 0; i < all->n_attention; i++) is_listed |= str_eq(all->attention[i].job->name, STR("j0"));
    EXPECT(c, is_listed == (*reason != 0));
    return reason;
}

/* ---------------- one instance per agent ---------------- */

static void run_in_rack_0(struct cluster *c, uint64_t seed)
{
    start(c, 4, seed);
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT, .where = IN_RACK(0) });
    run(c, 10 * SECOND);
    EXPECT_VERSIONS(c, "1 - 1 -");
}

static void a_broken_version_on_other_agents_stops_nothing(struct cluster *c, uint64_t seed)
{
    run_in_rack_0(c, seed);
    c->least = 2;
    deploy(c, (struct file){ .version = BROKEN, .metadata = PER_AGENT, .where = IN_RACK(1), .batch = 1 + seed % 4 });
    run_with_failover(c, 30 * SECOND);
    EXPECT_VERSIONS(c, "1 - 1 -");
    EXPECT(c, !is_updating(c) && count_launches(c, 1) == 2);
}

static void new_agents_count_as_canaries(struct cluster *c, uint64_t seed)
{
    run_in_rack_0(c, seed);
    c->least = 2;
    deploy(c,
           (struct file){
               .version = 2, .metadata = PER_AGENT, .where = IN_RACK(1), .batch = 4, .options = OPTION("canary", 1) });
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, scenario_status(&c->x)->awaits_promotion && count_launches(c, 2) == 1 && model_alive(c->x.m, 0) == 3);
    c->least = 1; /* the rest is one batch */
    EXPECT(c, scenario_steer(&c->x, "promoteJobUpdate"));
    run_with_failover(c, 30 * SECOND);
    EXPECT_VERSIONS(c, "- 2 - 2");
}

static void a_move_to_full_agents_waits_for_one_of_them(struct cluster *c, uint64_t seed)
{
    run_in_rack_0(c, seed);
    occupy(c, 1, 1, CPUS);
    occupy(c, 2, 3, CPUS);
    deploy(c, (struct file){ .version = 2, .metadata = PER_AGENT, .where = IN_RACK(1), .batch = 1 + seed % 4 });
    run_with_failover(c, 80 * SECOND);
    EXPECT_VERSIONS(c, "1 - 1 -");
    EXPECT(c, strstr(attention(c), "does not fit on host"));

    kill_job(c, 2);
    run(c, 30 * SECOND);
    EXPECT_VERSIONS(c, "- - - 2");
    EXPECT(c, !is_updating(c));
}

static void a_move_fails_if_its_agents_are_lost(struct cluster *c, uint64_t seed)
{
    run_in_rack_0(c, seed);
    c->least = 2;
    deploy(c, (struct file){ .version = 2, .metadata = PER_AGENT, .where = IN_RACK(1), .watch_ms = MINUTE });
    run(c, 5 * SECOND);
    model_lose_agent(c->x.m, 1);
    model_lose_agent(c->x.m, 3);
    run_with_failover(c, 3 * MINUTE);
    EXPECT_VERSIONS(c, "1 - 1 -");
    EXPECT(c, !is_updating(c));
}

static void new_agents_stay_within_the_quota(struct cluster *c, uint64_t seed)
{
    run_in_rack_0(c, seed);
    scenario_set_quota(&c->x, 3);
    deploy(c, (struct file){ .version = 2, .metadata = PER_AGENT, .batch = 4 });
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, !is_updating(c) && count_launches(c, 2) == 3 && model_alive(c->x.m, 0) == 3);

    deploy(c, (struct file){ .version = 4, .metadata = PER_AGENT, .where = IN_RACK(0) });
    run(c, 30 * SECOND);

    /* With no quota to spare, an old instance makes way for each new one. */
    scenario_set_quota(&c->x, 2);
    c->least = 1;
    deploy(c, (struct file){ .version = 5, .metadata = PER_AGENT, .where = IN_RACK(1) });
    run_with_failover(c, 30 * SECOND);
    EXPECT_VERSIONS(c, "- 5 - 5");
}

static void a_failed_version_reaches_no_new_agent(struct cluster *c, uint64_t seed)
{
    run_in_rack_0(c, seed);
    deploy(c, (struct file){ .version = BROKEN, .metadata = PER_AGENT, .batch = 2, .keeps_failure = true });
    run_with_failover(c, 90 * SECOND);
    EXPECT(c, !is_updating(c));
    for (int i = 0; i < c->x.m->n_processes; i++) EXPECT(c, c->x.m->processes[i].agent % 2 == 0);
}

static void a_version_without_success_spreads_no_further(struct cluster *c, uint64_t seed)
{
    start(c, 2, seed);
    model_lose_agent(c->x.m, 1);
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT });
    run(c, 10 * SECOND);
    deploy(c, (struct file){ .version = 2, .metadata = PER_AGENT, .watch_ms = MINUTE });
    run(c, 10 * SECOND);
    EXPECT(c, scenario_steer(&c->x, "abortJobUpdate"));
    run_with_failover(c, SECOND);
    model_return_agent(c->x.m, 1, false);
    run(c, 90 * SECOND);
    EXPECT_VERSIONS(c, "2 1");

    /* Neither a rollback nor a revert returns to it. */
    deploy(c, (struct file){ .version = BROKEN, .metadata = PER_AGENT });
    run(c, 40 * SECOND);
    EXPECT_VERSIONS(c, "1 1");
    deploy(c, (struct file){ .version = 4, .metadata = PER_AGENT });
    run(c, 20 * SECOND);
    EXPECT(c, scenario_call(&c->x, "revertJob", ""));
    run(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "1 1");
}

static void a_full_agent_blocks_no_update_or_drain(struct cluster *c, uint64_t seed)
{
    start(c, 4, seed);
    occupy(c, 1, 3, CPUS);
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT "," ONE_DOWN });
    run(c, 10 * SECOND);
    c->least = 2;
    deploy(c, (struct file){ .version = 2, .metadata = PER_AGENT "," ONE_DOWN, .batch = 3 });
    run_with_failover(c, 50 * SECOND);
    EXPECT_VERSIONS(c, "2 2 2 -");
    EXPECT(c, !is_updating(c));

    scenario_drain(&c->x, 0, 3600);
    run_with_failover(c, 20 * SECOND);
    EXPECT(c, scenario_mode(&c->x, 0) == API_MAINTENANCE_MODE_DRAINED);
}

static void an_instance_stays_until_its_successor_fits(struct cluster *c, uint64_t seed)
{
    start(c, 3, seed);
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT });
    occupy(c, 1, 0, CPUS - 1);
    c->least = 2;
    deploy(c, (struct file){ .version = 2, .cpus = 2, .metadata = PER_AGENT });
    run_with_failover(c, 40 * SECOND);
    EXPECT_VERSIONS(c, "1 2 2");
    EXPECT(c, !is_updating(c) && count_launches(c, 1) == 3);

    kill_job(c, 1);
    run(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "2 2 2");
}

static void a_successor_may_preempt_for_its_room(struct cluster *c, uint64_t seed)
{
    start(c, 1, seed);
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT });
    run(c, 5 * SECOND);
    deploy(c, (struct file){ .job = 1, .instances = CPUS - 1, .is_preemptible = true });
    run(c, 10 * SECOND);
    deploy(c, (struct file){ .version = 2, .cpus = 2, .metadata = PER_AGENT });
    run(c, 6 * MINUTE);
    EXPECT_VERSIONS(c, "2");
}

static void a_job_at_its_quota_starts_on_the_same_agents(struct cluster *c, uint64_t seed)
{
    start(c, 3, seed);
    scenario_set_quota(&c->x, 2);
    model_lose_agent(c->x.m, (int)(seed % 3));
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT });
    run(c, 5 * SECOND);
    model_return_agent(c->x.m, (int)(seed % 3), false);
    run(c, 5 * SECOND);

    const char *before = versions(c);
    EXPECT(c, scenario_call(&c->x, "stopJob", ""));
    run_with_failover(c, 10 * SECOND);
    scenario_set_quota(&c->x, 1);
    EXPECT(c, !scenario_call(&c->x, "startJob", ""));
    scenario_set_quota(&c->x, 2);
    EXPECT(c, scenario_call(&c->x, "startJob", ""));
    run(c, 10 * SECOND);
    EXPECT_VERSIONS(c, before);
}

static void killall_ends_the_job_batch_by_batch(struct cluster *c, uint64_t seed)
{
    start(c, 2, seed);
    deploy(c, (struct file){ .version = 1, .metadata = PER_AGENT });
    run(c, 5 * SECOND);

    /* The JSON API has no such clients. */
    c->x.m->rig.options.explains_arguments = true;
    EXPECT(c, !scenario_call(&c->x, "killTasks", ",'instances':[0]"));
    c->x.m->rig.options.explains_arguments = false;

    EXPECT(c, scenario_call(&c->x, "killTasks", ",'instances':[0]"));
    run(c, 4 * MINUTE);
    EXPECT(c, !process_of(c, 0) && strstr(attention(c), "has killed instances"));
    run(c, 70 * SECOND);
    EXPECT_VERSIONS(c, "1 1");

    for (int i = 0; i < 2; i++) {
        EXPECT(c, scenario_call(&c->x, "killTasks", SCENARIO_TEXT(&c->x, ",'instances':[%d]", i)));
        run_with_failover(c, 10 * SECOND);
    }
    EXPECT(c, scenario_status(&c->x)->reason_code == API_JOB_REASON_ENDED && !model_alive(c->x.m, 0));
    EXPECT(c, scenario_call(&c->x, "startJob", ""));
    run(c, 10 * SECOND);
    EXPECT_VERSIONS(c, "1 1");
}

/* ---------------- surge ---------------- */

static void surge_keeps_the_spread(struct cluster *c, uint64_t seed)
{
    static const char *const policies[] = { "", "{'key':'aurora.placement','value':'SPREAD_RACKS'}",
                                            "{'key':'aurora.placement','value':'SPREAD_HOSTS'}" };
    start(c, 2, seed);
    for (int version = 4; version <= 9; version++) {
        deploy(c,
               (struct file){
                   .version = version, .instances = 2, .metadata = policies[seed % 3], .options = OPTION("surge", 1) });
        run(c, 20 * SECOND);
        c->least = 2;
        EXPECT_VERSIONS(c, SCENARIO_TEXT(&c->x, "%d %d", version, version));
    }
}

static void a_drain_with_surge_keeps_the_racks(struct cluster *c, uint64_t seed)
{
    start(c, 4, seed);
    deploy(c, (struct file){ .version = 1,
                             .instances = 2,
                             .metadata = "{'key':'aurora.placement','value':'SPREAD_RACKS'}",
                             .where = ONE_PER_HOST,
                             .options = OPTION("surge", 1) });
    run(c, 5 * SECOND);
    c->least = 2;
    int drained = process_of(c, 0)->agent;
    scenario_drain(&c->x, drained, 3600);
    run(c, 30 * SECOND);
    EXPECT(c, process_of(c, 0)->agent == (drained + 2) % 4 && model_alive(c->x.m, 0) == 2);
}

static void a_canary_is_alone_during_the_pause(struct cluster *c, uint64_t seed)
{
    start(c, 3, seed);
    deploy(c, (struct file){ .version = 1, .instances = 3 });
    run(c, 5 * SECOND);
    c->least = 3;
    deploy(c, (struct file){ .version = 2, .instances = 3, .options = OPTION("surge", 2) "," OPTION("canary", 1) });
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, scenario_status(&c->x)->awaits_promotion && model_alive(c->x.m, 0) == 3);
    EXPECT(c, scenario_steer(&c->x, "promoteJobUpdate"));
    run(c, 40 * SECOND);
    EXPECT_VERSIONS(c, "2 2 2");
}

/* The tasks of another job wait for the same place. */
static void an_extra_gives_its_place_to_the_instance(struct cluster *c, uint64_t seed)
{
    start(c, 3, seed);
    deploy(c, (struct file){
                  .version = 1, .instances = 2, .cpus = CPUS, .where = ONE_PER_HOST, .options = OPTION("surge", 1) });
    run(c, 5 * SECOND);
    scenario_drain(&c->x, process_of(c, 0)->agent, 3600);
    run(c, 3 * SECOND);
    deploy(c, (struct file){ .job = 1, .version = 1, .instances = 2, .cpus = CPUS });
    run_with_failover(c, 40 * SECOND);
    EXPECT(c, process_of(c, 0) && process_of(c, 1) && !process_of(c, 2) && !*attention(c));
}

static void updates_of_older_clients_keep_the_surge(struct cluster *c, uint64_t seed)
{
    start(c, 2, seed);
    deploy(c, (struct file){ .version = 1, .options = OPTION("surge", 1) });
    run(c, 5 * SECOND);
    c->least = 1;
    for (int version = 4; version <= 5; version++) {
        EXPECT(c, send_file(c, "startJobUpdate", (struct file){ .version = version }));
        run_with_failover(c, 20 * SECOND);
        EXPECT(c, !is_updating(c) && count_launches(c, version) == 2);
    }

    c->least = 0;
    EXPECT(c, send_file(c, "startJobUpdate", (struct file){ .version = 6, .options = OPTION("surge", 0) }));
    run(c, 20 * SECOND);
    EXPECT(c, count_launches(c, 6) == 1);
}

/* ---------------- attention ---------------- */

static void a_stuck_update_needs_attention(struct cluster *c, uint64_t seed)
{
    start(c, 2, seed);
    deploy(c, (struct file){ .version = 1, .options = OPTION("surge", 1) });
    run(c, 5 * SECOND);
    scenario_set_quota(&c->x, 1);
    deploy(c, (struct file){ .version = 2, .watch_ms = 2 * MINUTE, .options = OPTION("surge", 1) });
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, strstr(attention(c), "The update is stuck. Instance 0 cannot be stopped until the role has the quota"));

    /* A long watch is no reason. */
    scenario_set_quota(&c->x, 2);
    for (int i = 0; i < 30; i++) {
        run(c, 10 * SECOND);
        EXPECT(c, !*attention(c));
    }
    EXPECT(c, !is_updating(c));
}

static void a_stuck_drain_needs_attention(struct cluster *c, uint64_t seed)
{
    start(c, 1, seed);
    deploy(c, (struct file){ .version = 1, .options = OPTION("surge", 1) });
    run(c, 5 * SECOND);
    if (seed % 4 < 2) scenario_set_quota(&c->x, 1); /* then the job has nothing but running tasks */
    scenario_drain(&c->x, 0, 3600);
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, strstr(attention(c), "The drain of host0 is stuck. Instance 0 of web/prod/j0 cannot be stopped"));
    scenario_activate(&c->x, 0);
    run(c, SECOND);
    EXPECT(c, !*attention(c));
}

static void a_crashed_extra_needs_attention(struct cluster *c, uint64_t seed)
{
    start(c, 2, seed);
    deploy(c, (struct file){ .version = 1, .options = OPTION("surge", 1) });
    run(c, 5 * SECOND);
    scenario_drain(&c->x, process_of(c, 0)->agent, 3600);
    for (int i = 0; i < 100 && !process_of(c, 1); i++) model_run(c->x.m, 50);
    assert_non_null(process_of(c, 1));
    model_exit_now(c->x.m, process_of(c, 1), RIG_FAILED);
    EXPECT(c, strstr(attention(c), "Extra instance 1 has crashed."));
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, !*attention(c));
}

/* ---------------- the gate ---------------- */

static int count_kills(const struct cluster *c)
{
    int n = 0;
    for (int i = 0; i < c->x.m->n_processes; i++)
        n += !c->x.m->processes[i].job && c->x.m->processes[i].killed_ms != NOT_YET;
    return n;
}

static int64_t metric(const struct cluster *c, const char *name)
{
    return stat_get(stats_int(c->x.m->rig.stats, name));
}

static bool has_warned(const struct cluster *c, const char *text)
{
    const struct api_response *r = c->x.m->rig.reply;
    return r->n_details && strstr(r->details[r->n_details - 1].message.p, text);
}

static void start_with(struct cluster *c, int agents, uint64_t seed, struct file f)
{
    start(c, agents, seed);
    deploy(c, f);
    run(c, 15 * SECOND);
}

static void fail_health_check(struct cluster *c, int instance)
{
    struct str id = process_of(c, instance)->task_id;
    rig_status_of(&c->x.m->rig,
                  &(struct status_update){ .task_id = id, .state = RIG_RUNNING, .reason = -1, .health = HEALTH_BAD });
}

static void a_version_without_room_stops_nothing(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1 });
    occupy(c, 1, 0, 2);
    deploy(c, (struct file){ .version = 2, .cpus = 3, .options = OPTION("progress_deadline_ms", 30000) });
    run_with_failover(c, 10 * SECOND);
    EXPECT(c, strstr(attention(c), "no agent can take its next task. With 3 CPUs"));
    EXPECT(c, metric(c, "blocked_successors") == 1 && metric(c, "blocked_successors_ram_mb") == 1);
    EXPECT(c, scenario_call(&c->x, "explain", "") && has_warned(c, "With 3 CPUs"));
    run(c, 30 * SECOND);
    EXPECT(c, !is_updating(c) && !count_kills(c) && !metric(c, "blocked_successors"));

    deploy(c, (struct file){ .version = 2, .cpus = 3 });
    run(c, 10 * SECOND);
    kill_job(c, 1);
    run(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "2");
}

static void a_user_may_go_ahead(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 2 });
    deploy(c, (struct file){ .version = 2, .instances = 2, .cpus = CPUS + 1 });
    run(c, 10 * SECOND);
    const char *id = SCENARIO_TEXT(&c->x, "%s", scenario_status(&c->x)->update_id.p);
    EXPECT(c, model_call(c->x.m, "resumeJobUpdate", "{'key':{'job':" SCENARIO_JOB ",'id':'%s'},'evenIfBlocked':true}",
                         id));
    run_with_failover(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "1");
}

static void auroras_calls_warn_and_go_ahead(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 2 });
    EXPECT(c, send_file(c, "startJobUpdate", (struct file){ .version = 2, .instances = 2, .cpus = CPUS + 1 }));
    EXPECT(c, has_warned(c, "no agent can take the next task of web/prod/j0/0"));
    run_with_failover(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "1");
    EXPECT(c, model_call(c->x.m, "drainHosts", "{'hosts':{'hostNames':['host0']}}"));
    EXPECT(c, has_warned(c, "no agent can take the next task of web/prod/j0/1"));
    run(c, 5 * SECOND);
    EXPECT_VERSIONS(c, "-");
}

static void no_removal_goes_before_the_promotion(struct cluster *c, uint64_t seed)
{
    start_with(c, 2, seed, (struct file){ .version = 4, .instances = 4, .cpus = 2 });
    struct file f = { .version = 2, .instances = 2, .cpus = 4, .options = OPTION("canary", 1) };
    EXPECT(c, send_file(c, "planJob", f) && has_warned(c, "no agent can take"));
    deploy(c, f);
    run_with_failover(c, 20 * SECOND);
    EXPECT(c, !count_kills(c) && *attention(c));
}

static void a_job_that_never_fitted_shrinks_batch_by_batch(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 8 });
    c->least = 3;
    deploy(c, (struct file){ .version = 2, .instances = 3 });
    run_with_failover(c, MINUTE);
    EXPECT_VERSIONS(c, "222");
}

static void a_drain_waits_for_room_until_its_timeout(struct cluster *c, uint64_t seed)
{
    start_with(c, 2, seed, (struct file){ .version = 1, .instances = 2, .where = ONE_PER_HOST });
    scenario_drain(&c->x, 0, 40);
    run_with_failover(c, 25 * SECOND);
    EXPECT(c, !count_kills(c) && strstr(attention(c), "The drain of host0 is stuck."));
    run(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "- 1");

    /* An instance that stays down holds back no drain. */
    fail_health_check(c, process_of(c, 0) ? 0 : 1);
    scenario_drain(&c->x, 1, 3600);
    run(c, 25 * SECOND);
    EXPECT_VERSIONS(c, "- -");
}

static void drains_watch_each_replacement(struct cluster *c, uint64_t seed)
{
    start_with(c, 3, seed, (struct file){ .version = 1, .instances = 3, .watch_ms = MINUTE, .metadata = ONE_DOWN });
    c->least = 2;
    scenario_drain(&c->x, 0, 3600);
    scenario_drain(&c->x, 1, 3600);
    run(c, 10 * SECOND);
    EXPECT(c, count_kills(c) == 1);
    run_with_failover(c, 20 * SECOND);
    EXPECT_VERSIONS(c, "- - 111");
}

static void a_restart_keeps_the_budget_unless_it_has_a_size(struct cluster *c, uint64_t seed)
{
    start_with(c, 2, seed,
               (struct file){ .version = 1,
                              .instances = 3,
                              .metadata = ONE_DOWN,
                              .where = ONE_PER_HOST,
                              .options = OPTION("progress_deadline_ms", 30000) });
    EXPECT(c, scenario_call(&c->x, "restartJob", ""));
    run_with_failover(c, 10 * SECOND);
    EXPECT(c, strstr(scenario_status(&c->x)->restart_summary.p, "without exceeding max_unavailable"));
    run(c, 30 * SECOND);
    EXPECT(c, !count_kills(c) && scenario_status(&c->x)->restarts->state == API_RESTART_STATE_ABORTED);

    EXPECT(c, scenario_call(&c->x, "restartJob", ",'settings':{'batchSize':2}"));
    run(c, SECOND);
    EXPECT(c, count_kills(c) == 2);
}

static void a_restart_begins_with_the_unhealthy_instance(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 3, .metadata = ONE_DOWN });
    fail_health_check(c, 1);
    EXPECT(c, scenario_call(&c->x, "restartJob", ""));
    run_with_failover(c, MINUTE);
    EXPECT(c, count_kills(c) == 3 && scenario_status(&c->x)->restarts->restarted == 3);
}

static void an_update_counts_what_a_restart_has_stopped(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 2 });
    c->least = 1;
    EXPECT(c, scenario_call(&c->x, "restartShards", ",'shardIds':[1]"));
    deploy(c, (struct file){ .version = 2, .instances = 2 });
    run_with_failover(c, MINUTE);
    EXPECT_VERSIONS(c, "22");
}

static void a_cron_run_stays_until_the_next_can_start(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .is_cron = true });
    for (int i = 0; i < 12 && !process_of(c, 0); i++) run(c, 5 * SECOND);
    deploy(c, (struct file){ .version = 2, .cpus = CPUS + 1, .is_cron = true });
    run_with_failover(c, 70 * SECOND);
    EXPECT(c, !count_kills(c) && strstr(attention(c), "The next run is stuck."));

    deploy(c, (struct file){ .version = 4, .cpus = CPUS, .is_cron = true });
    run(c, 30 * SECOND);
    EXPECT(c, count_launches(c, 4) && !count_launches(c, 2));
}

/* ---------------- broken instances ---------------- */

static void pass_health_check(struct cluster *c, int instance)
{
    struct status_update passed = { .state = RIG_RUNNING, .source = -1, .reason = -1, .health = HEALTH_GOOD };
    passed.task_id = process_of(c, instance)->task_id;
    rig_status_of(&c->x.m->rig, &passed);
}

/* The instances of j0's launches from the n-th on, such as "120". */
static const char *launch_order(struct cluster *c, int n)
{
    const char *text = "";
    for (const struct model_process *p = c->x.m->processes + n; p < c->x.m->processes + c->x.m->n_processes; p++)
        if (!p->job) text = SCENARIO_TEXT(&c->x, "%s%d", text, p->instance);
    return text;
}

static void the_last_healthy_instance_goes_last(struct cluster *c, uint64_t seed)
{
    struct file f = { .version = 1, .instances = 3, .metadata = seed % 3 ? NULL : ONE_DOWN };
    start_with(c, 1, seed, f);
    c->least = 2;
    fail_health_check(c, 1);
    fail_health_check(c, 2);
    f.version = 2;
    if (seed % 4 < 2)
        deploy(c, f);
    else
        EXPECT(c, scenario_call(&c->x, "restartJob", ""));
    run_with_failover(c, MINUTE);
    EXPECT(c, !strcmp(launch_order(c, 3), "120"));
}

static void the_canary_is_the_broken_instance(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 3 });
    fail_health_check(c, 2);
    deploy(c, (struct file){ .version = 2, .instances = 3, .options = OPTION("canary", 1) });
    run_with_failover(c, MINUTE);
    EXPECT(c, !strcmp(launch_order(c, 3), "2") && scenario_status(&c->x)->awaits_promotion);
}

static void a_rollback_begins_with_the_broken_instance(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 3 });
    deploy(c, (struct file){ .version = 2, .instances = 3, .options = OPTION("canary", 2) });
    run(c, 30 * SECOND);
    fail_health_check(c, 0);
    EXPECT(c, scenario_steer(&c->x, "rollbackJobUpdate"));
    run_with_failover(c, MINUTE);
    EXPECT(c, !strcmp(launch_order(c, 5), "01") && !is_updating(c));
}

static void a_pending_instance_does_not_delay_the_others(struct cluster *c, uint64_t seed)
{
    start_with(c, 2, seed, (struct file){ .version = 2, .instances = 3, .where = ONE_PER_HOST });
    deploy(c, (struct file){ .version = 1, .instances = 3, .where = ONE_PER_HOST });
    run_with_failover(c, MINUTE);
    EXPECT_VERSIONS(c, "1 1");
}

static void only_sustained_failure_ends_the_protection(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1 });
    scenario_drain(&c->x, 0, 3600);
    run(c, 10 * SECOND);
    for (int i = 0; i < 3; i++) {
        fail_health_check(c, 0);
        run_with_failover(c, 5 * SECOND);
        EXPECT(c, !count_kills(c));
        if (count_kills(c)) return;
        pass_health_check(c, 0);
    }

    fail_health_check(c, 0);
    run(c, 30 * SECOND);
    EXPECT_VERSIONS(c, "-");
}

static void one_failed_check_does_not_lift_the_budget(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 3, .metadata = ONE_DOWN });
    c->least = 2;
    for (int i = 0; i < 3; i++) fail_health_check(c, i);
    deploy(c, (struct file){ .version = 2, .instances = 3, .batch = 3, .metadata = ONE_DOWN });
    run(c, 18 * SECOND);
    EXPECT_VERSIONS(c, "222");
}

static void only_a_second_crash_outweighs_spreading(struct cluster *c, uint64_t seed)
{
    start_with(c, 2, seed, (struct file){ .version = 1, .instances = 2 });
    model_exit_now(c->x.m, process_of(c, 0), RIG_FAILED);
    run(c, 10 * SECOND);
    EXPECT_VERSIONS(c, "1 1");

    model_exit_now(c->x.m, process_of(c, 0), RIG_FAILED);
    run(c, MINUTE);
    EXPECT(c, strstr(versions(c), "11"));
}

static void an_update_returns_to_the_agent_of_one_crash(struct cluster *c, uint64_t seed)
{
    start(c, 2, seed);
    deploy(c, (struct file){ .version = 1, .instances = 2, .watch_ms = MINUTE });
    run(c, 8 * SECOND);
    model_exit_now(c->x.m, process_of(c, 0), RIG_FAILED);
    run(c, 10 * SECOND);
    deploy(c, (struct file){ .version = 2, .instances = 2 });
    run(c, 30 * SECOND);
    EXPECT_VERSIONS(c, "2 2");
}

/* ---------------- restarts with surge ---------------- */

static void a_restart_keeps_all_instances_up(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .instances = 2, .options = OPTION("surge", 1) });
    c->least = 2;
    EXPECT(c, scenario_call(&c->x, "restartJob", seed % 3 ? "" : ",'settings':{'timeoutMs':120000}"));
    run_with_failover(c, MINUTE);
    EXPECT(c, !strcmp(launch_order(c, 2), "201") && scenario_status(&c->x)->restarts->restarted == 2);
    EXPECT_VERSIONS(c, "11");
}

static void expect_restart_without_surge(struct cluster *c, const char *why)
{
    run_with_failover(c, 30 * SECOND);
    const struct api_job_restart *r = scenario_status(&c->x)->restarts;
    EXPECT(c, r->state == API_RESTART_STATE_COMPLETED && strstr(or_empty(r->without_surge.p), why));
    EXPECT_VERSIONS(c, "1");
}

static void restart_and_crash_extra(struct cluster *c, const char *arguments)
{
    EXPECT(c, scenario_call(&c->x, "restartJob", arguments));
    for (int i = 0; i < 1000 && !process_of(c, 1); i++) model_run(c->x.m, 10);
    assert_non_null(process_of(c, 1));
    model_exit_now(c->x.m, process_of(c, 1), RIG_FAILED);

    /* A new leader does not know that the agent works, and overlooks the first failure there. */
    for (int i = 0; i < 500 && !process_of(c, 1); i++) model_run(c->x.m, 10);
    if (process_of(c, 1)) model_exit_now(c->x.m, process_of(c, 1), RIG_FAILED);
}

static void a_restart_needs_no_room_for_its_extra(struct cluster *c, uint64_t seed)
{
    start_with(c, 1, seed, (struct file){ .version = 1, .options = OPTION("surge", 1) });
    EXPECT(c, scenario_call(&c->x, "restartJob", ",'settings':{'batchSize':1}"));
    expect_restart_without_surge(c, "batch size");
    EXPECT(c, scenario_call(&c->x, "restartJob", ",'settings':{'timeoutMs':4000}"));
    expect_restart_without_surge(c, "timeout");

    /* Only with consent does it go on after a failure of the extra. */
    const struct model_process *working = process_of(c, 0);
    restart_and_crash_extra(c, "");
    run_with_failover(c, 30 * SECOND);
    EXPECT(c, scenario_status(&c->x)->restarts->state == API_RESTART_STATE_ABORTED && model_serves(working));
    restart_and_crash_extra(c, ",'settings':{'evenIfBlocked':true}");
    expect_restart_without_surge(c, "has failed");

    scenario_set_quota(&c->x, 1);
    EXPECT(c, scenario_call(&c->x, "restartJob", ""));
    expect_restart_without_surge(c, "quota");

    scenario_set_quota(&c->x, 100);
    occupy(c, 1, 0, CPUS - 1);
    EXPECT(c, scenario_call(&c->x, "restartJob", ""));
    expect_restart_without_surge(c, "fits");
}

static void a_restart_passes_a_blocked_instance(struct cluster *c, uint64_t seed)
{
    start_with(c, 2, seed,
               (struct file){ .version = 1, .instances = 2, .where = ONE_PER_HOST, .options = OPTION("surge", 1) });
    scenario_drain(&c->x, process_of(c, 0)->agent, 3600);
    EXPECT(c, scenario_call(&c->x, "restartJob", ""));
    run_with_failover(c, MINUTE);
    EXPECT(c, !strcmp(launch_order(c, 2), "1") && count_kills(c) == 1);
}

/* ---------------- running the cases ---------------- */

struct update_case {
    void (*play)(struct cluster *c, uint64_t seed);
};

static void run_seed(uint64_t seed, char why[256], void *arg)
{
    struct cluster c = { .x = { .why = why, .check_tick = check_tick }, .has_failover = seed % 2 };
    ((const struct update_case *)arg)->play(&c, seed);
    arena_release(&c.x.texts);
    model_free(c.x.m);
}

static void run_case(void **state)
{
    (void)seeds_run(run_seed, *state);
}

/* clang-format off */
#define CASE(f) { .name = #f, .test_func = run_case, .initial_state = &(struct update_case){ f } }
/* clang-format on */

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    const struct CMUnitTest tests[] = {
        CASE(a_broken_version_on_other_agents_stops_nothing),
        CASE(new_agents_count_as_canaries),
        CASE(a_move_to_full_agents_waits_for_one_of_them),
        CASE(a_move_fails_if_its_agents_are_lost),
        CASE(new_agents_stay_within_the_quota),
        CASE(a_failed_version_reaches_no_new_agent),
        CASE(a_version_without_success_spreads_no_further),
        CASE(a_full_agent_blocks_no_update_or_drain),
        CASE(an_instance_stays_until_its_successor_fits),
        CASE(a_successor_may_preempt_for_its_room),
        CASE(a_job_at_its_quota_starts_on_the_same_agents),
        CASE(killall_ends_the_job_batch_by_batch),
        CASE(surge_keeps_the_spread),
        CASE(a_drain_with_surge_keeps_the_racks),
        CASE(a_canary_is_alone_during_the_pause),
        CASE(an_extra_gives_its_place_to_the_instance),
        CASE(updates_of_older_clients_keep_the_surge),
        CASE(a_stuck_update_needs_attention),
        CASE(a_stuck_drain_needs_attention),
        CASE(a_crashed_extra_needs_attention),
        CASE(a_version_without_room_stops_nothing),
        CASE(a_user_may_go_ahead),
        CASE(auroras_calls_warn_and_go_ahead),
        CASE(no_removal_goes_before_the_promotion),
        CASE(a_job_that_never_fitted_shrinks_batch_by_batch),
        CASE(a_drain_waits_for_room_until_its_timeout),
        CASE(drains_watch_each_replacement),
        CASE(a_restart_keeps_the_budget_unless_it_has_a_size),
        CASE(a_restart_begins_with_the_unhealthy_instance),
        CASE(an_update_counts_what_a_restart_has_stopped),
        CASE(a_cron_run_stays_until_the_next_can_start),
        CASE(the_last_healthy_instance_goes_last),
        CASE(the_canary_is_the_broken_instance),
        CASE(a_rollback_begins_with_the_broken_instance),
        CASE(a_pending_instance_does_not_delay_the_others),
        CASE(only_sustained_failure_ends_the_protection),
        CASE(one_failed_check_does_not_lift_the_budget),
        CASE(only_a_second_crash_outweighs_spreading),
        CASE(an_update_returns_to_the_agent_of_one_crash),
        CASE(a_restart_keeps_all_instances_up),
        CASE(a_restart_needs_no_room_for_its_extra),
        CASE(a_restart_passes_a_blocked_instance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
