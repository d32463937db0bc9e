/* The several volumes of one instance, and what placement and the commands on volumes must know of the transfers that
 * make them. core/transfer/README.md has the rules. */
#ifndef AURORA_CORE_VOLUMES_COPIES_H
#define AURORA_CORE_VOLUMES_COPIES_H

#include "core/volumes/volumes.h"

struct listed_transfer {
    struct api_volume_transfer api;
    bool blocks_launch; /* of its instance */
    struct listed_transfer *prev, *next;
};

/* core/transfer owns both lists. The oldest comes first. */
struct transfers {
    struct listed_transfer *active, *ended;
};

/* The one in progress; NULL: none. */
struct listed_transfer *transfer_of_instance(const struct sched *s, const struct api_job_key *job, int32_t instance);
/* "export", "import", "move" or "switch". */
const char *transfer_noun(enum api_transfer_kind kind);
/* Sets r->transfers to copies of those of the job or the role. Both may be unset. */
void transfers_list(const struct sched *s, struct str role, const struct api_job_key *job, struct api_volumes_result *r,
                    struct arena *a);

/* Why the instance may neither start nor get a volume, in the step's scratch memory; unset: it may. */
struct str volume_transfer_obstacle(struct sched *s, const struct api_job_key *job, int32_t instance);

/* Stores the intent to create a further, incomplete volume on the offer's agent. */
void volume_begin_copy(struct sched *s, struct api_persistent_volume draft, const struct offer *o);
/* It becomes a spare, or the instance's volume if that has none. */
void volume_complete_copy(struct sched *s, const struct api_persistent_volume *v);
/* The instance, which has no task on a volume, gets this one. Its others become spares. */
void volume_put_first(struct sched *s, const struct api_persistent_volume *v);

#endif
