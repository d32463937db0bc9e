/* Every cause of a stop in one cluster: updates, rollbacks, restarts, drains, transfers, overlapping cron runs and
 * preemption, with surge, SLA policies and even_if_blocked. In three of four runs, tasks of each tier wait for room.
 * Secrets and a dependency come and go, agents break, reboot and stay away, and leaders fail.
 *
 * A run is a series of episodes: a few actions that overlap (lib/actions.c), a rest, and a probe. The rules are listed
 * in lib/stops.h for each stop, in lib/rest.c for the rest, and in lib/probes.c.
 *
 * With TRACE=1 the calls, the faults and the scheduler's log are printed. */
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/workload.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { EPISODES = 8 };

/* ---------------- random runs ---------------- */

static void run_episode(struct run *r)
{
    int focus = draw(r, CRON + 1); /* so that causes meet in one job */
    r->m->crash_percent = draw(r, 3) ? 0 : 5;
    for (int n = 2 + draw(r, 5); n && !r->m->why[0]; n--) {
        act_at_random(r, draw(r, 3) ? focus : draw(r, CRON + 1));
        pass_time(r, draw(r, draw(r, 2) ? SECOND : 8 * SECOND));
    }
    pass_time(r, 10 * SECOND);
    r->m->crash_percent = 0;
    r->broken = NO_AGENT;
    come_to_rest(r);

    /* A transfer may wait for minutes to stop its instance. */
    if (abort_transfers(r)) come_to_rest(r);
    if (r->m->why[0]) return;

    check_cluster_at_rest(r);
    probe_at_random(r, focus);
    if (draw(r, 2)) steer_update(r, "rollbackJobUpdate", focus);
}

struct totals {
    struct stop_counts stops;
    int n_transfers, n_switches;
};

static void run_seed(uint64_t seed, char why[256], void *arg)
{
    struct totals *totals = arg;
    struct run *r = workload_new(seed, seed % 3 == 0, &totals->stops, why);
    r->m->max_start_ms = draw(r, 2) * 1500;
    fill_cluster(r, draw(r, 4) == 0);
    for (int i = 0; i < EPISODES && !why[0]; i++) run_episode(r);
    if (!why[0]) check_that_waits_end(r);

    totals->n_transfers += r->m->n_transfers;
    for (int i = 0; i < r->m->n_transfers; i++)
        totals->n_switches += r->m->transfers[i].has_succeeded && r->m->transfers[i].target;
    workload_free(r);
}

static void no_cause_takes_a_service_down(void **state)
{
    (void)state;
    struct totals totals = { 0 };
    uint64_t seeds = seeds_run(run_seed, &totals);
    print_message("%u seeds: %d transfers, of which %d switched a volume\n", (unsigned)seeds, totals.n_transfers,
                  totals.n_switches);
    stops_print_counts(&totals.stops);
    assert_true(seeds < 20 || (totals.stops.n_stops > 0 && totals.n_switches > 0));
}

/* One seed for each coincidence that is too rare for a short run. */
static void rare_coincidences_break_no_rule(void **state)
{
    (void)state;
    static const uint64_t seeds[] = {
        143,      /* a restart waits for the drained agent of a volume, and another one for its turn */
        7301305,  /* a secret goes while a restart is delayed */
        7300033,  /* a pending per-agent instance catches up beside a running one */
        7300638,  /* a new leader plans an update with surge */
        8410069,  /* a rollback fails while an instance that waits at the gate may still recover */
        8410488,  /* the launch of a restarted instance is lost during an update */
        8400563,  /* an instance is deferred for room just when its secret returns */
        7300257,  /* a power cut follows a drain that has found no room */
        7300359,  /* an instance grows while its launch is lost with the leader */
        7300544,  /* a lost instance is pending behind an extra */
        7300062,  /* the leader fails after a drain has preempted */
        8120040,  /* an instance takes its place back beside a task in doubt */
        8110449,  /* an instance grows where another one ran long ago */
        9200005,  /* a drain takes the room on which the plan of a surge has counted */
        9200106,  /* the agent of a stopping instance dies, and the extra has the only place */
        9200528,  /* an update is aborted while an instance counts on the place of its extra */
        9200177,  /* a drained task has lost its room, and a neighbor is replaced in place */
        8120599,  /* the leader fails after a cron run has preempted */
        8400721,  /* an instance that has lost its place is exported */
        8410519,  /* a version that fits nowhere is forced, and rolled back */
        8420158,  /* a drain has planned places that need a preemption */
        9301151,  /* an update begins while a stopped instance waits for its room */
        9200692,  /* a drained instance waits on an agent that has rebooted */
        9200472,  /* a cron run could move into the room of a planned update */
        9200929,  /* the agent of an updated instance returns with lost tasks */
        8430060,  /* an export of a stopped instance fails during an update */
        9300604,  /* a deferred instance could preempt, but its turn never comes */
        9301174,  /* a rollback fails while an unhealthy instance lacks room */
        11000397, /* the port of a victim's agent is not offered yet */
        11000647, /* a volume moves to an agent with an old claim */
        11001304, /* a wait is ready in its turn, and not when it is asked */
        11001853, /* a planned place and the wait of its task are on one agent */
        12000053, /* an import begins while its instance restarts */
        12001007, /* an extra gives way late, after a failover */
        12003383, /* a larger cron run is due during a drain */
        12006187, /* the leader fails after a drain's victims have terminated */
        12006208, /* a drain fills the agent that it has planned for a fixed port */
        13000704, /* a drained task that can preempt collects an extra's place */
        13002938, /* a drain moves two sizes of one job */
        12007104, /* a full agent hides its disk from a pinned task that preempts */
        13002746, /* a cron run that lacks its secret is replaced just before a plan */
        13002957, /* a lost instance has preempted on a stopped agent when its own returns */
        13002978, /* the next run of a cron job is larger, beside a volume */
        13003460, /* a move looks at an offer that lost instances have booked */
        30000821, /* an instance grows into a lapsed place, and the leader fails */
        30001251, /* a forced update enlarges a drained instance under a new leader */
        30001616, /* an instance with a stand-in collects a planned place */
        30003062, /* a new leader cannot tell a stopped agent from a full one */
        30003243, /* a new leader inherits a promise whose room is long gone */
        30004043, /* a rollback loses an agent while an extra stands in */
        30004646, /* a task joins a group that already lacks its secret */
        30004785, /* a new leader inherits a forced stop for a larger version */
        30004863, /* a secret goes while its task waits for its volume */
        30100033, /* a drain and an update that shrinks need the same room */
        30100198, /* a pending task counts on the victims of a wait */
        30101235, /* a pending instance fits only after its siblings have shrunk */
        30101484, /* a new leader resumes a preemption whose room is gone */
        30102453, /* a task in doubt seems to have the place of a restarted instance */
        30102523, /* a neighbor crashes on the target of a move */
        30102984, /* the sender of a failed move uses a drained task's room */
        30103159, /* an offer is enough for a booking or a claim, but not for both */
        30103369, /* a cron run has lost its room, and a neighbor is replaced in place */
        30200786, /* a victim with a fixed port claims the room of a drain */
        30201039, /* an older wait takes what an update frees */
        30203332, /* drained tasks are behind new ones in their group */
        30204426, /* a restart begins while an extra is being removed */
        30400128, /* a rollback ends while its instance counts on the extra's place */
        30401432, /* a dependency is away after a drain has preempted */
        30401526, /* a cron job shrinks and grows between two runs */
        30401984, /* a host is rebooted between two cron runs, and the leader fails */
        30402082, /* a restarted instance loses its new room to a preemptor */
        30403660, /* an agent stops before it offers what a stop has freed */
        30504121, /* a successor counts on an extra beside a returning volume */
        30600513, /* an old claim comes before the per-agent instance of a returned host */
        30604329, /* a drain is planned while a cron run is being replaced */
        30700483, /* the leader fails between two victims of a drain */
        30701112, /* the agent with a drained task's room restarts */
        30703225, /* a forced drain counts on room that needs a preemption */
        40004559, /* an import begins on a rebooted host before its instance has returned */
        88000008, /* a preemptor and a per-agent task want the room of a database that has just moved */
        88400121, /* a forced drain meets two instances with different configs, and room for no extra */
    };
    seeds_run_list(run_seed, &(struct totals){ 0 }, seeds, sizeof(seeds) / sizeof(*seeds));
}

/* ---------------- scenarios ---------------- */

static char violation[256];

static int set_up(void **state)
{
    static struct stop_counts counts;
    violation[0] = '\0';
    *state = workload_new(1, false, &counts, violation);
    return 0;
}

static int tear_down(void **state)
{
    workload_free(*state);
    assert_string_equal(violation, "");
    return 0;
}

static int count_launches_on(const struct run *r, int agent)
{
    int n = 0;
    for (int i = 0; i < r->m->n_processes; i++) n += r->m->processes[i].agent == agent;
    return n;
}

static void one_retry_gets_past_a_broken_agent(void **state)
{
    struct run *r = *state;
    r->broken = 0;
    assert_true(send_job(r, "applyJob", PROBE, 1, "'instances':6,'service':false,'retries':1,'retry_delay':'20s'"));
    pass_time(r, 5 * SECOND);
    model_fail_over(r->m);
    come_to_rest(r);
    assert_int_equal(status_of(r, PROBE)->available, 6);
    assert_int_equal(count_launches_on(r, 0), 2);
    assert_int_equal(count_launches_on(r, 1), 3);
}

static void a_retry_stays_if_no_other_agent_fits(void **state)
{
    struct run *r = *state;
    assert_true(send_job(r, "applyJob", PROBE, 1, "'where':{'host':'host1'}"));
    pass_time(r, 5 * SECOND);
    model_exit(r->m, &r->m->processes[0], RIG_FAILED);
    pass_time(r, 2 * SECOND);
    assert_int_equal(count_launches_on(r, 1), 2);
}

/* The broken agent is empty, so it is the best for each instance. */
static void add_broken_agent(struct run *r)
{
    model_lose_agent(r->m, 0);
    assert_true(deploy(r, WEB, SAME_SIZE));
    come_to_rest(r);
    model_return_agent(r->m, r->broken = 0, false);
    pass_time(r, 5 * SECOND);
}

static void a_broken_agent_fails_no_restart(void **state)
{
    struct run *r = *state;
    add_broken_agent(r);
    restart(r, WEB);
    come_to_rest(r);
    assert_int_equal(count_launches_on(r, 0), 1);
    assert_int_equal(status_of(r, WEB)->restarts[0].state, API_RESTART_STATE_COMPLETED);
}

static void a_broken_agent_fails_no_update(void **state)
{
    struct run *r = *state;
    add_broken_agent(r);
    assert_true(deploy(r, WEB, SAME_SIZE));
    come_to_rest(r);
    assert_int_equal(count_launches_on(r, 0), 1);
    for (int i = 0; i < STOPS_INSTANCES; i++) assert_int_equal(status_of(r, WEB)->instances[i].version, 2);
}

static void a_cron_run_waits_at_the_gate_across_a_failover(void **state)
{
    struct run *r = *state;
    assert_true(deploy(r, CRON, SAME_SIZE));
    while (!r->m->n_processes && !violation[0]) pass_time(r, SECOND);
    toggle_secret(r, CRON);
    pass_time(r, 130 * SECOND);
    model_fail_over(r->m);
    pass_time(r, 10 * SECOND);
    assert_true(r->m->processes[0].is_alive);

    /* The run starts long before the next one is due, and only once. */
    toggle_secret(r, CRON);
    pass_time(r, 10 * SECOND);
    assert_int_equal(r->m->n_processes, 2);
    model_fail_over(r->m);
    pass_time(r, 20 * SECOND);
    assert_true(r->m->processes[1].is_alive);
}

static void nothing_stops_for_a_task_that_the_flags_forbid(void **state)
{
    struct run *r = *state;
    assert_true(send_job(r, "applyJob", PROBE, 1, "'image':'debian'"));
    pass_time(r, 5 * SECOND);
    r->m->rig.config.trusted_images = STR("alpine");
    model_fail_over(r->m);

    restart(r, PROBE);
    start_drain(r, 1U << r->m->processes[0].agent);
    come_to_rest(r);
    assert_true(r->m->processes[0].is_alive);
    assert_non_null(strstr(status_of(r, PROBE)->summary.p, "-trusted_images"));
    assert_non_null(strstr(status_of(r, PROBE)->restart_summary.p, "-trusted_images"));

    r->m->rig.config.trusted_images = STR("debian");
    model_fail_over(r->m);
    come_to_rest(r);
    assert_false(r->m->processes[0].is_alive);
    assert_true(runs_completely(r, PROBE));
}

static void tasks_run_again_within_seconds_of_a_power_cut(void **state)
{
    struct run *r = *state;
    fill_cluster(r, false);
    model_cut_power(r->m, 0);
    pass_time(r, 8 * SECOND);
    for (int job = 0; job < SERVICES; job++) assert_true(runs_completely(r, job));
}

static void places_are_kept_while_the_brake_holds(void **state)
{
    struct run *r = *state;
    r->m->rig.config.mass_failure_max_tasks = 1;
    model_fail_over(r->m);
    fill_cluster(r, false);
    assert_true(call_on_job(r, "descheduleCronJob", CRON));

    for (int agent = 0; agent < AGENTS; agent++) model_cut_power(r->m, agent);
    come_to_rest(r);
    for (int job = 0; job < SERVICES; job++) assert_true(runs_completely(r, job));

    /* This time the master reports the losses before the agents return, with new ids. */
    for (int agent = 0; agent < AGENTS; agent++) model_lose_agent(r->m, agent);
    for (int agent = 0; agent < AGENTS; agent++) model_return_agent(r->m, agent, true);
    come_to_rest(r);
    for (int job = 0; job < SERVICES; job++) assert_true(runs_completely(r, job));
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    model_trace_scheduler();
#define SCENARIO(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_cause_takes_a_service_down),
        cmocka_unit_test(rare_coincidences_break_no_rule),
        SCENARIO(one_retry_gets_past_a_broken_agent),
        SCENARIO(a_retry_stays_if_no_other_agent_fits),
        SCENARIO(a_broken_agent_fails_no_update),
        SCENARIO(tasks_run_again_within_seconds_of_a_power_cut),
        SCENARIO(places_are_kept_while_the_brake_holds),
        SCENARIO(a_broken_agent_fails_no_restart),
        SCENARIO(a_cron_run_waits_at_the_gate_across_a_failover),
        SCENARIO(nothing_stops_for_a_task_that_the_flags_forbid),
    };
    if (getenv("SEED")) cmocka_set_test_filter(tests[0].name);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
