#include "core/launch/size.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/placeholders.h"
#include "core/launch/script.h"

#include <assert.h>

enum {
    AGENT_BYTES = 2944,       /* what the agent and the scheduler add: MESOS_* and AURORA_* variables, paths, flags */
    SPARE_BYTES = 2048,       /* for an agent that adds more: its paths and flags are not known here */
    JOB_KEY_COPIES = 6,       /* in those variables and paths */
    PLACEHOLDER_BYTES = 255,  /* what %host% and %job% may become */
    PORT_BYTES = 100,         /* a port is two variables and a part of a third */
    LONGEST_ESCAPE_BYTES = 7, /* a control character in JSON within JSON */
};

/* The JSON around the strings of a variable and of a URI. */
#define VARIABLE_JSON STR("{\"name\":\"\",\"type\":\"VALUE\",\"value\":\"\"},")
#define URI_JSON STR("{\"cache\":false,\"executable\":false,\"extract\":false,\"output_file\":\"\",\"value\":\"\"},")

/* The size of a string that has been escaped for JSON `depth` times. Each time doubles the backslashes. */
static uint64_t escaped_bytes(struct str s, unsigned depth)
{
    assert(depth <= 2);
    uint64_t bytes = s.n;
    for (uint32_t i = 0; depth && i < s.n; i++) {
        i += (uint32_t)text_plain_run((const uint8_t *)s.p + i, s.n - i, false);
        if (i == s.n) break;

        unsigned char c = (unsigned char)s.p[i];
        if (c == '"' || c == '\\')
            bytes += depth == 1 ? 1 : 3;
        else if (c < ' ')
            bytes += depth + (c && strchr("\b\f\n\r\t", c) ? 0 : 4);
    }
    return bytes;
}

/* One with a secret counts against LIMIT_SECRET_VARIABLE_BYTES instead, when the value is known. */
static uint64_t template_bytes(const struct api_command_task *command, uint32_t index, unsigned depth)
{
    struct str text = command->templates[index];
    if (placeholders_name_secret(text)) return 0;

    uint64_t bytes = escaped_bytes(command->templates_keys[index], depth) + escaped_bytes(text, depth);
    for (struct placeholder p; placeholder_next(&text, &p);)
        if (p.kind == PLACEHOLDER_HOST || p.kind == PLACEHOLDER_JOB) bytes += PLACEHOLDER_BYTES;
    return bytes;
}

static uint64_t environment_bytes(const struct launch_plan *plan, const struct api_command_task *command,
                                  unsigned depth)
{
    const struct api_task_config *task = plan->task;
    assert(depth >= 1);
    uint64_t bytes = 0, frame = escaped_bytes(VARIABLE_JSON, depth - 1);
    for (uint32_t i = 0; plan->variables == VARIABLES_FROM_MESOS && i < command->n_environment; i++)
        bytes +=
            frame + escaped_bytes(command->environment_keys[i], depth) + escaped_bytes(command->environment[i], depth);
    for (uint32_t i = 0; i < command->n_templates; i++) bytes += frame + template_bytes(command, i, depth);
    for (uint32_t i = 0; i < task->n_resources; i++)
        if (task->resources[i].named_port.p) bytes += PORT_BYTES + task->resources[i].named_port.n;
    return bytes;
}

/* The argument has the CommandInfo, and the environment once more. With an image, the CommandInfo is itself a JSON
 * string within it. */
static uint64_t mesos_argument_bytes(const struct launch_plan *plan, const struct api_command_task *command,
                                     struct str script)
{
    const struct api_task_config *task = plan->task;
    unsigned depth = plan->has_image ? 2 : 1;
    uint64_t key_bytes = (uint64_t)task->job->role.n + task->job->environment.n + task->job->name.n;
    uint64_t bytes = AGENT_BYTES + JOB_KEY_COPIES * key_bytes + escaped_bytes(script, depth);
    uint64_t environment = environment_bytes(plan, command, 1);
    bytes += environment + (depth == 1 ? environment : environment_bytes(plan, command, depth));
    for (uint32_t i = 0; i < task->n_mesos_fetcher_uris; i++) {
        const struct api_mesos_fetcher_uri *uri = &task->mesos_fetcher_uris[i];
        bytes += escaped_bytes(URI_JSON, depth - 1) + escaped_bytes(uri->value, depth) +
                 escaped_bytes(uri->output_file, depth);
    }
    return bytes;
}

/* `docker run` gets the script and each variable as an argument of its own. */
static uint64_t docker_argument_bytes(const struct api_command_task *command, struct str script)
{
    uint64_t most = script.n + 1;
    for (uint32_t i = 0; i < command->n_environment; i++) {
        uint64_t bytes = (uint64_t)command->environment_keys[i].n + command->environment[i].n + 2;
        if (bytes > most) most = bytes;
    }
    for (uint32_t i = 0; i < command->n_templates; i++) {
        uint64_t bytes = template_bytes(command, i, 0) + 2;
        if (bytes > most) most = bytes;
    }
    return most;
}

/* As long as the arguments in a JSON list, without their escapes. Stops a little above the limit. */
static struct str joined_arguments(const struct api_command_task *command, struct arena *a)
{
    struct buf joined = { 0 };
    for (uint32_t i = 0; i < command->n_entrypoint + command->n_arguments && joined.len <= LIMIT_LAUNCH_BYTES; i++) {
        buf_add_str(&joined,
                    i < command->n_entrypoint ? command->entrypoint[i] : command->arguments[i - command->n_entrypoint]);
        buf_adds(&joined, "   ");
    }
    return buf_take(&joined, a);
}

static uint64_t argument_bytes(const struct launch_plan *plan, const struct api_command_task *command,
                               struct str script)
{
    if (plan->in_docker) return docker_argument_bytes(command, script);
    return mesos_argument_bytes(plan, command, script);
}

struct str fitting_process_script(const struct launch_plan *plan, const struct launch_process *process,
                                  const struct launch_policy *policy, struct arena *a)
{
    struct str whole = script_of_process(plan, process, policy, FORM_WHOLE_SCRIPT, a);

    /* Where the size is an estimate, the optional parts must not be what makes a launch fail. */
    uint64_t room = plan->in_docker ? LIMIT_LAUNCH_BYTES : LIMIT_LAUNCH_BYTES - SPARE_BYTES;

    /* This runs at each launch, and most scripts fit without being scanned. */
    uint64_t at_most = argument_bytes(plan, &process->command, STR("")) + (uint64_t)whole.n * LONGEST_ESCAPE_BYTES;
    if (at_most <= room) return whole;

    if (argument_bytes(plan, &process->command, whole) <= room) return whole;
    return script_of_process(plan, process, policy, FORM_SHORT_SCRIPT, a);
}

struct str fitting_check_script(const struct launch_plan *plan, const struct launch_process *process, struct arena *a)
{
    struct str whole = script_of_check(plan, process, FORM_WHOLE_SCRIPT, a);
    if (whole.n < LIMIT_LAUNCH_BYTES) return whole;
    return script_of_check(plan, process, FORM_SHORT_SCRIPT, a);
}

static uint64_t launch_bytes(const struct launch_plan *plan, const struct launch_process *process,
                             const struct launch_policy *policy, struct arena *a)
{
    /* A request may have megabytes of it, which are not worth copying and scanning on the loop. */
    const struct api_command_task *command = &process->command;
    if (command->command.n > 2 * LIMIT_LAUNCH_BYTES) return command->command.n;

    if (!command->command.p) return argument_bytes(plan, command, joined_arguments(command, a));
    return argument_bytes(plan, command, fitting_process_script(plan, process, policy, a));
}

static const char *process_size_error(const struct launch_plan *plan, const struct launch_process *process,
                                      const struct launch_policy *policy, struct arena *a)
{
    uint64_t bytes = launch_bytes(plan, process, policy, a);
    if (bytes > LIMIT_LAUNCH_BYTES)
        return arena_textf(a,
                           "command and environment must have at most %u bytes at launch, where Mesos encodes them and "
                           "may count the environment twice (got %llu); fetch large content as a file",
                           LIMIT_LAUNCH_BYTES, (unsigned long long)bytes);

    const struct api_health_check *check = process->command.health_check;
    bytes = check && check->command.p ? fitting_check_script(plan, process, a).n + 1 : 0;
    for (uint32_t i = 0; check && i < check->n_arguments; i++) bytes += check->arguments[i].n + 1 + sizeof(char *);
    if (bytes > LIMIT_LAUNCH_BYTES)
        return arena_textf(a, "healthCheck.command must have at most %u bytes at launch (got %llu)", LIMIT_LAUNCH_BYTES,
                           (unsigned long long)bytes);
    return NULL;
}

const char *launch_size_error(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a)
{
    const char *error = process_size_error(plan, &plan->processes[0], policy, a);
    for (uint32_t i = 1; !error && i < plan->n_processes && i <= LIMIT_TASK_SIDECARS; i++) {
        error = process_size_error(plan, &plan->processes[i], policy, a);
        if (error) error = arena_textf(a, "sidecars[%u]: %s", i - 1, error);
    }
    return error;
}
