/* The one grammar of --since, --at and --expires. admin/setup/base/times.py reads the same, and test/data/times.txt has
 * the examples for both. */
#ifndef AURORA_ADMIN_CLIENT_LIB_TIMES_H
#define AURORA_ADMIN_CLIENT_LIB_TIMES_H

#include "core/base/buf.h"

/* In which direction a duration counts from now. */
enum time_direction { TIME_AGO = -1, TIME_AHEAD = 1 };

/* The day, minute or second that a text names, in ms since the epoch. For a duration, both ends are equal. */
struct time_span {
    int64_t first_ms, last_ms;
};

int64_t time_now_ms(void);
/* Returns false, with the reason in `why`, if the text is no time, or one before 1970. */
bool time_read(const char *text, int64_t now_ms, enum time_direction direction, struct time_span *ret, struct buf *why);

#endif
