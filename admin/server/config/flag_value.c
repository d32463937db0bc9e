/* The values of flags: from text to the types of enum flag_kind, and what their rules allow. */
#include "admin/server/config/flag_table.h"

#include "core/base/err.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>

struct unit {
    const char *name;
    int64_t factor;
};
static const struct unit time_units[] = { { "ns", 1 },
                                          { "us", 1000 },
                                          { "ms", 1000000 },
                                          { "secs", 1000000000 },
                                          { "mins", 60000000000 },
                                          { "hrs", 3600000000000 },
                                          { "days", 86400000000000 },
                                          { NULL, 0 } };
/* In bits, since some of them are smaller than a byte. */
static const struct unit data_units[] = {
    { "BITS", 1 },
    { "Kb", 1 << 10 },
    { "Mb", 1 << 20 },
    { "Gb", 1 << 30 },
    { "BYTES", 8 },
    { "KB", INT64_C(8) << 10 },
    { "MB", INT64_C(8) << 20 },
    { "GB", INT64_C(8) << 30 },
    { "TB", INT64_C(8) << 40 },
    { "PB", INT64_C(8) << 50 },
    { NULL, 0 },
};

static int read_integer(const char *z, int64_t min, int64_t max, int64_t *ret)
{
    char *end;
    errno = 0;
    long long v = strtoll(z, &end, 10);
    if (errno || end == z || *end || isspace((unsigned char)*z) || v < min || v > max) return ERR_INVALID;
    *ret = v;
    return 0;
}

static int read_amount(const char *z, const struct unit *units, int64_t *ret)
{
    size_t digits = strspn(z, "0123456789");
    if (!digits || digits > 19) return ERR_INVALID;
    errno = 0;
    long long v = strtoll(z, NULL, 10);
    if (errno) return ERR_INVALID;
    for (; units->name; units++) {
        if (strcmp(z + digits, units->name) != 0) continue;
        int64_t product;
        if (__builtin_mul_overflow((int64_t)v, units->factor, &product)) return ERR_INVALID;
        *ret = product;
        return 0;
    }
    return ERR_INVALID;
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
    for (const char *c = choices; *c;) {
        uint32_t n = (uint32_t)strcspn(c, "|");
        if (n == text.n && strncasecmp(c, text.p, n) == 0) return (struct str){ c, n };
        c += n + (c[n] == '|');
    }
    return (struct str){ 0 };
}

static bool is_hostport(struct str s)
{
    const char *colon = memrchr(s.p, ':', s.n);
    if (!colon) return false;
    struct str port = { colon + 1, (uint32_t)(s.p + s.n - colon - 1) };
    if (port.n == 1 && port.p[0] == '*') return true;
    char z[8];
    if (port.n == 0 || port.n >= sizeof(z) || !isdigit((unsigned char)port.p[0])) return false;
    memcpy(z, port.p, port.n);
    z[port.n] = 0;
    int64_t v;
    return read_integer(z, 0, 65535, &v) == 0;
}

static bool is_param(struct str s)
{
    const char *eq = memchr(s.p, '=', s.n);
    return eq && eq > s.p;
}

static bool is_volume(struct str s)
{
    const char *a = memchr(s.p, ':', s.n);
    const char *b = a ? memchr(a + 1, ':', (size_t)(s.p + s.n - a - 1)) : NULL;
    if (!b || a == s.p || b == a + 1) return false;
    struct str mode = { b + 1, (uint32_t)(s.p + s.n - b - 1) };
    return find_choice("rw|ro", mode).p != NULL;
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
    for (const char *p = text.p, *end = text.p + text.n; p <= end;) {
        const char *comma = memchr(p, ',', (size_t)(end - p));
        if (!comma) comma = end;
        struct str item = str_trim((struct str){ p, (uint32_t)(comma - p) });
        p = comma + 1;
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
    v->text = arena_str(&f->arena, (struct str){ buf_cstr(&joined), (uint32_t)joined.len });
    buf_release(&joined);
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
        return read_double(z, &v->d);
    case KIND_TIME:
        return read_amount(z, time_units, &v->i);
    case KIND_DATA:
        if (read_amount(z, data_units, &v->i) != 0) return ERR_INVALID;
        v->i = v->i / 8 + (v->i % 8 != 0);
        return 0;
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
        return "a time like 30secs (units: ns us ms secs mins hrs days)";
    case KIND_DATA:
        return "an amount like 512KB (units: BITS Kb Mb Gb BYTES KB MB GB TB PB)";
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

static bool zero_or_less(const struct flag *fl, const struct flag_value *v, bool zero_too)
{
    if (fl->kind == KIND_DOUBLE) return zero_too ? v->d <= 0 : v->d < 0;
    return zero_too ? v->i <= 0 : v->i < 0;
}

const char *flag_broken_rule(const struct flag *fl, const struct flag_value *v)
{
    switch (fl->rule) {
    case RULE_REQUIRED:
        return v->text.n ? NULL : "must not be empty";
    case RULE_POSITIVE:
        return zero_or_less(fl, v, true) ? "must be greater than 0" : NULL;
    case RULE_NOT_NEGATIVE:
        return zero_or_less(fl, v, false) ? "must not be negative" : NULL;
    case RULE_PORT:
        return v->i < 0 || v->i > 65535 ? "must be a port, 0 to 65535" : NULL;
    default:
        return NULL;
    }
}
