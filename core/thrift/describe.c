/* Values as text for messages. */
#include "core/thrift/value.h"

#include "core/base/text.h"

static void write_struct(struct buf *out, const struct tdesc *d, const void *obj);

/* v points to the value, also if it is a struct. */
static void write_value(struct buf *out, const struct ttypedesc *t, const void *v)
{
    const char *name = t->en ? tenum_name(t->en, *(const int32_t *)v) : NULL;
    struct arena a = { 0 };
    if (name)
        buf_adds(out, name);
    else if (t->type == TT_BOOL)
        buf_adds(out, *(const bool *)v ? "true" : "false");
    else if (t->type == TT_DOUBLE)
        java_double(out, *(const double *)v);
    else if (t->type == TT_STRING)
        buf_add_str(out, tvalue_str(t, v, &a));
    else if (t->type == TT_STRUCT)
        write_struct(out, t->st, v);
    else
        text_i64(out, tvalue_integer(t, v));
    arena_release(&a);
}

static void write_container(struct buf *out, const struct tfield *f, const void *obj)
{
    const struct ttypedesc *t = &f->type;
    const struct str *keys = t->key ? *tfield_keys(f, obj) : NULL;
    const char *v = *tfield_array(f, obj);
    buf_addc(out, t->key ? '{' : '[');
    for (uint32_t i = 0; i < *tfield_count(f, obj); i++) {
        if (i) buf_adds(out, ", ");
        if (keys) buf_add_str(out, keys[i]);
        if (keys) buf_addc(out, '=');
        write_value(out, t->elem, v + i * ttype_size(t->elem));
    }
    buf_addc(out, t->key ? '}' : ']');
}

static void write_field(struct buf *out, const struct tfield *f, const void *obj)
{
    buf_addf(out, "%s:", f->name);
    if (!tfield_is_set(f, obj))
        buf_adds(out, "null");
    else if (ttype_is_container(f->type.type))
        write_container(out, f, obj);
    else
        write_value(out, &f->type, tfield_value(f, obj));
}

static void write_struct(struct buf *out, const struct tdesc *d, const void *obj)
{
    bool any = false;
    buf_addf(out, d->is_union ? "<%s " : "%s(", d->name);
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!tfield_is_set(f, obj) && (f->optional || d->is_union)) continue;
        if (any) buf_adds(out, ", ");
        any = true;
        write_field(out, f, obj);
    }
    buf_addc(out, d->is_union ? '>' : ')');
}

struct str thrift_describe(const struct tdesc *d, const void *obj, struct arena *a)
{
    struct buf b = { 0 };
    write_struct(&b, d, obj);
    return buf_take(&b, a);
}
