#include "admin/server/offsite/handover.h"

#include <stdlib.h>

enum { POLL_NS = 100 * 1000 * 1000, REPORT_MS = 1000 };

void handover_init(struct handover *h)
{
    if (uv_mutex_init(&h->lock) != 0 || uv_cond_init(&h->is_served) != 0) abort();
}

void handover_release(struct handover *h)
{
    uv_cond_destroy(&h->is_served);
    uv_mutex_destroy(&h->lock);
    buf_release(&h->piece);
    buf_release(&h->lacks);
}

enum relay_status handover_ask(struct handover *h, enum handover_request request, struct child *child)
{
    if (request == HANDOVER_PUT) h->sum = relay_sum(h->sum, h->piece.data, h->piece.len);
    if (request == HANDOVER_GET) buf_release(&h->piece);

    uv_mutex_lock(&h->lock);
    h->request = request;
    (void)uv_async_send(h->wake);
    while (h->request != HANDOVER_NONE && !*h->is_cancelled)
        if (uv_cond_timedwait(&h->is_served, &h->lock, POLL_NS) != 0 && child && !child_goes_on(child)) break;
    enum relay_status status = h->request == HANDOVER_NONE ? h->status : RELAY_FAILED;
    h->request = HANDOVER_NONE;
    uv_mutex_unlock(&h->lock);

    if (request == HANDOVER_GET && status == RELAY_OK) h->sum = relay_sum(h->sum, h->piece.data, h->piece.len);
    return status;
}

static enum relay_status serve_request(struct handover *h, struct site *site, const struct api_volume_transfer *t)
{
    if (h->request == HANDOVER_DONE && t->lacks.n) buf_set(&h->lacks, t->lacks);
    if (transfer_has_ended(t)) return h->request == HANDOVER_DONE ? RELAY_OK : RELAY_FAILED;

    h->expected_bytes = t->expected_bytes;
    if (h->request == HANDOVER_GET) return relay_get(site, h->transfer_id, &h->piece);
    if (h->request == HANDOVER_PUT) return relay_put(site, h->transfer_id, &h->piece);
    return RELAY_RETRY;
}

bool handover_serve(struct handover *h, struct site *site, const struct sched *sched, uint64_t now_ms)
{
    const struct api_volume_transfer *t = transfer_find(sched, h->transfer_id);
    if (!t || t->phase == API_TRANSFER_PHASE_FAILED) return false;

    struct transfer_report report = { .id = h->transfer_id, .side = h->side, .text = STR("") };
    uv_mutex_lock(&h->lock);
    report.expected_bytes = h->announced_bytes;
    report.volume_bytes = h->volume_bytes;
    if (h->request == HANDOVER_DONE && !h->has_reported_done) {
        h->has_reported_done = true;
        report.kind = REPORT_DONE;
        report.stream_sum = (int64_t)(h->sum & INT64_MAX);
    }
    if (h->request != HANDOVER_NONE) {
        h->status = serve_request(h, site, t);
        if (h->status != RELAY_RETRY) {
            h->request = HANDOVER_NONE;
            uv_cond_signal(&h->is_served);
        }
    }
    uv_mutex_unlock(&h->lock);

    if (!transfer_has_ended(t) && (report.kind == REPORT_DONE || now_ms - h->reported_ms >= REPORT_MS)) {
        h->reported_ms = now_ms;
        relay_report(site, report);
    }
    return true;
}
