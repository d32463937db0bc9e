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
    assert_ptr_equal(config_of_version(s, 1)->executor_config->data.p,
                     config_of_version(s, 2)->executor_config->data.p);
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
        TEST(test_one_config_serves_all),           TEST(test_other_configs_share_their_data),
        TEST(test_only_a_config_in_use_counts),     TEST(test_an_image_keeps_what_has_been_replaced),
        TEST(test_a_rejected_record_keeps_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
