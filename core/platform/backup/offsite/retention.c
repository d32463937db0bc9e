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

/* What the copies that have been visited, newest first, have left for the older ones. */
struct keeper {
    int32_t left[PERIODS];
    int64_t last[PERIODS];
    int64_t newest_ms, largest_bytes;
    uint32_t n_visited;
};

static bool keeps(struct keeper *k, const struct api_offsite_copy *copy, const struct zone *zone)
{
    bool is_newest = k->n_visited++ == 0;
    if (is_newest) k->newest_ms = copy->time_ms;

    /* Keep all recent copies, so that a backup just after an accident does not replace the one from the night
     * before. */
    bool stays = k->n_visited <= RECENT_COPIES && k->newest_ms - copy->time_ms < RECENT_MS;

    /* Keep a copy that is more than twice as large as all newer ones: the data may have been lost unnoticed since. */
    if (copy->bytes / 2 > k->largest_bytes) stays = true;

    int64_t periods[PERIODS];
    number_periods(copy->time_ms, zone, periods);
    for (enum period p = 0; p < PERIODS; p++) {
        if (!k->left[p] || (!is_newest && periods[p] == k->last[p])) continue;
        k->left[p]--;
        k->last[p] = periods[p];
        stays = true;
    }

    if (stays && copy->bytes > k->largest_bytes) k->largest_bytes = copy->bytes;
    return stays;
}

uint32_t retention_select(const struct api_offsite_copy *copies, uint32_t n, const struct api_backup_policy *policy,
                          const struct zone *zone, struct str *ret_ids)
{
    struct keeper all = { .left = { policy->keep_hours, policy->keep_days, policy->keep_weeks, policy->keep_months } };
    struct keeper whole = all;
    uint32_t n_ids = 0;
    for (const struct api_offsite_copy *copy = copies; copy < copies + n; copy++) {
        bool stays = keeps(&all, copy, zone);

        /* Only a whole copy replaces a whole one. */
        if (!copy->lacks.p) stays = keeps(&whole, copy, zone);
        if (!stays) ret_ids[n_ids++] = copy->id;
    }
    return n_ids;
}
