#include "core/base/stats.h"

#include "core/base/err.h"
#include "core/base/histogram.h"
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/mask.h"
#include "core/base/percentiles.h"
#include "core/base/sorted.h"
#include "core/base/text.h"

#include <assert.h>
#include <stdlib.h>

enum {
    DEFAULT_RETAIN = 3600,
    LINE_BYTES = 32, /* the longest number, and the punctuation around it and its name */
    BATCH_BYTES = LIMIT_INLINE_RESPONSE_BYTES,
    SAMPLING_BATCH_BYTES = 8 * BATCH_BYTES, /* sampling a stat is much cheaper than writing it */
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
    struct sorted in_order; /* of the lines in /vars */
    size_t text_bytes;      /* the sum of text_bytes() */
    struct stat_timer *timers, *timers_by_name;
    struct stat_percentiles *percentiles;
    struct stat_histogram *histograms;
    uint32_t retain;
    uint64_t ticks;
    int64_t *times; /* the time of tick k is at k % retain */
    int64_t last_tick_ms;
    bool is_sampling; /* tick number `ticks` has begun, and is not in the time series yet */
    struct stats_cursor sampled;
};

/* Sorts names as if a space followed, so that the lines `a-b 1`, `a 1` and `a_b 1` are in the order of their bytes. */
static int compare_lines(struct str a, struct str b)
{
    uint32_t n = a.n < b.n ? a.n : b.n;
    int c = memcmp(a.p, b.p, n);
    if (c || a.n == b.n) return c;
    uint8_t next_a = n < a.n ? (uint8_t)a.p[n] : ' ', next_b = n < b.n ? (uint8_t)b.p[n] : ' ';
    return next_a != next_b ? next_a - next_b : (a.n > b.n) - (a.n < b.n);
}

static size_t text_bytes(const struct stat *st)
{
    return st->name_len + st->string_len + LINE_BYTES;
}

struct stats *stats_new(void)
{
    struct stats *s = xcalloc(1, sizeof(*s));
    s->in_order.compare = compare_lines;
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
    for (struct map_link *l = s->by_name.first, *next; l; l = next) {
        next = l->next;
        stat_free(container_of(l, struct stat, by_name));
    }
    sorted_release(&s->in_order);
    stats_cursor_release(&s->sampled);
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
    sorted_add(&s->in_order, &st->by_name.key);
    s->text_bytes += text_bytes(st);
    return st;
}

void stats_remove(struct stats *s, const char *name)
{
    struct stat *st = find(s, str_c(name));
    if (!st) return;
    assert(!st->in_timer);
    map_remove(&s->by_name, &st->by_name);
    sorted_remove(&s->in_order, &st->by_name.key);
    s->text_bytes -= text_bytes(st);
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
    s->text_bytes -= st->string_len;
    st->string_len = strlen(st->string);
    s->text_bytes += st->string_len;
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

/* ---------------- batches ---------------- */

void stats_cursor_release(struct stats_cursor *c)
{
    buf_release(&c->last);
    *c = (struct stats_cursor){ 0 };
}

size_t stats_text_bytes(const struct stats *s)
{
    return s->text_bytes;
}

static struct stat *stat_of(struct str *key)
{
    return container_of(key, struct stat, by_name.key);
}

/* Visits the stats after the cursor until their text has about `bytes`. Returns whether more may follow. */
static inline bool visit_batch(struct stats *s, struct stats_cursor *c, size_t bytes,
                               void (*visit)(struct stat *st, void *arg), void *arg)
{
    enum { AHEAD = 8 }; /* reading all stats is mostly waiting for memory */
    struct sorted_position at = { 0 };
    if (c->has_begun) at = sorted_after(&s->in_order, (struct str){ buf_cstr(&c->last), (uint32_t)c->last.len });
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

static void record(struct stat *st, void *stats)
{
    const struct stats *s = stats;
    if (!st->tracked) return;
    struct point now = { s->ticks, value_of(st) };
    struct point *last = st->n_points ? &st->points[st->first_point + st->n_points - 1] : NULL;
    if (last ? last->value.i == now.value.i : now.value.i == 0) return; /* 0 without a point */
    drop_old_points(st, oldest_tick(s));
    ARRAY_GROW(st->points, st->first_point + st->n_points + 1, st->cap_points);
    st->points[st->first_point + st->n_points++] = now;
}

bool stats_tick(struct stats *s, int64_t now_ms)
{
    if (s->is_sampling) return true;
    double seconds = s->ticks && now_ms > s->last_tick_ms ? (double)(now_ms - s->last_tick_ms) / 1000 : 0;
    for (struct stat_timer *t = s->timers; t; t = t->next) tick_timer(t, seconds);
    percentiles_tick(s->percentiles);
    s->last_tick_ms = now_ms;
    s->is_sampling = true;
    return stats_continue_tick(s);
}

bool stats_continue_tick(struct stats *s)
{
    if (!s->is_sampling) return false;
    if (visit_batch(s, &s->sampled, SAMPLING_BATCH_BYTES, record, s)) return true;

    if (!s->times) s->times = xcalloc(s->retain, sizeof(*s->times));
    s->times[s->ticks++ % s->retain] = s->last_tick_ms;
    s->is_sampling = false;
    stats_cursor_release(&s->sampled);
    return false;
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

struct reader {
    void (*f)(const struct stat_view *v, void *arg);
    void *arg;
};

static void show_to_reader(struct stat *st, void *reader)
{
    const struct reader *r = reader;
    if (st->in_timer) return;
    struct stat_view v = view_of(st);
    r->f(&v, r->arg);
}

bool stats_each(struct stats *s, struct stats_cursor *c, void (*f)(const struct stat_view *v, void *arg), void *arg)
{
    if (visit_batch(s, c, BATCH_BYTES, show_to_reader, &(struct reader){ f, arg })) return true;
    for (struct stat_timer *t = s->timers; t; t = t->next) {
        struct stat_view v = { .form = STAT_TIMER, .name = t->name, .unit = t->unit, .tag = &t->tag };
        v.events = stat_get(t->events);
        v.total = stat_get(t->total);
        f(&v, arg);
    }
    histograms_each(s->histograms, f, arg);
    return false;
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

struct listing {
    struct buf *out;
    bool has_items;
    bool pretty;
};

static void write_line(struct stat *st, void *listing)
{
    struct listing *l = listing;
    if (l->has_items) buf_addc(l->out, '\n');
    l->has_items = true;
    buf_add(l->out, st->name, st->name_len);
    buf_addc(l->out, ' ');
    if (st->kind == KIND_STRING)
        buf_add(l->out, st->string, st->string_len);
    else
        add_value(l->out, st);
}

static void write_json_field(struct stat *st, void *listing)
{
    struct listing *l = listing;
    if (l->has_items) buf_addc(l->out, ',');
    l->has_items = true;
    if (l->pretty) buf_adds(l->out, "\n  ");
    text_json_string(l->out, st->by_name.key, true);
    buf_adds(l->out, l->pretty ? ": " : ":");
    if (st->kind == KIND_STRING)
        text_json_string(l->out, str_c(st->string), true);
    else
        add_value(l->out, st);
}

static void write_series_name(struct stat *st, void *listing)
{
    struct listing *l = listing;
    if (!st->tracked) return;
    if (l->has_items) buf_addc(l->out, ',');
    l->has_items = true;
    text_json_string(l->out, st->by_name.key, true);
}

bool stats_write(struct stats *s, enum stats_format format, struct stats_cursor *c, struct buf *out)
{
    struct listing l = { out, c->has_items, format == STATS_PRETTY_JSON };
    bool more;
    if (format == STATS_VARS) {
        more = visit_batch(s, c, BATCH_BYTES, write_line, &l);
    } else if (format == STATS_SERIES_NAMES) {
        if (!c->has_begun) buf_addc(out, '[');
        more = visit_batch(s, c, BATCH_BYTES, write_series_name, &l);
        if (!more) buf_addc(out, ']');
    } else {
        if (!c->has_begun) buf_addc(out, '{');
        more = visit_batch(s, c, BATCH_BYTES, write_json_field, &l);
        if (!more) buf_adds(out, l.pretty && l.has_items ? "\n}" : "}");
    }
    c->has_items = l.has_items;
    return more;
}

/* ---------------- graphs ---------------- */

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

/* Skips the points up to the tick. */
static void seek_column(struct column *c, uint64_t tick)
{
    const struct point *points = c->st->points + c->st->first_point;
    for (uint32_t end = c->st->n_points; c->next < end;) {
        uint32_t middle = c->next + (end - c->next) / 2;
        if (points[middle].tick <= tick)
            c->next = middle + 1;
        else
            end = middle;
    }
    if (c->next) c->value = points[c->next - 1].value;
}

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

static size_t row_bytes(const struct stats_graph *g)
{
    return (1 + g->kinds.len) * sizeof(union number);
}

int stats_begin_graph(struct stats *s, struct stats_graph *g)
{
    struct column columns[LIMIT_GRAPH_METRICS];
    uint32_t n;
    int err = parse_columns(s, g->metrics, columns, &n, &g->unknown);
    if (err < 0) return err;
    buf_adds(&g->head, "{\"names\":[\"time\"");
    for (uint32_t i = 0; i < n; i++) {
        buf_addc(&g->head, ',');
        text_json_string(&g->head, str_c(columns[i].st->name), true);
        buf_addc(&g->kinds, (char)columns[i].st->kind);
    }
    buf_adds(&g->head, "],\"data\":[");

    g->next_tick = oldest_tick(s);
    g->end_tick = s->ticks;
    while (g->next_tick < g->end_tick && s->times[g->next_tick % s->retain] <= g->since_ms) g->next_tick++;
    g->bytes = (g->end_tick - g->next_tick) * row_bytes(g);
    return 0;
}

int stats_copy_graph(struct stats *s, struct stats_graph *g)
{
    /* Since the last batch, stats may have been removed and old ticks may have expired. */
    struct column columns[LIMIT_GRAPH_METRICS];
    uint32_t n;
    int err = parse_columns(s, g->metrics, columns, &n, &g->unknown);
    if (err < 0) return err;
    if (g->next_tick < oldest_tick(s)) g->next_tick = oldest_tick(s);
    for (uint32_t i = 0; i < n; i++) seek_column(&columns[i], g->next_tick);

    if (!g->rows.cap) buf_reserve(&g->rows, g->bytes);
    for (size_t used = 0; g->next_tick < g->end_tick && used < BATCH_BYTES; g->next_tick++, used += row_bytes(g))
        if (s->times[g->next_tick % s->retain] > g->since_ms) copy_row(s, g->next_tick, columns, n, &g->rows);
    return g->next_tick < g->end_tick;
}

bool stats_write_graph_row(const struct stats_graph *g, size_t row, struct buf *out)
{
    size_t at = row * row_bytes(g);
    if (!row) buf_add(out, g->head.data, g->head.len);
    if (at == g->rows.len) {
        buf_adds(out, "]}");
        return false;
    }

    if (row) buf_addc(out, ',');
    for (size_t i = 0; i <= g->kinds.len; i++) {
        union number value;
        memcpy(&value, g->rows.data + at + i * sizeof(value), sizeof(value));
        buf_addc(out, i ? ',' : '[');
        add_number(out, i ? (enum kind)g->kinds.data[i - 1] : KIND_INT, value);
    }
    buf_addc(out, ']');
    return true;
}

void stats_graph_release(struct stats_graph *g)
{
    buf_release(&g->head);
    buf_release(&g->kinds);
    buf_release(&g->rows);
}
