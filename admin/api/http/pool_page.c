#include "admin/api/http/pool_page.h"

#include "core/sched/sched.h"
#include "core/store/image.h"

#include <stdlib.h>

static void free_page(struct exchange *x)
{
    struct pool_page *p = (struct pool_page *)x;
    image_unref(p->image);
    buf_release(&p->data);
    arena_release(&p->arena);
    free(p);
}

static void work(struct exchange *x)
{
    struct pool_page *p = (struct pool_page *)x;
    x->answer.status = p->write(p, &x->answer.body);
}

static void on_written(struct exchange *x)
{
    page_send_durable(((struct pool_page *)x)->site, x);
}

static void begin(struct page *page, struct pool_page filled)
{
    struct pool_page *p = xcalloc(1, sizeof(*p));
    *p = filled;
    p->site = page->site;
    p->x.free = free_page;
    p->x.answer.content_type = page->content_type;
    p->x.answer.body = *page->out;
    *page->out = (struct buf){ 0 };
    page->taken = true;
    exchange_begin(&p->x, page->request, page->site->c.loop);
    exchange_offload(&p->x, work, on_written);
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
