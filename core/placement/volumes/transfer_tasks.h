/* Where the tasks of a transfer run (core/platform/backup/transfer/README.md). They use only offers that are held, and
 * preempt nothing.
 */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_TRANSFER_TASKS_H
#define AURORA_CORE_PLACEMENT_VOLUMES_TRANSFER_TASKS_H

#include "core/base/buf.h"
#include "core/launch/transfer_task.h"
#include "core/operation/operation.h"

struct held_offer;

/* Completes "the agent ...". */
#define COPY_LACKS_ROOM "is down, or has less than 32 MB of memory free; start it, or lower the \"ram\" of a job there"

/* The further volume that an import or a move needs for an instance, and where it may be. */
struct copy_target {
    struct api_persistent_volume volume; /* without a state and an agent */
    struct config *config;               /* of the instance; NULL: its job is gone, or no longer has `data` */
    struct str host;                     /* unset: any */
    bool leaves_agent;                   /* of the present volume, which is otherwise preferred */
    bool is_for_dump;
    bool awaits_own_offer; /* no other agent is chosen while the preferred one has no offer */
};

/* The offer of an agent on which the volume and the instance fit. NULL, with one agent's obstacle in `why`: none. */
const struct offer *copy_find_agent(struct sched *s, const struct copy_target *target, struct buf *why);
/* Creates the volume on that offer, and launches the task on it, as one of the operation's. Unless the instance runs on
 * that agent, the task takes all that the instance will need, and so keeps it from others. */
void copy_launch_receiver(struct sched *s, struct operation *op, const struct copy_target *target,
                          const struct offer *offer, struct transfer_task task);
/* Creates the volume on that offer, and leaves it empty. */
void copy_create_volume(struct sched *s, const struct copy_target *target, const struct offer *offer);
/* Sends that request again, which Mesos may have dropped. Returns false if the agent's offer does not allow that. */
bool copy_repeat_creation(struct sched *s, const struct copy_target *target);
/* Launches a script on such a volume, as a task of the operation. copy_prepare_volume() must have returned NULL. */
void copy_launch_script(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                        struct str task_id, struct str script);
/* Has the mount points of the config created in such a volume. Returns NULL when it is ready, or else why it is not. */
const char *copy_prepare_volume(struct sched *s, const struct api_persistent_volume *v, const struct config *config);
/* Whether a loader with this config and its receiver fit into the offer of the volume's agent. */
bool copy_loader_fits(struct sched *s, const struct api_persistent_volume *v, const struct api_task_config *loader);
/* Launches a task that is not stored on that volume, in the instance's room. Returns NULL, or why it cannot start. */
const char *copy_launch_loader(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                               const struct task *loader, struct launch_image image, struct secret_list secrets);
/* Launches the task on the volume's agent, without the volume. Returns NULL, or why it cannot start yet. */
const char *copy_launch_beside(struct sched *s, struct operation *op, const struct api_persistent_volume *v,
                               struct transfer_task task);
/* For a shared directory: whether the offer, which may be NULL, has room for the task, and the launch on such an
 * offer. */
bool copy_fits_offer(const struct sched *s, const struct operation *op, struct held_offer *o);
void copy_launch_on(struct sched *s, struct operation *op, struct held_offer *o, struct transfer_task task);

/* Why the volume's host does not admit its instance with this config, which may be NULL, whatever is free there. In the
 * step's scratch memory; NULL: it does. */
const char *copy_host_obstacle(struct sched *s, const struct api_persistent_volume *v,
                               const struct api_task_config *config);
/* Whether an offer of the volume's agent is held. Mesos takes that back as soon as the agent disconnects. */
bool copy_agent_is_offered(const struct sched *s, const struct api_persistent_volume *v);
/* The room of a task of a transfer is about to be offered, so it does not count as missing. */
void copy_on_task_gone(struct sched *s, struct str host);

/* Whether the successor of the task could start on the agent of this spare. */
bool spare_has_room(struct sched *s, const struct api_persistent_volume *v, const struct task *t, struct buf *why);
/* The instance has got another volume: its claim and its pending task follow. */
void placement_follow_volume(struct sched *s, const struct api_job_key *job, int32_t instance);

#endif
