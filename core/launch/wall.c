#include "core/launch/wall.h"

#include "core/launch/docker_parameters.h"

#include <stdlib.h>
#include <string.h>

uint16_t wall_tag_of(struct str task_id)
{
    char digits[WALL_TAG_DIGITS + 1] = "";
    if (task_id.n >= WALL_TAG_DIGITS) memcpy(digits, task_id.p + task_id.n - WALL_TAG_DIGITS, WALL_TAG_DIGITS);
    return (uint16_t)strtoul(digits, NULL, 16);
}

static bool chooses_network(const struct api_docker_parameter *p)
{
    return str_eq(p->name, STR("net")) || str_eq(p->name, STR("network")) || str_eq(p->name, STR("mac-address"));
}

/* With these, a container may be able to forge its MAC address, or to enter the network of the host. */
static bool gives_privilege(const struct api_docker_parameter *p)
{
    bool is_relevant = str_eq(p->name, STR("privileged")) || str_eq(p->name, STR("cap-add"));
    return is_relevant && !docker_parameter_is_harmless(p->name, p->value);
}

static struct str find_parameter(const struct api_task_config *task,
                                 bool (*matches)(const struct api_docker_parameter *p))
{
    const struct api_docker_container *docker = task->container->docker;
    for (uint32_t i = 0; i < docker->n_parameters; i++)
        if (matches(&docker->parameters[i])) return docker->parameters[i].name;
    return (struct str){ 0 };
}

static bool is_docker_task(const struct api_task_config *task)
{
    if (!task->container || !task->container->docker) return false;
    return launch_kind_of(task, &(struct api_command_task){ 0 }) != LAUNCH_EXECUTOR;
}

bool launch_gets_wall_mac(const struct api_task_config *task)
{
    return is_docker_task(task) && !find_parameter(task, chooses_network).p;
}

static struct str find_escaping_parameter(const struct launch_plan *plan)
{
    struct str name = find_parameter(plan->task, chooses_network);
    return name.p ? name : find_parameter(plan->task, gives_privilege);
}

bool launch_escapes_role(const struct launch_plan *plan)
{
    if (is_docker_task(plan->task)) return find_escaping_parameter(plan).p != NULL;
    return plan->kind != LAUNCH_HOST || command_task_maps_ports(launch_command(plan));
}

const char *launch_wall_gap(const struct launch_plan *plan, struct arena *a)
{
    if (is_docker_task(plan->task)) {
        struct str name = find_escaping_parameter(plan);
        if (!name.p) return NULL;
        return arena_textf(a, "with the Docker parameter %.*s, it can reach every job", STR_ARG(name));
    }

    if (launch_escapes_role(plan))
        return "with \"image\", \"sidecars\", \"executor\" or a network of its own, it can reach every job. Use "
               "\"docker\"";
    return "without \"docker\", it can reach other environments of its role, and the programs of its machine; as root "
           "or -executor_user, every job";
}
