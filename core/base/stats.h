/* The registry behind /vars, /vars.json and /graphdata. Names, kinds and formats are Aurora's. */
#ifndef AURORA_CORE_BASE_STATS_H
#define AURORA_CORE_BASE_STATS_H

#include "core/base/buf.h"
#include "core/base/str.h"
#include "core/base/text.h" /* java_double() formats doubles */

struct stats;
struct stat;
struct stat_timer;
struct stat_percentiles;
struct stat_histogram;

struct stats *stats_new(void);
void stats_free(struct stats *s);

/* ---- registering ----
 *
 * Each function returns the stat of that name and creates it, with the value 0, if there is none. A name keeps its
 * first kind, and a gauge its first function. A stat lives until stats_remove() or stats_free().
 *
 * Tracked stats have a time series. In their names, characters other than [A-Za-z0-9_/.-] become '_'. Untracked stats
 * keep their names as they are. */
struct stat *stats_int(struct stats *s, const char *name);
struct stat *stats_intf(struct stats *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
struct stat *stats_int_untracked(struct stats *s, const char *name);
struct stat *stats_double(struct stats *s, const char *name);
struct stat *stats_double_untracked(struct stats *s, const char *name);
/* In this name, spaces and all but printable ASCII become '_'. STATS_VARS escapes the value's control characters. */
void stats_string(struct stats *s, const char *name, struct str value);
/* Gauges call get(arg) at each read and at each tick. */
void stats_gauge(struct stats *s, const char *name, int64_t (*get)(void *arg), void *arg);

/* Removes the stat with this name, as /vars shows it, if there is one. Pointers to it become invalid. Stats that belong
 * to a timer or to percentiles cannot be removed. */
void stats_remove(struct stats *s, const char *name);

/* ---- values ---- */

/* A sum that leaves the range of an int64 stays at the end of it. */
void stat_add(struct stat *st, int64_t delta);
void stat_set(struct stat *st, int64_t value);
/* NaN and infinity, which JSON lacks, become 0. */
void stat_set_double(struct stat *st, double value);
int64_t stat_get(const struct stat *st);

/* ---- timers ----
 * A timer is a set of five stats: `X_events`, `X_<unit>_total`, `X_events_per_sec`, `X_<unit>_total_per_sec` and
 * `X_<unit>_per_event`. The unit is "nanos", "micros" or "ms". */
struct stat_timer *stats_timer(struct stats *s, const char *name, const char *unit);
void stat_timer_add(struct stat_timer *t, int64_t amount);

/* Six stats `X_<rank>_percentile`, from 10_0 to 99_99, of the values between the last two ticks. */
struct stat_percentiles *stats_percentiles(struct stats *s, const char *name);
void stat_percentiles_add(struct stat_percentiles *p, int64_t value);

/* ---- histograms ----
 * They are read with stats_each() only: Aurora has none, so /vars does not show them. */
enum { HISTOGRAM_BOUNDS = 15 };
enum histogram_scale {
    HISTOGRAM_SHORT, /* 100 us to 10 s */
    HISTOGRAM_LONG,  /* 100 ms to 1 h */
};
struct stat_histogram *stats_histogram(struct stats *s, const char *name, enum histogram_scale scale);
void stat_histogram_add(struct stat_histogram *h, int64_t nanos);

/* ---- time series ---- */

/* How many points each series keeps, 3600 by default. Must be called before the first tick. */
void stats_retain(struct stats *s, unsigned retain);
/* Computes the rates again and begins to add a point to every time series. now_ms is the wall clock. Returns whether
 * stats_continue_tick() must follow; until that has completed the tick, further ones are skipped. */
bool stats_tick(struct stats *s, int64_t now_ms);
/* Samples the next batch. Returns whether the tick is still incomplete. */
bool stats_continue_tick(struct stats *s);

/* ---- reading all of them ----
 * Each call reads one batch, about LIMIT_INLINE_RESPONSE_BYTES of text, and returns whether another call must follow.
 * Stats may be added and removed between calls. Each one that exists throughout is read once, with its value at the
 * time of its batch, and no name is read twice. */

/* Zeroed at first. */
struct stats_cursor {
    struct buf last; /* the name that ended the previous batch */
    bool has_begun;
    bool has_items; /* the next one needs a separator */
};
void stats_cursor_release(struct stats_cursor *c);

enum stat_form { STAT_INT, STAT_DOUBLE, STAT_TEXT, STAT_TIMER, STAT_HISTOGRAM };
struct stat_view {
    enum stat_form form;
    struct str name;       /* of a timer: what stats_timer() was given */
    int64_t number;        /* STAT_INT */
    double fraction;       /* STAT_DOUBLE */
    struct str text;       /* STAT_TEXT */
    struct str unit;       /* STAT_TIMER */
    int64_t events, total; /* STAT_TIMER and STAT_HISTOGRAM, whose total is in nanoseconds */
    const int64_t *bounds; /* STAT_HISTOGRAM: the upper ends of HISTOGRAM_BOUNDS buckets */
    const int64_t *counts; /* of these buckets, and of one more for all that is above them */
    uint16_t *tag;         /* 0 at first. Here the reader may keep what it has found out from the name. */
};
/* Calls f for each stat, in the order of /vars, then for each timer and each histogram. The parts of timers are left
 * out. */
bool stats_each(struct stats *s, struct stats_cursor *c, void (*f)(const struct stat_view *v, void *arg), void *arg);

enum stats_format {
    STATS_VARS, /* one line per stat, sorted by bytes, without a newline at the end */
    STATS_JSON,
    STATS_PRETTY_JSON,
    STATS_SERIES_NAMES, /* the body of /graphdata without a query */
};
bool stats_write(struct stats *s, enum stats_format format, struct stats_cursor *c, struct buf *out);
/* The most that stats_write() writes for all stats, apart from escapes. */
size_t stats_text_bytes(const struct stats *s);

/* ---- the body of /graphdata ---- */

struct stats_graph {
    /* Set by the caller; the rest is zero at first. */
    struct str metrics; /* comma-separated */
    int64_t since_ms;   /* only later points are shown */
    /* Read-only for the caller. */
    struct str unknown; /* after ERR_NOT_FOUND: the part of `metrics` that names no time series */
    size_t bytes;       /* the most that the rows take */
    /* Private. */
    struct buf head, kinds, rows;
    uint64_t next_tick, end_tick;
};

/* Returns 0, ERR_NOT_FOUND, or ERR_TOO_BIG for more than LIMIT_GRAPH_METRICS. */
int stats_begin_graph(struct stats *s, struct stats_graph *g);
/* Copies the next batch of rows. Returns 1 if more follow, 0 at the end, or ERR_NOT_FOUND if a stat is gone. */
int stats_copy_graph(struct stats *s, struct stats_graph *g);
/* Formats one row of the complete copy, on any thread; row 0 begins the body. After the last row it writes the end of
 * the body and returns false. */
bool stats_write_graph_row(const struct stats_graph *g, size_t row, struct buf *out);
void stats_graph_release(struct stats_graph *g);

#endif
