/* A string that may lie in several parts, so that strings which differ can share a part that they both have. */
#ifndef AURORA_CORE_BASE_LONG_STR_H
#define AURORA_CORE_BASE_LONG_STR_H

#include "core/base/arena.h"

struct long_str {
    /* Says whether it is set, and its length. Read the bytes only through the functions below. */
    struct str str;
    const struct str *parts; /* in their order; NULL: `str` has all bytes */
    uint32_t n_parts;
};

static inline struct long_str long_str(struct str s)
{
    return (struct long_str){ .str = s };
}

/* Its bytes up to the end of its first part. */
static inline struct str long_str_head(struct long_str s)
{
    return s.parts ? s.parts[0] : s.str;
}

/* All its bytes. They are copied into the arena only if it has parts. */
struct str long_str_join(struct long_str s, struct arena *a);
/* As str_cmp(). */
int long_str_cmp(struct long_str x, struct long_str y);
/* The same bytes, with a part of its own for each text between double quotes, as in JSON, that has at least min_bytes.
 * The parts point into s, and end with no NUL. */
struct long_str long_str_cut(struct str s, uint32_t min_bytes, struct arena *a);

#endif
