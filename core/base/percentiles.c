/* Percentiles of what has been measured between two ticks: the stats `X_50_0_percentile`, `X_99_9_percentile` and so
 * on. */
#include "core/base/stats_impl.h"

#include "core/base/alloc.h"
#include "core/base/order.h"

#include <stdlib.h>

static const struct {
    double percent;
    const char *name;
} ranks[] = { { 10, "10_0" }, { 50, "50_0" }, { 90, "90_0" }, { 99, "99_0" }, { 99.9, "99_9" }, { 99.99, "99_99" } };
enum { RANKS = sizeof(ranks) / sizeof(ranks[0]), KEPT = 1000 };

struct stat_percentiles {
    struct stat_percentiles *next;
    char *name;
    struct stat *stats[RANKS];
    int64_t values[KEPT]; /* the latest ones since the last tick */
    uint64_t n;           /* how many there have been */
};

struct stat_percentiles *stats_percentiles(struct stats *s, const char *name)
{
    struct stat_percentiles *p = s->percentiles;
    while (p && strcmp(p->name, name) != 0) p = p->next;
    if (p) return p;
    p = xcalloc(1, sizeof(*p));
    p->name = xstrdup(name);
    for (int i = 0; i < RANKS; i++) {
        struct buf b = { 0 };
        buf_addf(&b, "%s_%s_percentile", name, ranks[i].name);
        p->stats[i] = stats_double(s, buf_cstr(&b));
        buf_release(&b);
    }
    p->next = s->percentiles;
    return s->percentiles = p;
}

void stat_percentiles_add(struct stat_percentiles *p, int64_t value)
{
    p->values[p->n++ % KEPT] = value;
}

/* Between two values it is interpolated. */
static double percentile(const int64_t *sorted, uint64_t n, double percent)
{
    double at = percent / 100 * (double)(n - 1);
    uint64_t below = (uint64_t)at;
    if (below + 1 >= n) return (double)sorted[n - 1];
    double step = (double)sorted[below + 1] - (double)sorted[below];
    return (double)sorted[below] + (at - (double)below) * step;
}

void percentiles_tick(struct stat_percentiles *list)
{
    for (struct stat_percentiles *p = list; p; p = p->next) {
        uint64_t n = p->n < KEPT ? p->n : KEPT;
        qsort(p->values, n, sizeof(*p->values), compare_i64);
        for (int i = 0; i < RANKS; i++)
            stat_set_double(p->stats[i], n ? percentile(p->values, n, ranks[i].percent) : 0);
        p->n = 0;
    }
}

void percentiles_free(struct stat_percentiles *list)
{
    for (struct stat_percentiles *p = list, *next; p; p = next) {
        next = p->next;
        free(p->name);
        free(p);
    }
}
