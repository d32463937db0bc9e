/* What a cluster knows of the restore onto new machines that it began with (admin/server/backup/relocation.h). Data is
 * *awaited* while the record of its volume or shared directory says `lost`. */
#ifndef AURORA_CORE_VOLUMES_RESTORE_H
#define AURORA_CORE_VOLUMES_RESTORE_H

#include "core/sched/command.h"

/* Of the record of the last restore. admin/server/backup/lineage.h has the other records of the kind RESTORE. */
#define RESTORE_KEY "restore"

/* NULL: the cluster has not begun with one. */
const struct api_restore *restore_find(const struct store *s);
bool restore_is_rehearsal(const struct store *s);
bool restore_has_survivor(const struct api_restore *restore, struct str host);
/* Why that restore must not replace this state; unset: it may. */
struct str restore_obstacle(const struct store *s, const struct api_restore *restore, struct arena *a);

/* The record that awaits the volume's data. It keeps the id, so it ends if an agent offers the volume after all. */
struct api_persistent_volume volume_as_lost(const struct api_persistent_volume *v);

/* At most `max` names, as in Restore.awaited. */
struct str *restore_awaited(const struct store *s, uint32_t max, uint32_t *ret_n, struct arena *a);
/* The reason of the problem `data_awaited`; unset: nothing is awaited. */
struct str restore_problem(const struct store *s, struct arena *a);

void cmd_get_restore(struct command *c);

#endif
