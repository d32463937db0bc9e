/* Reads values in Thrift's binary protocol one at a time, from a source that need not fit into memory, such as a backup
 * file or a deflated log entry. Memory use is bounded by the largest single value.
 *
 * All functions return 0, the error of get(), or an error of the readers in core/thrift/thrift.h. */
#ifndef AURORA_LOG_ENTRY_VALUES_H
#define AURORA_LOG_ENTRY_VALUES_H

#include "core/base/buf.h"
#include "core/thrift/known_configs.h"

/* Reads up to n bytes into data; *ret_n is 0 at the end. A non-zero result ends the reading. */
typedef int (*values_get)(void *data, size_t n, size_t *ret_n, void *arg);

struct values {
    const uint8_t *at, *end; /* buffered bytes that have not been read yet */
    values_get get;          /* NULL if all bytes are in memory */
    void *arg;
    struct buf window; /* holds the buffered bytes if they come from get() */
};

void values_from_memory(struct values *v, const void *data, size_t n);
void values_from(struct values *v, values_get get, void *arg);
void values_release(struct values *v);

/* Reads the header of a struct's next field; its type is TT_STOP at the end of the struct. */
int values_field(struct values *v, unsigned *ret_type, uint16_t *ret_id);
/* Reads the header of a list or set of structs, and returns the number of elements. */
int values_list(struct values *v, uint32_t *ret_n);
int values_i64(struct values *v, int64_t *ret);
/* Decodes a struct into the arena. */
int values_struct(struct values *v, const struct tdesc *d, void **ret, struct arena *a);
int values_struct_sharing(struct values *v, const struct tdesc *d, void **ret, struct arena *a,
                          struct known_configs *known);
/* Skips a value of this wire type. *ret gets its bytes, which are valid until the next call; ret may be NULL. */
int values_skip(struct values *v, unsigned type, struct str *ret);
/* Returns whether the next field has this header, without consuming it. */
bool values_next_is(struct values *v, enum ttype type, uint16_t id);
/* Returns ERR_MALFORMED if there are bytes left. */
int values_end(struct values *v);

#endif
