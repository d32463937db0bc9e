/* The process on NODE_MESOS. It puts the model of mesos.h on the network, so that the real driver talks to it in
 * Mesos's protocol, and it serves as the SLA coordinator. */
#ifndef AURORA_SIM_MASTER_H
#define AURORA_SIM_MASTER_H

#include "test/sim/lib/process.h"

void master_start(struct sched_cluster *s);
/* The master considers the registered scheduler disconnected, and tells it so. */
void master_disconnect(void);

#endif
