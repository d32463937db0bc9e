/* Blocking access to the log's group in ZooKeeper, for the offline commands. A function that fails appends the reason
 * to the `why` that the session was opened with. Each request times out after -zk_connection_timeout. */
#ifndef AURORA_ADMIN_TOOLS_GROUP_SESSION_H
#define AURORA_ADMIN_TOOLS_GROUP_SESSION_H

#include "admin/server/config/flags.h"
#include "log/paxos/quorum.h"

struct group_session;

/* Whether the flags name a group. */
bool group_session_is_configured(const struct flags *f);
/* Connects, and creates the group's path if it is missing. *ret must be closed even after a failure. */
int group_session_open(const struct flags *f, struct buf *why, struct group_session **ret);
/* s may be NULL. */
void group_session_close(struct group_session *s);

/* Counts the registered schedulers, then reads the group's record; size 0: there is none. A scheduler that registers
 * later reads whatever group_session_write() has written by then. */
int group_session_read(struct group_session *s, unsigned *ret_members, struct quorum_record *ret);
/* ZooKeeper's clock, in milliseconds since the epoch. Writes r, the record as it was read, to learn it. */
int group_session_time(struct group_session *s, const struct quorum_record *r, int64_t *ret_ms);
/* Replaces the record, if it is still the one that was read. */
int group_session_write(struct group_session *s, const struct quorum_record *r);
/* The last position in a replica's high-water mark (admin/server/cluster/highwater.h). False: it cannot be read. */
bool group_session_mark(struct group_session *s, uint64_t replica, uint64_t *ret_end);

#endif
