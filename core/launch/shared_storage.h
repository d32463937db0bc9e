/* The job field `storage`: directories that the jobs of one role and environment share.
 *
 * With -shared_storage=DIR, the directory NAME is DIR/aurora-storage/ROLE/ENV/NAME on the agent. Any user may write it,
 * but only root may enter aurora-storage, so a task reaches it through its mount alone, and can replace no part of its
 * path. That aurora-storage exists also proves that DIR is mounted (core/placement/volumes/storage_checks.h). */
#ifndef AURORA_CORE_LAUNCH_SHARED_STORAGE_H
#define AURORA_CORE_LAUNCH_SHARED_STORAGE_H

#include "core/launch/plan.h"

#define STORAGE_ROOT "aurora-storage"

/* The value of -shared_storage, DIR or DIR@HOST. */
struct storage_site {
    struct str directory; /* empty: the cluster has no shared storage */
    struct str host;      /* the only one that has it; unset: any agent may have mounted it */
    bool must_exist;      /* scripts do not create it */
};
struct storage_site storage_site_of(struct str flag);
/* The rule that the flag's value breaks, or NULL. */
const char *storage_flag_problem(struct str flag);

struct storage_mount {
    struct str name;
    struct str path; /* absolute in an image; otherwise a name in the sandbox */
    bool is_read_only;
};

static inline uint32_t storage_count(const struct launch_plan *plan)
{
    return launch_command(plan)->n_storage;
}

struct storage_mount storage_mount_at(const struct launch_plan *plan, uint32_t index);
/* The path on the agent. */
struct str storage_source(struct storage_site site, const struct api_job_key *job, struct str name, struct arena *a);
/* Whether the plan mounts the directory with this role, environment and name. */
bool storage_is_mounted(const struct launch_plan *plan, const struct api_job_key *directory);
/* Whether a job could mount it. Each part of the key becomes a component of a path. */
bool storage_key_valid(const struct api_job_key *directory);
/* The name of a copy beside the directory, which no job can mount. Without an id, that of the directory itself. */
struct str storage_copy_name(struct str name, struct str copy_id, struct arena *a);

/* ---- scripts ---- */

/* Their exit statuses. */
enum storage_outcome {
    OUTCOME_DONE = 0,
    OUTCOME_UNKNOWN = 1,
    OUTCOME_NOT_MOUNTED = 66,
    OUTCOME_WIPED = 67,     /* the agent has no trace of a local storage that `must_exist` */
    OUTCOME_NO_FILES = 68,  /* nothing was found, or a switch that has succeeded had nothing to keep */
    OUTCOME_UNCHANGED = 69, /* a switch has failed */
    OUTCOME_MISSING = 70,   /* plus the index of a directory that a check had to find */
};
/* From the message of a task that has not finished. */
enum storage_outcome storage_outcome_of(struct str message);
/* From the same message of a check: the index of the directory that is missing, or -1. */
int32_t storage_missing_index(const struct launch_plan *plan, struct str message);

struct directory_change {
    enum {
        DIRECTORY_FIND,
        DIRECTORY_CREATE,
        DIRECTORY_SWITCH, /* the directory becomes the spare, and the copy takes its name */
        DIRECTORY_DISCARD,
        DIRECTORY_REMOVE, /* if the copy exists, both it and the directory are discarded */
        DIRECTORY_RETIRE, /* if the copy exists, the directory becomes the spare, and the copy is discarded */
        DIRECTORY_MARK,   /* creates the copy for those two, as an empty file, which takes no block of a full disk */
    } action;
    const struct api_job_key *key;
    struct str copy_id; /* what the action applies to; unset: DIRECTORY_FIND looks for the directory itself */
    struct str spare_id;
};

enum { STORAGE_SCRIPT_SECONDS = 20, STORAGE_DISCARD_SECONDS = 300 };

/* Succeeds if the agent has the storage, and creates the plan's directories there. One for which must_exist[index] is
 * set is not created. */
struct str script_of_storage_check(struct storage_site site, const struct launch_plan *plan, const bool *must_exist,
                                   struct arena *a);
struct str script_of_directory_change(struct storage_site site, const struct directory_change *c, struct arena *a);
/* These end with OUTCOME_NO_FILES if nothing but an image's filling has written a file. `directory` is one of a layout,
 * with a slash at its end. */
struct str script_of_search_in_storage(struct storage_site site, const struct api_job_key *key, struct arena *a);
struct str script_of_search_in_volume(struct str id, struct str directory, struct arena *a);

#endif
