#include "core/thrift/value.h"

#include "core/base/err.h"

#include <assert.h>
#include <stdlib.h>

const char *tenum_name(const struct tenum *e, int32_t value)
{
    for (uint32_t i = 0; i < e->n; i++)
        if (e->values[i] == value) return e->names[i];
    return NULL;
}

int tenum_value(const struct tenum *e, struct str name, int32_t *ret_value)
{
    for (uint32_t i = 0; i < e->n; i++) {
        if (!str_eq(name, str_c(e->names[i]))) continue;
        *ret_value = e->values[i];
        return 0;
    }
    return ERR_NOT_FOUND;
}

const struct tfield *tdesc_field_by_id(const struct tdesc *d, int32_t id, uint32_t *at)
{
    for (uint32_t left = d->n_fields, k = *at; left > 0; left--) {
        const struct tfield *f = &d->fields[k];
        if (++k == d->n_fields) k = 0;
        if (f->id != id) continue;
        *at = k;
        return f;
    }
    return NULL;
}

const struct tfield *tdesc_field_by_name(const struct tdesc *d, struct str name, uint32_t *at)
{
    for (uint32_t i = 0; i < d->n_fields; i++) {
        uint32_t k = *at + i < d->n_fields ? *at + i : *at + i - d->n_fields;
        const struct tfield *f = &d->fields[k];
        if (f->name_len != name.n || memcmp(f->name, name.p, name.n) != 0) continue;
        *at = k + 1 < d->n_fields ? k + 1 : 0;
        return f;
    }
    return NULL;
}

unsigned tdesc_count_set(const struct tdesc *d, const void *obj)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < d->n_fields; i++) n += tfield_is_set(&d->fields[i], obj);
    return n;
}

size_t ttype_size(const struct ttypedesc *t)
{
    switch (t->type) {
    case TT_BOOL:
        return sizeof(bool);
    case TT_I8:
        return sizeof(int8_t);
    case TT_I16:
        return sizeof(int16_t);
    case TT_I32:
        return sizeof(int32_t);
    case TT_I64:
        return sizeof(int64_t);
    case TT_DOUBLE:
        return sizeof(double);
    case TT_STRING:
        return sizeof(struct str);
    case TT_STRUCT:
        return t->st->size;
    case TT_STOP:
    case TT_MAP:
    case TT_SET:
    case TT_LIST:
        break;
    }
    abort(); /* unreachable: the generator refuses containers of containers */
}

int decode_finish(const struct tdesc *d, void *obj, struct arena *a)
{
    if (d->is_union) return tdesc_count_set(d, obj) > 1 ? ERR_MALFORMED : 0;
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!f->set_default || tfield_is_set(f, obj)) continue;
        if (!f->set_default(obj, a)) return ERR_TOO_BIG;
    }
    return 0;
}

/* ---------------- order ---------------- */

#define COMPARE(x, y) (((x) > (y)) - ((x) < (y)))

/* By value, then by bits, so that 0.0 and -0.0 differ, as their encodings do. */
static int compare_doubles(const void *x, const void *y)
{
    double a, b;
    uint64_t abits, bbits;
    memcpy(&a, x, sizeof(a));
    memcpy(&b, y, sizeof(b));
    memcpy(&abits, x, sizeof(abits));
    memcpy(&bbits, y, sizeof(bbits));
    bool both_numbers = a == a && b == b;
    return both_numbers && a != b ? COMPARE(a, b) : COMPARE(abits, bbits);
}

/* x and y point to elements. */
static int compare_values(const struct ttypedesc *t, const void *x, const void *y)
{
    if (t->type == TT_STRUCT) return thrift_compare(t->st, x, y);
    if (t->is_long) return long_str_cmp(*(const struct long_str *)x, *(const struct long_str *)y);
    if (t->type == TT_STRING) return str_cmp(*(const struct str *)x, *(const struct str *)y);
    if (t->type == TT_DOUBLE) return compare_doubles(x, y);

    int64_t a = tvalue_integer(t, x), b = tvalue_integer(t, y);
    return COMPARE(a, b);
}

static int compare_arrays(const struct ttypedesc *t, const char *x, uint32_t nx, const char *y, uint32_t ny)
{
    size_t size = ttype_size(t);
    for (uint32_t i = 0; i < nx && i < ny; i++) {
        int c = compare_values(t, x + i * size, y + i * size);
        if (c) return c;
    }
    return COMPARE(nx, ny);
}

static int compare_fields(const struct tfield *f, const void *x, const void *y)
{
    bool has_x = tfield_is_set(f, x), has_y = tfield_is_set(f, y);
    if (!has_x || !has_y) return COMPARE(has_x, has_y);
    const struct ttypedesc *t = &f->type;
    if (t->type == TT_STRUCT) return thrift_compare(t->st, *tfield_array(f, x), *tfield_array(f, y));
    if (!ttype_is_container(t->type)) return compare_values(t, tfield_at(f, x), tfield_at(f, y));
    uint32_t nx = *tfield_count(f, x), ny = *tfield_count(f, y);
    int c = t->key ? compare_arrays(t->key, *tfield_keys(f, x), nx, *tfield_keys(f, y), ny) : 0;
    return c ? c : compare_arrays(t->elem, *tfield_array(f, x), nx, *tfield_array(f, y), ny);
}

int thrift_compare(const struct tdesc *d, const void *x, const void *y)
{
    if (x == y) return 0;
    for (uint32_t i = 0; i < d->n_fields; i++) {
        int c = compare_fields(&d->fields[i], x, y);
        if (c) return c;
    }
    return 0;
}

/* ---------------- storage form ---------------- */

static int compare_elements(const void *x, const void *y, void *type)
{
    return compare_values(type, x, y);
}

static bool is_strictly_sorted(const struct ttypedesc *t, const char *v, uint32_t n)
{
    size_t size = ttype_size(t);
    for (uint32_t i = 1; i < n; i++)
        if (compare_values(t, v + (i - 1) * size, v + i * size) >= 0) return false;
    return true;
}

static void sort_set(const struct ttypedesc *t, char *v, uint32_t *n)
{
    if (is_strictly_sorted(t, v, *n)) return;
    size_t size = ttype_size(t);
    qsort_r(v, *n, size, compare_elements, (void *)(uintptr_t)t);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < *n; i++) {
        if (compare_values(t, v + (kept - 1) * size, v + i * size) == 0) continue;
        if (kept != i) memcpy(v + kept * size, v + i * size, size);
        kept++;
    }
    *n = kept;
}

struct map_order {
    const struct ttypedesc *key;
    const char *keys;
    size_t key_size;
};

/* By key. Of equal keys the later one comes first and is kept. */
static int compare_entries(const void *x, const void *y, void *arg)
{
    const struct map_order *o = arg;
    uint32_t i = *(const uint32_t *)x, k = *(const uint32_t *)y;
    int c = compare_values(o->key, o->keys + i * o->key_size, o->keys + k * o->key_size);
    return c ? c : COMPARE(k, i);
}

static void sort_map(const struct ttypedesc *t, char *keys, char *values, uint32_t *n)
{
    if (is_strictly_sorted(t->key, keys, *n)) return;
    size_t ks = ttype_size(t->key), vs = ttype_size(t->elem);
    uint32_t *order = xmalloc(*n * sizeof(*order));
    char *old_keys = xmalloc(*n * ks), *old_values = xmalloc(*n * vs);
    memcpy(old_keys, keys, *n * ks);
    memcpy(old_values, values, *n * vs);
    for (uint32_t i = 0; i < *n; i++) order[i] = i;
    struct map_order o = { t->key, old_keys, ks };
    qsort_r(order, *n, sizeof(*order), compare_entries, &o);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < *n; i++) {
        const char *key = old_keys + order[i] * ks;
        if (kept && compare_values(t->key, keys + (kept - 1) * ks, key) == 0) continue;
        memcpy(keys + kept * ks, key, ks);
        memcpy(values + kept * vs, old_values + order[i] * vs, vs);
        kept++;
    }
    *n = kept;
    free(order);
    free(old_keys);
    free(old_values);
}

static void sort_container(const struct tfield *f, void *obj)
{
    uint32_t *n = tfield_count(f, obj);
    if (*n < 2) return;
    if (f->type.type == TT_SET) sort_set(f->type.elem, *tfield_array(f, obj), n);
    if (f->type.type == TT_MAP) sort_map(&f->type, *tfield_keys(f, obj), *tfield_array(f, obj), n);
}

void thrift_sort(const struct tdesc *d, void *obj)
{
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        const struct ttypedesc *t = &f->type;
        if (t->type == TT_STRUCT && tfield_is_set(f, obj)) thrift_sort(t->st, *tfield_array(f, obj));
        if (!ttype_is_container(t->type)) continue;
        char *v = *tfield_array(f, obj);
        for (uint32_t k = 0; t->elem->type == TT_STRUCT && k < *tfield_count(f, obj); k++)
            thrift_sort(t->elem->st, v + k * t->elem->st->size);
        sort_container(f, obj);
    }
}

static void normalize_container(const struct tfield *f, void *obj, struct arena *a, const struct tdesc *shared)
{
    const struct ttypedesc *t = &f->type;
    *tfield_has(f, obj) = true;
    char *v = *tfield_array(f, obj);
    for (uint32_t i = 0; t->elem->type == TT_STRUCT && i < *tfield_count(f, obj); i++)
        thrift_normalize_except(t->elem->st, v + i * t->elem->st->size, a, shared);
    sort_container(f, obj);
}

void thrift_normalize(const struct tdesc *d, void *obj, struct arena *a)
{
    thrift_normalize_except(d, obj, a, NULL);
}

void thrift_normalize_except(const struct tdesc *d, void *obj, struct arena *a, const struct tdesc *shared)
{
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        bool set = tfield_is_set(f, obj);
        if (d->is_union && !set) continue;
        if (!set && f->set_default) {
            set = f->set_default(obj, a);
            assert(set);
        }
        if (f->type.type == TT_STRUCT) {
            if (set && f->type.st != shared) thrift_normalize_except(f->type.st, *tfield_array(f, obj), a, shared);
        } else if (ttype_is_container(f->type.type)) {
            normalize_container(f, obj, a, shared);
        } else if (f->type.type != TT_STRING && !f->type.en) {
            *tfield_has(f, obj) = true;
        }
    }
}

/* ---------------- copies ---------------- */

static void clone_insides(const struct tdesc *d, void *obj, struct arena *a, struct tsharing *s);

static struct str clone_text(struct str text, struct arena *a, struct tsharing *s)
{
    if (!s || text.n < s->text_bytes) return arena_str(a, text);
    return s->share_text ? s->share_text(s, text) : text;
}

static const void *clone_struct(const struct tdesc *d, const void *obj, struct arena *a, struct tsharing *s)
{
    if (!s || d != s->shared) return thrift_clone_sharing(d, obj, a, s);
    return s->share_struct ? s->share_struct(s, obj) : obj;
}

static void *clone_array(const struct ttypedesc *t, const void *from, uint32_t n, struct arena *a, struct tsharing *s)
{
    if (!n) return NULL;
    size_t size = ttype_size(t);
    char *to = arena_alloc(a, n * size);
    assert(to);
    memcpy(to, from, n * size);
    if (t->type == TT_STRING) {
        struct str *texts = (struct str *)to;
        for (uint32_t i = 0; i < n; i++) texts[i] = clone_text(texts[i], a, s);
    } else if (t->type == TT_STRUCT) {
        for (uint32_t i = 0; i < n; i++) clone_insides(t->st, to + i * size, a, s);
    }
    return to;
}

static struct long_str clone_long_text(struct long_str text, struct arena *a, struct tsharing *s)
{
    if (s && s->share_text && !text.parts) text = long_str_cut(text.str, s->text_bytes, a);
    if (!text.parts) return long_str(clone_text(text.str, a, s));
    text.parts = clone_array(&(struct ttypedesc){ .type = TT_STRING }, text.parts, text.n_parts, a, s);
    text.str.p = text.parts[0].p;
    return text;
}

/* Turns a shallow copy into a deep one. */
static void clone_insides(const struct tdesc *d, void *obj, struct arena *a, struct tsharing *s)
{
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!tfield_is_set(f, obj)) continue;
        if (f->type.type == TT_STRUCT) {
            *tfield_array(f, obj) = (void *)clone_struct(f->type.st, *tfield_array(f, obj), a, s);
        } else if (f->type.is_long) {
            struct long_str *text = tfield_at(f, obj);
            *text = clone_long_text(*text, a, s);
        } else if (f->type.type == TT_STRING) {
            struct str *text = tfield_at(f, obj);
            *text = clone_text(*text, a, s);
        } else if (ttype_is_container(f->type.type)) {
            uint32_t n = *tfield_count(f, obj);
            *tfield_array(f, obj) = clone_array(f->type.elem, *tfield_array(f, obj), n, a, s);
            if (f->type.key) *tfield_keys(f, obj) = clone_array(f->type.key, *tfield_keys(f, obj), n, a, s);
        }
    }
}

void *thrift_clone_sharing(const struct tdesc *d, const void *obj, struct arena *a, struct tsharing *s)
{
    void *copy = arena_alloc(a, d->size);
    assert(copy);
    memcpy(copy, obj, d->size);
    clone_insides(d, copy, a, s);
    return copy;
}

void *thrift_clone(const struct tdesc *d, const void *obj, struct arena *a)
{
    return thrift_clone_sharing(d, obj, a, NULL);
}
