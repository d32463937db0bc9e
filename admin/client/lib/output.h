/* What the client prints: tables and colours for people, JSON for programs. */
#ifndef AURORA_ADMIN_CLIENT_LIB_OUTPUT_H
#define AURORA_ADMIN_CLIENT_LIB_OUTPUT_H

#include "admin/client/lib/client.h"
#include "core/thrift/thrift.h"

enum colour { PLAIN, BOLD, DIM, RED, GREEN, YELLOW, BLUE };

/* Whether a line on standard output can be written anew. */
bool output_is_terminal(void);
/* Whether standard output is a terminal that shows colours. $NO_COLOR turns them off. */
bool output_has_colours(void);
/* The columns of the terminal: $COLUMNS, or what it says itself, or 80. Of a pipe: $COLUMNS or 0 for no limit. */
unsigned output_width(void);
/* Appends text, broken into lines; each but the first begins with `indent` blanks. */
void add_wrapped(struct buf *out, const char *text, unsigned column, unsigned indent, unsigned width);
/* Appends another user's text with blanks for its line ends, so that it cannot forge a line of the output. */
void add_one_line(struct buf *out, struct str text);
/* The same in client.arena. */
const char *one_line(struct str text);
/* What Aurora records as the user if there are no logins. */
#define ANONYMOUS_USER "UNSECURE"
/* For a column. It has "-" for ANONYMOUS_USER. */
const char *user_text(struct str user);
/* Appends the text in this colour, if there are colours. */
void add_coloured(struct buf *out, enum colour c, const char *text);
/* The colour of a task's state. */
enum colour status_colour(int schedule_status);

/* A table. Columns are as wide as their cells. On a terminal that is too narrow, a sentence in the last column is
 * cut and ends with "...", and otherwise the lines wrap.
 *
 *     struct table_out t = { 0 };
 *     table_row(&t, "JOB", "RUNNING", NULL);          the first row is the heading
 *     table_row(&t, key, "12", NULL);
 *     table_print(&t);
 */
struct table_out {
    const char **cells; /* in client.arena */
    uint32_t n_cells;
    uint32_t n_columns;
    int colour_column; /* cells of this column are names of task states, and coloured as such; 0: none */
};
void table_row(struct table_out *t, const char *first, ...) __attribute__((sentinel));
void table_print(struct table_out *t);

/* Prints a value as Aurora's client does with --write-json: enums by name, booleans as true and false. Returns
 * STATUS_OK. */
enum status print_json(const struct tdesc *d, const void *obj);

/* Prints the outcome of a subcommand as a line: the sentence, or with --json the given text or value. Both return
 * STATUS_OK. */
enum status output_done(const char *json, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
enum status output_result(const struct tdesc *d, const void *obj, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Prints the text and a line end, and releases the buffer. Returns STATUS_OK. */
enum status print_buf(struct buf *b);

/* The same on standard error, for whole lines. It prints nothing if there are none. */
void say_lines(struct buf *lines);
/* Appends a field of a JSON object; without a name, an element of an array. */
void add_json_field(struct buf *out, const char *name, const struct tdesc *d, const void *obj);

/* "3 instances", "1 instance". */
const char *plural(uint64_t n, const char *noun);

/* "?" for a value that only a later release knows. */
const char *enum_text(const struct tenum *e, int32_t value);
/* "2026-12-19 21:30:05", local time. */
const char *time_text(int64_t ms);
/* "2026-12-19 21:30:05 CET" */
const char *zoned_time_text(int64_t ms);
/* "45s", "12m", "3h", "5d": a duration; the time since then. */
const char *duration_text(int64_t seconds);
const char *age_text(int64_t ms);
/* For a cell of a table: the number, or "-" if it is not known. */
const char *figure_text(bool is_known, double value, int decimals, const char *unit);
const char *count_text(bool is_known, int64_t n);
/* "512 MB", "3 GB". */
const char *size_text(int64_t mb);

/* Whether standard input and standard error are a terminal. */
bool user_can_be_asked(void);
/* Asks there. Anything but "y" is no. */
bool user_agrees(const char *question);

#endif
