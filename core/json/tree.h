/* JSON as a tree that records where each value is in its text, so that errors can name line and column.
 *
 * For a file that a person wrote:
 *
 *     text = json_strip_comments(text, a);
 *     struct node *root = node_parse(text, a, &at, &why);
 *     if (!root) text_position(out, text, at), then why;
 *     for (const struct node *n = NULL; (n = node_next_repeated(root, n));) report n->name at n->start; */
#ifndef AURORA_CORE_JSON_TREE_H
#define AURORA_CORE_JSON_TREE_H

#include "core/base/arena.h"
#include "core/base/buf.h"

enum node_kind { NODE_NULL, NODE_BOOL, NODE_NUMBER, NODE_STRING, NODE_ARRAY, NODE_OBJECT };

struct node {
    enum node_kind kind;
    bool is_repeated;   /* an earlier field of the same object has this name */
    const char *start;  /* in the text: the name of a field, otherwise the value */
    struct str name;    /* of a field of an object; otherwise unset */
    struct str source;  /* the value in the text, as it was written */
    struct str string;  /* NODE_STRING: the decoded value */
    double number;      /* NODE_NUMBER: the value; NODE_BOOL: 0 or 1 */
    struct node *first; /* the first field or element */
    struct node *next, *parent;
};

/* A NUL-terminated copy in which comments (#, // and C's) and trailing commas are spaces. Lines and columns do not
 * change, and any strict JSON reader can take the result. An unterminated comment stays, for that reader to reject. The
 * arena must have capacity for the copy. */
struct str json_strip_comments(struct str text, struct arena *a);

/* Parses strict JSON into the arena. The tree points into the text. Returns NULL with the place and the cause of the
 * error; exceeding a->max_bytes is one. */
struct node *node_parse(struct str text, struct arena *a, const char **ret_at, const char **ret_why);

/* The same for a program's text, where the cause of an error does not matter. */
struct node *node_read(struct str text, struct arena *a);
/* The first field with this name, or NULL. `object` may be NULL or any other kind of value. */
struct node *node_member(const struct node *object, const char *name);

/* The value of that field; "" or 0 if it is missing or of another kind. A boolean counts as a number. */
struct str member_string(const struct node *object, const char *name);
double member_number(const struct node *object, const char *name);
/* The value at "taskConfig.resources[1].ramMb", or as much of that path as exists. */
const struct node *node_at(const struct node *root, struct str path);
/* The number of fields or elements; 0 for NULL. */
uint32_t node_count(const struct node *n);
/* The node that follows `after` in the text, at any depth below root, or NULL. With NULL for `after`, root itself. */
const struct node *node_walk(const struct node *root, const struct node *after);
/* Like node_walk(), but visits only the fields with is_repeated. */
const struct node *node_next_repeated(const struct node *root, const struct node *after);

struct text_location {
    unsigned line, column; /* both from 1; columns count characters, not bytes */
};
struct text_location text_locate(struct str text, const char *at);
/* The same for many places in one text: each costs only its distance from the one before. Zero-initialised. */
struct text_cursor {
    struct str text;
    uint32_t offset;
    struct text_location where;
};
struct text_location text_cursor_move(struct text_cursor *c, struct str text, const char *at);
/* Appends the location as "12:5". */
void text_position(struct buf *out, struct str text, const char *at);

#endif
