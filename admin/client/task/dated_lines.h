/* Orders and filters the lines of several files by time. Agents record no times, so they are those that the tasks
 * print near the start of a line. A line without one belongs to the line before it. */
#ifndef AURORA_ADMIN_CLIENT_TASK_DATED_LINES_H
#define AURORA_ADMIN_CLIENT_TASK_DATED_LINES_H

#include "admin/client/lib/client.h"

/* Zeroed except for the first two fields. */
struct dated_lines {
    int64_t since_us; /* older lines are dropped */
    int64_t until_us; /* and so are those from this time on */
    struct dated_line *v;
    uint32_t n, cap;
    struct buf text;
    bool is_full; /* lines have been lost */

    /* Of the file that is being added. */
    uint32_t first;    /* its place in v */
    int64_t last_us;   /* of its last line that had a time; 0: none had */
    int64_t latest_us; /* the greatest so far, by which its lines are sorted, so that they keep their order */
};

/* `shown` is what is printed for the line. */
void dated_lines_add(struct dated_lines *d, struct str line, struct str shown, bool is_stderr);
/* Returns false if the file had lines, but none with a time. Lines before the first time count as written at
 * `begin_us`. */
bool dated_lines_end_file(struct dated_lines *d, int64_t begin_us);
/* Prints and frees the lines. */
enum status dated_lines_print(struct dated_lines *d);

#endif
