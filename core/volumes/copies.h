/* The several volumes of one instance, and what placement and the commands on volumes must know of the transfers that
 * make them. core/platform/backup/transfer/README.md has the rules. */
#ifndef AURORA_CORE_VOLUMES_COPIES_H
#define AURORA_CORE_VOLUMES_COPIES_H

#include "core/launch/task_members.h"
#include "core/operation/operation.h"
#include "core/volumes/directories.h"
#include "core/volumes/volumes.h"

/* The first member of each operation whose record has a `transfer`. */
struct listed_transfer {
    struct operation op;            /* first member */
    struct api_volume_transfer api; /* op.record.transfer */
    bool blocks_launch;             /* of its instance, or of all tasks that mount its directory */
    bool found_no_directory;
};

/* NULL if the operation is NULL, or no transfer. */
static inline struct listed_transfer *transfer_of_operation(struct operation *op)
{
    return op && op->record.transfer ? (struct listed_transfer *)op : NULL;
}
/* The one in progress; NULL: none. A rehearsal does not count, since it leaves the instance and its volumes alone. */
struct listed_transfer *transfer_of_instance(const struct sched *s, const struct api_job_key *job, int32_t instance);
struct listed_transfer *rehearsal_of_instance(const struct sched *s, const struct api_job_key *job, int32_t instance);
/* Whether a move of the instance's volume is in progress. */
bool transfer_is_moving(const struct sched *s, const struct api_job_key *job, int32_t instance);

enum { ANY_INSTANCE = -2 };
/* Until when a transfer has held the instance back, on the monotonic clock: now, if one still does; 0: none has. That
 * time is planned, so it counts toward no deadline and no problem. */
int64_t transfer_held_until_ms(const struct sched *s, const struct api_job_key *job, int32_t instance);
/* "export", "import", "move", "switch", "backup", "restore" or "rehearsal". */
const char *transfer_noun(const struct api_volume_transfer *t);
/* Sets r->transfers to copies of those of the job or the role. Both may be unset. */
void transfers_list(const struct sched *s, struct str role, const struct api_job_key *job, struct api_volumes_result *r,
                    struct arena *a);

/* Why the instance may neither start nor get a volume, in the step's scratch memory; unset: it may. */
struct str volume_transfer_obstacle(struct sched *s, const struct api_job_key *job, int32_t instance);
/* That obstacle, for an instance whose volume is lost. */
#define REASON_VOLUME_LOST                                                                                             \
    "Waiting for its data to be restored. Run 'aurora volume restore' or 'aurora volume import', or give the data up " \
    "with 'aurora volume delete'"
/* The same for the shared directories of a config that has some. */
struct str directories_obstacle(struct sched *s, const struct config *config);
/* Whether its volume or one of its directories is lost, and nobody has begun to bring that back. */
bool instance_awaits_import(struct sched *s, const struct config *config, int32_t instance);
/* The transfer of a shared directory that keeps tasks with this config from running; NULL: none. */
const struct listed_transfer *transfer_blocking_config(const struct sched *s, const struct config *config);
/* Whether its last transfer, under this leader, has found that the directory is not in the shared storage. */
bool directory_has_vanished(const struct sched *s, const struct api_job_key *key);
/* The id of the task that renames a shared directory begins with this. */
#define SWITCH_TASK_PREFIX VOLUME_OPENER_PREFIX "switch."

/* Stores the intent to create a further, incomplete volume on the offer's agent. It gets the layout of the volume that
 * is being moved, or else that of the config, which may be NULL. */
void volume_begin_copy(struct sched *s, struct api_persistent_volume draft, const struct config *config,
                       const struct offer *o, bool is_for_dump);
/* Removes that intent, after Mesos has rejected it. */
void volume_cancel_copy(struct sched *s, const struct api_persistent_volume *v);
/* It becomes a spare, or the instance's volume if that has none. */
void volume_complete_copy(struct sched *s, const struct api_persistent_volume *v);
/* The instance, which has no task on a volume, gets this one. Its others become spares, unless they are lost. */
void volume_put_first(struct sched *s, const struct api_persistent_volume *v);

#endif
