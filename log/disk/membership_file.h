/* The file "membership" in the log's directory: bytes that log/group.h stores. Releases up to 0.2.0 ignore the file, so
 * it also records what they would change in the replica's metadata. See log/disk/README.md.
 *
 * The file has two copies, which are written one after the other. It therefore survives a torn write and a bad
 * sector. */
#ifndef AURORA_LOG_DISK_MEMBERSHIP_FILE_H
#define AURORA_LOG_DISK_MEMBERSHIP_FILE_H

#include "log/disk/storage.h"

/* How the file relates to the other files of its directory. */
enum membership_fit {
    MEMBERSHIP_FITS,     /* or there is no file, and none is expected */
    MEMBERSHIP_OUTDATED, /* an older release or an offline command has changed the quorum size or the replicas since */
    MEMBERSHIP_CONTRADICTS, /* this file or another one is missing, old, or of another replica */
};
#define MEMBERSHIP_CONTRADICTION "the file membership is missing or does not agree with the other files"

/* Appends the bytes to *out; nothing if the directory has no such file. `m` is the directory's metadata. Blocks.
 * ERR_CORRUPT: neither copy can be read. ERR_IO. */
int membership_file_read(const char *directory, const struct storage_metadata *m, struct buf *out,
                         enum membership_fit *ret_fit);
/* For storage_write(), before the batch itself is written. Does nothing if the file is up to date. */
int membership_file_write(struct storage *s, const struct storage_batch *b);

#endif
