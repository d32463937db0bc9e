/* What one replica can keep of the log when it can no longer ask the others.
 *
 *   begin              learned_below          keep_below                      end
 *     |-- learned --------|-- accepted, one ballot --|-- a hole, or anything after it --|
 *
 * A follower learns that a write was chosen only after the client may have been told so, so the accepted run can hold
 * acknowledged writes. One ballot means one writer, whose entries follow from each other. A transaction after a hole or
 * from another ballot may depend on an entry that is missing, so it is never applied. */
#ifndef AURORA_ADMIN_TOOLS_SALVAGE_H
#define AURORA_ADMIN_TOOLS_SALVAGE_H

#include "log/disk/storage.h"
#include "log/paxos/iset.h"

struct salvage {
    uint64_t begin, learned_below, keep_below, end; /* `end` is the last position with a record */
    uint64_t kept_entries;
    uint64_t dropped_records;    /* those with data, or corrupt */
    int64_t kept_ms, dropped_ms; /* the latest timestamp in the entries of each part; 0: they have none */
    struct iset truncations;     /* learned ones from keep_below on; they stay, since they say where the log begins */
};

/* Reads the whole log. *ret must be released even after a failure, which `why` explains. ERR_INVALID: no state can be
 * built from what is kept. ERR_IO. */
int salvage_survey(struct storage *s, struct salvage *ret, struct buf *why);
/* If the plan drops records, copies the log at `path`, which must not have been written since it was opened, to a new
 * subdirectory, and appends its path to ret_copy. ERR_IO, which `why` explains; no copy is left then. */
int salvage_keep_copy(const char *path, const struct salvage *plan, struct buf *ret_copy, struct buf *why);
/* Turns the positions from keep_below on into learned no-ops with this ballot, and makes the accepted run learned. If
 * it is interrupted, another survey keeps the same entries. Errors are those of storage_write(). */
int salvage_apply(struct storage *s, const struct salvage *plan, uint64_t ballot);
void salvage_release(struct salvage *plan);

#endif
