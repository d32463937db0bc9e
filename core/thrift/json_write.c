/* Writes plain JSON. */
#include "core/thrift/value.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/thrift/encoder.h"

void json_write_string(struct buf *out, struct str s, int flags)
{
    text_json_string(out, s, flags & JSON_GSON);
}

static int write_struct(struct buf *out, const struct tdesc *d, const void *obj, int flags);

static void write_integer(struct buf *out, const struct ttypedesc *t, int64_t v, int flags)
{
    bool is_simple = flags & JSON_SIMPLE;
    const char *name = t->en && !is_simple ? tenum_name(t->en, (int32_t)v) : NULL;
    if (name) {
        buf_addc(out, '"');
        buf_adds(out, name);
        buf_addc(out, '"');
    } else if (t->type == TT_BOOL && !is_simple) {
        buf_adds(out, v ? "true" : "false");
    } else {
        text_i64(out, v);
    }
}

static int write_string(struct buf *out, struct str s, bool is_binary, int flags)
{
    if (s.n > LIMIT_CODEC_STRING_BYTES) return ERR_TOO_BIG;
    if (!is_binary) {
        json_write_string(out, s, flags);
        return 0;
    }
    buf_addc(out, '"');
    text_base64(out, s, true);
    buf_addc(out, '"');
    return 0;
}

static int write_long_string(struct buf *out, const struct long_str *s, int flags)
{
    struct arena a = { 0 };
    int err = write_string(out, long_str_join(*s, &a), false, flags);
    arena_release(&a);
    return err;
}

/* v points to the value, also if it is a struct. */
static int write_value(struct buf *out, const struct ttypedesc *t, const void *v, int flags)
{
    if (t->type == TT_STRUCT) return write_struct(out, t->st, v, flags);
    if (t->is_long) return write_long_string(out, v, flags);
    if (t->type == TT_STRING) return write_string(out, *(const struct str *)v, t->is_binary, flags);

    if (t->type != TT_DOUBLE)
        write_integer(out, t, tvalue_integer(t, v), flags);
    else if (*(const double *)v - *(const double *)v == 0)
        java_double(out, *(const double *)v);
    else
        buf_adds(out, "null");
    return 0;
}

static void begin_field(struct buf *out, const struct tfield *f, bool is_first)
{
    if (!is_first) buf_addc(out, ',');
    buf_addc(out, '"');
    buf_adds(out, f->name);
    buf_add(out, "\":", 2);
}

static void begin_container(struct buf *out, const struct ttypedesc *t, uint32_t n)
{
    (void)n;
    buf_addc(out, t->key ? '{' : '[');
}

static int write_container(struct buf *out, const struct tfield *f, const void *obj, int flags)
{
    const struct ttypedesc *t = &f->type;
    const struct str *keys = t->key ? *tfield_keys(f, obj) : NULL;
    const char *v = *tfield_array(f, obj);
    size_t size = ttype_size(t->elem);
    uint32_t n = *tfield_count(f, obj);
    if (n > LIMIT_CODEC_ELEMENTS) return ERR_TOO_BIG;
    begin_container(out, t, n);
    for (uint32_t i = 0; i < n; i++) {
        if (i) buf_addc(out, ',');
        int err = keys ? write_string(out, keys[i], false, flags) : 0;
        if (err == 0 && keys) buf_addc(out, ':');
        if (err == 0) err = write_value(out, t->elem, v + i * size, flags);
        if (err) return err;
    }
    buf_addc(out, t->key ? '}' : ']');
    return 0;
}

/* Gson writes the fields of Java objects, in which a primitive always has a value. */
static bool is_shown_unset(const struct tdesc *d, const struct tfield *f, int flags)
{
    bool primitive =
        !f->type.en && f->type.type != TT_STRING && f->type.type != TT_STRUCT && !ttype_is_container(f->type.type);
    return (flags & JSON_GSON) && primitive && !d->is_union;
}

/* ramMb becomes RAM_MB. */
static void write_constant_name(struct buf *out, const char *name)
{
    for (; *name; name++) {
        bool upper = *name >= 'A' && *name <= 'Z';
        if (upper) buf_addc(out, '_');
        buf_addc(out, upper ? *name : (char)(*name - 'a' + 'A'));
    }
}

static int write_keyed_union(struct buf *out, const struct tdesc *d, const void *obj, int flags)
{
    const struct tfield *f = d->fields;
    if (tdesc_count_set(d, obj) != 1) return ERR_INVALID;
    while (!tfield_is_set(f, obj)) f++;
    buf_adds(out, flags & JSON_UNION_KEY ? "{\"key\":\"" : "{\"setField\":\"");
    write_constant_name(out, f->name);
    buf_adds(out, "\",\"value\":");
    int err = ttype_is_container(f->type.type) ? write_container(out, f, obj, flags)
                                               : write_value(out, &f->type, tfield_value(f, obj), flags);
    buf_addc(out, '}');
    return err;
}

static int write_struct(struct buf *out, const struct tdesc *d, const void *obj, int flags)
{
    if (d->is_union && (flags & (JSON_UNION_KEY | JSON_UNION_SET_FIELD))) return write_keyed_union(out, d, obj, flags);
    unsigned written = 0;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!tfield_is_set(f, obj) && !is_shown_unset(d, f, flags)) continue;
        begin_field(out, f, written++ == 0);
        const void *v = tfield_value(f, obj);
        int err = ttype_is_container(f->type.type) ? write_container(out, f, obj, flags)
                                                   : write_value(out, &f->type, v, flags);
        if (err) return err;
    }
    buf_addc(out, '}');
    return d->is_union && written != 1 ? ERR_INVALID : 0;
}

int json_write(struct buf *out, const struct tdesc *d, const void *obj, int flags)
{
    size_t start = out->len;
    int err = write_struct(out, d, obj, flags);
    if (err < 0) out->len = start;
    return err;
}

const struct tsyntax json_syntax = {
    .struct_begin = { "{", 1 },
    .struct_end = { "}", 1 },
    .list_end = { "]", 1 },
    .map_end = { "}", 1 },
    .next_element = { ",", 1 },
    .after_key = { ":", 1 },
    .shows_unset = is_shown_unset,
    .begin_field = begin_field,
    .begin_container = begin_container,
    .write_value = write_value,
};
