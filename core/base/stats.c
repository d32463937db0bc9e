#include "core/base/stats.h"

#include "core/base/err.h"
#include "core/base/histogram.h"
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/mask.h"
#include "core/base/percentiles.h"
#include "core/base/text.h"

#include <assert.h>
#include <stdlib.h>

enum { DEFAULT_RETAIN = 3600 };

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
    struct map_link by_name;
    char *name;
    size_t name_len;
    enum kind kind;
    bool tracked;
    bool in_timer;
    uint16_t tag; /* stat_view.tag */
    uint32_t at;  /* index in stats->all */
    union number value;
    char *string;
    int64_t (*get_int)(void *arg);
    double (*get_double)(void *arg);
    void *get_arg;
    union number shown; /* the double of shown_text, which saves formatting it at each read */
    uint8_t shown_len;
    char shown_text[31];
    struct point *points; /* oldest first, from first_point on */
    uint32_t first_point, n_points, cap_points;
};

struct stat_timer {
    struct stat_timer *next;
    UT_hash_handle hh; /* by the name of `total`, which holds both name and unit */
    struct stat *events, *total, *events_per_sec, *total_per_sec, *per_event;
    int64_t last_events, last_total;
    struct str name, unit; /* parts of the name of `total` */
    uint16_t tag;          /* stat_view.tag */
};

struct stats {
    struct map by_name;
    /* The first n_sorted are in the order of their lines in /vars, and new ones follow. Removed ones leave a NULL.
     * sort() puts the new ones in their places and closes the gaps. */
    struct stat **all;
    uint32_t n, cap_all, n_sorted;
    bool has_gaps;
    struct stat_timer *timers, *timers_by_name;
    struct stat_percentiles *percentiles;
    struct stat_histogram *histograms;
    uint32_t retain;
    uint64_t ticks;
    int64_t *times; /* the time of tick k is at k % retain */
    int64_t last_tick_ms;
};

struct stats *stats_new(void)
{
    struct stats *s = xcalloc(1, sizeof(*s));
    s->retain = DEFAULT_RETAIN;
    return s;
}

static void stat_free(struct stat *st)
{
    free(st->name);
    free(st->string);
    free(st->points);
    free(st);
}

void stats_free(struct stats *s)
{
    if (!s) return;
    HASH_CLEAR(hh, s->timers_by_name);
    table_release(&s->by_name.table);
    for (struct stat_timer *t = s->timers, *next; t; t = next) {
        next = t->next;
        free(t);
    }
    percentiles_free(s->percentiles);
    histograms_free(s->histograms);
    for (uint32_t i = 0; i < s->n; i++)
        if (s->all[i]) stat_free(s->all[i]);
    free(s->all);
    free(s->times);
    free(s);
}

/* ---------------- registering ---------------- */

static bool is_name_character(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '/' ||
           c == '.' || c == '-';
}

static struct stat *find(const struct stats *s, struct str name)
{
    struct map_link *l = map_find(&s->by_name, name);
    return l ? container_of(l, struct stat, by_name) : NULL;
}

static struct stat *add_stat(struct stats *s, char *name, enum kind kind, bool tracked)
{
    struct stat *st = xcalloc(1, sizeof(*st));
    st->name = name;
    st->name_len = strlen(name);
    st->kind = kind;
    st->tracked = tracked;
    map_add(&s->by_name, &st->by_name, str_c(name));
    ARRAY_GROW(s->all, s->n + 1, s->cap_all);
    st->at = s->n;
    s->all[s->n++] = st;
    return st;
}

void stats_remove(struct stats *s, const char *name)
{
    struct stat *st = find(s, str_c(name));
    if (!st) return;
    assert(!st->in_timer);
    map_remove(&s->by_name, &st->by_name);
    s->all[st->at] = NULL;
    s->has_gaps = true;
    stat_free(st);
}

/* Takes ownership of the name, which is malloc'ed. */
static struct stat *find_or_add(struct stats *s, char *name, enum kind kind, bool tracked)
{
    for (char *c = name; tracked && *c; c++)
        if (!is_name_character(*c)) *c = '_';
    struct stat *st = find(s, str_c(name));
    if (!st) return add_stat(s, name, kind, tracked);
    free(name);
    return st;
}

struct stat *stats_int(struct stats *s, const char *name)
{
    return find_or_add(s, xstrdup(name), KIND_INT, true);
}

static char *format_name(const char *fmt, va_list ap)
{
    struct buf b = { 0 };
    buf_vaddf(&b, fmt, ap);
    buf_cstr(&b);
    return (char *)b.data;
}

struct stat *stats_intf(struct stats *s, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    char *name = format_name(fmt, ap);
    va_end(ap);
    return find_or_add(s, name, KIND_INT, true);
}

struct stat *stats_int_untracked(struct stats *s, const char *name)
{
    return find_or_add(s, xstrdup(name), KIND_INT, false);
}

struct stat *stats_double(struct stats *s, const char *name)
{
    return find_or_add(s, xstrdup(name), KIND_DOUBLE, true);
}

struct stat *stats_double_untracked(struct stats *s, const char *name)
{
    return find_or_add(s, xstrdup(name), KIND_DOUBLE, false);
}

void stats_string(struct stats *s, const char *name, struct str value)
{
    struct stat *st = find_or_add(s, xstrdup(name), KIND_STRING, false);
    struct buf text = { 0 };
    buf_add_str(&text, value);
    mask_url_credentials(&text);
    free(st->string);
    st->string = xstrdup(buf_cstr(&text));
    buf_release(&text);
}

void stats_gauge(struct stats *s, const char *name, int64_t (*get)(void *arg), void *arg)
{
    struct stat *st = stats_int(s, name);
    if (st->get_int) return;
    st->get_int = get;
    st->get_arg = arg;
}

void stats_gauge_double(struct stats *s, const char *name, double (*get)(void *arg), void *arg)
{
    struct stat *st = stats_double(s, name);
    if (st->get_double) return;
    st->get_double = get;
    st->get_arg = arg;
}

void stat_add(struct stat *st, int64_t delta)
{
    int64_t limit = delta < 0 ? INT64_MIN : INT64_MAX;
    if (__builtin_add_overflow(st->value.i, delta, &st->value.i)) st->value.i = limit;
}

void stat_set(struct stat *st, int64_t value)
{
    st->value.i = value;
}

void stat_set_double(struct stat *st, double value)
{
    st->value.d = value - value == 0 ? value : 0; /* NaN and Infinity are not JSON */
}

/* The current value. Calls the function of a gauge. */
static union number value_of(const struct stat *st)
{
    union number v = st->value;
    if (st->get_int) v.i = st->get_int(st->get_arg);
    if (st->get_double) v.d = st->get_double(st->get_arg);
    if (st->kind == KIND_DOUBLE && v.d - v.d != 0) v.d = 0;
    return v;
}

int64_t stat_get(const struct stat *st)
{
    return value_of(st).i;
}

/* ---------------- timers ---------------- */

struct stat_timer *stats_timer(struct stats *s, const char *name, const char *unit)
{
    struct stat *total = stats_intf(s, "%s_%s_total", name, unit);
    struct stat_timer *t;
    HASH_FIND(hh, s->timers_by_name, total->name, total->name_len, t);
    if (t) return t;
    t = xcalloc(1, sizeof(*t));
    struct buf b = { 0 };
    t->total = total;
    t->name = (struct str){ total->name, (uint32_t)strlen(name) };
    t->unit = (struct str){ total->name + strlen(name) + 1, (uint32_t)strlen(unit) };
    t->events = stats_intf(s, "%s_events", name);
    buf_addf(&b, "%s_events_per_sec", name);
    t->events_per_sec = stats_double(s, buf_cstr(&b));
    buf_reset(&b);
    buf_addf(&b, "%s_%s_total_per_sec", name, unit);
    t->total_per_sec = stats_double(s, buf_cstr(&b));
    buf_reset(&b);
    buf_addf(&b, "%s_%s_per_event", name, unit);
    t->per_event = stats_double(s, buf_cstr(&b));
    buf_release(&b);
    struct stat *const all[] = { t->total, t->events, t->events_per_sec, t->total_per_sec, t->per_event };
    for (size_t i = 0; i < sizeof(all) / sizeof(struct stat *); i++) all[i]->in_timer = true;
    HASH_ADD_KEYPTR(hh, s->timers_by_name, total->name, total->name_len, t);
    t->next = s->timers;
    s->timers = t;
    return t;
}

void stat_timer_add(struct stat_timer *t, int64_t amount)
{
    stat_add(t->events, 1);
    stat_add(t->total, amount);
}

/* `seconds` is the time since the last tick, 0 at the first one. */
static void tick_timer(struct stat_timer *t, double seconds)
{
    int64_t events = t->events->value.i, total = t->total->value.i;
    double new_events = (double)events - (double)t->last_events, new_total = (double)total - (double)t->last_total;
    t->last_events = events;
    t->last_total = total;
    stat_set_double(t->events_per_sec, seconds > 0 ? new_events / seconds : 0);
    stat_set_double(t->total_per_sec, seconds > 0 ? new_total / seconds : 0);
    stat_set_double(t->per_event, seconds > 0 && new_events > 0 ? new_total / new_events : 0);
}

struct stat_percentiles *stats_percentiles(struct stats *s, const char *name)
{
    return percentiles_get(&s->percentiles, s, name);
}

struct stat_histogram *stats_histogram(struct stats *s, const char *name, enum histogram_scale scale)
{
    return histogram_get(&s->histograms, name, scale);
}

/* ---------------- the order of /vars ---------------- */

/* Sorts names as if a space followed, so that the lines `a-b 1`, `a 1` and `a_b 1` are in the order of their bytes. */
static int compare_lines(const void *x, const void *y)
{
    const struct stat *a = *(struct stat *const *)x, *b = *(struct stat *const *)y;
    size_t n = a->name_len < b->name_len ? a->name_len : b->name_len;
    int c = memcmp(a->name, b->name, n);
    if (c || a->name_len == b->name_len) return c;
    uint8_t next_a = n < a->name_len ? (uint8_t)a->name[n] : ' ', next_b = n < b->name_len ? (uint8_t)b->name[n] : ' ';
    return next_a != next_b ? next_a - next_b : (a->name_len > b->name_len) - (a->name_len < b->name_len);
}

static void close_gaps(struct stats *s)
{
    uint32_t n = 0, n_sorted = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->all[i]) s->all[n++] = s->all[i];
        if (i < s->n_sorted) n_sorted = n;
    }
    s->n = n;
    s->n_sorted = n_sorted;
    s->has_gaps = false;
}

/* How many of the first n come before st. */
static uint32_t count_before(const struct stats *s, struct stat *st, uint32_t n)
{
    uint32_t low = 0;
    while (low < n) {
        uint32_t middle = low + (n - low) / 2;
        if (compare_lines(&s->all[middle], &st) < 0)
            low = middle + 1;
        else
            n = middle;
    }
    return low;
}

/* Moves the new ones to their places, the last one first. */
static void merge(struct stats *s, uint32_t n_new)
{
    struct stat **new = xmalloc(n_new * sizeof(struct stat *));
    memcpy(new, s->all + s->n_sorted, n_new * sizeof(struct stat *));
    qsort(new, n_new, sizeof(struct stat *), compare_lines);
    for (uint32_t left = s->n_sorted; n_new; n_new--) {
        uint32_t at = count_before(s, new[n_new - 1], left);
        memmove(s->all + at + n_new, s->all + at, (left - at) * sizeof(struct stat *));
        s->all[at + n_new - 1] = new[n_new - 1];
        left = at;
    }
    free(new);
    s->n_sorted = s->n;
}

/* There may be tens of thousands, of which few are new, so it does not sort all. */
static void sort(struct stats *s)
{
    bool changed = s->has_gaps || s->n_sorted < s->n;
    if (s->has_gaps) close_gaps(s);
    if (s->n_sorted < s->n) merge(s, s->n - s->n_sorted);
    for (uint32_t i = 0; i < s->n && changed; i++) s->all[i]->at = i;
}

/* Returns the i-th stat, and has the processor fetch the ones that follow: reading all is mostly waiting for memory. */
static struct stat *stat_at(const struct stats *s, uint32_t i)
{
    enum { AHEAD = 8 };
    if (i + 2 * AHEAD < s->n) {
        __builtin_prefetch(s->all[i + 2 * AHEAD]);
        __builtin_prefetch(&s->all[i + 2 * AHEAD]->value);
        __builtin_prefetch(&s->all[i + 2 * AHEAD]->points);
        __builtin_prefetch(s->all[i + AHEAD]->name);
    }
    return s->all[i];
}

/* ---------------- time series ---------------- */

void stats_retain(struct stats *s, unsigned retain)
{
    assert(s->ticks == 0);
    assert(retain > 0);
    s->retain = retain;
}

/* The oldest tick in the time series. */
static uint64_t oldest_tick(const struct stats *s)
{
    return s->ticks > s->retain ? s->ticks - s->retain : 0;
}

/* Removes the points before the oldest tick, except the last one, which is the value at that tick. */
static void drop_old_points(struct stat *st, uint64_t oldest)
{
    struct point *p = st->points;
    while (st->n_points > 1 && p[st->first_point + 1].tick <= oldest) {
        st->first_point++;
        st->n_points--;
    }
    if (st->first_point <= st->n_points) return;
    memmove(p, p + st->first_point, st->n_points * sizeof(*p));
    st->first_point = 0;
}

static void record(struct stats *s, struct stat *st)
{
    struct point now = { s->ticks, value_of(st) };
    struct point *last = st->n_points ? &st->points[st->first_point + st->n_points - 1] : NULL;
    if (last ? last->value.i == now.value.i : now.value.i == 0) return; /* 0 without a point */
    drop_old_points(st, oldest_tick(s));
    ARRAY_GROW(st->points, st->first_point + st->n_points + 1, st->cap_points);
    st->points[st->first_point + st->n_points++] = now;
}

void stats_tick(struct stats *s, int64_t now_ms)
{
    double seconds = s->ticks && now_ms > s->last_tick_ms ? (double)(now_ms - s->last_tick_ms) / 1000 : 0;
    for (struct stat_timer *t = s->timers; t; t = t->next) tick_timer(t, seconds);
    percentiles_tick(s->percentiles);
    if (!s->times) s->times = xcalloc(s->retain, sizeof(*s->times));
    s->times[s->ticks % s->retain] = now_ms;
    sort(s); /* also so that there are never many gaps */
    for (uint32_t i = 0; i < s->n; i++) {
        struct stat *st = stat_at(s, i);
        if (st->tracked) record(s, st);
    }
    s->ticks++;
    s->last_tick_ms = now_ms;
}

/* ---------------- output ---------------- */

static struct stat_view view_of(struct stat *st)
{
    static const enum stat_form forms[] = {
        [KIND_INT] = STAT_INT, [KIND_DOUBLE] = STAT_DOUBLE, [KIND_STRING] = STAT_TEXT
    };
    struct stat_view v = { .form = forms[st->kind], .name = { st->name, (uint32_t)st->name_len }, .tag = &st->tag };
    union number value = value_of(st);
    if (st->kind == KIND_INT) v.number = value.i;
    if (st->kind == KIND_DOUBLE) v.fraction = value.d;
    if (st->kind == KIND_STRING) v.text = str_c(st->string);
    return v;
}

void stats_each(struct stats *s, void (*f)(const struct stat_view *v, void *arg), void *arg)
{
    sort(s);
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->all[i]->in_timer) continue;
        struct stat_view v = view_of(s->all[i]);
        f(&v, arg);
    }
    for (struct stat_timer *t = s->timers; t; t = t->next) {
        struct stat_view v = { .form = STAT_TIMER, .name = t->name, .unit = t->unit, .tag = &t->tag };
        v.events = stat_get(t->events);
        v.total = stat_get(t->total);
        f(&v, arg);
    }
    histograms_each(s->histograms, f, arg);
}

static void add_number(struct buf *out, enum kind kind, union number v)
{
    if (kind == KIND_INT)
        text_i64(out, v.i);
    else
        java_double(out, v.d);
}

static void add_value(struct buf *out, struct stat *st)
{
    union number v = value_of(st);
    if (st->kind == KIND_INT) {
        text_i64(out, v.i);
        return;
    }
    if (!st->shown_len || st->shown.i != v.i) {
        size_t start = out->len;
        java_double(out, v.d);
        st->shown = v;
        st->shown_len = (uint8_t)(out->len - start);
        assert(st->shown_len <= sizeof(st->shown_text));
        memcpy(st->shown_text, out->data + start, st->shown_len);
        return;
    }
    buf_add(out, st->shown_text, st->shown_len);
}

void stats_write_vars(struct stats *s, struct buf *out)
{
    sort(s);
    for (uint32_t i = 0; i < s->n; i++) {
        struct stat *st = stat_at(s, i);
        if (i) buf_addc(out, '\n');
        buf_add(out, st->name, st->name_len);
        buf_addc(out, ' ');
        if (st->kind == KIND_STRING)
            buf_adds(out, st->string);
        else
            add_value(out, st);
    }
}

void stats_write_json(struct stats *s, struct buf *out, bool pretty)
{
    sort(s);
    buf_addc(out, '{');
    for (uint32_t i = 0; i < s->n; i++) {
        struct stat *st = stat_at(s, i);
        if (i) buf_addc(out, ',');
        if (pretty) buf_adds(out, "\n  ");
        text_json_string(out, str_c(st->name), true);
        buf_adds(out, pretty ? ": " : ":");
        if (st->kind == KIND_STRING)
            text_json_string(out, str_c(st->string), true);
        else
            add_value(out, st);
    }
    buf_adds(out, pretty && s->n ? "\n}" : "}");
}

void stats_write_series_names(struct stats *s, struct buf *out)
{
    sort(s);
    buf_addc(out, '[');
    bool any = false;
    for (uint32_t i = 0; i < s->n; i++) {
        if (!s->all[i]->tracked) continue;
        if (any) buf_addc(out, ',');
        any = true;
        text_json_string(out, str_c(s->all[i]->name), true);
    }
    buf_addc(out, ']');
}

struct column {
    const struct stat *st;
    uint32_t next; /* the first point after the current row */
    union number value;
};

/* Splits the list of names. "time" is always the first column, so it is skipped here. */
static int parse_columns(struct stats *s, struct str metrics, struct column *columns, uint32_t *ret_n,
                         struct str *ret_unknown)
{
    uint32_t n = 0;
    for (uint32_t at = 0; at < metrics.n;) {
        const char *from = metrics.p + at, *comma = memchr(from, ',', metrics.n - at);
        struct str name = { from, comma ? (uint32_t)(comma - from) : metrics.n - at };
        at += name.n + 1;
        if (!name.n || str_eq(name, STR("time"))) continue;
        struct stat *st = find(s, name);
        if (!st || !st->tracked) {
            *ret_unknown = name;
            return ERR_NOT_FOUND;
        }
        if (n == LIMIT_GRAPH_METRICS) return ERR_TOO_BIG;
        columns[n++] = (struct column){ .st = st };
    }
    *ret_n = n;
    return 0;
}

/* What precedes the rows in the copy of a graph. */
struct graph_shape {
    uint32_t n_columns; /* apart from the time */
    enum kind kinds[LIMIT_GRAPH_METRICS];
};

static void copy_row(const struct stats *s, uint64_t tick, struct column *columns, uint32_t n, struct buf *rows)
{
    buf_add(rows, &s->times[tick % s->retain], sizeof(union number));
    for (uint32_t i = 0; i < n; i++) {
        struct column *c = &columns[i];
        const struct point *points = c->st->points + c->st->first_point;
        while (c->next < c->st->n_points && points[c->next].tick <= tick) c->value = points[c->next++].value;
        buf_add(rows, &c->value, sizeof(c->value));
    }
}

bool stats_write_graph_row(const struct buf *rows, size_t row, struct buf *out)
{
    const struct graph_shape *shape = (const void *)rows->data;
    union number value;
    size_t at = sizeof(*shape) + row * (1 + shape->n_columns) * sizeof(value);
    if (at == rows->len) {
        buf_adds(out, "]}");
        return false;
    }

    if (row) buf_addc(out, ',');
    for (uint32_t i = 0; i <= shape->n_columns; i++) {
        memcpy(&value, rows->data + at + i * sizeof(value), sizeof(value));
        buf_addc(out, i ? ',' : '[');
        add_number(out, i ? shape->kinds[i - 1] : KIND_INT, value);
    }
    buf_addc(out, ']');
    return true;
}

int stats_begin_graph(struct stats *s, struct str metrics, int64_t since_ms, struct buf *out, struct buf *rows,
                      struct str *ret_unknown)
{
    struct column columns[LIMIT_GRAPH_METRICS] = { 0 };
    uint32_t n;
    int err = parse_columns(s, metrics, columns, &n, ret_unknown);
    if (err < 0) return err;
    buf_adds(out, "{\"names\":[\"time\"");
    for (uint32_t i = 0; i < n; i++) {
        buf_addc(out, ',');
        text_json_string(out, str_c(columns[i].st->name), true);
    }
    buf_adds(out, "],\"data\":[");

    struct graph_shape shape = { .n_columns = n };
    for (uint32_t i = 0; i < n; i++) shape.kinds[i] = columns[i].st->kind;
    buf_add(rows, &shape, sizeof(shape));
    for (uint64_t tick = oldest_tick(s); tick < s->ticks; tick++)
        if (s->times[tick % s->retain] > since_ms) copy_row(s, tick, columns, n, rows);
    return 0;
}
