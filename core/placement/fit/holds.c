/* The holds of each host, and what they keep from a task. holders.c decides who has one. */
#include "core/placement/fit/holds.h"

#include "core/base/limits.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/fit/planned.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"
#include "core/tasks/launch_notices.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"

#include <assert.h>
#include <utlist.h>

enum { PROSPECT_LOOKS = 150 }; /* looks on one agent, after which a wait judges no further prospect */

/* ---------------- hosts ---------------- */

struct held_host {
    struct map_link by_name; /* first member */
    struct hold *holds;
    bool is_awaited, is_releasing;
    int64_t freed_ms;           /* when a task terminated, if no offer has come since; otherwise 0 */
    struct map withheld;        /* by id: the agents that a hold has kept from a group, which caches that veto */
    struct sched_timer release; /* set when a hold has ended or shrunk */
};

static struct held_host *find_host(const struct sched *s, struct str name)
{
    const struct map *hosts = &s->placement->holds.hosts;
    return hosts->first ? (struct held_host *)map_find(hosts, name) : NULL;
}

static struct held_host *get_host(struct sched *s, struct str name)
{
    struct held_host *host = find_host(s, name);
    return host ? host : map_add_new(&s->placement->holds.hosts, name, sizeof(*host));
}

static void on_release(struct sched *s, struct sched_timer *t)
{
    struct held_host *host = container_of(t, struct held_host, release);
    host->is_releasing = true;
    if (host->withheld.first) wakeups_on_host(s, host->by_name.key);
    while (host->withheld.first) {
        struct map_link *agent = host->withheld.first;
        map_remove(&host->withheld, agent);
        offers_renew(s, agent->key);
        free(agent);
    }
    host->is_releasing = false;
    if (host->holds || host->is_awaited) return;
    sched_timer_cancel(s, t);
    map_delete(&s->placement->holds.hosts, host);
}

/* Shows withheld agents to the groups again, from a timer: offers must not move while a group is evaluated. */
static void release_host(struct sched *s, struct held_host *host)
{
    if (host->withheld.first)
        sched_timer_set(s, &host->release, TIMER_NEEDS_NOTHING, 0, on_release);
    else
        on_release(s, &host->release);
}

struct hold *holds_on(const struct sched *s, struct str name)
{
    const struct held_host *host = find_host(s, name);
    return host ? host->holds : NULL;
}

void holds_await(struct sched *s, struct str host)
{
    get_host(s, host)->is_awaited = true;
}

void holds_settle(struct sched *s, struct str name)
{
    struct held_host *host = find_host(s, name);
    if (!host || !host->is_awaited) return;
    host->is_awaited = false;
    release_host(s, host);
}

void holds_wake(struct sched *s, struct str name, enum host_news news)
{
    struct held_host *host = find_host(s, name);
    if (!host) return;
    if (news == HOST_FREED) host->freed_ms = s->mono_ms;
    if (news == HOST_OFFERED) host->freed_ms = 0;
    for (struct hold *h = host->holds; h; h = h->next) {
        /* Keep prospects during a release: they do not depend on other holds, and judging one causes a release. */
        bool may_have_changed = news != HOST_CHANGED || (h->prospect == PROSPECT_NONE && !host->is_releasing);
        if (may_have_changed) h->prospect = PROSPECT_UNKNOWN;
        if (h->task && !h->task->booking) pending_wake_group(s, h->task->group);
        if (h->wait && news == HOST_FREED) room_wait_on_freed(s, h->wait);
    }
}

bool holds_have_doubts(const struct sched *s, struct str name)
{
    for (const struct hold *h = holds_on(s, name); h; h = h->next)
        if (h->doubt_until_ms > s->mono_ms) return true;
    return false;
}

int64_t holds_unoffered_since(const struct sched *s, struct str name)
{
    const struct held_host *host = find_host(s, name);
    return host ? host->freed_ms : 0;
}

/* ---------------- instances ---------------- */

static struct str instance_key(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    struct buf *key = &s->placement->holds.key;
    buf_reset(key);
    buf_add(key, (uint32_t[]){ (uint32_t)instance, job->role.n, job->environment.n }, 3 * sizeof(uint32_t));
    buf_add_str(key, job->role);
    buf_add_str(key, job->environment);
    buf_add_str(key, job->name);
    return buf_view(key);
}

struct hold *hold_of(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    struct holds *all = &s->placement->holds;
    if (!all->by_instance.first) return NULL;
    if (!all->found || all->found->instance != instance || !job_key_eq(all->found->config->api->job, job))
        all->found = (struct hold *)map_find(&all->by_instance, instance_key(s, job, instance));
    return all->found;
}

struct config *hold_intern_config(struct sched *s, const struct hold *h, const struct api_task_config *api)
{
    if (h && thrift_compare(&api_task_config_desc, h->config->api, api) == 0) return config_ref(h->config);
    return store_intern_config(s->store, api);
}

struct hold *hold_new(struct sched *s, const struct config *config, int32_t instance, enum hold_state state)
{
    assert(state == HOLD_PLACE || state == HOLD_QUEUED || state == HOLD_RETAINED || state == HOLD_PLANNED);
    struct holds *all = &s->placement->holds;
    struct hold *h;
    if (state == HOLD_PLACE)
        h = map_add_new(&all->by_instance, instance_key(s, config->api->job, instance), sizeof(*h));
    else
        h = xcalloc(1, sizeof(*h));
    h->config = config_ref((struct config *)config);
    h->instance = instance;
    h->state = state;
    h->seq = ++s->placement->seq;
    return h;
}

/* Whether hold_of() finds this hold. */
static bool is_of_instance(const struct hold *h)
{
    return !h->wait && h->state != HOLD_RETAINED && h->state != HOLD_PLANNED;
}

void hold_set_config(struct hold *h, const struct config *config)
{
    if (h->config == config) return;
    h->lacks_secret = false;
    config_unref(h->config);
    h->config = config_ref((struct config *)config);
}

void hold_deduct(const struct sched *s, struct hold *h, struct request *used)
{
    for (int k = 0; k < RES_KINDS; k++) {
        milli common = victim_frees(s, used, k, h->request.revocable);
        if (common > h->request.total[k]) common = h->request.total[k];
        h->request.total[k] -= common;
        used->total[k] -= common;
    }
}

void hold_changed(struct sched *s, struct hold *h)
{
    h->prospect = PROSPECT_UNKNOWN;
    release_host(s, h->host);
    if (h->task) pending_wake_group(s, h->task->group);
}

static void leave_host(struct sched *s, struct hold *h)
{
    DL_DELETE(h->host->holds, h);
    hold_changed(s, h);
    free((char *)h->agent_id.p);
}

void hold_move(struct sched *s, struct hold *h, struct str host, struct str agent_id)
{
    if (h->host && str_eq(h->agent_id, agent_id) && str_eq(h->host->by_name.key, host)) return;
    struct str copy = { agent_id.p ? xstrndup(agent_id.p, agent_id.n) : NULL, agent_id.n };
    if (h->host) leave_host(s, h);
    h->agent_id = copy;
    h->has_seen_ports = false;
    h->host = get_host(s, host);
    DL_APPEND(h->host->holds, h);
}

void hold_set_task(struct hold *h, struct pending_task *task)
{
    if (h->task) {
        struct group *g = h->task->group;
        DL_DELETE2(g->holds, h, prev_of_group, next_of_group);
        if (g->preemption == h) g->preemption = NULL;
        h->task->hold = NULL;
    }
    h->task = task;
    if (!task) return;
    assert(!task->hold && task->instance == h->instance);
    task->hold = h;
    DL_APPEND2(task->group->holds, h, prev_of_group, next_of_group);
    if (h->state == HOLD_PREEMPTING) task->group->preemption = h;
}

void hold_free(struct sched *s, struct hold *h)
{
    leave_host(s, h);
    hold_set_task(h, NULL);
    sched_timer_cancel(s, &h->timer);
    if (is_of_instance(h)) map_remove(&s->placement->holds.by_instance, &h->by_instance);
    if (h->predecessor) task_unref(h->predecessor);
    s->placement->holds.found = NULL;
    config_unref(h->config);
    free(h);
}

void holds_release(struct sched *s)
{
    struct holds *all = &s->placement->holds;
    for (struct map_link *l = all->hosts.first; l; l = l->next) {
        struct held_host *host = (struct held_host *)l;
        host->is_awaited = true; /* so that it outlives its last hold */
        for (struct hold *h = host->holds, *next; h; h = next) {
            next = h->next;
            if (h->wait)
                room_wait_end(s, h->wait);
            else
                hold_free(s, h);
        }
    }
    for (struct map_link *l = all->hosts.first, *next; l; l = next) {
        next = l->next;
        ((struct held_host *)l)->is_awaited = false;
        on_release(s, &((struct held_host *)l)->release);
    }
    buf_release(&all->key);
}

/* ---------------- what a hold keeps ---------------- */

struct fit_agent hold_agent(const struct sched *s, const struct hold *h)
{
    struct fit_agent agent = fit_agent_of(s, store_host(s->store, h->host->by_name.key), h->agent_id);
    return h->follows_host && !agent.offer ? fit_agent_of(s, agent.host, (struct str){ 0 }) : agent;
}

static bool hold_is_on(const struct hold *h, const struct fit_agent *agent)
{
    return str_eq(h->agent_id, agent->id) || (h->follows_host && str_eq(agent->host->slave_id, agent->id));
}

bool hold_is_on_old_host(const struct hold *h)
{
    return h->predecessor && str_eq(h->predecessor->slave_host, h->host->by_name.key);
}

bool hold_is_covered(const struct sched *s, const struct hold *h, struct str agent_id)
{
    if (!h->predecessor || !str_eq(h->predecessor->slave_id, agent_id)) return false;
    struct request used = request_of(h->predecessor->config->api, &s->config);
    for (int k = 0; k < RES_KINDS; k++)
        if (h->request.total[k] > used.total[k]) return false;
    return true;
}

bool hold_host_has_returned(const struct sched *s, const struct hold *h)
{
    enum { RETURN_MS = 15 * 1000 };
    return roster_has_joined_within(s, h->host->by_name.key, RETURN_MS);
}

bool hold_could_start(struct sched *s, const struct hold *h, struct fit_agent agent, uint32_t *looks)
{
    if (config_launch_problem(s, h->config, &s->step.scratch)) return false;

    /* A task that has booked this agent can start. The outlook has deducted its room, which would seem missing. */
    if (h->task && h->task->booking && h->task->booking->offer == agent.offer) return true;

    static const struct request nothing;
    struct fit_question q = { .config = h->config, .horizon = FIT_SETTLED, .force = TAKES_ALL, .request = &h->request };
    if (h->task && !h->task->booking) q.siblings = group_aggregate(s, h->task->group);

    /* An instance that can move keeps a place only while the room is there, or can be taken back. */
    bool needs_room = !hold_is_promise(h) && !h->is_claim;
    q.may_preempt = s->config.enable_preemptor && !h->request.preemptible;

    /* Do not require the room on an agent that has just returned: it may still be killing the lost tasks. */
    if (h->follows_host && hold_host_has_returned(s, h)) needs_room = false;

    /* Ask for no resources if the predecessor had enough here: they may still be on their way back. */
    if (!needs_room && hold_is_covered(s, h, agent.id)) q.request = &nothing;
    struct fit_answer a;
    (void)fit_on_agent(s, &q, agent, &a);
    *looks += a.looks + filter_cost(h->config->api);
    if (needs_room) return a.verdict == FIT_YES;

    /* Give up if another instance, of any service, has taken the fixed port, unless this one is pinned. */
    const struct task *holder = a.port.holder;
    if (holder && holder->instance_id == h->instance && job_key_eq(task_job(holder), h->config->api->job))
        holder = NULL;
    if (holder && holder->config->api->is_service && !config_is_pinned(h->config)) return false;

    if (a.port.port && task_has_fixed_port(h->predecessor, h->config)) return true;
    return a.verdict != FIT_NEVER && !(a.vetoes.n && a.vetoes.v[0].type == VETO_LIMIT_NOT_SATISFIED);
}

static bool is_of_job(const struct hold *h, const struct fit_question *q)
{
    return job_key_eq(h->config->api->job, q->config->api->job);
}

static bool plans_drain(const struct fit_question *q)
{
    return q->is_plan && q->is_drain;
}

static bool is_own(const struct hold *h, const struct fit_question *q)
{
    if (h->state == HOLD_PLANNED || plans_drain(q)) return false;
    if (h->state == HOLD_RETAINED) return is_of_job(h, q);
    if (q->group) return h->task && h->task->group == q->group;
    return (q->is_plan || h->instance == q->instance) && is_of_job(h, q);
}

static bool is_for_drain(const struct sched *s, const struct fit_question *q)
{
    if (q->is_drain) return true;

    /* Ask about the task that gets the group's next agent: a task with a hold goes before one without. */
    const struct group *g = q->group;
    if (g) return pending_serves_drain(s, g->holds && g->unbooked && !g->unbooked->hold ? g->holds->task : g->unbooked);
    return q->present && pending_serves_drain(s, pending_find(s, q->present->id));
}

static bool is_extra(const struct task *t)
{
    return t && t->is_extra;
}

/* Whether the question is about an extra. False once a regular instance joins the group, or that would wait too. */
static bool is_for_extra(const struct sched *s, const struct fit_question *q)
{
    const struct group *g = q->group;
    if (!g || !g->unbooked) return is_extra(q->present);
    return is_extra(store_task(s->store, g->unbooked->id)) && is_extra(store_task(s->store, g->head->prev->id));
}

/* Whether the question is about a pending instance that an update waits for, or that has no stand-in. */
static bool is_missing_instance(const struct sched *s, const struct fit_question *q)
{
    if (!q->group || is_for_extra(s, q)) return false;
    const struct job *j = store_job(s->store, q->config->api->job);
    return j->active_update || j->n_in[API_SCHEDULE_STATUS_PENDING] > j->n_extra;
}

/* Whether the drain of the asking task's host has yet to move a task of the job that has this hold. */
static bool job_must_leave_too(const struct sched *s, const struct hold *h, const struct fit_question *q)
{
    if (!q->present || !q->present->slave_host.p || config_is_pinned(h->config)) return false;

    struct arena a = { 0 };
    struct task_list l = store_host_current_tasks(s->store, q->present->slave_host, LIMIT_HOST_VICTIMS, &a);
    bool has_task = false;
    for (uint32_t i = 0; i < l.n && !has_task; i++)
        has_task = l.v[i]->status == API_SCHEDULE_STATUS_RUNNING && job_key_eq(task_job(l.v[i]), h->config->api->job);
    arena_release(&a);
    return has_task;
}

/* The force that the asking task needs in order to take the hold's room. */
static enum fit_force force_against(const struct sched *s, const struct hold *h, const struct fit_question *q)
{
    /* An instance that is down and finds no other agent comes before one that a drain has yet to stop. */
    if (h->state == HOLD_PLANNED) return is_missing_instance(s, q) ? TAKES_CLAIMS : TAKES_ALL;

    /* A drain may take retained room, as a rollback may never come, unless it must move a task of that job too. */
    if (h->state == HOLD_RETAINED && is_for_drain(s, q) && !job_must_leave_too(s, h, q)) return TAKES_CLAIMS;

    if (!is_more_important(s, q->config->api, q->request, h->config->api, &h->request)) return TAKES_ALL;
    if (h->is_claim && !hold_is_promise(h)) return TAKES_CLAIMS;
    return hold_states[h->state].yields_to;
}

/* Whether the task comes before the wait that has this hold. */
static bool precedes_wait(const struct sched *s, const struct hold *h, const struct fit_question *q)
{
    /* An instance that is down comes before a sibling that still runs, unless it has victims of its own. */
    if (!q->wait && is_of_job(h, q) && !(q->group && q->group->preemption)) return true;

    /* A successor's wait can be overtaken only while it collects; a pending task's wait, in any state. */
    const struct room_request *waiting = &h->wait->request;
    if (h->state != HOLD_COLLECTING && !waiting->pending_since) return false;

    if (is_more_important(s, h->config->api, &h->request, q->config->api, q->request)) return false;
    if (is_more_important(s, q->config->api, q->request, h->config->api, &h->request)) return true;
    if (q->wait) return q->wait->hold->seq < h->seq;

    if (waiting->goes_by_share) {
        /* A drain or the preview of a successor goes first, as the successor's own wait would. */
        if (q->is_drain || (q->present && q->present->slave_id.p)) return true;

        int64_t lead = turns_share(s, h->config->api->job->role) - turns_share(s, q->config->api->job->role);
        if (lead) return lead > 0;
    }
    return q->group && q->group->turn.arrival < h->wait->turn.arrival;
}

/* Whether the hold is for a task that the plan of a drain places itself. */
static bool is_planned_anew(const struct sched *s, const struct hold *h, const struct fit_question *q)
{
    if (h->state == HOLD_PLANNED) return q->leaves(h->predecessor, q->arg);
    const struct job *j = h->wait && h->wait->request.is_drain ? store_job(s->store, h->config->api->job) : NULL;
    const struct task *t = j ? store_job_instance(j, h->instance) : NULL;
    return t && q->leaves(t, q->arg);
}

/* Whether the task must leave the places that drains have planned on the agent to the other jobs. */
static bool respects_plans(const struct sched *s, const struct hold *first, const struct fit_question *q,
                           const struct fit_agent *agent, const struct hold *own)
{
    /* Plans bind only tasks that are moved on purpose, and a cron run that would replace a running one. */
    bool replaces_run = q->wait && !q->wait->request.pending_since && !q->config->api->is_service;
    if (!q->target.p && !replaces_run && !is_for_drain(s, q)) return false;
    if (plans_drain(q)) return true;
    if (own && hold_is_promise(own)) return false;

    /* A wait keeps what its own victims free. */
    if (q->wait && q->wait->has_preempted && str_eq(q->wait->hold->agent_id, agent->id)) return false;

    /* Exempt a task whose job has an unused place here. If room has gone, the places would block each other. */
    int32_t unused = 0;
    for (const struct hold *h = first; h; h = h->next) {
        if (!is_of_job(h, q) || is_own(h, q) || (h->task && h->task->booking)) continue;
        if (h->state == HOLD_PLANNED)
            unused += !config_is_larger(q->config, h->config);
        else if (hold_states[h->state].keeps != KEEPS_NOTHING)
            unused--;
    }
    for (const struct hold *b = agent->offer ? agent->offer->bookings : NULL; b; b = b->next)
        unused -= b->task->group->config == q->config;
    return unused <= 0;
}

/* Whether a drain's wait is collecting the place that the drain has planned for the asking task. The plan wins, unless
 * the wait is no more important and has a planned place there too. */
static bool collects_planned_place(const struct sched *s, const struct hold *h, const struct fit_question *q,
                                   const struct fit_agent *agent)
{
    if (h->state != HOLD_COLLECTING || !h->wait->request.is_drain || !planned_any(s) || !is_for_drain(s, q))
        return false;

    bool may_use_plan = !is_more_important(s, h->config->api, &h->request, q->config->api, q->request);
    for (const struct hold *place = h->host->holds; place && may_use_plan; place = place->next)
        if (place->state == HOLD_PLANNED && job_key_eq(place->config->api->job, h->config->api->job)) return false;
    return !respects_plans(s, h->host->holds, q, agent, NULL);
}

/* Whether the asking task must leave the hold's room alone. `own` is the task's best hold on the agent, or NULL. */
static bool binds(const struct sched *s, const struct hold *h, const struct fit_question *q,
                  const struct fit_agent *agent, const struct hold *own)
{
    if (plans_drain(q) && is_planned_anew(s, h, q)) return false;
    if (h->state == HOLD_PLANNED) return (plans_drain(q) || !is_of_job(h, q)) && q->force < force_against(s, h, q);

    /* An extra must not take the target of the instance that it stands in for. */
    if (h->wait && h->wait->request.target.p && is_for_extra(s, q)) return true;

    if (h->lacks_secret) return false;

    if (h->wait && (precedes_wait(s, h, q) || collects_planned_place(s, h, q, agent))) return false;

    /* A throttled instance yields its place to another version of its job, which may be the repair. */
    if (h->state == HOLD_THROTTLED && h->config != q->config && is_of_job(h, q)) return false;

    /* A throttled instance that can move keeps its place only from services, since batch tasks give it back. */
    if (h->state == HOLD_THROTTLED && !h->is_claim && !q->config->api->is_service) return false;

    /* Ignore the hold of a task that has booked this agent: the outlook has deducted that room already. */
    if (q->horizon != FIT_OFFERED && h->task && h->task->booking && h->task->booking->offer == agent->offer)
        return false;

    /* The hold of a more important task binds regardless of the order of holds, unless the asking task has a promise
     * here. While that hold only collects, this applies only if a wait is asking. */
    bool is_promised = own && hold_is_promise(own);
    if (!is_promised && (q->wait || h->state != HOLD_COLLECTING) &&
        is_more_important(s, h->config->api, &h->request, q->config->api, q->request))
        return true;

    /* A task that has a hold here yields neither to later ones nor to less important claims. */
    if (own && (hold_comes_before(own, h) || force_against(s, h, q) <= TAKES_CLAIMS)) return false;
    return q->force < force_against(s, h, q);
}

milli hold_lent_to_transfer(const struct sched *s, const struct hold *h, int kind)
{
    if (!h->is_claim || h->config->is_per_agent || (kind != RES_CPUS && kind != RES_RAM_MB)) return 0;
    milli lent = 0;
    for (struct operation *op = NULL; (op = operation_next(s, op));) {
        const struct listed_transfer *t = op->record.n_tasks ? transfer_of_operation(op) : NULL;
        if (!t || t->api.instance != h->instance || !job_key_eq(t->api.job, h->config->api->job)) continue;

        /* Skip a live export, since the instance does not wait for its end. */
        if (operation_is_active(op) && !t->blocks_launch) continue;

        for (uint32_t i = 0; i < op->record.n_tasks; i++) {
            const struct api_operation_task *task = &op->record.tasks[i];
            if (str_eq(task->agent_id, h->agent_id)) lent += kind == RES_CPUS ? task->milli_cpus : task->ram_mb * MILLI;
        }
    }
    return lent < h->request.total[kind] ? lent : h->request.total[kind];
}

milli holds_leave_to_transfer(const struct sched *s, struct fit_agent agent, const struct api_persistent_volume *v,
                              int kind, milli offered)
{
    const struct held_host *host = find_host(s, agent.host->host);
    const struct listed_transfer *t = transfer_of_instance(s, v->job, v->instance);
    milli left = host && host->is_awaited ? 0 : offered, own = 0, unpromised = offered;
    bool has_promise = false;
    for (const struct hold *h = holds_on(s, agent.host->host); h; h = h->next) {
        if (!hold_is_on(h, &agent) || h->lacks_secret) continue;
        milli kept = h->request.total[kind] - h->occupied.total[kind] - hold_lent_to_transfer(s, h, kind);
        if (kept <= 0) continue;

        /* Room that is still being collected may never be complete, so it delays no transfer. */
        bool is_complete = h->state == HOLD_PLACE && h->prospect != PROSPECT_NONE && kept <= offered;
        if (t && t->blocks_launch && h->instance == v->instance && job_key_eq(h->config->api->job, v->job)) {
            own += kept;
            has_promise |= hold_is_promise(h);
        } else if (hold_is_promise(h) || h->state == HOLD_READY || h->state == HOLD_CLEARING || is_complete) {
            left -= kept;
            if (hold_is_promise(h)) unpromised -= kept;
        }
    }

    /* A transfer that keeps its instance stopped may use that instance's place, as far as the place is not lost. */
    milli most = has_promise ? offered : unpromised;
    if (own > most) own = most > 0 ? most : 0;
    return left > own ? left : own;
}

static void add_hold(const struct sched *s, const struct hold *h, const struct fit_question *q, struct fit_answer *a,
                     struct held *sum)
{
    bool is_in_the_way = !a->hold;
    bool mixes_revocable = q->request->revocable || h->request.revocable || h->occupied.revocable;
    milli *kept = hold_is_promise(h) ? sum->promised : sum->awaited;
    for (int k = 0; k < RES_KINDS; k++) {
        if (!q->request->total[k]) continue;
        milli amount = h->request.total[k], occupied = h->occupied.total[k];
        if (mixes_revocable) {
            amount = victim_frees(s, &h->request, k, q->request->revocable);
            occupied = victim_frees(s, &h->occupied, k, q->request->revocable);
        }
        if (amount) amount -= hold_lent_to_transfer(s, h, k);
        if (occupied > amount) occupied = amount;
        kept[k] += amount - occupied;
        sum->occupied[k] += occupied;
        is_in_the_way |= amount > 0;
    }
    if (!sum->port && is_in_the_way) a->hold = h;
    sum->yields_to_force |= force_against(s, h, q) != TAKES_ALL;

    if (!q->config->ports) return;

    /* No hold keeps a fixed port from the successor of the task that has it now. */
    if (task_has_fixed_port(q->present, q->config) && str_eq(q->present->slave_id, a->agent.id)) return;
    if (sum->port) return;
    sum->port = fixed_port_shared(q->config, h->config);
    if (sum->port) a->hold = h;
}

const struct hold *holds_own(const struct hold *first, const struct fit_question *q, const struct fit_agent *agent)
{
    const struct hold *own = NULL;
    for (const struct hold *h = first; h; h = h->next) {
        if (h->config != q->config || !is_own(h, q) || (h->task && h->task->booking)) continue;
        if ((!own || hold_comes_before(h, own)) && hold_is_on(h, agent)) own = h;
    }
    return own;
}

static bool has_run_on_host(const struct hold *h)
{
    return hold_is_on_old_host(h) && h->predecessor->config == h->config;
}

static bool is_for_drained_task(const struct hold *h)
{
    if (h->wait) return h->wait->request.is_drain && hold_states[h->state].keeps != KEEPS_NOTHING;
    return hold_is_promise(h) && h->predecessor && task_was_stopped_for(h->predecessor, API_STOP_CAUSE_DRAIN);
}

/* Marks the planned places whose tasks hold that room already, so that it counts once. */
static void mark_taken_places(const struct sched *s, struct hold *first, const struct fit_question *q,
                              struct fit_answer *a, const struct hold *own)
{
    for (struct hold *h = first; h; h = h->next) h->is_taken = false;
    for (const struct hold *h = first; h; h = h->next) {
        if (!is_for_drained_task(h) || is_own(h, q) || !binds(s, h, q, &a->agent, own)) continue;
        struct hold *place = first;
        while (place && (place->state != HOLD_PLANNED || place->is_taken || place->config != h->config))
            place = place->next;
        if (place) place->is_taken = true;
        a->looks++;
    }
}

void holds_sum(struct sched *s, const struct fit_question *q, struct fit_answer *a, struct held *sum)
{
    struct held_host *host = find_host(s, a->agent.host->host);
    if (!host || q->force == TAKES_ALL) return;

    const struct hold *own = holds_own(host->holds, q, &a->agent);
    sum->has_seen_ports = own && (own->has_seen_ports || has_run_on_host(own));
    bool sees_plans = planned_any(s) && respects_plans(s, host->holds, q, &a->agent, own);
    if (sees_plans) mark_taken_places(s, host->holds, q, a, own);
    for (struct hold *h = host->holds; h; h = h->next, a->looks++) {
        /* The plan has seen the agent's ports, which Mesos hides once other tasks have filled it. */
        if (h->state == HOLD_PLANNED && h->config == q->config) sum->has_seen_ports = true;

        if (h->state == HOLD_PLANNED && (!sees_plans || h->is_taken)) continue;
        if (hold_states[h->state].keeps == KEEPS_NOTHING || is_own(h, q) || !hold_is_on(h, &a->agent)) continue;
        if (q->wait && h->wait && is_of_job(h, q)) sum->sibling = h;
        if (!binds(s, h, q, &a->agent, own)) continue;

        /* Assume that waits, retained holds and planned places can start: their owners check that themselves. */
        if (!is_of_instance(h)) h->prospect = PROSPECT_CAN_START;

        /* A judgment visits all tasks of the host, so a wait makes only a few per turn, and assumes the rest start. */
        if (h->prospect == PROSPECT_UNKNOWN && (!q->wait || a->looks < PROSPECT_LOOKS))
            h->prospect = hold_could_start(s, h, a->agent, &a->looks) ? PROSPECT_CAN_START : PROSPECT_NONE;
        if (h->prospect != PROSPECT_NONE) add_hold(s, h, q, a, sum);
    }

    /* Withhold all CPUs of an awaited host from placement. Plans and the gate do not see that short pause. */
    if (q->group && host->is_awaited && !(own && own->config->is_per_agent)) sum->promised[RES_CPUS] += INT32_MAX;
}

void holds_note_rejection(struct sched *s, const struct fit_answer *a)
{
    struct held_host *host = find_host(s, a->agent.host->host);
    if (!host || !a->agent.id.p || map_find(&host->withheld, a->agent.id)) return;
    if (a->hold || host->is_awaited || holds_have_doubts(s, a->agent.host->host))
        (void)map_add_new(&host->withheld, a->agent.id, sizeof(struct map_link));
}
