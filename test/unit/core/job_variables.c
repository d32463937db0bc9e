/* `env` with templates, and `env_file`: from the job file to the variables of a launch. The cases use ' for ". */
#include "core/jobspec/jobspec.h"
#include "core/json/tree.h"
#include "core/launch/variables.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define RUN "'command':'x',"
#define DOCKER "'docker':{'image':'a'},"

static struct arena arena;
static struct jobspec_report report;
static struct jobspec spec;

static struct str requote(const char *text)
{
    struct str copy = arena_str(&arena, str_c(text));
    for (char *p = (char *)copy.p; (p = strchr(p, '\''));) *p = '"';
    return copy;
}

/* A path is the content of its file. */
static const char *load(const struct jobspec_files *files, struct str path, uint32_t max_bytes, struct str *ret)
{
    (void)files;
    (void)max_bytes;
    *ret = path;
    return str_eq(path, STR("missing")) ? "no such file" : NULL;
}

static bool accepts(const char *fields)
{
    const char *at, *why;
    report = (struct jobspec_report){ .arena = &arena };
    const struct node *job = node_parse(requote(arena_strf(&arena, "{%s,'job':'r/e/n'}", fields).p), &arena, &at, &why);
    if (!job) fail_msg("%s: %s", fields, why);
    if (!jobspec_read_with_files(job, &(struct jobspec_files){ .load = load }, &spec, &report)) return false;
    thrift_normalize(&api_job_configuration_desc, spec.job, &arena);
    return jobspec_check_task(spec.job->task_config, &report);
}

static const struct launch_plan *plan_of(const char *fields)
{
    if (!accepts(fields)) fail_msg("%.200s: %s", fields, report.error.text.p);
    if (jobspec_best_format(spec.job) != JOBSPEC_SHORT) fail_msg("not exported: %.200s", fields);
    return launch_plan_make(spec.job->task_config, &arena);
}

static void assert_contains(const char *text, const char *part)
{
    if (!text || !strstr(text, requote(part).p)) fail_msg("%s is not in: %s", part, text ? text : "(nothing)");
}

/* The secret `db` is "sesame", and every other one has this value. */
static struct secret_list values_for(const struct launch_plan *plan, const char *others)
{
    struct secret_list secrets = secret_list_copy(plan->secrets, &arena);
    for (uint32_t i = 0; i < secrets.n; i++)
        secrets.v[i].value = str_c(str_eq(secrets.v[i].name, STR("db")) ? "sesame" : others);
    return secrets;
}

static const char *joined(struct variable_list list)
{
    struct str all = STR("");
    for (uint32_t i = 0; i < list.n; i++)
        all = arena_strf(&arena, "%s%s=%s ", all.p, list.v[i].name.p, list.v[i].value.p);
    return all.p;
}

static void test_which_source_wins_and_what_is_secret(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        { "'env':{'A':'%job%','B':{'template':'%job%/%instance%'}}", "A=%job% B=r/e/n/7 ", "" },
        { "'env':{'A':{'template':'u:%secret:db%@%host%/%20'}}", "", "A=u:sesame@h/%20 " },
        { "'env_file':['A=1\\nB=1\\nC=1','B=2'],'env':{'C':3}", "C=3 B=2 A=1 ", "" },
        { "'env_file':'A=1','secrets':{'A':'db'}", "", "A=sesame " },
        { "'env_file':'A=1','env':{'A':{'template':'%host%'}}", "A=h ", "" },
        { "'env_file':{'secret':'file'}", "", "A=s B=%host% " },
        { "'env_file':['A=1\\nC=1',{'secret':'file'}]", "", "A=s C=1 B=%host% " },
        { "'env_file':[{'secret':'file'},'A=1']", "A=1 ", "B=%host% " },
        { "'env_file':[{'secret':'file'},'A=1\\nB=1',{'secret':'file'}]", "", "A=s B=%host% " },
        { "'env_file':{'secret':'file'},'secrets':{'A':'db'},'env':{'B':{'template':'%host%'}}", "B=h ", "A=sesame " },
        { "'secrets':{'A':'db'},'env':{'A':1}", "A=1 ", "" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const struct launch_plan *plan = plan_of(arena_strf(&arena, RUN "%s", cases[i][0]).p);
        struct placeholder_values values = {
            spec.job->key, launch_command(plan), 7, STR("h"), NULL, 0, values_for(plan, "A=s\nB=%host%")
        };
        assert_string_equal(joined(variables_public(&plan->processes[0], &values, &arena)), cases[i][1]);
        assert_string_equal(joined(variables_secret(&plan->processes[0], &values, &arena)), cases[i][2]);
    }
}

static void test_the_launch_protects_secrets_and_excludes_java(void **state)
{
    (void)state;
    static const struct {
        const char *fields;
        enum launch_kind kind;
        bool has_secrets_file;
        uint32_t n_secrets;
        const char *field;
    } cases[] = {
        { RUN "'env_file':'A=1'", LAUNCH_HOST, false, 0, NULL },
        { RUN "'env':{'A':{'template':'%host%'}}", LAUNCH_HOST, false, 0, "'env' with a template" },
        { RUN "'env':{'A':{'template':'%secret:a%%secret:b%%secret:a%'}}", LAUNCH_GROUP, false, 2, "'env'" },
        { RUN "'env_file':{'secret':'a'}", LAUNCH_GROUP, false, 1, "'env_file' with a secret" },
        { RUN "'image':'a','env':{'A':{'template':'%host%'}}", LAUNCH_GROUP, false, 0, "'env'" },
        { DOCKER "'env':{'A':{'template':'%host%'}}", LAUNCH_DOCKER, false, 0, "'env'" },
        { DOCKER "'env':{'A':{'template':'%secret:a%'}}", LAUNCH_DOCKER, true, 1, "'env'" },
        { DOCKER "'env_file':{'secret':'a'}", LAUNCH_DOCKER, true, 1, "'env_file'" },
        { RUN "'sidecars':{'s':{" RUN "'env_file':'A=1'}}", LAUNCH_GROUP, false, 0, "'sidecars'" },
        { RUN "'sidecars':{'s':{" RUN "'env_file':{'secret':'a'}}}", LAUNCH_GROUP, false, 1, "'env_file'" },
        { RUN "'sidecars':{'s':{" RUN "'env':{'A':{'template':'%secret:a%'}}}}", LAUNCH_GROUP, false, 1, "'env'" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const struct launch_plan *plan = plan_of(cases[i].fields);
        assert_int_equal(plan->kind, cases[i].kind);
        assert_int_equal(plan->has_secrets_file, cases[i].has_secrets_file);
        assert_int_equal(plan->secrets.n, cases[i].n_secrets);
        const char *field = jobspec_field_beyond_aurora(plan->task, &arena);
        if (cases[i].field)
            assert_contains(field, cases[i].field);
        else
            assert_null(field);
    }
}

static void test_other_objects_keep_their_meaning(void **state)
{
    (void)state;
    static const char *const objects[] = { "{'template':'index.html'}", "{'template':'%host%','a':1}",
                                           "{'template':1}" };
    for (size_t i = 0; i < COUNT(objects); i++) {
        const struct launch_plan *plan = plan_of(arena_strf(&arena, RUN "'env':{'A':%s}", objects[i]).p);
        assert_string_equal(launch_command(plan)->environment[0].p, requote(objects[i]).p);
        assert_true(report.n_warnings > 0);
    }
}

static void test_what_cannot_work_is_rejected(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { RUN "'env':{'A':{'template':'%port:http%'}}", "names a port that is not in" },
        { RUN "'env':{'A':{'template':'%secret:../a%'}}", "the name in %secret:NAME%" },
        { RUN "'env':{'A':{'template':'\\u0000%host%'}}", "must not contain a NUL" },
        { DOCKER "'env':{'HOME\\nA':{'template':'%secret:db%'}}", "the name must consist" },
        { DOCKER "'env':{'A':{'template':'%secret:db%\\nHOME'}}", "must be one line" },
        { DOCKER "'env_file':[{'values':{'A':'1\\nHOME'}},{'secret':'a'}]", "must be one line" },
        { DOCKER "'env_file':[{'values':{'#':'1'}},{'secret':'a'}]", "the name must consist" },
        { RUN "'env_file':'missing'", "file 'missing' cannot be read: no such file" },
        { RUN "'env_file':'A=1\\nB'", "line 2: a line must be NAME=value" },
        { RUN "'env_file':{'secret':'a/b'}", "the name of a secret must" },
        { RUN "'env_file':{'path':'a'}", "must be a path, {'secret'" },
        { "'executor':{'name':'a'},'env_file':'A=1'", "requires 'command'" },
        { "'executor':{'name':'a'},'env':{'A':{'template':'%host%'}}", "requires 'command'" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        if (accepts(cases[i][0])) fail_msg("accepted: %s", cases[i][0]);
        assert_contains(report.error.text.p, cases[i][1]);
    }

    report = (struct jobspec_report){ .arena = &arena };
    assert_false(jobspec_read_file(requote("{" RUN "'env_file':'a.env'}"), &spec, &report));
    assert_contains(report.error.text.p, "only by the `aurora` command");
}

static const char *problem_with(const char *fields, const char *value)
{
    const struct launch_plan *plan = plan_of(fields);
    const char *problem = launch_secrets_problem(plan, values_for(plan, value), &arena).p;
    if (problem) assert_null(strstr(problem, "barley"));
    return problem;
}

static void test_a_value_that_keeps_the_task_from_starting(void **state)
{
    (void)state;
    assert_contains(problem_with(RUN "'env_file':{'secret':'a'}", "A=1\nbarley"),
                    "Secret r/a is not valid for 'env_file': line 2");
    assert_contains(problem_with(RUN "'sidecars':{'s':{" RUN "'env_file':{'secret':'a'}}}", "barley"), "line 1");
    assert_null(problem_with(RUN "'env_file':{'secret':'a'}", "barley='1\n2'"));
    assert_contains(problem_with(DOCKER "'env_file':{'secret':'a'}", "barley='1\n2'"), "Secret r/a must be one line");
    assert_contains(problem_with(DOCKER "'env':{'A':{'template':'%secret:a%'}}", "barley\n2"), "A must be one line");
}

static void test_each_limit_and_one_past_it(void **state)
{
    (void)state;
    const char *twice = RUN "'env':{'AB':{'template':'%secret:a%%secret:a%'}}";
    int half = LIMIT_SECRET_VARIABLE_BYTES / 2;
    assert_null(problem_with(twice, arena_strf(&arena, "%0*d", half - 1, 0).p));
    assert_contains(problem_with(twice, arena_strf(&arena, "%0*d", half, 0).p), "bytes in total");

    struct str lines = STR("");
    for (int i = 0; i < LIMIT_SECRET_VARIABLES; i++) lines = arena_strf(&arena, "%sV%d=\n", lines.p, i);
    assert_null(problem_with(RUN "'env_file':{'secret':'a'}", lines.p));
    assert_contains(problem_with(RUN "'env_file':{'secret':'a'}", arena_strf(&arena, "%sA=", lines.p).p), "may have");

    struct str files = STR("{'secret':'a'}");
    for (int i = 1; i < LIMIT_TASK_ENV_FILES; i++) files = arena_strf(&arena, "%s,{'secret':'a'}", files.p);
    assert_true(accepts(arena_strf(&arena, RUN "'env_file':[%s]", files.p).p));
    assert_false(accepts(arena_strf(&arena, RUN "'env_file':[%s,'A=1']", files.p).p));
}

static void test_a_launch_parses_no_file_again(void **state)
{
    (void)state;
    const struct launch_plan *plan = plan_of(RUN "'env_file':[{'secret':'a'},{'secret':'a'}],'sidecars':{'s':{" RUN
                                                 "'env_file':['C=3',{'secret':'a'}],'env':{'A':0}}}");
    struct arena of_read = { 0 };
    struct secret_list read = values_for(plan, "A=1\nB=2");
    variables_merge_files(plan, &read, &of_read);
    struct placeholder_values values = { .job = plan->task->job, .secrets = secret_list_copy(read, &arena) };
    arena_release(&of_read);

    values.secrets.v[0].value = STR("PARSED=again");
    assert_string_equal(joined(variables_secret(&plan->processes[0], &values, &arena)), "A=1 B=2 ");
    assert_string_equal(joined(variables_secret(&plan->processes[1], &values, &arena)), "C=3 B=2 ");
}

static void test_only_a_changed_value_is_parsed_again(void **state)
{
    (void)state;
    const struct launch_plan *plan = plan_of(RUN "'env_file':{'secret':'a'}");
    struct secret_list reads[] = { values_for(plan, "A=1"), values_for(plan, "A=1"), values_for(plan, "A=2") };
    for (int i = 0; i < 3; i++) {
        variables_reuse_files(i ? reads[i - 1] : plan->secrets, &reads[i]);
        variables_merge_files(plan, &reads[i], &arena);
    }
    assert_ptr_equal(reads[1].merged, reads[0].merged);
    assert_string_equal(reads[1].merged->variables.v[0].value.p, "1");
    assert_string_equal(reads[2].merged->variables.v[0].value.p, "2");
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
        cmocka_unit_test(test_which_source_wins_and_what_is_secret),
        cmocka_unit_test(test_the_launch_protects_secrets_and_excludes_java),
        cmocka_unit_test(test_other_objects_keep_their_meaning),
        cmocka_unit_test(test_what_cannot_work_is_rejected),
        cmocka_unit_test(test_a_value_that_keeps_the_task_from_starting),
        cmocka_unit_test(test_each_limit_and_one_past_it),
        cmocka_unit_test(test_a_launch_parses_no_file_again),
        cmocka_unit_test(test_only_a_changed_value_is_parsed_again),
    };
    return cmocka_run_group_tests(tests, NULL, release_arena);
}
