/* Random events from a seed; after each step the rig's checks and the invariants below hold, and when at last every
 * task is killed and every answer given, nothing is left over. */
/* TIER = "ci" */
#include "core/placement/placement.h"
#include "core/placement/queue/pending_groups.h"
#include "test/lib/sched_rig.h"
#include "test/lib/store_ops.h"

#include "core/base/err.h"
#include "core/base/rng.h"
#include "core/store/task.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SEEDS = 15, STEPS = 250, JOBS = 8, AGENTS = 7, RACK_LIMIT = 2 };
enum { SECOND = 1000, MINUTE = 60 * SECOND };

static struct rng rng;

static uint32_t below(uint32_t n)
{
    return (uint32_t)rng_below(&rng, n);
}

/* ---------------- invariants ---------------- */

struct census {
    struct rig *r;
    uint64_t tasks;
};

/* No two active tasks are the same instance; on no rack are more tasks of a job with a limit than it allows. */
static bool check_job(const struct job *j, void *arg)
{
    struct census *c = arg;
    struct arena a = { 0 };
    struct task_list l = job_tasks(sched_store(c->r->s), j->key, &a);
    uint32_t racks[3] = { 0 }, terminal = 0;
    bool limited = false;
    assert_int_equal(l.n, j->n_tasks);
    for (uint32_t i = 0; i < l.n; i++) {
        const struct task *t = l.v[i];
        c->tasks++;
        terminal += status_in(t->status, TASKS_TERMINAL);
        if (!status_in(t->status, TASKS_ACTIVE)) continue;
        for (uint32_t k = 0; k < i; k++)
            if (status_in(l.v[k]->status, TASKS_ACTIVE)) assert_int_not_equal(l.v[k]->instance_id, t->instance_id);
        if (!status_in(t->status, TASKS_SLAVE_ASSIGNED) || !t->slave_id.p) continue; /* it may be forced to be */
        limited |= t->config->api->n_constraints > 0;
        racks[(uint32_t)(t->slave_id.p[1] - '0') % 3]++;
    }
    assert_int_equal(terminal, j->n_terminal);
    for (int i = 0; limited && i < 3; i++) assert_true(racks[i] <= RACK_LIMIT);
    arena_release(&a);
    return true;
}

static uint32_t count_pending(const struct sched *s)
{
    struct arena a = { 0 };
    struct cursor cursor = { 0 };
    struct pending_groups all = { 0 };
    uint32_t n = 0;
    pending_groups_walk(s, &cursor);
    while (pending_groups_gather(&all, &cursor, ",", &a)) {
    }
    for (const struct pending_group *g = all.first; g; g = g->next) {
        assert_true(g->n_tasks > 0);
        n += g->n_tasks;
    }
    arena_release(&a);
    return n;
}

static uint32_t count_offers(const struct sched *s)
{
    struct cursor cursor = { 0 };
    uint32_t n = 0;
    placement_walk_offers(s, &cursor);
    while (placement_next_offer(&cursor)) n++;
    return n;
}

/* What leaves is on record. */
static void check_launches(const struct store *s, const struct sched_update *u)
{
    for (uint32_t i = 0; i < u->n_effects; i++) {
        const struct effect *e = &u->effects[i];
        for (uint32_t k = 0; e->type == EFFECT_LAUNCH && k < e->launch.n_tasks; k++) {
            const struct task *t = store_task(s, e->launch.tasks[k].task->id);
            assert_non_null(t);
            assert_true(str_eq(t->slave_id, e->launch.agent_id));
        }
    }
}

/* No drained host has tasks. Every drain has its request. */
static bool check_host(const struct api_host_attributes *h, void *arg)
{
    const struct store *s = sched_store(((struct rig *)arg)->s);
    if (h->mode == API_MAINTENANCE_MODE_DRAINED) assert_int_equal(store_host_active(s, h->host), 0);
    if (h->mode == API_MAINTENANCE_MODE_DRAINING) assert_non_null(store_maintenance(s, h->host));
    return true;
}

static void check(struct rig *r)
{
    const struct store *s = sched_store(r->s);
    struct census c = { .r = r };
    store_each_job(s, (struct str){ 0 }, check_job, &c);
    assert_int_equal(c.tasks, store_task_count(s));
    uint32_t by_status = 0;
    for (unsigned i = 0; i < TASK_STATES; i++) by_status += store_status_count(s, (enum api_schedule_status)i);
    assert_int_equal(by_status, store_task_count(s));
    assert_int_equal(store_status_count(s, API_SCHEDULE_STATUS_INIT), 0);
    assert_int_equal(count_pending(r->s), store_status_count(s, API_SCHEDULE_STATUS_PENDING));
    assert_int_equal(count_offers(r->s), HASH_COUNT(r->offers));
    check_launches(s, &r->update);
    store_each_host(s, check_host, r);
}

/* ---------------- events ---------------- */

static const char *job_json(char *out, size_t n)
{
    snprintf(out, n, "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j%u\"}", below(JOBS));
    return out;
}

/* The kind of job goes by its name, so that all instances that ever were of it have the same constraints. */
static void random_create(struct rig *r)
{
    static const char *const kinds[JOBS] = {
        ",\"priority\":1", /* it preempts the others */
        ",\"isService\":true",
        ",\"maxTaskFailures\":3",
        ",\"isService\":true,\"constraints\":[{\"name\":\"rack\",\"constraint\":{\"limit\":{\"limit\":2}}}]",
        ",\"isService\":true,\"partitionPolicy\":{\"reschedule\":true,\"delaySecs\":90}",
        ",\"isService\":true,\"slaPolicy\":{\"countSlaPolicy\":{\"count\":3,\"durationSecs\":0}}",
        ",\"isService\":true,\"slaPolicy\":{\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"http://c\"}}",
        ",\"resources\":[{\"numCpus\":0.3},{\"ramMb\":7},{\"diskMb\":3},{\"namedPort\":\"a\"},{\"namedPort\":\"b\"}]",
    };
    char name[16];
    uint32_t k = below(JOBS);
    snprintf(name, sizeof name, "j%u", k);
    rig_create(r, name, 1 + (int)below(9), kinds[k]);
}

static void random_kill(struct rig *r)
{
    char key[128], json[256];
    job_json(key, sizeof key);
    if (below(2))
        snprintf(json, sizeof json, "{\"job\":%s}", key);
    else
        snprintf(json, sizeof json, "{\"job\":%s,\"instances\":[%u,%u]}", key, below(9), below(9));
    rig_call_json(r, "killTasks", json);
}

static void random_restart(struct rig *r)
{
    char key[128], json[256];
    snprintf(json, sizeof json, "{\"job\":%s,\"shardIds\":[%u]}", job_json(key, sizeof key), below(5));
    rig_call_json(r, "restartShards", json);
}

static void random_add(struct rig *r)
{
    char key[128], json[256];
    snprintf(json, sizeof json, "{\"key\":{\"jobKey\":%s,\"instanceId\":%u},\"count\":%u}", job_json(key, sizeof key),
             below(3), below(4));
    rig_call_json(r, "addInstances", json);
}

static void random_operator(struct rig *r)
{
    static const enum api_schedule_status to[] = { API_SCHEDULE_STATUS_LOST, API_SCHEDULE_STATUS_ASSIGNED,
                                                   API_SCHEDULE_STATUS_PENDING, API_SCHEDULE_STATUS_PARTITIONED,
                                                   API_SCHEDULE_STATUS_INIT };
    char name[16];
    struct api_task_query q = { .has_limit = below(2), .limit = (int32_t)below(5) };
    snprintf(name, sizeof name, "t%u", below(HASH_COUNT(r->names) + 1));
    struct api_force_task_state_args force = { .task_id = rig_id(r, name), .has_status = true, .status = to[below(5)] };
    if (below(3))
        rig_call(r, "forceTaskState", &force);
    else
        rig_call(r, "pruneTasks", &(struct api_prune_tasks_args){ &q });
}

static void random_maintenance(struct rig *r)
{
    static const char *const methods[] = { "startMaintenance", "drainHosts", "endMaintenance", "slaDrainHosts",
                                           "slaDrainHosts" };
    uint32_t which = below(5);
    char json[256];
    snprintf(json, sizeof json, "{\"hosts\":{\"hostNames\":[\"host-a%u\",\"host-a%u\"]}%s}", below(AGENTS),
             below(AGENTS),
             which < 3 ? ""
                       : ",\"timeoutSecs\":1000000,\"defaultSlaPolicy\":{\"countSlaPolicy\":{\"count\":3,"
                         "\"durationSecs\":0}}");
    rig_call_json(r, methods[which], json);
}

static void random_answer(struct rig *r)
{
    static const struct {
        int status;
        const char *body;
    } answers[] = { { 200, "{\"drain\":true}" }, { 200, "{\"drain\":false}" }, { 500, "" }, { 0, "" } };
    uint32_t i = below(4);
    uint64_t question = 1 + below(3 + (uint32_t)stat_get(stats_int(r->stats, "sla_coordinator_attempts")));
    struct sched_event ev = { .type = EV_COORDINATOR,
                              .coordinator = { question, answers[i].status, ERR_CLOSED, str_c(answers[i].body) } };
    rig_step(r, &ev);
}

/* As job updates do. Nobody has to come for the agent. */
static void random_keep(struct rig *r)
{
    char name[8], agent[8];
    snprintf(name, sizeof(name), "j%u", below(JOBS));
    snprintf(agent, sizeof(agent), "a%u", below(AGENTS));
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = str_c(name) };
    placement_keep_agent(r->s, &key, (int32_t)below(9), str_c(agent));
}

static void random_read(struct rig *r)
{
    static const char *const methods[] = { "getJobSummary", "getRoleSummary", "getJobs" };
    rig_call_json(r, methods[below(3)], "{}");
    rig_call_json(r, "getPendingReason", "{\"query\":{}}");
}

/* The hosts of an agent keep their rack. */
static void random_offer(struct rig *r)
{
    char agent[8], attributes[16];
    uint32_t n = below(AGENTS);
    snprintf(agent, sizeof agent, "a%u", n);
    snprintf(attributes, sizeof attributes, "rack=r%u", n % 3);
    rig_offer(r, agent, (int)below(6), (int)below(700), (int)below(400), attributes);
}

static void random_rescind(struct rig *r)
{
    uint32_t n = HASH_COUNT(r->offers);
    if (!n) return;
    struct rig_offer *o = r->offers;
    for (uint32_t i = below(n); i; i--) o = o->hh.next;
    char id[64];
    snprintf(id, sizeof id, "%.*s", STR_ARG(o->o.id));
    rig_rescind(r, id);
}

static void random_status(struct rig *r)
{
    char name[16];
    uint32_t n = HASH_COUNT(r->names);
    snprintf(name, sizeof name, "t%u", below(n + 1)); /* or one that nobody knows */
    rig_status(r, name, (int)below(14));
}

static void change_of_leader(struct rig *r)
{
    if (below(4)) {
        rig_disconnect(r);
    } else {
        rig_fail_over(r, below(10 * MINUTE));
        rig_step(r, &(struct sched_event){ .type = EV_LEADING });
    }
    rig_step(r, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("f"), false } });
}

static void random_event(struct rig *r)
{
    uint32_t dice = below(100);
    if (dice < 12)
        random_create(r);
    else if (dice < 18)
        random_kill(r);
    else if (dice < 23)
        random_restart(r);
    else if (dice < 25)
        random_read(r);
    else if (dice < 27)
        random_keep(r);
    else if (dice < 27)
        random_add(r);
    else if (dice < 30)
        random_operator(r);
    else if (dice < 34)
        random_maintenance(r);
    else if (dice < 37)
        random_answer(r);
    else if (dice < 50)
        random_offer(r);
    else if (dice < 52)
        random_rescind(r);
    else if (dice < 76)
        random_status(r);
    else if (dice < 97)
        rig_run(r, below(3) ? below(5 * SECOND) : below(8 * MINUTE));
    else
        change_of_leader(r);
}

/* ---------------- the end ---------------- */

static void kill_everything(struct rig *r)
{
    for (uint32_t i = 0; i < JOBS; i++) {
        char json[128];
        snprintf(json, sizeof json, "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j%u\"}}", i);
        rig_call_json(r, "killTasks", json);
    }
    for (uint32_t i = 0; i < HASH_COUNT(r->names); i++) {
        char name[16];
        snprintf(name, sizeof name, "t%u", i);
        const struct task *t = rig_task(r, name);
        if (t && t->status == API_SCHEDULE_STATUS_KILLING && below(2)) rig_status(r, name, RIG_KILLED);
    }
}

static bool is_not_draining(const struct api_host_attributes *h, void *arg)
{
    (void)arg;
    assert_int_not_equal(h->mode, API_MAINTENANCE_MODE_DRAINING);
    return true;
}

static void nothing_is_left(struct rig *r)
{
    kill_everything(r);
    check(r);
    rig_run(r, 10 * MINUTE); /* those that did not answer are lost */
    check(r);
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_KILLING), 0);
    struct arena a = { 0 };
    assert_int_equal(store_status_tasks(sched_store(r->s), TASKS_ACTIVE, &a).n, 0);
    arena_release(&a);
    store_each_host(sched_store(r->s), is_not_draining, NULL);
    rig_run(r, 72 * 60 * (int64_t)MINUTE);
    assert_int_equal(store_task_count(sched_store(r->s)), 0);
    assert_int_equal(HASH_COUNT(r->offers), 0);
}

static void run_seed(uint64_t seed)
{
    print_message("SEED=%llu build/asan/test/core_sched_random\n", (unsigned long long)seed);
    rng.state = seed;
    struct sched_config c;
    rig_defaults(&c);
    c.seed = seed;
    c.history_max_per_job_threshold = 20;
    c.enable_update_affinity = true;
    c.dlog_config_references = seed % 2;
    c.sla_aware_kill_non_prod = true;
    c.min_required_instances_for_sla_check = 2;
    struct rig r;
    rig_init(&r, &c);
    for (int i = 0; i < STEPS; i++) {
        random_event(&r);
        check(&r);
    }
    assert_true(r.launched > 0);
    nothing_is_left(&r);
    rig_release(&r);
}

static void random_events(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    if (one) {
        run_seed(strtoull(one, NULL, 10));
        return;
    }
    for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(random_events) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
