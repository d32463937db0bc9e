/* The methods of the RPC on persistent volumes, and what a job with `data` must satisfy. */
#ifndef AURORA_CORE_JOBS_VOLUME_COMMANDS_H
#define AURORA_CORE_JOBS_VOLUME_COMMANDS_H

#include "core/sched/command.h"

void cmd_list_volumes(struct command *c);
void cmd_delete_volume(struct command *c);
void cmd_mark_data_lost(struct command *c);

/* For a task that is otherwise valid. Returns false with the reason in the response. */
bool data_accept(struct command *c, const struct api_task_config *task);
/* The same for `storage`. */
bool storage_accept(struct command *c, const struct api_task_config *task);
/* Names each volume on these hosts, since a drain moves none. */
void volumes_warn_of_drain(struct command *c, const struct api_hosts *hosts);

#endif
