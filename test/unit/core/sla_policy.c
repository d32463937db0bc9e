/* Which tasks the SLA policies of a job allow to be stopped. */
#include "core/replace/replace_impl.h"
#include "test/lib/sched_rig.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000 };

/* Stores a task of the job that has been in its state for age_secs. */
static void add_task(struct rig *r, int instance, enum api_schedule_status status, int age_secs, bool production)
{
    struct arena a = { 0 };
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = STR("job") };
    struct api_task_config config = { .job = &key, .has_production = true, .production = production };
    struct api_assigned_task assigned = { .task_id = arena_strf(&a, "task-%d", instance),
                                          .task = &config,
                                          .has_instance_id = true,
                                          .instance_id = instance };
    struct api_task_event event = {
        .has_timestamp = true, .timestamp = r->now_ms - age_secs * SECOND, .has_status = true, .status = status
    };
    struct api_scheduled_task task = { .assigned_task = &assigned,
                                       .has_status = true,
                                       .status = status,
                                       .has_task_events = true,
                                       .n_task_events = 1,
                                       .task_events = &event };
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &task };
    rig_replay(r, &(struct api_op){ .save_tasks = &save });
    arena_release(&a);
}

static bool policy_allows(struct rig *r, const struct api_sla_policy *policy)
{
    const struct task *t = store_task(sched_store(r->s), STR("task-0"));
    struct replacement_request drain = { .cause = GATE_DRAIN, .task = t };
    return budget_check(r->s, &drain, &(struct gate_limits){ .policy = policy }) == GATE_ALLOWS;
}

/* The question is about the first task. `old` tasks have been RUNNING for 60 seconds, `young` ones for 10, and
 * `pending` ones do not run. */
struct row {
    int old, young, pending;
    struct api_sla_policy policy;
    bool allowed;
};

#define COUNT_FOR(n, secs)                                                                                             \
    {                                                                                                                  \
        .count_sla_policy = &(struct api_count_sla_policy)                                                             \
        {                                                                                                              \
            true, n, true, secs                                                                                        \
        }                                                                                                              \
    }
#define COUNT(n) COUNT_FOR(n, 30)
#define PERCENTAGE(p)                                                                                                  \
    {                                                                                                                  \
        .percentage_sla_policy = &(struct api_percentage_sla_policy)                                                   \
        {                                                                                                              \
            true, p, true, 30                                                                                          \
        }                                                                                                              \
    }

static bool is_allowed(const struct row *row, const struct sched_config *config, bool production)
{
    struct rig r;
    rig_init_follower(&r, config);
    int n = 0;
    for (int i = 0; i < row->old; i++) add_task(&r, n++, API_SCHEDULE_STATUS_RUNNING, 60, production);
    for (int i = 0; i < row->pending; i++) add_task(&r, n++, API_SCHEDULE_STATUS_PENDING, 20, production);
    for (int i = 0; i < row->young; i++) add_task(&r, n++, API_SCHEDULE_STATUS_RUNNING, 10, production);
    rig_lead(&r);
    bool allows = policy_allows(&r, &row->policy);
    rig_release(&r);
    return allows;
}

static void policies(void **state)
{
    (void)state;
    const struct row rows[] = {
        { 20, 0, 0, COUNT(19), true },
        { 20, 0, 0, COUNT(18), true },
        { 19, 1, 0, COUNT(18), true },
        { 19, 1, 0, COUNT(19), false },
        { 19, 0, 1, COUNT(19), false },
        { 19, 0, 1, COUNT(18), true },
        /* An unavailable task may always be stopped; a young one is available. */
        { 0, 0, 20, COUNT(1), true },
        { 0, 20, 0, COUNT(1), false },
        /* A policy that would allow none is taken as one that allows one. */
        { 20, 0, 0, COUNT(20), true },
        { 20, 0, 0, COUNT(INT64_MAX), true },
        { 19, 1, 0, COUNT(INT64_MAX), false },
        { 0, 20, 0, COUNT(0), true },
        { 0, 20, 0, COUNT(-1), true },
        { 0, 20, 0, COUNT_FOR(19, INT64_MIN), true },
        { 20, 0, 0, COUNT_FOR(19, INT64_MAX), false },

        { 20, 0, 0, PERCENTAGE(95), true },
        { 20, 0, 0, PERCENTAGE(90), true },
        { 19, 1, 0, PERCENTAGE(90), true },
        { 18, 2, 0, PERCENTAGE(90), false },
        { 18, 0, 2, PERCENTAGE(85), true },
        { 18, 0, 2, PERCENTAGE(86), false },
        { 29, 1, 0, PERCENTAGE(93.33), true },
        { 29, 1, 0, PERCENTAGE(93.34), false },
        { 20, 0, 0, PERCENTAGE(100), true },
        { 19, 1, 0, PERCENTAGE(100), false },
        { 20, 0, 0, PERCENTAGE(NAN), true },
        { 19, 1, 0, PERCENTAGE(NAN), false },
        { 19, 1, 0, PERCENTAGE(INFINITY), false },
        { 0, 20, 0, PERCENTAGE(0), true },
        { 0, 20, 0, PERCENTAGE(-INFINITY), true },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        if (is_allowed(&rows[i], NULL, true) != rows[i].allowed) fail_msg("row %zu", i);
}

static void some_jobs_have_no_claim(void **state)
{
    (void)state;
    struct sched_config config;
    rig_defaults(&config);
    const struct row large = { 0, 20, 0, COUNT(19), false }, small = { 0, 19, 0, COUNT(18), false };
    assert_false(is_allowed(&large, &config, true));
    assert_true(is_allowed(&small, &config, true));
    assert_true(is_allowed(&large, &config, false));
    config.sla_aware_kill_non_prod = true;
    assert_false(is_allowed(&large, &config, false));
    assert_true(is_allowed(&small, &config, false));
}

/* An earlier leader's clock was ahead by an hour. Its tasks count as soon as this one has led for long enough. */
static void a_clock_that_was_ahead_stops_nothing(void **state)
{
    (void)state;
    struct rig r;
    struct api_sla_policy policy = COUNT(19);
    rig_init_follower(&r, NULL);
    for (int i = 0; i < 20; i++) add_task(&r, i, API_SCHEDULE_STATUS_RUNNING, -3600, true);
    rig_lead(&r);
    for (int secs = 0; secs <= 31; secs += 31) {
        rig_run(&r, secs * SECOND);
        rig_step(&r, &(struct sched_event){ .type = EV_TIMER });
        assert_int_equal(policy_allows(&r, &policy), secs > 30);
    }
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(policies),
        cmocka_unit_test(some_jobs_have_no_claim),
        cmocka_unit_test(a_clock_that_was_ahead_stops_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
