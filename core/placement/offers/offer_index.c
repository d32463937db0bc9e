#include "core/placement/offers/offer_index.h"

#include "core/base/order.h"
#include "core/store/store.h"

#include <assert.h>

/* ---------------- attributes ---------------- */

static void attribute_set_add(struct attribute_set *s, struct str name, struct str value)
{
    uint64_t h = attribute_hash(name, value);
    uint32_t bit = (uint32_t)((h ^ (h >> 32)) % (64 * ATTRIBUTE_WORDS));
    s->w[bit / 64] |= UINT64_C(1) << (bit % 64);
}

void attribute_set_add_host(struct attribute_set *s, const struct api_host_attributes *host)
{
    for (uint32_t i = 0; i < host->n_attributes; i++)
        for (uint32_t j = 0; j < host->attributes[i].n_values; j++)
            attribute_set_add(s, host->attributes[i].name, host->attributes[i].values[j]);
    if (host_name_is_attribute(host)) attribute_set_add(s, STR("host"), host->host);
}

void offer_traits_init(struct offer_traits *t, const struct api_host_attributes *host)
{
    *t = (struct offer_traits){ .is_shared = true };
    if (!host) return;
    attribute_set_add_host(&t->attributes, host);
    for (uint32_t i = 0; i < host->n_attributes; i++)
        if (str_eq(host->attributes[i].name, STR("dedicated"))) t->is_shared = false;
}

void offer_traits_join(struct offer_traits *sum, const struct offer_traits *t)
{
    if (!t->takes) return;
    for (int k = 0; k < RES_KINDS; k++) {
        sum->free[0][k] = max_i64(sum->free[0][k], t->free[0][k]);
        sum->free[1][k] = max_i64(sum->free[1][k], t->free[1][k]);
    }
    for (int i = 0; i < ATTRIBUTE_WORDS; i++) sum->attributes.w[i] |= t->attributes.w[i];
    sum->takes |= t->takes;
    sum->is_shared |= t->is_shared;
}

void offer_need_init(struct offer_need *n, const struct request *r, const struct api_task_config *config)
{
    *n = (struct offer_need){ .revocable = r->revocable, .dedicated = config_is_dedicated(config) };
    memcpy(n->least, r->total, sizeof(n->least));
    for (uint32_t i = 0; i < config->n_constraints; i++) {
        const struct api_constraint *c = &config->constraints[i];
        const struct api_value_constraint *v = c->constraint ? c->constraint->value : NULL;
        if (!v || v->negated || n->n_values == NEED_VALUES) continue;
        for (uint32_t j = 0; j < v->n_values; j++) attribute_set_add(&n->v[n->n_values], c->name, v->values[j]);
        n->n_values++;
    }
}

/* ---------------- tests ---------------- */

static bool has_values(const struct offer_traits *t, const struct offer_need *n)
{
    for (uint32_t i = 0; i < n->n_values; i++)
        if (!attribute_sets_meet(&t->attributes, &n->v[i])) return false;
    return true;
}

bool traits_may_fit_soon(const struct offer_traits *t, const void *need)
{
    const struct offer_need *n = need;
    if (!t->takes || !(t->is_shared || n->dedicated)) return false;
    for (int k = 0; k < RES_KINDS; k++)
        if (t->free[n->revocable][k] < n->least[k]) return false;
    return has_values(t, n);
}

bool traits_may_fit(const struct offer_traits *t, const void *need)
{
    return (t->takes & TAKES_LAUNCHES) && traits_may_fit_soon(t, need);
}

int64_t traits_least_score(const struct offer_traits *t, const struct offer_need *n)
{
    if (!(t->takes & TAKES_LAUNCHES)) return INT64_MAX;
    if (!t->is_shared && !n->dedicated) return SCORE_DEDICATED;
    if (!has_values(t, n)) return SCORE_CONSTRAINT;
    int64_t sum = 0;
    for (int k = 0; k < RES_KINDS; k++)
        sum += resource_score((enum resource_kind)k, n->least[k] - t->free[n->revocable][k]);
    return sum;
}

/* ---------------- the tree ---------------- */

static uint32_t nodes_at(const struct offer_index *x, int level)
{
    uint32_t n = x->cap;
    for (; level; level--) n = (n + INDEX_WIDTH - 1) / INDEX_WIDTH;
    return n;
}

/* Returns whether the node has changed. Levels have whole groups of nodes, so that each has all of its children. */
static bool sum_up(struct offer_index *x, int level, uint32_t at)
{
    struct offer_traits sum = { 0 };
    const struct offer_traits *children = &x->level[level - 1][at * INDEX_WIDTH];
    for (int i = 0; i < INDEX_WIDTH; i++) offer_traits_join(&sum, &children[i]);
    if (memcmp(&x->level[level][at], &sum, sizeof(sum)) == 0) return false;
    x->level[level][at] = sum;
    return true;
}

/* Brings the nodes up to date. */
static void settle(struct offer_index *x)
{
    uint32_t *v = x->changed, n = x->n_changed;
    for (int l = 1; n && l < INDEX_LEVELS && x->level[l]; l++) {
        uint32_t kept = 0, last = UINT32_MAX;
        for (uint32_t i = 0; i < n; i++) {
            uint32_t at = v[i] / INDEX_WIDTH;
            if (at != last && sum_up(x, l, at)) v[kept++] = at;
            last = at;
        }
        n = kept;
    }
    x->n_changed = 0;
}

static void sum_up_from(struct offer_index *x, int level)
{
    for (int l = level; l < INDEX_LEVELS && x->level[l]; l++)
        for (uint32_t i = 0; i < nodes_at(x, l); i++) (void)sum_up(x, l, i);
}

/* The sums of the nodes that exist stay as they are. */
void offer_index_grow(struct offer_index *x, uint32_t cap)
{
    assert(cap > x->cap);
    settle(x);
    uint32_t old[INDEX_LEVELS];
    int new_level = 0;
    for (int l = 0; l < INDEX_LEVELS; l++) old[l] = x->level[l] ? (nodes_at(x, l) + INDEX_WIDTH - 1) / INDEX_WIDTH : 0;
    while (new_level < INDEX_LEVELS && x->level[new_level]) new_level++;
    x->cap = cap;
    for (int l = 0; l < INDEX_LEVELS; l++) {
        uint32_t groups = (nodes_at(x, l) + INDEX_WIDTH - 1) / INDEX_WIDTH;
        x->level[l] = xrealloc(x->level[l], groups * INDEX_WIDTH * sizeof(struct offer_traits));
        memset(x->level[l] + old[l] * INDEX_WIDTH, 0, (groups - old[l]) * INDEX_WIDTH * sizeof(struct offer_traits));
        if (nodes_at(x, l) == 1) break;
    }
    if (new_level) sum_up_from(x, new_level);
}

void offer_index_use(struct offer_index *x, uint32_t at, const struct offer_traits *t)
{
    assert(at < x->cap);
    x->level[0][at] = t ? *t : (struct offer_traits){ 0 };
}

void offer_index_set(struct offer_index *x, uint32_t at, const struct offer_traits *t)
{
    offer_index_use(x, at, t);
    if (x->n_changed == INDEX_CHANGES) settle(x);
    x->changed[x->n_changed++] = at;
}

void offer_index_move(struct offer_index *x, uint32_t from, uint32_t to)
{
    assert(to <= from);
    x->level[0][to] = x->level[0][from];
}

void offer_index_moved(struct offer_index *x, uint32_t n)
{
    x->n_changed = 0;
    memset(x->level[0] + n, 0, (x->cap - n) * sizeof(struct offer_traits));
    sum_up_from(x, 1);
}

void offer_index_release(struct offer_index *x)
{
    for (int l = 0; l < INDEX_LEVELS; l++) free(x->level[l]);
    *x = (struct offer_index){ 0 };
}

/* Goes down where a node passes, and up where a group of nodes ends. */
uint32_t offer_index_next(struct offer_index *x, uint32_t from, uint32_t end, traits_test test, const void *arg,
                          uint32_t *tests)
{
    settle(x);
    int l = 0;
    uint64_t at = from, width = 1; /* of a node at this level, in positions */
    while (at * width < end) {
        ++*tests;
        if (test(&x->level[l][at], arg)) {
            if (!l) return (uint32_t)at;
            at *= INDEX_WIDTH;
            width /= INDEX_WIDTH;
            l--;
            continue;
        }
        at++;
        for (; at % INDEX_WIDTH == 0 && l + 1 < INDEX_LEVELS && x->level[l + 1]; l++) {
            at /= INDEX_WIDTH;
            width *= INDEX_WIDTH;
        }
    }
    return end;
}
