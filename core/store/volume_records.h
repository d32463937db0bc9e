/* Where the records of persistent volumes are kept (core/volumes/volumes.h says what they mean). They do not depend on
 * their jobs. Like job records, they are dropped by older leaders, and are no part of store_hash(). */
#ifndef AURORA_CORE_STORE_VOLUME_RECORDS_H
#define AURORA_CORE_STORE_VOLUME_RECORDS_H

#include "core/store/store.h"

enum volume_index {
    VOLUMES_OF_INSTANCE,
    VOLUMES_OF_JOB,
    VOLUMES_OF_HOST,
    VOLUMES_OF_ROLE,
    VOLUMES_OF_CLUSTER,
    VOLUME_INDEXES
};

/* All results are valid until the next change of that record. NULL: there is none. */
const struct api_persistent_volume *store_volume(const struct store *s, struct str id);
/* The first record of a host, of a role, or of the cluster, whose key is ignored. */
const struct api_persistent_volume *store_first_volume(const struct store *s, enum volume_index index, struct str key);
const struct api_persistent_volume *store_first_instance_volume(const struct store *s, const struct api_job_key *job,
                                                                int32_t instance);
const struct api_persistent_volume *store_first_job_volume(const struct store *s, const struct api_job_key *job);
/* The next one with the same key. The records of an instance are in the order in which they were first stored. */
const struct api_persistent_volume *store_next_volume(const struct store *s, enum volume_index index,
                                                      const struct api_persistent_volume *v);
uint32_t store_volume_count(const struct store *s);
/* Grows with each change of a record. */
uint64_t store_volume_version(const struct store *s);
/* The same for the hosts of one job's volumes that are kept. */
uint64_t store_job_volume_version(const struct store *s, const struct api_job_key *job);

/* Whether no user has deleted it. */
static inline bool volume_is_kept(const struct api_persistent_volume *v)
{
    return v->state != API_VOLUME_STATE_DELETING && v->state != API_VOLUME_STATE_DELETED;
}
/* The volume on which the instance runs: the first one that is kept and complete. */
const struct api_persistent_volume *store_instance_volume(const struct store *s, const struct api_job_key *job,
                                                          int32_t instance);

/* ---- usage ---- */

enum quota_class volume_quota_class(const struct api_persistent_volume *v);
/* While its instance has a task, an update or a cron template with `data`, the usage of that config includes the
 * volume. Any other volume that is kept is *idle*. */
bool store_volume_is_idle(const struct store *s, const struct api_persistent_volume *v);
/* Its part of volume_usage.uncovered_mb. */
int64_t store_volume_uncovered_mb(const struct store *s, const struct api_persistent_volume *v);

struct volume_usage {
    int64_t kept_mb, idle_mb; /* the second is part of the first */
    int64_t uncovered_mb;     /* what no config includes: idle volumes, and what others have above `data.size` */
};
/* Takes constant time. */
struct volume_usage store_volume_usage(const struct store *s, struct str role, enum quota_class class);

/* ---- for the store ---- */

/* An active task of the instance has come or gone. */
void store_recount_instance_volumes(struct store *s, const struct task *t);
/* The cron template or the active update of the job has changed. */
void store_recount_job_volumes(struct store *s, const struct api_job_key *job);
/* For store_apply(). A record without a state is a removal. */
int store_apply_volume(struct store *s, const struct api_persistent_volume *v);
void store_clear_volumes(struct store *s);

#endif
