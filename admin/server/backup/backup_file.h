/* Backups as files in a folder, named scheduler-backup-yyyy-MM-dd-HH-mm in local time. Their format is that of
 * log/entry/backup.h. All functions block, so call them at the start or in libuv's pool. On failure err_text gets one
 * line without a file name: "No space left on device". */
#ifndef AURORA_ADMIN_SERVER_BACKUP_BACKUP_FILE_H
#define AURORA_ADMIN_SERVER_BACKUP_BACKUP_FILE_H

#include "core/base/buf.h"
#include "core/store/image.h"

#include <stdatomic.h>

#define BACKUP_PREFIX "scheduler-backup-"

/* Creates the folder if it is missing, checks that it is writable, and removes unfinished files that a killed process
 * has left there. ERR_IO. */
int backup_folder_open(const char *dir, struct buf *err_text);

/* When the newest backup in the directory was written, in milliseconds since the epoch; 0 if there is none. */
int64_t backup_newest_ms(const char *dir);

/* The name of a backup that is made at this time. Later names sort after earlier ones. */
void backup_name(int64_t now_ms, char out[64]);

/* Writes the whole file or nothing: it is written under a name that begins with temp_, synced and renamed, which
 * replaces a file of the same name. ERR_CLOSED if *cancel was set meanwhile; ERR_NOSPACE, ERR_IO, ERR_TOO_BIG. */
int backup_write(const char *dir, const char *name, const struct image *image, const atomic_bool *cancel,
                 struct buf *err_text);

/* Removes all backups except the newest `keep`, by name. *ret_removed is set even if some could not be removed. */
int backup_prune(const char *dir, uint32_t keep, uint32_t *ret_removed, struct buf *err_text);

/* The sorted names of all files in the folder, in a. ERR_TOO_BIG if there are more than LIMIT_BACKUP_NAMES. */
int backup_list(const char *dir, struct str **ret, uint32_t *ret_n, struct arena *a, struct buf *err_text);

/* Loads a file into a new store. ERR_NOT_FOUND if there is no regular file of that name, ERR_IO if it cannot be read;
 * any other error means that it is damaged. */
int backup_read(const char *path, struct store **ret, int64_t *ret_timestamp_ms, struct buf *err_text);

/* Whether the name can only be that of a file in the folder, and not a path that leads out of it. */
bool backup_name_valid(struct str name);

#endif
