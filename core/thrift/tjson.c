/* TJSONProtocol: a struct is {"<id>":{"<type>":<value>},...}, and containers begin with their types and size. */
#include "core/thrift/value.h"

#include "core/base/err.h"
#include "core/json/jsonin.h"
#include "core/base/limits.h"
#include "core/thrift/encoder.h"
#include "core/thrift/field_limits.h"
#include "core/base/text.h"

#include <assert.h>

static const struct str tags[] = {
    [TT_BOOL] = { "tf", 2 }, [TT_I8] = { "i8", 2 },      [TT_I16] = { "i16", 3 },    [TT_I32] = { "i32", 3 },
    [TT_I64] = { "i64", 3 }, [TT_DOUBLE] = { "dbl", 3 }, [TT_STRING] = { "str", 3 }, [TT_STRUCT] = { "rec", 3 },
    [TT_MAP] = { "map", 3 }, [TT_SET] = { "set", 3 },    [TT_LIST] = { "lst", 3 },
};

/* TT_STOP for an unknown tag. */
static unsigned type_of_tag(struct str s)
{
    for (unsigned i = 0; i < sizeof(tags) / sizeof(*tags); i++)
        if (tags[i].p && str_eq(tags[i], s)) return i;
    return TT_STOP;
}

/* ---------------- writing ---------------- */

static void write_tag(struct buf *out, enum ttype t)
{
    buf_addc(out, '"');
    buf_add_str(out, tags[t]);
    buf_addc(out, '"');
}

/* Writes ,"28":{"rec": without the comma if it is the first field. Half of all output is this, so it is assembled in
 * place. */
static void write_field_head(struct buf *out, bool first, int16_t id, enum ttype t)
{
    static const char before_tag[4] = { '"', ':', '{', '"' };
    assert(id >= 0 && id < 1000);
    char *p = (char *)buf_reserve(out, sizeof ",\"999\":{\"rec\":"), *start = p;
    struct str tag = tags[t];
    if (!first) *p++ = ',';
    *p++ = '"';
    if (id >= 100) *p++ = (char)('0' + id / 100);
    if (id >= 10) *p++ = (char)('0' + id / 10 % 10);
    *p++ = (char)('0' + id % 10);
    memcpy(p, before_tag, sizeof(before_tag));
    p += sizeof(before_tag);
    memcpy(p, tag.p, tag.n);
    p += tag.n;
    *p++ = '"';
    *p++ = ':';
    buf_commit(out, (size_t)(p - start));
}

static void write_double(struct buf *out, double v)
{
    bool finite = v - v == 0;
    if (!finite) buf_addc(out, '"');
    java_double(out, v);
    if (!finite) buf_addc(out, '"');
}

static int write_string(struct buf *out, struct str s, bool is_binary)
{
    if (s.n > LIMIT_CODEC_STRING_BYTES) return ERR_TOO_BIG;
    if (!is_binary) {
        text_json_string(out, s, false);
        return 0;
    }
    buf_addc(out, '"');
    text_base64(out, s, false);
    buf_addc(out, '"');
    return 0;
}

static int write_struct(struct buf *out, const struct tdesc *d, const void *obj);

/* v points to the value, also if it is a struct. */
static int write_value(struct buf *out, const struct ttypedesc *t, const void *v, int flags)
{
    if (t->type == TT_STRUCT) return write_struct(out, t->st, v);
    if (t->is_long) return json_syntax.write_value(out, t, v, JSON_PLAIN);
    if (t->type == TT_STRING) return write_string(out, *(const struct str *)v, t->is_binary);

    (void)flags;
    if (t->type == TT_DOUBLE)
        write_double(out, *(const double *)v);
    else
        text_i64(out, tvalue_integer(t, v));
    return 0;
}

/* Writes the elements of a list or set, each with a comma before it, or the entries of a map as members of an
 * object. */
static int write_elements(struct buf *out, const struct tfield *f, const void *obj)
{
    const struct ttypedesc *t = &f->type;
    const struct str *keys = t->key ? *tfield_keys(f, obj) : NULL;
    const char *v = *tfield_array(f, obj);
    size_t size = ttype_size(t->elem);
    for (uint32_t i = 0; i < *tfield_count(f, obj); i++) {
        if (!keys || i) buf_addc(out, ',');
        int err = keys ? write_string(out, keys[i], false) : 0;
        if (err == 0 && keys) buf_addc(out, ':');
        if (err == 0) err = write_value(out, t->elem, v + i * size, 0);
        if (err) return err;
    }
    return 0;
}

static void begin_container(struct buf *out, const struct ttypedesc *t, uint32_t n)
{
    buf_addc(out, '[');
    if (t->key) {
        write_tag(out, t->key->type);
        buf_addc(out, ',');
    }
    write_tag(out, t->elem->type);
    buf_addc(out, ',');
    text_i64(out, n);
    if (t->key) buf_add(out, ",{", 2);
}

static int write_container(struct buf *out, const struct tfield *f, const void *obj)
{
    const struct ttypedesc *t = &f->type;
    uint32_t n = *tfield_count(f, obj);
    if (n > LIMIT_CODEC_ELEMENTS) return ERR_TOO_BIG;
    begin_container(out, t, n);
    int err = write_elements(out, f, obj);
    buf_adds(out, t->key ? "}]" : "]");
    return err;
}

static int write_struct(struct buf *out, const struct tdesc *d, const void *obj)
{
    unsigned written = 0;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!tfield_is_set(f, obj)) continue;
        write_field_head(out, written++ == 0, f->id, f->type.type);
        const void *v = tfield_value(f, obj);
        int err = ttype_is_container(f->type.type) ? write_container(out, f, obj) : write_value(out, &f->type, v, 0);
        if (err) return err;
        buf_addc(out, '}');
    }
    buf_addc(out, '}');
    return d->is_union && written != 1 ? ERR_INVALID : 0;
}

int tjson_write(struct buf *out, const struct tdesc *d, const void *obj)
{
    size_t start = out->len;
    int err = write_struct(out, d, obj);
    if (err < 0) out->len = start;
    return err;
}

static void write_message_head(struct buf *out, struct str name, enum tmessage_type type, int32_t seqid)
{
    buf_add(out, "[1,", 3);
    text_json_string(out, name, false);
    buf_addf(out, ",%d,%d,{", type, seqid);
}

static void begin_reply(struct buf *out, struct str name, int32_t seqid)
{
    write_message_head(out, name, TMSG_REPLY, seqid);
    write_field_head(out, true, 0, TT_STRUCT);
}

int tjson_reply_write(struct buf *out, struct str name, int32_t seqid, const struct tdesc *result_desc,
                      const void *result)
{
    size_t start = out->len;
    begin_reply(out, name, seqid);
    int err = write_struct(out, result_desc, result);
    buf_adds(out, "}}]");
    if (err < 0) out->len = start;
    return err;
}

void tjson_exception_write(struct buf *out, struct str name, int32_t seqid, const char *message, int type)
{
    write_message_head(out, name, TMSG_EXCEPTION, seqid);
    write_field_head(out, true, 1, TT_STRING);
    text_json_string(out, str_c(message), false);
    buf_addc(out, '}');
    write_field_head(out, false, 2, TT_I32);
    buf_addf(out, "%d}}]", type);
}

static void begin_field(struct buf *out, const struct tfield *f, bool is_first)
{
    write_field_head(out, is_first, f->id, f->type.type);
}

const struct tsyntax tjson_syntax = {
    .struct_begin = { "{", 1 },
    .struct_end = { "}", 1 },
    .field_end = { "}", 1 },
    .list_end = { "]", 1 },
    .map_end = { "}]", 2 },
    .first_element = { ",", 1 },
    .next_element = { ",", 1 },
    .after_key = { ":", 1 },
    .begin_field = begin_field,
    .begin_container = begin_container,
    .write_value = write_value,
    .begin_reply = begin_reply,
    .reply_end = { "}}]", 3 },
};

/* ---------------- reading ---------------- */

struct reader {
    struct jsonin in;            /* first */
    struct request_check *check; /* NULL: the input is not a request */
};

static struct request_check *check_of(const struct jsonin *in)
{
    return ((const struct reader *)in)->check;
}

static int read_integer(struct jsonin *in, int64_t min, int64_t max, int64_t *ret)
{
    struct str s;
    int64_t v;
    int err = jsonin_number(in, &s);
    if (err) return err;
    if (!text_parse_i64(s, &v) || v < min || v > max) return ERR_MALFORMED;
    *ret = v;
    return 0;
}

/* A number, or one of "NaN", "Infinity" and "-Infinity". */
static int read_double(struct jsonin *in, double *ret)
{
    struct str s;
    bool quoted = jsonin_peek(in) == '"';
    int err = quoted ? jsonin_borrow_string(in, &s) : jsonin_number(in, &s);
    if (err) return err;
    if (!quoted) return text_parse_double(s, ret) ? 0 : ERR_MALFORMED;
    if (str_eq(s, STR("NaN")))
        *ret = __builtin_nan("");
    else if (str_eq(s, STR("Infinity")))
        *ret = __builtin_inf();
    else if (str_eq(s, STR("-Infinity")))
        *ret = -__builtin_inf();
    else
        return ERR_MALFORMED;
    return 0;
}

static int read_string(struct jsonin *in, bool is_binary, struct str *ret)
{
    if (!is_binary) return jsonin_string(in, ret);
    struct str text;
    int err = jsonin_borrow_string(in, &text);
    if (err) return err;
    char *p = decode_alloc(in->a, (uint64_t)text.n + 1, 1);
    if (!p) return ERR_TOO_BIG;
    uint32_t n;
    if (!text_parse_base64(text, p, &n)) return ERR_MALFORMED;
    p[n] = 0;
    *ret = (struct str){ p, n };
    return 0;
}

static int read_struct(struct jsonin *in, const struct tdesc *d, void *obj);

/* v points to where the value goes. If it is a struct, it is zeroed. */
static int read_value(struct jsonin *in, const struct ttypedesc *t, void *v)
{
    if (t->type == TT_STRUCT) return read_struct(in, t->st, v);
    if (t->type == TT_STRING) return read_string(in, t->is_binary, v);
    if (t->type == TT_DOUBLE) return read_double(in, v);

    int64_t n;
    int err = read_integer(in, INT64_MIN, INT64_MAX, &n);
    if (err) return err;
    return tvalue_set_integer(t, v, n) ? 0 : ERR_MALFORMED;
}

/* Reads the types and the size of a container, and checks that the input can hold as many elements. */
static int read_container_head(struct jsonin *in, const struct tfield *f, uint32_t *ret_n)
{
    const struct ttypedesc *t = &f->type;
    struct str key = STR(""), elem;
    int64_t n = 0;
    int err = jsonin_expect(in, '[');
    if (err == 0 && t->key) err = jsonin_borrow_string(in, &key);
    if (err == 0 && t->key) err = jsonin_expect(in, ',');
    if (err == 0) err = jsonin_borrow_string(in, &elem);
    if (err == 0) err = jsonin_expect(in, ',');
    if (err == 0) err = read_integer(in, 0, INT32_MAX, &n);
    if (err) return err;
    if (n <= in->end - in->p && !request_check_count(check_of(in), f, (uint32_t)n)) return ERR_TOO_BIG;
    if (n > LIMIT_CODEC_ELEMENTS) return ERR_TOO_BIG;
    if (n > (in->end - in->p) / 2) return ERR_TRUNCATED; /* an element takes at least two characters */
    if (n && !str_eq(elem, tags[t->elem->type])) return ERR_MALFORMED;
    if (n && t->key && !str_eq(key, tags[t->key->type])) return ERR_MALFORMED;
    *ret_n = (uint32_t)n;
    return 0;
}

static int read_list(struct jsonin *in, const struct ttypedesc *elem, uint32_t n, char *v)
{
    size_t size = ttype_size(elem);
    for (uint32_t i = 0; i < n; i++) {
        int err = jsonin_expect(in, ',');
        if (err == 0) err = read_value(in, elem, v + i * size);
        if (err) return err;
    }
    return 0;
}

static int read_map(struct jsonin *in, const struct ttypedesc *elem, uint32_t n, struct str *keys, char *v)
{
    size_t size = ttype_size(elem);
    int err = jsonin_expect(in, ',');
    if (err == 0) err = jsonin_expect(in, '{');
    for (uint32_t i = 0; err == 0 && i < n; i++) {
        if (i) err = jsonin_expect(in, ',');
        if (err == 0) err = jsonin_string(in, &keys[i]);
        if (err == 0) err = jsonin_expect(in, ':');
        if (err == 0) err = read_value(in, elem, v + i * size);
    }
    return err ? err : jsonin_expect(in, '}');
}

static int read_container(struct jsonin *in, const struct tfield *f, void *obj)
{
    const struct ttypedesc *t = &f->type;
    assert(!t->key || t->key->type == TT_STRING); /* the generator refuses other maps */
    uint32_t n;
    int err = read_container_head(in, f, &n);
    if (err) return err;
    struct str *keys = t->key ? decode_alloc(in->a, n, sizeof(*keys)) : NULL;
    void *v = decode_alloc(in->a, n, ttype_size(t->elem));
    if (!v || (t->key && !keys)) return ERR_TOO_BIG;
    err = jsonin_enter(in);
    if (err) return err;
    err = t->key ? read_map(in, t->elem, n, keys, v) : read_list(in, t->elem, n, v);
    jsonin_leave(in);
    if (err == 0) err = jsonin_expect(in, ']');
    if (err) return err;
    tfield_set_container(f, obj, n, keys, v);
    return 0;
}

static int read_field(struct jsonin *in, const struct tfield *f, void *obj)
{
    if (ttype_is_container(f->type.type)) return read_container(in, f, obj);
    void *at = tfield_at(f, obj);
    if (f->type.type == TT_STRUCT) {
        void *s = decode_alloc(in->a, 1, f->type.st->size);
        if (!s) return ERR_TOO_BIG;
        *(void **)at = s;
        return read_struct(in, f->type.st, s);
    }
    if (f->type.type != TT_STRING) *tfield_has(f, obj) = true;
    return read_value(in, &f->type, at);
}

/* "<id>":{"<type>":<value>} */
static int read_member(struct jsonin *in, const struct tdesc *d, void *obj, uint32_t *at)
{
    struct str id_text, tag;
    int64_t id;
    int err = jsonin_borrow_string(in, &id_text);
    if (err) return err;
    if (!text_parse_i64(id_text, &id) || id < INT16_MIN || id > INT16_MAX) return ERR_MALFORMED;
    err = jsonin_expect(in, ':');
    if (err == 0) err = jsonin_expect(in, '{');
    if (err == 0) err = jsonin_borrow_string(in, &tag);
    if (err == 0) err = jsonin_expect(in, ':');
    if (err) return err;
    const struct tfield *f = tdesc_field_by_id(d, (int32_t)id, at);
    bool is_declared = f && str_eq(tag, tags[f->type.type]);
    if (is_declared)
        err = read_field(in, f, obj);
    else /* An unknown tag is an error, as in libthrift: a misspelt one must not turn a filter into "all". */
        err = type_of_tag(tag) ? jsonin_skip(in) : ERR_MALFORMED;
    if (!err && f && !is_declared) err = request_check_wrong_type(check_of(in), f, type_of_tag(tag));
    return err ? request_check_locate(check_of(in), f, err) : jsonin_expect(in, '}');
}

static int read_struct(struct jsonin *in, const struct tdesc *d, void *obj)
{
    int err = jsonin_enter(in);
    if (err == 0) err = jsonin_expect(in, '{');
    uint32_t at = 0;
    if (err == 0 && d->is_union && jsonin_peek(in) == '}') return ERR_MALFORMED;
    for (bool more = err == 0 && !jsonin_accept(in, '}'); more && err == 0;) {
        err = read_member(in, d, obj, &at);
        if (err == 0) err = jsonin_more(in, '}', &more);
    }
    if (err) return err;
    jsonin_leave(in);
    return decode_finish(d, obj, in->a);
}

int tjson_read(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, size_t *ret_used)
{
    return tjson_read_request(data, n, d, obj, a, ret_used, NULL);
}

int tjson_read_request(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, size_t *ret_used,
                       struct request_check *check)
{
    if (!data) return ERR_TRUNCATED;
    struct reader r = { { data, (const uint8_t *)data + n, a, 0, true, false }, check };
    int err = read_struct(&r.in, d, obj);
    if (err) return err;
    if (!ret_used) return jsonin_end(&r.in);
    *ret_used = (size_t)(r.in.p - (const uint8_t *)data);
    return 0;
}

int tjson_message_read(const void *data, size_t n, struct tmessage *ret, struct arena *a)
{
    if (!data) return ERR_TRUNCATED;
    struct jsonin in = { data, (const uint8_t *)data + n, a, 0, true, false };
    struct tmessage m = { 0 };
    int64_t version, type = 0, seqid = 0;
    int err = jsonin_expect(&in, '[');
    if (err == 0) err = read_integer(&in, 1, 1, &version);
    if (err == 0) err = jsonin_expect(&in, ',');
    if (err == 0) err = jsonin_string(&in, &m.name);
    if (err == 0) err = jsonin_expect(&in, ',');
    if (err == 0) err = read_integer(&in, INT32_MIN, INT32_MAX, &type);
    if (err == 0) err = jsonin_expect(&in, ',');
    if (err == 0) err = read_integer(&in, INT32_MIN, INT32_MAX, &seqid);
    if (err == 0) err = jsonin_expect(&in, ',');
    if (err) return err;
    m.type = (int32_t)type;
    m.seqid = (int32_t)seqid;
    m.body = (size_t)(in.p - (const uint8_t *)data);
    *ret = m;
    return 0;
}

int tjson_message_end(const void *data, size_t n, size_t at)
{
    assert(at <= n);
    struct jsonin in = { (const uint8_t *)data + at, (const uint8_t *)data + n, NULL, 0, true, false };
    return jsonin_expect(&in, ']');
}
