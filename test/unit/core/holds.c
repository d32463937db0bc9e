/* Who gets the room of an instance that is between two tasks, and the verdicts of core/placement/fit. */
#include "core/launch/agent_facts.h"
#include "core/placement/fit/holds.h"
#include "core/placement/fit/room_wait.h"
#include "core/placement/offers/resources.h"
#include "core/placement/placement.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

#define JOB "\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}"
#define SERVICE ",\"isService\":true"
#define PREFERRED ",\"tier\":\"preferred\""
#define CPUS(n) ",\"resources\":[{\"numCpus\":" #n "},{\"ramMb\":100},{\"diskMb\":10}]"
#define HOST_A "{\"hosts\":{\"hostNames\":[\"host-a\"]}}"

static void offer(struct rig *r, const char *agent, int cpus)
{
    rig_offer(r, agent, cpus, 1000, 1000, NULL);
    rig_run(r, SECOND / 2);
}

/* t0, the instance of the service j, fills agent a. */
static int set_up(void **state)
{
    struct sched_config c;
    rig_defaults(&c);
    c.enable_update_affinity = true;
    c.transient_task_state_timeout = 60 * MINUTE;
    struct rig *r = *state = xcalloc(1, sizeof(*r));
    rig_init(r, &c);
    rig_call_json(
        r, "setQuota",
        "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":99},{\"ramMb\":9999},{\"diskMb\":999}]}}");
    rig_create(r, "j", 1, SERVICE);
    offer(r, "a", 1);
    rig_status(r, "t0", RIG_RUNNING);
    rig_run(r, 10 * SECOND);
    return 0;
}

static int64_t stat(struct rig *r, const char *name)
{
    return stat_get(stats_int(r->stats, name));
}

static const char *agent_of(struct rig *r, const char *task)
{
    struct str id = rig_task(r, task)->slave_id;
    return id.p ? id.p : "none";
}

static void restart(struct rig *r)
{
    rig_call_json(r, "restartShards", "{" JOB ",\"shardIds\":[0]}");
}

static void sla_drain(struct rig *r, const char *host)
{
    char arguments[200];
    (void)snprintf(arguments, sizeof(arguments),
                   "{\"hosts\":{\"hostNames\":[\"%s\"]},\"timeoutSecs\":3600,"
                   "\"defaultSlaPolicy\":{\"countSlaPolicy\":{\"count\":1,\"durationSecs\":1}}}",
                   host);
    assert_string_equal(rig_answer(r, rig_call_json(r, "slaDrainHosts", arguments)), "OK");
    rig_run(r, SECOND);
}

static void fail_over(struct rig *r)
{
    rig_fail_over(r, SECOND);
    rig_lead(r);
}

/* ---------------- places ---------------- */

static void a_restarted_instance_comes_before_waiting_tasks_of_any_job(void **state)
{
    struct rig *r = *state;
    rig_create(r, "equal", 1, "");
    rig_create(r, "important", 1, PREFERRED);
    rig_call_json(r, "addInstances",
                  "{\"key\":{\"jobKey\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"},\"instanceId\":0},"
                  "\"count\":1}");
    rig_run(r, MINUTE);
    restart(r);
    rig_status(r, "t0", RIG_KILLED);
    offer(r, "a", 1);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 PENDING; t2 PENDING; t3 PENDING; t4 ASSIGNED");
}

static void the_offer_may_come_before_the_status_and_to_a_new_leader(void **state)
{
    struct rig *r = *state;
    rig_create(r, "other", 1, "");
    restart(r);
    fail_over(r);
    rig_run(r, MINUTE);
    offer(r, "a", 1);
    rig_status(r, "t0", RIG_KILLED);
    rig_run(r, 3 * SECOND);
    assert_string_equal(agent_of(r, "t2"), "a");
}

static void a_new_leader_holds_the_room_that_the_stop_names(void **state)
{
    struct rig *r = *state;
    offer(r, "b", 1);
    sla_drain(r, "host-a");
    rig_create(r, "other", 1, "");
    assert_string_equal(rig_tasks(r), "t0 DRAINING; t1 PENDING");

    fail_over(r);
    offer(r, "c", 1);
    offer(r, "b", 1);
    rig_run(r, MINUTE);
    assert_string_equal(agent_of(r, "t1"), "c");
    rig_status(r, "t0", RIG_KILLED);
    rig_run(r, SECOND);
    assert_string_equal(agent_of(r, "t2"), "b");
}

/* The successor was promised the room of a task that has yet to be removed. */
static void a_successor_from_another_host_leaves_an_instance_its_place(void **state)
{
    struct rig *r = *state;
    rig_create(r, "moving", 1, SERVICE);
    offer(r, "b", 1);
    rig_status(r, "t1", RIG_RUNNING);
    struct fit_answer room = { .verdict = FIT_YES, .agent = fit_agent_of_task(r->s, rig_task(r, "t0")) };
    hold_take(r->s, rig_task(r, "t1")->config, 0, &room);
    rig_call_json(r, "drainHosts", "{\"hosts\":{\"hostNames\":[\"host-b\"]}}");
    rig_status(r, "t0", RIG_LOST);
    rig_status(r, "t1", RIG_KILLED);
    rig_offer(r, "a", 1, 1000, 1000, NULL);
    rig_run(r, 5 * SECOND);
    assert_string_equal(rig_tasks(r), "t0 LOST; t1 KILLED; t2 ASSIGNED; t3 PENDING");
}

static void a_lost_instance_gets_its_agent_back(void **state)
{
    struct rig *r = *state;
    rig_create(r, "other", 1, "");
    rig_status(r, "t0", RIG_LOST);
    rig_run(r, 10 * MINUTE);
    offer(r, "a", 1);
    assert_string_equal(agent_of(r, "t2"), "a");
}

static void a_new_agent_of_a_host_raises_the_question_after_a_pause(void **state)
{
    struct rig *r = *state;
    struct offer o = { .id = STR("o"), .agent_id = STR("new"), .hostname = STR("host-a"), .unavailable_from_ms = -1 };
    fail_over(r);
    rig_clear(r);
    rig_step(r, &(struct sched_event){ .type = EV_OFFERS, .offers = { &o, 1 } });
    rig_run(r, 2 * SECOND);
    rig_expect(r, "");
    rig_run(r, 2 * SECOND);
    rig_expect(r, "reconcile t0\n");
}

static void ignore_turn(struct sched *s, struct room_wait *w, bool has_new_status)
{
    (void)s;
    (void)w;
    (void)has_new_status;
}

static void no_room_is_promised_of_an_offer_that_is_in_question(void **state)
{
    struct rig *r = *state;
    fail_over(r);

    /* The host of t0 has another agent. */
    struct offer_resource resources[] = { { .kind = RES_CPUS, .amount = MILLI },
                                          { .kind = RES_RAM_MB, .index = 1, .amount = 1000 * (milli)MILLI },
                                          { .kind = RES_DISK_MB, .index = 2, .amount = 1000 * (milli)MILLI } };
    struct offer o = { .id = STR("o"), .agent_id = STR("new"), .hostname = STR("host-a"), .unavailable_from_ms = -1 };
    o.resources = resources;
    o.n_resources = 3;
    rig_step(r, &(struct sched_event){ .type = EV_OFFERS, .offers = { &o, 1 } });

    struct room_wait wait = { 0 };
    struct room_request request = { .config = rig_task(r, "t0")->config, .instance = 1, .on_turn = ignore_turn };
    (void)room_wait_ask(r->s, &wait, &request);
    rig_run(r, SECOND);
    enum room_status status = wait.status;
    room_wait_end(r->s, &wait);
    assert_int_equal(status, ROOM_COMING);
}

/* The instance crashes twice, so that t2 is throttled. */
static void throttle(struct rig *r)
{
    rig_status(r, "t0", RIG_FAILED);
    offer(r, "a", 1);
    rig_status(r, "t1", RIG_RUNNING);
    rig_status(r, "t1", RIG_FAILED);
}

static void a_throttled_instance_lends_its_place(void **state)
{
    struct rig *r = *state;
    throttle(r);
    rig_create(r, "equal", 1, "");
    offer(r, "a", 1);
    assert_string_equal(rig_tasks(r), "t0 FAILED; t1 FAILED; t2 THROTTLED; t3 ASSIGNED");
}

static void the_last_instance_of_a_service_lends_no_place_to_a_service(void **state)
{
    struct rig *r = *state;
    throttle(r);
    rig_create(r, "preview", 1, SERVICE);
    offer(r, "a", 1);
    assert_string_equal(rig_tasks(r), "t0 FAILED; t1 FAILED; t2 THROTTLED; t3 PENDING");

    fail_over(r);
    offer(r, "a", 1);
    rig_run(r, 45 * SECOND);
    assert_string_equal(agent_of(r, "t2"), "a");
    assert_string_equal(agent_of(r, "t3"), "none");
}

static void a_kill_gives_the_place_up(void **state)
{
    struct rig *r = *state;
    rig_create(r, "other", 1, "");
    restart(r);
    offer(r, "a", 1);
    assert_int_equal(r->launched, 1);
    rig_call_json(r, "killTasks", "{" JOB "}");
    rig_run(r, 10);
    assert_int_equal(r->launched, 2);
}

/* ---------------- preemption ---------------- */

/* t2 preempts t0. It could also preempt t1, on agent b. */
static void preempt(struct rig *r)
{
    rig_create(r, "second", 1, ",\"priority\":1");
    offer(r, "b", 1);
    rig_status(r, "t1", RIG_RUNNING);
    rig_create(r, "important", 1, PREFERRED);
    rig_run(r, 5 * MINUTE);
    assert_string_equal(rig_tasks(r), "t0 PREEMPTING; t1 RUNNING; t2 PENDING");
}

static void a_preemptor_keeps_its_room_under_a_new_leader(void **state)
{
    struct rig *r = *state;
    preempt(r);
    fail_over(r);
    rig_create(r, "rival", 1, PREFERRED ",\"priority\":1");
    rig_run(r, SECOND);
    rig_status(r, "t0", RIG_KILLED);
    offer(r, "a", 1);
    assert_string_equal(agent_of(r, "t2"), "a");
}

static void a_preemptor_gives_up_a_lost_agent(void **state)
{
    struct rig *r = *state;
    preempt(r);
    rig_step(r, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { STR("a") } });
    rig_status(r, "t0", RIG_LOST);
    rig_run(r, SECOND);
    assert_int_equal(stat(r, "reservation_cache_size"), 0);
    rig_run(r, 2 * MINUTE);
    assert_int_equal(rig_task(r, "t1")->status, API_SCHEDULE_STATUS_PREEMPTING);
}

static void a_preemptor_gives_up_a_drained_agent(void **state)
{
    struct rig *r = *state;
    preempt(r);
    rig_call_json(r, "drainHosts", HOST_A);
    rig_run(r, MINUTE + SECOND);
    assert_int_equal(rig_task(r, "t1")->status, API_SCHEDULE_STATUS_PREEMPTING);
}

static void a_task_in_doubt_costs_no_second_victim(void **state)
{
    struct rig *r = *state;
    rig_create(r, "second", 1, "");
    rig_create(r, "peer", 1, SERVICE PREFERRED);
    offer(r, "a", 2);
    rig_status(r, "t1", RIG_RUNNING);
    rig_status(r, "t2", RIG_RUNNING);
    rig_create(r, "important", 1, PREFERRED);
    hold_in_doubt(r->s, rig_task(r, "t2"), 6 * (int64_t)MINUTE);
    rig_run(r, 7 * MINUTE);
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_PREEMPTING), 1);
}

static int32_t one_of_small(struct sched *s, const struct task *t)
{
    (void)s;
    return str_eq(task_job(t)->name, STR("small")) ? 1 : INT32_MAX;
}

static void victims_on_one_agent_share_the_budget_of_their_job(void **state)
{
    struct rig *r = *state;
    preemption_set_budget(r->s, one_of_small);
    rig_create(r, "small", 2, "");
    rig_create(r, "dearer", 1, ",\"priority\":1");
    offer(r, "b", 3);
    for (int i = 0; i < 3; i++) rig_status(r, (const char *[]){ "t1", "t2", "t3" }[i], RIG_RUNNING);
    rig_create(r, "important", 1, PREFERRED CPUS(2));
    rig_run(r, 5 * MINUTE);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 PREEMPTING; t2 RUNNING; t3 PREEMPTING; t4 PENDING");
}

/* ---------------- update affinity ---------------- */

static void replace_with_affinity(struct rig *r)
{
    restart(r);
    placement_keep_agent(r->s, task_job(rig_task(r, "t0")), 0, STR("a"));
    rig_status(r, "t0", RIG_KILLED);
}

static void the_instance_waits_for_its_agent(void **state)
{
    struct rig *r = *state;
    replace_with_affinity(r);
    offer(r, "b", 10);
    offer(r, "a", 1);
    assert_string_equal(agent_of(r, "t1"), "a");
    assert_int_equal(stat(r, "update_affinity_cache_size"), 0);
    assert_int_equal(stat(r, "update_affinity_cache_explicit_removals"), 1);
}

static void the_instance_waits_for_two_allocation_rounds_only(void **state)
{
    struct rig *r = *state;
    replace_with_affinity(r);
    offer(r, "b", 10);
    rig_run(r, 3 * SECOND / 2 - 1);
    assert_string_equal(agent_of(r, "t1"), "none");
    rig_run(r, 3);
    assert_string_equal(agent_of(r, "t1"), "b");
}

static void the_instance_does_not_return_to_a_deactivated_host(void **state)
{
    struct rig *r = *state;
    offer(r, "a", 10);
    offer(r, "b", 10);
    rig_call_json(r, "startMaintenance", HOST_A);
    replace_with_affinity(r);
    rig_run(r, 10);
    assert_string_equal(agent_of(r, "t1"), "b");
}

static void the_affinity_lasts_for_a_limited_time(void **state)
{
    struct rig *r = *state;
    restart(r);
    placement_keep_agent(r->s, task_job(rig_task(r, "t0")), 0, STR("a"));
    rig_run(r, 3 * MINUTE - 1);
    assert_int_equal(stat(r, "update_affinity_cache_size"), 1);
    rig_run(r, 2);
    assert_int_equal(stat(r, "update_affinity_cache_expiration_removals"), 1);
}

static void there_is_no_affinity_without_the_flag(void **state)
{
    struct rig *r = *state;
    r->s->config.enable_update_affinity = false;
    replace_with_affinity(r);
    offer(r, "b", 10);
    assert_string_equal(agent_of(r, "t1"), "b");
}

/* ---------------- verdicts ---------------- */

static enum fit_verdict verdict_for(struct rig *r, const char *task)
{
    rig_go_on(r);
    struct fit_question q = fit_question_for(r->s, rig_task(r, task)->config, 0);
    struct fit_answer a;
    assert_true(fit_search(r->s, &q, &(struct fit_search){ 0 }, &a));
    return a.verdict;
}

static void a_shortage_is_unknown_until_the_offers_are_in(void **state)
{
    struct rig *r = *state;
    rig_create(r, "equal", 1, "");
    rig_create(r, "large", 1, CPUS(2));
    rig_create(r, "important", 1, PREFERRED);
    fail_over(r);
    assert_int_equal(verdict_for(r, "t0"), FIT_YES);
    assert_int_equal(verdict_for(r, "t1"), FIT_UNKNOWN);
    assert_int_equal(verdict_for(r, "t2"), FIT_UNKNOWN);
    rig_run(r, 5 * SECOND);
    assert_int_equal(verdict_for(r, "t1"), FIT_NOT_NOW);
    assert_int_equal(verdict_for(r, "t2"), FIT_NEVER);
    assert_int_equal(verdict_for(r, "t3"), FIT_YES);
}

static void the_room_of_a_task_in_doubt_counts_once(void **state)
{
    struct rig *r = *state;
    rig_create(r, "large", 1, CPUS(2));
    struct api_task_config api = *rig_task(r, "t1")->config->api;
    api.job = rig_task(r, "t0")->config->api->job;
    struct config *larger = store_intern_config(r->s->store, &api);
    offer(r, "a", 1);

    struct fit_agent agent = fit_agent_of_task(r->s, rig_task(r, "t0"));
    struct fit_question q = fit_question_for(r->s, larger, 0);
    struct fit_answer a;
    assert_int_equal(fit_on_agent(r->s, &q, agent, &a), FIT_YES);
    hold_in_doubt(r->s, rig_task(r, "t0"), MINUTE);
    assert_int_equal(fit_on_agent(r->s, &q, agent, &a), FIT_NOT_NOW);
    assert_int_equal(verdict_for(r, "t0"), FIT_YES);
    config_unref(larger);
}

static void a_full_agent_is_no_place_while_its_maintenance_is_announced(void **state)
{
    struct rig *r = *state;
    rig_create(r, "important", 1, PREFERRED);
    struct inverse_offer o = { .hostname = STR("host-a"), .unavailable_from_ms = r->s->wall_ms + MINUTE };
    rig_step(r, &(struct sched_event){ .type = EV_INVERSE_OFFERS, .inverse_offers = { &o, 1 } });
    assert_int_equal(verdict_for(r, "t1"), FIT_NOT_NOW);
}

static uint32_t lacks(struct str agent_id, void *settings)
{
    (void)agent_id;
    return *(uint32_t *)settings;
}

static void a_task_waits_while_the_agent_lacks_its_image_provider(void **state)
{
    struct rig *r = *state;
    uint32_t settings = NEED_DOCKER_PROVIDER;
    placement_set_agent_lacks(r->s, lacks, &settings);
    assert_string_equal(
        rig_create(r, "image", 1, ",\"container\":{\"mesos\":{\"image\":{\"docker\":{\"name\":\"n\",\"tag\":\"t\"}}}}"),
        "OK");
    offer(r, "b", 1);
    assert_string_equal(agent_of(r, "t1"), "none");
    assert_int_equal(verdict_for(r, "t1"), FIT_NEVER);
    settings = NEED_DOCKER_CONTAINERIZER;
    rig_run(r, MINUTE);
    assert_string_equal(agent_of(r, "t1"), "b");
}

int main(void)
{
#define HOLD_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)
    const struct CMUnitTest tests[] = {
        HOLD_TEST(a_restarted_instance_comes_before_waiting_tasks_of_any_job),
        HOLD_TEST(the_offer_may_come_before_the_status_and_to_a_new_leader),
        HOLD_TEST(a_new_leader_holds_the_room_that_the_stop_names),
        HOLD_TEST(a_successor_from_another_host_leaves_an_instance_its_place),
        HOLD_TEST(a_lost_instance_gets_its_agent_back),
        HOLD_TEST(a_new_agent_of_a_host_raises_the_question_after_a_pause),
        HOLD_TEST(no_room_is_promised_of_an_offer_that_is_in_question),
        HOLD_TEST(a_throttled_instance_lends_its_place),
        HOLD_TEST(the_last_instance_of_a_service_lends_no_place_to_a_service),
        HOLD_TEST(a_kill_gives_the_place_up),
        HOLD_TEST(a_preemptor_keeps_its_room_under_a_new_leader),
        HOLD_TEST(a_preemptor_gives_up_a_lost_agent),
        HOLD_TEST(a_preemptor_gives_up_a_drained_agent),
        HOLD_TEST(a_task_in_doubt_costs_no_second_victim),
        HOLD_TEST(victims_on_one_agent_share_the_budget_of_their_job),
        HOLD_TEST(the_instance_waits_for_its_agent),
        HOLD_TEST(the_instance_waits_for_two_allocation_rounds_only),
        HOLD_TEST(the_instance_does_not_return_to_a_deactivated_host),
        HOLD_TEST(the_affinity_lasts_for_a_limited_time),
        HOLD_TEST(there_is_no_affinity_without_the_flag),
        HOLD_TEST(a_shortage_is_unknown_until_the_offers_are_in),
        HOLD_TEST(the_room_of_a_task_in_doubt_counts_once),
        HOLD_TEST(a_full_agent_is_no_place_while_its_maintenance_is_announced),
        HOLD_TEST(a_task_waits_while_the_agent_lacks_its_image_provider),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
