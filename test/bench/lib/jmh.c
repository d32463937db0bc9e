#include "test/bench/lib/jmh.h"

#include <stdio.h>
#include <stdlib.h>

/* A copy of an object, or of an array, in the arena. */
#define KEEP(a, object) memcpy(arena_alloc(a, sizeof(object)), &(object), sizeof(object))

static bool any_environment(struct str environment, void *arg)
{
    (void)environment, (void)arg;
    return true;
}

void jmh_settings(struct sched_config *c)
{
    static struct executor_setting executor;
    static struct tier_setting tiers[3];
    executor = (struct executor_setting){ .name = STR("AuroraExecutor"), .cpus = 250, .ram_mb = 128000 };
    tiers[0] = (struct tier_setting){ .name = STR("tier-prod") };
    tiers[1] = (struct tier_setting){ .name = STR("tier-dev"), .preemptible = true };
    tiers[2] = (struct tier_setting){ .name = STR("tier-revocable"), .preemptible = true, .revocable = true };

    direct_config(c);
    c->executors = &executor;
    c->tiers = tiers;
    c->n_tiers = 3;
    c->default_tier = tiers[1].name;
    c->environment_ok = any_environment;
    c->max_tasks_per_job = 1000000;
    c->allow_docker = c->allow_docker_parameters = c->enable_mesos_fetcher = c->sla_aware_kill_non_prod = true;
    c->max_reschedule_task_delay_on_startup = 0;
    c->enable_preemptor = true;
    c->preemption_delay = c->preemption_slot_search_interval = 1;
    c->preemption_slot_search_initial_delay = c->transient_task_state_timeout = c->reconciliation_initial_delay =
        c->host_maintenance_polling_interval = c->job_update_history_pruning_interval = JMH_NEVER;
    c->history_max_per_job_threshold = INT32_MAX;
}

void jmh_require(bool holds, const char *what)
{
    if (holds) return;
    fprintf(stderr, "expected: %s\n", what);
    exit(1);
}

/* ---------------- hosts ---------------- */

struct host_names {
    char agent[24], host[24], rack[24];
};

static struct host_names host_names(uint32_t i)
{
    struct host_names n;
    (void)snprintf(n.agent, sizeof(n.agent), "slave-%u", i);
    (void)snprintf(n.host, sizeof(n.host), "host-%u", i);
    (void)snprintf(n.rack, sizeof(n.rack), "rack-%u", (i + 1) / 2);
    return n;
}

void jmh_store_host(struct direct *d, uint32_t i)
{
    struct host_names n = host_names(i);
    struct str values[] = { str_c(n.rack), str_c(n.host) };
    struct api_attribute attributes[] = {
        { .name = STR("rack"), .has_values = true, .n_values = 1, .values = &values[0] },
        { .name = STR("host"), .has_values = true, .n_values = 1, .values = &values[1] },
    };
    struct api_host_attributes host = { .host = str_c(n.host),
                                        .slave_id = str_c(n.agent),
                                        .has_mode = true,
                                        .mode = API_MAINTENANCE_MODE_NONE,
                                        .has_attributes = true,
                                        .n_attributes = 2,
                                        .attributes = attributes };
    struct api_save_host_attributes op = { .host_attributes = &host };
    jmh_require(!sched_apply(d->s, &(struct api_op){ .save_host_attributes = &op }), "the host is stored");
}

void jmh_offer(struct direct *d, uint32_t i)
{
    struct host_names n = host_names(i);
    direct_offer(d,
                 &(struct direct_agent){
                     .id = n.agent, .host = n.host, .rack = n.rack, .cpus = 8000, .ram_mb = 16384, .disk_mb = 262144 });
}

/* ---------------- configs ---------------- */

static void set_constraint(struct arena *a, struct api_task_config *c, enum jmh_constraint kind)
{
    struct str denied = STR("denied");
    struct api_value_constraint value = { .has_values = true, .n_values = 1, .values = KEEP(a, denied) };
    struct api_limit_constraint limit = { .has_limit = true };
    struct api_task_constraint rule = { .value = kind == JMH_HOST_DENIED ? KEEP(a, value) : NULL,
                                        .limit = kind == JMH_HOST_LIMIT_0 ? KEEP(a, limit) : NULL };
    struct api_constraint constraint = { .name = STR("host"), .constraint = KEEP(a, rule) };
    c->has_constraints = true;
    c->n_constraints = kind != JMH_ANY_HOST;
    c->constraints = KEEP(a, constraint);
}

static void set_container(struct arena *a, struct api_task_config *c)
{
    struct api_docker_parameter parameters[] = { { STR("a"), STR("b") }, { STR("c"), STR("d") } };
    struct api_docker_container docker = {
        .image = STR("imagename"), .has_parameters = true, .n_parameters = 2, .parameters = KEEP(a, parameters)
    };
    struct api_mesos_fetcher_uri uris[] = { { STR("pathA"), true, true, true, true, STR("test_1") },
                                            { STR("pathB"), true, true, true, true, STR("test_2") } };
    struct api_container container = { .docker = KEEP(a, docker) };
    struct api_executor_config executor = { .name = STR("AuroraExecutor"), .data.str = STR("config") };
    c->container = KEEP(a, container);
    c->executor_config = KEEP(a, executor);
    c->has_mesos_fetcher_uris = true;
    c->n_mesos_fetcher_uris = 2;
    c->mesos_fetcher_uris = KEEP(a, uris);
}

static void set_policies(struct arena *a, struct api_task_config *c)
{
    struct api_percentage_sla_policy percentage = { true, 95, true, 1800 };
    struct api_sla_policy sla = { .percentage_sla_policy = KEEP(a, percentage) };
    struct api_partition_policy partition = { true, true, true, 5 };
    c->sla_policy = KEEP(a, sla);
    c->partition_policy = KEEP(a, partition);
}

static void set_descriptions(struct arena *a, struct api_task_config *c)
{
    struct str link_names[] = { STR("http"), STR("admin") }, links[] = { STR("link"), STR("otherLink") };
    struct api_metadata metadata = { STR("key"), STR("value") };
    struct api_identity owner = { .user = arena_strf(a, "%.*s-user", STR_ARG(c->job->role)) };
    c->owner = KEEP(a, owner);
    c->contact_email = STR("foo@example.com");
    c->has_task_links = c->has_metadata = true;
    c->n_task_links = 2;
    c->task_links_keys = KEEP(a, link_names);
    c->task_links = KEEP(a, links);
    c->n_metadata = 1;
    c->metadata = KEEP(a, metadata);
}

struct api_task_config *jmh_config(struct arena *a, const struct jmh_job *j)
{
    struct api_job_key key = { .role = arena_str(a, str_c(j->role ? j->role : "jmh")),
                               .environment = arena_str(a, str_c(j->environment ? j->environment : "dev")),
                               .name = arena_str(a, str_c(j->name ? j->name : "benchmark")) };
    struct api_resource resources[] = { { .has_num_cpus = true, .num_cpus = j->cpus > 0 ? j->cpus : 6 },
                                        { .has_ram_mb = true, .ram_mb = 8192 },
                                        { .has_disk_mb = true, .disk_mb = 131072 } };
    struct api_task_config c = { .job = KEEP(a, key),
                                 .has_is_service = true,
                                 .is_service = true,
                                 .has_priority = true,
                                 .priority = 1,
                                 .has_max_task_failures = true,
                                 .max_task_failures = -1,
                                 .has_production = true,
                                 .production = j->is_production,
                                 .tier = j->is_production ? STR("tier-prod") : STR("tier-dev"),
                                 .has_resources = true,
                                 .n_resources = 3,
                                 .resources = KEEP(a, resources) };
    set_constraint(a, &c, j->constraint);
    set_container(a, &c);
    set_policies(a, &c);
    set_descriptions(a, &c);
    return KEEP(a, c);
}

/* ---------------- tasks ---------------- */

static struct api_scheduled_task task_of(struct arena *a, const struct jmh_tasks *t, uint32_t i)
{
    static unsigned serial;
    const struct api_job_key *job = t->config->job;
    struct api_assigned_task assigned = {
        .task_id = arena_strf(a, "%.*s-%.*s-%u-%u", STR_ARG(job->role), STR_ARG(job->environment), i, serial++),
        .task = t->config,
        .has_assigned_ports = true,
        .has_instance_id = true,
        .instance_id = (int32_t)(t->first_instance + i),
    };
    if (t->has_hosts) {
        struct host_names n = host_names(t->first_host + i);
        assigned.slave_id = arena_str(a, str_c(n.agent));
        assigned.slave_host = arena_str(a, str_c(n.host));
    }
    struct api_task_event events[] = {
        { .has_timestamp = true, .timestamp = 0, .has_status = true, .status = API_SCHEDULE_STATUS_PENDING },
        { .has_timestamp = true, .timestamp = 1, .has_status = true, .status = t->status },
    };
    return (struct api_scheduled_task){ .assigned_task = KEEP(a, assigned),
                                        .has_status = true,
                                        .status = t->status,
                                        .has_failure_count = true,
                                        .failure_count = 3,
                                        .has_times_partitioned = true,
                                        .times_partitioned = 2,
                                        .ancestor_id = STR("ancestor"),
                                        .has_task_events = true,
                                        .n_task_events = 2,
                                        .task_events = KEEP(a, events) };
}

const struct api_scheduled_task *jmh_store_tasks(struct direct *d, struct arena *a, const struct jmh_tasks *t)
{
    struct api_save_tasks op = { .has_tasks = true,
                                 .n_tasks = t->n,
                                 .tasks = ARENA_ARRAY(a, struct api_scheduled_task, t->n) };
    for (uint32_t i = 0; i < t->n; i++) op.tasks[i] = task_of(a, t, i);
    jmh_require(!sched_apply(d->s, &(struct api_op){ .save_tasks = &op }), "the tasks are stored");
    return op.tasks;
}

/* ---------------- job updates ---------------- */

static struct api_job_update_instructions *instructions_of(struct arena *a, struct api_task_config *config,
                                                           uint32_t overrides, uint32_t last_instance)
{
    struct api_range *ranges = ARENA_ARRAY(a, struct api_range, overrides);
    struct api_instance_task_config *initial = ARENA_ARRAY(a, struct api_instance_task_config, overrides);
    for (uint32_t i = 0; i < overrides; i++) {
        ranges[i] = (struct api_range){ true, (int32_t)i, true, (int32_t)i };
        initial[i] = (struct api_instance_task_config){ config, true, 1, &ranges[i] };
    }
    struct api_range all = { true, 0, true, (int32_t)last_instance };
    struct api_instance_task_config desired = { config, true, 1, KEEP(a, all) };
    struct api_job_update_settings settings = { .update_group_size = 100,
                                                .max_failed_instances = 1,
                                                .max_per_instance_failures = 1,
                                                .min_wait_in_instance_running_ms = 1,
                                                .rollback_on_failure = true,
                                                .has_update_only_these_instances = true,
                                                .n_update_only_these_instances = overrides,
                                                .update_only_these_instances = ranges };
    struct api_job_update_instructions instructions = { true, overrides, initial, KEEP(a, desired), KEEP(a, settings) };
    return KEEP(a, instructions);
}

static struct api_job_update_summary *summary_of(struct arena *a, struct api_job_key *job, uint32_t n_metadata)
{
    struct api_job_update_key key = { job, job->name };
    struct api_job_update_summary summary = { .user = STR("user"),
                                              .key = KEEP(a, key),
                                              .has_metadata = true,
                                              .n_metadata = n_metadata,
                                              .metadata = ARENA_ARRAY(a, struct api_metadata, n_metadata) };
    for (uint32_t i = 0; i < n_metadata; i++)
        summary.metadata[i] = (struct api_metadata){ arena_strf(a, "key-%u", i), arena_strf(a, "value=%u", i) };
    return KEEP(a, summary);
}

const struct api_job_update_details *jmh_update(struct arena *a, const struct jmh_update *shape, uint32_t number)
{
    enum { DATA_BYTES = 10000 };
    const char *uuid = arena_strf(a, "%08x-52cf-4f0d-9f1b-1c6b0a3b9f10", number).p;
    struct api_task_config *config =
        jmh_config(a, &(struct jmh_job){ .role = "role", .environment = "env", .name = uuid, .is_production = true });
    config->executor_config->data.str = (struct str){ memset(arena_alloc(a, DATA_BYTES), 'a', DATA_BYTES), DATA_BYTES };

    struct api_job_update_details d = { .n_update_events = shape->events ? shape->events : 1,
                                        .n_instance_events = shape->instance_events ? shape->instance_events : 5000 };
    struct api_job_update update = {
        summary_of(a, config->job, shape->metadata ? shape->metadata : 10),
        instructions_of(a, config, shape->overrides ? shape->overrides : 1, d.n_instance_events),
    };
    d.update = KEEP(a, update);
    d.update_events = ARENA_ARRAY(a, struct api_job_update_event, d.n_update_events);
    for (uint32_t i = 0; i < d.n_update_events; i++)
        d.update_events[i] = (struct api_job_update_event){
            true, API_JOB_UPDATE_STATUS_ROLLING_FORWARD, true, i, .user = STR("user"), .message = STR("message")
        };
    d.instance_events = ARENA_ARRAY(a, struct api_job_instance_update_event, d.n_instance_events);
    for (uint32_t i = 0; i < d.n_instance_events; i++)
        d.instance_events[i] =
            (struct api_job_instance_update_event){ .has_instance_id = true,
                                                    .instance_id = (int32_t)i,
                                                    .has_timestamp_ms = true,
                                                    .has_action = true,
                                                    .action = API_JOB_UPDATE_ACTION_INSTANCE_UPDATING };
    return KEEP(a, d);
}
