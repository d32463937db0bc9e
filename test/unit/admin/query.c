/* Query strings as arguments of calls. */
#include "admin/api/rpc/query.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/methods.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static void expect(const char *method, const char *query, int err, const char *want)
{
    struct buf json = { 0 }, why = { 0 };
    const struct method *m = method_find(str_c(method));
    assert_int_equal(query_to_json(m->idl->args, str_c(query), &json, &why), err);
    assert_string_equal(buf_cstr(err ? &why : &json), want);
    buf_release(&json);
    buf_release(&why);
}

static void test_arguments(void **state)
{
    (void)state;
    expect("getTierConfigs", "", 0, "{}");
    expect("getTierConfigs", "a=1", ERR_INVALID, "Parameter a is unknown.");
    expect("getJobs", "ownerRole=w%22w+w", 0, "{\"ownerRole\":\"w\\\"w w\"}");
    expect("getJobs", "ownerRole=7", 0, "{\"ownerRole\":\"7\"}");
    expect("getJobs", "ownerRole=%2", ERR_INVALID, "The query has an invalid percent escape.");
    expect("getJobs", "&ownerRole&", 0, "{\"ownerRole\":\"\"}");
    expect("getJobs", "ownerRole=a&ownerRole=b", ERR_INVALID, "Parameter ownerRole is given twice.");
    expect("explain", "taskId=t", 0, "{\"taskId\":\"t\"}");
}

static void test_members_of_the_only_argument(void **state)
{
    (void)state;
    expect("getTasksStatus", "", 0, "{\"query\":{}}");
    expect("getTasksStatus", "statuses=LOST&role=a&statuses=FAILED&limit=5", 0,
           "{\"query\":{\"statuses\":[\"LOST\",\"FAILED\"],\"limit\":5,\"role\":\"a\"}}");
    expect("getTasksStatus", "query.role=a", 0, "{\"query\":{\"role\":\"a\"}}");
    expect("getTasksStatus", "query={\"role\":\"a\"}", 0, "{\"query\":{\"role\":\"a\"}}");
    /* What is no JSON, and what is no number, stays a string: the reader complains about it. */
    expect("getTasksStatus", "query={\"role\":\"a\"},\"x\":{}", 0,
           "{\"query\":\"{\\\"role\\\":\\\"a\\\"},\\\"x\\\":{}\"}");
    expect("getTasksStatus", "limit=5,6", 0, "{\"query\":{\"limit\":\"5,6\"}}");
    expect("getTasksStatus", "instanceIds=[1,2]", 0, "{\"query\":{\"instanceIds\":[1,2]}}");
}

static void test_job_keys(void **state)
{
    (void)state;
    const char *want = "{\"job\":{\"role\":\"a\",\"environment\":\"b\",\"name\":\"c\"}}";
    expect("getConfigSummary", "job=a/b/c", 0, "{\"job\":\"a/b/c\"}");
    expect("getConfigSummary", "name=c&role=a&environment=b", 0, want);
    expect("getConfigSummary", "job.role=a&job.environment=b&job.name=c", 0, want);
    expect("getConfigSummary", "job=a/b", 0, "{\"job\":\"a/b\"}");
    expect("getJobUpdateDetails", "key.job=a/b/c&key.id=7", 0, "{\"key\":{\"job\":\"a/b/c\",\"id\":\"7\"}}");
    expect("getTasksStatus", "jobKeys=a/b/c", 0, "{\"query\":{\"jobKeys\":[\"a/b/c\"]}}");
}

static void test_limit(void **state)
{
    (void)state;
    struct buf query = { 0 }, json = { 0 }, why = { 0 };
    const struct tdesc *args = method_find(STR("getTasksStatus"))->idl->args;
    for (int i = 0; i < LIMIT_QUERY_PARAMETERS; i++) buf_adds(&query, "taskIds=t&");
    assert_int_equal(query_to_json(args, (struct str){ buf_cstr(&query), (uint32_t)query.len }, &json, &why), 0);
    buf_adds(&query, "taskIds=t");
    assert_int_equal(query_to_json(args, (struct str){ buf_cstr(&query), (uint32_t)query.len }, &json, &why),
                     ERR_INVALID);
    assert_string_equal(buf_cstr(&why), "There are too many parameters.");
    buf_release(&query);
    buf_release(&json);
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_arguments),
        cmocka_unit_test(test_members_of_the_only_argument),
        cmocka_unit_test(test_job_keys),
        cmocka_unit_test(test_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
