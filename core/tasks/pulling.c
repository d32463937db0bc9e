#include "core/tasks/pulling.h"

#include "core/base/limits.h"
#include "core/launch/plan.h"
#include "core/tasks/tasks.h"

enum { USUAL_START_MS = 5000, EXAMINED_TASKS = 16 };

/* The states of a task whose image is being pulled. A reconciliation moves it from ASSIGNED to STARTING. Groups and
 * executors also stay in STARTING for other reasons. */
static uint32_t pulling_states(const struct task *t)
{
    const struct launch_plan *plan = config_plan(t->config);
    if (!plan->has_image && !plan->in_docker) return 0;
    if (plan->kind == LAUNCH_GROUP || plan->kind == LAUNCH_EXECUTOR) return ST(ASSIGNED);
    return ST(ASSIGNED) | ST(STARTING);
}

bool task_may_be_pulling(const struct task *t)
{
    return status_in(t->status, pulling_states(t)) && !task_command_runs(t);
}

/* When the task's pull ended in a start, on the wall clock, or the present time while it lasts; 0: it had no pull. */
static int64_t pulled_until_ms(const struct sched *s, const struct task *t)
{
    uint32_t states = pulling_states(t), first = 0;
    while (first < t->n_events && !status_in(t->events[first].status, states)) first++;
    uint32_t next = first;
    while (next < t->n_events && status_in(t->events[next].status, states)) next++;
    if (first == t->n_events) return 0;
    if (next < t->n_events && !status_in(t->events[next].status, ST(STARTING) | ST(RUNNING))) return 0;

    int64_t end_ms = next < t->n_events ? t->events[next].timestamp_ms : s->wall_ms;
    if ((states & ST(STARTING)) && task_command_runs(t)) end_ms = task_command_began_ms(t);
    int64_t lasted_ms = end_ms - t->events[first].timestamp_ms;
    return lasted_ms >= USUAL_START_MS && lasted_ms <= LIMIT_PULL_MS ? end_ms : 0;
}

bool task_is_pulling(const struct sched *s, const struct task *t)
{
    return task_may_be_pulling(t) && pulled_until_ms(s, t);
}

int64_t job_since_pull_ms(const struct sched *s, const struct job *j)
{
    int64_t latest_ms = 0;
    const struct task *t = NULL;
    for (int i = 0; j && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        /* A task that follows a failure does not count, or a job that crashes would never reach its deadline. */
        int64_t until_ms = t->failure_count ? 0 : pulled_until_ms(s, t);
        if (until_ms > latest_ms && until_ms <= s->wall_ms) latest_ms = until_ms;
    }
    return latest_ms ? s->wall_ms - latest_ms : INT64_MAX;
}

int64_t time_left_without_pulls(const struct sched *s, const struct job *j, int64_t limit_ms, int64_t waited_ms)
{
    /* Callers ask for each instance, so the job's tasks are examined only when it matters. */
    if (waited_ms < limit_ms) return limit_ms - waited_ms;
    int64_t since_pull_ms = job_since_pull_ms(s, j);
    return limit_ms - (since_pull_ms < waited_ms ? since_pull_ms : waited_ms);
}
