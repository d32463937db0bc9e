/* A position in a linked list that stays valid while the list changes, so that a walk can take several event-loop
 * iterations. It visits every item that is in the list from its beginning to its end, if items are added only at the
 * tail. The owner of the list keeps its cursors, and calls cursors_skip() before it removes an item. */
#ifndef AURORA_CORE_BASE_CURSOR_H
#define AURORA_CORE_BASE_CURSOR_H

#include <stdint.h>

/* A zeroed one is at the end. It must stay where it is in memory until then. */
struct cursor {
    const void *at; /* the next item; NULL: the end */
    uint32_t left;  /* items at most, so that new ones cannot prolong the walk forever */
    struct cursor *next, **link;
};

/* `first` is the first of n items. */
void cursor_begin(struct cursor *c, struct cursor **cursors, const void *first, uint32_t n);
/* c->at has been visited; `next` follows it in the list. */
void cursor_advance(struct cursor *c, const void *next);
/* May be called at any time, and after an emptied list has been freed. */
void cursor_end(struct cursor *c);
void cursors_skip(struct cursor *cursors, const void *item, const void *next);

#endif
