/* The records of shared directories (core/launch/shared_storage.h). They outlast their jobs, and say what must be
 * backed up, and that an agent without the storage has lost it. A record is valid until its next change. */
#ifndef AURORA_CORE_VOLUMES_DIRECTORIES_H
#define AURORA_CORE_VOLUMES_DIRECTORIES_H

#include "core/launch/shared_storage.h"
#include "core/sched/sched_impl.h"
#include "core/thrift/task_data.h"

/* In deleteVolume, this id stands for the files that jobs mount. */
#define DIRECTORY_CURRENT_ID "current"

static inline bool config_has_storage(const struct config *config)
{
    return task_is_extended(config->api) && storage_count(config_plan(config));
}
bool config_mounts(const struct config *config, const struct api_job_key *directory);
/* The key of one of the plan's directories. */
struct api_job_key directory_key_at(const struct launch_plan *plan, uint32_t index);

/* NULL: there is none. A walk begins with NULL. */
const struct api_shared_directory *directory_find(const struct store *s, const struct api_job_key *key);
const struct api_shared_directory *directory_next(const struct store *s, const struct api_shared_directory *after);
/* `d` may be NULL. */
const struct api_directory_copy *directory_find_copy(const struct api_shared_directory *d, struct str id);
static inline bool directory_has_files(const struct api_shared_directory *d)
{
    return !d->lost && !d->absent;
}
/* The directories for which this job has a path. A walk begins with NULL. */
const struct api_shared_directory *directory_next_of_job(const struct store *s, const struct api_job_key *job,
                                                         const struct api_shared_directory *after);
/* The path at which the job has had the directory; unset: none. */
struct str directory_path_of_job(const struct api_shared_directory *d, const struct api_job_key *job);
/* Whether it has a record, or may get one. */
bool directory_fits(const struct store *s, const struct api_job_key *key);
/* -shared_storage, which must exist if a directory has files there. */
struct storage_site directories_site(const struct sched *s);

/* A task with this config has found its directories. Those that are lost stay so. */
void directories_note_mounted(struct sched *s, const struct config *config);
/* A task that had found them under an earlier leader. A record that exists only gets its path. */
void directories_note_inherited(struct sched *s, const struct config *config);
/* A task with this config runs. Its directories store their paths in it. */
void directories_note_paths(struct sched *s, const struct config *config);
/* Returns the new record. */
const struct api_shared_directory *directory_forget_path(struct sched *s, const struct api_shared_directory *d,
                                                         const struct api_job_key *job);
/* After either of these the directory is not lost. */
void directory_note_present(struct sched *s, const struct api_job_key *key);
void directory_note_absent(struct sched *s, const struct api_job_key *key);
/* Returns a copy of the new record. */
const struct api_shared_directory *directory_mark_lost(struct sched *s, const struct api_job_key *key);
/* Marks a batch of those that have files as lost. Returns whether none is left. */
bool directories_mark_lost(struct sched *s);
/* Adds or changes a copy. DELETED removes it. */
void directory_set_copy(struct sched *s, const struct api_job_key *key, struct str id, enum api_volume_state state);
/* The directory becomes absent, and gets a CREATING copy with this id. The deletion ends when that copy is removed.
 * If spare_id is set, the files become that spare, which expires in a week. */
void directory_begin_deletion(struct sched *s, const struct api_job_key *key, struct str id, struct str spare_id);
/* Changes a copy of a record so that only the deletion's copy is removed, and the directory's files are left alone. */
void directory_cancel_deletion(struct api_shared_directory *d);

#endif
