#include "core/jobs/validate.h"

#include "core/base/buf.h"
#include "core/base/text.h"
#include "core/launch/size.h"
#include "core/tasks/launch_notices.h"
#include "core/thrift/command_task.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

/* ---------------- the task, in Aurora's order ---------------- */

static bool check_length(struct validation *v, const char *field, struct str name)
{
    return name.n <= LIMIT_IDENTIFIER_BYTES ||
           FAIL(v, "%s: must have at most %d bytes (got %u)", field, LIMIT_IDENTIFIER_BYTES, name.n);
}

/* `production` follows from the tier, whatever the client sent. */
static bool check_tier(struct validation *v, struct api_task_config *t)
{
    if (!check_length(v, "tier", t->tier)) return false;
    if (t->tier.p && !identifier_valid(t->tier))
        return FAIL(v, "Tier contains illegal characters: %.*s", STR_ARG(t->tier));
    if (!t->tier.p) t->tier = arena_str(v->arena, v->config->default_tier);
    const struct tier_setting *tier = tier_named(v->config, t->tier);
    if (!tier) return FAIL(v, "Invalid tier '%.*s' in TaskConfig.", STR_ARG(t->tier));
    THRIFT_SET(t, production, !tier->preemptible && !tier->revocable);
    return true;
}

static bool check_key(struct validation *v, const struct api_job_key *k)
{
    if (job_key_valid(k)) return true;
    struct str text = job_key_java(k, v->arena);
    return FAIL(v, "Job key %.*s is invalid.", STR_ARG(text));
}

static const struct executor_setting *executor_named(const struct sched_config *c, struct str name)
{
    for (uint32_t i = 0; i < c->n_executors; i++)
        if (str_eq(c->executors[i].name, executor_configured_name(name))) return &c->executors[i];
    return NULL;
}

static bool port_ok(const struct api_task_config *t, struct str port)
{
    int64_t number;
    return text_parse_i64(port, &number) ? number >= 1 && number <= 65535 : task_config_has_port(t, port);
}

static bool check_command(struct validation *v, const struct api_task_config *t)
{
    const struct launch_plan *plan = launch_plan_make(t, v->arena);
    struct launch_policy policy = launch_policy_of(v->config);
    struct api_command_task task;
    struct buf why = { 0 };
    struct str port, data = executor_data(t->executor_config, v->arena);
    if (command_task_read(data, v->arena, &task, &why) == 0 && task.health_check &&
        command_task_port(task.health_check, &port) && !port_ok(t, port))
        buf_addf(&why, "healthCheck: the task has no port '%.*s'; set \"health.port\" to one of \"ports\"",
                 STR_ARG(port));
    if (!why.len && !task.command.p && !plan->has_image) buf_adds(&why, "command is required without an image");
    if (!why.len && plan->check_is_root && !policy.allow_root)
        buf_adds(&why, "healthCheck.command is not allowed with an image, because Mesos would run it as root; use an "
                       "HTTP or TCP check (healthCheck.http, healthCheck.tcp)");
    const char *too_large = why.len ? NULL : launch_size_error(plan, &policy, v->arena);
    if (too_large) buf_adds(&why, too_large);
    bool ok = !why.len || FAIL(v, "Invalid data for executor 'CommandExecutor': %s", buf_cstr(&why));
    buf_release(&why);
    if (ok && task.n_volumes) return admit_host_paths(v, t);
    return ok;
}

static bool check_executor(struct validation *v, const struct api_task_config *t)
{
    bool docker = t->container && t->container->docker;
    if (!t->executor_config) return docker || FAIL(v, "Configuration may not be null.");
    struct str name = t->executor_config->name;
    if (!name.p) return FAIL(v, "Executor name may not be left unset.");
    const struct executor_setting *x = executor_named(v->config, name);
    if (!x) return FAIL(v, "Configuration for executor '%.*s' doesn't exist.", STR_ARG(name));
    if (str_eq(t->job->role, STR("root")) && !v->config->allow_root_jobs)
        return FAIL(v, "Executor '%.*s' is disabled for role root in this cluster.", STR_ARG(name));
    return !x->runs_as_role || check_command(v, t);
}

static bool check_dedicated(struct validation *v, const struct api_task_config *t, const struct api_constraint *c)
{
    if (!c->constraint || !c->constraint->value) return FAIL(v, "A dedicated constraint must be of value type.");
    if (c->constraint->value->n_values != 1) return FAIL(v, "A dedicated constraint must have exactly one value");
    struct str role = c->constraint->value->values[0];
    const char *slash = memchr(role.p, '/', role.n);
    if (slash) role.n = (uint32_t)(slash - role.p);
    if (str_eq(role, STR("*")) || str_eq(role, t->job->role)) return true;
    return FAIL(v, "Only %.*s may use hosts dedicated for that role.", STR_ARG(role));
}

static bool check_constraints(struct validation *v, const struct api_task_config *t)
{
    for (uint32_t i = 0; i < t->n_constraints; i++)
        if (str_eq(t->constraints[i].name, STR("dedicated")) && !check_dedicated(v, t, &t->constraints[i]))
            return false;
    return true;
}

static bool check_docker(struct validation *v, struct api_task_config *t)
{
    struct api_docker_container *d = t->container ? t->container->docker : NULL;
    if (!d) return true;
    if (!d->image.p) return FAIL(v, "A container must specify an image.");
    if (!admit_docker_parameters(v, d)) return false;
    if (v->config->require_docker_use_executor && !t->executor_config)
        return FAIL(v, "This scheduler is configured to require an executor for Docker-based tasks.");
    return true;
}

static bool check_container_type(struct validation *v, const struct api_task_config *t)
{
    bool docker = t->container && t->container->docker;
    if (docker ? v->config->allow_docker : v->config->allow_mesos) return true;
    return FAIL(v, "This scheduler is not configured to allow the container type %s", docker ? "DOCKER" : "MESOS");
}

struct resource_sums {
    uint32_t n_cpus, n_ram, n_disk, n_gpus, n_ips;
    double cpus, ram, disk, gpus;
};

static struct resource_sums sum_resources(const struct api_task_config *t)
{
    struct resource_sums s = { 0 };
    for (uint32_t i = 0; i < t->n_resources; i++) {
        const struct api_resource *r = &t->resources[i];
        s.n_cpus += r->has_num_cpus;
        s.n_ram += r->has_ram_mb;
        s.n_disk += r->has_disk_mb;
        s.n_ips += r->has_ip_addr;
        s.n_gpus += r->has_num_gpus;
        if (r->has_num_cpus) s.cpus += r->num_cpus;
        if (r->has_ram_mb) s.ram += (double)r->ram_mb;
        if (r->has_disk_mb) s.disk += (double)r->disk_mb;
        if (r->has_num_gpus) s.gpus += (double)r->num_gpus;
    }
    return s;
}

static bool check_resources(struct validation *v, const struct api_task_config *t)
{
    struct resource_sums s = sum_resources(t);
    struct buf twice = { 0 };
    const struct {
        const char *name;
        uint32_t n;
    } kinds[] = { { "CPU", s.n_cpus }, { "GPU", s.n_gpus }, { "RAM", s.n_ram }, { "disk", s.n_disk } };
    for (int i = 0; i < 4; i++)
        if (kinds[i].n > 1) buf_addf(&twice, "%s%s", twice.len ? ", " : "", kinds[i].name);
    if (twice.len) return FAIL(v, "Multiple resource values are not supported for %s", buf_take(&twice, v->arena).p);
    if (!(s.cpus > 0)) return FAIL(v, "num_cpus must be greater than 0.0");
    if (!(s.ram > 0)) return FAIL(v, "ram_mb must be greater than 0.0");
    if (!(s.disk > 0)) return FAIL(v, "disk_mb must be greater than 0.0");
    /* Storing a new one would also make the log unreadable for earlier releases and for Apache Aurora. */
    if (s.n_ips) return FAIL(v, "The resource ipAddr is not supported: this scheduler allocates no IP addresses.");
    if (s.gpus < 0) return FAIL(v, "num_gpus must not be negative (got %.0f)", s.gpus);
    if (s.gpus > 0 && !v->config->allow_gpu_resource)
        return FAIL(v, "GPU resource support is disabled in this cluster.");
    return true;
}

static bool check_features(struct validation *v, const struct api_task_config *t)
{
    if (t->n_mesos_fetcher_uris && !v->config->enable_mesos_fetcher)
        return FAIL(v, "Mesos Fetcher for individual jobs is disabled in this cluster.");
    if (t->container && t->container->mesos && t->container->mesos->n_volumes && !admit_host_paths(v, t)) return false;
    if (!launch_may_have_problem(t)) return true;

    struct launch_policy policy = launch_policy_of(v->config);
    const char *problem = launch_problem(launch_plan_make(t, v->arena), &policy, v->arena);
    return !problem || FAIL(v, "%s", problem);
}

/* ---------------- the SLA policy ---------------- */

static bool check_sla_size(struct validation *v, int32_t instances)
{
    if (instances >= v->config->min_required_instances_for_sla_check) return true;
    return FAIL(v, "Job with fewer than %lld instances cannot have Percentage/Count SlaPolicy.",
                (long long)v->config->min_required_instances_for_sla_check);
}

static bool check_sla_duration(struct validation *v, const char *policy, int64_t secs)
{
    if (secs <= v->config->max_sla_duration_secs) return true;
    return FAIL(v, "%s: durationSecs=%lld must be less than cluster-wide maximum of %lld secs.", policy,
                (long long)secs, (long long)v->config->max_sla_duration_secs);
}

static bool check_count_sla(struct validation *v, const struct api_count_sla_policy *p, int32_t n)
{
    if (!check_sla_size(v, n)) return false;
    if (v->lenient_isset) return true;
    if (p->count > n - 1)
        return FAIL(v,
                    "Current CountSlaPolicy: count=%lld will not allow any instances to be killed. Must be less than "
                    "instanceCount=%d.",
                    (long long)p->count, n);
    return check_sla_duration(v, "CountSlaPolicy", p->duration_secs);
}

static bool check_percentage_sla(struct validation *v, const struct api_percentage_sla_policy *p, int32_t n)
{
    if (!check_sla_size(v, n)) return false;
    if (v->lenient_isset) return true;
    if (!(n - n * p->percentage / 100 >= 1))
        return FAIL(v,
                    "Current PercentageSlaPolicy: percentage=%f will not allow any instances to be killed. Must be "
                    "less than %f.",
                    p->percentage, (n - 1) / (double)n * 100);
    return check_sla_duration(v, "PercentageSlaPolicy", p->duration_secs);
}

static bool check_sla(struct validation *v, const struct api_task_config *t, int32_t n)
{
    const struct api_sla_policy *p = t->sla_policy;
    if (!p) return true;
    if (!t->production && !v->config->sla_aware_kill_non_prod)
        return FAIL(v, "Tier '%.*s' does not support SlaPolicy.", STR_ARG(t->tier));
    if (p->count_sla_policy) return check_count_sla(v, p->count_sla_policy, n);
    if (p->percentage_sla_policy) return check_percentage_sla(v, p->percentage_sla_policy, n);
    return true;
}

/* The name that the client sent does not count, so no request gets past this check. */
static bool choose_executor_name(struct validation *v, struct api_task_config *t)
{
    const char *field = jobspec_name_executor(t, v->arena);
    if (!field || task_is_extended(t)) return true;
    return FAIL(v, "%s requires \"command\", \"image\" or \"docker\", not \"executor\".", field);
}

bool validate_task(struct validation *v, struct api_task_config *t, int32_t instance_count)
{
    if (task_is_per_agent(t)) {
        if (instance_count != 1)
            return FAIL(v, "instanceCount must be 1 for a job with one instance per agent (got %d).", instance_count);
        instance_count = INT32_MAX; /* for its SLA policy: any number of agents may come */
    }
    if (!check_tier(v, t) || !check_key(v, t->job) || !choose_executor_name(v, t) || !check_executor(v, t) ||
        !check_constraints(v, t) || !check_docker(v, t) || !check_container_type(v, t) || !check_resources(v, t) ||
        !check_features(v, t) || !check_sla(v, t, instance_count))
        return false;

    v->report = (struct jobspec_report){ .arena = v->arena };
    if (!jobspec_check_task(t, &v->report)) return FAIL(v, "%s", v->report.error.text.p);
    jobspec_default_links(t, v->arena);
    return true;
}

/* ---------------- the job ---------------- */

bool validate_environment(struct validation *v, const struct api_job_key *key)
{
    struct str env = key->environment;
    if (!v->config->environment_ok(env, v->config->environment_arg))
        return FAIL(v, "Job environment %.*s doesn't match: %.*s", STR_ARG(env),
                    STR_ARG(v->config->allowed_job_environments));
    return true;
}

bool validate_job(struct validation *v, struct api_job_configuration *job)
{
    if (!job->task_config) return FAIL(v, "Job configuration must have taskConfig set.");
    if (job->instance_count <= 0) return FAIL(v, "Instance count must be positive.");
    if (!check_key(v, job->key)) return false;
    if (!validate_environment(v, job->key)) return false;
    if (job->owner && !check_length(v, "owner.user", job->owner->user)) return false;
    if (job->owner && !identifier_valid(job->owner->user))
        return FAIL(v, "Job user contains illegal characters: %s", job->owner->user.p ? job->owner->user.p : "null");
    if (!validate_task(v, job->task_config, job->instance_count)) return false;
    /* Permissions are checked for the first key, and tasks run under the second. */
    if (!job_key_eq(job->key, job->task_config->job))
        return FAIL(v, "taskConfig.job must equal the job's key %s (got %s).", job_key_text(job->key, v->arena).p,
                    job_key_text(job->task_config->job, v->arena).p);
    if (job->cron_schedule.n && job->task_config->is_service) {
        struct str text = thrift_describe(&api_job_configuration_desc, job, v->arena);
        return FAIL(v, "A service task may not be run on a cron schedule: %.*s", STR_ARG(text));
    }
    return true;
}
