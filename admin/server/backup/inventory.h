/* The records of a state that an operator would miss after a restore, and how two states differ in them. Tasks are
 * not among them, and neither is history: versions, runs, completed updates, kept responses.
 *
 * The images come from image_open_all(). Both functions visit every record, so they must not run on the loop. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_INVENTORY_H
#define AURORA_ADMIN_SERVER_BACKUP_INVENTORY_H

#include "core/store/image.h"

/* Appends a field for each kind to a JSON object: "cron_jobs":2,"stopped_jobs":0,... */
void inventory_add_counts(const struct image *image, struct buf *out);
/* The differences, grouped by kind. They are in a, and do not refer to the images. */
struct api_recovery_plan *inventory_compare(const struct image *present, const struct image *backup, struct arena *a);

#endif
