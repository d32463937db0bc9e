#include "admin/api/events/digest.h"

#include "core/base/limits.h"
#include "core/base/text.h"

#include <stdlib.h>

#define MINUTE_MS 60000
/* A change is compared with so many before it. */
#define NEIGHBOURS 16

/* Like events within a minute. */
struct change {
    struct event *last; /* a copy */
    int64_t first_ms;
    uint32_t count;
};

/* Time series: the families of tasks, and how many failed or were lost. */
enum { FAILED = TASK_FAMILIES, LOST, SERIES };

struct minute {
    int64_t number; /* since the epoch */
    bool is_known;  /* the tasks were counted */
    uint32_t v[SERIES];
};

struct digest {
    struct change changes[LIMIT_DIGEST_CHANGES]; /* a ring; the oldest is at n % max once it is full */
    uint64_t n_changes;
    struct minute minutes[LIMIT_DIGEST_MINUTES]; /* by number % max */
};

struct digest *digest_new(void)
{
    return xcalloc(1, sizeof(struct digest));
}

void digest_free(struct digest *d)
{
    if (!d) return;
    for (size_t i = 0; i < LIMIT_DIGEST_CHANGES; i++) free(d->changes[i].last);
    free(d);
}

/* ---------------- adding ---------------- */

static bool is_failure(const struct event *e)
{
    return e->kind == EVENT_TASK && (e->status == API_SCHEDULE_STATUS_FAILED || e->status == API_SCHEDULE_STATUS_LOST);
}

/* Whether it is a change that people ask about, and no step of the usual way. */
static bool is_notable(const struct event *e)
{
    if (e->removed || e->status < 0) return false;
    if (e->kind == EVENT_UPDATE) return true;
    if (e->kind == EVENT_HOST) return e->status != API_MAINTENANCE_MODE_NONE || e->trust;
    switch (e->status) {
    case API_SCHEDULE_STATUS_PENDING:
        return e->is_new;
    case API_SCHEDULE_STATUS_KILLING:
    case API_SCHEDULE_STATUS_RESTARTING:
    case API_SCHEDULE_STATUS_PREEMPTING:
    case API_SCHEDULE_STATUS_DRAINING:
    case API_SCHEDULE_STATUS_PARTITIONED:
        return true;
    default:
        return is_failure(e);
    }
}

static bool belongs_to(const struct event *e, const struct change *c)
{
    /* Each step of an update is news of its own, and the next one may be that of another update. */
    if (e->kind == EVENT_UPDATE) return false;

    const struct event *last = c->last;
    return e->kind == last->kind && e->status == last->status && e->trust == last->trust &&
           e->at_ms - last->at_ms <= MINUTE_MS && (e->kind == EVENT_HOST || str_eq(e->subject, last->subject));
}

/* The change that the event repeats, or a new one. */
static struct change *change_of(struct digest *d, const struct event *e)
{
    for (uint64_t i = d->n_changes; i > 0 && d->n_changes - i < NEIGHBOURS; i--) {
        struct change *c = &d->changes[(i - 1) % LIMIT_DIGEST_CHANGES];
        if (belongs_to(e, c)) return c;
    }
    struct change *c = &d->changes[d->n_changes++ % LIMIT_DIGEST_CHANGES];
    free(c->last);
    *c = (struct change){ .first_ms = e->at_ms }; /* the caller sets the rest */
    return c;
}

/* NULL: it is too old. */
static struct minute *minute_of(struct digest *d, int64_t at_ms)
{
    int64_t number = at_ms / MINUTE_MS;
    if (number < 0) return NULL;
    struct minute *m = &d->minutes[number % LIMIT_DIGEST_MINUTES];
    if (m->number > number) return NULL;
    if (m->number < number) *m = (struct minute){ .number = number };
    return m;
}

static void add_failure(struct digest *d, const struct event *e)
{
    struct minute *m = minute_of(d, e->at_ms);
    if (m && e->status == API_SCHEDULE_STATUS_FAILED) m->v[FAILED]++;
    if (m && e->status == API_SCHEDULE_STATUS_LOST) m->v[LOST]++;
}

void digest_add(struct digest *d, const struct event *e)
{
    if (!is_notable(e)) return;
    struct change *c = change_of(d, e);
    bool again = c->last && e->kind == EVENT_HOST && str_eq(e->subject, c->last->subject); /* saved more than once */
    free(c->last);
    c->last = event_copy(e);
    c->count += !again;
    if (is_failure(e)) add_failure(d, e);
}

void digest_sample(struct digest *d, int64_t now_ms, const uint32_t tasks[TASK_FAMILIES])
{
    struct minute *m = minute_of(d, now_ms);
    if (!m) return;
    m->is_known = true;
    memcpy(m->v, tasks, TASK_FAMILIES * sizeof(*tasks));
}

/* ---------------- changes ---------------- */

void digest_write_changes(const struct digest *d, struct buf *out)
{
    static const char *const kinds[EVENT_KINDS] = { "task", "update", "host", "job" };
    buf_addc(out, '[');
    for (uint64_t i = d->n_changes; i > 0 && d->n_changes - i < LIMIT_DIGEST_CHANGES; i--) {
        const struct change *c = &d->changes[(i - 1) % LIMIT_DIGEST_CHANGES];
        buf_addf(out, "%s{\"kind\":\"%s\",\"count\":%u,\"since\":%lld,", i < d->n_changes ? "," : "",
                 kinds[c->last->kind], c->count, (long long)c->first_ms);
        buf_add(out, c->last->data.p + 1, c->last->data.n - 1);
    }
    buf_addc(out, ']');
}

/* ---------------- history ---------------- */

/* Minutes [from, from + n) as one value: tasks as of the last minute that is known, failures in total. */
static struct minute merge(const struct digest *d, int64_t from, int64_t n)
{
    struct minute sum = { 0 };
    for (int64_t i = from; i < from + n; i++) {
        const struct minute *m = &d->minutes[i % LIMIT_DIGEST_MINUTES];
        if (m->number != i) continue;
        sum.v[FAILED] += m->v[FAILED];
        sum.v[LOST] += m->v[LOST];
        if (!m->is_known) continue;
        sum.is_known = true;
        memcpy(sum.v, m->v, TASK_FAMILIES * sizeof(*sum.v));
    }
    return sum;
}

static void write_series(const char *name, const struct minute *v, int64_t n, int series, struct buf *out)
{
    buf_addf(out, ",\"%s\":[", name);
    for (int64_t i = 0; i < n; i++) {
        if (i) buf_addc(out, ',');
        if (v[i].is_known || v[i].v[series])
            text_i64(out, v[i].v[series]);
        else
            buf_adds(out, "null");
    }
    buf_addc(out, ']');
}

void digest_write_history(const struct digest *d, int64_t now_ms, int64_t since_ms, int64_t points, struct buf *out)
{
    static const char *const names[SERIES] = { "running", "starting", "waiting", "stopping", "failed", "lost" };
    int64_t last = now_ms / MINUTE_MS, first = since_ms / MINUTE_MS;
    if (first <= last - LIMIT_DIGEST_MINUTES) first = last - LIMIT_DIGEST_MINUTES + 1;
    if (first > last) first = last;
    if (first < 0) first = 0;
    if (points < 1) points = 1;
    if (points > LIMIT_DIGEST_MINUTES) points = LIMIT_DIGEST_MINUTES;
    int64_t minutes = last - first + 1, step = (minutes + points - 1) / points, n = (minutes + step - 1) / step;
    struct minute *v = xcalloc((size_t)n, sizeof(*v));
    first = last + 1 - n * step; /* the last step is complete */
    for (int64_t i = 0; i < n; i++) v[i] = merge(d, first + i * step < 0 ? 0 : first + i * step, step);
    int64_t from_ms = first * MINUTE_MS, step_ms = step * MINUTE_MS;
    buf_addf(out, "{\"from\":%lld,\"stepMs\":%lld,\"now\":%lld", (long long)from_ms, (long long)step_ms,
             (long long)now_ms);
    for (int series = 0; series < SERIES; series++) write_series(names[series], v, n, series, out);
    buf_addc(out, '}');
    free(v);
}
