#include "core/base/arena.h"

#include "core/base/arena_thread.h"
#include "core/base/buf.h"
#include "core/base/limits.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>

/* Chunks of up to 1032 bytes come from a cache of malloc(), which is several times as fast. */
enum { ARENA_ALIGN = 16, ARENA_FIRST = 992 };
/* Chunks double in size, so there are only a few sizes. */
enum { CHUNK_SIZES = 9, ARENA_CHUNK_MAX = ARENA_FIRST << (CHUNK_SIZES - 1) };

/* Each step and each message takes a few chunks and frees them, which is slow with malloc() above that size. A thread
 * therefore keeps this many bytes of each size. Sanitizers must see every free(). */
#ifdef SANITIZED
enum { SPARE_BYTES = 0 };
#else
enum { SPARE_BYTES = ARENA_CHUNK_MAX };
#endif

struct arena_chunk {
    struct arena_chunk *next;
    size_t len, cap;
    _Alignas(16) unsigned char data[];
};

static_assert(sizeof(struct arena_chunk) + ARENA_FIRST <= 1032, "see above");

static _Thread_local struct spare_chunks {
    struct arena_chunk *first;
    size_t bytes;
} spare[CHUNK_SIZES];

/* The smallest of the usual sizes that holds n bytes, or else the largest. */
static unsigned size_number(size_t n)
{
    unsigned number = 0;
    while (number < CHUNK_SIZES - 1 && (size_t)ARENA_FIRST << number < n) number++;
    return number;
}

/* NULL: cap is not one of the usual sizes. */
static struct spare_chunks *spare_of(size_t cap)
{
    unsigned number = size_number(cap);
    return (size_t)ARENA_FIRST << number == cap ? &spare[number] : NULL;
}

static struct arena_chunk *chunk_new(size_t cap, struct arena_chunk *next)
{
    struct spare_chunks *s = spare_of(cap);
    struct arena_chunk *c = s ? s->first : NULL;
    if (c) {
        s->first = c->next;
        s->bytes -= cap;
    } else {
        c = xmalloc(sizeof(*c) + cap);
    }
    c->len = 0;
    c->cap = cap;
    c->next = next;
    return c;
}

static void chunk_free(struct arena_chunk *c)
{
    struct spare_chunks *s = spare_of(c->cap);
    if (!s || s->bytes + c->cap > SPARE_BYTES) {
        free(c);
        return;
    }
    c->next = s->first;
    s->first = c;
    s->bytes += c->cap;
}

void arena_thread_release(void)
{
    for (struct spare_chunks *s = spare; s < spare + CHUNK_SIZES; s++) {
        while (s->first) {
            struct arena_chunk *c = s->first;
            s->first = c->next;
            free(c);
        }
        s->bytes = 0;
    }
}

/* A new chunk with room for n bytes. A large allocation gets a chunk of its own, placed second, so that the first one
 * stays in use. */
static struct arena_chunk *chunk_for(struct arena *a, size_t n)
{
    struct arena_chunk *first = a->chunks;
    if (first && n > ARENA_CHUNK_MAX / 4) return first->next = chunk_new(n, first->next);
    size_t cap = (size_t)ARENA_FIRST << size_number(first ? first->cap * 2 : 0);
    return a->chunks = chunk_new(cap > n ? cap : n, first);
}

static size_t padded(size_t n)
{
    return n ? (n + ARENA_ALIGN - 1) & ~(size_t)(ARENA_ALIGN - 1) : ARENA_ALIGN;
}

static inline void *take_from(struct arena *a, struct arena_chunk *c, size_t n)
{
    void *p = c->data + c->len;
    c->len += n;
    a->used += n;
    return p;
}

/* Not inlined, so that the usual case saves no registers. */
static __attribute__((noinline)) void *take_from_new_chunk(struct arena *a, size_t n)
{
    assert(n <= PTRDIFF_MAX);
    return take_from(a, chunk_for(a, padded(n)), padded(n));
}

static inline void *take(struct arena *a, size_t n)
{
    size_t size = padded(n);
    if (a->max_bytes && (size > a->max_bytes || a->used > a->max_bytes - size)) return NULL;

    /* The padding of a huge n may have overflowed. */
    struct arena_chunk *c = a->chunks;
    if (!c || c->cap - c->len < size || n > PTRDIFF_MAX) return take_from_new_chunk(a, n);
    return take_from(a, c, size);
}

void *arena_alloc_unset(struct arena *a, size_t n)
{
    return take(a, n);
}

void *arena_alloc(struct arena *a, size_t n)
{
    void *p = take(a, n);
    return p ? memset(p, 0, padded(n)) : NULL;
}

void arena_reserve(struct arena *a, size_t n)
{
    assert(!a->chunks);
    a->chunks = chunk_new(padded(n), NULL);
}

void *arena_extend(struct arena *a, const void *from, size_t n, size_t size)
{
    void *to = arena_alloc(a, size);
    return n ? memcpy(to, from, n) : to;
}

struct str arena_str(struct arena *a, struct str s)
{
    if (!s.p) return s;
    char *p = take(a, (size_t)s.n + 1);
    if (!p) return (struct str){ 0 };
    p[s.n] = 0;
    return (struct str){ memcpy(p, s.p, s.n), s.n };
}

struct str arena_strf(struct arena *a, const char *fmt, ...)
{
    struct buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&text, fmt, ap);
    va_end(ap);
    return buf_take(&text, a);
}

void arena_join(struct arena *a, struct arena *from)
{
    struct arena_chunk *last = from->chunks;
    if (!last) return;
    while (last->next) last = last->next;
    if (a->chunks) { /* behind the first one, which stays in use */
        last->next = a->chunks->next;
        a->chunks->next = from->chunks;
    } else {
        a->chunks = from->chunks;
    }
    a->used += from->used;
    *from = (struct arena){ .max_bytes = from->max_bytes };
}

void arena_release(struct arena *a)
{
    for (struct arena_chunk *c = a->chunks, *next; c; c = next) {
        next = c->next;
        chunk_free(c);
    }
    *a = (struct arena){ .max_bytes = a->max_bytes };
}

void *decode_alloc(struct arena *a, uint64_t n, size_t size)
{
    assert(n <= LIMIT_CODEC_STRING_BYTES + 1);
    size_t bytes = n * size;
    if (!a->max_bytes && (a->used > LIMIT_CODEC_ARENA_BYTES || bytes > LIMIT_CODEC_ARENA_BYTES - a->used)) return NULL;
    return arena_alloc(a, bytes);
}
