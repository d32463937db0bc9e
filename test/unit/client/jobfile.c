/* Job files: what they mean, and where errors are. */
#include "admin/client/jobfile/jobfile.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "core/base/err.h"
#include "core/thrift/thrift.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <cmocka.h>

static const char *write_file(const char *text)
{
    static char path[64];
    if (*path) unlink(path);
    snprintf(path, sizeof(path), "/tmp/aurora-jobfile-XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
    return path;
}

static struct jobs jobs;

static struct api_task_config *task(const char *text)
{
    if (jobfile_read(write_file(text), &jobs)) fail_msg("refused: %s", text);
    return jobs.v[0].description->task_config;
}

static void test_short(void **state)
{
    (void)state;
    const struct api_task_config *t = task(
        "{\"job\": \"www/prod/web\", \"command\": \"run\", \"ram\": \"2 GB\", \"disk\": 512, \"ports\": [\"http\"],"
        " \"where\": {\"per host\": 1, \"not rack\": [\"a\", \"b\"]}, \"env\": {\"A\": 1}, \"stop\": \"1m\","
        " \"health\": {\"path\": \"/ok\", \"every\": \"500ms\"}, \"update\": {\"batch\": 3, \"watch\": 10}}");
    assert_int_equal(t->resources[1].ram_mb, 2048);
    assert_string_equal(t->resources[3].named_port.p, "http");
    assert_int_equal(t->constraints[0].constraint->limit->limit, 1);
    assert_true(t->constraints[1].constraint->value->negated);
    assert_int_equal(t->constraints[1].constraint->value->n_values, 2);
    assert_string_equal(t->job->name.p, "web");
    assert_string_equal(t->owner->user.p, "www");
    assert_string_equal(t->executor_config->data.str.p,
                        "{\"command\":\"run\",\"environment\":{\"A\":\"1\"},\"healthCheck\":{\"intervalSecs\":0.5,"
                        "\"timeoutSecs\":5,\"http\":{\"port\":\"http\",\"path\":\"/ok\"}},\"killGraceSecs\":60}");
    assert_int_equal(jobs.v[0].settings->update_group_size, 3);
    assert_int_equal(jobs.v[0].settings->min_wait_in_instance_running_ms, 10000);
    assert_true(task("{\"command\": \"x\"}")->is_service);
    assert_null(jobs.v[0].description->key);
    assert_false(task("{\"command\": \"x\", \"cron\": \"* * * * *\", \"overlap\": \"skip\"}")->is_service);
    assert_int_equal(jobs.v[0].description->cron_collision_policy, API_CRON_COLLISION_POLICY_CANCEL_NEW);
}

static void test_long(void **state)
{
    (void)state;
    const struct api_task_config *t = task(
        "{\"key\": {\"role\": \"r\", \"environment\": \"e\", \"name\": \"n\"}, \"instanceCount\": 2, \"taskConfig\":"
        " {\"executorConfig\": {\"name\": \"AuroraExecutor\", \"data\": {\"a\":[1,{}],\n\"b\":\"\\u00e9 \\\"\"}}}}");
    assert_string_equal(t->job->name.p, "n");
    assert_string_equal(t->executor_config->data.str.p, "{\"a\": [1, {}], \"b\": \"\\u00e9 \\\"\"}");
}

static void test_several(void **state)
{
    (void)state;
    struct job job;
    struct job_key key = { 0 };
    const char *path =
        write_file("[{\"job\": \"a/b/c\", \"command\": \"1\"}, {\"job\": \"west/a/b/d\", \"command\": \"2\"}]");
    assert_true(parse_job_key("west/a/b/d", &key, NULL));
    assert_int_equal(jobfile_find(path, &key, &job), STATUS_OK);
    assert_string_equal(job.description->task_config->executor_config->data.str.p, "2");
    assert_true(parse_job_key("east/a/b/c", &key, NULL));
    assert_int_equal(jobfile_find(path, &key, &job), STATUS_OK);
    assert_true(parse_job_key("east/a/b/d", &key, NULL));
    assert_int_equal(jobfile_find(path, &key, &job), STATUS_CONFIG);
    key = (struct job_key){ 0 };
    assert_int_equal(jobfile_find(path, &key, &job), STATUS_CONFIG);
    assert_int_equal(jobfile_read(write_file("[]"), &jobs), STATUS_OK);
    assert_int_equal(jobs.n, 0);
}

/* What the client says about a file, without the file's name. */
static void assert_complaint(const char *text, const char *expected)
{
    char said[512] = "";
    const char *path = write_file(text);
    FILE *err = tmpfile();
    int saved = dup(STDERR_FILENO);
    dup2(fileno(err), STDERR_FILENO);
    enum status st = jobfile_read(path, &jobs);
    dup2(saved, STDERR_FILENO);
    close(saved);
    rewind(err);
    assert_int_equal(st, STATUS_CONFIG);
    assert_non_null(fgets(said, sizeof(said), err));
    fclose(err);
    said[strcspn(said, "\n")] = 0;
    assert_string_equal(said + strlen(path) + 1, expected);
}

static void test_complaints(void **state)
{
    (void)state;
    assert_complaint("{\"command\": \"x\"\n \"cpus\": 1}", "2:2: this is not JSON; is a comma or a quote missing?");
    assert_complaint("{\"command\": \"x\", ", "1:18: unexpected end of file");
    assert_complaint("{\"command\": \"x\",\n\"cpu\": 1}", "2:8: unknown field \"cpu\"; did you mean \"cpus\"?");
    assert_complaint("{\"command\": \"x\",\n \"ram\": \"2 XB\"}",
                     "2:9: field \"ram\" must be a size such as \"512 MB\" or \"4 GB\" (got \"2 XB\")");
    assert_complaint("{\"cpus\": 1}", "1:1: field \"command\" is required");
    assert_complaint("{\"taskConfig\": {\n  \"resources\": [{\"numCpus\": 1}, {\"ramMb\": \"x\"}]}}",
                     "2:43: taskConfig.resources[1].ramMb: not an integer");
}

static void layout(const char *json, enum json_layout l, const char *expected)
{
    struct buf out = { 0 };
    json_layout(&out, str_c(json), l, 0);
    assert_string_equal(buf_cstr(&out), expected);
    buf_release(&out);
}

static void test_layouts(void **state)
{
    (void)state;
    const char *json = "{ \"a b\" : [1 ,{ } , [] ],\"c\":\"{,\\\":\" }";
    layout(json, LAYOUT_COMPACT, "{\"a b\":[1,{},[]],\"c\":\"{,\\\":\"}");
    layout(json, LAYOUT_PYTHON, "{\"a b\": [1, {}, []], \"c\": \"{,\\\":\"}");
    layout(json, LAYOUT_PRETTY, "{\n  \"a b\": [\n    1,\n    {},\n    []\n  ],\n  \"c\": \"{,\\\":\"\n}");
    layout("[\"a\\\\\" , \"\\\\\\\" b\" , \"\" ]", LAYOUT_COMPACT, "[\"a\\\\\",\"\\\\\\\" b\",\"\"]");
}

static int release(void **state)
{
    (void)state;
    unlink(write_file(""));
    arena_release(&client.arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_short),      cmocka_unit_test(test_long),    cmocka_unit_test(test_several),
        cmocka_unit_test(test_complaints), cmocka_unit_test(test_layouts),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
