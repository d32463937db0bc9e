#include "core/tasks/status_message.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/plan.h"
#include "core/launch/task_group.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/status.h"
#include "core/thrift/task_messages.h"

#include <assert.h>

bool status_reports_memory_kill(const struct status_update *u)
{
    return str_eq(u->reason_name, STR("REASON_CONTAINER_LIMITATION_MEMORY"));
}

bool status_blames_machine(const struct status_update *u)
{
    return status_reports_memory_kill(u) && str_has_prefix(u->message, MESSAGE_MACHINE_OUT_OF_MEMORY);
}

/* The rest of the message, from these words on. Unset if it lacks them. */
static struct str message_from(const struct status_update *u, struct str words)
{
    const char *at = u->message.n ? memmem(u->message.p, u->message.n, words.p, words.n) : NULL;
    return (struct str){ at, at ? (uint32_t)(u->message.p + u->message.n - at) : 0 };
}

bool status_repeats_memory_kill(const struct status_update *u)
{
    return status_reports_memory_kill(u) && message_from(u, STR(MESSAGE_KILL_WAS_REPORTED)).p;
}

struct memory_limit task_memory_limit(const struct task *t, struct str sidecar)
{
    const struct launch_plan *plan = config_plan(t->config);
    const struct api_command_task *c = launch_command(plan);
    bool has_limit = !sidecar.p && c->limits && c->limits->has_ram_mb;
    int64_t ram_mb = has_limit ? c->limits->ram_mb : group_main_share(plan->task, c).ram_mb;
    for (uint32_t i = 0; i < c->n_sidecars; i++)
        if (str_eq(c->sidecars[i].name, sidecar)) ram_mb = c->sidecars[i].ram_mb;
    return (struct memory_limit){ has_limit ? "limits.ram" : "ram", ram_mb };
}

/* Mesos reports the container's limit, which includes the executor's share, and appends all of memory.stat. */
static struct str out_of_memory(const struct status_update *u, const struct task *t, struct str sidecar,
                                struct arena *a)
{
    struct memory_limit limit = task_memory_limit(t, sidecar);
    struct str text = arena_strf(a, MESSAGE_OUT_OF_MEMORY "%s: %lld MB).", limit.field, (long long)limit.mb);

    /* mesos-local adds the status of a Docker task, which task_exit() needs. */
    struct str exit = message_from(u, STR(" Container exited with status "));
    if (!exit.p) return text;
    return utf8_cut(arena_strf(a, "%s%.*s", text.p, STR_ARG(exit)), LIMIT_STATUS_MESSAGE_BYTES);
}

/* mesos-local names the place in its message. */
static bool has_overfilled_volume(const struct status_update *u)
{
    struct str rest = u->message;
    return u->exceeded_volume || str_has_suffix(str_cut(&rest, ':'), STR("in the volume"));
}

struct str status_message(const struct status_update *u, const struct task *t, struct str sidecar, int64_t now_ms,
                          struct arena *a)
{
    assert(str_eq(u->task_id, t->id));
    bool is_out_of_memory = status_reports_memory_kill(u);
    bool is_out_of_disk = str_eq(u->reason_name, STR("REASON_CONTAINER_LIMITATION_DISK"));
    if (str_eq(u->reason_name, STR("REASON_EXECUTOR_UNREGISTERED"))) return (struct str){ 0 };

    /* A task that has only lost a process runs on: core/status/memory_kills.c. */
    if (is_out_of_memory && u->state == MESOS_RUNNING) return (struct str){ 0 };
    if (status_blames_machine(u)) return utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES);

    /* Aurora's texts for updates without a message. */
    if (!u->message.p && is_out_of_memory) return STR("Task used more memory than requested.");
    if (!u->message.p && is_out_of_disk) return STR("Task used more disk than requested.");

    if (launch_lost_its_container(u, t, now_ms))
        return arena_strf(a, "Agent %.*s came back without the task, as after a reboot.", STR_ARG(t->slave_host));

    const char *advice = launch_advice(u, t);
    if (advice) {
        struct str text = utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES / 2);
        return arena_strf(a, "%s Mesos reports: %.*s", advice, STR_ARG(text));
    }
    /* Mesos's own messages have a reason. Those of executors are the user's, whatever they say. */
    if (!u->message.p || !u->reason_name.p) return utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES);

    struct str isolator_words = STR("Memory limit exceeded");
    if (is_out_of_memory && str_eq(utf8_cut(u->message, isolator_words.n), isolator_words))
        return out_of_memory(u, t, sidecar, a);
    /* The executor of a group puts the exit status first. */
    if (is_out_of_memory && task_is_extended(t->config->api)) return out_of_memory(u, t, sidecar, a);

    if (is_out_of_disk && has_overfilled_volume(u)) {
        struct str text = utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES / 2);
        if (str_has_suffix(text, STR("."))) text.n--;
        return arena_strf(
            a, "%.*s. " MESSAGE_VOLUME_OVERFULL ": raise \"data.size\" above that usage, and run the job file again.",
            STR_ARG(text));
    }

    /* An agent names only the sum: "Disk usage (130MB) exceeds quota (128MB)". mesos/agent/output/watch.c adds the
     * rest. */
    if (is_out_of_disk && str_has_suffix(u->message, STR("B)"))) {
        struct str text = utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES / 2);
        return arena_strf(a,
                          "%.*s. The last line of the task's stderr says what used it. If it does not, the agent "
                          "runs no aurora-output, and the cause may be the task's output.",
                          STR_ARG(text));
    }

    /* The agent puts the cause after the sandbox's long path. */
    struct str role = t->config->api->job->role;
    bool lacks_account =
        u->source == SOURCE_SLAVE && str_has_suffix(u->message, arena_strf(a, "No such user '%.*s'", STR_ARG(role)));
    if (lacks_account && config_plan(t->config)->kind == LAUNCH_DOCKER)
        return arena_strf(
            a,
            "No such user '%.*s' on agent %.*s: the job's role needs an account there, unless the job has "
            "\"docker.owner\": \"executor_user\" and no \"fetch\".",
            STR_ARG(role), STR_ARG(t->slave_host));
    if (lacks_account)
        return arena_strf(a, "No such user '%.*s' on agent %.*s: the job's role needs an account there.", STR_ARG(role),
                          STR_ARG(t->slave_host));

    /* The master calls its pings of an agent a health check. */
    if (u->source == SOURCE_MASTER && str_has_suffix(u->message, STR("health check timed out")))
        return arena_strf(a, "Agent %.*s stopped responding to the Mesos master.", STR_ARG(t->slave_host));

    return utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES);
}
