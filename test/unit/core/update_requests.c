/* startJobUpdate, getJobUpdateDiff, the queries for updates, and how long updates are remembered. */
/* TIER = "ci" */
#include "core/base/limits.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define SERVICE ",\"isService\":true"
#define V2 SERVICE ",\"priority\":2"

static const char *task(const char *job, const char *more)
{
    static char text[2000];
    snprintf(text, sizeof(text),
             "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"%s\"},\"owner\":{\"user\":\"user\"},"
             "\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"}%s%s}",
             job,
             strstr(more, "\"resources\"") ? "" : ",\"resources\":[{\"numCpus\":1.0},{\"ramMb\":128},{\"diskMb\":64}]",
             more);
    return text;
}

static const struct api_response *request(struct rig *r, const char *method, const char *job, const char *more, int n,
                                          const char *settings)
{
    char json[4000];
    snprintf(json, sizeof(json), "{\"request\":{\"taskConfig\":%s,\"instanceCount\":%d,\"settings\":{%s}}}",
             task(job, more), n, settings);
    return rig_call_json(r, method, json);
}

static const char *start(struct rig *r, const char *job, const char *more, int n, const char *settings)
{
    return rig_answer(r, request(r, "startJobUpdate", job, more, n, settings));
}

#define GROUP "\"updateGroupSize\":1"

static const struct api_job_update_details *last_update(struct rig *r)
{
    const struct api_job_update_details *last = NULL, *d = NULL;
    while ((d = store_next_update(sched_store(r->s), d))) last = d;
    return last;
}

static void apply_event(struct rig *r, const struct api_job_update_key *key, enum api_job_update_status status)
{
    struct api_job_update_event e = {
        .has_status = true, .status = status, .has_timestamp_ms = true, .timestamp_ms = r->now_ms
    };
    struct api_save_job_update_event save = { .event = &e, .key = (struct api_job_update_key *)key };
    struct api_op op = { .save_job_update_event = &save };
    rig_replay(r, &op);
}

/* ---------------- refusals ---------------- */

static void settings_are_checked_in_order(void **state)
{
    static const struct {
        const char *task;
        int n;
        const char *settings, *answer;
    } table[] = {
        { "", 1, "", "Updates are not supported for non-service tasks." },
        { SERVICE, 1, "", "Update results in no instance being modified." },
        { SERVICE, 1, "\"updateStrategy\":{\"varBatchStrategy\":{\"groupSizes\":[3,0]}},\"maxFailedInstances\":-1",
          "All update group sizes must be positive." },
        { SERVICE, 1, "\"updateStrategy\":{\"varBatchStrategy\":{\"groupSizes\":[2147483647,1]}}",
          "Update results in no instance being modified." },
        { SERVICE, 1, GROUP ",\"maxPerInstanceFailures\":-1,\"maxFailedInstances\":-1",
          "maxPerInstanceFailures must be non-negative." },
        { SERVICE, 1, GROUP ",\"maxFailedInstances\":-1", "maxFailedInstances must be non-negative." },
        { SERVICE, 1001, GROUP ",\"maxPerInstanceFailures\":20,\"blockIfNoPulsesAfterMs\":-1",
          "Your update allows too many failures to occur, consider decreasing the per-instance failures or "
          "maxFailedInstances." },
        { SERVICE, 1000, GROUP ",\"maxPerInstanceFailures\":20,\"blockIfNoPulsesAfterMs\":-1",
          "blockIfNoPulsesAfterMs must be positive." },
        { SERVICE, 1, GROUP ",\"slaAware\":true", "slaAware is true, but no task slaPolicy is specified." },
        { SERVICE ",\"tier\":\"x\"", 1, GROUP, "Invalid tier 'x' in TaskConfig." },
        { SERVICE, 4001, GROUP, "Instance count must be between 1 and 4000 inclusive." },
        { SERVICE, 2, GROUP ",\"updateOnlyTheseInstances\":[{\"first\":1,\"last\":4}]",
          "The update request attempted to update specific instances, but some are irrelevant to the update and "
          "current job state: [2, 3, 4]" },
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        char want[400];
        snprintf(want, sizeof(want), "INVALID_REQUEST: %s", table[i].answer);
        assert_string_equal(start(*state, "web", table[i].task, table[i].n, table[i].settings), want);
        assert_null(last_update(*state));
    }
}

static void ranges_must_be_in_order(void **state)
{
    struct rig *r = *state;
    assert_string_equal(start(r, "web", SERVICE, -1, GROUP), "ERROR: Invalid range: [0..-1)");
    assert_string_equal(start(r, "web", SERVICE, 1, GROUP ",\"updateOnlyTheseInstances\":[{\"first\":2,\"last\":1}]"),
                        "ERROR: Invalid range: [2..1]");
    const char *two = GROUP ",\"updateOnlyTheseInstances\":[{\"first\":0,\"last\":3},{\"first\":3,\"last\":4}]";
    assert_string_equal(start(r, "web", SERVICE, 1, two),
                        "ERROR: Overlapping ranges not permitted but found [0..3] overlapping [3..4]");
    /* The list in the answer has an end. */
    const char *all = GROUP ",\"updateOnlyTheseInstances\":[{\"first\":0,\"last\":2147483647}]";
    const char *answer = start(r, "web", SERVICE, 1, all);
    assert_non_null(strstr(answer, "state: [1, 2, 3,"));
    assert_non_null(strstr(answer, " 1000, ...]"));
}

static void absent_arguments(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_answer(r, rig_call_json(r, "startJobUpdate", "{}")), "ERROR: ");
    assert_string_equal(rig_answer(r, rig_call_json(r, "startJobUpdate", "{\"request\":{}}")), "ERROR: ");
    assert_string_equal(rig_answer(r, rig_call_json(r, "getJobUpdateDiff", "{\"request\":{}}")), "ERROR: ");
    assert_string_equal(rig_answer(r, rig_call_json(r, "getJobUpdateSummaries", "{}")), "ERROR: ");
    assert_string_equal(rig_answer(r, rig_call_json(r, "getJobUpdateDetails", "{}")),
                        "ERROR: Either key or query must be set.");
    char json[3000];
    snprintf(json, sizeof(json), "{\"request\":{\"taskConfig\":%s,\"instanceCount\":1}}", task("web", SERVICE));
    assert_string_equal(rig_answer(r, rig_call_json(r, "startJobUpdate", json)), "ERROR: ");
    assert_string_equal(rig_answer(r, rig_call_json(r, "getJobUpdateDiff", json)), "ERROR: ");
}

static void the_message_has_a_limit(void **state)
{
    struct rig *r = *state;
    /* Two bytes each, and one character. */
    for (int n = LIMIT_AUDIT_MESSAGE + 1; n >= LIMIT_AUDIT_MESSAGE; n--) {
        struct buf b = { 0 };
        buf_addf(&b, "{\"request\":{\"taskConfig\":%s,\"instanceCount\":1,\"settings\":{" GROUP "}},\"message\":\"",
                 task("web", SERVICE));
        for (int i = 0; i < n; i++) buf_adds(&b, "\xc3\xa9");
        buf_adds(&b, "\"}");
        assert_string_equal(
            rig_answer(r, rig_call_json(r, "startJobUpdate", buf_cstr(&b))),
            n > LIMIT_AUDIT_MESSAGE ? "INVALID_REQUEST: message: must have at most 1024 characters (got 1025)" : "OK");
        buf_release(&b);
    }
}

/* ---------------- starting ---------------- */

static void an_update_is_stored_with_what_it_replaces(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 3, SERVICE), "OK");
    assert_string_equal(start(r, "web", SERVICE, 3, GROUP), "OK: Job is unchanged by proposed update.");
    assert_null(last_update(r));

    const struct api_response *resp = request(r, "startJobUpdate", "web", V2, 2, GROUP);
    assert_string_equal(rig_answer(r, resp), "OK");
    const struct api_start_job_update_result *started = resp->result->start_job_update_result;
    assert_int_equal(started->key->id.n, 36);
    assert_null(started->update_summary->state);
    assert_true(started->update_summary->has_metadata);
    assert_true(str_eq(started->update_summary->user, STR("UNSECURE")));

    const struct api_job_update_details *d = store_update(sched_store(r->s), started->key);
    const struct api_job_update_instructions *in = d->update->instructions;
    assert_int_equal(in->n_initial_state, 1);
    assert_int_equal(in->initial_state[0].instances[0].last, 2);
    assert_int_equal(in->desired_state->instances[0].last, 1);
    assert_int_equal(in->desired_state->task->priority, 2);
    assert_int_equal(in->settings->update_strategy->queue_strategy->group_size, 1);
}

static void only_one_update_is_active(void **state)
{
    struct rig *r = *state;
    const struct api_response *resp = request(r, "startJobUpdate", "web", SERVICE, 2, GROUP);
    struct arena a = { 0 };
    struct str id = arena_str(&a, resp->result->start_job_update_result->key->id);
    resp = request(r, "startJobUpdate", "web", V2, 4, GROUP);
    assert_non_null(strstr(rig_answer(r, resp), "INVALID_REQUEST: An active update already exists for this job"));
    const struct api_start_job_update_result *other = resp->result->start_job_update_result;
    assert_true(str_eq(other->key->id, id));
    assert_true(other->update_summary->state->has_status);
    arena_release(&a);
}

static void an_update_waits_for_a_kill_in_progress(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 600, SERVICE), "OK");
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = STR("web") };
    struct api_kill_tasks_args kill = { .job = &key };
    assert_null(rig_call(r, "killTasks", &kill)); /* takes several steps */
    char json[3000];
    snprintf(json, sizeof(json), "{\"request\":{\"taskConfig\":%s,\"instanceCount\":1,\"settings\":{" GROUP "}}}",
             task("web", V2));
    assert_string_equal(rig_answer(r, rig_call_json(r, "startJobUpdate", json)),
                        "ERROR_TRANSIENT: Job role/prod/web is being changed by another request");
    rig_run(r, 1000);
    assert_string_equal(rig_answer(r, rig_call_json(r, "startJobUpdate", json)), "OK");
}

/* Each of two configs fits; with the update, which has both, the limit is exceeded. */
static void an_update_that_is_too_large_changes_nothing(void **state)
{
    struct rig *r = *state;
    size_t n = LIMIT_UPDATE_BYTES / 2;
    r->config_bytes = 100 * n;
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = STR("web") };
    struct api_resource res[] = { { .has_num_cpus = true, .num_cpus = 1 },
                                  { .has_ram_mb = true, .ram_mb = 1 },
                                  { .has_disk_mb = true, .disk_mb = 1 } };
    char *data = xmalloc(n);
    memset(data, 'x', n);
    struct api_executor_config executor = { .name = STR("shell"), .data.str = { data, (uint32_t)n } };
    struct api_identity owner = { .user = STR("user") };
    struct api_task_config config = { .job = &key,
                                      .owner = &owner,
                                      .has_is_service = true,
                                      .is_service = true,
                                      .has_resources = true,
                                      .n_resources = 3,
                                      .resources = res,
                                      .executor_config = &executor };
    struct api_job_configuration job = {
        .key = &key, .owner = &owner, .has_instance_count = true, .instance_count = 1, .task_config = &config
    };
    const struct api_response *resp = rig_call(r, "createJob", &(struct api_create_job_args){ .description = &job });
    if (!resp) resp = rig_finish(r);
    assert_string_equal(rig_answer(r, resp), "OK");
    struct api_job_update_settings settings = { .has_update_group_size = true, .update_group_size = 1 };
    struct api_job_update_request q = {
        .task_config = &config, .has_instance_count = true, .instance_count = 1, .settings = &settings
    };
    config.has_priority = true;
    config.priority = 1;
    struct api_start_job_update_args args = { .request = &q };
    const char *answer = rig_answer(r, rig_call(r, "startJobUpdate", &args));
    assert_non_null(strstr(answer, "INVALID_REQUEST: The update is too large to be stored: its 2 configurations"));
    assert_null(last_update(r));
    executor.data.str.n -= 1000;
    assert_string_equal(rig_answer(r, rig_call(r, "startJobUpdate", &args)), "OK");
    free(data);
}

/* ---------------- getJobUpdateDiff ---------------- */

static const char *groups(struct rig *r, const struct api_config_group *v, uint32_t n)
{
    struct buf b = { 0 };
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; k < v[i].n_instances; k++)
            buf_addf(&b, "%sp%d:%d-%d", b.len ? " " : "", v[i].config->priority, v[i].instances[k].first,
                     v[i].instances[k].last);
    const char *text = arena_str(&r->replies, (struct str){ buf_cstr(&b), (uint32_t)b.len }).p;
    buf_release(&b);
    return text;
}

static void the_difference_is_shown_by_config(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_create(r, "web", 3, SERVICE), "OK");
    const struct api_response *resp = request(r, "getJobUpdateDiff", "web", V2, 5, "");
    const struct api_get_job_update_diff_result *d = resp->result->get_job_update_diff_result;
    assert_string_equal(groups(r, d->add, d->n_add), "p2:3-4");
    assert_string_equal(groups(r, d->update, d->n_update), "p0:0-2");
    assert_string_equal(groups(r, d->remove, d->n_remove), "");
    assert_string_equal(groups(r, d->unchanged, d->n_unchanged), "");
    resp = request(r, "getJobUpdateDiff", "web", SERVICE, 1, "\"updateOnlyTheseInstances\":[{\"first\":1,\"last\":1}]");
    d = resp->result->get_job_update_diff_result;
    assert_int_equal(d->n_add, 0);
    assert_string_equal(groups(r, d->remove, d->n_remove), "p0:1-1");
    assert_string_equal(groups(r, d->unchanged, d->n_unchanged), "p0:0-0 p0:2-2");
}

/* ---------------- queries ---------------- */

static uint32_t summaries(struct rig *r, const char *query)
{
    char json[400];
    snprintf(json, sizeof(json), "{\"jobUpdateQuery\":{%s}}", query);
    const struct api_response *resp = rig_call_json(r, "getJobUpdateSummaries", json);
    assert_int_equal(resp->response_code, API_RESPONSE_CODE_OK);
    return resp->result->get_job_update_summaries_result->n_update_summaries;
}

static void updates_are_listed_in_pages(void **state)
{
    struct rig *r = *state;
    static const char *const jobs[] = { "a", "b", "c" };
    for (int i = 0; i < 3; i++, r->now_ms++) assert_string_equal(start(r, jobs[i], SERVICE, 1, GROUP), "OK");
    assert_int_equal(summaries(r, ""), 3);
    assert_int_equal(summaries(r, "\"role\":\"role\",\"user\":\"UNSECURE\",\"offset\":1"), 2);
    assert_int_equal(summaries(r, "\"role\":\"other\""), 0);
    assert_int_equal(summaries(r, "\"user\":\"nobody\""), 0);
    assert_int_equal(summaries(r, "\"offset\":5,\"limit\":1"), 0);
    assert_int_equal(summaries(r, "\"limit\":2"), 2);
    assert_int_equal(summaries(r, "\"updateStatuses\":[\"ROLLED_FORWARD\"]"), 0);
    assert_int_equal(summaries(r, "\"key\":{}"), 0);
    assert_string_equal(
        rig_answer(r, rig_call_json(r, "getJobUpdateSummaries", "{\"jobUpdateQuery\":{\"offset\":-1}}")), "ERROR: -1");

    const struct api_response *resp = rig_call_json(r, "getJobUpdateDetails", "{\"query\":{\"limit\":1}}");
    const struct api_get_job_update_details_result *d = resp->result->get_job_update_details_result;
    assert_null(d->details);
    assert_true(str_eq(d->details_list[0].update->summary->key->job->name, STR("c"))); /* the latest first */
    assert_int_equal(d->details_list[0].n_update_events, 1);
}

static void details_by_key(void **state)
{
    struct rig *r = *state;
    assert_string_equal(start(r, "a", SERVICE, 1, GROUP), "OK");
    struct api_get_job_update_details_args args = { .key = last_update(r)->update->summary->key };
    const struct api_response *resp = rig_call(r, "getJobUpdateDetails", &args);
    assert_string_equal(rig_answer(r, resp), "OK: The key argument is deprecated, use the query argument instead");
    assert_false(resp->result->get_job_update_details_result->has_details_list);
    assert_non_null(resp->result->get_job_update_details_result->details->update);
    const char *json = "{\"key\":{\"job\":{\"role\":\"r\",\"environment\":\"e\",\"name\":\"n\"},\"id\":\"i\"}}";
    assert_string_equal(rig_answer(r, rig_call_json(r, "getJobUpdateDetails", json)),
                        "INVALID_REQUEST: Invalid update: IJobUpdateKey{job=IJobKey{role=r, environment=e, name=n}, "
                        "id=i}");
}

/* A large answer shows the store's own memory. What happens next must not change it. */
static void a_large_answer_stays_as_it_is(void **state)
{
    struct rig *r = *state;
    char more[1000], data[600];
    memset(data, 'm', sizeof(data) - 1);
    data[sizeof(data) - 1] = 0;
    snprintf(more, sizeof(more), "%s,\"metadata\":[{\"key\":\"k\",\"value\":\"%s\"}]", SERVICE, data);
    for (int i = 0; i < 300; i++) {
        char name[20];
        snprintf(name, sizeof(name), "job%d", i);
        assert_string_equal(start(r, name, more, 1, GROUP), "OK");
    }
    struct sched_event ev = { .type = EV_COMMAND, .mono_ms = r->now_ms, .wall_ms = r->now_ms };
    struct api_job_update_query q = { 0 };
    struct api_get_job_update_details_args args = { .query = &q };
    ev.command.method = rig_method("getJobUpdateDetails");
    ev.command.args = &args;
    struct sched_update u = { 0 };
    sched_step(r->s, &ev, &u);
    assert_non_null(u.image);
    const struct api_response *resp = u.effects[0].reply.response;
    struct buf before = { 0 }, after = { 0 };
    assert_int_equal(tbinary_write(&before, &api_response_desc, resp), 0);
    r->now_ms += 40 * 86400000LL;
    while (last_update(r)) {
        const struct api_job_update_key *key = last_update(r)->update->summary->key;
        struct api_remove_job_updates remove = { .n_keys = 1, .keys = (struct api_job_update_key *)key };
        struct api_job_update_event e = { .has_status = true, .status = API_JOB_UPDATE_STATUS_ABORTED };
        struct api_save_job_update_event save = { .event = &e, .key = (struct api_job_update_key *)key };
        struct store *s = (struct store *)sched_store(r->s);
        assert_int_equal(store_apply(s, &(struct api_op){ .save_job_update_event = &save }), 0);
        assert_int_equal(store_apply(s, &(struct api_op){ .remove_job_update = &remove }), 0);
    }
    assert_int_equal(tbinary_write(&after, &api_response_desc, resp), 0);
    assert_int_equal(before.len, after.len);
    assert_memory_equal(before.data, after.data, after.len);
    buf_release(&before);
    buf_release(&after);
    sched_update_release(&u);
}

/* ---------------- history ---------------- */

enum { DAY = 86400000 };

/* An update of the job that began and ended at these times. */
static void past_update(struct rig *r, const char *job, const char *id, int64_t began_ms, bool ended)
{
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = str_c(job) };
    struct api_job_update_key update_key = { &key, str_c(id) };
    struct api_range range = { true, 0, true, 0 };
    struct api_task_config config = { .job = &key };
    struct api_instance_task_config desired = { &config, true, 1, &range };
    struct api_job_update_settings settings = { 0 };
    struct api_job_update_instructions in = { .desired_state = &desired, .settings = &settings };
    struct api_job_update_summary summary = { .key = &update_key, .user = STR("me") };
    struct api_job_update update = { &summary, &in };
    struct api_save_job_update save = { .job_update = &update };
    rig_replay(r, &(struct api_op){ .save_job_update = &save });
    int64_t now = r->now_ms;
    r->now_ms = began_ms;
    apply_event(r, &update_key, API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED); /* nothing happens to it */
    if (ended) apply_event(r, &update_key, API_JOB_UPDATE_STATUS_ROLLED_FORWARD);
    r->now_ms = now;
}

static const char *update_ids(struct rig *r)
{
    struct buf b = { 0 };
    for (const struct api_job_update_details *d = NULL; (d = store_next_update(sched_store(r->s), d));)
        buf_addf(&b, "%s%.*s", b.len ? " " : "", STR_ARG(d->update->summary->key->id));
    const char *text = arena_str(&r->replies, (struct str){ buf_cstr(&b), (uint32_t)b.len }).p;
    buf_release(&b);
    return text;
}

static void old_updates_are_removed(void **state)
{
    (void)state;
    struct rig r;
    struct sched_config c;
    rig_defaults(&c);
    c.job_update_history_per_job_threshold = 2;
    rig_init(&r, &c);
    assert_string_equal(rig_create(&r, "web", 1, SERVICE), "OK");
    rig_fail_over(&r, 0);
    int64_t now = r.now_ms;
    past_update(&r, "web", "old", now - 31LL * DAY, true);
    past_update(&r, "web", "old-active", now - 31LL * DAY, false);
    past_update(&r, "web", "4", now - 4, true); /* stored in no order, as Java Aurora does */
    past_update(&r, "web", "1", now - 7, true);
    past_update(&r, "web", "3", now - 5, true);
    past_update(&r, "web", "2", now - 6, true);
    past_update(&r, "gone", "orphan", now, true);
    past_update(&r, "gone", "orphan-active", now, false);
    rig_lead(&r);
    rig_run(&r, 15 * 60000 - 1);
    assert_string_equal(update_ids(&r), "old old-active 4 1 3 2 orphan orphan-active");
    rig_run(&r, 1);
    assert_string_equal(update_ids(&r), "old-active 4 3 orphan-active");
    assert_int_equal(store_hash(sched_store(r.s)), store_hash(r.mirror)); /* the log has it */
    assert_int_equal(stat_get(stats_int(r.stats, "job_updates_pruned")), 4);
    assert_int_equal(stat_get(stats_int(r.stats, "mem_storage_update_size")), 4);
    rig_release(&r);
}

static void pruning_takes_several_steps(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    for (int i = 0; i < 3000; i++) {
        char job[20], id[20];
        snprintf(job, sizeof(job), "job%d", i / 2);
        snprintf(id, sizeof(id), "u%d", i);
        past_update(&r, job, id, r.now_ms, i % 2);
    }
    rig_lead(&r);
    rig_run(&r, 16 * 60000);
    uint32_t n = 0;
    for (const struct api_job_update_details *d = NULL; (d = store_next_update(sched_store(r.s), d));) n++;
    assert_int_equal(n, 1500);
    rig_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(settings_are_checked_in_order),
        RIG_TEST(ranges_must_be_in_order),
        RIG_TEST(absent_arguments),
        RIG_TEST(the_message_has_a_limit),
        RIG_TEST(an_update_is_stored_with_what_it_replaces),
        RIG_TEST(only_one_update_is_active),
        RIG_TEST(an_update_waits_for_a_kill_in_progress),
        RIG_TEST(an_update_that_is_too_large_changes_nothing),
        RIG_TEST(the_difference_is_shown_by_config),
        RIG_TEST(updates_are_listed_in_pages),
        RIG_TEST(details_by_key),
        RIG_TEST(a_large_answer_stays_as_it_is),
        cmocka_unit_test(old_updates_are_removed),
        cmocka_unit_test(pruning_takes_several_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
