#include "admin/api/http/batch_page.h"

#include "admin/api/rpc/body_stream.h"
#include "core/base/limits.h"

static void stream_page(void *page)
{
    struct batch_page *p = page;
    struct body_source source = { .produce = p->produce, .held_bytes = p->bytes };
    if (p->x.request) source.client = auth_client(p->site->c.auth, p->x.request);
    body_stream_send(calls_body_streams(p->site->c.calls), &p->x, source);
}

static void copy_batch(struct exchange *x)
{
    struct batch_page *p = (struct batch_page *)x;
    struct site *s = p->site;
    if (p->shows_storage && !s->c.leads(s->c.arg)) {
        exchange_send_text(x, 503, PAGE_NOT_READY);
        return;
    }

    size_t admitted = p->bytes;
    enum batch_result result = p->copy(p);
    if (result == BATCH_RESPOND) {
        exchange_send(x);
        return;
    }
    if (p->bytes <= admitted || p->bytes <= LIMIT_INLINE_RESPONSE_BYTES)
        http_charge(x->request, p->bytes + body_stream_bytes());
    else if (!page_charge(x, p->bytes + body_stream_bytes()))
        return;

    if (result == BATCH_MORE)
        page_queue_resume(&s->queue, x, auth_client(s->c.auth, x->request), copy_batch);
    else if (p->shows_storage)
        page_when_durable(s, x, stream_page);
    else
        stream_page(p);
}

void page_from_batches(struct page *page, struct batch_page *p)
{
    p->site = page->site;
    p->shows_storage = page->shows_storage;
    p->x.answer.status = 200;
    p->x.answer.content_type = page->content_type;
    page->taken = true;
    exchange_begin(&p->x, page->request, page->site->c.loop);

    /* A small page is served even when other clients have used up the memory for responses. */
    if (p->bytes <= LIMIT_INLINE_RESPONSE_BYTES || page_charge(&p->x, p->bytes + body_stream_bytes()))
        copy_batch(&p->x);
}
