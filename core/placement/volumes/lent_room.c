#include "core/placement/volumes/lent_room.h"

#include "core/placement/assign/job_hosts.h"
#include "core/placement/fit/holds.h"
#include "core/placement/placement_impl.h"

/* Of the pending tasks, in each look. */
enum { MOST_GROUPS = 100 };

/* A prediction counts the room of a rehearsal like that of a task which is stopping. */
static bool group_wants_room(struct sched *s, struct group *g, struct fit_agent agent)
{
    if (!g->has_waited || !g->unbooked || g->secrets.error.p) return false;

    struct fit_agent home;
    if (fit_home(s, g->config, g->unbooked->instance, &home) && !str_eq(home.id, agent.id)) return false;

    struct fit_question q = fit_question_for(s, g->config, g->unbooked->instance);
    struct fit_answer answer;
    q.group = g;
    q.siblings = group_aggregate(s, g);
    return fit_on_agent(s, &q, agent, &answer) == FIT_YES && answer.needs_rehearsals_room;
}

bool lent_room_is_wanted(struct sched *s, const struct api_persistent_volume *v)
{
    struct fit_agent agent = fit_agent_of(s, store_host(s->store, v->host), v->agent_id);
    if (!agent.host) return false;

    /* A successor waits for its room before it becomes a task. */
    for (const struct hold *h = holds_on(s, v->host); h; h = h->next)
        if (h->state == HOLD_CLEARING || h->state == HOLD_COLLECTING) return true;

    struct group *g = group_of(s->placement->pending.groups.first);
    for (int n = 0; g && n < MOST_GROUPS; n++, g = group_of(g->by_key.next))
        if (group_wants_room(s, g, agent)) return true;
    return false;
}
