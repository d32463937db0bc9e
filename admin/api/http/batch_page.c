#include "admin/api/http/batch_page.h"

#include "admin/api/rpc/body_stream.h"
#include "core/base/limits.h"

static void copy_batch(struct exchange *x)
{
    struct batch_page *p = (struct batch_page *)x;
    struct site *s = p->site;
    enum batch_result result = p->copy(p);
    if (result == BATCH_RESPOND) {
        exchange_send(x);
        return;
    }

    struct ip client = auth_client(s->c.auth, x->request);
    if (result == BATCH_STREAM) {
        struct body_source source = { .produce = p->produce, .client = client, .held_bytes = p->bytes };
        body_stream_send(calls_body_streams(s->c.calls), x, source);
    } else {
        http_charge(x->request, p->bytes + body_stream_bytes());
        page_queue_resume(&s->queue, x, client, copy_batch);
    }
}

void page_from_batches(struct page *page, struct batch_page *p)
{
    p->site = page->site;
    p->x.answer.status = 200;
    p->x.answer.content_type = page->content_type;
    page->taken = true;
    exchange_begin(&p->x, page->request, page->site->c.loop);

    /* A small page is served even when other clients have used up the memory for responses. */
    if (p->bytes <= LIMIT_INLINE_RESPONSE_BYTES || page_charge(&p->x, p->bytes + body_stream_bytes()))
        copy_batch(&p->x);
}
