/* Maintenance of hosts: the commands, and how hosts are drained. */
#include "core/base/limits.h"
#include "core/base/stats.h"
#include "core/sched/sched_impl.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

/* "host-a:DRAINING host-b:NONE" of any of the answers; otherwise the error. */
static const char *statuses(struct rig *r, const struct api_response *resp)
{
    const struct api_result *res = resp->result;
    if (!res) return rig_answer(r, resp);
    const struct api_host_status *v = res->start_maintenance_result    ? res->start_maintenance_result->statuses
                                      : res->drain_hosts_result        ? res->drain_hosts_result->statuses
                                      : res->maintenance_status_result ? res->maintenance_status_result->statuses
                                                                       : res->end_maintenance_result->statuses;
    uint32_t n = res->start_maintenance_result    ? res->start_maintenance_result->n_statuses
                 : res->drain_hosts_result        ? res->drain_hosts_result->n_statuses
                 : res->maintenance_status_result ? res->maintenance_status_result->n_statuses
                                                  : res->end_maintenance_result->n_statuses;
    struct buf b = { 0 };
    for (uint32_t i = 0; i < n; i++)
        buf_addf(&b, "%s%.*s:%s", i ? " " : "", STR_ARG(v[i].host),
                 tenum_name(&api_maintenance_mode_enum, (int32_t)v[i].mode));
    const char *text = arena_str(&r->replies, (struct str){ buf_cstr(&b), (uint32_t)b.len }).p;
    buf_release(&b);
    return text;
}

/* hosts: a JSON array. more: further arguments. */
static const char *call(struct rig *r, const char *method, const char *hosts, const char *more)
{
    char json[512];
    (void)snprintf(json, sizeof(json), "{\"hosts\":{\"hostNames\":%s}%s}", hosts, more);
    return statuses(r, rig_call_json(r, method, json));
}

static const char *mode(struct rig *r, const char *host)
{
    const struct api_host_attributes *h = store_host(sched_store(r->s), str_c(host));
    return h ? tenum_name(&api_maintenance_mode_enum, (int32_t)h->mode) : "unknown";
}

/* Runs n tasks of a new service on the agents a and b in turn, for 10 minutes so far. They are t0, t1, ... */
static void run_job(struct rig *r, int n, const char *more)
{
    char text[256], name[16];
    (void)snprintf(text, sizeof(text), ",\"isService\":true%s", more);
    assert_string_equal(rig_create(r, "job", n, text), "OK");
    for (int i = 0; r->launched < (uint64_t)n; i++) {
        assert_true(i < 1000);
        rig_offer(r, i % 2 ? "b" : "a", 1, 128, 64, NULL);
        rig_run(r, 2 * SECOND);
    }
    for (int i = 0; i < n; i++) {
        (void)snprintf(name, sizeof(name), "t%d", i);
        rig_status(r, name, RIG_RUNNING);
    }
    rig_run(r, 10 * MINUTE);
    rig_clear(r);
}

/* How many of the first n tasks are in the state. */
static int count(struct rig *r, int n, enum api_schedule_status status)
{
    int found = 0;
    for (int i = 0; i < n; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "t%d", i);
        const struct task *t = rig_task(r, name);
        found += t && t->status == status;
    }
    return found;
}

static void end_draining(struct rig *r, int n)
{
    for (int i = 0; i < n; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "t%d", i);
        const struct task *t = rig_task(r, name);
        if (t && t->status == API_SCHEDULE_STATUS_DRAINING) rig_status(r, name, RIG_KILLED);
    }
}

/* ---------------- the commands ---------------- */

#define POLICY(p) ",\"defaultSlaPolicy\":{" p "}"
#define ONE ",\"timeoutSecs\":3600" POLICY("\"countSlaPolicy\":{\"count\":1,\"durationSecs\":1}")

static void answers(void **state)
{
    struct rig *r = *state;
    static const char *const methods[] = { "startMaintenance", "drainHosts", "maintenanceStatus", "endMaintenance",
                                           "slaDrainHosts" };
    rig_offer(r, "a", 1, 1, 1, NULL);
    for (int i = 0; i < 5; i++) {
        assert_string_equal(rig_answer(r, rig_call_json(r, methods[i], "{}")), "ERROR: ");
        const char *more = i == 4 ? ONE : "";
        assert_string_equal(call(r, methods[i], "[]", more), "");
        assert_string_equal(call(r, methods[i], "[\"nowhere\"]", more), "");
    }
    assert_string_equal(call(r, "maintenanceStatus", "[\"host-a\",\"nowhere\"]", ""), "host-a:NONE");
    assert_string_equal(call(r, "startMaintenance", "[\"host-a\"]", ""), "host-a:SCHEDULED");
    assert_string_equal(call(r, "slaDrainHosts", "[\"host-a\"]", ONE), "host-a:DRAINING");
    rig_run(r, 0);
    assert_string_equal(call(r, "maintenanceStatus", "[\"host-a\"]", ""), "host-a:DRAINED");
    assert_string_equal(call(r, "endMaintenance", "[\"host-a\"]", ""), "host-a:NONE");
    assert_string_equal(call(r, "drainHosts", "[\"host-a\"]", ""), "host-a:DRAINED");
}

static void incomplete_drains_are_refused(void **state)
{
    struct rig *r = *state;
    static const char *const policies[] = {
        "",
        POLICY("\"percentageSlaPolicy\":{\"durationSecs\":1}"),
        POLICY("\"percentageSlaPolicy\":{\"percentage\":1}"),
        POLICY("\"countSlaPolicy\":{\"durationSecs\":1}"),
        POLICY("\"countSlaPolicy\":{\"count\":1}"),
        POLICY("\"coordinatorSlaPolicy\":{}"),
        POLICY("\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"\"}"),
    };
    rig_offer(r, "a", 1, 1, 1, NULL);
    for (size_t i = 0; i < sizeof(policies) / sizeof(*policies); i++) {
        char more[256];
        (void)snprintf(more, sizeof(more), ",\"timeoutSecs\":60%s", policies[i]);
        assert_string_equal(call(r, "slaDrainHosts", "[\"host-a\"]", more),
                            "INVALID_REQUEST: A complete default SLA policy is required.");
    }
    assert_string_equal(call(r, "slaDrainHosts", "[\"host-a\"]",
                             POLICY("\"percentageSlaPolicy\":{\"percentage\":1,\"durationSecs\":1}")),
                        "INVALID_REQUEST: A timeout is required.");
    assert_string_equal(mode(r, "host-a"), "NONE");
}

/* The policy is stored for each host. */
static void long_policies_are_refused(void **state)
{
    struct rig *r = *state;
    char url[LIMIT_COORDINATOR_BYTES + 1];
    struct str host = STR("host-a");
    struct api_hosts hosts = { .has_host_names = true, .n_host_names = 1, .host_names = &host };
    struct api_coordinator_sla_policy coordinator = { .coordinator_url = { url, sizeof(url) - 1 } };
    struct api_sla_policy policy = { .coordinator_sla_policy = &coordinator };
    struct api_sla_drain_hosts_args args = {
        .hosts = &hosts, .default_sla_policy = &policy, .has_timeout_secs = true, .timeout_secs = 60
    };
    memset(url, 'u', sizeof(url));
    rig_offer(r, "a", 1, 1, 1, NULL);
    assert_string_equal(statuses(r, rig_call(r, "slaDrainHosts", &args)), "host-a:DRAINING");
    coordinator.coordinator_url.n++;
    assert_string_equal(statuses(r, rig_call(r, "slaDrainHosts", &args)),
                        "INVALID_REQUEST: The default SLA policy is too long.");
}

/* ---------------- draining ---------------- */

static void tasks_move_to_other_hosts(void **state)
{
    struct rig *r = *state;
    run_job(r, 2, "");
    assert_string_equal(call(r, "drainHosts", "[\"host-a\"]", ""), "host-a:DRAINING");
    rig_run(r, 0);
    rig_expect(r, "kill t0\n");
    assert_string_equal(rig_tasks(r), "t0 DRAINING; t1 RUNNING");
    assert_string_equal(mode(r, "host-a"), "DRAINING");
    rig_status(r, "t0", RIG_KILLED);
    assert_string_equal(mode(r, "host-a"), "DRAINED");
    assert_null(store_maintenance(sched_store(r->s), STR("host-a")));
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 RUNNING; t2 PENDING");
    rig_clear(r);
    rig_offer(r, "a", 1, 128, 64, NULL);
    rig_run(r, MINUTE);
    rig_expect(r, "");
    assert_string_equal(call(r, "endMaintenance", "[\"host-a\"]", ""), "host-a:NONE");
    rig_run(r, MINUTE);
    rig_expect(r, "launch a: t2\n");
}

/* An agent that never answers: the task is given up after the timeout for transient states. */
static void agents_vanish(void **state)
{
    struct rig *r = *state;
    run_job(r, 1, "");
    call(r, "drainHosts", "[\"host-a\"]", "");
    rig_run(r, 6 * MINUTE);
    assert_string_equal(rig_events(r, "t0"), "PENDING ASSIGNED RUNNING DRAINING LOST");
    assert_string_equal(mode(r, "host-a"), "DRAINED");
}

/* Tasks that end by themselves count, too. */
static void tasks_fail(void **state)
{
    struct rig *r = *state;
    run_job(r, 1, "");
    call(r, "slaDrainHosts", "[\"host-a\"]",
         ",\"evenIfBlocked\":true,\"timeoutSecs\":3600" POLICY(
             "\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"http://127.0.0.1:1/\"}"));
    rig_run(r, MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    rig_status(r, "t0", RIG_FAILED);
    assert_string_equal(mode(r, "host-a"), "DRAINED");
}

static void other_modes_stop_a_drain(void **state)
{
    struct rig *r = *state;
    run_job(r, 1, "");
    static const char *const methods[] = { "startMaintenance", "endMaintenance" };
    for (int i = 0; i < 2; i++) {
        call(r, "drainHosts", "[\"host-a\"]", "");
        call(r, methods[i], "[\"host-a\"]", "");
        rig_run(r, 10 * MINUTE);
        assert_string_equal(rig_tasks(r), "t0 RUNNING");
    }
}

/* ---------------- SLA policies ---------------- */

static int set_up_sla(void **state)
{
    struct sched_config c;
    rig_defaults(&c);
    c.sla_aware_kill_non_prod = true;
    c.transient_task_state_timeout = 60 * MINUTE;
    rig_init(*state = xcalloc(1, sizeof(struct rig)), &c);
    return 0;
}

#define COUNT_18 ",\"slaPolicy\":{\"countSlaPolicy\":{\"count\":18,\"durationSecs\":300}}"
/* The agents are full, and these tests are about policies. */
#define SLA_DRAIN(timeout)                                                                                             \
    ",\"evenIfBlocked\":true,\"timeoutSecs\":" timeout POLICY("\"countSlaPolicy\":{\"count\":17,\"durationSecs\":"     \
                                                              "300}")

/* 20 tasks, 10 of them on each of two hosts. */
static void drains_respect_policies(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, COUNT_18);
    assert_string_equal(call(r, "slaDrainHosts", "[\"host-a\",\"host-b\"]", SLA_DRAIN("3600")),
                        "host-a:DRAINING host-b:DRAINING");
    rig_run(r, 5 * MINUTE);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 2);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_RUNNING), 18);
    end_draining(r, 20);
    rig_run(r, 5 * MINUTE);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_RUNNING), 18); /* their successors are pending */
}

static void the_default_policy_counts_for_other_tasks(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, "");
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("3600"));
    rig_run(r, 5 * MINUTE);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 3);
}

static void the_deadline_ends_all_policies(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, COUNT_18);
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("90"));
    rig_run(r, 90 * SECOND - 1);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 2);
    rig_run(r, 1);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 10);
    end_draining(r, 20);
    assert_string_equal(mode(r, "host-a"), "DRAINED");
}

static void timeouts_can_be_extreme(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, COUNT_18);
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("9223372036854775807"));
    rig_run(r, 60 * MINUTE);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_RUNNING), 18);
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("-9223372036854775808"));
    rig_run(r, 0);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_RUNNING), 10);
}

static void a_new_request_counts_at_once(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, COUNT_18);
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("3600"));
    rig_run(r, 10 * SECOND);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 2);
    call(r, "drainHosts", "[\"host-a\"]", "");
    rig_run(r, 0);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 10);
}

/* ---------------- announced by Mesos ---------------- */

static void inverse_offer(struct rig *r, struct str host, int64_t in_ms)
{
    struct inverse_offer v[] = { { { 0 }, 0 }, { host, r->now_ms + in_ms } };
    rig_step(r, &(struct sched_event){ .type = EV_INVERSE_OFFERS, .inverse_offers = { v, 2 } });
}

static void announced_maintenance_moves_tasks(void **state)
{
    struct rig *r = *state;
    run_job(r, 2, "");
    int64_t threshold = r->config.unavailability_threshold;
    rig_offer(r, "c", 1, 128, 64, NULL);
    inverse_offer(r, STR("nowhere"), 0);
    inverse_offer(r, STR("host-a"), threshold);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 RUNNING");
    inverse_offer(r, STR("host-a"), threshold - 1);
    inverse_offer(r, STR("host-a"), threshold - 1); /* they are repeated */
    assert_string_equal(rig_tasks(r), "t0 DRAINING; t1 RUNNING");
    assert_string_equal(mode(r, "host-a"), "NONE");
}

/* ---------------- a change of the leader ---------------- */

static void lead_again(struct rig *r)
{
    rig_step(r, &(struct sched_event){ .type = EV_LEADING });
    rig_step(r, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), false } });
}

static void a_drain_survives_a_fail_over(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, COUNT_18);
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("300"));
    rig_fail_over(r, 100 * SECOND);
    lead_again(r);
    rig_run(r, 199 * SECOND);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 2);
    rig_run(r, SECOND);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_DRAINING), 10);
    end_draining(r, 20);
    assert_string_equal(mode(r, "host-a"), "DRAINED");
    rig_fail_over(r, 0);
    lead_again(r);
    assert_string_equal(mode(r, "host-a"), "DRAINED");
}

/* All tasks ended, but the leader did not live to see it. */
static void hosts_without_tasks_are_drained_by_the_next_leader(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "a", 1, 1, 1, NULL);
    call(r, "slaDrainHosts", "[\"host-a\"]", ONE);
    rig_fail_over(r, 0);
    lead_again(r);
    rig_run(r, 0);
    assert_string_equal(mode(r, "host-a"), "DRAINED");
}

/* The clock of the last leader was ahead by an hour, or behind. */
static void clocks_differ(void **state)
{
    struct rig *r = *state;
    run_job(r, 20, COUNT_18);
    r->clock_set_ms = 60 * MINUTE;
    call(r, "slaDrainHosts", "[\"host-a\"]", SLA_DRAIN("300"));
    r->clock_set_ms = 0;
    rig_fail_over(r, 0);
    lead_again(r);
    rig_run(r, 299 * SECOND);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_RUNNING), 18);
    rig_run(r, SECOND);
    assert_int_equal(count(r, 20, API_SCHEDULE_STATUS_RUNNING), 10);
}

/* A state that only damage explains: the tasks are left alone. */
static void the_request_is_missing(void **state)
{
    struct rig r;
    (void)state;
    rig_init(&r, NULL);
    run_job(&r, 1, "");
    call(&r, "slaDrainHosts", "[\"host-a\"]", ONE);
    rig_fail_over(&r, 0);
    struct api_remove_host_maintenance_request op = { .host = STR("host-a") };
    rig_replay(&r, &(struct api_op){ .remove_host_maintenance_request = &op });
    lead_again(&r);
    rig_run(&r, 90 * SECOND);
    assert_string_equal(rig_tasks(&r), "t0 RUNNING");
    assert_int_equal(stat_get(stats_int(r.stats, "missing_maintenance_request")), 2);
    rig_release(&r);
}

/* ---------------- large clusters ---------------- */

enum { HOSTS = 10000, TASKS = 5000 };

static void replay_host(struct rig *r, int i)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "host-%d.example", i);
    struct api_host_attributes h = {
        .host = str_c(name), .has_mode = true, .mode = API_MAINTENANCE_MODE_NONE, .slave_id = str_c(name)
    };
    struct api_save_host_attributes op = { .host_attributes = &h };
    rig_replay(r, &(struct api_op){ .save_host_attributes = &op });
}

/* Tasks that run on the first host. */
static void replay_task(struct rig *r, int i)
{
    char id[32];
    (void)snprintf(id, sizeof(id), "task-%d", i);
    struct api_job_key key = { .role = STR("role"), .environment = STR("prod"), .name = STR("job") };
    struct api_task_config config = { .job = &key, .has_is_service = true, .is_service = true };
    struct api_assigned_task assigned = { .task_id = str_c(id),
                                          .slave_id = STR("host-0.example"),
                                          .slave_host = STR("host-0.example"),
                                          .task = &config,
                                          .has_instance_id = true,
                                          .instance_id = i };
    struct api_task_event event = {
        .has_timestamp = true, .timestamp = r->now_ms, .has_status = true, .status = API_SCHEDULE_STATUS_RUNNING
    };
    struct api_scheduled_task task = { .assigned_task = &assigned,
                                       .has_status = true,
                                       .status = API_SCHEDULE_STATUS_RUNNING,
                                       .has_task_events = true,
                                       .n_task_events = 1,
                                       .task_events = &event };
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &task };
    rig_replay(r, &(struct api_op){ .save_tasks = &save });
}

static uint32_t hosts_in(struct rig *r, const struct api_drain_hosts_result *res, enum api_maintenance_mode m)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < res->n_statuses; i++) {
        assert_int_equal(store_host(sched_store(r->s), res->statuses[i].host)->mode, res->statuses[i].mode);
        n += res->statuses[i].mode == m;
    }
    return n;
}

/* The rig fails a step that does too much at once. */
static void a_whole_cluster_is_drained(void **state)
{
    (void)state;
    struct rig r;
    rig_init_follower(&r, NULL);
    for (int i = 0; i < HOSTS; i++) replay_host(&r, i);
    for (int i = 0; i < TASKS; i++) replay_task(&r, i);
    rig_lead(&r);
    struct arena a = { 0 };
    struct api_hosts hosts = { .has_host_names = true,
                               .n_host_names = HOSTS,
                               .host_names = ARENA_ARRAY(&a, struct str, HOSTS) };
    for (int i = 0; i < HOSTS; i++) hosts.host_names[i] = arena_strf(&a, "host-%d.example", i);
    r.config_bytes = HOSTS * 50; /* a step may sort the hosts of the request, and copy the answer */
    assert_null(rig_call(&r, "drainHosts", &(struct api_drain_hosts_args){ .hosts = &hosts }));
    const struct api_drain_hosts_result *res = rig_finish(&r)->result->drain_hosts_result;
    r.config_bytes = 0;
    assert_int_equal(res->n_statuses, HOSTS);
    assert_int_equal(hosts_in(&r, res, API_MAINTENANCE_MODE_DRAINED), HOSTS - 1);
    rig_run(&r, SECOND);
    assert_int_equal(store_status_count(sched_store(r.s), API_SCHEDULE_STATUS_DRAINING), TASKS);
    arena_release(&a);
    rig_release(&r);
}

/* All tasks are too young for the policy, which each check finds out anew. */
static void checks_of_a_large_job_are_spread(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.sla_aware_kill_non_prod = true;
    struct rig r;
    rig_init_follower(&r, &c);
    replay_host(&r, 0);
    for (int i = 0; i < TASKS; i++) replay_task(&r, i);
    rig_lead(&r);
    call(&r, "slaDrainHosts", "[\"host-0.example\"]",
         ",\"evenIfBlocked\":true,\"timeoutSecs\":3600" POLICY(
             "\"countSlaPolicy\":{\"count\":2500,\"durationSecs\":600}"));
    rig_run(&r, 10 * SECOND);
    assert_int_equal(store_status_count(sched_store(r.s), API_SCHEDULE_STATUS_DRAINING), 0);
    rig_run(&r, 11 * MINUTE);
    assert_int_equal(store_status_count(sched_store(r.s), API_SCHEDULE_STATUS_RUNNING), 2500);
    rig_release(&r);
}

int main(void)
{
#define SLA_TEST(f) cmocka_unit_test_setup_teardown(f, set_up_sla, rig_tear_down)
    const struct CMUnitTest tests[] = {
        RIG_TEST(answers),
        RIG_TEST(incomplete_drains_are_refused),
        RIG_TEST(long_policies_are_refused),
        RIG_TEST(tasks_move_to_other_hosts),
        RIG_TEST(agents_vanish),
        RIG_TEST(tasks_fail),
        RIG_TEST(other_modes_stop_a_drain),
        SLA_TEST(drains_respect_policies),
        SLA_TEST(the_default_policy_counts_for_other_tasks),
        SLA_TEST(the_deadline_ends_all_policies),
        SLA_TEST(timeouts_can_be_extreme),
        SLA_TEST(a_new_request_counts_at_once),
        RIG_TEST(announced_maintenance_moves_tasks),
        SLA_TEST(a_drain_survives_a_fail_over),
        RIG_TEST(hosts_without_tasks_are_drained_by_the_next_leader),
        SLA_TEST(clocks_differ),
        cmocka_unit_test(the_request_is_missing),
        cmocka_unit_test(a_whole_cluster_is_drained),
        cmocka_unit_test(checks_of_a_large_job_are_spread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
