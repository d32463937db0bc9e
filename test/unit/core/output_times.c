/* The file in which an agent notes when output arrived. */
#include "core/launch/output_times.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define BEGIN_MS 1800000000000

static struct output_times parse(const char *text)
{
    struct output_times times = { 0 };
    assert_true(output_times_parse(str_c(text), &times));
    return times;
}

static void the_format_stays(void **state)
{
    (void)state;
    static const char text[] = OUTPUT_TIMES_HEADER "0 1800000000000 10 0\n5000 900 25 5\n-60000 0 1 0\n";
    const struct output_note notes[] = { { 0, BEGIN_MS, 10, 10 },
                                         { BEGIN_MS + 5000, BEGIN_MS + 5900, 35, 30 },
                                         { BEGIN_MS - 54100, BEGIN_MS - 54100, 36, 36 } };
    struct output_times times = parse(text);
    assert_int_equal(times.n, 3);
    assert_memory_equal(times.v, notes, sizeof(notes));

    struct buf out = { 0 };
    output_times_write(&out, &times, BEGIN_MS);
    assert_string_equal(buf_cstr(&out), text);
    buf_release(&out);
    free(times.v);
}

static void reading_ends_at_a_line_that_no_agent_has_finished(void **state)
{
    (void)state;
    static const char *const lines[] = { "1 1 5 0",    "1 1 5\n",   "1 1 5 0 0\n", "1 -1 5 0\n",
                                         "1 1 -5 0\n", "1 1 5 6\n", "x 1 5 0\n",   "9223372036854775807 1 5 0\n",
                                         "\n1 1 5 0\n" };
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++) {
        struct buf text = { 0 };
        buf_addf(&text, OUTPUT_TIMES_HEADER "7 1 10 0\n%s", lines[i]);
        struct output_times times = parse(buf_cstr(&text));
        assert_int_equal(times.n, 1);
        free(times.v);
        buf_release(&text);
    }
    assert_false(output_times_parse(STR("7 1 10 0\n"), &(struct output_times){ 0 }));
}

static void a_note_without_bytes_prolongs_the_last(void **state)
{
    (void)state;
    struct output_times times = parse(OUTPUT_TIMES_HEADER "7 1 10 0\n100 2 0 0\n");
    assert_int_equal(times.n, 1);
    assert_memory_equal(times.v, (&(struct output_note){ 7, 110, 10, 10 }), sizeof(*times.v));
    free(times.v);
}

/* A task writes 1,000 bytes in every second of a week. */
static void old_notes_are_merged_and_stay_true(void **state)
{
    (void)state;
    enum { SECONDS = 7 * 86400 };
    struct output_times times = { 0 };
    struct buf file = { 0 };
    struct output_note last = { 0 };
    for (int64_t i = 1; i <= SECONDS; i++) {
        struct output_note note = { BEGIN_MS + (i - 1) * 1000, BEGIN_MS + i * 1000, i * 1000, i * 1000 };
        output_times_add(&times, &note);
        output_note_write(&file, &last, &note);
        last = note;
        if (file.len <= OUTPUT_TIMES_BYTES && i < SECONDS) continue;
        buf_reset(&file);
        output_times_write(&file, &times, note.last_ms);
    }
    free(times.v);

    times = parse(buf_cstr(&file));
    int64_t from = 0;
    for (const struct output_note *note = times.v; note < times.v + times.n; note++) {
        assert_int_equal(note->first_ms, BEGIN_MS + from);
        assert_int_equal(note->last_ms, BEGIN_MS + note->size);
        assert_in_range(note->last_ms - note->first_ms, 1000, 1000 + (last.last_ms - note->last_ms) / 100);
        from = note->size;
    }
    assert_int_equal(from, last.size);
    buf_release(&file);
    free(times.v);
}

static void notes_from_the_future_fit_too(void **state)
{
    (void)state;
    struct output_times times = { 0 };
    for (int64_t i = 1; i <= 5000; i++)
        output_times_add(&times, &(struct output_note){ i % 2 * BEGIN_MS, BEGIN_MS, i, i });
    struct buf file = { 0 };
    output_times_write(&file, &times, 0);
    assert_in_range(file.len, 1, OUTPUT_TIMES_BYTES);
    assert_int_equal(times.v[times.n - 1].size, 5000);
    buf_release(&file);
    free(times.v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_format_stays),
        cmocka_unit_test(reading_ends_at_a_line_that_no_agent_has_finished),
        cmocka_unit_test(a_note_without_bytes_prolongs_the_last),
        cmocka_unit_test(old_notes_are_merged_and_stay_true),
        cmocka_unit_test(notes_from_the_future_fit_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
