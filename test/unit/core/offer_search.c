/* The index and the remembered vetoes find exactly the offers that a plain scan of all offers finds: with 10,000
 * agents, random constraints, and offers and tasks that come and go. */
#include "core/placement/placement_impl.h"
#include "test/lib/random_value.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { AGENTS = 10000, CHANGES = 400, RACKS = 40, SECOND = 1000 };

struct test {
    struct rig *r;
    struct rng rng;
    int jobs;
    int placed_alone, waiting; /* how often each was seen */
};

static int below(struct test *t, int n)
{
    return (int)rng_below(&t->rng, (uint64_t)n);
}

/* ---------------- the plain scan ---------------- */

/* Counts as Aurora does: from all tasks of the job. */
static void count_job(struct rig *r, const struct group *g, struct aggregate *ret)
{
    struct arena a = { 0 };
    const struct store *store = sched_store(r->s);
    struct task_list l = store_job_current_tasks(store, g->config->api->job, &a);
    for (uint32_t i = 0; i < l.n; i++)
        if (status_in(l.v[i]->status, TASKS_SLAVE_ASSIGNED))
            aggregate_add(ret, store_host(store, l.v[i]->slave_host), 1);
    arena_release(&a);
}

/* The first offer that suits; NULL: none. */
static struct held_offer *scan(struct rig *r, const struct group *g)
{
    const struct offers *all = &r->s->placement->offers;
    struct aggregate job = { 0 };
    struct held_offer *found = NULL;
    count_job(r, g, &job);
    for (uint32_t i = 0; i < offers_end(all) && !found; i++) {
        struct held_offer *o = offers_at(all, i);
        struct fit_answer a;
        if (!o || o->is_empty) continue;
        struct fit_question q = { .config = g->config, .request = &g->request, .siblings = &job, .is_plan = true };
        if (fit_on_agent(r->s, &q, offer_agent(r->s, o), &a) == FIT_YES) found = o;
    }
    aggregate_release(&job);
    return found;
}

static void check_waiting(struct test *t, const struct group *g)
{
    if (g->state != GROUP_WAITING) return;
    t->waiting++;
    const struct held_offer *o = scan(t->r, g);
    if (o) fail_msg("%s waits, but fits on %s", g->name.p, o->offer.id.p);
    assert_true(g->nearest.vetoes.n > 0);
}

/* ---------------- what happens ---------------- */

static void offer(struct test *t, int agent)
{
    char name[16], attributes[96];
    (void)snprintf(name, sizeof(name), "a%d", agent);
    (void)snprintf(attributes, sizeof(attributes), "rack=r%d,zone=z%d%s", agent % RACKS, agent % 7,
                   agent % 50 ? "" : ",dedicated=role/own");
    rig_offer(t->r, name, below(t, 9), 64 * below(t, 20), 64 * below(t, 20), attributes);
}

static void constraint(struct test *t, struct buf *b)
{
    switch (below(t, 6)) {
    case 0:
        buf_addf(b, "{\"name\":\"rack\",\"constraint\":{\"limit\":{\"limit\":%d}}}", 1 + below(t, 2));
        return;
    case 1:
        buf_addf(b, "{\"name\":\"host\",\"constraint\":{\"value\":{\"negated\":false,\"values\":[\"host-a%d\"]}}}",
                 below(t, AGENTS));
        return;
    case 2:
        buf_addf(b, "{\"name\":\"rack\",\"constraint\":{\"value\":{\"negated\":%s,\"values\":[\"r1\",\"r%d\"]}}}",
                 below(t, 2) ? "true" : "false", below(t, RACKS));
        return;
    case 3:
        buf_adds(b,
                 "{\"name\":\"dedicated\",\"constraint\":{\"value\":{\"negated\":false,\"values\":[\"role/own\"]}}}");
        return;
    case 4:
        buf_addf(b, "{\"name\":\"zone\",\"constraint\":{\"limit\":{\"limit\":%d}}}", below(t, 3));
        return;
    default:
        buf_addf(b, "{\"name\":\"none\",\"constraint\":{\"value\":{\"negated\":%s,\"values\":[\"x\"]}}}",
                 below(t, 4) ? "true" : "false");
    }
}

static const struct group *create(struct test *t, int instances)
{
    struct buf more = { 0 };
    char name[16];
    (void)snprintf(name, sizeof(name), "j%d", t->jobs++);
    buf_addf(&more, ",\"resources\":[{\"numCpus\":%d},{\"ramMb\":%d},{\"diskMb\":64}],\"constraints\":[",
             1 + below(t, 9), 64 * (1 + below(t, 20)));
    constraint(t, &more);
    if (below(t, 2)) {
        buf_addc(&more, ',');
        constraint(t, &more);
    }
    buf_addc(&more, ']');
    (void)rig_create(t->r, name, instances, buf_cstr(&more)); /* two constraints of one name are refused */
    buf_release(&more);
    struct group *new = t->r->s->placement->pending.lists[GROUP_DELAYED];
    return new ? new->prev : NULL; /* the last one */
}

/* While nothing else changes, the task goes where the scan says. */
static void create_one(struct test *t)
{
    rig_clear(t->r);
    uint64_t launched = t->r->launched;
    const struct group *g = create(t, 1);
    if (!g) return;
    const struct held_offer *o = scan(t->r, g);
    char agent[32] = "";
    if (o) (void)snprintf(agent, sizeof(agent), "launch %s: ", o->offer.agent_id.p);
    rig_run(t->r, 200);
    assert_int_equal(t->r->launched - launched, o ? 1 : 0);
    assert_int_equal(strncmp(buf_cstr(&t->r->trace), agent, strlen(agent)), 0);
    t->placed_alone += o != NULL;
}

static void end_task(struct test *t)
{
    if (!t->jobs) return;
    char name[16];
    (void)snprintf(name, sizeof(name), "t%d", below(t, 5 * t->jobs));
    const struct task *task = rig_task(t->r, name);
    if (task && status_in(task->status, TASKS_SLAVE_ASSIGNED)) rig_status(t->r, name, RIG_FINISHED);
}

static void change(struct test *t)
{
    char id[32];
    switch (below(t, 5)) {
    case 0:
        create_one(t);
        return;
    case 1:
        (void)create(t, 1 + below(t, 30));
        return;
    case 2:
        end_task(t);
        return;
    case 3:
        offer(t, below(t, AGENTS));
        return;
    default:
        (void)snprintf(id, sizeof(id), "host-a%d", below(t, AGENTS));
        rig_call_json(t->r, "startMaintenance",
                      arena_strf(&t->r->s->step.scratch, "{\"hosts\":{\"hostNames\":[\"%s\"]}}", id).p);
    }
}

static void the_index_finds_what_a_scan_finds(void **state)
{
    (void)state;
    struct rig r;
    struct sched_config c;
    rig_defaults(&c);
    c.hold_offers_forever = true;
    c.transient_task_state_timeout = 24 * 3600 * (int64_t)SECOND; /* nobody reports the tasks */
    rig_init(&r, &c);
    struct test t = { .r = &r, .rng = { random_seed("build/asan/test/core_offer_search") } };
    for (int i = 0; i < AGENTS; i++) offer(&t, i);
    for (int i = 0; i < CHANGES; i++) {
        change(&t);
        rig_run(t.r, SECOND);
        const struct group *g = group_of(t.r->s->placement->pending.groups.first);
        for (int skip = below(&t, 20); g && skip; skip--) g = group_of(g->by_key.next);
        if (g) check_waiting(&t, g);
    }
    for (const struct group *g = group_of(t.r->s->placement->pending.groups.first); g; g = group_of(g->by_key.next))
        check_waiting(&t, g);
    print_message("%d jobs, %d placed alone, %d waiting\n", t.jobs, t.placed_alone, t.waiting);
    assert_true(t.placed_alone > 10);
    assert_true(t.waiting > 30);
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(the_index_finds_what_a_scan_finds) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
