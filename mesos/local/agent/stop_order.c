#include "mesos/local/agent/stop_order.h"

#include "mesos/local/agent/disk/volumes.h"

static bool are_of_one_task(const struct run *a, const struct run *b)
{
    return a == b || (a->member.group && a->member.group == b->member.group);
}

/* A sidecar has the data of its main process. */
static bool has_data(const struct run *run)
{
    if (!run->member.group) return volumes_any(run->info);
    for (const struct run *other = runner_runs(run->r); other; other = other->next)
        if (are_of_one_task(run, other) && volumes_any(other->info)) return true;
    return false;
}

static bool runs_detached(const struct run *run)
{
    const struct container *c = run->container;
    return c && container_is_detached(c) && container_progress(c)->has_run;
}

/* The processes of a task can only outlast mesos-local together. */
static bool can_be_adopted(const struct run *run)
{
    for (const struct run *other = runner_runs(run->r); other; other = other->next)
        if (are_of_one_task(run, other) && !runs_detached(other)) return false;
    return engine_keeps_containers(runner_engine(run->r));
}

/* Returns whether there are any. */
static bool stop_those(struct runner *r, enum stop_scope scope, bool with_data)
{
    bool found = false;
    for (struct run *run = runner_runs(r); run; run = run->next) {
        if (has_data(run) != with_data || (scope == STOP_FOR_RESTART && can_be_adopted(run))) continue;
        found = true;

        /* The end of a sidecar would cut the main process's time short. Sidecars follow it by the group's rule. */
        if (run->task && !run_is_killed(run) && group_is_first(&run->member)) runner_kill(run, run_grace_ms(run));
    }
    return found;
}

/* Tasks with data go last, so that the others can use their databases until they have exited. */
bool stop_order_advance(struct runner *r, enum stop_scope scope)
{
    return !stop_those(r, scope, false) && !stop_those(r, scope, true);
}
