#include "core/placement/agents/agent_roster.h"

#include "core/base/map.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/fit/filter.h"
#include "core/placement/fit/fit.h"
#include "core/tasks/status.h"

#include <assert.h>

/* There is at most one for each stored host. */
struct roster_entry {
    struct map_link by_host; /* first member */
    struct map_link by_id;
    char *agent_id;    /* of the host's latest agent; NULL: another host has taken it */
    uint64_t heard;    /* the registration after which it last made an offer; 0: none */
    uint64_t filled;   /* the registration during which it has seemed full since that offer; 0: none */
    int64_t filled_ms; /* on the wall clock */
    milli hidden_disk_mb;
    bool is_lost;
    int64_t joined_ms;                         /* monotonic; 0: it was there when this leader registered */
    int64_t lost_ms;                           /* see roster_lost_ms() */
    int64_t unavailable_from_ms, announced_ms; /* of the latest inverse offer; the second is monotonic, or 0 */
};

struct roster {
    struct map hosts, ids;
    uint64_t registrations;
    void (*changed)(struct sched *s, struct str host);
};

static struct roster_entry *entry_with_id(const struct roster *r, struct str agent_id)
{
    struct map_link *l = map_find(&r->ids, agent_id);
    return l ? container_of(l, struct roster_entry, by_id) : NULL;
}

static void forget_id(struct roster *r, struct roster_entry *e)
{
    if (!e || !e->agent_id) return;
    map_remove(&r->ids, &e->by_id);
    free(e->agent_id);
    e->agent_id = NULL;
}

/* An agent that starts with a new id takes the place of the old one, whose loss then means nothing. */
static struct roster_entry *enter_agent(struct roster *r, struct str host, struct str agent_id)
{
    struct roster_entry *e = (struct roster_entry *)map_find(&r->hosts, host);
    if (!e) e = map_add_new(&r->hosts, host, sizeof(*e));
    if (e->agent_id && str_eq(e->by_id.key, agent_id)) return e;

    /* The agent has a new host name, so the old host is gone. */
    struct roster_entry *former = entry_with_id(r, agent_id);
    if (former) former->is_lost = true;
    forget_id(r, former);
    forget_id(r, e);
    e->agent_id = xstrndup(agent_id.p, agent_id.n);
    map_add(&r->ids, &e->by_id, (struct str){ e->agent_id, agent_id.n });
    return e;
}

void roster_watch(struct sched *s, const struct api_host_attributes *host)
{
    if (!map_find(&s->roster->hosts, host->host) && !entry_with_id(s->roster, host->slave_id))
        (void)enter_agent(s->roster, host->host, host->slave_id);
}

static bool is_heard(const struct roster *r, const struct roster_entry *e)
{
    return e && e->heard && e->heard == r->registrations;
}

void roster_forget(struct sched *s, struct str host)
{
    struct roster_entry *e = (struct roster_entry *)map_find(&s->roster->hosts, host);
    if (!e) return;
    forget_id(s->roster, e);
    map_delete(&s->roster->hosts, e);
}

enum agent_presence roster_presence(const struct sched *s, const struct api_host_attributes *host)
{
    const struct roster_entry *e = (const struct roster_entry *)map_find(&s->roster->hosts, host->host);
    if (e && e->is_lost) return AGENT_GONE;
    return is_heard(s->roster, e) || store_host_active(s->store, host->host) ? AGENT_PRESENT : AGENT_UNHEARD;
}

bool roster_has_heard(const struct sched *s, struct str host)
{
    return is_heard(s->roster, (const struct roster_entry *)map_find(&s->roster->hosts, host));
}

bool roster_seems_full(const struct sched *s, struct str host)
{
    const struct roster_entry *e = (const struct roster_entry *)map_find(&s->roster->hosts, host);
    return e && !e->is_lost && s->connected && e->filled == s->roster->registrations;
}

void roster_on_filled(struct sched *s, struct str host, milli disk_mb)
{
    struct roster_entry *e = (struct roster_entry *)map_find(&s->roster->hosts, host);
    if (!e) return;
    e->filled = s->roster->registrations;
    e->filled_ms = s->wall_ms;
    e->hidden_disk_mb = disk_mb;
}

milli roster_hidden_disk(const struct sched *s, struct str host)
{
    const struct roster_entry *e = (const struct roster_entry *)map_find(&s->roster->hosts, host);
    return is_heard(s->roster, e) && e->filled == e->heard ? e->hidden_disk_mb : 0;
}

int64_t roster_lost_ms(const struct sched *s, struct str host)
{
    const struct roster_entry *e = (const struct roster_entry *)map_find(&s->roster->hosts, host);
    assert(e && e->is_lost);
    return e->agent_id ? e->lost_ms : 0;
}

int64_t roster_unavailable_from(const struct sched *s, struct str host)
{
    enum { REPEATED_WITHIN_MS = 60000 };
    const struct roster_entry *e = (const struct roster_entry *)map_find(&s->roster->hosts, host);
    if (!e || !e->announced_ms || s->mono_ms - e->announced_ms > REPEATED_WITHIN_MS) return -1;
    return e->unavailable_from_ms;
}

bool roster_has_joined_within(const struct sched *s, struct str host, int64_t ms)
{
    const struct roster_entry *e = (const struct roster_entry *)map_find(&s->roster->hosts, host);
    return e && e->joined_ms && s->mono_ms - e->joined_ms < ms;
}

bool roster_is_last_choice(const struct sched *s, const struct api_host_attributes *host)
{
    if (host->mode == API_MAINTENANCE_MODE_SCHEDULED || roster_unavailable_from(s, host->host) >= 0) return true;
    return agent_trust(s, host->slave_id) != AGENT_TRUSTED;
}

void roster_set_listener(struct sched *s, void (*changed)(struct sched *s, struct str host))
{
    s->roster->changed = changed;
}

/* ---------------- hosts and instances ---------------- */

bool roster_wants(const struct sched *s, const struct api_task_config *config, const struct api_host_attributes *host)
{
    return host && host_is_in_service(host) && filter_host(host, config) && roster_presence(s, host) == AGENT_PRESENT;
}

const struct task *roster_task_on(const struct job *j, const struct api_host_attributes *host)
{
    return j && host_number(host) >= 0 ? store_job_instance(j, host_number(host)) : NULL;
}

struct tally {
    const struct sched *s;
    const struct api_task_config *config;
    const struct job *job;
    uint32_t missing;
};

static bool count_host(const struct api_host_attributes *host, void *arg)
{
    struct tally *x = arg;
    const struct task *t = roster_task_on(x->job, host);
    x->missing += (!t || task_is_leaving(t)) && roster_wants(x->s, x->config, host);
    return true;
}

uint32_t roster_count_missing(const struct sched *s, const struct api_task_config *config)
{
    struct tally x = { s, config, store_job(s->store, config->job), 0 };
    store_each_host(s->store, count_host, &x);
    return x.missing;
}

static bool count_dedicated(const struct api_host_attributes *host, void *arg)
{
    struct tally *x = arg;
    x->missing += filter_only_dedicated(host, x->config) && host_is_in_service(host) &&
                  roster_presence(x->s, host) == AGENT_PRESENT;
    return true;
}

uint32_t roster_count_dedicated(const struct sched *s, const struct api_task_config *config)
{
    struct tally x = { .s = s, .config = config };
    store_each_host(s->store, count_dedicated, &x);
    return x.missing;
}

int32_t roster_give_number(struct sched *s, const struct api_host_attributes *host, int32_t number)
{
    assert(host_number(host) < 0 && !store_numbered_host(s->store, number));
    struct api_host_attributes *numbered = thrift_clone(&api_host_attributes_desc, host, &s->step.scratch);
    numbered->agent_number = ARENA_NEW(&s->step.scratch, struct api_agent_number);
    THRIFT_SET(numbered->agent_number, value, number);
    host_save(s, numbered);
    return number;
}

int32_t roster_number(struct sched *s, const struct api_host_attributes *host)
{
    return host_number(host) >= 0 ? host_number(host) : roster_give_number(s, host, store_next_agent_number(s->store));
}

/* ---------------- the feature ---------------- */

static void on_offer(struct sched *s, const struct offer *o)
{
    struct roster *r = s->roster;
    struct roster_entry *e = (struct roster_entry *)map_find(&r->hosts, o->hostname);
    if (e) e->filled = 0;
    if (e && !e->is_lost && e->heard == r->registrations && e->agent_id && str_eq(e->by_id.key, o->agent_id)) return;
    if (!o->agent_id.p || !store_host(s->store, o->hostname)) return; /* placement has rejected the offer */

    /* A full agent makes its first offer late, but its tasks show that it has been there. */
    bool has_joined = fit_offers_are_in(s) && !store_host_active(s->store, o->hostname);
    if (e && (e->is_lost || !e->agent_id || !str_eq(e->by_id.key, o->agent_id))) has_joined = true;

    e = enter_agent(r, o->hostname, o->agent_id);
    e->is_lost = false;
    e->heard = r->registrations;
    if (has_joined) e->joined_ms = s->mono_ms;
    r->changed(s, e->by_host.key);
}

static void on_inverse_offer(struct sched *s, const struct inverse_offer *o)
{
    const struct api_host_attributes *host = o->hostname.p ? store_host(s->store, o->hostname) : NULL;
    if (host && host->slave_id.p) roster_watch(s, host);
    struct roster_entry *e = (struct roster_entry *)map_find(&s->roster->hosts, o->hostname);
    if (!e) return;
    e->unavailable_from_ms = o->unavailable_from_ms;
    e->announced_ms = s->mono_ms;
}

/* A master responds to a reconciliation only for the agents that have registered with it. */
static void on_reconciled(struct sched *s, const struct status_update *u)
{
    if (u->source != SOURCE_MASTER || u->state != MESOS_RUNNING) return;
    struct roster_entry *e = entry_with_id(s->roster, u->agent_id);
    if (!e) {
        const struct task *t = store_task(s->store, u->task_id);
        const struct api_host_attributes *host = t && t->slave_host.p ? store_host(s->store, t->slave_host) : NULL;
        if (host && host->slave_id.p) roster_watch(s, host);
        e = entry_with_id(s->roster, u->agent_id);
    }
    if (e && !is_heard(s->roster, e)) e->filled = s->roster->registrations;
}

/* From then on, Mesos may have offered the room of the terminal task. */
static int64_t stop_began_ms(const struct task *t)
{
    return t->n_events > 1 ? t->events[t->n_events - 2].timestamp_ms : 0;
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    /* An agent that does not offer what a stop has freed is away, and not full. */
    if (c->task->status == API_SCHEDULE_STATUS_KILLED && !c->deleted && c->task->slave_id.p) {
        struct roster_entry *freed = entry_with_id(s->roster, c->task->slave_id);
        if (freed && freed->filled && freed->filled_ms < stop_began_ms(c->task)) freed->filled = 0;
    }

    /* A full agent that returns from a partition makes no offer, but its tasks run again. */
    if (c->from != API_SCHEDULE_STATUS_PARTITIONED || c->task->status != API_SCHEDULE_STATUS_RUNNING) return;
    struct roster_entry *e = entry_with_id(s->roster, c->task->slave_id);
    if (!e || !e->is_lost) return;
    e->is_lost = false;
    e->joined_ms = s->mono_ms;
    s->roster->changed(s, e->by_host.key);
}

/* Losses are not reported to a framework that is not connected, so a registration voids what is known. */
static void on_event(struct sched *s, const struct sched_event *ev)
{
    assert(s->roster->changed);
    if (ev->type == EV_REGISTERED) s->roster->registrations++;
    for (uint32_t i = 0; ev->type == EV_OFFERS && i < ev->offers.n; i++) on_offer(s, &ev->offers.v[i]);
    for (uint32_t i = 0; ev->type == EV_INVERSE_OFFERS && i < ev->inverse_offers.n; i++)
        on_inverse_offer(s, &ev->inverse_offers.v[i]);
    for (uint32_t i = 0; ev->type == EV_STATUS && i < ev->status.n; i++) on_reconciled(s, &ev->status.v[i]);

    struct roster_entry *e = ev->type == EV_AGENT_LOST ? entry_with_id(s->roster, ev->agent_lost.agent_id) : NULL;
    if (!e) return;
    e->is_lost = true;

    int64_t maintenance_ms = roster_unavailable_from(s, e->by_host.key);
    bool is_expected = maintenance_ms >= 0 && maintenance_ms <= s->wall_ms;
    e->lost_ms = is_expected ? 0 : s->wall_ms;
    s->roster->changed(s, e->by_host.key);
}

static void release(struct sched *s)
{
    struct roster *r = s->roster;
    while (r->hosts.first) roster_forget(s, r->hosts.first->key);
}

const struct sched_feature roster_feature = {
    .state = FEATURE_STATE(roster),
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
