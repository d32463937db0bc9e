#include "core/base/arena.h"
#include "core/base/stats_impl.h"

#include "core/base/mask.h"

#include <assert.h>
#include <stdlib.h>

enum { DEFAULT_RETAIN = 3600 };

/* Sorts names as if a space followed, so that the lines `a-b 1`, `a 1` and `a_b 1` are in the order of their bytes. */
static int compare_lines(struct str a, struct str b)
{
    uint32_t n = a.n < b.n ? a.n : b.n;
    int c = memcmp(a.p, b.p, n);
    if (c || a.n == b.n) return c;
    uint8_t next_a = n < a.n ? (uint8_t)a.p[n] : ' ', next_b = n < b.n ? (uint8_t)b.p[n] : ' ';
    return next_a != next_b ? next_a - next_b : (a.n > b.n) - (a.n < b.n);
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
    map_delete_all(&s->timers);
    table_release(&s->by_name.table);
    percentiles_free(s->percentiles);
    histograms_free(s->histograms);
    for (struct map_link *l = s->by_name.first, *next; l; l = next) {
        next = l->next;
        stat_free(container_of(l, struct stat, by_name));
    }
    sorted_release(&s->in_order);
    stats_cursor_release(&s->sampled);
    buf_release(&s->vars.text);
    free(s->vars.numbers);
    free(s->times);
    free(s);
}

/* ---------------- registering ---------------- */

struct stat *stats_find(const struct stats *s, struct str name)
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
    s->vars.is_valid = false;
    return st;
}

void stats_remove(struct stats *s, const char *name)
{
    struct stat *st = stats_find(s, str_c(name));
    if (!st) return;
    assert(!st->in_timer);
    map_remove(&s->by_name, &st->by_name);
    sorted_remove(&s->in_order, &st->by_name.key);
    s->text_bytes -= text_bytes(st);
    s->vars.is_valid = false;
    stat_free(st);
}

/* Takes ownership of the name, which is malloc'ed. */
static struct stat *find_or_add(struct stats *s, char *name, enum kind kind, bool tracked)
{
    for (char *c = name; tracked && *c; c++)
        if (!char_is_alnum_or(*c, "_/.-")) *c = '_';
    struct stat *st = stats_find(s, str_c(name));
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
    /* The name may be that of an environment variable, and must stay the first word of its line. */
    char *word = xstrdup(name);
    for (char *p = word; *p; p++)
        if ((uint8_t)*p <= ' ' || (uint8_t)*p > '~') *p = '_';

    struct stat *st = find_or_add(s, word, KIND_STRING, false);
    struct buf text = { 0 };
    buf_add_str(&text, value);
    mask_url_credentials(&text);
    free(st->string);
    st->string = xstrdup(buf_cstr(&text));
    s->text_bytes -= st->string_len;
    st->string_len = strlen(st->string);
    s->text_bytes += st->string_len;
    s->vars.is_valid = false;
    buf_release(&text);
}

void stats_gauge(struct stats *s, const char *name, int64_t (*get)(void *arg), void *arg)
{
    struct stat *st = stats_int(s, name);
    if (st->get_int) return;
    st->get_int = get;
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

int64_t stat_get(const struct stat *st)
{
    return value_of(st).i;
}

/* ---------------- timers ---------------- */

struct stat_timer *stats_timer(struct stats *s, const char *name, const char *unit)
{
    struct stat *total = stats_intf(s, "%s_%s_total", name, unit);
    struct stat_timer *t = (struct stat_timer *)map_find(&s->timers, total->by_name.key);
    if (t) return t;

    t = map_add_new(&s->timers, total->by_name.key, sizeof(*t));
    struct arena a = { 0 };
    t->total = total;
    t->name = (struct str){ total->name, (uint32_t)strlen(name) };
    t->unit = (struct str){ total->name + strlen(name) + 1, (uint32_t)strlen(unit) };
    t->events = stats_intf(s, "%s_events", name);
    t->events_per_sec = stats_double(s, arena_textf(&a, "%s_events_per_sec", name));
    t->total_per_sec = stats_double(s, arena_textf(&a, "%s_%s_total_per_sec", name, unit));
    t->per_event = stats_double(s, arena_textf(&a, "%s_%s_per_event", name, unit));
    arena_release(&a);
    struct stat *const all[] = { t->total, t->events, t->events_per_sec, t->total_per_sec, t->per_event };
    for (size_t i = 0; i < sizeof(all) / sizeof(struct stat *); i++) all[i]->in_timer = true;
    return t;
}

void stat_timer_add(struct stat_timer *t, int64_t amount)
{
    stat_add(t->events, 1);
    stat_add(t->total, amount);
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
