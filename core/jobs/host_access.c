/* Admits the parts of a task that can reach its agent: Docker parameters and `volumes`. */
#include "core/jobs/validate.h"

#include "core/base/text.h"
#include "core/launch/docker_parameters.h"
#include "core/launch/host_paths.h"

#define NO_PARAMETERS "This scheduler is configured to disallow Docker parameters."
#define NO_VOLUMES "This scheduler is configured to disallow container volumes."

static bool has_parameter(const struct api_docker_parameter *list, uint32_t n, struct api_docker_parameter p)
{
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(list[i].name, p.name) && str_eq(list[i].value, p.value)) return true;
    return false;
}

static void prepend_defaults(struct validation *v, struct api_docker_container *d)
{
    uint32_t n = 0, n_defaults = v->config->n_default_docker_parameters;
    struct api_docker_parameter *all =
        ARENA_ARRAY(v->arena, struct api_docker_parameter, (size_t)n_defaults + d->n_parameters);
    for (uint32_t i = 0; i < n_defaults; i++) {
        struct api_docker_parameter p = v->config->default_docker_parameters[i];
        if (has_parameter(d->parameters, d->n_parameters, p)) continue;
        all[n++] = (struct api_docker_parameter){ arena_str(v->arena, p.name), arena_str(v->arena, p.value) };
    }
    for (uint32_t i = 0; i < d->n_parameters; i++) all[n++] = d->parameters[i];

    THRIFT_SET(d, parameters, all);
    d->n_parameters = n;
}

static bool admit_parameter(struct validation *v, struct api_docker_parameter p)
{
    struct str list = v->config->allowed_docker_parameters;
    if (!list.n) return FAIL(v, NO_PARAMETERS);
    if (docker_parameter_is_allowed(list, p.name, p.value)) return true;

    /* An exported job has the defaults. */
    if (has_parameter(v->config->default_docker_parameters, v->config->n_default_docker_parameters, p)) return true;

    struct str name = utf8_cut(p.name, LIMIT_LOG_VALUE_BYTES), value = utf8_cut(p.value, LIMIT_LOG_VALUE_BYTES);
    const char *rule = docker_parameter_rule(list, p.name);
    if (rule)
        return FAIL(v, NO_PARAMETERS " For -allowed_docker_parameters, \"%.*s\" must be %s (got \"%.*s\").",
                    STR_ARG(name), rule, STR_ARG(value));

    /* The value may be a secret, as in `env`. */
    return FAIL(v, NO_PARAMETERS " -allowed_docker_parameters lacks \"%.*s\" with this value.", STR_ARG(name));
}

bool admit_docker_parameters(struct validation *v, struct api_docker_container *d)
{
    /* As in Aurora, a job that may pass any parameter replaces the defaults. */
    if (d->n_parameters && v->config->allow_docker_parameters) return true;

    for (uint32_t i = 0; i < d->n_parameters; i++)
        if (!admit_parameter(v, d->parameters[i])) return false;

    /* The defaults may be restrictions, which an unrelated parameter must not lift. */
    prepend_defaults(v, d);
    return true;
}

bool admit_host_paths(struct validation *v, const struct api_task_config *t)
{
    if (v->config->allow_container_volumes) return true;
    if (!v->config->allowed_host_paths.n) return FAIL(v, NO_VOLUMES);

    const char *problem = host_paths_problem(v->config->allowed_host_paths, launch_plan_make(t, v->arena), v->arena);
    return !problem || FAIL(v, NO_VOLUMES " %s.", problem);
}
