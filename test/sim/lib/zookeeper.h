/* A ZooKeeper server on NODE_ZOOKEEPER. It speaks the wire protocol to the real client library: sessions, ephemeral and
 * sequential znodes, versions, and watches of data and of children. It has no ACLs. */
#ifndef AURORA_SIM_ZOOKEEPER_H
#define AURORA_SIM_ZOOKEEPER_H

#include "test/sim/lib/cluster.h"

void zookeeper_start(struct cluster *c);
/* Closes all connections and serves nobody for this long. Sessions survive, and their timeouts start again. */
void zookeeper_restart(uint64_t down_us);
/* Expires the node's sessions without notice. The client finds out when its pings get no response. */
void zookeeper_expire(const struct sim_node *n);
/* Copies the persistent znodes. */
void zookeeper_back_up(void);
/* Ends all sessions, and replaces all znodes by that copy. The first copy is of an empty ZooKeeper. */
void zookeeper_restore(void);
/* The same with an empty copy. */
void zookeeper_erase(void);
/* Leaves a znode as it is after an operator has deleted it and a scheduler has created it again. Fires no watch. */
void zookeeper_clear(const char *path);
/* From now on, the times of znodes are this far from the true time. */
void zookeeper_set_clock(int64_t ahead_ms);
/* The number of znodes whose path starts with `prefix`. */
unsigned zookeeper_count(const char *prefix);
/* "" if there is no such znode. */
const char *zookeeper_data(const char *path);

#endif
