#include "core/update/plan.h"

#include "core/thrift/job_options.h"

#include <assert.h>
#include <stdlib.h>

/* One range of ids with the configuration that it has before or after the update. */
struct side {
    int64_t first, last;
    const struct api_instance_task_config *config;
};

struct sides {
    struct side *v;
    uint32_t n, at;
};

static int by_first(const void *a, const void *b)
{
    const struct side *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

static struct sides sides_of(const struct api_instance_task_config *configs, uint32_t n, struct arena *a)
{
    struct sides s = { 0 };
    for (uint32_t i = 0; i < n; i++) s.n += configs[i].n_instances;
    s.v = ARENA_ARRAY(a, struct side, s.n);
    s.n = 0;
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; k < configs[i].n_instances; k++)
            s.v[s.n++] = (struct side){ configs[i].instances[k].first, configs[i].instances[k].last, &configs[i] };
    if (s.n) qsort(s.v, s.n, sizeof(*s.v), by_first);
    return s;
}

/* Where the range of s that has `id`, or the next one, begins. If ranges overlap, which only a damaged log has, the
 * first one counts. */
static int64_t next_first(struct sides *s, int64_t id)
{
    while (s->at < s->n && s->v[s->at].last < id) s->at++;
    if (s->at == s->n) return INT64_MAX;
    return s->v[s->at].first > id ? s->v[s->at].first : id;
}

/* Up to where the ids from `first` on are all inside, or all outside, of one range. */
static int64_t same_until(const struct sides *s, int64_t first, int64_t next)
{
    if (next == INT64_MAX) return INT64_MAX;
    return next > first ? next - 1 : s->v[s->at].last;
}

/* Splits the ids where the configuration before or after the update changes. */
static uint32_t split(struct sides *before, struct sides *after, struct plan_range *out)
{
    uint32_t n = 0;
    for (int64_t id = INT32_MIN;;) {
        int64_t b = next_first(before, id), d = next_first(after, id), first = b < d ? b : d;
        if (first == INT64_MAX) return n;
        int64_t b_end = same_until(before, first, b), d_end = same_until(after, first, d);
        int64_t last = b_end < d_end ? b_end : d_end;
        out[n++] = (struct plan_range){ .first = (int32_t)first,
                                        .n = last - first + 1,
                                        .before = b == first ? before->v[before->at].config : NULL,
                                        .after = d == first ? after->v[after->at].config : NULL };
        id = last + 1;
    }
}

static enum plan_part part_of(const struct plan_range *r, bool is_per_agent)
{
    if (!r->after) return PLAN_REMOVE;
    bool comes_first = is_per_agent ? r->before != NULL : r->before == NULL;
    return comes_first ? PLAN_CREATE : PLAN_CHANGE;
}

void plan_init(struct plan *p, const struct api_job_update_instructions *in, struct arena *a)
{
    struct sides before = sides_of(in->initial_state, in->n_initial_state, a);
    struct sides after = sides_of(in->desired_state, in->desired_state ? 1 : 0, a);
    uint32_t most = 2 * (before.n + after.n); /* each end of a range splits at most once */
    struct plan_range *pieces = ARENA_ARRAY(a, struct plan_range, most);
    uint32_t n = split(&before, &after, pieces);
    assert(n <= most);
    bool is_per_agent = in->desired_state && task_is_per_agent(in->desired_state->task);
    for (uint32_t i = 0; i < n; i++) pieces[i].part = part_of(&pieces[i], is_per_agent);

    *p = (struct plan){ .v = ARENA_ARRAY(a, struct plan_range, n), .is_per_agent = is_per_agent };
    for (enum plan_part part = 0; part < PLAN_PARTS; part++) {
        for (uint32_t i = 0; i < n; i++) {
            if (pieces[i].part != part) continue;
            pieces[i].at = p->total;
            p->total += pieces[i].n;
            p->v[p->n++] = pieces[i];
        }
        p->end[part] = p->total;
    }
}

const struct plan_range *plan_find(const struct plan *p, int64_t at)
{
    assert(at >= 0 && at < p->total);
    uint32_t low = 0, high = p->n - 1;
    while (low < high) {
        uint32_t mid = low + (high - low + 1) / 2;
        if (p->v[mid].at <= at)
            low = mid;
        else
            high = mid - 1;
    }
    return &p->v[low];
}

const struct plan_range *plan_range_of(const struct plan *p, int32_t id)
{
    for (enum plan_part part = 0; part < PLAN_PARTS; part++) {
        for (uint32_t low = 0, high = p->n; low < high;) {
            uint32_t mid = low + (high - low) / 2;
            const struct plan_range *r = &p->v[mid];
            if (id >= r->first && id < r->first + r->n) return r;
            if (r->part != part ? r->part < part : r->first < id)
                low = mid + 1;
            else
                high = mid;
        }
    }
    return NULL;
}

/* ---------------- groups ---------------- */

static int64_t within(int64_t at, int64_t low, int64_t high)
{
    return at < low ? low : at > high ? high : at;
}

void plan_group_init(struct plan_group *g, const struct plan *p, int64_t first, int64_t end)
{
    assert(first >= 0 && first <= end && end <= p->total);
    for (int part = 0; part < PLAN_PARTS; part++) {
        int64_t begin = part ? p->end[part - 1] : 0;
        g->at[part] = within(first, begin, p->end[part]);
        g->end[part] = within(end, begin, p->end[part]);
    }
}

const struct plan_range *plan_group_next(struct plan_group *g, const struct plan *p, int32_t *ret_id)
{
    const struct plan_range *next = NULL;
    int64_t least = INT64_MAX;
    int from = 0;
    for (int part = 0; part < PLAN_PARTS; part++) {
        if (g->at[part] == g->end[part] || (p->is_per_agent && next)) continue;
        const struct plan_range *r = plan_find(p, g->at[part]);
        int64_t id = r->first + (g->at[part] - r->at);
        if (id >= least) continue;
        least = id;
        next = r;
        from = part;
    }
    assert(next);
    g->at[from]++;
    *ret_id = (int32_t)least;
    return next;
}
