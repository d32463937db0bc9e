/* Which fields give a task the executor name COMMAND_EXECUTOR_V2. That is a stored format: a task whose name changed
 * would restart. */
#include "core/jobspec/field.h"
#include "core/launch/check_headers.h"
#include "core/launch/plan.h"
#include "core/launch/task_group.h"
#include "core/thrift/value.h"

#include <assert.h>

/* The last field of CommandTask that the executor name COMMAND_EXECUTOR may have. */
enum { LAST_PLAIN_COMMAND_FIELD = 4 };

static const char *quoted_field(const char *name, struct arena *a)
{
    return arena_textf(a, "Field \"%s\"", name);
}

bool has_docker_secrets(const struct draft *d, const struct field *f)
{
    (void)f;
    for (uint32_t i = 0; d->task->container && d->task->container->docker && i < d->task->n_metadata; i++)
        if (metadata_is_secret(&d->task->metadata[i])) return true;
    return false;
}

static bool check_has_arguments(const struct api_health_check *check)
{
    return check->has_arguments;
}

bool has_check_arguments(const struct draft *d, const struct field *f)
{
    (void)f;
    return command_task_has_check(d->command, check_has_arguments);
}

static bool check_has_unavailable_after(const struct api_health_check *check)
{
    return check->has_unavailable_after;
}

bool has_unavailable_after(const struct draft *d, const struct field *f)
{
    (void)f;
    return command_task_has_check(d->command, check_has_unavailable_after);
}

/* False, with an empty command, if the task has no valid one. That is rejected under either executor name. */
static bool read_command(const struct api_task_config *task, struct api_command_task *command, struct arena *a)
{
    *command = (struct api_command_task){ 0 };
    bool has_data = executor_runs_command(task->executor_config) &&
                    command_task_read(executor_data(task->executor_config, a), a, command, NULL) == 0;
    if (!command->command.p && !command->n_arguments) command->has_arguments = false; /* ENTRYPOINT_ONLY_DATA */
    return has_data;
}

static const char *quoted_row(const struct field *f, struct arena *a)
{
    if (f->partly) return arena_textf(a, "%s with %s", quoted_field(f->name, a), f->partly);
    return quoted_field(f->name, a);
}

/* A later field counts even if it is empty, or no row stands for it. */
static const char *later_command_field(const struct api_command_task *command, struct arena *a)
{
    for (uint32_t i = 0; i < api_command_task_desc.n_fields; i++) {
        const struct tfield *f = &api_command_task_desc.fields[i];
        if (f->id > LAST_PLAIN_COMMAND_FIELD && tfield_is_set(f, command)) return quoted_field(f->name, a);
    }
    return NULL;
}

const char *jobspec_newer_field(const struct api_task_config *task, struct arena *a)
{
    struct api_task_config copy = *task;
    struct api_command_task command;
    bool has_data = read_command(task, &command, a);

    struct draft d = { .task = &copy, .command = &command, .arena = a };
    for (const struct field *f = job_fields; f->name; f++)
        if ((f->needs_0_3 && f->needs_0_3(&d, f)) || (f->needs_0_4 && f->needs_0_4(&d, f))) return quoted_row(f, a);

    /* Aurora's Docker task without an executor has no owner to choose. */
    if (!task->executor_config && task_option(task, OPTION_DOCKER_OWNER).p) return quoted_field("docker.owner", a);
    if (!has_data) return NULL;
    if (!command.command.p) return "An image without \"command\"";
    return later_command_field(&command, a);
}

const char *jobspec_field_beyond_aurora(const struct api_task_config *task, struct arena *a)
{
    const char *field = jobspec_newer_field(task, a);
    if (field) return field;

    for (const struct field *f = job_fields; f->name; f++) {
        assert(!f->excludes_java || f->metadata);
        if (f->excludes_java && task_option(task, f->metadata).p) return quoted_row(f, a);
    }
    return NULL;
}

const char *jobspec_name_executor(struct api_task_config *task, struct arena *a)
{
    const char *field = jobspec_newer_field(task, a);
    const struct api_executor_config *given = task->executor_config;
    bool needs_executor = field && !given && task->container && task->container->docker;
    if (!needs_executor && !executor_runs_command(given)) return field;

    /* The given one may be shared with a stored config. */
    struct long_str data = given ? given->data : long_str(ENTRYPOINT_ONLY_DATA);
    task_set_executor(task, field ? COMMAND_EXECUTOR_V2 : COMMAND_EXECUTOR, data, a);
    return field;
}

void jobspec_extend_bare_docker(struct api_task_config *task, struct arena *a)
{
    if (!task->executor_config && task->container && task->container->docker)
        task_set_executor(task, COMMAND_EXECUTOR_V2, long_str(ENTRYPOINT_ONLY_DATA), a);
}

void jobspec_extend_image_check(struct api_task_config *task, struct arena *a)
{
    /* Only a task with an image is worth a plan, which decodes all its files. */
    if (!task->container || !task->container->mesos || !task->container->mesos->image) return;

    const struct launch_plan *plan = launch_plan_make(task, a);
    bool needs_group = plan->check_is_root || launch_checks_with_headers(plan);
    if (plan->kind != LAUNCH_IMAGE || !needs_group || jobspec_newer_field(task, a)) return;

    /* The name follows from the data, and an empty list of sidecars is enough for that. */
    struct str object = str_trim(executor_data(task->executor_config, a));
    struct str data = arena_strf(a, "%.*s,\"sidecars\":[]}", (int)object.n - 1, object.p);
    task_set_executor(task, COMMAND_EXECUTOR_V2, long_str(data), a);
    group_add_overhead(task, launch_command(plan), 1, a);
}

void jobspec_omit_chosen_owner(struct api_task_config *task, struct arena *a)
{
    struct api_metadata *kept = ARENA_ARRAY(a, struct api_metadata, task->n_metadata);
    uint32_t n = 0;
    for (const struct api_metadata *m = task->metadata; m && m < task->metadata + task->n_metadata; m++)
        if (!str_eq(m->key, STR(OPTION_DOCKER_OWNER)) || !str_eq(m->value, STR(DOCKER_OWNER_EXECUTOR_USER)))
            kept[n++] = *m;
    if (n == task->n_metadata) return;

    task->metadata = kept;
    task->n_metadata = n;
    task->has_metadata = n > 0;
}
