/* Hard links to the output of tasks: LINKS_DIR/ROLE/ENVIRONMENT/JOB/INSTANCE/TASK_ID[.SIDECAR].stdout and .stderr.
 *
 * Log shippers read them. They also let the next trimmer find a stream that its task has renamed or deleted. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_LINKS_H
#define AURORA_MESOS_AGENT_OUTPUT_LINKS_H

#include "mesos/agent/output/checkpoint.h"

/* Below the directory of links: all links. */
#define OUTPUT_LINKS "*/*/*/[0-9]*/*.std[oe][ur][tr]"

/* `name` is "stdout" or "stderr". NULL if links_dir is, or if the names are not those of an Aurora task. */
const char *output_link_path(const char *links_dir, const struct checkpoint *c, const char *task, const char *name,
                             struct arena *a);
/* Does not replace a link. Returns false, with errno, on failure. */
bool output_link_make(const char *path, int fd);
/* Also removes the directories that this leaves empty. */
void output_link_remove(const char *path);

#endif
