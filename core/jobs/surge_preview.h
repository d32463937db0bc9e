/* Warns where update.surge cannot keep a service at full size, for plans and dry runs. */
#ifndef AURORA_CORE_JOBS_SURGE_PREVIEW_H
#define AURORA_CORE_JOBS_SURGE_PREVIEW_H

#include "core/sched/command.h"

struct surge_change {
    struct config *config;     /* of the extras and the successors */
    struct task_list replaced; /* in the order of instances */
    int32_t extras;            /* at least 1 */
    int32_t added;             /* instances that start first */
    int32_t size;              /* instances from this number on make room */
    bool is_restart;           /* it goes on without an extra, and also gets the warnings of gate_warn() */
    bool is_default;           /* of struct surge_option */
};

/* Must be the command's last call, and may respond in a later step. */
void surge_preview(struct command *c, struct surge_change change);
/* Whether that preview finds all its places. It is false if that takes more than one step. */
bool surge_keeps_size(struct sched *s, struct surge_change change);

#endif
