#include "core/jobs/ranges.h"

#include "core/base/hash.h"

#include <assert.h>

void ranges_add(struct ranges *r, int32_t first, int32_t last, struct arena *a)
{
    struct api_range *end = r->n ? &r->v[r->n - 1] : NULL;
    assert(first <= last && (!end || first > end->last));
    if (end && first == end->last + 1) {
        end->last = last;
        return;
    }
    if (r->n == r->cap) {
        r->cap = r->cap ? 2 * r->cap : 4;
        r->v = ARENA_EXTEND(a, r->v, r->n, r->cap - r->n);
    }
    r->v[r->n++] = (struct api_range){ .has_first = true, .first = first, .has_last = true, .last = last };
}

uint64_t ranges_count(const struct ranges *r)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < r->n; i++) n += (uint64_t)((int64_t)r->v[i].last - r->v[i].first + 1);
    return n;
}

/* ---------------- groups ---------------- */

struct group {
    const struct config *config;
    const struct task *first;
    struct ranges instances;
    UT_hash_handle hh; /* by the address of the config: equal configs have equal addresses */
};

static struct group *group_of(struct group **table, const struct task *t, struct arena *a)
{
    const struct config *config = t->config;
    struct group *g;
    HASH_FIND_PTR(*table, &config, g);
    if (g) return g;
    g = ARENA_NEW(a, struct group);
    g->config = config;
    g->first = t;
    HASH_ADD_PTR(*table, config, g);
    return g;
}

/* The log of Java Aurora may have two active tasks of one instance. */
static void add_instance(struct group *g, int32_t id, struct arena *a)
{
    const struct ranges *r = &g->instances;
    if (!r->n || id > r->v[r->n - 1].last) ranges_add(&g->instances, id, id, a);
}

struct config_groups config_groups(struct task_list l, struct arena *a)
{
    struct group *table = NULL, *g = NULL;
    for (uint32_t i = 0; i < l.n; i++) {
        if (!g || g->config != l.v[i]->config) g = group_of(&table, l.v[i], a);
        add_instance(g, l.v[i]->instance_id, a);
    }
    uint32_t n = HASH_COUNT(table);
    struct config_groups out = { .v = ARENA_ARRAY(a, struct api_config_group, n),
                                 .first = ARENA_ARRAY(a, const struct task *, n) };
    for (g = table; g; g = g->hh.next) {
        out.first[out.n] = g->first;
        out.v[out.n++] = (struct api_config_group){ .config = (struct api_task_config *)g->config->api,
                                                    .has_instances = true,
                                                    .n_instances = g->instances.n,
                                                    .instances = g->instances.v };
        out.config_bytes += g->config->n_bytes;
    }
    HASH_CLEAR(hh, table);
    return out;
}
