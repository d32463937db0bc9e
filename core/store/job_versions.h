/* The last LIMIT_JOB_VERSIONS deployments of each job. They are independent of its tasks and updates. Java Aurora and
 * earlier releases skip them in the log and drop them from snapshots, so they are not a part of store_hash(). */
#ifndef AURORA_CORE_STORE_JOB_VERSIONS_H
#define AURORA_CORE_STORE_JOB_VERSIONS_H

#include "core/base/limits.h"
#include "core/store/store.h"

struct job_versions {
    const struct api_stored_job_version *v[LIMIT_JOB_VERSIONS]; /* newest first; valid until the store changes */
    uint32_t n;
};
struct job_versions store_job_versions(const struct store *s, const struct api_job_key *key);
/* Has the processor fetch what store_job_versions() will read. It pays in a walk over many jobs. */
void store_fetch_job_versions(const struct store *s, const struct api_job_key *key);
/* NULL if there is none with this number. */
const struct api_stored_job_version *store_job_version(const struct store *s, const struct api_job_key *key,
                                                       int32_t number);
/* The size of a stored version's encoding. */
size_t store_job_version_bytes(const struct store *s, const struct api_stored_job_version *v);
/* Walks through the versions of all jobs. Returns the one after the given one, or the first if that is not stored. */
const struct api_stored_job_version *store_next_job_version(const struct store *s, const struct api_job_key *key,
                                                            int32_t number);
/* For store_apply(). A version without a task config is a removal. */
int store_apply_job_version(struct store *s, const struct api_stored_job_version *v);

#endif
