#include "core/sla/metrics.h"

#include "core/base/alloc.h"
#include "core/sla/metrics_impl.h"
#include "core/thrift/job_key.h"

#include <stdlib.h>

/* Services that are production jobs, or those that are not. */
struct kind {
    unsigned categories;
    const char *suffix; /* of the names */
    struct sla_totals totals;
};

struct measure {
    const struct image *image;
    const struct sla_window *w;
    struct sla_metrics *out;
    struct kind kinds[2];
};

/* ---------------- results ---------------- */

static void add_metric(struct measure *m, const struct kind *k, struct str group, const char *name, double value)
{
    struct sla_metrics *out = m->out;
    ARRAY_GROW(out->v, out->n + 1, out->cap);
    out->v[out->n++] =
        (struct sla_metric){ arena_strf(&out->arena, "sla_%.*s_%s%s", STR_ARG(group), name, k->suffix), value };
}

static void add_medians(struct measure *m, const struct kind *k, struct str group, struct sla_group *g)
{
    if (!(k->categories & SLA_MEDIANS) || !g->has_tasks) return;
    add_metric(m, k, group, "mtta_ms", sla_median(&g->assigned));
    add_metric(m, k, group, "mtts_ms", sla_median(&g->starting));
    add_metric(m, k, group, "mttr_ms", sla_median(&g->running));
}

static void add_platform_uptime(struct measure *m, const struct kind *k, struct str group, const struct sla_group *g)
{
    const struct sla_uptime *u = &g->uptime;
    if (k->categories & SLA_PLATFORM_UPTIME && g->has_tasks)
        add_metric(m, k, group, "platform_uptime_percent",
                   u->total_ms ? (double)u->up_ms * 100 / (double)u->total_ms : 100.0);
}

static void add_job_uptimes(struct measure *m, const struct kind *k, const struct sla_job *j)
{
    static const char *const names[SLA_RANKS] = { "job_uptime_50.00_sec", "job_uptime_75.00_sec",
                                                  "job_uptime_90.00_sec", "job_uptime_95.00_sec",
                                                  "job_uptime_99.00_sec" };
    for (int i = 0; i < SLA_RANKS && k->categories & SLA_JOB_UPTIMES; i++)
        add_metric(m, k, j->text, names[i], j->n_running ? sla_rank_value(&j->ranks[i], m->w->to_ms) / 1000 : 0);
}

static void add_totals(struct measure *m, struct kind *k)
{
    static const char *const resources[SLA_RESOURCES] = { "cpu", "ram", "disk" };
    static const char *const sizes[SLA_SIZES] = { "small", "medium", "large", "xlarge", "xxlarge" };
    add_platform_uptime(m, k, STR("cluster"), &k->totals.cluster);
    add_medians(m, k, STR("cluster"), &k->totals.cluster);
    sla_group_release(&k->totals.cluster);
    for (uint32_t r = 0; r < SLA_RESOURCES; r++)
        for (uint32_t s = 0; s < SLA_SIZES; s++) {
            struct str name = arena_strf(&m->out->arena, "%s_%s", resources[r], sizes[s]);
            add_medians(m, k, name, &k->totals.sizes[r][s]);
            sla_group_release(&k->totals.sizes[r][s]);
        }
}

/* ---------------- jobs ---------------- */

/* g is what has happened to it in the window. */
static void add_job(struct measure *m, const struct sla_job *j, struct sla_group *g)
{
    struct kind *k = &m->kinds[j->production];
    struct sla_totals *t = &k->totals;
    g->has_tasks = t->cluster.has_tasks = true;
    t->cluster.uptime.total_ms += g->uptime.total_ms;
    t->cluster.uptime.up_ms += g->uptime.up_ms;
    for (uint32_t r = 0; r < SLA_RESOURCES; r++)
        for (uint32_t s = 0; s < SLA_SIZES; s++)
            if (j->sizes[r] >> s & 1) t->sizes[r][s].has_tasks = true;
    add_job_uptimes(m, k, j);
    add_platform_uptime(m, k, j->text, g);
    add_medians(m, k, j->text, g);
}

static void add_quiet_job(struct measure *m, const struct sla_job *j)
{
    int64_t length_ms = m->w->to_ms - m->w->from_ms;
    struct sla_group g = { .uptime = { .total_ms = j->n_expected * length_ms, .up_ms = j->n_up * length_ms } };
    add_job(m, j, &g);
}

static int by_job_and_instance(const void *a, const void *b)
{
    const struct sla_member *x = a, *y = b;
    if (x->job != y->job) return x->job > y->job ? 1 : -1;
    if (x->instance_id != y->instance_id) return x->instance_id > y->instance_id ? 1 : -1;
    return (x->at > y->at) - (x->at < y->at);
}

/* Returns their number. */
static uint32_t add_changed_jobs(struct measure *m, struct sla_member *v, uint32_t n)
{
    uint32_t n_jobs = 0;
    if (n) qsort(v, n, sizeof(*v), by_job_and_instance);
    for (uint32_t i = 0, end; i < n; i = end, n_jobs++) {
        struct sla_group g = { 0 };
        for (end = i + 1; end < n && v[end].job == v[i].job;) end++;
        sla_measure_job(v + i, end - i, m->image, m->w, &g, &m->kinds[v[i].job->production].totals);
        add_job(m, v[i].job, &g);
        sla_group_release(&g);
    }
    return n_jobs;
}

/* ---------------- which jobs have changed ---------------- */

static struct sla_job *job_of(struct sla_memory *memory, const struct api_task_config *c)
{
    struct arena a = { 0 };
    struct str text = job_key_text(c->job, &a);
    struct str key = arena_strf(&a, "%d%.*s", c->production, STR_ARG(text));
    struct sla_job *j = (struct sla_job *)map_find(&memory->jobs, key);
    if (!j) {
        j = map_add_new(&memory->jobs, key, sizeof(*j));
        j->production = c->production;
        j->text = str_skip(j->by_key.key, 1);
    }
    arena_release(&a);
    return j;
}

/* Tasks of few configs follow each other, so that most searches end here. */
struct recent {
    struct {
        const struct config *config;
        struct sla_job *job; /* NULL: it is not measured */
    } v[4096];
};

static struct sla_job *recent_job(struct recent *r, const struct measure *m, struct sla_memory *memory,
                                  const struct config *c)
{
    uint32_t at = (uint32_t)((uintptr_t)c * 0x9e3779b97f4a7c15u >> 52);
    if (r->v[at].config == c) return r->v[at].job;
    r->v[at].config = c;
    bool measured = c->api->is_service && m->kinds[c->api->production].categories;
    return r->v[at].job = measured ? job_of(memory, c->api) : NULL;
}

/* Makes a member of each task; its job is NULL if it is not measured. */
static void see_tasks(const struct measure *m, struct sla_memory *memory, struct sla_member *v)
{
    struct recent *recent = xcalloc(1, sizeof(*recent));
    for (struct sla_job *j = (struct sla_job *)memory->jobs.first; j; j = (struct sla_job *)j->by_key.next)
        j->n_seen = 0, j->changes_seen = 0;
    for (uint32_t i = 0; i < m->image->n; i++) {
        const struct task *t = m->image->tasks[i];
        struct sla_job *j = recent_job(recent, m, memory, t->config);
        v[i] = (struct sla_member){ j, t->instance_id, i };
        if (!j) continue;
        j->n_seen++;
        j->changes_seen += t->change;
    }
    free(recent);
}

static bool is_quiet(const struct sla_job *j, const struct sla_window *w)
{
    return j->n_seen == j->n_tasks && j->changes_seen == j->changes && j->last_event_ms < w->from_ms;
}

/* Returns the number of members of other jobs, and moves them to the front. */
static uint32_t keep_changed(const struct measure *m, struct sla_member *v)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < m->image->n; i++)
        if (v[i].job && !is_quiet(v[i].job, m->w)) v[n++] = v[i];
    return n;
}

/* Must come before the changed jobs, which look quiet once they have been measured. */
static void add_quiet_jobs(struct measure *m, struct sla_memory *memory)
{
    for (struct sla_job *j = (struct sla_job *)memory->jobs.first, *next; j; j = next) {
        next = (struct sla_job *)j->by_key.next;
        if (!j->n_seen)
            map_delete(&memory->jobs, j);
        else if (is_quiet(j, m->w))
            add_quiet_job(m, j);
    }
}

/* ---------------- all of it ---------------- */

static int by_name(const void *a, const void *b)
{
    return str_cmp(((const struct sla_metric *)a)->name, ((const struct sla_metric *)b)->name);
}

void sla_measure(struct sla_memory *memory, const struct image *image, const struct sla_window *w,
                 struct sla_metrics *ret)
{
    struct measure m = { .image = image,
                         .w = w,
                         .out = ret,
                         .kinds = { { .categories = w->others, .suffix = "_nonprod" },
                                    { .categories = w->production, .suffix = "" } } };
    struct sla_member *v = xmalloc((image->n + 1) * sizeof(*v));
    see_tasks(&m, memory, v);
    uint32_t n = keep_changed(&m, v);
    add_quiet_jobs(&m, memory);
    memory->n_measured = add_changed_jobs(&m, v, n);
    for (int k = 0; k < 2; k++) add_totals(&m, &m.kinds[k]);
    if (ret->n) qsort(ret->v, ret->n, sizeof(*ret->v), by_name);
    free(v);
}

void sla_memory_release(struct sla_memory *memory)
{
    map_delete_all(&memory->jobs);
}

void sla_metrics_release(struct sla_metrics *m)
{
    free(m->v);
    arena_release(&m->arena);
    *m = (struct sla_metrics){ 0 };
}
