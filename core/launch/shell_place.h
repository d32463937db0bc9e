/* Where a command's shell stands among the processes of its task (docs/reference/launches.md).
 *
 * No place suits every program. `kill -TERM -$$` needs the leader of a process group, but in a leader setsid(2) fails,
 * and setsid(1) forks and reports success. The fields `docker.init` and `process_group` state the choice. Without them
 * the command's text decides, by rules that are as frozen as those of final_exec.h. */
#ifndef AURORA_CORE_LAUNCH_SHELL_PLACE_H
#define AURORA_CORE_LAUNCH_SHELL_PLACE_H

#include "core/thrift/command_task.h"

enum shell_place {
    SHELL_LEADS_GROUP,  /* and a session, below our first process */
    SHELL_IN_OUR_GROUP, /* it leads nothing, and can start a group or a session */
    SHELL_IS_PROCESS_1, /* of a Docker container, where it leads both */
};

struct shell_choice {
    enum shell_place place;
    bool doubts_init;  /* the job should set `docker.init` */
    bool doubts_group; /* the job should set `process_group` */
};

/* For the main process or a sidecar of the task, which need not be valid. */
struct shell_choice shell_choose_place(const struct api_task_config *task, const struct api_command_task *process);

/* Whether it names setpgid or setpgrp, which start a process group without a session. */
bool shell_may_start_bare_group(const struct api_command_task *process);

/* Whether it has `set -m`, with which a shell starts such a group for each program. */
bool shell_uses_job_control(struct str command);

#endif
