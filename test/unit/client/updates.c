/* The progress of updates, and uptimes. */
#include "admin/client/update/updates.h"
#include "admin/client/lib/uptimes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <cmocka.h>

#define ACTION(name) API_JOB_UPDATE_ACTION_INSTANCE_##name

static struct api_job_instance_update_event events[8];

/* An update of the instances 0 to 4 and 7, with these events of instances. */
static struct update_progress progress(enum api_job_update_status status, const int (*v)[2], uint32_t n)
{
    static struct api_range old = { true, 0, true, 3 }, new[] = { { true, 7, true, 7 }, { true, 0, true, 4 } };
    static struct api_instance_task_config initial = { NULL, true, 1, &old }, desired = { NULL, true, 2, new };
    struct api_job_update_instructions instructions = { true, 1, &initial, &desired, NULL };
    struct api_job_update_state state = { .has_status = true, .status = status };
    struct api_job_update_summary summary = { .state = &state };
    struct api_job_update update = { &summary, &instructions };
    for (uint32_t i = 0; i < n; i++)
        events[i] = (struct api_job_instance_update_event){ .instance_id = v[i][0],
                                                            .action = (enum api_job_update_action)v[i][1] };
    struct api_job_update_details d = { .update = &update, .n_instance_events = n, .instance_events = events };
    return update_progress_of(&d);
}

static void check(struct update_progress p, uint32_t done, uint32_t failed, uint32_t total)
{
    assert_int_equal(p.done, done);
    assert_int_equal(p.failed, failed);
    assert_int_equal(p.total, total);
}

static void test_progress(void **state)
{
    (void)state;
    static const int v[][2] = { { 7, ACTION(UPDATING) },      { 0, ACTION(UPDATING) }, { 7, ACTION(UPDATED) },
                                { 0, ACTION(UPDATE_FAILED) }, { 1, ACTION(UPDATING) }, { 0, ACTION(ROLLING_BACK) },
                                { 0, ACTION(ROLLED_BACK) } };
    check(progress(API_JOB_UPDATE_STATUS_ROLLING_FORWARD, v, 0), 0, 0, 6);
    check(progress(API_JOB_UPDATE_STATUS_ROLLING_FORWARD, v, 5), 1, 1, 6);
    /* Back go only those that were touched: 0, 1 and 7. */
    check(progress(API_JOB_UPDATE_STATUS_ROLLING_BACK, v, 6), 0, 0, 3);
    check(progress(API_JOB_UPDATE_STATUS_ROLL_BACK_PAUSED, v, 7), 1, 0, 3);
}

static void test_durations(void **state)
{
    (void)state;
    int64_t s = 0;
    assert_true(duration_read(STR("1d2h3m4s"), &s));
    assert_int_equal(s, 93784);
    assert_true(duration_read(STR("90m"), &s));
    assert_int_equal(s, 5400);
    static const char *const wrong[] = { "", "1", "m", "1y", "1.5s", "1m1m", "1m2", "-1m", "99999999999999999999s" };
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) assert_false(duration_read(str_c(wrong[i]), &s));
    assert_int_equal(s, 5400);
}

static void test_uptimes(void **state)
{
    (void)state;
    struct api_task_event e[6];
    struct api_scheduled_task tasks[6];
    int64_t now = time(NULL);
    for (int i = 0; i < 6; i++) {
        enum api_schedule_status s = i < 5 ? API_SCHEDULE_STATUS_RUNNING : API_SCHEDULE_STATUS_PENDING;
        e[i] = (struct api_task_event){ .status = s, .timestamp = (now - 100 * (5 - i)) * 1000 };
        tasks[i] = (struct api_scheduled_task){ .n_task_events = 1, .task_events = &e[i] };
    }
    struct uptimes u = uptimes_of(tasks, 6), none = uptimes_of(tasks + 5, 1);
    assert_int_equal(u.n, 5); /* one has not begun to run */
    assert_true(uptimes_percent(&u, 150, u.n) == 80);
    assert_true(uptimes_percent(&u, 150, 10) == 40);
    assert_true(uptimes_at(&u, 99) / 10 == 10);
    assert_true(uptimes_at(&u, 50) / 10 == 30);
    assert_true(uptimes_at(&u, 1) / 10 == 50);
    assert_true(uptimes_percent(&none, 0, none.n) == 0);
    assert_int_equal(uptimes_at(&none, 50), 0);
}

static int release(void **state)
{
    (void)state;
    arena_release(&client.arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_progress),
        cmocka_unit_test(test_durations),
        cmocka_unit_test(test_uptimes),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
