#include "admin/client/lib/jsontree.h"

#include "core/base/text.h"
#include "core/thrift/jsonin.h"

/* ---- reading ---- */

static int read_value(struct jsonin *in, struct node *n);

static int read_members(struct jsonin *in, struct node *parent)
{
    bool is_object = parent->kind == NODE_OBJECT, more = true;
    char close = is_object ? '}' : ']';
    struct node **end = &parent->first;
    int err = jsonin_enter(in);
    in->p++;
    if (!err && jsonin_accept(in, close)) more = false;
    while (!err && more) {
        struct node *n = ARENA_NEW(in->a, struct node);
        if (is_object) err = jsonin_string(in, &n->name);
        if (!err && is_object) err = jsonin_expect(in, ':');
        if (!err) err = read_value(in, n);
        *end = n;
        end = &n->next;
        if (!err) err = jsonin_more(in, close, &more);
    }
    jsonin_leave(in);
    return err;
}

static int read_number(struct jsonin *in, struct node *n)
{
    struct str s;
    n->kind = NODE_NUMBER;
    int err = jsonin_number(in, &s);
    return err ? err : text_parse_double(s, &n->number) ? 0 : ERR_MALFORMED;
}

static int read_value(struct jsonin *in, struct node *n)
{
    int c = jsonin_peek(in), err = 0;
    const char *start = (const char *)in->p;
    if (c == '{' || c == '[') {
        n->kind = c == '{' ? NODE_OBJECT : NODE_ARRAY;
        err = read_members(in, n);
    } else if (c == '"') {
        n->kind = NODE_STRING;
        err = jsonin_string(in, &n->string);
    } else if (jsonin_accept_word(in, STR("true"))) {
        n->kind = NODE_BOOL;
        n->number = 1;
    } else if (jsonin_accept_word(in, STR("false"))) {
        n->kind = NODE_BOOL;
    } else if (!jsonin_accept_word(in, STR("null"))) {
        err = read_number(in, n);
    }
    n->source = (struct str){ start, (uint32_t)((const char *)in->p - start) };
    return err;
}

/* Names the usual mistakes. */
static const char *reason(struct str text, const struct jsonin *in)
{
    const char *p = (const char *)in->p;
    if (p >= text.p + text.n) return "the file ends too early";
    for (const char *q = p - 1; (*p == '}' || *p == ']') && q >= text.p; q--) {
        if (*q == ',') return "a comma before a closing bracket";
        if (!strchr(" \t\r\n", *q)) break;
    }
    return *p == '\'' ? "text stands in double quotes" : "this is not JSON; is a comma or a quote missing?";
}

struct node *node_parse(struct str text, struct arena *a, const char **ret_at, const char **ret_why)
{
    struct jsonin in = { .p = (const uint8_t *)text.p, .end = (const uint8_t *)text.p + text.n, .a = a };
    struct node *root = ARENA_NEW(a, struct node);
    int err = read_value(&in, root);
    if (!err) err = jsonin_end(&in);
    if (!err) return root;
    jsonin_peek(&in);
    *ret_at = (const char *)in.p;
    *ret_why = reason(text, &in);
    return NULL;
}

struct node *node_member(const struct node *object, const char *name)
{
    for (struct node *n = object && object->kind == NODE_OBJECT ? object->first : NULL; n; n = n->next)
        if (str_eq(n->name, str_c(name))) return n;
    return NULL;
}

/* The next step of a path: a name, or an index in brackets. */
static const struct node *step(const struct node *at, struct str *path)
{
    const struct node *n = at->first;
    if (path->p[0] == '[') {
        unsigned i = 0;
        while (path->n && path->p[0] != ']') {
            path->p++, path->n--;
            if (path->p[0] >= '0' && path->p[0] <= '9') i = i * 10 + (unsigned)(path->p[0] - '0');
        }
        if (path->n) path->p++, path->n--;
        while (n && i--) n = n->next;
        return n;
    }
    if (path->p[0] == '.') path->p++, path->n--;
    struct str name = { path->p, 0 };
    while (name.n < path->n && path->p[name.n] != '.' && path->p[name.n] != '[') name.n++;
    path->p += name.n;
    path->n -= name.n;
    while (n && !str_eq(n->name, name)) n = n->next;
    return n;
}

const struct node *node_at(const struct node *root, struct str path)
{
    const struct node *at = root;
    while (path.n && at->first) {
        const struct node *next = step(at, &path);
        if (!next) break;
        at = next;
    }
    return at;
}

void text_position(struct buf *out, struct str text, const char *at)
{
    unsigned line = 1, column = 1;
    for (const char *p = text.p; p < at && p < text.p + text.n; p++) {
        if (*p == '\n')
            line++, column = 1;
        else if ((*p & 0xc0) != 0x80)
            column++;
    }
    buf_addf(out, "%u:%u", line, column);
}

/* ---- layouts ---- */

static void new_line(struct buf *out, unsigned indent)
{
    buf_addf(out, "\n%*s", (int)(2 * indent), "");
}

/* The length of the string that begins at p. */
static uint32_t string_length(const char *p, const char *end)
{
    const char *q = p + 1;
    while (q < end && *q != '"') q += *q == '\\' ? 2 : 1;
    return (uint32_t)((q < end ? q + 1 : end) - p);
}

static bool is_empty_container(const char *p, const char *end)
{
    const char *q = p + 1;
    while (q < end && strchr(" \t\r\n", *q)) q++;
    return q < end && (*q == '}' || *q == ']');
}

void json_layout(struct buf *out, struct str json, enum json_layout layout, unsigned indent)
{
    bool pretty = layout == LAYOUT_PRETTY, was_empty = false;
    for (const char *p = json.p, *end = json.p + json.n; p < end; p++) {
        uint32_t n = *p == '"' ? string_length(p, end) : 1;
        if (strchr(" \t\r\n", *p)) continue;
        if ((*p == '}' || *p == ']') && pretty && !was_empty) new_line(out, --indent);
        buf_add(out, p, n);
        if (*p == '{' || *p == '[') {
            was_empty = is_empty_container(p, end);
            if (pretty && !was_empty) new_line(out, ++indent);
            continue;
        }
        was_empty = false;
        if (*p == ',' && pretty) new_line(out, indent);
        if ((*p == ',' && layout == LAYOUT_PYTHON) || (*p == ':' && layout != LAYOUT_COMPACT)) buf_addc(out, ' ');
        p += n - 1;
    }
}
