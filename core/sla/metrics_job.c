/* What the SLA statistics need to know of one job. */
#include "core/base/alloc.h"
#include "core/base/order.h"
#include "core/sla/metrics_impl.h"

#include <stdlib.h>

/* ---------------- samples ---------------- */

static void add_sample(struct sla_samples *s, int64_t v)
{
    ARRAY_GROW(s->v, s->n + 1, s->cap);
    s->v[s->n++] = v;
}

static void sort_samples(struct sla_samples *s)
{
    if (s->n) qsort(s->v, s->n, sizeof(*s->v), compare_i64);
}

/* What `percent` of the samples, which are sorted, reach or exceed. */
static struct sla_rank rank_of(const struct sla_samples *s, uint32_t percent)
{
    if (!s->n) return (struct sla_rank){ 0 };
    uint64_t at = (uint64_t)(100 - percent) * (s->n - 1);
    int64_t low = s->v[at / 100];
    return (struct sla_rank){ low, at % 100 ? s->v[at / 100 + 1] : low, at % 100 };
}

double sla_rank_value(const struct sla_rank *r, int64_t shift)
{
    return (double)(r->low + shift) + (double)(r->high - r->low) * (double)r->hundredths / 100;
}

double sla_median(struct sla_samples *s)
{
    sort_samples(s);
    struct sla_rank r = rank_of(s, 50);
    return sla_rank_value(&r, 0);
}

void sla_group_release(struct sla_group *g)
{
    free(g->assigned.v);
    free(g->starting.v);
    free(g->running.v);
    *g = (struct sla_group){ 0 };
}

/* ---------------- tasks ---------------- */

struct measure {
    const struct sla_window *w;
    struct sla_job *job;
    struct sla_group *group;
    struct sla_totals *totals;
    struct sla_samples since; /* minus the time since which a task runs */
    struct sla_event *events; /* of one instance */
    uint32_t cap_events;
};

/* The time from PENDING to the first such event in the window; -1: there is none. */
static int64_t wait_until(const struct task *t, enum api_schedule_status status, const struct sla_window *w)
{
    int64_t pending_ms = -1;
    for (uint32_t i = 0; i < t->n_events; i++) {
        int64_t ms = t->events[i].timestamp_ms;
        if (task_event_is_health(&t->events[i])) continue;
        if (t->events[i].status == API_SCHEDULE_STATUS_PENDING) pending_ms = ms;
        if (t->events[i].status == status && ms >= w->from_ms && ms < w->to_ms && pending_ms >= 0)
            return ms > pending_ms ? ms - pending_ms : 0;
    }
    return -1;
}

/* As in Aurora, uptime does not depend on health checks. */
static int64_t running_since_ms(const struct task *t)
{
    uint32_t n = t->n_events;
    while (n && task_event_is_health(&t->events[n - 1])) n--;
    return n ? t->events[n - 1].timestamp_ms : 0;
}

/* Upper limits of small, medium, large and xlarge, in thousandths of cpus and in MB. */
static uint32_t size_of(uint32_t resource, const struct usage *u)
{
    static const int64_t limits[SLA_RESOURCES][SLA_SIZES - 1] = {
        { 1000, 4000, 8000, 16000 },
        { 1024, 8192, 16384, 32768 },
        { 4096, 16384, 32768, 65536 },
    };
    const int64_t values[SLA_RESOURCES] = { u->cpus, u->ram_mb, u->disk_mb };
    uint32_t size = 0;
    while (size < SLA_SIZES - 1 && values[resource] > limits[resource][size]) size++;
    return size;
}

static void add_waits(struct sla_group *g, int64_t assigned, int64_t starting, int64_t running)
{
    if (assigned >= 0) add_sample(&g->assigned, assigned);
    if (starting >= 0) add_sample(&g->starting, starting);
    if (running >= 0) add_sample(&g->running, running);
}

static void add_task(struct measure *m, const struct task *t)
{
    bool active = status_in(t->status, TASKS_ACTIVE);
    int64_t assigned = active ? wait_until(t, API_SCHEDULE_STATUS_ASSIGNED, m->w) : -1;
    int64_t starting = active ? wait_until(t, API_SCHEDULE_STATUS_STARTING, m->w) : -1;
    int64_t running = active ? wait_until(t, API_SCHEDULE_STATUS_RUNNING, m->w) : -1;
    add_waits(m->group, assigned, starting, running);
    add_waits(&m->totals->cluster, assigned, starting, running);
    for (uint32_t r = 0; r < SLA_RESOURCES; r++) {
        uint32_t size = size_of(r, &t->config->usage);
        m->job->sizes[r] |= (uint8_t)(1u << size);
        add_waits(&m->totals->sizes[r][size], assigned, starting, running);
    }
    if (t->status == API_SCHEDULE_STATUS_RUNNING) add_sample(&m->since, -running_since_ms(t));
}

/* ---------------- instances ---------------- */

/* Its tasks. */
static void add_instance(struct measure *m, const struct sla_member *v, uint32_t n, const struct image *image)
{
    uint32_t n_events = 0;
    for (uint32_t i = 0; i < n; i++) {
        const struct task *t = image->tasks[v[i].at];
        add_task(m, t);
        ARRAY_GROW(m->events, n_events + t->n_events, m->cap_events);
        for (uint32_t k = 0; k < t->n_events; k++, n_events++)
            m->events[n_events] = (struct sla_event){ t->events[k].timestamp_ms, n_events, t->events[k].status };
    }
    sla_add_uptime(m->events, n_events, m->w, &m->group->uptime);
    int64_t last_ms = n_events ? m->events[n_events - 1].ms : INT64_MIN;
    if (last_ms > m->job->last_event_ms) m->job->last_event_ms = last_ms;
}

/* What will stay true until something happens to the job. */
static void remember(struct measure *m)
{
    static const uint32_t percents[SLA_RANKS] = { 50, 75, 90, 95, 99 };
    struct sla_job *j = m->job;
    sort_samples(&m->since);
    for (int i = 0; i < SLA_RANKS; i++) j->ranks[i] = rank_of(&m->since, percents[i]);
    j->n_running = m->since.n;
    j->n_expected = m->group->uptime.n_expected;
    j->n_up = m->group->uptime.n_up;
    j->n_tasks = j->n_seen;
    j->changes = j->changes_seen;
}

void sla_measure_job(const struct sla_member *v, uint32_t n, const struct image *image, const struct sla_window *w,
                     struct sla_group *g, struct sla_totals *totals)
{
    struct measure m = { .w = w, .job = v->job, .group = g, .totals = totals };
    m.job->last_event_ms = INT64_MIN;
    for (uint32_t r = 0; r < SLA_RESOURCES; r++) m.job->sizes[r] = 0;
    for (uint32_t i = 0, end; i < n; i = end) {
        for (end = i + 1; end < n && v[end].instance_id == v[i].instance_id;) end++;
        add_instance(&m, v + i, end - i, image);
    }
    remember(&m);
    free(m.since.v);
    free(m.events);
}
