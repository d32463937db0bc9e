/* Responses that no real agent gives. test/e2e/test_check.py has recorded ones. */
#include "core/launch/agent_facts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <cmocka.h>

static void test_versions(void **state)
{
    (void)state;
    assert_int_equal(mesos_version_parse(STR("1.10.0")), MESOS_VERSION(1, 10));
    assert_int_equal(mesos_version_parse(STR("1.11.0-0.9.0")), MESOS_VERSION(1, 11));
    assert_true(mesos_version_parse(STR("1.9.999")) < MESOS_VERSION(1, 10));

    static const char *const invalid[] = { NULL, "", "1", "1.10", "1.9.1000", "-1.0.0", "1..0", "v1.10.0" };
    for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++)
        assert_int_equal(mesos_version_parse(str_c(invalid[i])), 0);
}

static void test_other_responses_change_nothing(void **state)
{
    (void)state;
    static const char *const responses[] = {
        NULL, "", "[]", "{\"flags\":[]}", "{\"flags\":{}}", "{\"flags\":{\"containerizers\":1}}", "{\"flags\":{\"a",
    };
    for (size_t i = 0; i < sizeof(responses) / sizeof(*responses); i++) {
        struct agent_facts facts = { 0 };
        assert_false(agent_facts_read_flags(&facts, str_c(responses[i])));
        assert_false(facts.has_flags);
        assert_int_equal(facts.lacks, 0);
        assert_null(master_flags_problem(str_c(responses[i]), &(struct framework_facts){ .is_root = true }));
    }
}

static void test_only_a_whole_item_counts(void **state)
{
    (void)state;
    struct agent_facts facts = { 0 };
    struct str response =
        STR("{\"flags\":{\"containerizers\":\"mesos\",\"isolation\":\"cgroups/cpuset,cgroups/mem\"}}");
    assert_true(agent_facts_read_flags(&facts, response));
    assert_int_equal(facts.lacks & (NEED_CPU_ISOLATOR | NEED_MEMORY_ISOLATOR), NEED_CPU_ISOLATOR);
}

/* Each prefix has memory of its own size, for the sanitizer. */
static void test_a_list_of_actors_that_is_cut_anywhere(void **state)
{
    (void)state;
    const struct str whole = STR("[{\"id\":\"cgroups-isolator(1)\"},{\"id\":\"cgroups2-isolator(");
    for (uint32_t n = 1; n <= whole.n; n++) {
        struct agent_facts facts = { 0 };
        char *prefix = malloc(n);
        assert_non_null(prefix);
        memcpy(prefix, whole.p, n);
        agent_facts_read_processes(&facts, (struct str){ prefix, n });
        assert_int_equal(facts.has_cgroups_v2, n == whole.n);
        free(prefix);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_versions),
        cmocka_unit_test(test_other_responses_change_nothing),
        cmocka_unit_test(test_only_a_whole_item_counts),
        cmocka_unit_test(test_a_list_of_actors_that_is_cut_anywhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
