/* Pages whose data only the loop may read, and which may be too large for one event-loop iteration. The data is copied
 * in batches, which wait in the page queue like requests. The copy is then streamed (admin/api/rpc/body_stream.h). */
#ifndef AURORA_ADMIN_API_HTTP_BATCH_PAGE_H
#define AURORA_ADMIN_API_HTTP_BATCH_PAGE_H

#include "admin/api/http/endpoints.h"

enum batch_result {
    BATCH_MORE,
    BATCH_STREAM,  /* the copy is complete; produce() makes the body from it */
    BATCH_RESPOND, /* x.answer is the whole response */
};

struct batch_page {
    struct exchange x; /* first; the handler sets x.free */
    struct site *site;
    bool shows_storage; /* only for a leader; streamed once what it shows is durable */
    size_t bytes; /* expected size of the copy, charged to the client before the first batch; copy() may raise it */
    /* Copies one batch, on the loop. It is not called again after the client has gone. */
    enum batch_result (*copy)(struct batch_page *p);
    /* See struct body_source. */
    int (*produce)(struct exchange *x, bool restart, struct buf *out, size_t until);
};

/* Takes p over, and copies the first batch immediately. */
void page_from_batches(struct page *page, struct batch_page *p);

#endif
