#include "core/base/shared_array.h"

#include "core/base/alloc.h"

#include <assert.h>
#include <stdlib.h>

void shared_array_own_page(struct shared_array *a, uint32_t page)
{
    assert(page <= a->n_pages);
    struct shared_page *own = xmalloc(sizeof(*own));
    if (page < a->n_pages) {
        *own = *a->pages[page];
        a->pages[page]->refs--;
    } else {
        ARRAY_GROW(a->pages, page + 1, a->cap_pages);
        a->n_pages++;
    }
    own->refs = 1;
    a->pages[page] = own;
}

struct shared_array shared_array_copy(const struct shared_array *a, uint32_t size, uint32_t n)
{
    if (!n) return (struct shared_array){ 0 };
    uint32_t n_pages = (n - 1) / (SHARED_PAGE_BYTES / size) + 1;
    struct shared_array copy = { xmalloc(n_pages * sizeof(struct shared_page *)), n_pages, n_pages };
    for (uint32_t i = 0; i < n_pages; i++) {
        copy.pages[i] = a->pages[i];
        copy.pages[i]->refs++;
    }
    return copy;
}

size_t shared_array_bytes(const struct shared_array *a)
{
    return a->n_pages * (sizeof(struct shared_page *) + sizeof(struct shared_page));
}

void shared_array_release(struct shared_array *a)
{
    for (uint32_t i = 0; i < a->n_pages; i++)
        if (!--a->pages[i]->refs) free(a->pages[i]);
    free(a->pages);
    *a = (struct shared_array){ 0 };
}
