/* Instances that can run on only one agent, when that agent has no room for their next task.
 *
 * Such an instance keeps its present task and is deferred (deferral.c). One with a volume stays so until there is room
 * or the update fails. One of a job with one instance per agent is skipped as soon as the version is known to work,
 * and core/per_agent catches up later. */
#include "core/placement/fit/holds.h"
#include "core/tasks/availability.h"
#include "core/thrift/task_data.h"
#include "core/update/updater_impl.h"

#include <assert.h>

/* A blocker_fn. If the room of a surplus instance is needed, crowding.c stops that one early. */
static bool is_surplus(const struct task *t, void *updater)
{
    const struct updater *u = updater;
    const struct plan_range *r = plan_range_of(&u->plan, t->instance_id);
    return r && !(u->forward ? r->after : r->before);
}

static bool lacks_room_at_home(struct sched *s, const struct config *config, int32_t instance, struct updater *u,
                               struct buf *why)
{
    struct fit_question q = fit_question_for(s, config, instance);
    struct fit_answer a;
    if (!fit_home(s, config, instance, &a.agent) || !a.agent.host) return false;
    q.leaves = u ? is_surplus : NULL;
    q.arg = u;
    (void)fit_search(s, &q, &(struct fit_search){ 0 }, &a);
    if (!why) return a.verdict != FIT_YES;
    buf_addf(why, "on %.*s (", STR_ARG(a.agent.host->host));
    fit_write_obstacle(s, &a, why);
    buf_addc(why, ')');
    return a.verdict != FIT_YES;
}

static bool next_task_lacks_room(struct sched *s, const struct instance *i)
{
    struct updater *u = i->updater;
    struct buf why = { 0 };
    bool lacks_room = lacks_room_at_home(s, i->target, i->id, u, &why);
    if (lacks_room) {
        buf_reset(&u->room_obstacle);
        buf_addf(&u->room_obstacle, "The next task of instance %d does not fit %s.", i->id, buf_cstr(&why));
    }
    buf_release(&why);
    return lacks_room;
}

static bool is_serving_or_starting(const struct task *t)
{
    return status_in(t->status, ST(ASSIGNED) | ST(STARTING)) || task_runs_healthy(t);
}

/* Its claim keeps its place, for example while its volume is being released. */
static bool will_start(struct sched *s, const struct task *t)
{
    if (!status_in(t->status, ST(PENDING) | ST(THROTTLED) | ST(RESTARTING)) || !task_data_mb(t->config->api))
        return false;
    return !lacks_room_at_home(s, t->config, t->instance_id, NULL, NULL);
}

bool room_is_missing(struct sched *s, const struct instance *i, const struct task *t, enum instance_verdict v)
{
    if (!i->target) return false;

    /* Nothing is lost by replacing an instance that stays down. */
    if (v == INSTANCE_KILL) return (is_serving_or_starting(t) || will_start(s, t)) && next_task_lacks_room(s, i);

    /* Other jobs want all their instances, so the update waits for a pending one. */
    if (!i->target->is_per_agent) return false;

    if (v == INSTANCE_ADD) return next_task_lacks_room(s, i);
    if (v != INSTANCE_WAIT || t->config != i->target) return false;

    /* The update has taken this instance down. It risks no other one for a version that has run nowhere. */
    if (i->range->before && !updater_version_is_proven(s, i->updater)) return false;

    return t->config->is_per_agent && fit_is_crowded_out(s, t) && next_task_lacks_room(s, i);
}

bool room_excuses(struct sched *s, const struct instance *i)
{
    assert(i->lacks_room);
    return i->target->is_per_agent && fit_offers_are_in(s) && updater_version_is_proven(s, i->updater);
}
