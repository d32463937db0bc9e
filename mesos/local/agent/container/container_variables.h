/* Passes a task's variables to the engine. They travel as the lines of a file in memory, so that they are neither on a
 * command line nor in the environment of the engine's client, which may be root. */
#ifndef AURORA_MESOS_LOCAL_CONTAINER_VARIABLES_H
#define AURORA_MESOS_LOCAL_CONTAINER_VARIABLES_H

#include "mesos/local/agent/run.h"

/* Includes those of the Docker parameters `env` and `env-file`. False, with a reason in err_text, if one cannot be
 * passed. For is_confined, see container_options.h. */
bool container_variables(const struct run *run, bool is_confined, struct container_request *out, struct buf *err_text);
/* Such a value passes through the client's environment, which a confined job must not set for root. */
bool variables_allow_multiline_secrets(bool is_confined);

#endif
