#include "core/base/quantity.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

struct unit {
    const char *names; /* separated by spaces */
    double factor;     /* nanoseconds or bytes */
};

static const struct unit duration_units[] = {
    { "ns nsec nsecs nanosecond nanoseconds", 1 },
    { "us usec usecs microsecond microseconds", 1e3 },
    { "ms msec msecs millis millisecond milliseconds", 1e6 },
    { "s sec secs second seconds", 1e9 },
    { "m min mins minute minutes", 60e9 },
    { "h hr hrs hour hours", 3600e9 },
    { "d day days", 86400e9 },
    { "w week weeks", 604800e9 },
    { NULL, 0 },
};

static const struct unit size_units[] = {
    { "b byte bytes", 1 },
    { "k kb ki kib", 0x1p10 },
    { "m mb mi mib", 0x1p20 },
    { "g gb gi gib", 0x1p30 },
    { "t tb ti tib", 0x1p40 },
    { "p pb pi pib", 0x1p50 },
    { NULL, 0 },
};

static void advance(struct str *rest, uint32_t n)
{
    *rest = str_trim((struct str){ rest->p + n, rest->n - n });
}

/* Removes a number from the front of *rest. strtod() alone would also accept a sign, "inf" and hexadecimal. */
static bool take_number(struct str *rest, double *ret)
{
    char copy[64], *end;
    uint32_t n = 0;
    for (; n < rest->n && rest->p[n] && strchr(n ? "0123456789.eE+-" : "0123456789.", rest->p[n]); n++) {
        if (n == sizeof(copy) - 1) return false;
        copy[n] = rest->p[n];
    }
    copy[n] = 0;

    *ret = strtod(copy, &end);
    if (!n || *end || !isfinite(*ret)) return false;
    advance(rest, n);
    return true;
}

/* Removes a unit from the front of *rest. Returns its index, or -1. */
static int take_unit(struct str *rest, const struct unit *units)
{
    uint32_t n = 0;
    while (n < rest->n && isalpha((unsigned char)rest->p[n])) n++;

    for (int i = 0; n && units[i].names; i++) {
        for (struct str names = str_c(units[i].names); names.n;) {
            struct str name = str_cut(&names, ' ');
            if (name.n != n || strncasecmp(name.p, rest->p, n) != 0) continue;
            advance(rest, n);
            return i;
        }
    }
    return -1;
}

/* Adds up terms of a number and a unit. Only durations may have more than one. */
static bool parse_terms(struct str text, const struct unit *units, double unit, enum quantity_bare bare, double *ret)
{
    struct str rest = str_trim(text);
    unsigned seen = 0;
    double sum = 0;
    do {
        double number;
        if (!take_number(&rest, &number)) return false;
        if (!rest.n && !seen && (bare == QUANTITY_UNIT_OPTIONAL || number == 0)) {
            *ret = number;
            return true;
        }

        int i = take_unit(&rest, units);
        if (i < 0 || seen & 1U << i) return false;
        seen |= 1U << i;
        sum += number * (units[i].factor / unit);
    } while (rest.n && units == duration_units);

    if (rest.n || !isfinite(sum)) return false;
    *ret = sum;
    return true;
}

bool quantity_duration(struct str text, double unit, enum quantity_bare bare, double *ret)
{
    return parse_terms(text, duration_units, unit, bare, ret);
}

bool quantity_size(struct str text, double unit, enum quantity_bare bare, double *ret)
{
    return parse_terms(text, size_units, unit, bare, ret);
}

bool quantity_cpus(struct str text, double *ret)
{
    struct str rest = str_trim(text);
    double number;
    if (!take_number(&rest, &number) || (rest.n && !str_eq(rest, STR("m")))) return false;
    *ret = rest.n ? number / 1000 : number;
    return true;
}
