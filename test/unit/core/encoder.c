/* Encoding in parts produces the same bytes as the writers, wherever the parts end. */
#include "core/thrift/encoder.h"

#include "test/lib/random_value.h"

#include "api.gen.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { VALUES_PER_STRUCT = 20 };

static void assert_same_in_parts(struct tencoder e, const struct tdesc *d, const void *obj, size_t part_bytes,
                                 struct buf *expected)
{
    struct buf out = { 0 };
    int more = 1;
    tencoder_begin(&e, d, obj, &out);
    while (more > 0) more = tencoder_continue(&e, &out, out.len + part_bytes);

    assert_int_equal(more, 0);
    assert_int_equal(out.len, expected->len);
    assert_memory_equal(out.data, expected->data, out.len);
    buf_release(&out);
    buf_release(expected);
}

static void every_struct_in_every_encoding(void **state)
{
    (void)state;
    struct rng rng = { random_seed("core_encoder") };
    for (uint32_t i = 0; i < api_n_structs * VALUES_PER_STRUCT; i++) {
        const struct tdesc *d = api_structs[i / VALUES_PER_STRUCT];
        struct arena arena = { 0 };
        struct buf whole = { 0 };
        const void *obj = random_value(&rng, d, &arena);
        size_t part_bytes = 1 + i % VALUES_PER_STRUCT;

        assert_int_equal(tbinary_write(&whole, d, obj), 0);
        assert_same_in_parts((struct tencoder){ .syntax = &tbinary_syntax }, d, obj, part_bytes, &whole);
        assert_int_equal(tjson_write(&whole, d, obj), 0);
        assert_same_in_parts((struct tencoder){ .syntax = &tjson_syntax }, d, obj, part_bytes, &whole);
        for (int flags = JSON_PLAIN; flags <= JSON_GSON; flags++) {
            assert_int_equal(json_write(&whole, d, obj, flags), 0);
            assert_same_in_parts((struct tencoder){ .syntax = &json_syntax, .flags = flags }, d, obj, part_bytes,
                                 &whole);
        }
        arena_release(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(every_struct_in_every_encoding) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
