/* Encodes and decodes backups in Aurora's format: one Snapshot struct in Thrift's binary protocol, neither deflated nor
 * deduplicated. Ours have a checksum (backup_seal.h).
 *
 * Both directions work value by value through the caller's functions, so that memory use is bounded by the largest
 * value (a task with its config). They block whenever these functions do, and must therefore run in libuv's thread
 * pool. */
#ifndef AURORA_LOG_ENTRY_BACKUP_H
#define AURORA_LOG_ENTRY_BACKUP_H

#include "core/store/image.h"
#include "log/entry/backup_seal.h"

/* The name of a backup file is the prefix and a local time, which matches this pattern of fnmatch(). */
#define BACKUP_PREFIX "scheduler-backup-"
#define BACKUP_TIME_PATTERN "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]-[0-9][0-9]-[0-9][0-9]"

/* Writes the next n bytes. A non-zero result ends the encoding. */
typedef int (*backup_put)(const void *data, size_t n, void *arg);
/* Reads up to n bytes; *ret_n is 0 at the end. A non-zero result ends the decoding. */
typedef int (*backup_get)(void *data, size_t n, size_t *ret_n, void *arg);

/* Returns the error of put(), or ERR_TOO_BIG if no reader would accept the backup. */
int backup_encode(const struct image *image, int64_t rank, backup_put put, void *arg);

/* Reads a backup into a new store, which must be freed after a failure. Returns the error of get(), an error of the
 * readers in core/thrift/thrift.h, or ERR_INVALID for a value that cannot be stored. ERR_MALFORMED is also returned for
 * a snapshot without a timestamp, and for bytes after its end. ERR_CORRUPT: the checksum is wrong. */
int backup_decode(backup_get get, void *arg, struct store *store, struct backup_head *ret);

#endif
