/* A scheduler that begins with a relocated backup, on virtual time. */
#include "admin/server/backup/relocation.h"

#include "admin/server/backup/lineage.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_data.h"
#include "core/volumes/restore.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE INT64_C(60000)
#define YEAR (MINUTE * 60 * 24 * 365)
#define KEY "{'role':'role','environment':'prod','name':'job'}"
#define TASK(command, more)                                                                                            \
    "{'job':" KEY ",'resources':[{'numCpus':1},{'ramMb':1},{'diskMb':1}],"                                             \
    "'executorConfig':{'name':'CommandExecutor','data':'" command "'}" more "}"
#define JOB(task, more) "{'key':" KEY ",'instanceCount':1,'taskConfig':" task more "}"
#define OPTION(key, value) ",'metadata':[{'key':'" key "','value':'" value "'}]"
#define SERVICE ",'isService':true"
#define EACH_MINUTE ",'cronSchedule':'* * * * *'"

static int set_up(void **state)
{
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 } };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    config.cron_catch_up = 10 * MINUTE;
    config.has_mesos_role = true;
    config.mesos_role = STR("aurora");
    *state = xcalloc(1, sizeof(struct rig));
    rig_init(*state, &config);
    return 0;
}

/* In the arguments, ' stands for ". */
static const struct api_result *ask(struct rig *r, const char *method, const char *arguments)
{
    char *json = xstrndup(arguments, strlen(arguments));
    for (char *c = json; (c = strchr(c, '\''));) *c = '"';
    const struct api_response *response = rig_call_json(r, method, json);
    free(json);
    if (response->response_code != API_RESPONSE_CODE_OK) fail_msg("%s", rig_answer(r, response));
    return response->result;
}

static const struct job *job_of(struct rig *r)
{
    return store_job(sched_store(r->s), &(struct api_job_key){ STR("role"), STR("prod"), STR("job") });
}

static void offer(struct rig *r, const char *agent)
{
    rig_offer(r, agent, 4, 1000, 1000, NULL);
    rig_run(r, MINUTE / 2);
}

static void start(struct rig *r, const char *arguments)
{
    ask(r, "createJob", arguments);
    offer(r, "old");
    rig_status(r, "t0", RIG_RUNNING);
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
}

static void restore_a_year_later(struct rig *r, struct api_restore restore)
{
    struct store *backup = rig_copy_store(sched_store(r->s)), *empty = store_new();
    struct api_save_framework_id framework = { .id = STR("new") };
    assert_int_equal(store_apply(empty, &(struct api_op){ .save_framework_id = &framework }), 0);
    struct image *present = image_open_all(empty, r->now_ms + r->clock_set_ms + YEAR);
    relocate(backup, present, &restore);
    assert_string_equal(store_framework_id(backup).p,
                        restore.has_survivors ? store_framework_id(sched_store(r->s)).p : "new");
    assert_int_equal(store_table_size(backup, STORE_HOSTS) + store_table_size(backup, STORE_MAINTENANCE),
                     restore.n_survivors);

    rig_fail_over_to(r, backup, YEAR);
    rig_lead(r);
    r->launched = 0;
    image_unref(present);
    store_free(empty);
    store_free(backup);
}

static void a_service_starts_on_a_machine_with_the_name_of_a_drained_one(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", SERVICE), "") "}");
    ask(r, "drainHosts", "{'hosts':{'hostNames':['old']}}");
    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "old");
    assert_int_equal(r->launched, 1);
    assert_int_equal(job_of(r)->n_tasks, 1);
}

static void a_job_follows_the_new_agents(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", SERVICE OPTION(OPTION_PER_AGENT, "true")), "") "}");
    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "a");
    offer(r, "b");
    assert_int_equal(r->launched, 2);
    assert_int_equal(job_of(r)->n_tasks, 2);
}

static void a_one_off_command_is_not_repeated(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", OPTION(OPTION_ONE_OFF, "60000")), "") "}");
    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "new");
    assert_int_equal(r->launched, 0);
}

static void a_batch_run_is_not_repeated(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", ""), "") "}");
    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "new");
    assert_int_equal(r->launched, 0);
    const struct api_job_status_result *status = ask(r, "getJobStatus", "{'job':" KEY "}")->job_status_result;
    assert_int_equal(status->runs[0].reason_code, API_JOB_REASON_RUN_UNKNOWN);
}

static void a_cron_run_is_not_repeated_but_the_next_one_starts(void **state)
{
    struct rig *r = *state;
    ask(r, "scheduleCronJob", "{'description':" JOB(TASK("v1", ""), ",'cronSchedule':'0 * * * *'") "}");
    while (!job_of(r)->n_tasks) rig_run(r, MINUTE);
    restore_a_year_later(r, (struct api_restore){ 0 });
    rig_run(r, 30 * MINUTE);
    assert_int_equal(job_of(r)->n_tasks, 0);
    rig_run(r, 31 * MINUTE);
    assert_int_equal(job_of(r)->n_tasks, 1);
}

static void each_restore_but_a_rehearsal_begins_a_generation(void **state)
{
    struct rig *r = *state;
    restore_a_year_later(r, (struct api_restore){ .has_until_ms = true, .until_ms = 1000 });
    restore_a_year_later(r, (struct api_restore){ .has_rehearsal = true, .rehearsal = true });
    restore_a_year_later(r, (struct api_restore){ 0 });
    rig_fail_over(r, MINUTE);

    struct lineage l = lineage_of(sched_store(r->s));
    assert_int_equal(l.n, 3);
    int64_t own = l.generations[0].number, parent = l.generations[1].number;
    assert_true(lineage_has(&l, own, own + YEAR));
    assert_true(lineage_has(&l, parent, own) && !lineage_has(&l, parent, own + 1));
    assert_true(lineage_has(&l, 0, 1000) && !lineage_has(&l, 0, 1001));
    assert_false(lineage_has(&l, parent + 1, 0));
}

static void a_killed_job_stays_away_and_is_no_obstacle(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", SERVICE), "") "}");
    assert_non_null(ask(r, "getRestore", "{}")->restore_result->obstacle.p);
    ask(r, "killTasks", "{'job':" KEY "}");
    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "new");
    assert_int_equal(r->launched, 0);
    assert_null(ask(r, "getRestore", "{}")->restore_result->obstacle.p);
}

static void an_update_is_paused_and_keeps_its_instance(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", SERVICE), "") "}");
    ask(r, "applyJob", "{'request':{'description':" JOB(TASK("v2", SERVICE), "") ",'settings':{'updateGroupSize':1}}}");
    offer(r, "old");
    assert_string_equal(rig_tasks(r), "t0 KILLING");

    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "new");
    assert_int_equal(r->launched, 1);
    assert_int_equal(job_of(r)->active_update->update->summary->state->status,
                     API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED);
}

static void cron_runs_wait_for_a_volume_that_only_the_repository_knows(void **state)
{
    struct rig *r = *state;
    ask(r, "scheduleCronJob", "{'description':" JOB(TASK("v1", OPTION(OPTION_DATA_SIZE, "10")), EACH_MINUTE) "}");
    struct str names[] = { STR("role/prod/job/0"), STR("role/prod/uploads") };
    restore_a_year_later(r, (struct api_restore){ .has_awaited = true, .n_awaited = 2, .awaited = names });

    /* They wait after a failover, and after a restore of that state too. */
    rig_fail_over(r, MINUTE);
    rig_lead(r);
    restore_a_year_later(r, (struct api_restore){ 0 });
    offer(r, "new");
    rig_run(r, 3 * MINUTE);
    assert_int_equal(job_of(r)->n_in[API_SCHEDULE_STATUS_PENDING], 1);
    assert_int_equal(r->launched, 0);
    assert_int_equal(store_volume_count(sched_store(r->s)), 1);

    const struct api_restore *restore = ask(r, "getRestore", "{}")->restore_result->restore;
    assert_int_equal(restore->n_awaited, 2);
    for (int i = 0; i < 2; i++) assert_string_equal(restore->awaited[i].p, names[i].p);
}

static void a_rehearsal_starts_cron_runs_only_on_request(void **state)
{
    struct rig *r = *state;
    ask(r, "scheduleCronJob", "{'description':" JOB(TASK("v1", ""), EACH_MINUTE) "}");
    restore_a_year_later(r, (struct api_restore){ .has_rehearsal = true, .rehearsal = true });
    rig_run(r, 3 * MINUTE);
    assert_int_equal(job_of(r)->n_tasks, 0);
    ask(r, "startCronJob", "{'job':" KEY "}");
    offer(r, "new");
    assert_int_equal(r->launched, 1);
}

static struct api_restore with_survivor(struct str *host, struct str *task)
{
    return (struct api_restore){ .has_survivors = true,
                                 .n_survivors = 1,
                                 .survivors = host,
                                 .n_surviving_tasks = task != NULL,
                                 .surviving_tasks = task };
}

static void a_run_that_mesos_still_has_goes_on(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", ""), "") "}");
    struct str host = rig_task(r, "t0")->slave_host, task = rig_id(r, "t0");
    restore_a_year_later(r, with_survivor(&host, &task));
    assert_int_equal(job_of(r)->n_in[API_SCHEDULE_STATUS_RUNNING], 1);
    assert_int_equal(ask(r, "getJobStatus", "{'job':" KEY "}")->job_status_result->runs[0].state,
                     API_JOB_STATE_RUNNING);
}

static void a_run_that_has_ended_on_a_survivor_is_not_repeated(void **state)
{
    struct rig *r = *state;
    start(r, "{'description':" JOB(TASK("v1", ""), "") "}");
    struct str host = rig_task(r, "t0")->slave_host;
    restore_a_year_later(r, with_survivor(&host, NULL));
    offer(r, "old");
    assert_int_equal(r->launched, 0);
    assert_int_equal(job_of(r)->n_tasks, 0);
}

static void add_volume(struct store *s, const char *id, int32_t instance, const char *host)
{
    struct api_job_key key = { STR("role"), STR("prod"), STR("job") };
    struct api_persistent_volume v = { .id = str_c(id), .job = &key, .host = str_c(host), .agent_id = str_c(host) };
    THRIFT_SET(&v, instance, instance);
    THRIFT_SET(&v, state, API_VOLUME_STATE_READY);
    assert_int_equal(store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .volume = &v } }), 0);
}

static void only_the_volumes_of_lost_agents_are_awaited(void **state)
{
    (void)state;
    struct store *s = store_new();
    struct arena a = { 0 };
    struct str host = STR("alive");
    struct api_restore restore = with_survivor(&host, NULL);
    add_volume(s, "kept", 0, "alive");
    add_volume(s, "other", 1, "alive");
    assert_null(restore_obstacle(s, &restore, &a).p);
    add_volume(s, "dropped", 0, "dead");
    add_volume(s, "awaited", 2, "dead");
    add_volume(s, "older", 2, "alive");
    assert_non_null(restore_obstacle(s, &restore, &a).p);

    relocation_await_data(s, &restore);
    uint32_t n;
    const struct str *names = restore_awaited(s, UINT32_MAX, &n, &a);
    assert_int_equal(n, 1);
    assert_string_equal(names[0].p, "role/prod/job/2");
    assert_string_equal(store_volume(s, STR("kept"))->host.p, "alive");
    assert_non_null(store_volume(s, STR("older")));
    assert_null(store_volume(s, STR("dropped")));
    arena_release(&a);
    store_free(s);
}

static void only_valid_names_are_awaited(void **state)
{
    (void)state;
    assert_true(relocation_name_valid(STR("a/b/c/2147483647")));
    const char *invalid[] = { "", "a/b", "a/b/c/", "a//c", "a/b/c/-1", "a/b/c/2147483648", "a/b/c/0/0", "a/b/c d" };
    for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++)
        assert_false(relocation_name_valid(str_c(invalid[i])));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_service_starts_on_a_machine_with_the_name_of_a_drained_one),
        TEST(a_job_follows_the_new_agents),
        TEST(a_one_off_command_is_not_repeated),
        TEST(a_batch_run_is_not_repeated),
        TEST(a_cron_run_is_not_repeated_but_the_next_one_starts),
        TEST(each_restore_but_a_rehearsal_begins_a_generation),
        TEST(a_killed_job_stays_away_and_is_no_obstacle),
        TEST(an_update_is_paused_and_keeps_its_instance),
        TEST(cron_runs_wait_for_a_volume_that_only_the_repository_knows),
        TEST(a_rehearsal_starts_cron_runs_only_on_request),
        TEST(a_run_that_mesos_still_has_goes_on),
        TEST(a_run_that_has_ended_on_a_survivor_is_not_repeated),
        cmocka_unit_test(only_the_volumes_of_lost_agents_are_awaited),
        cmocka_unit_test(only_valid_names_are_awaited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
