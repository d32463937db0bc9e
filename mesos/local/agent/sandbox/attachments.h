/* Directories that are served at a path in the sandbox of an executor, as an agent does: the sandboxes of a group's
 * tasks, and volumes. A task can change the links in its sandbox, so where a path leads is recorded in a file beside
 * the executor's sandbox, which outlives the task. */
#ifndef AURORA_MESOS_LOCAL_AGENT_ATTACHMENTS_H
#define AURORA_MESOS_LOCAL_AGENT_ATTACHMENTS_H

#include "mesos/local/agent/run.h"

/* Records the directories of a task whose sandbox and volumes are prepared. False, with a reason in err_text. */
bool attachments_record(const struct run *run, struct buf *err_text);
/* The attached directory in which *path lies; *path then is relative to it. NULL if there is none. `sandbox` is that of
 * an executor, and has no links. The caller frees the result. */
char *attachment_find(const char *sandbox, const char **path);

#endif
