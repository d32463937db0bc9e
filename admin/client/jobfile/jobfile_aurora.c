/* Jobs as Aurora's client writes them in JSON: a MesosJob with a Thermos task (apache/aurora
 * src/main/python/apache/aurora/config). The executor gets the job nearly as it is; this file derives what the
 * scheduler needs. */
#include "admin/client/jobfile/aurora/config.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/thrift/job_key.h"

#include <math.h>

#define MB (1024 * 1024)

bool is_aurora_job(const struct node *n)
{
    return node_member(n, "task") || (node_member(n, "role") && node_member(n, "name"));
}

/* ---- values, to which config.c has given the types and the defaults of the schema ---- */

/* Unset if it is missing. */
static struct str text_in(const struct node *n, const char *name)
{
    return node_member(n, name) ? member_string(n, name) : (struct str){ 0 };
}

static bool flag_in(const struct node *n, const char *name)
{
    return member_number(n, name) != 0;
}

/* 0 for NULL. */
static int32_t read_integer(struct source *s, const struct node *n)
{
    if (!n) return 0;
    if (fabs(n->number) <= INT32_MAX) return (int32_t)n->number;
    source_error(s, n->source.p, "\"%.*s\" must be a whole number", STR_ARG(n->name));
    return 0;
}

/* ---- ports: those that processes name as {{thermos.ports[x]}}, and those that are announced ---- */

struct ports {
    struct str *v;
    uint32_t n;
};

static void add_port(struct ports *p, struct str name)
{
    if (strs_contain(p->v, p->n, name)) return;
    p->v = client_grow(p->v, p->n, sizeof(name));
    p->v[p->n++] = name;
}

/* What the announcer calls the port, followed to the end: "aurora" -> "http" -> "80". */
static struct str resolve(const struct node *map, struct str port)
{
    for (uint32_t steps = node_count(map); steps; steps--) {
        const struct node *next = node_member(map, arena_str(&client.arena, port).p);
        if (!next) break;
        port = next->string;
    }
    return port;
}

static bool is_static(struct str port)
{
    int64_t v;
    return text_parse_i64(port, &v);
}

static void add_ports_of_command(struct ports *p, const struct node *map, struct str command)
{
    static const char start[] = "{{thermos.ports[";
    for (const char *at = command.p; at && (at = strstr(at, start));) {
        at += sizeof(start) - 1;
        struct str name = resolve(map, arena_str(&client.arena, (struct str){ at, (uint32_t)strcspn(at, "]") }));
        if (!is_static(name)) add_port(p, name);
    }
}

static void find_ports(struct source *s, const struct node *n, struct ports *p)
{
    const struct node *announce = node_member(n, "announce"), *map = node_member(announce, "portmap");
    for (const struct node *m = member_first(node_member(n, "task"), "processes"); m; m = m->next)
        add_ports_of_command(p, map, text_in(m, "cmdline"));
    for (const struct node *m = map ? map->first : NULL; m; m = m->next) {
        struct str port = resolve(map, m->name);
        if (s->is_strict && !is_static(port) && node_member(map, port.p))
            source_error(s, m->source.p, "\"announce.portmap\" has a cycle through \"%s\"", port.p);
        else if (!is_static(port))
            add_port(p, port);
        else if (!node_member(node_member(n, "constraints"), "dedicated"))
            source_error(s, m->source.p, "only a dedicated job may have static ports");
    }
}

/* ---- the task ---- */

static void set_resources(struct source *s, const struct node *n, struct api_task_config *c)
{
    const struct node *r = node_member(node_member(n, "task"), "resources"), *gpu = node_member(r, "gpu");
    struct ports ports = { 0 };
    if (!r) source_error(s, n->source.p, "the task has no resources");
    find_ports(s, n, &ports);
    struct api_resource *to = c->resources = ARENA_ARRAY(&client.arena, struct api_resource, 4 + ports.n);
    *to++ = (struct api_resource){ .has_num_cpus = true, .num_cpus = member_number(r, "cpu") };
    *to++ = (struct api_resource){ .has_ram_mb = true, .ram_mb = (int64_t)member_number(r, "ram") / MB };
    *to++ = (struct api_resource){ .has_disk_mb = true, .disk_mb = (int64_t)member_number(r, "disk") / MB };
    if (r && (c->resources[0].num_cpus <= 0 || c->resources[1].ram_mb <= 0 || c->resources[2].disk_mb <= 0))
        source_error(s, r->source.p, "cpu, ram and disk must be positive; ram and disk are bytes, at least %d", MB);
    if (gpu && gpu->number < 0) source_error(s, gpu->source.p, "gpu must not be negative (got %g)", gpu->number);
    if (gpu && gpu->number > 0) *to++ = (struct api_resource){ .has_num_gpus = true, .num_gpus = read_integer(s, gpu) };
    for (uint32_t i = 0; i < ports.n; i++) *to++ = (struct api_resource){ .named_port = ports.v[i] };
    c->has_resources = true;
    c->n_resources = (uint32_t)(to - c->resources);
}

/* "limit:2", "a,b", "!a" */
static void set_constraint(struct source *s, const struct node *n, struct api_constraint *c)
{
    struct str text = n->string;
    struct api_task_constraint *t = c->constraint = ARENA_NEW(&client.arena, struct api_task_constraint);
    c->name = n->name;
    if (text.n > 6 && str_has_prefix(text, "limit:")) {
        int64_t limit = 0;
        if (!text_parse_i64(str_trim((struct str){ text.p + 6, text.n - 6 }), &limit) || limit != (int32_t)limit)
            source_error(s, n->source.p, "the limit is not a number");
        t->limit = ARENA_NEW(&client.arena, struct api_limit_constraint);
        *t->limit = (struct api_limit_constraint){ true, (int32_t)limit };
        return;
    }
    struct api_value_constraint *v = t->value = ARENA_NEW(&client.arena, struct api_value_constraint);
    v->has_negated = v->has_values = true;
    v->negated = text.n && text.p[0] == '!';
    if (v->negated) text.p++, text.n--;
    v->values = ARENA_ARRAY(&client.arena, struct str, text.n + 1);
    for (const char *p = text.p; p; p = *p ? p + 1 : NULL) {
        uint32_t length = (uint32_t)strcspn(p, ",");
        v->values[v->n_values++] = arena_str(&client.arena, (struct str){ p, length });
        p += length;
    }
}

static void set_lists(struct source *s, const struct node *n, struct api_task_config *c)
{
    const struct node *constraints = node_member(n, "constraints");
    const struct node *metadata = node_member(n, "metadata");
    c->has_constraints = c->has_metadata = c->has_task_links = true;
    c->constraints = ARENA_ARRAY(&client.arena, struct api_constraint, node_count(constraints));
    for (const struct node *m = constraints ? constraints->first : NULL; m; m = m->next)
        set_constraint(s, m, &c->constraints[c->n_constraints++]);
    c->metadata = ARENA_ARRAY(&client.arena, struct api_metadata, node_count(metadata));
    for (const struct node *m = metadata ? metadata->first : NULL; m; m = m->next)
        c->metadata[c->n_metadata++] = (struct api_metadata){ text_in(m, "key"), text_in(m, "value") };
}

static void set_policies(struct source *s, const struct node *n, struct api_task_config *c)
{
    const struct node *partition = node_member(n, "partition_policy"), *sla = node_member(n, "sla_policy");
    if (partition) {
        c->partition_policy = ARENA_NEW(&client.arena, struct api_partition_policy);
        *c->partition_policy =
            (struct api_partition_policy){ .has_reschedule = true,
                                           .reschedule = flag_in(partition, "reschedule"),
                                           .has_delay_secs = true,
                                           .delay_secs = read_integer(s, node_member(partition, "delay_secs")) };
    }
    if (!sla) return;
    const struct node *count = node_member(sla, "count"), *percentage = node_member(sla, "percentage");
    int32_t seconds = read_integer(s, node_member(sla, "duration_secs"));
    struct api_sla_policy *p = c->sla_policy = ARENA_NEW(&client.arena, struct api_sla_policy);
    if (count) {
        p->count_sla_policy = ARENA_NEW(&client.arena, struct api_count_sla_policy);
        *p->count_sla_policy = (struct api_count_sla_policy){ true, read_integer(s, count), true, seconds };
    } else if (percentage) {
        p->percentage_sla_policy = ARENA_NEW(&client.arena, struct api_percentage_sla_policy);
        *p->percentage_sla_policy = (struct api_percentage_sla_policy){ true, percentage->number, true, seconds };
    } else {
        p->coordinator_sla_policy = ARENA_NEW(&client.arena, struct api_coordinator_sla_policy);
        *p->coordinator_sla_policy =
            (struct api_coordinator_sla_policy){ text_in(sla, "coordinator_url"), text_in(sla, "status_key") };
    }
}

/* ---- containers ---- */

static struct api_docker_container *docker(const struct node *n)
{
    struct api_docker_container *d = ARENA_NEW(&client.arena, struct api_docker_container);
    const struct node *parameters = node_member(n, "parameters");
    d->image = text_in(n, "image");
    THRIFT_SET(d, parameters, ARENA_ARRAY(&client.arena, struct api_docker_parameter, node_count(parameters)));
    for (const struct node *m = parameters ? parameters->first : NULL; m; m = m->next)
        d->parameters[d->n_parameters++] = (struct api_docker_parameter){ text_in(m, "name"), text_in(m, "value") };
    return d;
}

static struct api_mesos_container *mesos(const struct node *n)
{
    struct api_mesos_container *c = ARENA_NEW(&client.arena, struct api_mesos_container);
    const struct node *image = node_member(n, "image"), *volumes = node_member(n, "volumes");
    struct str name = text_in(image, "name");
    if (image) c->image = ARENA_NEW(&client.arena, struct api_image);
    if (image && node_member(image, "tag")) {
        c->image->docker = ARENA_NEW(&client.arena, struct api_docker_image);
        *c->image->docker = (struct api_docker_image){ name, text_in(image, "tag") };
    } else if (image) {
        c->image->appc = ARENA_NEW(&client.arena, struct api_appc_image);
        *c->image->appc = (struct api_appc_image){ name, text_in(image, "image_id") };
    }
    c->has_volumes = volumes && !config_value_of(volumes)->is_default;
    c->volumes = ARENA_ARRAY(&client.arena, struct api_volume, node_count(volumes));
    for (const struct node *m = volumes ? volumes->first : NULL; m; m = m->next)
        c->volumes[c->n_volumes++] =
            (struct api_volume){ text_in(m, "container_path"), text_in(m, "host_path"), true,
                                 str_eq(text_in(m, "mode"), STR("RW")) ? API_MODE_RW : API_MODE_RO };
    return c;
}

/* Aurora's client tells the kinds apart by their members, too. */
static struct api_container *container(const struct node *n)
{
    struct api_container *c = ARENA_NEW(&client.arena, struct api_container);
    const struct node *inner = node_member(n, "docker"), *image = node_member(n, "image");
    if (inner || (image && image->kind == NODE_STRING))
        c->docker = docker(inner ? inner : n);
    else
        c->mesos = mesos(n);
    return c;
}

/* ---- the executor ---- */

static struct api_executor_config *executor(struct source *s, const struct node *n)
{
    struct api_executor_config *e = ARENA_NEW(&client.arena, struct api_executor_config);
    const struct node *given = node_member(n, "executor_config");
    const struct node *data = node_member(given, "data");
    e->name = text_in(given, "name");
    if (str_eq(e->name, STR(THERMOS_EXECUTOR)))
        e->data = long_str(thermos_data(n));
    else if (s->is_strict || !config_value_of(data)->is_default)
        e->data = long_str(data->string);
    return e;
}

/* ---- the job ---- */

static struct api_task_config *task(struct source *s, const struct node *n)
{
    struct api_task_config *c = ARENA_NEW(&client.arena, struct api_task_config);
    c->has_is_service = c->has_max_task_failures = c->has_priority = c->has_production = true;
    c->is_service = flag_in(n, "service");
    c->max_task_failures = read_integer(s, node_member(n, "max_task_failures"));
    c->priority = read_integer(s, node_member(n, "priority"));
    c->production = flag_in(n, "production");
    c->tier = text_in(n, "tier");
    /* The scheduler derives `production` from the tier. */
    if (c->production && !c->tier.p) c->tier = STR("preferred");
    c->contact_email = text_in(n, "contact");
    if (node_member(n, "container")) c->container = container(node_member(n, "container"));
    set_resources(s, n, c);
    set_lists(s, n, c);
    set_policies(s, n, c);
    c->executor_config = executor(s, n);
    return c;
}

static void set_strategy(struct source *s, const struct node *n, struct api_job_update_settings *to)
{
    const struct node *sizes = node_member(n, "batch_sizes"), *pause = node_member(n, "autopause_after_batch");
    struct api_job_update_strategy *u = to->update_strategy = ARENA_NEW(&client.arena, struct api_job_update_strategy);
    int32_t size = read_integer(s, node_member(n, "batch_size"));
    if (sizes) {
        struct api_variable_batch_job_update_strategy *v = u->var_batch_strategy =
            ARENA_NEW(&client.arena, struct api_variable_batch_job_update_strategy);
        v->has_group_sizes = v->has_autopause_after_batch = true;
        v->autopause_after_batch = flag_in(n, "autopause_after_batch");
        v->group_sizes = ARENA_ARRAY(&client.arena, int32_t, node_count(sizes));
        for (const struct node *m = sizes->first; m; m = m->next)
            v->group_sizes[v->n_group_sizes++] = read_integer(s, m);
    } else if (pause) {
        u->batch_strategy = ARENA_NEW(&client.arena, struct api_batch_job_update_strategy);
        *u->batch_strategy =
            (struct api_batch_job_update_strategy){ true, size, true, flag_in(n, "autopause_after_batch") };
    } else {
        u->queue_strategy = ARENA_NEW(&client.arena, struct api_queue_job_update_strategy);
        *u->queue_strategy = (struct api_queue_job_update_strategy){ true, size };
    }
}

static int32_t read_seconds_as_ms(struct source *s, const struct node *n)
{
    int32_t ms;
    if (__builtin_mul_overflow(read_integer(s, n), 1000, &ms) && n)
        source_error(s, n->source.p, "\"%s\" must be at most %d (got %.0f)", config_value_of(n)->path, INT32_MAX / 1000,
                     n->number);
    return ms;
}

static void set_update(struct source *s, const struct node *u, struct api_job_update_settings *to)
{
    const struct node *pulse = node_member(u, "pulse_interval_secs"), *strategy = node_member(u, "update_strategy");
    to->update_group_size = read_integer(s, node_member(u, "batch_size"));
    to->max_per_instance_failures = read_integer(s, node_member(u, "max_per_shard_failures"));
    to->max_failed_instances = read_integer(s, node_member(u, "max_total_failures"));
    to->min_wait_in_instance_running_ms = read_seconds_as_ms(s, node_member(u, "watch_secs"));
    to->rollback_on_failure = flag_in(u, "rollback_on_failure");
    to->wait_for_batch_completion = flag_in(u, "wait_for_batch_completion");
    THRIFT_SET(to, sla_aware, flag_in(u, "sla_aware"));
    to->has_block_if_no_pulses_after_ms = pulse != NULL;
    to->block_if_no_pulses_after_ms = read_seconds_as_ms(s, pulse);
    if (strategy) set_strategy(s, strategy, to);
    if (strategy && (to->wait_for_batch_completion || to->update_group_size > 1))
        source_warning(s, strategy->source.p, "update_strategy overrides batch_size and wait_for_batch_completion");
}

/* Aurora's client exits with status 1 for these. */
static void check_update(struct source *s, const struct node *n, const struct job *job)
{
    static const char *const not_negative[] = { "update_config.watch_secs", "health_check_config.initial_interval_secs",
                                                "health_check_config.interval_secs",
                                                "health_check_config.max_consecutive_failures",
                                                "health_check_config.min_consecutive_successes" };
    if (s->status) return;
    for (size_t i = 0; i < sizeof(not_negative) / sizeof(*not_negative); i++) {
        const struct node *m = node_at(n, str_c(not_negative[i]));
        if (m->number < 0) source_error(s, m->source.p, "%s must not be negative (got %g)", not_negative[i], m->number);
    }

    const char *at = node_at(n, STR("update_config.max_total_failures"))->source.p;
    int32_t instances = job->description->instance_count, failures = job->settings->max_failed_instances;
    if (failures >= instances)
        source_error(s, at, "max_total_failures must be less than the number of instances, %d", instances);
    if (s->is_strict && node_member(node_member(n, "constraints"), "dedicated") && failures < instances / 50)
        source_error(s, at, "max_total_failures of a dedicated job must be at least 2%% of its instances, %d",
                     instances / 50);
    if (s->status) s->status = STATUS_CRASH;
}

static void set_cron(struct source *s, const struct node *n, struct api_job_configuration *j)
{
    const struct node *policy = node_member(n, "cron_collision_policy");
    int32_t v = API_CRON_COLLISION_POLICY_KILL_EXISTING;
    j->cron_schedule = text_in(n, "cron_schedule");
    if (tenum_value(&api_cron_collision_policy_enum, upper_case(policy->string), &v) < 0)
        source_error(s, policy->source.p, "cron_collision_policy must be KILL_EXISTING or CANCEL_NEW (got \"%s\")",
                     policy->string.p);
    THRIFT_SET(j, cron_collision_policy, (enum api_cron_collision_policy)v);
}

static struct str key_part(const struct node *n, const char *name)
{
    const struct node *part = node_member(n, name);
    return part && part->string.p ? part->string : STR("?");
}

bool aurora_job_read_key(const struct source *s, const struct node *n, struct job *ret)
{
    struct api_job_key *key = ARENA_NEW(&client.arena, struct api_job_key);
    *key = (struct api_job_key){ key_part(n, "role"), key_part(n, "environment"), key_part(n, "name") };
    ret->description = ARENA_NEW(&client.arena, struct api_job_configuration);
    ret->description->key = key;
    ret->cluster = node_member(n, "cluster") ? key_part(n, "cluster").p : NULL;
    return !s->wanted ||
           (job_key_eq(key, &s->wanted->job) && (!ret->cluster || strcmp(ret->cluster, s->wanted->cluster) == 0));
}

/* Returns NULL for an invalid job, and for one that is not wanted: it may need another --bind. */
static const struct node *load_job(struct source *s, const struct node *written, struct job *ret)
{
    static const char *const key_fields[] = { "cluster", "role", "environment", "name" };
    struct node *n = config_load(s, written);
    if (s->status) return NULL;

    for (size_t i = 0; i < sizeof(key_fields) / sizeof(*key_fields); i++)
        config_resolve(&(struct source){ .is_quiet = true }, node_member(n, key_fields[i]));
    if (!aurora_job_read_key(s, n, ret) && written->parent && !s->is_generated) return NULL;

    config_resolve(s, n);
    if (s->is_strict && !ret->cluster) source_error(s, n->source.p, "\"cluster\" is missing");
    if (!job_key_valid(ret->description->key))
        source_error(
            s, n->source.p,
            "role, environment and name may contain only letters, digits, '_', '-' and '.', at most %d each (got %s)",
            LIMIT_IDENTIFIER_BYTES, job_text("", ret->description->key) + 1);
    if (!s->status) config_check_processes(s, node_member(n, "task"));
    return s->status ? NULL : n;
}

void aurora_job_read(struct source *s, const struct node *written, struct job *ret)
{
    const struct node *n = load_job(s, written, ret);
    if (!n) return;

    struct api_job_configuration *j = ret->description;
    THRIFT_SET(j, instance_count, read_integer(s, node_member(n, "instances")));
    j->task_config = task(s, n);
    set_cron(s, n, j);
    jobspec_set_key(j, j->key, &client.arena);
    set_update(s, node_member(n, "update_config"), ret->settings);
    check_update(s, n, ret);
    ret->is_aurora = true;
    ret->needs_tier = s->is_generated && !node_member(n, "tier");
}
