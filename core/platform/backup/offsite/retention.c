#include "core/platform/backup/offsite/retention.h"

#include "core/cron/calendar.h"

enum { RECENT_COPIES = 24, RECENT_MS = 20 * 3600 * 1000 };
enum period { HOURS, DAYS, WEEKS, MONTHS, PERIODS };

/* Numbers the period of each kind that contains the time. Weeks begin on Monday. */
static void number_periods(int64_t ms, const struct zone *zone, int64_t ret[PERIODS])
{
    int64_t secs = floor_div(ms, 1000);
    int64_t day = floor_div(secs + zone->periods[zone_find(zone, secs)].offset, DAY_SECONDS);
    struct date date = date_of_day(day);
    ret[HOURS] = floor_div(secs, 3600);
    ret[DAYS] = day;
    ret[WEEKS] = day - weekday(day - 1);
    ret[MONTHS] = date.year * 12 + date.month;
}

uint32_t retention_select(const struct api_offsite_copy *copies, uint32_t n, const struct api_backup_policy *policy,
                          const struct zone *zone, struct str *ret_ids)
{
    int32_t left[PERIODS] = { policy->keep_hours, policy->keep_days, policy->keep_weeks, policy->keep_months };
    int64_t last[PERIODS] = { 0 }, largest_bytes = 0;
    uint32_t n_ids = 0;
    for (uint32_t i = 0; i < n; i++) {
        /* Keep all recent copies, so that a backup just after an accident does not replace the one from the night
         * before. */
        bool stays = i < RECENT_COPIES && copies[0].time_ms - copies[i].time_ms < RECENT_MS;

        /* Keep a copy that is more than twice as large as all newer ones: the data may have been lost unnoticed
         * since. */
        if (copies[i].bytes / 2 > largest_bytes) stays = true;

        int64_t periods[PERIODS];
        number_periods(copies[i].time_ms, zone, periods);
        for (enum period p = 0; p < PERIODS; p++) {
            if (!left[p] || (i > 0 && periods[p] == last[p])) continue;
            left[p]--;
            last[p] = periods[p];
            stays = true;
        }

        if (!stays)
            ret_ids[n_ids++] = copies[i].id;
        else if (copies[i].bytes > largest_bytes)
            largest_bytes = copies[i].bytes;
    }
    return n_ids;
}
