/* A hash table by text that keeps the order of insertion, and grows by a few buckets at a time (core/base/table.h).
 * Entries are linked through a member of their own, and belong to the caller.
 *
 *     struct map_link *l = map_find(&s->jobs, name);
 *     for (l = s->jobs.first; l; l = l->next) use(container_of(l, struct job, by_name)); */
#ifndef AURORA_CORE_BASE_MAP_H
#define AURORA_CORE_BASE_MAP_H

#include "core/base/hash.h"
#include "core/base/str.h"
#include "core/base/table.h"

struct map_link {
    struct table_link link;
    struct map_link *prev, *next; /* in the order of insertion */
    struct str key;
};

/* A zeroed map is empty. */
struct map {
    struct table table;
    struct map_link *first, *last;
};

static inline uint32_t map_count(const struct map *m)
{
    return m->table.n;
}
/* The key must live as long as the entry, and must not be in the map. An equal one may take its place at any time. */
void map_add(struct map *m, struct map_link *l, struct str key);
/* The entry must be in the map, which frees its memory with the last one. */
void map_remove(struct map *m, struct map_link *l);
/* For entries that begin with their link: allocates a zeroed one of this size, followed by a copy of the key and a
 * NUL, and adds it. */
void *map_add_new(struct map *m, struct str key, size_t size);
/* Removes an entry that begins with its link, and frees it. */
void map_delete(struct map *m, void *entry);
void map_delete_all(struct map *m);
/* Empties it, without touching the entries. */
void map_clear(struct map *m);
/* Has the processor fetch what map_find() will read for these keys. */
void map_fetch(const struct map *m, const struct str *keys, uint32_t n);
/* NULL if there is none, as for an unset key. */
struct map_link *map_find(const struct map *m, struct str key);

#endif
