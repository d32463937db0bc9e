/* Writes JSON text. Callers write compact JSON, and convert it with json_layout() if people will read it. */
#ifndef AURORA_CORE_JSON_WRITE_H
#define AURORA_CORE_JSON_WRITE_H

#include "core/base/buf.h"

/* Starts an element of an array: appends a comma unless it is the first. */
void json_add_separator(struct buf *out);
/* Starts a field of an object: appends the separator, the quoted name and a colon. */
void json_add_name(struct buf *out, struct str name);
/* Appends a whole field whose value is a string. */
void json_add_string_field(struct buf *out, const char *name, struct str value);
/* Appends a finite number with as many digits as it takes to read the same one back. */
void json_add_number(struct buf *out, double value);

enum json_layout {
    LAYOUT_PRETTY,  /* a line for each field and element */
    LAYOUT_COMPACT, /* {"a":[1,2]} as JSON.stringify writes it */
    LAYOUT_PYTHON,  /* {"a": [1, 2]} as Python's json.dumps writes it */
};
/* Appends valid JSON in another layout. Strings and numbers keep the characters that they have. `indent` is the depth
 * at which a pretty text continues. */
void json_layout(struct buf *out, struct str json, enum json_layout layout, unsigned indent);

#endif
