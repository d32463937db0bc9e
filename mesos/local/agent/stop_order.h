/* The order in which mesos-local stops its tasks before it exits. */
#ifndef AURORA_MESOS_LOCAL_STOP_ORDER_H
#define AURORA_MESOS_LOCAL_STOP_ORDER_H

#include "mesos/local/agent/run.h"

/* Kills the tasks whose turn has come, each with its grace period. Returns whether none is left. */
bool stop_order_advance(struct runner *r, enum stop_scope scope);

#endif
