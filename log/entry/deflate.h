/* Builds a deflated entry (LogEntry.deflatedEntry) from parts. Each part is compressed independently, so parts can be
 * made at different times, replaced, and combined in any number. The result is one ordinary zlib stream. */
#ifndef AURORA_LOG_ENTRY_DEFLATE_H
#define AURORA_LOG_ENTRY_DEFLATE_H

#include "core/base/buf.h"

#include <zlib.h>

struct part {
    struct buf deflated;
    size_t plain_n; /* bytes before compression */
    uLong adler;    /* their Adler-32 checksum */
};

void part_release(struct part *p);
/* Appends the contents of `next` to p. */
void part_append(struct part *p, const struct part *next);

struct deflater {
    struct isal_zstream *z;
    uint8_t *piece; /* its output */
};

void deflater_init(struct deflater *d);
void deflater_release(struct deflater *d);
/* Compresses the contents of `plain`, which is then empty, and stores them in p, replacing what was there. No part may
 * follow one that was made with `last`. */
void deflater_make(struct deflater *d, struct buf *plain, struct part *p, bool last);

/* Appends an entry to out: begin, add any number of parts, end. */
struct deflated_entry {
    struct buf *out;
    size_t start;
    uLong adler;
};

void deflated_entry_begin(struct deflated_entry *e, struct buf *out);
void deflated_entry_add(struct deflated_entry *e, const struct part *p);
/* Returns ERR_TOO_BIG if the entry is larger than LIMIT_LOG_ENTRY_BYTES, and removes it from out. */
int deflated_entry_end(struct deflated_entry *e);
/* All three steps, for a complete plain entry. */
int deflated_entry_make(const struct buf *plain, struct buf *out);

#endif
