/* Which `ram` a job needs, judging by its history. It is only ever advice. */
#ifndef AURORA_CORE_USAGE_ADVICE_H
#define AURORA_CORE_USAGE_ADVICE_H

#include "core/base/buf.h"
#include "core/launch/plan.h"
#include "core/usage/rows.h"

/* What advice needs of the rows of a series, for each day. It stays in memory. A zeroed one is empty. */
struct memory_history {
    struct memory_day {
        int64_t day; /* since the epoch */
        int32_t n_rows;
        double peak_mb;
        bool is_sampled;
        int64_t first_sample_ms; /* 0: it has none */
        int64_t last_kill_ms;    /* likewise */
        int64_t killed_at_mb;    /* the highest limit that has proved too low */
    } days[USAGE_DAYS + 1];
};

void memory_history_add(struct memory_history *h, int64_t start_ms, const struct usage_row *row);

/* The memory that an instance may use with its sidecars, since agents measure only their sum. */
int64_t instance_limit_mb(const struct launch_plan *plan);

/* What an agent allows beyond that, for the executor that it adds. */
int64_t executor_share_mb(const struct sched *s, const struct launch_plan *plan);

struct ram_advice {
    int64_t mb; /* 0: there is none */
    struct str text;
};
/* The cluster's history tells whether enough of the week is known to have each kill. */
struct ram_advice advise_ram(const struct memory_history *h, const struct memory_history *cluster,
                             const struct launch_plan *plan, int64_t now_ms, struct arena *a);

/* Appends a line if `next` lowers the job's memory to less than its peak. `present` is NULL for a new job. */
void warn_below_peak(const struct memory_history *h, const struct launch_plan *present, const struct launch_plan *next,
                     int64_t now_ms, struct buf *lines);

#endif
