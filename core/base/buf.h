/* A growable byte buffer. A zeroed one is empty. Appending cannot fail, see core/base/alloc.h. */
#ifndef AURORA_CORE_BASE_BUF_H
#define AURORA_CORE_BASE_BUF_H

#include "core/base/alloc.h"
#include "core/base/str.h"

#include <stdarg.h>

struct buf {
    uint8_t *data;
    size_t len;
    size_t cap;
};

/* Enlarges the buffer for buf_reserve(). */
void buf_grow(struct buf *b, size_t n);
/* Makes room for n more bytes and returns a pointer to it. After writing to it, call buf_commit(). The buffer may
 * move. */
static inline uint8_t *buf_reserve(struct buf *b, size_t n)
{
    if (b->cap - b->len < n || !b->data) buf_grow(b, n);
    return b->data + b->len;
}
static inline void buf_commit(struct buf *b, size_t n)
{
    b->len += n;
}
static inline void buf_add(struct buf *b, const void *data, size_t n)
{
    if (!n) return;
    memcpy(buf_reserve(b, n), data, n);
    b->len += n;
}
static inline void buf_addc(struct buf *b, char c)
{
    *buf_reserve(b, 1) = (uint8_t)c;
    b->len++;
}
static inline void buf_adds(struct buf *b, const char *z)
{
    buf_add(b, z, strlen(z));
}
static inline void buf_add_str(struct buf *b, struct str s)
{
    buf_add(b, s.p, s.n);
}
void buf_add_decimal(struct buf *b, int64_t v);
void buf_addf(struct buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends the reason, and returns false. */
bool buf_fail(struct buf *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void buf_vaddf(struct buf *b, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));
/* Removes the first n bytes. */
void buf_consume(struct buf *b, size_t n);
/* Empties the buffer but keeps its memory. */
static inline void buf_reset(struct buf *b)
{
    b->len = 0;
}
/* Replaces the content, which `s` must not point into. */
static inline void buf_set(struct buf *b, struct str s)
{
    buf_reset(b);
    buf_add_str(b, s);
}
/* Frees the memory. The buffer is empty and can be used again. */
void buf_release(struct buf *b);
/* The content as a C string, valid until the next change. */
const char *buf_cstr(struct buf *b);
/* The same as a str, which is never unset. */
static inline struct str buf_str(struct buf *b)
{
    return (struct str){ buf_cstr(b), (uint32_t)b->len };
}

/* The content without a NUL after it. Unset if the buffer has no memory. */
static inline struct str buf_view(const struct buf *b)
{
    return (struct str){ (const char *)b->data, (uint32_t)b->len };
}

/* Unset if it is empty. */
static inline struct str buf_str_or_unset(struct buf *b)
{
    return b->len ? buf_str(b) : (struct str){ 0 };
}

struct arena;

/* Copies the content into the arena, with a NUL after it, and releases the buffer. */
struct str buf_take(struct buf *b, struct arena *a);

#endif
