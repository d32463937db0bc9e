/* Services with SLA policies on agents that behave, while hosts are drained, tasks fail and the leader changes, all at
 * random. No drain stops more tasks than a policy allows, and in the end every drain finishes. */
#include "core/base/err.h"
#include "core/base/rng.h"
#include "core/base/stats.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SEEDS = 10, STEPS = 150, JOBS = 3, AGENTS = 4, SECOND = 1000, MINUTE = 60 * SECOND };

static struct rng rng;
static uint64_t checked; /* tasks that a policy allowed to be stopped, by all seeds together */

static uint32_t below(uint32_t n)
{
    return (uint32_t)rng_below(&rng, n);
}

/* ---------------- what must hold ---------------- */

static const struct {
    const char *policy;
    uint32_t instances, least; /* that must run */
} jobs[JOBS] = {
    { "\"countSlaPolicy\":{\"count\":4,\"durationSecs\":0}", 6, 4 },
    { "\"percentageSlaPolicy\":{\"percentage\":50,\"durationSecs\":0}", 5, 3 },
    { "\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"http://c\"}", 3, 0 },
};

static const struct job *job_of(struct rig *r, uint32_t i)
{
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod") };
    char name[16];
    (void)snprintf(name, sizeof(name), "j%u", i);
    key.name = str_c(name);
    return store_job(sched_store(r->s), &key);
}

/* How many tasks each job had in RUNNING before the step. */
struct before {
    uint32_t running[JOBS];
};

static void look(struct rig *r, struct before *b)
{
    for (uint32_t i = 0; i < JOBS; i++) b->running[i] = job_of(r, i)->n_in[API_SCHEDULE_STATUS_RUNNING];
}

/* A step that only lets time pass. Tasks that do not run yet may always be drained. */
static void check(struct rig *r, const struct before *b)
{
    for (uint32_t i = 0; i < JOBS; i++) {
        const struct job *j = job_of(r, i);
        if (j->n_in[API_SCHEDULE_STATUS_RUNNING] >= b->running[i]) continue;
        assert_true(j->n_in[API_SCHEDULE_STATUS_RUNNING] >= jobs[i].least);
        checked += jobs[i].least > 0;
    }
}

/* ---------------- agents, and a coordinator ---------------- */

/* Mesos reports what has become of each task. */
static void agents_answer(struct rig *r)
{
    char name[16];
    for (uint32_t i = 0; i < HASH_COUNT(r->names); i++) {
        (void)snprintf(name, sizeof(name), "t%u", i);
        const struct task *t = rig_task(r, name);
        if (t && t->status == API_SCHEDULE_STATUS_ASSIGNED) rig_status(r, name, RIG_RUNNING);
        if (t && t->status == API_SCHEDULE_STATUS_DRAINING) rig_status(r, name, RIG_KILLED);
    }
}

static void coordinator_answers(struct rig *r, bool agrees)
{
    uint64_t last = (uint64_t)stat_get(stats_int(r->stats, "sla_coordinator_attempts"));
    struct sched_event ev = { .type = EV_COORDINATOR,
                              .coordinator = { last, 200, 0, agrees ? STR("{\"drain\":true}") : STR("{}") } };
    if (last) rig_step(r, &ev);
}

static void offers(struct rig *r)
{
    char agent[8];
    for (uint32_t i = 0; i < AGENTS; i++) {
        (void)snprintf(agent, sizeof(agent), "a%u", i);
        rig_offer(r, agent, 1 + (int)below(3), 1000, 1000, NULL);
    }
}

/* ---------------- events ---------------- */

static void maintain(struct rig *r, const char *method, const char *more)
{
    char json[256];
    (void)snprintf(json, sizeof(json), "{\"hosts\":{\"hostNames\":[\"host-a%u\"]}%s}", below(AGENTS), more);
    rig_call_json(r, method, json);
}

static void fail_a_task(struct rig *r)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "t%u", below(HASH_COUNT(r->names)));
    const struct task *t = rig_task(r, name);
    if (t && t->status == API_SCHEDULE_STATUS_RUNNING) rig_status(r, name, below(2) ? RIG_FAILED : RIG_LOST);
}

static void change_leader(struct rig *r)
{
    rig_fail_over(r, below(2 * MINUTE));
    rig_step(r, &(struct sched_event){ .type = EV_LEADING });
    rig_step(r, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), false } });
}

#define SLA ",\"timeoutSecs\":1000000,\"defaultSlaPolicy\":{\"countSlaPolicy\":{\"count\":1,\"durationSecs\":0}}"

static void random_event(struct rig *r)
{
    uint32_t dice = below(100);
    if (dice < 15)
        maintain(r, "slaDrainHosts", SLA);
    else if (dice < 25)
        maintain(r, "endMaintenance", "");
    else if (dice < 28)
        maintain(r, "startMaintenance", "");
    else if (dice < 45)
        offers(r);
    else if (dice < 65)
        agents_answer(r);
    else if (dice < 75)
        coordinator_answers(r, below(2));
    else if (dice < 80)
        fail_a_task(r);
    else if (dice < 83)
        change_leader(r);
}

/* Lets time pass in steps, each of which is checked. */
static void pass(struct rig *r, int64_t ms)
{
    struct before b;
    for (int64_t end = r->now_ms + ms; r->now_ms < end;) {
        int64_t due = sched_timeout(r->s);
        r->now_ms = due > end ? end : due > r->now_ms ? due : r->now_ms;
        if (due > end) return;
        look(r, &b);
        rig_go_on(r);
        check(r, &b);
    }
}

/* ---------------- the end ---------------- */

/* Whatever has happened, a drain finishes once agents and coordinators behave and there is room for the tasks. */
static void all_drains_finish(struct rig *r)
{
    rig_call_json(r, "endMaintenance", "{\"hosts\":{\"hostNames\":[\"host-a0\",\"host-a1\",\"host-a2\",\"host-a3\"]}}");
    rig_call_json(r, "slaDrainHosts", "{\"hosts\":{\"hostNames\":[\"host-a0\",\"host-a1\"]}" SLA "}");
    const struct store *s = sched_store(r->s);
    for (int i = 0; i < 60 && (store_host_active(s, STR("host-a0")) || store_host_active(s, STR("host-a1"))); i++) {
        offers(r);
        pass(r, MINUTE);
        agents_answer(r);
        coordinator_answers(r, true);
        agents_answer(r);
    }
    rig_run(r, 0); /* they may have had no tasks at all */
    assert_int_equal(store_host(s, STR("host-a0"))->mode, API_MAINTENANCE_MODE_DRAINED);
    assert_int_equal(store_host(s, STR("host-a1"))->mode, API_MAINTENANCE_MODE_DRAINED);
}

static void run_seed(uint64_t seed)
{
    print_message("SEED=%llu build/asan/test/core_maintenance_random\n", (unsigned long long)seed);
    rng.state = seed;
    struct sched_config c;
    rig_defaults(&c);
    c.seed = seed;
    c.sla_aware_kill_non_prod = true;
    c.min_required_instances_for_sla_check = 2;
    c.flapping_task_threshold = 0;
    struct rig r;
    rig_init(&r, &c);
    for (uint32_t i = 0; i < JOBS; i++) {
        char name[16], more[256];
        (void)snprintf(name, sizeof(name), "j%u", i);
        (void)snprintf(more, sizeof(more), ",\"isService\":true,\"slaPolicy\":{%s}", jobs[i].policy);
        assert_string_equal(rig_create(&r, name, (int)jobs[i].instances, more), "OK");
    }
    for (int i = 0; i < STEPS; i++) {
        random_event(&r);
        pass(&r, below(3) ? below(3 * SECOND) : below(2 * MINUTE));
    }
    all_drains_finish(&r);
    rig_release(&r);
}

static void random_maintenance(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    if (one) {
        run_seed(strtoull(one, NULL, 10));
        return;
    }
    for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed);
    assert_true(checked > SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(random_maintenance) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
