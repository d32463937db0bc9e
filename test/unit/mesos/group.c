/* The division of an instance among the members of a task group and their executor. */
#include "core/thrift/command_task.h"
#include "mesos/group.h"
#include "core/store/intern.h"
#include "test/lib/mesos_offers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static const char job[] = "{\"command\": \"serve\", \"limits\": {\"cpus\": 2},"
                          " \"ports\": [{\"name\": \"dns\", \"container\": 53, \"protocol\": \"udp\"}],"
                          " \"sidecars\": [{\"name\": \"log\", \"image\": \"ship:1\", \"cpus\": 0.3, \"ramMb\": 16,"
                          "                 \"secrets\": {\"KEY\": \"second\"}}]}";

/* The CPUs come from a reservation and from the rest of the offer. */
static const struct carve carves[] = {
    { .index = 4, .kind = RES_CPUS, .amount = 200 },
    { .index = 1, .kind = RES_CPUS, .amount = 610 },
    { .index = 2, .kind = RES_RAM_MB, .amount = 176000 },
    { .index = 3, .kind = RES_DISK_MB, .amount = 65000 },
};

static Mesos__Offer__Operation__LaunchGroup *launch(bool as_executor_user, struct arena *a)
{
    struct api_job_key key = { .role = STR("www"), .environment = STR("prod"), .name = STR("web") };
    struct api_executor_config executor = { .name = COMMAND_EXECUTOR_V2, .data.str = str_c(job) };
    struct api_task_config api = { .job = &key,
                                   .executor_config = &executor,
                                   .n_metadata = 1,
                                   .metadata = &(struct api_metadata){ STR("aurora.secret.DB"), STR("first") } };
    struct config_entry config = { .pub = { .api = &api }, .plan = launch_plan_make(&api, a) };
    struct assigned_port port = { STR("dns"), 31005 };
    struct task task = { .config = &config.pub, .id = STR("T"), .slave_host = STR("h"), .ports = &port, .n_ports = 1 };
    struct secret secrets[] = { { STR("DB"), STR("first"), STR("1"), false },
                                { .name = STR("second"), .value = STR("2") } };
    struct launch_task lt = { .task = &task,
                              .tier = STR("preferred"),
                              .task_resources = carves,
                              .n_task_resources = 4,
                              .secrets = { secrets, 2 } };
    Mesos__Offer *offer = test_plain_offer("O1", "S1", a);
    test_offer_add(offer, test_scalar("cpus", 0.2, "aurora", a));

    struct executors *executors;
    struct executors_config flags = { .commands_as_executor_user = as_executor_user };
    assert_int_equal(executors_new(&flags, &executors, &(struct buf){ 0 }), 0);
    struct task_info_config c = { .executors = executors, .cni_network = STR("net") };
    Mesos__TaskInfo *info;
    const char *why;
    assert_int_equal(task_info_build(&lt, offer, &c, a, &info, &why), 0);

    /* Unpacking fails if a required field is missing. */
    struct buf packed = { 0 };
    proto_pack(group_build(info, &lt, offer, &c, a), &packed);
    void *group = proto_unpack(&mesos__offer__operation__launch_group__descriptor, packed.data, packed.len, a);
    assert_non_null(group);
    buf_release(&packed);
    executors_free(executors);
    return group;
}

static void expect_resources(Mesos__Resource **v, size_t n, const char *expected)
{
    struct buf text = { 0 };
    for (size_t i = 0; i < n; i++) buf_addf(&text, "%s(%s):%g ", v[i]->name, v[i]->role, v[i]->scalar->value);
    assert_string_equal(buf_cstr(&text), expected);
    buf_release(&text);
}

static void expect_only_secret(const Mesos__TaskInfo *member, const char *name, char value)
{
    const Mesos__Environment *e = member->command->environment;
    for (size_t i = 0; i + 1 < e->n_variables; i++) assert_null(e->variables[i]->secret);
    assert_string_equal(e->variables[e->n_variables - 1]->name, name);
    assert_int_equal(e->variables[e->n_variables - 1]->secret->value->data.data[0], value);
}

static void test_each_member_gets_its_own_part(void **state)
{
    (void)state;
    struct arena a = { 0 };
    const Mesos__Offer__Operation__LaunchGroup *g = launch(false, &a);
    const Mesos__TaskInfo *main_task = g->task_group->tasks[0], *sidecar = g->task_group->tasks[1];
    assert_string_equal(sidecar->task_id->value, "T.log");
    expect_resources(main_task->resources, main_task->n_resources, "cpus(*):0.5 mem(*):128 disk(*):64 ");
    expect_resources(sidecar->resources, sidecar->n_resources, "cpus(aurora):0.2 cpus(*):0.1 mem(*):16 ");
    expect_resources(g->executor->resources, g->executor->n_resources, "cpus(*):0.01 mem(*):32 disk(*):1 ");
    assert_int_equal(main_task->n_limits, 1);
    assert_int_equal(sidecar->n_limits, 0);
    expect_only_secret(main_task, "DB", '1');
    expect_only_secret(sidecar, "KEY", '2');

    const Mesos__NetworkInfo *net = g->executor->container->network_infos[0];
    assert_string_equal(net->name, "net");
    assert_int_equal(net->port_mappings[0]->host_port, 31005);
    assert_int_equal(net->port_mappings[0]->container_port, 53);
    assert_string_equal(net->port_mappings[0]->protocol, "udp");

    /* Root mounts nothing for a process on the host. */
    assert_int_equal(main_task->container->n_volumes, 0);
    assert_int_equal(sidecar->container->n_volumes, 1);
    arena_release(&a);
}

static void test_users(void **state)
{
    (void)state;
    struct arena a = { 0 };
    const Mesos__Offer__Operation__LaunchGroup *g = launch(false, &a);
    assert_string_equal(g->executor->command->user, "www");
    assert_null(g->executor->command->environment);
    for (int i = 0; i < 2; i++) assert_string_equal(g->task_group->tasks[i]->command->user, "www");

    g = launch(true, &a);
    assert_int_equal(g->executor->type, MESOS__EXECUTOR_INFO__TYPE__DEFAULT);
    assert_null(g->executor->command);
    for (int i = 0; i < 2; i++) assert_null(g->task_group->tasks[i]->command->user);
    arena_release(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_member_gets_its_own_part),
        cmocka_unit_test(test_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
