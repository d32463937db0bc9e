/* Job files: the only code that knows what they mean. The scheduler and the command line both use it.
 *
 * The short format has the fields of fields.def. The long format is the RPC's JobConfiguration, alone or as
 * {"description": JobConfiguration, "settings": JobUpdateSettings}.
 *
 * All results are allocated in the given arena, which must not have a limit. */
#ifndef AURORA_CORE_JOBSPEC_JOBSPEC_H
#define AURORA_CORE_JOBSPEC_JOBSPEC_H

#include "core/base/limits.h"
#include "core/thrift/thrift.h"

#include "api.gen.h"

struct node;      /* core/json/tree.h */
struct json_text; /* core/json/yaml.h */
struct yaml_path;
struct bindings; /* bindings.h */

struct jobspec {
    struct str cluster;                /* unset unless the file's job key names one */
    struct api_job_configuration *job; /* job->key is NULL if the file has no job key */
    struct api_job_update_settings *settings;
    struct api_metadata *update_metadata; /* options for JobUpdateRequest.metadata */
    uint32_t n_update_metadata;
};

/* Starts a warning among the details of a response. */
#define JOBSPEC_WARNING "Warning: "

struct jobspec_message {
    const char *at; /* the place in the text of the file, or NULL */
    struct str text;
};

/* The first error and the first warnings. Initialize it with the arena alone. */
struct jobspec_report {
    struct arena *arena;
    struct jobspec_message error; /* error.text is unset if there is none */
    struct jobspec_message warnings[LIMIT_JOB_WARNINGS];
    uint32_t n_warnings;
    bool braces_are_text; /* the file is that of an application, whose names have been checked: bindings.h */
};

/* ---- reading ---- */

/* For yaml_reader.keeps_text: `DEBUG:` in `env` is an empty string, and `~` in `args` is that character. */
bool jobspec_yaml_keeps_text(const struct yaml_path *at);
/* Finds the next {{name}}, with its braces, and advances the text past it. */
bool jobspec_next_unbound(struct str *text, struct str *ret);
/* A file has one job, a list of jobs, or {"jobs": [...]}. Returns the job or the list, or NULL after an error. */
const struct node *jobspec_jobs_of_file(const struct node *root, const struct json_text *text,
                                        struct jobspec_report *report);
/* The field "application" beside "jobs", or NULL. Only a string with three parts between slashes counts. */
const struct node *jobspec_application(const struct node *root);
/* A request with the key in that field and the values that the file uses, but without jobs. NULL after an error. */
struct api_release_request *jobspec_begin_release(const struct node *application, const struct bindings *b,
                                                  struct jobspec_report *report);
/* Reads one job in either format. Returns false after an error. The result points into the tree. */
bool jobspec_read(const struct node *object, struct jobspec *ret, struct jobspec_report *report);
/* Access to the files that a job names with "from". */
struct jobspec_files {
    /* Reads up to max_bytes. Returns NULL, or why the file cannot be read. */
    const char *(*load)(const struct jobspec_files *files, struct str path, uint32_t max_bytes, struct str *ret);
    const void *arg;
};
/* Like jobspec_read(), which rejects "from". */
bool jobspec_read_with_files(const struct node *object, const struct jobspec_files *files, struct jobspec *ret,
                             struct jobspec_report *report);
/* Reads a file with one job, as an editor saved it. Messages start with "line 3, column 12: ". */
bool jobspec_read_file(struct str bytes, struct jobspec *ret, struct jobspec_report *report);
/* The same for the file of an application. It sets the request's application, n_jobs and used values, and returns that
 * many jobs; NULL after an error. */
struct jobspec *jobspec_read_release(struct api_release_request *request, struct jobspec_report *report);
/* The update settings of a file that has none. */
struct api_job_update_settings *jobspec_default_settings(struct arena *a);
/* Sets the key of the job and of its task. The role becomes the owner, unless there is one. */
void jobspec_set_key(struct api_job_configuration *job, const struct api_job_key *key, struct arena *a);
/* Gives a task without links one for each of its ports `health` and `http`. */
void jobspec_default_links(struct api_task_config *task, struct arena *a);

/* ---- validation ---- */

/* Checks what the RPC's types leave open: options in the metadata, the data of CommandExecutor, port names and
 * constraints. The task must be normalized. Returns false after an error. Rules that depend on the cluster are in
 * core/jobs/validate.h. */
bool jobspec_check_task(const struct api_task_config *task, struct jobspec_report *report);

/* ---- the executor name ---- */

/* The name of a field that calls for COMMAND_EXECUTOR_V2, or NULL. */
const char *jobspec_newer_field(const struct api_task_config *task, struct arena *a);
/* The name of such a field, or of another with which Java Aurora would run the task wrongly; or NULL. */
const char *jobspec_field_beyond_aurora(const struct api_task_config *task, struct arena *a);
/* The name of a field of the task that the previous release lacks, or NULL. */
const char *jobspec_field_beyond_previous(const struct api_task_config *task, struct arena *a);
/* Gives a task of CommandExecutor the executor name that its fields call for (core/thrift/command_task.h), whichever
 * of the two it had. A Docker task without an executor gets one if it needs it. Returns jobspec_newer_field(). */
const char *jobspec_name_executor(struct api_task_config *task, struct arena *a);
/* Two kinds of job have no new field, but run with default flags only as extended tasks. These functions convert them,
 * and ignore other tasks. Aurora's calls store them unconverted, where a flag admits that. */
/* A Docker image without an executor. */
void jobspec_extend_bare_docker(struct api_task_config *task, struct arena *a);
/* A check in an image of the Mesos containerizer. Only in a task group does a command run as the role, and a request
 * have the Host of `routes`. */
void jobspec_extend_image_check(struct api_task_config *task, struct arena *a);

/* Removes the owner -executor_user from a task that is exported. `job run` chooses it again. */
void jobspec_omit_chosen_owner(struct api_task_config *task, struct arena *a);

/* ---- writing and comparing ---- */

enum jobspec_format { JOBSPEC_SHORT, JOBSPEC_LONG };

/* The short format if the job runs a command and that format loses nothing; otherwise the long one. */
enum jobspec_format jobspec_best_format(const struct api_job_configuration *job);
/* The parsed job file in the short format; NULL if that is not the best one. */
const struct node *jobspec_short_tree(const struct api_job_configuration *job, struct arena *a);
/* Whether reading what jobspec_write() writes yields an equivalent job. The long format loses only what JSON cannot
 * represent: strings that are not UTF-8, and numbers that are not finite. */
bool jobspec_is_lossless(const struct api_job_configuration *job, enum jobspec_format format);
/* Appends the job file. */
void jobspec_write(struct buf *out, const struct api_job_configuration *job, enum jobspec_format format);
/* The same with spec->settings. Only the short format can also have the update's metadata. */
void jobspec_write_with_update(struct buf *out, const struct jobspec *spec, enum jobspec_format format);
/* Whether spec->settings or the update's metadata differ from the defaults. */
bool jobspec_has_own_update(const struct jobspec *spec);
/* The value of the field `update`, as compact JSON without defaults. */
struct str jobspec_update_text(const struct jobspec *spec, struct arena *a);

/* Whether a task with the config `running` needs no restart to become `wanted`. They may differ in the key order and
 * layout of JSON executor data, and `running` may lack the default owner. Both must be normalized. */
bool jobspec_task_equivalent(const struct api_task_config *running, const struct api_task_config *wanted);
/* The same if they also differ in fields that no task can see. */
bool jobspec_changes_in_place(const struct api_task_config *running, const struct api_task_config *wanted);
/* The same for whole jobs, which need not be normalized or have the scheduler's default links. */
bool jobspec_job_equivalent(const struct api_job_configuration *running, const struct api_job_configuration *wanted);
/* A quick test: if it is false, the tasks are equivalent only if they are identical. */
bool jobspec_may_differ_in_form(const struct api_task_config *running, const struct api_task_config *wanted);

/* How many bytes of configs one response may pass to jobspec_diff(), if the newest is this one. */
size_t jobspec_diff_budget(const struct api_task_config *task);
/* Lists the fields of both jobs' files side by side, equal ones included. `before` is NULL for a new job. */
struct api_job_diff jobspec_diff(const struct api_job_configuration *before, const struct api_job_configuration *after,
                                 struct arena *a);
/* The same for several comparisons with one job. `short_after` is its jobspec_short_tree(). */
struct api_job_diff jobspec_diff_with(const struct api_job_configuration *before,
                                      const struct api_job_configuration *after, const struct node *short_after,
                                      struct arena *a);

#endif
