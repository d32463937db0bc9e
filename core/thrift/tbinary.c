/* TBinaryProtocol: numbers are big-endian, a struct is (type, id, value)* STOP. */
#include "core/thrift/value.h"

#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/thrift/encoder.h"
#include "core/thrift/field_limits.h"
#include "core/thrift/known_configs.h"

#include <assert.h>

#include "api.gen.h"

enum { STRICT_VERSION = 0x8001, WRITTEN_CONFIGS = 7, LONG_STRING_BYTES = 4096 };

/* ---------------- writing ---------------- */

/* The free part of the buffer. The length of the buffer is updated only at the end and before the buffer grows. */
struct out {
    uint8_t *p, *end;
    struct buf *b;
    size_t *left_out; /* if set, only the size is wanted: the bytes of long strings are added to it instead */
    struct written_config {
        const void *config; /* NULL: none yet */
        size_t at, n;       /* its bytes in the buffer */
    } configs[WRITTEN_CONFIGS];
};

static struct out out_begin(struct buf *b)
{
    uint8_t *p = buf_reserve(b, 256);
    return (struct out){ .p = p, .end = b->data + b->cap, .b = b };
}

static void out_end(struct out *o)
{
    o->b->len = (size_t)(o->p - o->b->data);
}

static void out_grow(struct out *o, size_t n)
{
    out_end(o);
    o->p = buf_reserve(o->b, n);
    o->end = o->b->data + o->b->cap;
}

static inline uint8_t *out_take(struct out *o, size_t n)
{
    if ((size_t)(o->end - o->p) < n) out_grow(o, n);
    uint8_t *p = o->p;
    o->p += n;
    return p;
}

static void out_byte(struct out *o, unsigned v)
{
    *out_take(o, 1) = (uint8_t)v;
}

static void out_i32(struct out *o, int32_t v)
{
    put_be32(out_take(o, 4), (uint32_t)v);
}

static void out_field(struct out *o, enum ttype type, int16_t id)
{
    uint8_t *p = out_take(o, 3);
    p[0] = (uint8_t)type;
    put_be16(p + 1, (uint16_t)id);
}

static inline int out_str(struct out *o, struct str s)
{
    if (s.n > LONG_STRING_BYTES) {
        if (s.n > LIMIT_CODEC_STRING_BYTES) return ERR_TOO_BIG;
        if (o->left_out) {
            *o->left_out += 4 + (size_t)s.n;
            return 0;
        }
    }
    uint8_t *p = out_take(o, 4 + (size_t)s.n);
    put_be32(p, s.n);
    if (s.n) memcpy(p + 4, s.p, s.n);
    return 0;
}

static __attribute__((noinline)) int out_long_str(struct out *o, const struct long_str *s)
{
    bool needs_only_length = s->str.n > (o->left_out ? LONG_STRING_BYTES : LIMIT_CODEC_STRING_BYTES);
    if (!s->parts || needs_only_length) return out_str(o, s->str);
    out_i32(o, (int32_t)s->str.n);
    for (uint32_t i = 0; i < s->n_parts; i++) memcpy(out_take(o, s->parts[i].n), s->parts[i].p, s->parts[i].n);
    return 0;
}

static int out_struct(struct out *o, const struct tdesc *d, const void *obj);

/* A config is most of a task's bytes, and the tasks of a job share one, so it is copied from its last occurrence. */
static int out_config(struct out *o, const void *config)
{
    struct written_config *w = &o->configs[(uintptr_t)config % WRITTEN_CONFIGS];
    if (w->config == config && !o->left_out) {
        uint8_t *to = out_take(o, w->n); /* may move the buffer */
        memcpy(to, o->b->data + w->at, w->n);
        return 0;
    }
    size_t at = (size_t)(o->p - o->b->data);
    int err = out_struct(o, &api_task_config_desc, config);
    *w = (struct written_config){ config, at, (size_t)(o->p - o->b->data) - at };
    return err;
}

/* v points to the value, also if it is a struct. */
static inline __attribute__((always_inline)) int out_value(struct out *o, const struct ttypedesc *t, const void *v)
{
    uint64_t bits;
    switch (t->type) {
    case TT_BOOL:
        out_byte(o, *(const bool *)v);
        return 0;
    case TT_I8:
        out_byte(o, *(const uint8_t *)v);
        return 0;
    case TT_I16:
        put_be16(out_take(o, 2), *(const uint16_t *)v);
        return 0;
    case TT_I32:
        put_be32(out_take(o, 4), *(const uint32_t *)v);
        return 0;
    case TT_I64:
    case TT_DOUBLE:
        memcpy(&bits, v, sizeof(bits));
        put_be64(out_take(o, 8), bits);
        return 0;
    case TT_STRING:
        return t->is_long ? out_long_str(o, v) : out_str(o, *(const struct str *)v);
    case TT_STRUCT:
        return t->st == &api_task_config_desc ? out_config(o, v) : out_struct(o, t->st, v);
    case TT_STOP:
    case TT_MAP:
    case TT_SET:
    case TT_LIST:
        break;
    }
    return ERR_UNSUPPORTED; /* unreachable: the generator refuses containers of containers */
}

static void out_container_head(struct out *o, const struct ttypedesc *t, uint32_t n)
{
    if (t->key) out_byte(o, t->key->type);
    out_byte(o, t->elem->type);
    out_i32(o, (int32_t)n);
}

/* Not inlined, so that out_struct() keeps its state in registers. */
static __attribute__((noinline)) int out_container(struct out *o, const struct tfield *f, const void *obj)
{
    const struct ttypedesc *t = &f->type;
    uint32_t n = *tfield_count(f, obj);
    if (n > LIMIT_CODEC_ELEMENTS) return ERR_TOO_BIG;
    out_container_head(o, t, n);
    if (!n) return 0;

    size_t key_size = t->key ? ttype_size(t->key) : 0, size = ttype_size(t->elem);
    const char *keys = t->key ? *tfield_keys(f, obj) : NULL, *v = *tfield_array(f, obj);
    for (uint32_t i = 0; i < n; i++) {
        int err = t->key ? out_value(o, t->key, keys + i * key_size) : 0;
        if (err == 0) err = out_value(o, t->elem, v + i * size);
        if (err) return err;
    }
    return 0;
}

static int out_struct(struct out *o, const struct tdesc *d, const void *obj)
{
    unsigned written = 0;
    const struct tfield *f = d->fields;
    for (unsigned left = d->n_fields; left > 0; left--, f++) {
        if (!tfield_is_set(f, obj)) continue;
        written++;
        out_field(o, f->type.type, f->id);
        const void *v = tfield_value(f, obj);
        int err = ttype_is_container(f->type.type) ? out_container(o, f, obj) : out_value(o, &f->type, v);
        if (err) return err;
    }
    out_byte(o, TT_STOP);
    return d->is_union && written != 1 ? ERR_INVALID : 0;
}

int tbinary_write(struct buf *b, const struct tdesc *d, const void *obj)
{
    size_t start = b->len;
    struct out o = out_begin(b);
    int err = out_struct(&o, d, obj);
    out_end(&o);
    if (err < 0) b->len = start;
    return err;
}

size_t tbinary_size(const struct tdesc *d, const void *obj)
{
    struct buf b = { 0 };
    size_t n = 0;
    struct out o = out_begin(&b);
    o.left_out = &n;
    int err = out_struct(&o, d, obj);
    out_end(&o);
    n += b.len;
    buf_release(&b);
    return err ? 0 : n;
}

static void out_message(struct out *o, struct str name, enum tmessage_type type, int32_t seqid)
{
    assert(name.n <= LIMIT_CODEC_STRING_BYTES);
    put_be32(out_take(o, 4), (uint32_t)STRICT_VERSION << 16 | type);
    out_str(o, name);
    out_i32(o, seqid);
}

static void begin_reply(struct buf *b, struct str name, int32_t seqid)
{
    struct out o = out_begin(b);
    out_message(&o, name, TMSG_REPLY, seqid);
    out_field(&o, TT_STRUCT, 0);
    out_end(&o);
}

int tbinary_reply_write(struct buf *b, struct str name, int32_t seqid, const struct tdesc *result_desc,
                        const void *result)
{
    size_t start = b->len;
    begin_reply(b, name, seqid);
    struct out o = out_begin(b);
    int err = out_struct(&o, result_desc, result);
    out_byte(&o, TT_STOP);
    out_end(&o);
    if (err < 0) b->len = start;
    return err;
}

void tbinary_exception_write(struct buf *b, struct str name, int32_t seqid, const char *message, int type)
{
    struct out o = out_begin(b);
    out_message(&o, name, TMSG_EXCEPTION, seqid);
    out_field(&o, TT_STRING, 1);
    out_str(&o, str_c(message));
    out_field(&o, TT_I32, 2);
    out_i32(&o, type);
    out_byte(&o, TT_STOP);
    out_end(&o);
}

static void begin_field(struct buf *b, const struct tfield *f, bool is_first)
{
    (void)is_first;
    struct out o = out_begin(b);
    out_field(&o, f->type.type, f->id);
    out_end(&o);
}

static void begin_container(struct buf *b, const struct ttypedesc *t, uint32_t n)
{
    struct out o = out_begin(b);
    out_container_head(&o, t, n);
    out_end(&o);
}

static int write_value(struct buf *b, const struct ttypedesc *t, const void *v, int flags)
{
    (void)flags;
    struct out o = out_begin(b);
    int err = out_value(&o, t, v);
    out_end(&o);
    return err;
}

const struct tsyntax tbinary_syntax = {
    .struct_end = { "\0", 1 },
    .begin_field = begin_field,
    .begin_container = begin_container,
    .write_value = write_value,
    .begin_reply = begin_reply,
    .reply_end = { "\0", 1 },
};

/* ---------------- reading ---------------- */

struct in {
    const uint8_t *p, *end;
    struct arena *a;
    unsigned depth;
    struct request_check *check; /* NULL: the input is not a request */
    struct known_configs *known; /* NULL: configs are not shared */
};

static size_t in_left(const struct in *in)
{
    return (size_t)(in->end - in->p);
}

/* Consumes n bytes and returns a pointer to them, or NULL if there are fewer. */
static inline const uint8_t *in_take(struct in *in, size_t n)
{
    if (in_left(in) < n) return NULL;
    const uint8_t *p = in->p;
    in->p += n;
    return p;
}

/* The smallest encoded size of a value of this type, 0 for an unknown type. */
static unsigned least_bytes(unsigned type)
{
    switch (type) {
    case TT_BOOL:
    case TT_I8:
    case TT_STRUCT:
        return 1;
    case TT_I16:
        return 2;
    case TT_I32:
    case TT_STRING:
        return 4;
    case TT_SET:
    case TT_LIST:
        return 5;
    case TT_MAP:
        return 6;
    case TT_I64:
    case TT_DOUBLE:
        return 8;
    default:
        return 0;
    }
}

/* Reads the length of a string and checks that the input has as many bytes. */
static inline int in_length(struct in *in, uint32_t *ret_n)
{
    const uint8_t *p = in_take(in, 4);
    if (!p) return ERR_TRUNCATED;
    uint32_t n = get_be32(p);
    if (n > INT32_MAX) return ERR_MALFORMED;
    if (n > LIMIT_CODEC_STRING_BYTES) return ERR_TOO_BIG;
    if (n > in_left(in)) return ERR_TRUNCATED;
    *ret_n = n;
    return 0;
}

/* Reads the types and the size of a container, and checks that the input can hold as many elements. *ret_key is TT_STOP
 * except for maps. */
static int in_container(struct in *in, bool is_map, unsigned *ret_key, unsigned *ret_elem, uint32_t *ret_n)
{
    const uint8_t *p = in_take(in, is_map ? 6 : 5);
    if (!p) return ERR_TRUNCATED;
    unsigned key = is_map ? *p++ : TT_STOP, elem = *p++;
    uint32_t n = get_be32(p);
    if (n > INT32_MAX) return ERR_MALFORMED;
    if (n > LIMIT_CODEC_ELEMENTS) return ERR_TOO_BIG;
    if (n) {
        if (!least_bytes(elem) || (is_map && !least_bytes(key))) return ERR_MALFORMED;
        if (n > in_left(in) / (least_bytes(elem) + least_bytes(key))) return ERR_TRUNCATED;
    }
    *ret_key = key;
    *ret_elem = elem;
    *ret_n = n;
    return 0;
}

static int in_skip(struct in *in, unsigned type);

static inline int in_skip_string(struct in *in)
{
    uint32_t n;
    int err = in_length(in, &n);
    if (err == 0) in->p += n;
    return err;
}

static int in_skip_struct(struct in *in)
{
    for (;;) {
        const uint8_t *p = in_take(in, 1);
        if (!p) return ERR_TRUNCATED;
        if (*p == TT_STOP) return 0;
        if (!in_take(in, 2)) return ERR_TRUNCATED;

        /* Most fields are numbers or strings, which need no call. */
        if (*p == TT_I32 && in_take(in, 4)) continue;
        if (*p == TT_I64 && in_take(in, 8)) continue;
        int err = *p == TT_STRING ? in_skip_string(in) : in_skip(in, *p);
        if (err) return err;
    }
}

static int in_skip_container(struct in *in, bool is_map)
{
    unsigned key, elem;
    uint32_t n;
    int err = in_container(in, is_map, &key, &elem, &n);
    for (uint32_t i = 0; err == 0 && i < n; i++) {
        if (is_map) err = in_skip(in, key);
        if (err == 0) err = in_skip(in, elem);
    }
    return err;
}

/* Skips a value of any type. */
static int in_skip(struct in *in, unsigned type)
{
    uint32_t n = least_bytes(type);
    int err;
    switch (type) {
    case TT_BOOL:
    case TT_I8:
    case TT_I16:
    case TT_I32:
    case TT_I64:
    case TT_DOUBLE:
        return in_take(in, n) ? 0 : ERR_TRUNCATED;
    case TT_STRING:
        return in_skip_string(in);
    case TT_STRUCT:
    case TT_SET:
    case TT_LIST:
    case TT_MAP:
        if (in->depth == LIMIT_CODEC_DEPTH) return ERR_TOO_DEEP;
        in->depth++;
        err = type == TT_STRUCT ? in_skip_struct(in) : in_skip_container(in, type == TT_MAP);
        in->depth--;
        return err;
    default:
        return ERR_MALFORMED;
    }
}

static int in_str(struct in *in, struct str *ret)
{
    uint32_t n;
    int err = in_length(in, &n);
    if (err) return err;
    char *p = decode_alloc(in->a, (uint64_t)n + 1, 1);
    if (!p) return ERR_TOO_BIG;
    memcpy(p, in->p, n);
    in->p += n;
    *ret = (struct str){ p, n };
    return 0;
}

static int in_struct(struct in *in, const struct tdesc *d, void *obj);

/* v points to where the value goes. If it is a struct, it is zeroed. */
static int in_value(struct in *in, const struct ttypedesc *t, void *v)
{
    if (t->type == TT_STRING) return in_str(in, v);
    if (t->type == TT_STRUCT) return in_struct(in, t->st, v);
    const uint8_t *p = in_take(in, least_bytes(t->type));
    if (!p) return ERR_TRUNCATED;
    uint16_t v16;
    uint32_t v32;
    uint64_t v64;
    switch (t->type) {
    case TT_BOOL:
        *(bool *)v = *p == 1; /* as in Java */
        break;
    case TT_I8:
        memcpy(v, p, 1);
        break;
    case TT_I16:
        v16 = get_be16(p);
        memcpy(v, &v16, sizeof(v16));
        break;
    case TT_I32:
        v32 = get_be32(p);
        memcpy(v, &v32, sizeof(v32));
        break;
    default:
        assert(t->type == TT_I64 || t->type == TT_DOUBLE);
        v64 = get_be64(p);
        memcpy(v, &v64, sizeof(v64));
    }
    return 0;
}

static int in_elements(struct in *in, const struct tfield *f, uint32_t n, char *keys, char *v)
{
    const struct ttypedesc *t = &f->type;
    size_t key_size = t->key ? ttype_size(t->key) : 0, size = ttype_size(t->elem);
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < n; i++) {
        if (t->key) err = in_value(in, t->key, keys + i * key_size);
        if (err == 0) err = in_value(in, t->elem, v + i * size);
    }
    return err;
}

static int in_container_field(struct in *in, const struct tfield *f, void *obj)
{
    const struct ttypedesc *t = &f->type;
    unsigned key, elem;
    uint32_t n;
    size_t count_at = t->key ? 2 : 1;
    if (in->check && in_left(in) >= count_at + 4) {
        n = get_be32(in->p + count_at);
        if (n <= in_left(in) && !request_check_count(in->check, f, n)) return ERR_TOO_BIG;
    }
    int err = in_container(in, t->key != NULL, &key, &elem, &n);
    if (err) return err;
    if (n && (elem != t->elem->type || (t->key && key != t->key->type))) return ERR_MALFORMED;
    void *keys = t->key ? decode_alloc(in->a, n, ttype_size(t->key)) : NULL;
    void *v = decode_alloc(in->a, n, ttype_size(t->elem));
    if (!v || (t->key && !keys)) return ERR_TOO_BIG;
    if (in->depth == LIMIT_CODEC_DEPTH) return ERR_TOO_DEEP;
    in->depth++;
    err = in_elements(in, f, n, keys, v);
    in->depth--;
    if (err) return err;
    tfield_set_container(f, obj, n, keys, v);
    return 0;
}

static inline int in_new_struct(struct in *in, const struct tdesc *d, void **ret)
{
    *ret = decode_alloc(in->a, 1, d->size);
    if (!*ret) return ERR_TOO_BIG;
    return in_struct(in, d, *ret);
}

static int in_shared_config(struct in *in, void **ret)
{
    /* A struct marks its own end, so an input that begins with the bytes of a config has exactly that config. */
    struct known_configs *known = in->known;
    for (unsigned age = 1; age <= KNOWN_CONFIGS && age <= known->added; age++) {
        const struct known_config *k = &known->v[(known->added - age) % KNOWN_CONFIGS];
        if (k->bytes.n > in_left(in) || memcmp(k->bytes.p, in->p, k->bytes.n) != 0) continue;
        in->p += k->bytes.n;
        *ret = k->decoded;
        return 0;
    }

    const uint8_t *start = in->p;
    int err = in_new_struct(in, &api_task_config_desc, ret);
    if (err) return err;

    /* The input may be gone at the next read. */
    struct str bytes = arena_str(in->a, (struct str){ (const char *)start, (uint32_t)(in->p - start) });
    if (bytes.p) known->v[known->added++ % KNOWN_CONFIGS] = (struct known_config){ bytes, *ret };
    return 0;
}

static int in_field(struct in *in, const struct tfield *f, void *obj)
{
    if (ttype_is_container(f->type.type)) return in_container_field(in, f, obj);
    void *at = tfield_at(f, obj);
    if (f->type.type == TT_STRUCT) {
        if (in->known && f->type.st == &api_task_config_desc) return in_shared_config(in, at);
        return in_new_struct(in, f->type.st, at);
    }
    if (f->type.type != TT_STRING) *tfield_has(f, obj) = true;
    return in_value(in, &f->type, at);
}

static int in_struct(struct in *in, const struct tdesc *d, void *obj)
{
    if (in->depth == LIMIT_CODEC_DEPTH) return ERR_TOO_DEEP;
    in->depth++;
    uint32_t at = 0;
    for (;;) {
        const uint8_t *p = in_take(in, 1);
        if (!p) return ERR_TRUNCATED;
        if (*p == TT_STOP) break;
        const uint8_t *id = in_take(in, 2);
        if (!id) return ERR_TRUNCATED;
        const struct tfield *f = tdesc_field_by_id(d, (int16_t)get_be16(id), &at);
        int err = f && f->type.type == *p ? in_field(in, f, obj) : in_skip(in, *p);
        if (!err && f && f->type.type != *p) err = request_check_wrong_type(in->check, f, *p);
        if (err) return request_check_locate(in->check, f, err);
    }
    in->depth--;
    return decode_finish(d, obj, in->a);
}

static inline int read_struct(struct in in, size_t n, const struct tdesc *d, void *obj, size_t *ret_used)
{
    if (!in.p) return ERR_TRUNCATED;
    in.end = in.p + n;
    int err = in_struct(&in, d, obj);
    if (err) return err;
    if (!ret_used) return in_left(&in) ? ERR_MALFORMED : 0;
    *ret_used = n - in_left(&in);
    return 0;
}

int tbinary_read(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, size_t *ret_used)
{
    return tbinary_read_request(data, n, d, obj, a, ret_used, NULL);
}

int tbinary_read_request(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a,
                         size_t *ret_used, struct request_check *check)
{
    return read_struct((struct in){ .p = data, .a = a, .check = check }, n, d, obj, ret_used);
}

int tbinary_read_sharing(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a,
                         size_t *ret_used, struct known_configs *known)
{
    return read_struct((struct in){ .p = data, .a = a, .known = known }, n, d, obj, ret_used);
}

int tbinary_skip(const void *data, size_t n, unsigned type, size_t *ret_used)
{
    struct in in = { .p = data, .end = (const uint8_t *)data + n };
    if (!data) return ERR_TRUNCATED;
    int err = in_skip(&in, type);
    if (err) return err;
    *ret_used = n - in_left(&in);
    return 0;
}

int tbinary_message_read(const void *data, size_t n, struct tmessage *ret, struct arena *a)
{
    struct in in = { .p = data, .end = (const uint8_t *)data + n, .a = a };
    if (n < 4) return ERR_TRUNCATED;
    struct tmessage m = { 0 };
    uint32_t head = get_be32(data);
    bool strict = head > INT32_MAX;
    if (strict) {
        if (head >> 16 != STRICT_VERSION) return ERR_MALFORMED;
        m.type = head & 0xff;
        in.p += 4;
    }
    int err = in_str(&in, &m.name);
    if (err) return err;
    const uint8_t *p = in_take(&in, strict ? 4 : 5);
    if (!p) return ERR_TRUNCATED;
    if (!strict) m.type = *p++;
    m.seqid = (int32_t)get_be32(p);
    m.body = n - in_left(&in);
    *ret = m;
    return 0;
}
