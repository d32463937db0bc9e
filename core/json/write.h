/* Writes JSON text. Callers write compact JSON, and convert it with json_layout() if people will read it.
 *
 *   json_begin_object(out);                  {
 *   json_add_int_field(out, "port", 80);     "port":80
 *   json_begin_array_field(out, "hosts");    ,"hosts":[
 *   json_add_string_element(out, host);      "a"
 *   json_end_array(out);                     ]
 *   json_end_object(out);                    }
 *
 * The buffer is the only state: its last byte tells whether a field or an element needs a comma. */
#ifndef AURORA_CORE_JSON_WRITE_H
#define AURORA_CORE_JSON_WRITE_H

#include "core/base/buf.h"

/* Starts an element of an array: appends a comma unless it is the first. */
void json_add_separator(struct buf *out);
/* Starts a field of an object: appends the separator, the quoted name and a colon. */
void json_add_name(struct buf *out, struct str name);
/* Appends a whole field whose value is a string. */
void json_add_string_field(struct buf *out, const char *name, struct str value);
void json_add_int_field(struct buf *out, const char *name, int64_t value);
void json_add_bool_field(struct buf *out, const char *name, bool value);
/* The value is a string: the bytes in base64, with padding. */
void json_add_base64_field(struct buf *out, const char *name, struct str bytes);
/* The formatted text is not escaped, and must be a JSON value: a number in a certain format, or JSON from elsewhere. */
void json_add_raw_field(struct buf *out, const char *name, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* These append a whole element of an array. */
void json_add_string_element(struct buf *out, struct str value);
void json_add_int_element(struct buf *out, int64_t value);

/* Starts a document. It appends no comma, so one may follow another in the same buffer. */
void json_begin_object(struct buf *out);
void json_begin_object_field(struct buf *out, const char *name);
void json_begin_object_element(struct buf *out);
void json_end_object(struct buf *out);
/* Ends n nested objects. */
void json_end_objects(struct buf *out, unsigned n);

void json_begin_array_field(struct buf *out, const char *name);
void json_begin_array_element(struct buf *out);
void json_end_array(struct buf *out);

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
