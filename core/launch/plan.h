/* The launch plan: how the tasks of a config start on an agent. See README.md.
 *
 * A plan follows from the config alone. The store keeps one for each config (config_plan()), and validation makes one
 * for a config that is not stored yet. What an operator can choose is a launch_policy, and never part of a plan. */
#ifndef AURORA_CORE_LAUNCH_PLAN_H
#define AURORA_CORE_LAUNCH_PLAN_H

#include "core/launch/shell_place.h"
#include "core/launch/stop_signal.h"
#include "core/launch/task_secrets.h"

enum launch_kind {
    LAUNCH_EXECUTOR,    /* Thermos or a custom executor, which decides the rest itself */
    LAUNCH_BARE_DOCKER, /* Aurora's Docker task without an executor */
    LAUNCH_HOST,        /* Mesos's command executor */
    LAUNCH_IMAGE,       /* the same with an image, where that executor is root */
    LAUNCH_DOCKER,      /* Mesos's Docker executor, which is root */
    LAUNCH_GROUP,       /* a task group, with or without images */
};

enum launch_user {
    USER_ROLE,
    USER_OF_IMAGE, /* its USER, or root */
};

/* The account of the agent that fetches, and that owns the sandbox and the volume. */
enum launch_owner {
    OWNER_ROLE,
    OWNER_EXECUTOR_USER, /* only under Docker; the role then needs no account */
};

/* How the job's variables reach a process. They must not be in the environment of an executor that is root. */
enum launch_variables {
    VARIABLES_FROM_MESOS,
    VARIABLES_FROM_SCRIPT, /* secrets pass the executor under SCRIPT_SECRET_PREFIX */
    VARIABLES_FROM_DOCKER, /* as parameters; secrets in DOCKER_SECRETS_FILE, because Mesos passes Docker none */
};

/* Which processes Mesos or Docker sends the stop signal to. */
enum launch_stop {
    STOP_SIGNALS_ALL,
    STOP_SIGNALS_FIRST,
};

/* How a task gets the search domain of its role and environment (names.h). */
enum launch_names {
    NAMES_UNCHANGED, /* it does not: the job or its executor configures the resolver */
    NAMES_BY_DOCKER, /* as parameters */
    NAMES_BY_MOUNT,  /* each process has a file of ours at /etc/resolv.conf */
};

/* The main process or a sidecar. */
struct launch_process {
    struct str sidecar;              /* its name; unset for the main process */
    struct api_command_task command; /* what it runs; only the main process has ports, files and the like */
    struct secret_list secrets;      /* the variables of its field `secrets`, without values */
    struct str check_fragment;       /* check_headers_fragment() */
    enum shell_place place;          /* only with a shell command */
    bool has_image;
};

struct launch_file {
    const struct api_task_file *file;
    bool is_secret; /* a template that names a secret */
};

/* A subdirectory of the volume, and where it appears in the image. */
struct launch_data_mount {
    struct str name, path;
};

struct launch_plan {
    const struct api_task_config *task;
    const struct stop_signal *stop_signal; /* of the main process; NULL: that of Mesos or of the image */
    enum launch_kind kind;
    enum launch_user user;
    enum launch_owner owner;
    enum launch_variables variables;
    enum launch_stop stop;
    enum launch_names names;
    bool in_docker;     /* also with an executor */
    bool has_image;     /* of the main process, for either containerizer */
    bool is_unreadable; /* a later release has stored fields that this one does not know */
    bool check_is_root; /* it has a command check, which Mesos would start as root */

    bool always_pulls;          /* the images of all processes */
    struct str registry_secret; /* the name of one of `secrets`; unset: the agent's own logins apply */

    /* The main process comes first. With another executor than CommandExecutor, its command is zeroed. */
    struct launch_process *processes;
    uint32_t n_processes;

    struct secret_list secrets; /* all that a launch must read, without values */
    struct launch_file *files;
    uint32_t n_files;
    bool has_secrets_file; /* DOCKER_SECRETS_FILE */
    bool has_secret_files; /* that one, REGISTRY_LOGIN_FILE, or a template with a secret */

    bool has_data;
    struct str data_mount; /* of the whole volume; unset: none */
    struct launch_data_mount *data_mounts;
    uint32_t n_data_mounts;
    struct str *scratch; /* data.scratch */
    uint32_t n_scratch;
};

/* The flags that concern launches. Each admits something, or chooses a user or a path; none changes a plan. */
struct launch_policy {
    bool allow_root;           /* -allow_root_jobs */
    bool as_executor_user;     /* -command_user=EXECUTOR_USER */
    bool trust_archives;       /* -trust_fetched_archives */
    bool denies_docker_config; /* -allow_fetched_docker_config=false */
    struct str trusted_images; /* -trusted_images */
    struct str shared_storage; /* -shared_storage */
};

/* The plan is in the arena and points into the task, which need not be valid. */
const struct launch_plan *launch_plan_make(const struct api_task_config *task, struct arena *a);
/* For a job file that is being read or written, whose command is not encoded in the task. */
enum launch_kind launch_kind_of(const struct api_task_config *task, const struct api_command_task *command);

static inline const struct api_command_task *launch_command(const struct launch_plan *plan)
{
    return &plan->processes[0].command;
}

/* Whether the scheduler describes the processes, as opposed to an executor or an image. */
static inline bool launch_runs_command(const struct launch_plan *plan)
{
    return plan->kind != LAUNCH_EXECUTOR && plan->kind != LAUNCH_BARE_DOCKER;
}

/* Whether it has secret variables that Mesos's command executor would put on command lines. The script takes them from
 * SCRIPT_SECRETS_FILE instead, if the task has one (task_downloads_variables()). */
static inline bool launch_could_show_secrets(const struct launch_plan *plan)
{
    return (plan->kind == LAUNCH_HOST || plan->kind == LAUNCH_IMAGE) && plan->processes[0].secrets.n;
}

static inline bool launch_has_sidecars(const struct launch_plan *plan)
{
    return plan->n_processes > 1;
}

/* Whether the agent's fetcher downloads anything for the main process. */
static inline bool launch_fetches(const struct launch_plan *plan)
{
    return plan->n_files || plan->task->n_mesos_fetcher_uris;
}

/* With an unset name, the main process. NULL if there is no such sidecar. */
const struct launch_process *launch_process_named(const struct launch_plan *plan, struct str sidecar);

/* Why no task of the plan can be launched, for the job's users, or NULL. Validation rejects such a job, so it was
 * stored by another release or under other flags. */
const char *launch_problem(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a);
/* False if launch_problem() is NULL under any policy. It needs no plan. */
bool launch_may_have_problem(const struct api_task_config *task);
/* Why the task cannot start with these values of plan->secrets, for the job's users. Unset if it can. */
struct str launch_secrets_problem(const struct launch_plan *plan, struct secret_list values, struct arena *a);

#endif
