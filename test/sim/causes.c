/* Every cause of a stop in one full cluster: updates, rollbacks, restarts, drains, overlapping cron runs and
 * preemption, beside waiting tasks of each tier. Secrets come and go, agents break and reboot, and leaders fail.
 *
 * A run is a series of episodes: a few actions that overlap, and then a rest. lib/stops.h judges each stop. At rest:
 *
 *   agree   plans, explain and placement agree
 *   holds   room stays unused only for an instance that could start; every wait has a true reason, and ends with it
 *
 * With TRACE=1 the calls, the faults and the scheduler's log are printed. */
#include "core/base/logline.h"
#include "core/jobspec/jobspec.h"
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/stops.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { TICK_MS = 100, SECOND = 1000, REST_MS = 40 * SECOND, SECRET_NEWS_MS = 3 * SECOND };
enum { EPISODES = 8, AGENT_CPUS = 8, QUEUE_TASKS = VOLUME_AGENTS * AGENT_CPUS + 1, NO_AGENT = -1 };

enum job_index { DATABASE, DAEMON, PROXY, WEB, API, CRON, QUEUE, SPARE, URGENT, PROBE, SERVICES = CRON };
enum variant { SAME_SIZE, LARGER, TOO_LARGE, NOWHERE };

static const struct {
    struct judged_job judged;
    const char *fields;
} jobs[STOPS_JOBS] = {
    [DATABASE] = { { "database", 3, .is_bound = true }, "'instances':3,'data':{'size':100}" },
    [DAEMON] = { { "daemon", VOLUME_AGENTS, .is_bound = true }, "'instances':'per agent'" },
    [PROXY] = { { "proxy", 2, .has_limit = true }, "'instances':2,'ports':{'http':{'host':8080}}" },
    [WEB] = { { "web", 3, .has_limit = true }, "'instances':3" },
    [API] = { { "api", 2, .has_limit = true }, "'instances':2" },
    [CRON] = { { "cron", 1 }, "'cron':'*/2 * * * *','overlap':'kill'" },
    [QUEUE] = { { "queue" } },
    [SPARE] = { { "spare" } },
    [URGENT] = { { "urgent", .is_production = true } },
    [PROBE] = { { "probe" } },
};

struct run {
    struct volume_agents *m;
    struct stops judge;
    int n_versions, queue_cpus;
    enum variant variants[STOPS_JOBS]; /* as last deployed */
    bool has_varied[STOPS_JOBS];       /* a rollback may return to any earlier variant */
    bool lacks_secret[STOPS_JOBS];     /* each job up to CRON has a secret of its own name */
    struct secret_read read;           /* the open one; id 0: none */
    int drained, broken;               /* agents, or NO_AGENT */
};

#define TEXT(r, ...) (arena_strf(&(r)->m->arena, __VA_ARGS__).p)

static int draw(struct run *r, int n)
{
    return (int)rng_below(&r->m->rng, (uint64_t)n);
}

static void trace(const struct run *r, const char *text)
{
    if (getenv("TRACE")) printf("%lld %s\n", (long long)r->m->rig.now_ms, text);
}

static const char *name_of(int job)
{
    return jobs[job].judged.name;
}

/* ---------------- the world ---------------- */

static void observe(const struct effect *e, void *run)
{
    struct run *r = run;
    for (int i = r->judge.n_seen; i < r->m->n_processes; i++)
        if (r->m->processes[i].agent == r->broken) volume_agents_exit(&r->m->processes[i], RIG_FAILED);
    stops_observe(&r->judge, e);

    if (e->type != EFFECT_SECRETS) return;
    r->read = (struct secret_read){ .id = e->secrets->id };
    r->read.secrets = secret_list_copy(e->secrets->secrets, &r->m->arena);
}

static void complete_read(struct run *r)
{
    struct secret_read result = r->read;
    r->read.id = 0;
    assert_int_equal(result.secrets.n, 1);
    result.secrets.v[0].value = STR("value");
    for (int job = 0; job <= CRON; job++)
        if (r->lacks_secret[job] && str_eq(result.secrets.v[0].name, str_c(name_of(job))))
            result.error = str_c(TEXT(r, "Secret web/%s is missing", name_of(job)));
    rig_step(&r->m->rig, &(struct sched_event){ .type = EV_SECRETS, .secrets = &result });
}

static void pass_time(struct run *r, int64_t ms)
{
    for (; ms > 0 && !r->m->why[0]; ms -= TICK_MS) {
        while (r->read.id) complete_read(r);
        volume_agents_run(r->m, TICK_MS);
        stops_check_debts(&r->judge);
    }
}

static void come_to_rest(struct run *r)
{
    int64_t give_up_ms = r->m->rig.now_ms + 20 * (int64_t)REST_MS;
    pass_time(r, REST_MS);
    while (r->m->rig.now_ms < r->judge.changed_ms + REST_MS || r->m->rig.now_ms < r->m->failover_ms + REST_MS) {
        volume_agents_require(r->m, r->m->rig.now_ms < give_up_ms, "the cluster never comes to rest");
        if (r->m->why[0]) return;
        pass_time(r, SECOND);
    }
    trace(r, "at rest");
}

static int count_free_cpus(const struct run *r, int agent)
{
    int cpus = AGENT_CPUS;
    for (int i = 0; i < r->m->n_processes; i++)
        if (r->m->processes[i].is_alive && r->m->processes[i].agent == agent) cpus -= r->m->processes[i].cpus;
    return cpus;
}

static bool runs_completely(struct run *r, int job)
{
    for (int i = 0; i < jobs[job].judged.instances; i++)
        if (!stops_process(&r->judge, &r->judge.jobs[job], i)) return false;
    return true;
}

/* ---------------- requests ---------------- */

/* In this file, ' stands for " in JSON. */
static struct str with_double_quotes(struct run *r, const char *text)
{
    struct str json = arena_str(&r->m->arena, str_c(text));
    for (char *quote = (char *)json.p; (quote = strchr(quote, '\''));) *quote = '"';
    return json;
}

/* Returns whether the response is OK. A call may read secrets before it responds. */
static bool call(struct run *r, const char *method, const void *args, const char *shown)
{
    struct rig *rig = &r->m->rig;
    if (r->m->has_crashed) volume_agents_fail_over(r->m, NULL);
    int crash_percent = r->m->crash_percent;
    r->m->crash_percent = 0;
    for ((void)rig_call(rig, method, args); !rig->reply; rig_run(rig, 1))
        if (r->read.id) complete_read(r);
    r->m->crash_percent = crash_percent;

    if (strcmp(method, "getJobStatus") != 0) trace(r, TEXT(r, "%s %s: %s", method, shown, rig_answer(rig, rig->reply)));
    return rig->reply->response_code == API_RESPONSE_CODE_OK;
}

static bool call_json(struct run *r, const char *method, const char *arguments)
{
    const struct tdesc *desc = rig_method(method)->idl->args;
    void *args = arena_alloc(&r->m->arena, desc->size);
    struct str json = with_double_quotes(r, arguments);

    /* Not strictly, so that the simulation also runs on releases that lack an argument. */
    assert_int_equal(json_read(json.p, json.n, desc, args, &r->m->arena, 0, NULL), 0);
    return call(r, method, args, json.p);
}

static const char *key_of(struct run *r, int job)
{
    return TEXT(r, "'job':{'role':'web','environment':'prod','name':'%s'}", name_of(job));
}

static bool call_on_job(struct run *r, const char *method, int job)
{
    return call_json(r, method, TEXT(r, "{%s}", key_of(r, job)));
}

static const struct api_job_status_result *status_of(struct run *r, int job)
{
    assert_true(call_on_job(r, "getJobStatus", job));
    return thrift_clone(&api_job_status_result_desc, r->m->rig.reply->result->job_status_result, &r->m->arena);
}

static bool is_changing(const struct api_job_status_result *status)
{
    return status->update_id.p || (status->n_restarts && status->restarts[0].state == API_RESTART_STATE_RUNNING);
}

/* `method` is applyJob, planJob or explain. */
static bool send_job(struct run *r, const char *method, int job, int cpus, const char *fields)
{
    const char *tier = r->judge.jobs[job].is_production ? "preferred" : "preemptible";
    if (job == SPARE) tier = "revocable";
    struct str file = with_double_quotes(
        r, TEXT(r, "{'job':'web/prod/%s','command':'v%d','tier':'%s','cpus':%d,'ram':%d,'disk':1,%s}", name_of(job),
                ++r->n_versions, tier, cpus, cpus * MODEL_MB_PER_CPU / 2, fields));
    struct jobspec spec;
    struct jobspec_report report = { .arena = &r->m->arena };
    if (!jobspec_read_file(file, &spec, &report)) fail_msg("%s", report.error.text.p);

    /* The agents count whole CPUs, so the executor of a task group gets nothing on top. */
    struct api_task_config *task = spec.job->task_config;
    for (uint32_t i = 0; i < task->n_resources; i++) {
        if (task->resources[i].has_num_cpus) task->resources[i].num_cpus = cpus;
        if (task->resources[i].has_ram_mb) task->resources[i].ram_mb = cpus * MODEL_MB_PER_CPU / 2;
    }

    struct api_deploy_request request = { .description = spec.job,
                                          .settings = spec.settings,
                                          .has_metadata = true,
                                          .metadata = spec.update_metadata,
                                          .n_metadata = spec.n_update_metadata };
    if (!strcmp(method, "explain"))
        return call(r, method, &(struct api_explain_args){ .description = spec.job }, file.p);
    if (!strcmp(method, "planJob")) return call(r, method, &(struct api_plan_job_args){ .request = &request }, file.p);
    return call(r, method, &(struct api_apply_job_args){ .request = &request }, file.p);
}

static bool send_version(struct run *r, const char *method, int job, enum variant variant)
{
    static const int cpus[] = { [SAME_SIZE] = 1, [LARGER] = 2, [TOO_LARGE] = AGENT_CPUS + 1, [NOWHERE] = 1 };
    const char *fields = TEXT(r, "%s,'secrets':{'TOKEN':'%s'}", jobs[job].fields, name_of(job));
    if (job != CRON) fields = TEXT(r, "%s,'update':{'watch':'2s'%s}", fields, job == API ? ",'surge':1" : "");
    if (jobs[job].judged.has_limit) fields = TEXT(r, "%s,'max_unavailable':1", fields);
    if (variant == NOWHERE) fields = TEXT(r, "%s,'where':{'rack':'none'}", fields);
    return send_job(r, method, job, cpus[variant], fields);
}

/* ---------------- actions ---------------- */

static void note_prospects(struct run *r, int job)
{
    r->judge.jobs[job].cannot_start = r->lacks_secret[job] || r->variants[job] >= TOO_LARGE;
}

static void excuse_all(struct run *r)
{
    for (int job = 0; job < STOPS_JOBS; job++) stops_excuse(&r->judge, &r->judge.jobs[job], 0);
}

static bool deploy(struct run *r, int job, enum variant variant)
{
    /* An instance that is down already may get a version for which its place is of no use. */
    if (variant != SAME_SIZE) stops_excuse(&r->judge, &r->judge.jobs[job], 0);

    /* A larger version may have preempted for a successor that is no longer wanted. */
    r->judge.victims_are_excused |= r->variants[job] == LARGER && variant != LARGER;
    r->judge.jobs[job].has_grown |= variant == LARGER;
    if (!send_version(r, "applyJob", job, variant)) return false;
    r->variants[job] = variant;
    r->has_varied[job] |= variant != SAME_SIZE;
    note_prospects(r, job);
    return true;
}

static void steer_update(struct run *r, const char *method, int job)
{
    struct str id = status_of(r, job)->update_id;
    if (!id.p) return;
    stops_excuse(&r->judge, &r->judge.jobs[job], 0);
    (void)call_json(r, method, TEXT(r, "{'key':{%s,'id':'%s'}}", key_of(r, job), id.p));
}

static void restart(struct run *r, int job)
{
    r->judge.jobs[job].n_restarts_asked++;
    if (!call_on_job(r, "restartJob", job)) r->judge.jobs[job].n_restarts_asked--;
}

static void toggle_secret(struct run *r, int job)
{
    r->lacks_secret[job] = !r->lacks_secret[job];
    trace(r, TEXT(r, "the secret of %s %s", name_of(job), r->lacks_secret[job] ? "goes" : "returns"));
    if (r->lacks_secret[job]) stops_excuse(&r->judge, &r->judge.jobs[job], SECRET_NEWS_MS);
    note_prospects(r, job);
}

static void toggle_drain(struct run *r, int agent)
{
    if (r->drained != NO_AGENT) {
        assert_true(call_json(r, "endMaintenance", TEXT(r, "{'hosts':{'hostNames':['host%d']}}", r->drained)));
        r->drained = NO_AGENT;
        r->judge.victims_are_excused = true;
        return;
    }
    excuse_all(r);
    r->drained = agent;
    assert_true(call_json(r, "slaDrainHosts",
                          TEXT(r,
                               "{'hosts':{'hostNames':['host%d']},'timeoutSecs':86400,"
                               "'defaultSlaPolicy':{'percentageSlaPolicy':{'percentage':95,'durationSecs':1}}}",
                               agent)));
}

static void reboot(struct run *r, int agent)
{
    excuse_all(r);
    if (agent != r->drained) stops_before_reboot(&r->judge, agent);
    for (int job = 0; job <= CRON; job++)
        if (r->lacks_secret[job] || r->variants[job] != SAME_SIZE) stops_excuse(&r->judge, &r->judge.jobs[job], 0);

    if (draw(r, 2)) {
        volume_agents_cut_power(r->m, agent);
        return;
    }
    volume_agents_lose(r->m, agent, false);
    pass_time(r, draw(r, 10 * SECOND));
    volume_agents_return(r->m, agent, draw(r, 2));
}

/* Production tasks come and go. Only beside services of their own tier are they enough to fill the cluster. */
static void toggle_urgent_tasks(struct run *r)
{
    if (call_on_job(r, "getJobStatus", URGENT) && status_of(r, URGENT)->active) {
        stops_excuse(&r->judge, &r->judge.jobs[URGENT], 0);
        assert_true(call_on_job(r, "killTasks", URGENT));
        return;
    }
    int instances = 1 + draw(r, r->judge.jobs[WEB].is_production ? 8 : 2);
    (void)send_job(r, "applyJob", URGENT, 2, TEXT(r, "'instances':%d", instances));
}

static void act(struct run *r, int job)
{
    static const enum variant variants[] = { SAME_SIZE, SAME_SIZE, SAME_SIZE, LARGER, LARGER, TOO_LARGE, NOWHERE };
    int dice = draw(r, 100), agent = draw(r, VOLUME_AGENTS);
    if (dice < 26) {
        (void)deploy(r, job, variants[draw(r, sizeof(variants) / sizeof(*variants))]);
    } else if (dice < 36) {
        steer_update(r, draw(r, 3) ? "rollbackJobUpdate" : "abortJobUpdate", job);
    } else if (dice < 52) {
        restart(r, job);
    } else if (dice < 60) {
        toggle_secret(r, job);
    } else if (dice < 70) {
        toggle_drain(r, agent);
    } else if (dice < 77) {
        toggle_urgent_tasks(r);
    } else if (dice < 82) {
        struct model_process *p = stops_process(&r->judge, &r->judge.jobs[job], draw(r, STOPS_INSTANCES));
        if (p) trace(r, TEXT(r, "%s crashes", p->instance.p));
        if (p) volume_agents_exit(p, RIG_FAILED);
    } else if (dice < 86) {
        trace(r, TEXT(r, "a%d breaks", agent));
        r->broken = agent;
    } else if (dice < 92) {
        reboot(r, agent);
    } else {
        volume_agents_fail_over(r->m, NULL);
    }
}

/* ---------------- checks at rest ---------------- */

static void check_reasons(struct run *r, int job)
{
    const struct api_job_status_result *status = status_of(r, job);
    const char *said = TEXT(r, "%s %.*s %.*s", status->summary.p, STR_ARG(status->update_waiting_for),
                            is_changing(status) && !status->update_id.p ? (int)status->restart_summary.n : 0,
                            status->restart_summary.n ? status->restart_summary.p : "");
    trace(r, TEXT(r, "%s: %s", name_of(job), said));
    if (strstr(said, "is missing") && !r->lacks_secret[job])
        stops_violate(&r->judge, "holds", "%s has its secret, but: %s", name_of(job), said);
    if (status->update_id.p && !status->update_waiting_for.n)
        stops_violate(&r->judge, "holds", "the update of %s waits without a reason", name_of(job));

    if (!status->pending_task_id.p || r->lacks_secret[job]) return;
    assert_true(call_json(r, "explain", TEXT(r, "{'taskId':'%s'}", status->pending_task_id.p)));
    const struct api_explain_result *e = r->m->rig.reply->result->explain_result;
    if (e->fitting) stops_violate(&r->judge, "agree", "%s stays pending, but: %s", name_of(job), e->summary.p);
}

/* Free resources may add up for an instance that does not run, unless it could not start anyway. Even then an
 * update keeps them for its rollback. */
static void check_unused_room(struct run *r)
{
    for (int job = 0; job <= CRON; job++)
        if (!runs_completely(r, job) && (!r->lacks_secret[job] || status_of(r, job)->update_id.p)) return;
    for (int agent = 0; agent < VOLUME_AGENTS; agent++)
        if (agent != r->drained && count_free_cpus(r, agent) >= r->queue_cpus)
            stops_violate(&r->judge, "holds", "%d CPUs of a%d are kept for no one", count_free_cpus(r, agent), agent);
}

static void check_plan_of_new_job(struct run *r)
{
    assert_true(send_job(r, "planJob", PROBE, 1, "'instances':1"));
    bool planned = r->m->rig.reply->result->plan_job_result->placement->placeable > 0;
    assert_true(send_job(r, "explain", PROBE, 1, "'instances':1"));
    bool explained = r->m->rig.reply->result->explain_result->fitting > 0;

    int n_before = r->m->n_processes;
    const struct model_process *cron_run = stops_process(&r->judge, &r->judge.jobs[CRON], 0);
    assert_true(send_job(r, "applyJob", PROBE, 1, "'instances':1"));
    pass_time(r, 8 * (int64_t)SECOND);
    bool placed = stops_process(&r->judge, &r->judge.jobs[PROBE], 0) != NULL;

    /* A cron run may have begun meanwhile, or have been killed for a smaller one. */
    bool was_alone = r->m->n_processes == n_before + placed && (!cron_run || cron_run->is_alive);
    if (planned != explained || (was_alone && planned != placed))
        stops_violate(&r->judge, "agree", "room for a new job: plan %d, explain %d, placement %d", planned, explained,
                      placed);
    assert_true(call_on_job(r, "killTasks", PROBE));
    pass_time(r, 5 * (int64_t)SECOND);
}

/* An update for which the plan sees no obstacle completes. */
static void check_plan_of_update(struct run *r, int job, enum variant variant)
{
    if (is_changing(status_of(r, job)) || !send_version(r, "planJob", job, variant)) return;
    const struct api_plan_job_result *plan = r->m->rig.reply->result->plan_job_result;
    if (plan->rejection.p || plan->extras_obstacle.p || r->m->rig.reply->n_details) return;
    if (plan->placement->placeable < plan->placement->needed) return;

    assert_true(deploy(r, job, variant));
    come_to_rest(r);
    const struct api_job_status_result *status = status_of(r, job);
    if (status->update_id.p)
        stops_violate(&r->judge, "agree", "the plan had room for %s, but: %.*s", name_of(job),
                      STR_ARG(status->update_waiting_for));
}

/* ---------------- runs ---------------- */

static void run_episode(struct run *r)
{
    int focus = draw(r, CRON + 1); /* so that causes meet in one job */
    r->m->crash_percent = draw(r, 3) ? 0 : 5;
    for (int n = 2 + draw(r, 4); n && !r->m->why[0]; n--) {
        act(r, draw(r, 3) ? focus : draw(r, CRON + 1));
        pass_time(r, draw(r, draw(r, 2) ? SECOND : 8 * SECOND));
    }
    pass_time(r, 10 * (int64_t)SECOND);
    r->m->crash_percent = 0;
    r->broken = NO_AGENT;
    come_to_rest(r);
    if (r->m->why[0]) return;

    stops_check_victims_at_rest(&r->judge);
    for (int job = 0; job <= SPARE; job++) check_reasons(r, job);
    check_unused_room(r);
    if (draw(r, 2))
        check_plan_of_new_job(r);
    else
        check_plan_of_update(r, focus % SERVICES, draw(r, 3) ? SAME_SIZE : LARGER);
    if (draw(r, 2)) steer_update(r, "rollbackJobUpdate", focus);
}

/* Every obstacle goes. What has only waited for that must complete by itself. */
static void check_that_waits_end(struct run *r)
{
    if (r->drained != NO_AGENT) toggle_drain(r, r->drained);
    for (int job = QUEUE; job <= URGENT; job++) (void)call_on_job(r, "killTasks", job);
    for (int job = 0; job <= CRON; job++) {
        if (r->lacks_secret[job]) toggle_secret(r, job);
        if (!r->has_varied[job] && !r->judge.jobs[job].has_grown) continue;
        steer_update(r, "abortJobUpdate", job);
        assert_true(deploy(r, job, SAME_SIZE));
    }
    come_to_rest(r);

    for (int job = 0; job < SERVICES; job++) {
        const struct api_job_status_result *status = status_of(r, job);
        if (is_changing(status) || !runs_completely(r, job))
            stops_violate(&r->judge, "holds", "%s still waits: %s %.*s", name_of(job), status->summary.p,
                          STR_ARG(status->update_waiting_for));
    }
}

static void start(struct run *r, uint64_t seed, char why[256])
{
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    config.has_mesos_role = true;
    config.enable_update_affinity = seed % 5 == 0;

    /* Every delay is shorter than a rest. */
    config.initial_flapping_task_delay = config.preemption_delay = 5 * (int64_t)SECOND;
    config.preemption_slot_search_interval = config.preemption_slot_search_initial_delay = 5 * (int64_t)SECOND;
    config.max_flapping_task_delay = config.max_schedule_penalty = 10 * (int64_t)SECOND;
    config.mass_failure_max_tasks = config.mass_failure_max_agents = 0;

    *r = (struct run){ .drained = NO_AGENT, .broken = NO_AGENT };
    r->m = r->judge.m = volume_agents_new(seed, &config, AGENT_CPUS, why);
    r->m->rig.compares_seldom = true;
    r->m->observe = observe;
    r->m->observer = r;
    for (int job = 0; job < STOPS_JOBS; job++) r->judge.jobs[job] = jobs[job].judged;
    assert_true(call_json(
        r, "setQuota", "{'ownerRole':'web','quota':{'resources':[{'numCpus':200},{'ramMb':200000},{'diskMb':9000}]}}"));
    pass_time(r, 2 * (int64_t)SECOND);
}

static void fill_cluster(struct run *r)
{
    bool is_production = draw(r, 2);
    for (int job = 0; job <= CRON; job++) {
        r->judge.jobs[job].is_production = is_production;
        assert_true(deploy(r, job, SAME_SIZE));
    }
    assert_true(call_on_job(r, "startCronJob", CRON));
    pass_time(r, 10 * (int64_t)SECOND);

    /* Larger waiting tasks leave gaps, into which instances can grow or move. */
    r->queue_cpus = 1 + draw(r, 3);
    assert_true(
        send_job(r, "applyJob", QUEUE, r->queue_cpus, TEXT(r, "'instances':%d", QUEUE_TASKS / r->queue_cpus + 1)));
    assert_true(send_job(r, "applyJob", SPARE, 1, "'instances':2"));
    pass_time(r, 10 * (int64_t)SECOND);
}

struct totals {
    int n_paid, n_excused;
};

static void run_seed(uint64_t seed, char why[256], void *arg)
{
    struct totals *totals = arg;
    struct run r;
    start(&r, seed, why);
    fill_cluster(&r);
    for (int i = 0; i < EPISODES && !why[0]; i++) run_episode(&r);
    if (!why[0]) check_that_waits_end(&r);
    totals->n_paid += r.judge.n_paid;
    totals->n_excused += r.judge.n_excused;
    volume_agents_free(r.m);
}

static void no_cause_takes_a_service_down(void **state)
{
    (void)state;
    struct totals totals = { 0 };
    uint64_t seeds = seeds_run(run_seed, &totals);
    print_message("%u seeds: %d stopped instances started again, %d were excused\n", (unsigned)seeds, totals.n_paid,
                  totals.n_excused);
    assert_true(totals.n_paid > 0);
}

/* ---------------- scenarios ---------------- */

static char violation[256];

static int set_up(void **state)
{
    static struct run r;
    violation[0] = '\0';
    start(&r, 1, violation);
    *state = &r;
    return 0;
}

static int tear_down(void **state)
{
    volume_agents_free(((struct run *)*state)->m);
    assert_string_equal(violation, "");
    return 0;
}

static int count_launches_on(const struct run *r, int agent)
{
    int n = 0;
    for (int i = 0; i < r->m->n_processes; i++) n += r->m->processes[i].agent == agent;
    return n;
}

static void one_retry_gets_past_a_broken_agent(void **state)
{
    struct run *r = *state;
    r->broken = 0;
    assert_true(send_job(r, "applyJob", PROBE, 1, "'instances':6,'service':false,'retries':1,'retry_delay':'20s'"));
    pass_time(r, 5 * (int64_t)SECOND);
    volume_agents_fail_over(r->m, NULL);
    come_to_rest(r);
    assert_int_equal(status_of(r, PROBE)->available, 6);
    assert_int_equal(count_launches_on(r, 0), 2);
    assert_int_equal(count_launches_on(r, 1), 3);
}

static void a_retry_stays_if_no_other_agent_fits(void **state)
{
    struct run *r = *state;
    assert_true(send_job(r, "applyJob", PROBE, 1, "'where':{'host':'host1'}"));
    pass_time(r, 5 * (int64_t)SECOND);
    volume_agents_exit(&r->m->processes[0], RIG_FAILED);
    pass_time(r, 2 * (int64_t)SECOND);
    assert_int_equal(count_launches_on(r, 1), 2);
}

/* The broken agent is empty, so it is the best for each instance. */
static void add_broken_agent(struct run *r)
{
    volume_agents_lose(r->m, 0, false);
    assert_true(deploy(r, WEB, SAME_SIZE));
    come_to_rest(r);
    volume_agents_return(r->m, r->broken = 0, false);
    pass_time(r, 5 * (int64_t)SECOND);
}

static void a_broken_agent_fails_no_restart(void **state)
{
    struct run *r = *state;
    add_broken_agent(r);
    restart(r, WEB);
    come_to_rest(r);
    assert_int_equal(count_launches_on(r, 0), 1);
    assert_int_equal(status_of(r, WEB)->restarts[0].state, API_RESTART_STATE_COMPLETED);
}

static void a_broken_agent_fails_no_update(void **state)
{
    struct run *r = *state;
    add_broken_agent(r);
    assert_true(deploy(r, WEB, SAME_SIZE));
    come_to_rest(r);
    assert_int_equal(count_launches_on(r, 0), 1);
    for (int i = 0; i < STOPS_INSTANCES; i++) assert_int_equal(status_of(r, WEB)->instances[i].version, 2);
}

static void a_cron_run_waits_at_the_gate_across_a_failover(void **state)
{
    struct run *r = *state;
    assert_true(deploy(r, CRON, SAME_SIZE));
    while (!r->m->n_processes && !violation[0]) pass_time(r, SECOND);
    toggle_secret(r, CRON);
    pass_time(r, 130 * (int64_t)SECOND);
    volume_agents_fail_over(r->m, NULL);
    pass_time(r, 10 * (int64_t)SECOND);
    assert_true(r->m->processes[0].is_alive);

    /* The run starts long before the next one is due, and only once. */
    toggle_secret(r, CRON);
    pass_time(r, 10 * (int64_t)SECOND);
    assert_int_equal(r->m->n_processes, 2);
    volume_agents_fail_over(r->m, NULL);
    pass_time(r, 20 * (int64_t)SECOND);
    assert_true(r->m->processes[1].is_alive);
}

static void nothing_stops_for_a_task_that_the_flags_forbid(void **state)
{
    struct run *r = *state;
    assert_true(send_job(r, "applyJob", PROBE, 1, "'image':'debian'"));
    pass_time(r, 5 * (int64_t)SECOND);
    r->m->rig.config.trusted_images = STR("alpine");
    volume_agents_fail_over(r->m, NULL);

    restart(r, PROBE);
    toggle_drain(r, r->m->processes[0].agent);
    come_to_rest(r);
    assert_true(r->m->processes[0].is_alive);
    assert_non_null(strstr(status_of(r, PROBE)->summary.p, "-trusted_images"));
    assert_non_null(strstr(status_of(r, PROBE)->restart_summary.p, "-trusted_images"));

    r->m->rig.config.trusted_images = STR("debian");
    volume_agents_fail_over(r->m, NULL);
    come_to_rest(r);
    assert_false(r->m->processes[0].is_alive);
    assert_true(r->m->processes[1].is_alive);
}

static void tasks_run_again_within_seconds_of_a_power_cut(void **state)
{
    struct run *r = *state;
    fill_cluster(r);
    volume_agents_cut_power(r->m, 0);
    pass_time(r, 8 * (int64_t)SECOND);
    for (int job = 0; job < SERVICES; job++) assert_true(runs_completely(r, job));
}

static void places_are_kept_while_the_brake_holds(void **state)
{
    struct run *r = *state;
    r->m->rig.config.mass_failure_max_tasks = 1;
    volume_agents_fail_over(r->m, NULL);
    fill_cluster(r);
    assert_true(call_on_job(r, "descheduleCronJob", CRON));

    for (int agent = 0; agent < VOLUME_AGENTS; agent++) volume_agents_cut_power(r->m, agent);
    come_to_rest(r);
    for (int job = 0; job < SERVICES; job++) assert_true(runs_completely(r, job));

    /* This time the master reports the losses before the agents return, with new ids. */
    for (int agent = 0; agent < VOLUME_AGENTS; agent++) volume_agents_lose(r->m, agent, false);
    for (int agent = 0; agent < VOLUME_AGENTS; agent++) volume_agents_return(r->m, agent, true);
    come_to_rest(r);
    for (int job = 0; job < SERVICES; job++) assert_true(runs_completely(r, job));
}

static void print_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    (void)arg;
    printf("    %s\n", line);
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    if (getenv("TRACE")) logline_set_sink(print_line, NULL);
#define SCENARIO(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_cause_takes_a_service_down),
        SCENARIO(one_retry_gets_past_a_broken_agent),
        SCENARIO(a_retry_stays_if_no_other_agent_fits),
        SCENARIO(a_broken_agent_fails_no_update),
        SCENARIO(tasks_run_again_within_seconds_of_a_power_cut),
        SCENARIO(places_are_kept_while_the_brake_holds),
        SCENARIO(a_broken_agent_fails_no_restart),
        SCENARIO(a_cron_run_waits_at_the_gate_across_a_failover),
        SCENARIO(nothing_stops_for_a_task_that_the_flags_forbid),
    };
    if (getenv("SEED")) cmocka_set_test_filter(tests[0].name);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
