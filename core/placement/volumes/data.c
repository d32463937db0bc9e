#include "core/placement/volumes/data.h"

#include "core/launch/sandbox.h"
#include "core/launch/task_members.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/assign/assignment.h"
#include "core/placement/fit/bookings.h"
#include "core/tasks/status.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"
#include "core/volumes/volume_check.h"

#include <assert.h>

enum { OBSTACLE_POLL_MS = 500, FIRST_RETRY_MS = 3000, LONGEST_RETRY_MS = 60000, SILENT_ATTEMPTS = 2 };
/* A group with this penalty has been tried several times. */
enum { LONG_PENALTY_MS = 4000 };
enum { GROWTH_ATTEMPTS = 3 };

const struct api_persistent_volume *data_volume(const struct sched *s, const struct group *g)
{
    return g->data.size ? store_instance_volume(s->store, g->config->api->job, g->data.instance) : NULL;
}

/* The agent of a volume that has never been offered may have returned with another id. */
struct held_offer *data_agent(const struct sched *s, const struct api_persistent_volume *v)
{
    struct held_offer *o = offers_find_agent(s, v->agent_id);
    const struct api_host_attributes *host = o ? NULL : store_host(s->store, v->host);
    return host ? offers_find_agent(s, host->slave_id) : o;
}

milli data_request_init(const struct sched *s, struct request *r, const struct config *config, int32_t instance)
{
    request_init(r, config->api, &s->config);
    milli size = (milli)task_data_mb(config->api) * MILLI;
    if (!size) return 0;

    const struct api_persistent_volume *v = store_instance_volume(s->store, config->api->job, instance);
    if (v) size = volume_shortfall_mb(v, config->api) * MILLI;
    r->total[RES_DISK_MB] += size;
    return size;
}

void group_request_init(struct sched *s, struct group *g)
{
    milli added = data_request_init(s, &g->request, g->config, g->data.instance);
    g->data.is_pinned = data_volume(s, g) != NULL;
    g->data.growth = g->data.is_pinned ? added : 0;
    offer_need_init(&g->need, &g->request, g->config->api);
}

/* What the volume must get before the launch. An instance is better off with a small volume than down, so a growth that
 * no wait would bring about is left out. core/status then reports a problem. */
static milli growth_due(const struct sched *s, const struct group *g, const struct api_persistent_volume *v)
{
    int64_t mb = v ? volume_shortfall_mb(v, g->config->api) : 0;
    if (!mb || g->data.n_growths >= GROWTH_ATTEMPTS || volumes_exceed_quota(s, g->config, mb)) return 0;

    /* The config has run on the small volume already, so nothing has kept the disk for it. */
    const struct task *before = store_task(s->store, store_task(s->store, g->head->id)->ancestor_id);
    const struct held_offer *o = data_agent(s, v);
    if (before && before->config == g->config && task_has_run(before) && o && o->is_held) {
        milli needed = g->request.total[RES_DISK_MB] - g->data.growth + mb * MILLI;
        if (bag_available(&o->bag, RES_DISK_MB, g->request.revocable, &s->config) < needed) return 0;
    }
    return mb * MILLI;
}

static void set_growth(struct group *g, milli growth)
{
    if (growth == g->data.growth) return;
    g->request.total[RES_DISK_MB] += growth - g->data.growth;
    g->data.growth = growth;
    offer_need_init(&g->need, &g->request, g->config->api);
    g->known_upto = g->vetoed_upto = 0;
}

/* The instance has got a volume, or lost it. What the group knew of the agents no longer holds. */
static void start_over(struct sched *s, struct group *g)
{
    group_request_init(s, g);
    g->known_upto = g->vetoed_upto = 0;
    g->nearest = (struct nearest_fit){ 0 };
    g->data.n_attempts = g->data.n_growths = 0;
    g->data.retry_ms = 0;
    g->last_resort = (struct last_resort){ 0 };
    preemption_forget_group(s, g);
    hold_review(s, g->config->api->job, g->data.instance);
}

bool data_ready(struct sched *s, struct group *g)
{
    const struct api_persistent_volume *v = data_volume(s, g);
    if (g->data.is_pinned != (v != NULL)) start_over(s, g);
    if (g->unbooked) set_growth(g, growth_due(s, g, v));
    if (g->penalty_ms >= LONG_PENALTY_MS) volumes_find_holders(s);
    if (g->data.volume_version != store_volume_version(s->store)) g->known_upto = g->vetoed_upto = 0;
    g->data.volume_version = store_volume_version(s->store);

    /* An intent may come from a backup, and be older than a volume that the instance has now. */
    const struct held_offer *o = v ? data_agent(s, v) : NULL;
    bool is_offered = o && volume_in_offer(v, &o->offer);
    bool creates = !v || (v->state == API_VOLUME_STATE_CREATING && !g->data.n_attempts && !is_offered);
    buf_set(&g->data.obstacle, volume_transfer_obstacle(s, g->config->api->job, g->data.instance));
    if (creates && !g->data.obstacle.len)
        buf_add_str(&g->data.obstacle, volume_creation_obstacle(s, g->config, g->data.instance));
    if (v && !g->data.obstacle.len) buf_add_str(&g->data.obstacle, volume_check_obstacle(s, v, g->config));

    int64_t wait_ms = v ? volume_busy_ms(s, v) : 0;
    if (g->data.obstacle.len) wait_ms = OBSTACLE_POLL_MS;
    if (wait_ms) pending_try_after(s, g, wait_ms);
    return !wait_ms;
}

/* ---------------- fitting ---------------- */

/* A volume is made from one entry. Only a dynamic reservation can have labels, so the entry must be unreserved. */
struct bag_entry *disk_for_volume(const struct bag *bag, milli size)
{
    for (uint32_t i = 0; i < bag->n; i++) {
        const struct offer_resource *r = &bag->v[i].res;
        if (r->kind == RES_DISK_MB && !r->reserved && !r->revocable && r->amount >= size) return &bag->v[i];
    }
    return NULL;
}

void data_note_disks(struct held_offer *o)
{
    struct agent_disks *d = &o->disks;
    *d = (struct agent_disks){ 0 };
    uint32_t n = 0;
    for (const struct bag_entry *e = o->bag.v; e < o->bag.v + o->bag.n; e++) {
        if (e->res.kind != RES_DISK_MB || e->res.revocable) continue;
        d->is_split |= e->res.reserved || n++;
        if (e->res.reserved) continue;

        milli *least = d->unreserved;
        for (int i = 1; i < AGENT_DISKS; i++)
            if (d->unreserved[i] < *least) least = &d->unreserved[i];
        if (e->res.amount > *least) *least = e->res.amount;
    }
}

int64_t data_volume_capacity(const struct held_offer *o, milli size)
{
    if (!size || !o || !o->disks.is_split) return INT64_MAX;
    int64_t n = 0;
    for (int i = 0; i < AGENT_DISKS; i++) n += o->disks.unreserved[i] / size;
    return n;
}

static bool may_retry_creation(const struct sched *s, const struct group *g, const struct api_persistent_volume *v,
                               const struct held_offer *o)
{
    milli size = v->size_mb * MILLI;
    if (v->state != API_VOLUME_STATE_CREATING || volume_has_other_role(s, v)) return false;
    return s->mono_ms >= g->data.retry_ms && disk_for_volume(&o->bag, size) && o == data_agent(s, v) &&
           bag_available(&o->bag, RES_DISK_MB, g->request.revocable, &s->config) >=
               size + g->request.total[RES_DISK_MB];
}

bool data_fits_offer(struct sched *s, struct group *g, struct held_offer *o, struct vetoes *ret)
{
    const struct api_persistent_volume *v = data_volume(s, g);

    /* A volume may have been adopted or deleted since the task booked this agent, its growth may have failed, or its
     * check may have begun. */
    bool is_outdated = g->data.is_pinned != (v != NULL) || g->data.growth != growth_due(s, g, v);
    if (is_outdated || (v && volume_check_obstacle(s, v, g->config).p) ||
        volume_transfer_obstacle(s, g->config->api->job, g->data.instance).p)
        pending_wake_group(s, g);
    else if (v && (volume_in_offer(v, &o->offer) ? !volume_busy_ms(s, v) : may_retry_creation(s, g, v, o)))
        return true;
    else if (!v && disk_for_volume(&o->bag, g->data.size))
        return sibling_volumes_allow(s, g, o, ret);

    *ret = (struct vetoes){ { { VETO_INSUFFICIENT_RESOURCES, STR("disk"), 1 } }, 1 };
    return false;
}

bool data_exchanges_offer(struct sched *s, const struct group *g, struct held_offer *o)
{
    const struct api_persistent_volume *v = data_volume(s, g);
    if (!v || !o->is_held || volume_in_offer(v, &o->offer) || !volume_check_is_recent(s, v)) return false;
    offer_exchange(s, o);
    return true;
}

bool data_may_preempt(const struct sched *s, const struct group *g)
{
    const struct api_persistent_volume *v = data_volume(s, g);
    const struct held_offer *o = data_agent(s, v);
    if (volume_has_other_role(s, v)) return false;
    return !o || !o->is_held || volume_in_offer(v, &o->offer) || v->state == API_VOLUME_STATE_CREATING;
}

/* ---------------- operations ---------------- */

struct volume_operation *data_take_disk(struct sched *s, const struct api_persistent_volume *v, struct held_offer *o)
{
    struct arena *a = &s->step.update->arena;
    struct bag_entry *disk = disk_for_volume(&o->bag, v->size_mb * MILLI);
    assert(disk);
    disk->res.amount -= v->size_mb * MILLI;

    struct volume_operation *op = ARENA_NEW(a, struct volume_operation);
    op->creates = true;
    op->volume = (struct offer_volume){ .index = disk->res.index,
                                        .size = v->size_mb * MILLI,
                                        .id = arena_str(a, v->id),
                                        .instance = arena_strf(a, "%s/%d", job_key_text(v->job, a).p, v->instance),
                                        .cluster = s->config.cluster_name };
    return op;
}

static void request_creation(struct sched *s, struct group *g, const struct api_persistent_volume *v,
                             struct held_offer *o)
{
    struct volume_operation *op = data_take_disk(s, v, o);
    op->opens = launch_needs_volume_group(config_plan(g->config));
    offer_accept(s, o, op, 1);

    int64_t wait_ms = g->data.n_attempts < 5 ? FIRST_RETRY_MS << g->data.n_attempts : LONGEST_RETRY_MS;
    g->data.retry_ms = s->mono_ms + wait_ms;
    g->data.n_attempts++;
}

/* The task's booking expects an offer with the larger volume, and with that much less disk. */
static void request_growth(struct sched *s, struct group *g, const struct offer_volume *offered, struct held_offer *o)
{
    struct volume_operation *op = ARENA_NEW(&s->step.update->arena, struct volume_operation);
    op->volume.index = offered->index;
    op->growth = g->data.growth;

    /* Without such an entry Mesos refuses, and the attempt counts like any other. */
    struct bag_entry *disk = disk_for_volume(&o->bag, op->growth);
    if (disk) disk->res.amount -= op->growth;
    set_growth(g, 0);
    g->data.n_growths++;
    offer_accept(s, o, op, 1);
}

const struct carve *data_take(struct sched *s, struct group *g, struct held_offer *o)
{
    const struct api_persistent_volume *v = data_volume(s, g);
    const struct offer_volume *offered = v ? volume_in_offer(v, &o->offer) : NULL;
    if (!offered) {
        if (!v) {
            v = sibling_volumes_add(s, g, o);
            start_over(s, g);
        }
        request_creation(s, g, v, o);
        return NULL;
    }

    if (g->data.growth) {
        request_growth(s, g, offered, o);
        return NULL;
    }
    if (!volume_is_checked(s, v, g->config)) {
        offer_accept(s, o, volume_check_begin(s, offered, g->config), 1);
        return NULL;
    }

    struct carve *whole = ARENA_NEW(&o->arena, struct carve);
    *whole = (struct carve){ .index = offered->index, .kind = RES_DISK_MB, .amount = offered->size };
    volume_on_launch(s, v, g->config);

    /* The offer may stay open for further tasks, among them the successor of this one. */
    o->offer.volumes[offered - o->offer.volumes] = o->offer.volumes[o->offer.n_volumes - 1];
    o->offer.n_volumes--;
    return whole;
}

void data_on_status(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, VOLUME_OPENER_PREFIX) || !status_update_is_final(u) || !u->agent_id.p) return;

    /* Mesos makes no offer of disk alone, so the volume returns only with the rest of the agent. */
    struct held_offer *o = offers_find_agent(s, u->agent_id);
    if (o) offer_exchange(s, o);
}

static uint32_t list_unwanted(const struct sched *s, const struct held_offer *o, struct volume_operation *ret)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < o->offer.n_volumes; i++) {
        const struct offer_volume *offered = &o->offer.volumes[i];
        if (!volume_is_unwanted(s, offered)) continue;
        if (ret) ret[n].volume = (struct offer_volume){ .index = offered->index, .is_created = offered->is_created };
        n++;
    }
    return n;
}

static void on_cleanup(struct sched *s, struct sched_timer *t)
{
    struct held_offer *o = container_of(t, struct held_offer, cleanup.timer);
    struct volume_operation *ops = ARENA_ARRAY(&s->step.update->arena, struct volume_operation, o->offer.n_volumes);
    uint32_t n = list_unwanted(s, o, ops);
    if (!n) return;

    o->cleanup.backoff_ms = truncated_backoff(s, o->cleanup.backoff_ms, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    o->cleanup.after_ms = s->mono_ms + o->cleanup.backoff_ms;
    offer_accept(s, o, ops, n);
}

void data_clean_offer(struct sched *s, struct held_offer *o)
{
    if (list_unwanted(s, o, NULL))
        sched_timer_set(s, &o->cleanup.timer, TIMER_NEEDS_FRAMEWORK, o->cleanup.after_ms - s->mono_ms, on_cleanup);
    else
        o->cleanup.backoff_ms = o->cleanup.after_ms = 0;
}

void placement_delete_volume(struct sched *s, const struct api_persistent_volume *v)
{
    struct held_offer *o = data_agent(s, v);
    const struct task *t = store_instance(s->store, v->job, v->instance);
    struct pending_task *waiting = t ? pending_find(s, t->id) : NULL;
    bool is_offered = o && volume_in_offer(v, &o->offer);
    volume_mark_deleted(s, v);
    if (t) hold_review(s, task_job(t), t->instance_id);

    if (waiting) {
        if (waiting->booking) booking_cancel(s, waiting->booking);
        start_over(s, waiting->group);
        pending_wake_group(s, waiting->group);
    }
    /* Only a new offer confirms the deletion of a volume that the agent does not have. */
    if (is_offered)
        data_clean_offer(s, o);
    else if (o)
        offer_exchange(s, o);
}

/* ---------------- why a task waits ---------------- */

/* Whether the group's vetoes say why it does not get the offer of its volume's agent. */
static bool vetoes_explain_wait(const struct group *g, const struct held_offer *o, bool volume_is_absent)
{
    const struct vetoes *vetoes = &g->nearest.vetoes;
    if (!vetoes->n) return false;
    if (vetoes->v[0].type != VETO_INSUFFICIENT_RESOURCES) return true;

    /* A shortage says nothing without an offer, or if only the volume may be missing from it. */
    if (!o->is_held) return false;
    return !volume_is_absent || !traits_may_fit(&o->traits, &g->need);
}

bool data_reason(const struct group *g, struct buf *out)
{
    const struct sched *s = g->data.s;
    const struct api_persistent_volume *v = data_volume(s, g);
    if (g->data.obstacle.len) {
        buf_add(out, g->data.obstacle.data, g->data.obstacle.len);
        return false;
    }
    if (!v) return true;

    /* A lost volume has no agent to name. The group has that obstacle only once it has been tried. */
    if (v->lost) {
        buf_adds(out, REASON_VOLUME_LOST);
        return false;
    }

    const struct held_offer *o = data_agent(s, v);
    bool is_absent = o && o->is_held && !volume_in_offer(v, &o->offer);
    buf_addf(out, "Waiting for its volume on %.*s", STR_ARG(v->host));
    if (volume_shortfall_mb(v, g->config->api))
        buf_addf(out, ", which must grow by %lld MB", (long long)volume_shortfall_mb(v, g->config->api));

    if (volume_has_other_role(s, v))
        buf_addf(out, ": it is reserved for the Mesos role %.*s, which is not the scheduler's -mesos_role",
                 STR_ARG(v->mesos_role));
    else if (volume_busy_ms(s, v))
        buf_adds(out, ": the agent may still be destroying the previous task (-volume_reuse_delay)");
    else if (!g->unbooked)
        buf_adds(out, v->state == API_VOLUME_STATE_CREATING ? ": it is being created" : "");
    else if (!o)
        buf_adds(out, roster_seems_full(s, v->host) ? ": the agent is full or unreachable"
                                                    : ": the agent is down, or offers nothing");
    else if (agent_trust(s, o->offer.agent_id) == AGENT_RESTS)
        buf_adds(out, ": the agent is quarantined");
    else if (vetoes_explain_wait(g, o, is_absent)) {
        buf_adds(out, ": ");
        return true;
    } else if (v->state == API_VOLUME_STATE_CREATING)
        buf_adds(out, g->data.n_attempts > SILENT_ATTEMPTS ? ": Mesos does not create it; see the master's log"
                                                           : ": it is being created");
    else if (is_absent)
        buf_adds(out, ": the agent does not offer it, so an earlier task still holds it, or it is gone");
    return false;
}
