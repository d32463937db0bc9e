/* The store holds an unchanged config or long text once, for as long as anything has it. */
#include "core/base/err.h"
#include "core/launch/plan.h"
#include "core/store/feature_records.h"
#include "core/store/image.h"
#include "core/store/job_versions.h"
#include "core/store/store_impl.h"
#include "test/lib/store_ops.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define KEY "{\"role\":\"r\",\"environment\":\"prod\",\"name\":\"j\"}"
#define UPDATE_KEY "{\"job\":" KEY ",\"id\":\"u\"}"

static const struct api_job_key job = { STR("r"), STR("prod"), STR("j") };
static struct arena texts;

/* All have the same data, of 1,000 bytes. */
static const char *config(int priority)
{
    return arena_strf(&texts, "{\"job\":" KEY ",\"priority\":%d,\"executorConfig\":{\"data\":\"%01000d\"}}", priority,
                      0)
        .p;
}

static void put_version(struct store *s, int number, const char *task)
{
    apply_json(s, arena_strf(&texts,
                             "{\"removeTasks\":{\"jobVersion\":{\"info\":{\"number\":%d},"
                             "\"job\":{\"key\":" KEY ",\"taskConfig\":%s}}}}",
                             number, task)
                      .p);
}

static const struct api_task_config *config_of_version(const struct store *s, int number)
{
    return store_job_version(s, &job, number)->job->task_config;
}

static void put_task_with(struct store *s, const char *task)
{
    apply_json(s, arena_strf(&texts,
                             "{\"saveTasks\":{\"tasks\":[{\"status\":\"PENDING\","
                             "\"assignedTask\":{\"taskId\":\"t0\",\"task\":%s}}]}}",
                             task)
                      .p);
}

static int setup(void **state)
{
    *state = store_new();
    return 0;
}

/* store_free() asserts that no reference is left. */
static int teardown(void **state)
{
    store_free(*state);
    arena_release(&texts);
    return 0;
}

static void test_one_config_serves_all(void **state)
{
    struct store *s = *state;
    put_version(s, 1, config(1));
    put_version(s, 2, config(1));
    put_task_with(s, config(1));
    apply_json(s, arena_strf(&texts,
                             "{\"saveJobUpdate\":{\"jobUpdate\":{\"summary\":{\"key\":" UPDATE_KEY "},\"instructions\":"
                             "{\"settings\":{},\"desiredState\":{\"task\":%s,\"instances\":[{}]}}}}}",
                             config(1))
                      .p);
    apply_json(s, arena_strf(&texts,
                             "{\"removeTasks\":{\"featureRecord\":{\"kind\":\"RELEASE_REQUEST\",\"key\":\"k\","
                             "\"releaseRequest\":{\"jobs\":[{\"description\":{\"taskConfig\":%s}}]}}}}",
                             config(1))
                      .p);

    const struct api_task_config *shared = store_task(s, STR("t0"))->config->api;
    const struct api_feature_record *release = store_record(s, API_RECORD_KIND_RELEASE_REQUEST, STR("k"));
    assert_ptr_equal(config_of_version(s, 1), shared);
    assert_ptr_equal(config_of_version(s, 2), shared);
    assert_ptr_equal(store_next_update(s, NULL)->update->instructions->desired_state->task, shared);
    assert_ptr_equal(release->release_request->jobs->description->task_config, shared);
    assert_int_equal(s->configs.by_value.n, 1);
}

static void test_other_configs_share_their_data(void **state)
{
    struct store *s = *state;
    put_version(s, 1, config(1));
    put_version(s, 2, config(2));
    assert_int_equal(config_of_version(s, 2)->priority, 2);
    assert_ptr_equal(config_of_version(s, 1)->executor_config->data.str.p,
                     config_of_version(s, 2)->executor_config->data.str.p);
}

/* The data of a command with a variable and a file. The file's text has quotes and backslashes, also at its end. */
static struct str data_with_file(int build)
{
    return arena_strf(&texts,
                      "{\"command\":\"run\",\"environment\":{\"BUILD\":\"%d\"},"
                      "\"files\":[{\"path\":\"f\",\"text\":\"\\\"%01000d\\\\\"}]}",
                      build, 0);
}

static const struct api_task_config *config_with_file(int build)
{
    struct api_executor_config executor = { COMMAND_EXECUTOR_V2, long_str(data_with_file(build)) };
    struct api_task_config task = { .job = (struct api_job_key *)&job, .executor_config = &executor };
    struct api_task_config *copy = thrift_clone(&api_task_config_desc, &task, &texts);
    thrift_normalize(&api_task_config_desc, copy, &texts);
    return copy;
}

static const char *as_json(const struct api_task_config *task)
{
    struct buf json = { 0 };
    assert_int_equal(json_write(&json, &api_task_config_desc, task, JSON_PLAIN), 0);
    const char *text = arena_str(&texts, str_c(buf_cstr(&json))).p;
    buf_release(&json);
    return text;
}

static void assert_same_encoding(int (*write)(struct buf *, const struct tdesc *, const void *), const void *x,
                                 const void *y)
{
    struct buf of_x = { 0 }, of_y = { 0 };
    assert_int_equal(write(&of_x, &api_task_config_desc, x), 0);
    assert_int_equal(write(&of_y, &api_task_config_desc, y), 0);
    assert_int_equal(of_x.len, of_y.len);
    assert_memory_equal(of_x.data, of_y.data, of_x.len);
    buf_release(&of_x);
    buf_release(&of_y);
}

static void test_a_file_is_held_once_when_a_variable_changes(void **state)
{
    struct store *s = *state;
    for (int build = 1; build <= 3; build++) put_version(s, build, as_json(config_with_file(build)));
    assert_int_equal(s->configs.by_value.n, 3);
    assert_int_equal(s->configs.texts.table.n, 1);
    assert_ptr_equal(config_of_version(s, 1)->executor_config->data.parts[1].p,
                     config_of_version(s, 3)->executor_config->data.parts[1].p);
}

static void test_data_in_parts_reads_like_any_other(void **state)
{
    struct store *s = *state;
    const struct tdesc *d = &api_task_config_desc;
    const struct api_task_config *given = config_with_file(1);
    put_task_with(s, as_json(given));
    const struct config *stored = store_task(s, STR("t0"))->config;
    assert_int_equal(stored->api->executor_config->data.n_parts, 3);

    const struct api_task_config *forms[2] = { stored->api, thrift_clone(d, stored->api, &texts) };
    for (size_t i = 0; i < 2; i++) {
        assert_string_equal(executor_data(forms[i]->executor_config, &texts).p, data_with_file(1).p);
        assert_string_equal(as_json(forms[i]), as_json(given));
        assert_string_equal(thrift_describe(d, forms[i], &texts).p, thrift_describe(d, given, &texts).p);
        assert_same_encoding(tbinary_write, forms[i], given);
        assert_same_encoding(tjson_write, forms[i], given);
        assert_int_equal(tbinary_size(d, forms[i]), tbinary_size(d, given));
        assert_int_equal(thrift_compare(d, forms[i], given), 0);
        assert_true(thrift_compare(d, forms[i], config_with_file(2)) < 0);
    }
    assert_string_equal(config_plan(stored)->files[0].file->text.p, arena_strf(&texts, "\"%01000d\\", 0).p);
}

static void put_numbered_task(struct store *s, int number, const char *status)
{
    apply_json(s, arena_strf(&texts,
                             "{\"saveTasks\":{\"tasks\":[{\"status\":\"%s\","
                             "\"assignedTask\":{\"taskId\":\"t%d\",\"task\":%s}}]}}",
                             status, number, config(number))
                      .p);
}

static void test_ended_tasks_keep_few_plans(void **state)
{
    enum { TASKS = 2000 };
    struct store *s = *state;
    const struct config *configs[TASKS];
    for (int i = 0; i < TASKS; i++) {
        put_numbered_task(s, i, "RUNNING");
        configs[i] = store_task(s, arena_strf(&texts, "t%d", i))->config;
        (void)config_plan(configs[i]);
        if (i > 0) put_numbered_task(s, i, "KILLED");
        store_free_idle_plans(s);
    }

    int n_plans = 0;
    for (int i = 0; i < TASKS; i++) n_plans += config_entry(configs[i])->plan != NULL;
    assert_in_range(n_plans, 1, TASKS / 2);
    assert_non_null(config_entry(configs[0])->plan);
    assert_ptr_equal(config_plan(configs[1])->task, configs[1]->api);
}

static void test_only_a_config_in_use_counts(void **state)
{
    struct store *s = *state;
    put_version(s, 1, config(1));
    assert_int_equal(s->configs.bytes, 0);
    for (int round = 0; round < 2; round++) {
        put_task_with(s, config(1));
        assert_int_equal(s->configs.bytes, tbinary_size(&api_task_config_desc, config_of_version(s, 1)));
        assert_ptr_equal(config_plan(store_task(s, STR("t0"))->config)->task, config_of_version(s, 1));
        remove_task(s, 0);
        assert_int_equal(s->configs.bytes, 0);
    }
}

static void test_an_image_keeps_what_has_been_replaced(void **state)
{
    struct store *s = *state;
    put_version(s, 1, config(1));
    struct image *image = image_take(s, 0);
    put_version(s, 1, config(2));
    assert_int_equal(s->configs.by_value.n, 2);
    assert_int_equal(image->rest.job_versions->job->task_config->priority, 1);
    image_unref(image);
    assert_int_equal(s->configs.by_value.n, 1);
}

static void test_a_rejected_record_keeps_nothing(void **state)
{
    struct store *s = *state;
    struct api_job_key key = job;
    struct api_task_config good = { .job = &key }, bad = { .container = &(struct api_container){ 0 } };
    struct api_deploy_request jobs[] = { { .description = &(struct api_job_configuration){ .task_config = &good } },
                                         { .description = &(struct api_job_configuration){ .task_config = &bad } } };
    struct api_release_request request = { .has_jobs = true, .n_jobs = 2, .jobs = jobs };
    struct api_feature_record record = { .key = STR("k"), .release_request = &request };
    THRIFT_SET(&record, kind, API_RECORD_KIND_RELEASE_REQUEST);
    assert_int_equal(store_apply_record(s, &record), ERR_INVALID);
    assert_int_equal(s->configs.by_value.n, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_one_config_serves_all),
        TEST(test_other_configs_share_their_data),
        TEST(test_only_a_config_in_use_counts),
        TEST(test_an_image_keeps_what_has_been_replaced),
        TEST(test_a_rejected_record_keeps_nothing),
        TEST(test_a_file_is_held_once_when_a_variable_changes),
        TEST(test_data_in_parts_reads_like_any_other),
        TEST(test_ended_tasks_keep_few_plans),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
