/* Kills and restarts of many tasks, and other steps that could grow with the number or the size of tasks. */
#include "core/base/limits.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { N = 1000 };

static const char *create(struct rig *r, int instances, size_t data_bytes)
{
    struct buf b = { 0 };
    char *data = xcalloc(1, data_bytes + 1);
    memset(data, 'x', data_bytes);
    r->config_bytes = data_bytes;
    buf_addf(&b, ",\"isService\":true,\"metadata\":[{\"key\":\"k\",\"value\":\"%s\"}]", data);
    const char *answer = rig_create(r, "big", instances, buf_cstr(&b));
    buf_release(&b);
    free(data);
    return answer;
}

/* Bytes of the last step's operations. */
static size_t step_bytes(const struct rig *r)
{
    struct buf b = { 0 };
    for (uint32_t i = 0; i < r->update.n_ops; i++)
        assert_int_equal(tbinary_write(&b, &api_op_desc, &r->update.ops[i]), 0);
    size_t n = b.len;
    buf_release(&b);
    return n;
}

/* Brings all tasks into ASSIGNED. */
static void place(struct rig *r, uint32_t tasks)
{
    for (int i = 0; store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_ASSIGNED) < tasks; i++) {
        char agent[32];
        assert_true(i < 1000);
        snprintf(agent, sizeof(agent), "agent%d", i);
        rig_offer(r, agent, 50, 50 * 128, 50 * 64, NULL);
        rig_run(r, 1000);
    }
    rig_clear(r);
}

/* Steps until the answer is there; returns how many it took. None may be too large, or change too many tasks. */
static int finish(struct rig *r, size_t task_size)
{
    for (int steps = 1;; steps++) {
        assert_true(step_bytes(r) < LIMIT_STEP_BYTES + task_size);
        assert_true(r->update.n_pins <= 4 * LIMIT_STEP_CHANGED_TASKS);
        if (r->reply) return steps;
        assert_true(sched_timeout(r->s) <= r->now_ms);
        rig_go_on(r);
    }
}

static void a_kill_of_many_tasks(void **state)
{
    struct rig *r = *state;
    assert_string_equal(create(r, N, 10), "OK");
    place(r, N);
    struct api_job_key key = { STR("role"), STR("prod"), STR("big") };
    assert_null(rig_call(r, "killTasks", &(struct api_kill_tasks_args){ .job = &key }));
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_KILLING), LIMIT_STEP_CHANGED_TASKS);
    assert_int_equal(finish(r, 0), N / LIMIT_STEP_CHANGED_TASKS);
    assert_string_equal(rig_answer(r, r->reply), "OK");
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_KILLING), N);
    const struct api_response *again = rig_call(r, "killTasks", &(struct api_kill_tasks_args){ .job = &key });
    assert_string_equal(rig_answer(r, again), "OK: No tasks to kill.");
}

/* The replacement of a task that fails while the kill is under way must not survive it. */
static void no_task_escapes_a_kill(void **state)
{
    struct rig *r = *state;
    char last[32];
    assert_string_equal(create(r, N, 10), "OK");
    place(r, N);
    struct api_job_key key = { STR("role"), STR("prod"), STR("big") };
    assert_null(rig_call(r, "killTasks", &(struct api_kill_tasks_args){ .job = &key }));
    snprintf(last, sizeof(last), "t%d", N - 1);
    assert_int_equal(rig_task(r, last)->status, API_SCHEDULE_STATUS_ASSIGNED);
    r->reply = NULL;
    rig_status(r, last, RIG_FAILED);
    assert_int_equal(store_task_count(sched_store(r->s)), N + 1);
    finish(r, 0);
    const struct store *s = sched_store(r->s);
    assert_int_equal(store_status_count(s, API_SCHEDULE_STATUS_KILLING), N - 1);
    assert_int_equal(store_status_count(s, API_SCHEDULE_STATUS_PENDING), 0);
    assert_int_equal(store_status_count(s, API_SCHEDULE_STATUS_THROTTLED), 0);
}

/* A message that is stored with each task counts as well. */
static void a_kill_with_a_long_message(void **state)
{
    enum { MESSAGE = LIMIT_STEP_BYTES / 2, TASKS = 6 };
    struct rig *r = *state;
    assert_string_equal(create(r, TASKS, 10), "OK");
    place(r, TASKS);
    char *text = xmalloc(MESSAGE);
    memset(text, 'm', MESSAGE);
    struct api_job_key key = { STR("role"), STR("prod"), STR("big") };
    struct api_kill_tasks_args args = { .job = &key, .message = { text, MESSAGE } };
    assert_null(rig_call(r, "killTasks", &args));
    free(text); /* the arguments are the caller's */
    assert_true(finish(r, MESSAGE) >= 3);
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_KILLING), TASKS);
}

static void a_job_starts_no_task_while_it_is_killed(void **state)
{
    enum { TASKS = 30, PLACED = 10 };
    struct rig *r = *state;
    assert_string_equal(create(r, TASKS, LIMIT_STEP_BYTES / 3), "OK");
    rig_offer(r, "small", PLACED, PLACED * 128, PLACED * 64, NULL);
    rig_run(r, 1000);
    assert_int_equal(r->launched, PLACED);

    struct api_job_key key = { STR("role"), STR("prod"), STR("big") };
    assert_null(rig_call(r, "killTasks", &(struct api_kill_tasks_args){ .job = &key }));
    rig_offer(r, "large", TASKS, TASKS * 128, TASKS * 64, NULL);
    for (int i = 0; i < 100; i++) { /* each step takes time, so that placement is due in between */
        r->now_ms++;
        rig_step(r, &(struct sched_event){ .type = EV_TIMER });
    }
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_KILLING), PLACED);
    assert_int_equal(store_task_count(sched_store(r->s)), PLACED);
}

static void a_restart_of_many_tasks(void **state)
{
    struct rig *r = *state;
    static int32_t shards[N];
    assert_string_equal(create(r, N, 10), "OK");
    place(r, N);
    for (int i = 0; i < N; i++) shards[i] = i;
    struct api_job_key key = { STR("role"), STR("prod"), STR("big") };
    struct api_restart_shards_args args = { .job = &key, .has_shard_ids = true, .n_shard_ids = N, .shard_ids = shards };
    assert_null(rig_call(r, "restartShards", &args));
    finish(r, 0);
    assert_string_equal(rig_answer(r, r->reply), "OK");
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_RESTARTING), N);
}

/* An agent with many large tasks is lost: each becomes LOST and gets a replacement. */
static void the_loss_of_large_tasks_takes_several_steps(void **state)
{
    enum { TASKS = 12, DATA = LIMIT_STEP_BYTES / 8 };
    struct rig *r = *state;
    struct status_update v[TASKS];
    assert_string_equal(create(r, TASKS, DATA), "OK");
    place(r, TASKS);
    for (int i = 0; i < TASKS; i++) {
        char name[32];
        snprintf(name, sizeof(name), "t%d", i);
        v[i] = (struct status_update){
            .task_id = rig_id(r, name), .state = RIG_LOST, .source = 0, .reason = -1, .timestamp_ms = -1
        };
    }
    for (uint32_t taken = 0, steps = 0; taken < TASKS; steps++) {
        rig_step(r, &(struct sched_event){ .type = EV_STATUS, .status = { v + taken, TASKS - taken } });
        assert_in_range(r->update.statuses_taken, 1, 8);
        assert_true(step_bytes(r) < LIMIT_STEP_BYTES + 2 * (DATA + 1000));
        taken += r->update.statuses_taken;
    }
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_LOST), TASKS);
}

/* Placing them does not grow either. */
static void large_tasks_are_placed_in_several_steps(void **state)
{
    enum { TASKS = 8, DATA = LIMIT_STEP_BYTES / 4 };
    struct rig *r = *state;
    assert_string_equal(create(r, TASKS, DATA), "OK");
    rig_offer(r, "agent", 50, 50 * 128, 50 * 64, NULL);
    for (int i = 0; i < 200 && store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_PENDING); i++) {
        if (sched_timeout(r->s) > r->now_ms) r->now_ms = sched_timeout(r->s);
        rig_go_on(r);
        assert_true(step_bytes(r) < LIMIT_STEP_BYTES + DATA + 1000);
        if (i % 10 == 9) rig_offer(r, "agent", 50, 50 * 128, 50 * 64, NULL);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_kill_of_many_tasks),
        RIG_TEST(no_task_escapes_a_kill),
        RIG_TEST(a_kill_with_a_long_message),
        RIG_TEST(a_job_starts_no_task_while_it_is_killed),
        RIG_TEST(a_restart_of_many_tasks),
        RIG_TEST(the_loss_of_large_tasks_takes_several_steps),
        RIG_TEST(large_tasks_are_placed_in_several_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
