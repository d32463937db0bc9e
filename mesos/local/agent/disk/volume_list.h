/* The file with the reservations and volumes of an agent. It is a Reserve message of Mesos, after two fields of our
 * own:
 *
 *     field 1000, fixed32    the CRC-32 of all that follows
 *     field 1001, fixed32    the version
 *
 * Releases up to 0.6.0 write neither, and skip both. They come first, so that a truncated file still has them. */
#ifndef AURORA_MESOS_LOCAL_VOLUME_LIST_H
#define AURORA_MESOS_LOCAL_VOLUME_LIST_H

#include "core/base/arena.h"
#include "core/base/buf.h"

#include "mesos/mesos.pb-c.h"

typedef Mesos__Offer__Operation__Reserve volume_list;

/* `out` must be empty. */
void volume_list_encode(const volume_list *list, struct buf *out);
/* Returns NULL, or the end of a sentence about the file. *ret is in `a`. */
const char *volume_list_decode(const struct buf *file, struct arena *a, const volume_list **ret);

#endif
