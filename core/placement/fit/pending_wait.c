/* A pending task may starve behind smaller ones, which take each CPU as it becomes free. So a group of a service or of
 * a cron run that has found no agent has a wait (room_wait.h), which collects room for one of its tasks at a time. */
#include "core/base/limits.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/launch_notices.h"

#include <assert.h>

enum {
    GRACE_MS = 1000,    /* in which most tasks find an agent by themselves */
    HANDOVER_MS = 1000, /* from the kill of a pending cron run to the tasks of the next */
};

struct pending_wait {
    struct map_link by_job; /* first member; in pending.handovers while `task` is NULL */
    struct room_wait room;
    struct pending_task *task;
    bool goes_by_share;
    struct sched_timer timer;
    char job[];
};

static void free_wait(struct sched *s, struct pending_wait *w)
{
    struct pending *all = &s->placement->pending;
    if (w->task)
        w->task->group->wait = NULL;
    else
        map_remove(&all->handovers, &w->by_job);
    all->n_waits[w->goes_by_share]--;
    room_wait_end(s, &w->room);
    sched_timer_cancel(s, &w->timer);
    free(w);
}

void pending_wait_end(struct sched *s, struct group *g)
{
    if (g->wait) free_wait(s, g->wait);
}

/* ---------------- collecting ---------------- */

static void ask(struct sched *s, struct sched_timer *t);

static void on_turn(struct sched *s, struct room_wait *room, bool has_new_status)
{
    struct pending_wait *w = container_of(room, struct pending_wait, room);
    if (w->task && has_new_status && room->status == ROOM_READY)
        sched_timer_set(s, &w->timer, TIMER_NEEDS_FRAMEWORK, 0, ask);
}

static void ask(struct sched *s, struct sched_timer *t)
{
    struct pending_wait *w = container_of(t, struct pending_wait, timer);
    const struct pending_task *p = w->task;
    if (!step_has_capacity(&s->step)) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, ask);
        return;
    }

    struct room_request request = { .config = p->group->config,
                                    .instance = p->instance,
                                    .is_drain = pending_serves_drain(s, p),
                                    .pending_since = p->group->turn.arrival,
                                    .goes_by_share = w->goes_by_share,
                                    .on_turn = on_turn };
    if (room_wait_ask(s, &w->room, &request) != ROOM_READY) return;
    room_wait_commit(s, &w->room);
    free_wait(s, w);
}

/* ---------------- who has a wait ---------------- */

/* Whether the task lacks room that collecting could bring. A pinned task needs no wait: its claim collects. */
static bool lacks_room(const struct group *g, const struct pending_task *p)
{
    if (g->data.is_pinned || g->pinned_host.p || g->preemption) return false;
    return !p->booking && !(p->hold && hold_is_promise(p->hold));
}

/* Whether the task only enlarges its role's share. It does not if it gets back room that the role had, is an extra,
 * belongs to a job that is being updated, or begins a cron run. */
static bool goes_by_share(const struct sched *s, const struct pending_task *p, const struct job *j)
{
    if (p->hold || j->active_update || store_task(s->store, p->id)->is_extra) return false;
    bool has_begun = j->n_in[API_SCHEDULE_STATUS_PENDING] < j->n_tasks - j->n_terminal;
    return !j->cron || has_begun;
}

static void begin_wait(struct sched *s, struct group *g, struct pending_task *p)
{
    struct pending *all = &s->placement->pending;
    const struct job *j = store_job(s->store, g->config->api->job);

    /* A batch task collects only if it has lost the room for which its predecessor was stopped. */
    if (!g->config->api->is_service && !j->cron && !(p->hold && p->hold->was_found)) return;

    /* Begin no wait by share unless batch tasks run: services are assumed to stay, so nothing would become free. */
    bool by_share = goes_by_share(s, p, j);
    if (by_share && !store_batch_tasks_on_agents(s->store)) return;
    if (all->n_waits[by_share] >= LIMIT_PENDING_WAITS || config_launch_problem(s, g->config, &s->step.scratch)) return;

    struct pending_wait *w = g->wait = xcalloc(1, sizeof(*w) + g->name.n);
    memcpy(w->job, g->name.p, g->name.n);
    w->task = p;
    w->goes_by_share = by_share;
    all->n_waits[by_share]++;
    sched_timer_set(s, &w->timer, TIMER_NEEDS_FRAMEWORK, GRACE_MS, ask);
}

/* Whether the wait collects nothing, and keeps another group from having one. */
static bool must_give_way(const struct sched *s, const struct pending_wait *w)
{
    if (s->placement->pending.n_waits[w->goes_by_share] < LIMIT_PENDING_WAITS) return false;
    return w->room.status == ROOM_MISSING && hold_states[w->room.hold->state].keeps == KEEPS_NOTHING;
}

void pending_wait_review(struct sched *s, struct group *g)
{
    if (g->wait) {
        if (!lacks_room(g, g->wait->task) || must_give_way(s, g->wait)) pending_wait_end(s, g);
        return;
    }

    /* An instance that has run before comes first. */
    struct pending_task *p = g->unbooked;
    if (g->holds && lacks_room(g, g->holds->task)) p = g->holds->task;
    if (p && lacks_room(g, p)) begin_wait(s, g, p);
}

/* ---------------- from one cron run to the next ---------------- */

static void on_handover_end(struct sched *s, struct sched_timer *t)
{
    free_wait(s, container_of(t, struct pending_wait, timer));
}

void pending_wait_on_removed(struct sched *s, struct pending_task *p)
{
    struct group *g = p->group;
    struct pending_wait *w = g->wait;
    if (!w || w->task != p) return;

    struct map *handovers = &s->placement->pending.handovers;
    if (!w->room.hold || !store_cron_job(s->store, g->config->api->job) || map_find(handovers, g->name)) {
        free_wait(s, w);
        return;
    }

    /* Keep the wait for the run that replaces this one. A frequent schedule would otherwise never collect enough. */
    g->wait = NULL;
    w->task = NULL;
    map_add(handovers, &w->by_job, (struct str){ w->job, g->name.n });
    sched_timer_set(s, &w->timer, TIMER_NEEDS_NOTHING, HANDOVER_MS, on_handover_end);
}

void pending_wait_on_added(struct sched *s, struct pending_task *p)
{
    struct map *handovers = &s->placement->pending.handovers;
    struct group *g = p->group;
    if (!handovers->first || g->wait) return;
    struct pending_wait *w = (struct pending_wait *)map_find(handovers, g->name);
    if (!w || w->room.request.instance != p->instance) return;

    assert(!w->task);
    map_remove(handovers, &w->by_job);
    w->task = p;
    g->wait = w;
    sched_timer_set(s, &w->timer, TIMER_NEEDS_FRAMEWORK, 0, ask);
}

void pending_waits_release(struct sched *s)
{
    for (struct map_link *l = s->placement->pending.handovers.first, *next; l; l = next) {
        next = l->next;
        free_wait(s, (struct pending_wait *)l);
    }
}
