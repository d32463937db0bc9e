/* Writes an export: a pax archive with the checksum of net/archive_sum.h. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_WRITER_H
#define AURORA_MESOS_AGENT_TRANSFER_WRITER_H

#include "mesos/agent/transfer/files.h"

struct writer;

struct writer *writer_new(int fd);
/* The archive to write this entry to. The caller finishes the entry before it asks again. */
struct archive *writer_for(struct writer *w, struct archive_entry *e);
/* Adds the checksum and the end marker. The last entry must have been a directory. False after an error in errno. */
bool writer_finish(struct writer *w);
/* Writes nothing, so only a whole archive has an end. `w` may be NULL. */
void writer_free(struct writer *w);

/* False after an error in errno. */
bool write_all(int fd, const uint8_t *bytes, size_t n);
/* Appends the next piece. Returns false at the end of the input. */
bool read_more(int fd, struct buf *b);
/* Drops all but the last n bytes. */
void keep_last(struct buf *b, size_t n);

#endif
