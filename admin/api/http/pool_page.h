/* Pages that show many objects are streamed (admin/api/rpc/body_stream.h), so that the loop goes on and the page never
 * exists as a whole. They show an image of the store, or data that the handler has copied. What only
 * the leader knows is in no image, and is gathered in batches first. */
#ifndef AURORA_ADMIN_API_HTTP_POOL_PAGE_H
#define AURORA_ADMIN_API_HTTP_POOL_PAGE_H

#include "admin/api/http/batch_page.h"
#include "core/base/cursor.h"
#include "core/store/image.h"

/* How far a page is. It belongs to write(), and is zero at the start. */
struct page_cursor {
    unsigned section;
    size_t item;
    uint32_t inner; /* within the item */
    uint32_t row;   /* for image_next_row() */
    bool needs_comma;
    void *state; /* in the arena */
};

struct pool_page {
    struct batch_page batches; /* first */
    struct image *image;       /* may be NULL */
    struct buf data;
    struct buf head;    /* what the handler has written */
    struct arena arena; /* for write(): up to two pointers per task of the image */
    struct page_cursor at;
    unsigned parts; /* of the image; a set of enum image_part */
    /* Runs on the loop before the image is taken. Copies about LIMIT_READ_ROWS items, and returns whether more remain.
     * May be NULL. */
    bool (*gather)(struct pool_page *p, const struct view *view);
    struct cursor cursor;  /* for gather() */
    struct arena gathered; /* its memory */
    void *copies;          /* in `gathered` */
    /* Runs in the pool. Appends the next item. Returns 1 if more follows, 0 at the end of the page, or an error. */
    int (*write)(struct pool_page *p, struct buf *out);
};

/* What `out` has so far is the beginning of the page. `how` has write(), and `parts`, `data` or gather(). */
void page_from_pool(struct page *p, struct pool_page how);

#endif
