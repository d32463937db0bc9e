/* Each stored collection at its limit, and one past it. The rig limits the work of each step. test_costs.py has the
 * instances of a job, safe_calls.c the kept responses, and update_requests.c the size of an update. */
#include "core/base/limits.h"
#include "core/sched/sched_impl.h"
#include "core/store/job_versions.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}"
#define RESOURCES "\"resources\":[{\"numCpus\":1},{\"ramMb\":128},{\"diskMb\":64}]"
#define TASK "\"taskConfig\":{\"job\":" KEY ",\"executorConfig\":{\"name\":\"shell\",\"data\":\"%d\"}," RESOURCES
#define CREATE "{\"description\":{\"key\":" KEY ",\"instanceCount\":1," TASK "}}}"
#define SCHEDULE "{\"description\":{\"key\":" KEY ",\"instanceCount\":1,\"cronSchedule\":\"0 0 1 1 *\"," TASK "}}}"
#define UPDATE                                                                                                         \
    "{\"request\":{\"instanceCount\":1,\"settings\":{\"updateGroupSize\":1,\"blockIfNoPulsesAfterMs\":1000}," TASK     \
    ",\"isService\":true}}}"
#define QUOTA "{\"ownerRole\":\"role\",\"quota\":{" RESOURCES "}}"
#define OF_UPDATE "{\"key\":{\"job\":" KEY ",\"id\":\"%s\"}}"

enum { MINUTE = 60000 };

static const struct api_job_key web = { STR("role"), STR("prod"), STR("web") };

static const char *call(struct rig *r, const char *method, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static const char *call(struct rig *r, const char *method, const char *format, ...)
{
    struct buf json = { 0 };
    va_list ap;
    va_start(ap, format);
    buf_vaddf(&json, format, ap);
    va_end(ap);
    const char *answer = rig_answer(r, rig_call_json(r, method, buf_cstr(&json)));
    buf_release(&json);
    return answer;
}

static const struct job *job(struct rig *r)
{
    return store_job(sched_store(r->s), &web);
}

/* ---------------- the whole state ---------------- */

/* What is promised to jobs in the making counts like what is stored, so it can stand in for 2 GB of tasks. */
static void leave_room(struct rig *r, size_t bytes)
{
    r->s->promised_bytes += LIMIT_STATE_BYTES - store_bytes(r->s->store) - r->s->promised_bytes - bytes;
}

static void check_last_byte(const char *method, const char *json)
{
    static const char rejection[] = "INVALID_REQUEST: The scheduler has no capacity for ";
    struct rig r;
    rig_init(&r, NULL);
    uint64_t before = store_hash(r.s->store);
    leave_room(&r, 0);
    const char *answer = call(&r, method, "%s", json);
    assert_memory_equal(answer, rejection, strlen(rejection));
    /* The request's config may already count as in use. */
    size_t in_use = strtoul(strrchr(answer, ':') + 1, NULL, 10);
    size_t needed = strtoul(answer + strlen(rejection), NULL, 10) + in_use - LIMIT_STATE_BYTES;

    leave_room(&r, needed - 1);
    assert_memory_equal(call(&r, method, "%s", json), rejection, strlen(rejection));
    assert_int_equal(store_hash(r.s->store), before);
    leave_room(&r, needed);
    assert_string_equal(call(&r, method, "%s", json), "OK");
    assert_int_not_equal(store_hash(r.s->store), before);
    rig_release(&r);
}

static void jobs_cron_jobs_updates_and_quotas_fill_the_state(void **state)
{
    struct arena a = { 0 };
    check_last_byte("createJob", arena_strf(&a, CREATE, 1).p);
    check_last_byte("scheduleCronJob", arena_strf(&a, SCHEDULE, 1).p);
    check_last_byte("startJobUpdate", arena_strf(&a, UPDATE, 1).p);
    check_last_byte("setQuota", QUOTA);
    arena_release(&a);

    struct rig *r = *state;
    assert_string_equal(call(r, "setQuota", QUOTA), "OK");
    assert_string_equal(call(r, "createJob", CREATE, 1), "OK");
    r->s->promised_bytes = LIMIT_STATE_BYTES; /* above the limit */
    assert_string_equal(call(r, "setQuota", QUOTA), "OK");
    assert_string_equal(call(r, "killTasks", "{\"job\":" KEY "}"), "OK");
}

/* ---------------- of one job ---------------- */

static void versions_of_a_job(void **state)
{
    struct rig *r = *state;
    for (int i = 1; i <= LIMIT_JOB_VERSIONS + 1; i++) {
        assert_string_equal(call(r, "scheduleCronJob", SCHEDULE, i), "OK");
        struct job_versions kept = store_job_versions(r->s->store, &web);
        assert_int_equal(kept.v[0]->info->number, i);
        assert_int_equal(kept.v[kept.n - 1]->info->number, i > LIMIT_JOB_VERSIONS ? 2 : 1);
    }
    r->config_bytes = LIMIT_JOB_COMPARED_BYTES;
    assert_string_equal(call(r, "getJobHistory", "{\"job\":" KEY "}"), "OK");
}

static void terminal_tasks_of_a_job(void **state)
{
    (void)state;
    for (int extra = 0; extra <= 1; extra++) {
        struct rig r;
        rig_init(&r, NULL);
        int max = (int)r.config.history_max_per_job_threshold;
        assert_string_equal(rig_create(&r, "web", max + extra, ""), "OK");
        for (int i = 0; i < max + extra; i++) {
            char name[16];
            (void)snprintf(name, sizeof(name), "a%d", i);
            rig_offer(&r, name, 1, 128, 64, NULL);
        }
        rig_run(&r, 1000);
        for (int i = 0; i < max + extra; i++) {
            char name[16];
            (void)snprintf(name, sizeof(name), "t%d", i);
            rig_status(&r, name, RIG_FINISHED);
        }
        assert_int_equal(job(&r)->n_terminal, max + extra);
        rig_run(&r, r.config.history_min_retention_threshold + MINUTE);
        assert_int_equal(job(&r)->n_terminal, max);
        rig_release(&r);
    }
}

static const char *control(struct rig *r, const char *method)
{
    return call(r, method, OF_UPDATE, job(r)->active_update->update->summary->key->id.p);
}

static void updates_of_a_job(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    const struct api_job_update_key *first = NULL;
    for (int i = 1; i <= LIMIT_JOB_UPDATES + 1; i++) {
        rig_run(r, 1);
        assert_string_equal(call(r, "startJobUpdate", UPDATE, i), "OK");
        if (!first) first = thrift_clone(&api_job_update_key_desc, job(r)->active_update->update->summary->key, &a);
        assert_string_equal(control(r, "abortJobUpdate"), "OK");
        assert_int_equal(job(r)->n_ended_updates, i <= LIMIT_JOB_UPDATES ? i : LIMIT_JOB_UPDATES);
        assert_int_equal(store_update(r->s->store, first) != NULL, i <= LIMIT_JOB_UPDATES);
    }
    arena_release(&a);
}

/* The next leader finds the update with n events, the last of which has this status. */
static void replay_events(struct rig *r, uint32_t n, enum api_job_update_status status)
{
    rig_fail_over(r, 0);
    struct api_job_update_event e = { .has_status = true, .status = status };
    THRIFT_SET(&e, timestamp_ms, r->now_ms);
    struct api_save_job_update_event save = { .event = &e, .key = job(r)->active_update->update->summary->key };
    while (job(r)->active_update->n_update_events < n)
        rig_replay(r, &(struct api_op){ .save_job_update_event = &save });
    rig_lead(r);
}

static void events_of_an_update(void **state)
{
    struct rig *r = *state;
    assert_string_equal(call(r, "startJobUpdate", UPDATE, 1), "OK");
    replay_events(r, LIMIT_UPDATE_EVENTS - 1, API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED);
    assert_string_equal(control(r, "resumeJobUpdate"), "OK");
    assert_int_equal(job(r)->active_update->n_update_events, LIMIT_UPDATE_EVENTS);

    replay_events(r, LIMIT_UPDATE_EVENTS + 1, API_JOB_UPDATE_STATUS_ROLL_FORWARD_AWAITING_PULSE);
    assert_string_equal(control(r, "pulseJobUpdate"),
                        "INVALID_REQUEST: An update must have fewer than 25000 state "
                        "changes to continue (got 25001). Abort it, and start a new one.");
    assert_string_equal(control(r, "pauseJobUpdate"), "OK");
    assert_non_null(strstr(control(r, "resumeJobUpdate"), "(got 25002)"));
    assert_int_equal(job(r)->active_update->n_update_events, LIMIT_UPDATE_EVENTS + 2);
    assert_string_equal(control(r, "abortJobUpdate"), "OK");
}

static void an_update_at_the_limit_is_not_resumed(void **state)
{
    struct rig *r = *state;
    assert_string_equal(call(r, "startJobUpdate", UPDATE, 1), "OK");
    replay_events(r, LIMIT_UPDATE_EVENTS, API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED);
    assert_non_null(strstr(control(r, "resumeJobUpdate"), "(got 25000)"));
    assert_string_equal(control(r, "rollbackJobUpdate"), "OK");
}

/* A task that returns in another state each time defeats the compaction of equal partitions. */
static void events_of_a_task(void **state)
{
    (void)state;
    struct rig r;
    struct sched_config c;
    rig_defaults(&c);
    c.partition_aware = true;
    rig_init(&r, &c);
    assert_string_equal(rig_create(&r, "web", 1, ",\"partitionPolicy\":{\"reschedule\":false}"), "OK");
    rig_offer(&r, "a", 1, 128, 64, NULL);
    rig_run(&r, 1000);
    rig_status(&r, "t0", RIG_STARTING);
    for (uint32_t i = 1; i <= LIMIT_TASK_EVENTS; i++) {
        const char *id = rig_task(&r, "t0")->id.p;
        assert_string_equal(call(&r, "forceTaskState", "{\"taskId\":\"%s\",\"status\":\"PARTITIONED\"}", id), "OK");
        rig_status(&r, "t0", i % 2 ? RIG_RUNNING : RIG_STARTING);
        assert_int_equal(rig_task(&r, "t0")->n_events,
                         3 + 2 * i <= LIMIT_TASK_EVENTS ? 3 + 2 * i : LIMIT_TASK_EVENTS + 1);
    }
    assert_int_equal(rig_task(&r, "t0")->times_partitioned, LIMIT_TASK_EVENTS);
    assert_int_equal(rig_task(&r, "t0")->events[0].status, API_SCHEDULE_STATUS_PENDING);
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(jobs_cron_jobs_updates_and_quotas_fill_the_state),
        RIG_TEST(versions_of_a_job),
        cmocka_unit_test(terminal_tasks_of_a_job),
        RIG_TEST(updates_of_a_job),
        RIG_TEST(events_of_an_update),
        RIG_TEST(an_update_at_the_limit_is_not_resumed),
        cmocka_unit_test(events_of_a_task),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
