#include "log/paxos/succession.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define HEAD "logs:"
enum { DIGITS = 16 };

bool succession_enter(struct succession *s, uint64_t log)
{
    assert(log);
    if (s->n && s->logs[s->n - 1] == log) return false;

    uint64_t dropped = log;
    if (s->n == SUCCESSION_MAX && !succession_has_passed(s, log)) dropped = s->logs[0];

    struct succession next = { .had_record = true };
    for (unsigned i = 0; i < s->n; i++)
        if (s->logs[i] != dropped) next.logs[next.n++] = s->logs[i];
    assert(next.n < SUCCESSION_MAX);
    next.logs[next.n++] = log;
    *s = next;
    return true;
}

bool succession_has_passed(const struct succession *s, uint64_t log)
{
    for (unsigned i = 0; i + 1 < s->n; i++)
        if (s->logs[i] == log) return true;
    return false;
}

void succession_encode(const struct succession *s, struct buf *out)
{
    assert(s->had_record);
    buf_adds(out, HEAD);
    for (unsigned i = 0; i < s->n; i++) buf_addf(out, " %016" PRIx64, s->logs[i]);
}

struct succession succession_decode(struct str data)
{
    const struct succession nothing = { 0 };
    if (data.n < strlen(HEAD) || memcmp(data.p, HEAD, strlen(HEAD)) != 0) return nothing;

    struct succession s = { .had_record = true };
    for (size_t at = strlen(HEAD); at < data.n; at += 1 + DIGITS) {
        char digits[DIGITS + 1] = "";
        if (data.n - at < 1 + DIGITS || data.p[at] != ' ') return nothing;
        memcpy(digits, data.p + at + 1, DIGITS);

        uint64_t log = strtoull(digits, NULL, 16);
        if (!log || strspn(digits, "0123456789abcdef") != DIGITS) return nothing;
        (void)succession_enter(&s, log);
    }
    return s;
}
