#include "core/tasks/failed_checks.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/launch/plan.h"
#include "core/launch/task_members.h"
#include "core/tasks/status.h"

#include <assert.h>

/* The failures in a row of one process. */
struct series {
    int32_t n;
    uint8_t last_uuid[16];
};

/* A task with a process whose latest check has failed. */
struct failing_task {
    struct map_link by_id;                         /* first member */
    struct series series[1 + LIMIT_TASK_SIDECARS]; /* in the order of launch_plan.processes */
};

static struct failing_task *find(const struct sched *s, struct str task_id)
{
    return (struct failing_task *)map_find(&s->failing_tasks, task_id);
}

static bool has_failures(const struct failing_task *f)
{
    for (int i = 0; i <= LIMIT_TASK_SIDECARS; i++)
        if (f->series[i].n) return true;
    return false;
}

static void count_failure(struct series *series, const struct status_update *u)
{
    /* The master and the agent only repeat the last result, for example in a reconciliation. */
    if (!u->has_uuid || u->source != SOURCE_EXECUTOR) return;

    /* An update is sent again until it has been acknowledged. */
    if (series->n && memcmp(series->last_uuid, u->uuid, sizeof(u->uuid)) == 0) return;

    memcpy(series->last_uuid, u->uuid, sizeof(u->uuid));
    if (series->n < INT32_MAX) series->n++;
}

/* Whether an update has started the task, which has not yet been available for the whole watch. */
static bool is_watched(const struct sched *s, const struct task *t)
{
    const struct api_job_update_details *d = store_job_of(t)->active_update;
    if (!d || t->events[0].timestamp_ms < d->update->summary->state->created_timestamp_ms) return false;
    return task_age_ms(s, t) <= d->update->instructions->settings->min_wait_in_instance_running_ms;
}

enum task_health failed_checks_count(struct sched *s, const struct status_update *u)
{
    if (u->state != MESOS_RUNNING || u->health == HEALTH_UNKNOWN) return u->health;
    if (u->health == HEALTH_GOOD && !s->failing_tasks.first) return u->health;

    struct str sidecar;
    const struct task *t = store_task(s->store, member_id_split(u->task_id, &sidecar));
    if (!t || !task_is_extended(t->config->api) || !status_in(t->status, ST(RUNNING) | ST(PARTITIONED)))
        return u->health;

    const struct launch_plan *plan = config_plan(t->config);
    const struct launch_process *process = launch_process_named(plan, sidecar);
    const struct api_health_check *check = process ? process->command.health_check : NULL;
    if (!check || check->unavailable_after <= 1) return u->health;

    struct failing_task *f = find(s, t->id);
    if (!f && u->health == HEALTH_GOOD) return u->health;
    if (!f) f = map_add_new(&s->failing_tasks, t->id, sizeof(*f));

    assert(process - plan->processes <= LIMIT_TASK_SIDECARS);
    struct series *series = &f->series[process - plan->processes];
    if (u->health == HEALTH_GOOD) {
        series->n = 0;
        if (!has_failures(f)) map_delete(&s->failing_tasks, f);
        return u->health;
    }
    count_failure(series, u);

    /* Only an instance that was available stays so, and an update counts every failure of a new one. */
    if (t->unhealthy || !task_has_run(t) || is_watched(s, t)) return HEALTH_BAD;
    return series->n < check->unavailable_after ? HEALTH_UNKNOWN : HEALTH_BAD;
}

bool failed_check_is_tolerated(const struct sched *s, const struct task *t)
{
    return !t->unhealthy && s->failing_tasks.first && find(s, t->id);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    struct failing_task *f = c->deleted || status_in(c->task->status, TASKS_TERMINAL) ? find(s, c->task->id) : NULL;
    if (f) map_delete(&s->failing_tasks, f);
}

static void release(struct sched *s)
{
    map_delete_all(&s->failing_tasks);
}

const struct sched_feature failed_checks_feature = { .release = release, .on_task_changed = on_task_changed };
