#include "core/base/cursor.h"

void cursor_begin(struct cursor *c, struct cursor **cursors, const void *first, uint32_t n)
{
    cursor_end(c);
    if (!first) return;
    *c = (struct cursor){ .at = first, .left = n, .next = *cursors, .link = cursors };
    if (c->next) c->next->link = &c->next;
    *cursors = c;
}

void cursor_advance(struct cursor *c, const void *next)
{
    if (next && --c->left)
        c->at = next;
    else
        cursor_end(c);
}

void cursor_end(struct cursor *c)
{
    if (!c->at) return;
    *c->link = c->next;
    if (c->next) c->next->link = c->link;
    *c = (struct cursor){ 0 };
}

void cursors_skip(struct cursor *cursors, const void *item, const void *next)
{
    for (struct cursor *c = cursors, *other; c; c = other) {
        other = c->next;
        if (c->at == item) cursor_advance(c, next);
    }
}
