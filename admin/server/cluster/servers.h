/* The three groups that servers form: schedulers, ZooKeeper and masters. Says who is missing from them. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_SERVERS_H
#define AURORA_ADMIN_SERVER_CLUSTER_SERVERS_H

#include "admin/server/cluster/census.h"
#include "admin/server/cluster/leadership.h"
#include "core/base/arena.h"

/* The leader's parts. */
struct servers {
    const struct census_results *census;
    const struct peers *peers; /* NULL: it is the only scheduler */
    const struct leadership *leadership;
    struct str hostname;
};

/* The reasons of problems; unset if there is none. */
struct str servers_missing_zookeepers(const struct servers *s, struct arena *a);
struct str servers_missing_masters(const struct servers *s, struct arena *a);
/* A sentence, after a space, for each voter that is down. */
struct str servers_missing_schedulers(const struct servers *s, struct arena *a);

/* Appends the fields "servers" and "zookeeperNeedsRepair" of /api/v1/check. */
void servers_write(const struct servers *s, struct buf *out);

#endif
