/* The checksum of exports. */
#include "net/archive_sum.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#include <string.h>
#include <sys/param.h>
#include <tar.h>

/* A file's header, its content with a block of zeros, the top directory, and the end marker. */
enum { TYPE_AT = 156, LAST_AT = 3 * TAR_BLOCK_BYTES, TOTAL = LAST_AT + TAR_BLOCK_BYTES + TAR_END_BYTES };

static uint8_t tar[TOTAL];

static int make_archive(void **state)
{
    (void)state;
    memset(tar, 0, sizeof(tar));
    tar[TYPE_AT] = REGTYPE;
    memset(tar + TAR_BLOCK_BYTES, 'x', TAR_BLOCK_BYTES);
    tar[LAST_AT + TYPE_AT] = DIRTYPE;

    struct archive_sum before = { 0 };
    archive_sum_mark_first(tar);
    archive_sum_add(&before, tar, LAST_AT);
    archive_sum_mark_last(tar + LAST_AT, &before);
    return 0;
}

static enum archive_verdict verdict_of(size_t n, size_t piece)
{
    struct archive_sum sum = { 0 };
    for (size_t at = 0; at < n; at += piece) archive_sum_add(&sum, tar + at, MIN(piece, n - at));
    return archive_sum_verdict(&sum);
}

static void pieces_may_have_any_size(void **state)
{
    (void)state;
    for (size_t piece = 1; piece <= TOTAL; piece++) assert_int_equal(verdict_of(TOTAL, piece), ARCHIVE_SUM_MATCHES);
}

static void every_flipped_bit_is_found(void **state)
{
    (void)state;
    for (int bit = 0; bit < TOTAL * 8; bit++) {
        tar[bit / 8] ^= 1 << bit % 8;
        assert_non_null(archive_verdict_problem(verdict_of(TOTAL, TOTAL)));
        tar[bit / 8] ^= 1 << bit % 8;
    }
}

static void every_missing_or_zeroed_end_is_found(void **state)
{
    (void)state;
    for (size_t n = TOTAL; n-- > 0;) {
        assert_non_null(archive_verdict_problem(verdict_of(n, TOTAL)));
        if (!tar[n]) continue;
        tar[n] = 0;
        assert_non_null(archive_verdict_problem(verdict_of(TOTAL, TOTAL)));
    }
}

static void a_dump_is_whole_only_with_every_byte(void **state)
{
    (void)state;
    const char text[] = DUMP_HEAD "a row" DUMP_TAIL "0123456789abcdef\nanother row";
    struct dump_sum sum = { 0 };
    dump_sum_add(&sum, text, strlen(text));
    memcpy(tar, text, sizeof(text));
    dump_sum_make_tail(&sum, (char *)tar + strlen(text));

    size_t total = strlen(text) + DUMP_TAIL_BYTES;
    for (size_t n = 0; n < total; n++) {
        assert_int_equal(verdict_of(total, n + 1), ARCHIVE_SUM_MATCHES);
        assert_non_null(archive_verdict_problem(verdict_of(n, total)));
        tar[n] ^= 1;
        assert_non_null(archive_verdict_problem(verdict_of(total, total)));
        tar[n] ^= 1;
    }
}

static enum archive_verdict verdict_of_text(const char *text, size_t n)
{
    memcpy(tar, text, n);
    return verdict_of(n, TOTAL);
}
#define VERDICT(text) verdict_of_text(text, sizeof(text) - 1)
#define EDITED DUMP_HEAD "a row" DUMP_TAIL "without checksum"

static void an_edited_dump_survives_an_editor(void **state)
{
    (void)state;
    assert_int_equal(VERDICT(EDITED), ARCHIVE_SUM_ABSENT);
    assert_int_equal(VERDICT(DUMP_BYTE_ORDER_MARK EDITED " \r\n\n"), ARCHIVE_SUM_ABSENT);
    assert_int_equal(VERDICT(EDITED "\nanother row\n"), ARCHIVE_SUM_NO_END);
    assert_int_equal(VERDICT(DUMP_HEAD "a row" DUMP_TAIL "without checksu"), ARCHIVE_SUM_NO_END);

    assert_int_equal(VERDICT("-- aurora dump 1\r\na row"), ARCHIVE_SUM_CONVERTED);
    assert_int_equal(VERDICT(DUMP_BYTE_ORDER_MARK "-- aurora dump 1\r\na row"), ARCHIVE_SUM_CONVERTED);
    assert_int_equal(verdict_of_text((const char *)u"\uFEFF-- aurora dump 1\r\n", 38), ARCHIVE_SUM_CONVERTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(pieces_may_have_any_size, make_archive),
        cmocka_unit_test_setup(every_flipped_bit_is_found, make_archive),
        cmocka_unit_test_setup(every_missing_or_zeroed_end_is_found, make_archive),
        cmocka_unit_test(a_dump_is_whole_only_with_every_byte),
        cmocka_unit_test(an_edited_dump_survives_an_editor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
