/* Which tasks get which resolver configuration. */
#include "core/launch/names.h"
#include "mesos/container.h"
#include "mesos/task_names.h"
#include "test/lib/mesos_offers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define LABEL_63 "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define OWN_FILE "{\"command\": \"x\", \"files\": [{\"path\": \"r\", \"text\": \"\", \"mount\": \"/etc/resolv.conf\"}]}"

struct row {
    const char *role, *name, *data, *executor; /* NULL: the usual */
    bool in_docker;
    const char *parameter;
    const char *domain, *servers, *search;
    const char *expected;
};

static const char *or_usual(const char *given, const char *usual)
{
    return given ? given : usual;
}

static const struct launch_plan *plan_of(const struct row *row, struct arena *a)
{
    struct api_task_config *task = ARENA_NEW(a, struct api_task_config);
    task->job = ARENA_NEW(a, struct api_job_key);
    *task->job = (struct api_job_key){ .role = str_c(or_usual(row->role, "shop")),
                                       .environment = STR("prod"),
                                       .name = str_c(or_usual(row->name, "app")) };
    task->executor_config = ARENA_NEW(a, struct api_executor_config);
    task->executor_config->name = str_c(or_usual(row->executor, "CommandExecutorV2"));
    task->executor_config->data.str = str_c(or_usual(row->data, "{\"command\": \"x\"}"));
    if (row->in_docker) {
        task->container = ARENA_NEW(a, struct api_container);
        struct api_docker_container *docker = task->container->docker = ARENA_NEW(a, struct api_docker_container);
        docker->parameters = ARENA_NEW(a, struct api_docker_parameter);
        docker->parameters->name = str_c(row->parameter);
        docker->n_parameters = row->parameter != NULL;
    }
    return launch_plan_make(task, a);
}

static void add_attribute(Mesos__Offer *offer, const char *name, const char *value, struct arena *a)
{
    if (!value) return;
    Mesos__Attribute *attribute = offer->attributes[offer->n_attributes++] =
        proto_new(&mesos__attribute__descriptor, a);
    attribute->name = (char *)name;
    attribute->text = proto_new(&mesos__value__text__descriptor, a);
    attribute->text->value = (char *)value;
}

static void write_additions(const Mesos__ContainerInfo *c, size_t own_parameters, struct buf *out)
{
    for (size_t i = own_parameters; c && c->docker && i < c->docker->n_parameters; i++)
        buf_addf(out, "--%s=%s ", c->docker->parameters[i]->key, c->docker->parameters[i]->value);
    for (size_t i = 0; c && i < c->n_volumes; i++) {
        assert_string_equal(c->volumes[i]->container_path, "/etc/resolv.conf");
        ProtobufCBinaryData text = c->volumes[i]->source->secret->value->data;
        buf_add(out, text.data, text.len);
    }
}

static void test_what_is_added(void **state)
{
    static const struct row rows[] = {
        { .domain = "aurora", .servers = "10.0.0.7", .expected = "nameserver 10.0.0.7\nsearch prod.shop.aurora\n" },
        { .role = "My.Shop",
          .domain = "a.example.",
          .servers = "10.0.0.7,nonsense,fd00::7",
          .search = "corp_x.example,bad domain,,example",
          .expected =
              "nameserver 10.0.0.7\nnameserver fd00::7\nsearch prod.my-shop.a.example corp_x.example example\n" },
        { .in_docker = true,
          .parameter = "init",
          .domain = "aurora",
          .servers = "10.0.0.7",
          .search = "corp_x.example,example",
          .expected = "--dns=10.0.0.7 --dns-search=prod.shop.aurora --dns-search=example " },

        /* Search domains with which the task would not start. */
        { .role = "my_shop", .in_docker = true, .domain = "aurora", .servers = "::1", .expected = "--dns=::1 " },
        { .role = "shop-", .in_docker = true, .domain = "aurora", .servers = "::1", .expected = "--dns=::1 " },
        { .role = LABEL_63 "a", .domain = "aurora", .servers = "::1", .expected = "nameserver ::1\n" },

        /* No DNS server, or an agent without a resolver. */
        { .servers = "10.0.0.7", .expected = "" },
        { .domain = "aurora", .search = "example", .expected = "" },
        { .in_docker = true, .domain = "aurora", .servers = "yes", .expected = "" },

        /* The job has chosen. */
        { .in_docker = true, .parameter = "dns", .domain = "aurora", .servers = "::1", .expected = "" },
        { .in_docker = true, .parameter = "dns-search", .domain = "aurora", .servers = "::1", .expected = "" },
        { .in_docker = true, .parameter = "network", .domain = "aurora", .servers = "::1", .expected = "" },
        { .in_docker = true, .data = OWN_FILE, .domain = "aurora", .servers = "::1", .expected = "" },
        { .executor = "AuroraExecutor", .domain = "aurora", .servers = "::1", .expected = "" },
    };
    (void)state;
    for (const struct row *row = rows; row < rows + sizeof(rows) / sizeof(*rows); row++) {
        struct arena a = { 0 };
        const struct launch_plan *plan = plan_of(row, &a);
        Mesos__Offer offer = { .attributes = ARENA_ARRAY(&a, Mesos__Attribute *, 2) };
        add_attribute(&offer, ATTRIBUTE_DNS, row->servers, &a);
        add_attribute(&offer, ATTRIBUTE_DNS_SEARCH, row->search, &a);

        Mesos__TaskInfo info = { .container = container_for_command(plan->task->container, &a) };
        struct buf added = { 0 };
        task_names_add(&info, plan, &offer, str_c(row->domain), &a);
        write_additions(info.container, row->parameter != NULL, &added);
        assert_string_equal(buf_cstr(&added), row->expected);
        if (!row->in_docker && !added.len) assert_null(info.container);
        buf_release(&added);
        arena_release(&a);
    }
}

static void expect_warning(struct row row, int32_t instances, const char *text)
{
    struct arena a = { 0 };
    struct str warning = launch_names_warning(plan_of(&row, &a), instances, str_c(row.domain), &a);
    if (text)
        assert_non_null(strstr(or_usual(warning.p, ""), text));
    else
        assert_null(warning.p);
    arena_release(&a);
}

static void test_warnings(void **state)
{
    (void)state;
    expect_warning((struct row){ .role = LABEL_63, .name = LABEL_63, .domain = "aurora" }, 1, NULL);
    expect_warning((struct row){ .role = LABEL_63 "a", .domain = "aurora" }, 1, "its role must have at most 63");
    expect_warning((struct row){ .role = "my_shop", .domain = "aurora" }, 1, NULL);
    expect_warning((struct row){ .role = "my_shop", .in_docker = true, .domain = "aurora" }, 1, "full names");

    /* 9.all.NAME.prod.ROLE.DOMAIN has 253 characters. */
    struct row longest = { .role = LABEL_63,
                           .name = LABEL_63,
                           .domain = LABEL_63 ".bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb" };
    expect_warning(longest, 10, NULL);
    expect_warning(longest, 11, "at most 253 characters (got 254)");
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_what_is_added), cmocka_unit_test(test_warnings) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
