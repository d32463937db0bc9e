#include "core/store/rows.h"

#include <string.h>

enum { CLOSE_FROM = 64, MOVED_PER_CHANGE = 16 };

static const struct row *row_at(const struct rows *r, uint32_t position)
{
    return shared_array_at(&r->array, r->row_bytes, position);
}

void *rows_edit(struct rows *r, uint32_t position)
{
    return shared_array_edit(&r->array, r->row_bytes, position);
}

static void close_some_holes(struct rows *r)
{
    if (!r->closing) {
        if (r->n < CLOSE_FROM || r->n_rows > r->n / 2) return;
        r->closing = true;
        r->gap = r->gap_end = 0;
    }
    for (int i = 0; i < MOVED_PER_CHANGE && r->gap_end < r->n; i++, r->gap_end++) {
        if (!row_at(r, r->gap_end)->position) continue;
        if (r->gap < r->gap_end) {
            struct row *from = rows_edit(r, r->gap_end);
            memcpy(rows_edit(r, r->gap), from, r->row_bytes);
            *from->position = r->gap;
            from->position = NULL;
        }
        r->gap++;
    }
    if (r->gap_end < r->n) return;
    r->n = r->gap;
    r->closing = false;
}

void rows_add(struct rows *r, uint32_t row_bytes, uint32_t *position)
{
    r->row_bytes = row_bytes;
    close_some_holes(r);
    *position = r->n++;
    r->n_rows++;
    struct row *row = memset(rows_edit(r, *position), 0, row_bytes);
    row->position = position;
}

void rows_remove(struct rows *r, uint32_t position)
{
    ((struct row *)rows_edit(r, position))->position = NULL;
    if (--r->n_rows)
        close_some_holes(r);
    else
        rows_release(r);
}

const void *rows_next(const struct rows *r, uint32_t *at)
{
    while (*at < r->n) {
        const struct row *row = row_at(r, (*at)++);
        if (row->position) return row;
    }
    return NULL;
}

struct rows rows_copy(const struct rows *r)
{
    struct rows copy = *r;
    copy.array = shared_array_copy(&r->array, r->row_bytes, r->n);
    return copy;
}

void rows_release(struct rows *r)
{
    shared_array_release(&r->array);
    *r = (struct rows){ 0 };
}
