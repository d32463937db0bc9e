#include "core/base/sorted.h"

#include "core/base/alloc.h"

#include <assert.h>
#include <stdlib.h>

struct sorted_position sorted_after(const struct sorted *s, struct str key)
{
    if (!s->n_blocks) return (struct sorted_position){ 0 };

    /* The last block that begins at or before the key, or else the first one. */
    uint32_t block = 0;
    for (uint32_t end = s->n_blocks; end - block > 1;) {
        uint32_t middle = block + (end - block) / 2;
        if (s->compare(*s->blocks[middle]->keys[0], key) <= 0)
            block = middle;
        else
            end = middle;
    }

    const struct sorted_block *b = s->blocks[block];
    uint32_t index = 0;
    for (uint32_t end = b->n; index < end;) {
        uint32_t middle = index + (end - index) / 2;
        if (s->compare(*b->keys[middle], key) <= 0)
            index = middle + 1;
        else
            end = middle;
    }
    return (struct sorted_position){ block, index };
}

static struct sorted_block *insert_block(struct sorted *s, uint32_t at)
{
    ARRAY_GROW(s->blocks, s->n_blocks + 1, s->cap_blocks);
    memmove(s->blocks + at + 1, s->blocks + at, (s->n_blocks - at) * sizeof(struct sorted_block *));
    s->n_blocks++;
    s->blocks[at] = xcalloc(1, sizeof(struct sorted_block));
    return s->blocks[at];
}

void sorted_add(struct sorted *s, struct str *key)
{
    struct sorted_position at = sorted_after(s, *key);
    struct sorted_block *b = s->n_blocks ? s->blocks[at.block] : insert_block(s, 0);
    memmove(b->keys + at.index + 1, b->keys + at.index, (b->n - at.index) * sizeof(struct str *));
    b->keys[at.index] = key;
    if (++b->n < SORTED_BLOCK_KEYS) return;

    struct sorted_block *upper = insert_block(s, at.block + 1);
    b->n = upper->n = SORTED_BLOCK_KEYS / 2;
    memcpy(upper->keys, b->keys + b->n, upper->n * sizeof(struct str *));
}

void sorted_remove(struct sorted *s, const struct str *key)
{
    struct sorted_position at = sorted_after(s, *key);
    assert(at.index && s->blocks[at.block]->keys[at.index - 1] == key);
    struct sorted_block *b = s->blocks[at.block];
    memmove(b->keys + at.index - 1, b->keys + at.index, (b->n - at.index) * sizeof(struct str *));
    if (--b->n) return;

    free(b);
    s->n_blocks--;
    memmove(s->blocks + at.block, s->blocks + at.block + 1, (s->n_blocks - at.block) * sizeof(struct sorted_block *));
}

void sorted_release(struct sorted *s)
{
    for (uint32_t i = 0; i < s->n_blocks; i++) free(s->blocks[i]);
    free(s->blocks);
    *s = (struct sorted){ .compare = s->compare };
}
