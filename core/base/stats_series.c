#include "core/base/stats_impl.h"

#include "core/base/err.h"

#include <assert.h>

/* Sampling a stat is much cheaper than writing it. */
enum { SAMPLING_BATCH_BYTES = 8 * BATCH_BYTES };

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

bool stats_tick(struct stats *s, int64_t now_ms)
{
    if (s->is_sampling) return true;
    double seconds = s->ticks && now_ms > s->last_tick_ms ? (double)(now_ms - s->last_tick_ms) / 1000 : 0;
    for (struct stat_timer *t = (struct stat_timer *)s->timers.last; t; t = (struct stat_timer *)t->by_name.prev)
        tick_timer(t, seconds);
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
        struct stat *st = stats_find(s, name);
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

static void add_number(struct buf *out, enum kind kind, union number v)
{
    if (kind == KIND_INT)
        text_i64(out, v.i);
    else
        java_double(out, v.d);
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
