/* Reads that are too large for one step (core/sched/read.h). The rig limits the work of each step. */
#include "core/base/limits.h"
#include "core/base/rng.h"
#include "core/placement/queue/pending_groups.h"
#include "core/sched/read.h"
#include "test/lib/random_value.h"
#include "test/lib/sched_rig.h"
#include "test/lib/store_ops.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { JOBS = LIMIT_STEP_PINS + 1 };

/* ---------------- images ---------------- */

static void describe_job(const struct job *j, const struct task *latest, struct buf *out)
{
    buf_addf(out, "%s %u %u %s;", j->text.p, j->n_tasks, j->n_terminal, latest->id.p);
}

static bool describe_stored_job(const struct job *j, void *out)
{
    describe_job(j, store_job_latest_task(j), out);
    return true;
}

static bool describe_role(const struct role *r, void *out)
{
    buf_addf(out, "%s %u %u;", r->name.p, r->n_jobs, r->n_tasks);
    return true;
}

struct held_image {
    struct image *image;
    struct buf expected;
};

static void check_and_release(struct held_image *held)
{
    if (!held->image) return;
    struct buf shown = { 0 };
    uint32_t job_at = 0, role_at = 0;
    for (const struct job_row *row; (row = image_next_row(held->image, IMAGE_JOBS, &job_at));)
        describe_job(&row->job, row->latest, &shown);
    for (const struct role_row *row; (row = image_next_row(held->image, IMAGE_ROLES, &role_at));)
        describe_role(&row->role, &shown);
    assert_string_equal(buf_cstr(&shown), buf_cstr(&held->expected));
    buf_release(&shown);
    buf_release(&held->expected);
    image_unref(held->image);
}

/* The store fills and empties in turns, so that holes are closed while images show them. */
static void rows_show_the_store_as_it_was(void **state)
{
    (void)state;
    struct rng g = { random_seed("build/asan/test/core_large_reads") };
    struct store *s = store_new();
    struct held_image held[4] = { 0 };
    for (int step = 0; step < 12000; step++) {
        int id = (int)rng_below(&g, 600);
        if (rng_below(&g, 20) < (step / 2000 % 2 ? 19 : 2))
            remove_task(s, id);
        else
            put_task(s, id, id % 400, rng_below(&g, 2) ? "RUNNING" : "FAILED");
        if (rng_below(&g, 100)) continue;

        struct held_image *h = &held[rng_below(&g, 4)];
        check_and_release(h);
        h->image = image_open(s, IMAGE_JOBS | IMAGE_ROLES);
        store_each_job(s, (struct str){ 0 }, describe_stored_job, &h->expected);
        store_each_role(s, describe_role, &h->expected);
    }
    store_free(s);
    for (int i = 0; i < 4; i++) check_and_release(&held[i]);
}

static void an_old_image_is_freed_in_batches(void **state)
{
    (void)state;
    for (int extra = 0; extra <= 1; extra++) {
        struct store *s = store_new();
        put_task(s, 0, 0, "RUNNING");
        struct image *image = image_open(s, 0);
        for (int i = 0; i < LIMIT_RELEASED_VERSIONS + extra; i++) put_task(s, 0, 0, "RUNNING");
        image_unref(image);
        assert_int_equal(store_has_garbage(s), extra);
        store_collect_garbage(s);
        assert_false(store_has_garbage(s));
        store_free(s);
    }
}

/* ---------------- calls ---------------- */

/* Task "<job>-<instance>" of role/prod/<job>. */
static void replay_task(struct rig *r, const char *job, int instance, enum api_schedule_status status)
{
    struct arena a = { 0 };
    struct api_job_key key = { STR("role"), STR("prod"), str_c(job) };
    struct api_resource cpus = { .has_num_cpus = true, .num_cpus = 100 };
    struct api_task_config config = { .job = &key,
                                      .executor_config = &(struct api_executor_config){ .name = STR("shell") } };
    THRIFT_SET(&config, resources, &cpus);
    config.n_resources = 1;
    THRIFT_SET(&config, is_service, true);
    struct api_assigned_task assigned = { .task_id = arena_strf(&a, "%s-%d", job, instance), .task = &config };
    THRIFT_SET(&assigned, instance_id, instance);
    if (status == API_SCHEDULE_STATUS_RUNNING) assigned.slave_id = assigned.slave_host = assigned.task_id;

    struct api_task_event event = { .has_timestamp = true, .timestamp = r->now_ms };
    struct api_scheduled_task task = { .assigned_task = &assigned, .n_task_events = 1 };
    THRIFT_SET(&event, status, status);
    THRIFT_SET(&task, status, status);
    THRIFT_SET(&task, task_events, &event);
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &task };
    rig_replay(r, &(struct api_op){ .save_tasks = &save });
    arena_release(&a);
}

static void replay_pending_jobs(struct rig *r, int n)
{
    for (int i = 0; i < n; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "j%d", i);
        replay_task(r, name, 0, API_SCHEDULE_STATUS_PENDING);
    }
}

static void kill_job(struct rig *r, int job)
{
    char json[100];
    (void)snprintf(json, sizeof(json), "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j%d\"}}", job);
    assert_string_equal(rig_answer(r, rig_call_json(r, "killTasks", json)), "OK");
}

/* Runs the step of a call, and leaves its response incomplete. */
static const struct api_response *begin_call(struct rig *r, const char *method, const void *args,
                                             struct sched_update *u)
{
    struct sched_event ev = { .type = EV_COMMAND, .mono_ms = r->now_ms, .wall_ms = r->now_ms };
    ev.command.method = rig_method(method);
    ev.command.args = args;
    sched_step(r->s, &ev, u);
    return u->effects[0].reply.response;
}

static void jobs_leave_the_loop_above_the_limit(void **state)
{
    (void)state;
    for (int extra = 0; extra <= 1; extra++) {
        struct rig r;
        struct sched_update u = { 0 };
        rig_init_follower(&r, NULL);
        replay_pending_jobs(&r, LIMIT_READ_ROWS + extra);
        rig_lead(&r);
        const struct api_response *response =
            begin_call(&r, "getJobs", &(struct api_get_jobs_args){ .owner_role = STR("role") }, &u);
        assert_int_equal(u.answer.work.fill != NULL, extra);
        size_t charged = sched_update_bytes(&u);

        kill_job(&r, 0);
        answer_tasks_complete(&u.answer, &u.arena);
        const struct api_get_jobs_result *jobs = response->result->get_jobs_result;
        assert_int_equal(jobs->n_configs, LIMIT_READ_ROWS + extra);
        assert_string_equal(jobs->configs[0].key->name.p, "j0");
        assert_true(u.arena.used <= charged);
        sched_update_release(&u);
        assert_int_equal(stat_get(stats_int(r.stats, "scheduler_thrift_workload_getJobs")), LIMIT_READ_ROWS + extra);
        rig_release(&r);
    }
}

static void task_queries_leave_the_loop_above_the_limits(void **state)
{
    (void)state;
    static int32_t ids[LIMIT_READ_QUERY_ELEMENTS + 1];
    for (int i = 0; i <= LIMIT_READ_QUERY_ELEMENTS; i++) ids[i] = LIMIT_READ_QUERY_ELEMENTS - i;
    struct rig r;
    rig_init_follower(&r, NULL);
    for (int i = 0; i < LIMIT_READ_TASK_LOOKS; i++) replay_task(&r, "done", i, API_SCHEDULE_STATUS_FINISHED);
    replay_pending_jobs(&r, 1);
    rig_lead(&r);

    const struct {
        struct api_task_query query;
        bool is_large;
        uint32_t n_found;
    } cases[] = {
        { { .role = STR("role"), .job_name = STR("done"), .offset = 19990 }, false, 10 },
        { { .role = STR("role"), .offset = 19990 }, true, 11 },
        { { .role = STR("role"),
            .job_name = STR("j0"),
            .has_instance_ids = true,
            .instance_ids = ids + 1,
            .n_instance_ids = LIMIT_READ_QUERY_ELEMENTS },
          false,
          1 },
        { { .role = STR("role"),
            .job_name = STR("j0"),
            .has_instance_ids = true,
            .instance_ids = ids,
            .n_instance_ids = LIMIT_READ_QUERY_ELEMENTS + 1 },
          true,
          1 },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct sched_update u = { 0 };
        struct api_task_query query = cases[i].query;
        const struct api_response *response =
            begin_call(&r, "getTasksStatus", &(struct api_get_tasks_status_args){ &query }, &u);
        assert_int_equal(u.answer.work.fill != NULL, cases[i].is_large);
        answer_tasks_complete(&u.answer, &u.arena);
        assert_int_equal(response->result->schedule_status_result->n_tasks, cases[i].n_found);
        sched_update_release(&u);
    }
    rig_release(&r);
}

static int set_up_pending_jobs(void **state)
{
    struct rig *r = *state = xcalloc(1, sizeof(*r));
    struct sched_config c;
    rig_defaults(&c);
    c.max_reschedule_task_delay_on_startup = 1;
    c.initial_schedule_penalty = c.max_schedule_penalty;
    c.max_schedule_attempts_per_sec = 1e6;
    rig_init_follower(r, &c);
    replay_pending_jobs(r, JOBS + 2);
    rig_lead(r);
    r->config_bytes = RIG_STEP_WORK; /* placement evaluates hundreds of groups in a step */
    rig_offer(r, "small", 1, 1000, 1000, NULL);
    rig_run(r, 5000);
    r->config_bytes = 0;
    return 0;
}

static const struct api_response *begin_reasons(struct rig *r)
{
    return rig_call(r, "getPendingReason",
                    &(struct api_get_pending_reason_args){ &(struct api_task_query){ .limit = 0 } });
}

/* The walk stands at the group that is removed. */
static void groups_may_end_between_batches(void **state)
{
    struct rig *r = *state;
    assert_null(begin_reasons(r));
    struct cursor *cursor = &((struct batched_read *)r->s->long_commands)->cursor;
    const void *next = cursor->at;
    struct arena a = { 0 };
    struct pending_groups all = { 0 };
    struct cursor own = { 0 };
    pending_groups_walk(r->s, &own);
    while (pending_groups_gather(&all, &own, ",", &a)) {
    }
    const struct pending_group *g = all.first;
    while (g->number < LIMIT_READ_ROWS) g = g->next;
    kill_job(r, (int)strtol(g->first_task_id.p + 1, NULL, 10));
    assert_ptr_not_equal(cursor->at, next);
    arena_release(&a);

    r->reply = NULL;
    const struct api_get_pending_reason_result *result = rig_finish(r)->result->get_pending_reason_result;
    assert_int_equal(result->n_reasons, JOBS + 1);
    for (uint32_t i = 0; i < result->n_reasons; i++)
        assert_string_equal(result->reasons[i].reason.p, "Insufficient: CPU");
}

static void batched_reads_have_a_limit(void **state)
{
    struct rig *r = *state;
    struct api_get_cluster_status_args all_roles = { 0 };
    for (int i = 0; i < LIMIT_BATCHED_READS; i++) assert_null(rig_call(r, "getClusterStatus", &all_roles));
    assert_string_equal(rig_answer(r, begin_reasons(r)),
                        "ERROR_TRANSIENT: Too many large reads are in progress (at most 100)");
    assert_string_equal(rig_answer(r, rig_call_json(r, "getClusterStatus", "{\"role\":\"other\"}")), "OK");
    for (int i = 0; i < LIMIT_BATCHED_READS; i++) {
        r->reply = NULL;
        const struct api_cluster_status_result *status = rig_finish(r)->result->cluster_status_result;
        assert_int_equal(status->n_attention + (uint32_t)status->omitted, store_task_count(sched_store(r->s)));
    }
    assert_null(begin_reasons(r)); /* it is freed unfinished */
}

static void a_large_job_in_a_mass_failure(void **state)
{
    (void)state;
    enum { LOST = 2 * LIMIT_READ_ROWS, INSTANCES = LIMIT_READ_TASK_LOOKS + LOST };
    struct rig r;
    rig_init_follower(&r, NULL);
    for (int i = INSTANCES - 1; i >= 0; i--) replay_task(&r, "web", i, API_SCHEDULE_STATUS_RUNNING);
    rig_lead(&r);
    for (int i = 0; i < LOST; i++) {
        char id[16];
        (void)snprintf(id, sizeof(id), "web-%d", i);
        struct status_update lost = { str_c(id), str_c(id), RIG_LOST, .reason = -1, .timestamp_ms = -1 };
        rig_step(&r, &(struct sched_event){ .type = EV_STATUS, .status = { &lost, 1 } });
    }

    const char *web = "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"}}";
    int given_up = (int)r.config.mass_failure_max_tasks;
    const struct api_job_endpoints_result *e = rig_call_json(&r, "getJobEndpoints", web)->result->job_endpoints_result;
    assert_int_equal(e->n_reported_lost, LOST - given_up);
    assert_int_equal(e->n_endpoints, INSTANCES - LOST);
    for (uint32_t i = 0; i < e->n_endpoints; i++) assert_int_equal(e->endpoints[i].instance_id, LOST + i);

    const struct api_config_summary *s =
        rig_call_json(&r, "getConfigSummary", web)->result->config_summary_result->summary;
    assert_int_equal(s->n_groups, 1);
    assert_int_equal(s->groups->instances[s->groups->n_instances - 1].last, INSTANCES - 1);

    const struct api_job_status_result *status = rig_call_json(&r, "getJobStatus", web)->result->job_status_result;
    assert_int_equal(status->active, INSTANCES);
    assert_int_equal(status->available, INSTANCES - LOST);
    assert_int_equal(status->n_instances, LIMIT_STATUS_ROWS);
    for (uint32_t i = 0; i < status->n_instances; i++) assert_int_equal(status->instances[i].instance_id, i);
    assert_non_null(strstr(status->summary.p, "Instance 100 is reported lost"));

    const struct api_task_history_result *past = rig_call_json(&r, "getTaskHistory", web)->result->task_history_result;
    assert_in_range(past->n_tasks, 500, 500 + LOST);
    rig_release(&r);
}

/* Quota looks for the replacements that updates owe to tasks that are being killed. */
static void quota_does_not_visit_every_job(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    replay_pending_jobs(&r, JOBS);
    replay_task(&r, "web", 0, API_SCHEDULE_STATUS_KILLING);
    rig_lead(&r);
    for (int i = 0; i < 2; i++) /* the first call creates metrics */
        assert_string_equal(rig_answer(&r, rig_call_json(&r, "getQuota", "{\"ownerRole\":\"role\"}")), "OK");
    assert_true(r.work < JOBS);
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_show_the_store_as_it_was),
        cmocka_unit_test(an_old_image_is_freed_in_batches),
        cmocka_unit_test(jobs_leave_the_loop_above_the_limit),
        cmocka_unit_test(task_queries_leave_the_loop_above_the_limits),
        cmocka_unit_test(groups_may_end_between_batches),
        cmocka_unit_test(batched_reads_have_a_limit),
        cmocka_unit_test(a_large_job_in_a_mass_failure),
        cmocka_unit_test(quota_does_not_visit_every_job),
    };
    return cmocka_run_group_tests(tests, set_up_pending_jobs, rig_tear_down);
}
