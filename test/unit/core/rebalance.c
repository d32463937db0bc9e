/* Rebalancing, and the problem job_concentrated. */
#include "core/sched/sched_impl.h"
#include "core/status/problems.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

#define OTHERS "'host-a1','host-a2','host-a3'"
#define CLUSTER(...) small_cluster_new(1, (const int[]){ __VA_ARGS__, 0 })
#define METADATA(key, value) ",'metadata':[{'key':'aurora." key "','value':'" value "'}]"
#define ON_SECOND ",'constraints':[{'name':'host','constraint':{'value':{'values':['host-a1']}}}]"

static int least_available, n_wanted;

static void note_available(struct small_cluster *m)
{
    int n = small_available(m, "web");
    if (n < least_available) least_available = n;
}

/* All instances run on the first agent. */
static struct small_cluster *concentrate(struct small_cluster *m, struct small_job job)
{
    job.name = "web";
    job.cpus = 1;
    small_drain(m, OTHERS, false);
    small_run(m, SECOND);
    small_deploy(m, job);
    small_activate(m, OTHERS);
    small_run(m, 15 * SECOND);
    least_available = n_wanted = job.instances;
    m->check = note_available;
    return m;
}
#define WEB(m, ...) concentrate(m, (struct small_job){ .instances = __VA_ARGS__ })

/* "2>a1 1>a2 SUMMARY" */
static const char *plan(struct small_cluster *m)
{
    assert_string_equal(small_call_on(m, "planRebalance", "web"), "OK");
    const struct api_rebalance_plan *p = m->rig.reply->result->rebalance_plan;
    const char *text = "";
    for (uint32_t i = 0; i < p->n_moves; i++)
        text = small_text(m, "%s%d>%s ", text, p->moves[i].instance, p->moves[i].to_host.p + strlen("host-"));
    return small_text(m, "%s%s", text, p->summary.p);
}

static const struct api_job_restart *newest(struct small_cluster *m)
{
    small_call_on(m, "getJobStatus", "web");
    return m->rig.reply->result->job_status_result->restarts;
}

static void begin(struct small_cluster *m)
{
    assert_string_equal(small_call_on(m, "rebalanceJob", "web"), "OK");
}

static void expect_end(struct small_cluster *m, enum api_restart_state state, int turns, const char *spread)
{
    small_run(m, 2 * MINUTE);
    assert_int_equal(newest(m)->state, state);
    assert_int_equal(newest(m)->turns, turns);
    assert_string_equal(small_spread(m, "web"), spread);
}

static void assert_has(const char *text, const char *words)
{
    if (!strstr(text, words)) fail_msg("\"%s\" lacks \"%s\"", text, words);
}

/* Both the plan and the rebalance move nothing. Frees the cluster. */
static void expect_no_move(struct small_cluster *m, const char *why)
{
    const char *before = small_spread(m, "web");
    assert_has(plan(m), small_text(m, "No instance moves, because %s", why));
    small_call_on(m, "rebalanceJob", "web");
    small_run(m, MINUTE);
    assert_string_equal(small_spread(m, "web"), before);
    assert_int_equal(least_available, n_wanted);
    small_cluster_free(m);
}

static void it_moves_one_at_a_time_and_only_for_a_gain(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4, 4), 4);
    assert_string_equal(plan(m), "3>a1 2>a2 Instances afterwards: 2 on host-a0, 1 on host-a1, 1 on host-a2. "
                                 "No others move, because no other agent would be better.");
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 2, "2 1 1");
    assert_int_equal(least_available, 3);
    least_available = 4;
    expect_no_move(m, "no other agent would be better");
}

static void it_follows_racks_and_preferences(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4, 4), 4, .more = METADATA("placement", "SPREAD_RACKS"));
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 3, "1 1 2");
    small_cluster_free(m);

    m = WEB(CLUSTER(4, 4), 1, .surge = 1, .more = METADATA("prefer.host", "host-a1"));
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "0 1");
    assert_int_equal(least_available, 1);
    small_cluster_free(m);
}

/* Placement by itself would take the empty agent, which has only just joined. */
static void the_successor_starts_on_the_target(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 4);
    m->cpus[m->n_agents++] = 4;
    small_run(m, SECOND);
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 2, "2 2 0");
    assert_has(plan(m), "host-a2 has been connected for less than 10 minutes");
    small_run(m, 8 * MINUTE);
    assert_has(plan(m), ">a2 Instances afterwards");
    small_cluster_free(m);
}

static void the_extra_leaves_the_target_to_the_instance(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(3, 1), 2, .surge = 1);
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "1 1");
    assert_int_equal(least_available, 2);
    small_cluster_free(m);
}

static void the_plan_says_why_nothing_moves(void **state)
{
    (void)state;
    expect_no_move(WEB(CLUSTER(4, 4), 2, .is_batch = true), "the work of a batch task");
    expect_no_move(WEB(CLUSTER(4, 4), 2, .more = METADATA("placement", "PACK")), "the job's placement");
    expect_no_move(WEB(CLUSTER(4, 4), 1, .more = METADATA("prefer.host", "host-a1")), "the only instance");
    expect_no_move(WEB(CLUSTER(4, 4), 2, .more = METADATA("prefer.host", "host-a0")), "no other agent");
    expect_no_move(WEB(CLUSTER(2, 1), 2, .surge = 1), "no agent can take the extra");

    struct small_cluster *m = WEB(CLUSTER(4, 4), 2);
    small_call(m, "startMaintenance", "{'hosts':{'hostNames':['host-a1']}}");
    expect_no_move(m, "no other agent");
}

/* With more instances than agents, uneven racks, a full agent, or a constraint that keeps an agent empty. */
static void a_second_run_moves_nothing(void **state)
{
    (void)state;
    const char *rules[] = { NULL, METADATA("placement", "SPREAD_RACKS"),
                            ",'constraints':[{'name':'rack','constraint':{'value':{'values':['r0']}}}]" };
    for (int i = 0; i < 3 * 6; i++) {
        struct small_cluster *m = WEB(CLUSTER(8, 1, 8), 2 + i / 3, .more = rules[i % 3]);
        begin(m);
        small_run(m, 5 * MINUTE);
        assert_int_equal(newest(m)->state, API_RESTART_STATE_COMPLETED);
        least_available = n_wanted;
        expect_no_move(m, "");
    }
}

static void drains_of_two_agents_stop_one_instance_at_a_time(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4, 4), 2);
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "1 1 0");
    small_drain(m, "'host-a0'", false);
    small_drain(m, "'host-a1'", false);
    small_run(m, 2 * MINUTE);
    assert_string_equal(small_spread(m, "web"), "0 0 2");
    assert_int_equal(least_available, 1);
    small_cluster_free(m);
}

static void it_never_preempts(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 2, .more = ",'priority':9");
    small_deploy(m, (struct small_job){ "other", .instances = 4, .cpus = 1, .more = ON_SECOND });
    expect_no_move(m, "no better agent has room");
}

static void a_new_leader_continues_at_any_moment(void **state)
{
    (void)state;
    for (int64_t ms = 0; ms <= 12 * SECOND; ms += SECOND / 2) {
        struct small_cluster *m = WEB(CLUSTER(4, 4, 4), 3);
        begin(m);
        small_run(m, ms);

        /* An older leader would restart whatever is waiting. */
        assert_int_equal(newest(m)->n_waiting, 0);
        small_fail_over(m);
        expect_end(m, API_RESTART_STATE_COMPLETED, 2, "1 1 1");
        assert_int_equal(least_available, 2);
        small_cluster_free(m);
    }
}

/* Placement by itself would take the agent that offers first. */
static void a_new_leader_keeps_the_target(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 2);
    begin(m);
    while (!store_status_count(sched_store(m->rig.s), API_SCHEDULE_STATUS_RESTARTING)) rig_run(&m->rig, 10);
    small_fail_over(m);
    m->n_agents = 1;
    small_run(m, 3 * SECOND);
    m->n_agents = 2;
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "1 1");
    small_cluster_free(m);
}

static void a_failure_ends_it(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 4);
    m->crashing_agent = 1;
    begin(m);
    small_run(m, 2 * MINUTE);
    assert_int_equal(newest(m)->state, API_RESTART_STATE_FAILED);
    assert_int_equal(newest(m)->turns, 1);
    small_cluster_free(m);
}

static void it_gives_way_to_updates_and_drains(void **state)
{
    (void)state;
    for (int is_drain = 0; is_drain < 2; is_drain++) {
        struct small_cluster *m = WEB(CLUSTER(6, 6, 6), 6);
        begin(m);
        small_run(m, 6 * SECOND);
        if (is_drain)
            small_drain(m, "'host-a0'", false);
        else
            small_deploy(m, (struct small_job){ "web", .instances = 6, .cpus = 1, .mb = 50 });
        small_run(m, 3 * MINUTE);
        assert_int_equal(newest(m)->state, API_RESTART_STATE_ABORTED);
        assert_has(newest(m)->cause.p, is_drain ? "a drain" : "an update");
        assert_int_equal(newest(m)->turns, 1);
        assert_int_equal(small_available(m, "web"), 6);
        small_cluster_free(m);
    }
}

static const char *problem(struct small_cluster *m)
{
    const struct problem *p = problem_of(m->rig.s, PROBLEM_JOB_CONCENTRATED, STR("role/prod/web"));
    return p ? p->reason.p : "";
}

static void expect_problem(struct small_cluster *m)
{
    assert_has(problem(m), "All 2 instances run on host-a0.");
}

static void the_problem_lasts_until_the_job_is_spread(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 2);
    small_run(m, 9 * MINUTE);
    assert_string_equal(problem(m), "");
    small_run(m, MINUTE);
    small_fail_over(m);
    small_run(m, 90 * SECOND);

    m->check = expect_problem;
    small_deploy(m, (struct small_job){ "other", .instances = 4, .cpus = 1, .more = ON_SECOND });
    small_call(m, "restartShards", "{'job':{'role':'role','environment':'prod','name':'web'},'shardIds':[0]}");
    small_run(m, 3 * MINUTE);
    small_call_on(m, "stopJob", "other");
    small_run(m, MINUTE);

    m->check = NULL;
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "1 1");
    assert_string_equal(problem(m), "");
    small_cluster_free(m);
}

static void the_problem_needs_a_better_agent(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 2, .more = METADATA("placement", "SPREAD_RACKS"));
    begin(m);
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "1 1");
    small_run(m, 12 * MINUTE);
    assert_string_equal(problem(m), "");

    m->cpus[m->n_agents++] = 4;
    small_run(m, 12 * MINUTE);
    assert_has(problem(m), "All 2 instances run in the rack r0.");
    small_cluster_free(m);
}

static bool is_offered(const struct small_cluster *m, const char *agent)
{
    const struct rig_offer *o = m->rig.offers;
    while (o && !str_eq(o->o.agent_id, str_c(agent))) o = o->hh.next;
    return o != NULL;
}

static void previews_count_an_offer_that_has_just_been_declined(void **state)
{
    (void)state;
    struct small_cluster *m = WEB(CLUSTER(4, 4), 2);
    for (int i = 0; i < 600 && is_offered(m, "a1"); i++) rig_run(&m->rig, SECOND);
    assert_false(is_offered(m, "a1"));

    assert_has(plan(m), "1>a1 ");
    small_call(m, "getPinnedInstances", "{'hosts':['host-a0']}");
    assert_int_equal(m->rig.reply->result->pinned_instances_result->n_instances, 0);
    begin(m);
    rig_run(&m->rig, 4 * SECOND);
    expect_end(m, API_RESTART_STATE_COMPLETED, 1, "1 1");
    small_cluster_free(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_moves_one_at_a_time_and_only_for_a_gain),
        cmocka_unit_test(it_follows_racks_and_preferences),
        cmocka_unit_test(the_successor_starts_on_the_target),
        cmocka_unit_test(the_extra_leaves_the_target_to_the_instance),
        cmocka_unit_test(the_plan_says_why_nothing_moves),
        cmocka_unit_test(a_second_run_moves_nothing),
        cmocka_unit_test(drains_of_two_agents_stop_one_instance_at_a_time),
        cmocka_unit_test(it_never_preempts),
        cmocka_unit_test(previews_count_an_offer_that_has_just_been_declined),
        cmocka_unit_test(a_new_leader_continues_at_any_moment),
        cmocka_unit_test(a_new_leader_keeps_the_target),
        cmocka_unit_test(a_failure_ends_it),
        cmocka_unit_test(it_gives_way_to_updates_and_drains),
        cmocka_unit_test(the_problem_lasts_until_the_job_is_spread),
        cmocka_unit_test(the_problem_needs_a_better_agent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
