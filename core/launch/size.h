/* Whether an agent can start a command. Mesos passes the command and its environment from process to process as JSON in
 * a single argument, which Linux limits to LIMIT_LAUNCH_BYTES. */
#ifndef AURORA_CORE_LAUNCH_SIZE_H
#define AURORA_CORE_LAUNCH_SIZE_H

#include "core/launch/plan.h"

/* NULL if the task fits; otherwise the error, in the arena. The values of secrets are unknown, and are not counted. */
const char *launch_size_error(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a);

/* script_of_process() and script_of_check(): whole if that fits, and otherwise short. */
struct str fitting_process_script(const struct launch_plan *plan, const struct launch_process *process,
                                  const struct launch_policy *policy, struct arena *a);
struct str fitting_check_script(const struct launch_plan *plan, const struct launch_process *process, struct arena *a);

#endif
