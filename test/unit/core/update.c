/* Job updates, as the recordings of Aurora show them. */
#include "core/base/limits.h"
#include "test/lib/update_rig.h"
#include "test/lib/vars.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define HOUR 3600000

/* One by one, 300 ms in RUNNING, no failures allowed, with rollback. */
#define PLAIN                                                                                                          \
    "\"updateGroupSize\":1,\"maxPerInstanceFailures\":0,\"maxFailedInstances\":0,"                                     \
    "\"minWaitInInstanceRunningMs\":300,\"rollbackOnFailure\":true"
#define NO_ROLLBACK                                                                                                    \
    "\"updateGroupSize\":1,\"maxPerInstanceFailures\":0,\"maxFailedInstances\":0,"                                     \
    "\"minWaitInInstanceRunningMs\":300,\"rollbackOnFailure\":false"

static void an_update_may_create_a_job(void **state)
{
    struct rig *r = *state;
    web_update(r, 2, 1, PLAIN);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATED; 1 UPDATING UPDATED");
    assert_string_equal(web_tasks(r), "1 1");
}

static void instances_are_changed_added_and_removed(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    web_update(r, 3, 2, PLAIN);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    assert_string_equal(web_tasks(r), "2 2 2");
    web_update(r, 1, 3, PLAIN);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATED; 1 UPDATING UPDATED; 2 UPDATING UPDATED");
    assert_string_equal(web_tasks(r), "3");
}

static void a_bad_version_is_rolled_back(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    web_update(r, 2, VERSION_FAILS, PLAIN);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r),
                        "ROLLING_FORWARD; ROLLING_BACK (Latest failure: instance 0 exited.); ROLLED_BACK");
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATE_FAILED ROLLING_BACK ROLLED_BACK");
    assert_string_equal(web_tasks(r), "1 1");
}

static void without_rollback_it_has_failed(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    web_update(r, 2, VERSION_FAILS, NO_ROLLBACK);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; FAILED (Latest failure: instance 0 exited.)");
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATE_FAILED");
}

/* ---------------- groups ---------------- */

#define BATCH(size, pause)                                                                                             \
    "\"maxPerInstanceFailures\":0,\"maxFailedInstances\":0,\"minWaitInInstanceRunningMs\":300,"                        \
    "\"rollbackOnFailure\":true,\"updateStrategy\":{\"batchStrategy\":{\"groupSize\":" #size                           \
    ",\"autopauseAfterBatch\":" #pause "}}"
#define VARIABLE(sizes, pause)                                                                                         \
    "\"maxPerInstanceFailures\":0,\"maxFailedInstances\":0,\"minWaitInInstanceRunningMs\":300,"                        \
    "\"rollbackOnFailure\":true,\"updateStrategy\":{\"varBatchStrategy\":{\"groupSizes\":" sizes                       \
    ",\"autopauseAfterBatch\":" #pause "}}"

/* How many instances are between their first event and their last one. */
static int working(struct rig *r)
{
    int n = 0;
    for (const char *p = web_instance_events(r); *p; p++) {
        n += strncmp(p, " UPDATING", 9) == 0;
        n -= strncmp(p, " UPDATED", 8) == 0;
    }
    return n;
}

/* "3 2 1": each number of instances that were being changed at once, up to the end of the update. */
static void expect_working(struct rig *r, const char *text)
{
    struct buf b = { 0 };
    int last = -1;
    for (int i = 0; i < 10000 && !strstr(web_states(r), "ROLLED"); i++) {
        int n = working(r);
        if (n != last) buf_addf(&b, "%s%d", b.len ? " " : "", n);
        last = n;
        web_run(r, 50);
    }
    assert_string_equal(buf_cstr(&b), text);
    buf_release(&b);
}

static void a_batch_is_done_before_the_next_one_begins(void **state)
{
    struct rig *r = *state;
    web_create(r, 5, 1);
    web_update(r, 5, 2, BATCH(2, false));
    expect_working(r, "0 2 1");
    web_update(r, 5, 3, VARIABLE("[1,3]", false));
    expect_working(r, "0 1 3 1");
}

static void a_pause_follows_each_batch_but_the_last(void **state)
{
    struct rig *r = *state;
    web_create(r, 5, 1);
    web_update(r, 5, 2, BATCH(2, true));
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLL_FORWARD_PAUSED (Update auto paused)");
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATED; 1 UPDATING UPDATED");
    assert_string_equal(web_tasks(r), "2 2 1 1 1");
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    web_run_update(r, HOUR);
    assert_string_equal(web_tasks(r), "2 2 2 2 1");
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLL_FORWARD_PAUSED (Update auto paused); ROLLING_FORWARD; "
                                       "ROLL_FORWARD_PAUSED (Update auto paused); ROLLING_FORWARD; ROLLED_FORWARD");
}

static void a_pause_in_a_batch_does_not_replace_the_one_after_it(void **state)
{
    struct rig *r = *state;
    web_create(r, 4, 1);
    web_update(r, 4, 2, VARIABLE("[2]", true));
    web_run(r, 50);
    assert_int_equal(working(r), 2);
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    web_run(r, 10000);
    assert_int_equal(working(r), 2);
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLL_FORWARD_PAUSED; ROLLING_FORWARD; "
                                       "ROLL_FORWARD_PAUSED (Update auto paused)");
    assert_string_equal(web_tasks(r), "2 2 1 1");
}

/* ---------------- commands ---------------- */

static void users_pause_resume_roll_back_and_abort(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    web_update(r, 3, 2, PLAIN);
    web_run(r, 100);
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    web_run(r, HOUR);
    assert_string_equal(web_tasks(r), "2 1 1"); /* the instance in progress is not left without a task */
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    web_run(r, 1000);
    assert_string_equal(web_call(r, "rollbackJobUpdate"), "OK");
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    assert_string_equal(web_call(r, "rollbackJobUpdate"), "OK");
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    web_run_update(r, HOUR);
    assert_string_equal(web_tasks(r), "1 1 1");
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLL_FORWARD_PAUSED; ROLLING_FORWARD; ROLLING_BACK; "
                                       "ROLL_BACK_PAUSED; ROLLING_BACK; ROLLED_BACK");
    web_update(r, 3, 2, PLAIN);
    assert_string_equal(web_call(r, "abortJobUpdate"), "OK");
    assert_string_equal(web_call(r, "abortJobUpdate"), "OK");
    web_run(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ABORTED");
}

static void an_update_that_has_ended_cannot_be_changed(void **state)
{
    struct rig *r = *state;
    web_update(r, 1, 1, PLAIN);
    web_run_update(r, HOUR);
    static const char *const refused[][2] = {
        { "pauseJobUpdate", "null" },
        { "resumeJobUpdate", "null" },
        { "abortJobUpdate", "ABORTED" },
        { "rollbackJobUpdate", "ROLLING_BACK" },
    };
    for (int i = 0; i < 4; i++) {
        char text[200];
        snprintf(text, sizeof(text), "INVALID_REQUEST: Cannot transition update from ROLLED_FORWARD to %s",
                 refused[i][1]);
        assert_string_equal(web_call(r, refused[i][0]), text);
        const struct api_response *resp = rig_call_json(
            r, refused[i][0], "{\"key\":{\"job\":{\"role\":\"a\",\"environment\":\"b\",\"name\":\"c\"},\"id\":\"x\"}}");
        snprintf(text, sizeof(text),
                 "INVALID_REQUEST: Update does not exist%s IJobUpdateKey{job=IJobKey{role=a, environment=b, name=c}, "
                 "id=x}",
                 i == 1 ? ":" : "");
        assert_string_equal(rig_answer(r, resp), text);
        assert_string_equal(rig_answer(r, rig_call_json(r, refused[i][0], "{}")), "ERROR: ");
    }
    assert_string_equal(rig_answer(r, rig_call_json(r, "pulseJobUpdate", "{}")), "ERROR: ");
}

static void a_message_may_have_1024_characters(void **state)
{
    struct rig *r = *state;
    web_update(r, 1, 1, PLAIN);
    struct arena a = { 0 };
    struct api_job_key job = { STR("role"), STR("prod"), STR("web") };
    struct update_list l = store_updates(sched_store(r->s), &(struct api_job_update_query){ .job_key = &job }, &a);
    struct buf message = { 0 };
    for (int i = 0; i < 511; i++) buf_adds(&message, "\xf0\x9f\x98\x80"); /* two units each */
    buf_adds(&message, "\xc3\xa4.x");
    struct api_pause_job_update_args args = { .key = l.v[0]->update->summary->key,
                                              .message = { buf_cstr(&message), (uint32_t)message.len } };
    assert_string_equal(rig_answer(r, rig_call(r, "pauseJobUpdate", &args)),
                        "INVALID_REQUEST: message: must have at most 1024 characters (got 1025)");
    args.message.n--;
    assert_string_equal(rig_answer(r, rig_call(r, "pauseJobUpdate", &args)), "OK");
    buf_release(&message);
    arena_release(&a);
}

/* ---------------- pulses ---------------- */

static int pulse(struct rig *r)
{
    assert_string_equal(web_call(r, "pulseJobUpdate"), "OK");
    return (int)r->reply->result->pulse_job_update_result->status;
}

static void an_update_may_depend_on_pulses(void **state)
{
    struct rig *r = *state;
    web_update(r, 1, 1, PLAIN ",\"blockIfNoPulsesAfterMs\":2000");
    web_run(r, 1000);
    assert_string_equal(web_states(r), "ROLL_FORWARD_AWAITING_PULSE");
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
    assert_string_equal(web_states(r), "ROLL_FORWARD_AWAITING_PULSE; ROLL_FORWARD_PAUSED; ROLL_FORWARD_AWAITING_PULSE");
    assert_int_equal(pulse(r), API_JOB_UPDATE_PULSE_STATUS_OK);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLL_FORWARD_AWAITING_PULSE; ROLL_FORWARD_PAUSED; "
                                       "ROLL_FORWARD_AWAITING_PULSE; ROLLING_FORWARD; ROLLED_FORWARD");
    assert_int_equal(pulse(r), API_JOB_UPDATE_PULSE_STATUS_FINISHED);
}

#define TIMED_OUT "(Pulses from external service have timed out.)"

static void without_pulses_it_stops(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    web_update(r, 2, 2, BATCH(1, false) ",\"blockIfNoPulsesAfterMs\":100");
    assert_int_equal(pulse(r), API_JOB_UPDATE_PULSE_STATUS_OK);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r),
                        "ROLL_FORWARD_AWAITING_PULSE; ROLLING_FORWARD; ROLL_FORWARD_AWAITING_PULSE " TIMED_OUT);
    assert_string_equal(web_call(r, "rollbackJobUpdate"), "OK");
    web_run(r, 1000);
    assert_string_equal(web_states(r), "ROLL_FORWARD_AWAITING_PULSE; ROLLING_FORWARD; "
                                       "ROLL_FORWARD_AWAITING_PULSE " TIMED_OUT "; ROLLING_BACK; "
                                       "ROLL_BACK_AWAITING_PULSE " TIMED_OUT);
    assert_string_equal(web_call(r, "abortJobUpdate"), "OK");
    assert_int_equal(pulse(r), API_JOB_UPDATE_PULSE_STATUS_FINISHED);
}

/* ---------------- failures ---------------- */

#define FAILURES(instance, total)                                                                                      \
    "\"updateGroupSize\":1,\"minWaitInInstanceRunningMs\":300,\"rollbackOnFailure\":false,"                            \
    "\"maxPerInstanceFailures\":" #instance ",\"maxFailedInstances\":" #total

/* Tasks of the job that have failed. */
static uint32_t failures(struct rig *r)
{
    return store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_FAILED);
}

static void so_many_failures_are_allowed(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    web_update(r, 3, VERSION_FAILS, FAILURES(2, 1));
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; FAILED (Latest failure: instance 1 exited.)");
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATE_FAILED; 1 UPDATING UPDATE_FAILED");
    assert_true(failures(r) >= 6);
}

/* Instance 0 has failed twice when the update is interrupted; the third failure is one too many. */
static void expect_failure_after(struct rig *r, void (*interrupt)(struct rig *r))
{
    web_create(r, 2, 1);
    web_update(r, 2, VERSION_FAILS, FAILURES(2, 0));
    while (failures(r) < 2) web_run(r, 100);
    assert_string_equal(web_instance_events(r), "0 UPDATING");
    interrupt(r);
    web_run_update(r, HOUR);
    assert_non_null(strstr(web_states(r), "; FAILED (Latest failure: instance 0 exited.)"));
    assert_int_equal(failures(r), 3);
}

static void pause_and_resume(struct rig *r)
{
    assert_string_equal(web_call(r, "pauseJobUpdate"), "OK");
    assert_string_equal(web_call(r, "resumeJobUpdate"), "OK");
}

static void fail_over(struct rig *r)
{
    rig_fail_over(r, 10000);
    rig_lead(r);
}

static void a_pause_forgets_no_failures(void **state)
{
    expect_failure_after(*state, pause_and_resume);
}

static void a_fail_over_forgets_no_failures(void **state)
{
    expect_failure_after(*state, fail_over);
}

static void a_failed_instance_stays_failed(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    web_update(r, 3, VERSION_FAILS, FAILURES(0, 1));
    while (!strstr(web_instance_events(r), "FAILED")) web_run(r, 100);
    pause_and_resume(r);
    fail_over(r);
    web_run_update(r, HOUR);
    assert_string_equal(web_instance_events(r), "0 UPDATING UPDATE_FAILED; 1 UPDATING UPDATE_FAILED");
    assert_non_null(strstr(web_states(r), "; FAILED (Latest failure: instance 1 exited.)"));
}

/* The new version fails while no scheduler leads. The agent tells the next leader only after a while. */
static void a_failure_between_two_leaders_counts(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    web_update(r, 1, 2, PLAIN);
    web_run(r, 400);
    assert_string_equal(web_tasks(r), "2");
    fail_over(r);
    rig_run(r, 200);
    rig_status(r, "t1", RIG_FAILED);
    web_run_update(r, HOUR);
    assert_non_null(strstr(web_states(r), "ROLLED_BACK"));
}

static void a_failure_without_a_master_counts(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    web_update(r, 1, 2, PLAIN);
    web_run(r, 400);
    assert_string_equal(web_tasks(r), "2");
    rig_disconnect(r);
    rig_run(r, HOUR / 100);
    assert_string_equal(web_states(r), "ROLLING_FORWARD");
    rig_step(r, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), false } });
    rig_run(r, 299);
    rig_status(r, "t1", RIG_FAILED);
    web_run_update(r, HOUR);
    assert_non_null(strstr(web_states(r), "ROLLED_BACK"));
}

/* Mesos says that many tasks are gone, and the scheduler does not believe it yet. */
static void an_instance_in_doubt_is_not_done(void **state)
{
    (void)state;
    struct rig r;
    struct sched_config c;
    rig_defaults(&c);
    c.mass_failure_max_tasks = 1;
    rig_init(&r, &c);
    web_create(&r, 3, 1);
    web_update(&r, 3, 2, PLAIN);
    web_run(&r, 400); /* t3 runs in the place of t0 */
    static const char *const tasks[] = { "t1", "t2", "t3" };
    for (int i = 0; i < 3; i++)
        rig_status_of(&r, &(struct status_update){ .task_id = rig_id(&r, tasks[i]),
                                                   .agent_id = str_c(tasks[i]), /* one dead agent is no mass failure */
                                                   .state = RIG_LOST,
                                                   .reason = -1,
                                                   .timestamp_ms = -1 });
    rig_run(&r, 5000);
    assert_string_equal(web_instance_events(&r), "0 UPDATING");
    rig_status(&r, "t3", RIG_RUNNING);
    rig_run(&r, 1000);
    assert_non_null(strstr(web_instance_events(&r), "0 UPDATING UPDATED"));
    rig_release(&r);
}

/* A drain says nothing about the new version. */
static void a_drain_is_no_failure(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    web_update(r, 1, 2, PLAIN);
    web_run(r, 400);
    assert_string_equal(web_tasks(r), "2");
    assert_string_equal(rig_answer(r, rig_call_json(r, "drainHosts", "{\"hosts\":{\"hostNames\":[\"host-agent\"]}}")),
                        "OK");
    rig_run(r, 10);
    assert_string_equal(web_tasks(r), "2 DRAINING");
    rig_status(r, "t1", RIG_KILLED);
    assert_string_equal(
        rig_answer(r, rig_call_json(r, "endMaintenance", "{\"hosts\":{\"hostNames\":[\"host-agent\"]}}")), "OK");
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
}

static void a_lost_offer_is_no_failure(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    web_update(r, 1, 2, PLAIN);
    web_run(r, 400);
    assert_string_equal(web_tasks(r), "2");
    rig_status_of(r, &(struct status_update){ .task_id = rig_id(r, "t1"),
                                              .state = RIG_LOST,
                                              .reason = -1,
                                              .message = STR("Task launched with invalid offers: Offer O1 is no longer "
                                                             "valid"),
                                              .timestamp_ms = -1 });
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
}

/* It died with the scheduler, or with the master. */
static void a_lost_launch_is_no_failure(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    web_update(r, 1, 2, PLAIN);
    rig_run(r, 100);
    rig_status(r, "t0", RIG_KILLED);
    rig_offer(r, "agent", 10000, 10000000, 10000000, NULL);
    rig_run(r, 1000);
    assert_non_null(strstr(rig_tasks(r), "t1 ASSIGNED"));
    rig_status_of(r, &(struct status_update){ .task_id = rig_id(r, "t1"),
                                              .state = RIG_LOST,
                                              .reason = -1,
                                              .message = STR("Reconciliation: Task is unknown to the agent"),
                                              .timestamp_ms = -1 });
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
}

/* ---------------- clocks and damaged logs ---------------- */

static void the_wall_clock_may_be_set(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    web_update(r, 3, 2, PLAIN);
    web_run(r, 300);
    r->clock_set_ms -= HOUR;
    web_run_update(r, HOUR / 10);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    web_update(r, 3, 3, PLAIN);
    r->clock_set_ms += 2 * HOUR;
    web_run_update(r, HOUR / 10);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
}

/* The next leader's clock is an hour behind. Failures still count. */
static void a_bad_version_ends_whatever_the_clocks_say(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    r->clock_set_ms += HOUR;
    web_update(r, 1, VERSION_FAILS, FAILURES(1, 0));
    web_run(r, 50);
    r->clock_set_ms -= HOUR;
    fail_over(r);
    web_run_update(r, HOUR / 10);
    assert_non_null(strstr(web_states(r), "; FAILED (Latest failure: instance 0 exited.)"));
}

static void of_two_active_updates_the_later_one_counts(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    web_update(r, 2, 2, PLAIN);
    struct store *damaged = rig_copy_store(sched_store(r->s));
    struct api_job_key job = { STR("role"), STR("prod"), STR("web") };
    struct arena a = { 0 };
    const struct api_job_update_details *first = store_job(damaged, &job)->active_update;
    struct api_job_update *second = thrift_clone(&api_job_update_desc, first->update, &a);
    second->summary->key->id = STR("update-99999");
    struct api_save_job_update save = { .job_update = second };
    assert_int_equal(store_apply(damaged, &(struct api_op){ .save_job_update = &save }), 0);
    struct api_save_job_update_event event = { .event = first->update_events, .key = second->summary->key };
    assert_int_equal(store_apply(damaged, &(struct api_op){ .save_job_update_event = &event }), 0);
    arena_release(&a);
    rig_fail_over_to(r, damaged, 0);
    store_free(damaged);
    rig_lead(r);
    web_run_update(r, HOUR);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    assert_string_equal(web_tasks(r), "2 2");
    assert_null(store_job(sched_store(r->s), &job)->active_update);
}

static void a_strategy_without_groups_is_an_error(void **state)
{
    struct rig *r = *state;
    web_update(r, 3, 2, BATCH(0, false));
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ERROR (Internal scheduler error: Update group size(s) must be "
                                       "positive.)");
    web_update(r, 3, 2, BATCH(1, false));
    web_run_update(r, HOUR);
    assert_string_equal(web_tasks(r), "2 2 2");
}

/* ---------------- large jobs ---------------- */

/* The rig limits the work of each step. */
static void four_thousand_instances_at_once(void **state)
{
    struct rig *r = *state;
    web_update(r, 4000, 1, BATCH(4000, false));
    rig_run(r, 1000);
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_PENDING), 4000);
    assert_true(r->steps >= 4000 / LIMIT_STEP_CHANGED_TASKS);
    fail_over(r);
    rig_run(r, 1000);
    assert_string_equal(web_call(r, "rollbackJobUpdate"), "OK");
    rig_run(r, 1000);
    assert_int_equal(store_task_count(sched_store(r->s)), 0);
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLING_BACK; ROLLED_BACK");
}

/* A change of one task must not cost a look at all the others. */
static void a_change_of_one_task_is_cheap(void **state)
{
    struct rig *r = *state;
    web_update(r, 4000, 1, BATCH(4000, false));
    rig_run(r, 1000);
    rig_offer(r, "agent", 1, 1000, 1000, NULL);
    rig_run(r, 1000);
    struct task_list l = store_status_tasks(sched_store(r->s), ST(ASSIGNED), &r->replies);
    assert_int_equal(l.n, 1);
    rig_status(r, arena_str(&r->replies, l.v[0]->id).p, RIG_RUNNING);
    assert_true(r->work < 10000);
    rig_go_on(r);
    assert_true(r->work < 10000);
    rig_run(r, 299);
    assert_null(strstr(web_instance_events(r), "UPDATED"));
    rig_run(r, 1);
    assert_non_null(strstr(web_instance_events(r), "UPDATED"));
    assert_true(r->work < 10000);
}

/* ---------------- SLA ---------------- */

#define SLA_AWARE                                                                                                      \
    "\"updateGroupSize\":5,\"minWaitInInstanceRunningMs\":300,\"rollbackOnFailure\":true,"                             \
    "\"maxPerInstanceFailures\":0,\"maxFailedInstances\":0,\"slaAware\":true"

static bool shows_job(struct rig *r)
{
    struct buf vars = { 0 };
    write_all_stats(r->stats, STATS_VARS, &vars);
    bool shown = strstr(buf_cstr(&vars), "updates_sla_kill_success_role/prod/web") != NULL;
    buf_release(&vars);
    return shown;
}

/* The job still has its update. */
static void statistics_go_with_the_tasks(struct rig *r)
{
    assert_true(shows_job(r));
    rig_call_json(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}}");
    web_run(r, 1000);
    rig_call_json(r, "pruneTasks", "{\"query\":{\"role\":\"role\"}}");
    assert_int_equal(store_task_count(sched_store(r->s)), 0);
    assert_false(shows_job(r));
}

/* 19 of 20 instances must have been running for a minute, so only one per minute can be replaced. */
static void an_update_respects_the_sla(void **state)
{
    struct rig *r = *state;
    web_more = ",\"tier\":\"preferred\",\"slaPolicy\":{\"countSlaPolicy\":{\"count\":19,\"durationSecs\":60}}";
    const char *quota =
        "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":99.0},{\"ramMb\":9999},{\"diskMb\":9999}]}}";
    assert_string_equal(rig_answer(r, rig_call_json(r, "setQuota", quota)), "OK");
    web_create(r, 20, 1);
    web_run(r, 61000);
    web_update(r, 20, 2, SLA_AWARE);
    for (int i = 0; i < 20000 && !strstr(web_states(r), "ROLLED"); i++) {
        assert_true(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_RUNNING) >= 19);
        web_run(r, 1000);
        if (i == 300) fail_over(r);
    }
    assert_string_equal(web_states(r), "ROLLING_FORWARD; ROLLED_FORWARD");
    const char *first =
        "0 UPDATING UPDATING (Checking SLA before continuing.) UPDATING (SLA check passed, continuing.) "
        "UPDATED; 1 ";
    assert_memory_equal(web_instance_events(r), first, strlen(first));
    statistics_go_with_the_tasks(r);
    web_more = "";
}

/* ---------------- agents ---------------- */

static void a_new_version_stays_on_its_agent_if_it_can(void **state)
{
    struct rig r;
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.enable_update_affinity = true;
    rig_init(&r, &c);
    web_create(&r, 1, 1); /* on "agent" */
    while (r.offers) rig_rescind(&r, r.offers->o.id.p);
    web_update(&r, 1, 2, PLAIN);
    rig_run(&r, 1000);
    rig_status(&r, "t0", RIG_KILLED);
    rig_run(&r, 500);
    rig_offer(&r, "other", 10, 10000, 10000, NULL);
    rig_run(&r, 500);
    assert_string_equal(web_tasks(&r), "2 PENDING");
    rig_offer(&r, "agent", 10, 10000, 10000, NULL);
    rig_run(&r, 1000);
    assert_string_equal(web_tasks(&r), "2 ASSIGNED");
    assert_string_equal(rig_task(&r, "t1")->slave_id.p, "agent");
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(an_update_may_create_a_job),
        RIG_TEST(instances_are_changed_added_and_removed),
        RIG_TEST(a_bad_version_is_rolled_back),
        RIG_TEST(without_rollback_it_has_failed),
        RIG_TEST(a_batch_is_done_before_the_next_one_begins),
        RIG_TEST(a_pause_follows_each_batch_but_the_last),
        RIG_TEST(a_pause_in_a_batch_does_not_replace_the_one_after_it),
        RIG_TEST(users_pause_resume_roll_back_and_abort),
        RIG_TEST(an_update_that_has_ended_cannot_be_changed),
        RIG_TEST(a_message_may_have_1024_characters),
        RIG_TEST(an_update_may_depend_on_pulses),
        RIG_TEST(without_pulses_it_stops),
        RIG_TEST(so_many_failures_are_allowed),
        RIG_TEST(a_pause_forgets_no_failures),
        RIG_TEST(a_fail_over_forgets_no_failures),
        RIG_TEST(a_failed_instance_stays_failed),
        RIG_TEST(a_failure_between_two_leaders_counts),
        RIG_TEST(a_failure_without_a_master_counts),
        cmocka_unit_test(an_instance_in_doubt_is_not_done),
        RIG_TEST(a_drain_is_no_failure),
        RIG_TEST(a_lost_offer_is_no_failure),
        RIG_TEST(a_lost_launch_is_no_failure),
        RIG_TEST(the_wall_clock_may_be_set),
        RIG_TEST(a_bad_version_ends_whatever_the_clocks_say),
        RIG_TEST(of_two_active_updates_the_later_one_counts),
        RIG_TEST(a_strategy_without_groups_is_an_error),
        RIG_TEST(four_thousand_instances_at_once),
        RIG_TEST(a_change_of_one_task_is_cheap),
        RIG_TEST(an_update_respects_the_sla),
        cmocka_unit_test(a_new_version_stays_on_its_agent_if_it_can),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
