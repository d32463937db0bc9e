#include "admin/server/commit_delay.h"

bool commit_delay_begins(struct commit_delay *d, size_t before, size_t held)
{
    if (before < 2 || before > COMMIT_DELAY_COMMANDS || held >= before) return false;
    if (d->skips) {
        d->skips--;
        return false;
    }
    d->awaited = before;
    d->initial = held;
    return true;
}

bool commit_delay_ends(struct commit_delay *d, size_t held)
{
    if (!d->awaited || held < d->awaited) return false;
    d->awaited = d->backoff = 0;
    return true;
}

void commit_delay_expire(struct commit_delay *d, size_t held)
{
    d->awaited = 0;
    if (held > d->initial) return;
    if (d->backoff < COMMIT_DELAY_SKIPS) d->backoff = d->backoff ? 2 * d->backoff : 4;
    d->skips = d->backoff;
}
