/* The default policy: each task goes to an agent with the fewest tasks of its job. Among equal agents a held offer
 * comes before one that is due, and an older one before a newer one.
 *
 * Searching for the minimum task by task would cost tasks x agents, and would use up each offer for a single task. This
 * is water-filling instead. Agents are filled up to a level, in two passes:
 *
 *     SPREAD_HELD  over the held offers. Most groups are placed by then.
 *     SPREAD_ALL   also over the agents that are due. It counts the eligible agents that have reached the level.
 *
 * Then the level rises by as much as the remaining tasks are certain to need, and the passes repeat.
 *
 * Scaling down keeps the lowest instance numbers, so every prefix of them must be spread too. An agent takes its share
 * in one go, but gets the numbers that it would get if tasks were dealt out one by one: 0, 3, 6, then 1, 4, 7. */
#include "core/placement/assign/assignment.h"
#include "core/tasks/creation.h"

#include <assert.h>

/* A large job becomes pending in batches. */
static uint32_t tasks_to_place(const struct assignment *as)
{
    const struct group *g = as->group;
    return g->n_tasks - g->n_booked + creation_unannounced(as->s, g->config);
}

static uint32_t known_agents(const struct assignment *as)
{
    const struct offer_list *l = &as->s->placement->offers.plain;
    return l->n - l->first - l->removed;
}

static void begin_pass(struct assignment *as, enum spread_pass pass)
{
    struct spread *p = &as->group->spread;
    p->pass = pass;
    p->after_seq = p->last_seq = 0;
    p->n_level = p->most = 0;
    p->least = UINT32_MAX;
    as->spread_at = as->s->placement->offers.plain.first;
}

/* More tasks than agents begin at level 0, which only counts the agents: each offer then gets its whole share in one
 * launch. */
static void begin_spreading(struct assignment *as)
{
    bool counts_first = tasks_to_place(as) > known_agents(as);
    as->group->spread =
        (struct spread){ .level = !counts_first, .n_agents = known_agents(as), .may_book = as->may_book };
    begin_pass(as, counts_first ? SPREAD_ALL : SPREAD_HELD);
}

static void raise_level(struct assignment *as)
{
    struct spread *p = &as->group->spread;
    uint32_t tasks = tasks_to_place(as), each = tasks / p->n_level;

    /* The next instance numbers belong on the emptiest agents, so these catch up first, unless that would split the
     * launches of a large job many times. */
    if (p->least < p->most && (p->most - p->least == 1 || tasks <= LIMIT_STEP_PLACED_TASKS)) each = 0;
    p->level = p->least + (each ? each : 1);
    p->extra = each && p->least == p->most ? tasks % p->n_level : 0;
    p->n_agents = known_agents(as);
    p->stride = p->n_level;
    begin_pass(as, SPREAD_HELD);
}

/* Continues the present pass up to the next agent that is below the level. */
static struct choice next_below_level(struct assignment *as)
{
    const struct offers *offers = &as->s->placement->offers;
    struct spread *p = &as->group->spread;
    bool only_held = p->pass == SPREAD_HELD;
    if (only_held && as->spread_at < as->match_at) as->spread_at = as->match_at;

    for (;; as->spread_at++) {
        as->spread_at = only_held ? assignment_seek_held(as, as->spread_at) : assignment_seek_any(as, as->spread_at);
        if (as->spread_at >= offers->plain.n || assignment_must_yield(as)) return (struct choice){ 0 };
        struct held_offer *o = offers_at(offers, as->spread_at);
        uint32_t siblings = assignment_siblings(as, o), level = p->level + (p->extra > 0);
        enum fit fit = only_held && siblings >= level ? FITS_NOT : assignment_fit(as, o);
        if (only_held && fit == FITS_SOON) fit = FITS_NOT;

        if (fit != FITS_NOT && siblings < level) {
            p->extra -= siblings == p->level;
            as->share_left = level - siblings - 1;
            return (struct choice){ o, fit };
        }
        p->after_seq = o->seq;
        if (fit == FITS_NOT) continue;
        p->n_level++;
        if (siblings < p->least) p->least = siblings;
        if (siblings > p->most) p->most = siblings;
    }
}

/* Makes the task whose number is right for the agent the next one of the group. An agent's first task is the group's
 * first. If the number for a further one is not pending, it gets the last task, which leaves the low numbers to other
 * agents. */
static void deal_instance_number(struct assignment *as, const struct held_offer *o)
{
    struct group *g = as->group;
    struct spread *p = &g->spread;
    assert(g->unbooked);

    if (p->stride > 1 && p->last_seq == o->seq) {
        if (!as->job) as->job = store_job(as->s->store, g->config->api->job);
        int64_t number = (int64_t)p->last_instance + p->stride;
        const struct task *t = number <= INT32_MAX ? store_job_instance(as->job, (int32_t)number) : NULL;
        struct pending_task *next = t ? pending_find(as->s, t->id) : NULL;
        if (!next || next->group != g || next->booking) next = g->head->prev;

        /* The agent was chosen for a task that may book it, or for one that may not. */
        if (next->has_waited == g->unbooked->has_waited) pending_put_first(next);
    }
    p->last_seq = o->seq;
    p->last_instance = g->unbooked->instance;
}

struct choice spread_choose(struct assignment *as)
{
    struct spread *p = &as->group->spread;
    if (p->pass == SPREAD_NEW || p->may_book != as->may_book) begin_spreading(as);
    p->used_ms = as->s->mono_ms;

    while (p->pass != SPREAD_DONE) {
        struct choice c = next_below_level(as);
        if (c.agent) deal_instance_number(as, c.agent);
        if (c.agent || as->is_interrupted) return c;
        if (p->pass == SPREAD_HELD)
            begin_pass(as, SPREAD_ALL);
        else if (p->n_level)
            raise_level(as);
        else
            p->pass = SPREAD_DONE;
    }
    return (struct choice){ 0 };
}

/* Each new volume is a group of its own. Siblings share one pass, or each of them would look at all agents. */
static bool shares_pass(const struct assignment *as)
{
    return as->group->data.size && as->s->placement->sibling_volumes.config == as->group->config;
}

/* A level that was set for fewer agents, or before tasks came and went, may be too high. */
void spread_resume(struct assignment *as)
{
    struct spread *p = &as->group->spread;
    if (shares_pass(as) && !as->group->data.is_pinned) *p = as->s->placement->sibling_spread;
    if (p->pass == SPREAD_NEW) return;
    bool is_old = as->s->mono_ms - p->used_ms > as->s->config.max_offer_wait;
    bool has_grown = known_agents(as) > p->n_agents;
    if (p->is_idle && (is_old || has_grown)) p->pass = SPREAD_NEW;
    as->spread_at = offers_after(&as->s->placement->offers, p->after_seq);
}

void spread_suspend(struct assignment *as, bool continues)
{
    struct spread *p = &as->group->spread;
    if (p->pass == SPREAD_NEW) return;
    if (shares_pass(as) && continues && p->pass != SPREAD_DONE) {
        as->s->placement->sibling_spread = *p;
        as->s->placement->sibling_spread.is_idle = true;
    }
    p->is_idle = !continues;
    if (!as->group->unbooked && !tasks_to_place(as))
        p->pass = SPREAD_NEW;
    else if (p->pass == SPREAD_DONE)
        p->pass = continues && !as->best ? SPREAD_DONE : SPREAD_NEW;
    else if (!continues)
        begin_pass(as, SPREAD_HELD);
}
