#include "admin/api/rpc/query.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/json/jsonin.h"
#include "net/url.h"

struct param {
    struct str name, value;
    bool used;
};

struct params {
    struct param *v;
    uint32_t n;
    struct arena arena;
};

/* Whether the name means something else in every call, and is skipped here. */
static bool query_is_option(struct str name)
{
    return str_eq(name, STR("dryRun")) || str_eq(name, STR("revision")) || str_eq(name, STR("stale")) ||
           str_eq(name, STR("consent"));
}

/* ---------------- parameters ---------------- */

static int decode(struct str text, struct arena *a, struct str *ret)
{
    struct buf b = { 0 };
    int err = url_decode(text, &b, true);
    *ret = buf_take(&b, a);
    return err;
}

static int parse(struct str query, struct params *p)
{
    p->v = ARENA_ARRAY(&p->arena, struct param, LIMIT_QUERY_PARAMETERS);
    while (query.n) {
        if (p->n == LIMIT_QUERY_PARAMETERS) return ERR_TOO_BIG;
        struct str value = str_cut(&query, '&'), name = str_cut(&value, '=');
        if (!name.n) continue;
        struct param *new = &p->v[p->n];
        if (decode(name, &p->arena, &new->name) || decode(value, &p->arena, &new->value)) return ERR_MALFORMED;
        if (!query_is_option(new->name)) p->n++;
    }
    return 0;
}

/* The next parameter with this name, which now counts as used. */
static const struct param *take(struct params *p, struct str name)
{
    for (uint32_t i = 0; i < p->n; i++)
        if (!p->v[i].used && str_eq(p->v[i].name, name)) {
            p->v[i].used = true;
            return &p->v[i];
        }
    return NULL;
}

/* Whether there are parameters for members of it. */
static bool has_members(const struct params *p, struct str name)
{
    for (uint32_t i = 0; i < p->n; i++) {
        struct str s = p->v[i].name;
        if (s.n > name.n && s.p[name.n] == '.' && memcmp(s.p, name.p, name.n) == 0) return true;
    }
    return false;
}

/* ---------------- values ---------------- */

static bool is_json(struct str s)
{
    struct jsonin in = { .p = (const uint8_t *)s.p, .end = (const uint8_t *)s.p + s.n };
    return s.n && (*s.p == '{' || *s.p == '[') && jsonin_skip(&in) == 0 && jsonin_end(&in) == 0;
}

/* What cannot be a value of this type is written as a string, so that the reader of the JSON complains. */
static void write_value(const struct ttypedesc *t, struct str s, struct buf *out)
{
    double number;
    bool is_number = t->type != TT_STRING && !t->en && text_parse_double(s, &number);
    bool is_bool = t->type == TT_BOOL && (str_eq(s, STR("true")) || str_eq(s, STR("false")));
    if (is_number || is_bool || (t->type != TT_STRING && is_json(s)))
        buf_add_str(out, s);
    else
        text_json_string(out, s, false);
}

static void write_list(const struct ttypedesc *elem, const struct param *first, struct params *p, struct buf *out)
{
    if (*first->value.p == '[' && is_json(first->value)) {
        buf_add_str(out, first->value);
        return;
    }
    char separator = '[';
    for (const struct param *i = first; i; i = take(p, first->name)) {
        buf_addc(out, separator);
        write_value(elem, i->value, out);
        separator = ',';
    }
    buf_addc(out, ']');
}

/* ---------------- structs ---------------- */

static void write_members(const struct tdesc *d, struct str prefix, struct params *p, struct buf *out);

/* Writes the value of a field, if there is a parameter for it. */
static bool write_field(const struct tfield *f, struct str name, struct params *p, struct buf *out)
{
    const struct param *i = take(p, name);
    bool is_list = f->type.type == TT_LIST || f->type.type == TT_SET;
    if (i && is_list) {
        write_list(f->type.elem, i, p, out);
    } else if (i) {
        write_value(&f->type, i->value, out);
    } else if (f->type.type == TT_STRUCT && has_members(p, name)) {
        write_members(f->type.st, arena_strf(&p->arena, "%.*s.", STR_ARG(name)), p, out);
    } else {
        return false;
    }
    return true;
}

static void write_members(const struct tdesc *d, struct str prefix, struct params *p, struct buf *out)
{
    bool any = false;
    buf_addc(out, '{');
    for (uint16_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        size_t before = out->len;
        buf_addf(out, "%s\"%s\":", any ? "," : "", f->name);
        if (write_field(f, arena_strf(&p->arena, "%.*s%s", STR_ARG(prefix), f->name), p, out))
            any = true;
        else
            out->len = before;
    }
    buf_addc(out, '}');
}

const struct tdesc *query_subject(const struct tdesc *args)
{
    bool is_struct = args->n_fields == 1 && args->fields[0].type.type == TT_STRUCT;
    return is_struct ? args->fields[0].type.st : args;
}

static void write_args(const struct tdesc *args, struct params *p, struct buf *out)
{
    const struct tdesc *subject = query_subject(args);
    struct str name = args->n_fields ? str_c(args->fields[0].name) : STR("");
    bool named = has_members(p, name);
    for (uint32_t i = 0; i < p->n; i++) named = named || str_eq(p->v[i].name, name);
    if (subject == args || named) {
        write_members(args, STR(""), p, out);
        return;
    }
    buf_addf(out, "{\"%s\":", args->fields[0].name);
    write_members(subject, STR(""), p, out);
    buf_addc(out, '}');
}

static bool was_used(const struct params *p, struct str name)
{
    for (uint32_t i = 0; i < p->n; i++)
        if (p->v[i].used && str_eq(p->v[i].name, name)) return true;
    return false;
}

int query_to_json(const struct tdesc *args, struct str query, struct buf *out, struct buf *why)
{
    struct params p = { 0 };
    int err = parse(query, &p);
    if (err)
        buf_adds(why,
                 err == ERR_TOO_BIG ? "There are too many parameters." : "The query has an invalid percent escape.");
    if (!err) write_args(args, &p, out);
    for (uint32_t i = 0; i < p.n && !err; i++) {
        if (p.v[i].used || str_eq(p.v[i].name, STR("_"))) continue; /* clients add "_" to bypass caches */
        buf_addf(why, "Parameter %.*s is %s.", STR_ARG(p.v[i].name),
                 was_used(&p, p.v[i].name) ? "given twice" : "unknown");
        err = ERR_INVALID;
    }
    arena_release(&p.arena);
    return err ? ERR_INVALID : 0;
}
