/* Fixed host ports in placement, preemption, explain and plans; and the check for older leaders. */
#include "core/jobspec/jobspec.h"
#include "core/placement/offers/resources.h"
#include "core/sched/group_support.h"
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, FIRST_PORT = 31000, AGENT_PORTS = 4, AGENTS = 3 };

#define FIXES(port) "'ports':{'p':{'host':" #port "}}"
#define PREFERRED ",'tier':'preferred'"

static struct arena arena;

static int set_up(void **state)
{
    static struct executor_setting command = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    struct sched_config c;
    rig_defaults(&c);
    c.executors = &command;
    c.n_executors = 1;
    c.max_offer_wait = 2 * SECOND;
    struct rig *r = *state = xcalloc(1, sizeof(struct rig));
    rig_init(r, &c);
    rig_call_json(r, "setQuota",
                  "{\"ownerRole\":\"role\",\"quota\":{\"resources\":[{\"numCpus\":1e6},{\"ramMb\":1000000},{"
                  "\"diskMb\":1000000}]}}");
    return 0;
}

static int tear_down(void **state)
{
    arena_release(&arena);
    return rig_tear_down(state);
}

#define PORT_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

/* `fields` uses ' for ". */
static struct api_job_configuration *job(const char *name, const char *fields)
{
    struct str text = arena_strf(&arena, "{'job':'role/prod/%s','command':'x',%s}", name, fields);
    for (char *p = (char *)text.p; (p = strchr(p, '\''));) *p = '"';
    struct jobspec spec;
    struct jobspec_report report = { .arena = &arena };
    if (!jobspec_read_file(text, &spec, &report)) fail_msg("%s", report.error.text.p);
    return spec.job;
}

static const struct api_response *call(struct rig *r, const char *method, const void *args)
{
    const struct api_response *response = rig_call(r, method, args);
    return response ? response : rig_finish(r);
}

static void create(struct rig *r, const char *name, const char *fields)
{
    assert_int_equal(call(r, "createJob", &(struct api_create_job_args){ job(name, fields) })->response_code,
                     API_RESPONSE_CODE_OK);
}

static struct task_list tasks_on(struct rig *r, const char *agent)
{
    return store_host_current_tasks(r->mirror, arena_strf(&arena, "host-%s", agent), UINT32_MAX, &arena);
}

static bool has_port(const struct task *t, int32_t port)
{
    for (uint32_t i = 0; i < t->n_ports; i++)
        if (t->ports[i].port == port) return true;
    return false;
}

static uint32_t holders(struct rig *r, const char *agent, int32_t port)
{
    struct task_list tasks = tasks_on(r, agent);
    uint32_t n = 0;
    for (uint32_t i = 0; i < tasks.n; i++) n += has_port(tasks.v[i], port);
    return n;
}

/* Offers those of the agent's ports that no task has, and as many CPUs as given. */
static void offer(struct rig *r, const char *agent, int cpus)
{
    struct port_range ranges[AGENT_PORTS];
    uint32_t n = 0;
    for (uint32_t port = FIRST_PORT; port < FIRST_PORT + AGENT_PORTS; port++) {
        if (holders(r, agent, (int32_t)port)) continue;
        if (!n || ranges[n - 1].end + 1 != port) ranges[n++].begin = port;
        ranges[n - 1].end = port;
    }
    rig_offer_ports(r, agent, cpus, 4096, 4096, NULL, ranges, n);
}

static bool holds_offer(const struct rig *r, const char *agent)
{
    for (const struct rig_offer *o = r->offers; o; o = o->hh.next)
        if (str_eq(o->o.agent_id, str_c(agent))) return true;
    return false;
}

static const char *const agents[AGENTS] = { "a", "b", "c" };

/* As Mesos's allocator does once a second. */
static void allocate(struct rig *r, unsigned n_agents, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        for (unsigned k = 0; k < n_agents; k++)
            if (!holds_offer(r, agents[k])) offer(r, agents[k], 8);
        rig_run(r, SECOND);
    }
}

static const char *explain(struct rig *r, const char *fields)
{
    const struct api_explain_result *x =
        call(r, "explain", &(struct api_explain_args){ .description = job("new", fields) })->result->explain_result;
    struct str text = arena_str(&arena, x->summary);
    for (uint32_t i = 0; i < x->n_nearest; i++) text = arena_strf(&arena, "%s\n%s", text.p, x->nearest[i].missing.p);
    for (uint32_t i = 0; i < x->n_remedies; i++) text = arena_strf(&arena, "%s\n- %s", text.p, x->remedies[i].p);
    return text.p;
}

static const char *plan(struct rig *r, const char *name, const char *fields)
{
    struct api_deploy_request request = { .description = job(name, fields) };
    const struct api_placement_plan *p =
        call(r, "planJob", &(struct api_plan_job_args){ .request = &request })->result->plan_job_result->placement;
    struct str text = arena_strf(&arena, "%d of %d", p->placeable, p->needed);
    for (uint32_t i = 0; i < p->n_obstacles; i++)
        text = arena_strf(&arena, "%s; %d: %s", text.p, p->obstacles[i].agents, p->obstacles[i].reason.p);
    return text.p;
}

static void an_agent_takes_one_instance_and_the_clash_is_named(void **state)
{
    struct rig *r = *state;
    allocate(r, 2, 1);
    assert_string_equal(plan(r, "web", FIXES(31001) ",'instances':3"),
                        "2 of 3; 2: Port 31001 is in use by another instance of this job");
    create(r, "web", FIXES(31001) ",'instances':3");
    allocate(r, 2, 10);
    assert_string_equal(rig_tasks(r), "t0 ASSIGNED; t1 ASSIGNED; t2 PENDING");
    assert_int_equal(holders(r, "a", 31001), 1);
    assert_int_equal(holders(r, "b", 31001), 1);

    assert_string_equal(plan(r, "web", FIXES(31001) ",'instances':2,'ram':1"), "2 of 2");
    assert_string_equal(plan(r, "new", FIXES(31001)), "0 of 1; 2: Port 31001 is in use by role/prod/web");
    assert_string_equal(plan(r, "new", FIXES(80)), "0 of 1; 2: Port 80 is not offered; see the agent's --resources");
    assert_string_equal(explain(r, FIXES(31001)),
                        "None of the 2 agents can start the task now: 2 do not have port 31001 free.\n"
                        "Port 31001 is in use by role/prod/web\nPort 31001 is in use by role/prod/web\n"
                        "- Wait until tasks terminate. 2 agents are large enough, but in use.\n"
                        "- Choose another host port, or add agents: port 31001 is in use by role/prod/web.");
    assert_non_null(strstr(explain(r, FIXES(80)), "\n- Add port 80 to the agents' --resources"));
    assert_null(strstr(explain(r, FIXES(80)), "Wait"));
}

static void a_task_is_not_in_its_own_way(void **state)
{
    struct rig *r = *state;
    create(r, "web", FIXES(31001) ",'cpus':6" PREFERRED);
    offer(r, "a", 8);
    rig_run(r, 3 * SECOND);
    rig_status(r, "t0", RIG_RUNNING);
    offer(r, "a", 2);

    /* The successor books the offer, and waits for the resources of its predecessor. */
    call(r, "applyJob",
         &(struct api_apply_job_args){ .request = &(struct api_deploy_request){
                                           .description = job("web", FIXES(31002) ",'cpus':6" PREFERRED) } });
    rig_run(r, 100);
    rig_status(r, "t0", RIG_KILLED);
    rig_run(r, 500);
    assert_string_equal(rig_tasks(r), "t0 KILLED; t1 PENDING");
    struct api_explain_args args = { .task_id = arena_str(&arena, rig_task(r, "t1")->id) };
    const struct api_explain_result *x = call(r, "explain", &args)->result->explain_result;
    assert_non_null(strstr(x->summary.p, "It has chosen an agent"));
    assert_null(strstr(x->summary.p, "port 31002"));
}

static void one_number_serves_tcp_and_udp(void **state)
{
    struct rig *r = *state;
    create(r, "dns", "'ports':{'t':{'host':31002},'u':{'host':31002,'protocol':'udp'},'x':{},'y':{}}");
    allocate(r, 1, 2);
    rig_status(r, "t0", RIG_RUNNING);
    const struct api_response *response =
        call(r, "getJobEndpoints", &(struct api_get_job_endpoints_args){ job("dns", "")->key });
    const struct api_job_endpoint *e = response->result->job_endpoints_result->endpoints;
    assert_true(e->n_ports == 4 && e->ports[0] == 31002 && e->ports[1] == 31002);
    assert_true(e->ports[2] != 31002 && e->ports[3] != 31002 && e->ports[2] != e->ports[3]);
    assert_true(e->n_protocols == 1 && str_eq(e->protocols_keys[0], STR("u")) && str_eq(e->protocols[0], STR("udp")));
}

static void a_restart_waits_for_one_allocation(void **state)
{
    struct rig *r = *state;
    create(r, "web", FIXES(31001));
    allocate(r, 1, 2);
    rig_status(r, "t0", RIG_RUNNING);
    allocate(r, 1, 10 * 60); /* so that it does not count as flapping */
    rig_status(r, "t0", RIG_FAILED);
    allocate(r, 1, 1);
    assert_string_equal(rig_tasks(r), "t0 FAILED; t1 ASSIGNED");
}

/* Returns the job that has the port afterwards, or "nobody". */
static const char *holder_after(struct rig *r, const char *method)
{
    const char *job = "{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"db\"}}";
    assert_int_equal(rig_call_json(r, method, job)->response_code, API_RESPONSE_CODE_OK);
    allocate(r, 1, 5);
    struct task_list tasks = tasks_on(r, "a");
    if (tasks.n && tasks.v[0]->status == API_SCHEDULE_STATUS_KILLING)
        rig_status_of(r, &(struct status_update){ .task_id = arena_str(&arena, tasks.v[0]->id), .state = RIG_KILLED });

    rig_fail_over(r, 0);
    rig_lead(r);
    allocate(r, 1, 60);
    tasks = tasks_on(r, "a");
    return tasks.n ? task_job(tasks.v[0])->name.p : "nobody";
}

static void a_stopped_service_keeps_its_port_until_it_is_forgotten(void **state)
{
    struct rig *r = *state;
    create(r, "db", "'ports':{'sql':{'host':31002}}");
    allocate(r, 1, 5);
    create(r, "preview", "'ports':{'sql':{'host':31002}}");
    assert_string_equal(holder_after(r, "stopJob"), "nobody");
    assert_string_equal(holder_after(r, "startJob"), "db");
    assert_string_equal(holder_after(r, "stopJob"), "nobody");
    assert_string_equal(holder_after(r, "forgetJob"), "preview");
}

static void a_wanted_port_is_assigned_to_others_last(void **state)
{
    struct rig *r = *state;
    create(r, "waits", FIXES(31000) ",'cpus':100");
    create(r, "any", "'ports':'p','instances':9");
    allocate(r, AGENTS, 10);
    for (unsigned k = 0; k < AGENTS; k++) {
        assert_int_equal(tasks_on(r, agents[k]).n, 3);
        assert_int_equal(holders(r, agents[k], 31000), 0);
    }
    create(r, "more", "'ports':'p'");
    allocate(r, AGENTS, 5);
    assert_int_equal(rig_task(r, "t10")->ports[0].port, 31000);
}

static void low_ports_are_picked_last(void **state)
{
    const struct rig *r = *state;
    struct port_range ranges[] = { { 80, 80 }, { 1024, LOWEST_PREFERRED_PORT }, { 31000, 31000 } };
    struct offer_resource resource = { .kind = RES_PORTS, .ranges = ranges, .n_ranges = 3 };
    struct bag bag;
    struct rng rng = { 1 };
    uint32_t ports[3];
    bag_init(&bag, &(struct offer){ .resources = &resource, .n_resources = 1 }, &arena);
    bag_pick_ports(&bag, false, &r->config, 2, ports, &rng);
    assert_int_equal(ports[0] + ports[1], LOWEST_PREFERRED_PORT + 31000);
    bag_pick_ports(&bag, false, &r->config, 3, ports, &rng);
    assert_true(ports[0] != ports[1] && ports[1] != ports[2] && ports[0] != ports[2]);
}

static void only_the_holder_of_the_port_is_preempted(void **state)
{
    struct rig *r = *state;
    create(r, "small", "'ports':'p'");
    create(r, "holder", FIXES(31003) ",'cpus':2");
    allocate(r, 1, 3);
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t1", RIG_RUNNING);
    assert_true(has_port(rig_task(r, "t1"), 31003));

    create(r, "important", FIXES(31003) PREFERRED);
    allocate(r, 1, 5 * 60);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 PREEMPTING; t2 PENDING");
    rig_status(r, "t1", RIG_KILLED);
    allocate(r, 1, 10);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 KILLED; t2 ASSIGNED; t3 PENDING");
}

static void nothing_is_preempted_for_a_port_that_would_not_become_free(void **state)
{
    struct rig *r = *state;
    create(r, "victim", "'cpus':4");
    create(r, "holder", FIXES(31003) PREFERRED);
    allocate(r, 1, 3);
    rig_status(r, "t0", RIG_RUNNING);
    rig_status(r, "t1", RIG_RUNNING);

    create(r, "not_offered", FIXES(80) ",'cpus':10" PREFERRED);
    create(r, "in_use", FIXES(31003) ",'cpus':10" PREFERRED);
    allocate(r, 1, 10 * 60);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 RUNNING; t2 PENDING; t3 PENDING");
}

static void nothing_is_preempted_for_a_port_that_no_offer_shows(void **state)
{
    struct rig *r = *state;
    create(r, "victim", "'cpus':4");
    rig_offer(r, agents[0], 4, 10000, 10000, NULL);
    rig_run(r, 1000);
    rig_status(r, "t0", RIG_RUNNING);
    create(r, "important", FIXES(80) PREFERRED);
    rig_run(r, 10 * 60 * 1000);
    assert_string_equal(rig_tasks(r), "t0 RUNNING; t1 PENDING");
}

static bool has_agent_for(struct rig *r, const struct task *t, int32_t fixed)
{
    for (unsigned k = 0; k < AGENTS; k++) {
        uint32_t n_free = 0;
        for (int32_t port = FIRST_PORT; port < FIRST_PORT + AGENT_PORTS; port++) n_free += !holders(r, agents[k], port);
        if (n_free >= t->config->api->n_resources - 3 && !(fixed && holders(r, agents[k], fixed))) return true;
    }
    return false;
}

/* Jobs come and go between allocations, so that tasks book agents. The rig checks that launches fit their offers. */
static void no_port_is_shared_and_no_task_waits_needlessly(void **state)
{
    static const char *const policies[] = { "first_fit", "pack", "spread_hosts" };
    struct rig *r = *state;
    struct rng rng = { 7 };
    enum { JOBS = 60 };
    int32_t fixed[JOBS];
    for (unsigned round = 0; round < JOBS; round++) {
        fixed[round] = rng_below(&rng, 4) ? FIRST_PORT + (int32_t)rng_below(&rng, 3) : 0;
        const char *host = fixed[round] ? arena_strf(&arena, "'host':%d", fixed[round]).p : "";
        create(r, arena_strf(&arena, "%u", round).p,
               arena_strf(&arena, "'ports':{'p':{%s}%s},'instances':%d,'service':false,'placement':'%s'", host,
                          rng_below(&rng, 2) ? ",'q':{}" : "", 1 + (int)rng_below(&rng, 2), policies[round % 3])
                   .p);
        rig_run(r, (int64_t)rng_below(&rng, 100));
        if (round % 3 != 2) continue;

        allocate(r, AGENTS, 12);
        for (uint32_t i = 0; i < HASH_COUNT(r->names); i++) {
            const struct task *t = rig_task(r, arena_strf(&arena, "t%u", i).p);
            int32_t port = t ? fixed[strtol(task_job(t)->name.p, NULL, 10)] : 0;
            if (t && t->status == API_SCHEDULE_STATUS_PENDING) assert_false(has_agent_for(r, t, port));
            if (!t || t->status != API_SCHEDULE_STATUS_ASSIGNED) continue;
            assert_true(!port || t->ports[0].port == port);
            for (uint32_t k = 0; k < t->n_ports; k++) assert_int_equal(holders(r, t->slave_id.p, t->ports[k].port), 1);
        }
        for (uint32_t i = 0; i < HASH_COUNT(r->names); i++) {
            const char *name = arena_strf(&arena, "t%u", i).p;
            if (rig_task(r, name) && rig_task(r, name)->status == API_SCHEDULE_STATUS_ASSIGNED && rng_below(&rng, 5))
                rig_status(r, name, RIG_FINISHED);
        }
        for (unsigned k = 0; k < AGENTS; k++)
            if (holds_offer(r, agents[k])) offer(r, agents[k], 8); /* both go back, and the next one has all */
    }
    assert_true(r->launched > JOBS);
}

static void assert_needs_upgrade(struct rig *r, const char *method, const void *args)
{
    const char *answer = rig_answer(r, call(r, method, args));
    if (!strstr(answer, "Field \"ports\" with details needs release")) fail_msg("%s: %s", method, answer);
}

static void no_call_gets_such_a_job_to_java_aurora(void **state)
{
    struct rig *r = *state;
    create(r, "stopped", FIXES(31001));
    struct api_job_key *stopped = job("stopped", "")->key;
    call(r, "stopJob", &(struct api_stop_job_args){ .job = stopped });
    create(r, "running", FIXES(31001));
    rig_run(r, SECOND);
    sched_set_group_features(r->s, GROUP_FEATURES_NONE);

    /* A client of the RPC may send the new fields under the old name. */
    struct api_job_configuration *sent = job("j", FIXES(31000)), *cron = job("j", FIXES(31000) ",'cron':'0 0 * * *'");
    sent->task_config->executor_config->name = cron->task_config->executor_config->name = COMMAND_EXECUTOR;
    struct api_job_update_request update = { .task_config = sent->task_config,
                                             .has_instance_count = true,
                                             .instance_count = 1,
                                             .settings = jobspec_default_settings(&arena) };
    struct api_instance_key instance = { job("running", "")->key, true, 0 };
    assert_needs_upgrade(r, "createJob", &(struct api_create_job_args){ sent });
    assert_needs_upgrade(r, "scheduleCronJob", &(struct api_schedule_cron_job_args){ cron });
    assert_needs_upgrade(r, "startJobUpdate", &(struct api_start_job_update_args){ .request = &update });
    assert_needs_upgrade(r, "applyJob",
                         &(struct api_apply_job_args){ &(struct api_deploy_request){ .description = sent } });
    assert_needs_upgrade(r, "addInstances", &(struct api_add_instances_args){ &instance, true, 1 });
    assert_needs_upgrade(r, "startJob", &(struct api_start_job_args){ .job = stopped });
    assert_needs_upgrade(r, "revertJob",
                         &(struct api_revert_job_args){ .job = stopped, .has_version = true, .version = 1 });

    sched_set_group_features(r->s, GROUP_FEATURES_PREVIOUS);
    assert_string_equal(rig_answer(r, call(r, "createJob", &(struct api_create_job_args){ sent })), "OK");
    assert_true(task_is_extended(rig_task(r, "t2")->config->api));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        PORT_TEST(an_agent_takes_one_instance_and_the_clash_is_named),
        PORT_TEST(one_number_serves_tcp_and_udp),
        PORT_TEST(a_task_is_not_in_its_own_way),
        PORT_TEST(a_restart_waits_for_one_allocation),
        PORT_TEST(a_stopped_service_keeps_its_port_until_it_is_forgotten),
        PORT_TEST(a_wanted_port_is_assigned_to_others_last),
        PORT_TEST(low_ports_are_picked_last),
        PORT_TEST(only_the_holder_of_the_port_is_preempted),
        PORT_TEST(nothing_is_preempted_for_a_port_that_would_not_become_free),
        PORT_TEST(nothing_is_preempted_for_a_port_that_no_offer_shows),
        PORT_TEST(no_port_is_shared_and_no_task_waits_needlessly),
        PORT_TEST(no_call_gets_such_a_job_to_java_aurora),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
