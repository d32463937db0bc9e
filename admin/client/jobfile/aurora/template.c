/* The {{templates}} of Aurora's JSON, with the scoping of pystachio: a reference is looked up in the enclosing structs,
 * innermost first, and then in --bind. */
#include "admin/client/jobfile/aurora/config.h"
#include "core/base/text.h"

#include <math.h>

/* Templates that refer to each other reach one of these limits, which hold for one field. */
enum { LIMIT_TEMPLATE_DEPTH = 100, LIMIT_TEMPLATE_LOOKUPS = 10000, LIMIT_TEMPLATE_BYTES = 32 << 20 };

#define INDEX_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./"

struct expansion {
    unsigned depth, lookups;
    size_t bytes;
    bool exhausted;
};

struct str template_scalar(const struct node *n)
{
    const struct config_value *v = config_value_of(n);
    const struct node *w = v->written;
    if (w->kind == NODE_STRING) return w->string;
    if (w->kind == NODE_BOOL || strcmp(v->type, "Boolean") == 0) return str_c(w->number != 0 ? "True" : "False");

    struct str literal = arena_str(&client.arena, w->source);
    if (strcmp(v->type, "Integer") == 0) return strf("%.0f", trunc(w->number));
    if (strcmp(v->type, "Float") != 0 && !strpbrk(literal.p, ".eE")) return literal;
    return strf(w->number == trunc(w->number) ? "%.1f" : "%.12g", w->number);
}

/* Finds the next innermost {{reference}}. Returns its start, or NULL. */
static const char *next_reference(const char *p, struct str *ret)
{
    for (; (p = strstr(p, "{{")); p++) {
        *ret = (struct str){ p + 2, (uint32_t)strcspn(p + 2, "{}") };
        if (ret->n && strncmp(ret->p + ret->n, "}}", 2) == 0) return p;
    }
    return NULL;
}

static bool skip_prefix(const char **p, const char *prefix)
{
    if (strncmp(*p, prefix, strlen(prefix)) != 0) return false;
    *p += strlen(prefix);
    return true;
}

static bool skip_index(const char **p)
{
    size_t n = **p == '[' ? strspn(*p + 1, INDEX_CHARACTERS) : 0;
    if (!n || (*p)[n + 1] != ']') return false;
    *p += n + 2;
    return true;
}

static bool is_struct(const struct node *n)
{
    return n->kind == NODE_OBJECT && strcmp(config_value_of(n)->type, "Map") != 0;
}

/* The scalar at "task.processes[0].name" below a struct, or NULL. */
static const struct node *follow_path(const struct node *n, const char *path)
{
    while (n && *path) {
        struct str step = { path + 1, 0 };
        if (is_struct(n)) {
            skip_prefix(&path, ".");
            step = (struct str){ path, (uint32_t)strcspn(path, ".[") };
            path += step.n;
        } else if (skip_index(&path)) {
            step.n = (uint32_t)(path - step.p - 1);
        } else {
            return NULL;
        }

        int64_t index = -1;
        if (n->kind == NODE_ARRAY && text_parse_i64(step, &index) && index < 0) index += node_count(n);
        if (n->kind == NODE_ARRAY && index < 0) return NULL;
        for (n = n->first; n && index != 0 && !str_eq(n->name, step); n = n->next) index--;
    }
    return n && n->kind != NODE_OBJECT && n->kind != NODE_ARRAY ? n : NULL;
}

static struct str expand(struct expansion *e, const struct node *n, struct str text);

/* The replacement of a reference in the value n, or an unset string. */
static struct str look_up(struct expansion *e, const struct node *n, const char *reference)
{
    /* Aurora's client expands a job several times, so that the escape {{&name}} ends up as a reference too. */
    skip_prefix(&reference, "&");
    if (strcmp(reference, "mesos.role") == 0 || strcmp(reference, "thermos.user") == 0) return STR("{{role}}");
    if (strcmp(reference, "mesos.cluster") == 0) return STR("{{cluster}}");

    const char *path = reference;
    bool is_super = false;
    while (skip_prefix(&path, "super.")) is_super = true;
    skip_prefix(&path, "self.");

    /* For "super.", pystachio leaves out the innermost struct and searches from the outside in. */
    const struct node *found = NULL;
    unsigned level = 0;
    for (const struct node *scope = n->parent; scope && (is_super || !found); scope = scope->parent) {
        if (!is_struct(scope) || (is_super && level++ == 0)) continue;
        const struct node *candidate = follow_path(scope, path);
        if (candidate && candidate != n) found = candidate;
    }
    if (!found || (is_super && jobfile_binding(path))) return str_c(jobfile_binding(path));

    /* A direct field is expanded where it is used, a nested one where it is defined. */
    return strpbrk(path, ".[") ? expand(e, found, template_scalar(found)) : template_scalar(found);
}

/* Replaces references until nothing changes: a replacement can contain references, or complete an outer one. */
static struct str expand(struct expansion *e, const struct node *n, struct str text)
{
    e->exhausted |= ++e->depth > LIMIT_TEMPLATE_DEPTH;
    text = arena_str(&client.arena, text);
    while (!e->exhausted) {
        struct buf out = { 0 };
        struct str reference;
        const char *copied = text.p;
        for (const char *p = text.p; !e->exhausted && (p = next_reference(p, &reference)); p++) {
            struct str value = look_up(e, n, arena_str(&client.arena, reference).p);
            e->exhausted |= ++e->lookups > LIMIT_TEMPLATE_LOOKUPS || e->bytes + out.len > LIMIT_TEMPLATE_BYTES;
            if (!value.p) continue;
            buf_add(&out, copied, (size_t)(p - copied));
            buf_add_str(&out, value);
            copied = reference.p + reference.n + 2;
        }
        if (copied == text.p) break;

        buf_add(&out, copied, (size_t)(text.p + text.n - copied));
        e->bytes += out.len;
        text = buf_take(&out, &client.arena);
    }
    e->depth--;
    return text;
}

/* The executor binds these, except the image, which is resolved when the job is deployed. */
static bool is_bound_later(const char *p)
{
    if (skip_prefix(&p, "thermos.ports")) return skip_index(&p) && !*p;
    if (skip_prefix(&p, "docker.image")) {
        bool has_name = skip_index(&p);
        return has_name && skip_index(&p) && !*p;
    }
    return strcmp(p, "thermos.task_id") == 0 || strcmp(p, "mesos.instance") == 0 || strcmp(p, "mesos.hostname") == 0;
}

struct str template_expand(struct source *s, const struct node *n, struct str text)
{
    const struct config_value *v = config_value_of(n);
    struct expansion e = { 0 };
    text = expand(&e, n, text);
    if (e.exhausted) source_error(s, n->source.p, "the templates in \"%s\" are circular or too large", v->path);

    struct str reference;
    for (const char *p = text.p; !s->status && !v->is_default && (p = next_reference(p, &reference)); p++) {
        const char *name = arena_str(&client.arena, reference).p;
        const char *at = memmem(n->source.p, n->source.n, p, reference.n + 4);
        if (!at) at = n->source.p;
        if (!is_bound_later(name))
            source_error(s, at, "{{%s}} has no value; give it one with --bind %s=.. (in \"%s\")", name, name, v->path);
        else if (strncmp(reference.p + reference.n, "}}]}}", 5) == 0)
            source_error(s, at, "{{%s}} cannot be used inside another template (in \"%s\")", name, v->path);
    }
    return text;
}
