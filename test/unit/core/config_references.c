/* -dlog_config_references. The rig replays each op in the form of the log, and compares the two states. */
#include "core/store/config_references.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/rng.h"
#include "core/sched/group_support.h"
#include "core/sched/step.h"
#include "core/store/job_versions.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define MARK "only-in-the-config"
#define SERVICE ",\"isService\":true,\"contactEmail\":\"" MARK "\""

static unsigned copies; /* of the config in the log */

static void count_in_op(const struct api_op *op)
{
    struct buf b = { 0 };
    assert_int_equal(op_write_for_log(&b, op), 0);
    for (size_t i = 0; i + strlen(MARK) <= b.len; i++) copies += memcmp(b.data + i, MARK, strlen(MARK)) == 0;
    buf_release(&b);
}

static void count_copies(struct rig *r)
{
    for (uint32_t i = 0; i < r->update.n_ops; i++) count_in_op(&r->update.ops[i]);
    if (r->update.prepare) count_in_op(r->update.prepare);
}

static struct rig *start(void **state)
{
    struct rig *r = *state;
    struct sched_config config;
    rig_defaults(&config);
    config.dlog_config_references = true;
    rig_release(r);
    rig_init(r, &config);
    r->after_step = count_copies;
    copies = 0;
    return r;
}

static void launch(struct rig *r)
{
    rig_offer(r, "a", 100, 100000, 100000, NULL);
    rig_run(r, 5000);
}

static void assert_version_is_replayed(struct rig *r)
{
    const struct api_job_key *key = rig_task(r, "t0")->config->api->job;
    const struct api_stored_job_version *replayed = store_job_version(r->mirror, key, 1);
    assert_non_null(replayed);
    assert_int_equal(
        thrift_compare(&api_stored_job_version_desc, replayed, store_job_version(sched_store(r->s), key, 1)), 0);
}

static void one_copy_serves_replacements_and_the_next_leader(void **state)
{
    struct rig *r = start(state);
    assert_string_equal(rig_create(r, "j", 1, SERVICE), "OK");
    assert_version_is_replayed(r);
    launch(r);
    rig_status(r, "t0", RIG_RUNNING);
    rig_fail_over(r, 1000);
    rig_lead(r);
    rig_status(r, "t0", RIG_FAILED);
    assert_non_null(rig_task(r, "t1"));
    assert_int_equal(copies, 1);
}

static void a_large_transaction_has_one_copy(void **state)
{
    struct rig *r = start(state);
    assert_string_equal(rig_create(r, "j", 2 * LIMIT_STEP_CHANGED_TASKS + 1, SERVICE), "OK");
    assert_version_is_replayed(r);
    assert_int_equal(store_hash(r->mirror), store_hash(sched_store(r->s)));
    assert_int_equal(copies, 1);
}

static void a_config_without_tasks_is_written_again(void **state)
{
    struct rig *r = start(state);
    assert_string_equal(rig_create(r, "j", 3, SERVICE), "OK");
    rig_call_json(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}}");
    assert_int_equal(store_task_count(r->mirror), 0);
    assert_string_equal(rig_create(r, "j", 3, SERVICE), "OK");
    assert_int_equal(copies, 2);
}

static void a_mixed_group_gets_whole_configs(void **state)
{
    struct rig *r = start(state);
    sched_set_group_features(r->s, GROUP_FEATURES_NONE);
    assert_string_equal(rig_create(r, "j", 3, SERVICE), "OK");
    assert_int_equal(copies, 4); /* the tasks and the version */
    sched_set_group_features(r->s, GROUP_FEATURES_PREVIOUS);
    launch(r);
    assert_int_equal(r->launched, 3);
    assert_int_equal(copies, 4);
}

static struct api_op *through_the_log(const struct api_op *op, struct arena *a)
{
    struct buf b = { 0 };
    struct api_op *back = ARENA_NEW(a, struct api_op);
    assert_int_equal(op_write_for_log(&b, op), 0);
    assert_int_equal(tbinary_read(b.data, b.len, &api_op_desc, back, a, NULL), 0);
    buf_release(&b);
    return back;
}

static void a_reference_to_no_task_is_an_error(void **state)
{
    struct rig *r = start(state);
    assert_string_equal(rig_create(r, "j", 1, SERVICE), "OK");
    const struct task *t = rig_task(r, "t0");
    struct arena a = { 0 };
    struct api_scheduled_task task;
    task_to_stored(t, &task, &a);
    task.assigned_task->config_of = CONFIG_OF_SAME_TASK;
    struct api_stored_job_version version = *store_job_version(r->mirror, t->config->api->job, 1);
    const struct api_op ops[] = {
        { .save_tasks = &(struct api_save_tasks){ true, 1, &task } },
        { .remove_tasks = &(struct api_remove_tasks){ .job_version = &version, .version_config_of = t->id } },
    };

    struct store *empty = store_new();
    for (size_t i = 0; i < sizeof(ops) / sizeof(*ops); i++) {
        const struct api_op *op = through_the_log(&ops[i], &a);
        assert_int_equal(op_resolve_references(empty, op), ERR_INVALID);
        assert_int_equal(store_apply(r->mirror, op), ERR_INVALID); /* as in a release that skips the reference */
        assert_int_equal(op_resolve_references(r->mirror, op), 0);
    }
    store_free(empty);
    arena_release(&a);
}

/* Saves or removes one of a few tasks. */
static void change_at_random(struct step *st, struct rng *g, struct config *config)
{
    struct str id = arena_strf(&st->scratch, "t%d", (int)rng_below(g, 5));
    struct api_assigned_task assigned = { .task_id = id, .task = (struct api_task_config *)config->api };
    struct api_scheduled_task task = { .assigned_task = &assigned };
    THRIFT_SET(&task, status, API_SCHEDULE_STATUS_FINISHED);
    if (rng_below(g, 8))
        (void)step_save_task(st, &task);
    else
        step_remove_tasks(st, &id, 1);
}

static void replay(struct store *s, const struct api_op *op)
{
    struct arena a = { 0 };
    op = through_the_log(op, &a);
    assert_int_equal(op_resolve_references(s, op), 0);
    assert_int_equal(store_apply(s, op), 0);
    arena_release(&a);
}

static void replay_task_by_task(struct store *s, const struct api_op *op)
{
    if (!op->save_tasks) replay(s, op);
    for (uint32_t i = 0; op->save_tasks && i < op->save_tasks->n_tasks; i++)
        replay(s, &(struct api_op){ .save_tasks = &(struct api_save_tasks){ true, 1, &op->save_tasks->tasks[i] } });
}

static void tasks_swap_configs_within_a_step(void **state)
{
    (void)state;
    enum { CONFIGS = 3 };
    struct rng g = { 1 };
    struct store *leader = store_new(), *whole = store_new(), *split = store_new();
    struct api_task_config api = { .job = &(struct api_job_key){ STR("role"), STR("prod"), STR("j") } };
    struct config *configs[CONFIGS];
    for (int i = 0; i < CONFIGS; i++) {
        THRIFT_SET(&api, priority, i);
        configs[i] = store_intern_config(leader, &api);
    }

    for (int round = 0; round < 300; round++) {
        struct step st = { .refers_to_configs = true };
        struct sched_update u;
        step_begin(&st, leader, &u);
        for (int i = 0; i < 8; i++) change_at_random(&st, &g, configs[rng_below(&g, CONFIGS)]);
        step_end(&st);
        for (uint32_t i = 0; i < u.n_ops; i++) {
            replay(whole, &u.ops[i]);
            replay_task_by_task(split, &u.ops[i]);
        }
        sched_update_release(&u);
        assert_int_equal(store_hash(whole), store_hash(leader));
        assert_int_equal(store_hash(split), store_hash(leader));
    }
    for (int i = 0; i < CONFIGS; i++) config_unref(configs[i]);
    store_free(leader);
    store_free(whole);
    store_free(split);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(one_copy_serves_replacements_and_the_next_leader),
        RIG_TEST(a_large_transaction_has_one_copy),
        RIG_TEST(a_config_without_tasks_is_written_again),
        RIG_TEST(a_mixed_group_gets_whole_configs),
        RIG_TEST(a_reference_to_no_task_is_an_error),
        cmocka_unit_test(tasks_swap_configs_within_a_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
