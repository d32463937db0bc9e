/* The secrets that a task names. The metadata entry "aurora.secret.VARIABLE" holds the name of a secret of the job's
 * role. Values are never part of a config: core/placement/queue/secrets.c obtains them for each launch. */
#ifndef AURORA_CORE_LAUNCH_TASK_SECRETS_H
#define AURORA_CORE_LAUNCH_TASK_SECRETS_H

#include "core/base/arena.h"

#include "api.gen.h"

#define SECRET_OPTION_PREFIX "aurora.secret."

struct secret {
    struct str variable; /* of the main process; unset for a secret of a template, a file or a sidecar */
    struct str name;
    struct str value;       /* unset until it has been read */
    bool is_of_environment; /* that value is the one for the job's environment, and not the whole role's */
};

struct secret_list {
    struct secret *v;
    uint32_t n;
    const struct merged_files *merged; /* a cache that variables_merge_files() fills; may be NULL */
};

/* What all entries of `env_file` give one process, with the values of a secret_list. */
struct merged_files {
    struct str sidecar;           /* unset: the main process */
    struct secret_list variables; /* a plain value has no name of a secret */
    struct str problem;           /* the first one; unset: none */
    const struct merged_files *next;
};

/* Whether a shell accepts it as the name of a variable. */
bool variable_name_valid(struct str name);
/* Whether a role or the name of a secret is safe as one component of a path. */
bool secret_name_valid(struct str name);
/* How commands and messages name a secret: "role/environment/name", or with an unset environment "role/name". */
const char *secret_path(struct str role, struct str environment, struct str name, struct arena *a);
/* The same for one that has been read for this job. */
const char *secret_path_in_job(const struct api_job_key *job, const struct secret *secret, struct arena *a);
/* False if the entry is no secret, or an invalid one. *ret points into the entry. */
bool secret_from_metadata(const struct api_metadata *m, struct secret *ret);
/* At most LIMIT_TASK_SECRETS, without values. */
struct secret_list task_secrets(const struct api_task_config *task, struct arena *a);
/* The entry for the secret of this name, or NULL. */
const struct secret *secret_list_find(struct secret_list list, struct str name);
struct secret_list secret_list_copy(struct secret_list from, struct arena *a);

#endif
