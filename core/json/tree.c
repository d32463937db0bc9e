#include "core/json/tree.h"

#include "core/base/text.h"
#include "core/json/jsonin.h"

#include <ctype.h>
#include <stdlib.h>

struct parser {
    struct jsonin in;
    const char *why; /* the cause of an error inside a string */
};

static int parse_value(struct parser *p, struct node *n);

static int parse_string(struct parser *p, struct str *ret)
{
    struct jsonin *in = &p->in;
    bool is_string = jsonin_is_string(in);
    int err = jsonin_string(in, ret);
    if (err != ERR_MALFORMED || !is_string) return err;

    if (in->p < in->end && *in->p < 0x20)
        p->why = "a string cannot contain a line break or a control character; use \\n or \\t";
    else if (in->p < in->end && !utf8_length(in->p, (size_t)(in->end - in->p)))
        p->why = "this is not valid UTF-8";
    else
        p->why = "invalid escape in a string; write a backslash as \\\\";
    return err;
}

static int compare_fields(const void *left, const void *right)
{
    const struct node *a = *(struct node *const *)left, *b = *(struct node *const *)right;
    int order = str_cmp(a->name, b->name);
    return order ? order : (a->start > b->start) - (a->start < b->start);
}

/* Sorts the names, so that an object with many fields does not take quadratic time. */
static void mark_repeated_fields(struct node *object)
{
    uint32_t count = node_count(object), i = 0;
    if (count < 2) return;

    struct node **fields = xcalloc(count, sizeof(struct node *));
    for (struct node *n = object->first; n; n = n->next) fields[i++] = n;
    qsort(fields, count, sizeof(struct node *), compare_fields);
    for (i = 1; i < count; i++) fields[i]->is_repeated = str_eq(fields[i]->name, fields[i - 1]->name);
    free(fields);
}

static int parse_children(struct parser *p, struct node *parent)
{
    struct jsonin *in = &p->in;
    bool is_object = parent->kind == NODE_OBJECT;
    char close = is_object ? '}' : ']';
    int err = jsonin_enter(in);
    if (err) return err;
    in->p++;

    struct node **tail = &parent->first;
    for (bool more = !jsonin_accept(in, close); more;) {
        struct node *n = *tail = decode_alloc(in->a, 1, sizeof(*n));
        if (!n) return ERR_TOO_BIG;
        tail = &n->next;
        n->parent = parent;
        jsonin_peek(in);
        n->start = (const char *)in->p;

        if (is_object) err = parse_string(p, &n->name);
        if (!err && is_object) err = jsonin_expect(in, ':');
        if (!err) err = parse_value(p, n);
        if (!err) err = jsonin_more(in, close, &more);
        if (err) return err;
    }

    jsonin_leave(in);
    if (is_object) mark_repeated_fields(parent);
    return 0;
}

static int parse_value(struct parser *p, struct node *n)
{
    struct jsonin *in = &p->in;
    int c = jsonin_peek(in), err = 0;
    const char *start = (const char *)in->p;
    if (c == '{' || c == '[') {
        n->kind = c == '{' ? NODE_OBJECT : NODE_ARRAY;
        err = parse_children(p, n);
    } else if (c == '"') {
        n->kind = NODE_STRING;
        err = parse_string(p, &n->string);
    } else if (jsonin_accept_word(in, STR("true"))) {
        n->kind = NODE_BOOL;
        n->number = 1;
    } else if (jsonin_accept_word(in, STR("false"))) {
        n->kind = NODE_BOOL;
    } else if (!jsonin_accept_word(in, STR("null"))) {
        struct str digits;
        n->kind = NODE_NUMBER;
        err = jsonin_number(in, &digits);
        if (!err && !text_parse_double(digits, &n->number)) err = ERR_MALFORMED;
    }
    n->source = (struct str){ start, (uint32_t)((const char *)in->p - start) };
    return err;
}

/* Names the usual mistakes. */
static const char *describe_syntax_error(struct str text, const char *at, int err)
{
    size_t left = (size_t)(text.p + text.n - at);
    if (err == ERR_TOO_BIG) return "the file has too many values";
    if (err == ERR_TOO_DEEP) return "objects and lists are nested too deeply";
    if (!left) return str_trim(text).n ? "unexpected end of file" : "the file is empty";

    struct str before = str_trim((struct str){ text.p, (uint32_t)(at - text.p) });
    if ((*at == '}' || *at == ']') && before.n && before.p[before.n - 1] == ',')
        return "a comma before a closing bracket";
    if (*at == '\'') return "strings must be in double quotes";
    if (left >= 3 && (memcmp(at, "“", 3) == 0 || memcmp(at, "”", 3) == 0 || memcmp(at, "„", 3) == 0))
        return "strings must be in straight double quotes, not typographic ones";
    if (left >= 2 && memcmp(at, "\xc2\xa0", 2) == 0) return "replace this non-breaking space with an ordinary one";
    if (left >= 2 && memcmp(at, "/*", 2) == 0) return "this comment is not closed";
    if (left >= 3 && memcmp(at, "```", 3) == 0) return "remove this Markdown code fence";
    if (isalpha((unsigned char)*at) && before.n && strchr("{[:,", before.p[before.n - 1]))
        return "a word other than true, false and null must be in double quotes";
    return err ? "this is not JSON; is a comma or a quote missing?" : "unexpected text after the end of the value";
}

struct node *node_parse(struct str text, struct arena *a, const char **ret_at, const char **ret_why)
{
    if (!text.p) text = STR("");
    struct parser p = { .in = { .p = (const uint8_t *)text.p, .end = (const uint8_t *)text.p + text.n, .a = a } };
    struct node *root = decode_alloc(a, 1, sizeof(*root));
    int err = root ? parse_value(&p, root) : ERR_TOO_BIG;
    if (!err && jsonin_end(&p.in) == 0) {
        root->start = root->source.p;
        return root;
    }

    if (!p.why) jsonin_peek(&p.in);
    *ret_at = (const char *)p.in.p;
    *ret_why = p.why ? p.why : describe_syntax_error(text, *ret_at, err);
    return NULL;
}

struct node *node_read(struct str text, struct arena *a)
{
    const char *at, *why;
    return node_parse(text, a, &at, &why);
}

uint32_t node_count(const struct node *n)
{
    uint32_t count = 0;
    for (const struct node *child = n ? n->first : NULL; child; child = child->next) count++;
    return count;
}

const struct node *node_walk(const struct node *root, const struct node *after)
{
    if (!after) return root;
    if (after->first) return after->first;
    while (after != root && !after->next) after = after->parent;
    return after == root ? NULL : after->next;
}

const struct node *node_next_repeated(const struct node *root, const struct node *after)
{
    const struct node *n = node_walk(root, after);
    while (n && !n->is_repeated) n = node_walk(root, n);
    return n;
}

struct node *node_member(const struct node *object, const char *name)
{
    for (struct node *n = object && object->kind == NODE_OBJECT ? object->first : NULL; n; n = n->next)
        if (str_eq(n->name, str_c(name))) return n;
    return NULL;
}

struct str member_string(const struct node *object, const char *name)
{
    const struct node *n = node_member(object, name);
    return n && n->kind == NODE_STRING ? n->string : STR("");
}

double member_number(const struct node *object, const char *name)
{
    const struct node *n = node_member(object, name);
    return n ? n->number : 0;
}

/* The next step of a path: a name, or an index in brackets. */
static const struct node *step(const struct node *at, struct str *path)
{
    const struct node *n = at->first;
    if (path->p[0] == '[') {
        unsigned i = 0;
        while (path->n && path->p[0] != ']') {
            path->p++, path->n--;
            if (path->n && path->p[0] >= '0' && path->p[0] <= '9') i = i * 10 + (unsigned)(path->p[0] - '0');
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

/* `at` may be NULL, or outside the text. */
static uint32_t nearest_offset(struct str text, const char *at)
{
    if (!at || at < text.p) return 0;
    if (at > text.p + text.n) return text.n;
    return (uint32_t)(at - text.p);
}

struct text_location text_cursor_move(struct text_cursor *c, struct str text, const char *at)
{
    if (!c->where.line || c->text.p != text.p || c->text.n != text.n) *c = (struct text_cursor){ text, 0, { 1, 1 } };
    uint32_t to = nearest_offset(text, at);

    /* Columns can be counted only forwards, so a move to an earlier line goes on to the start of that line. */
    bool left_line = false;
    while (c->offset > to || (left_line && c->offset && text.p[c->offset - 1] != '\n')) {
        char passed = text.p[--c->offset];
        left_line |= passed == '\n';
        c->where.line -= passed == '\n';
        c->where.column = left_line ? 1 : c->where.column - ((passed & 0xc0) != 0x80);
    }

    for (; c->offset < to; c->offset++) {
        if (text.p[c->offset] == '\n')
            c->where = (struct text_location){ c->where.line + 1, 1 };
        else if ((text.p[c->offset] & 0xc0) != 0x80)
            c->where.column++;
    }
    return c->where;
}

struct text_location text_locate(struct str text, const char *at)
{
    return text_cursor_move(&(struct text_cursor){ 0 }, text, at);
}

void text_position(struct buf *out, struct str text, const char *at)
{
    struct text_location where = text_locate(text, at);
    buf_addf(out, "%u:%u", where.line, where.column);
}
