/* The count of changes (struct quorum_record) of a restored log (pure).
 *
 * Releases up to 0.5.0 keep a replica out only if its count is behind the group's. For their sake, a restore raises the
 * count to the time in seconds, by ZooKeeper's clock. Such a count is a *generation*. It shows that a log was restored,
 * but not which of two logs is the later one: see standing.h. */
#ifndef AURORA_LOG_PAXOS_GENERATION_H
#define AURORA_LOG_PAXOS_GENERATION_H

#include <stdbool.h>
#include <stdint.h>

/* Where a log comes from. 0: unknown. */
struct log_origin {
    uint32_t founded; /* a part of the stored form that nothing reads */
    uint32_t cluster; /* hash of -cluster_name and -native_log_zk_group_path */
    uint64_t parent;  /* the log from which `log new-group` has made it */
};

/* ms: since the epoch. */
uint32_t generation_at(int64_t ms);
/* The count for a restore at the generation `now`, which replaces a log whose count has reached at least `known`. */
uint32_t generation_after(uint32_t known, uint32_t now);
/* Whether a log with this count of changes comes from a restore. */
bool is_generation(uint32_t changes);

#endif
