/* Separates a task's own output from the log that Mesos's fetcher and executor write to the same stderr file. */
#ifndef AURORA_ADMIN_API_AGENTS_OWN_OUTPUT_H
#define AURORA_ADMIN_API_AGENTS_OWN_OUTPUT_H

#include "core/base/buf.h"

/* Appends the text without Mesos's INFO and WARNING records and progress lines. Its errors stay: they say why a command
 * did not start. */
void own_output_filter(struct str text, struct buf *out);

/* The end of a task's own output, collected backwards: health checks can bury it under many records. */
struct own_tail {
    struct buf text;
    int64_t from;      /* file offset from which the text was collected; initially the file's size */
    int64_t kept_from; /* the search ends here: at 0, or at the end of the gap in trimmed output */
};

/* Adds the piece that starts at `offset` and reaches up to t->from. Returns whether the tail is complete; it then has
 * at most max_bytes. */
bool own_tail_prepend(struct own_tail *t, struct str piece, int64_t offset, uint32_t max_bytes);

#endif
