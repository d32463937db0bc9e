/* Placement as a feature of the scheduler: life cycle, events, statistics, and read access for others. */
#include "core/placement/assign/job_hosts.h"
#include "core/placement/placement_impl.h"

#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/placement/fit/planned.h"
#include "core/placement/fit/retained.h"

#include <assert.h>

/* ---------------- life ---------------- */

static int64_t offer_count(void *arg)
{
    const struct placement *p = arg;
    return map_count(&p->offers.by_id);
}

static void count_init(struct placement_counters *c, struct stats *stats)
{
    c->resource_offers = stats_int(stats, "scheduler_resource_offers");
    c->offers_rescinded = stats_int(stats, "offers_rescinded");
    c->offer_cancel_failures = stats_int(stats, "offer_cancel_failures");
    c->attempts_fired = stats_int(stats, "schedule_attempts_fired");
    c->attempts_no_match = stats_int(stats, "schedule_attempts_no_match");
    c->attempts_blocked = stats_int(stats, "schedule_attempts_blocks");
    c->penalty = stats_timer(stats, "scheduled_task_penalty", "ms");
    c->veto_evaluated = stats_int(stats, "veto_evaluated_offers");
    c->veto_static = stats_int(stats, "scheduling_veto_static");
    c->veto_dynamic = stats_int(stats, "scheduling_veto_dynamic");
    c->veto_mixed = stats_int(stats, "scheduling_veto_mixed");
    for (int t = 0; t < VETO_TYPES; t++)
        c->veto_type[t] = stats_intf(stats, "scheduling_veto_%s", veto_type_name((enum veto_type)t));
}

static void init(struct sched *s)
{
    assert(s->config.max_tasks_per_schedule_attempt > 0);
    assert(s->config.max_schedule_attempts_per_sec > 0);
    struct placement *p = s->placement;
    count_init(&p->count, s->stats);
    cache_stats_init(&p->holds.preemptions, s->stats, "reservation");
    cache_stats_init(&p->holds.affinities, s->stats, "update_affinity");
    p->blocked.tasks = stats_int(s->stats, "blocked_successors");
    p->blocked.cpus = stats_double(s->stats, "blocked_successors_cpu_cores");
    p->blocked.ram = stats_int(s->stats, "blocked_successors_ram_mb");
    p->blocked.disk = stats_int(s->stats, "blocked_successors_disk_mb");
    slots_init(s);
    stats_gauge(s->stats, "outstanding_offers", offer_count, p);
}

static void release(struct sched *s)
{
    launches_drop(s);
    pending_clear(s);
    offers_clear(s);
    retained_release(s);
    planned_release_all(s);
    holds_release(s);
    map_delete_all(&s->placement->wakeups.declined);
    freed_ports_release(s);
    sibling_volumes_forget(s);
    turns_release(s);
    victim_index_release(&s->placement->victim_index);
    job_hosts_release(s);
}

void placement_set_agent_lacks(struct sched *s, agent_lacks_fn lacks, void *arg)
{
    s->placement->agent_lacks = lacks;
    s->placement->agent_lacks_arg = arg;
}

/* ---------------- events ---------------- */

/* Mesos rescinds a held offer itself, but one that is due will never come. */
static void on_agent_lost(struct sched *s, struct str agent_id)
{
    struct held_offer *o = offers_find_agent(s, agent_id);
    if (o && !o->is_held) offer_remove(s, o);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_OFFERS) offers_add(s, ev->offers.v, ev->offers.n);
    if (ev->type == EV_RESCIND) offers_rescind(s, ev->rescind.offer_id);
    if (ev->type == EV_AGENT_LOST) on_agent_lost(s, ev->agent_lost.agent_id);
    if (ev->type == EV_SECRETS) secrets_on_read(s, ev->secrets);
    for (uint32_t i = 0; ev->type == EV_STATUS && i < ev->status.n; i++) data_on_status(s, &ev->status.v[i]);
    if (ev->type == EV_TIERS || ev->type == EV_REGISTERED || ev->type == EV_AGENT_LOST) wakeups_on_change(s);
    if (ev->type == EV_TIERS) {
        holds_on_new_tiers(s);
        pending_new_tiers(s);
        victim_index_restart(s);
    }
    if (ev->type != EV_DISCONNECTED) return;
    offers_launch_all(s);
    offers_clear(s);
}

/* When this process begins to lead, all pending tasks are announced at once. Spreads the first attempts of preemptible
 * ones, which must not overtake production. One with a hold takes only what is kept for it anyway. */
static int64_t first_delay(struct sched *s, const struct task *t, bool replayed)
{
    if (!replayed || hold_of(s, task_job(t), t->instance_id)) return s->config.first_schedule_delay;
    struct request request = request_of(t->config->api, &s->config);
    int64_t window = !request.preemptible ? 0 : s->config.max_reschedule_task_delay_on_startup;
    if (window <= 0) return 0;
    return (int64_t)rng_below(&s->rng, (uint64_t)window);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->is_rewrite) pending_remove(s, c->task->id); /* it belongs to another group now */
    holds_on_task_changed(s, c);
    retained_on_task_changed(s, c);
    if (c->from == API_SCHEDULE_STATUS_PARTITIONED) wakeups_on_change(s);
    if (task_has_left(c, TASKS_SLAVE_ASSIGNED)) {
        job_hosts_on_gone(s, c->task);
        outlook_on_task_gone(s, c->task);
        holds_wake(s, c->task->slave_host, c->task->status == API_SCHEDULE_STATUS_LOST ? HOST_CHANGED : HOST_FREED);
        turns_on_gone(s, c->task);
        wakeups_on_change(s);
    }
    if (task_has_left(c, TASKS_STARTING)) offers_on_started(s, c->task->slave_id);
    if (!c->deleted && c->task->status == API_SCHEDULE_STATUS_PENDING)
        pending_add(s, c->task, first_delay(s, c->task, c->from < 0));
    else if (c->from == API_SCHEDULE_STATUS_PENDING)
        pending_remove(s, c->task->id);
}

static void on_host_changed(struct sched *s, const struct host_changed *c)
{
    if (!c->is_new) job_hosts_on_host_changed(s, c->host);
    wakeups_on_host(s, c->host);
    if (!c->mode_changed) return;
    offers_reorder(s, c->host);
    retained_on_host_changed(s, c->host);
    holds_wake(s, c->host, HOST_CHANGED);
}

static void on_step_end(struct sched *s)
{
    offers_launch_used(s);
    revive_on_step_end(s);
    s->placement->pending.looks_in_step = 0;
    sibling_volumes_on_step_end(s);
}

const struct sched_feature placement_feature = {
    .replayed_states = ST(PENDING) | ST(THROTTLED) | TASKS_STOPPING | ST(PARTITIONED),
    .state = FEATURE_STATE(placement),
    .init = init,
    .release = release,
    .on_event = on_event,
    .hears_rewrites = true,
    .on_task_changed = on_task_changed,
    .on_host_changed = on_host_changed,
    .on_step_end = on_step_end,
};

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

void placement_count_vetoes(struct sched *s, const struct vetoes *v)
{
    uint32_t limits = 0;
    for (uint32_t i = 0; i < v->n; i++) {
        limits += v->v[i].type == VETO_LIMIT_NOT_SATISFIED;
        stat_add(s->placement->count.veto_type[v->v[i].type], 1);
    }
    struct stat *group = !limits          ? s->placement->count.veto_static
                         : limits == v->n ? s->placement->count.veto_dynamic
                                          : s->placement->count.veto_mixed;
    stat_add(group, 1);
}

/* ---------------- read access ---------------- */

void placement_walk_offers(const struct sched *s, struct cursor *c)
{
    struct offers *offers = &s->placement->offers;
    cursor_begin(c, &offers->cursors, offers->by_id.first, map_count(&offers->by_id));
}

const struct offer *placement_next_offer(struct cursor *c)
{
    const struct map_link *l = c->at;
    if (!l) return NULL;
    cursor_advance(c, l->next);
    return &container_of(l, struct held_offer, by_id)->offer;
}
