/* Pages that show many objects are streamed (admin/api/rpc/body_stream.h), so that the loop goes on and the page never
 * exists as a whole. They show an image of the store, or data that the handler has copied. */
#ifndef AURORA_ADMIN_API_HTTP_POOL_PAGE_H
#define AURORA_ADMIN_API_HTTP_POOL_PAGE_H

#include "admin/api/http/endpoints.h"

struct image;

/* How far a page is. It belongs to write(), and is zero at the start. */
struct page_cursor {
    unsigned section;
    size_t item;
    uint32_t inner; /* within the item */
    bool needs_comma;
    void *state; /* in the arena */
};

struct pool_page {
    struct exchange x; /* first */
    struct site *site;
    struct image *image; /* or */
    struct buf data;
    struct buf head;    /* what the handler has written */
    struct arena arena; /* for write(): up to two pointers per task of the image */
    struct page_cursor at;
    /* Runs in the pool. Appends the next item. Returns 1 if more follows, 0 at the end of the page, or an error. */
    int (*write)(struct pool_page *p, struct buf *out);
};

/* What `out` has so far is the beginning of the page. */
void page_from_image(struct page *p, int (*write)(struct pool_page *p, struct buf *out));
/* Takes the data over. */
void page_from_data(struct page *p, struct buf *data, int (*write)(struct pool_page *p, struct buf *out));

#endif
