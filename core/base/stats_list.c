#include "core/base/stats_impl.h"

#include <assert.h>

/* ---------------- views ---------------- */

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
    for (struct stat_timer *t = (struct stat_timer *)s->timers.last; t; t = (struct stat_timer *)t->by_name.prev) {
        struct stat_view v = { .form = STAT_TIMER, .name = t->name, .unit = t->unit, .tag = &t->tag };
        v.events = stat_get(t->events);
        v.total = stat_get(t->total);
        f(&v, arg);
    }
    histograms_each(s->histograms, f, arg);
    return false;
}

/* ---------------- text ---------------- */

static void add_value(struct buf *out, struct stat *st, union number v)
{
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
    struct vars_cache *cache; /* if `out` is its text */
};

/* Escapes whatever a reader may take for the end of a line, or a terminal for a command. */
static void add_as_one_line(struct buf *out, const char *text)
{
    for (const uint8_t *p = (const uint8_t *)text; *p; p++) {
        bool is_c1_control = p[0] == 0xc2 && p[1] >= 0x80 && p[1] <= 0x9f;
        bool is_separator = p[0] == 0xe2 && p[1] == 0x80 && (p[2] == 0xa8 || p[2] == 0xa9);
        if (*p == '\n') {
            buf_adds(out, "\\n");
        } else if ((*p < ' ' && *p != '\t') || *p == 0x7f) {
            buf_addf(out, "\\u%04x", *p);
        } else if (is_c1_control) {
            buf_addf(out, "\\u%04x", p[1]);
            p++;
        } else if (is_separator) {
            buf_addf(out, "\\u20%02x", p[2] & 0x3f);
            p += 2;
        } else {
            buf_addc(out, (char)*p);
        }
    }
}

static void write_line(struct stat *st, void *listing)
{
    struct listing *l = listing;
    if (l->has_items) buf_addc(l->out, '\n');
    l->has_items = true;
    buf_add(l->out, st->name, st->name_len);
    buf_addc(l->out, ' ');
    if (st->kind == KIND_STRING) {
        add_as_one_line(l->out, st->string);
        return;
    }

    size_t offset = l->out->len;
    union number value = value_of(st);
    add_value(l->out, st, value);
    struct vars_cache *c = l->cache;
    if (!c) return;
    ARRAY_GROW(c->numbers, c->n_numbers + 1, c->cap_numbers);
    c->numbers[c->n_numbers++] = (struct vars_number){ st, value, (uint32_t)offset, (uint32_t)(l->out->len - offset) };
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
        add_value(l->out, st, value_of(st));
}

static void write_series_name(struct stat *st, void *listing)
{
    struct listing *l = listing;
    if (!st->tracked) return;
    if (l->has_items) buf_addc(l->out, ',');
    l->has_items = true;
    text_json_string(l->out, st->by_name.key, true);
}

/* Overwrites the numbers that have changed. Returns false if one of them has another length now. */
static bool update_numbers(struct vars_cache *c)
{
    size_t end = c->text.len;
    for (uint32_t i = 0; i < c->n_numbers; i++) {
        struct vars_number *n = &c->numbers[i];
        union number value = value_of(n->stat);
        if (value.i == n->shown.i) continue;

        add_value(&c->text, n->stat, value); /* the space after the text serves as a scratch buffer */
        if (c->text.len - end != n->len) return false;
        memcpy(c->text.data + n->offset, c->text.data + end, n->len);
        c->text.len = end;
        n->shown = value;
    }
    return true;
}

static const struct buf *current_vars(struct stats *s)
{
    struct vars_cache *c = &s->vars;
    if (c->is_valid && update_numbers(c)) return &c->text;

    buf_reset(&c->text);
    c->n_numbers = 0;
    struct listing l = { .out = &c->text, .cache = c };
    bool more = visit_batch(s, &(struct stats_cursor){ 0 }, BATCH_BYTES, write_line, &l);
    assert(!more);
    c->is_valid = true;
    return &c->text;
}

bool stats_write(struct stats *s, enum stats_format format, struct stats_cursor *c, struct buf *out)
{
    if (format == STATS_VARS && !c->has_begun && s->text_bytes < BATCH_BYTES) {
        const struct buf *text = current_vars(s);
        buf_add(out, text->data, text->len);
        return false;
    }

    struct listing l = { .out = out, .has_items = c->has_items, .pretty = format == STATS_PRETTY_JSON };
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
