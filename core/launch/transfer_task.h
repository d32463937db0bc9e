/* The Mesos task that packs or fills a volume: core/transfer/README.md. It belongs to no job. */
#ifndef AURORA_CORE_LAUNCH_TRANSFER_TASK_H
#define AURORA_CORE_LAUNCH_TRANSFER_TASK_H

#include "core/launch/task_members.h"

#define TRANSFER_TASK_PREFIX VOLUME_OPENER_PREFIX "transfer."
/* Its script ends with this. The arguments are variables: mesos/transfer/program.h. */
#define TRANSFER_COMMAND "exec aurora-volume"

enum transfer_side { SIDE_SENDER, SIDE_RECEIVER, TRANSFER_SIDES };

struct transfer_task {
    struct str transfer_id, volume_id;
    struct str directory; /* on the agent, in place of a volume; may be unset */
    const struct carve *resources;
    uint32_t n_resources;
    enum transfer_side side;
    bool is_live;  /* files may change while they are read */
    bool verifies; /* it reports a checksum of the files on its disk */
    bool for_docker;
};

static inline struct str transfer_task_id(struct str transfer_id, enum transfer_side side, struct arena *a)
{
    return arena_strf(a, TRANSFER_TASK_PREFIX "%.*s.%s", STR_ARG(transfer_id),
                      side == SIDE_SENDER ? "send" : "receive");
}

#endif
