/* The secrets that a terminated task leaves in its sandbox, where they would outlive their deletion. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_OLD_SECRETS_H
#define AURORA_MESOS_AGENT_OUTPUT_OLD_SECRETS_H

#include "mesos/agent/output/checkpoint.h"

/* Removes the archive of secrets, and replaces each file that is marked with SECRET_MTIME by a hole of the same size,
 * mode and time, from which the scheduler still learns what it must not serve. It writes into no existing file, which
 * may have another name in a volume.
 *
 * Returns whether it has found secrets. A sandbox without any costs one listing, or a few for a group. */
bool old_secrets_remove(const struct checkpoint *c);

#endif
