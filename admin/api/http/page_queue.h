/* Pages get LIMIT_PASS_PAGES_NS of each event-loop iteration, like the calls of the RPC. Further requests are queued
 * per client address and served round-robin. */
#ifndef AURORA_ADMIN_API_HTTP_PAGE_QUEUE_H
#define AURORA_ADMIN_API_HTTP_PAGE_QUEUE_H

#include "admin/api/rpc/exchange.h"
#include "admin/api/rpc/turns.h"

/* Zeroed at first. */
struct page_queue {
    struct turns waiting;
    uint64_t used_ns; /* in this iteration */
};

/* Calls run(x) now or in a later iteration. If the client has gone by then, or too many requests wait, the exchange is
 * ended instead. */
void page_queue_submit(struct page_queue *q, struct exchange *x, struct ip client, void (*run)(struct exchange *x));
/* For a page that takes several batches: calls run(x) after the requests that wait now, unless the client has gone. */
void page_queue_resume(struct page_queue *q, struct exchange *x, struct ip client, void (*run)(struct exchange *x));
/* Once per iteration. Returns whether requests still wait. */
bool page_queue_continue(struct page_queue *q);
/* After the HTTP servers have closed. */
void page_queue_release(struct page_queue *q);

#endif
