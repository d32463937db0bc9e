/* For core/transfer/ only. */
#ifndef AURORA_CORE_TRANSFER_TRANSFER_IMPL_H
#define AURORA_CORE_TRANSFER_TRANSFER_IMPL_H

#include "core/placement/transfer_tasks.h"
#include "core/transfer/transfer.h"
#include "core/volumes/copies.h"

/* What a command has asked for, and checked. */
struct transfer_order {
    struct api_volume_transfer api; /* job, instance, kind, user, the source, and for a switch the target */
    struct copy_wish wish;          /* of an import or a move; its volume has no id yet */
    bool is_live;
    bool spares_instance; /* it is live, reads a spare, or chooses the volume in use */
};

/* Copies the order, and takes a reference of its own to the config. */
const struct api_volume_transfer *transfer_begin(struct sched *s, const struct transfer_order *order);
void transfer_fail(struct sched *s, struct listed_transfer *listed, const char *why);

/* The instance's task, if that is on its volume; else NULL. */
const struct task *transfer_writer(const struct sched *s, const struct api_job_key *job, int32_t instance);
/* Why the role may not have this further volume; NULL: it may. */
const char *transfer_creation_obstacle(const struct sched *s, const struct api_persistent_volume *v);

#endif
