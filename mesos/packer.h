/* Encodes protobuf messages from their end backwards, so that each length is known when it is written. The bytes are
 * those of proto_pack(). That function moves a nested message again at each level, and a task's command is at the
 * fifth. */
#ifndef AURORA_MESOS_PACKER_H
#define AURORA_MESOS_PACKER_H

#include <protobuf-c/protobuf-c.h>

/* A zeroed one is empty. It keeps its memory for the next message. */
struct packer {
    uint8_t *data;
    size_t n, cap; /* the last n bytes are written */
};

/* The result is valid until the next call. Supports what our .proto files use: proto2 without `oneof`, packed fields,
 * `float`, and the fixed and zigzag integers. */
ProtobufCBinaryData packer_pack(struct packer *p, const void *message);
void packer_release(struct packer *p);

#endif
