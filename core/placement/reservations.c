/* Reserved agents: who may use their offers, and until when. */
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/placement/placement_impl.h"
#include "core/thrift/job_key.h"

#include <assert.h>

enum { EXTENSION_MS = 1000 };

/* ---------------- statistics ---------------- */

void cache_stats_init(struct cache_stats *c, struct stats *stats, const char *name)
{
    c->size = stats_intf(stats, "%s_cache_size", name);
    c->removals = stats_intf(stats, "%s_cache_removals", name);
    c->expired = stats_intf(stats, "%s_cache_expiration_removals", name);
    c->removed = stats_intf(stats, "%s_cache_explicit_removals", name);
}

void cache_stats_removed(struct cache_stats *c, bool expired)
{
    stat_add(c->size, -1);
    stat_add(c->removals, 1);
    stat_add(expired ? c->expired : c->removed, 1);
}

/* ---------------- agents ---------------- */

static struct reserved_agent *agent_find(const struct sched *s, struct str id)
{
    struct reserved_agent *a = NULL;
    if (id.p) HASH_FIND(hh, s->placement->reservations.agents, id.p, id.n, a);
    return a;
}

bool agent_is_reserved(const struct sched *s, struct str agent_id)
{
    return agent_find(s, agent_id) != NULL;
}

/* Update affinity is only a preference, and a preemption has left alone what the claims need. */
bool reservation_admits(const struct sched *s, struct str agent_id, const struct group *g)
{
    const struct reserved_agent *a = agent_find(s, agent_id);
    const struct group *owner = a && a->by_group ? a->by_group->group : NULL;
    return !owner || !is_more_important(owner->config->api, &owner->request, g->config->api, &g->request);
}

static struct reserved_agent *agent_get(struct sched *s, struct str id)
{
    struct reserved_agent *a = agent_find(s, id);
    if (a) return a;
    a = xcalloc(1, sizeof(*a) + id.n + 1);
    memcpy(a->bytes, id.p, id.n);
    a->id = (struct str){ a->bytes, id.n };
    HASH_ADD_KEYPTR(hh, s->placement->reservations.agents, a->id.p, a->id.n, a);
    return a;
}

static void agent_release(struct sched *s, struct reserved_agent *a)
{
    if (--a->n) return;
    HASH_DEL(s->placement->reservations.agents, a);
    offers_renew(s, a->id);
    free(a);
}

/* ---------------- reservations ---------------- */

static struct cache_stats *stats_of(struct sched *s, const struct reservation *r)
{
    struct reservations *all = &s->placement->reservations;
    return r->instance.p ? &all->instance_stats : &all->group_stats;
}

static void end(struct sched *s, struct reservation *r, bool expired)
{
    cache_stats_removed(stats_of(s, r), expired);
    sched_timer_cancel(s, &r->timer);
    sched_timer_cancel(s, &r->exclusive);
    if (r->instance.p)
        HASH_DEL(s->placement->reservations.instances, r);
    else
        r->agent->by_group = NULL;
    struct group *g = r->group;
    if (g && r->instance.p) {
        pending_release_tasks(s, g);
    } else if (g) {
        g->reservation = NULL;
        pending_wake_group(s, g); /* it may preempt other tasks now */
    }
    agent_release(s, r->agent);
    free(r);
}

static bool has_stopping_victims(struct sched *s, const struct reservation *r)
{
    struct task_list l = store_host_current_tasks(s->store, r->host, UINT32_MAX, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++)
        if (l.v[i]->status == API_SCHEDULE_STATUS_PREEMPTING && str_eq(l.v[i]->slave_id, r->agent->id)) return true;
    return false;
}

/* A group keeps its agent until the victims have stopped and their resources have been offered. Otherwise it would
 * preempt a second time. */
static void on_expired(struct sched *s, struct sched_timer *t)
{
    struct reservation *r = container_of(t, struct reservation, timer);
    const struct held_offer *o = offers_find_agent(s, r->agent->id);
    if (!r->instance.p && (has_stopping_victims(s, r) ||
                           (o && traits_may_fit_soon(&o->traits, &r->group->need) && sched_timer_is_set(&o->due))))
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, EXTENSION_MS, on_expired);
    else
        end(s, r, true);
}

/* Either `instance` or `host` is set. */
static struct reservation *reserve(struct sched *s, struct str agent_id, struct str instance, struct str host,
                                   int64_t hold_ms)
{
    struct reservation *r = xcalloc(1, sizeof(*r) + instance.n + host.n + 1);
    if (host.p) r->host = (struct str){ memcpy(r->bytes, host.p, host.n), host.n };
    if (instance.p) {
        memcpy(r->bytes, instance.p, instance.n);
        r->instance = (struct str){ r->bytes, instance.n };
        HASH_ADD_KEYPTR(hh, s->placement->reservations.instances, r->instance.p, r->instance.n, r);
    }
    r->agent = agent_get(s, agent_id);
    if (!r->agent->n++) offers_renew(s, agent_id);
    stat_add(stats_of(s, r)->size, 1);
    sched_timer_set(s, &r->timer, TIMER_NEEDS_FRAMEWORK, hold_ms, on_expired);
    return r;
}

/* ---------------- for an instance ---------------- */

static struct reservation *instance_find(struct sched *s, struct str instance)
{
    struct reservation *r;
    HASH_FIND(hh, s->placement->reservations.instances, instance.p, instance.n, r);
    return r;
}

static struct str instance_text(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    struct str key = job_key_text(job, &s->step.scratch);
    return arena_strf(&s->step.scratch, "%.*s/%d", STR_ARG(key), instance);
}

static struct reservation *reservation_of(struct sched *s, const struct task *t)
{
    if (!s->placement->reservations.instances) return NULL;
    return instance_find(s, instance_text(s, task_job(t), t->instance_id));
}

static void on_exclusive_end(struct sched *s, struct sched_timer *t)
{
    const struct reservation *r = container_of(t, struct reservation, exclusive);
    if (r->group) pending_wake_group(s, r->group);
}

struct reservation *reservation_claim(struct sched *s, const struct task *t)
{
    struct reservation *r = reservation_of(s, t);
    if (!r) return NULL;

    /* On a host that is going into maintenance the instance would be stopped a second time. */
    struct held_offer *o = offers_find_agent(s, r->agent->id);
    const struct api_host_attributes *host = o ? offer_host(s, o) : NULL;
    if (host && (host->mode != API_MAINTENANCE_MODE_NONE || o->offer.unavailable_from_ms >= 0)) {
        end(s, r, false);
        return NULL;
    }
    sched_timer_set(s, &r->exclusive, TIMER_NEEDS_FRAMEWORK, s->config.max_offer_wait, on_exclusive_end);
    return r;
}

void placement_keep_agent(struct sched *s, const struct api_job_key *job, int32_t instance, struct str agent_id)
{
    int64_t hold_ms = s->config.update_affinity_reservation_hold_time;
    if (!s->config.enable_update_affinity || hold_ms <= 0 || !agent_id.p) return;
    struct str text = instance_text(s, job, instance);
    struct reservation *old = instance_find(s, text);
    if (old) end(s, old, false);
    reserve(s, agent_id, text, (struct str){ 0 }, hold_ms);
    logline(LOG_INFO, "agent-kept", "agent=%s instance=%.*s", log_value(agent_id).text, STR_ARG(text));
}

/* ---------------- for a group ---------------- */

void reserve_for_group(struct sched *s, struct group *g, struct str agent_id, struct str host)
{
    assert(!g->reservation);
    struct reservation *r = reserve(s, agent_id, (struct str){ 0 }, host, s->config.offer_reservation_duration);
    assert(!r->agent->by_group);
    r->agent->by_group = r;
    r->group = g;
    g->reservation = r;
}

void reservation_drop_group(struct sched *s, struct group *g)
{
    struct reservation *r = g->reservation;
    if (!r) return;
    g->reservation = NULL;
    r->group = NULL;
    if (!r->instance.p) end(s, r, false);
}

/* ---------------- ends ---------------- */

void reservations_on_left_pending(struct sched *s, const struct task *t)
{
    struct reservation *r = reservation_of(s, t);
    if (r) end(s, r, false);
    struct reserved_agent *a = agent_find(s, t->slave_id);
    if (!a || !a->by_group) return;

    /* An instance that has returned to its place has not used what was preempted for another one. */
    if (a->by_group->group->config == t->config || !config_is_pinned(t->config)) end(s, a->by_group, false);
}

void reservations_on_agent_closed(struct sched *s, struct str agent_id)
{
    struct reserved_agent *a = agent_find(s, agent_id);
    if (a && a->by_group) end(s, a->by_group, false);
}

void reservations_init(struct sched *s)
{
    cache_stats_init(&s->placement->reservations.group_stats, s->stats, "reservation");
    cache_stats_init(&s->placement->reservations.instance_stats, s->stats, "update_affinity");
}

void reservations_clear(struct sched *s)
{
    struct reservations *all = &s->placement->reservations;
    while (all->instances) end(s, all->instances, false);
    assert(!all->agents); /* those of groups have ended with their groups */
}
