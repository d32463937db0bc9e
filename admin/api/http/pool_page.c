#include "admin/api/http/pool_page.h"

#include "admin/api/rpc/body_stream.h"
#include "core/sched/sched.h"
#include "core/store/image.h"

#include <stdlib.h>

static void free_page(struct exchange *x)
{
    struct pool_page *p = (struct pool_page *)x;
    image_unref(p->image);
    buf_release(&p->data);
    buf_release(&p->head);
    arena_release(&p->arena);
    free(p);
}

static int produce_page(struct exchange *x, bool restart, struct buf *out, size_t until)
{
    struct pool_page *p = (struct pool_page *)x;
    if (restart) {
        p->at = (struct page_cursor){ 0 };
        arena_release(&p->arena);
        buf_add(out, p->head.data, p->head.len);
    }
    int more = 1;
    while (more > 0 && out->len < until) more = p->write(p, out);
    return more;
}

static size_t held_bytes(const struct pool_page *p)
{
    size_t working = p->image ? 2 * sizeof(void *) * p->image->n : 0;
    return image_bytes(p->image) + working + p->data.cap + p->head.cap;
}

static void stream_page(void *page)
{
    struct pool_page *p = page;
    struct body_source source = { .produce = produce_page, .held_bytes = held_bytes(p) };
    if (p->x.request) source.client = auth_client(p->site->c.auth, p->x.request);
    body_stream_send(calls_body_streams(p->site->c.calls), &p->x, source);
}

static void begin(struct page *page, struct pool_page filled)
{
    struct pool_page *p = xcalloc(1, sizeof(*p));
    *p = filled;
    p->site = page->site;
    p->x.free = free_page;
    p->x.answer.content_type = page->content_type;
    p->x.answer.status = 200;
    p->head = *page->out;
    *page->out = (struct buf){ 0 };
    page->taken = true;
    exchange_begin(&p->x, page->request, page->site->c.loop);
    if (!page_charge(&p->x, held_bytes(p) + body_stream_bytes())) return;
    if (page->shows_storage)
        page_when_durable(p->site, &p->x, stream_page);
    else
        stream_page(p);
}

void page_from_image(struct page *p, int (*write)(struct pool_page *p, struct buf *out))
{
    begin(p, (struct pool_page){ .image = image_take(sched_store(p->view->sched), 0), .write = write });
}

void page_from_data(struct page *p, struct buf *data, int (*write)(struct pool_page *p, struct buf *out))
{
    begin(p, (struct pool_page){ .data = *data, .write = write });
    *data = (struct buf){ 0 };
}
