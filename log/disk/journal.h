/* A file in which one sync makes a batch durable. LMDB needs two syncs and writes whole pages, so it gets many batches
 * at once, later. The file is created at its full size, so that appending changes none of the file system's metadata.
 *
 * The file has two halves. A generation of records fills one of them. The next generation goes to the other half, while
 * the records of the last one are stored elsewhere; so there are at most two generations that are needed. The caller
 * remembers which generation is done, so old records are never taken for new ones.
 *
 * Records follow each other, each on a 4 KiB boundary, and are numbered, so that no damaged one can be missed. All
 * functions block; one thread at a time. */
#ifndef AURORA_LOG_DISK_JOURNAL_H
#define AURORA_LOG_DISK_JOURNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifndef JOURNAL_BYTES /* the simulations use a smaller file, which fills up more often */
#define JOURNAL_BYTES ((size_t)8 << 20)
#endif
#define JOURNAL_HALF (JOURNAL_BYTES / 2)
/* Earlier versions used a smaller file, and all of it for each generation. */
#define JOURNAL_BYTES_OLD ((size_t)4 << 20)
/* The caller must store larger records directly. */
#define JOURNAL_RECORD_MAX ((size_t)256 << 10)

struct journal;

/* Identifies a record together with all before it in its generation. */
struct journal_tail {
    uint64_t generation;
    uint32_t chain;          /* CRC of the checksums of these records */
    uint32_t previous_chain; /* the same without the last one; 0 for the first of a generation */
};

/* Creates and syncs the file. ERR_IO, ERR_NOSPACE; errno is set. */
int journal_create(const char *file);
/* read_only: nothing will be appended. ERR_IO (errno is set); ERR_CORRUPT: the file has the wrong size. */
int journal_open(const char *file, bool read_only, struct journal **ret);
void journal_close(struct journal *j);
/* Whether the file is as journal_create() left it. */
bool journal_is_blank(const char *file);
/* Whether an earlier version made the file. It can only be read. */
bool journal_is_old(const struct journal *j);

/* Passes all records of later generations than `done` to fn, in order. If there are any, journal_next() must follow
 * before a record is appended. A last record that a crash cut short is left out. ERR_CORRUPT: there are intact records
 * after a broken one, or of a generation that cannot follow `done`, or the record `witnessed` is needed and gone. Any
 * other error is fn's. */
int journal_replay(struct journal *j, uint64_t done, struct journal_tail witnessed,
                   int (*fn)(const void *data, size_t n, void *arg), void *arg);
/* Passes the records that journal_replay() skips to fn: those of generations up to `done` at the start of each half. */
int journal_each_done(struct journal *j, uint64_t done, int (*fn)(const void *data, size_t n, void *arg), void *arg);
/* Whether journal_replay() left out a record that was cut short. */
bool journal_is_torn(const struct journal *j);
/* The generation of the next record. */
uint64_t journal_generation(const struct journal *j);
/* Starts a generation in the other half. The generation before the current one must be done. */
void journal_next(struct journal *j, uint64_t generation);
/* Returns 0 once the record is durable. ERR_FULL: start a new generation first. ERR_IO, ERR_NOSPACE (errno is set). */
int journal_append(struct journal *j, const void *data, size_t n);
/* The record that was appended last. */
struct journal_tail journal_last(const struct journal *j);

#endif
