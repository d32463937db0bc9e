/* Backups in Zstandard's format. Aurora's format repeats a config for each task, version and update that has it, often
 * megabytes apart, which only a window of that size finds. All functions block. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_COMPRESSION_H
#define AURORA_ADMIN_SERVER_BACKUP_COMPRESSION_H

#include "log/entry/backup.h"

#include <sys/types.h>
#include <zstd.h>

#define COMPRESSED_SUFFIX ".zst"

/* Reads an open file from its beginning, and decompresses it if it is compressed. */
struct backup_source {
    int fd;
    int number; /* errno after ERR_IO */
    /* Private; zeroed at first. */
    off_t offset;
    ZSTD_DCtx *context; /* NULL: the file is not compressed */
    ZSTD_inBuffer input;
    bool is_inside_frame;
};

/* A backup_get. ERR_IO, or ERR_CORRUPT if a compressed file is damaged or cut off. */
int backup_source_read(void *data, size_t n, size_t *ret_n, void *source);
/* The file stays open. */
void backup_source_release(struct backup_source *s);

/* Passes the source to put() as one frame. Returns the error of either. */
int backup_compress(struct backup_source *s, backup_put put, void *arg);

#endif
