/* JSON as a tree that remembers where each value stands in its text, for errors that name line and column; and JSON
 * text in other layouts. */
#ifndef AURORA_ADMIN_CLIENT_LIB_JSONTREE_H
#define AURORA_ADMIN_CLIENT_LIB_JSONTREE_H

#include "core/base/arena.h"
#include "core/base/buf.h"

enum node_kind { NODE_NULL, NODE_BOOL, NODE_NUMBER, NODE_STRING, NODE_ARRAY, NODE_OBJECT };

struct node {
    enum node_kind kind;
    struct str name;    /* of a member of an object */
    struct str source;  /* the value in the text, as it was written */
    struct str string;  /* NODE_STRING: decoded */
    double number;      /* NODE_NUMBER; NODE_BOOL: 0 or 1 */
    struct node *first; /* member or element */
    struct node *next;
};

/* The tree of a whole text, in the arena. NULL: *ret_at is where it stops being JSON, and *ret_why says so. */
struct node *node_parse(struct str text, struct arena *a, const char **ret_at, const char **ret_why);
/* The member with this name, or NULL. */
struct node *node_member(const struct node *object, const char *name);
/* The value at "taskConfig.resources[1].ramMb", or as much of that path as exists. */
const struct node *node_at(const struct node *root, struct str path);
/* "12:5", the line and column of a place in the text. */
void text_position(struct buf *out, struct str text, const char *at);

enum json_layout {
    LAYOUT_PRETTY,  /* a line for each member */
    LAYOUT_COMPACT, /* {"a":[1,2]} as JSON.stringify writes it */
    LAYOUT_PYTHON,  /* {"a": [1, 2]} as Python's json.dumps writes it */
};
/* Appends valid JSON in another layout. Strings and numbers keep the characters that they have. `indent` is the depth
 * at which a pretty text continues. */
void json_layout(struct buf *out, struct str json, enum json_layout layout, unsigned indent);

#endif
