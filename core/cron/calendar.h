/* Days of the Gregorian calendar, counted from 1970-01-01. Nothing here depends on the process's own time zone. */
#ifndef AURORA_CORE_CRON_CALENDAR_H
#define AURORA_CORE_CRON_CALENDAR_H

#include <stdint.h>

enum { DAY_SECONDS = 24 * 60 * 60 };

struct date {
    int64_t year;
    int month; /* from 1 */
    int day;   /* from 1 */
};

struct date date_of_day(int64_t day);
int64_t day_of_date(struct date d);
int days_in_month(int64_t year, int month);

/* 0 is Sunday. */
static inline int weekday(int64_t day)
{
    return (int)(((day + 4) % 7 + 7) % 7);
}

/* Rounds towards the past. */
static inline int64_t floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

#endif
