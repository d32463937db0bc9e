#include "admin/api/http/page_queue.h"

#include "core/base/limits.h"

#include <stdlib.h>

struct queued_page {
    struct turn turn; /* first */
    struct exchange *x;
    void (*run)(struct exchange *x);
};

static void run_timed(struct page_queue *q, struct exchange *x, void (*run)(struct exchange *x))
{
    uint64_t begin = uv_hrtime();
    if (x->request)
        run(x);
    else
        exchange_send(x);
    q->used_ns += uv_hrtime() - begin;
}

void page_queue_submit(struct page_queue *q, struct exchange *x, struct ip client, void (*run)(struct exchange *x))
{
    if (!x->request || (!q->waiting.n && q->used_ns < LIMIT_PASS_PAGES_NS)) {
        run_timed(q, x, run);
        return;
    }

    uint32_t of_client;
    (void)turns_of(&q->waiting, client, &of_client);
    if (of_client >= LIMIT_HOST_CONNECTIONS || q->waiting.n >= LIMIT_WAITING_CALLS) {
        exchange_send_text(x, of_client >= LIMIT_HOST_CONNECTIONS ? 429 : 503, "Too many requests are queued.\n");
        return;
    }
    page_queue_resume(q, x, client, run);
}

void page_queue_resume(struct page_queue *q, struct exchange *x, struct ip client, void (*run)(struct exchange *x))
{
    struct queued_page *page = xcalloc(1, sizeof(*page));
    page->x = x;
    page->run = run;
    turns_add(&q->waiting, &page->turn, client);
}

bool page_queue_continue(struct page_queue *q)
{
    q->used_ns = 0;
    /* A page that resumes meanwhile must not use up the time alone. */
    for (uint32_t n = q->waiting.n; n && q->used_ns < LIMIT_PASS_PAGES_NS; n--) {
        struct queued_page *page = (struct queued_page *)turns_take(&q->waiting);
        run_timed(q, page->x, page->run);
        free(page);
    }
    return q->waiting.n > 0;
}

void page_queue_release(struct page_queue *q)
{
    while (q->waiting.n) (void)page_queue_continue(q);
}
