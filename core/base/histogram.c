/* How often durations fall into certain ranges. */
#include "core/base/stats_impl.h"

#include "core/base/alloc.h"

#include <stdlib.h>

#define US INT64_C(1000)
#define MS (1000 * US)
#define S (1000 * MS)

/* The upper ends of the buckets in nanoseconds. The last bucket has none. */
static const int64_t bounds[][HISTOGRAM_BOUNDS] = {
    [HISTOGRAM_SHORT] = { 100 * US, 250 * US, 500 * US, 1 * MS, 2500 * US, 5 * MS, 10 * MS, 25 * MS, 50 * MS, 100 * MS,
                          250 * MS, 500 * MS, 1 * S, 2500 * MS, 10 * S },
    [HISTOGRAM_LONG] = { 100 * MS, 250 * MS, 500 * MS, 1 * S, 2500 * MS, 5 * S, 10 * S, 20 * S, 30 * S, 60 * S, 120 * S,
                         300 * S, 600 * S, 1800 * S, 3600 * S },
};

struct stat_histogram {
    struct stat_histogram *next;
    char *name;
    uint16_t tag;
    const int64_t *bounds;
    int64_t counts[HISTOGRAM_BOUNDS + 1]; /* of each bucket alone */
    int64_t sum;
};

struct stat_histogram *stats_histogram(struct stats *s, const char *name, enum histogram_scale scale)
{
    struct stat_histogram *h = s->histograms;
    while (h && strcmp(h->name, name) != 0) h = h->next;
    if (h) return h;
    h = xcalloc(1, sizeof(*h));
    h->name = xstrdup(name);
    h->bounds = bounds[scale];
    h->next = s->histograms;
    return s->histograms = h;
}

void stat_histogram_add(struct stat_histogram *h, int64_t nanos)
{
    int i = 0;
    while (i < HISTOGRAM_BOUNDS && nanos > h->bounds[i]) i++;
    h->counts[i]++;
    if (__builtin_add_overflow(h->sum, nanos, &h->sum)) h->sum = INT64_MAX;
}

void histograms_each(struct stat_histogram *list, void (*f)(const struct stat_view *v, void *arg), void *arg)
{
    for (struct stat_histogram *h = list; h; h = h->next) {
        struct stat_view v = { .form = STAT_HISTOGRAM, .name = str_c(h->name), .tag = &h->tag, .total = h->sum };
        for (int i = 0; i <= HISTOGRAM_BOUNDS; i++) v.events += h->counts[i];
        v.bounds = h->bounds;
        v.counts = h->counts;
        f(&v, arg);
    }
}

void histograms_free(struct stat_histogram *list)
{
    for (struct stat_histogram *h = list, *next; h; h = next) {
        next = h->next;
        free(h->name);
        free(h);
    }
}
