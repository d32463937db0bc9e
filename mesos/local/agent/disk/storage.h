/* The shared directories of a task (core/launch/shared_storage.h).
 *
 * A trial keeps them in `storage` of its work directory. They are sealed in the sense of confinement.h, except that a
 * process of the host can get one through a mount of its own, on which no setuid program works. */
#ifndef AURORA_MESOS_LOCAL_STORAGE_H
#define AURORA_MESOS_LOCAL_STORAGE_H

#include "mesos/local/agent/run.h"

/* Whether the path, which may be NULL, is a shared directory that exists. No task can change where it leads. */
bool storage_is_source(const struct runner_config *config, const char *path);
/* If this Docker parameter mounts a shared directory, appends the option for any engine and returns true. */
bool storage_translate_parameter(const struct runner_config *config, const Mesos__Parameter *p, struct words *options);
/* For a task without an image: creates the mount points in its sandbox, and appends the `binds` of own_hosts_spawn().
 * False if that fails. */
bool storage_prepare_binds(const struct run *run, struct words *binds);
/* The same if it runs in a container: creates links, and appends the options for the engine. */
bool storage_add_options(const struct run *run, struct words *options);

#endif
