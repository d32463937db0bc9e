#include "core/cron/schedule.h"

#include "core/base/err.h"
#include "core/cron/calendar.h"

#include <ctype.h>

/* ---------------- fields ---------------- */

struct field {
    int least, most;
    const char *names; /* for the numbers from `least` on */
    const char *rule;
};

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

#define FORMS ", as a value, a list, an ascending range or *, optionally with a /step."

/* Aurora cannot restrict both the day of the month and the day of the week. The weekdays of such a schedule are stored
 * after this prefix, which makes an older leader read "any weekday": it runs the job on the days of the month only. */
#define ALSO_WEEKDAYS "*,,"

static const struct field fields[FIELDS] = {
    [MINUTE] = { 0, 59, "", "The minute must be 0 to 59" FORMS },
    [HOUR] = { 0, 23, "", "The hour must be 0 to 23" FORMS },
    [DAY] = { 1, 31, "", "The day of the month must be 1 to 31" FORMS },
    [MONTH] = { 1, 12, "january february march april may june july august september october november december",
                "The month must be 1 to 12 or JAN to DEC" FORMS },
    [WEEKDAY] = { 0, 6, "sunday monday tuesday wednesday thursday friday saturday",
                  "The day of the week must be 0 to 7 or SUN to SAT" FORMS },
};

static uint64_t *set_of(struct schedule *s, int field)
{
    return (uint64_t *[]){ &s->minutes, &s->hours, &s->days, &s->months, &s->weekdays }[field];
}

static uint64_t full_set(int field)
{
    return (UINT64_C(2) << fields[field].most) - (UINT64_C(1) << fields[field].least);
}

/* ---------------- parsing ---------------- */

static bool read_number(const char **p, int64_t *ret)
{
    const char *begin = *p;
    for (*ret = 0; isdigit((unsigned char)**p) && *ret <= INT32_MAX; (*p)++) *ret = *ret * 10 + **p - '0';
    return *p > begin && *ret <= INT32_MAX;
}

/* "N" or "A-B" */
static bool read_range(const char **p, int64_t *first, int64_t *last)
{
    if (!read_number(p, first)) return false;
    *last = *first;
    if (**p != '-') return true;
    (*p)++;
    return read_number(p, last);
}

/* One field of a schedule. */
struct parsed_field {
    struct str text;
    uint64_t set;
    bool is_extended; /* it has a spelling that Aurora rejects */
};

/* "*", "N" or "A-B", each also with "/STEP". */
static bool parse_range(const struct field *f, const char *p, struct parsed_field *out)
{
    int64_t first = f->least, last = f->most, step = 1;
    bool all = *p == '*', is_single = !all && !strchr(p, '-'), is_weekday = f == &fields[WEEKDAY];
    if (all)
        p++;
    else if (!read_range(&p, &first, &last))
        return false;
    if (is_weekday && first > 0 && last == 0) last = 7; /* SAT-SUN */

    if (*p == '/') {
        p++;
        if (!read_number(&p, &step) || !step) return false;
        if (is_single) last = f->most + is_weekday;
        out->is_extended |= is_single || (!all && step >= last);
    }
    if (*p || first < f->least || last > f->most + is_weekday || first > last) return false;

    out->is_extended |= last > f->most;
    for (int64_t i = first; i <= last; i += step) out->set |= UINT64_C(1) << (is_weekday ? i % 7 : i);
    return true;
}

/* The length of the name, whole or in three letters, at the start of the text; 0 if there is none. */
static uint32_t match_name(const struct field *f, struct str text, int *ret_number)
{
    *ret_number = f->least;
    for (struct str names = str_c(f->names); names.n; (*ret_number)++) {
        struct str name = str_cut(&names, ' ');
        if (text.n >= name.n && strncasecmp(text.p, name.p, name.n) == 0) return name.n;
        if (text.n >= 3 && strncasecmp(text.p, name.p, 3) == 0) return 3;
    }
    return 0;
}

/* Names are replaced by their numbers wherever they occur, as in Aurora. */
static bool parse_item(const struct field *f, struct str item, struct parsed_field *out)
{
    struct buf b = { 0 };
    for (uint32_t i = 0; i < item.n;) {
        int number;
        uint32_t length = match_name(f, (struct str){ item.p + i, item.n - i }, &number);
        buf_addf(&b, length ? "%d" : "%c", length ? number : item.p[i]);
        out->is_extended |= length > 3;
        i += length ? length : 1;
    }

    bool ok = !memchr(item.p, 0, item.n) && parse_range(f, buf_cstr(&b), out);
    buf_release(&b);
    return ok;
}

/* Empty items are skipped. */
static bool parse_field(const struct field *f, struct parsed_field *out)
{
    for (struct str rest = out->text; rest.n;) {
        struct str item = str_cut(&rest, ',');
        if (item.n && !parse_item(f, item, out)) return false;
    }
    return out->set != 0;
}

static struct str expand_nickname(struct str text)
{
    static const char *const nicknames[][2] = {
        { "@yearly", "0 0 1 1 *" }, { "@annually", "0 0 1 1 *" }, { "@monthly", "0 0 1 * *" },
        { "@weekly", "0 0 * * 0" }, { "@daily", "0 0 * * *" },    { "@midnight", "0 0 * * *" },
        { "@hourly", "0 * * * *" },
    };
    text = str_trim(text);
    for (size_t i = 0; i < sizeof(nicknames) / sizeof(*nicknames); i++)
        if (str_eq_nocase(text, str_c(nicknames[i][0]))) return str_c(nicknames[i][1]);
    return text;
}

static bool restricts_both_days(uint64_t days, uint64_t weekdays)
{
    return days != full_set(DAY) && weekdays != full_set(WEEKDAY);
}

/* Returns NULL, or the rule that the text breaks. */
static const char *parse_fields(struct str text, struct parsed_field out[FIELDS])
{
    static const char five_fields[] = "A schedule has five fields (minute, hour, day of the month, month, day of the "
                                      "week), or is one of @hourly, @daily, @weekly, @monthly and @yearly.";
    struct str rest = expand_nickname(text);
    for (int i = 0; i < FIELDS; i++) {
        uint32_t n = 0;
        while (n < rest.n && !isspace((unsigned char)rest.p[n])) n++;
        if (!n) return five_fields;
        out[i] = (struct parsed_field){ .text = { rest.p, n } };
        rest = str_trim((struct str){ rest.p + n, rest.n - n });
    }
    if (rest.n) return five_fields;

    const struct str prefix = STR(ALSO_WEEKDAYS);
    for (int i = 0; i < FIELDS; i++) {
        struct str *t = &out[i].text;
        if (i == WEEKDAY && out[DAY].set != full_set(DAY) && t->n > prefix.n && memcmp(t->p, prefix.p, prefix.n) == 0)
            *t = (struct str){ t->p + prefix.n, t->n - prefix.n };
        if (!parse_field(&fields[i], &out[i])) return fields[i].rule;
    }

    /* Implementations of cron disagree on whether this means both conditions or either. */
    if (restricts_both_days(out[DAY].set, out[WEEKDAY].set) && (*out[DAY].text.p == '*' || *out[WEEKDAY].text.p == '*'))
        return "With both a day of the month and a day of the week, */step is ambiguous. Write a range, such as "
               "1-31/2, to run on either.";
    return NULL;
}

const char *schedule_problem(struct str text)
{
    struct parsed_field parsed[FIELDS];
    return parse_fields(text, parsed);
}

int schedule_parse(struct str text, struct schedule *ret)
{
    struct parsed_field parsed[FIELDS];
    if (parse_fields(text, parsed)) return ERR_INVALID;

    for (int i = 0; i < FIELDS; i++) *set_of(ret, i) = parsed[i].set;
    ret->is_frequent = *parsed[MINUTE].text.p == '*' || *parsed[HOUR].text.p == '*' || ret->hours == full_set(HOUR);
    return 0;
}

/* ---------------- printing ---------------- */

static void print_field(int field, uint64_t set, struct buf *out)
{
    if (set == full_set(field)) {
        buf_addc(out, '*');
        return;
    }
    const char *comma = "";
    for (int first = 0; set >> first; first++) {
        if (!(set >> first & 1)) continue;
        int last = first;
        while (set >> last >> 1 & 1) last++;
        buf_addf(out, last > first ? "%s%d-%d" : "%s%d", comma, first, last);
        comma = ",";
        first = last;
    }
}

void schedule_print(const struct schedule *s, struct buf *out)
{
    for (int i = 0; i < FIELDS; i++) {
        if (i) buf_addc(out, ' ');
        print_field(i, *set_of((struct schedule *)s, i), out);
    }
}

struct str schedule_portable(struct str text, struct arena *a)
{
    struct parsed_field parsed[FIELDS];
    if (parse_fields(text, parsed)) return text;

    struct buf out = { 0 };
    bool both = restricts_both_days(parsed[DAY].set, parsed[WEEKDAY].set), rewritten = both;
    for (int i = 0; i < FIELDS; i++) {
        if (i) buf_addc(&out, ' ');
        if (i == WEEKDAY && both) buf_adds(&out, ALSO_WEEKDAYS);
        if (parsed[i].is_extended)
            print_field(i, parsed[i].set, &out);
        else
            buf_add_str(&out, parsed[i].text);
        rewritten |= parsed[i].is_extended;
    }

    text = arena_str(a, rewritten ? str_c(buf_cstr(&out)) : expand_nickname(text));
    buf_release(&out);
    return text;
}

/* ---------------- the next time ---------------- */

bool schedule_has_days(const struct schedule *s)
{
    enum { LEAP_YEAR = 2000 };
    for (int month = 1; month <= 12; month++)
        for (int day = 1; s->months >> month & 1 && day <= days_in_month(LEAP_YEAR, month); day++)
            if (s->days >> day & 1) return true;
    return false;
}

/* The first minute of a day from `minute` on, or -1. */
static int next_minute(const struct schedule *s, int minute)
{
    for (int hour = minute / 60; hour < 24; hour++, minute = hour * 60) {
        uint64_t left = s->minutes >> minute % 60;
        if (s->hours >> hour & 1 && left) return minute + __builtin_ctzll(left);
    }
    return -1;
}

/* The first local time in [from, to), in seconds, or -1. */
static int64_t next_local(const struct schedule *s, int64_t from, int64_t to)
{
    from = floor_div(from + 59, 60) * 60;
    for (int64_t day = floor_div(from, DAY_SECONDS); day * DAY_SECONDS < to;) {
        struct date d = date_of_day(day);
        if (!(s->months >> d.month & 1)) {
            day += days_in_month(d.year, d.month) - d.day + 1;
            continue;
        }
        int64_t begin = day * DAY_SECONDS;
        bool by_day = s->days >> d.day & 1, by_weekday = s->weekdays >> weekday(day) & 1;
        if (restricts_both_days(s->days, s->weekdays) ? by_day || by_weekday : by_day && by_weekday) {
            int minute = next_minute(s, from > begin ? (int)((from - begin) / 60) : 0);
            if (minute >= 0) return begin + minute * 60 < to ? begin + minute * 60 : -1;
        }
        day++;
    }
    return -1;
}

int64_t schedule_next(const struct schedule *s, const struct zone *z, int64_t after_ms)
{
    if (!schedule_has_days(s)) return -1;
    int64_t from = floor_div(after_ms, 1000) + 1;
    for (uint32_t i = zone_find(z, from); i < z->n; i++) {
        const struct zone_period *p = &z->periods[i];
        int64_t end = i + 1 < z->n ? p[1].begin : INT64_MAX / 2, local_from = from + p->offset;

        /* A job with fixed times continues from the local time that the previous period reached. */
        if (i && !s->is_frequent) {
            int64_t reached = p->begin + p[-1].offset;
            if (from == p->begin && next_local(s, reached, local_from) >= 0) return from * 1000;
            if (local_from < reached) local_from = reached;
        }

        int64_t local = next_local(s, local_from, end + p->offset);
        if (local >= 0) return (local - p->offset) * 1000;
        from = end;
    }
    return -1;
}
