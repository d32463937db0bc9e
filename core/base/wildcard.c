#include "core/base/wildcard.h"

bool wildcard_matches(struct str pattern, struct str text)
{
    /* After a mismatch, the last star takes one more character. */
    uint32_t p = 0, t = 0, after_star = 0, star_end = 0;
    while (t < text.n) {
        if (p < pattern.n && pattern.p[p] == '*') {
            after_star = ++p;
            star_end = t;
        } else if (p < pattern.n && (pattern.p[p] == '?' || pattern.p[p] == text.p[t])) {
            p++;
            t++;
        } else if (after_star) {
            p = after_star;
            t = ++star_end;
        } else {
            return false;
        }
    }
    while (p < pattern.n && pattern.p[p] == '*') p++;
    return p == pattern.n;
}
