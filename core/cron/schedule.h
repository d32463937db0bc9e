/* Cron schedules as in crontab(5): minute, hour, day of month, month, day of week. */
#ifndef AURORA_CORE_CRON_SCHEDULE_H
#define AURORA_CORE_CRON_SCHEDULE_H

#include "core/base/buf.h"
#include "core/cron/zone.h"

/* Each field is a set of numbers: bit n stands for n. If both days and weekdays are restricted, either selects a
 * day. */
struct schedule {
    uint64_t minutes, hours, days, months, weekdays;
    bool is_frequent; /* it runs every hour, or its minute or hour starts with a star */
};

/* Accepts what Aurora or crontab(5) accepts, except @reboot. Returns ERR_INVALID for anything else. */
int schedule_parse(struct str text, struct schedule *ret);
/* Why schedule_parse() rejects the text, as a sentence, or NULL. */
const char *schedule_problem(struct str text);
/* The spelling that is stored: one that Aurora and earlier releases read. A text that they read already, or an invalid
 * one, stays as it is. */
struct str schedule_portable(struct str text, struct arena *a);
/* Appends the canonical form: equal schedules have equal texts. */
void schedule_print(const struct schedule *s, struct buf *out);
/* Whether there is a day that the schedule selects. "0 0 30 2 *" has none. */
bool schedule_has_days(const struct schedule *s);

/* The first time after after_ms that the schedule selects, in ms since the epoch, or -1 if there is none. As in
 * cron(8), a frequent schedule follows the local clock through daylight-saving changes. Any other runs once at the
 * change for the times that are skipped, and only at the first occurrence of a time that is repeated. */
int64_t schedule_next(const struct schedule *s, const struct zone *z, int64_t after_ms);

#endif
