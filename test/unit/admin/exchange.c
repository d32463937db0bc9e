/* Compression of answers. */
#include "admin/api/rpc/exchange.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <zlib.h>
#include <cmocka.h>

static void test_accepts_gzip(void **state)
{
    (void)state;
    static const struct {
        const char *header;
        bool yes;
    } rows[] = { { NULL, false },
                 { "", false },
                 { "gzip", true },
                 { "deflate, gzip", true },
                 { "deflate,GZIP ;q=0.5", true },
                 { "gzip;q=0", false },
                 { "gzip; q=0.000001", true },
                 { "xgzip", false },
                 { "gzipped", false },
                 { "identity", false } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_int_equal(accepts_gzip(str_c(rows[i].header)), rows[i].yes);
}

/* A gzip file of exactly these bytes. */
static void assert_gzip(const struct buf *b, const uint8_t *expected, size_t n)
{
    uint8_t *out = xcalloc(n, 1);
    z_stream z = { .next_in = b->data, .avail_in = (uInt)b->len, .next_out = out, .avail_out = (uInt)n };
    assert_int_equal(inflateInit2(&z, 15 + 16), Z_OK);
    assert_int_equal(inflate(&z, Z_FINISH), Z_STREAM_END);
    assert_int_equal(z.total_out, n);
    assert_int_equal(z.avail_in, 0);
    assert_memory_equal(out, expected, n);
    inflateEnd(&z);
    free(out);
}

/* Text and noise, small and large. Bodies that do not shrink are compressed, too. */
static void test_gzip(void **state)
{
    (void)state;
    static const size_t sizes[] = { 1, 16, 100, 4096, 4097, 100000 };
    uint32_t x = 1;
    for (size_t i = 0; i < 2 * sizeof(sizes) / sizeof(sizes[0]); i++) {
        size_t n = sizes[i / 2];
        struct buf plain = { 0 }, b = { 0 };
        while (plain.len < n)
            buf_addc(&plain, i % 2 ? (char)((x = x * 1664525 + 1013904223) >> 24) : "abc"[plain.len % 3]);
        buf_add(&b, plain.data, n);
        gzip_buf(&b);
        if (i % 2 == 0 && n > 1000) assert_true(b.len < n / 10);
        assert_gzip(&b, plain.data, n);
        buf_release(&plain);
        buf_release(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_accepts_gzip), cmocka_unit_test(test_gzip) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
