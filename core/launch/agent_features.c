#include "core/launch/agent_features.h"
#include "core/launch/check_headers.h"

#include <assert.h>

static_assert(N_FEATURES <= 32, "a set of features is a uint32_t");

#define MOUNTS (NEED_LINUX_LAUNCHER | NEED_LINUX_FILESYSTEM)
#define CGROUPS (NEED_LINUX_LAUNCHER | NEED_CPU_ISOLATOR | NEED_MEMORY_ISOLATOR)

/* The numbers in comments are those of the tickets in Mesos's changelog. */
const struct agent_feature agent_features[N_FEATURES] = {
    [FEATURE_TASKS] = { "tasks", "any task",
                        MESOS_VERSION(1, 0), /* kill policies, 4909; names of fetched files, 4735 */
                        .settings = NEED_MESOS_CONTAINERIZER | NEED_CONTROLLERS },
    [FEATURE_FILES] = { "files", "\"files\"", .settings = NEED_SCHEDULER_ADDRESS,
                        .docker_settings = NEED_SCHEDULER_ADDRESS },
    [FEATURE_SECRETS] = { "secrets", "\"secrets\"", .version = MESOS_VERSION(1, 3) /* 7009 */ },
    [FEATURE_HEALTH] = { "health", "\"health\"", .version = MESOS_VERSION(1, 1) /* HTTP, 2533; TCP, 3567 */ },
    [FEATURE_SIDECARS] = { "sidecars", "a task group", MESOS_VERSION(1, 10), /* share_cgroups, 10045 */
                           .settings = NEED_EXECUTOR_LOGINS },
    [FEATURE_GROUP_CHECKS] = { "group_checks", "a command check in a task group", MESOS_VERSION(1, 3), /* 6280 */
                               .settings = NEED_EXECUTOR_LOGINS | NEED_CONTAINER_EXEC,
                               .v2_limit = "clusterd runs no command check in a task group on cgroups v2; use an HTTP "
                                           "or TCP check" },
    [FEATURE_LIMITS] = { "limits", "\"limits\"", MESOS_VERSION(1, 10), /* 10043 */
                         .settings = CGROUPS, .is_silent = true },
    [FEATURE_DATA] = { "data", "\"data\"", MESOS_VERSION(1, 0), .enabled_by = "-mesos_role" },
    [FEATURE_VOLUMES] = { "volumes", "\"volumes\"", .settings = MOUNTS, .is_silent = true,
                          .enabled_by = "-allow_container_volumes",
                          .local_limit = "mesos-local mounts volumes only into images" },
    [FEATURE_MAPPED_PORTS] = { "mapped_ports", "a mapped port", MESOS_VERSION(1, 1), /* 6014 */
                               .settings =
                                   NEED_LINUX_LAUNCHER | NEED_CNI_CONFIG | NEED_CNI_PLUGINS | NEED_OWN_ADDRESS },
    [FEATURE_IMAGE] = { "image", "\"image\"", .settings = MOUNTS | NEED_DOCKER_RUNTIME | NEED_DOCKER_PROVIDER },
    [FEATURE_DOCKER] = { "docker", "\"docker\"",
                         .docker_settings =
                             NEED_DOCKER_CONTAINERIZER | NEED_CNI_CONFIG_FOR_DOCKER | NEED_CNI_PLUGINS_FOR_DOCKER,
                         .enabled_by = "-allowed_container_types=MESOS,DOCKER" },
    [FEATURE_EXEC] = { "exec", "'aurora task exec'", MESOS_VERSION(1, 2), /* 6460 */
                       .settings = NEED_CONTAINER_EXEC, .enabled_by = "-enable_task_exec",
                       .v2_limit = "clusterd runs commands only in tasks with \"docker\" on cgroups v2" },
    [FEATURE_SHORT_NAMES] = { "short_names", "calling jobs by their short names", MESOS_VERSION(1, 4), /* 7418 */
                              .settings = MOUNTS | NEED_SECRET_VOLUMES | NEED_RESOLVER, .enabled_by = "-dns_port" },
    [FEATURE_USERS] = { "users", "running tasks as their role", .settings = NEED_SWITCH_USER,
                        .local_limit = "mesos-local runs tasks as their role only if it is root" },
    [FEATURE_ISOLATION] = { "isolation", "enforcing \"cpus\" and \"ram\"", .settings = CGROUPS,
                            .local_limit = "a task without an image can use more than its \"cpus\"; they are limited "
                                           "only in containers" },
    [FEATURE_DISK_QUOTA] = { "disk_quota", "enforcing \"disk\"", .settings = NEED_DISK_ISOLATOR | NEED_DISK_QUOTA,
                             .local_limit =
                                 "mesos-local enforces \"disk\" only with --enforce-disk, and otherwise warns" },
    [FEATURE_RECOVERY] = { "recovery", "keeping a task's result while its agent restarts",
                           .settings = NEED_HTTP_EXECUTOR,
                           .local_limit = "tasks end with mesos-local, except for the Docker containers of a server" },
    [FEATURE_APPC] = { "appc", "an Appc image", .settings = MOUNTS | NEED_APPC_PROVIDER },
    [FEATURE_PARTITION] = { "partition", "\"partition\"", .version = MESOS_VERSION(1, 1) /* 5344 */ },
    [FEATURE_CHECK_HEADERS] = { "check_headers", "sending headers in a health check", .settings = NEED_HELPERS,
                                .docker_settings = NEED_HELPERS, .is_silent = true },
};

/* ---------------- what a job uses ---------------- */

static uint32_t features_of_container(const struct launch_plan *plan)
{
    if (plan->in_docker) return feature_bit(FEATURE_DOCKER);

    const struct api_mesos_container *c = plan->task->container ? plan->task->container->mesos : NULL;
    if (!c) return 0;

    /* An image needs the settings of volumes too, and one warning is enough. */
    if (c->image && c->image->appc) return feature_bit(FEATURE_APPC);
    if (c->image) return feature_bit(FEATURE_IMAGE);
    return c->n_volumes ? feature_bit(FEATURE_VOLUMES) : 0;
}

static uint32_t features_of_process(const struct launch_plan *plan, const struct launch_process *p)
{
    const struct api_health_check *check = p->command.health_check;
    uint32_t features = 0;
    if (check) features |= feature_bit(FEATURE_HEALTH);
    if (check_runs_command(check) && plan->kind == LAUNCH_GROUP) features |= feature_bit(FEATURE_GROUP_CHECKS);
    if (p->secrets.n && !plan->has_secrets_file) features |= feature_bit(FEATURE_SECRETS);
    if (p->sidecar.p && p->has_image) features |= feature_bit(FEATURE_IMAGE);
    return features;
}

uint32_t launch_features(const struct launch_plan *plan)
{
    const struct api_command_task *command = launch_command(plan);
    uint32_t features = feature_bit(FEATURE_TASKS) | features_of_container(plan);
    for (uint32_t i = 0; i < plan->n_processes; i++) features |= features_of_process(plan, &plan->processes[i]);

    if (plan->n_files || plan->has_secret_files) features |= feature_bit(FEATURE_FILES);
    if (plan->kind == LAUNCH_GROUP) features |= feature_bit(FEATURE_SIDECARS);
    if (plan->has_data) features |= feature_bit(FEATURE_DATA);
    if (command->limits) features |= feature_bit(FEATURE_LIMITS);
    if (command_task_maps_ports(command) && !plan->in_docker) features |= feature_bit(FEATURE_MAPPED_PORTS);
    if (plan->task->partition_policy) features |= feature_bit(FEATURE_PARTITION);
    if (plan->kind != LAUNCH_HOST && launch_checks_with_headers(plan)) features |= feature_bit(FEATURE_CHECK_HEADERS);
    return features;
}

/* ---------------- what an agent provides ---------------- */

struct feature_gap feature_gap(enum agent_feature_id id, bool in_docker, const struct agent_facts *agent,
                               uint32_t master_version)
{
    assert(id < N_FEATURES);
    const struct agent_feature *f = &agent_features[id];
    if (agent->server_features & 1u << id) return (struct feature_gap){ 0 };
    if (agent->program == PROGRAM_LOCAL) return (struct feature_gap){ .limit = f->local_limit };

    /* The master decodes each task and encodes it again, so it must know the fields too. */
    struct feature_gap gap = { .agent_is_old = agent->version && agent->version < f->version,
                               .master_is_old = master_version && master_version < f->version };
    gap.settings = agent_facts_lacking(agent) & (in_docker ? f->docker_settings : f->settings);
    if (agent->has_cgroups_v2 && !in_docker) gap.limit = f->v2_limit;
    if (id == FEATURE_EXEC && agent->has_early_exec && agent->has_cgroups_v2)
        gap.limit = "clusterd 0.9.0 runs no commands in tasks on cgroups v2; use 'aurora task ssh --container'";
    return gap;
}

void feature_gap_write(struct buf *out, enum agent_feature_id id, struct feature_gap gap)
{
    assert(gap_can_be_fixed(gap));
    if (gap.agent_is_old || gap.master_is_old) {
        const char *where = "the master and the agent";
        if (!gap.master_is_old) where = "the agent";
        if (!gap.agent_is_old) where = "the master";
        buf_adds(out, "Mesos ");
        mesos_version_write(out, agent_features[id].version);
        buf_addf(out, " or later on %s%s", where, gap.settings ? ", " : "");
    }
    agent_settings_write(out, gap.settings);
}
