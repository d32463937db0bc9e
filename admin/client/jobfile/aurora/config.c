#include "admin/client/jobfile/aurora/config.h"

#include "admin/client/jobfile/aurora/schema.h"
#include "core/base/text.h"

#include <math.h>
#include <stdlib.h>

/* ---- the schema ---- */

static bool is_type(const struct config_value *v, const char *type)
{
    return strcmp(v->type, type) == 0;
}

static const struct schema_field *find_field(struct str owner, struct str name)
{
    for (const struct schema_field *f = aurora_schema; f->owner; f++)
        if (str_eq(str_c(f->owner), owner) && str_eq(str_c(f->name), name)) return f;
    return NULL;
}

/* "cpu, ram, disk, gpu" */
static const char *field_names(const struct config_value *v)
{
    const char *names = "";
    for (const struct schema_field *f = aurora_schema; f->owner; f++)
        if (is_type(v, f->owner)) names = textf("%s%s%s", names, *names ? ", " : "", f->name);
    return names;
}

static bool has_shape(const struct node *n, const char *type)
{
    if (*type == '*') return n->kind == NODE_ARRAY;

    bool is_object = strchr(type, '|') || strcmp(type, "Map") == 0;
    for (const struct schema_field *f = aurora_schema; f->owner; f++) is_object |= strcmp(f->owner, type) == 0;
    if (is_object) return n->kind == NODE_OBJECT;
    return n->kind == NODE_STRING || n->kind == NODE_NUMBER || n->kind == NODE_BOOL;
}

/* JSON does not name the alternative of a choice. Takes the first one that explains the most fields, so that a typo is
 * reported against the struct that the user meant. */
static const char *choose_alternative(const struct node *n, const char *choice)
{
    struct str best = str_c(choice);
    int most = -1;
    for (struct str rest = str_c(choice); rest.n;) {
        struct str alternative = str_cut(&rest, '|');
        int explained = 0;
        for (const struct node *m = n->first; m; m = m->next) {
            const struct schema_field *f = find_field(alternative, m->name);
            explained += f && has_shape(m, f->type);
        }
        if (explained <= most) continue;
        best = alternative;
        most = explained;
    }
    return arena_str(&client.arena, best).p;
}

static void reject_value(struct source *s, const struct config_value *v, struct str got)
{
    const char *values = strchr(v->type, '=');
    const char *rule = values ? "one of" : *v->type == '*' ? "a list of" : "of type";
    struct str shown = utf8_cut(str_cut(&got, '\n'), 60);
    source_error(s, v->node.source.p, "\"%s\" must be %s %s (got %.*s)", v->path, rule,
                 values ? values + 1 : v->type + (*v->type == '*'), STR_ARG(shown));
}

/* ---- loading ---- */

static const char *field_path(const struct config_value *parent, struct str name)
{
    return textf("%s%s%.*s", parent->path, *parent->path ? "." : "", STR_ARG(name));
}

static struct config_value *new_value(struct config_value *parent, const struct node *written, const char *type,
                                      const char *path)
{
    struct config_value *v = ARENA_NEW(&client.arena, struct config_value);
    *v = (struct config_value){ *written, written, type, path, parent && parent->is_default };
    v->node.first = v->node.next = NULL;
    v->node.parent = parent ? &parent->node : NULL;
    return v;
}

/* Adds the fields or elements that the file has. Returns the end of their list. */
static struct node **add_written(struct source *s, struct config_value *v)
{
    struct node **tail = &v->node.first;
    uint32_t index = 0;
    for (const struct node *m = v->written->first; m; m = m->next) {
        const char *type = v->type + 1;
        const char *path = m->name.p ? field_path(v, m->name) : textf("%s[%u]", v->path, index++);
        if (m->name.p) {
            const struct schema_field *f = find_field(str_c(v->type), m->name);
            if (!f && !is_type(v, "Map")) {
                source_error(s, m->source.p, "unknown field \"%s\"; %s has %s", path, v->type, field_names(v));
                break;
            }
            type = f ? f->type : "String";
        }

        struct config_value *child = new_value(v, m, type, path);
        struct node *earlier = m->is_repeated ? node_member(&v->node, arena_str(&client.arena, m->name).p) : NULL;
        if (earlier) {
            source_warning(s, m->start, "field \"%s\" is repeated; the last value is used", path);
            child->node.next = earlier->next;
            *(struct config_value *)earlier = *child;
        } else {
            *tail = &child->node;
            tail = &child->node.next;
        }
    }
    return tail;
}

static void add_defaults(struct config_value *v, struct node **tail)
{
    for (const struct schema_field *f = aurora_schema; f->owner; f++) {
        if (!is_type(v, f->owner) || node_member(&v->node, f->name)) continue;
        struct node *value = node_read(str_c(f->otherwise), &client.arena);
        if (!value) continue; /* it has no default */

        value->name = str_c(f->name);
        struct config_value *child = new_value(v, value, f->type, field_path(v, value->name));
        child->is_default = true;
        *tail = &child->node;
        tail = &child->node.next;
    }
}

static void load_value(struct source *s, struct config_value *v)
{
    if (!has_shape(v->written, v->type)) {
        reject_value(s, v, v->written->source);
        return;
    }
    if (strchr(v->type, '|')) v->type = choose_alternative(v->written, v->type);

    add_defaults(v, add_written(s, v));
    for (struct node *m = v->node.first; m && !s->status; m = m->next) {
        if (config_value_of(m)->is_default) m->source = v->node.source;
        load_value(s, (struct config_value *)m);
    }
}

struct node *config_load(struct source *s, const struct node *job)
{
    struct config_value *root = new_value(NULL, job, "Job", "");
    load_value(s, root);
    return &root->node;
}

/* ---- conversion ---- */

static bool convert_boolean(struct node *n)
{
    if (n->kind == NODE_STRING) {
        n->number = strcasecmp(n->string.p, "true") == 0 || str_eq(n->string, STR("1"));
        if (n->number == 0 && strcasecmp(n->string.p, "false") != 0 && !str_eq(n->string, STR("0"))) return false;
    }
    n->kind = NODE_BOOL;
    n->number = n->number != 0;
    return true;
}

/* As Python's int() and float(): a number loses its fraction, but the string "1.5" is not an integer. */
static bool convert_number(struct source *s, struct config_value *v)
{
    struct node *n = &v->node;
    bool is_integer = is_type(v, "Integer");
    if (n->kind == NODE_STRING) {
        struct str text = str_trim(n->string);
        char *end;
        n->number = strtod(text.p, &end);
        if (!text.n || end != text.p + text.n) return false;
        if (strspn(text.p, is_integer ? "+-0123456789" : "+-0123456789.eE") != text.n) return false;
    }

    n->kind = NODE_NUMBER;
    if (is_integer && n->number != trunc(n->number)) {
        source_warning(s, n->source.p, "\"%s\" is an integer; the fraction of %.15g is dropped", v->path, n->number);
        n->number = trunc(n->number);
    }
    return fabs(n->number) < 0x1p63;
}

static bool convert_string(struct config_value *v)
{
    if (v->node.kind != NODE_STRING) v->node.string = template_scalar(&v->node);
    v->node.kind = NODE_STRING;

    const char *values = strchr(v->type, '=');
    return !values || is_listed(v->node.string, values + 1);
}

void config_resolve(struct source *s, struct node *n)
{
    struct config_value *v = (struct config_value *)n;
    if (!n || s->status) return;

    if (n->kind != NODE_OBJECT && n->kind != NODE_ARRAY) {
        if (n->kind == NODE_STRING) n->string = template_expand(s, n, n->string);
        bool is_number = is_type(v, "Integer") || is_type(v, "Float");
        bool ok = is_number ? convert_number(s, v) : is_type(v, "Boolean") ? convert_boolean(n) : convert_string(v);
        if (!ok) reject_value(s, v, n->string.p ? strf("\"%s\"", n->string.p) : v->written->source);
        return;
    }

    for (const struct schema_field *f = aurora_schema; f->owner; f++)
        if (is_type(v, f->owner) && strcmp(f->otherwise, SCHEMA_REQUIRED) == 0 && !node_member(n, f->name))
            source_error(s, n->source.p, "\"%s\" is missing", field_path(v, str_c(f->name)));
    for (struct node *m = n->first; m; m = m->next) {
        if (is_type(v, "Map")) m->name = template_expand(s, m, m->name);
        config_resolve(s, m);
    }
}
