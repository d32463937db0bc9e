/* -job_addresses: who has which address, what machines are told, and the warnings without the flag. */
#include "core/platform/network/addresses/addresses.h"
#include "core/platform/network/addresses/range.h"
#include "core/jobspec/jobspec.h"
#include "core/launch/wall.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/tasks/availability.h"
#include "core/tasks/pulling.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, SMALL_CAPACITY = 15, PORTS_OF_AGENT = 100 };

#define RANGE "198.19.0.0/16"
#define SMALL_RANGE "198.19.0.0/27"
#define SQL "ports: {sql: {container: 5432}}"

static struct small_cluster *m;

static void use_range(const char *range)
{
    m->rig.config.job_addresses = str_c(range);
    small_fail_over(m);
    small_run(m, 5 * SECOND);
}

static void start_cluster(const char *range)
{
    static struct executor_setting command = { .name = { "CommandExecutor", 15 } };
    m = small_cluster_new(1, (const int[]){ 16, 16, 0 });
    m->rig.config.executors = &command;
    m->rig.config.n_executors = 1;
    m->rig.config.dns_domain = STR("aurora");
    m->rig.config_bytes = RIG_STEP_WORK;
    use_range(range);
}

static int tear_down(void **state)
{
    (void)state;
    small_cluster_free(m);
    return 0;
}

#define assert_has(text, words) check_has(text, words, __LINE__)
static void check_has(const char *text, const char *words, int line)
{
    if (!text || !strstr(text, words)) fail_msg("line %d: \"%s\" lacks \"%s\"", line, text ? text : "", words);
}

/* `fields` are lines of YAML. The name may begin with another environment. */
static struct api_deploy_request request_for(const char *name, const char *fields)
{
    const char *file = small_text(m, "job: role/%s%s\ncommand: run\ncpus: 1\nram: 10\ndisk: 1\n%s\n",
                                  strchr(name, '/') ? "" : "prod/", name, fields);
    struct jobspec spec;
    struct jobspec_report report = { .arena = &m->texts };
    (void)jobspec_read_file(str_c(file), &spec, &report);
    if (report.error.text.p) fail_msg("%s", report.error.text.p);

    return (struct api_deploy_request){ .description = spec.job,
                                        .settings = spec.settings,
                                        .has_metadata = true,
                                        .metadata = spec.update_metadata,
                                        .n_metadata = spec.n_update_metadata };
}

/* Returns the answer. */
static const char *try_to_apply(const char *name, const char *fields)
{
    struct api_deploy_request request = request_for(name, fields);
    const struct api_response *r = rig_call(&m->rig, "applyJob", &(struct api_apply_job_args){ &request });
    return small_text(m, "%s", rig_answer(&m->rig, r ? r : rig_finish(&m->rig)));
}

static const char *apply(const char *name, const char *fields)
{
    const char *answer = try_to_apply(name, fields);
    assert_has(answer, "OK");
    return answer;
}

static void deploy(const char *name, const char *fields)
{
    (void)apply(name, fields);
    small_run(m, 10 * SECOND);
}

static void forget(const char *name)
{
    assert_has(small_call_on(m, "stopJob", name), "OK");
    small_run(m, MINUTE);
    assert_has(small_call_on(m, "forgetJob", name), "OK");
    small_run(m, 5 * SECOND);
}

static const struct job *job_named(const char *name)
{
    return store_job(m->rig.s->store, &(struct api_job_key){ STR("role"), STR("prod"), str_c(name) });
}

static uint32_t address_of(const char *name)
{
    return job_address(m->rig.s, job_named(name));
}

static const struct api_address_state *follow(const char *host, const char *cursor, const char *error)
{
    const char *request = "{'request':{'machine':{'name':'%s','address':'10.0.0.1'},'cursor':'%s','error':'%s'}}";
    assert_has(small_call(m, "getAddressState", small_text(m, request, host, cursor, error)), "OK");
    return thrift_clone(&api_address_state_desc, m->rig.reply->result->address_state, &m->texts);
}

/* NULL: a new machine does not hear of the job. */
static const struct api_addressed_job *told(const char *name)
{
    const struct api_address_state *state = follow("host-a0", "", "");
    for (uint32_t i = 0; i < state->n_jobs; i++)
        if (strcmp(state->jobs[i].job.p, small_text(m, "role/prod/%s", name)) == 0) return &state->jobs[i];
    return NULL;
}

static const char *reason_of(enum problem_kind kind)
{
    const struct problem *p = problem_of(m->rig.s, kind, STR(""));
    return p ? p->reason.p : NULL;
}

static void bad_ranges_are_rejected(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "10.0.0.0",      "10.0.0.0/8",   "10.0.0.0/28", "10.0.0.1/16", "10.0.0/16", "10.0.0.0.0/16", "010.0.0.0/16",
        "10.0.256.0/24", "224.0.0.0/16", "0.1.0.0/16",  "fd00::/64",   "10.0.0.0/", "10.0.0.0/16/1", "/",
        "10..0.0/16"
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        if (!range_flag_problem(str_c(bad[i]))) fail_msg("%s is accepted", bad[i]);
    assert_null(range_flag_problem(STR("")));
    assert_null(range_flag_problem(STR(RANGE)));
    assert_int_equal(range_capacity(range_of(STR(SMALL_RANGE))), SMALL_CAPACITY);
}

static void an_address_outlasts_updates_stops_and_leaders(void **state)
{
    (void)state;
    start_cluster(RANGE);
    deploy("db", SQL);
    deploy("other", SQL);
    deploy("worker", "");
    uint32_t address = address_of("db");
    assert_true(range_has(range_of(STR(RANGE)), address));
    assert_int_not_equal(address, address_of("other"));
    assert_int_equal(address_of("worker"), 0);
    assert_null(told("worker"));
    assert_string_equal(told("db")->name.p, "db.prod.role.aurora");

    deploy("db", SQL "\nenv: {A: b}");
    small_run(m, 5 * MINUTE);
    assert_has(small_call_on(m, "stopJob", "db"), "OK");
    small_run(m, MINUTE);
    use_range(RANGE);
    assert_int_equal(address_of("db"), address);
    assert_int_equal(address_parse(told("db")->address), address);
    assert_int_equal(told("db")->n_endpoints, 0);

    use_range("10.78.0.0/24");
    assert_true(range_has(range_of(STR("10.78.0.0/24")), address_of("db")));
    use_range("");
    assert_int_equal(address_of("db"), 0);
    assert_null(follow("host-a0", "", "")->range.p);
}

static void container_ports_and_fixed_ports_are_forwarded(void **state)
{
    (void)state;
    start_cluster(RANGE);
    deploy("db", "ports: {a: {container: 53, protocol: udp}, b: {host: 31001, container: 31002}, "
                 "c: {host: 31002, container: 80}}");
    deploy("plain", "ports: {a: {host: 31003}, random: {}}");
    const char *texts[2] = { "", "" };
    for (int k = 0; k < 2; k++) {
        const struct api_address_endpoint *e = told(k ? "plain" : "db")->endpoints;
        for (const struct api_address_port *p = e->ports; p < e->ports + e->n_ports; p++)
            texts[k] = small_text(m, "%s%s:%d>%d ", texts[k], p->protocol.p, p->port, p->port == 53 ? 0 : p->host_port);
    }
    assert_string_equal(texts[0], "udp:53>0 tcp:31002>31001 tcp:80>31002 tcp:31001>31001 ");
    assert_string_equal(texts[1], "tcp:31003>31003 udp:31003>31003 ");
}

static void a_freed_address_is_not_reused_soon(void **state)
{
    (void)state;
    start_cluster(SMALL_RANGE);
    for (int i = 0; i < SMALL_CAPACITY; i++) (void)apply(small_text(m, "job%d", i), SQL);
    small_run(m, 10 * SECOND);
    uint32_t seen = 0, freed = address_of("job3");
    for (int i = 0; i < SMALL_CAPACITY; i++) seen |= 1u << (address_of(small_text(m, "job%d", i)) & 31);
    assert_int_equal(seen, 0x7fff0000);

    const char *cursor = follow("host-a0", "", "")->cursor.p;
    forget("job3");
    const struct api_address_state *change = follow("host-a0", cursor, "");
    assert_false(change->is_reset);
    assert_int_equal(change->n_jobs, 1);
    assert_null(change->jobs[0].address.p);

    deploy("late", SQL);
    use_range(SMALL_RANGE);
    assert_int_equal(address_of("late"), 0);
    assert_has(reason_of(PROBLEM_ADDRESSES_MISSING), "role/prod/late has no address");
    small_run(m, HOUR);
    assert_int_equal(address_of("late"), freed);
    assert_null(reason_of(PROBLEM_ADDRESSES_MISSING));
}

static void an_instance_leaves_the_table_before_it_is_killed(void **state)
{
    (void)state;
    start_cluster(RANGE);
    deploy("web", SQL "\ninstances: 2");
    assert_int_equal(told("web")->n_endpoints, 2);

    rig_clear(&m->rig);
    assert_has(small_call(m, "killTasks", "{'job':{'role':'role','environment':'prod','name':'web'},'instances':[1]}"),
               "OK");
    assert_int_equal(told("web")->n_endpoints, 1);
    rig_run(&m->rig, 1900);
    assert_null(strstr(buf_cstr(&m->rig.trace), "kill t"));
    rig_run(&m->rig, 200);
    assert_has(buf_cstr(&m->rig.trace), "kill t");
}

static void an_agent_that_is_silent_or_fails_is_a_problem(void **state)
{
    (void)state;
    start_cluster(RANGE);
    for (int i = 0; i < 6; i++) {
        (void)follow("host-a0", "", "");
        small_run(m, 10 * SECOND);
    }
    assert_has(reason_of(PROBLEM_ADDRESSES_BEHIND), "Agent host-a1 does not follow");
    assert_null(strstr(reason_of(PROBLEM_ADDRESSES_BEHIND), "host-a0"));

    (void)follow("host-a1", "", "nft:\\nno NAT");
    small_run(m, 6 * SECOND);
    assert_string_equal(reason_of(PROBLEM_ADDRESSES_BEHIND),
                        "Agent host-a1 cannot apply the addresses of jobs: nft: no NAT.");
    (void)follow("host-a1", "", "");
    small_run(m, 6 * SECOND);
    assert_null(reason_of(PROBLEM_ADDRESSES_BEHIND));
    assert_has(small_call(m, "getAddressState", "{'request':{'machine':{'name':'a/b'}}}"), "INVALID_REQUEST");
}

static void addresses_wait_for_the_whole_group(void **state)
{
    (void)state;
    start_cluster(RANGE);
    sched_set_group_features(m->rig.s, GROUP_FEATURES_NONE);
    deploy("db", "ports: [sql]");
    assert_int_equal(address_of("db"), 0);
    assert_has(reason_of(PROBLEM_ADDRESSES_MISSING), "may run Java Aurora");
    sched_set_group_features(m->rig.s, GROUP_FEATURES_PREVIOUS);
    small_run(m, 5 * SECOND);
    assert_int_not_equal(address_of("db"), 0);
}

static void an_instance_has_an_address_with_all_its_ports(void **state)
{
    (void)state;
    start_cluster(RANGE);
    deploy("db", SQL "\ninstances: 2");
    small_run(m, 5 * SECOND);
    uint32_t address = instance_address(m->rig.s, job_named("db"), 1);
    assert_int_equal(address_parse(told("db/1")->address), address);
    assert_int_not_equal(address, address_of("db"));
    assert_int_not_equal(address, instance_address(m->rig.s, job_named("db"), 0));

    deploy("db", SQL "\ninstances: 2\nenv: {A: b}");
    small_run(m, 5 * MINUTE);
    use_range(RANGE);
    assert_int_equal(instance_address(m->rig.s, job_named("db"), 1), address);
    const struct api_address_endpoint *e = told("db/1")->endpoints;
    int32_t host_port = store_job_instance(job_named("db"), 1)->ports[0].port;
    assert_int_equal(e->n_ports, 3);
    assert_int_equal(e->ports[0].port, 5432);
    assert_int_equal(e->ports[1].port, host_port);
    for (uint32_t i = 0; i < e->n_ports; i++) assert_int_equal(e->ports[i].host_port, host_port);
}

static void instances_leave_addresses_for_jobs(void **state)
{
    (void)state;
    start_cluster("198.19.0.0/24");
    deploy("many", SQL "\ninstances: 250");
    assert_has(reason_of(PROBLEM_ADDRESSES_MISSING), "role/prod/many/");
    deploy("late", SQL);
    assert_int_not_equal(address_of("late"), 0);
}

/* The machine fetches everything, and then confirms that it has applied it. */
static void catch_up(const char *host, const char *error)
{
    const struct api_address_state *page = follow(host, "", "");
    while (page->more) page = follow(host, page->cursor.p, "");
    (void)follow(host, page->cursor.p, error);
    small_run(m, SECOND);
}

#define ON_A0 "\nwhere: {host: host-a0}"

/* A job that is only stopped would keep its fixed ports. */
static void drop_ports(const char *name)
{
    deploy(name, "ports: [other]" ON_A0);
    small_run(m, MINUTE);
}

static void a_port_is_withheld_while_an_agent_may_lead_to_it(void **state)
{
    (void)state;
    static const char fixed[] = "ports: {sql: {host: 31005, container: 5432}}" ON_A0;
    start_cluster(RANGE);
    deploy("first", fixed);
    catch_up("host-a1", "");

    /* Its own job gets it back. */
    deploy("first", small_text(m, "%s\nenv: {A: b}", fixed));
    small_run(m, MINUTE);
    assert_int_equal(small_available(m, "first"), 1);

    drop_ports("first");
    deploy("second", fixed);
    for (int leader = 0; leader < 2; leader++) {
        catch_up("host-a0", "");
        catch_up("host-a1", "nft has failed");
        small_run(m, MINUTE);
        assert_int_equal(small_available(m, "second"), 0);
        assert_has(small_call_on(m, "explain", "second"), "OK");
        struct buf text = { 0 };
        (void)json_write(&text, &api_response_desc, m->rig.reply, JSON_PLAIN);
        assert_has(buf_cstr(&text), "agent host-a1 may still send");
        assert_null(strstr(buf_cstr(&text), "--resources"));
        buf_release(&text);
        if (!leader) use_range(RANGE);
    }

    catch_up("host-a1", "");
    small_run(m, 5 * SECOND);
    assert_int_equal(small_available(m, "second"), 1);
}

static void a_forgotten_job_s_port_stays_withheld_after_a_failover(void **state)
{
    (void)state;
    static const char fixed[] = "ports: {sql: {host: 31005, container: 5432}}" ON_A0;
    start_cluster(RANGE);
    deploy("first", fixed);
    catch_up("host-a1", "");
    forget("first");

    use_range(RANGE);
    deploy("second", fixed);
    catch_up("host-a0", "");
    small_run(m, MINUTE);
    assert_int_equal(small_available(m, "second"), 0);

    catch_up("host-a1", "");
    small_run(m, 5 * SECOND);
    assert_int_equal(small_available(m, "second"), 1);
    assert_int_equal(store_record_count(m->rig.s->store, API_RECORD_KIND_FREED_PORT), 0);
}

static void another_environment_waits_for_an_absent_agent(void **state)
{
    (void)state;
    static const char fixed[] = "ports: {sql: {host: 31005, container: 5432}}" ON_A0;
    static const char staged[] = "{'job':{'role':'role','environment':'staging','name':'next'}}";
    start_cluster(RANGE);
    deploy("staging/old", fixed);
    catch_up("host-a1", "");
    m->n_agents = 1;
    rig_step(&m->rig, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { STR("a1") } });

    /* Its own environment gets the port. */
    drop_ports("staging/old");
    catch_up("host-a0", "");
    deploy("staging/next", fixed);
    assert_has(small_call(m, "getJobStatus", staged), "OK");
    assert_null(m->rig.reply->result->job_status_result->pending_task_id.p);

    drop_ports("staging/next");
    deploy("cache", fixed);
    for (int leader = 0; leader < 2; leader++) {
        catch_up("host-a0", "");
        small_run(m, MINUTE);
        assert_int_equal(small_available(m, "cache"), 0);
        assert_has(small_call_on(m, "explain", "cache"), "OK");
        struct buf text = { 0 };
        (void)json_write(&text, &api_response_desc, m->rig.reply, JSON_PLAIN);
        assert_has(buf_cstr(&text), "aurora agent drain host-a1");
        buf_release(&text);
        if (!leader) use_range(RANGE);
    }

    small_drain(m, "'host-a1'", false);
    small_run(m, 20 * SECOND);
    assert_int_equal(small_available(m, "cache"), 1);
}

static const char *many_ports(int n)
{
    const char *names = "p0";
    for (int i = 1; i < n; i++) names = small_text(m, "%s, p%d", names, i);
    return small_text(m, "ports: [%s]" ON_A0, names);
}

static void stop_staged(const char *name)
{
    const char *key = small_text(m, "{'job':{'role':'role','environment':'staging','name':'%s'}}", name);
    assert_has(small_call(m, "stopJob", key), "OK");
    small_run(m, MINUTE);
    catch_up("host-a0", "");
}

static void lose_a1(void)
{
    catch_up("host-a1", "");
    m->n_agents = 1;
    rig_step(&m->rig, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { STR("a1") } });
    small_run(m, MINUTE);
}

static void random_ports_wait_for_an_absent_agent(void **state)
{
    (void)state;
    start_cluster(RANGE);
    deploy("staging/old", many_ports(PORTS_OF_AGENT));
    lose_a1();

    /* The ports have a second task meanwhile, of which that agent does not know. */
    stop_staged("old");
    deploy("staging/new", many_ports(PORTS_OF_AGENT));
    stop_staged("new");

    deploy("db", SQL ON_A0);
    small_run(m, MINUTE);
    assert_int_equal(small_available(m, "db"), 0);
    assert_has(small_call_on(m, "explain", "db"), "OK");
    struct buf text = { 0 };
    (void)json_write(&text, &api_response_desc, m->rig.reply, JSON_PLAIN);
    assert_has(buf_cstr(&text), "Each free port was another job's, and the absent agent host-a1");
    assert_has(buf_cstr(&text), "aurora agent drain host-a1");
    buf_release(&text);

    small_drain(m, "'host-a1'", false);
    small_run(m, 20 * SECOND);
    assert_int_equal(small_available(m, "db"), 1);
}

static void an_absent_agent_withholds_only_the_ports_that_it_knows(void **state)
{
    (void)state;
    start_cluster(RANGE);
    deploy("staging/old", many_ports(PORTS_OF_AGENT - 2));
    lose_a1();
    stop_staged("old");

    /* The two other ports go back and forth between the environments. */
    for (int i = 0; i < 3; i++) {
        deploy("db", many_ports(2));
        assert_int_equal(small_available(m, "db"), 1);
        forget("db");
        catch_up("host-a0", "");
        deploy("test/db", many_ports(2));
        assert_has(small_call(m, "stopJob", "{'job':{'role':'role','environment':'test','name':'db'}}"), "OK");
        small_run(m, MINUTE);
        catch_up("host-a0", "");
    }
    deploy("db", many_ports(3));
    assert_int_equal(small_available(m, "db"), 0);
}

#define BOX "docker: {image: box}\n"

static void close_environments(void)
{
    start_cluster(RANGE);
    m->rig.config.closed_environments = m->rig.config.allow_docker = true;
    use_range(RANGE);
}

static void a_container_s_port_opens_with_it_and_for_its_protocol(void **state)
{
    (void)state;
    close_environments();
    (void)apply("db", BOX "ports: {sql: {host: 31005}}");
    small_run(m, SECOND);
    assert_true(told("db/0")->endpoints[0].is_unbound);

    small_run(m, 2 * MINUTE);
    for (const char *const *name = (const char *const[]){ "db", "db/0", NULL }; *name; name++) {
        const struct api_address_endpoint *e = told(*name)->endpoints;
        assert_false(e->is_unbound);
        for (uint32_t i = 0; i < e->n_ports; i++) assert_string_equal(e->ports[i].protocol.p, "tcp");
    }
}

/* The members of a cluster may become healthy only when they have found each other. */
static void a_container_s_port_is_open_before_its_first_check(void **state)
{
    (void)state;
    close_environments();
    (void)apply("db", BOX SQL "\nhealth: {port: sql, grace: 1h}");
    small_run(m, SECOND);
    rig_status(&m->rig, small_text(m, "%s", store_job_instance(job_named("db"), 0)->id.p), RIG_STARTING);
    small_run(m, MINUTE);
    assert_true(told("db/0")->endpoints[0].is_unbound);
    assert_string_equal(task_why_unavailable(m->rig.s, store_job_instance(job_named("db"), 0)), "is pulling its image");

    const char *cursor = follow("host-a0", "", "")->cursor.p;
    rig_status(&m->rig, small_text(m, "%s", store_job_instance(job_named("db"), 0)->id.p), RIG_RUNNING);
    assert_true(follow("host-a0", cursor, "")->n_jobs > 0);
    for (int leader = 0; leader < 2; leader++) {
        small_run(m, MINUTE);
        assert_false(told("db/0")->endpoints[0].is_unbound);
        assert_string_equal(task_why_unavailable(m->rig.s, store_job_instance(job_named("db"), 0)), "is starting");
        assert_in_range(job_since_pull_ms(m->rig.s, job_named("db")), MINUTE, 3 * MINUTE);
        use_range(RANGE);
    }
}

static void a_container_outside_the_wall_is_a_problem(void **state)
{
    (void)state;
    close_environments();
    deploy("web", BOX);
    deploy("command", "");
    static const char call[] = "{'request':{'machine':{'name':'%s'},'unconfinedTasks':['%s','no-task']}}";
    for (const char *const *name = (const char *const[]){ "command", "web", NULL }; *name; name++) {
        const struct task *t = store_job_instance(job_named(*name), 0);
        assert_has(small_call(m, "getAddressState", small_text(m, call, "host-a0", t->id.p)), "OK");
        assert_has(small_call(m, "getAddressState", small_text(m, call, "host-a1", "")), "OK");
        small_run(m, 6 * SECOND);
        assert_int_equal(reason_of(PROBLEM_ADDRESSES_BEHIND) != NULL, strcmp(*name, "web") == 0);
    }
    assert_has(reason_of(PROBLEM_ADDRESSES_BEHIND), "a container of role/prod/web runs outside the wall");

    assert_has(small_call_on(m, "stopJob", "web"), "OK");
    small_run(m, 15 * SECOND);
    assert_null(reason_of(PROBLEM_ADDRESSES_BEHIND));
}

static void a_job_that_escapes_has_a_notice(void **state)
{
    (void)state;
    close_environments();
    deploy("web", BOX);
    deploy("command", "");
    deploy("mapped", SQL);
    assert_has(small_call(m, "getClusterStatus", "{}"), "OK");
    const struct api_cluster_status_result *status = m->rig.reply->result->cluster_status_result;
    assert_int_equal(status->n_notices, 1);
    assert_string_equal(status->notices[0].job->name.p, "mapped");
}

static void the_port_that_has_been_free_for_longest_is_chosen(void **state)
{
    (void)state;
    start_cluster(RANGE);
    int32_t used[PORTS_OF_AGENT + 5];
    for (int i = 0; i < PORTS_OF_AGENT + 5; i++) {
        const char *name = small_text(m, "job%d", i);
        deploy(name, SQL ON_A0);
        used[i] = store_job_instance(job_named(name), 0)->ports[0].port;
        forget(name);
        catch_up("host-a0", "");
        catch_up("host-a1", "");

        for (int k = 0; k < i; k++) assert_int_equal(used[k] == used[i], k == i - PORTS_OF_AGENT);
    }

    /* While an agent lags, jobs use up the ports, and the last one waits. */
    for (int i = 0; i <= PORTS_OF_AGENT; i++) {
        const char *name = small_text(m, "late%d", i);
        deploy(name, SQL ON_A0);
        assert_int_equal(small_available(m, name), i < PORTS_OF_AGENT);
        if (i < PORTS_OF_AGENT) forget(name);
    }
    catch_up("host-a0", "");
    catch_up("host-a1", "");
    small_run(m, 5 * SECOND);
    assert_int_equal(small_available(m, small_text(m, "late%d", PORTS_OF_AGENT)), 1);
}

static void machines_learn_who_may_call_a_job(void **state)
{
    (void)state;
    start_cluster(RANGE);
    assert_has(apply("mail", SQL "\nallow: [shop/prod]"), "has no effect");
    small_run(m, 10 * SECOND);
    assert_false(follow("host-a0", "", "")->is_closed);

    m->rig.config.closed_environments = true;
    use_range(RANGE);
    assert_has(apply("worker", ""), "can reach other environments");
    small_run(m, 10 * SECOND);
    assert_true(told("worker")->runs_as_role);
    assert_null(told("worker")->name.p);

    const char *task = small_text(m, "%s", store_job_instance(job_named("mail"), 0)->id.p);
    const char *cursor = follow("host-a0", "", "")->cursor.p;
    deploy("mail", SQL "\nallow: [shop/prod, \"blog/*\"]");
    const struct api_address_state *change = follow("host-a0", cursor, "");
    assert_true(change->is_closed);
    uint32_t n_patterns = 0;
    for (uint32_t i = 0; i < change->n_jobs; i++) n_patterns += change->jobs[i].n_allow;
    assert_int_equal(n_patterns, 2);
    assert_string_equal(store_job_instance(job_named("mail"), 0)->id.p, task);

    /* This caller does not say that it has closed them. */
    catch_up("host-a0", "");
    small_run(m, 6 * SECOND);
    assert_has(reason_of(PROBLEM_ADDRESSES_BEHIND), "host-a0 does not close the environments");
}

static int n_overlaps; /* of two tasks that were created for one instance */

static void check_tags(struct small_cluster *cluster)
{
    (void)cluster;
    const struct job *j = job_named("worker");
    for (const struct task *t = NULL; j && (t = store_job_previous(j, t));) {
        /* A container of release 0.9 has its instance id there. */
        assert_true(wall_tag_of(t->id) > 4000);
        for (const struct task *other = t; (other = store_job_previous(j, other));) {
            assert_int_not_equal(wall_tag_of(t->id), wall_tag_of(other->id));
            n_overlaps += !strncmp(t->id.p, other->id.p, strlen("role-prod-worker-0-"));
        }
    }
}

static void live_tasks_never_share_a_mac_address(void **state)
{
    (void)state;
    start_cluster(RANGE);
    m->rig.config.closed_environments = true;
    use_range(RANGE);
    m->check = check_tags;
    struct api_job_key application = { STR("role"), STR("prod"), STR("shop") };
    for (int version = 0; version < 20; version++) {
        struct api_deploy_request job =
            request_for("worker", small_text(m, "instances: 3\nstop: 30s\nupdate: {surge: 1}\nenv: {V: v%d}", version));
        struct api_release_request request = { .application = &application, .n_jobs = 1 };
        THRIFT_SET(&request, jobs, &job);
        const struct api_response *r = rig_call(&m->rig, "startRelease", &(struct api_start_release_args){ &request });
        assert_has(rig_answer(&m->rig, r ? r : rig_finish(&m->rig)), "OK");
        if (version % 5 == 0) small_fail_over(m);
        small_run(m, 2 * MINUTE);
    }
    assert_in_range(n_overlaps, 20, INT32_MAX);
}

static void a_token_for_one_environment_stays_behind_the_wall(void **state)
{
    (void)state;
    static const char escapes[] = "image: debian", takes_port[] = "docker: {image: a}\nports: {a: {host: 31001}}";
    start_cluster(RANGE);
    m->rig.config.closed_environments = true;
    m->rig.config.allow_docker = true;
    m->rig.config.allowed_host_ports = STR("25,31001");
    use_range(RANGE);
    deploy("old", escapes);
    deploy("fixed", takes_port);
    deploy("tame", "docker: {image: a}");

    const char *token = "{'tokenName':'ci','hash':'%064d','grants':[{'kind':'DEPLOY','value':'role/prod'}]}";
    assert_has(small_call(m, "createToken", small_text(m, token, 1)), "OK");
    m->rig.user = STR("ci");
    assert_has(try_to_apply("new", escapes), "Only a login that may deploy to the whole role");
    assert_has(try_to_apply("tame", escapes), "Only a login that may deploy to the whole role");
    assert_has(try_to_apply("new", SQL), "Only a login that may deploy to the whole role");
    assert_has(try_to_apply("new", takes_port), "Port 31001 is in --allow-host-ports");
    deploy("old", escapes);
    deploy("fixed", takes_port);
    deploy("command", "");
    m->rig.options.deploys_whole_role = true;
    deploy("new", escapes);
}

static void without_the_flag_a_misleading_name_is_reported(void **state)
{
    (void)state;
    static const char fixed[] = "ports: {sql: {host: 31001, container: 31001}}";
    static const char mapped[] = "ports: {sql: {host: 31002, container: 31001}}";
    static const char pair[] = "a call to second:31001, meant for role/prod/second, can reach role/prod/first";
    start_cluster("");
    assert_null(strstr(apply("first", fixed), "can reach"));
    small_run(m, 10 * SECOND);
    assert_null(reason_of(PROBLEM_NAME_MISLEADS));

    assert_has(apply("second", mapped), pair);
    small_run(m, 10 * SECOND);
    assert_has(reason_of(PROBLEM_NAME_MISLEADS), "aurora-setup init --job-addresses");
    use_range("");
    small_run(m, 5 * SECOND);
    assert_has(reason_of(PROBLEM_NAME_MISLEADS), pair);

    forget("first");
    assert_null(reason_of(PROBLEM_NAME_MISLEADS));
    assert_has(apply("first", fixed), pair);
    use_range(RANGE);
    assert_null(strstr(apply("third", "ports: {sql: {container: 31001}}"), "can reach"));
    assert_null(reason_of(PROBLEM_NAME_MISLEADS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bad_ranges_are_rejected),
        cmocka_unit_test_teardown(an_address_outlasts_updates_stops_and_leaders, tear_down),
        cmocka_unit_test_teardown(container_ports_and_fixed_ports_are_forwarded, tear_down),
        cmocka_unit_test_teardown(a_freed_address_is_not_reused_soon, tear_down),
        cmocka_unit_test_teardown(an_instance_leaves_the_table_before_it_is_killed, tear_down),
        cmocka_unit_test_teardown(an_agent_that_is_silent_or_fails_is_a_problem, tear_down),
        cmocka_unit_test_teardown(addresses_wait_for_the_whole_group, tear_down),
        cmocka_unit_test_teardown(an_instance_has_an_address_with_all_its_ports, tear_down),
        cmocka_unit_test_teardown(instances_leave_addresses_for_jobs, tear_down),
        cmocka_unit_test_teardown(a_port_is_withheld_while_an_agent_may_lead_to_it, tear_down),
        cmocka_unit_test_teardown(a_forgotten_job_s_port_stays_withheld_after_a_failover, tear_down),
        cmocka_unit_test_teardown(another_environment_waits_for_an_absent_agent, tear_down),
        cmocka_unit_test_teardown(random_ports_wait_for_an_absent_agent, tear_down),
        cmocka_unit_test_teardown(an_absent_agent_withholds_only_the_ports_that_it_knows, tear_down),
        cmocka_unit_test_teardown(a_container_s_port_opens_with_it_and_for_its_protocol, tear_down),
        cmocka_unit_test_teardown(a_container_s_port_is_open_before_its_first_check, tear_down),
        cmocka_unit_test_teardown(a_container_outside_the_wall_is_a_problem, tear_down),
        cmocka_unit_test_teardown(a_job_that_escapes_has_a_notice, tear_down),
        cmocka_unit_test_teardown(the_port_that_has_been_free_for_longest_is_chosen, tear_down),
        cmocka_unit_test_teardown(machines_learn_who_may_call_a_job, tear_down),
        cmocka_unit_test_teardown(live_tasks_never_share_a_mac_address, tear_down),
        cmocka_unit_test_teardown(a_token_for_one_environment_stays_behind_the_wall, tear_down),
        cmocka_unit_test_teardown(without_the_flag_a_misleading_name_is_reported, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
