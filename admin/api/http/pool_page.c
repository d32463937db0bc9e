#include "admin/api/http/pool_page.h"

#include "core/sched/sched.h"

#include <stdlib.h>

static void free_page(struct exchange *x)
{
    struct pool_page *p = (struct pool_page *)x;
    cursor_end(&p->cursor);
    arena_release(&p->gathered);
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
        if (p->parts & IMAGE_TASKS) image_list_tasks(p->image);
        buf_add(out, p->head.data, p->head.len);
    }
    int more = 1;
    while (more > 0 && out->len < until) more = p->write(p, out);
    return more;
}

static size_t held_bytes(const struct pool_page *p)
{
    size_t working = p->parts & IMAGE_TASKS && p->image ? 3 * sizeof(void *) * image_count(p->image, IMAGE_TASKS) : 0;
    return image_bytes(p->image) + working + p->gathered.used + p->data.cap + p->head.cap;
}

/* Gathers one batch, if the page has any. After the last one, it takes the image. */
static enum batch_result copy_batch(struct batch_page *batches)
{
    struct pool_page *p = (struct pool_page *)batches;
    struct view view;
    batches->site->c.look(&view, batches->site->c.arg);
    bool has_more = p->gather && p->gather(p, &view);
    if (!has_more && p->parts) p->image = image_open(sched_store(view.sched), p->parts);
    batches->bytes = held_bytes(p);
    return has_more ? BATCH_MORE : BATCH_STREAM;
}

void page_from_pool(struct page *page, struct pool_page how)
{
    struct pool_page *p = xcalloc(1, sizeof(*p));
    *p = how;
    p->head = *page->out;
    *page->out = (struct buf){ 0 };
    p->batches =
        (struct batch_page){ .x.free = free_page, .bytes = held_bytes(p), .copy = copy_batch, .produce = produce_page };
    page_from_batches(page, &p->batches);
}
