/* The metrics registry in one piece, for tests. */
#ifndef AURORA_TEST_VARS_H
#define AURORA_TEST_VARS_H

#include "core/base/stats.h"

static inline void write_all_stats(struct stats *s, enum stats_format format, struct buf *out)
{
    struct stats_cursor cursor = { 0 };
    while (stats_write(s, format, &cursor, out)) continue;
    stats_cursor_release(&cursor);
}

#endif
