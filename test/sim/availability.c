/* Simulates services while everything that can stop their instances overlaps: updates with aborts and rollbacks, drains
 * of every kind, restarts, slow and lost kills, failing health checks, crashes, partitions and failovers. Then the
 * faults end, and everything must settle. lib/guarantees.h lists the invariants, and lib/fleet.h describes the world.
 *
 * sched_cluster.c covers the replicated log and the election. Leaving them out here makes jobs affordable that are
 * large enough for the default thresholds. */
#include "core/base/logline.h"
#include "test/lib/sched_rig.h"
#include "test/sim/lib/guarantees.h"
#include "test/sim/lib/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define FAULTS_MS (15 * FLEET_MINUTE)
#define SETTLE_MS (90 * FLEET_MINUTE)

struct run {
    struct fleet fleet;
    struct guarantees judge;
    struct arena texts;
    unsigned sizes[FLEET_JOBS];         /* at creation */
    unsigned good_versions[FLEET_JOBS]; /* an earlier one of each job, to deploy again */
    unsigned n_versions;
};

#define TEXT(r, ...) (arena_strf(&(r)->texts, __VA_ARGS__).p)

static unsigned below(struct run *r, unsigned n)
{
    return (unsigned)rng_below(&r->fleet.rng, n);
}

/* ---------------- jobs ---------------- */

static const char *key_json(struct run *r, unsigned job)
{
    return TEXT(r, "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j%u\"}", job);
}

static const char *policy_json(struct run *r, enum service_policy policy, unsigned count)
{
    if (policy == POLICY_COORDINATOR) return "{\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"http://coordinator/\"}}";
    if (policy == POLICY_COUNT)
        return TEXT(r, "{\"countSlaPolicy\":{\"count\":%u,\"durationSecs\":%d}}", count, POLICY_DURATION_SECS);
    return TEXT(r, "{\"percentageSlaPolicy\":{\"percentage\":%d,\"durationSecs\":%d}}", GUARANTEED_PERCENTAGE,
                POLICY_DURATION_SECS);
}

static const char *task_json(struct run *r, unsigned job, unsigned version)
{
    const struct service *j = &r->judge.jobs[job];
    const char *policy = j->policy ? TEXT(r, ",\"slaPolicy\":%s", policy_json(r, j->policy, j->count)) : "";
    const char *budget =
        TEXT(r, ",\"metadata\":[{\"key\":\"aurora.max_unavailable\",\"value\":\"%u\"}]", j->max_unavailable);
    return TEXT(r,
                "{\"job\":%s,\"owner\":{\"user\":\"user\"},\"isService\":true,\"priority\":%u,\"tier\":\"%s\","
                "\"resources\":[{\"numCpus\":1},{\"ramMb\":32},{\"diskMb\":32}],\"executorConfig\":{\"name\":\"shell\","
                "\"data\":\"{\\\"command\\\":\\\"serve\\\",\\\"killGraceSecs\\\":%d}\"}%s%s}",
                key_json(r, job), version, j->production ? "preferred" : "preemptible",
                (int)(r->fleet.shutdown_max_ms[job] / FLEET_SECOND), policy, j->max_unavailable ? budget : "");
}

/* Job 0 is around the size from which policies apply; the others are around max_unavailable and the batch sizes. */
static void create_job(struct run *r, unsigned job)
{
    struct service *j = &r->judge.jobs[job];
    unsigned size = r->sizes[job] = job ? 1 + below(r, 5) : POLICY_MIN_INSTANCES - 1 + below(r, 4);
    j->production = below(r, 5) > job;
    j->policy = j->production ? (enum service_policy)below(r, 4) : POLICY_NONE;
    if (size < POLICY_MIN_INSTANCES && j->policy != POLICY_COORDINATOR) j->policy = POLICY_NONE;
    j->count = POLICY_MIN_INSTANCES - 1 - below(r, 3);
    j->max_unavailable = below(r, 4) ? 0 : 1 + below(r, 3);
    j->required = j->possible = instances_below(size);
    r->fleet.shutdown_max_ms[job] = below(r, 4) ? 20 * FLEET_SECOND : 6 * FLEET_MINUTE;

    assert_true(fleet_call(&r->fleet, "createJob",
                           TEXT(r, "{\"description\":{\"key\":%s,\"instanceCount\":%u,\"taskConfig\":%s}}",
                                key_json(r, job), size, task_json(r, job, 0))));
}

/* ---------------- users ---------------- */

static void start_update(struct run *r, unsigned job)
{
    struct service *j = &r->judge.jobs[job];
    struct service_update *u = &j->requested;
    *u = (struct service_update){ .version = r->good_versions[job], .size = r->sizes[job] };
    if (below(r, 4)) u->version = ++r->n_versions * BEHAVIOURS + (below(r, 2) ? WORKS : below(r, BEHAVIOURS));
    if (u->version % BEHAVIOURS == WORKS && below(r, 2)) r->good_versions[job] = u->version;
    if (below(r, 2)) u->size += below(r, 4) - (u->size > 1);
    u->sla_aware = j->policy && below(r, 4);
    u->watch_ms = (1 + below(r, 8)) * FLEET_SECOND;
    u->deadline_ms = below(r, 3) ? 0 : 45 * FLEET_SECOND;

    const char *strategy = below(r, 2) ? "queueStrategy" : "batchStrategy";
    const char *rolls_back = below(r, 3) ? "true" : "false";
    unsigned group = below(r, 3) ? 1 + below(r, 4) : u->size;
    const char *deadline = TEXT(r, "{\"key\":\"aurora.progress_deadline_ms\",\"value\":\"%d\"}", (int)u->deadline_ms);
    bool accepted =
        fleet_call(&r->fleet, "startJobUpdate",
                   TEXT(r,
                        "{\"request\":{\"taskConfig\":%s,\"instanceCount\":%u,\"metadata\":[%s],\"settings\":{"
                        "\"updateStrategy\":{\"%s\":{\"groupSize\":%u}},\"minWaitInInstanceRunningMs\":%d,"
                        "\"rollbackOnFailure\":%s,\"slaAware\":%s}}}",
                        task_json(r, job, u->version), u->size, u->deadline_ms ? deadline : "", strategy, group,
                        (int)u->watch_ms, rolls_back, u->sla_aware ? "true" : "false"));
    if (accepted && !j->update.active) j->required = j->possible = instances_below(u->size); /* "Job is unchanged" */
}

static void steer_update(struct run *r, unsigned job, const char *method)
{
    fleet_call(&r->fleet, method,
               TEXT(r, "{\"key\":{\"job\":%s,\"id\":\"%s\"}}", key_json(r, job), r->judge.jobs[job].update.id));
}

static void change_job(struct run *r, unsigned job)
{
    static const char *const methods[] = { "abortJobUpdate", "rollbackJobUpdate", "pauseJobUpdate" };
    struct service *j = &r->judge.jobs[job];
    if (j->update.active) {
        steer_update(r, job, below(r, 2) ? "resumeJobUpdate" : methods[below(r, 3)]);
        if (!j->update.active && below(r, 2)) start_update(r, job); /* while old tasks are shutting down */
    } else if (below(r, 3)) {
        start_update(r, job);
    } else {
        unsigned instance = below(r, r->sizes[job]);
        j->restarting = true;
        if (fleet_call(&r->fleet, "restartShards",
                       TEXT(r, "{\"job\":%s,\"shardIds\":[%u]}", key_json(r, job), instance)))
            guarantees_restart(&r->judge, job, instance);
        j->restarting = false;
    }
}

static void maintain(struct run *r, unsigned agent)
{
    struct fleet *f = &r->fleet;
    int64_t *forced_ms = &r->judge.forced_ms[agent];
    const char *hosts = TEXT(r, "\"hosts\":{\"hostNames\":[\"a%u\"]}", agent);
    unsigned dice = below(r, 10);
    if (*forced_ms) {
        if (r->judge.draining[agent] && dice > 2) return;
        *forced_ms = 0;
        fleet_call(f, "endMaintenance", TEXT(r, "{%s}", hosts));
    } else if (dice == 0) {
        *forced_ms = f->now_ms;
        fleet_call(f, "drainHosts", TEXT(r, "{%s}", hosts));
    } else if (dice <= 2) {
        r->judge.announcing = true;
        fleet_inverse_offer(f, agent, f->now_ms + 5 * FLEET_MINUTE);
        r->judge.announcing = false;
    } else {
        int secs = dice == 3 ? 60 : 86400;
        *forced_ms = f->now_ms + secs * FLEET_SECOND;
        fleet_call(f, "slaDrainHosts",
                   TEXT(r, "{%s,\"timeoutSecs\":%d,\"defaultSlaPolicy\":%s}", hosts, secs,
                        policy_json(r, POLICY_PERCENTAGE, 0)));
    }
}

/* ---------------- a run ---------------- */

/* Agent 0 is never taken away, so that replacements always have a place. */
static void disturb(struct run *r)
{
    struct fleet *f = &r->fleet;
    unsigned dice = below(r, 100), agent = 1 + below(r, FLEET_AGENTS - 1);
    struct fleet_process *p = f->n_processes ? &f->processes[below(r, f->n_processes)] : NULL;
    if (dice < 3) {
        fleet_fail_over(f, below(r, 20) * FLEET_SECOND);
    } else if (dice < 8) {
        int64_t ms = (1 + below(r, 90)) * FLEET_SECOND;
        for (unsigned i = below(r, 3) ? agent : 1; i <= agent; i++) fleet_partition(f, i, ms);
    } else if (dice < 11) {
        fleet_mesos_drain(f, agent);
    } else if (dice < 15 && p) {
        fleet_crash(f, p);
    } else if (dice < 35 && p) {
        fleet_fail_checks(f, p, below(r, 60) * FLEET_SECOND);
    } else if (dice < 65 && f->connected) {
        maintain(r, agent);
    } else if (f->connected) {
        change_job(r, below(r, FLEET_JOBS));
    }
}

/* Resumes paused updates. Returns what has not settled yet, or NULL. */
static const char *settle_job(struct run *r, unsigned job)
{
    const struct service *j = &r->judge.jobs[job];
    if (j->update.active && !j->update.rolling) steer_update(r, job, "resumeJobUpdate");
    if (j->update.active) return "an update does not complete";
    for (unsigned i = 0; i < FLEET_AGENTS; i++)
        if (r->judge.draining[i]) return "a drain does not complete";

    uint32_t serving = guarantees_serving(&r->judge, job, 0);
    if (j->required & ~serving) return "an instance is missing";
    return serving & ~j->possible ? "a removed instance is running" : NULL;
}

static void trace(enum log_level level, const char *line, void *arg)
{
    (void)level;
    (void)fprintf(stderr, "%9.3f %s\n", (double)(((struct fleet *)arg)->now_ms % 100000000) / 1000, line);
}

static void begin_run(struct run *r, uint64_t seed)
{
    struct fleet *f = &r->fleet;
    f->rng.state = seed;
    f->judge = &r->judge;
    r->judge.fleet = f;
    if (getenv("TRACE")) logline_set_sink(trace, f);

    rig_defaults(&f->config);
    f->config.partition_aware = below(r, 2);
    if (below(r, 2)) f->config.mass_failure_max_agents = f->config.mass_failure_max_tasks = 0;
    f->config.sla_aware_kill_retry_min_delay = 2 * FLEET_SECOND;
    f->config.sla_aware_kill_retry_max_delay = f->config.host_maintenance_polling_interval = 5 * FLEET_SECOND;
    fleet_start(f);

    assert_true(fleet_call(f, "setQuota",
                           "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":999},"
                           "{\"ramMb\":99999},{\"diskMb\":99999}]}}"));
    for (unsigned job = 0; job < FLEET_JOBS; job++) create_job(r, job);
}

static void run_seed(uint64_t seed, char why[256], void *arg)
{
    struct run *r = xcalloc(1, sizeof(*r));
    struct fleet *f = &r->fleet;
    begin_run(r, seed);

    unsigned ticks_between = 4 + below(r, 20);
    for (int64_t end_ms = f->now_ms + FAULTS_MS; f->now_ms < end_ms && !r->judge.violation[0]; fleet_tick(f))
        if (!below(r, ticks_between)) disturb(r);

    f->healed = true;
    int64_t end_ms = f->now_ms + SETTLE_MS;
    for (unsigned job = 0; job < FLEET_JOBS && !r->judge.violation[0]; fleet_tick(f)) {
        for (unsigned i = 0; i < FLEET_JOBS; i++) settle_job(r, i); /* a paused update of any job may block a drain */
        const char *unsettled = settle_job(r, job);
        if (unsettled && f->now_ms > end_ms) guarantees_violated(&r->judge, "settle", job, unsettled);
        job += !unsettled || f->now_ms > end_ms;
    }

    struct guarantees *totals = arg;
    totals->judged_kills += r->judge.judged_kills;
    totals->ended_updates += r->judge.ended_updates;
    memcpy(why, r->judge.violation, sizeof(r->judge.violation));
    fleet_release(f);
    arena_release(&r->texts);
    free(r);
}

static void services_stay_up(void **state)
{
    (void)state;
    struct guarantees totals = { 0 };
    uint64_t seeds = seeds_run(run_seed, &totals);
    print_message("%u seeds: %u kills judged at the gate, %u updates\n", (unsigned)seeds, totals.judged_kills,
                  totals.ended_updates);
    assert_true(seeds < 10 || (totals.judged_kills > seeds && totals.ended_updates > seeds));
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    const struct CMUnitTest tests[] = { cmocka_unit_test(services_stay_up) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
