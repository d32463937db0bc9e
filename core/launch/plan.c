#include "core/launch/plan.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/check_headers.h"
#include "core/launch/names.h"
#include "core/launch/registry.h"
#include "core/launch/sandbox.h"
#include "core/launch/variables.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_data.h"

#include <assert.h>

/* ---------------- the kind of launch ---------------- */

static bool has_mesos_image(const struct api_task_config *task)
{
    return task->container && task->container->mesos && task->container->mesos->image;
}

static bool has_secret_variables(const struct api_task_config *task, const struct api_command_task *command)
{
    for (uint32_t i = 0; i < task->n_metadata; i++)
        if (secret_from_metadata(&task->metadata[i], &(struct secret){ 0 })) return true;
    return command_names_secrets(command);
}

/* A group has resources of its own in the stored config, so this rule cannot change after a release. */
static bool is_group(const struct api_task_config *task, const struct api_command_task *command)
{
    /* A job that 0.2.0 could run keeps its launch. */
    if (!task_is_extended(task)) return false;

    /* Only a group has several processes, and only there is no executor that is root, or shows secrets to ps. */
    return command->n_sidecars || has_mesos_image(task) || has_secret_variables(task, command);
}

enum launch_kind launch_kind_of(const struct api_task_config *task, const struct api_command_task *command)
{
    if (!task->executor_config && image_is_for_docker(task)) return LAUNCH_BARE_DOCKER;
    if (!executor_runs_command(task->executor_config)) return LAUNCH_EXECUTOR;
    if (image_is_for_docker(task)) return LAUNCH_DOCKER;
    if (is_group(task, command)) return LAUNCH_GROUP;
    if (has_mesos_image(task)) return LAUNCH_IMAGE;
    return LAUNCH_HOST;
}

/* What follows from each kind. An executor is given the config, and its row only says whose processes it starts. */
static const struct {
    enum launch_user user;
    enum launch_variables variables;
    enum launch_stop stop;
    bool checks_as_root; /* Docker's executor is root too, but passes a check to `docker exec` as one argument */
} traits[] = {
    [LAUNCH_EXECUTOR] = { USER_ROLE, VARIABLES_FROM_MESOS, STOP_SIGNALS_ALL, false },
    [LAUNCH_BARE_DOCKER] = { USER_OF_IMAGE, VARIABLES_FROM_MESOS, STOP_SIGNALS_FIRST, false },
    [LAUNCH_HOST] = { USER_ROLE, VARIABLES_FROM_MESOS, STOP_SIGNALS_ALL, false },
    [LAUNCH_IMAGE] = { USER_ROLE, VARIABLES_FROM_SCRIPT, STOP_SIGNALS_ALL, true },
    [LAUNCH_DOCKER] = { USER_OF_IMAGE, VARIABLES_FROM_DOCKER, STOP_SIGNALS_FIRST, false },
    [LAUNCH_GROUP] = { USER_ROLE, VARIABLES_FROM_MESOS, STOP_SIGNALS_FIRST, false },
};

static enum launch_owner owner_of(const struct launch_plan *plan)
{
    /* Elsewhere the owner also runs the job's processes. */
    if (plan->kind != LAUNCH_DOCKER) return OWNER_ROLE;

    /* The owner is usually root, and must not fetch what a job names. */
    if (plan->task->n_mesos_fetcher_uris) return OWNER_ROLE;

    if (str_eq(task_option(plan->task, OPTION_DOCKER_OWNER), STR(DOCKER_OWNER_EXECUTOR_USER)))
        return OWNER_EXECUTOR_USER;
    return OWNER_ROLE;
}

/* ---------------- processes ---------------- */

static struct api_command_task read_command(struct launch_plan *plan, struct arena *a)
{
    const struct api_executor_config *executor = plan->task->executor_config;
    struct api_command_task command = { 0 };
    if (!executor_runs_command(executor)) return command;

    /* The fields of an object are copied, so the plan need not keep a joined text too. */
    struct arena scratch = { 0 };
    struct str data = executor_data(executor, &scratch);
    bool is_object = command_task_is_json(data);
    bool is_read = is_object && command_task_read(data, a, &command, NULL) == 0;
    arena_release(&scratch);
    if (is_read) return command;

    if (is_object && task_is_extended(plan->task)) {
        plan->is_unreadable = true;
        return (struct api_command_task){ 0 };
    }

    /* An invalid object is from a time when all data was a command. */
    return (struct api_command_task){ .command = executor_data(executor, a) };
}

static struct launch_process sidecar_process(const struct api_sidecar *sidecar, struct arena *a)
{
    struct secret_list secrets = { ARENA_ARRAY(a, struct secret, sidecar->n_secrets), .n = sidecar->n_secrets };
    for (uint32_t i = 0; i < secrets.n; i++)
        secrets.v[i] = (struct secret){ .variable = sidecar->secrets_keys[i], .name = sidecar->secrets[i] };

    return (struct launch_process){ .sidecar = sidecar->name,
                                    .command = command_task_of_sidecar(sidecar),
                                    .secrets = secrets,
                                    .has_image = sidecar->image.p != NULL };
}

static void plan_processes(struct launch_plan *plan, const struct api_command_task *command, struct arena *a)
{
    plan->processes = ARENA_ARRAY(a, struct launch_process, (size_t)command->n_sidecars + 1);
    plan->processes[plan->n_processes++] = (struct launch_process){ .command = *command,
                                                                    .secrets = task_secrets(plan->task, a),
                                                                    .has_image = plan->has_image };
    for (uint32_t i = 0; i < command->n_sidecars; i++)
        plan->processes[plan->n_processes++] = sidecar_process(&command->sidecars[i], a);

    for (uint32_t i = 0; i < plan->n_processes && i <= LIMIT_TASK_SIDECARS; i++) {
        plan->processes[i].place = shell_choose_place(plan->task, &plan->processes[i].command).place;
        plan->processes[i].check_fragment = check_headers_fragment(plan, &plan->processes[i], a);
    }
}

const struct launch_process *launch_process_named(const struct launch_plan *plan, struct str sidecar)
{
    if (!sidecar.n) return &plan->processes[0];
    for (uint32_t i = 1; i < plan->n_processes; i++)
        if (str_eq(plan->processes[i].sidecar, sidecar)) return &plan->processes[i];
    return NULL;
}

/* ---------------- secrets and files ---------------- */

/* One entry beyond the limit lets validation see that it is exceeded. */
static void add_secret(struct secret_list *all, struct str name)
{
    if (all->n <= LIMIT_TASK_SECRETS && secret_name_valid(name) && !secret_list_find(*all, name))
        all->v[all->n++] = (struct secret){ .name = name };
}

static void add_secrets_of_template(struct secret_list *all, struct str text)
{
    for (struct placeholder p; placeholder_next(&text, &p);)
        if (p.kind == PLACEHOLDER_SECRET) add_secret(all, p.name);
}

static void add_secrets_of_variables(struct secret_list *all, const struct api_command_task *c)
{
    for (uint32_t i = 0; i < c->n_templates; i++) add_secrets_of_template(all, c->templates[i]);
    for (uint32_t i = 0; i < c->n_env_files; i++) add_secret(all, c->env_files[i].secret);
}

static struct launch_file plan_file(const struct api_task_file *file, struct secret_list *all)
{
    struct launch_file planned = { .file = file };
    planned.is_secret = file->is_template && placeholders_name_secret(file->text);
    if (planned.is_secret) add_secrets_of_template(all, file->text);
    return planned;
}

static void plan_secrets_and_files(struct launch_plan *plan, struct arena *a)
{
    const struct api_command_task *command = launch_command(plan);
    struct secret_list variables = plan->processes[0].secrets;
    struct secret found[LIMIT_TASK_SECRETS + 1];
    struct secret_list all = { found, .n = variables.n };
    assert(variables.n <= LIMIT_TASK_SECRETS);

    for (uint32_t i = 0; i < variables.n; i++) found[i] = variables.v[i];
    for (uint32_t i = 1; i < plan->n_processes; i++)
        for (uint32_t k = 0; k < plan->processes[i].secrets.n; k++)
            add_secret(&all, plan->processes[i].secrets.v[k].name);
    for (uint32_t i = 0; i < plan->n_processes; i++) add_secrets_of_variables(&all, &plan->processes[i].command);

    plan->has_secrets_file = plan->variables == VARIABLES_FROM_DOCKER && task_is_extended(plan->task) &&
                             has_secret_variables(plan->task, command);
    plan->has_secret_files = plan->has_secrets_file;
    if (command->registry && plan->in_docker) {
        plan->registry_secret = command->registry->secret;
        plan->has_secret_files = true;
        add_secret(&all, plan->registry_secret);
    }
    plan->n_files = command->n_files;
    plan->files = ARENA_ARRAY(a, struct launch_file, command->n_files);
    for (uint32_t i = 0; i < command->n_files; i++) {
        plan->files[i] = plan_file(&command->files[i], &all);
        plan->has_secret_files |= plan->files[i].is_secret;
    }
    plan->secrets = secret_list_copy(all, a);
}

struct str launch_secrets_problem(const struct launch_plan *plan, struct secret_list values, struct arena *a)
{
    const struct secret *login = plan->registry_secret.p ? secret_list_find(values, plan->registry_secret) : NULL;
    if (login && !registry_logins(login->value, a).p)
        return arena_strf(a,
                          "Secret %s must be a Docker config.json with a login in \"auths\" to be "
                          "\"registry.secret\" (a credential helper does not work)",
                          secret_path_in_job(plan->task->job, login, a));
    return variables_problem(plan, values, a);
}

/* ---------------- the plan ---------------- */

static void plan_data_mounts(struct launch_plan *plan, const struct api_command_task *command, struct arena *a)
{
    plan->n_data_mounts = command->n_data_mounts;
    plan->data_mounts = ARENA_ARRAY(a, struct launch_data_mount, command->n_data_mounts);
    for (uint32_t i = 0; i < command->n_data_mounts; i++)
        plan->data_mounts[i] = (struct launch_data_mount){ command->data_mounts_keys[i], command->data_mounts[i] };
}

static void plan_scratch(struct launch_plan *plan, struct arena *a)
{
    for (struct str rest = task_option(plan->task, OPTION_DATA_SCRATCH); rest.n;) {
        plan->scratch = ARENA_EXTEND(a, plan->scratch, plan->n_scratch, 1);
        plan->scratch[plan->n_scratch++] = arena_str(a, str_cut(&rest, ','));
        if (plan->n_scratch > LIMIT_TASK_DATA_MOUNTS) return; /* such a task is invalid */
    }
}

const struct launch_plan *launch_plan_make(const struct api_task_config *task, struct arena *a)
{
    struct launch_plan *plan = ARENA_NEW(a, struct launch_plan);
    plan->task = task;
    plan->in_docker = image_is_for_docker(task);
    plan->has_image = plan->in_docker || has_mesos_image(task);
    plan->has_data = task_data_mb(task) > 0;
    plan->data_mount = task_option(task, OPTION_DATA_MOUNT);

    struct api_command_task command = read_command(plan, a);
    plan->kind = launch_kind_of(task, &command);
    plan->user = traits[plan->kind].user;
    plan->owner = owner_of(plan);
    plan->variables = traits[plan->kind].variables;
    plan->stop = traits[plan->kind].stop;
    plan->stop_signal = stop_signal_of(task);
    plan->check_is_root = traits[plan->kind].checks_as_root && check_runs_command(command.health_check);
    plan->always_pulls = str_eq(command.pull, STR("always"));

    /* A database that is killed needs a recovery, and may lose what it has not written. */
    enum { DATABASE_GRACE_SECS = 60 };
    if (task_is_database(task) && !command.has_kill_grace_secs)
        THRIFT_SET(&command, kill_grace_secs, DATABASE_GRACE_SECS);

    plan_data_mounts(plan, &command, a);
    plan_scratch(plan, a);
    plan_processes(plan, &command, a);
    plan_secrets_and_files(plan, a);
    plan->names = launch_names_of(plan);
    return plan;
}

/* ---------------- what cannot be launched ---------------- */

static bool image_is_trusted(struct str image, struct str trusted)
{
    /* The name becomes part of a URL. */
    for (uint32_t i = 0; i < image.n; i++)
        if (image.p[i] == '%' || (i && image.p[i] == '.' && image.p[i - 1] == '.')) return false;

    while (trusted.n) {
        struct str entry = str_trim(str_cut(&trusted, ','));
        if (!entry.n || entry.n > image.n || memcmp(entry.p, image.p, entry.n) != 0) continue;
        if (entry.n == image.n || entry.p[entry.n - 1] == '/') return true;

        /* A tag or a digest may follow a name. With a slash, the name would be that of a host. */
        struct str rest = { image.p + entry.n, image.n - entry.n };
        if ((rest.p[0] == ':' || rest.p[0] == '@') && !memchr(rest.p, '/', rest.n)) return true;
    }
    return false;
}

/* Of plan->processes[index], which has an image of the Mesos containerizer. */
static struct str image_name(const struct launch_plan *plan, uint32_t index, struct arena *a)
{
    if (index) return launch_command(plan)->sidecars[index - 1].image;
    const struct api_image *image = plan->task->container->mesos->image;
    if (image->docker) return arena_strf(a, "%.*s:%.*s", STR_ARG(image->docker->name), STR_ARG(image->docker->tag));
    return image->appc ? image->appc->name : STR("");
}

/* The Mesos containerizer creates mount points as root, and follows the image's links on the agent. Docker does not. */
static const char *image_problem(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a)
{
    if (plan->in_docker || !policy->trusted_images.n) return NULL;
    for (uint32_t i = 0; i < plan->n_processes; i++) {
        if (!plan->processes[i].has_image) continue;
        struct str name = image_name(plan, i, a), shown = utf8_cut(name, LIMIT_LOG_VALUE_BYTES);
        if (!image_is_trusted(name, policy->trusted_images))
            return arena_textf(a, "image: must be in the scheduler's -trusted_images (got \"%.*s\"); use \"docker\"",
                               STR_ARG(shown));
    }
    return NULL;
}

bool launch_may_have_problem(const struct api_task_config *task)
{
    return task_is_extended(task) || task->n_mesos_fetcher_uris || has_mesos_image(task);
}

const char *launch_problem(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a)
{
    if (plan->is_unreadable) return "The job has fields that this release of the scheduler does not know.";

    /* It is launched without its `fetch`. */
    if (plan->kind == LAUNCH_BARE_DOCKER) return NULL;

    for (uint32_t i = 0; plan->in_docker && i < plan->n_files; i++)
        if (docker_setting_at(plan->files[i].file->path) == DOCKER_PLUGIN) return "files: a path " DOCKER_PLUGIN_RULE;

    const char *problem = image_problem(plan, policy, a);
    return problem ? problem : launch_fetch_problem(plan, policy, a);
}
