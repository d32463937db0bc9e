#include "admin/api/agents/output_period.h"

#include <assert.h>
#include <sys/param.h>

/* A working agent's notes are precise to this time, or to this part of their age. */
enum { PRECISION_MS = 10 * 1000, PRECISION_PARTS = 100 };

void period_take_notes(struct output_period *p, struct str text)
{
    p->times.n = 0;
    p->has_notes = output_times_parse(text, &p->times);
}

/* Parts have the numbers of their notes, and the one after the last note has times.n. Some are empty. */
static int64_t end_of_part(const struct output_period *p, uint32_t i)
{
    /* An unfinished line stays with its note as long as nothing follows it. */
    if (i == p->times.n || p->times.v[i].size == p->size) return p->size;
    return p->times.v[i].lines;
}

/* A time outside the task's life is the error of a clock, and counts as the nearest one inside. */
static int64_t within_life(const struct output_period *p, int64_t ms)
{
    return MAX(MIN(ms, p->life.last_ms), p->life.first_ms);
}

static struct ms_range time_of_part(const struct output_period *p, uint32_t i)
{
    if (i < p->times.n)
        return (struct ms_range){ within_life(p, p->times.v[i].first_ms), within_life(p, p->times.v[i].last_ms) };

    int64_t noted_ms = i ? p->times.v[i - 1].last_ms : 0;
    return (struct ms_range){ within_life(p, noted_ms), within_life(p, INT64_MAX) };
}

void period_locate(struct output_period *p, int64_t size)
{
    /* The file has been emptied since its last note. */
    if (p->times.n && p->times.v[p->times.n - 1].size > size) p->times.n = 0;

    p->size = p->start = p->end = size;
    int64_t from = 0;
    for (uint32_t i = 0; i <= p->times.n; i++) {
        int64_t to = end_of_part(p, i);
        struct ms_range time = time_of_part(p, i);
        if (from < to && time.last_ms >= p->wanted.first_ms && time.first_ms <= p->wanted.last_ms) {
            p->start = MIN(p->start, from);
            p->end = to;
        }
        from = to;
    }
}

struct period_part period_part_at(const struct output_period *p, int64_t offset)
{
    assert(offset < p->size);
    uint32_t low = 0, high = p->times.n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (end_of_part(p, middle) > offset)
            high = middle;
        else
            low = middle + 1;
    }

    struct ms_range time = time_of_part(p, low);
    int64_t excess_ms = MAX(p->wanted.first_ms - time.first_ms, time.last_ms - p->wanted.last_ms);
    int64_t usual_ms = MAX(PRECISION_MS, (p->life.last_ms - time.last_ms) / PRECISION_PARTS);
    return (struct period_part){ .end = end_of_part(p, low),
                                 .at_ms = time.last_ms,
                                 .may_be_outside = excess_ms > usual_ms };
}
