#include "admin/client/lib/times.h"

#include "admin/client/lib/options.h"
#include "core/base/quantity.h"

#include <ctype.h>
#include <stdlib.h>
#include <time.h>

#define DIGITS "0123456789"
#define YEAR_MS (365 * 86400e3)

enum { EPOCH_MS_DIGITS = 13, LONGEST_YEARS = 1000 };

int64_t time_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* ---- durations ---- */

/* Removes whole years from the front, and returns their number. Other durations of the product have no such unit. */
static double take_years(const char **text)
{
    static const char *const units[] = { "years", "year", "y" };
    const char *unit = *text + strspn(*text, DIGITS);
    if (unit == *text) return 0;

    unit += strspn(unit, " ");
    for (size_t i = 0; i < sizeof(units) / sizeof(*units); i++) {
        if (strncasecmp(unit, units[i], strlen(units[i])) != 0) continue;
        double years = strtod(*text, NULL);
        *text = unit + strlen(units[i]);
        return years;
    }
    return 0;
}

static bool read_duration(const char *text, enum time_direction direction, int64_t *ret_ms)
{
    if (direction == TIME_AHEAD && strncmp(text, "in ", strlen("in ")) == 0) text += strlen("in ");
    double years = take_years(&text), ms = 0;
    struct str rest = str_c(text), ago = STR(" ago");
    if (direction == TIME_AGO && rest.n >= ago.n && strcmp(text + rest.n - ago.n, ago.p) == 0) rest.n -= ago.n;

    bool has_only_years = years > 0 && !rest.n;
    if (!has_only_years && !quantity_duration(rest, QUANTITY_MS, QUANTITY_UNIT_REQUIRED, &ms)) return false;
    ms += years * YEAR_MS;
    if (ms > LONGEST_YEARS * YEAR_MS) return false;
    *ret_ms = (int64_t)ms;
    return true;
}

/* ---- dates ---- */

/* Reads an offset from UTC, or a name that stands for only one offset worldwide. */
static bool read_offset(const char *zone, long *ret_secs)
{
    static const struct {
        const char *name;
        long hours;
    } names[] = {
        { "UTC", 0 },  { "GMT", 0 }, { "WET", 0 },  { "WEST", 1 }, { "CET", 1 },  { "CEST", 2 }, { "EET", 2 },
        { "EEST", 3 }, { "JST", 9 }, { "EST", -5 }, { "EDT", -4 }, { "MST", -7 }, { "MDT", -6 }, { "PDT", -7 }
    };
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        if (strcmp(zone, names[i].name) != 0) continue;
        *ret_secs = names[i].hours * 3600;
        return true;
    }

    struct tm t = { 0 };
    const char *rest = strptime(zone, "%z", &t);
    *ret_secs = t.tm_gmtoff;
    return rest && !*rest && labs(t.tm_gmtoff) < 86400;
}

/* The seconds since the epoch. An empty zone is the local one. Negative: there is no such day or zone. */
static int64_t seconds_of(struct tm written, const char *zone)
{
    struct tm t = written;
    int64_t as_utc = timegm(&t);
    if (t.tm_mday != written.tm_mday) return -1;

    long offset;
    if (read_offset(zone, &offset)) return as_utc - offset;

    /* Try standard and summer time too: a local name tells them apart in the hour that occurs twice. */
    for (int is_summer = -1; is_summer <= 1; is_summer++) {
        t = written;
        t.tm_isdst = is_summer;
        int64_t secs = mktime(&t);
        if (!*zone || (secs >= 0 && t.tm_hour == written.tm_hour && strcmp(t.tm_zone, zone) == 0)) return secs;
    }
    return -1;
}

static bool read_date(const char *text, const char *format, struct time_span *ret)
{
    /* strptime() leaves the fields alone that the format lacks. */
    struct tm first = { 0 }, last = { .tm_hour = 23, .tm_min = 59, .tm_sec = 59 };
    const char *rest = strptime(text, format, &first);
    if (!rest || !strptime(text, format, &last)) return false;

    int first_ms = 0, last_ms = 999;
    if (strstr(format, "%T") && rest[0] == '.' && isdigit((unsigned char)rest[1])) {
        for (int weight = 100; isdigit((unsigned char)*++rest); weight /= 10) first_ms += weight * (*rest - '0');
        last_ms = first_ms;
    }

    rest += strspn(rest, " ");
    int64_t first_secs = seconds_of(first, rest), last_secs = seconds_of(last, rest);
    *ret = (struct time_span){ first_secs * 1000 + first_ms, last_secs * 1000 + last_ms };
    return first_secs != -1 && last_secs >= 0;
}

bool time_read(const char *text, int64_t now_ms, enum time_direction direction, struct time_span *ret, struct buf *why)
{
    /* The last format is that of the web interface. */
    static const char *const formats[] = { "%F %T", "%FT%T", "%F %R", "%FT%R", "%F", "%d %b %Y, %T" };
    for (size_t i = 0; i < sizeof(formats) / sizeof(*formats); i++)
        if (read_date(text, formats[i], ret)) return true;

    /* --json prints times in milliseconds. */
    int64_t ms = -1, duration_ms;
    if (strlen(text) == EPOCH_MS_DIGITS && strspn(text, DIGITS) == EPOCH_MS_DIGITS)
        ms = strtoll(text, NULL, 10);
    else if (read_duration(text, direction, &duration_ms))
        ms = now_ms + direction * duration_ms;

    *ret = (struct time_span){ ms, ms };
    if (ms >= 0) return true;
    return buf_fail(why,
                    "must be a duration such as 10m or 90d, or a time such as 2027-01-05, '2027-01-05 14:30' or "
                    "2027-01-05T14:30:00+01:00 (got '%s')",
                    text);
}
