/* Files of variables, and the interpolation in their values. */
#include "core/base/env_file.h"
#include "core/base/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static struct arena arena;

static struct str shell_variable(void *arg, struct str name)
{
    (void)arg;
    if (str_eq(name, STR("SHELL_HAS"))) return STR("outside");
    return (struct str){ 0 };
}

static const struct variable_source shell = { shell_variable, NULL };

/* "A=1|B=2|", or "LINE: problem". */
static const char *parsed(struct str text, const struct variable_source *outside)
{
    struct env_file file = env_file_parse(text, outside, &arena);
    if (file.problem) return arena_strf(&arena, "%u: %s", file.line, file.problem).p;

    struct str all = STR("");
    for (uint32_t i = 0; i < file.n; i++)
        all = arena_strf(&arena, "%s%s=%s|", all.p, file.v[i].name.p, file.v[i].value.p);
    return all.p;
}

static void test_lines(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "", "" },
        { "# a\n\n  \t\n  # b", "" },
        { "A=1\nB=\nA=2", "A=2|B=|" },
        { "\xef\xbb\xbf"
          "A=1\r\nB=\"2\"\r\n",
          "A=1|B=2|" },
        { "export A=1\n\texport\tB = 2 \nexport=3\nexported: 4", "A=1|B=2|export=3|exported=4|" },
        { "discovery.type=single-node\na-b[0]=c", "discovery.type=single-node|a-b[0]=c|" },
        { "X=-Xmx2048 -DA=B", "X=-Xmx2048 -DA=B|" },
        { "A=val#ue\nB=5434   # port\nC=   # empty\nD=#fff\nE=1\t# tab", "A=val#ue|B=5434|C=|D=#fff|E=1|" },
        { "A=\"a #b\"#c\nB=\"a#\\\"#b\\\"\"#c\nC='a#\\'b\\''#c", "A=a #b|B=a#\"#b\"|C=a#'b'|" },
        { "A=\"1\\n\\t\\\\n\\$x\\d\"\nB='1\\n$x$$'\nC=1\\n", "A=1\n\t\\n$x\\d|B=1\\n$x$$|C=1\\n|" },
        { "A=\"1\n# 2\"\nB='3\r\n4'", "A=1\n# 2|B=3\n4|" },
        { "A=it's \"so\"\nB={\"a\": 1}", "A=it's \"so\"|B={\"a\": 1}|" },
        { "A=1\nB=$A${A}\"$$A\"\nA=${A}2", "A=12|B=11\"$A\"|" },
        { "A=5$ $1 ($|/) 100%host% $", "A=5$ $1 ($|/) 100%host% $|" },
        { "E=\nA=${E:-a}${E-b}${U:-c}${U-d}", "E=|A=acd|" },
        { "E=\nS=1\nA=${E:+a}${E+b}${U:+c}${U+d}${S:+e}${S:?}${E?}", "E=|S=1|A=be1|" },
        { "S=1\nA=${U:-${V:-<$S>}}${S:-${U:?}}${U:-{\"a\":1}}", "S=1|A=<1>1{\"a\":1}|" },
        { "A='$B'\nB=$A", "A=$B|B=$B|" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) assert_string_equal(parsed(str_c(cases[i][0]), NULL), cases[i][1]);
    assert_string_equal(parsed(STR("\xff\xfe"
                                   "A\0=\0\xe9\0"),
                               NULL),
                        "A=\xc3\xa9|");
}

static void test_a_problem_has_its_line_and_quotes_nothing(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "A='1\n2'\nsesame", "3: a line must be NAME=value" },
        { "=sesame", "1: a line must be NAME=value" },
        { "open sesame=1", "1: a line must be NAME=value" },
        { "\nA=\"sesame\nB=2", "2: the closing quote is missing" },
        { "A='sesame\\'", "1: the closing quote is missing" },
        { "A='open' sesame", "1: only a comment may follow" },
        { "A=1\xc2\xa0# sesame", "1: replace the non-breaking space" },
        { "A=open$sesame", "1: \"$\" names a variable that no earlier line sets" },
        { "A=${sesame", "1: \"${\" must be followed" },
        { "A=${sesame/a/b}", "1: \"${\" must be followed" },
        { "A=${}", "1: \"${\" must be followed" },
        { "A=${sesame:}", "1: \"${\" must be followed" },
        { "A=${sesame:?sesame}", "1: a required variable" },
        { "A=1\nB=sesame\xe9", "2: the text is not UTF-8" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const char *problem = parsed(str_c(cases[i][0]), NULL);
        if (!str_has_prefix(str_c(problem), cases[i][1]) || strstr(problem, "sesame")) fail_msg("%zu: %s", i, problem);
    }
    assert_non_null(strstr(parsed(STR("A=open\0sesame and more"), NULL), "NUL"));
}

static void test_the_environment_of_compose(void **state)
{
    (void)state;
    assert_string_equal(parsed(STR("SHELL_HAS\nUNSET # no\nA=$UNSET"), &shell), "SHELL_HAS=outside|A=|");
    assert_string_equal(parsed(STR("SHELL_HAS=1\nA=$SHELL_HAS"), &shell), "SHELL_HAS=1|A=outside|");
    assert_int_equal(env_file_parse(STR("A=1\nB=$U\nC=$U"), &shell, &arena).unset_line, 2);
}

static void test_limits(void **state)
{
    (void)state;
    struct buf text = { 0 };
    buf_addf(&text, "A=%0*d", (int)LIMIT_ENV_FILE_BYTES - 2, 0);
    assert_null(env_file_parse(str_c(buf_cstr(&text)), NULL, &arena).problem);
    buf_addc(&text, '0');
    assert_string_equal(parsed(str_c(buf_cstr(&text)), NULL), "1: the file is too large");

    buf_reset(&text);
    buf_adds(&text, "A=1\n");
    for (int i = 0; i < 100; i++) buf_adds(&text, "A=$A$A\n");
    assert_non_null(strstr(parsed(str_c(buf_cstr(&text)), NULL), "too large"));
    buf_release(&text);

    struct str nested = STR("1");
    for (int i = 0; i < 16; i++) nested = arena_strf(&arena, "${U:-%s}", nested.p);
    assert_string_equal(parsed(arena_strf(&arena, "A=%s", nested.p), NULL), "A=1|");
    assert_non_null(strstr(parsed(arena_strf(&arena, "A=${U:-%s}", nested.p), NULL), "nested too deeply"));
}

static int release_arena(void **state)
{
    (void)state;
    arena_release(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines),
        cmocka_unit_test(test_a_problem_has_its_line_and_quotes_nothing),
        cmocka_unit_test(test_the_environment_of_compose),
        cmocka_unit_test(test_limits),
    };
    return cmocka_run_group_tests(tests, NULL, release_arena);
}
