/* Encodings of text files, and the spellings of durations, sizes and CPU counts. */
#include "core/base/quantity.h"
#include "core/base/textfile.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define COUNT(a) (sizeof(a) / sizeof(*(a)))
enum { REJECTED = -1 };

static void spellings(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        double seconds, mb, cpus;
    } cases[] = {
        { "3", 3, 3, 3 },
        { " .5 ", 0.5, 0.5, 0.5 },
        { "1e3", 1000, 1000, 1000 },
        { "500m", 30000, 500, 0.5 },
        { "512M", 30720, 512, REJECTED },
        { "30secs", 30, REJECTED, REJECTED },
        { "1m30s", 90, REJECTED, REJECTED },
        { "1 hour 30 min", 5400, REJECTED, REJECTED },
        { "250ms", 0.25, REJECTED, REJECTED },
        { "512MiB", REJECTED, 512, REJECTED },
        { "1Gi", REJECTED, 1024, REJECTED },
        { "1.5g", REJECTED, 1536, REJECTED },
        { "2 Gb", REJECTED, 2048, REJECTED },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        double seconds = REJECTED, mb = REJECTED, cpus = REJECTED;
        quantity_duration(str_c(cases[i].text), QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, &seconds);
        quantity_size(str_c(cases[i].text), QUANTITY_MB, QUANTITY_UNIT_OPTIONAL, &mb);
        quantity_cpus(str_c(cases[i].text), &cpus);
        if (seconds != cases[i].seconds || mb != cases[i].mb || cpus != cases[i].cpus)
            fail_msg("'%s': %g s, %g MB, %g CPUs", cases[i].text, seconds, mb, cpus);
    }
}

static void ambiguous_quantities_are_rejected(void **state)
{
    (void)state;
    static const char *const cases[] = { NULL,     "",      ".",    "m",   "-1m",   "1,5m",   "1.2.3m", "1m30", "1m1m",
                                         "1g512m", "1 000", "0x10", "inf", "1e999", "1e308w", "1month", "1-2m" };
    double v;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_false(quantity_duration(str_c(cases[i]), QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, &v));
        assert_false(quantity_size(str_c(cases[i]), QUANTITY_MB, QUANTITY_UNIT_OPTIONAL, &v));
        assert_false(quantity_cpus(str_c(cases[i]), &v));
    }
    assert_false(quantity_duration(STR("30"), QUANTITY_MS, QUANTITY_UNIT_REQUIRED, &v));
    assert_true(quantity_duration(STR("0"), QUANTITY_MS, QUANTITY_UNIT_REQUIRED, &v));
}

static void encodings(void **state)
{
    (void)state;
    const struct {
        struct str bytes;
        const char *text;
        uint32_t error_line;
    } cases[] = {
        { STR(""), "", 0 },
        { STR("\xef\xbb\xbfx\r\n\xef\xbb\xbfy\r\n"), "x\ny\n", 0 },
        { STR("x\ry\r"), "x\ny\n", 0 },
        { STR("x\ny\xe9\n"), NULL, 2 },
        { STR("\xff\xfex\0\r\0\n\0\x3d\xd8\x00\xde"), "x\n\xf0\x9f\x98\x80", 0 },
        { STR("\xfe\xff\0x\0\xe9"), "x\xc3\xa9", 0 },
        { STR("x\0y\0"), NULL, 1 },
        { STR("\0x\0y"), NULL, 1 },
        { STR("\xff\xfe\0\0x\0\0\0"), "x", 0 },
        { STR("x\ny\0"), NULL, 2 },
        { STR("\xff\xfe\n\0\n\0x"), NULL, 3 },
        { STR("\xff\xfe\x3d\xd8x\0"), NULL, 1 },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct buf b = { 0 };
        uint32_t line = 0;
        buf_add_str(&b, cases[i].bytes);
        assert_int_equal(textfile_decode(&b, &line) == NULL, cases[i].text != NULL);
        assert_int_equal(line, cases[i].error_line);
        if (cases[i].text) assert_string_equal((char *)b.data, cases[i].text);
        buf_release(&b);
    }
    assert_int_equal(textfile_invalid_line(STR("\xc3\xa9\n")), 0);
    assert_int_equal(textfile_invalid_line(STR("x\n\xe9\n")), 2);
}

static void only_properties_may_be_latin1(void **state)
{
    (void)state;
    const struct str spellings[] = { STR("a=\xe9\r\n"), STR("a=\xc3\xa9\n"), STR("\xff\xfe\x61\0=\0\xe9\0\n\0") };
    for (size_t i = 0; i < COUNT(spellings); i++) {
        struct buf b = { 0 };
        uint32_t line = 0;
        buf_add_str(&b, spellings[i]);
        assert_null(textfile_decode_properties(&b, &line));
        assert_string_equal((char *)b.data, "a=\xc3\xa9\n");
        buf_release(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spellings),
        cmocka_unit_test(ambiguous_quantities_are_rejected),
        cmocka_unit_test(encodings),
        cmocka_unit_test(only_properties_may_be_latin1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
