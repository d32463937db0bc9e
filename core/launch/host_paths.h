/* -allowed_host_paths: which paths of the agents a role may have in `volumes` without -allow_container_volumes.
 *
 * An entry is ROLE:PATH or ROLE:PATH:ro, with * for all roles, or `harmless` for the files of the time zone. It allows
 * that path alone: root follows links when it mounts, and a job could have made one of any path below. */
#ifndef AURORA_CORE_LAUNCH_HOST_PATHS_H
#define AURORA_CORE_LAUNCH_HOST_PATHS_H

#include "core/launch/plan.h"

bool host_path_is_harmless(struct str path, bool is_read_only);
/* Why the list does not allow the plan's `volumes`, or NULL. */
const char *host_paths_problem(struct str list, const struct launch_plan *plan, struct arena *a);
/* The rule that the list breaks, or NULL. */
const char *host_paths_flag_problem(struct str list);

/* Whether the plan mounts one of its `files`, or a path of the host, at, above or below this path. */
bool path_overlaps_files_or_host(const struct launch_plan *plan, struct str path);

#endif
