/* A sorted set of strings: a B+ tree of two levels. Adding or removing one costs a binary search and moves at most one
 * block. The strings are members of the caller's objects.
 *
 *     for (struct sorted_position at = sorted_after(&s, key); at.block < s.n_blocks; at.block++, at.index = 0)
 *         for (; at.index < s.blocks[at.block]->n; at.index++) use(s.blocks[at.block]->keys[at.index]); */
#ifndef AURORA_CORE_BASE_SORTED_H
#define AURORA_CORE_BASE_SORTED_H

#include "core/base/str.h"

enum { SORTED_BLOCK_KEYS = 128 };

struct sorted_block {
    uint32_t n; /* never 0 */
    struct str *keys[SORTED_BLOCK_KEYS];
};

/* Empty if all but `compare` is zero. */
struct sorted {
    int (*compare)(struct str a, struct str b);
    struct sorted_block **blocks;
    uint32_t n_blocks, cap_blocks;
};

/* Valid until the set changes. Zero is the beginning; `index` may be the end of its block. */
struct sorted_position {
    uint32_t block, index;
};

/* No equal key may be in the set. */
void sorted_add(struct sorted *s, struct str *key);
/* The key must be in the set. */
void sorted_remove(struct sorted *s, const struct str *key);
/* The position after all keys that are less than or equal to this one, which need not be in the set. */
struct sorted_position sorted_after(const struct sorted *s, struct str key);
/* Frees the blocks. The set need not be empty. */
void sorted_release(struct sorted *s);

#endif
