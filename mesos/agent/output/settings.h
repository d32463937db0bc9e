/* The settings of the trimmer. They do not change once its threads run. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_SETTINGS_H
#define AURORA_MESOS_AGENT_OUTPUT_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

struct output_settings {
    const char *work_dir;               /* the agent's; absolute, without symbolic links */
    const char *links_dir;              /* absolute; NULL: no links */
    const char *docker, *docker_socket; /* remove the container of a task that was stopped for its disk; may be NULL */
    bool trims;                         /* it is neither turned off nor unable */
    int64_t terminated_bytes;           /* for the output of all terminated tasks; 0: a tenth of the file system */
};

#endif
