/* Keeps an instance away from agents that may be broken, if another one fits. A broken agent always has room and the
 * fewest tasks, so the policies would choose it again and again. */
#include "core/placement/assignment.h"
#include "core/placement/black_holes.h"
#include "core/tasks/flapping.h"
#include "core/tasks/stop_cause.h"

enum {
    ATTEMPTS = 8,  /* the latest ones of an instance, which count */
    OFFERS = 200,  /* that one search looks at */
    COMPARED = 16, /* agents without blame, of which it takes the best */
};

/* How much speaks against an agent. A failure of the instance itself counts the more, the later it was. */
enum { BLAME_NONE, BLAME_OTHERS_FAILED, BLAME_OWN_FAILURE };

struct past {
    struct str failed_on[ATTEMPTS]; /* agent ids, the latest first */
    int n_failures;
    struct str held_agent;
};

static struct past look_back(const struct sched *s, const struct task *t)
{
    struct past past = { 0 };
    for (int i = 0; t && i < ATTEMPTS; i++, t = store_task(s->store, t->ancestor_id)) {
        enum stop_cause cause = task_stop_cause(t);
        if (cause == STOP_PLATFORM) continue;

        /* The agent of a service that has run for long is fine, and spreading matters more. */
        if (cause != STOP_OWN_FAILURE || (t->config->api->is_service && !task_has_flapped(s, t))) break;
        past.failed_on[past.n_failures++] = t->slave_id;
    }
    return past;
}

static int blame_of(const struct sched *s, const struct past *past, struct str agent_id)
{
    for (int i = 0; i < past->n_failures; i++)
        if (str_eq(past->failed_on[i], agent_id)) return BLAME_OWN_FAILURE + ATTEMPTS - i;

    /* In a full cluster, an instance that gives up its place for such an agent does not get it back. */
    if (!str_eq(past->held_agent, agent_id) && agent_fails_tasks(s, agent_id)) return BLAME_OTHERS_FAILED;
    return BLAME_NONE;
}

/* The tasks of a group may use each other's holds, but this one must not push a sibling onto the agent it avoids. */
static bool spares_siblings(struct assignment *as, struct held_offer *o)
{
    struct fit_question q = group_question(as->s, as->group, FIT_DUE);
    struct fit_answer answer;
    q.group = NULL;
    q.instance = as->group->unbooked->instance;
    as->looks += as->group->filter_cost;
    return fit_on_agent(as->s, &q, offer_agent(as->s, o), &answer) == FIT_YES;
}

struct choice retry_choose(struct assignment *as, struct choice best)
{
    struct sched *s = as->s;
    const struct group *g = as->group;
    const struct hold *hold = g->unbooked->hold;
    if ((hold && hold == g->preemption) || config_is_pinned(g->config)) return best;
    struct str ancestor_id = store_task(s->store, g->unbooked->id)->ancestor_id;
    if (!hold && !ancestor_id.p) return best;

    struct past past = look_back(s, hold ? hold->predecessor : store_task(s->store, ancestor_id));
    if (hold) past.held_agent = hold->agent_id;
    int least = blame_of(s, &past, best.agent->offer.agent_id);
    if (least == BLAME_NONE) return best;

    const struct offers *all = &s->placement->offers;
    struct points best_points = best_points_of(as, best.agent);
    uint32_t at = assignment_seek_any(as, all->plain.first), compared = 0;
    for (uint32_t looks = 0; at < offers_end(all) && looks < OFFERS && compared < COMPARED;
         looks += g->filter_cost, at = assignment_seek_any(as, at + 1)) {
        struct held_offer *o = offers_at(all, at);
        int blame = blame_of(s, &past, o->offer.agent_id);
        enum fit fit = blame <= least ? assignment_fit(as, o) : FITS_NOT;
        if (fit == FITS_NOT || !spares_siblings(as, o)) continue;

        compared += blame == BLAME_NONE;
        struct points points = best_points_of(as, o);
        if (blame == least && points_cmp(&points, &best_points) >= 0) continue;
        best = (struct choice){ o, fit };
        best_points = points;
        least = blame;
        as->share_left = 0;
    }
    return best;
}
