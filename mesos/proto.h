/* Protobuf messages in arenas. A message is never freed by itself, but with its arena. */
#ifndef AURORA_MESOS_PROTO_H
#define AURORA_MESOS_PROTO_H

#include "core/base/arena.h"
#include "core/base/buf.h"

#include <protobuf-c/protobuf-c.h>

/* Decodes a message into a. Returns NULL if it is malformed, lacks a required field, or needs more than
 * LIMIT_MESOS_DECODED_BYTES of memory. Strings end at their first NUL byte. Our .proto files contain no recursive
 * message, so the schema limits the depth. */
void *proto_unpack(const ProtobufCMessageDescriptor *d, const void *body, size_t n, struct arena *a);
/* Appends the encoded message. */
void proto_pack(const void *message, struct buf *out);
/* A copy that owns all of its parts. The caller frees it with protobuf_c_message_free_unpacked(). */
void *proto_copy(const void *message);
/* Allocates and initialises an empty message. */
void *proto_new(const ProtobufCMessageDescriptor *d, struct arena *a);

/* Its name on the wire, like "mesos.scheduler.Call". */
static inline const char *proto_name(const void *message)
{
    return ((const ProtobufCMessage *)message)->descriptor->name;
}

/* A copy as a C string. NULL for an unset str. */
char *proto_str(struct str s, struct arena *a);
/* The bytes of s, not copied. */
ProtobufCBinaryData proto_bytes(struct str s);
/* The name of a value, like "TASK_LOST". Unset for an unknown value. */
struct str proto_enum_name(const ProtobufCEnumDescriptor *d, int value);

/* For code that walks descriptors. The .proto files of mesos/ have no float, and no signed or fixed integer types. */
static inline bool proto_is_pointer(ProtobufCType type)
{
    return type == PROTOBUF_C_TYPE_STRING || type == PROTOBUF_C_TYPE_MESSAGE;
}

static inline size_t proto_element_size(ProtobufCType type)
{
    if (proto_is_pointer(type)) return sizeof(void *);
    if (type == PROTOBUF_C_TYPE_BYTES) return sizeof(ProtobufCBinaryData);
    if (type == PROTOBUF_C_TYPE_DOUBLE || type == PROTOBUF_C_TYPE_INT64 || type == PROTOBUF_C_TYPE_UINT64)
        return sizeof(uint64_t);
    return sizeof(uint32_t);
}

/* False only for an optional field that is absent. */
static inline bool proto_is_set(const ProtobufCFieldDescriptor *f, const void *message)
{
    const char *m = message;
    if (f->label != PROTOBUF_C_LABEL_OPTIONAL) return true;
    if (!proto_is_pointer(f->type)) return *(const protobuf_c_boolean *)(m + f->quantifier_offset);

    /* protobuf-c lets an absent string with a default point to that default. */
    const void *pointer = *(const void *const *)(m + f->offset);
    return pointer && pointer != f->default_value;
}

#endif
