/* Backups as files in a folder. Their format is that of log/entry/backup.h; backup_series.h names and orders them.
 * All functions block, so call them at the start or in libuv's pool. On failure err_text gets one line without a file
 * name: "No space left on device". */
#ifndef AURORA_ADMIN_SERVER_BACKUP_BACKUP_FILE_H
#define AURORA_ADMIN_SERVER_BACKUP_BACKUP_FILE_H

#include "core/base/buf.h"
#include "core/store/image.h"
#include "log/entry/backup_seal.h"

#include <stdatomic.h>

/* The one file in -backup_dir that is no backup: admin/server/offsite/locks.h. */
#define LOCKS_CHILDREN_FILE ".restic-children"

#define BACKUP_TEMP_PREFIX "temp_"

/* Appends the message for a value of errno, and returns ERR_NOSPACE, ERR_NOT_FOUND or ERR_IO. */
int backup_fail(int number, struct buf *err_text);

/* Creates the folder if it is missing, and checks that it is writable. ERR_IO. */
int backup_folder_open(const char *dir, struct buf *err_text);

/* Writes the whole file or nothing: it is written under a name that begins with temp_, synced and renamed, which
 * replaces a file of the same name. ERR_CLOSED if *cancel was set meanwhile; ERR_NOSPACE, ERR_IO, ERR_TOO_BIG. */
int backup_write(const char *dir, const char *name, const struct image *image, int64_t rank, const atomic_bool *cancel,
                 struct buf *err_text);

/* Writes a compressed copy of that file in the same way. Its name has COMPRESSED_SUFFIX. */
int backup_write_compressed(const char *dir, const char *name, const atomic_bool *cancel, struct buf *err_text);

/* A backup has the name of its file without COMPRESSED_SUFFIX. The result points into the argument. */
struct str backup_name_of_file(struct str file);
/* Those names for all files in the folder, sorted, in a. ERR_TOO_BIG above LIMIT_BACKUP_NAMES files. */
int backup_list(const char *dir, struct str **ret, uint32_t *ret_n, struct arena *a, struct buf *err_text);

/* Loads a file, which may be compressed, into a new store. ERR_NOT_FOUND if there is no regular file of that name,
 * ERR_IO if it cannot be read; any other error means that it is damaged. */
int backup_read(const char *path, struct store **ret, struct backup_head *ret_head, struct buf *err_text);
/* Reads only the beginning of an open file, and verifies nothing. ERR_IO. */
int backup_read_head(int fd, struct backup_head *ret);
/* Reads a newly opened file from the disk. True if that fails, or if its checksum is wrong; false if *cancel is set. */
bool backup_is_corrupt(int fd, const atomic_bool *cancel);

/* Whether the name can only be that of a file in the folder, and not a path that leads out of it. */
bool backup_name_valid(struct str name);

#endif
