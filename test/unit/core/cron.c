/* Cron jobs: their commands, their runs at the right time, collisions, and fail-overs. */
#include "core/base/limits.h"
#include "core/cron/cron.h"
#include "core/store/job_versions.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE };

/* The rig begins at 12:26:40. */
#define UNTIL_HALF_PAST (3 * MINUTE + 20 * SECOND)

#define KEY(name) "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"" name "\"}"
#define TEMPLATE(name, more)                                                                                           \
    "{\"key\":" KEY(name) ",\"owner\":{\"user\":\"user\"}" more ",\"taskConfig\":{\"job\":" KEY(                       \
        name) ",\"owner\":{\"user\":\"user\"},\"resources\":[{\"numCpus\":1},{\"ramMb\":128},"                         \
              "{\"diskMb\":64}],\"executorConfig\":{\"name\":\"AuroraExecutor\",\"data\":\"{}\"}}}"

static const char *put(struct rig *r, const char *method, const char *arg, const char *template)
{
    struct buf b = { 0 };
    buf_addf(&b, "{\"%s\":%s}", arg, template);
    const char *answer = rig_answer(r, rig_call_json(r, method, buf_cstr(&b)));
    buf_release(&b);
    return answer;
}

#define SCHEDULE(r, name, more) put(r, "scheduleCronJob", "description", TEMPLATE(name, more))
#define REPLACE(r, name, more) put(r, "replaceCronTemplate", "config", TEMPLATE(name, more))
#define WITH(schedule, n) ",\"instanceCount\":" n ",\"cronSchedule\":\"" schedule "\""
#define CANCEL_NEW ",\"cronCollisionPolicy\":\"CANCEL_NEW\""

static const char *start(struct rig *r, const char *job)
{
    struct buf b = { 0 };
    buf_addf(&b, "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"%s\"}}", job);
    const char *answer = rig_answer(r, rig_call_json(r, "startCronJob", buf_cstr(&b)));
    buf_release(&b);
    return answer;
}

static int64_t stat_of(struct rig *r, const char *name)
{
    return stat_get(stats_int(r->stats, name));
}

static uint32_t stored(struct rig *r)
{
    return (uint32_t)store_task_count(sched_store(r->s));
}

/* ---------------- commands ---------------- */

static void the_answers_are_auroras(void **state)
{
    struct rig *r = *state;
    static const struct {
        const char *template, *scheduled, *replaced;
    } v[] = {
        { TEMPLATE("c", ",\"instanceCount\":1"), "INVALID_REQUEST: Job role/prod/c has no cron schedule", NULL },
        { TEMPLATE("c", WITH("", "1")), "INVALID_REQUEST: Job has an empty cron schedule.", NULL },
        { TEMPLATE("c", WITH("0 24 * * *", "1")),
          "INVALID_REQUEST: Invalid cron schedule: 0 24 * * *; The hour must be 0 to 23, as a value, a list, an "
          "ascending range or *, optionally with a /step.",
          NULL },
        { TEMPLATE("c", WITH("0 0 31 2 *", "1")), "INVALID_REQUEST: The cron schedule will never fire: 0 0 31 2 *",
          NULL },
        { TEMPLATE("c", WITH("* * * * *", "0")), "INVALID_REQUEST: Instance count must be positive.", NULL },
        { TEMPLATE("c", WITH("* * * * *", "4001")),
          "INVALID_REQUEST: Instance count must be between 1 and 4000 inclusive.", NULL },
        { TEMPLATE("c", WITH("* * * * *", "1") ",\"cronCollisionPolicy\":\"RUN_OVERLAP\""),
          "INVALID_REQUEST: The RUN_OVERLAP collision policy has been removed (AURORA-38).", NULL },
        { TEMPLATE("c c", WITH("* * * * *", "1")), "ERROR: ", NULL },
        { "null", "ERROR: ", NULL },
    };
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        assert_string_equal(put(r, "scheduleCronJob", "description", v[i].template), v[i].scheduled);
        assert_string_equal(put(r, "replaceCronTemplate", "config", v[i].template), v[i].scheduled);
        assert_int_equal(r->update.n_ops, 0);
    }
    assert_string_equal(REPLACE(r, "c", WITH("* * * * *", "1")), "INVALID_REQUEST: No cron job found for role/prod/c.");
    assert_string_equal(start(r, "c"),
                        "INVALID_REQUEST: Failed to start cron job - No cron job found for role/prod/c.");
    assert_string_equal(put(r, "descheduleCronJob", "job", KEY("c")), "OK: Job role/prod/c is not scheduled with cron");
    assert_string_equal(put(r, "descheduleCronJob", "job", "null"), "ERROR: ");
}

static void a_template_takes_the_key_of_a_job(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("0 5 * * *", "2")), "OK");
    assert_string_equal(SCHEDULE(r, "c", WITH("0 6 * * *", "2")), "OK");
    assert_int_equal(r->update.n_ops, 4);
    assert_non_null(r->update.ops[0].remove_job);
    assert_non_null(r->update.ops[1].save_cron_job);
    assert_non_null(r->update.ops[2].remove_tasks->job_version);
    assert_non_null(r->update.ops[3].remove_tasks->job_record);
    assert_string_equal(REPLACE(r, "c", WITH("0 7 * * *", "2")), "OK");
    assert_int_equal(stat_of(r, "thrift_workload_createOrUpdateCronTemplate"), 6);
    assert_string_equal(rig_create(r, "c", 1, ""), "INVALID_REQUEST: Job role/prod/c already exists");
    assert_string_equal(put(r, "descheduleCronJob", "job", KEY("c")), "OK");
    assert_string_equal(rig_create(r, "c", 1, ""), "OK");
    assert_string_equal(SCHEDULE(r, "c", WITH("0 5 * * *", "2")), "INVALID_REQUEST: Job role/prod/c already exists");
}

static void the_next_run_is_shown(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("*/30 * * * *", "1")), "OK");
    const struct api_response *resp = rig_call_json(r, "getJobSummary", "{\"role\":\"role\"}");
    const struct api_job_summary *s = &resp->result->job_summary_result->summaries[0];
    assert_true(s->has_next_cron_run_ms);
    assert_int_equal(s->next_cron_run_ms, r->now_ms + UNTIL_HALF_PAST);
    struct buf b = { 0 };
    struct schedule schedule;
    assert_int_equal(schedule_parse(s->job->cron_schedule, &schedule), 0);
    schedule_print(&schedule, &b);
    assert_string_equal(buf_cstr(&b), "0,30 * * * *");
    buf_release(&b);
}

static size_t bytes_without_versions(struct rig *r)
{
    const struct store *store = sched_store(r->s);
    const struct job *j = store_job(store, &(struct api_job_key){ STR("role"), STR("prod"), STR("c") });
    struct job_versions all = store_job_versions(store, &j->key);
    size_t bytes = store_bytes(store) - tbinary_size(&api_job_record_desc, j->record);
    for (uint32_t i = 0; i < all.n; i++) bytes -= store_job_version_bytes(store, all.v[i]);
    return bytes;
}

static void the_state_has_room_for_some_templates_only(void **state)
{
    struct rig *r = *state;
    size_t before = store_bytes(sched_store(r->s));
    assert_string_equal(SCHEDULE(r, "c", WITH("0 5 * * *", "2")), "OK");
    assert_in_range(bytes_without_versions(r) - before, 200, 400);
    assert_string_equal(REPLACE(r, "c", WITH("0 5 * * *", "3")), "OK");
    assert_in_range(bytes_without_versions(r) - before, 200, 400);
    assert_string_equal(put(r, "descheduleCronJob", "job", KEY("c")), "OK");
    rig_run(r, r->config.job_update_history_pruning_interval);
    assert_int_equal(store_bytes(sched_store(r->s)), before);
}

/* ---------------- runs ---------------- */

static void it_runs_when_its_time_comes(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("30 * * * *", "2")), "OK");
    rig_run(r, UNTIL_HALF_PAST - 1);
    assert_int_equal(stored(r), 0);
    rig_run(r, 1);
    assert_string_equal(rig_tasks(r), "t0 PENDING; t1 PENDING");
    assert_int_equal(rig_task(r, "t0")->events[0].timestamp_ms % HOUR, 30 * MINUTE);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 1);
    put(r, "descheduleCronJob", "job", KEY("c"));
    rig_run(r, 2 * HOUR);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 1);
    assert_int_equal(stored(r), 2); /* they stay */
}

/* If the clock is set forward over several times, one run makes up for them. If it is set back a little, none is
 * repeated. If it is set back by more than that, it was wrong before, and the job follows the new time. */
static void the_wall_clock_can_be_set(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("30 * * * *", "1") CANCEL_NEW), "OK");
    r->clock_set_ms = 3 * HOUR;
    rig_run(r, 10 * SECOND);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 1);
    rig_run(r, MINUTE);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 1);
    rig_run(r, UNTIL_HALF_PAST);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 2);
    r->clock_set_ms -= 4 * MINUTE;
    rig_run(r, 10 * MINUTE);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 2);
    r->clock_set_ms = 0;
    rig_run(r, HOUR);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 3);
}

static void place(struct rig *r, const char *agent)
{
    rig_offer(r, agent, 16, 16384, 10000, NULL);
    rig_run(r, 100);
}

static void cancel_new_leaves_the_old_run_alone(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("0 0 * * *", "1") CANCEL_NEW), "OK");
    assert_string_equal(start(r, "c"), "OK");
    assert_string_equal(start(r, "c"), "OK");
    rig_run(r, MINUTE);
    assert_string_equal(rig_tasks(r), "t0 PENDING");
    assert_int_equal(stat_of(r, "cron_job_collisions"), 1);
    place(r, "a");
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t0", RIG_FINISHED);
    assert_string_equal(start(r, "c"), "OK");
    assert_string_equal(rig_tasks(r), "t0 FINISHED; t1 PENDING");
}

/* The new run comes at the first look after the old tasks have ended; the looks are 5 to 10, then up to 60 s apart. */
static void kill_existing_waits_for_the_end(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("0 0 * * *", "1")), "OK");
    assert_string_equal(start(r, "c"), "OK");
    place(r, "a");
    rig_status(r, "t0", RIG_RUNNING);
    rig_clear(r);
    assert_string_equal(start(r, "c"), "OK");
    rig_run(r, 4 * SECOND);
    rig_expect(r, "kill t0\n");
    assert_string_equal(start(r, "c"), "OK"); /* ignored */
    assert_int_equal(stat_of(r, "cron_job_concurrent_runs"), 1);
    rig_status(r, "t0", RIG_KILLED);
    assert_string_equal(rig_tasks(r), "t0 KILLED");
    rig_run(r, 6 * SECOND + 1);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 PENDING");
    assert_string_equal(rig_task(r, "t0")->events[3].message.p, "Killed by cronScheduler");
    assert_string_equal(start(r, "c"), "OK"); /* a pending task ends at once */
    rig_run(r, 10);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t2 PENDING");
}

static void a_waiting_run_is_given_up_with_its_job(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("0 0 * * *", "1")), "OK");
    assert_string_equal(start(r, "c"), "OK");
    place(r, "a");
    assert_string_equal(start(r, "c"), "OK");
    rig_run(r, SECOND);
    assert_string_equal(put(r, "descheduleCronJob", "job", KEY("c")), "OK");
    rig_status(r, "t0", RIG_KILLED);
    rig_run(r, HOUR);
    assert_string_equal(rig_tasks(r), "t0 KILLED");
}

/* With the largest number of instances, and many jobs at once: the rig checks the work of each step. */
static void large_runs_take_several_steps(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("30 * * * *", "4000")), "OK");
    assert_string_equal(SCHEDULE(r, "d", WITH("30 * * * *", "4000")), "OK");
    rig_run(r, UNTIL_HALF_PAST + SECOND);
    assert_int_equal(stored(r), 8000);
    assert_string_equal(start(r, "c"), "OK"); /* kills all of them first */
    rig_run(r, SECOND);
    assert_int_equal(stored(r), 8000);
    rig_run(r, 10 * SECOND);
    assert_int_equal(stored(r), 8000);
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_PENDING), 8000);
}

static void schedule_many(struct rig *r, int jobs, int instances)
{
    for (int i = 0; i < jobs; i++) {
        struct buf b = { 0 };
        buf_addf(&b,
                 "{\"description\":{\"key\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"c%d\"},"
                 "\"instanceCount\":%d,\"cronSchedule\":\"30 * * * *\",\"taskConfig\":{\"job\":{\"role\":\"role\","
                 "\"environment\":\"prod\",\"name\":\"c%d\"},\"resources\":[{\"numCpus\":1},{\"ramMb\":128},"
                 "{\"diskMb\":64}],\"executorConfig\":{\"name\":\"AuroraExecutor\",\"data\":\"{}\"}}}}",
                 i, instances, i);
        assert_string_equal(rig_answer(r, rig_call_json(r, "scheduleCronJob", buf_cstr(&b))), "OK");
        buf_release(&b);
    }
}

static void many_jobs_at_once(void **state)
{
    struct rig *r = *state;
    schedule_many(r, 700, 3);
    rig_run(r, UNTIL_HALF_PAST + SECOND);
    assert_int_equal(stored(r), 2100);
}

static void a_step_begins_so_many_runs(void **state)
{
    struct rig *r = *state;
    schedule_many(r, LIMIT_STEP_CRON_JOBS + 1, 1);
    rig_run(r, UNTIL_HALF_PAST - 1);
    r->now_ms++;
    rig_go_on(r);
    assert_int_equal(stored(r), LIMIT_STEP_CRON_JOBS);
    rig_run(r, 1);
    assert_int_equal(stored(r), LIMIT_STEP_CRON_JOBS + 1);
}

/* ---------------- fail-over ---------------- */

struct takeover {
    const char *what;
    int64_t catch_up;
    int64_t ends;      /* when the old leader ends, after half past */
    int64_t begins;    /* when the next one begins, by its own clock */
    bool runs, pruned; /* the job; its tasks are deleted before the end */
    int triggers;      /* of the next leader within 30 minutes */
};

static const struct takeover takeovers[] = {
    { "nothing is made up", 0, -SECOND, MINUTE, false, false, 0 },
    { "one late run", 5 * MINUTE, -SECOND, MINUTE, false, false, 1 },
    { "too late", 5 * MINUTE, -SECOND, 5 * MINUTE + 1, false, false, 0 },
    { "just in time", 5 * MINUTE, -SECOND, 5 * MINUTE - 1, false, false, 1 },
    { "it had run", 5 * MINUTE, SECOND, MINUTE, true, false, 0 },
    { "the clock of the next leader is behind", 0, SECOND, -SECOND, true, false, 0 },
    { "the same, and it may catch up", 5 * MINUTE, SECOND, -SECOND, true, false, 0 },
    { "the next leader comes in time", 0, -10 * SECOND, -SECOND, false, false, 1 },
    { "its tasks were pruned, but others changed since", 5 * MINUTE, 20 * SECOND, MINUTE, true, true, 0 },
};

static void prune(struct rig *r, const char *task)
{
    struct str id = rig_id(r, task);
    struct api_remove_tasks op = { .has_task_ids = true, .n_task_ids = 1, .task_ids = &id };
    rig_replay(r, &(struct api_op){ .remove_tasks = &op });
}

static void take_over(const struct takeover *t)
{
    struct rig r;
    struct sched_config c;
    rig_defaults(&c);
    c.cron_catch_up = t->catch_up;
    rig_init(&r, &c);
    assert_string_equal(SCHEDULE(&r, "c", WITH("30 * * * *", "1") CANCEL_NEW), "OK");
    int64_t half_past = r.now_ms + UNTIL_HALF_PAST;
    rig_run(&r, UNTIL_HALF_PAST + t->ends);
    assert_int_equal(stored(&r), t->runs);
    if (t->pruned) assert_string_equal(rig_create(&r, "other", 1, ""), "OK");
    rig_fail_over(&r, 0);
    if (t->pruned) prune(&r, "t0");
    r.clock_set_ms = half_past + t->begins - r.now_ms;
    rig_lead(&r);
    rig_run(&r, 30 * MINUTE);
    if (stat_of(&r, "cron_job_triggers") != t->triggers)
        fail_msg("%s: %d", t->what, (int)stat_of(&r, "cron_job_triggers"));
    rig_release(&r);
}

/* The rig begins at 12:26:40. The schedule is saved after its time, as a new job or as an edit. */
static void catch_up_starts_when_the_schedule_was_saved(void **state)
{
    (void)state;
    for (int is_edit = 0; is_edit < 2; is_edit++) {
        struct rig r;
        struct sched_config c;
        rig_defaults(&c);
        c.cron_catch_up = HOUR;
        rig_init(&r, &c);
        if (is_edit) assert_string_equal(SCHEDULE(&r, "c", WITH("0 8 * * *", "1")), "OK");
        rig_run(&r, 10 * MINUTE);
        assert_string_equal(SCHEDULE(&r, "c", WITH("30,40 12 * * *", "1")), "OK");

        for (uint32_t runs = 0; runs < 2; runs++) {
            rig_fail_over(&r, runs * 10 * MINUTE);
            rig_lead(&r);
            rig_run(&r, SECOND);
            assert_int_equal(stored(&r), runs);
        }
        rig_release(&r);
    }
}

static void no_time_is_used_twice(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(takeovers) / sizeof(takeovers[0]); i++) take_over(&takeovers[i]);
}

/* The clock of a new leader is an hour behind, so that it does not believe the times of the tasks. Then it is set
 * right, except for a small difference. */
static void a_clock_set_right_repeats_no_run(void **state)
{
    (void)state;
    static const struct {
        int64_t clock_ms; /* after half past, when the run took place */
        int triggers;
    } v[] = { { -20 * SECOND, 0 }, { 20 * SECOND, 0 }, { 59 * SECOND, 0 }, { 61 * SECOND, 1 } };
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        struct rig r;
        rig_init(&r, NULL);
        assert_string_equal(SCHEDULE(&r, "c", WITH("* * * * *", "1") CANCEL_NEW), "OK");
        int64_t half_past = r.now_ms + UNTIL_HALF_PAST;
        r.clock_set_ms = UNTIL_HALF_PAST;
        rig_run(&r, 10 * SECOND);
        assert_string_equal(rig_tasks(&r), "t0 PENDING");
        rig_fail_over(&r, 0);
        r.clock_set_ms = half_past - HOUR - r.now_ms;
        rig_lead(&r);
        r.clock_set_ms = half_past + v[i].clock_ms - r.now_ms - 10 * SECOND;
        rig_run(&r, 10 * SECOND);
        assert_int_equal(stat_of(&r, "cron_job_triggers"), v[i].triggers);
        rig_release(&r);
    }
}

/* The task of the run is lost and replaced while the clock is far ahead. The run itself still counts. */
static void a_replaced_task_hides_no_run(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("30 * * * *", "1") CANCEL_NEW), "OK");
    int64_t half_past = r->now_ms + UNTIL_HALF_PAST;
    rig_run(r, UNTIL_HALF_PAST + SECOND);
    place(r, "a");
    rig_status(r, "t0", RIG_RUNNING);
    r->clock_set_ms = HOUR / 2;
    rig_status(r, "t0", RIG_LOST);
    place(r, "b");
    rig_run(r, 10 * SECOND);
    rig_status(r, "t1", RIG_FINISHED);
    assert_string_equal(rig_tasks(r), "t0 LOST; t1 FINISHED");
    rig_fail_over(r, 0);
    r->clock_set_ms = half_past - 10 * SECOND - r->now_ms;
    rig_lead(r);
    rig_run(r, MINUTE);
    assert_int_equal(stat_of(r, "cron_job_triggers"), 0);
}

/* KILL_EXISTING: the old tasks have been killed, and the leader ends before the new ones are created. */
static void the_next_leader_goes_on_with_a_run(void **state)
{
    (void)state;
    static const struct {
        bool ended; /* the old task, before the leader */
        int64_t pause_ms;
        const char *tasks;
    } v[] = {
        { false, HOUR, "t0 KILLED; t1 PENDING" },
        { true, MINUTE, "t0 KILLED; t1 PENDING" },
        { true, 6 * MINUTE, "t0 KILLED" }, /* too late */
    };
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        struct rig r;
        rig_init(&r, NULL);
        assert_string_equal(SCHEDULE(&r, "c", WITH("0 0 * * *", "1")), "OK");
        assert_string_equal(start(&r, "c"), "OK");
        place(&r, "a");
        assert_string_equal(start(&r, "c"), "OK");
        rig_run(&r, SECOND);
        if (v[i].ended) rig_status(&r, "t0", RIG_KILLED);
        rig_fail_over(&r, v[i].pause_ms);
        rig_lead(&r);
        if (!v[i].ended) rig_status(&r, "t0", RIG_KILLED);
        rig_run(&r, MINUTE);
        assert_string_equal(rig_tasks(&r), v[i].tasks);
        rig_release(&r);
    }
}

/* A run that a user has killed, or that has ended by itself, is not repeated. */
static void the_next_leader_repeats_no_ended_run(void **state)
{
    struct rig *r = *state;
    assert_string_equal(SCHEDULE(r, "c", WITH("0 0 * * *", "1")), "OK");
    assert_string_equal(start(r, "c"), "OK");
    place(r, "a");
    assert_string_equal(rig_answer(r, rig_call_json(r, "killTasks", "{\"job\":" KEY("c") "}")), "OK");
    rig_status(r, "t0", RIG_KILLED);
    rig_fail_over(r, SECOND);
    rig_lead(r);
    rig_run(r, HOUR);
    assert_string_equal(rig_tasks(r), "t0 KILLED");
}

/* ---------------- any sequence of leaders ---------------- */

enum { RUNS = 64 };

struct history {
    int64_t minutes[RUNS]; /* by the clock of the leader that started the run */
    int n;
};

/* The latest run ends at once; its minute must be a new one. */
static void end_run(struct rig *r, struct history *h, struct arena *a)
{
    const struct task *t = store_job_latest_task(
        store_job(sched_store(r->s), &(struct api_job_key){ STR("role"), STR("prod"), STR("c") }));
    if (!t || t->status != API_SCHEDULE_STATUS_PENDING) return;
    int64_t minute = t->events[0].timestamp_ms / MINUTE;
    for (int i = 0; i < h->n; i++)
        if (h->minutes[i] == minute) fail_msg("minute %lld runs twice", (long long)minute);
    assert_true(h->n < RUNS);
    h->minutes[h->n++] = minute;
    struct str id = arena_str(a, t->id);
    rig_offer(r, "a", 16, 16384, 10000, NULL);
    rig_run(r, 10);
    rig_status(r, id.p, RIG_FINISHED);
}

static void random_leaders(uint64_t seed)
{
    struct rng g = { seed };
    struct sched_config c;
    struct rig r;
    struct history h = { 0 };
    struct arena a = { 0 };
    rig_defaults(&c);
    c.cron_catch_up = rng_below(&g, 2) ? 0 : 5 * MINUTE;
    rig_init(&r, &c);
    assert_string_equal(SCHEDULE(&r, "c", WITH("* * * * *", "1") CANCEL_NEW), "OK");
    for (int leader = 0; leader < 12; leader++) {
        for (int64_t steps = (int64_t)rng_below(&g, 300); steps; steps--) {
            rig_run(&r, 500);
            end_run(&r, &h, &a);
        }
        rig_fail_over(&r, (int64_t)rng_below(&g, 3) * 700);
        r.clock_set_ms = (int64_t)rng_below(&g, 8000) - 4000;
        rig_lead(&r);
    }
    assert_true(h.n > 5);
    rig_release(&r);
    arena_release(&a);
}

static void no_minute_runs_twice_whoever_leads(void **state)
{
    (void)state;
    const char *env = getenv("SEED");
    uint64_t first = env ? strtoull(env, NULL, 10) : 1;
    for (uint64_t seed = first; seed < first + (env ? 1 : 40); seed++) {
        print_message("SEED=%llu build/asan/test/core_cron\n", (unsigned long long)seed);
        random_leaders(seed);
    }
}

/* A table that moves all its entries when it grows makes one call in thousands expensive. */
static void scheduling_costs_the_same_among_many_jobs(void **state)
{
    enum { EARLY = 300, JOBS = 5000 };
    struct rig *r = *state;
    uint64_t most_early = 0;
    for (int i = 0; i < JOBS; i++) {
        struct buf b = { 0 };
        buf_addf(&b, TEMPLATE("c%04d", WITH("1 0 1 1 *", "1")), i, i);
        assert_string_equal(put(r, "scheduleCronJob", "description", buf_cstr(&b)), "OK");
        buf_release(&b);
        if (i < EARLY && r->work > most_early) most_early = r->work;
        assert_in_range(r->work, 0, most_early + most_early / 4);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(the_answers_are_auroras),
        RIG_TEST(a_template_takes_the_key_of_a_job),
        RIG_TEST(the_next_run_is_shown),
        RIG_TEST(the_state_has_room_for_some_templates_only),
        RIG_TEST(it_runs_when_its_time_comes),
        RIG_TEST(the_wall_clock_can_be_set),
        RIG_TEST(cancel_new_leaves_the_old_run_alone),
        RIG_TEST(kill_existing_waits_for_the_end),
        RIG_TEST(a_waiting_run_is_given_up_with_its_job),
        RIG_TEST(large_runs_take_several_steps),
        RIG_TEST(many_jobs_at_once),
        RIG_TEST(a_step_begins_so_many_runs),
        cmocka_unit_test(no_time_is_used_twice),
        cmocka_unit_test(catch_up_starts_when_the_schedule_was_saved),
        cmocka_unit_test(a_clock_set_right_repeats_no_run),
        RIG_TEST(a_replaced_task_hides_no_run),
        cmocka_unit_test(the_next_leader_goes_on_with_a_run),
        RIG_TEST(the_next_leader_repeats_no_ended_run),
        cmocka_unit_test(no_minute_runs_twice_whoever_leads),
        RIG_TEST(scheduling_costs_the_same_among_many_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
