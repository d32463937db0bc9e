#include "core/usage/rows.h"

#include "core/base/limits.h"
#include "core/launch/task_members.h"
#include "core/sched/sched_impl.h"
#include "core/usage/advice.h"

#include <math.h>

/* More than have a file, so that the sums of a large cluster's machines leave room for its jobs. */
enum { MAX_ROWS = 10 * (LIMIT_HISTORY_JOBS + LIMIT_HISTORY_MACHINES) };

void usage_row_merge(struct usage_row *row, const struct usage_row *more)
{
    row->cpu_secs += more->cpu_secs;
    row->measured_secs += more->measured_secs;
    row->peak_cpus = fmax(row->peak_cpus, more->peak_cpus);

    row->has_ram |= more->has_ram;
    row->is_sampled |= more->is_sampled;
    row->ram_mb = fmax(row->ram_mb, more->ram_mb);
    row->peak_ram_mb = fmax(row->peak_ram_mb, more->peak_ram_mb);
    if (more->instances > row->instances) row->instances = more->instances;

    /* Keep the lower limit, so that a kill is never blamed on a limit that was raised after it. */
    if (more->ram_limit_mb && (!row->ram_limit_mb || more->ram_limit_mb < row->ram_limit_mb))
        row->ram_limit_mb = more->ram_limit_mb;

    row->requests += more->requests;
    row->errors += more->errors;
    row->response_sum_ms += more->response_sum_ms;

    row->restarts += more->restarts;
    row->memory_kills += more->memory_kills;
    row->has_hit_limit |= more->has_hit_limit;
    row->releases += more->releases;
    row->dumps += more->dumps;

    /* The kinds are sorted by urgency. */
    if (more->has_problem && (!row->has_problem || more->problem < row->problem)) row->problem = more->problem;
    row->has_problem |= more->has_problem;
}

struct usage_row *usage_rows_get(struct usage_rows *rows, const char *prefix, struct str name)
{
    struct buf text = { 0 };
    buf_adds(&text, prefix);
    buf_add_str(&text, name);
    struct str key = buf_str(&text);

    struct keyed_row *found = (struct keyed_row *)map_find(&rows->by_key, key);
    if (!found && map_count(&rows->by_key) < MAX_ROWS) {
        found = ARENA_NEW(&rows->arena, struct keyed_row);
        map_add(&rows->by_key, &found->by_key, arena_str(&rows->arena, key));
    }
    buf_release(&text);
    return found ? &found->row : NULL;
}

void usage_rows_release(struct usage_rows *rows)
{
    map_clear(&rows->by_key);
    arena_release(&rows->arena);
    *rows = (struct usage_rows){ 0 };
}

struct usage_rows *usage_present(const struct sched *s)
{
    return s->usage_rows;
}

static void count_in(struct sched *s, const char *prefix, struct str name, const struct usage_row *counts)
{
    struct usage_row *row = name.p ? usage_rows_get(s->usage_rows, prefix, name) : NULL;
    if (row) usage_row_merge(row, counts);
}

void usage_count(struct sched *s, struct str job, struct str host, const struct usage_row *counts)
{
    struct usage_row shared = *counts;
    shared.ram_limit_mb = 0; /* only a job has one */
    count_in(s, USAGE_OF_CLUSTER, STR(""), &shared);
    count_in(s, USAGE_OF_MACHINE, host, &shared);
    count_in(s, USAGE_OF_JOB, job, counts);
}

/* ---------------- the feature ---------------- */

/* A restart is a task that takes the place of one that has run. Those of updates have no ancestor. */
static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->deleted || c->from != API_SCHEDULE_STATUS_INIT || !c->task->ancestor_id.p) return;
    const struct task *ancestor = store_task(s->store, c->task->ancestor_id);
    if (!ancestor || !ancestor->slave_host.n) return;
    usage_count(s, store_job_of(ancestor)->text, ancestor->slave_host, &(struct usage_row){ .restarts = 1 });
}

static void note_last_use(struct sched *s, const struct status_update *u)
{
    struct str sidecar;
    const struct task *t = store_task(s->store, member_id_split(u->task_id, &sidecar));
    if (!t) return;

    const struct job *j = store_job_of(t);
    double secs = fmax(u->last_use.secs, USAGE_SHORTEST_SECS);
    struct usage_row row = { .cpu_secs = u->last_use.cpu_secs,
                             .peak_cpus = u->last_use.cpu_secs / secs,
                             .has_ram = true,
                             .ram_mb = u->last_use.peak_mb,
                             .peak_ram_mb = u->last_use.peak_mb,
                             .ram_limit_mb = instance_limit_mb(config_plan(t->config)),
                             .instances = 1 };

    /* The same time must not count again for each instance, so only the last one adds it. */
    if (!j->n_in[API_SCHEDULE_STATUS_RUNNING] && !j->n_in[API_SCHEDULE_STATUS_KILLING]) row.measured_secs = secs;
    count_in(s, USAGE_OF_JOB, j->text, &row);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    for (uint32_t i = 0; ev->type == EV_STATUS && i < s->step.update->statuses_taken; i++)
        if (ev->status.v[i].has_last_use) note_last_use(s, &ev->status.v[i]);
}

static void release(struct sched *s)
{
    usage_rows_release(s->usage_rows);
}

const struct sched_feature usage_feature = {
    .state = FEATURE_STATE(usage_rows), .release = release, .on_event = on_event, .on_task_changed = on_task_changed
};
