/* The values that people write in job files. */
#include "admin/client/jobfile/jobfile_impl.h"

#include <math.h>

void check_members(struct source *s, const struct node *n, const char *const *known)
{
    for (const struct node *m = n->first; m; m = m->next) {
        const char *const *k = known;
        while (*k && !str_eq(m->name, str_c(*k))) k++;
        if (!*k) source_error(s, m->source.p, "there is no member \"%.*s\"", STR_ARG(m->name));
    }
}

double read_number(struct source *s, const struct node *n, double otherwise)
{
    if (n && n->kind != NODE_NUMBER) source_error(s, n->source.p, "\"%.*s\" must be a number", STR_ARG(n->name));
    return n ? n->number : otherwise;
}

int32_t read_integer(struct source *s, const struct node *n, int32_t otherwise)
{
    double v = read_number(s, n, otherwise);
    if (v == floor(v) && fabs(v) <= INT32_MAX) return (int32_t)v;
    source_error(s, n->source.p, "\"%.*s\" must be a whole number", STR_ARG(n->name));
    return 0;
}

bool read_truth(struct source *s, const struct node *n, bool otherwise)
{
    if (n && n->kind != NODE_BOOL) source_error(s, n->source.p, "\"%.*s\" must be true or false", STR_ARG(n->name));
    return n ? n->number != 0 : otherwise;
}

struct str read_string(struct source *s, const struct node *n)
{
    if (n && n->kind != NODE_STRING) source_error(s, n->source.p, "\"%.*s\" must be a text", STR_ARG(n->name));
    return n ? n->string : (struct str){ 0 };
}

/* Of anything that a person may write for a text: "true", true, 12. */
struct str node_text(const struct node *n)
{
    return n->kind == NODE_STRING ? n->string : arena_str(&client.arena, n->source);
}

const struct node *read_object(struct source *s, const struct node *n, const char *example)
{
    if (n && n->kind != NODE_OBJECT)
        source_error(s, n->source.p, "\"%.*s\" must look like %s", STR_ARG(n->name), example);
    return n;
}

/* A list of texts, or a single one. */
uint32_t read_texts(struct source *s, const struct node *n, struct str **ret)
{
    if (!n) return 0;
    uint32_t k = 0, total = n->kind == NODE_ARRAY ? node_count(n) : 1;
    *ret = ARENA_ARRAY(&client.arena, struct str, total);
    if (n->kind != NODE_ARRAY) {
        (*ret)[0] = node_text(n);
        return 1;
    }
    for (const struct node *m = n->first; m; m = m->next) {
        if (m->first) source_error(s, m->source.p, "\"%.*s\" must be a list of texts", STR_ARG(n->name));
        (*ret)[k++] = node_text(m);
    }
    return total;
}
