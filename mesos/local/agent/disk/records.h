/* The checkpoints of an agent below WORK_DIR/meta, as far as the trimmer reads them
 * (mesos/agent/output/checkpoint.h). */
#ifndef AURORA_MESOS_LOCAL_RECORDS_H
#define AURORA_MESOS_LOCAL_RECORDS_H

#include "mesos/local/agent/run.h"

/* For a task that has its sandbox. Returns the directory of its executor's records, which the caller frees. */
char *records_begin(const struct run *run);
/* Links the task's output before its command can rename it. Here a command starts sooner than the trimmer looks. */
void records_link_output(const struct run *run);
/* For a task that has its outcome. The last task of an executor marks that as terminated. */
void records_end(const struct run *run);
/* Marks the executors of an earlier mesos-local as terminated, unless one of their tasks has been adopted. */
void records_recover(struct runner *r);

/* The directory of links to output, which only the user of mesos-local can enter. It is created if it is missing. */
const char *records_links_dir(const char *work_dir, struct arena *a);

#endif
