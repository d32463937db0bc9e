/* Options and job keys as people type them. */
#include "admin/client/lib/clusters.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/times.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

static struct {
    int batch, failures, instance_failures;
    bool strict;
    const char *until, *user, *first, *last;
    struct texts binds, sources;
} o;

static const struct option group[] = {
    VALUE("bind", 0, "X", parse_texts, &o.binds, "x"),
    OPTIONS_END,
};

static const struct option options[] = {
    VALUE("batch-size", 0, "N", parse_count, &o.batch, "x"),
    VALUE("max-total-failures", 0, "N", parse_int, &o.failures, "x"),
    VALUE("max-per-instance-failures", 0, "N", parse_int, &o.instance_failures, "x"),
    FLAG("strict", 's', &o.strict, "x"),
    CHOICE("wait-until", 0, "PENDING,RUNNING", &o.until, "x"),
    VALUE("ssh-user", 'l', "USER", parse_text, &o.user, "x"),
    GROUP(group),
    OPTIONAL_ARGUMENT("FIRST", parse_text, &o.first, "x"),
    ARGUMENT("LAST", parse_text, &o.last, "x"),
    OPTIONS_END,
};
static const struct verb verb = { "kill", "x", .options = options };

static const struct option several[] = {
    SEVERAL_ARGUMENTS("source", parse_texts, &o.sources, "x"),
    ARGUMENT("dest", parse_text, &o.last, "x"),
    OPTIONS_END,
};
static const struct verb copy = { "scp", "x", .options = several };

/* Splits the line at blanks and parses it. */
static enum status parse(const struct verb *v, const char *line)
{
    static char text[256];
    char *argv[16];
    int argc = 0;
    bool done;
    memset(&o, 0, sizeof(o));
    client.command = "test";
    snprintf(text, sizeof(text), "%s", line);
    for (char *p = strtok(text, " "); p; p = strtok(NULL, " ")) argv[argc++] = p;
    return options_parse(v, argc, argv, &done);
}

static void test_options(void **state)
{
    (void)state;
    assert_int_equal(parse(&verb, "--batch-size=3 x --bind a=b --strict --bind=c -l me"), STATUS_OK);
    assert_int_equal(o.batch, 3);
    assert_true(o.strict);
    assert_int_equal(o.binds.n, 2);
    assert_string_equal(o.binds.v[1], "c");
    assert_string_equal(o.user, "me");
    assert_null(o.first);
    assert_string_equal(o.last, "x");
    assert_int_equal(parse(&verb, "a b -slme --max-t -1"), STATUS_OK);
    assert_string_equal(o.first, "a");
    assert_string_equal(o.user, "me");
    assert_int_equal(o.failures, -1);
    assert_int_equal(parse(&verb, "-- --strict"), STATUS_OK);
    assert_string_equal(o.last, "--strict");
    assert_int_equal(parse(&copy, "a b c"), STATUS_OK);
    assert_int_equal(o.sources.n, 2);
    assert_string_equal(o.last, "c");
}

static void test_mistakes(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "",
        "a b c",
        "--max=1 x",
        "--nothing x",
        "--batch-size=two x",
        "-z x",
        "--strict=1",
        "x --batch-size",
        "--wait-until=X x",
        "--wait-until=RUN x",
        "x --bind",
        "--batch-size=0 x",
        "--wait-until= x",
        "--batch-size --strict x",
    };
    for (unsigned i = 0; i < sizeof(lines) / sizeof(*lines); i++)
        if (parse(&verb, lines[i]) != STATUS_USAGE) fail_msg("accepted: %s", lines[i]);
    assert_int_equal(parse(&copy, "a"), STATUS_USAGE);
}

static struct buf why;

static void test_keys(void **state)
{
    (void)state;
    struct job_key k = { 0 };
    assert_true(parse_job_key("west/www/prod/web", &k, &why));
    assert_string_equal(k.cluster, "west");
    assert_string_equal(k.job.name.p, "web");
    assert_true(parse_job_key("http://host:81/www/prod/web", &k, &why));
    assert_string_equal(k.cluster, "http://host:81");
    assert_true(parse_instances_key("west/www/prod/web/3,0-1,1", &k, &why));
    assert_int_equal(k.n_instances, 3);
    assert_int_equal(k.instances[2], 3);
    k = (struct job_key){ 0 };
    assert_true(parse_instances_key("west/www/prod/web/", &k, &why));
    assert_false(k.has_instances);
    static const char *const wrong[] = { "west/www/web",           "west/www/prod/web/1-",
                                         "west/www/prod/web/3-1",  "west//prod/web",
                                         "west/www/prod/w b",      "west/www/prod/web/0-99999999",
                                         "west/www/prod/web/1/2/3" };
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
        if (parse_instances_key(wrong[i], &k, &why)) fail_msg("accepted: %s", wrong[i]);
}

static void test_patterns(void **state)
{
    (void)state;
    struct job_pattern p;
    struct api_job_key web = { STR("www"), STR("prod"), STR("web-2") };
    assert_true(parse_job_pattern("west/www//web*", &p, &why));
    assert_false(p.single);
    assert_true(job_pattern_fits(&p, &web));
    assert_true(parse_job_pattern("west", &p, &why));
    assert_true(job_pattern_fits(&p, &web));
    assert_true(parse_job_pattern("west/www/prod/web", &p, &why));
    assert_true(p.single);
    assert_false(job_pattern_fits(&p, &web));
    assert_false(parse_job_pattern("west/www/prod/web/0", &p, &why));
}

/* Without clusters.json the cluster may be left out. Runs last, as clusters stay known. */
static void test_default_cluster(void **state)
{
    (void)state;
    struct job_key k = { 0 };
    struct job_pattern p;
    setenv("AURORA_CONFIG_ROOT", "/nowhere", 1);
    setenv("HOME", "/nowhere", 1);
    assert_int_equal(clusters_load(), STATUS_OK);
    assert_true(parse_job_key("www/prod/web", &k, &why));
    assert_string_equal(k.text, "local/www/prod/web");
    assert_true(parse_instances_key("www/prod/web/7", &k, &why));
    assert_string_equal(k.job.name.p, "web");
    assert_int_equal(k.instances[0], 7);
    assert_true(parse_instances_key("local/www/prod/7", &k, &why));
    assert_string_equal(k.job.name.p, "7");
    assert_true(parse_job_pattern("www/prod", &p, &why));
    assert_string_equal(p.environment, "prod");
    assert_true(parse_job_pattern("local/www", &p, &why));
    assert_string_equal(p.role, "www");
}

static int release(void **state)
{
    (void)state;
    buf_release(&why);
    arena_release(&client.arena);
    return 0;
}

static void times_are_read_as_in_the_examples(void **state)
{
    (void)state;
    setenv("TZ", "CST6CDT,M3.2.0,M11.1.0", 1);
    FILE *f = fopen("test/data/times.txt", "re");
    assert_non_null(f);
    for (char line[200]; fgets(line, sizeof(line), f);) {
        if (line[0] == '#') continue;
        struct buf text = { 0 }, error = { 0 };
        struct time_span span;
        buf_addf(&text, "%.*s", (int)strcspn(line, "|\n"), line);
        if (time_read(buf_cstr(&text), 1800000000000, TIME_AGO, &span, &error))
            buf_addf(&text, "|%lld|%lld", (long long)span.first_ms, (long long)span.last_ms);
        buf_addc(&text, '\n');
        assert_string_equal(buf_cstr(&text), line);
        buf_release(&text);
        buf_release(&error);
    }
    (void)fclose(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_read_as_in_the_examples),
        cmocka_unit_test(test_options),
        cmocka_unit_test(test_mistakes),
        cmocka_unit_test(test_keys),
        cmocka_unit_test(test_patterns),
        cmocka_unit_test(test_default_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
