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

/* A copy as a C string. NULL for an unset str. */
char *proto_str(struct str s, struct arena *a);
/* The bytes of s, not copied. */
ProtobufCBinaryData proto_bytes(struct str s);
/* The name of a value, like "TASK_LOST". Unset for an unknown value. */
struct str proto_enum_name(const ProtobufCEnumDescriptor *d, int value);

#endif
