/* The volumes of a task. A process of the host gets links in its sandbox, and a container gets bind mounts.
 *
 * The engine resolves the source of a mount as root, some time after it has been checked. So a source is always a path
 * that the task's user cannot replace with a link: a directory whose parent belongs to mesos-local, or a hard link that
 * mesos-local has made to a file of the sandbox. */
#ifndef AURORA_MESOS_LOCAL_MOUNTS_H
#define AURORA_MESOS_LOCAL_MOUNTS_H

#include "mesos/local/agent/run.h"

#include "core/launch/sandbox.h"

/* Before anything runs in the sandbox: creates the directories that a group shares, and the links to them. 
 * False, with a reason in err_text. */
bool mounts_prepare(const struct run *run, struct buf *err_text);
/* After the fetcher: appends the options that mount the sandbox and the volumes in an image. For is_confined, see
 * container_options.h. False, with a reason in err_text. */
bool mounts_add_options(const struct run *run, bool is_confined, struct words *out, struct buf *err_text);
/* False, with a reason in err_text, if a confined container cannot mount this absolute path of the host. */
bool mounts_confined_allows(const struct runner_config *config, const char *path, struct buf *err_text);
/* Whether the parameter repeats a path of LABEL_SCRATCH, for which mounts_add_options() has an option. */
bool mounts_is_scratch_parameter(const Mesos__TaskInfo *info, const Mesos__Parameter *p);

#endif
