/* Orders a certificate soon after its host's DNS records have been pointed at the edges.
 *
 * While a host's order has failed, the edges try the address of its challenge (admin/edge/probes.py). The host
 * *arrives* when that begins to work. This only ever shortens a pause, so a probe that cannot work delays nothing. */
#include "core/platform/network/certificates/certificates_impl.h"

#define HASTEN_EVERY_MS HOUR_MS /* with the four orders of the back-off, that keeps to Let's Encrypt's five */

enum { MAX_ARRIVALS = 1000 };

bool certificate_needs_probe(const struct host_state *h)
{
    return h->source == API_CERTIFICATE_SOURCE_ACME && h->has_attempted && h->stored.error.p;
}

void certificate_note_arrival(struct sched *s, struct str host)
{
    struct route_certificates *all = s->certificates;
    struct host_state h;
    if (!host.n || !host_state_read(s, host, &h, &s->step.scratch) || !certificate_needs_probe(&h)) return;
    if (map_find(&all->arrivals, host)) return;
    if (map_count(&all->arrivals) == MAX_ARRIVALS) map_delete(&all->arrivals, all->arrivals.first);

    /* The arrival waits for the sweep, because an edge's call must not change the store. */
    map_add_new(&all->arrivals, host, sizeof(struct map_link));
    certificates_sweep_soon(s);
}

void certificate_take_arrival(struct sched *s, struct host_state *h)
{
    struct map_link *arrival = map_find(&s->certificates->arrivals, h->host);
    if (!arrival) return;
    map_delete(&s->certificates->arrivals, arrival);

    struct api_stored_certificate c = h->stored;
    if (!certificate_needs_probe(h)) return;

    /* Leave a pause that is about to end, so that the hour's one early order remains for a longer one. */
    int64_t at_ms = s->wall_ms;
    if (c.has_hastened_ms && c.hastened_ms + HASTEN_EVERY_MS > at_ms) at_ms = c.hastened_ms + HASTEN_EVERY_MS;
    if (c.next_attempt_ms <= at_ms + certificate_backoff_ms(1)) return;

    THRIFT_SET(&c, next_attempt_ms, at_ms);
    THRIFT_SET(&c, hastened_ms, at_ms);
    struct str host = arena_str(&s->step.scratch, h->host);
    certificate_save(s, API_RECORD_KIND_CERTIFICATE, host, c, h->record->sealed);
    (void)host_state_read(s, host, h, &s->step.scratch);
}
