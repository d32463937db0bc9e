/* Questions to SLA coordinators, with a drain as the one who asks. */
#include "core/base/err.h"
#include "core/replace/replace_impl.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

static int set_up(void **state)
{
    struct sched_config c;
    rig_defaults(&c);
    c.sla_aware_kill_non_prod = true;
    c.max_parallel_coordinated_maintenance = 2;
    rig_init(*state = xcalloc(1, sizeof(struct rig)), &c);
    return 0;
}

/* A job with n tasks that run on the agent a. */
static void run_job(struct rig *r, const char *name, int n, const char *policy)
{
    char text[256], task[16];
    uint64_t before = r->launched;
    (void)snprintf(text, sizeof(text), ",\"isService\":true,\"slaPolicy\":{\"coordinatorSlaPolicy\":{%s}}", policy);
    assert_string_equal(rig_create(r, name, n, text), "OK");
    rig_offer(r, "a", n, n * 128, n * 64, NULL);
    rig_run(r, 2 * SECOND);
    assert_int_equal(r->launched, before + (uint64_t)n);
    for (uint64_t i = before; i < r->launched; i++) {
        (void)snprintf(task, sizeof(task), "t%d", (int)i);
        rig_status(r, task, RIG_RUNNING);
    }
    rig_clear(r);
}

static void drain(struct rig *r, int timeout_secs)
{
    char json[256];
    (void)snprintf(json, sizeof(json),
                   "{\"hosts\":{\"hostNames\":[\"host-a\"]},\"evenIfBlocked\":true,\"timeoutSecs\":%d,"
                   "\"defaultSlaPolicy\":{\"countSlaPolicy\":{\"count\":1,\"durationSecs\":1}}}",
                   timeout_secs);
    rig_call_json(r, "slaDrainHosts", json);
    rig_run(r, 0);
}

static void answer(struct rig *r, uint64_t question, int status, const char *body)
{
    struct sched_event ev = { .type = EV_COORDINATOR,
                              .coordinator = { question, status, status ? 0 : ERR_TIMEOUT, str_c(body) } };
    rig_step(r, &ev);
}

static int64_t stat_of(struct rig *r, const char *name)
{
    return stat_get(stats_intf(r->stats, "sla_coordinator_%s", name));
}

/* ---------------- the request and the answer ---------------- */

static void the_request(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c/x\"");
    drain(r, 60);
    rig_expect(r, "ask 1 http://c/x?task=test%2Frole%2Fprod%2Fj%2F0\n");
    const struct task *t = rig_task(r, "t0");
    char want[4096];
    (void)snprintf(
        want, sizeof(want),
        "{\"taskConfig\":{\"assignedTask\":{\"taskId\":\"%.*s\",\"slaveId\":\"a\",\"slaveHost\":\"host-a\",\"task\":{"
        "\"isService\":1,\"priority\":0,\"maxTaskFailures\":0,\"owner\":{\"user\":\"user\"},\"production\":0,"
        "\"constraints\":[],\"taskLinks\":{},"
        "\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"},\"metadata\":[],"
        "\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"j\"},\"container\":{\"mesos\":{\"volumes\":[]}}"
        ","
        "\"tier\":\"preemptible\",\"resources\":[{\"diskMb\":64},{\"ramMb\":128},{\"numCpus\":1.0}],"
        "\"mesosFetcherUris\":[],\"slaPolicy\":{\"coordinatorSlaPolicy\":{\"coordinatorUrl\":\"http://c/x\"}}},"
        "\"assignedPorts\":{},\"instanceId\":0},\"status\":2,\"failureCount\":0,\"taskEvents\":["
        "{\"timestamp\":1600000000000,\"status\":0,\"scheduler\":\"scheduler.example\"},",
        STR_ARG(t->id));
    struct str body = r->update.effects[0].coordinator.body;
    assert_int_equal(r->update.effects[0].type, EFFECT_COORDINATOR);
    char got[4096];
    (void)snprintf(got, sizeof(got), "%.*s", (int)strlen(want), body.p);
    assert_string_equal(got, want);
    static const char end[] = "],\"timesPartitioned\":0},\"task\":\"test/role/prod/j/0\","
                              "\"forceMaintenanceCountdownMs\":\"60000\"}";
    assert_string_equal(body.p + body.n - strlen(end), end);
}

static void answers(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool agrees;
    } rows[] = {
        { "{\"drain\":true}", true },
        { " { \"a\" : false , \"drain\" : true , \"b\" : true } \n", true },
        { "{\"drain\":\"true\"}", true },
        { "{\"n\":[1,{}],\"drain\":true}", true },
        { "{\"drain\":false}", false },
        { "{\"drain\":\"yes\"}", false },
        { "{\"drain\":1}", false },
        { "{\"drain\":null}", false },
        { "{\"other\":true}", false },
        { "{\"drain\":true", false },
        { "{\"drain\":true}}", false },
        { "{\"drain\":true,}", false },
        { "{}", false },
        { "[true]", false },
        { "true", false },
        { "", false },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct arena a = { 0 };
        if (coordinator_agrees(str_c(rows[i].text), STR("drain"), &a) != rows[i].agrees) fail_msg("%s", rows[i].text);
        arena_release(&a);
    }
}

static void urls(void **state)
{
    (void)state;
    struct arena a = { 0 };
    assert_string_equal(coordinator_url(STR("http://c"), STR("a b/1"), &a).p, "http://c?task=a%20b%2F1");
    assert_string_equal(coordinator_url(STR("http://c/?x=1"), STR("k"), &a).p, "http://c/?x=1&task=k");
    arena_release(&a);
}

/* ---------------- questions ---------------- */

static void coordinators_decide(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c\",\"statusKey\":\"ok\"");
    drain(r, 3600);
    answer(r, 1, 200, "{\"ok\":false,\"drain\":true}");
    answer(r, 1, 200, "{\"ok\":true}"); /* a late copy */
    answer(r, 7, 200, "{\"ok\":true}"); /* not a question */
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    rig_run(r, MINUTE);
    answer(r, 2, 0, "");
    rig_run(r, MINUTE);
    answer(r, 3, 500, "{\"ok\":true}");
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    rig_run(r, MINUTE);
    rig_clear(r);
    answer(r, 4, 200, "{\"ok\":true}");
    rig_expect(r, "kill t0\n");
    assert_string_equal(rig_tasks(r), "t0 DRAINING");
    assert_int_equal(stat_of(r, "attempts"), 4);
    assert_int_equal(stat_of(r, "success"), 2);
    assert_int_equal(stat_of(r, "errors"), 1);
    assert_int_equal(stat_of(r, "user_errors"), 1);
}

/* Of two tasks with one coordinator, the second must wait until it has agreed to the first. */
static void one_question_per_coordinator(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 2, "\"coordinatorUrl\":\"http://c\"");
    drain(r, 3600);
    assert_int_equal(stat_of(r, "attempts"), 1);
    assert_int_equal(stat_of(r, "lock_starvation"), 1);
    rig_run(r, MINUTE);
    assert_int_equal(stat_of(r, "attempts"), 1);
    answer(r, 1, 200, "{\"drain\":true}");
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_DRAINING), 1);
    rig_run(r, 0);
    answer(r, 2, 200, "{\"drain\":true}");
    assert_int_equal(store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_DRAINING), 2);
}

/* At most two at a time: see set_up(). */
static void coordinators_take_turns(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 4; i++) {
        char name[16], policy[64];
        (void)snprintf(name, sizeof(name), "j%d", i);
        (void)snprintf(policy, sizeof(policy), "\"coordinatorUrl\":\"http://c%d\"", i);
        run_job(r, name, 1, policy);
    }
    drain(r, 3600);
    assert_int_equal(stat_of(r, "attempts"), 2);
    answer(r, 1, 200, "{\"drain\":true}");
    assert_int_equal(stat_of(r, "attempts"), 3);
    /* A task that has ended needs no question. */
    for (int i = 0; i < 4; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "t%d", i);
        rig_status(r, name, RIG_FAILED);
    }
    answer(r, 2, 200, "{}");
    answer(r, 3, 200, "{}");
    assert_int_equal(stat_of(r, "attempts"), 3);
    assert_int_equal(stat_of(r, "lock_starvation"), 0);
}

/* An answer that comes after the end of the maintenance stops nothing. */
static void late_answers(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c\"");
    drain(r, 3600);
    rig_call_json(r, "endMaintenance", "{\"hosts\":{\"hostNames\":[\"host-a\"]}}");
    answer(r, 1, 200, "{\"drain\":true}");
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
}

static void the_next_leader_asks_again(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c\"");
    drain(r, 3600);
    rig_fail_over(r, SECOND);
    rig_clear(r);
    rig_step(r, &(struct sched_event){ .type = EV_LEADING });
    rig_step(r, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), false } });
    rig_run(r, 0);
    rig_expect(r, "ask 1 http://c?task=test%2Frole%2Fprod%2Fj%2F0\n");
}

static void a_consent_serves_no_later_drain(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c\"");
    drain(r, 3600);
    rig_call_json(r, "endMaintenance", "{\"hosts\":{\"hostNames\":[\"host-a\"]}}");
    drain(r, 3600);
    answer(r, 1, 200, "{\"drain\":true}");
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    answer(r, 2, 200, "{\"drain\":true}");
    assert_string_equal(rig_tasks(r), "t0 DRAINING");
}

static void delay_wish(struct sched *s, struct replacement *wish)
{
    (void)s;
    wish->request.turn = REPLACE_DELAYED;
}

/* The cause delays its wish for longer than a consent lasts. */
static void a_consent_expires(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c\"");
    drain(r, 3600);
    struct replacement_request *wish = &replacement_waiting_for(r->s, rig_task(r, "t0"), PARTY_DRAIN)->request;
    const struct replacement_hooks *own = wish->hooks, delaying = { .review = delay_wish };
    wish->hooks = &delaying;
    answer(r, 1, 200, "{\"drain\":true}");
    rig_run(r, 6 * SECOND);
    wish->hooks = own;
    rig_run(r, 4 * SECOND);
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    answer(r, 2, 200, "{\"drain\":true}");
    assert_string_equal(rig_tasks(r), "t0 DRAINING");
}

static void one_failed_check_does_not_replace_the_consent(void **state)
{
    struct rig *r = *state;
    run_job(r, "j", 1, "\"coordinatorUrl\":\"http://c\"");
    struct status_update failed = {
        .task_id = rig_id(r, "t0"), .state = RIG_RUNNING, .reason = -1, .health = HEALTH_BAD
    };
    rig_status_of(r, &failed);
    drain(r, 3600);
    answer(r, 1, 200, "{\"drain\":false}");
    rig_run(r, 19 * SECOND);
    assert_string_equal(rig_tasks(r), "t0 RUNNING");
    rig_run(r, 2 * SECOND);
    assert_string_equal(rig_tasks(r), "t0 DRAINING");
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, rig_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_request),
        cmocka_unit_test(answers),
        cmocka_unit_test(urls),
        TEST(coordinators_decide),
        TEST(one_question_per_coordinator),
        TEST(coordinators_take_turns),
        TEST(late_answers),
        TEST(the_next_leader_asks_again),
        TEST(a_consent_serves_no_later_drain),
        TEST(a_consent_expires),
        TEST(one_failed_check_does_not_replace_the_consent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
