/* Structured log lines: `event key=value ...`. The core only formats them. Where they go is set once, by main()
 * (standard error) or by a test (a buffer). */
#ifndef AURORA_CORE_BASE_LOGLINE_H
#define AURORA_CORE_BASE_LOGLINE_H

#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/base/str.h"

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

/* `line` has no newline and is valid only during the call. */
typedef void (*logline_sink)(enum log_level level, const char *line, void *arg);

/* NULL drops all lines, which is the default. */
void logline_set_sink(logline_sink sink, void *arg);
/* Lines below this level are not formatted. The default is LOG_INFO. */
void logline_set_level(enum log_level level);
enum log_level logline_level(void);

/* `event` is one word in kebab-case, fmt consists of `key=value` pairs. Text that comes from outside (a user, a master,
 * a file) must pass through log_value(). */
void logline(enum log_level level, const char *event, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

struct log_value {
    char text[LIMIT_LOG_VALUE_BYTES + sizeof("\"\"...")];
};

/* Any text as the value of a pair: as it is if it is one plain word, otherwise in quotes and escaped (\" \\ \n \x1b),
 * so that it cannot forge another pair. Of a long text only the beginning is shown, followed by `...` after the quote.
 * The result lives until the end of the full expression:
 *
 *     logline(LOG_INFO, "job-killed", "user=%s message=%s", log_value(user).text, log_value(message).text);
 */
struct log_value log_value(struct str s);
/* Appends the same, always in quotes, and uncut. The caller limits its size. */
void log_add_whole_value(struct buf *out, struct str s);

/* Logs a doubtful flag or line of a settings file. The message starts with the file and line, if there are any. */
void log_settings_warning(const char *message);

#endif
