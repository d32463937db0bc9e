/* The gap that trimming leaves in a task's output (output_mark.h), as a reader sees it. `resume` is that of a mark that
 * was read after the data, or 0 if there is none. */
#ifndef AURORA_CORE_LAUNCH_OUTPUT_GAP_H
#define AURORA_CORE_LAUNCH_OUTPUT_GAP_H

#include "core/base/buf.h"
#include "core/launch/output_mark.h"

/* Whether agents trim a file with this path. Any other file is served as it is, even if it contains a mark. */
bool output_can_have_gap(struct str path);

/* Whether the mark must be read before `data`, the bytes from offset `from` up to `to`, can be trusted. */
bool output_needs_mark(struct str data, int64_t from, int64_t to);

/* Whether any byte from offset `from` up to `to` is gone. */
bool output_meets_gap(int64_t from, int64_t to, int64_t resume);

/* What a reader may pass on of the data that it has read at `offset`. Empty: it must skip to `resume`. */
struct str output_before_gap(struct str data, int64_t offset, int64_t resume);

/* The data without an incomplete last line, unless that is the only one. */
struct str output_whole_lines(struct str data);

/* Appends the line that stands for a gap. A newline precedes it, so it is never joined to an incomplete line. */
void output_add_gap_line(struct buf *out, int64_t n_bytes);

#endif
