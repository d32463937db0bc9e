/* The checksum of a volume's export: docs/reference/volumes.md#transfers has the format. No function here does I/O or
 * allocates, and an archive may arrive in pieces of any size.
 *
 * The first tar header promises a checksum, and the last one has it. Both use bytes that tar leaves unused, because
 * each other place fails with some reader: release 0.6.0 rejects data after the end marker, and Python's tarfile a pax
 * header without an entry. */
#ifndef AURORA_NET_ARCHIVE_SUM_H
#define AURORA_NET_ARCHIVE_SUM_H

#include "net/dump_frame.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TAR_BLOCK_BYTES = 512, TAR_END_BYTES = 2 * TAR_BLOCK_BYTES };

/* A zeroed one is at the start of an archive. */
struct archive_sum {
    int64_t bytes;        /* in whole blocks */
    int64_t content_end;  /* of the last block that is not all zeros */
    bool has_files;       /* some entry is no directory; also known without a checksum */
    bool is_promised;     /* the first header says that there is a checksum */
    bool is_dump;         /* and no tar archive; `bytes` is then exact */
    bool is_converted;    /* dump_is_converted() */
    struct dump_sum dump; /* with is_dump */

    /* private */
    bool is_tar;
    int64_t next_header; /* until has_files */
    uint64_t crc, crc_before_last;
    uint8_t last[TAR_BLOCK_BYTES]; /* the block before content_end */
    uint8_t partial[TAR_BLOCK_BYTES];
    size_t n_partial;
};

enum archive_verdict {
    ARCHIVE_SUM_MATCHES,
    ARCHIVE_SUM_ABSENT, /* an editable dump, or a whole tar archive of release 0.6.0 or of another program */
    ARCHIVE_SUM_NOT_TAR,
    ARCHIVE_SUM_CONVERTED,
    ARCHIVE_SUM_NO_END,
    ARCHIVE_SUM_DIFFERS,
};

void archive_sum_add(struct archive_sum *s, const void *bytes, size_t n);
/* After the last byte. */
enum archive_verdict archive_sum_verdict(const struct archive_sum *s);
/* What is wrong, without a final period. NULL for ARCHIVE_SUM_MATCHES and ARCHIVE_SUM_ABSENT. */
const char *archive_verdict_problem(enum archive_verdict verdict);

/* For the writer. The last header must be a directory's, and `before` has all that precedes it. */
void archive_sum_mark_first(uint8_t header[TAR_BLOCK_BYTES]);
void archive_sum_mark_last(uint8_t header[TAR_BLOCK_BYTES], const struct archive_sum *before);

#endif
