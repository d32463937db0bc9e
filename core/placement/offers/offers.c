/* The offers that we hold, at most one per agent, in the order in which they are tried. Old ones are declined. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/agents/host_check.h"
#include "core/placement/assign/agent_counts.h"
#include "core/placement/fit/bookings.h"
#include "core/placement/placement_impl.h"
#include "core/volumes/volumes.h"

#include <assert.h>

/* ---------------- plain offers ---------------- */

static void grow(struct offer_list *l)
{
    l->cap = l->cap ? 2 * l->cap : 64;
    l->v = xrealloc(l->v, l->cap * sizeof(struct held_offer *));
}

/* Closes the gaps, or allocates more memory if there are few gaps. Either costs a constant time per added offer. */
static void make_room(struct offers *o)
{
    struct offer_list *l = &o->plain;
    if (l->first + l->removed <= l->n / 2) {
        grow(l);
        offer_index_grow(&o->index, l->cap);
        return;
    }
    uint32_t n = 0;
    for (uint32_t i = l->first; i < l->n; i++) {
        if (!l->v[i]) continue;
        l->v[i]->at = n;
        offer_index_move(&o->index, i, n);
        l->v[n++] = l->v[i];
    }
    offer_index_moved(&o->index, n);
    l->n = n;
    l->first = l->removed = 0;
}

static void plain_add(struct offers *offers, struct held_offer *o)
{
    struct offer_list *l = &offers->plain;
    if (l->n == l->cap) make_room(offers);
    o->at = l->n;
    l->v[l->n++] = o;
    offer_index_set(&offers->index, o->at, &o->traits);
}

static void plain_remove(struct offers *offers, struct held_offer *o)
{
    struct offer_list *l = &offers->plain;
    assert(l->v[o->at] == o);
    offer_index_set(&offers->index, o->at, NULL);
    l->v[o->at] = NULL;
    l->removed++;
    for (; l->first < l->n && !l->v[l->first]; l->first++) l->removed--;
}

uint32_t offers_after(const struct offers *o, uint64_t seq)
{
    const struct offer_list *l = &o->plain;
    uint32_t low = l->first, high = l->n;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2, i = mid;
        while (i < high && !l->v[i]) i++;
        if (i == high || l->v[i]->seq > seq)
            high = mid;
        else
            low = i + 1;
    }
    return low;
}

/* ---------------- postponed offers ---------------- */

static bool tried_before(const struct held_offer *a, const struct held_offer *b)
{
    if (a->doubted != b->doubted) return b->doubted;
    if (a->mode != b->mode) return a->mode < b->mode;
    int64_t ua = a->offer.unavailable_from_ms, ub = b->offer.unavailable_from_ms;
    if (ua < 0) ua = INT64_MAX;
    if (ub < 0) ub = INT64_MAX;
    return ua != ub ? ua > ub : a->seq < b->seq;
}

/* The index of o, or the index at which it has to be inserted. */
static uint32_t postponed_place(const struct offer_list *l, const struct held_offer *o)
{
    uint32_t low = 0, high = l->n;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (tried_before(l->v[mid], o))
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static void postponed_add(struct offer_list *l, struct held_offer *o)
{
    if (l->n == l->cap) grow(l);
    uint32_t i = postponed_place(l, o);
    memmove(l->v + i + 1, l->v + i, (l->n - i) * sizeof(struct held_offer *));
    l->v[i] = o;
    l->n++;
}

static void postponed_remove(struct offer_list *l, struct held_offer *o)
{
    uint32_t i = postponed_place(l, o);
    assert(l->v[i] == o);
    l->n--;
    memmove(l->v + i, l->v + i + 1, (l->n - i) * sizeof(struct held_offer *));
}

/* ---------------- usable offers ---------------- */

const struct api_host_attributes *offer_host(const struct sched *s, struct held_offer *o)
{
    uint64_t version = store_host_version(s->store);
    if (!o->host || o->host_version != version) o->host = store_host(s->store, o->offer.hostname);
    o->host_version = version;
    return o->host;
}

struct fit_agent offer_agent(const struct sched *s, struct held_offer *o)
{
    return (struct fit_agent){ offer_host(s, o), o->offer.agent_id, o };
}

void offer_on_used(struct sched *s, struct held_offer *o)
{
    if (o->room != UINT32_MAX) o->room--;
    outlook_measure(s, o);
    if (o->rank != OFFER_PLAIN) return;
    if (o->room)
        offer_index_use(&s->placement->offers.index, o->at, &o->traits);
    else /* it takes bookings from now on */
        offer_index_set(&s->placement->offers.index, o->at, &o->traits);
}

static uint32_t room_on_agent(const struct sched *s, struct str agent_id)
{
    int64_t max = s->config.max_starting_tasks_per_agent;
    if (max <= 0) return UINT32_MAX;
    int64_t starting = store_agent_starting(s->store, agent_id);
    return starting < max ? (uint32_t)(max - starting) : 0;
}

/* Every group looks at an offer that becomes usable as if it had just arrived. */
static void make_usable(struct sched *s, struct held_offer *o)
{
    struct offers *offers = &s->placement->offers;
    assert(o->rank == OFFER_RESTING);
    enum agent_trust trust = agent_trust(s, o->offer.agent_id);
    o->room = room_on_agent(s, o->offer.agent_id);
    offer_traits_init(&o->traits, offer_host(s, o));
    outlook_measure(s, o);
    bookings_wake(s, o);
    wakeups_on_offer(s, o);
    if ((!o->room && !sched_timer_is_set(&o->due)) || trust == AGENT_RESTS) return;
    if (host_check_withholds(s, &o->offer)) return;
    holds_wake(s, o->offer.hostname, HOST_CHANGED);
    if (o->traits.takes & TAKES_LAUNCHES) offer_traits_join(&offers->fresh, &o->traits);
    const struct api_host_attributes *h = offer_host(s, o);
    o->mode = h ? h->mode : API_MAINTENANCE_MODE_NONE;
    o->doubted = trust == AGENT_DOUBTED;
    o->seq = ++offers->seq;
    o->rank = offer_is_leaving(o) || o->doubted ? OFFER_POSTPONED : OFFER_PLAIN;
    if (o->rank == OFFER_PLAIN)
        plain_add(offers, o);
    else
        postponed_add(&offers->postponed, o);
}

static void make_unusable(struct sched *s, struct held_offer *o)
{
    if (o->rank == OFFER_PLAIN) plain_remove(&s->placement->offers, o);
    if (o->rank == OFFER_POSTPONED) postponed_remove(&s->placement->offers.postponed, o);
    o->doubted = false;
    o->rank = OFFER_RESTING;
}

struct held_offer *offers_find_agent(const struct sched *s, struct str agent_id)
{
    struct map_link *l = map_find(&s->placement->offers.by_agent, agent_id);
    return l ? container_of(l, struct held_offer, by_agent) : NULL;
}

struct held_offer *offer_of_agent(const struct sched *s, struct str agent_id)
{
    struct held_offer *o = offers_find_agent(s, agent_id);
    return o && o->is_held ? o : NULL;
}

static void renew(struct sched *s, struct held_offer *o)
{
    if (!o) return;
    make_unusable(s, o);
    make_usable(s, o);
    pending_wake(s);
}

void offers_on_started(struct sched *s, struct str agent_id)
{
    struct held_offer *o = offer_of_agent(s, agent_id);
    if (o && o->room)
        o->room = room_on_agent(s, agent_id);
    else
        renew(s, o);
}

void offers_reorder(struct sched *s, struct str host)
{
    struct held_offer *o = offers_find_agent(s, store_host(s->store, host)->slave_id);
    if (o) bookings_cancel_all(s, o);
    renew(s, o);
}

void offers_renew(struct sched *s, struct str agent_id)
{
    victim_index_touch(s, agent_id, (struct str){ 0 });
    renew(s, offers_find_agent(s, agent_id));
}

/* ---------------- copies ---------------- */

static void copy_resources(struct held_offer *h, const struct offer *o)
{
    struct arena *a = &h->arena;
    h->offer.resources = ARENA_ARRAY(a, struct offer_resource, o->n_resources);
    for (uint32_t i = 0; i < o->n_resources; i++) {
        struct offer_resource *r = &h->offer.resources[i];
        *r = o->resources[i];
        r->ranges = ARENA_EXTEND(a, r->ranges, r->n_ranges, 0);
    }
}

static void copy_volumes(struct held_offer *h, const struct offer *o)
{
    h->offer.n_volumes = o->n_volumes;
    h->offer.volumes = ARENA_ARRAY(&h->arena, struct offer_volume, o->n_volumes);
    for (uint32_t i = 0; i < o->n_volumes; i++) {
        struct offer_volume *v = &h->offer.volumes[i];
        *v = o->volumes[i];
        v->id = arena_str(&h->arena, v->id);
        v->instance = arena_str(&h->arena, v->instance);
        v->cluster = arena_str(&h->arena, v->cluster);
    }
}

struct held_offer *offers_add_agent(struct sched *s, struct str agent_id, struct str hostname)
{
    struct held_offer *h = xcalloc(1, sizeof(*h) + agent_id.n + hostname.n + 2);
    char *at = h->names;
    h->offer.agent_id = str_put(&at, agent_id);
    h->offer.hostname = str_put(&at, hostname);
    h->offer.unavailable_from_ms = -1;
    h->key = agent_key(agent_id);
    map_add(&s->placement->offers.by_agent, &h->by_agent, h->offer.agent_id);
    return h;
}

static void copy_offer(struct held_offer *h, const struct offer *o)
{
    struct arena *a = &h->arena;
    h->offer.id = arena_str(a, o->id);
    h->offer.n_resources = o->n_resources;
    h->offer.n_attributes = o->n_attributes;
    h->offer.unavailable_from_ms = o->unavailable_from_ms;
    copy_resources(h, o);
    if (o->n_volumes) copy_volumes(h, o);
    h->offer.attributes = ARENA_ARRAY(a, struct offer_attribute, o->n_attributes);
    for (uint32_t i = 0; i < o->n_attributes; i++) {
        h->offer.attributes[i].name = arena_str(a, o->attributes[i].name);
        h->offer.attributes[i].value = arena_str(a, o->attributes[i].value);
    }
    bag_init(&h->bag, &h->offer, a);
}

static void count_free(struct sched *s, struct held_offer *o)
{
    o->free = (struct usage){ .cpus = bag_total(&o->bag, RES_CPUS),
                              .ram_mb = bag_total(&o->bag, RES_RAM_MB) / MILLI,
                              .disk_mb = bag_total(&o->bag, RES_DISK_MB) / MILLI };
    usage_add(&s->placement->offers.free, o->free, 1);
}

static void stop_holding(struct sched *s, struct held_offer *o)
{
    assert(!o->n_launches);
    usage_add(&s->placement->offers.free, o->free, -1);
    sched_timer_cancel(s, &o->hold);
    sched_timer_cancel(s, &o->cleanup.timer);
    slots_remove(s, o);
    cursors_skip(s->placement->offers.cursors, &o->by_id, o->by_id.next);
    map_remove(&s->placement->offers.by_id, &o->by_id);
    arena_release(&o->arena);
    o->offer = (struct offer){ .agent_id = o->offer.agent_id,
                               .hostname = o->offer.hostname,
                               .unavailable_from_ms = o->offer.unavailable_from_ms };
    o->bag = (struct bag){ 0 };
    o->cap_launches = 0;
    o->is_held = false;
}

void offer_remove(struct sched *s, struct held_offer *o)
{
    if (o->is_held) stop_holding(s, o);
    bookings_cancel_all(s, o);
    sched_timer_cancel(s, &o->due);
    sched_timer_cancel(s, &o->serve);
    victim_index_touch(s, o->offer.agent_id, (struct str){ 0 });
    make_unusable(s, o);
    map_remove(&s->placement->offers.by_agent, &o->by_agent);
    free(o);
}

void offer_on_returned(struct sched *s, struct held_offer *o)
{
    outlook_expect(s, o, &o->bag);
    stop_holding(s, o);
    outlook_update(s, o);
    revive_on_returned(s, o);
}

/* ---------------- declining ---------------- */

/* Mesos offers the resources again after refuse_ms; at its next allocation if that is 0. */
static void decline(struct sched *s, const struct str *ids, uint32_t n, int64_t refuse_ms)
{
    struct arena *a = &s->step.update->arena;
    struct str *copy = ARENA_ARRAY(a, struct str, n);
    for (uint32_t i = 0; i < n; i++) copy[i] = arena_str(a, ids[i]);
    struct effect *e = step_effect(&s->step, EFFECT_DECLINE);
    e->decline.offer_ids = copy;
    e->decline.n = n;
    e->decline.refuse_ms = refuse_ms;
}

void offer_exchange(struct sched *s, struct held_offer *o)
{
    if (!o->is_held || o->n_launches || !o->room) return;
    decline(s, &o->offer.id, 1, 0);
    offer_on_returned(s, o);
}

static void on_hold_end(struct sched *s, struct sched_timer *t)
{
    struct held_offer *o = container_of(t, struct held_offer, hold);
    if (o->n_launches) return; /* it is about to be used */
    decline(s, &o->offer.id, 1, s->config.offer_filter_duration);
    revive_on_declined(s, o);
    wakeups_on_declined(s, o);
    offer_remove(s, o);
}

static void start_hold(struct sched *s, struct held_offer *o)
{
    if (s->config.hold_offers_forever) return;
    int64_t window = s->config.offer_hold_jitter_window;
    int64_t jitter = window > 0 ? (int64_t)rng_below(&s->rng, (uint64_t)window) : 0;
    sched_timer_set(s, &o->hold, TIMER_NEEDS_FRAMEWORK, s->config.min_offer_hold_time + jitter, on_hold_end);
}

/* ---------------- host attributes ---------------- */

static struct api_attribute *attribute_named(struct api_host_attributes *h, struct str name)
{
    for (uint32_t i = 0; i < h->n_attributes; i++)
        if (str_eq(h->attributes[i].name, name)) return &h->attributes[i];
    return NULL;
}

/* Merges attributes of the same name into one with several values, and drops those without a value. */
static void merge_attributes(struct api_host_attributes *h, const struct offer *o, struct arena *a)
{
    THRIFT_SET(h, attributes, ARENA_ARRAY(a, struct api_attribute, o->n_attributes));
    for (uint32_t i = 0; i < o->n_attributes; i++) {
        if (!o->attributes[i].name.p || !o->attributes[i].value.p) continue;
        struct api_attribute *at = attribute_named(h, o->attributes[i].name);
        if (!at) {
            at = &h->attributes[h->n_attributes++];
            at->name = o->attributes[i].name;
            THRIFT_SET(at, values, ARENA_ARRAY(a, struct str, o->n_attributes));
        }
        at->values[at->n_values++] = o->attributes[i].value;
    }
}

/* The maintenance mode is set by operators, not by the agent. */
static void save_host(struct sched *s, const struct offer *o)
{
    const struct api_host_attributes *known = store_host(s->store, o->hostname);
    struct api_host_attributes h = { .host = o->hostname, .has_mode = true, .slave_id = o->agent_id };
    h.mode = known ? known->mode : API_MAINTENANCE_MODE_NONE;
    if (known && known->agent_number)
        h.agent_number = thrift_clone(&api_agent_number_desc, known->agent_number, &s->step.scratch);
    if (s->config.has_mesos_role) THRIFT_SET(&h, volumes_known, true); /* by volumes_on_offer(), in this step */
    merge_attributes(&h, o, &s->step.scratch);
    host_save(s, &h);
}

/* ---------------- coming and going ---------------- */

/* Two offers of one agent go back together, so that the master makes one of them. They are not refused, since tasks may
 * need the agent. */
static bool decline_both(struct sched *s, const struct offer *o)
{
    struct held_offer *held = offer_of_agent(s, o->agent_id);
    if (held && held->n_launches) {
        offer_launch(s, held);
        return false;
    }
    if (!held) return false;
    const struct str ids[] = { held->offer.id, o->id };
    decline(s, ids, str_eq(ids[0], ids[1]) ? 1 : 2, 0);

    struct bag second = { 0 };
    if (!str_eq(ids[0], ids[1])) bag_init(&second, o, &s->step.scratch);
    outlook_deduct(s, held, &second);
    outlook_expect(s, held, &second);
    offer_on_returned(s, held);
    return true;
}

/* What the store keeps of an agent must fit into the log. */
static bool agent_fits(const struct offer *o)
{
    size_t bytes = (size_t)o->agent_id.n + o->hostname.n;
    for (uint32_t i = 0; i < o->n_attributes; i++) bytes += (size_t)o->attributes[i].name.n + o->attributes[i].value.n;
    return bytes <= LIMIT_AGENT_TEXT_BYTES;
}

static struct held_offer *offer_find(const struct sched *s, struct str id)
{
    struct map_link *l = map_find(&s->placement->offers.by_id, id);
    return l ? container_of(l, struct held_offer, by_id) : NULL;
}

static void add_offer(struct sched *s, const struct offer *o)
{
    stat_add(s->placement->count.resource_offers, 1);
    if (!agent_fits(o)) {
        logline(LOG_WARN, "agent-too-large", "agent=%s host=%s limit_bytes=%u", log_value(o->agent_id).text,
                log_value(o->hostname).text, LIMIT_AGENT_TEXT_BYTES);
        decline(s, &o->id, 1, s->config.offer_filter_duration);
        return;
    }
    save_host(s, o);
    volumes_on_offer(s, o);
    holds_look_for_departures(s, o);
    if (decline_both(s, o)) return;
    if (offer_find(s, o->id)) return; /* another agent has the id; Mesos never does this */

    struct held_offer *h = offers_find_agent(s, o->agent_id);
    if (h && !str_eq(h->offer.hostname, o->hostname)) {
        offer_remove(s, h);
        h = NULL;
    }
    if (!h) h = offers_add_agent(s, o->agent_id, o->hostname);
    make_unusable(s, h);
    copy_offer(h, o);
    h->is_held = true;
    h->room = room_on_agent(s, o->agent_id);
    map_add(&s->placement->offers.by_id, &h->by_id, h->offer.id);
    outlook_on_offer(s, h);
    data_note_disks(h);
    make_usable(s, h);
    holds_on_offer(s, h);
    count_free(s, h);
    victim_index_touch(s, h->offer.agent_id, (struct str){ 0 });
    slots_add(s, h);
    start_hold(s, h);
    data_clean_offer(s, h);
}

void offers_add(struct sched *s, const struct offer *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i].id.p && v[i].agent_id.p && v[i].hostname.p) add_offer(s, &v[i]);
    pending_wake(s);
}

void offers_rescind(struct sched *s, struct str offer_id)
{
    stat_add(s->placement->count.offers_rescinded, 1);
    struct held_offer *o = offer_find(s, offer_id);
    if (o && o->n_launches) offer_launch(s, o); /* Mesos will say that it is too late */
    if (o)
        offer_remove(s, o);
    else
        stat_add(s->placement->count.offer_cancel_failures, 1);
}

void offers_clear(struct sched *s)
{
    assert(!s->placement->offers.used);
    struct map *agents = &s->placement->offers.by_agent;
    while (agents->first) offer_remove(s, container_of(agents->first, struct held_offer, by_agent));
    free(s->placement->offers.plain.v);
    free(s->placement->offers.postponed.v);
    offer_index_release(&s->placement->offers.index);
    s->placement->offers.plain = s->placement->offers.postponed = (struct offer_list){ 0 };
}
