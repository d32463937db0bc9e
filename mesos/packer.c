#include "mesos/packer.h"

#include "mesos/proto.h"

#include <assert.h>
#include <stdlib.h>

enum { FIRST_BYTES = 4096 };

static void grow(struct packer *p, size_t n)
{
    size_t cap = 2 * (p->n + n);
    uint8_t *data = xmalloc(cap);
    if (p->n) memcpy(data + cap - p->n, p->data + p->cap - p->n, p->n);
    free(p->data);
    p->data = data;
    p->cap = cap;
}

/* Returns the place of n bytes before those that are written. */
static inline uint8_t *prepend(struct packer *p, size_t n)
{
    if (p->cap - p->n < n) grow(p, n);
    p->n += n;
    return p->data + p->cap - p->n;
}

static void put_bytes(struct packer *p, const void *bytes, size_t n)
{
    if (n) memcpy(prepend(p, n), bytes, n);
}

static inline void put_varint(struct packer *p, uint64_t value)
{
    /* Most are tags and short lengths. */
    if (!(value >> 7)) {
        *prepend(p, 1) = (uint8_t)value;
        return;
    }

    size_t n = 1;
    for (uint64_t rest = value >> 7; rest; rest >>= 7) n++;
    uint8_t *at = prepend(p, n);
    for (; value >> 7; value >>= 7) *at++ = (uint8_t)(value | 0x80);
    *at = (uint8_t)value;
}

static void put_double(struct packer *p, const void *value)
{
    uint64_t bits;
    memcpy(&bits, value, sizeof(bits));
    uint8_t *at = prepend(p, sizeof(bits));
    for (size_t i = 0; i < sizeof(bits); i++) at[i] = (uint8_t)(bits >> 8 * i);
}

static void put_message(struct packer *p, const ProtobufCMessage *m);

/* Writes it without its length. A required string or message that is NULL counts as empty. */
static ProtobufCWireType put_value(struct packer *p, ProtobufCType type, const void *value)
{
    const char *const *string = value;
    const ProtobufCMessage *const *message = value;
    const ProtobufCBinaryData *bytes = value;
    switch (type) {
    case PROTOBUF_C_TYPE_STRING:
        if (*string) put_bytes(p, *string, strlen(*string));
        return PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    case PROTOBUF_C_TYPE_MESSAGE:
        if (*message) put_message(p, *message);
        return PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    case PROTOBUF_C_TYPE_BYTES:
        put_bytes(p, bytes->data, bytes->len);
        return PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    case PROTOBUF_C_TYPE_DOUBLE:
        put_double(p, value);
        return PROTOBUF_C_WIRE_TYPE_64BIT;
    case PROTOBUF_C_TYPE_BOOL:
        put_varint(p, *(const protobuf_c_boolean *)value != 0);
        return PROTOBUF_C_WIRE_TYPE_VARINT;
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_INT32:
        put_varint(p, (uint64_t)(*(const int32_t *)value)); /* a negative one takes 64 bits */
        return PROTOBUF_C_WIRE_TYPE_VARINT;
    case PROTOBUF_C_TYPE_UINT32:
        put_varint(p, *(const uint32_t *)value);
        return PROTOBUF_C_WIRE_TYPE_VARINT;
    default:
        assert(type == PROTOBUF_C_TYPE_INT64 || type == PROTOBUF_C_TYPE_UINT64);
        put_varint(p, *(const uint64_t *)value);
        return PROTOBUF_C_WIRE_TYPE_VARINT;
    }
}

static void put_field(struct packer *p, const ProtobufCFieldDescriptor *f, const void *value)
{
    assert(!(f->flags & (PROTOBUF_C_FIELD_FLAG_PACKED | PROTOBUF_C_FIELD_FLAG_ONEOF)));
    size_t before = p->n;
    ProtobufCWireType wire_type = put_value(p, f->type, value);
    if (wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) put_varint(p, p->n - before);
    put_varint(p, (uint64_t)f->id << 3 | wire_type);
}

static void put_message(struct packer *p, const ProtobufCMessage *m)
{
    /* The data of an unknown field includes its length. */
    for (unsigned i = m->n_unknown_fields; i > 0; i--) {
        const ProtobufCMessageUnknownField *f = &m->unknown_fields[i - 1];
        put_bytes(p, f->data, f->len);
        put_varint(p, (uint64_t)f->tag << 3 | f->wire_type);
    }

    const ProtobufCFieldDescriptor *fields = m->descriptor->fields;
    for (size_t i = m->descriptor->n_fields; i > 0; i--) {
        const ProtobufCFieldDescriptor *f = &fields[i - 1];
        const void *member = (const char *)m + f->offset, *quantifier = (const char *)m + f->quantifier_offset;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            const char *elements = *(const char *const *)member;
            for (size_t k = *(const size_t *)quantifier; k > 0; k--)
                put_field(p, f, elements + (k - 1) * proto_element_size(f->type));
        } else if (proto_is_set(f, m)) {
            put_field(p, f, member);
        }
    }
}

ProtobufCBinaryData packer_pack(struct packer *p, const void *message)
{
    p->n = 0;
    if (!p->data) grow(p, FIRST_BYTES);
    put_message(p, message);
    return (ProtobufCBinaryData){ .len = p->n, .data = p->data + p->cap - p->n };
}

void packer_release(struct packer *p)
{
    free(p->data);
    *p = (struct packer){ 0 };
}
