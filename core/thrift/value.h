/* Access to the fields of a struct through its descriptor, for the codecs. */
#ifndef AURORA_CORE_THRIFT_VALUE_H
#define AURORA_CORE_THRIFT_VALUE_H

#include "core/thrift/thrift.h"

/* The member of obj that holds the value, or the pointer to it. */
static inline void *tfield_at(const struct tfield *f, const void *obj)
{
    return (char *)(uintptr_t)obj + f->off;
}

static inline bool *tfield_has(const struct tfield *f, const void *obj)
{
    return (bool *)((char *)(uintptr_t)obj + f->has_off);
}

/* For lists, sets and maps: the number of elements. */
static inline uint32_t *tfield_count(const struct tfield *f, const void *obj)
{
    return (uint32_t *)((char *)(uintptr_t)obj + f->n_off);
}

/* For lists, sets and maps: the array of elements (the values of a map), and the array of keys of a map. */
static inline void **tfield_array(const struct tfield *f, const void *obj)
{
    return (void **)tfield_at(f, obj);
}

static inline void **tfield_keys(const struct tfield *f, const void *obj)
{
    return (void **)((char *)(uintptr_t)obj + f->keys_off);
}

/* Sets a list, set or map to n elements. `keys` is NULL except for maps. */
static inline void tfield_set_container(const struct tfield *f, void *obj, uint32_t n, void *keys, void *elements)
{
    *tfield_has(f, obj) = true;
    *tfield_count(f, obj) = n;
    *tfield_array(f, obj) = elements;
    if (f->type.key) *tfield_keys(f, obj) = keys;
}

/* A pointer to the value, also if it is a struct. Not for lists, sets and maps. */
static inline const void *tfield_value(const struct tfield *f, const void *obj)
{
    return f->type.type == TT_STRUCT ? *tfield_array(f, obj) : tfield_at(f, obj);
}

static inline bool tfield_is_set(const struct tfield *f, const void *obj)
{
    if (f->type.type == TT_STRUCT) return *tfield_array(f, obj) != NULL;
    if (f->type.type == TT_STRING) return ((const struct str *)tfield_at(f, obj))->p != NULL;
    return *tfield_has(f, obj);
}

/* The bytes of the string that v points to. The arena gets them if they have to be joined. */
static inline struct str tvalue_str(const struct ttypedesc *t, const void *v, struct arena *a)
{
    return t->is_long ? long_str_join(*(const struct long_str *)v, a) : *(const struct str *)v;
}

/* The boolean, integer or enum that v points to. */
static inline int64_t tvalue_integer(const struct ttypedesc *t, const void *v)
{
    if (t->type == TT_I32) return *(const int32_t *)v;
    if (t->type == TT_I64) return *(const int64_t *)v;
    if (t->type == TT_BOOL) return *(const bool *)v;
    if (t->type == TT_I16) return *(const int16_t *)v;
    return *(const int8_t *)v;
}

/* Stores a boolean, an integer or an enum. Returns false if it is out of the type's range. */
static inline bool tvalue_set_integer(const struct ttypedesc *t, void *v, int64_t n)
{
    if (t->type == TT_I32) *(int32_t *)v = (int32_t)n;
    if (t->type == TT_I64) *(int64_t *)v = n;
    if (t->type == TT_BOOL) *(bool *)v = n;
    if (t->type == TT_I16) *(int16_t *)v = (int16_t)n;
    if (t->type == TT_I8) *(int8_t *)v = (int8_t)n;
    return tvalue_integer(t, v) == n;
}

static inline bool ttype_is_container(enum ttype t)
{
    return t == TT_LIST || t == TT_SET || t == TT_MAP;
}

/* The size of an element of this type in an array. */
size_t ttype_size(const struct ttypedesc *t);
/* The field with this id, or NULL. Fields usually arrive in order, so the search begins at *at, which the function
 * moves on. It is 0 at the beginning of a struct. */
const struct tfield *tdesc_field_by_id(const struct tdesc *d, int32_t id, uint32_t *at);
/* The same for a name. */
const struct tfield *tdesc_field_by_name(const struct tdesc *d, struct str name, uint32_t *at);
/* The number of fields that are set. */
unsigned tdesc_count_set(const struct tdesc *d, const void *obj);

/* Every reader calls this at the end of a struct. It fills in the defaults of the IDL, and refuses a union with several
 * members. A union without a member is accepted, since a newer version may have added the one that was sent. */
int decode_finish(const struct tdesc *d, void *obj, struct arena *a);

#endif
