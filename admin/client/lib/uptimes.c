#include "admin/client/lib/uptimes.h"

#include "core/base/order.h"
#include "core/base/quantity.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>

struct uptimes uptimes_of(const struct api_scheduled_task *v, uint32_t n)
{
    struct uptimes u = { ARENA_ARRAY(&client.arena, int64_t, n), 0 };
    int64_t now = time(NULL);
    for (uint32_t i = 0; i < n; i++) {
        const struct api_task_event *e = v[i].task_events, *end = e + v[i].n_task_events;
        while (e < end && e->status != API_SCHEDULE_STATUS_RUNNING) e++;
        if (e < end) u.seconds[u.n++] = now - e->timestamp / 1000;
    }
    if (u.n) qsort(u.seconds, u.n, sizeof(*u.seconds), compare_i64);
    return u;
}

double uptimes_percent(const struct uptimes *u, int64_t seconds, uint32_t total)
{
    uint32_t shorter = 0;
    while (shorter < u->n && u->seconds[shorter] < seconds) shorter++;
    return total ? 100.0 * (u->n - shorter) / total : 0;
}

int64_t uptimes_at(const struct uptimes *u, double percentile)
{
    uint32_t at_least = (uint32_t)floor(percentile / 100 * u->n);
    return at_least < u->n ? u->seconds[u->n - at_least - 1] : 0;
}

bool duration_read(struct str text, int64_t *ret)
{
    double seconds;
    if (!quantity_duration(text, QUANTITY_SECONDS, QUANTITY_UNIT_REQUIRED, &seconds) || seconds > 1e10) return false;
    if (fabs(seconds - round(seconds)) > 1e-6) return false; /* its users count whole seconds */
    *ret = llround(seconds);
    return true;
}
