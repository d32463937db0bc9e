/* A bump allocator. Everything that belongs to one decoded message, one step or one response comes from one arena and
 * is freed at once. A zeroed arena is empty. */
#ifndef AURORA_CORE_BASE_ARENA_H
#define AURORA_CORE_BASE_ARENA_H

#include "core/base/str.h"

struct arena_chunk;

struct arena {
    struct arena_chunk *chunks;
    size_t used;      /* allocated bytes, including padding */
    size_t max_bytes; /* the limit for `used`, 0 for none */
};

/* n zeroed bytes, aligned for any type. Returns NULL only if that would exceed max_bytes. */
void *arena_alloc(struct arena *a, size_t n);
/* The same without zeroing, for callers that write every byte that they read. */
void *arena_alloc_unset(struct arena *a, size_t n);
/* For decoders: n zeroed elements of `size` bytes, not NULL for n = 0. Returns NULL if that exceeds the arena's limit,
 * which is LIMIT_CODEC_ARENA_BYTES if the arena has none. */
void *decode_alloc(struct arena *a, uint64_t n, size_t size);
/* Gives an empty arena room for exactly n bytes of `used`, so that one which lives long wastes none. */
void arena_reserve(struct arena *a, size_t n);
/* A zeroed block of `size` bytes that begins with a copy of the n bytes at `from`. */
void *arena_extend(struct arena *a, const void *from, size_t n, size_t size);
/* A copy that ends with a NUL. An unset str stays unset. */
struct str arena_str(struct arena *a, struct str s);
struct str arena_strf(struct arena *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define arena_textf(a, ...) (arena_strf(a, __VA_ARGS__).p)
/* `from` becomes empty; what was allocated from it lives as long as `a`. Costs a constant time for each 256 KiB. */
void arena_join(struct arena *a, struct arena *from);
/* Frees everything. The arena is empty and can be used again. */
void arena_release(struct arena *a);

#define ARENA_NEW(a, type) ((type *)arena_alloc((a), sizeof(type)))
#define ARENA_ARRAY(a, type, n) ((type *)arena_alloc((a), sizeof(type) * (n)))
/* A shallow copy of the n elements at v, with room for `more`. */
#define ARENA_EXTEND(a, v, n, more) arena_extend((a), (v), sizeof(*(v)) * (n), sizeof(*(v)) * ((size_t)(n) + (more)))
/* A shallow copy of what p points to. */
#define ARENA_COPY(a, p) ARENA_EXTEND(a, p, 1, 0)

#endif
