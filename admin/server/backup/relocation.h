/* Turns a loaded backup into the first state of a cluster on new machines.
 *
 * Apart from the agents that have survived, nothing that names an old machine is left: no host, edge, operation or
 * task. So a new machine may have an old name, and a rehearsal never contacts the original cluster. Each instance of a
 * service whose task is gone gets a pending one, which waits for its data (core/volumes/restore.h).
 *
 * It visits the whole backup, so it belongs in libuv's pool. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_RELOCATION_H
#define AURORA_ADMIN_SERVER_BACKUP_RELOCATION_H

#include "core/store/image.h"

/* Whether Restore.awaited may have it. */
bool relocation_name_valid(struct str name);
/* The part of relocate() that marks the volumes and shared directories as lost, unless they have survived. */
void relocation_await_data(struct store *backup, const struct api_restore *restore);

/* `present` is the state of the new cluster, with a framework id and with the present time. restore->awaited names data
 * that is awaited although the backup may not know of it. */
void relocate(struct store *backup, const struct image *present, const struct api_restore *restore);

#endif
