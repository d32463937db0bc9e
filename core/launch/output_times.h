/* When the parts of a task's stdout or stderr arrived. aurora-output notes that in a file of the executor's sandbox,
 * and the scheduler reads it there.
 *
 *     0            note 1: lines   size        note 2: lines   size
 *     | complete lines     |  a beg|un line, and others |  a beg|un line ...
 *
 * A line arrives with its last byte. So a note dates the lines between the `lines` of the note before it and its own.
 *
 * The file has a header, and a line for each note: four numbers, which are differences. It is only appended to, until
 * it is full. Then neighbors are merged, old ones first. A merged note is less precise, but still true.
 *
 * The job can write the file, so it is untrusted. */
#ifndef AURORA_CORE_LAUNCH_OUTPUT_TIMES_H
#define AURORA_CORE_LAUNCH_OUTPUT_TIMES_H

#include "core/base/arena.h"
#include "core/base/buf.h"

/* Agents and schedulers of different releases share the format, so another one needs another header. */
#define OUTPUT_TIMES_HEADER "aurora-output times 1\n"

enum { OUTPUT_TIMES_BYTES = 65536 }; /* an agent serves this much at a time */

struct output_note {
    int64_t first_ms, last_ms; /* on the agent's clock: the new bytes arrived between these. first_ms may be 0 */
    int64_t size;              /* of the stream */
    int64_t lines;             /* the offset after its last complete line */
};

/* In the order of their offsets. The caller frees `v`. */
struct output_times {
    struct output_note *v;
    uint32_t n, cap;
};

/* The name of the file. `stream` is "stdout" or "stderr"; `sidecar` is empty for the main process. */
struct str output_times_name(struct str sidecar, struct str stream, struct arena *a);

/* Appends the line of a note. Before the first note, `previous` is zero. */
void output_note_write(struct buf *out, const struct output_note *previous, const struct output_note *note);
/* Appends a whole file. If the notes would fill more than three quarters of it, some are merged first. */
void output_times_write(struct buf *out, struct output_times *times, int64_t now_ms);

/* A note without new bytes only prolongs the one before it. */
void output_times_add(struct output_times *times, const struct output_note *note);
/* Adds the notes of a file, up to the first line that is incomplete or malformed. False: it lacks the header. */
bool output_times_parse(struct str text, struct output_times *times);

#endif
