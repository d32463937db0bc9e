/* The maintenance that is scheduled in Mesos, for display. Mesos announces it in the offers of an agent and, if the
 * agent has tasks of ours, in inverse offers, which it repeats every few seconds. */
#include "core/maintenance/maintenance.h"

#include "core/base/map.h"
#include "core/thrift/thrift.h"

/* Mesos does not report a cancellation; the announcements stop. */
enum { ANNOUNCEMENT_VALID_MS = 60000 };

struct announcement {
    struct map_link by_host; /* first member */
    int64_t start_ms;
    int64_t heard_ms; /* monotonic clock */
};

static void expire_before(struct map *hosts, int64_t mono_ms)
{
    while (hosts->first && ((struct announcement *)hosts->first)->heard_ms < mono_ms) map_delete(hosts, hosts->first);
}

/* A negative start means that the host has no maintenance. */
static void note_host(struct sched *s, struct str host, int64_t start_ms)
{
    struct map *hosts = &s->maintenance_calendar;
    struct map_link *known = hosts->first ? map_find(hosts, host) : NULL;
    if (known) map_delete(hosts, known);
    if (start_ms < 0 || !host.p) return;

    struct announcement *entry = map_add_new(hosts, host, sizeof(*entry));
    entry->start_ms = start_ms;
    entry->heard_ms = s->mono_ms;
}

void calendar_note_offer(struct sched *s, const struct offer *o)
{
    note_host(s, o->hostname, o->unavailable_from_ms);
}

struct api_scheduled_maintenance *calendar_list(struct sched *s, uint32_t *ret_n, struct arena *a)
{
    struct map *hosts = &s->maintenance_calendar;
    expire_before(hosts, s->mono_ms - ANNOUNCEMENT_VALID_MS);

    *ret_n = map_count(hosts);
    struct api_scheduled_maintenance *list = ARENA_ARRAY(a, struct api_scheduled_maintenance, *ret_n), *next = list;
    for (const struct map_link *l = hosts->first; l; l = l->next, next++) {
        next->host = arena_str(a, l->key);
        THRIFT_SET(next, start_ms, ((const struct announcement *)l)->start_ms);
    }
    return list;
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_INVERSE_OFFERS) return;
    expire_before(&s->maintenance_calendar, s->mono_ms - ANNOUNCEMENT_VALID_MS);
    for (uint32_t i = 0; i < ev->inverse_offers.n; i++)
        note_host(s, ev->inverse_offers.v[i].hostname, ev->inverse_offers.v[i].unavailable_from_ms);
}

static void release(struct sched *s)
{
    map_delete_all(&s->maintenance_calendar);
}

const struct sched_feature maintenance_calendar_feature = { .release = release, .on_event = on_event };
