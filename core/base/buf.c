#include "core/base/buf.h"

#include "core/base/arena.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { LONG_BYTES = 1 << 20 };

void buf_grow(struct buf *b, size_t n)
{
    assert(b->len <= b->cap);
    assert(n <= SIZE_MAX / 4 && b->len <= SIZE_MAX / 4);
    size_t cap = b->cap ? b->cap : 64;
    while (cap - b->len < n) cap *= 2;
    /* After a long string, doubling may ask for four times its size, and malloc then maps new pages for each buffer. */
    if (n >= LONG_BYTES && cap > 2 * b->cap) cap = b->len + n + (b->len + n) / 4;
    b->data = b->data ? xrealloc(b->data, cap) : xmalloc(cap);
    b->cap = cap;
}

void buf_add_decimal(struct buf *b, int64_t v)
{
    enum { MOST = 20 };
    char digits[2 * MOST] = "", *p = digits + MOST;
    uint64_t u = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;

    /* Most numbers are timestamps, so two digits at a time pay off. */
    static const char pairs[] =
        "0001020304050607080910111213141516171819202122232425262728293031323334353637383940414243444546474849"
        "5051525354555657585960616263646566676869707172737475767778798081828384858687888990919293949596979899";
    for (; u >= 100; u /= 100) {
        p -= 2;
        memcpy(p, pairs + 2 * (u % 100), 2);
    }
    do {
        *--p = (char)('0' + u % 10);
        u /= 10;
    } while (u);
    if (v < 0) *--p = '-';

    /* A copy of a fixed size needs no call. */
    memcpy(buf_reserve(b, MOST), p, MOST);
    buf_commit(b, (size_t)(digits + MOST - p));
}

/* Formats %s, %.*s, %d and %u, several times as fast as vsnprintf(); every change of a task is logged with these.
 * Returns false at any other conversion, and at a NULL string. */
static bool add_simple_format(struct buf *b, const char *fmt, va_list ap)
{
    for (;;) {
        const char *conversion = strchrnul(fmt, '%');
        buf_add(b, fmt, (size_t)(conversion - fmt));
        if (!*conversion) return true;

        bool has_precision = conversion[1] == '.' && conversion[2] == '*' && conversion[3] == 's';
        fmt = conversion + (has_precision ? 4 : 2);
        if (fmt[-1] == 's') {
            int precision = has_precision ? va_arg(ap, int) : -1;
            const char *s = va_arg(ap, const char *);
            if (!s) return false;
            buf_add(b, s, precision < 0 ? strlen(s) : strnlen(s, (size_t)precision));
        } else if (fmt[-1] == 'd' || fmt[-1] == 'u') {
            int v = va_arg(ap, int);
            buf_add_decimal(b, fmt[-1] == 'd' ? v : (int64_t)(unsigned)v);
        } else {
            return false;
        }
    }
}

void buf_vaddf(struct buf *b, const char *fmt, va_list ap)
{
    size_t before = b->len;
    va_list again;
    (void)buf_reserve(b, 128);
    va_copy(again, ap);
    bool is_simple = add_simple_format(b, fmt, again);
    va_end(again);
    if (is_simple) {
        (void)buf_cstr(b);
        return;
    }

    b->len = before;
    va_copy(again, ap);
    size_t room = b->cap - b->len;
    int n = vsnprintf((char *)b->data + b->len, room, fmt, ap);
    assert(n >= 0);
    if ((size_t)n >= room) vsnprintf((char *)buf_reserve(b, (size_t)n + 1), (size_t)n + 1, fmt, again);
    va_end(again);
    b->len += (size_t)n;
}

bool buf_fail(struct buf *why, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(why, fmt, ap);
    va_end(ap);
    return false;
}

void buf_addf(struct buf *b, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(b, fmt, ap);
    va_end(ap);
}

void buf_consume(struct buf *b, size_t n)
{
    assert(n <= b->len);
    if (n && n < b->len) memmove(b->data, b->data + n, b->len - n);
    b->len -= n;
}

void buf_release(struct buf *b)
{
    free(b->data);
    *b = (struct buf){ 0 };
}

const char *buf_cstr(struct buf *b)
{
    *buf_reserve(b, 1) = 0;
    return (const char *)b->data;
}

struct str buf_take(struct buf *b, struct arena *a)
{
    struct str copy = arena_str(a, buf_str(b));
    buf_release(b);
    return copy;
}
