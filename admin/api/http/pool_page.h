/* Pages that show many objects are written in the pool, so that the loop goes on. They show an image of the store, or
 * data that the handler has copied. */
#ifndef AURORA_ADMIN_API_HTTP_POOL_PAGE_H
#define AURORA_ADMIN_API_HTTP_POOL_PAGE_H

#include "admin/api/http/endpoints.h"

struct image;

struct pool_page {
    struct exchange x; /* first */
    struct site *site;
    struct image *image; /* or */
    struct buf data;
    struct arena arena; /* for write() */
    /* Appends the body. Returns the status. */
    int (*write)(struct pool_page *p, struct buf *out);
};

/* What `out` has so far is the beginning of the page. */
void page_from_image(struct page *p, int (*write)(struct pool_page *p, struct buf *out));
/* Takes the data over. */
void page_from_data(struct page *p, struct buf *data, int (*write)(struct pool_page *p, struct buf *out));

#endif
