/* A group of Mesos: ephemeral sequential children of one znode (apache/mesos src/zookeeper/group.cpp). The log's
 * replicas are one. Each joins under ten digits with its process id as data, and watches the others. */
#ifndef AURORA_ZK_GROUP_H
#define AURORA_ZK_GROUP_H

#include "zk/session.h"

struct zk_group;

struct zk_member {
    int32_t number;   /* starts again when the group's znode is lost, so it orders only the members of one listing */
    struct str label; /* unset: none */
    struct str data;
    int64_t owner;     /* session */
    int64_t joined_ms; /* by the server's clock */
};

struct zk_group_config {
    struct zk_session *session;
    const char *path;       /* created with its parents if missing */
    struct str join_data;   /* unset: only watches, until zk_group_join() */
    const char *join_label; /* NULL: the name is only digits */
    /* All members by number: once read, and after each change. If the session is lost, nothing is reported until the
     * next session has joined and read the group again. */
    void (*on_members)(const struct zk_member *m, uint32_t n, void *arg);
    /* The group cannot be used, for lack of permission. Last callback. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

/* Strings are copied. */
int zk_group_new(const struct zk_group_config *c, struct zk_group **ret);
/* Joins a group that was only watched, now and with each later session. data is copied. */
void zk_group_join(struct zk_group *g, struct str data);
/* Leaves the group; if connected, the own member is removed at once. No callback runs after the call. */
void zk_group_free(struct zk_group *g);

/* Reads a child's name as Mesos does: of the parts between '_', the last must be a number, and the first of several is
 * the label, which points into name. False: the child is not a member. */
bool zk_member_name(struct str name, int32_t *ret_number, struct str *ret_label);

#endif
