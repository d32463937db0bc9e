/* Preemption: who may take whose place, when, and that no task is killed for nothing. */
#include "core/base/limits.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

#define PREFERRED ",\"tier\":\"preferred\""
#define REVOCABLE ",\"tier\":\"revocable\""
#define CPUS(n) ",\"resources\":[{\"numCpus\":" #n "},{\"ramMb\":100},{\"diskMb\":10}]"

static void give_quota(struct rig *r)
{
    rig_call_json(r, "setQuota",
                  "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1e6},{\"ramMb\":1000000000},{"
                  "\"diskMb\":1000000000}]}}");
    assert_int_equal(r->reply->response_code, API_RESPONSE_CODE_OK);
}

static int set_up(void **state)
{
    struct sched_config c;
    rig_defaults(&c);
    c.initial_task_kill_retry_interval = c.transient_task_state_timeout; /* each kill in the trace is a preemption */
    rig_init(*state = xcalloc(1, sizeof(struct rig)), &c);
    give_quota(*state);
    return 0;
}

#define PREEMPTION_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)

static int64_t stat(struct rig *r, const char *name)
{
    return stat_get(stats_int(r->stats, name));
}

/* t<n> runs alone on an agent that it fills: cpus as in its config. */
static void occupy(struct rig *r, const char *agent, int cpus, const char *job, const char *more)
{
    char name[32];
    rig_clear(r);
    assert_string_equal(rig_create(r, job, 1, more), "OK");
    snprintf(name, sizeof(name), "t%u", HASH_COUNT(r->names) - 1);
    rig_offer(r, agent, cpus, 1000, 1000, NULL);
    rig_run(r, SECOND);
    assert_int_equal(rig_task(r, name)->status, API_SCHEDULE_STATUS_ASSIGNED);
    rig_status(r, name, RIG_RUNNING);
    rig_clear(r);
}

/* Launches and kills since the last call. */
static void expect(struct rig *r, const char *text)
{
    char seen[256] = "", *save = NULL;
    size_t n = 0;
    char *trace = strdup(buf_cstr(&r->trace));
    for (char *line = strtok_r(trace, "\n", &save); line; line = strtok_r(NULL, "\n", &save))
        if (*line == 'k' || *line == 'l') n += (size_t)snprintf(seen + n, sizeof(seen) - n, "%s\n", line);
    free(trace);
    rig_clear(r);
    assert_string_equal(seen, text);
}

/* ---------------- the whole way ---------------- */

static void a_preferred_task_takes_the_place_of_a_preemptible_one(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 1, "victim", "");
    rig_create(r, "j", 1, PREFERRED);
    rig_run(r, 3 * MINUTE - SECOND);
    expect(r, "");
    rig_run(r, 2 * MINUTE);
    expect(r, "kill t0\n");
    assert_string_equal(rig_tasks(r), "t0 PREEMPTING; t1 PENDING");
    const struct task *t = rig_task(r, "t0");
    char message[128];
    snprintf(message, sizeof(message), "Preempting in favor of %s", rig_id(r, "t1").p);
    assert_string_equal(t->events[t->n_events - 1].message.p, message);

    rig_status(r, "t0", RIG_KILLED);
    rig_clear(r);
    rig_run(r, SECOND);
    rig_offer(r, "a", 1, 1000, 1000, NULL);
    rig_run(r, MINUTE);
    expect(r, "launch a: t1\n"); /* not t2, the victim's successor */
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 ASSIGNED; t2 PENDING");

    assert_int_equal(stat(r, "preemptor_tasks_preempted_non_prod"), 1);
    assert_int_equal(stat(r, "preemptor_tasks_preempted_prod"), 0);
    assert_int_equal(stat(r, "preemptor_slot_search_successful_for_prod"), 1);
    assert_int_equal(stat(r, "preemptor_slot_validation_successful"), 1);
    assert_int_equal(stat(r, "preemptor_slot_validation_failed"), 0);
    assert_int_equal(stat(r, "preemptor_tasks_preempted_role/prod/victim"), 1);
    assert_int_equal(stat(r, "preemptor_task_preemptor_role/prod/j"), 1);
    assert_int_equal(stat(r, "reservation_cache_size"), 0);
    assert_int_equal(stat(r, "reservation_cache_explicit_removals"), 1);
    assert_int_equal(stat(r, "preemption_slot_cache_size"), 0);
}

/* ---------------- who preempts whom ---------------- */

static bool preempts(const char *victim, const char *pending)
{
    struct rig r;
    rig_init(&r, NULL);
    give_quota(&r);
    occupy(&r, "a", 1, "victim", victim);
    if (strstr(pending, "other-role"))
        assert_string_equal(rig_answer(&r, rig_call_json(&r, "createJob",
                                                         "{\"description\":{\"key\":{\"role\":\"x\",\"environment\":"
                                                         "\"prod\",\"name\":\"j\"},\"instanceCount\":1,\"taskConfig\":{"
                                                         "\"job\":{\"role\":\"x\",\"environment\":\"prod\",\"name\":"
                                                         "\"j\"},\"priority\":9,\"executorConfig\":{\"name\":\"shell\","
                                                         "\"data\":\"true\"},\"resources\":[{\"numCpus\":1.0},{\"ramMb"
                                                         "\":1},{\"diskMb\":1}]}}}")),
                            "OK");
    else
        assert_string_equal(rig_create(&r, "j", 1, pending), "OK");
    rig_run(&r, 10 * MINUTE);
    bool killed = rig_task(&r, "t0")->status != API_SCHEDULE_STATUS_RUNNING;
    rig_release(&r);
    return killed;
}

static void tier_role_and_priority_decide(void **state)
{
    (void)state;
    assert_true(preempts("", PREFERRED));
    assert_true(preempts(",\"priority\":9", PREFERRED));
    assert_false(preempts(PREFERRED, ""));
    assert_false(preempts(PREFERRED, ",\"priority\":9"));
    assert_false(preempts("", ""));
    assert_true(preempts("", ",\"priority\":1"));
    assert_false(preempts(",\"priority\":1", ",\"priority\":1"));
    assert_true(preempts(PREFERRED, PREFERRED ",\"priority\":1"));
    assert_false(preempts("", "other-role"));
}

static void preemption_can_be_turned_off(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.enable_preemptor = false;
    struct rig r;
    rig_init(&r, &c);
    give_quota(&r);
    occupy(&r, "a", 1, "victim", "");
    rig_create(&r, "j", 1, PREFERRED);
    rig_run(&r, 20 * MINUTE);
    expect(&r, "");
    rig_release(&r);
}

/* The search remembers agents that did not suit. */
static void an_agent_suits_again_after_its_maintenance(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.sla_aware_kill_non_prod = true;
    c.min_required_instances_for_sla_check = 1;
    c.initial_task_kill_retry_interval = c.transient_task_state_timeout;
    struct rig r;
    rig_init(&r, &c);
    give_quota(&r);
    rig_create(&r, "victim", 2, ",\"isService\":true");
    rig_offer(&r, "a", 2, 1000, 1000, NULL);
    rig_run(&r, SECOND);
    rig_status(&r, "t0", RIG_RUNNING);
    rig_status(&r, "t1", RIG_RUNNING);
    rig_clear(&r);
    rig_call_json(&r, "slaDrainHosts",
                  "{\"hosts\":{\"hostNames\":[\"host-a\"]},\"defaultSlaPolicy\":{\"countSlaPolicy\":{\"count\":1,"
                  "\"durationSecs\":99999}},\"timeoutSecs\":99999}");
    rig_create(&r, "j", 1, PREFERRED);
    rig_run(&r, 10 * MINUTE);
    expect(&r, "");
    rig_call_json(&r, "endMaintenance", "{\"hosts\":{\"hostNames\":[\"host-a\"]}}");
    rig_run(&r, 5 * MINUTE);
    expect(&r, "kill t0\n");
    rig_release(&r);
}

/* ---------------- no preemption in vain ---------------- */

static void only_as_many_as_are_needed(void **state)
{
    struct rig *r = *state;
    static const char *const sizes[] = { CPUS(1), CPUS(2), CPUS(4) };
    for (int i = 0; i < 3; i++) {
        char name[32];
        snprintf(name, sizeof(name), "v%d", i);
        rig_create(r, name, 1, sizes[i]);
    }
    rig_offer(r, "a", 7, 1000, 1000, NULL);
    rig_run(r, SECOND);
    for (int i = 0; i < 3; i++) rig_status(r, (const char *[]){ "t0", "t1", "t2" }[i], RIG_RUNNING);
    rig_clear(r);
    rig_create(r, "j", 1, PREFERRED CPUS(5)); /* 4 + 2 are the first that suffice, but 4 + 1 are cheaper */
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t2\nkill t0\n");
}

/* Cpus come first, but it is the disk that is missing. */
static void those_that_do_not_help_stay(void **state)
{
    struct rig *r = *state;
    rig_create(r, "cpus", 1, ",\"resources\":[{\"numCpus\":4},{\"ramMb\":1},{\"diskMb\":1}]");
    rig_create(r, "disk", 1, ",\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":900}]");
    rig_offer(r, "a", 6, 1000, 1000, NULL);
    rig_run(r, SECOND);
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t1", RIG_RUNNING);
    rig_clear(r);
    rig_create(r, "j", 1, PREFERRED ",\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":500}]");
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t1\n");
}

static void not_if_the_task_would_not_fit(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 4, "victim", CPUS(4));
    rig_create(r, "large", 1, PREFERRED CPUS(5));
    rig_create(r, "elsewhere", 1,
               PREFERRED ",\"constraints\":[{\"name\":\"rack\",\"constraint\":{\"value\":{\"values\":[\"x\"]}}}]");
    rig_run(r, 20 * MINUTE);
    expect(r, "");
    assert_int_equal(stat(r, "preemptor_slot_search_successful_for_prod"), 0);
    assert_true(stat(r, "preemptor_unmatched_tasks") > 0);
}

static void limit_constraints_are_respected(void **state)
{
    struct rig *r = *state;
    rig_create(r, "victims", 2, "");
    rig_offer(r, "a", 1, 1000, 1000, "rack=x");
    rig_offer(r, "b", 1, 1000, 1000, "rack=x");
    rig_run(r, SECOND);
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t1", RIG_RUNNING);
    rig_create(r, "j", 2, PREFERRED ",\"constraints\":[{\"name\":\"rack\",\"constraint\":{\"limit\":{\"limit\":1}}}]");
    rig_clear(r);
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t0\n");
    rig_status(r, "t0", RIG_KILLED);
    rig_offer(r, "a", 1, 1000, 1000, "rack=x");
    rig_clear(r);
    rig_run(r, 4 * MINUTE);
    expect(r, "launch a: t2\n");
}

static void what_is_offered_counts(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 2, "victim", CPUS(2));
    rig_offer(r, "a", 3, 1000, 1000, NULL);
    rig_create(r, "j", 1, PREFERRED CPUS(5));
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t0\n");
}

static void dying_tasks_are_no_victims(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 2, "dying", CPUS(2));
    occupy(r, "b", 2, "away", CPUS(2) ",\"partitionPolicy\":{\"reschedule\":false}");
    rig_call_json(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"dying\"}}");
    rig_status(r, "t1", RIG_UNREACHABLE);
    rig_create(r, "j", 1, PREFERRED);
    rig_run(r, 4 * MINUTE + 50 * SECOND);
    assert_int_equal(stat(r, "preemptor_tasks_preempted_non_prod"), 0);
    assert_string_equal(rig_tasks(r), "t0 KILLING; t1 PARTITIONED; t2 PENDING");
}

/* What a revocable task has of cpus is offered to revocable tasks only. */
static void revocable_cpus_are_not_gained(void **state)
{
    struct rig *r = *state;
    rig_create(r, "victim", 1, REVOCABLE CPUS(4));
    struct offer_resource res[] = { { .kind = RES_CPUS, .index = 0, .amount = 4000, .revocable = true },
                                    { .kind = RES_CPUS, .index = 1, .amount = 1000 },
                                    { .kind = RES_RAM_MB, .index = 2, .amount = 200000 },
                                    { .kind = RES_DISK_MB, .index = 3, .amount = 100000 } };
    struct rig_offer *held = xcalloc(1, sizeof(*held));
    held->o = (struct offer){ .id = STR("o"), .agent_id = STR("a"), .hostname = STR("h"), .unavailable_from_ms = -1 };
    held->o.resources = res;
    held->o.n_resources = 4;
    HASH_ADD_KEYPTR(hh, r->offers, held->o.id.p, held->o.id.n, held);
    rig_step(r, &(struct sched_event){ .type = EV_OFFERS, .offers = { &held->o, 1 } });
    rig_run(r, SECOND);
    expect(r, "launch o: t0\n");
    rig_status(r, "t0", RIG_RUNNING);
    rig_clear(r);
    rig_create(r, "cpus", 1, PREFERRED CPUS(2));
    rig_run(r, 10 * MINUTE);
    expect(r, "");
    rig_create(r, "revocable", 1, REVOCABLE CPUS(2) ",\"priority\":1");
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t0\n");
}

/* ---------------- the moment of use ---------------- */

static void a_victim_that_has_gone_is_not_counted(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 2, "v0", CPUS(2));
    occupy(r, "b", 2, "v1", CPUS(2));
    rig_create(r, "j", 2, PREFERRED CPUS(2)); /* finds both; uses one after the other */
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t0\n");
    assert_int_equal(stat(r, "preemption_slot_cache_size"), 1);
    rig_status(r, "t1", RIG_FINISHED);
    rig_status(r, "t0", RIG_KILLED);
    rig_offer(r, "a", 2, 1000, 1000, NULL);
    rig_clear(r);
    rig_run(r, 4 * MINUTE);
    expect(r, "launch a: t2\n");
    assert_int_equal(stat(r, "preemptor_slot_validation_failed"), 1);
}

static void one_agent_at_a_time_is_reserved_for_a_group(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 1, "v0", "");
    occupy(r, "b", 1, "v1", "");
    rig_create(r, "j", 2, PREFERRED);
    rig_run(r, 4 * MINUTE);
    expect(r, "kill t0\n");
    rig_status(r, "t0", RIG_KILLED);
    rig_offer(r, "a", 1, 1000, 1000, NULL);
    rig_clear(r);
    rig_run(r, 2 * MINUTE);
    expect(r, "launch a: t2\nkill t1\n");
}

static void jobs_take_turns_in_the_search(void **state)
{
    (void)state;
    struct sched_config c;
    rig_defaults(&c);
    c.preemption_reservation_max_batch_size = 1;
    static const char *const agents[] = { "a", "b", "c", "d" };
    struct rig r;
    rig_init(&r, &c);
    give_quota(&r);
    for (int i = 0; i < 4; i++) occupy(&r, agents[i], 1, agents[i], "");
    rig_create(&r, "j", 4, PREFERRED);
    rig_create(&r, "k", 4, PREFERRED);
    rig_run(&r, 4 * MINUTE);
    assert_int_equal(stat(&r, "preemptor_slot_search_successful_for_role/prod/j"), 2);
    assert_int_equal(stat(&r, "preemptor_slot_search_successful_for_role/prod/k"), 2);
    rig_release(&r);
}

static void the_reservation_ends(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 1, "victim", ",\"maxTaskFailures\":1");
    rig_create(r, "j", 1, PREFERRED);
    rig_run(r, 5 * MINUTE);
    expect(r, "kill t0\n");
    assert_int_equal(stat(r, "reservation_cache_size"), 1);
    rig_call_json(r, "killTasks", "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"}}");
    rig_run(r, 1);
    assert_int_equal(stat(r, "reservation_cache_size"), 0); /* nobody is left who could use it */
    rig_create(r, "k", 1, PREFERRED);
    rig_status(r, "t0", RIG_KILLED);
    rig_offer(r, "a", 1, 1000, 1000, NULL);
    rig_clear(r);
    rig_run(r, SECOND);
    assert_int_equal(r->launched, 2);
}

/* Another framework may have a part of the victim's room for a while. */
static void small_offers_do_not_shorten_the_reservation(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 1, "victim", ",\"maxTaskFailures\":1");
    rig_create(r, "j", 1, PREFERRED);
    for (int i = 0; i < 300 && !stat(r, "reservation_cache_size"); i++) rig_run(r, SECOND);
    rig_status(r, "t0", RIG_KILLED);
    rig_offer(r, "a", 0.5, 1000, 1000, NULL);

    rig_run(r, 3 * MINUTE - 2 * SECOND);
    assert_int_equal(stat(r, "reservation_cache_size"), 1);
    rig_run(r, MINUTE);
    assert_int_equal(stat(r, "reservation_cache_size"), 0);
}

/* ---------------- fail-over ---------------- */

static void not_before_the_offers_are_in(void **state)
{
    struct rig *r = *state;
    occupy(r, "a", 1, "victim", "");
    rig_create(r, "j", 1, PREFERRED);
    rig_run(r, 2 * MINUTE);
    rig_fail_over(r, 10 * MINUTE);
    rig_lead(r);
    rig_run(r, 3 * MINUTE - 1);
    expect(r, "");
    rig_disconnect(r);
    rig_run(r, 20 * MINUTE);
    assert_int_equal(rig_task(r, "t0")->status, API_SCHEDULE_STATUS_RUNNING);
    rig_step(r, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), false } });
    rig_clear(r);
    rig_run(r, 3 * MINUTE - 1);
    expect(r, "");
    rig_run(r, 1 * MINUTE);
    expect(r, "kill t0\n");
}

/* ---------------- other tiers ---------------- */

static void set_tiers(struct rig *r, struct tier_setting *tiers)
{
    struct sched_config c = { .tiers = tiers, .n_tiers = 2, .default_tier = tiers[0].name };
    sched_set_tiers(r->s, &c);
    rig_step(r, &(struct sched_event){ .type = EV_TIERS });
}

/* Of tasks that wait, and of those that run: the search has already looked at both. */
static void new_settings_of_tiers_apply_at_once(void **state)
{
    static struct tier_setting usual[] = { { STR("preemptible"), true, false }, { STR("preferred"), false, false } },
                               both_low[] = { { STR("preemptible"), true, false }, { STR("preferred"), true, false } },
                               both_high[] = { { STR("preemptible"), false, false },
                                               { STR("preferred"), false, false } };
    struct rig *r = *state;
    occupy(r, "a", 1, "victim", "");
    set_tiers(r, both_low);
    rig_create(r, "j", 1, PREFERRED);
    rig_run(r, 10 * MINUTE);
    set_tiers(r, both_high);
    rig_run(r, 10 * MINUTE);
    expect(r, "");
    set_tiers(r, usual);
    rig_run(r, 2 * MINUTE);
    expect(r, "kill t0\n");
}

static void new_settings_of_tiers_apply_to_held_offers(void **state)
{
    static struct tier_setting revocable[] = { { STR("preemptible"), true, true }, { STR("preferred"), false, false } },
                               usual[] = { { STR("preemptible"), true, false }, { STR("preferred"), false, false } };
    struct rig *r = *state;
    set_tiers(r, revocable);
    rig_offer(r, "a", 10, 10000, 10000, NULL);
    rig_create(r, "j", 1, "");
    rig_run(r, 1000);
    assert_int_equal(r->launched, 0);
    set_tiers(r, usual);
    rig_run(r, 100);
    assert_int_equal(r->launched, 1);
}

/* ---------------- many ---------------- */

/* The rig fails a step that does too much. */
static void a_search_takes_many_steps(void **state)
{
    struct rig *r = *state;
    enum { AGENTS = 300, PER_AGENT = 20 };
    char name[32];
    assert_string_equal(rig_create(r, "victims", AGENTS * PER_AGENT / 2, ""), "OK");
    assert_string_equal(rig_create(r, "victims2", AGENTS * PER_AGENT / 2, ""), "OK");
    for (int i = 0; i < AGENTS; i++) {
        snprintf(name, sizeof(name), "a%d", i);
        rig_offer(r, name, PER_AGENT, 10000, 10000, NULL);
        rig_run(r, 20);
    }
    assert_int_equal(r->launched, AGENTS * PER_AGENT);
    for (int i = 0; i < AGENTS * PER_AGENT; i++) {
        snprintf(name, sizeof(name), "t%d", i);
        rig_status(r, name, RIG_RUNNING);
    }
    for (int i = 0; i < LIMIT_SEARCHING_GROUPS + 20; i++) {
        snprintf(name, sizeof(name), "large%d", i);
        rig_create(r, name, 1, i % 2 ? PREFERRED CPUS(21) : CPUS(21));
    }
    rig_create(r, "fits", 20, PREFERRED CPUS(20));
    rig_clear(r);
    rig_run(r, 5 * MINUTE);
    assert_int_equal(stat(r, "preemptor_tasks_preempted_non_prod"), PER_AGENT);
    assert_int_equal(stat(r, "preemption_slot_cache_size"), 19);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        PREEMPTION_TEST(a_preferred_task_takes_the_place_of_a_preemptible_one),
        cmocka_unit_test(tier_role_and_priority_decide),
        cmocka_unit_test(an_agent_suits_again_after_its_maintenance),
        cmocka_unit_test(preemption_can_be_turned_off),
        PREEMPTION_TEST(only_as_many_as_are_needed),
        PREEMPTION_TEST(those_that_do_not_help_stay),
        PREEMPTION_TEST(not_if_the_task_would_not_fit),
        PREEMPTION_TEST(limit_constraints_are_respected),
        PREEMPTION_TEST(what_is_offered_counts),
        PREEMPTION_TEST(dying_tasks_are_no_victims),
        PREEMPTION_TEST(revocable_cpus_are_not_gained),
        PREEMPTION_TEST(a_victim_that_has_gone_is_not_counted),
        PREEMPTION_TEST(one_agent_at_a_time_is_reserved_for_a_group),
        cmocka_unit_test(jobs_take_turns_in_the_search),
        PREEMPTION_TEST(the_reservation_ends),
        PREEMPTION_TEST(small_offers_do_not_shorten_the_reservation),
        PREEMPTION_TEST(not_before_the_offers_are_in),
        PREEMPTION_TEST(new_settings_of_tiers_apply_at_once),
        PREEMPTION_TEST(new_settings_of_tiers_apply_to_held_offers),
        PREEMPTION_TEST(a_search_takes_many_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
