/* Shared by the files of the metrics registry; not for other files.
 *
 *   stats.c         registering, values and timers
 *   stats_series.c  ticks, time series and graphs
 *   stats_list.c    reading and listing all stats */
#ifndef AURORA_CORE_BASE_STATS_IMPL_H
#define AURORA_CORE_BASE_STATS_IMPL_H

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/sorted.h"
#include "core/base/stats.h"

enum {
    LINE_BYTES = 32, /* the longest number, and the punctuation around it and its name */
    BATCH_BYTES = LIMIT_INLINE_RESPONSE_BYTES,
};

enum kind { KIND_INT, KIND_DOUBLE, KIND_STRING };

union number {
    int64_t i;
    double d;
};

/* The value from this tick on, up to the next point. Most stats seldom change, so this takes far less memory than a
 * value per tick. */
struct point {
    uint64_t tick;
    union number value;
};

struct stat {
    struct map_link by_name; /* its key is also in stats.in_order */
    char *name;
    size_t name_len;
    enum kind kind;
    bool tracked;
    bool in_timer;
    uint16_t tag; /* stat_view.tag */
    union number value;
    char *string;
    size_t string_len;
    int64_t (*get_int)(void *arg);
    void *get_arg;
    union number shown; /* the double of shown_text, which saves formatting it at each read */
    uint8_t shown_len;
    char shown_text[31];
    struct point *points; /* oldest first, from first_point on */
    uint32_t first_point, n_points, cap_points;
};

struct stat_timer {
    struct map_link by_name; /* by the name of `total`, which holds both name and unit */
    struct stat *events, *total, *events_per_sec, *total_per_sec, *per_event;
    int64_t last_events, last_total;
    struct str name, unit; /* parts of the name of `total` */
    uint16_t tag;          /* stat_view.tag */
};

/* Where the cached /vars shows a stat's number. */
struct vars_number {
    struct stat *stat;
    union number shown;
    uint32_t offset, len;
};

/* The text of /vars, if it is a single batch. Each read compares all numbers, and rewrites those that have changed. */
struct vars_cache {
    bool is_valid; /* no stat has been added or removed, and no string has changed */
    struct buf text;
    struct vars_number *numbers;
    uint32_t n_numbers, cap_numbers;
};

struct stats {
    struct map by_name;
    struct sorted in_order; /* of the lines in /vars */
    size_t text_bytes;      /* the sum of text_bytes() */
    struct vars_cache vars;
    struct map timers;
    struct stat_percentiles *percentiles;
    struct stat_histogram *histograms;
    uint32_t retain;
    uint64_t ticks;
    int64_t *times; /* the time of tick k is at k % retain */
    int64_t last_tick_ms;
    bool is_sampling; /* tick number `ticks` has begun, and is not in the time series yet */
    struct stats_cursor sampled;
};

/* Computes the stats, which are 0 if nothing was measured, and forgets the values. */
void percentiles_tick(struct stat_percentiles *list);
void percentiles_free(struct stat_percentiles *list);
void histograms_each(struct stat_histogram *list, void (*f)(const struct stat_view *v, void *arg), void *arg);
void histograms_free(struct stat_histogram *list);

/* NULL if there is none. */
struct stat *stats_find(const struct stats *s, struct str name);

static inline size_t text_bytes(const struct stat *st)
{
    return st->name_len + st->string_len + LINE_BYTES;
}

/* The current value. Calls the function of a gauge. */
static inline union number value_of(const struct stat *st)
{
    union number v = st->value;
    if (st->get_int) v.i = st->get_int(st->get_arg);
    if (st->kind == KIND_DOUBLE && v.d - v.d != 0) v.d = 0;
    return v;
}

static inline struct stat *stat_of(struct str *key)
{
    return container_of(key, struct stat, by_name.key);
}

/* Visits the stats after the cursor until their text has about `bytes`. Returns whether more may follow. */
static inline bool visit_batch(struct stats *s, struct stats_cursor *c, size_t bytes,
                               void (*visit)(struct stat *st, void *arg), void *arg)
{
    enum { AHEAD = 8 }; /* reading all stats is mostly waiting for memory */
    struct sorted_position at = { 0 };
    if (c->has_begun) at = sorted_after(&s->in_order, buf_str(&c->last));
    c->has_begun = true;

    size_t used = 0;
    for (; at.block < s->in_order.n_blocks; at.block++, at.index = 0) {
        const struct sorted_block *b = s->in_order.blocks[at.block];
        for (uint32_t i = at.index; i < b->n; i++) {
            if (i + AHEAD < b->n) {
                __builtin_prefetch(&stat_of(b->keys[i + AHEAD])->name);
                __builtin_prefetch(&stat_of(b->keys[i + AHEAD])->shown);
            }
            struct stat *st = stat_of(b->keys[i]);
            visit(st, arg);
            used += text_bytes(st);
            if (used < bytes) continue;
            buf_reset(&c->last);
            buf_add(&c->last, st->name, st->name_len);
            return true;
        }
    }
    return false;
}

#endif
