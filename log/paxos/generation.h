/* Which of two logs of a cluster has replaced the other (pure). README.md has the rules.
 *
 * Every release keeps a replica out if its count of changes (struct quorum_record) is behind the group's. A restore
 * cannot know the count of the log that it replaces, since the replicas and ZooKeeper's data may all be gone. It
 * therefore raises the count to the time in seconds, by ZooKeeper's clock. Such a count is a *generation*. */
#ifndef AURORA_LOG_PAXOS_GENERATION_H
#define AURORA_LOG_PAXOS_GENERATION_H

#include <stdbool.h>
#include <stdint.h>

/* Where a log comes from. Releases up to 0.4.0 neither write nor keep this. 0: unknown. */
struct log_origin {
    uint32_t founded; /* generation_at() its beginning, unless that was a restore */
    uint32_t cluster; /* hash of -cluster_name and -native_log_zk_group_path */
};

/* ms: since the epoch. */
uint32_t generation_at(int64_t ms);
/* The count for a restore at the generation `now`, which replaces a log whose count has reached at least `known`. */
uint32_t generation_after(uint32_t known, uint32_t now);
/* Whether a log with this count of changes comes from a restore. */
bool is_generation(uint32_t changes);
/* Whether a log with the count `later` is known to have been restored after the other one began. */
bool generation_replaces(uint32_t later, uint32_t changes, uint32_t founded);

#endif
