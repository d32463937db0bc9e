/* The job record through the RPC: stop and start, releases, runs, older leaders, bounds. */
#include "core/record/record.h"
#include "core/sched/group_support.h"
#include "test/lib/update_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}"
#define JOB "{\"job\":" KEY "}"
#define TASK(more)                                                                                                     \
    "{\"job\":" KEY ",\"owner\":{\"user\":\"u\"},\"executorConfig\":{\"name\":\"AuroraExecutor\",\"data\":\"x\"},"     \
    "\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}]" more "}"
#define PACE(n) "\"updateGroupSize\":" #n ",\"minWaitInInstanceRunningMs\":2000,\"rollbackOnFailure\":true"

enum { MINUTE = 60 * 1000, HOUR = 60 * MINUTE, DAY = 24 * HOUR };

static struct api_job_key web = { STR("role"), STR("prod"), STR("web") };

__attribute__((format(printf, 3, 4))) static const char *call(struct rig *r, const char *method, const char *fmt, ...)
{
    struct buf json = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&json, fmt, ap);
    va_end(ap);
    const char *answer = rig_answer(r, rig_call_json(r, method, buf_cstr(&json)));
    buf_release(&json);
    return answer;
}

#define ACCEPTS(r, ...) assert_memory_equal(call(r, __VA_ARGS__), "OK", 2)
#define REJECTS(r, why, ...) assert_non_null(strstr(call(r, __VA_ARGS__), why))

static const struct api_job_status_result *status(struct rig *r)
{
    const struct api_response *response = rig_call_json(r, "getJobStatus", JOB);
    return response->result ? response->result->job_status_result : NULL;
}

static const struct api_job_history_result *history(struct rig *r)
{
    return rig_call_json(r, "getJobHistory", JOB)->result->job_history_result;
}

/* "FAILING CRASH_LOOP", with "!" if the job needs attention. getClusterStatus must agree. */
static const char *verdict(struct rig *r)
{
    static char text[80];
    struct api_job_status_result s = *status(r);
    const struct api_cluster_status_result *all =
        rig_call_json(r, "getClusterStatus", "{}")->result->cluster_status_result;
    assert_int_equal(all->n_attention, s.needs_attention);
    if (all->n_attention) {
        assert_int_equal(all->attention->state, s.state);
        assert_int_equal(all->attention->reason_code, s.reason_code);
    }
    (void)snprintf(text, sizeof(text), "%s %s%s", tenum_name(&api_job_state_enum, (int32_t)s.state),
                   tenum_name(&api_job_reason_enum, (int32_t)s.reason_code), s.needs_attention ? "!" : "");
    return text;
}

/* The outcomes, newest first. */
static const char *runs(struct rig *r)
{
    static char text[300];
    const struct api_job_status_result *s = status(r);
    size_t n = 0;
    text[0] = 0;
    for (uint32_t i = 0; i < s->n_runs; i++)
        n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%s", i ? " " : "",
                              tenum_name(&api_job_reason_enum, (int32_t)s->runs[i].reason_code) + strlen("RUN_"));
    return text;
}

static void report(struct rig *r, int instance, int mesos_state)
{
    const struct task *t = store_job_instance(store_job(r->s->store, &web), instance);
    assert_non_null(t);
    const struct rig_name *name = r->names;
    while (!str_eq(str_c(name->id), t->id)) name = name->hh.next;
    char short_name[16];
    (void)snprintf(short_name, sizeof(short_name), "t%u", name->n);
    rig_status(r, short_name, mesos_state);
}

static void launch(struct rig *r, int first, int last)
{
    rig_run(r, 100);
    rig_offer(r, "a", 100, 100000, 100000, NULL);
    rig_run(r, 2000);
    for (int instance = first; instance <= last; instance++) report(r, instance, RIG_RUNNING);
}

static void fail_over(struct rig *r)
{
    rig_fail_over(r, 10);
    rig_lead(r);
}

static void begin_update(struct rig *r, int instances, int version, const char *settings)
{
    ACCEPTS(r, "startJobUpdate",
            "{\"request\":{\"instanceCount\":%d,\"settings\":{%s},\"taskConfig\":{\"job\":" KEY ","
            "\"owner\":{\"user\":\"user\"},\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"}%s}}}",
            instances, settings, web_version(r, version));
}

static void update(struct rig *r, int instances, int version, const char *settings)
{
    begin_update(r, instances, version, settings);
    for (int i = 0; i < 600 && store_job(r->s->store, &web)->active_update; i++) web_run(r, 1000);
}

static void schedule(struct rig *r, const char *policy)
{
    ACCEPTS(r, "scheduleCronJob",
            "{\"description\":{\"key\":" KEY ",\"cronSchedule\":\"0 3 29 2 *\",\"cronCollisionPolicy\":\"%s\","
            "\"instanceCount\":1,\"taskConfig\":" TASK("") "}}",
            policy);
}

/* ---------------- an older leader: it leaves the record as it was, or drops it with a snapshot ---------------- */

static struct api_job_record *copy_record(struct rig *r, struct arena *a)
{
    return thrift_clone(&api_job_record_desc, store_job(r->s->store, &web)->record, a);
}

static void fail_over_with_record(struct rig *r, const struct api_job_record *record)
{
    struct store *state = rig_copy_store(r->s->store);
    assert_int_equal(store_apply_job_record(state, record ? record : &(struct api_job_record){ .key = &web }), 0);
    rig_fail_over_to(r, state, 10);
    rig_lead(r);
    store_free(state);
}

/* ---------------- the wanted state ---------------- */

static void stopped_service_outlives_its_tasks(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    update(r, 2, 2, PACE(1));
    ACCEPTS(r, "scaleJob", "{\"job\":" KEY ",\"instances\":3}");
    web_run(r, 5000);
    ACCEPTS(r, "stopJob", JOB);
    REJECTS(r, "still active", "startJob", JOB);
    REJECTS(r, "has active tasks", "forgetJob", JOB);
    web_run(r, 5000);
    rig_run(r, 40 * (int64_t)DAY);
    fail_over(r);

    assert_int_equal(store_task_count(r->s->store), 0);
    assert_string_equal(verdict(r), "STOPPED STOPPED");
    assert_int_equal(rig_call_json(r, "getJobs", "{}")->result->get_jobs_result->n_configs, 1);
    assert_int_equal(rig_call_json(r, "exportJob", JOB)->result->export_job_result->description->instance_count, 3);
    ACCEPTS(r, "startJob", JOB);
    web_run(r, 5000);
    assert_string_equal(web_tasks(r), "2 2 2");
    assert_int_equal(history(r)->n_versions, 2);
    assert_int_equal(history(r)->previous, 1);
}

/* Of three instances with version 2, number 1 has been retired. */
static void leave_a_gap(struct rig *r)
{
    web_create(r, 3, 1);
    update(r, 3, 2, PACE(3));
    ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[1]}");
    web_run(r, 5000);
}

static void stop(struct rig *r)
{
    ACCEPTS(r, "stopJob", JOB);
    web_run(r, 5000);
}

static void expect_after(struct rig *r, const char *method, const char *tasks)
{
    ACCEPTS(r, method, JOB);
    web_run(r, 2 * MINUTE);
    assert_string_equal(web_tasks(r), tasks);
}

static void start_and_revert_keep_the_instances(void **state)
{
    struct rig *r = *state;
    leave_a_gap(r);
    stop(r);
    rig_run(r, 40 * (int64_t)DAY);
    fail_over(r);
    assert_non_null(strstr(call(r, "exportJob", JOB), "the instance numbers have gaps"));
    expect_after(r, "startJob", "2 - 2");
    expect_after(r, "revertJob", "1 - 1");
    stop(r);
    expect_after(r, "revertJob", "2 - 2");

    /* As `job killall` does it. */
    for (int i = 0; i <= 2; i += 2) ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[%d]}", i);
    web_run(r, 5000);
    expect_after(r, "startJob", "2 - 2");
}

static void instances_that_an_older_leader_has_dropped_are_derived(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    leave_a_gap(r);
    for (int is_stopped = 0; is_stopped < 2; is_stopped++) {
        if (is_stopped) stop(r);
        struct api_job_record *record = copy_record(r, &a);
        record->has_instance_ids = false;
        record->n_instance_ids = 0;
        fail_over_with_record(r, record);
        if (!is_stopped) stop(r);
        expect_after(r, "startJob", "2 - 2");
    }
    arena_release(&a);
}

static void job_stays_stopped_after_a_rollback(void **state)
{
    struct rig *r = *state;
    leave_a_gap(r);
    stop(r);
    update(r, 1, VERSION_FAILS, PACE(1));
    assert_string_equal(verdict(r), "STOPPED STOPPED");
    rig_run(r, 40 * (int64_t)DAY);
    fail_over(r);
    expect_after(r, "startJob", "2 - 2");

    /* An update that succeeds is the job from then on. */
    stop(r);
    update(r, 1, 3, PACE(1));
    stop(r);
    expect_after(r, "startJob", "3");
}

static void job_stays_stopped_if_an_older_leader_completes_the_rollback(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    leave_a_gap(r);
    stop(r);
    begin_update(r, 1, VERSION_FAILS, PACE(1));
    struct api_job_record *outdated = copy_record(r, &a);
    web_run(r, MINUTE);
    fail_over_with_record(r, outdated);
    assert_string_equal(verdict(r), "STOPPED STOPPED");
    expect_after(r, "startJob", "2 - 2");
    arena_release(&a);
}

static void plan_says_that_a_batch_job_runs_again(void **state)
{
    struct rig *r = *state;
    static const char file[] =
        "{\"request\":{\"description\":{\"key\":" KEY ",\"instanceCount\":%d,\"taskConfig\":" TASK("") "}}}";
    assert_string_equal(call(r, "planJob", file, 1), "OK");
    ACCEPTS(r, "applyJob", file, 1);
    launch(r, 0, 0);
    assert_string_equal(call(r, "planJob", file, 1), "OK");
    report(r, 0, RIG_FINISHED);
    assert_non_null(strstr(call(r, "planJob", file, 1), "applying the file will run it again"));
    assert_string_equal(call(r, "planJob", file, 2), "OK");
}

static void stopped_cron_job_does_not_run(void **state)
{
    struct rig *r = *state;
    schedule(r, "KILL_EXISTING");
    ACCEPTS(r, "startCronJob", JOB);
    ACCEPTS(r, "stopJob", JOB);
    assert_null(store_cron_job(r->s->store, &web));
    REJECTS(r, "No cron job found", "startCronJob", JOB);
    assert_string_equal(verdict(r), "STOPPED STOPPED");

    fail_over(r);
    ACCEPTS(r, "startJob", JOB);
    assert_string_equal(status(r)->cron_schedule.p, "0 3 29 2 *");
    assert_string_equal(verdict(r), "SCHEDULED SCHEDULED");
    assert_string_equal(runs(r), "KILLED");
    assert_int_equal(history(r)->n_versions, 1);
}

static void new_leader_completes_a_stop(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 3 * LIMIT_STEP_CHANGED_TASKS, ",\"isService\":true");
    assert_null(rig_call(r, "stopJob", &(struct api_stop_job_args){ &web }));
    assert_int_not_equal(store_task_count(r->s->store), 0);
    fail_over(r);
    rig_run(r, 5000);
    assert_int_equal(store_task_count(r->s->store), 0);
    assert_string_equal(verdict(r), "STOPPED STOPPED");
    assert_int_equal(status(r)->wanted, 3 * LIMIT_STEP_CHANGED_TASKS);
}

static void killed_job_goes_with_its_tasks(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    for (int i = 0; i < 3; i++) ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[%d]}", i);
    web_run(r, 5000);
    assert_string_equal(verdict(r), "STOPPED ENDED");
    assert_int_equal(status(r)->wanted, 3);
    assert_int_equal(rig_call_json(r, "getJobs", "{}")->result->get_jobs_result->n_configs, 0);
    rig_run(r, 3 * (int64_t)DAY);
    assert_null(status(r));
    assert_int_equal(store_bytes(r->s->store), 0);
}

static void forgotten_job_leaves_nothing(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    update(r, 2, 2, PACE(1));
    ACCEPTS(r, "stopJob", JOB);
    web_run(r, 5000);
    ACCEPTS(r, "forgetJob", JOB);
    assert_null(store_job(r->s->store, &web));
    REJECTS(r, "does not exist", "startJob", JOB);

    web_create(r, 1, 3);
    assert_int_equal(history(r)->current, 1);
    REJECTS(r, "no earlier version", "revertJob", JOB);
}

static void scaling_closes_gaps(void **state)
{
    struct rig *r = *state;
    web_create(r, 4, 1);
    ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[1]}");
    web_run(r, 5000);
    assert_int_equal(status(r)->wanted, 3);
    ACCEPTS(r, "scaleJob", "{\"job\":" KEY ",\"instances\":5}");
    web_run(r, 5000);
    assert_string_equal(web_tasks(r), "1 1 1 1 1");

    ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[0,1]}");
    web_run(r, 5000);
    ACCEPTS(r, "scaleJob", "{\"job\":" KEY ",\"instances\":2}");
    for (int i = 0; i < 300; i++) {
        web_run(r, 1000);
        assert_true(status(r)->available >= 2);
    }
    assert_string_equal(web_tasks(r), "1 1");
    assert_int_equal(history(r)->n_versions, 1);
}

/* ---------------- releases ---------------- */

static void revert_keeps_the_size_and_the_releases_pace(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    update(r, 2, 2, PACE(2));
    update(r, 2, VERSION_FAILS, PACE(9));
    for (int i = 0; i <= LIMIT_JOB_VERSIONS; i++) {
        ACCEPTS(r, "scaleJob", "{\"job\":" KEY ",\"instances\":%d}", 4 + i % 2);
        web_run(r, 5000);
    }
    update(r, 4, 3, PACE(3));
    assert_int_equal(history(r)->n_versions, 4);
    assert_int_equal(history(r)->versions[0].n_changes, 1); /* its metadata, and not the size */

    ACCEPTS(r, "revertJob", JOB);
    const struct api_job_update_details *d = store_job(r->s->store, &web)->active_update;
    assert_int_equal(d->update->instructions->settings->update_strategy->queue_strategy->group_size, 2);
    web_run(r, MINUTE);
    assert_string_equal(web_tasks(r), "2 2 2 2");

    ACCEPTS(r, "revertJob", "{\"job\":" KEY ",\"version\":1}");
    web_run(r, 10 * (int64_t)MINUTE);
    assert_string_equal(web_tasks(r), "1 1");
}

static void revert_keeps_the_deadline_but_not_the_canary(void **state)
{
    struct rig *r = *state;
    ACCEPTS(r, "applyJob",
            "{\"request\":{\"description\":{\"key\":" KEY
            ",\"instanceCount\":2,\"taskConfig\":" TASK(",\"isService\":true,\"metadata\":[{\"key\":\"version\","
                                                        "\"value\":\"1\"}]") "},\"metadata\":[{\"key\":\"aurora."
                                                                             "canary\",\"value\":\"1\"},"
                                                                             "{\"key\":\"aurora.progress_deadline_ms\","
                                                                             "\"value\":\"70000\"}]}}");
    launch(r, 0, 1);
    update(r, 2, 2, PACE(2));
    ACCEPTS(r, "revertJob", JOB);
    const struct api_job_update_summary *summary = store_job(r->s->store, &web)->active_update->update->summary;
    assert_int_equal(summary->n_metadata, 1);
    assert_string_equal(summary->metadata->value.p, "70000");
}

static void revert_skips_a_release_that_never_ran(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, web_version(r, VERSION_FAILS));
    web_run(r, 2 * (int64_t)MINUTE);
    update(r, 1, 2, PACE(1));
    REJECTS(r, "No other one has become available", "revertJob", JOB);

    update(r, 1, VERSION_FAILS, PACE(1) ",\"maxFailedInstances\":1");
    assert_false(history(r)->versions[0].has_failure); /* the failure was tolerated */
    update(r, 1, 4, PACE(1));
    assert_int_equal(history(r)->previous, 2);

    fail_over_with_record(r, NULL);
    assert_int_equal(history(r)->previous, 2);
    assert_false(history(r)->versions[3].available);
}

static void failed_deployments_never_displace_the_running_release(void **state)
{
    struct rig *r = *state;
    web_create(r, 1, 1);
    update(r, 1, 2, PACE(7));
    for (int i = 0; i < 2 * LIMIT_JOB_VERSIONS; i++) update(r, 1, VERSION_FAILS, PACE(1));
    update(r, 1, 3, PACE(1));
    ACCEPTS(r, "revertJob", JOB);
    const struct api_job_update_details *d = store_job(r->s->store, &web)->active_update;
    assert_int_equal(d->update->instructions->settings->update_strategy->queue_strategy->group_size, 7);
    web_run(r, MINUTE);
    assert_string_equal(web_tasks(r), "2");
}

/* ---------------- runs ---------------- */

static void outcome_survives_pruning_and_failovers(void **state)
{
    struct rig *r = *state;
    for (int first_exit = RIG_FINISHED; first_exit <= RIG_FAILED; first_exit++) {
        rig_create(r, "web", 2, "");
        launch(r, 0, 1);
        report(r, 0, first_exit);
        ACCEPTS(r, "pruneTasks", "{\"query\":{\"role\":\"role\"}}");
        assert_int_equal(rig_call_json(r, "exportJob", JOB)->result->export_job_result->description->instance_count, 2);
        fail_over(r);
        report(r, 1, RIG_FINISHED); /* before the new leader has checked the record */
    }
    rig_run(r, 29 * (int64_t)DAY);
    fail_over(r);
    assert_int_equal(store_task_count(r->s->store), 0);
    assert_string_equal(runs(r), "FAILED SUCCEEDED");
    assert_string_equal(verdict(r), "FAILED RUN_FAILED!");
    assert_int_equal(status(r)->runs[0].last_exit->instance_id, 0);
    rig_run(r, 2 * (int64_t)DAY);
    assert_null(status(r));
}

static void open_run_tells_of_its_failed_instance(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 3, "");
    launch(r, 0, 2);
    assert_string_equal(status(r)->summary.p, "3 of 3 instances running.");
    report(r, 1, RIG_FAILED);
    assert_non_null(strstr(status(r)->summary.p, "running. The run will fail, because instance 1 has no retry left"));
    assert_string_equal(verdict(r), "FAILING CRASHED!");
    assert_non_null(strstr(status(r)->reason.p, "The run will fail, because instance 1"));

    ACCEPTS(r, "pruneTasks", "{\"query\":{\"role\":\"role\"}}");
    fail_over(r);
    rig_run(r, 5000);
    assert_string_equal(verdict(r), "FAILING CRASHED!");
    assert_int_equal(stat_get(stats_int(r->stats, "jobs_need_attention")), 1);
    assert_string_equal(runs(r), "IN_PROGRESS");

    report(r, 0, RIG_FINISHED);
    report(r, 2, RIG_FINISHED);
    assert_string_equal(verdict(r), "FAILED RUN_FAILED!");
}

static void killed_pending_instance_is_no_success(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 2, "");
    ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[1]}");
    launch(r, 0, 0);
    report(r, 0, RIG_FINISHED);
    assert_string_equal(verdict(r), "STOPPED RUN_KILLED");
}

static void overrunning_cron_job_needs_attention(void **state)
{
    struct rig *r = *state;
    schedule(r, "CANCEL_NEW");
    ACCEPTS(r, "startCronJob", JOB);
    launch(r, 0, 0);
    assert_string_equal(verdict(r), "RUNNING RUN_IN_PROGRESS");
    for (int i = 0; i < 2 * LIMIT_JOB_RUNS; i++) ACCEPTS(r, "startCronJob", JOB);
    assert_string_equal(runs(r), "SKIPPED IN_PROGRESS");
    assert_int_equal(status(r)->runs[0].skipped, 2 * LIMIT_JOB_RUNS);
    assert_string_equal(verdict(r), "FAILING RUN_OVERDUE!");

    schedule(r, "KILL_EXISTING");
    ACCEPTS(r, "startCronJob", JOB);
    rig_run(r, 10);
    report(r, 0, RIG_FINISHED); /* it handles SIGTERM */
    rig_run(r, 20000);
    launch(r, 0, 0);
    assert_string_equal(verdict(r), "FAILING RUN_OVERDUE!");
    report(r, 0, RIG_FINISHED);
    assert_string_equal(runs(r), "SUCCEEDED SKIPPED REPLACED");
    assert_string_equal(verdict(r), "SUCCEEDED RUN_SUCCEEDED");
}

static void only_the_last_runs_are_kept(void **state)
{
    struct rig *r = *state;
    for (int i = 1; i <= LIMIT_JOB_RUNS + 1; i++) {
        rig_create(r, "web", 1, "");
        ACCEPTS(r, "killTasks", JOB);
        const struct api_job_status_result *s = status(r);
        assert_int_equal(s->runs[s->n_runs - 1].version, i > LIMIT_JOB_RUNS ? 2 : 1);
    }
}

/* ---------------- verdicts ---------------- */

static void crash_every_six_minutes_needs_attention_until_it_ends(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, ",\"isService\":true");
    launch(r, 0, 0);
    for (int crashes = 1; crashes <= 3; crashes++) {
        rig_run(r, 6 * (int64_t)MINUTE);
        assert_string_equal(verdict(r), crashes > 2 ? "FAILING CRASH_LOOP!" : "RUNNING AVAILABLE");
        report(r, 0, RIG_FINISHED);
        launch(r, 0, 0);
        assert_string_equal(verdict(r), crashes > 1 ? "FAILING CRASH_LOOP!" : "FAILING CRASHED!");
    }
    fail_over(r);
    rig_run(r, 11 * (int64_t)MINUTE);
    assert_int_equal(stat_get(stats_int(r->stats, "jobs_need_attention")), 1);
    rig_run(r, 2 * (int64_t)MINUTE);
    assert_int_equal(stat_get(stats_int(r->stats, "jobs_need_attention")), 0);
    assert_int_equal(store_job_counts(r->s->store)->in_state[API_JOB_STATE_RUNNING], 1);
    assert_string_equal(verdict(r), "RUNNING AVAILABLE");
}

static void failing_instance_beyond_the_listed_ones_is_named(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", LIMIT_STATUS_ROWS + 1, ",\"isService\":true");
    ACCEPTS(r, "killTasks", "{\"job\":" KEY ",\"instances\":[0]}");
    ACCEPTS(r, "addInstances", "{\"key\":{\"jobKey\":" KEY ",\"instanceId\":1},\"count\":1}");
    for (int i = 0; i < 100; i++) {
        rig_offer(r, "a", 10000, 10000000, 10000000, NULL);
        rig_run(r, 1000);
        for (int id = 1; id <= LIMIT_STATUS_ROWS + 1; id++)
            if (store_job_instance(store_job(r->s->store, &web), id)->status == API_SCHEDULE_STATUS_ASSIGNED)
                report(r, id, RIG_RUNNING);
    }
    report(r, LIMIT_STATUS_ROWS + 1, RIG_FAILED);
    assert_int_equal(status(r)->n_more_failing, 1);
    assert_int_equal(status(r)->more_failing->instance_id, LIMIT_STATUS_ROWS + 1);
}

/* ---------------- older leaders ---------------- */

static void ordinary_failover_writes_no_record(void **state)
{
    struct rig *r = *state;
    web_create(r, 2, 1);
    update(r, 3, 2, PACE(1));
    update(r, 1, VERSION_FAILS, PACE(1));
    web_run(r, MINUTE);
    fail_over(r);
    const struct api_job_record *before = store_job(r->s->store, &web)->record;
    rig_run(r, MINUTE);
    assert_true(store_job(r->s->store, &web)->record_is_checked);
    assert_ptr_equal(store_job(r->s->store, &web)->record, before);
}

static void tasks_of_an_earlier_job_do_not_outdate_the_record(void **state)
{
    struct rig *r = *state;
    rig_create(r, "web", 1, "");
    launch(r, 0, 0);
    report(r, 0, RIG_FAILED);
    rig_create(r, "web", 2, web_version(r, 1));
    ACCEPTS(r, "killTasks", JOB); /* while they are pending, so they leave no trace */
    fail_over(r);
    assert_string_equal(verdict(r), "STOPPED ENDED");
    assert_true(status(r)->is_service);
    assert_int_equal(status(r)->wanted, 2);
}

static void job_that_an_older_leader_has_started_stays_up(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    web_create(r, 2, 1);
    ACCEPTS(r, "stopJob", JOB);
    const struct api_job_record *stopping = copy_record(r, &a);
    web_run(r, 5000);
    ACCEPTS(r, "scaleJob", "{\"job\":" KEY ",\"instances\":3}"); /* without a version, like Java Aurora */
    web_run(r, 5000);

    fail_over_with_record(r, stopping);
    web_run(r, MINUTE);
    assert_string_equal(web_tasks(r), "1 1 1");
    assert_string_equal(verdict(r), "RUNNING AVAILABLE");
    assert_int_equal(status(r)->wanted, 3);
    arena_release(&a);
}

/* A version as an earlier release stores it: the job of version `like`, with 3 instances. */
static void add_old_version(struct rig *r, int32_t number, int32_t like, const char *message)
{
    struct api_job_configuration job = *store_job_version(r->s->store, &web, like)->job;
    job.instance_count = 3;
    struct api_job_version info = { .message = str_c(message) };
    THRIFT_SET(&info, number, number);
    THRIFT_SET(&info, timestamp_ms, r->s->wall_ms);
    assert_int_equal(
        store_apply_job_version(r->s->store, &(struct api_stored_job_version){ .info = &info, .job = &job }), 0);
}

static void scalings_of_0_2_are_labelled_like_their_version(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    web_run(r, MINUTE);
    add_old_version(r, 2, 1, "Scaled from 1 to 2");
    add_old_version(r, 3, 1, "Scaled from 2 to 3");
    fail_over_with_record(r, NULL);
    web_run(r, 1000);
    assert_int_equal(history(r)->current, 3);
    assert_int_equal(status(r)->version, 3);
    assert_false(history(r)->has_previous);

    update(r, 3, 2, PACE(1));
    assert_int_equal(history(r)->current, 4);
    for (int i = 0; i < 4; i++) assert_true(history(r)->versions[i].available);
}

static const char *exported_version(struct rig *r, int version)
{
    char args[200];
    (void)snprintf(args, sizeof(args), "{\"job\":" KEY ",\"version\":%d}", version);
    return rig_call_json(r, "exportJobVersion", args)->result->export_job_result->file.p;
}

static void message_does_not_change_an_export(void **state)
{
    struct rig *r = *state;
    web_create(r, 3, 1);
    update(r, 3, 2, PACE(1));
    update(r, 3, 3, PACE(1));
    ACCEPTS(r, "startJobUpdate",
            "{\"message\":\"Revert to version 2\",\"request\":{\"instanceCount\":3,\"settings\":{" PACE(
                3) "},"
                   "\"taskConfig\":{\"job\":" KEY ",\"owner\":{\"user\":\"user\"},"
                   "\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"}%s}}}",
            web_version(r, 2));
    web_run(r, MINUTE);
    assert_non_null(strstr(exported_version(r, 4), "\"updateGroupSize\": 3"));

    /* A real revert is known as one, also if its message is too long for the usual prefix. */
    ACCEPTS(r, "revertJob", "{\"job\":" KEY ",\"version\":3,\"message\":\"%0*d\"}", LIMIT_AUDIT_MESSAGE, 0);
    web_run(r, MINUTE);
    assert_int_equal(store_job_version(r->s->store, &web, 5)->origin, API_VERSION_ORIGIN_REVERT);

    /* Of earlier releases, the exact message counts. The versions that are added here have the default batch of 1. */
    add_old_version(r, 6, 4, "Revert to version 4: too slow");
    assert_non_null(strstr(exported_version(r, 6), "\"updateGroupSize\": 3"));
    add_old_version(r, 7, 4, "Revert to version 4, in smaller batches");
    assert_non_null(strstr(exported_version(r, 7), "\"updateGroupSize\": 1"));
    fail_over_with_record(r, NULL);
}

static void releases_of_an_older_leader_are_adopted(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    web_create(r, 2, 1);
    const struct api_job_record *outdated = copy_record(r, &a);
    update(r, 3, 2, PACE(1));
    update(r, 3, 3, PACE(1));
    update(r, 1, VERSION_FAILS, PACE(1));
    fail_over_with_record(r, outdated);
    assert_int_equal(status(r)->wanted, 3);
    assert_int_equal(history(r)->current, 3);
    assert_int_equal(history(r)->previous, 2);
    arena_release(&a);
}

static void runs_of_an_older_leader_are_derived(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    const struct api_job_record *outdated = NULL;
    schedule(r, "KILL_EXISTING");
    const int exits[] = { RIG_FAILED, RIG_FINISHED, RIG_FAILED, RIG_FINISHED };
    for (int i = 0; i < 4; i++) {
        ACCEPTS(r, "startCronJob", JOB);
        if (i == 1) outdated = copy_record(r, &a);
        launch(r, 0, 0);
        report(r, 0, exits[i]);
        if (i == 0) ACCEPTS(r, "pruneTasks", "{\"query\":{\"role\":\"role\"}}");
        rig_run(r, 1000);
    }
    fail_over_with_record(r, outdated);
    assert_string_equal(runs(r), "SUCCEEDED FAILED SUCCEEDED FAILED");
    fail_over_with_record(r, NULL);
    assert_string_equal(runs(r), "SUCCEEDED FAILED SUCCEEDED");

    /* It has seen the run end, and pruned the evidence. */
    ACCEPTS(r, "pruneTasks", "{\"query\":{\"role\":\"role\"}}");
    fail_over_with_record(r, outdated);
    assert_string_equal(runs(r), "UNKNOWN FAILED");
    arena_release(&a);
}

static void verdicts_are_no_events_in_a_mixed_group(void **state)
{
    struct rig *r = *state;
    for (unsigned level = GROUP_FEATURES_NONE; level <= GROUP_FEATURES_PREVIOUS; level += GROUP_FEATURES_PREVIOUS) {
        sched_set_group_features(r->s, level);
        rig_create(r, "web", 1, "");
        ACCEPTS(r, "killTasks", JOB);
        ACCEPTS(r, "forgetJob", JOB);
        const struct api_op *last = &r->update.ops[r->update.n_ops - 1];
        assert_int_equal(last->remove_tasks->job_record->announcement.p != NULL, level == GROUP_FEATURES_PREVIOUS);
    }
}

/* ---------------- bounds ---------------- */

static void replay_records(struct rig *r, int n, struct api_job_record record)
{
    for (int i = 0; i < n; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "job%d", i);
        record.key = &(struct api_job_key){ STR("role"), STR("prod"), str_c(name) };
        struct api_save_job_record save = { .record = &record };
        assert_int_equal(
            sched_apply(r->s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .job_record = &save } }),
            0);
    }
}

static void stopped_jobs_are_limited(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    replay_records(&r, LIMIT_STOPPED_JOBS - 1,
                   (struct api_job_record){ .has_goal = true, .goal = API_JOB_GOAL_STOPPED });
    rig_lead(&r);
    rig_create(&r, "web", 1, "");
    rig_create(&r, "other", 1, "");
    ACCEPTS(&r, "stopJob", JOB);
    const char *other = "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"other\"}}";
    REJECTS(&r, "10000 stopped jobs", "stopJob", "%s", other);
    ACCEPTS(&r, "forgetJob", JOB);
    ACCEPTS(&r, "stopJob", "%s", other);
    rig_release(&r);
}

static void completed_jobs_are_limited(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    struct api_stored_run run = { .has_outcome = true, .outcome = API_JOB_REASON_RUN_SUCCEEDED };
    THRIFT_SET(&run, finished_ms, r.now_ms + r.clock_set_ms);
    struct api_job_record record = { .has_goal = true, .has_runs = true, .n_runs = 1, .runs = &run };
    THRIFT_SET(&record, kind, API_JOB_KIND_BATCH);
    replay_records(&r, LIMIT_IDLE_JOBS + 1, record);
    rig_lead(&r);
    rig_run(&r, 16 * (int64_t)MINUTE);
    assert_int_equal(store_job_counts(r.s->store)->idle, LIMIT_IDLE_JOBS);
    assert_null(store_job(r.s->store, &(struct api_job_key){ STR("role"), STR("prod"), STR("job0") }));
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(stopped_service_outlives_its_tasks),
        RIG_TEST(start_and_revert_keep_the_instances),
        RIG_TEST(instances_that_an_older_leader_has_dropped_are_derived),
        RIG_TEST(job_stays_stopped_after_a_rollback),
        RIG_TEST(job_stays_stopped_if_an_older_leader_completes_the_rollback),
        RIG_TEST(plan_says_that_a_batch_job_runs_again),
        RIG_TEST(stopped_cron_job_does_not_run),
        RIG_TEST(new_leader_completes_a_stop),
        RIG_TEST(killed_job_goes_with_its_tasks),
        RIG_TEST(forgotten_job_leaves_nothing),
        RIG_TEST(scaling_closes_gaps),
        RIG_TEST(revert_keeps_the_size_and_the_releases_pace),
        RIG_TEST(revert_keeps_the_deadline_but_not_the_canary),
        RIG_TEST(revert_skips_a_release_that_never_ran),
        RIG_TEST(failed_deployments_never_displace_the_running_release),
        RIG_TEST(outcome_survives_pruning_and_failovers),
        RIG_TEST(killed_pending_instance_is_no_success),
        RIG_TEST(open_run_tells_of_its_failed_instance),
        RIG_TEST(overrunning_cron_job_needs_attention),
        RIG_TEST(only_the_last_runs_are_kept),
        RIG_TEST(crash_every_six_minutes_needs_attention_until_it_ends),
        RIG_TEST(failing_instance_beyond_the_listed_ones_is_named),
        RIG_TEST(ordinary_failover_writes_no_record),
        RIG_TEST(tasks_of_an_earlier_job_do_not_outdate_the_record),
        RIG_TEST(job_that_an_older_leader_has_started_stays_up),
        RIG_TEST(releases_of_an_older_leader_are_adopted),
        RIG_TEST(scalings_of_0_2_are_labelled_like_their_version),
        RIG_TEST(message_does_not_change_an_export),
        RIG_TEST(runs_of_an_older_leader_are_derived),
        RIG_TEST(verdicts_are_no_events_in_a_mixed_group),
        cmocka_unit_test(stopped_jobs_are_limited),
        cmocka_unit_test(completed_jobs_are_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
