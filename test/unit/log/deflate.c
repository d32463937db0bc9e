/* zlib, with which every release reads, inflates any combination of parts. */
#include "log/entry/deflate.h"
#include "core/base/rng.h"
#include "log/entry/decode.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

/* The compressor has a path of its own for each of these. */
enum content { ZEROS, ONES, NOISE, TEXT, ZEROS_THEN_NOISE, CONTENTS };

static struct rng rng = { 1 };

static void add_content(struct buf *out, enum content content, size_t n)
{
    uint8_t *p = memset(buf_reserve(out, n), content == ONES ? 0xff : 0, n);
    for (size_t i = 0; i < n; i++) {
        if (content == NOISE || (content == ZEROS_THEN_NOISE && i > n / 2)) p[i] = (uint8_t)rng_next(&rng);
        if (content == TEXT) p[i] = (uint8_t)('a' + rng_below(&rng, 1 + i % 3));
    }
    buf_commit(out, n);
}

static void check(struct deflater *d, enum content content, size_t n)
{
    enum { PARTS = 3 };
    struct buf plain[PARTS] = { 0 }, expected = { 0 }, entry = { 0 }, inflated = { 0 };
    struct part parts[PARTS] = { 0 };
    for (int i = 0; i < PARTS; i++) {
        add_content(&plain[i], content, n);
        buf_add(&expected, plain[i].data, n);
    }

    /* In another order than that of the entry, so a part must not refer to the one made before it. */
    for (int i = PARTS - 1; i >= 0; i--) deflater_make(d, &plain[i], &parts[i], i == PARTS - 1);
    struct deflated_entry e;
    deflated_entry_begin(&e, &entry);
    for (int i = 0; i < PARTS; i++) {
        deflated_entry_add(&e, &parts[i]);
        part_release(&parts[i]);
        buf_release(&plain[i]);
    }
    assert_int_equal(deflated_entry_end(&e), 0);

    struct str stream = entry_deflated_part((struct str){ (const char *)entry.data, (uint32_t)entry.len });
    uLong got = expected.len + 1, used = stream.n;
    uint8_t *bytes = buf_reserve(&inflated, got);
    assert_int_equal(uncompress2(bytes, &got, (const Bytef *)stream.p, &used), Z_OK);
    assert_int_equal(used, stream.n);
    assert_int_equal(got, expected.len);
    assert_memory_equal(bytes, expected.data, got);
    buf_release(&expected);
    buf_release(&entry);
    buf_release(&inflated);
}

static void parts_of_any_size_and_content_form_one_stream(void **state)
{
    (void)state;
    struct deflater d;
    deflater_init(&d);
    for (enum content content = 0; content < CONTENTS; content++) {
        for (size_t n = 0; n < 300; n++) check(&d, content, n);
        for (size_t power = 1 << 10; power <= 1 << 18; power *= 4)
            for (size_t n = power - 1; n <= power + 1; n++) check(&d, content, n);
    }
    deflater_release(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(parts_of_any_size_and_content_form_one_stream) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
