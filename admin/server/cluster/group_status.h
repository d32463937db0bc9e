/* What a scheduler knows of its group at this moment, for /replica, /leaderhealth, the cluster page and the metrics. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_GROUP_STATUS_H
#define AURORA_ADMIN_SERVER_CLUSTER_GROUP_STATUS_H

#include "admin/server/cluster/leadership.h"
#include "admin/server/cluster/peers.h"

/* See leadership_in_contact(). */
bool group_status_in_contact(const struct leadership *l);
/* Whether the replica with this process id is reachable, as JSON: "true", "false", or "null" if only a write would
 * show it. */
const char *group_status_reachable(const struct leadership *l, const char *pid);
/* Whether the member at this address should send heartbeats, and does not. */
bool group_status_is_silent(const struct leadership *l, const struct upid *pid);
/* Appends fields to a JSON object that has some already. */
void group_status_write(const struct leadership *l, struct buf *out);
/* The same for the log's identity and membership. peers is NULL for a single scheduler. */
void group_status_write_membership(const struct log *log, const struct peers *peers, struct buf *out);
/* The same for the field "voters": how many the group has and needs, and how many of them respond. */
void group_status_write_voters(const struct log *log, const struct leadership *l, struct buf *out);
/* Sets the metrics. */
void group_status_export(const struct leadership *l, struct stats *stats);

#endif
