/* The mark in a task's stdout or stderr that says how much of it has been trimmed.
 *
 *     0          OUTPUT_HEAD_BYTES                       resume            size
 *     | kept     | mark | hole                           | kept            |
 *
 * Trimming changes neither offsets nor the size. Output may itself contain NUL bytes, so only the mark tells what is
 * gone: everything from OUTPUT_HEAD_BYTES up to `resume`.
 *
 * The trimmer writes the mark before it punches the hole. A reader therefore reads its data first and the mark
 * afterwards: data that lies in the head, or at or after `resume`, is true.
 *
 * The job can write the file, so a mark is untrusted. In particular, `resume` may exceed the file's size. */
#ifndef AURORA_CORE_LAUNCH_OUTPUT_MARK_H
#define AURORA_CORE_LAUNCH_OUTPUT_MARK_H

#include "core/base/str.h"

enum {
    OUTPUT_HEAD_BYTES = 65536, /* are never trimmed; also the offset of the mark */
    OUTPUT_MARK_BYTES = 128,   /* printable ASCII between two newlines */
    OUTPUT_MARK_END = OUTPUT_HEAD_BYTES + OUTPUT_MARK_BYTES,
};

/* `resume` is at least OUTPUT_MARK_END. Writes no NUL byte. */
void output_mark_write(char mark[OUTPUT_MARK_BYTES], int64_t resume);

/* `bytes` were read at OUTPUT_HEAD_BYTES, and may have any length. Returns `resume`, which is at least
 * OUTPUT_MARK_END, or 0 if they do not begin with a mark. */
int64_t output_mark_parse(struct str bytes);

#endif
