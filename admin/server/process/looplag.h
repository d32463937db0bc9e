/* Measures how long the loop keeps its clients waiting: how late a timer is that is due every 100 ms, and how long one
 * pass of the loop takes, without the time in which it waits for events. On a busy machine the latter includes the
 * turns of other processes, so the CPU time of a pass is measured as well. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_LOOPLAG_H
#define AURORA_ADMIN_SERVER_PROCESS_LOOPLAG_H

#include "core/base/stats.h"

#include <uv.h>

struct looplag {
    uv_prepare_t prepare;
    uv_timer_t timer;
    uint64_t due;                            /* of the timer, uv_hrtime() */
    uint64_t pass_began, idle_before;        /* of the present pass */
    uint64_t cpu_before;                     /* of the thread, at the beginning of the present pass */
    uint64_t late, late_max, busy, busy_max; /* ns: the longest since the last tick, and ever */
    uint64_t cpu, cpu_max;
    struct stat *late_stat, *late_max_stat, *busy_stat, *busy_max_stat, *busy_total_stat, *cpu_stat, *cpu_max_stat;
    struct stat_histogram *passes;
};

/* Call it before the loop's first pass, since it turns on libuv's accounting of idle time. */
void looplag_start(struct looplag *l, uv_loop_t *loop, struct stats *stats);
/* Writes the stats loop_lag_ms, loop_lag_ms_max, loop_busy_ms, loop_busy_ms_max, loop_busy_nanos_total,
 * loop_cpu_micros and loop_cpu_micros_max. The histogram loop_pass is always up to date. */
void looplag_tick(struct looplag *l);
void looplag_stop(struct looplag *l);

/* The CPU time that the calling thread has used. */
uint64_t thread_cpu_ns(void);

#endif
