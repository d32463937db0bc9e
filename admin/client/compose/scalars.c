/* Values without quotes. Compose reads them as YAML's booleans and numbers, and then prints those as Go does: a
 * container gets "true" for True, "8" for 010, and "1.1" for 1.10. */
#include "admin/client/compose/project.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>

#define DIGITS "0123456789"

static const char *without_underscores(struct str text)
{
    struct buf out = { 0 };
    for (uint32_t i = 0; i < text.n; i++)
        if (text.p[i] != '_') buf_addc(&out, text.p[i]);
    return keep_text(&out).p;
}

/* In decimal. Unset unless it is an integer of 64 bits, which may have a prefix for its base. */
static struct str integer_text(const char *text)
{
    bool is_negative = *text == '-', has_sign = is_negative || *text == '+';
    const char *digits = text + has_sign;
    int base = digits[0] == '0' ? 8 : 10;
    if (digits[0] == '0' && digits[1] && strchr("xXoObB", digits[1])) {
        if (tolower(digits[1]) == 'x') base = 16;
        if (tolower(digits[1]) == 'b') base = 2;
        digits += 2;
    }
    if (!*digits || digits[strspn(digits, DIGITS "abcdefABCDEF")]) return (struct str){ 0 };

    char *end;
    errno = 0;
    unsigned long long value = strtoull(digits, &end, base);
    if (errno || *end) return (struct str){ 0 };

    /* Only a number without a sign may use the highest bit. */
    if (has_sign && value > (unsigned long long)INT64_MAX + is_negative) return (struct str){ 0 };
    return strf("%s%llu", is_negative && value ? "-" : "", value);
}

/* The fewest digits that give the same number, with an exponent from a million on. Unset unless it is a number. */
static struct str float_text(const char *text)
{
    enum { LEAST_PLAIN_EXPONENT = -4, MOST_PLAIN_EXPONENT = 5 };
    char *end;
    double value = strtod(text, &end);
    if (text[strspn(text, DIGITS "+-.eE")] || end == text || *end || !isfinite(value)) return (struct str){ 0 };

    int decimals = 0;
    struct str shortest = strf("%.0e", value);
    while (strtod(shortest.p, NULL) != value) {
        assert(decimals < DBL_DECIMAL_DIG);
        shortest = strf("%.*e", ++decimals, value);
    }

    int exponent = (int)strtol(strchr(shortest.p, 'e') + 1, NULL, 10);
    if (exponent < LEAST_PLAIN_EXPONENT || exponent > MOST_PLAIN_EXPONENT) return shortest;
    return strf("%.*f", decimals > exponent ? decimals - exponent : 0, value);
}

/* Unset unless Compose takes it for a number. */
static struct str number_text(struct str text)
{
    if (!text.n || !strchr(DIGITS "+-.", text.p[0]) || str_has_prefix(text, "._")) return (struct str){ 0 };
    if (str_eq(text, STR("-0"))) return text;

    const char *bare = without_underscores(text);
    struct str integer = integer_text(bare);
    return integer.p ? integer : float_text(bare);
}

/* 2001-12-14, alone or before a time. */
static bool is_date(struct str text)
{
    const char *rest = text.p;
    for (int part = 0; part < 3; part++) {
        size_t n = strspn(rest, DIGITS);
        if (part == 0 ? n != 4 : n != 1 && n != 2) return false;
        rest += n;
        if (part < 2 && *rest++ != '-') return false;
    }
    return !*rest || matches_any(str_c(rest), "[Tt[:blank:]][0-9]*:[0-9]*:[0-9]*");
}

void resolve_plain_scalar(struct project *p, struct item *item)
{
    assert(item->kind == ITEM_TEXT);
    if (is_listed(item->text, "Null NULL")) {
        item->kind = ITEM_NULL;
        item->text = (struct str){ 0 };
        return;
    }
    if (is_listed(item->text, "True TRUE False FALSE")) {
        item->text = lower_case(item->text);
        return;
    }

    /* Compose adds a time and a zone to a date, which few programs expect, and fails on an infinite number. */
    if (is_date(item->text) || matches_any(lower_case(item->text), ".inf [+-].inf .nan")) {
        project_error(p, item, "Compose does not take the value of \"%s\" as it is written; put it in quotes",
                      item->name.p);
        return;
    }

    struct str number = number_text(item->text);
    if (number.p) item->text = number;
}
