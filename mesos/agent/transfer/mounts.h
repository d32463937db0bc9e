/* Whether the job will see the files that were unpacked into the current directory. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_MOUNTS_H
#define AURORA_MESOS_AGENT_TRANSFER_MOUNTS_H

#include "mesos/agent/transfer/files.h"

/* Compares o->layout with the archive. It fails if no mount would show any of the files. */
bool mounts_show_files(const struct copy_options *o, struct copy_result *r);

#endif
