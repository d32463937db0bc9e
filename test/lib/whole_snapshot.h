/* Restores a decoded Snapshot. The scheduler never holds one whole (log/entry/decode.h), so this is a second way to the
 * same state, for tests to compare with. */
#ifndef AURORA_TEST_LIB_WHOLE_SNAPSHOT_H
#define AURORA_TEST_LIB_WHOLE_SNAPSHOT_H

#include "core/store/store.h"

/* store_reset(), then the snapshot's contents as ops. After a failure (ERR_INVALID) the store can only be freed. */
int whole_snapshot_apply(struct store *s, const struct api_snapshot *snap);

#endif
