/* Reads a snapshot into a new store, value by value, so that memory use besides the store is bounded by the largest
 * value.
 *
 * Returns the errors of log/entry/values.h, and ERR_INVALID for a value that cannot be stored. After a failure the
 * store can only be freed. */
#ifndef AURORA_LOG_ENTRY_STATE_H
#define AURORA_LOG_ENTRY_STATE_H

#include "core/store/store.h"
#include "log/entry/values.h"

/* Reads a Snapshot struct. *ret_timestamp_ms stays unchanged if the snapshot has no timestamp. */
int state_read(struct values *v, struct store *s, int64_t *ret_timestamp_ms);
/* Reads a DeduplicatedSnapshot struct, which lists tasks and their configs separately. */
int state_read_deduplicated(struct values *v, struct store *s, int64_t *ret_timestamp_ms);

#endif
