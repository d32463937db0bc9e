/* A settings file in JSON as people write it: in any encoding, with comments and trailing commas. Messages start with
 * "path:line:column: ". Do not quote values that may be credentials. */
#ifndef AURORA_CORE_JSON_FILE_H
#define AURORA_CORE_JSON_FILE_H

#include "core/json/tree.h"

struct json_file {
    const char *path;
    struct str text; /* the bytes of the file; strict JSON after json_file_parse() */
    struct arena *arena;
    struct buf *error;
    void (*warn)(const char *message); /* NULL: warnings go to the process log */
};

/* Returns NULL after an error. Warns about repeated fields. */
const struct node *json_file_parse(struct json_file *f);
/* Appends a message about n to f->error. Returns ERR_INVALID. */
int json_file_error(const struct json_file *f, const struct node *n, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void json_file_warning(const struct json_file *f, const struct node *n, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Fails unless n is an object whose fields are among `known`, a list such as "name, port". `what` names n. */
int json_file_check_object(const struct json_file *f, const struct node *n, const char *what, const char *known);
/* A string's value, or any other value as it is written: "3" and 3 are the same. Empty for NULL. */
struct str json_file_scalar(const struct node *n);

#endif
