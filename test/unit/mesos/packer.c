/* The packer writes the bytes that protobuf-c writes, for random values of every field of a call. */
#include "mesos/packer.h"

#include "core/base/rng.h"
#include "mesos/proto.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#include "mesos/scheduler.pb-c.h"

static struct rng rng = { 1 };
static struct arena arena;

static ProtobufCMessage *random_message(const ProtobufCMessageDescriptor *d);

static char *random_text(void)
{
    static const size_t lengths[] = { 0, 1, 5, 20, 127, 128, 16384 };
    size_t n = lengths[rng_below(&rng, sizeof(lengths) / sizeof(*lengths))];
    return memset(arena_alloc(&arena, n + 1), 'a' + (int)rng_below(&rng, 26), n);
}

/* Returns its size. */
static size_t set_value(const ProtobufCFieldDescriptor *f, void *value)
{
    uint64_t bits = rng_next(&rng);
    bits >>= rng_below(&rng, 64);
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        *(void **)value = random_message(f->descriptor);
        return sizeof(void *);
    case PROTOBUF_C_TYPE_STRING:
        *(char **)value = random_text();
        return sizeof(char *);
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)value = proto_bytes(str_c(random_text()));
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_DOUBLE:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        *(uint64_t *)value = bits;
        return sizeof(uint64_t);
    default:
        *(uint32_t *)value = (uint32_t)bits;
        return sizeof(uint32_t);
    }
}

static ProtobufCMessage *random_message(const ProtobufCMessageDescriptor *d)
{
    static ProtobufCMessageUnknownField unknown[] = {
        { 900, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, 3, (uint8_t *)"\2hi" },
        { 901, PROTOBUF_C_WIRE_TYPE_VARINT, 1, (uint8_t *)"\7" },
    };
    ProtobufCMessage *m = proto_new(d, &arena);
    m->unknown_fields = unknown;
    m->n_unknown_fields = (unsigned)rng_below(&rng, 3);
    for (unsigned i = 0; i < d->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &d->fields[i];
        void *member = (char *)m + f->offset, *quantifier = (char *)m + f->quantifier_offset;
        if (!rng_below(&rng, 4)) continue;

        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t n = *(size_t *)quantifier = 1 + rng_below(&rng, 2);
            char *at = *(void **)member = ARENA_ARRAY(&arena, ProtobufCBinaryData, n);
            while (n--) at += set_value(f, at);
            continue;
        }
        (void)set_value(f, member);
        if (f->quantifier_offset) *(protobuf_c_boolean *)quantifier = true;
    }
    return m;
}

static void equals_the_library(void **state)
{
    (void)state;
    struct packer packer = { 0 };
    for (int i = 0; i < 200; i++) {
        const ProtobufCMessage *call = random_message(&mesos__scheduler__call__descriptor);
        struct buf expected = { 0 };
        proto_pack(call, &expected);
        ProtobufCBinaryData got = packer_pack(&packer, call);
        assert_int_equal(got.len, expected.len);
        assert_int_equal(memcmp(got.data, expected.data, got.len), 0);
        if (i % 2) packer_release(&packer);
        buf_release(&expected);
        arena_release(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(equals_the_library) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
