#include "core/store/instances.h"

#include "core/store/store_impl.h"

#include <assert.h>

enum { TOGETHER = 8 }; /* entries in a line of the processor's cache */

/* Ids are often consecutive, and so are the tasks that come or go together. A few neighbours therefore stay together.
 * These groups are scattered, so that there are gaps, and a removal looks at few entries. */
static inline uint32_t home(const struct instances *t, int32_t id)
{
    uint32_t hash = (uint32_t)id / TOGETHER * UINT32_C(2654435769); /* 2^32 / golden ratio */
    uint32_t group = (uint32_t)((uint64_t)hash * (t->cap / TOGETHER) >> 32);
    return group * TOGETHER + ((uint32_t)id & (TOGETHER - 1) & (t->cap - 1));
}

static uint32_t after(const struct instances *t, uint32_t at)
{
    return (at + 1) & (t->cap - 1);
}

static inline void put(struct instances *t, struct slot *slot)
{
    uint32_t at = home(t, slot->instance_id);
    while (t->v[at]) at = after(t, at);
    t->v[at] = slot;
}

static void resize(struct instances *t, uint32_t cap)
{
    struct instances old = *t;
    t->cap = cap;
    t->v = xcalloc(cap, sizeof(struct slot *));
    for (uint32_t i = 0; i < old.cap; i++)
        if (old.v[i]) put(t, old.v[i]);
    free(old.v);
}

void instances_reserve(struct instances *t, uint32_t n)
{
    uint32_t cap = t->cap ? t->cap : 4;
    while (2 * (t->n + n) > cap) cap *= 2;
    if (cap != t->cap) resize(t, cap);
}

void instances_add(struct instances *t, struct slot *slot)
{
    instances_reserve(t, 1);
    put(t, slot);
    if (!t->n++ || slot->instance_id > t->highest) t->highest = slot->instance_id;
}

void instances_remove(struct instances *t, struct slot *slot)
{
    uint32_t hole = home(t, slot->instance_id);
    while (t->v[hole] != slot) {
        assert(t->v[hole]);
        hole = after(t, hole);
    }
    t->v[hole] = NULL;
    t->n--;
    /* Later entries move up unless they would leave the part of the table where they are looked for. */
    for (uint32_t at = after(t, hole); t->v[at]; at = after(t, at)) {
        uint32_t from_home = (at - home(t, t->v[at]->instance_id)) & (t->cap - 1);
        if (from_home < ((at - hole) & (t->cap - 1))) continue;
        t->v[hole] = t->v[at];
        t->v[at] = NULL;
        hole = at;
    }
}

struct slot *instances_find(const struct instances *t, int32_t id)
{
    if (!t->cap) return NULL;
    uint32_t at = home(t, id);
    while (t->v[at] && t->v[at]->instance_id != id) at = after(t, at);
    return t->v[at];
}

int32_t instances_highest(const struct instances *t)
{
    assert(t->n);
    if (instances_find(t, t->highest)) return t->highest;
    int32_t highest = INT32_MIN;
    for (uint32_t i = 0; i < t->cap; i++)
        if (t->v[i] && t->v[i]->instance_id > highest) highest = t->v[i]->instance_id;
    return highest;
}

void instances_release(struct instances *t)
{
    free(t->v);
    *t = (struct instances){ 0 };
}
