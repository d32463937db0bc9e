/* TaskInfo and ExecutorInfo of a launch. */
#include "core/base/err.h"
#include "core/store/store.h"
#include "core/thrift/thrift.h"
#include "mesos/task_info.h"
#include "core/store/intern.h"
#include "test/lib/mesos_offers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

static const char custom[] =
    "[{\"executor\": {\"name\": \"mine\", \"command\": {\"value\": \"./run\","
    " \"uris\": [{\"value\": \"http://x/run\"}]}, \"labels\": {\"labels\": [{\"key\": \"gone\"}]}},"
    " \"volume_mounts\": [{\"host_path\": \"/h\", \"container_path\": \"/c\", \"mode\": \"RW\"}],"
    " \"task_prefix\": \"mine-\"}]";

struct fixture {
    struct arena a;
    struct executors *executors;
    struct task_info_config c;
    struct api_task_config config;
    struct api_job_key job;
    struct api_executor_config executor;
    struct config_entry interned;
    struct task task;
    struct launch_task lt;
    Mesos__Offer *offer;
    Mesos__TaskInfo *info;
    const char *why;
};

static struct port_range two_ports[] = { { 31005, 31005 }, { 31007, 31008 } };

static const struct carve task_carves[] = {
    { .index = 1, .kind = RES_CPUS, .amount = 1500 },
    { .index = 2, .kind = RES_RAM_MB, .amount = 128000 },
    { .index = 3, .kind = RES_DISK_MB, .amount = 64000 },
    { .index = 0, .kind = RES_PORTS, .ranges = two_ports, .n_ranges = 2 },
};
static const struct carve executor_carves[] = { { .index = 1, .kind = RES_CPUS, .amount = 250 } };

static const struct assigned_port ports[] = { { STR("http"), 31005 }, { STR("admin"), 31007 } };

static void set_up_task(struct fixture *f)
{
    f->job = (struct api_job_key){ .role = STR("www"), .environment = STR("prod"), .name = STR("hello") };
    f->executor = (struct api_executor_config){ .name = STR("mine"), .data.str = STR("{}") };
    f->config.job = &f->job;
    f->config.executor_config = &f->executor;
    f->interned.pub.api = &f->config;
    f->task = (struct task){
        .refs = 1,
        .status = API_SCHEDULE_STATUS_ASSIGNED,
        .instance_id = 7,
        .config = &f->interned.pub,
        .id = STR("www-prod-hello-7-abc"),
        .slave_id = STR("S1"),
        .slave_host = STR("host-1"),
        .ports = ports,
        .n_ports = 2,
    };
    f->lt = (struct launch_task){
        .task = &f->task,
        .tier = STR("preferred"),
        .task_resources = task_carves,
        .n_task_resources = 4,
        .executor_resources = executor_carves,
        .n_executor_resources = 1,
    };
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    struct executors_config c = { .custom_executor_config = str_c(custom) };
    struct buf err = { 0 };
    assert_int_equal(executors_new(&c, &f->executors, &err), 0);
    f->c = (struct task_info_config){ .executors = f->executors, .cluster_name = STR("devcluster") };
    f->offer = test_plain_offer("O1", "S1", &f->a);
    set_up_task(f);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    executors_free(f->executors);
    arena_release(&f->a);
    free(f);
    return 0;
}

static void build(struct fixture *f)
{
    f->interned.plan = launch_plan_make(&f->config, &f->a);
    assert_int_equal(task_info_build(&f->lt, f->offer, &f->c, &f->a, &f->info, &f->why), 0);
    /* Unpacking fails if a required field is missing. */
    struct buf b = { 0 };
    proto_pack(f->info, &b);
    assert_non_null(proto_unpack(&mesos__task_info__descriptor, b.data, b.len, &f->a));
    buf_release(&b);
}

static void test_identity_and_labels(void **state)
{
    struct fixture *f = *state;
    struct api_metadata metadata[] = { { STR("owner"), STR("me") }, { STR("k"), STR("") } };
    f->config.metadata = metadata;
    f->config.n_metadata = 2;
    build(f);
    assert_string_equal(f->info->name, "www/prod/hello");
    assert_string_equal(f->info->task_id->value, "www-prod-hello-7-abc");
    assert_string_equal(f->info->slave_id->value, "S1");
    assert_null(f->info->discovery);
    assert_int_equal(f->info->labels->n_labels, 3);
    assert_string_equal(f->info->labels->labels[0]->key, "org.apache.aurora.tier");
    assert_string_equal(f->info->labels->labels[0]->value, "preferred");
    assert_string_equal(f->info->labels->labels[1]->key, "org.apache.aurora.metadata.owner");
    assert_string_equal(f->info->labels->labels[1]->value, "me");
    assert_string_equal(f->info->labels->labels[2]->value, "");
}

static void test_resources_are_copies_of_the_offers(void **state)
{
    struct fixture *f = *state;
    Mesos__Resource *cpus = f->offer->resources[1];
    cpus->role = "web";
    cpus->reservation = proto_new(&mesos__resource__reservation_info__descriptor, &f->a);
    cpus->reservation->principal = "me";
    cpus->allocation_info = proto_new(&mesos__resource__allocation_info__descriptor, &f->a);
    cpus->allocation_info->role = "web";
    build(f);
    assert_int_equal(f->info->n_resources, 4);
    const Mesos__Resource *r = f->info->resources[0];
    assert_string_equal(r->name, "cpus");
    assert_true(r->scalar->value == 1.5);
    assert_string_equal(r->role, "web");
    assert_string_equal(r->reservation->principal, "me");
    assert_string_equal(r->allocation_info->role, "web");
    assert_null(r->revocable);
    assert_true(cpus->scalar->value == 4);
    r = f->info->resources[3];
    assert_string_equal(r->name, "ports");
    assert_int_equal(r->ranges->n_range, 2);
    assert_int_equal(r->ranges->range[1]->begin, 31007);
    assert_int_equal(r->ranges->range[1]->end, 31008);
}

static void test_revocable_is_set_where_the_core_says_so(void **state)
{
    struct fixture *f = *state;
    struct carve c = { .index = 1, .kind = RES_CPUS, .amount = 1, .revocable = true };
    f->lt.task_resources = &c;
    f->lt.n_task_resources = 1;
    build(f);
    assert_non_null(f->info->resources[0]->revocable);
    assert_true(f->info->resources[0]->scalar->value == 0.001);
}

static void test_custom_executor(void **state)
{
    struct fixture *f = *state;
    struct api_mesos_fetcher_uri uri = { .value = STR("http://y/z"), .has_cache = true, .cache = true };
    f->config.mesos_fetcher_uris = &uri;
    f->config.n_mesos_fetcher_uris = 1;
    build(f);
    const Mesos__ExecutorInfo *x = f->info->executor;
    assert_null(f->info->command);
    assert_null(f->info->container);
    assert_string_equal(x->executor_id->value, "mine-www-prod-hello-7-abc");
    assert_string_equal(x->source, "www.prod.hello.7");
    assert_int_equal(x->labels->n_labels, 1);
    assert_string_equal(x->labels->labels[0]->key, "source");
    assert_string_equal(x->labels->labels[0]->value, "www.prod.hello.7");
    assert_string_equal(x->command->value, "./run");
    assert_int_equal(x->command->n_uris, 2);
    assert_string_equal(x->command->uris[1]->value, "http://y/z");
    assert_true(x->command->uris[1]->cache);
    assert_true(x->command->uris[1]->has_extract && !x->command->uris[1]->extract);
    assert_null(x->command->uris[1]->output_file);
    assert_int_equal(x->n_resources, 1);
    assert_true(x->resources[0]->scalar->value == 0.25);
    assert_null(x->container);
    /* The configuration has not changed. */
    assert_int_equal(executors_find(f->executors, STR("mine"))->info->command->n_uris, 1);
}

static void test_executor_data_is_the_assigned_task(void **state)
{
    struct fixture *f = *state;
    build(f);
    assert_true(f->info->has_data);
    struct api_assigned_task at = { 0 };
    assert_int_equal(tbinary_read(f->info->data.data, f->info->data.len, &api_assigned_task_desc, &at, &f->a, NULL), 0);
    assert_string_equal(at.task_id.p, "www-prod-hello-7-abc");
    assert_string_equal(at.slave_id.p, "S1");
    assert_string_equal(at.slave_host.p, "host-1");
    assert_int_equal(at.instance_id, 7);
    assert_int_equal(at.n_assigned_ports, 2);
    assert_string_equal(at.assigned_ports_keys[0].p, "admin"); /* sorted */
    assert_int_equal(at.assigned_ports[1], 31005);
    assert_string_equal(at.task->executor_config->data.str.p, "{}");
    assert_true(at.task->has_priority); /* the stored form contains defaults */
}

/* The last line of a script has the job's command as one word. */
static void assert_script(const char *script, const char *command)
{
    const char *word = strchr(strrchr(script, '\n'), '\'');
    assert_non_null(word);
    assert_memory_equal(word + 1, command, strlen(command));
    assert_int_equal(word[1 + strlen(command)], '\'');
}

static void test_command_task(void **state)
{
    struct fixture *f = *state;
    struct api_mesos_fetcher_uri uri = { .value = STR("http://y/z"), .output_file = STR("out") };
    f->executor =
        (struct api_executor_config){ .name = STR("CommandExecutor"), .data.str = STR("echo hello; sleep 1") };
    f->config.mesos_fetcher_uris = &uri;
    f->config.n_mesos_fetcher_uris = 1;
    f->lt.n_executor_resources = 0;
    build(f);
    assert_null(f->info->executor);
    assert_false(f->info->has_data);
    assert_null(f->info->container);
    assert_script(f->info->command->value, "echo hello; sleep 1");
    assert_true(f->info->command->has_shell && f->info->command->shell);
    assert_string_equal(f->info->command->user, "www");
    assert_int_equal(f->info->command->n_uris, 1);
    assert_string_equal(f->info->command->uris[0]->output_file, "out");
}

/* From its cache, Mesos would unpack what the URL names, whatever the name in the sandbox is. */
static void test_mesos_unpacks_no_renamed_archive_for_docker(void **state)
{
    struct fixture *f = *state;
    struct api_mesos_fetcher_uri uri = { .output_file = STR("b.gz"), .extract = true, .cache = true };
    struct api_container container = { .docker = &(struct api_docker_container){ .image = STR("debian") } };
    f->executor = (struct api_executor_config){ .name = STR("CommandExecutor"), .data.str = STR("true") };
    f->config.container = &container;
    f->config.mesos_fetcher_uris = &uri;
    f->config.n_mesos_fetcher_uris = 1;
    f->lt.n_executor_resources = 0;

    uri.value = STR("http://y/a.tar.gz");
    build(f);
    assert_false(f->info->command->uris[0]->extract);

    uri.value = STR("http://y/a.gz");
    build(f);
    assert_true(f->info->command->uris[0]->extract);
}

static void assert_variable(const Mesos__Environment *e, size_t i, const char *name, const char *value)
{
    assert_true(i < e->n_variables);
    assert_string_equal(e->variables[i]->name, name);
    assert_string_equal(e->variables[i]->value, value);
}

static void test_a_command_learns_its_ports(void **state)
{
    struct fixture *f = *state;
    const struct assigned_port odd[] = { { STR("http"), 31005 }, { STR("a-b.c"), 65535 } };
    f->executor.name = STR("CommandExecutor");
    f->task.ports = odd;
    build(f);
    const Mesos__Environment *e = f->info->command->environment;
    assert_int_equal(e->n_variables, 8);
    assert_variable(e, 0, "PORT0", "31005");
    assert_variable(e, 1, "PORT_http", "31005");
    assert_variable(e, 2, "PORT1", "65535");
    assert_variable(e, 3, "PORT_a_b_c", "65535");
    assert_variable(e, 4, "PORTS", "31005,65535");
    f->task.n_ports = 0;
    build(f);
    e = f->info->command->environment;
    assert_int_equal(e->n_variables, 3);
    assert_variable(e, 0, "AURORA_JOB_KEY", "www/prod/hello");
    assert_variable(e, 1, "AURORA_INSTANCE", "7");
    assert_variable(e, 2, "AURORA_HOST", "host-1");
}

static void test_options_of_a_command(void **state)
{
    struct fixture *f = *state;
    f->executor = (struct api_executor_config){
        STR("CommandExecutor"),
        .data.str =
            STR("{\"command\":\"run\",\"environment\":{\"A\":\"1\"},\"killGraceSecs\":1.5,\"healthCheck\":{"
                "\"http\":{\"port\":\"admin\",\"path\":\"/ok\"},\"intervalSecs\":7,\"maxConsecutiveFailures\":0}}"),
    };
    build(f);
    assert_script(f->info->command->value, "run");
    const Mesos__Environment *e = f->info->command->environment;
    assert_string_equal(e->variables[e->n_variables - 1]->name, "A");
    assert_int_equal(f->info->kill_policy->grace_period->nanoseconds, 1500000000);
    const Mesos__HealthCheck *h = f->info->health_check;
    assert_int_equal(h->type, MESOS__HEALTH_CHECK__TYPE__HTTP);
    assert_int_equal(h->http->port, 31007);
    assert_string_equal(h->http->path, "/ok");
    assert_true(h->interval_seconds == 7);
    assert_int_equal(h->consecutive_failures, 1);
}

static void test_a_check_runs_like_the_command(void **state)
{
    struct fixture *f = *state;
    f->executor = (struct api_executor_config){
        STR("CommandExecutor"),
        .data.str = STR("{\"command\":\"run\",\"healthCheck\":{\"command\":\"test -e ready\"}}")
    };
    build(f);
    const Mesos__CommandInfo *check = f->info->health_check->command;
    assert_script(check->value, "test -e ready");
    assert_string_equal(check->user, "www");
    assert_string_equal(check->environment->variables[0]->name, "PORT0");
    assert_int_equal(f->info->health_check->consecutive_failures, 3);
    assert_int_equal(f->info->kill_policy->grace_period->nanoseconds, 5000000000);
}

static void test_discovery(void **state)
{
    struct fixture *f = *state;
    f->c.populate_discovery_info = true;
    build(f);
    const Mesos__DiscoveryInfo *d = f->info->discovery;
    assert_int_equal(d->visibility, MESOS__DISCOVERY_INFO__VISIBILITY__CLUSTER);
    assert_string_equal(d->name, "hello.prod.www");
    assert_string_equal(d->environment, "prod");
    assert_string_equal(d->location, "devcluster");
    assert_int_equal(d->ports->n_ports, 2);
    assert_int_equal(d->ports->ports[0]->number, 31005);
    assert_string_equal(d->ports->ports[0]->name, "http");
    assert_string_equal(d->ports->ports[0]->protocol, "TCP");
}

static void test_docker_with_executor(void **state)
{
    struct fixture *f = *state;
    struct api_docker_parameter parameter = { STR("env"), STR("A=B") };
    struct api_docker_container docker = { .image = STR("debian:12"), .n_parameters = 1, .parameters = &parameter };
    struct api_container container = { .docker = &docker };
    f->config.container = &container;
    build(f);
    const Mesos__ContainerInfo *c = f->info->executor->container;
    assert_null(f->info->container);
    assert_int_equal(c->type, MESOS__CONTAINER_INFO__TYPE__DOCKER);
    assert_string_equal(c->docker->image, "debian:12");
    assert_string_equal(c->docker->parameters[0]->key, "env");
    assert_string_equal(c->docker->parameters[0]->value, "A=B");
    assert_int_equal(c->n_volumes, 1);
    assert_string_equal(c->volumes[0]->container_path, "/c");
}

static void test_docker_without_executor(void **state)
{
    struct fixture *f = *state;
    struct api_docker_container docker = { .image = STR("debian:12") };
    struct api_container container = { .docker = &docker };
    f->config.container = &container;
    f->config.executor_config = NULL;
    build(f);
    assert_null(f->info->executor);
    assert_false(f->info->has_data);
    assert_string_equal(f->info->container->docker->image, "debian:12");
    assert_int_equal(f->info->container->n_volumes, 0);
    assert_true(f->info->command->has_shell && !f->info->command->shell);
    assert_null(f->info->command->value);
}

static struct api_docker_image debian = { STR("debian"), STR("12") };
static struct api_image docker_image = { .docker = &debian };
static struct api_volume data_volume = { STR("/data"), STR("/srv"), true, API_MODE_RO };

static void test_mesos_image_with_executor(void **state)
{
    struct fixture *f = *state;
    struct api_mesos_container mesos = { .image = &docker_image, .n_volumes = 1, .volumes = &data_volume };
    struct api_container container = { .mesos = &mesos };
    f->config.container = &container;
    build(f);
    const Mesos__ContainerInfo *c = f->info->executor->container;
    assert_int_equal(c->type, MESOS__CONTAINER_INFO__TYPE__MESOS);
    assert_int_equal(c->n_volumes, 3);
    assert_string_equal(c->volumes[0]->container_path, "/c");
    assert_string_equal(c->volumes[1]->container_path, "/data");
    assert_string_equal(c->volumes[1]->host_path, "/srv");
    assert_int_equal(c->volumes[1]->mode, MESOS__VOLUME__MODE__RO);
    assert_string_equal(c->volumes[2]->container_path, "taskfs");
    assert_string_equal(c->volumes[2]->image->docker->name, "debian:12");
    assert_non_null(c->mesos);
    assert_null(c->mesos->image);
}

static void test_mesos_image_with_a_command(void **state)
{
    struct fixture *f = *state;
    struct api_appc_image appc = { STR("nginx"), STR("sha512-1") };
    struct api_image image = { .appc = &appc };
    struct api_mesos_container mesos = { .image = &image, .n_volumes = 1, .volumes = &data_volume };
    struct api_container container = { .mesos = &mesos };
    f->executor.name = STR("CommandExecutor");
    f->config.container = &container;
    build(f);
    const Mesos__ContainerInfo *c = f->info->container;
    assert_int_equal(c->n_volumes, 1);
    assert_int_equal(c->mesos->image->type, MESOS__IMAGE__TYPE__APPC);
    assert_string_equal(c->mesos->image->appc->name, "nginx");
    assert_string_equal(c->mesos->image->appc->id, "sha512-1");
}

static void test_the_executor_of_a_locked_agent_gets_no_variable(void **state)
{
    struct fixture *f = *state;
    f->executor.name = STR("CommandExecutor");
    f->executor.data.str = STR("{\"command\":\"true\",\"environment\":{\"LD_PRELOAD\":\"a b\"}}");
    f->offer->attributes[f->offer->n_attributes++] = &(Mesos__Attribute){ .name = "aurora_locked" };
    build(f);

    const Mesos__CommandInfo *command = f->info->command;
    for (size_t i = 0; i < command->environment->n_variables; i++)
        assert_string_not_equal(command->environment->variables[i]->name, "LD_PRELOAD");
    const char *words[] = { "env", "--", "LD_PRELOAD=a b", "/bin/sh", "-c" };
    assert_false(command->shell);
    for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++) assert_string_equal(command->arguments[i], words[i]);
}

static void test_a_root_executor_gets_nothing_from_the_job(void **state)
{
    struct fixture *f = *state;
    struct api_image image = { .appc = &(struct api_appc_image){ STR("nginx"), STR("sha512-1") } };
    struct api_container containers[] = { { .mesos = &(struct api_mesos_container){ .image = &image } },
                                          { .docker = &(struct api_docker_container){ .image = STR("nginx") } } };
    f->executor.name = STR("CommandExecutor");
    f->config.metadata = &(struct api_metadata){ STR("aurora.secret.TOKEN"), STR("name") };
    f->config.n_metadata = 1;
    struct secret token = { .variable = STR("TOKEN"), .name = STR("name"), .value = STR("hidden") };
    f->lt.secrets = (struct secret_list){ &token, .n = 1 };
    for (int i = 0; i < 4; i++) {
        f->config.container = &containers[i % 2];
        f->executor.data.str = arena_strf(&f->a,
                                          "{\"command\":\"printenv 'A'\",\"healthCheck\":{\"command\":\"id\"},"
                                          "\"environment\":{\"A\":\"it's $(id) `id` \\\\ \\n;\",\"%s\":\"x\"}}",
                                          i < 2 ? "LD_LIBRARY_PATH" : "-a'.b");
        build(f);
        const Mesos__CommandInfo *command = f->info->command;
        for (size_t k = 0; k < command->environment->n_variables; k++) {
            const char *name = command->environment->variables[k]->name;
            assert_true(strncmp(name, "PORT", 4) == 0 || strncmp(name, "AURORA_", 7) == 0);
        }
        assert_null(strstr(command->value, "hidden"));
        if (f->config.container->docker) {
            assert_non_null(strstr(f->info->health_check->command->value, "exec /bin/sh -c 'id'"));
            assert_null(f->info->health_check->command->environment);
            const Mesos__ContainerInfo__DockerInfo *docker = f->info->container->docker;
            assert_int_equal(docker->n_parameters, 2);
            assert_string_equal(docker->parameters[0]->key, "env");
            assert_string_equal(docker->parameters[0]->value, "A=it's $(id) `id` \\ \n;");
            continue;
        }
        assert_string_equal(f->info->health_check->command->value, "exit 0");
        assert_int_equal(f->info->health_check->command->environment->n_variables + 1,
                         command->environment->n_variables);

        char output[100] = "";
        FILE *shell = popen(command->value, "r");
        assert_true(fread(output, 1, sizeof(output) - 1, shell) > 0);
        assert_int_equal(pclose(shell), 0);
        assert_string_equal(output, "it's $(id) `id` \\ \n;\n");
    }
}

static void test_a_command_has_its_volumes_without_an_image(void **state)
{
    struct fixture *f = *state;
    struct api_mesos_container mesos = { .n_volumes = 1, .volumes = &data_volume };
    struct api_container container = { .mesos = &mesos };
    f->executor.name = STR("CommandExecutor");
    f->config.container = &container;
    build(f);
    const Mesos__ContainerInfo *c = f->info->container;
    assert_non_null(c);
    assert_int_equal(c->type, MESOS__CONTAINER_INFO__TYPE__MESOS);
    assert_int_equal(c->n_volumes, 1);
    assert_string_equal(c->volumes[0]->host_path, "/srv");
    assert_null(c->mesos->image);

    mesos.n_volumes = 0; /* as the clients send it for jobs without a container */
    build(f);
    assert_null(f->info->container);
}

static void test_an_executor_ignores_volumes_without_an_image(void **state)
{
    struct fixture *f = *state;
    struct api_mesos_container mesos = { .n_volumes = 1, .volumes = &data_volume };
    struct api_container container = { .mesos = &mesos };
    f->config.container = &container;
    build(f);
    assert_null(f->info->executor->container);
}

static void assert_impossible(struct fixture *f, const char *why)
{
    f->interned.plan = launch_plan_make(&f->config, &f->a);
    assert_int_equal(task_info_build(&f->lt, f->offer, &f->c, &f->a, &f->info, &f->why), ERR_INVALID);
    assert_string_equal(f->why, why);
    assert_null(f->info);
}

static void test_impossible_launches(void **state)
{
    struct fixture *f = *state;
    struct carve beyond = { .index = 4, .kind = RES_CPUS, .amount = 1 };
    f->executor.name = STR("other");
    assert_impossible(f, "the executor of the task is not configured");
    f->config.executor_config = NULL;
    assert_impossible(f, "the task has neither an executor nor a Docker image");
    f->executor.name = STR("mine");
    f->config.executor_config = &f->executor;
    f->lt.executor_resources = &beyond;
    assert_impossible(f, "a resource of the executor is not in the offer");
    f->lt.task_resources = &beyond;
    f->lt.n_task_resources = 1;
    assert_impossible(f, "a resource of the task is not in the offer");
    f->lt.tier = (struct str){ 0 };
    assert_impossible(f, "the task has no tier");
}

#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_identity_and_labels),
        T(test_resources_are_copies_of_the_offers),
        T(test_revocable_is_set_where_the_core_says_so),
        T(test_custom_executor),
        T(test_executor_data_is_the_assigned_task),
        T(test_command_task),
        T(test_mesos_unpacks_no_renamed_archive_for_docker),
        T(test_a_command_learns_its_ports),
        T(test_options_of_a_command),
        T(test_a_check_runs_like_the_command),
        T(test_discovery),
        T(test_docker_with_executor),
        T(test_docker_without_executor),
        T(test_mesos_image_with_executor),
        T(test_mesos_image_with_a_command),
        T(test_the_executor_of_a_locked_agent_gets_no_variable),
        T(test_a_root_executor_gets_nothing_from_the_job),
        T(test_a_command_has_its_volumes_without_an_image),
        T(test_an_executor_ignores_volumes_without_an_image),
        T(test_impossible_launches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
