/* Compares this replica's learned entries with those of its peers, by checksum. They can only differ if a replica has
 * voted with an old disk that the high-water mark did not reveal (admin/server/cluster/highwater.h).
 *
 * Each process checks its whole log once, and then each new position. A range is settled when a quorum, this replica
 * included, has the same checksum. If a quorum of peers agrees on another one, this replica has diverged. Mesos and
 * earlier releases do not respond. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_CROSSCHECK_H
#define AURORA_ADMIN_SERVER_CLUSTER_CROSSCHECK_H

#include "admin/server/cluster/members.h"

#define CROSSCHECK_INTERVAL_MS 500

struct crosscheck;

struct crosscheck_config {
    uv_loop_t *loop;
    struct libprocess *lp; /* borrowed, like all pointers here */
    struct log *log;
    const struct members *members;
    struct stats *stats; /* may be NULL */
    /* The process must exit. The next one replaces the directory's files. */
    void (*on_diverged)(const char *why, void *arg);
    void *arg;
};

/* At most one per libprocess instance. */
struct crosscheck *crosscheck_new(const struct crosscheck_config *c);
/* No callback runs after the call. x may be NULL. */
void crosscheck_free(struct crosscheck *x);

#endif
