/* The fields that PREVIOUS_RELEASE lacks. Its scheduler would ignore them, or reject the stored job. */
#include "core/jobspec/field.h"

const char *jobspec_field_beyond_previous(const struct api_task_config *task, struct arena *a)
{
    if (task_option(task, OPTION_DATA_SCRATCH).p) return "data.scratch";
    if (task_option(task, OPTION_PULL).p) return arena_textf(a, "pull: %.*s", STR_ARG(task_option(task, OPTION_PULL)));

    const struct api_backup_policy *backup = task_backup_policy(task, a);
    if (backup && backup->has_exclude) return "data.backup.exclude";

    for (uint32_t i = 0; i < task->n_metadata; i++) {
        struct str name = task->metadata[i].key;
        if (strip_prefix(&name, OPTION_DIRECTORY_BACKUP)) return arena_textf(a, "storage.%.*s.backup", STR_ARG(name));
    }
    return NULL;
}
