/* Reads plain JSON. Errors name the place in the document. */
#include "core/thrift/value.h"

#include "core/base/err.h"
#include "core/json/jsonin.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/thrift/field_limits.h"
#include "core/thrift/job_key.h"

#include <math.h>

/* A place in the document: a member, or an element if it has no name. */
struct place {
    const struct place *up;
    struct str name;
    uint32_t index;
};

struct reader {
    struct jsonin in;
    const uint8_t *start;
    int flags;
    struct buf *err_text; /* may be NULL */
};

enum { SHOWN_NAME_BYTES = 100 }; /* of a member in an error message */

static void add_place(struct buf *out, const struct place *p)
{
    if (!p) return;
    add_place(out, p->up);
    if (!p->name.p) {
        buf_addf(out, "[%u]", p->index);
        return;
    }
    if (p->up) buf_addc(out, '.');
    bool whole = p->name.n <= SHOWN_NAME_BYTES;
    buf_add(out, p->name.p, whole ? p->name.n : SHOWN_NAME_BYTES);
    if (!whole) buf_adds(out, "...");
}

/* Describes an error, unless an inner function has described it already. */
static int fail(struct reader *r, const struct place *p, int code, const char *text)
{
    if (!r->err_text || r->err_text->len) return code;
    add_place(r->err_text, p);
    if (p) buf_adds(r->err_text, ": ");
    buf_adds(r->err_text, text);
    return code;
}

static int explain(struct reader *r, const struct place *p, int code)
{
    if (!r->err_text || r->err_text->len) return code;
    fail(r, p, code, err_str(code));
    if (code == ERR_MALFORMED) buf_addf(r->err_text, " at byte %zu", (size_t)(r->in.p - r->start));
    return code;
}

/* Passes on the result of a function of jsonin.h. */
static inline int check(struct reader *r, const struct place *p, int code)
{
    return code == 0 ? 0 : explain(r, p, code);
}

/* The error for a value of the wrong type. If it is not even valid JSON, the error says that. */
static int wrong_kind(struct reader *r, const struct place *p, const char *text)
{
    int err = check(r, p, jsonin_skip(&r->in));
    return err ? err : fail(r, p, ERR_INVALID, text);
}

static bool is_number_next(struct reader *r)
{
    int c = jsonin_peek(&r->in);
    return c == '-' || (c >= '0' && c <= '9');
}

static bool is_quoted_next(struct reader *r)
{
    return (r->flags & JSON_QUOTED) && jsonin_is_string(&r->in);
}

/* The text of a number. `wrong` is the error for any other value. */
static int read_numeral(struct reader *r, const struct place *p, const char *wrong, struct str *ret)
{
    if (is_number_next(r)) return check(r, p, jsonin_number(&r->in, ret));
    if (!is_quoted_next(r)) return wrong_kind(r, p, wrong);

    double number;
    int err = check(r, p, jsonin_borrow_string(&r->in, ret));
    if (err) return err;
    *ret = str_trim(*ret);
    return text_parse_double(*ret, &number) && isfinite(number) ? 0 : fail(r, p, ERR_INVALID, wrong);
}

/* Accepts integers that are written as 5.0 or 1e3. */
static int read_integer(struct reader *r, const struct place *p, const struct ttypedesc *t, void *ret)
{
    struct str s = { 0 };
    int64_t v;
    double d;
    int err = read_numeral(r, p, "not an integer", &s);
    if (err) return err;
    if (!text_parse_i64(s, &v)) {
        if (!text_parse_double(s, &d)) return fail(r, p, ERR_INVALID, "not a number, or too big");
        if (d != floor(d)) return fail(r, p, ERR_INVALID, "not an integer");
        if (fabs(d) > 0x1p53) return fail(r, p, ERR_INVALID, "out of range");
        v = (int64_t)d;
    }
    return tvalue_set_integer(t, ret, v) ? 0 : fail(r, p, ERR_INVALID, "out of range");
}

static int read_double(struct reader *r, const struct place *p, double *ret)
{
    struct str s = { 0 };
    int err = read_numeral(r, p, "not a number", &s);
    if (err) return err;
    return text_parse_double(s, ret) ? 0 : fail(r, p, ERR_INVALID, "not a number, or too big");
}

static int read_bool(struct reader *r, const struct place *p, bool *ret)
{
    if (is_quoted_next(r)) {
        struct str word;
        int err = check(r, p, jsonin_borrow_string(&r->in, &word));
        if (err) return err;
        word = str_trim(word);
        *ret = str_eq_nocase(word, STR("true"));
        bool is_false = str_eq_nocase(word, STR("false"));
        return *ret || is_false ? 0 : fail(r, p, ERR_INVALID, "not true or false");
    }
    bool yes = jsonin_accept_word(&r->in, STR("true"));
    if (!yes && !jsonin_accept_word(&r->in, STR("false"))) return wrong_kind(r, p, "not true or false");
    *ret = yes;
    return 0;
}

static int read_binary(struct reader *r, const struct place *p, struct str *ret)
{
    struct str text;
    int err = check(r, p, jsonin_borrow_string(&r->in, &text));
    if (err) return err;
    char *bytes = decode_alloc(r->in.a, (uint64_t)text.n + 1, 1);
    uint32_t n;
    if (!bytes) return check(r, p, ERR_TOO_BIG);
    if (!text_parse_base64(text, bytes, &n)) return fail(r, p, ERR_INVALID, "not base64");
    bytes[n] = 0;
    *ret = (struct str){ bytes, n };
    return 0;
}

/* Gson also takes a number as a string. */
static int read_number_text(struct reader *r, const struct place *p, struct str *ret)
{
    struct str s;
    int err = check(r, p, jsonin_number(&r->in, &s));
    if (err) return err;
    char *copy = decode_alloc(r->in.a, (uint64_t)s.n + 1, 1);
    if (!copy) return check(r, p, ERR_TOO_BIG);
    memcpy(copy, s.p, s.n);
    *ret = (struct str){ copy, s.n };
    return 0;
}

static int read_string(struct reader *r, const struct place *p, bool is_binary, struct str *ret)
{
    if (!is_binary && (r->flags & JSON_GSON) && is_number_next(r)) return read_number_text(r, p, ret);
    if (!jsonin_is_string(&r->in)) return wrong_kind(r, p, "not a string");
    if (is_binary) return read_binary(r, p, ret);
    return check(r, p, jsonin_string(&r->in, ret));
}

/* A name, or a number, since values without a name are written as numbers. Returns ERR_NOT_FOUND for an unknown name
 * and has consumed it then. */
static int read_enum(struct reader *r, const struct place *p, const struct ttypedesc *t, int32_t *ret)
{
    if (is_number_next(r)) return read_integer(r, p, t, ret);
    struct str name;
    if (!jsonin_is_string(&r->in)) return wrong_kind(r, p, "not a name");
    int err = check(r, p, jsonin_borrow_string(&r->in, &name));
    return err ? err : tenum_value(t->en, name, ret);
}

static int read_struct(struct reader *r, const struct place *p, const struct tdesc *d, void *obj);

/* v points to where the value goes. If it is a struct, it is zeroed. */
static int read_value(struct reader *r, const struct place *p, const struct ttypedesc *t, void *v)
{
    if (t->type == TT_STRUCT) return read_struct(r, p, t->st, v);
    if (t->type == TT_STRING) return read_string(r, p, t->is_binary, v);
    if (t->type == TT_DOUBLE) return read_double(r, p, v);
    if (t->type == TT_BOOL) return read_bool(r, p, v);
    return t->en ? read_enum(r, p, t, v) : read_integer(r, p, t, v);
}

static int unknown_name(struct reader *r, const struct place *p)
{
    return fail(r, p, ERR_INVALID, "unknown name");
}

/* The elements read so far, in a growing array, since JSON does not announce their number. */
struct elements {
    char *v;
    struct str *keys;
    uint32_t n, cap;
};

static int make_room(struct reader *r, const struct ttypedesc *t, struct elements *e)
{
    if (e->n < e->cap) return 0;
    if (e->n == LIMIT_CODEC_ELEMENTS) return ERR_TOO_BIG;
    uint32_t cap = e->cap ? 2 * e->cap : 4;
    size_t size = ttype_size(t->elem);
    char *v = decode_alloc(r->in.a, cap, size);
    struct str *keys = t->key ? decode_alloc(r->in.a, cap, sizeof(*keys)) : NULL;
    if (!v || (t->key && !keys)) return ERR_TOO_BIG;
    if (e->n) memcpy(v, e->v, e->n * size);
    if (e->n && keys) memcpy(keys, e->keys, e->n * sizeof(*keys));
    *e = (struct elements){ v, keys, e->n, cap };
    return 0;
}

static int read_element(struct reader *r, const struct place *up, const struct ttypedesc *t, struct elements *e)
{
    struct place p = { up, { 0 }, e->n };
    int err = check(r, &p, make_room(r, t, e));
    if (err) return err;
    if (t->key) {
        err = check(r, &p, jsonin_string(&r->in, &e->keys[e->n]));
        if (err == 0) err = check(r, &p, jsonin_expect(&r->in, ':'));
        if (err) return err;
        p.name = e->keys[e->n];
    }
    err = read_value(r, &p, t->elem, e->v + e->n * ttype_size(t->elem));
    if (err == ERR_NOT_FOUND) return unknown_name(r, &p);
    if (err == 0) e->n++;
    return err;
}

/* The field has reached its limit, and more elements follow. They are counted for the message, but not decoded. */
static int reject_elements(struct reader *r, const struct place *p, const struct tfield *f, char close)
{
    uint32_t n = f->max_elements;
    for (bool more = true; more; n++) {
        int err = jsonin_skip(&r->in);
        if (!err && f->type.key && jsonin_accept(&r->in, ':')) err = jsonin_skip(&r->in);
        if (!err) err = jsonin_more(&r->in, close, &more);
        if (err) return check(r, p, err);
    }

    struct request_check limit = { 0 };
    (void)request_check_count(&limit, f, n);
    return fail(r, p, ERR_TOO_BIG, limit.rule);
}

static int read_elements(struct reader *r, const struct place *p, const struct tfield *f, struct elements *e)
{
    const struct ttypedesc *t = &f->type;
    char open = t->key ? '{' : '[', close = t->key ? '}' : ']';
    if (jsonin_peek(&r->in) != open) return wrong_kind(r, p, t->key ? "not an object" : "not an array");
    int err = check(r, p, jsonin_enter(&r->in));
    if (err) return err;
    r->in.p++;
    err = check(r, p, make_room(r, t, e)); /* an empty container has an array, too */
    for (bool more = err == 0 && !jsonin_accept(&r->in, close); more && err == 0;) {
        bool is_full = r->flags & JSON_REQUEST && e->n == f->max_elements;
        err = is_full ? reject_elements(r, p, f, close) : read_element(r, p, t, e);
        if (err == 0) err = check(r, p, jsonin_more(&r->in, close, &more));
    }
    jsonin_leave(&r->in);
    return err;
}

static int read_container(struct reader *r, const struct place *p, const struct tfield *f, void *obj)
{
    struct elements e = { 0 };
    int err = read_elements(r, p, f, &e);
    if (err) return err;
    if (!e.n && r->flags & JSON_EXPLICIT) return fail(r, p, ERR_INVALID, "must not be empty; omit it instead");
    tfield_set_container(f, obj, e.n, e.keys, e.v);
    return 0;
}

static int read_field(struct reader *r, const struct place *p, const struct tfield *f, void *obj)
{
    if (ttype_is_container(f->type.type)) return read_container(r, p, f, obj);
    void *at = tfield_at(f, obj);
    if (f->type.type == TT_STRUCT) {
        void *s = decode_alloc(r->in.a, 1, f->type.st->size);
        if (!s) return check(r, p, ERR_TOO_BIG);
        *(void **)at = s;
        return read_struct(r, p, f->type.st, s);
    }
    int err = read_value(r, p, &f->type, at);
    if (err == ERR_NOT_FOUND) return r->flags & JSON_STRICT ? unknown_name(r, p) : 0;
    if (f->type.type != TT_STRING) *tfield_has(f, obj) = true;
    return err;
}

static int read_member(struct reader *r, const struct place *up, const struct tdesc *d, void *obj, uint32_t *at)
{
    struct place p = { .up = up };
    int err = check(r, up, jsonin_borrow_string(&r->in, &p.name));
    if (err == 0) err = check(r, up, jsonin_expect(&r->in, ':'));
    if (err) return err;
    const struct tfield *f = tdesc_field_by_name(d, p.name, at);
    bool strict = d->is_union || r->flags & JSON_STRICT;
    if (!f) return strict ? wrong_kind(r, &p, "unknown field") : check(r, &p, jsonin_skip(&r->in));
    if (strict && tfield_is_set(f, obj)) return wrong_kind(r, &p, "given twice");
    if (!jsonin_accept_word(&r->in, STR("null"))) return read_field(r, &p, f, obj);
    return r->flags & JSON_EXPLICIT ? fail(r, &p, ERR_INVALID, "must not be null; omit it instead") : 0;
}

/* The parts are validated later, like those of an object. */
static int read_short_key(struct reader *r, const struct place *p, struct api_job_key *key)
{
    struct str text = { 0 };
    int err = check(r, p, jsonin_string(&r->in, &text));
    if (err) return err;
    if (!text.n || !memchr(text.p, '/', text.n))
        return fail(r, p, ERR_INVALID, "not an object, nor ROLE/ENVIRONMENT/NAME");

    key->role = arena_str(r->in.a, str_cut(&text, '/'));
    key->environment = arena_str(r->in.a, str_cut(&text, '/'));
    key->name = text;
    return 0;
}

static int read_struct(struct reader *r, const struct place *p, const struct tdesc *d, void *obj)
{
    if (r->flags & JSON_SHORT_KEYS && d == &api_job_key_desc && jsonin_is_string(&r->in))
        return read_short_key(r, p, obj);
    if (jsonin_peek(&r->in) != '{') return wrong_kind(r, p, "not an object");
    int err = check(r, p, jsonin_enter(&r->in));
    if (err) return err;
    r->in.p++;
    uint32_t at = 0;
    for (bool more = !jsonin_accept(&r->in, '}'); more && err == 0;) {
        err = read_member(r, p, d, obj, &at);
        if (err == 0) err = check(r, p, jsonin_more(&r->in, '}', &more));
    }
    jsonin_leave(&r->in);
    if (err) return err;
    if (d->is_union && tdesc_count_set(d, obj) != 1) return fail(r, p, ERR_INVALID, "must have exactly one field");
    return check(r, p, decode_finish(d, obj, r->in.a));
}

int json_read(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, int flags,
              struct buf *err_text)
{
    if (!data) data = "", n = 0;
    struct reader r = {
        { .p = data, .end = (const uint8_t *)data + n, .a = a, .gson = flags & JSON_GSON }, data, flags, err_text
    };
    int err = read_struct(&r, NULL, d, obj);
    return err ? err : check(&r, NULL, jsonin_end(&r.in));
}
