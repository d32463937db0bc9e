/* Prints the lines of several files in the order of their arrival. It holds one response of each file at a time, and
 * begins to read a file when the merge reaches the start of its task. The lines of one file keep their order. */
#ifndef AURORA_ADMIN_CLIENT_TASK_MERGE_H
#define AURORA_ADMIN_CLIENT_TASK_MERGE_H

#include "admin/client/lib/outputs.h"
#include "core/base/timers.h"

/* Zeroed except for the first two fields. */
struct merge_input {
    struct output *file;
    void *arg; /* for the callbacks */

    struct timer turn; /* at the time of its next line */
    struct output_lines held;
    bool is_read;
};

/* Passes the next lines of the file to output_lines_add(), with `to`. No call follows once *ret_more is false. */
typedef enum status merge_read_cb(struct output *file, struct output_lines *to, void *arg, bool *ret_more);

enum status merge_by_time(struct merge_input *inputs, uint32_t n, merge_read_cb *read, output_line_cb print);

#endif
