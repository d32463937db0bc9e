#include "core/thrift/encoder.h"

#include "core/base/err.h"
#include "core/thrift/value.h"

void tencoder_begin(struct tencoder *e, const struct tdesc *d, const void *obj, struct buf *out)
{
    e->stack[e->depth++] = (struct tencoder_frame){ .desc = d, .obj = obj };
    buf_add_str(out, e->syntax->struct_begin);
}

static bool is_lazy(const struct tencoder *e, const struct tfield *f, const void *obj)
{
    return tfield_at(f, obj) == e->lazy.field;
}

static uint32_t element_count(const struct tencoder *e, const struct tfield *f, const void *obj)
{
    if (!ttype_is_container(f->type.type)) return 0;
    return is_lazy(e, f, obj) ? e->lazy.n : *tfield_count(f, obj);
}

/* Writes a scalar, or enters a struct. */
static int begin_value(struct tencoder *e, const struct ttypedesc *t, const void *value, struct buf *out)
{
    if (t->type != TT_STRUCT || e->depth == TENCODER_DEPTH) return e->syntax->write_value(out, t, value, e->flags);
    tencoder_begin(e, t->st, value, out);
    return 0;
}

/* Begins the next field that is written, or leaves the struct after its last one. */
static int begin_next_field(struct tencoder *e, struct tencoder_frame *at, struct buf *out)
{
    const struct tsyntax *syntax = e->syntax;
    for (; at->field < at->desc->n_fields; at->field++) {
        const struct tfield *f = &at->desc->fields[at->field];
        if (!tfield_is_set(f, at->obj) && !(syntax->shows_unset && syntax->shows_unset(at->desc, f, e->flags)))
            continue;

        syntax->begin_field(out, f, !at->has_fields);
        at->in_field = at->has_fields = true;
        at->element = 0;
        if (!ttype_is_container(f->type.type)) return begin_value(e, &f->type, tfield_value(f, at->obj), out);
        syntax->begin_container(out, &f->type, element_count(e, f, at->obj));
        return 0;
    }

    buf_add_str(out, syntax->struct_end);
    e->depth--;
    return at->desc->is_union && tdesc_count_set(at->desc, at->obj) != 1 ? ERR_INVALID : 0;
}

/* Begins the next element of the current field, or ends the field after its last one. */
static int continue_field(struct tencoder *e, struct tencoder_frame *at, struct buf *out)
{
    const struct tsyntax *syntax = e->syntax;
    const struct tfield *f = &at->desc->fields[at->field];
    const struct ttypedesc *t = &f->type;
    if (at->element == element_count(e, f, at->obj)) {
        if (ttype_is_container(t->type)) buf_add_str(out, t->key ? syntax->map_end : syntax->list_end);
        buf_add_str(out, syntax->field_end);
        at->in_field = false;
        at->field++;
        return 0;
    }

    uint32_t i = at->element++;
    if (i || !t->key) buf_add_str(out, i ? syntax->next_element : syntax->first_element);
    if (t->key) {
        int err = syntax->write_value(out, t->key, (const struct str *)*tfield_keys(f, at->obj) + i, e->flags);
        if (err) return err;
        buf_add_str(out, syntax->after_key);
    }
    if (!is_lazy(e, f, at->obj))
        return begin_value(e, t->elem, (const char *)*tfield_array(f, at->obj) + i * ttype_size(t->elem), out);

    struct arena scratch = { 0 };
    int err = syntax->write_value(out, t->elem, e->lazy.element(e->lazy.source, i, &scratch), e->flags);
    arena_release(&scratch);
    return err;
}

int tencoder_continue(struct tencoder *e, struct buf *out, size_t until)
{
    while (e->depth && out->len < until) {
        struct tencoder_frame *at = &e->stack[e->depth - 1];
        int err = at->in_field ? continue_field(e, at, out) : begin_next_field(e, at, out);
        if (err) return err;
    }
    return e->depth > 0;
}
