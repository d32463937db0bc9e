/* The fields data.backup and storage.NAME.backup, as a config stores them. */
#ifndef AURORA_CORE_THRIFT_TASK_BACKUP_H
#define AURORA_CORE_THRIFT_TASK_BACKUP_H

#include "core/base/arena.h"
#include "core/thrift/job_options.h"

/* In TaskConfig.metadata: a BackupPolicy as JSON. */
#define OPTION_DATA_BACKUP "aurora.data.backup"
/* In TaskConfig.metadata, before the name of an entry of `storage`: a DirectoryPolicy as JSON. */
#define OPTION_DIRECTORY_BACKUP "aurora.storage.backup."

enum { BACKUP_MAX_KEPT = 400, BACKUP_MAX_SECS = 7 * 24 * 3600, BACKUP_MAX_EXCLUDED = 32 };

/* What applies where a job file says nothing. */
struct api_backup_policy backup_policy_defaults(void);
/* NULL if the value is unset or invalid: an older leader stores any metadata. The schedule is not checked. */
struct api_backup_policy *backup_policy_decode(struct str stored, struct arena *a);

/* `task` may be NULL. */
static inline struct api_backup_policy *task_backup_policy(const struct api_task_config *task, struct arena *a)
{
    return backup_policy_decode(task_option(task, OPTION_DATA_BACKUP), a);
}

/* The field data.backup.dump, or NULL. */
static inline const struct api_dump_method *task_dump_method(const struct api_task_config *task, struct arena *a)
{
    const struct api_backup_policy *p = task_backup_policy(task, a);
    return p ? p->dump : NULL;
}

static inline bool metadata_is_directory_policy(const struct api_metadata *m)
{
    return str_has_prefix(m->key, OPTION_DIRECTORY_BACKUP);
}
/* NULL if the task has no valid one for this entry of `storage`. The schedule is not checked. */
struct api_directory_policy *task_directory_policy(const struct api_task_config *task, struct str name,
                                                   struct arena *a);

#endif
