#include "mesos/local/agent/stop_order.h"

#include "mesos/local/agent/disk/volumes.h"

#include <string.h>

/* No task starts meanwhile, so the sites stay up while a worker completes its work. The databases outlast both. */
enum wave { WAVE_WORKERS, WAVE_SERVERS, WAVE_DATA };

static bool are_of_one_task(const struct run *a, const struct run *b)
{
    return a == b || (a->member.group && a->member.group == b->member.group);
}

static bool has_ports(const Mesos__TaskInfo *info)
{
    for (size_t i = 0; i < info->n_resources; i++)
        if (strcmp(info->resources[i]->name, "ports") == 0) return true;
    return false;
}

static enum wave wave_of_process(const Mesos__TaskInfo *info)
{
    if (volumes_any(info)) return WAVE_DATA;
    return has_ports(info) ? WAVE_SERVERS : WAVE_WORKERS;
}

/* A sidecar stops with its main process. */
static enum wave wave_of(const struct run *run)
{
    enum wave wave = wave_of_process(run->info);
    for (const struct run *other = run->member.group ? runner_runs(run->r) : NULL; other; other = other->next)
        if (are_of_one_task(run, other) && wave_of_process(other->info) > wave) wave = wave_of_process(other->info);
    return wave;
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
static bool stop_those(struct runner *r, enum stop_scope scope, enum wave wave)
{
    bool found = false;
    for (struct run *run = runner_runs(r); run; run = run->next) {
        if (wave_of(run) != wave || (scope == STOP_FOR_RESTART && can_be_adopted(run))) continue;
        found = true;

        /* The end of a sidecar would cut the main process's time short. Sidecars follow it by the group's rule. */
        if (run->task && !run_is_killed(run) && group_is_first(&run->member)) runner_kill(run, run_grace_ms(run));
    }
    return found;
}

bool stop_order_advance(struct runner *r, enum stop_scope scope)
{
    return !stop_those(r, scope, WAVE_WORKERS) && !stop_those(r, scope, WAVE_SERVERS) &&
           !stop_those(r, scope, WAVE_DATA);
}
