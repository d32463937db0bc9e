/* The series of backups in a directory: their names, their order, and which of them are removed.
 *
 * A member is a readable regular file whose whole name is scheduler-backup-yyyy-MM-dd-HH-mm, perhaps with
 * COMPRESSED_SUFFIX. No other file is counted, replaced or removed. Names have the local time, and are only for people.
 * The order is that of the ranks inside the files (log/entry/backup_seal.h), and a new backup outranks all members,
 * whatever the clock says.
 *
 * Each backup gets a compressed copy, which alone stays once there is a newer backup. The newest is therefore always
 * one that Java Aurora and earlier releases can load, and their own files are never changed.
 *
 * All functions block, and report failures as those of backup_file.h do. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_BACKUP_SERIES_H
#define AURORA_ADMIN_SERVER_BACKUP_BACKUP_SERIES_H

#include "admin/server/backup/backup_file.h"

#define BACKUP_NAME_BYTES 64

/* Chooses the name and the rank of the next backup. It replaces the newest one if that is of the same minute. If any
 * other file has the name, as after a clock was set back, it gets the name of the next free minute. */
int backup_series_next(const char *dir, int64_t now_ms, char name[BACKUP_NAME_BYTES], int64_t *ret_rank,
                       struct buf *err_text);
/* A free name outside the series, for the state that a restore replaces: before-restore-yyyy-MM-dd-HH-mm. */
void backup_series_copy_name(const char *dir, int64_t now_ms, char name[BACKUP_NAME_BYTES]);

/* Removes all backups except the newest `keep`, and each original that has a copy, except the newest. *ret_removed
 * counts backups, and is set even if some could not be removed. */
int backup_series_prune(const char *dir, uint32_t keep, uint32_t *ret_removed, struct buf *err_text);
/* Removes the unfinished files of killed processes. */
void backup_series_remove_unfinished(const char *dir);

/* The member that was last read back. It begins zeroed. */
struct backup_scrub {
    char name[BACKUP_NAME_BYTES];
    int64_t bytes;
    bool is_corrupt;
};
/* Reads the next older member, or after the oldest the newest. A corrupt one is read again until it is gone. */
void backup_series_scrub(const char *dir, struct backup_scrub *last, const atomic_bool *cancel);

/* When the newest member was made, since the epoch. 0 if there is none, or if that time is after now_ms. */
int64_t backup_series_newest_ms(const char *dir, int64_t now_ms);
/* Reads up to LIMIT_BACKUP_PART_BYTES of the newest original into a. ERR_NOT_FOUND if there is none. */
int backup_series_read_newest(const char *dir, int64_t offset, struct api_backup_part *ret, struct arena *a,
                              struct buf *err_text);

#endif
