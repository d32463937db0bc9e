/* An array whose copies share its memory in pages. A copy costs one pointer per page, and a shared page is duplicated
 * before it changes. Other threads may therefore read a copy; only one thread may copy, edit and release.
 *
 * All elements of an array have the same size, which the caller passes each time. */
#ifndef AURORA_CORE_BASE_SHARED_ARRAY_H
#define AURORA_CORE_BASE_SHARED_ARRAY_H

#include <stddef.h>
#include <stdint.h>

enum { SHARED_PAGE_BYTES = 8192 };

struct shared_page {
    size_t refs;
    unsigned char data[SHARED_PAGE_BYTES];
};

/* A zeroed one is empty. */
struct shared_array {
    struct shared_page **pages;
    uint32_t n_pages, cap_pages;
};

/* Element i, which must have been set. */
static inline const void *shared_array_at(const struct shared_array *a, uint32_t size, uint32_t i)
{
    uint32_t per_page = SHARED_PAGE_BYTES / size;
    return a->pages[i / per_page]->data + (size_t)(i % per_page) * size;
}

/* For shared_array_edit(): appends the page, or replaces it by a private duplicate. */
void shared_array_own_page(struct shared_array *a, uint32_t page);

/* Element i, to be set. It may be the one after the last. */
static inline void *shared_array_edit(struct shared_array *a, uint32_t size, uint32_t i)
{
    uint32_t per_page = SHARED_PAGE_BYTES / size, page = i / per_page;
    if (page == a->n_pages || a->pages[page]->refs > 1) shared_array_own_page(a, page);
    return a->pages[page]->data + (size_t)(i % per_page) * size;
}

/* A copy of the first n elements. */
struct shared_array shared_array_copy(const struct shared_array *a, uint32_t size, uint32_t n);
/* The memory that the array keeps alive. */
size_t shared_array_bytes(const struct shared_array *a);
void shared_array_release(struct shared_array *a);

#endif
