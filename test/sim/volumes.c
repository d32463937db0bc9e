/* Users deploy, break, scale, stop, forget and drain jobs with `data`, and delete volumes. Leaders crash around their
 * operations, the master drops some, agents fail and return, records are dropped, and backups are restored. Beyond the
 * rules of lib/model_volumes.c, after the faults have ended:
 *
 *   runs     every instance runs, on its volume
 *   leak     no disk is reserved without a volume, and deleted volumes are gone
 *   list     listVolumes has exactly the volumes that exist
 *   quota    each of them counts once
 *
 * With TRACE=1 the calls and faults are printed. */
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/model.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { AGENTS = 3 };
enum { SECOND = 1000, ACTIONS = 40, JOBS = 3, PLAIN_JOB = JOBS - 1, MAX_SIZE = 3, DATA_MB = 500, SANDBOX_MB = 10 };

#define TEXT(m, ...) (arena_strf(&(m)->arena, __VA_ARGS__).p)

/* ---------------- requests ---------------- */

static bool call(struct model *m, const char *method, const char *arguments)
{
    return model_call(m, method, "%s", arguments);
}

static const char *key_of(struct model *m, int job)
{
    return TEXT(m, "{'role':'web','environment':'prod','name':'j%d'}", job);
}

static bool call_on_job(struct model *m, const char *method, int job, const char *more)
{
    return call(m, method, TEXT(m, "{'job':%s%s}", key_of(m, job), more));
}

struct file {
    int job, size, data_mb, cpus, version;
    bool is_preemptible, is_one_per_host;
};

static bool deploy(struct model *m, const char *method, struct file f)
{
    const char *task =
        TEXT(m,
             "{'job':%s,'isService':true,'tier':'%s','resources':[{'numCpus':%d},{'ramMb':1},{'diskMb':"
             "%d}],'executorConfig':{'name':'CommandExecutor','data':'v%d'},'metadata':[%s],'constraints':[%s]}",
             key_of(m, f.job), f.is_preemptible ? "preemptible" : "preferred", f.cpus ? f.cpus : 1, SANDBOX_MB,
             f.version, f.data_mb ? TEXT(m, "{'key':'" OPTION_DATA_SIZE "','value':'%d'}", f.data_mb) : "",
             f.is_one_per_host ? "{'name':'host','constraint':{'limit':{'limit':1}}}" : "");
    return call(m, method,
                TEXT(m,
                     "{'request':{'description':{'key':%s,'instanceCount':%d,'taskConfig':%s},'settings':{"
                     "'updateGroupSize':1,'minWaitInInstanceRunningMs':1000,'rollbackOnFailure':true}}}",
                     key_of(m, f.job), f.size, task));
}

static void set_quota(struct model *m, int disk_mb)
{
    assert_true(call(
        m, "setQuota",
        TEXT(m, "{'ownerRole':'web','quota':{'resources':[{'numCpus':99},{'ramMb':99},{'diskMb':%d}]}}", disk_mb)));
}

static int64_t disk_in_quota(struct model *m)
{
    assert_true(call(m, "getQuota", "{'ownerRole':'web'}"));
    const struct api_get_quota_result *q = m->rig.reply->result->get_quota_result;
    const struct api_resource_aggregate *classes[] = { q->prod_shared_consumption, q->non_prod_shared_consumption };
    int64_t sum = 0;
    for (int i = 0; i < 2; i++)
        for (uint32_t k = 0; k < classes[i]->n_resources; k++) sum += classes[i]->resources[k].disk_mb;
    return sum;
}

static const struct api_volumes_result *list_volumes(struct model *m)
{
    assert_true(call(m, "listVolumes", "{}"));
    return thrift_clone(&api_volumes_result_desc, m->rig.reply->result->volumes_result, &m->arena);
}

static struct str instance_name(struct model *m, int job, int instance)
{
    return arena_strf(&m->arena, "web/prod/j%d/%d", job, instance);
}

static int job_of(const struct api_persistent_volume *v)
{
    return v->job->name.p[1] - '0';
}

/* NULL: the listed volume is not on any agent. */
static struct model_reservation *on_agent(struct model *m, const struct api_persistent_volume *v)
{
    struct model_reservation *r = model_volume(m, instance_name(m, job_of(v), v->instance));
    return r && (str_eq(r->id, v->id) || (v->inferred && r->agent == v->host.p[4] - '0')) ? r : NULL;
}

static bool delete_volume(struct model *m, const struct api_persistent_volume *v)
{
    struct model_reservation *r = on_agent(m, v);
    if (r) r->is_deleted = true;
    bool is_accepted = call_on_job(m, "deleteVolume", job_of(v), TEXT(m, ",'volumeId':'%s'", v->id.p));
    if (r) r->is_deleted = is_accepted;
    model_require(m, is_accepted == !v->task_id.p, "deleteVolume: %s", rig_answer(&m->rig, m->rig.reply));
    return is_accepted;
}

/* What the snapshot of a release without volumes keeps. */
static void drop_records(struct model *m, struct store *state)
{
    store_clear_volumes(state);
    for (int i = 0; i < AGENTS; i++) {
        const struct api_host_attributes *known = store_host(m->rig.mirror, arena_strf(&m->arena, "host%d", i));
        if (!known) continue;
        struct api_host_attributes host = *known;
        host.has_volumes_known = host.volumes_known = false;
        struct api_save_host_attributes op = { .host_attributes = &host };
        assert_int_equal(store_apply(state, &(struct api_op){ .save_host_attributes = &op }), 0);
    }
}

static struct model *start(uint64_t seed, int agent_cpus, bool prunes, char why[256])
{
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    config.has_mesos_role = true;
    config.mesos_role = STR("aurora");
    config.enable_update_affinity = seed % 3 == 0;
    config.initial_flapping_task_delay = config.max_reschedule_task_delay_on_startup = SECOND;
    config.max_flapping_task_delay = 2 * SECOND;
    config.black_hole_jobs = config.mass_failure_max_tasks = config.mass_failure_max_agents = 0;
    if (prunes) config.history_prune_threshold = config.history_min_retention_threshold = 10 * SECOND;

    struct model *m = model_new(seed, &config, AGENTS, agent_cpus, why);
    set_quota(m, 1000000);
    return m;
}

/* ---------------- random runs ---------------- */

struct run {
    struct model *m;
    struct store *backup; /* NULL: none */
    int n_versions;
    bool resizes;
};

struct totals {
    unsigned volumes, destroyed, crashes, restores;
};

static int draw(struct run *r, int n)
{
    return (int)rng_below(&r->m->rng, (uint64_t)n);
}

static void deploy_version(struct run *r, int job)
{
    struct file f = { .job = job, .size = 1 + draw(r, MAX_SIZE), .version = ++r->n_versions };
    f.data_mb = job == PLAIN_JOB ? 0 : DATA_MB;
    if (f.data_mb && r->resizes) f.data_mb += 100 * draw(r, 6);
    (void)deploy(r->m, "applyJob", f);
}

static void steer_update(struct run *r, const char *method, int job)
{
    struct model *m = r->m;
    if (!call_on_job(m, "getJobStatus", job, "")) return;
    struct str id = m->rig.reply->result->job_status_result->update_id;
    if (id.p) (void)call(m, method, TEXT(m, "{'key':{'job':%s,'id':'%s'}}", key_of(m, job), id.p));
}

static void lose_or_partition(struct run *r, int agent)
{
    if (draw(r, 2))
        model_partition_agent(r->m, agent);
    else
        model_lose_agent(r->m, agent);
}

static void return_all_agents(struct run *r)
{
    for (int i = 0; i < AGENTS; i++)
        if (r->m->agents[i].is_down) model_return_agent(r->m, i, draw(r, 2));
}

static bool deletion_is_pending(const struct model *m)
{
    for (int i = 0; i < m->n_reservations; i++)
        if (m->reservations[i].is_deleted && m->reservations[i].state == DISK_IS_VOLUME) return true;
    return false;
}

/* Whether a stored task shows where the volume is. */
static bool has_witness(struct model *m, const struct model_reservation *v)
{
    for (const struct model_process *p = m->processes; p < m->processes + m->n_processes; p++) {
        const struct task *t = p->volume == v ? store_task(m->rig.mirror, p->task_id) : NULL;
        if (t && t->status == API_SCHEDULE_STATUS_LOST && t->n_events > 3) return true;
    }
    return false;
}

/* No scheduler can know of a volume of which there is no record, no task and no offer. So the agents of such volumes
 * are up until the new leader has seen their offers. A deletion whose record is lost is simply undone. */
static void lose_records(struct run *r, bool restores, struct totals *totals)
{
    struct model *m = r->m;
    if (deletion_is_pending(m) || (restores && !r->backup)) return;
    struct store *state = rig_copy_store(restores ? r->backup : m->rig.mirror);
    if (!restores) drop_records(m, state);
    for (const struct model_reservation *v = m->reservations; v < m->reservations + m->n_reservations; v++)
        if (v->state == DISK_IS_VOLUME && m->agents[v->agent].is_down && (restores || !has_witness(m, v)))
            model_return_agent(m, v->agent, draw(r, 2));

    model_restore(m, state);
    store_free(state);
    totals->restores++;

    /* Users deploy what the backup lacks. Tasks that the scheduler no longer knows still hold their volumes. */
    if (restores) deploy_version(r, draw(r, PLAIN_JOB));
    (void)call(m, "triggerImplicitTaskReconciliation", "{}");
    model_run(m, 15 * SECOND);
}

static void act(struct run *r, struct totals *totals)
{
    static const char *const plain_calls[] = {
        "stopJob", "startJob", "startJob", "killTasks", "forgetJob", "revertJob"
    };
    struct model *m = r->m;
    int dice = draw(r, 100), job = draw(r, JOBS), agent = draw(r, AGENTS);

    if (dice < 22) {
        deploy_version(r, job);
    } else if (dice < 40) {
        (void)call_on_job(m, plain_calls[draw(r, 6)], job, "");
    } else if (dice < 48) {
        (void)call_on_job(m, "scaleJob", job, TEXT(m, ",'instances':%d", 1 + draw(r, MAX_SIZE)));
    } else if (dice < 53) {
        steer_update(r, draw(r, 2) ? "rollbackJobUpdate" : "abortJobUpdate", job);
    } else if (dice < 61) {
        struct model_process *p = model_process(m, instance_name(m, job, draw(r, 2)));
        if (p) model_exit(m, p, RIG_FAILED);
    } else if (dice < 72) {
        /* The deletion of an inferred volume is undone if the volume turns out to exist. */
        const struct api_volumes_result *all = list_volumes(m);
        const struct api_persistent_volume *v = all->n_volumes ? &all->volumes[draw(r, (int)all->n_volumes)] : NULL;
        if (v && !(v->inferred && on_agent(m, v))) (void)delete_volume(m, v);
    } else if (dice < 76) {
        (void)call(m, draw(r, 2) ? "drainHosts" : "endMaintenance",
                   TEXT(m, "{'hosts':{'hostNames':['host%d']}}", agent));
    } else if (dice < 88) {
        if (m->agents[agent].is_down)
            model_return_agent(m, agent, draw(r, 2));
        else if (draw(r, 2))
            lose_or_partition(r, agent);
    } else if (dice < 91) {
        model_fail_over(m);
    } else if (dice < 95) {
        store_free(r->backup);
        r->backup = rig_copy_store(m->rig.mirror);
    } else {
        lose_records(r, draw(r, 2), totals);
    }
    model_run(m, draw(r, 3) ? draw(r, 3 * SECOND) : draw(r, 15 * SECOND));
}

/* What an operator does after the faults: agents return, and volumes that only a backup knew are deleted. */
static void repair(struct run *r)
{
    struct model *m = r->m;
    m->crash_percent = m->drop_percent = m->forget_percent = 0;
    return_all_agents(r);
    (void)call(m, "endMaintenance", "{'hosts':{'hostNames':['host0','host1','host2']}}");
    (void)call(m, "triggerImplicitTaskReconciliation", "{}");
    model_run(m, 150 * SECOND);

    const struct api_volumes_result *all = list_volumes(m);
    for (const struct api_persistent_volume *v = all->volumes; v < all->volumes + all->n_volumes; v++)
        if (!on_agent(m, v) && !v->task_id.p) (void)delete_volume(m, v);
    model_run(m, 60 * SECOND);
}

static void check_end(struct model *m, struct totals *totals)
{
    int64_t disk_mb = 0;
    struct task_list tasks = store_status_tasks(m->rig.mirror, TASKS_ACTIVE, &m->arena);
    for (uint32_t i = 0; i < tasks.n; i++, disk_mb += SANDBOX_MB) {
        const struct task *t = tasks.v[i];
        struct model_process *p = m->processes;
        while (p < m->processes + m->n_processes && !str_eq(p->task_id, t->id)) p++;
        if (p == m->processes + m->n_processes || !p->is_alive) {
            (void)call(m, "explain", TEXT(m, "{'taskId':'%s'}", t->id.p));
            model_require(m, false, "runs: %s: %s", t->id.p, m->rig.reply->result->explain_result->summary.p);
        }
    }

    uint32_t n_volumes = 0;
    for (const struct model_reservation *r = m->reservations; r < m->reservations + m->n_reservations; r++) {
        model_require(m, r->state == DISK_UNRESERVED || (r->state == DISK_IS_VOLUME && !r->is_deleted),
                      "leak: %d MB of %s", r->size_mb, r->instance.p);
        n_volumes += r->state == DISK_IS_VOLUME;
        if (r->state == DISK_IS_VOLUME) disk_mb += r->size_mb;
        model_require(m, r->size_mb <= 2 * DATA_MB, "size: %s has grown twice", r->instance.p);
        totals->destroyed += r->is_deleted;
    }
    const struct api_volumes_result *all = list_volumes(m);
    model_require(m, all->n_volumes == n_volumes, "list: %u volumes, not %u", all->n_volumes, n_volumes);
    for (uint32_t i = 0; i < all->n_volumes; i++)
        model_require(m, on_agent(m, &all->volumes[i]), "list: %s does not exist", all->volumes[i].id.p);

    int64_t counted_mb = disk_in_quota(m);
    model_require(m, counted_mb == disk_mb, "quota: %lld MB, not %lld", (long long)counted_mb, (long long)disk_mb);
    totals->volumes += n_volumes;
    totals->crashes += (unsigned)m->n_crashes;
}

/* A record from a backup, or one that is inferred, gets the true size only from an offer. */
static void restart_all(struct model *m)
{
    for (struct model_process *p = m->processes; p < m->processes + m->n_processes; p++)
        if (p->is_alive) model_exit(m, p, RIG_FAILED);
    model_run(m, 60 * SECOND);
}

static void run_faults(uint64_t seed, char why[256], struct totals *totals, bool resizes)
{
    struct run r = { .m = start(seed, 32, seed % 2, why), .resizes = resizes };
    r.m->crash_percent = draw(&r, 3) * 8;
    r.m->drop_percent = draw(&r, 3) * 10;
    r.m->may_refuse_growth = r.m->drop_percent > 0;
    r.m->forget_percent = draw(&r, 2) * 20;
    for (int i = 0; i < ACTIONS && !why[0]; i++) act(&r, totals);
    repair(&r);
    if (r.resizes) restart_all(r.m);
    check_end(r.m, totals);
    store_free(r.backup);
    model_free(r.m);
}

static void run_seed(uint64_t seed, char why[256], void *totals)
{
    run_faults(seed, why, totals, false);
    if (!why[0] && seed % 5 < 2) run_faults(seed, why, totals, true);
}

static void instances_keep_their_data(void **state)
{
    (void)state;
    struct totals t = { 0 };
    uint64_t seeds = seeds_run(run_seed, &t);
    print_message("%u seeds: %u volumes kept, %u destroyed, %u crashes, %u losses of records\n", (unsigned)seeds,
                  t.volumes, t.destroyed, t.crashes, t.restores);
}

/* ---------------- scenarios ---------------- */

static char violation[256];

static int set_up(void **state)
{
    violation[0] = '\0';
    struct model *m = *state = start(1, 4, false, violation);
    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = DATA_MB }));
    model_run(m, 10 * SECOND);
    assert_non_null(model_process(m, instance_name(m, 0, 0)));
    return 0;
}

static int tear_down(void **state)
{
    model_free(*state);
    assert_string_equal(violation, "");
    return 0;
}

static void assert_says(const char *text, const char *part)
{
    if (!strstr(text, part)) fail_msg("\"%s\" lacks \"%s\"", text, part);
}

static const char *explanation(struct model *m, int job)
{
    assert_true(call_on_job(m, "explain", job, ""));
    return m->rig.reply->result->explain_result->summary.p;
}

static void stop_job(struct model *m, int job)
{
    assert_true(call_on_job(m, "stopJob", job, ""));
    model_run(m, 10 * SECOND);
}

static void an_instance_preempts_only_at_its_volume(void **state)
{
    struct model *m = *state;
    stop_job(m, 0);
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 3, .cpus = 4, .is_preemptible = true }));
    model_run(m, 10 * SECOND);
    assert_true(call_on_job(m, "startJob", 0, ""));
    model_run(m, 10 * SECOND);
    assert_says(explanation(m, 0), "the agent is full");

    model_run(m, 300 * SECOND);
    const struct model_process *p = model_process(m, instance_name(m, 0, 0));
    assert_non_null(p);
    for (int i = 1; i <= 3; i++) assert_int_equal(m->processes[i].is_alive, m->processes[i].agent != p->agent);
}

static void an_instance_waits_until_its_lost_volume_is_deleted(void **state)
{
    struct model *m = *state;
    int agent = m->processes[0].agent;
    model_lose_agent(m, agent);
    model_run(m, 1200 * SECOND);
    assert_int_equal(m->n_processes, 1);
    assert_says(explanation(m, 0), TEXT(m, "Waiting for its volume on host%d: the agent is down", agent));
    assert_says(m->rig.reply->result->explain_result->remedies[0].p, "aurora volume restore");
    assert_true(deploy(m, "planJob", (struct file){ .size = 1, .data_mb = DATA_MB, .version = 1 }));
    assert_int_equal(m->rig.reply->result->plan_job_result->placement->placeable, 0);
    assert_says(rig_answer(&m->rig, m->rig.reply), "instance 0 cannot start now on host");

    assert_true(delete_volume(m, list_volumes(m)->volumes));
    model_run(m, 10 * SECOND);
    assert_int_equal(m->n_processes, 2);
    assert_int_equal(disk_in_quota(m), DATA_MB + SANDBOX_MB);

    model_fail_over(m);
    model_return_agent(m, agent, true);
    model_run(m, 10 * SECOND);
    assert_int_equal(m->reservations[0].state, DISK_UNRESERVED);
    assert_int_equal(list_volumes(m)->n_volumes, 1);
}

static void a_volume_that_is_marked_lost_is_awaited_and_not_destroyed(void **state)
{
    struct model *m = *state;
    int agent = m->processes[0].agent;
    const char *id = TEXT(m, ",'volumeId':'%s'", list_volumes(m)->volumes->id.p);
    assert_false(call_on_job(m, "markDataLost", 0, id));
    assert_says(rig_answer(&m->rig, m->rig.reply), "The volume is in use");

    model_lose_agent(m, agent);
    model_run(m, 10 * SECOND);
    assert_true(call_on_job(m, "markDataLost", 0, id));
    model_fail_over(m);
    model_run(m, 1200 * SECOND);
    assert_int_equal(m->n_processes, 1);
    assert_true(list_volumes(m)->volumes->lost);
    assert_says(explanation(m, 0), "Waiting for its data to be restored");
    assert_true(call_on_job(m, "getJobStatus", 0, ",'wait':{'waitedMs':0,'asksOutcome':true}"));
    assert_int_equal(m->rig.reply->result->job_status_result->outcome, API_SERVICE_OUTCOME_FAILS);

    model_return_agent(m, agent, true);
    model_run(m, 60 * SECOND);
    assert_int_equal(m->n_processes, 2);
    assert_int_equal(m->processes[1].agent, agent);
    assert_false(list_volumes(m)->volumes->lost);
}

static void a_volume_counts_once_in_the_quota(void **state)
{
    struct model *m = *state;
    set_quota(m, DATA_MB + SANDBOX_MB);
    assert_false(call_on_job(m, "scaleJob", 0, ",'instances':2"));
    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = DATA_MB, .version = 1 }));
    model_run(m, 10 * SECOND);
    stop_job(m, 0);
    assert_int_equal(disk_in_quota(m), DATA_MB);
    assert_false(deploy(m, "applyJob", (struct file){ .job = 1, .size = 1, .data_mb = 1 }));
    assert_says(rig_answer(&m->rig, m->rig.reply), "disk quota exceeded by 1.00 MB");

    assert_true(call_on_job(m, "startJob", 0, ""));
    model_run(m, 10 * SECOND);
    assert_int_equal(m->n_processes, 3);
    stop_job(m, 0);
    assert_true(delete_volume(m, list_volumes(m)->volumes));
    assert_int_equal(disk_in_quota(m), 0);
}

static void a_task_that_a_backup_lacks_keeps_its_volume(void **state)
{
    struct model *m = *state;
    struct store *empty = store_new();
    model_restore(m, empty);
    store_free(empty);
    set_quota(m, 1000);
    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = DATA_MB }));
    model_run(m, 20 * SECOND);
    assert_int_equal(m->n_processes, 2);
    assert_int_equal(m->n_reservations, 1);
}

static void a_task_that_a_backup_has_as_pending_keeps_its_volume(void **state)
{
    struct model *m = *state;
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 1, .data_mb = DATA_MB }));
    struct store *backup = rig_copy_store(m->rig.mirror);
    model_run(m, 10 * SECOND);
    m->processes[1].exits_ms = m->rig.now_ms + 20 * SECOND; /* it is slow to stop */
    model_restore(m, backup);
    store_free(backup);
    model_run(m, 40 * SECOND);
    assert_int_equal(m->n_processes, 3);
    assert_int_equal(m->n_reservations, 2);
}

/* Crashes end the bookings, so nothing but the volumes shows where the siblings belong. */
static void volumes_respect_a_limit_per_host(void **state)
{
    struct model *m = *state;
    struct file f = { .job = 1, .size = 2, .data_mb = DATA_MB, .is_one_per_host = true };
    assert_true(call(m, "drainHosts", "{'hosts':{'hostNames':['host1','host2']}}"));
    for (int round = 0; round < 10; round++) {
        assert_true(deploy(m, "applyJob", f));
        m->crash_percent = 50;
        model_run(m, 60 * SECOND);
        m->crash_percent = 0;
        model_run(m, 10 * SECOND);
        stop_job(m, 1);
        const struct api_volumes_result *all = list_volumes(m);
        assert_int_equal(all->n_volumes, 2);
        assert_true(delete_volume(m, &all->volumes[1]));
    }
}

static uint32_t count_pinned(struct model *m, const char *hosts)
{
    assert_true(call(m, "getPinnedInstances", TEXT(m, "{'hosts':[%s]}", hosts)));
    return m->rig.reply->result->pinned_instances_result->n_instances;
}

static void a_drain_knows_what_cannot_move(void **state)
{
    struct model *m = *state;
    const char *first = TEXT(m, "'host%d'", m->processes[0].agent);
    assert_int_equal(count_pinned(m, first), 1);
    stop_job(m, 0);
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 2, .is_one_per_host = true }));
    assert_true(deploy(m, "applyJob", (struct file){ .job = 2, .size = 3 }));
    model_run(m, 10 * SECOND);

    int a = model_process(m, instance_name(m, 1, 0))->agent;
    int b = model_process(m, instance_name(m, 1, 1))->agent;
    assert_int_equal(count_pinned(m, TEXT(m, "'host%d'", a)), 0);
    assert_int_equal(count_pinned(m, TEXT(m, "'host%d','host%d'", a, b)), 1);
    assert_says(m->rig.reply->result->pinned_instances_result->instances[0].reason.p, "a limit");
    assert_int_equal(count_pinned(m, "'host0','host1','host2'"), 5);
}

static void denied_operations_leave_the_agent_to_other_jobs(void **state)
{
    struct model *m = *state;
    stop_job(m, 0);
    m->drop_percent = 100;
    assert_true(delete_volume(m, list_volumes(m)->volumes));
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 1, .data_mb = DATA_MB }));
    model_run(m, 100 * SECOND);
    assert_says(explanation(m, 1), "Mesos does not create it");

    assert_true(deploy(m, "applyJob", (struct file){ .job = 2, .size = 3, .cpus = 3 }));
    model_run(m, 10 * SECOND);
    assert_int_equal(m->n_processes, 4);
    assert_true(m->n_offers < 60);
}

static void a_volume_that_its_agent_never_had_is_created_again(void **state)
{
    struct model *m = *state;
    m->forget_percent = 100;
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 1, .data_mb = DATA_MB }));
    model_run(m, 10 * SECOND);
    assert_int_equal(list_volumes(m)->volumes[1].state, API_VOLUME_STATE_CREATING);

    m->forget_percent = 0;
    model_run(m, 60 * SECOND);
    assert_non_null(model_process(m, instance_name(m, 1, 0)));
    assert_int_equal(list_volumes(m)->volumes[1].state, API_VOLUME_STATE_READY);
}

static void a_record_without_a_role_gets_the_present_one(void **state)
{
    struct model *m = *state;
    struct api_persistent_volume older = *store_first_volume(m->rig.mirror, VOLUMES_OF_CLUSTER, STR(""));
    older.mesos_role = (struct str){ 0 };
    struct store *of_older_leader = rig_copy_store(m->rig.mirror);
    assert_int_equal(store_apply_volume(of_older_leader, &older), 0);
    model_restore(m, of_older_leader);
    store_free(of_older_leader);
    model_run(m, SECOND);

    m->rig.config.mesos_role = STR("other");
    model_fail_over(m);
    assert_true(list_volumes(m)->volumes[0].other_role);
}

/* Stores the volume as another leader has left it, with this path at its top; NULL: without a layout. */
static void restore_with_layout(struct model *m, const char *path)
{
    struct api_persistent_volume v = *store_first_volume(m->rig.mirror, VOLUMES_OF_CLUSTER, STR(""));
    v.n_layout = v.has_layout = path != NULL;
    v.layout_keys = &(struct str){ path, path ? (uint32_t)strlen(path) : 0 };
    struct store *state = rig_copy_store(m->rig.mirror);
    assert_int_equal(store_apply_volume(state, &v), 0);
    model_restore(m, state);
    store_free(state);
    model_run(m, 5 * SECOND);
}

static void a_volume_of_an_earlier_release_gets_its_layout(void **state)
{
    struct model *m = *state;
    stop_job(m, 0);
    restore_with_layout(m, NULL);
    assert_false(deploy(m, "applyJob", (struct file){ .size = 1 }));
    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = DATA_MB }));
}

static void no_task_starts_on_a_volume_with_another_layout(void **state)
{
    struct model *m = *state;
    stop_job(m, 0);
    restore_with_layout(m, "/srv");
    assert_true(call_on_job(m, "startJob", 0, ""));
    model_run(m, 60 * SECOND);
    assert_null(model_process(m, instance_name(m, 0, 0)));
    assert_says(explanation(m, 0), "has had at /srv");
}

/* Stops job 0, leaves no task of it, and fills all agents with job 2. */
static void fill_all_agents(struct model *m)
{
    stop_job(m, 0);
    assert_true(call(m, "pruneTasks", "{'query':{'jobName':'j0'}}"));
    assert_true(deploy(m, "applyJob", (struct file){ .job = 2, .size = AGENTS, .cpus = 4 }));
    model_run(m, 10 * SECOND);
}

/* Kills the tasks of job 2 that are on the agent, or else all others. */
static void make_room(struct model *m, int agent, bool is_there)
{
    for (int i = 0; i < AGENTS; i++) {
        const struct model_process *p = model_process(m, instance_name(m, 2, i));
        if (p && (p->agent == agent) == is_there)
            assert_true(call_on_job(m, "killTasks", 2, TEXT(m, ",'instances':[%d]", i)));
    }
}

static void a_full_agent_hides_no_volume_after_a_rollback(void **state)
{
    struct model *m = *state;
    int agent = m->processes[0].agent;
    fill_all_agents(m);
    make_room(m, agent, false);
    struct store *older = rig_copy_store(m->rig.mirror);
    drop_records(m, older);
    model_restore(m, older);
    store_free(older);

    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = DATA_MB }));
    model_run(m, 60 * SECOND);
    model_fail_over(m);
    model_run(m, 60 * SECOND);
    assert_string_equal(violation, "");
    assert_says(explanation(m, 0), TEXT(m, "may have a volume on host%d", agent));

    make_room(m, agent, true);
    model_run(m, 20 * SECOND);
    assert_non_null(model_process(m, instance_name(m, 0, 0)));
}

static void a_full_agent_delays_no_volume_after_a_failover(void **state)
{
    struct model *m = *state;
    fill_all_agents(m);
    make_room(m, 0, false);
    model_fail_over(m);
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 1, .data_mb = DATA_MB }));
    model_run(m, 15 * SECOND);
    assert_non_null(model_process(m, instance_name(m, 1, 0)));
}

static void an_agent_full_of_unknown_tasks_hides_no_volume(void **state)
{
    struct model *m = *state;
    int agent = m->processes[0].agent;
    fill_all_agents(m);
    make_room(m, agent, false);
    for (int i = 0; i < m->n_processes; i++)
        if (m->processes[i].agent == agent) m->processes[i].exits_ms = m->rig.now_ms + 30 * SECOND;
    struct store *empty = store_new();
    model_restore(m, empty);
    store_free(empty);
    set_quota(m, 1000);
    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = DATA_MB }));
    model_run(m, 60 * SECOND);
    assert_non_null(model_process(m, instance_name(m, 0, 0)));
}

static void a_new_volume_avoids_an_idle_sibling_while_it_can(void **state)
{
    struct model *m = *state;
    assert_true(
        deploy(m, "applyJob", (struct file){ .job = 1, .size = 2, .data_mb = DATA_MB, .is_one_per_host = true }));
    model_run(m, 10 * SECOND);
    int idle = model_volume(m, instance_name(m, 1, 1))->agent;
    assert_true(call_on_job(m, "scaleJob", 1, ",'instances':1"));
    model_run(m, 10 * SECOND);

    for (int round = 0; round <= 5; round++) {
        bool has_choice = round < 5;
        stop_job(m, 1);
        assert_true(delete_volume(m, &list_volumes(m)->volumes[1]));
        for (int i = 0; i < AGENTS && !has_choice; i++)
            if (i != idle) model_lose_agent(m, i);
        model_run(m, 10 * SECOND);
        assert_true(call_on_job(m, "startJob", 1, ""));
        model_run(m, 10 * SECOND);
        assert_int_equal(model_process(m, instance_name(m, 1, 0))->agent != idle, has_choice);
    }
}

static void new_volumes_are_spread_evenly(void **state)
{
    struct model *m = *state;
    stop_job(m, 0);
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = 3 * AGENTS, .data_mb = DATA_MB }));
    model_run(m, 20 * SECOND);
    int n[AGENTS] = { 0 };
    for (int i = 0; i < 3 * AGENTS; i++) n[model_volume(m, instance_name(m, 1, i))->agent]++;
    for (int i = 0; i < AGENTS; i++) assert_int_equal(n[i], 3);
}

static void idle_volumes_that_block_a_task_are_named(void **state)
{
    struct model *m = *state;
    struct file large = { .job = 1, .size = AGENTS, .data_mb = 9000, .is_preemptible = true };
    assert_true(deploy(m, "applyJob", large));
    model_run(m, 10 * SECOND);
    large.job = 2;
    assert_true(deploy(m, "applyJob", large));
    model_run(m, 10 * SECOND);
    assert_null(strstr(explanation(m, 2), "idle"));

    stop_job(m, 1);
    assert_says(explanation(m, 2), "3 hold idle volumes");
    const struct api_explain_result *r = m->rig.reply->result->explain_result;
    assert_says(r->remedies[r->n_remedies - 1].p, "web/prod/j1/2 on host");
}

static void a_flag_makes_all_volumes_need_quota(void **state)
{
    struct model *m = *state;
    m->rig.config.volumes_need_quota = true;
    model_fail_over(m);
    set_quota(m, 3 * DATA_MB + SANDBOX_MB);
    struct file f = { .job = 1, .size = 3, .data_mb = DATA_MB, .is_preemptible = true };
    assert_false(deploy(m, "applyJob", f));
    assert_says(rig_answer(&m->rig, m->rig.reply), "disk quota exceeded by 500.00 MB");

    /* Both are admitted, since neither has a volume yet. */
    f.size = 2;
    assert_true(deploy(m, "applyJob", f));
    assert_true(
        deploy(m, "applyJob", (struct file){ .job = 2, .size = 1, .data_mb = DATA_MB, .is_preemptible = true }));
    model_run(m, 20 * SECOND);
    assert_int_equal(list_volumes(m)->n_volumes, 3);
    assert_says(explanation(m, list_volumes(m)->volumes[2].job->name.p[1] == '1' ? 2 : 1), "disk quota is used up");

    set_quota(m, 4 * DATA_MB + SANDBOX_MB);
    model_run(m, 10 * SECOND);
    stop_job(m, 1);
    assert_false(call_on_job(m, "scaleJob", 2, ",'instances':2"));
    assert_false(call_on_job(m, "scaleJob", 0, ",'instances':2"));
    assert_true(call_on_job(m, "startJob", 1, ""));
    f.version++;
    assert_true(deploy(m, "applyJob", f));
}

static bool resize(struct model *m, int data_mb)
{
    bool is_accepted = deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = data_mb });
    if (is_accepted) model_run(m, 20 * SECOND);
    return is_accepted;
}

static void a_volume_grows_to_the_last_mb_and_no_further(void **state)
{
    enum { MOST_MB = MODEL_DISK_MB - SANDBOX_MB };
    struct model *m = *state;
    assert_true(deploy(m, "planJob", (struct file){ .size = 1, .data_mb = MOST_MB + 1 }));
    assert_says(rig_answer(&m->rig, m->rig.reply), "Insufficient: disk");
    assert_true(resize(m, MOST_MB + 1));
    assert_true(m->processes[0].is_alive);

    steer_update(&(struct run){ .m = m }, "abortJobUpdate", 0);
    assert_true(resize(m, MOST_MB));
    assert_int_equal(m->reservations[0].size_mb, MOST_MB);
    assert_true(m->processes[1].is_alive);
}

static void the_disk_for_a_growth_is_held_through_a_failover(void **state)
{
    struct model *m = *state;
    assert_true(deploy(m, "applyJob", (struct file){ .size = 1, .data_mb = 6000 }));
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = AGENTS, .data_mb = 6000 }));
    model_run(m, 3 * SECOND);
    model_fail_over(m);
    model_run(m, 20 * SECOND);
    assert_int_equal(m->reservations[0].size_mb, 6000);
    assert_non_null(model_process(m, instance_name(m, 0, 0)));
}

static void the_quota_counts_the_larger_size(void **state)
{
    struct model *m = *state;
    set_quota(m, 900 + SANDBOX_MB);
    assert_false(resize(m, 901));
    assert_true(resize(m, 900));
    assert_true(resize(m, 100));
    assert_int_equal(m->reservations[0].size_mb, 900);
    assert_int_equal(disk_in_quota(m), 900 + SANDBOX_MB);
    assert_false(call_on_job(m, "scaleJob", 0, ",'instances':2"));
    assert_true(resize(m, 900));
    assert_false(deploy(m, "applyJob", (struct file){ .size = 2, .data_mb = 100 }));
    stop_job(m, 0);
    assert_false(deploy(m, "applyJob", (struct file){ .size = 2, .data_mb = 100 }));
    assert_true(resize(m, 100));
}

static bool has_problem(struct model *m, enum problem_kind kind)
{
    return problem_of(m->rig.s, kind, STR("web/prod/j0")) != NULL;
}

static void an_instance_runs_if_mesos_refuses_the_growth(void **state)
{
    struct model *m = *state;
    m->drop_percent = 100;
    m->may_refuse_growth = true;
    assert_true(resize(m, 6000));
    assert_true(m->processes[1].is_alive && has_problem(m, PROBLEM_VOLUME_NOT_GROWN));

    /* It also returns from a crash when others have taken the disk. */
    m->drop_percent = 0;
    assert_true(deploy(m, "applyJob", (struct file){ .job = 1, .size = AGENTS, .data_mb = 6000 }));
    model_run(m, 20 * SECOND);
    restart_all(m);
    assert_non_null(model_process(m, instance_name(m, 0, 0)));
    assert_int_equal(m->reservations[0].size_mb, DATA_MB);

    stop_job(m, 1);
    const struct api_volumes_result *all = list_volumes(m);
    for (uint32_t i = 1; i < all->n_volumes; i++) assert_true(delete_volume(m, &all->volumes[i]));
    model_run(m, 20 * SECOND);
    restart_all(m);
    assert_int_equal(m->reservations[0].size_mb, 6000);
    assert_false(has_problem(m, PROBLEM_VOLUME_NOT_GROWN));
}

/* Returns whether the volume is nearly full afterwards. */
static bool report_use(struct model *m, const char *use)
{
    struct str lines = arena_strf(&m->arena, "\nunknown 1 bytes\n%s %s", m->reservations[0].id.p, use);
    rig_step(&m->rig, &(struct sched_event){ .type = EV_VOLUME_USE, .volume_use = lines });
    model_run(m, 2 * SECOND);
    return has_problem(m, PROBLEM_VOLUME_NEARLY_FULL);
}

static void a_volume_is_a_problem_from_80_percent(void **state)
{
    struct model *m = *state;
    assert_false(report_use(m, TEXT(m, "%d bytes\n", (400 << 20) - 1)));
    assert_true(report_use(m, TEXT(m, "%d bytes\n", 400 << 20)));
    static const char *const corrupt[] = { "", "4", "-1 bytes", "x bytes", "4 byt", "99999999999999999999 bytes" };
    for (size_t i = 0; i < sizeof(corrupt) / sizeof(*corrupt); i++) assert_true(report_use(m, corrupt[i]));
    assert_true(report_use(m, TEXT(m, "%d bytes\n", 390 << 20)));
    assert_false(report_use(m, TEXT(m, "%d bytes\n", 389 << 20)));

    assert_true(report_use(m, "9223372036854775807 bytes"));
    model_run(m, 16 * 60 * SECOND);
    assert_false(has_problem(m, PROBLEM_VOLUME_NEARLY_FULL));
    assert_false(list_volumes(m)->volumes->has_used_bytes);
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(instances_keep_their_data),
        cmocka_unit_test_setup_teardown(an_instance_preempts_only_at_its_volume, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_instance_waits_until_its_lost_volume_is_deleted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_volume_that_is_marked_lost_is_awaited_and_not_destroyed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_volume_counts_once_in_the_quota, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_task_that_a_backup_lacks_keeps_its_volume, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_task_that_a_backup_has_as_pending_keeps_its_volume, set_up, tear_down),
        cmocka_unit_test_setup_teardown(volumes_respect_a_limit_per_host, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_drain_knows_what_cannot_move, set_up, tear_down),
        cmocka_unit_test_setup_teardown(denied_operations_leave_the_agent_to_other_jobs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_volume_that_its_agent_never_had_is_created_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_record_without_a_role_gets_the_present_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_volume_of_an_earlier_release_gets_its_layout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_task_starts_on_a_volume_with_another_layout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_agent_hides_no_volume_after_a_rollback, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_agent_delays_no_volume_after_a_failover, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_agent_full_of_unknown_tasks_hides_no_volume, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_new_volume_avoids_an_idle_sibling_while_it_can, set_up, tear_down),
        cmocka_unit_test_setup_teardown(new_volumes_are_spread_evenly, set_up, tear_down),
        cmocka_unit_test_setup_teardown(idle_volumes_that_block_a_task_are_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_flag_makes_all_volumes_need_quota, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_volume_grows_to_the_last_mb_and_no_further, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_disk_for_a_growth_is_held_through_a_failover, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_quota_counts_the_larger_size, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_instance_runs_if_mesos_refuses_the_growth, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_volume_is_a_problem_from_80_percent, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
