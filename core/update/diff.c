#include "core/update/diff.h"

#include "core/base/map.h"
#include "core/base/order.h"
#include "core/jobspec/jobspec.h"
#include "core/placement/fit/filter.h"

/* Goes through the ids from the lowest to the highest, in turns of absent ranges and present instances. */
struct walk {
    const struct diff_request *request;
    const struct api_range *scope; /* the ranges that are still ahead, from the current one on */
    uint32_t n_scope;
    struct diff *diff;
    struct arena *a;
    struct map verdicts;
    diff_carry_fn is_carried; /* may be NULL */
    void *arg;
    uint32_t next_addition; /* index in request->additions */
};

/* Whether a present config is equivalent to the requested one. Each is compared only once. */
struct verdict {
    struct map_link by_config; /* first member */
    uintptr_t config;
    bool is_equivalent;
};

static void add(struct walk *w, struct ranges *r, int64_t first, int64_t last)
{
    if (first <= last) ranges_add(r, (int32_t)first, (int32_t)last, w->a);
}

static void add_new_agents(struct walk *w, int64_t first, int64_t last)
{
    for (; w->next_addition < w->request->n_additions; w->next_addition++) {
        int32_t id = w->request->additions[w->next_addition];
        if (id > last) return;
        if (id < first) continue;
        add(w, &w->diff->added, id, id);
        add(w, &w->diff->replacements, id, id);
    }
}

/* The ids from `first` to `last` are in the scope, and not present. */
static void absent_in_scope(struct walk *w, int64_t first, int64_t last)
{
    struct diff *d = w->diff;
    if (w->request->config->is_per_agent) {
        add_new_agents(w, first, last);
        return;
    }
    int64_t end = max_i64(w->request->count, 0) - 1; /* requested are 0 to end */
    add(w, &d->out_of_reach, first, min_i64(last, -1));
    add(w, &d->added, max_i64(first, 0), min_i64(last, end));
    add(w, &d->replacements, max_i64(first, 0), min_i64(last, end));
    add(w, &d->out_of_reach, max_i64(first, end + 1), last);
}

static void absent(struct walk *w, int64_t first, int64_t last)
{
    for (; w->n_scope && w->scope->first <= last; w->scope++, w->n_scope--) {
        if (w->scope->last >= first) absent_in_scope(w, max_i64(first, w->scope->first), min_i64(last, w->scope->last));
        if (w->scope->last > last) return;
    }
}

static bool in_scope(struct walk *w, int32_t id)
{
    for (; w->n_scope && w->scope->last < id; w->scope++) w->n_scope--;
    return w->n_scope && w->scope->first <= id;
}

static bool has_requested_config(struct walk *w, const struct task *t)
{
    if (t->config == w->request->config) return true;
    if (!jobspec_may_differ_in_form(t->config->api, w->request->config->api)) return false;

    uintptr_t key = (uintptr_t)t->config;
    struct verdict *v = (struct verdict *)map_find(&w->verdicts, (struct str){ (const char *)&key, sizeof(key) });
    if (v) return v->is_equivalent;

    v = ARENA_NEW(w->a, struct verdict);
    v->config = key;
    v->is_equivalent = jobspec_task_equivalent(t->config->api, w->request->config->api);
    map_add(&w->verdicts, &v->by_config, (struct str){ (const char *)&v->config, sizeof(key) });
    if (v->is_equivalent) w->diff->equivalent = t->config;
    return v->is_equivalent;
}

static bool is_requested(const struct diff_request *r, const struct task *t)
{
    if (!r->config->is_per_agent) return t->instance_id < r->count;
    const struct api_host_attributes *host = store_numbered_host(r->store, t->instance_id);
    return host && filter_host(host, r->config->api);
}

static void present(struct walk *w, const struct task *t)
{
    struct diff *d = w->diff;
    bool requested = is_requested(w->request, t);
    if (requested && w->request->config->is_per_agent && t->status == API_SCHEDULE_STATUS_PENDING &&
        !has_requested_config(w, t)) {
        d->n_left_pending++;
        return;
    }
    struct task_list *l = &d->unchanged;
    if (in_scope(w, t->instance_id)) {
        if (!requested)
            l = &d->removed;
        else if (!has_requested_config(w, t) || t->status == API_SCHEDULE_STATUS_KILLING ||
                 (w->is_carried && w->is_carried(t, w->arg)))
            l = &d->changed;
    }
    l->v[l->n++] = t;
    if (l == &d->changed) ranges_add(&d->replacements, t->instance_id, t->instance_id, w->a);
}

void diff_request_keep(struct diff_request *r, const struct instance_set *kept)
{
    if (!kept || r->config->is_per_agent || instance_set_end(kept) == kept->count) return;
    r->count = instance_set_end(kept);
    r->scope = kept->v;
    r->n_scope = kept->n;
}

void diff_compute(const struct diff_request *r, struct arena *a, struct diff *ret)
{
    diff_compute_carrying(r, NULL, NULL, a, ret);
}

void diff_compute_carrying(const struct diff_request *r, diff_carry_fn is_carried, void *arg, struct arena *a,
                           struct diff *ret)
{
    static const struct api_range all = { .first = 0, .last = INT32_MAX };
    struct walk w = {
        r, r->n_scope ? r->scope : &all, r->n_scope ? r->n_scope : 1, ret, .a = a, .is_carried = is_carried, .arg = arg
    };
    *ret = (struct diff){ 0 };
    ret->changed.v = ARENA_ARRAY(a, const struct task *, r->present.n);
    ret->removed.v = ARENA_ARRAY(a, const struct task *, r->present.n);
    ret->unchanged.v = ARENA_ARRAY(a, const struct task *, r->present.n);
    int64_t next = INT32_MIN;
    for (uint32_t i = 0; i < r->present.n; i++) {
        const struct task *t = r->present.v[i];
        if (t->instance_id < next) continue; /* a second task of the instance */
        absent(&w, next, (int64_t)t->instance_id - 1);
        present(&w, t);
        next = (int64_t)t->instance_id + 1;
    }
    absent(&w, next, INT32_MAX);
    map_clear(&w.verdicts);
    if (!r->n_scope) ret->out_of_reach.n = 0;
}
