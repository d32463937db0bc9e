/* Cron jobs, whoever leads, in a time zone whose clock goes forward and back during the run. Their tasks terminate by
 * themselves.
 *
 *   tick     every minute: no minute runs twice, by the clocks of the leaders, unless a clock was set back by more
 *            than five minutes; it also runs in minutes that the zone repeats later
 *   skipped  daily, at a time that the zone skips: it runs once, when the clock goes forward
 *   edited   daily, and changed again and again to the minute that has just begun: it never runs
 *
 * The last two exist only in runs in which all clocks agree. */
#ifndef AURORA_SIM_CRONS_H
#define AURORA_SIM_CRONS_H

#include "core/cron/zone.h"
#include "test/sim/lib/process.h"

/* In the upper half of a cookie; the ids of clients are smaller. */
#define CRONS_COOKIE UINT32_MAX

extern const struct zone crons_zone;

/* Schedules the jobs with the first leader, and again until they are stored. */
void crons_init(struct sched_cluster *s);
/* For truth.c, before the op is applied to the store. Returns how many runs it begins. */
unsigned crons_check(struct checker *c, const struct store *s, const struct api_op *op, int64_t *last_run_ms);

#endif
