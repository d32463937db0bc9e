#include "log/paxos/generation.h"

/* The group's record has nine digits for the count, which covers the years 2024 to 2054. */
enum {
    ZERO_SECONDS = 1700000000,
    UNDATED = 1000000, /* the clock was outside those years */
    UNDATED_SPREAD = 500000,
    DATED_MIN = 2000000,
    DATED_MAX = 990000000,
    UNSEEN_CHANGES_MAX = 99, /* by members that are cut off */
};

uint32_t generation_at(int64_t ms)
{
    int64_t seconds = ms / 1000 - ZERO_SECONDS;
    if (seconds >= DATED_MIN && seconds <= DATED_MAX) return (uint32_t)seconds;

    /* Imports recognize each other by their generation, so restores must differ under such a clock too. */
    return UNDATED + (uint32_t)((uint64_t)ms % UNDATED_SPREAD);
}

uint32_t generation_after(uint32_t known, uint32_t now)
{
    if (now > known) return now;

    /* The last restore has just happened. A count far ahead of the clock would outrank the next one. */
    if (now >= DATED_MIN && known - now < UNSEEN_CHANGES_MAX) return known + 1;

    /* The clock is wrong, so it does not cover the changes that are not known here. */
    return known + UNSEEN_CHANGES_MAX + 1;
}

bool is_generation(uint32_t changes)
{
    return changes >= UNDATED;
}
