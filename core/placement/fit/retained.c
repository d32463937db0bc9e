#include "core/placement/fit/retained.h"

#include "core/base/limits.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/placement/fit/filter.h"

#include <assert.h>

enum { PATIENCE_MS = 10 * 60 * 1000 };

struct retention {
    struct map_link by_job;                      /* first member */
    const struct api_job_update_details *update; /* in the store */
    struct map holds;                            /* by instance number */
    struct sched_timer lapse;
};

static struct hold *find_hold(const struct retention *r, int32_t instance)
{
    return (struct hold *)map_find(&r->holds, (struct str){ (const char *)&instance, sizeof(instance) });
}

/* NULL: nothing is retained for the job. */
static const struct retention *retention_of(const struct sched *s, const struct config *config)
{
    const struct job *j = s->placement->n_retained ? store_job(s->store, config->api->job) : NULL;
    return j ? (struct retention *)map_find(&s->placement->retentions, j->text) : NULL;
}

bool retained_for_siblings(const struct sched *s, const struct config *config, int32_t instance)
{
    const struct retention *r = retention_of(s, config);
    return r && map_count(&r->holds) > (find_hold(r, instance) ? 1U : 0U);
}

const struct hold *retained_place(const struct sched *s, const struct config *config, int32_t instance)
{
    const struct retention *r = retention_of(s, config);
    const struct hold *h = r ? find_hold(r, instance) : NULL;
    return h && h->config == config ? h : NULL;
}

static void drop_hold(struct sched *s, struct retention *r, struct hold *h)
{
    s->placement->n_retained--;
    map_remove(&r->holds, &h->by_instance);
    hold_free(s, h);
}

/* ---------------- how much ---------------- */

static bool is_retained_for(const struct hold *h, const struct job *j, struct str agent_id)
{
    return h->state == HOLD_RETAINED && str_eq(h->agent_id, agent_id) && job_key_eq(h->config->api->job, &j->key);
}

/* Whether a rollback can give what the instance has now to an instance with a retained hold. */
static bool gives_room_back(const struct retention *r, int32_t instance)
{
    if (find_hold(r, instance)) return true;
    return !update_config_before(r->update, instance) && update_config_after(r->update, instance);
}

/* Whether the hold's config may run on its agent. If not, the hold keeps nothing there. */
static bool suits_its_agent(const struct sched *s, const struct hold *h)
{
    const struct api_host_attributes *host = h->config->api->n_constraints ? hold_agent(s, h).host : NULL;
    return !host || filter_host(host, h->config->api);
}

static void deduct(const struct sched *s, struct hold *first, const struct job *j, struct request used)
{
    for (struct hold *h = first; h; h = h->next)
        if (is_retained_for(h, j, first->agent_id)) hold_deduct(s, h, &used);
}

/* Sizes the job's holds on the agent together, since each of its new tasks may have taken the room of any old one. */
static void resize(struct sched *s, const struct retention *r, const struct job *j, struct fit_agent agent)
{
    struct hold *all = agent.host ? holds_on(s, agent.host->host) : NULL, *first = NULL;
    for (struct hold *h = all; h; h = h->next) {
        if (!is_retained_for(h, j, agent.id)) continue;
        request_init(&h->request, h->config->api, &s->config);
        if (!first) first = h;
    }
    if (!first) return;

    /* Deduct the job's tasks. For a stopping one, whose room may be offered already, deduct its successor's hold. */
    struct task_list tasks = store_host_current_tasks(s->store, agent.host->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        if (store_job_of(t) != j || !str_eq(t->slave_id, agent.id) || status_in(t->status, TASKS_STOPPING)) continue;
        struct request used = request_of(t->config->api, &s->config);
        if (gives_room_back(r, t->instance_id)) deduct(s, first, j, used);
    }
    for (const struct hold *h = all; h; h = h->next) {
        if ((h->state != HOLD_COMMITTED && h->state != HOLD_THROTTLED) || !str_eq(h->agent_id, agent.id)) continue;
        if (job_key_eq(h->config->api->job, &j->key) && gives_room_back(r, h->instance) && suits_its_agent(s, h))
            deduct(s, first, j, h->request);
    }
    s->step.sla_looks += ROOM_LOOKS * tasks.n;
    hold_changed(s, first);
}

void retained_on_place_unused(struct sched *s, const struct config *config, struct fit_agent agent)
{
    const struct retention *r = retention_of(s, config);
    if (r) resize(s, r, store_job(s->store, config->api->job), agent);
}

/* ---------------- where ---------------- */

/* A rollback cannot return to an agent that is drained or gone. Once the instance runs elsewhere, its hold moves to an
 * agent that has room for the old version, or else to that of the instance. */
static void leave_unusable_agent(struct sched *s, const struct retention *r, const struct job *j, struct hold *h)
{
    const struct api_host_attributes *host = hold_agent(s, h).host;
    if (host && host_is_in_service(host) && roster_presence(s, host) != AGENT_GONE) return;
    const struct task *t = store_job_instance(j, h->instance);
    if (!t || !t->slave_id.p || str_eq(t->slave_id, h->agent_id)) return;

    struct fit_question q = fit_question_for(s, h->config, h->instance);
    struct fit_answer room = { .verdict = FIT_UNKNOWN };
    q.may_preempt = false;
    if (step_has_capacity(&s->step)) (void)fit_search(s, &q, NULL, &room);
    if (room.verdict != FIT_YES) room.agent = fit_agent_of_task(s, t);
    if (!room.agent.host) return;
    hold_move(s, h, room.agent.host->host, room.agent.id);
    resize(s, r, j, hold_agent(s, h));
}

void retained_on_host_changed(struct sched *s, struct str host)
{
    for (struct hold *h = holds_on(s, host), *next; h; h = next) {
        next = h->next;
        if (h->state != HOLD_RETAINED) continue;
        const struct job *j = store_job(s->store, h->config->api->job);
        leave_unusable_agent(s, (struct retention *)map_find(&s->placement->retentions, j->text), j, h);
    }
}

/* ---------------- for how long ---------------- */

static int64_t time_left_ms(const struct sched *s, const struct api_job_update_details *d)
{
    return PATIENCE_MS - update_idle_ms(s, d);
}

static void on_lapse(struct sched *s, struct sched_timer *t)
{
    struct retention *r = container_of(t, struct retention, lapse);
    int64_t left_ms = time_left_ms(s, r->update);
    if (left_ms > 0) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, left_ms, on_lapse);
        return;
    }
    while (r->holds.first) drop_hold(s, r, (struct hold *)r->holds.first);
}

/* ---------------- for whom ---------------- */

/* Whether a task with the old config fits wherever one with the new config runs. */
static bool covers(const struct sched *s, const struct config *new, const struct config *old)
{
    struct request has, needs;
    request_init(&has, new->api, &s->config);
    request_init(&needs, old->api, &s->config);
    for (int k = 0; k < RES_KINDS; k++)
        if (needs.task[k] && victim_frees(s, &has, k, needs.revocable) < needs.total[k]) return false;
    for (uint32_t i = 0; i < config_fixed_ports(old); i++)
        if (!config_fixed_ports(new) || config_fixed_port_index(new, (int32_t)old->ports->fixed[i].number) < 0)
            return false;
    return !old->api->n_constraints || config_same_constraints(old->api, new->api);
}

/* Keeps room for the old config on the agent of the task. */
static struct hold *retain(struct sched *s, struct retention *r, const struct config *old, const struct task *t)
{
    struct hold *h = hold_new(s, old, t->instance_id, HOLD_RETAINED);
    s->placement->n_retained++;
    map_add(&r->holds, &h->by_instance, (struct str){ (const char *)&h->instance, sizeof(h->instance) });
    hold_move(s, h, t->slave_host, t->slave_id);
    h->has_seen_ports = t->config == old;
    if (!sched_timer_is_set(&r->lapse)) sched_timer_set(s, &r->lapse, TIMER_NEEDS_NOTHING, 0, on_lapse);
    return h;
}

static bool was_killed_by(const struct retention *r, const struct task *t)
{
    return t->slave_id.p && str_eq(task_killing_update(t), r->update->update->summary->key->id);
}

/* Retains the place that a crashing new version would lend to other jobs. Returns NULL if nothing is retained. */
static struct hold *retain_lent_place(struct sched *s, struct retention *r, const struct task *throttled)
{
    const struct api_task_config *before = update_config_before(r->update, throttled->instance_id);
    const struct task *crashed = store_task(s->store, throttled->ancestor_id);
    if (!before || !crashed || !crashed->slave_id.p || time_left_ms(s, r->update) <= 0) return NULL;

    struct config *old = store_intern_config(s->store, before);
    struct hold *h = old == throttled->config ? NULL : retain(s, r, old, crashed);
    config_unref(old);
    return h;
}

/* Returns the instance's retained hold, which is created if the task's state calls for one; NULL: none. */
static struct hold *review(struct sched *s, struct retention *r, const struct task *t)
{
    struct hold *h = find_hold(r, t->instance_id);
    if (h) return h;
    if (t->status == API_SCHEDULE_STATUS_THROTTLED) return retain_lent_place(s, r, t);
    if (t->status != API_SCHEDULE_STATUS_KILLING) return NULL;

    const struct hold *next = hold_of(s, task_job(t), t->instance_id);
    if (next && suits_its_agent(s, next) && covers(s, next->config, t->config)) return NULL;
    if (!was_killed_by(r, t) || update_turned_back(r->update)) return NULL;

    /* Restart the timeout: a stop is progress too, however long the instance has waited for it. */
    sched_timer_set(s, &r->lapse, TIMER_NEEDS_NOTHING, PATIENCE_MS - task_age_ms(s, t), on_lapse);
    return retain(s, r, t->config, t);
}

void retained_on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (!s->placement->retentions.first || status_in(t->status, ST(STARTING) | ST(RUNNING))) return;
    if (!s->placement->n_retained && !status_in(t->status, ST(KILLING) | ST(THROTTLED))) return;
    const struct job *j = store_job(s->store, task_job(t));
    struct retention *r = j ? (struct retention *)map_find(&s->placement->retentions, j->text) : NULL;
    if (!r) return;

    struct hold *h = c->deleted ? find_hold(r, t->instance_id) : review(s, r, t);
    if (!r->holds.first) return;
    if (h && t->status == API_SCHEDULE_STATUS_ASSIGNED) leave_unusable_agent(s, r, j, h);
    struct fit_agent held = { 0 };
    if (h) held = fit_agent_of(s, hold_agent(s, h).host, arena_str(&s->step.scratch, h->agent_id));

    /* Drop the hold once a new task that covers it is assigned: that task keeps the room from now on. */
    if (h && t->status == API_SCHEDULE_STATUS_ASSIGNED && t->config != h->config && covers(s, t->config, h->config))
        drop_hold(s, r, h);

    resize(s, r, j, held);
    if (t->slave_id.p && !str_eq(t->slave_id, held.id)) resize(s, r, j, fit_agent_of_task(s, t));
}

/* For a new leader: retains the room of the tasks, from `t` backwards, that the update has killed or that crash. */
static void inherit(struct sched *s, struct retention *r, const struct job *j, const struct task *t)
{
    const struct api_instance_task_config *desired = r->update->update->instructions->desired_state;
    struct config *new = desired ? store_intern_config(s->store, desired->task) : NULL;
    for (; t; t = store_job_previous(j, t)) {
        if (find_hold(r, t->instance_id)) continue;
        if (t->status == API_SCHEDULE_STATUS_THROTTLED) (void)retain_lent_place(s, r, t);
        if (!was_killed_by(r, t) || !update_config_before(r->update, t->instance_id)) continue;
        if (new &&update_config_after(r->update, t->instance_id) && covers(s, new, t->config)) continue;
        (void)retain(s, r, t->config, t);
    }
    config_unref(new);
}

void retained_begin(struct sched *s, const struct job *j)
{
    assert(j->active_update);
    struct retention *r = map_add_new(&s->placement->retentions, j->text, sizeof(*r));
    r->update = j->active_update;
    if (!r->update->n_instance_events) return;

    inherit(s, r, j, store_job_last_terminal(j));
    inherit(s, r, j, store_job_previous(j, NULL));
    for (struct map_link *l = r->holds.first; l; l = l->next) {
        leave_unusable_agent(s, r, j, (struct hold *)l);
        resize(s, r, j, hold_agent(s, (struct hold *)l));
    }
}

void retained_end(struct sched *s, struct str job)
{
    struct retention *r = (struct retention *)map_find(&s->placement->retentions, job);
    if (!r) return;
    while (r->holds.first) drop_hold(s, r, (struct hold *)r->holds.first);
    sched_timer_cancel(s, &r->lapse);
    map_delete(&s->placement->retentions, r);
}

void retained_release(struct sched *s)
{
    while (s->placement->retentions.first) retained_end(s, s->placement->retentions.first->key);
}
