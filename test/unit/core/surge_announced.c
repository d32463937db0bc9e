/* update.surge in maintenance that Mesos announces. The service has one instance, t0, on the agent a. */
#include "core/sched/sched_impl.h"
#include "core/thrift/job_options.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, INVERSE_OFFER_MS = 5 * SECOND };

static int set_up(void **state)
{
    struct sched_config c;
    rig_defaults(&c);
    c.sla_aware_kill_non_prod = true;
    rig_init(*state = xcalloc(1, sizeof(struct rig)), &c);
    return 0;
}

static void start_task(struct rig *r, const char *agent, const char *task)
{
    rig_offer(r, agent, 1, 128, 64, NULL);
    rig_run(r, 2 * SECOND);
    rig_status(r, task, RIG_RUNNING);
}

static void run_service(struct rig *r, const char *more)
{
    struct arena a = { 0 };
    assert_string_equal(rig_create(r, "job", 1, arena_strf(&a, ",\"isService\":true%s", more).p), "OK");
    start_task(r, "a", "t0");

    struct api_task_config *task = thrift_clone(&api_task_config_desc, rig_task(r, "t0")->config->api, &a);
    struct api_job_configuration job = {
        .key = task->job, .task_config = task, .has_instance_count = true, .instance_count = 1
    };
    struct api_metadata surge = { STR(OPTION_SURGE), STR("1") };
    struct api_deploy_request request = {
        .description = &job, .has_metadata = true, .n_metadata = 1, .metadata = &surge
    };
    const struct api_response *response = rig_call(r, "applyJob", &(struct api_apply_job_args){ &request });
    assert_int_equal(response->result->apply_job_result->action, API_DEPLOY_ACTION_NONE);
    arena_release(&a);
    rig_run(r, 10 * MINUTE);
}

/* Mesos repeats its inverse offer for the given time. */
static void announce(struct rig *r, int64_t start_ms, int64_t for_ms)
{
    for (; for_ms > 0; for_ms -= INVERSE_OFFER_MS) {
        struct inverse_offer o = { STR("host-a"), start_ms };
        rig_step(r, &(struct sched_event){ .type = EV_INVERSE_OFFERS, .inverse_offers = { &o, 1 } });
        rig_run(r, INVERSE_OFFER_MS);
    }
}

static void expect_replacement(struct rig *r)
{
    assert_string_equal(rig_tasks(r), "t0 DRAINING; t1 RUNNING");
    rig_offer(r, "c", 1, 128, 64, NULL);
    rig_status(r, "t0", RIG_KILLED);
    rig_run(r, 5 * SECOND);
    assert_int_equal(rig_task(r, "t1")->status, API_SCHEDULE_STATUS_RUNNING);
    rig_status(r, "t2", RIG_RUNNING);
    rig_run(r, 30 * SECOND);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 KILLING; t2 RUNNING");
}

static void move_with_notice(struct rig *r, int64_t notice_ms)
{
    run_service(r, "");
    int64_t start_ms = r->now_ms + notice_ms;
    announce(r, start_ms, MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 PENDING");
    start_task(r, "b", "t1");
    rig_run(r, 2 * SECOND); /* the extra has no health check, and must show that it starts */
    announce(r, start_ms, INVERSE_OFFER_MS);
    expect_replacement(r);
}

static void the_extra_starts_first(void **state)
{
    move_with_notice(*state, 5 * MINUTE);
}

static void it_also_does_if_the_maintenance_begins_at_once(void **state)
{
    move_with_notice(*state, 0);
}

static void an_extra_that_does_not_fit_delays_by_two_minutes(void **state)
{
    struct rig *r = *state;
    run_service(r, "");
    int64_t start_ms = r->now_ms + MINUTE;
    announce(r, start_ms, 3 * MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 PENDING");
    announce(r, start_ms, MINUTE);
    assert_string_equal(rig_tasks(r), "t0 DRAINING");
}

static void the_extra_goes_if_the_maintenance_is_cancelled(void **state)
{
    struct rig *r = *state;
    run_service(r, "");
    announce(r, r->now_ms + 5 * MINUTE, INVERSE_OFFER_MS);
    start_task(r, "b", "t1");
    rig_run(r, MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 KILLING");
}

/* Returns the start of the maintenance. The first question is open. */
static int64_t ask_coordinator(struct rig *r)
{
    run_service(r, ",\"slaPolicy\":{\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"http://c/\"}}");
    int64_t start_ms = r->now_ms + 5 * MINUTE;
    announce(r, start_ms, MINUTE);
    assert_int_equal(stat_get(stats_int(r->stats, "sla_coordinator_attempts")), 0);
    start_task(r, "b", "t1");
    announce(r, start_ms, MINUTE);
    assert_int_equal(stat_get(stats_int(r->stats, "sla_coordinator_attempts")), 1);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 RUNNING");
    return start_ms;
}

static void agree(struct rig *r)
{
    rig_step(r, &(struct sched_event){ .type = EV_COORDINATOR, .coordinator = { 1, 200, 0, STR("{\"drain\":true}") } });
}

static void a_coordinator_is_asked_when_the_extra_is_available(void **state)
{
    ask_coordinator(*state);
    agree(*state);
    expect_replacement(*state);
}

static void its_consent_is_void_if_the_extra_has_failed(void **state)
{
    struct rig *r = *state;
    ask_coordinator(r);
    rig_status(r, "t1", RIG_FAILED);
    agree(r);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_RUNNING);
}

static void it_is_overruled_when_the_maintenance_begins(void **state)
{
    struct rig *r = *state;
    int64_t start_ms = ask_coordinator(r);
    announce(r, start_ms, start_ms - r->now_ms + INVERSE_OFFER_MS);
    expect_replacement(r);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_extra_starts_first),
        TEST(it_also_does_if_the_maintenance_begins_at_once),
        TEST(an_extra_that_does_not_fit_delays_by_two_minutes),
        TEST(the_extra_goes_if_the_maintenance_is_cancelled),
        TEST(a_coordinator_is_asked_when_the_extra_is_available),
        TEST(its_consent_is_void_if_the_extra_has_failed),
        TEST(it_is_overruled_when_the_maintenance_begins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
