/* Placement against a master that offers what is free on its agents once a second, as Mesos does. */
#include "core/placement/placement_impl.h"
#include "test/lib/random_value.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

/* ---------------- the master ---------------- */

enum { MAX_AGENTS = 300, MAX_TASKS = 2000 };

struct agent {
    char name[24];
    int cpus; /* that are free; each task takes one */
    bool offered;
    int64_t refused_until;
};

struct starting_task {
    struct str id, agent_id;
    int64_t runs_at;
};

struct master {
    struct rig *r;
    struct agent agents[MAX_AGENTS];
    int n_agents, offers, launches;
    int64_t start_ms; /* from the launch of a task until it runs */
    struct starting_task tasks[MAX_TASKS];
    int n_tasks, n_running, most_starting;
    struct arena arena;
};

static struct master *master_new(struct rig *r, int n_agents, int cpus, int64_t start_ms)
{
    struct master *m = xcalloc(1, sizeof(*m));
    assert_true(n_agents <= MAX_AGENTS);
    *m = (struct master){ .r = r, .n_agents = n_agents, .start_ms = start_ms };
    for (int i = 0; i < n_agents; i++) {
        snprintf(m->agents[i].name, sizeof(m->agents[i].name), "a%d", i);
        m->agents[i].cpus = cpus;
    }
    return m;
}

static void master_free(struct master *m)
{
    arena_release(&m->arena);
    free(m);
}

/* Of an agent's id, or of an offer's, which begins with it. */
static struct agent *agent_of(struct master *m, struct str id)
{
    int i = atoi(id.p + 1);
    assert_true(i < m->n_agents);
    return &m->agents[i];
}

static void take_back(struct master *m, struct str id, int64_t refuse_ms)
{
    struct agent *a = agent_of(m, id);
    assert_true(a->offered);
    a->offered = false;
    a->refused_until = m->r->now_ms + refuse_ms;
}

static void launch(struct master *m, const struct effect *e)
{
    m->launches++;
    take_back(m, e->launch.agent_id, e->launch.refuse_ms);
    agent_of(m, e->launch.agent_id)->cpus -= (int)e->launch.n_tasks;
    for (uint32_t i = 0; i < e->launch.n_tasks; i++) {
        assert_true(m->n_tasks < MAX_TASKS);
        m->tasks[m->n_tasks++] =
            (struct starting_task){ arena_str(&m->arena, e->launch.tasks[i].task->id),
                                    arena_str(&m->arena, e->launch.agent_id), m->r->now_ms + m->start_ms };
    }
}

static void carry_out(struct master *m)
{
    for (uint32_t i = 0; i < m->r->update.n_effects; i++) {
        const struct effect *e = &m->r->update.effects[i];
        if (e->type == EFFECT_LAUNCH) launch(m, e);
        for (uint32_t k = 0; e->type == EFFECT_DECLINE && k < e->decline.n; k++)
            take_back(m, e->decline.offer_ids[k], e->decline.refuse_ms);
    }
}

static void allocate(struct master *m)
{
    for (int i = 0; i < m->n_agents; i++) {
        struct agent *a = &m->agents[i];
        if (a->offered || !a->cpus || a->refused_until > m->r->now_ms) continue;
        a->offered = true;
        m->offers++;
        rig_offer(m->r, a->name, a->cpus, 100000, 100000, NULL);
        carry_out(m);
    }
}

static void run_tasks(struct master *m)
{
    for (; m->n_running < m->n_tasks && m->tasks[m->n_running].runs_at <= m->r->now_ms; m->n_running++) {
        struct starting_task *t = &m->tasks[m->n_running];
        rig_status_of(m->r, &(struct status_update){ .task_id = t->id,
                                                     .agent_id = t->agent_id,
                                                     .state = RIG_RUNNING,
                                                     .source = -1,
                                                     .reason = -1,
                                                     .timestamp_ms = -1 });
        carry_out(m);
    }
    int starting = 0;
    for (int i = m->n_running; i < m->n_tasks; i++) starting += str_eq(m->tasks[i].agent_id, STR("a0"));
    if (starting > m->most_starting) m->most_starting = starting;
}

static void run(struct master *m, int64_t ms)
{
    for (int64_t end = m->r->now_ms + ms; m->r->now_ms < end; m->r->now_ms++) {
        if (m->r->now_ms % SECOND == 0) allocate(m);
        run_tasks(m);
        while (sched_timeout(m->r->s) <= m->r->now_ms) {
            rig_step(m->r, &(struct sched_event){ .type = EV_TIMER });
            carry_out(m);
        }
    }
}

static void create(struct rig *r, int from, int n)
{
    for (int i = from; i < from + n; i++) {
        char name[24];
        snprintf(name, sizeof(name), "j%d", i);
        assert_string_equal(rig_create(r, name, 1, ""), "OK");
    }
}

/* ---------------- waiting ---------------- */

/* Each launch uses up the offer of a whole agent; the next job needs what is left of it. */
static void small_jobs_wait_for_the_next_allocation_only(void **state)
{
    struct rig *r = *state;
    struct master *m = master_new(r, 2, 100, 50);
    run(m, 2 * SECOND);
    for (int i = 0; i < 30; i++) {
        create(r, i, 1);
        run(m, 5);
    }
    run(m, 1050);
    assert_int_equal(r->launched, 30);
    master_free(m);
}

static void an_idle_cluster_is_offered_once(void **state)
{
    struct rig *r = *state;
    struct master *m = master_new(r, 20, 100, 50);
    run(m, SECOND);
    create(r, 0, 10);
    run(m, 4 * MINUTE);
    assert_int_equal(r->launched, 10);
    assert_int_equal(m->offers, 20 + m->launches); /* and again what the launches left */
    run(m, 10 * MINUTE);
    assert_true(m->offers <= 20 + m->launches + 2 * 20); /* held for 5 minutes at least */
    master_free(m);
}

/* Others are placed meanwhile, so that offers come and go all the time. */
static void what_fits_nowhere_stays_cheap(void **state)
{
    struct rig *r = *state;
    struct master *m = master_new(r, 20, 1000, 50);
    for (int i = 0; i < 50; i++) {
        char name[24];
        snprintf(name, sizeof(name), "big%d", i);
        rig_create(r, name, 10, ",\"resources\":[{\"numCpus\":5000},{\"ramMb\":1},{\"diskMb\":1}]");
    }
    run(m, 2 * SECOND);
    struct stat *looks = stats_int(r->stats, "veto_evaluated_offers");
    assert_int_equal(stat_get(looks), 50); /* one each, to know why */
    for (int i = 0; i < 100; i++) {
        create(r, i, 1);
        run(m, 100);
    }
    run(m, 2 * SECOND);
    assert_int_equal(r->launched, 100);
    /* Each large group looks once at each new offer. */
    assert_true(stat_get(looks) <= 50 * m->offers + 200);
    master_free(m);
}

/* ---------------- tasks on their way ---------------- */

static void an_agent_starts_a_limited_number_of_tasks(void **state)
{
    struct rig *r = *state;
    struct master *m = master_new(r, 2, 1000, 700);
    rig_create(r, "j", 400, "");
    run(m, 30 * SECOND);
    assert_int_equal(m->most_starting, 20);
    assert_int_equal(r->launched, 400);
    assert_int_equal(m->n_running, 400);
    master_free(m);
}

static void the_limit_can_be_turned_off(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.max_starting_tasks_per_agent = 0;
    struct rig r;
    rig_init(&r, &c);
    struct master *m = master_new(&r, 1, 1000, 700);
    rig_create(&r, "j", 150, "");
    run(m, 1500);
    assert_int_equal(m->most_starting, 150);
    master_free(m);
    rig_release(&r);
}

/* An offer of an agent that is starting enough tasks is kept, and used as soon as one of them is reported. */
static void the_next_task_starts_when_one_is_reported(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.max_starting_tasks_per_agent = 2;
    struct rig r;
    rig_init(&r, &c);
    rig_create(&r, "j", 5, "");
    rig_offer(&r, "a", 10, 10000, 10000, NULL);
    rig_run(&r, SECOND);
    rig_expect(&r, "launch a: t0 t1\n");
    rig_offer(&r, "a", 8, 10000, 10000, NULL);
    rig_run(&r, 30 * SECOND);
    assert_int_equal(r.launched, 2);
    rig_clear(&r);
    rig_status(&r, "t0", RIG_STARTING);
    rig_clear(&r); /* the acknowledgement */
    rig_run(&r, 10);
    rig_expect(&r, "launch a: t2\n");
    rig_offer(&r, "a", 7, 10000, 10000, NULL);
    rig_status(&r, "t1", RIG_FAILED);
    rig_clear(&r);
    rig_run(&r, 10);
    rig_expect(&r, "launch a: t3\n");
    rig_release(&r);
}

/* ---------------- the order of offers ---------------- */

static struct held_offer *first_after(const struct offers *o, uint64_t seq)
{
    for (uint32_t i = 0; i < offers_end(o); i++) {
        struct held_offer *h = offers_at(o, i);
        if (h && (h->rank == OFFER_POSTPONED || h->seq > seq)) return h;
    }
    return NULL;
}

static bool in_order(const struct held_offer *a, const struct held_offer *b)
{
    if (a->rank != b->rank) return a->rank == OFFER_PLAIN;
    int64_t ua = a->offer.unavailable_from_ms, ub = b->offer.unavailable_from_ms;
    return ua > ub || (ua == ub && a->seq < b->seq);
}

static void check_order(const struct offers *o, struct rng *g)
{
    uint32_t n = 0;
    const struct held_offer *last = NULL;
    for (uint32_t i = 0; i < offers_end(o); i++) {
        const struct held_offer *h = offers_at(o, i);
        if (!h) continue;
        if (last) assert_true(in_order(last, h));
        last = h;
        n += h->is_held;
    }
    assert_int_equal(n, map_count(&o->by_id));
    assert_true(o->plain.cap <= 4 * MAX_AGENTS);
    uint64_t seq = rng_below(g, o->seq + 2);
    uint32_t at = offers_after(o, seq);
    while (at < offers_end(o) && !offers_at(o, at)) at++;
    assert_ptr_equal(at < offers_end(o) ? offers_at(o, at) : NULL, first_after(o, seq));
}

static void offers_keep_their_order(void **state)
{
    struct rig *r = *state;
    struct rng g = { random_seed("build/asan/test/core_allocation") };
    for (int step = 0; step < 5000; step++) {
        char name[24];
        snprintf(name, sizeof(name), "a%d", (int)rng_below(&g, MAX_AGENTS));
        struct offer_resource cpu = { .kind = RES_CPUS, .amount = MILLI };
        struct offer o = { .id = str_c(name), .agent_id = str_c(name), .hostname = str_c(name), .n_resources = 1 };
        o.resources = &cpu;
        o.unavailable_from_ms = rng_below(&g, 2) ? -1 : 1000 * (int64_t)rng_below(&g, 9);
        struct sched_update update = { 0 };
        struct sched_event ev = { .type = EV_OFFERS, .mono_ms = r->now_ms, .wall_ms = r->now_ms };
        ev.offers.v = &o;
        ev.offers.n = 1;
        if (rng_below(&g, 2)) {
            ev.type = EV_RESCIND;
            ev.rescind.offer_id = o.id;
        }
        sched_step(r->s, &ev, &update);
        sched_update_release(&update);
        check_order(&r->s->placement->offers, &g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(small_jobs_wait_for_the_next_allocation_only),
        RIG_TEST(an_idle_cluster_is_offered_once),
        RIG_TEST(what_fits_nowhere_stays_cheap),
        RIG_TEST(an_agent_starts_a_limited_number_of_tasks),
        cmocka_unit_test(the_limit_can_be_turned_off),
        cmocka_unit_test(the_next_task_starts_when_one_is_reported),
        RIG_TEST(offers_keep_their_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
