/* The values that people write in job files. */
#include "admin/client/jobfile/jobfile_impl.h"

#include <math.h>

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
    if (n && n->kind != NODE_STRING) source_error(s, n->source.p, "\"%.*s\" must be a string", STR_ARG(n->name));
    return n ? n->string : (struct str){ 0 };
}

/* Of anything that a person may write for a text: "true", true, 12. */
struct str node_text(const struct node *n)
{
    return n->kind == NODE_STRING ? n->string : arena_str(&client.arena, n->source);
}
