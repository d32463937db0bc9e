/* Which bytes of a task's output belong to a period, and when each arrived. The client and the pages both get this
 * from here.
 *
 * The agent's notes (core/launch/output_times.h) divide a file into parts of whole lines. What follows the last note
 * is one more part, which lasts until the task's end; without notes, that is the whole file. A part belongs to the
 * period if any of its time does, so no line of the period is ever left out. */
#ifndef AURORA_ADMIN_API_AGENTS_OUTPUT_PERIOD_H
#define AURORA_ADMIN_API_AGENTS_OUTPUT_PERIOD_H

#include "core/launch/output_times.h"

enum { PERIOD_MAX_BYTES = 1 << 20 }; /* a response ends with the piece that reaches this size */

/* Both ends are included. */
struct ms_range {
    int64_t first_ms, last_ms;
};

/* Zeroed except for the first two fields. The owner frees times.v. */
struct output_period {
    struct ms_range wanted;
    struct ms_range life; /* of the task, up to the present */
    bool has_notes;       /* the agent keeps some for this file, even if there is none yet */
    struct output_times times;
    int64_t size;       /* of the file */
    int64_t start, end; /* the offsets of the period's output. Both are `size` if it has none */
};

/* Replaces the notes by those in the text, which may be anything. */
void period_take_notes(struct output_period *p, struct str text);
/* Sets the last three fields. */
void period_locate(struct output_period *p, int64_t size);

struct period_part {
    int64_t end;
    int64_t at_ms;       /* its lines had all arrived by then */
    bool may_be_outside; /* it reaches further beyond the period than notes usually do */
};
/* The part that has this byte of the file. */
struct period_part period_part_at(const struct output_period *p, int64_t offset);

#endif
