#include "core/placement/queue/pending_groups.h"

#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/placement/placement_impl.h"

void pending_groups_walk(const struct sched *s, struct cursor *c)
{
    struct pending *p = &s->placement->pending;
    cursor_begin(c, &p->cursors, group_of(p->groups.first), map_count(&p->groups));
}

/* `g` may be NULL. */
static bool waits_because_of_vetoes(const struct group *g)
{
    if (!g || !g->unbooked) return false;

    /* A secret or a volume is the reason then, whatever the offers lack. */
    return !g->secrets.error.p && !g->data.is_pinned;
}

struct api_veto *pending_vetoes(const struct sched *s, struct str task_id, uint32_t *ret_n, struct arena *a)
{
    static const enum api_veto_kind kinds[VETO_TYPES] = {
        [VETO_DEDICATED_CONSTRAINT_MISMATCH] = API_VETO_KIND_DEDICATED_HOST,
        [VETO_MAINTENANCE] = API_VETO_KIND_MAINTENANCE,
        [VETO_CONSTRAINT_MISMATCH] = API_VETO_KIND_CONSTRAINT,
        [VETO_LIMIT_NOT_SATISFIED] = API_VETO_KIND_LIMIT,
        [VETO_INSUFFICIENT_RESOURCES] = API_VETO_KIND_CPUS, /* the others follow in the order of enum resource_kind */
    };
    const struct group *g = pending_group_of(s, task_id);
    *ret_n = waits_because_of_vetoes(g) ? g->nearest.vetoes.n : 0;
    struct api_veto *shown = ARENA_ARRAY(a, struct api_veto, *ret_n);
    for (uint32_t i = 0; i < *ret_n; i++) {
        const struct veto *v = &g->nearest.vetoes.v[i];
        THRIFT_SET(&shown[i], kind, (enum api_veto_kind)(kinds[v->type] + veto_resource(v)));
        if (v->type == VETO_CONSTRAINT_MISMATCH || v->type == VETO_LIMIT_NOT_SATISFIED)
            shown[i].attribute = arena_str(a, v->what);
    }
    return shown;
}

bool pending_groups_gather(struct pending_groups *groups, struct cursor *c, const char *separator, struct arena *a)
{
    struct buf reason = { 0 };
    for (int i = 0; c->at && i < LIMIT_READ_ROWS; i++) {
        const struct group *g = c->at;
        cursor_advance(c, group_of(g->by_key.next));
        buf_reset(&reason);
        group_reason(g, separator, &reason);

        struct pending_group *copy = ARENA_NEW(a, struct pending_group);
        *copy = (struct pending_group){ .name = arena_str(a, g->name),
                                        .first_task_id = arena_str(a, g->head->id),
                                        .n_tasks = g->n_tasks,
                                        .number = groups->n++,
                                        .penalty_ms = g->penalty_ms,
                                        .reason = arena_str(a, buf_str(&reason)),
                                        .config_hash = g->config->hash,
                                        .has_reservation = g->key != g->config };
        *(groups->first ? &groups->last->next : &groups->first) = copy;
        groups->last = copy;
    }
    buf_release(&reason);
    return c->at;
}

/* The address of a config is no key: it may be reused between two batches. */
static struct str key_of_config(const uint64_t *hash)
{
    return (struct str){ (const char *)hash, sizeof(*hash) };
}

struct map pending_groups_index(const struct pending_groups *groups)
{
    struct map index = { 0 };
    for (struct pending_group *g = groups->first; g; g = g->next) {
        struct str key = g->has_reservation ? g->first_task_id : key_of_config(&g->config_hash);
        if (!map_find(&index, key)) map_add(&index, &g->by_key, key);
    }
    return index;
}

const struct pending_group *pending_groups_find(const struct map *index, const struct task *t)
{
    const struct map_link *own = map_find(index, t->id);
    return (const struct pending_group *)(own ? own : map_find(index, key_of_config(&t->config->hash)));
}
