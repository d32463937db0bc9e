/* The tasks of a transaction come back with their own configs, however these alternate. */
#include "log/entry/decode.h"
#include "core/base/rng.h"
#include "log/entry/entry.h"
#include "log/entry/large.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

/* Several parts, and several windows of inflated bytes. */
enum { TASKS = 3 * ENTRY_PART_TASKS + 1, TIER_BYTES = 2000 };

/* The configs differ only near their end. */
static struct api_scheduled_task *make_tasks(unsigned configs, struct arena *a)
{
    struct rng rng = { configs };
    struct api_scheduled_task *tasks = ARENA_ARRAY(a, struct api_scheduled_task, TASKS);
    for (unsigned i = 0; i < TASKS; i++) {
        struct api_assigned_task *assigned = tasks[i].assigned_task = ARENA_NEW(a, struct api_assigned_task);
        assigned->task = ARENA_NEW(a, struct api_task_config);
        assigned->task->tier = arena_strf(a, "%*u", TIER_BYTES, (unsigned)rng_below(&rng, configs));
        THRIFT_SET(assigned, instance_id, (int32_t)i);
    }
    return tasks;
}

static void check_entry(const struct buf *entry, const struct api_scheduled_task *written, bool must_share)
{
    struct entry_decoder d;
    struct buf why = { 0 };
    assert_int_equal(entry_decoder_init(&d, (struct str){ (const char *)entry->data, (uint32_t)entry->len }, &why), 0);
    for (unsigned seen = 0; seen < TASKS;) {
        struct arena a = { 0 };
        const struct api_op *op;
        assert_int_equal(entry_decoder_op(&d, &a, &op, &why), 0);
        const struct api_task_config *first = op->save_tasks->tasks[0].assigned_task->task;
        for (uint32_t i = 0; i < op->save_tasks->n_tasks; i++, seen++) {
            const struct api_assigned_task *got = op->save_tasks->tasks[i].assigned_task;
            assert_int_equal(got->instance_id, seen);
            assert_true(str_eq(got->task->tier, written[seen].assigned_task->task->tier));
            if (must_share && str_eq(got->task->tier, first->tier)) assert_ptr_equal(got->task, first);
        }
        arena_release(&a);
    }
    entry_decoder_release(&d);
}

static void check_configs(unsigned configs)
{
    struct arena a = { 0 };
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = TASKS, .tasks = make_tasks(configs, &a) };
    struct api_op op = { .save_tasks = &save };

    struct entry_transaction plain = { 0 };
    entry_transaction_begin(&plain);
    assert_int_equal(entry_transaction_op(&plain, &op), 0);
    entry_transaction_end(&plain);
    check_entry(&plain.bytes, save.tasks, configs <= KNOWN_CONFIGS);
    buf_release(&plain.bytes);

    struct large_transaction large;
    struct buf deflated = { 0 };
    large_transaction_init(&large);
    assert_int_equal(large_transaction_add(&large, &op), 0);
    assert_int_equal(large_transaction_pack(&large), 0);
    assert_int_equal(large_transaction_finish(&large, &deflated), 0);
    check_entry(&deflated, save.tasks, configs <= KNOWN_CONFIGS);
    large_transaction_release(&large);
    buf_release(&deflated);
    arena_release(&a);
}

static void equal_configs_are_shared_and_others_are_not(void **state)
{
    (void)state;
    check_configs(1);
    check_configs(KNOWN_CONFIGS);
    check_configs(KNOWN_CONFIGS + 1);
    check_configs(TASKS);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(equal_configs_are_shared_and_others_are_not) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
