/* How long ended tasks are remembered. Each one is deleted history_prune_threshold after it has ended. Of a job with
 * more than history_max_per_job_threshold of them the oldest are deleted earlier, but not before
 * history_min_retention_threshold has passed.
 *
 * Tasks end in the order of time, so a queue per job has the oldest at its head, and each task costs the same however
 * many the job has. */
#include "core/base/map.h"
#include "core/base/stats.h"
#include "core/base/table.h"
#include "core/sched/sched_impl.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

#include <utlist.h>

struct ended_task {
    struct sched_timer timer; /* history_prune_threshold */
    int64_t ended_ms;         /* monotonic clock; before this process began for a replayed task */
    struct job_history *job;
    struct ended_task *prev, *next;
    struct table_link by_id;
    struct str id;
    char bytes[];
};

struct job_history {
    struct sched_timer timer; /* set while the job has too many: when its oldest may go */
    struct ended_task *head;
    const struct api_job_key *key; /* in `arena` */
    struct arena arena;
    struct map_link by_text; /* of the key */
};

struct history {
    struct map jobs;
    struct table tasks; /* by id */
};

/* Frees the job's entry with its last task. */
static void forget(struct sched *s, struct ended_task *e)
{
    struct job_history *j = e->job;
    DL_DELETE(j->head, e);
    sched_timer_cancel(s, &e->timer);
    table_remove(&s->history->tasks, &e->by_id);
    free(e);
    if (j->head) return;
    sched_timer_cancel(s, &j->timer);
    map_remove(&s->history->jobs, &j->by_text);
    arena_release(&j->arena);
    free(j);
}

static void history_release(struct sched *s)
{
    while (s->history->jobs.first) forget(s, container_of(s->history->jobs.first, struct job_history, by_text)->head);
    table_release(&s->history->tasks);
}

static void delete_task(struct sched *s, struct ended_task *e)
{
    stat_add(s->count.tasks_pruned, task_delete(s, e->id, "prune"));
    forget(s, e);
}

static void on_old(struct sched *s, struct sched_timer *t)
{
    delete_task(s, container_of(t, struct ended_task, timer));
}

static bool has_too_many(const struct sched *s, const struct job_history *j)
{
    const struct job *job = store_job(s->store, j->key);
    return job && (int64_t)job->n_terminal > s->config.history_max_per_job_threshold;
}

static int64_t until_removable(const struct sched *s, const struct job_history *j)
{
    return j->head->ended_ms + s->config.history_min_retention_threshold - s->mono_ms;
}

/* One task per call: the timer is due again at once if the next one may go too, and a step runs a limited number. */
static void on_surplus(struct sched *s, struct sched_timer *t)
{
    struct job_history *j = container_of(t, struct job_history, timer);
    if (!has_too_many(s, j)) return;
    if (until_removable(s, j) > 0) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, until_removable(s, j), on_surplus);
        return;
    }
    bool last = !j->head->next;
    delete_task(s, j->head);
    if (!last) sched_timer_set(s, t, TIMER_NEEDS_NOTHING, until_removable(s, j), on_surplus);
}

static struct job_history *job_history_of(struct sched *s, const struct api_job_key *key)
{
    struct str text = job_key_text(key, &s->step.scratch);
    struct map_link *known = map_find(&s->history->jobs, text);
    if (known) return container_of(known, struct job_history, by_text);
    struct job_history *j = xcalloc(1, sizeof(*j));
    j->key = thrift_clone(&api_job_key_desc, key, &j->arena);
    map_add(&s->history->jobs, &j->by_text, arena_str(&j->arena, text));
    return j;
}

static struct ended_task *remember(struct sched *s, const struct task *t, int64_t age_ms)
{
    struct ended_task *e = xcalloc(1, sizeof(*e) + t->id.n + 1);
    memcpy(e->bytes, t->id.p, t->id.n);
    e->id = (struct str){ e->bytes, t->id.n };
    e->ended_ms = s->mono_ms - age_ms;
    struct job_history *j = e->job = job_history_of(s, task_job(t));
    DL_APPEND(j->head, e);
    table_add(&s->history->tasks, &e->by_id, hash_key(e->id.p, e->id.n));
    return e;
}

static void forget_deleted(struct sched *s, struct str id)
{
    struct table_link *l = table_first(&s->history->tasks, hash_key(id.p, id.n));
    while (l && !str_eq(container_of(l, struct ended_task, by_id)->id, id)) l = table_next(l);
    if (l) forget(s, container_of(l, struct ended_task, by_id));
}

static void history_on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->deleted) forget_deleted(s, c->task->id);
    if (c->deleted || !status_in(c->task->status, TASKS_TERMINAL)) return;
    if (task_was_in(c, TASKS_TERMINAL)) return;
    /* Only of a task that was replayed can time have passed; the clock of the leader before us may have been wrong. */
    int64_t age = c->from < 0 ? s->wall_ms - task_last_event_ms(c->task) : 0;
    if (age < 0) age = 0;
    if (age > s->config.history_prune_threshold) age = s->config.history_prune_threshold;
    struct ended_task *e = remember(s, c->task, age);
    int64_t left = s->config.history_prune_threshold - age, least = s->config.history_min_retention_threshold;
    sched_timer_set(s, &e->timer, TIMER_NEEDS_NOTHING, left > least ? left : least, on_old);
    if (!sched_timer_is_set(&e->job->timer) && has_too_many(s, e->job))
        sched_timer_set(s, &e->job->timer, TIMER_NEEDS_NOTHING, until_removable(s, e->job), on_surplus);
}

int64_t history_kept_since_ms(struct sched *s, const struct api_job_key *key)
{
    int64_t kept_ms = s->config.history_prune_threshold;

    /* A job at its limit may have lost any task before its oldest one. */
    const struct job *job = store_job(s->store, key);
    if (job && (int64_t)job->n_terminal >= s->config.history_max_per_job_threshold) {
        struct map_link *known = map_find(&s->history->jobs, job->text);
        int64_t oldest_ms = known ? s->mono_ms - container_of(known, struct job_history, by_text)->head->ended_ms : 0;
        if (oldest_ms < kept_ms) kept_ms = oldest_ms;
    }

    if (kept_ms < s->config.history_min_retention_threshold) kept_ms = s->config.history_min_retention_threshold;
    return s->wall_ms - kept_ms;
}

const struct sched_feature history_feature = {
    .replayed_states = TASKS_TERMINAL,
    .state = FEATURE_STATE(history),
    .release = history_release,
    .on_task_changed = history_on_task_changed,
};
