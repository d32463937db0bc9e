/* What becomes of the SLAs of jobs if hosts go down. */
#include "admin/client/operator/admin.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/uptimes.h"
#include "core/base/alloc.h"
#include "core/base/text.h"
#include "core/store/task_status.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* Tasks of one job, next to each other in `tasks`. */
struct job_tasks {
    const char *key;
    uint32_t first, n;
};

/* A job has tasks on this host. */
struct place {
    struct str host;
    uint32_t job;
};

struct domain {
    struct tasks tasks;
    struct job_tasks *jobs;
    uint32_t n_jobs;
    struct place *places; /* by host and job */
    uint32_t n_places;
};

bool parse_percentage(const char *text, void *to, struct buf *why)
{
    double v;
    if (text_parse_double(str_c(text), &v) && v > 0 && v <= 100) {
        *(double *)to = v;
        return true;
    }
    return buf_fail(why, "'%s' is not a percentage greater than 0 and at most 100", text);
}

bool parse_duration(const char *text, void *to, struct buf *why)
{
    if (duration_read(str_c(text), to)) return true;
    return buf_fail(why, "'%s' is not a duration, such as 30s, 1h30m or 7d", text);
}

bool parse_grouping(const char *text, void *to, struct buf *why)
{
    *(bool *)to = strcmp(text, "none") == 0;
    if (*(bool *)to || strcmp(text, "by_host") == 0) return true;
    return buf_fail(why, "unknown grouping '%s': choose from by_host,none", text);
}

/* ---- tasks ---- */

static struct api_job_key *job_of(const struct api_scheduled_task *t)
{
    return t->assigned_task->task->job;
}

static int by_job(const void *a, const void *b)
{
    return thrift_compare(&api_job_key_desc, job_of(a), job_of(b));
}

static enum status query(struct cluster *c, struct api_task_query *q, struct tasks *ret)
{
    struct tasks all;
    enum status st = tasks_query(c, q, &client.arena, &all);
    *ret = (struct tasks){ all.v, 0 };
    for (uint32_t i = 0; i < all.n; i++) {
        const struct api_assigned_task *a = all.v[i].assigned_task;
        if (a && a->task && a->task->job && a->task->production && a->slave_host.n) ret->v[ret->n++] = all.v[i];
    }
    if (ret->n) qsort(ret->v, ret->n, sizeof(*ret->v), by_job);
    return st;
}

/* All live tasks of production jobs; with hosts, of those that have tasks there. Sorted by job. */
static enum status load_tasks(struct cluster *c, const struct hosts *hosts, struct tasks *ret)
{
    struct api_task_query q = tasks_in_states(TASKS_STOPPING | ST(PARTITIONED) | ST(RUNNING));
    struct api_task_query there = q;
    there.has_slave_hosts = hosts->n != 0;
    there.n_slave_hosts = hosts->n;
    there.slave_hosts = hosts->v;
    enum status st = query(c, &there, ret);
    if (st || !ret->n || !hosts->n) return st;
    THRIFT_SET(&q, job_keys, ARENA_ARRAY(&client.arena, struct api_job_key, ret->n));
    for (uint32_t i = 0; i < ret->n; i++)
        if (!i || by_job(&ret->v[i], &ret->v[i - 1]) != 0) q.job_keys[q.n_job_keys++] = *job_of(&ret->v[i]);
    return query(c, &q, ret);
}

/* ---- where jobs are ---- */

static int by_host(const void *a, const void *b)
{
    const struct place *x = a, *y = b;
    int d = str_cmp(x->host, y->host);
    return d ? d : (x->job > y->job) - (x->job < y->job);
}

static void add_job(struct domain *d, const struct cluster *c, uint32_t first, uint32_t n, const struct hosts *hosts)
{
    for (uint32_t i = first; i < first + n; i++) {
        struct str host = d->tasks.v[i].assigned_task->slave_host;
        if (!hosts->n || hosts_have(hosts, host)) d->places[d->n_places++] = (struct place){ host, d->n_jobs };
    }
    d->jobs[d->n_jobs++] = (struct job_tasks){ job_text(c->name, job_of(&d->tasks.v[first])), first, n };
}

static void build(struct domain *d, const struct cluster *c, const struct hosts *hosts, int min_instances)
{
    d->jobs = ARENA_ARRAY(&client.arena, struct job_tasks, d->tasks.n);
    d->places = ARENA_ARRAY(&client.arena, struct place, d->tasks.n);
    for (uint32_t i = 0, n; i < d->tasks.n; i += n) {
        for (n = 1; i + n < d->tasks.n && by_job(&d->tasks.v[i], &d->tasks.v[i + n]) == 0;) n++;
        if (min_instances <= 0 || n >= (uint32_t)min_instances) add_job(d, c, i, n, hosts);
    }
    if (!d->n_places) return;
    qsort(d->places, d->n_places, sizeof(*d->places), by_host);
    uint32_t n = 1;
    for (uint32_t i = 1; i < d->n_places; i++)
        if (by_host(&d->places[i], &d->places[n - 1]) != 0) d->places[n++] = d->places[i];
    d->n_places = n;
}

/* ---- the effects ---- */

/* How long until so many percent of `total` instances have been up for so long; -1: too few are left. */
static int64_t time_to_safety(const struct uptimes *u, uint32_t total, struct sla wanted)
{
    int64_t needed = (int64_t)ceil(total * wanted.percentage / 100), index = u->n - needed;
    return index < 0 || index >= u->n ? -1 : wanted.seconds - u->seconds[index];
}

/* The job without its tasks on these places. */
static struct sla_effect simulate(const struct domain *d, const struct job_tasks *j, const struct place *group,
                                  uint32_t n, struct sla wanted)
{
    struct api_scheduled_task *left = xcalloc(j->n, sizeof(*left));
    uint32_t n_left = 0;
    for (uint32_t i = j->first; i < j->first + j->n; i++) {
        struct place p = { d->tasks.v[i].assigned_task->slave_host, (uint32_t)(j - d->jobs) };
        if (!bsearch(&p, group, n, sizeof(*group), by_host)) left[n_left++] = d->tasks.v[i];
    }
    struct uptimes u = uptimes_of(left, n_left);
    free(left);
    struct sla_effect e = { .job = j->key, .wanted = wanted };
    e.percentage = uptimes_percent(&u, wanted.seconds, j->n);
    e.safe = e.percentage >= wanted.percentage;
    e.safe_in = e.safe ? 0 : time_to_safety(&u, j->n, wanted);
    return e;
}

/* The places that go down with the first of them. */
static uint32_t group_size(const struct place *p, uint32_t n, bool one_group)
{
    uint32_t size = 1;
    while (size < n && (one_group || str_eq(p[size].host, p[0].host))) size++;
    return size;
}

enum status sla_probe(struct cluster *c, const struct hosts *hosts, int min_instances, bool one_group,
                      struct sla (*limit)(const char *job), struct sla_effects *ret)
{
    struct domain d = { 0 };
    enum status st = load_tasks(c, hosts, &d.tasks);
    if (st) return st;
    build(&d, c, hosts, min_instances);
    *ret = (struct sla_effects){ ARENA_ARRAY(&client.arena, struct sla_effect, d.n_places), d.n_places };
    for (uint32_t i = 0, n; i < d.n_places; i += n) {
        n = group_size(&d.places[i], d.n_places - i, one_group);
        for (uint32_t k = i; k < i + n; k++) {
            const struct job_tasks *j = &d.jobs[d.places[k].job];
            ret->v[k] = simulate(&d, j, &d.places[i], n, limit(j->key));
            ret->v[k].host = d.places[k].host;
        }
    }
    return STATUS_OK;
}

static void print_table(const struct sla_effects *l, bool only_unsafe)
{
    struct table_out t = { 0 };
    table_row(&t, "HOST", "JOB", "STAYS UP", "SAFE", NULL);
    for (uint32_t i = 0; i < l->n; i++) {
        const struct sla_effect *e = &l->v[i];
        const char *later = e->safe_in < 0 ? "no" : textf("in %s", duration_text(e->safe_in));
        if (only_unsafe && e->safe) continue;
        table_row(&t, arena_str(&client.arena, e->host).p, e->job, textf("%.2f %%", e->percentage),
                  e->safe ? "yes" : later, NULL);
    }
    table_print(&t);
}

/* Scripts written for Aurora's client read these lines, so only a terminal gets a table. */
void sla_print(const struct sla_effects *l, bool only_unsafe)
{
    if (output_is_terminal()) {
        if (l->n) print_table(l, only_unsafe);
        return;
    }
    for (uint32_t i = 0; i < l->n; i++) {
        const struct sla_effect *e = &l->v[i];
        if (only_unsafe && e->safe) continue;
        printf("%.*s\t%s\t%.2f\t%s\t", STR_ARG(e->host), e->job, e->percentage, e->safe ? "True" : "False");
        if (e->safe_in < 0)
            printf("n/a\n");
        else
            printf("%lld\n", (long long)e->safe_in);
    }
}
