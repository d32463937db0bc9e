#include "core/base/alloc.h"
#include "core/base/map.h"

#include <assert.h>

void map_add(struct map *m, struct map_link *l, struct str key)
{
    assert(key.p);
    l->key = key;
    l->prev = m->last;
    l->next = NULL;
    if (m->last)
        m->last->next = l;
    else
        m->first = l;
    m->last = l;
    table_add(&m->table, &l->link, hash_key(key.p, key.n));
}

void map_remove(struct map *m, struct map_link *l)
{
    if (l->prev)
        l->prev->next = l->next;
    else
        m->first = l->next;
    if (l->next)
        l->next->prev = l->prev;
    else
        m->last = l->prev;
    table_remove(&m->table, &l->link);
    if (!m->table.n) table_release(&m->table);
}

void *map_add_new(struct map *m, struct str key, size_t size)
{
    char *entry = xcalloc(1, size + key.n + 1);
    if (key.n) memcpy(entry + size, key.p, key.n);
    map_add(m, (struct map_link *)entry, (struct str){ entry + size, key.n });
    return entry;
}

void map_delete(struct map *m, void *entry)
{
    map_remove(m, entry);
    free(entry);
}

void map_delete_all(struct map *m)
{
    while (m->first) map_delete(m, m->first);
}

void map_fetch(const struct map *m, const struct str *keys, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (keys[i].p) table_fetch_bucket(&m->table, hash_key(keys[i].p, keys[i].n));
    for (uint32_t i = 0; i < n; i++)
        if (keys[i].p) (void)table_fetch_entry(&m->table, hash_key(keys[i].p, keys[i].n));
}

struct map_link *map_find(const struct map *m, struct str key)
{
    /* The map of a feature that is not in use is empty, and needs no hash. */
    if (!key.p || !m->first) return NULL;
    struct table_link *l = table_first(&m->table, hash_key(key.p, key.n));
    while (l && !str_eq(container_of(l, struct map_link, link)->key, key)) l = table_next(l);
    return l ? container_of(l, struct map_link, link) : NULL;
}

void map_clear(struct map *m)
{
    table_release(&m->table);
    *m = (struct map){ 0 };
}
