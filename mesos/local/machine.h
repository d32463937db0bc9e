/* --server: what the machine can offer, after a reserve for the system, the scheduler, the engine and its images. */
#ifndef AURORA_MESOS_LOCAL_MACHINE_H
#define AURORA_MESOS_LOCAL_MACHINE_H

#include "core/base/buf.h"

struct machine {
    double mem_mb;
    double disk_mb; /* the size of the file system: its free space would shrink as the volumes fill */
};

/* False, with errno, if that fails. */
bool machine_measure(const char *work_dir, struct machine *ret);
/* Appends the resources of one of `agents`: those that are given, and otherwise UNLIMITED_CPUS and an equal share of
 * the memory and the disk. */
void machine_write_resources(const struct machine *m, uint32_t agents, const char *given, struct buf *out);

#endif
