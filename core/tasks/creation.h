/* Creates the tasks of new instances, completely or not at all. */
#ifndef AURORA_CORE_TASKS_CREATION_H
#define AURORA_CORE_TASKS_CREATION_H

#include "core/sched/long_command.h"

extern const struct sched_feature creation_feature;

struct new_instances {
    struct config *config;
    uint32_t n;
    int32_t first;                                /* their ids are consecutive from this one on, unless: */
    const int32_t *ids;                           /* is set */
    int32_t version_number;                       /* for instances_created() */
    const struct api_stored_job_version *version; /* is stored in the same transaction; may be NULL */
};
/* Whether the command may create n instances: there is room for them, and it is no dry run. */
bool creation_may_start(struct command *c, uint32_t n);
/* Copies what it needs. */
void creation_start(struct command *c, const struct new_instances *wanted);
/* The same for a feature. Instances that fit into one step are created at once, so a feature that creates several jobs
 * must go on in another step when long_command_slice_full(). Returns false, and creates nothing, if the stored state
 * has no room. If the job turns out to be too large for the log, it is not created either, and a log line says so. */
bool creation_queue(struct sched *s, struct config *config, int32_t first, uint32_t n);
/* Returns whether a job with this key is being created. */
bool creation_of(const struct sched *s, const struct api_job_key *key);
/* How many tasks of the config are stored, and will be announced to the features in the next steps. */
uint32_t creation_unannounced(const struct sched *s, const struct config *config);
/* What the jobs of a role that are being created will use of its quota. */
struct usage creations_usage(const struct sched *s, struct str role, enum quota_class class);

#endif
