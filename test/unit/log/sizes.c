/* What can be written can be read back, whatever its size: entries and snapshots that the real writer makes, at the
 * limits that earlier readers had and beyond them. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "log/entry/decode.h"
#include "log/entry/entry.h"
#include "log/entry/snapshot.h"
#include "test/lib/random_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MAX_RECORD = 512 * 1024 };

/* ---- reading ---- */

static void count_op(const struct api_op *op, struct store *s, uint32_t *tasks)
{
    if (op->save_tasks) *tasks += op->save_tasks->n_tasks;
    if (s) assert_int_equal(store_apply(s, op), 0);
}

/* Decodes the entry as a replay does. Returns how many tasks its operations save. */
static uint32_t decode(struct str entry, struct store *s)
{
    struct entry_decoder d;
    struct buf why = { 0 };
    uint32_t tasks = 0;
    if (entry_decoder_init(&d, entry, &why)) fail_msg("%s", buf_cstr(&why));
    if (d.kind == ENTRY_SNAPSHOT && entry_decoder_state(&d, s, &why)) fail_msg("%s", buf_cstr(&why));
    for (bool more = d.kind == ENTRY_TRANSACTION; more;) {
        struct arena a = { 0 };
        const struct api_op *op;
        if (entry_decoder_op(&d, &a, &op, &why)) fail_msg("%s", buf_cstr(&why));
        if (op) count_op(op, s, &tasks);
        more = op != NULL;
        arena_release(&a);
    }
    entry_decoder_release(&d);
    buf_release(&why);
    return tasks;
}

/* Through the frames of the log. */
static uint32_t write_and_read(const struct buf *entry, struct store *s)
{
    struct entry_reader r = { 0 };
    struct entry_frames f;
    struct buf record = { 0 }, why = { 0 };
    struct str whole = { 0 };
    entry_frames_init(&f, entry->data, entry->len, MAX_RECORD);
    for (size_t i = 0; i < f.records; i++) {
        assert_null(whole.p);
        entry_frames_record(&f, i, &record);
        if (entry_reader_record(&r, record.data, record.len, &whole, &why)) fail_msg("%s", buf_cstr(&why));
    }
    assert_int_equal(whole.n, entry->len);
    uint32_t tasks = decode(whole, s);
    entry_reader_release(&r);
    buf_release(&record);
    return tasks;
}

/* ---- writing ---- */

static void write_snapshot(const struct image *image, struct buf *out)
{
    struct snapshot_writer *w = snapshot_writer_new();
    assert_int_equal(snapshot_encode(w, image, NULL), 0);
    assert_int_equal(snapshot_finish(w, out), 0);
    snapshot_writer_free(w);
}

static struct api_scheduled_task *task(struct arena *a, int job, int instance, struct str data)
{
    struct api_job_key *key = ARENA_NEW(a, struct api_job_key);
    *key = (struct api_job_key){ STR("role"), STR("prod"), arena_strf(a, "job%d", job) };
    struct api_executor_config *executor = ARENA_NEW(a, struct api_executor_config);
    *executor = (struct api_executor_config){ .name = STR("AuroraExecutor"), .data.str = data };
    struct api_task_config *config = ARENA_NEW(a, struct api_task_config);
    *config = (struct api_task_config){ .job = key, .executor_config = executor };
    struct api_assigned_task *assigned = ARENA_NEW(a, struct api_assigned_task);
    *assigned = (struct api_assigned_task){ .task_id = arena_strf(a, "task-%d-%d", job, instance),
                                            .task = config,
                                            .has_instance_id = true,
                                            .instance_id = instance };
    struct api_scheduled_task *t = ARENA_NEW(a, struct api_scheduled_task);
    *t = (struct api_scheduled_task){ .assigned_task = assigned,
                                      .has_status = true,
                                      .status = API_SCHEDULE_STATUS_PENDING };
    return t;
}

static struct str random_bytes(struct arena *a, struct rng *g, size_t n)
{
    char *p = arena_alloc(a, n);
    for (size_t i = 0; i + 8 <= n; i += 8) {
        uint64_t v = rng_next(g);
        memcpy(p + i, &v, 8);
    }
    return (struct str){ p, (uint32_t)n };
}

static void put_task(struct store *s, struct api_scheduled_task *t)
{
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = t };
    assert_int_equal(store_apply(s, &(struct api_op){ .save_tasks = &save }), 0);
}

/* ---- tests ---- */

/* More than a string of a message may hold after compression, and configs beyond the size of all else. */
static void a_snapshot_that_does_not_compress(void **state)
{
    (void)state;
    struct rng g = { 1 };
    struct store *s = store_new(), *back = store_new();
    struct buf entry = { 0 };
    for (int job = 0; job < 5; job++) {
        struct arena a = { 0 };
        struct str data = random_bytes(&a, &g, LIMIT_CODEC_STRING_BYTES / 4);
        for (int i = 0; i < 3; i++) put_task(s, task(&a, job, i, data));
        arena_release(&a);
    }
    struct image *image = image_take(s, 1);
    write_snapshot(image, &entry);
    assert_true(entry.len > LIMIT_CODEC_STRING_BYTES);
    write_and_read(&entry, back);
    assert_true(store_hash(back) == store_hash(s));
    image_unref(image);
    buf_release(&entry);
    store_free(s);
    store_free(back);
}

/* All of them are the same one, which costs less to make. */
static void a_snapshot_of_more_tasks_than_a_message_has_elements(void **state)
{
    (void)state;
    enum { N = LIMIT_CODEC_ELEMENTS + 1 };
    struct store *s = store_new(), *back = store_new();
    struct arena a = { 0 };
    struct buf entry = { 0 };
    put_task(s, task(&a, 1, 1, STR("data")));
    struct image *one = image_take(s, 1);
    const struct task **tasks = xmalloc(N * sizeof(*tasks));
    for (uint32_t i = 0; i < N; i++) tasks[i] = one->tasks[0];
    struct image many = *one;
    many.tasks = tasks;
    many.n = N;
    write_snapshot(&many, &entry);
    write_and_read(&entry, back);
    assert_true(store_hash(back) == store_hash(s));
    free(tasks);
    image_unref(one);
    buf_release(&entry);
    arena_release(&a);
    store_free(s);
    store_free(back);
}

/* A transaction as it was written for a job of many instances with a large config: more than any reader would unfold at
 * once. */
static void a_transaction_of_a_large_job(void **state)
{
    (void)state;
    enum { TASKS = 1500, RESOURCES = 3000 };
    struct arena a = { 0 };
    struct entry_transaction t = { 0 };
    struct api_scheduled_task *one = task(&a, 1, 1, STR("data"));
    struct api_task_config *config = one->assigned_task->task;
    config->has_resources = true;
    config->n_resources = RESOURCES;
    config->resources = ARENA_ARRAY(&a, struct api_resource, RESOURCES);
    for (int i = 0; i < RESOURCES; i++) config->resources[i].named_port = arena_strf(&a, "port%d", i);
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = TASKS };
    save.tasks = ARENA_ARRAY(&a, struct api_scheduled_task, TASKS);
    for (int i = 0; i < TASKS; i++) save.tasks[i] = *one;
    entry_transaction_begin(&t);
    assert_int_equal(entry_transaction_op(&t, &(struct api_op){ .save_tasks = &save }), 0);
    entry_transaction_end(&t);
    assert_int_equal(write_and_read(&t.bytes, NULL), TASKS);
    buf_release(&t.bytes);
    arena_release(&a);
}

/* Both ways of reading an entry give the same operations, plain and in frames of any size. */
static void random_transactions(void **state)
{
    (void)state;
    struct rng g = { random_seed("build/asan/test/log_sizes") };
    for (int round = 0; round < 300; round++) {
        struct arena a = { 0 };
        struct entry_transaction t = { 0 };
        struct entry_decoder d;
        struct buf why = { 0 }, want = { 0 }, got = { 0 };
        uint32_t n = (uint32_t)rng_below(&g, 6);
        entry_transaction_begin(&t);
        for (uint32_t i = 0; i < n; i++) {
            const struct api_op *op = random_complete_op(&g, &a);
            assert_int_equal(entry_transaction_op(&t, op), 0);
            if (!op->save_tasks || op->save_tasks->n_tasks) assert_int_equal(tbinary_write(&want, &api_op_desc, op), 0);
        }
        entry_transaction_end(&t);
        assert_int_equal(entry_decoder_init(&d, (struct str){ (char *)t.bytes.data, (uint32_t)t.bytes.len }, &why), 0);
        for (const struct api_op *op = NULL;;) {
            if (entry_decoder_op(&d, &a, &op, &why)) fail_msg("%s", buf_cstr(&why));
            if (!op) break;
            assert_int_equal(tbinary_write(&got, &api_op_desc, op), 0);
        }
        entry_decoder_release(&d);
        assert_int_equal(got.len, want.len);
        if (want.len) assert_memory_equal(got.data, want.data, want.len);
        buf_release(&got);
        buf_release(&want);
        buf_release(&t.bytes);
        arena_release(&a);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_transactions),
        cmocka_unit_test(a_transaction_of_a_large_job),
        cmocka_unit_test(a_snapshot_that_does_not_compress),
        cmocka_unit_test(a_snapshot_of_more_tasks_than_a_message_has_elements),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
