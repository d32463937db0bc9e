#include "core/platform/network/routes/reach.h"

#include "core/base/order.h"
#include "core/platform/network/routes/routes_impl.h"

#include <stdlib.h>

enum { CURRENT_MS = 10 * 1000 }; /* longer than a call of an edge and the pause after it */

struct edge_report {
    struct map_link by_name; /* first member */
    int64_t heard_ms;        /* on the monotonic clock */
    bool has_applied;        /* all changes up to `version`, so that `unreached` is complete */
    uint64_t version;        /* of the feed */
    struct str *unreached;   /* ids of tasks, sorted */
    uint32_t n_unreached;
    struct str *failing; /* the keys of the jobs with a task that it has long been unable to reach */
    uint32_t n_failing;
    struct arena arena;
};

void reach_note_edge(struct sched *s, struct str name, const struct api_edge_request *request)
{
    struct edge_report *e = (struct edge_report *)map_find(&s->routes->edges, name);
    if (!e) e = map_add_new(&s->routes->edges, name, sizeof(*e));
    e->heard_ms = s->mono_ms;
    e->has_applied = request && request->has_unreached_tasks && request->n_unreached_tasks <= LIMIT_UNREACHED_TASKS;
    if (!e->has_applied) return;

    arena_release(&e->arena);
    e->version = feed_version_of(&s->routes->feed, request->cursor);
    e->n_unreached = request->n_unreached_tasks;
    e->unreached = ARENA_ARRAY(&e->arena, struct str, e->n_unreached + 1);
    for (uint32_t i = 0; i < e->n_unreached; i++) e->unreached[i] = arena_str(&e->arena, request->unreached_tasks[i]);
    qsort(e->unreached, e->n_unreached, sizeof(*e->unreached), compare_str);

    e->n_failing = 0;
    e->failing = ARENA_ARRAY(&e->arena, struct str, LIMIT_UNREACHABLE_PORTS);
    for (uint32_t i = 0; i < request->n_unreachable_ports && i < LIMIT_UNREACHABLE_PORTS; i++) {
        struct str id = request->unreachable_ports[i].task_id;
        const struct task *t = id.n ? store_task(s->store, id) : NULL;
        if (t) e->failing[e->n_failing++] = arena_str(&e->arena, store_job_of(t)->text);
    }
}

void reach_forget_edge(struct sched *s, struct str name)
{
    struct edge_report *e = (struct edge_report *)map_find(&s->routes->edges, name);
    if (!e) return;
    arena_release(&e->arena);
    map_delete(&s->routes->edges, e);
}

bool any_edge_is_known(const struct sched *s)
{
    return s->routes->edges.first != NULL;
}

/* The record of the last edge stays when that is gone: core/platform/network/edges/roster.c. */
static bool needs_edge(const struct sched *s, const struct task *t)
{
    if (!any_edge_is_known(s) && !store_record_count(s->store, API_RECORD_KIND_EDGE)) return false;
    return task_has_routes(t->config->api);
}

static bool is_current(const struct sched *s, const struct edge_report *e)
{
    return e->has_applied && s->mono_ms - e->heard_ms <= CURRENT_MS;
}

bool edges_would_miss_successor(const struct sched *s, const struct task *t)
{
    if (!needs_edge(s, t)) return false;
    for (const struct map_link *l = s->routes->edges.first; l; l = l->next)
        if (is_current(s, (const struct edge_report *)l)) return false;
    return true;
}

struct task_reach reach_of_task(const struct sched *s, const struct task *t)
{
    struct task_reach result = { .reach = REACH_EVERY_EDGE };
    if (!needs_edge(s, t)) return result;

    const struct routed_job *job = routes_of_job(s, task_job(t));
    bool is_reached = false;
    for (const struct map_link *l = s->routes->edges.first; l; l = l->next) {
        const struct edge_report *e = (const struct edge_report *)l;
        if (s->mono_ms - e->heard_ms > EDGE_CONTACT_MS) continue;

        bool is_unreached =
            is_current(s, e) && bsearch(&t->id, e->unreached, e->n_unreached, sizeof(*e->unreached), compare_str);
        bool has_job = is_current(s, e) && job && !job->is_queued && e->version >= job->entry.version;
        if (has_job && !is_unreached) {
            is_reached = true;
        } else if (!result.has_failed) {
            result.edge = l->key;
            result.has_failed = is_unreached && strs_contain(e->failing, e->n_failing, store_job_of(t)->text);
        }
    }

    if (!is_reached)
        result.reach = edges_would_miss_successor(s, t) ? REACH_NO_EDGE : REACH_NONE;
    else if (result.edge.p)
        result.reach = REACH_SOME;
    return result;
}
