/* The engine of replacements (core/replace), where a single case says more than the simulations. */
#include "core/replace/replace.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, WATCH_MS = 10 * SECOND };

static struct heard {
    int n_stops;
    enum replacement_stage stage;
    enum replacement_turn turn; /* that the next review sets */
} heard;

static void review(struct sched *s, struct replacement *r)
{
    (void)s;
    r->request.turn = heard.turn;
}

static void on_stop(struct sched *s, struct replacement *r)
{
    (void)s;
    heard.n_stops++;
    heard.stage = r->stage;
}

static void on_news(struct sched *s, struct replacement *r)
{
    (void)s;
    heard.stage = r->stage;
}

/* A replacement can be made only during a step, so a timer makes it. */
static struct order {
    struct sched_timer timer;
    struct replacement_request request;
    struct replacement *result;
} order;

static void make_request(struct sched *s, struct sched_timer *t)
{
    (void)t;
    order.result = replacement_start(s, &order.request);
    heard.stage = order.result->stage;
}

static struct replacement *request_for(struct rig *r, const char *task, enum gate_cause cause)
{
    static const struct replacement_hooks hooks = { review, on_stop, on_news };
    order.request =
        (struct replacement_request){ .cause = cause,
                                      .task = rig_task(r, task),
                                      .message = STR("For a test."),
                                      .batch = 1,
                                      .watch = { .is_wanted = true, .ms = WATCH_MS, .counts_each_failure = true },
                                      .hooks = &hooks };
    sched_timer_set(r->s, &order.timer, TIMER_NEEDS_NOTHING, 0, make_request);
    rig_run(r, 0);
    return order.result;
}

static void start_task(struct rig *r, const char *agent, const char *task)
{
    rig_offer(r, agent, 1, 128, 64, NULL);
    rig_run(r, 2 * SECOND);
    rig_status(r, task, RIG_RUNNING);
}

/* t0 on agent a and t1 on b are a service that can spare one instance. */
static int set_up(void **state)
{
    rig_set_up(state);
    struct rig *r = *state;
    heard = (struct heard){ 0 };
    rig_create(r, "j", 2, ",\"isService\":true,\"metadata\":[{\"key\":\"aurora.max_unavailable\",\"value\":\"1\"}]");
    start_task(r, "a", "t0");
    start_task(r, "b", "t1");
    rig_run(r, 10 * MINUTE);
    return 0;
}

static void a_replacement_passes_through_its_stages(void **state)
{
    struct rig *r = *state;
    request_for(r, "t0", GATE_RESTART);
    assert_int_equal(heard.stage, STAGE_STOPPING);
    assert_int_equal(task_planned_stop(rig_task(r, "t0"))->cause, API_STOP_CAUSE_RESTART);

    rig_status(r, "t0", RIG_KILLED);
    assert_int_equal(heard.stage, STAGE_STARTING);
    start_task(r, "a", "t2");
    rig_run(r, WATCH_MS - 1);
    assert_int_equal(heard.stage, STAGE_WATCHED);
    rig_run(r, 1);
    assert_int_equal(heard.stage, STAGE_PASSED);
}

static void a_successor_that_crashes_fails_the_replacement(void **state)
{
    struct rig *r = *state;
    request_for(r, "t0", GATE_RESTART);
    rig_status(r, "t0", RIG_KILLED);
    start_task(r, "a", "t2");
    rig_status(r, "t2", RIG_FAILED);
    assert_int_equal(heard.stage, STAGE_FAILED);
}

static void the_engine_reads_the_limits_and_goes_on_by_itself(void **state)
{
    struct rig *r = *state;
    rig_status(r, "t1", RIG_FAILED);
    assert_int_equal(request_for(r, "t0", GATE_RESTART)->verdict, GATE_WAITS_FOR_BUDGET);
    rig_run(r, 10 * MINUTE);
    assert_int_equal(heard.n_stops, 0);

    /* No timer has to fire first. */
    start_task(r, "b", "t2");
    rig_run(r, 0);
    assert_int_equal(heard.n_stops, 1);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_RESTARTING);
}

static void a_dropped_replacement_stops_nothing(void **state)
{
    struct rig *r = *state;
    rig_status(r, "t1", RIG_FAILED);
    request_for(r, "t0", GATE_RESTART);
    heard.turn = REPLACE_DROPPED;
    start_task(r, "b", "t2");
    rig_run(r, MINUTE);
    assert_int_equal(heard.stage, STAGE_MOOT);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_RUNNING);
}

static void a_replacement_ends_with_its_task(void **state)
{
    struct rig *r = *state;
    rig_status(r, "t1", RIG_FAILED);
    request_for(r, "t0", GATE_RESTART);
    rig_status(r, "t0", RIG_FAILED);
    assert_int_equal(heard.stage, STAGE_MOOT);
}

static void two_causes_do_not_share_a_replacement(void **state)
{
    struct rig *r = *state;
    rig_status(r, "t1", RIG_FAILED);
    struct replacement *restart = request_for(r, "t0", GATE_RESTART), *transfer = request_for(r, "t0", GATE_TRANSFER);
    assert_ptr_not_equal(restart, transfer);

    replacement_withdraw(r->s, transfer);
    assert_ptr_equal(replacement_waiting_for(r->s, rig_task(r, "t0"), PARTY_RESTART), restart);
}

static void a_cause_yields_to_its_rival(void **state)
{
    struct rig *r = *state;
    rig_call_json(r, "restartJob", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}}");
    rig_run(r, SECOND);
    assert_string_equal(gate_why(request_for(r, "t1", GATE_UNHEALTHY)), "cannot be stopped during a restart");

    rig_call_json(r, "abortJobRestart", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}}");
    rig_run(r, SECOND);
    assert_int_equal(heard.n_stops, 1);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_replacement_passes_through_its_stages),
        TEST(a_successor_that_crashes_fails_the_replacement),
        TEST(the_engine_reads_the_limits_and_goes_on_by_itself),
        TEST(a_dropped_replacement_stops_nothing),
        TEST(a_replacement_ends_with_its_task),
        TEST(two_causes_do_not_share_a_replacement),
        TEST(a_cause_yields_to_its_rival),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
