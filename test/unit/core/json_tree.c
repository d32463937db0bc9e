/* The JSON reader for files: comments, trailing commas, repeated keys, and the places of errors. Also the writer. */
#include "core/json/tree.h"
#include "core/json/write.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static struct arena arena;

static void test_comments_and_trailing_commas_become_spaces(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "[1,]", "[1 ]" },
        { "{\"a\":[1, // x\n],}", "{\"a\":[1      \n] }" },
        { "# \"\n/* ü\n*/1", "   \n    \n  1" },
        { "[\"http://a/*#\\\",]\"]", "[\"http://a/*#\\\",]\"]" },
        { "[,]", "[,]" },
        { "[1,,]", "[1,,]" },
        { "\"\\", "\"\\" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        assert_string_equal(json_strip_comments(str_c(cases[i][0]), &arena).p, cases[i][1]);
}

static void test_errors_name_place_and_cause(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { " ", "1:2: the file is empty" },
        { "{\"a\": 1", "1:8: unexpected end of file" },
        { "/*ü*/{'a': 1}", "1:7: strings must be in double quotes" },
        { "{“a”: 1}", "1:2: strings must be in straight double quotes, not typographic ones" },
        { "[1]\n/* a", "2:1: this comment is not closed" },
        { "[\"a\n b\"]", "1:4: a string cannot contain a line break or a control character; use \\n or \\t" },
        { "[\"a\\d\"]", "1:6: invalid escape in a string; write a backslash as \\\\" },
        { "[\"a\xfc\"]", "1:4: this is not valid UTF-8" },
        { "{} {}", "1:4: unexpected text after the end of the value" },
        { "```json\n{}", "1:1: remove this Markdown code fence" },
        { "[1, NaN]", "1:5: a word other than true, false and null must be in double quotes" },
        { "[1 2]", "1:4: this is not JSON; is a comma or a quote missing?" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct str text = json_strip_comments(str_c(cases[i][0]), &arena);
        const char *at, *why;
        assert_null(node_parse(text, &arena, &at, &why));
        struct text_location where = text_locate(text, at);
        assert_string_equal(arena_strf(&arena, "%u:%u: %s", where.line, where.column, why).p, cases[i][1]);
    }
}

static void test_a_cursor_finds_each_place_from_any_other(void **state)
{
    (void)state;
    struct str text = STR("aü\n\n€ b\nc");
    for (uint32_t from = 0; from <= text.n; from++) {
        for (uint32_t to = 0; to <= text.n; to++) {
            struct text_cursor cursor = { 0 };
            text_cursor_move(&cursor, text, text.p + from);
            struct text_location got = text_cursor_move(&cursor, text, text.p + to);
            struct text_location expected = text_locate(text, text.p + to);
            assert_int_equal(got.line, expected.line);
            assert_int_equal(got.column, expected.column);
        }
    }
}

static void test_repeated_keys_are_found_at_any_depth(void **state)
{
    (void)state;
    const char *at, *why;
    const struct node *root = node_parse(STR("{\"a\":1,\"b\":[{\"a\":2,\"\\u0061\":3}],\"a\":4}"), &arena, &at, &why);
    int seen = 0;
    for (const struct node *n = NULL; (n = node_next_repeated(root, n));) seen = seen * 10 + (int)n->number;
    assert_int_equal(seen, 34);
}

static void test_a_full_arena_is_an_error(void **state)
{
    (void)state;
    for (size_t limit = 1; limit < 4 * sizeof(struct node); limit++) {
        struct arena small = { .max_bytes = limit };
        const char *at, *why;
        assert_null(node_parse(STR("{\"a\":[\"b\",1]}"), &small, &at, &why));
        assert_string_equal(why, "the file has too many values");
        arena_release(&small);
    }
}

static void test_the_writer_puts_commas_only_between_values(void **state)
{
    (void)state;
    struct buf out = { 0 };
    json_begin_object(&out);
    json_add_string_field(&out, "text", STR("\"{"));
    json_add_int_field(&out, "least", INT64_MIN);
    json_begin_array_field(&out, "list");
    json_add_int_element(&out, 1);
    json_add_string_element(&out, STR(","));
    json_begin_array_element(&out);
    json_end_array(&out);
    json_begin_object_element(&out);
    json_end_object(&out);
    json_end_array(&out);
    json_begin_object_field(&out, "inner");
    json_add_bool_field(&out, "no", false);
    json_add_base64_field(&out, "bytes", STR("a"));
    json_add_raw_field(&out, "ratio", "%.2f", 0.5);
    json_end_objects(&out, 2);

    buf_addc(&out, '\n');
    json_begin_object(&out);
    json_end_object(&out);
    assert_string_equal(buf_cstr(&out), "{\"text\":\"\\\"{\",\"least\":-9223372036854775808,\"list\":[1,\",\",[],{}],"
                                        "\"inner\":{\"no\":false,\"bytes\":\"YQ==\",\"ratio\":0.50}}\n{}");
    buf_release(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_comments_and_trailing_commas_become_spaces),
        cmocka_unit_test(test_errors_name_place_and_cause),
        cmocka_unit_test(test_a_cursor_finds_each_place_from_any_other),
        cmocka_unit_test(test_repeated_keys_are_found_at_any_depth),
        cmocka_unit_test(test_a_full_arena_is_an_error),
        cmocka_unit_test(test_the_writer_puts_commas_only_between_values),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_release(&arena);
    return failed;
}
