/* Keeps control characters in other users' text away from the terminal. Everything that is written to stdout and stderr
 * is filtered, so no subcommand has to remember it. Control characters other than tabs and line ends, and bidirectional
 * overrides, are written as \u001b, which does not change the value of a JSON string. */
#ifndef AURORA_ADMIN_CLIENT_LIB_TERMINAL_H
#define AURORA_ADMIN_CLIENT_LIB_TERMINAL_H

#include "core/base/buf.h"

/* Replaces stdout and stderr. main() calls it first. */
void terminal_protect(void);
/* For the output of tasks: from now on, files and pipes get the bytes unchanged. */
void terminal_allow_raw_pipes(void);
/* Writes a message of the client to stderr, filtered even after terminal_allow_raw_pipes(). */
void terminal_write_message(const struct buf *text);
/* Appends a control sequence of the client's own, marked so that it passes the filter. */
void terminal_add_control(struct buf *out, const char *sequence);
/* Filters text that another program will print. */
void terminal_escape(struct buf *text);

#endif
