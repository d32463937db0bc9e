/* Stored secrets as the core sees them: their limits, the jobs that use them, and which value a launch gets. */
#include "test/lib/sched_rig.h"

#include "core/base/limits.h"
#include "core/sched/group_support.h"
#include "core/store/secret_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"%s\"}"
#define REPLACED(path) "OK: Replaced another value. 'aurora secret restore " path "' brings it back for 30 days."
#define TEXT(...) arena_strf(&texts, __VA_ARGS__).p

static struct arena texts;
static uint64_t open_read; /* 0: none */
static const char *launched_value;
static const char *environment; /* of set_secret() */

static void note_effects(struct rig *r)
{
    for (const struct effect *e = r->update.effects; r->update.n_effects && e < r->update.effects + r->update.n_effects;
         e++) {
        if (e->type == EFFECT_SECRETS) open_read = e->secrets->id;
        if (e->type == EFFECT_LAUNCH && e->launch.tasks[0].secrets.n)
            launched_value = TEXT("%s", e->launch.tasks[0].secrets.v[0].value.p);
    }
}

static void answer_read(struct rig *r, const char *value)
{
    struct secret db = { .variable = STR("TOKEN"), .name = STR("db"), .value = str_c(value) };
    struct secret_read result = { .id = open_read, .secrets = { &db, 1 } };
    assert_true(open_read);
    open_read = 0;
    rig_step(r, &(struct sched_event){ .type = EV_SECRETS, .secrets = &result });
}

/* A call may read secrets before it responds. */
static const char *finish(struct rig *r, const char *value)
{
    while (!r->reply) {
        if (open_read) answer_read(r, value);
        rig_run(r, 1);
    }
    return rig_answer(r, r->reply);
}

/* Does what admin/server does, with the value as its own ciphertext. */
static const char *set_secret(struct rig *r, const char *role, const char *name, const char *value)
{
    struct api_stored_secret encrypted = { .key_id = STR("k"), .ciphertext = str_c(value) };
    struct secret_input in = { .key_ids = &encrypted.key_id, .n_keys = 1, .encrypted = &encrypted, .n_encrypted = 1 };
    struct api_set_secret_args args = { .role = str_c(role), .name = str_c(name), .environment = str_c(environment) };
    struct sched_event ev = { .type = EV_COMMAND };
    ev.command.method = rig_method("setSecret");
    ev.command.args = &args;
    ev.command.user = STR("user");
    ev.command.secrets = &in;
    r->reply = NULL;
    rig_step(r, &ev);
    return finish(r, value);
}

/* `more` is further members of the job. */
static void apply(struct rig *r, const char *name, const char *secret, int instances, const char *more)
{
    const char *key = TEXT(KEY, name);
    const char *json = TEXT(
        "{\"request\":{\"description\":{\"key\":%s,\"instanceCount\":%d%s,\"taskConfig\":{\"job\":%s,\"isService\":%s,"
        "\"resources\":[{\"numCpus\":1},{\"ramMb\":32},{\"diskMb\":32}],"
        "\"metadata\":[{\"key\":\"aurora.secret.TOKEN\",\"value\":\"%s\"}],"
        "\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":\"serve\"}}}}}",
        key, instances, more, key, *more ? "false" : "true", secret);
    struct api_apply_job_args args = { 0 };
    assert_int_equal(json_read(json, strlen(json), &api_apply_job_args_desc, &args, &texts, JSON_STRICT, NULL), 0);
    rig_call(r, "applyJob", &args);
    assert_true(str_has_prefix(str_c(finish(r, "first")), "OK"));
}

static void call_on_job(struct rig *r, const char *method, const char *name)
{
    assert_int_equal(rig_call_json(r, method, TEXT("{\"job\":" KEY "}", name))->response_code, API_RESPONSE_CODE_OK);
    rig_run(r, 10);
}

static const struct api_secrets_result *list(struct rig *r)
{
    return rig_call_json(r, "listSecrets", "{\"role\":\"role\"}")->result->secrets_result;
}

/* "a: job job; b:" */
static const char *users(struct rig *r)
{
    const struct api_secrets_result *all = list(r);
    const char *text = "";
    for (uint32_t i = 0; i < all->n_secrets; i++) {
        text = TEXT("%s%s%s:", text, i ? "; " : "", all->secrets[i].name.p);
        for (uint32_t k = 0; k < all->secrets[i].n_jobs; k++)
            text = TEXT("%s %s", text, all->secrets[i].jobs[k].name.p);
    }
    return text;
}

static int set_up(void **state)
{
    static struct executor_setting executor = { .name = STR("CommandExecutor"), .runs_as_role = true };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    struct rig *r = *state = xcalloc(1, sizeof(*r));
    rig_init(r, &config);
    r->after_step = note_effects;
    open_read = 0;
    launched_value = environment = NULL;
    assert_string_equal(set_secret(r, "role", "db", "first"), "OK");
    return 0;
}

static int tear_down(void **state)
{
    arena_release(&texts);
    return rig_tear_down(state);
}

static void every_kind_of_job_is_a_user(void **state)
{
    struct rig *r = *state;
    assert_string_equal(set_secret(r, "role", "next", "x"), "OK");
    assert_string_equal(set_secret(r, "other", "db", "x"), "OK");
    apply(r, "cron", "db", 1, ",\"cronSchedule\":\"0 3 1 1 *\"");
    apply(r, "stopped", "db", 1, "");
    apply(r, "killed", "db", 1, "");
    apply(r, "service", "db", 3, "");
    apply(r, "updated", "db", 1, "");
    call_on_job(r, "stopJob", "stopped");
    call_on_job(r, "killTasks", "killed");
    apply(r, "updated", "next", 1, "");
    assert_string_equal(users(r), "db: cron service stopped updated; next: updated");

    assert_string_equal(rig_answer(r, rig_call_json(r, "deleteSecret", "{\"role\":\"other\",\"name\":\"db\"}")), "OK");
    const struct api_response *rejected = rig_call_json(r, "deleteSecret", "{\"role\":\"role\",\"name\":\"db\"}");
    assert_non_null(strstr(rig_answer(r, rejected), "is used by role/prod/cron and 3 other jobs"));
}

static void a_search_of_several_steps(void **state)
{
    struct rig *r = *state;
    apply(r, "a", "db", 4000, "");
    apply(r, "b", "db", 4000, "");
    for (int i = 2; i < LIMIT_SECRET_JOBS; i++) apply(r, TEXT("j%d", i), "db", 1, "");
    rig_run(r, 10);
    assert_int_equal(list(r)->secrets[0].n_jobs, LIMIT_SECRET_JOBS);
    assert_false(list(r)->secrets[0].more_jobs);
    apply(r, "last", "db", 1, "");
    assert_true(list(r)->secrets[0].more_jobs);

    struct api_delete_secret_args args = { .role = STR("role"), .name = STR("db"), .has_force = true, .force = true };
    for (int is_real = 0; is_real < 2; is_real++) {
        r->options.dry_run = !is_real;
        assert_null(rig_call(r, "deleteSecret", &args));
        assert_int_equal(rig_finish(r)->response_code, API_RESPONSE_CODE_OK);
        assert_int_equal(list(r)->n_secrets, !is_real);
    }
}

static void limits_count_names_not_values(void **state)
{
    struct rig *r = *state;
    struct store *filled = rig_copy_store(sched_store(r->s));
    for (int i = 1; i < LIMIT_STORED_SECRETS - 2; i++) {
        struct api_stored_secret secret = { .role = str_c(i < LIMIT_ROLE_SECRETS - 1 ? "role" : "rest"),
                                            .name = str_c(TEXT("n%d", i)),
                                            .user = STR("user"),
                                            .key_id = STR("k"),
                                            .ciphertext = STR("x") };
        assert_int_equal(store_apply_secret(filled, &secret), 0);
    }
    rig_fail_over_to(r, filled, 0);
    rig_lead(r);
    store_free(filled);

    assert_string_equal(set_secret(r, "role", "last", "x"), "OK");
    assert_non_null(strstr(set_secret(r, "role", "beyond", "x"), "A role can have at most 1000"));
    assert_string_equal(set_secret(r, "other", "last", "x"), "OK");
    assert_non_null(strstr(set_secret(r, "other", "beyond", "x"), "The cluster can have at most 10000"));
    assert_string_equal(set_secret(r, "role", "db", "second"), REPLACED("role/db"));
    assert_int_equal(list(r)->n_secrets, LIMIT_ROLE_SECRETS);
    assert_int_equal(rig_call_json(r, "listSecrets", "{}")->result->secrets_result->n_secrets, LIMIT_STORED_SECRETS);
}

static void setting_waits_for_the_group(void **state)
{
    struct rig *r = *state;
    sched_set_group_features(r->s, GROUP_FEATURES_NONE);
    assert_non_null(strstr(set_secret(r, "role", "db", "second"), "may run Java Aurora"));
    assert_string_equal(store_secret(sched_store(r->s), STR("role"), (struct str){ 0 }, STR("db"))->ciphertext.p,
                        "first");
}

static uint32_t count_older_secrets(struct rig *r)
{
    const char *json = TEXT("{\"job\":" KEY "}", "j");
    return rig_call_json(r, "getJobStatus", json)->result->job_status_result->instances[0].n_older_secrets;
}

static void expect_launch_with_second_value(struct rig *r)
{
    launched_value = NULL;
    for (int ms = 0; ms < 5000 && !launched_value; ms++) {
        if (open_read) answer_read(r, "second");
        rig_run(r, 1);
    }
    assert_non_null(launched_value);
    assert_string_equal(launched_value, "second");
}

static void a_waiting_task_gets_the_new_value(void **state)
{
    struct rig *r = *state;
    apply(r, "j", "db", 1, "");
    rig_run(r, 100);
    answer_read(r, "first");
    rig_run(r, 10);

    /* The group's value is still fresh by its age. */
    assert_string_equal(set_secret(r, "role", "db", "second"), REPLACED("role/db"));
    assert_int_equal(count_older_secrets(r), 0);
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    expect_launch_with_second_value(r);
    assert_int_equal(count_older_secrets(r), 0);

    rig_run(r, 10);
    assert_string_equal(set_secret(r, "role", "db", "third"), REPLACED("role/db"));
    assert_int_equal(count_older_secrets(r), 1);
}

/* The second instance waits for the next offer of the agent that has just started another job's task. */
static void a_booked_task_gets_the_new_value(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "a", 10, 1000, 1000, NULL);
    rig_offer(r, "b", 10, 1000, 1000, NULL);
    apply(r, "other", "db", 1, "");
    rig_run(r, 1);
    answer_read(r, "first");
    rig_run(r, 1);
    apply(r, "j", "db", 2, "");
    rig_run(r, 1);
    answer_read(r, "first");
    rig_run(r, 1);
    rig_offer(r, "b", 9, 1000, 1000, NULL);
    rig_run(r, 1);
    assert_int_equal(r->launched, 2);

    assert_string_equal(set_secret(r, "role", "db", "second"), REPLACED("role/db"));
    rig_offer(r, "a", 9, 1000, 1000, NULL);
    expect_launch_with_second_value(r);
}

static const char *value_in(struct rig *r, const char *job_environment)
{
    struct api_job_key job = { STR("role"), str_c(job_environment), STR("j") };
    return store_job_secret(sched_store(r->s), &job, STR("db"))->ciphertext.p;
}

static void an_environment_hides_its_role(void **state)
{
    struct rig *r = *state;
    assert_string_equal(set_secret(r, "role", "db", "shared"), REPLACED("role/db"));
    apply(r, "j", "db", 1, "");
    environment = "prod";
    assert_string_equal(set_secret(r, "role", "db", "first"), "OK");
    assert_string_equal(set_secret(r, "role", "db", "own"), REPLACED("role/prod/db"));

    rig_fail_over(r, 0);
    rig_lead(r);
    assert_string_equal(users(r), "db:; db: j");
    assert_string_equal(value_in(r, "prod"), "own");
    assert_string_equal(value_in(r, "test"), "shared");

    rig_call_json(r, "deleteSecret", "{\"role\":\"role\",\"name\":\"db\",\"environment\":\"prod\",\"force\":true}");
    assert_string_equal(users(r), "db: j");
    assert_string_equal(value_in(r, "prod"), "shared");
}

static const char *call_on_db(struct rig *r, const char *method)
{
    return rig_answer(r, rig_call_json(r, method, "{\"role\":\"role\",\"name\":\"db\"}"));
}

static const char *restore(struct rig *r)
{
    assert_string_equal(call_on_db(r, "restoreSecret"), "OK");
    return value_in(r, "prod");
}

static void restores_go_back_through_all_earlier_values(void **state)
{
    struct rig *r = *state;
    assert_non_null(strstr(call_on_db(r, "restoreSecret"), "has not been replaced or deleted"));
    assert_string_equal(set_secret(r, "role", "db", "second"), REPLACED("role/db"));
    set_secret(r, "role", "db", "third");
    assert_string_equal(call_on_db(r, "deleteSecret"), "OK");
    rig_fail_over(r, 0);
    rig_lead(r);

    static const char *const order[] = { "third", "second", "first", "third" };
    for (size_t i = 0; i < sizeof(order) / sizeof(*order); i++) assert_string_equal(restore(r), order[i]);

    r->clock_set_ms = INT64_C(30) * 24 * 3600 * 1000 - 60 * 1000;
    assert_int_equal(list(r)->n_deleted, 1);
    r->clock_set_ms += 2 * 60 * 1000;
    assert_non_null(strstr(call_on_db(r, "restoreSecret"), "has not been replaced or deleted"));
}

static void no_value_is_pushed_out(void **state)
{
    struct rig *r = *state;
    enum { MANY = 50 };
    for (int i = 0; i < MANY; i++) set_secret(r, "role", "db", TEXT("v%d", i));
    for (int i = MANY - 2; i >= 0; i--) assert_string_equal(restore(r), TEXT("v%d", i));
    assert_string_equal(restore(r), "first");
}

static void a_secret_with_too_many_values_gets_no_further_one(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < LIMIT_KEPT_VALUES; i++)
        assert_string_equal(set_secret(r, "role", "db", TEXT("v%d", i)), REPLACED("role/db"));
    assert_non_null(strstr(set_secret(r, "role", "db", "more"), "earlier values, which is the limit"));
    assert_string_equal(set_secret(r, "role", "other", "a"), "OK");

    assert_string_equal(call_on_db(r, "deleteSecret"), "OK");
    assert_non_null(strstr(set_secret(r, "role", "db", "more"), "earlier values, which is the limit"));
    assert_int_equal(list(r)->n_deleted, 1);
    assert_string_equal(restore(r), TEXT("v%d", LIMIT_KEPT_VALUES - 1));

    r->clock_set_ms = INT64_C(31) * 24 * 3600 * 1000;
    rig_run(r, 11 * 60 * 1000);
    assert_string_equal(set_secret(r, "role", "db", "more"), REPLACED("role/db"));
}

static void a_role_with_too_many_values_gets_no_further_one(void **state)
{
    struct rig *r = *state;
    enum { NAMES = 20 };
    for (int i = 0; i < NAMES + LIMIT_ROLE_KEPT_VALUES; i++)
        assert_null(strstr(set_secret(r, "role", TEXT("name%d", i % NAMES), TEXT("v%d", i)), "limit"));
    assert_non_null(strstr(set_secret(r, "role", "db", "more"), "The role role has 10000 earlier values"));
    assert_non_null(strstr(set_secret(r, "role", "new", "more"), "The role role has 10000 earlier values"));
    assert_string_equal(set_secret(r, "other", "db", "a"), "OK");

    assert_string_equal(call_on_db(r, "deleteSecret"), "OK");
    assert_string_equal(restore(r), "first");

    r->clock_set_ms = INT64_C(31) * 24 * 3600 * 1000;
    rig_run(r, 11 * 60 * 1000);
    assert_string_equal(set_secret(r, "role", "db", "more"), REPLACED("role/db"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_kind_of_job_is_a_user, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_search_of_several_steps, set_up, tear_down),
        cmocka_unit_test_setup_teardown(limits_count_names_not_values, set_up, tear_down),
        cmocka_unit_test_setup_teardown(setting_waits_for_the_group, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_environment_hides_its_role, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_waiting_task_gets_the_new_value, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_booked_task_gets_the_new_value, set_up, tear_down),
        cmocka_unit_test_setup_teardown(restores_go_back_through_all_earlier_values, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_value_is_pushed_out, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_secret_with_too_many_values_gets_no_further_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_role_with_too_many_values_gets_no_further_one, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
