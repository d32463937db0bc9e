#include "core/tasks/launch_failures.h"

#include "core/launch/sandbox.h"
#include "core/launch/script.h"
#include "core/store/task.h"
#include "core/tasks/downloads.h"
#include "core/tasks/status.h"

#define FETCH_FAILED "Failed to fetch all URIs"
/* All that the executor of a group may report after a failed fetch: the agent kills the process that waits to start
 * the command, unless that has given up first. */
#define MEMBER_DESTROYED "Command terminated with signal Killed"
#define MEMBER_GAVE_UP "Command exited with status 1"
#define MEMBER_NOT_STARTED "The task did not start, probably because a download failed; see stderr."
#define CONTAINER_UNKNOWN "Abnormal executor termination: unknown container"
#define SHORTEST_REBOOT_MS 10000
#define FILES_ADVICE "For files, the agent must reach the scheduler (-task_files_url) and trust its certificate."
#define LOGIN_ADVICE "A private image needs \"docker\", and a login for its registry in \"registry.secret\"."

enum condition {
    ALWAYS,
    WITH_FILES,
    SCRIPT_FETCHING,
    DOCKER_STARTING,
    GROUP_ASSIGNED,
    DOCKER_ASSIGNED,
};

static const struct {
    const char *words; /* in Mesos's message */
    enum condition condition;
    const char *advice;
} known_failures[] = {
    { "Unknown CNI network", ALWAYS,
      "Mapped ports need the network of the scheduler's -cni_network in the agent's --network_cni_config_dir, and "
      "--network_cni_plugins_dir." },
    { "Unsupported container image type", ALWAYS,
      "Images need an agent with --image_providers=docker and --isolation=filesystem/linux,docker/runtime." },
    { "when trying to get the manifest", ALWAYS,
      "Check the image's name. If it has an OCI manifest, as many public images do, or needs a login, use \"docker\": "
      "the Mesos containerizer cannot pull it." },
    { "Unsupported manifest MIME type", ALWAYS,
      "The Mesos containerizer pulls only Docker's own manifests, and no OCI images; use \"docker\"." },
    { "no basic auth credentials", ALWAYS, LOGIN_ADVICE },
    { "authentication required", ALWAYS, LOGIN_ADVICE },
    { "pull access denied", ALWAYS, LOGIN_ADVICE },
    { "archive/tar: invalid tar header", ALWAYS,
      "The image's layers are probably compressed with zstd, which Docker unpacks only since version 23. Debian 12 "
      "has 20.10: use Debian 13, or push the image with gzip." },
    { "toomanyrequests", ALWAYS, "The registry limits pulls. Wait, or give the job a login in \"registry.secret\"." },
    { "No executable is found", ALWAYS, "The image has no entrypoint: set \"entrypoint\" or \"command\"." },
    { "unknown container", DOCKER_STARTING, "\"docker\" needs an agent with --containerizers=docker,mesos." },
    { "Container terminated", DOCKER_ASSIGNED,
      "Mesos's Docker executor did not start; see stderr. Some builds need the agent's --network_cni_config_dir and "
      "--network_cni_plugins_dir." },
    { "Executor terminated", GROUP_ASSIGNED,
      "The executor of the task group did not start. It must reach the agent's --ip from the task's network, and needs "
      "--authenticate_http_executors if the agent has --authenticate_http_readwrite." },
    { FETCH_FAILED, WITH_FILES, "A download failed; see stderr. " FILES_ADVICE },
    { "exited with status " SCRIPT_FETCH_STATUS, SCRIPT_FETCHING,
      "A fetched file does not have its sha256, or could not be checked or unpacked; see stderr. An image needs "
      "sha256sum, tar or unzip for that." },
};

static bool script_handles_fetches(const struct launch_plan *plan, const struct launch_policy *policy)
{
    for (uint32_t i = 0; i < plan->task->n_mesos_fetcher_uris; i++) {
        struct launch_fetch fetch = launch_fetch(plan, policy, i);
        if (fetch.sha256.p || fetch.unpacker == UNPACK_BY_SCRIPT) return true;
    }
    return false;
}

static bool holds(enum condition condition, const struct task *t)
{
    const struct launch_plan *plan = config_plan(t->config);
    switch (condition) {
    case WITH_FILES:
        return plan->n_files || task_downloads_secrets(t);
    case SCRIPT_FETCHING:
        return script_handles_fetches(plan, &(struct launch_policy){ 0 });
    case DOCKER_STARTING:
        return plan->in_docker && !task_has_run(t);
    case DOCKER_ASSIGNED:
        return plan->in_docker && t->status == API_SCHEDULE_STATUS_ASSIGNED;
    case GROUP_ASSIGNED:
        return plan->kind == LAUNCH_GROUP && t->status == API_SCHEDULE_STATUS_ASSIGNED;
    case ALWAYS:
        break;
    }
    return true;
}

static bool member_failed_to_fetch(const struct status_update *u, const struct task *t)
{
    if (!launch_fetches(config_plan(t->config))) return false;

    /* Any command can exit with that status. */
    if (str_eq(u->message, STR(MEMBER_GAVE_UP))) return u->never_ran;
    return str_eq(u->message, STR(MEMBER_DESTROYED)) && config_plan(t->config)->kind == LAUNCH_GROUP &&
           !task_has_run(t);
}

const char *launch_advice(const struct status_update *u, const struct task *t)
{
    if (u->state != MESOS_FAILED && u->state != MESOS_LOST) return NULL;

    /* Other jobs keep Aurora's messages. */
    if (!task_is_extended(t->config->api) && !holds(SCRIPT_FETCHING, t) && !task_downloads_variables(t)) return NULL;
    if (str_eq(u->reason_name, STR("REASON_CONTAINER_LIMITATION_MEMORY"))) return NULL;
    if (member_failed_to_fetch(u, t) && holds(WITH_FILES, t)) return MEMBER_NOT_STARTED " " FILES_ADVICE;
    if (member_failed_to_fetch(u, t)) return MEMBER_NOT_STARTED;
    for (size_t i = 0; i < sizeof(known_failures) / sizeof(*known_failures); i++)
        if (str_contains(u->message, known_failures[i].words) && holds(known_failures[i].condition, t))
            return known_failures[i].advice;
    return NULL;
}

/* -1: it has never had an agent. */
static int64_t assigned_ms(const struct task *t)
{
    const struct task_event *assigned = task_first_event(t, ST(ASSIGNED));
    return assigned ? assigned->timestamp_ms : -1;
}

static bool had_executor(const struct task *t)
{
    return task_has_been_in(t, ST(STARTING) | ST(RUNNING));
}

bool launch_lost_its_container(const struct status_update *u, const struct task *t, int64_t now_ms)
{
    /* An executor can send any message, but not as the agent. */
    if (u->source != SOURCE_SLAVE || !str_eq(u->reason_name, STR("REASON_EXECUTOR_TERMINATED"))) return false;
    if (!str_contains(u->message, CONTAINER_UNKNOWN)) return false;
    if (had_executor(t)) return true;

    /* An agent without a containerizer for the task says the same, but at once. */
    return now_ms - assigned_ms(t) >= SHORTEST_REBOOT_MS;
}

bool launch_failed_by_agent(const struct status_update *u, const struct task *t)
{
    if (u->source == SOURCE_EXECUTOR || task_has_run(t)) return false;

    /* Once the command has started, it can kill its executor. */
    bool executor_failed = str_eq(u->reason_name, STR("REASON_EXECUTOR_TERMINATED")) ||
                           str_eq(u->reason_name, STR("REASON_EXECUTOR_REGISTRATION_TIMEOUT"));
    bool container_failed = str_eq(u->reason_name, STR("REASON_CONTAINER_LAUNCH_FAILED"));
    if (!container_failed && (!executor_failed || had_executor(t))) return false;

    /* An image, a download, a mount or a network may be wrong, or missing on an agent that runs other tasks well. */
    const struct launch_plan *plan = config_plan(t->config);
    const struct api_container *container = plan->task->container;
    if (plan->kind != LAUNCH_HOST || command_task_maps_ports(launch_command(plan))) return false;
    if (launch_fetches(plan) || plan->secrets.n || plan->has_data) return false;
    if (container && container->mesos && container->mesos->n_volumes) return false;

    /* So may the account of the job's role. */
    return !str_contains(u->message, "No such user") && !str_contains(u->message, "unprivileged account");
}

bool launch_failed_to_fetch(const struct task *t)
{
    return t->n_events && str_contains(t->events[t->n_events - 1].message, FETCH_FAILED);
}

/* The first words are those of mesos-local. Mesos quotes the command line of `docker pull`. */
static bool tells_of_pull(struct str message)
{
    return str_contains(message, "Failed to pull image") || str_contains(message, " pull ");
}

bool launch_failed_to_pull(const struct status_update *u)
{
    if (u->state != MESOS_FAILED) return false;

    if (tells_of_pull(u->message)) return true;

    /* The Mesos containerizer downloads with curl. */
    return u->source == SOURCE_SLAVE &&
           (str_contains(u->message, "manifest") || str_contains(u->message, "perform 'curl'") ||
            str_contains(u->message, "download the blob"));
}

bool launch_lacked_image(const struct task *t)
{
    return t->n_events && !task_has_run(t) && tells_of_pull(t->events[t->n_events - 1].message);
}

bool launch_lacked_space(const struct task *t)
{
    if (!t->n_events || task_has_run(t)) return false;

    /* These are the words for ENOSPC in C and in Go. */
    struct str message = t->events[t->n_events - 1].message;
    return str_contains(message, "No space left on device") || str_contains(message, "no space left on device");
}

bool launch_lost_its_leader(struct sched *s, const struct status_update *u, const struct task *t)
{
    if (!task_is_extended(t->config->api) && !task_downloads_variables(t)) return false;
    if (!member_failed_to_fetch(u, t) && !str_contains(u->message, FETCH_FAILED)) return false;
    if (download_fall_back(s, t)) return true;

    int64_t leading_since_ms = s->wall_ms - (s->mono_ms - s->leading_ms);
    return assigned_ms(t) >= 0 && assigned_ms(t) < leading_since_ms - 1 && holds(WITH_FILES, t);
}
