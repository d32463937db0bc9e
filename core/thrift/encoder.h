/* Encodes a value in parts, so that a large response never exists as a whole. The parts add up to the bytes that the
 * writers of thrift.h produce. */
#ifndef AURORA_CORE_THRIFT_ENCODER_H
#define AURORA_CORE_THRIFT_ENCODER_H

#include "core/thrift/thrift.h"

/* The syntax of an encoding. `flags` are enum json_flags. */
struct tsyntax {
    struct str struct_begin, struct_end, field_end, list_end, map_end;
    struct str first_element, next_element; /* before each element of a list, and between the entries of a map */
    struct str after_key;
    /* Whether the field is written although it is unset. May be NULL. */
    bool (*shows_unset)(const struct tdesc *d, const struct tfield *f, int flags);
    void (*begin_field)(struct buf *out, const struct tfield *f, bool is_first);
    void (*begin_container)(struct buf *out, const struct ttypedesc *t, uint32_t n);
    /* Writes a whole value that is not a container. */
    int (*write_value)(struct buf *out, const struct ttypedesc *t, const void *value, int flags);
    /* The REPLY message around a result. NULL and unset for plain JSON. */
    void (*begin_reply)(struct buf *out, struct str name, int32_t seqid);
    struct str reply_end;
};
extern const struct tsyntax tbinary_syntax, tjson_syntax, json_syntax;

/* A list of structs that are built one at a time while they are encoded. */
struct tlazy_list {
    const void *field; /* the address of the list's array pointer in its struct; NULL: there is no such list */
    uint32_t n;
    /* Returns element i, in the arena. */
    const void *(*element)(const void *source, uint32_t i, struct arena *a);
    const void *source;
};

/* A struct that is being written. */
struct tencoder_frame {
    const struct tdesc *desc;
    const void *obj;
    uint32_t field, element; /* the current field, and the next element of it */
    bool in_field, has_fields;
};

/* Structs below this depth are written as a whole. */
enum { TENCODER_DEPTH = 12 };

struct tencoder {
    const struct tsyntax *syntax;
    int flags; /* JSON_PLAIN or JSON_GSON */
    struct tlazy_list lazy;
    /* Private; zeroed at first. */
    struct tencoder_frame stack[TENCODER_DEPTH];
    uint32_t depth;
};

/* Begins a struct, which must not change until it is complete. */
void tencoder_begin(struct tencoder *e, const struct tdesc *d, const void *obj, struct buf *out);
/* Appends until `out` has at least `until` bytes. It exceeds that by at most one string or one lazy element. Returns 1
 * if more follows, 0 if the struct is complete, or an error of the writers. */
int tencoder_continue(struct tencoder *e, struct buf *out, size_t until);

#endif
