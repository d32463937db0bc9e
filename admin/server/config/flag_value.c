/* The values of flags: from text to the types of enum flag_kind, and what their rules allow. */
#include "admin/server/config/flag_table.h"

#include "core/base/err.h"
#include "core/base/quantity.h"
#include "core/base/text.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>

static int read_integer(const char *z, int64_t min, int64_t max, int64_t *ret)
{
    char *end;
    errno = 0;
    long long v = strtoll(z, &end, 10);
    if (errno || end == z || *end || isspace((unsigned char)*z) || v < min || v > max) return ERR_INVALID;
    *ret = v;
    return 0;
}

static int read_nanoseconds(struct str text, int64_t *ret)
{
    double ms;
    if (!quantity_duration(text, QUANTITY_MS, QUANTITY_UNIT_REQUIRED, &ms) || ms >= 9223372036854.0) return ERR_INVALID;
    *ret = (int64_t)ms * 1000000 + llround((ms - floor(ms)) * 1e6);
    return 0;
}

bool flag_counts_bits(struct str text)
{
    if (text.n > 4 && memcmp(text.p + text.n - 4, "BITS", 4) == 0) return true;
    return text.n > 2 && text.p[text.n - 1] == 'b' && strchr("KMG", text.p[text.n - 2]);
}

static int read_bytes(struct str text, int64_t *ret)
{
    double v;
    bool bits = flag_counts_bits(text);
    if (bits && text.p[text.n - 1] == 'S') text.n -= 3; /* BITS becomes B */
    if (!quantity_size(text, QUANTITY_BYTES, QUANTITY_UNIT_REQUIRED, &v) || v >= 0x1p60) return ERR_INVALID;
    *ret = (int64_t)ceil(bits ? v / 8 : v);
    return 0;
}

static int read_double(const char *z, double *ret)
{
    char *end;
    double v = strtod(z, &end);
    if (end == z || *end || isspace((unsigned char)*z) || !isfinite(v)) return ERR_INVALID;
    *ret = v;
    return 0;
}

int flag_read_bool(const char *z, bool *ret)
{
    bool yes = strcasecmp(z, "true") == 0;
    if (!yes && strcasecmp(z, "false") != 0) return ERR_INVALID;
    *ret = yes;
    return 0;
}

/* The choice that text names, in any case, as it is spelled in the table; unset if none. */
static struct str find_choice(const char *choices, struct str text)
{
    for (struct str rest = str_c(choices); rest.n;) {
        struct str choice = str_cut(&rest, '|');
        if (str_eq_nocase(choice, text)) return choice;
    }
    return (struct str){ 0 };
}

static bool is_hostport(struct str s)
{
    const char *colon = memrchr(s.p, ':', s.n);
    if (!colon) return false;
    struct str port = { colon + 1, (uint32_t)(s.p + s.n - colon - 1) };
    if (port.n == 1 && port.p[0] == '*') return true;
    int64_t v;
    return port.n > 0 && port.n < 8 && isdigit((unsigned char)port.p[0]) && text_parse_i64(port, &v) && v <= 65535;
}

static bool is_param(struct str s)
{
    const char *eq = memchr(s.p, '=', s.n);
    return eq && eq > s.p;
}

static bool is_volume(struct str s)
{
    struct str host = str_cut(&s, ':'), container = str_cut(&s, ':');
    return host.n && container.n && find_choice("rw|ro", s).p;
}

static int check_item(const struct flag *fl, struct str *item)
{
    switch (fl->kind) {
    case KIND_ENUMS:
        *item = find_choice(fl->choices, *item);
        return item->p ? 0 : ERR_INVALID;
    case KIND_HOSTPORTS:
        return is_hostport(*item) ? 0 : ERR_INVALID;
    case KIND_PARAMS:
        return is_param(*item) ? 0 : ERR_INVALID;
    case KIND_VOLUMES:
        return is_volume(*item) ? 0 : ERR_INVALID;
    default:
        return 0;
    }
}

/* Adds the comma-separated items of text to the list, and to the value's text. Empty items are dropped. */
static int add_items(struct flags *f, const struct flag *fl, struct flag_value *v, struct str text)
{
    uint32_t room = v->list.n + 1;
    for (uint32_t i = 0; i < text.n; i++) room += text.p[i] == ',';
    struct str *items = ARENA_ARRAY(&f->arena, struct str, room);
    if (v->list.n) memcpy(items, v->list.v, v->list.n * sizeof(*items));
    uint32_t n = v->list.n;
    struct buf joined = { 0 };
    if (v->text.p && n) buf_add_str(&joined, v->text);
    while (text.n) {
        struct str item = str_trim(str_cut(&text, ','));
        if (!item.n) continue;
        if (check_item(fl, &item) != 0) {
            buf_release(&joined);
            return ERR_INVALID;
        }
        if (joined.len) buf_addc(&joined, ',');
        buf_add_str(&joined, item);
        items[n++] = arena_str(&f->arena, item);
    }
    v->list.v = items;
    v->list.n = n;
    v->text = buf_take(&joined, &f->arena);
    return 0;
}

static int read_scalar(struct flags *f, const struct flag *fl, struct flag_value *v, struct str text)
{
    v->text = arena_str(&f->arena, text);
    const char *z = v->text.p;
    if (strlen(z) != text.n) return ERR_INVALID;
    switch (fl->kind) {
    case KIND_BOOL:
        return flag_read_bool(z, &v->b);
    case KIND_INT:
        return read_integer(z, INT32_MIN, INT32_MAX, &v->i);
    case KIND_LONG:
        return read_integer(z, INT64_MIN, INT64_MAX, &v->i);
    case KIND_DOUBLE:
        if (fl == &flag_table[FLAG_thermos_executor_cpu] && quantity_cpus(text, &v->d)) return 0;
        return read_double(z, &v->d);
    case KIND_TIME:
        return read_nanoseconds(text, &v->i);
    case KIND_DATA:
        return read_bytes(text, &v->i);
    case KIND_ENUM:
        v->text = arena_str(&f->arena, find_choice(fl->choices, text));
        return v->text.p ? 0 : ERR_INVALID;
    default:
        return 0;
    }
}

int flag_read(struct flags *f, const struct flag *fl, struct flag_value *v, struct str text)
{
    return flag_is_list(fl) ? add_items(f, fl, v, text) : read_scalar(f, fl, v, text);
}

const char *flag_expects(const struct flag *fl)
{
    switch (fl->kind) {
    case KIND_BOOL:
        return "true or false";
    case KIND_INT:
    case KIND_LONG:
        return "an integer";
    case KIND_DOUBLE:
        return "a number";
    case KIND_TIME:
        return "a duration with a unit, such as 30secs or 1m30s";
    case KIND_DATA:
        return "a size with a unit, such as 512KB or 1.5G";
    case KIND_ENUM:
    case KIND_ENUMS:
        return fl->choices;
    case KIND_HOSTPORTS:
        return "host:port,...";
    case KIND_PARAMS:
        return "name=value,...";
    case KIND_VOLUMES:
        return "host:container:rw|ro,...";
    default:
        return "a text";
    }
}

const char *flag_broken_rule(const struct flag *fl, const struct flag_value *v)
{
    double number = fl->kind == KIND_DOUBLE ? v->d : (double)v->i; /* for its sign */
    switch (fl->rule) {
    case RULE_REQUIRED:
        return v->text.n ? NULL : "must not be empty";
    case RULE_POSITIVE:
        return number <= 0 ? "must be greater than 0" : NULL;
    case RULE_NOT_NEGATIVE:
        return number < 0 ? "must not be negative" : NULL;
    case RULE_PORT:
        return v->i < 0 || v->i > 65535 ? "must be a port, 0 to 65535" : NULL;
    default:
        return NULL;
    }
}
