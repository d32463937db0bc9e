#include "mesos/local/agent/admission.h"

#include "mesos/local/agent/disk/volume_store.h"
#include "mesos/local/agent/disk/volumes.h"

/* Enough for a restart of Docker, and well below the time after which the scheduler gives a launch up. */
enum { MAX_WAIT_MS = 60 * 1000 };

static bool follows_waiting_member(const struct run *run)
{
    const char *group = task_parent_container_id(run->task);
    for (const struct run *other = runner_runs(run->r); group && other != run; other = other->next) {
        const char *its_group =
            other->state == RUN_ADMITTING && other->task ? task_parent_container_id(other->task) : NULL;
        if (its_group && strcmp(its_group, group) == 0) return true;
    }
    return false;
}

enum admission admission_check(const struct run *run, bool needs_engine, const char **ret_why)
{
    /* The tasks of a group keep their order, because the first one stands for all. */
    if (follows_waiting_member(run)) return ADMISSION_WAITS;

    bool is_overdue = uv_now(run->config->loop) > run->launched_ms + MAX_WAIT_MS;
    enum volume_use volumes = volumes_use(run);

    /* No data goes into a volume that a crash would forget. */
    if (volumes != VOLUMES_NONE && !volume_store_is_synced(run->config->volumes)) {
        *ret_why = "mesos-local cannot store its list of volumes; see \"checkpoint-failed\" in its log";
        return is_overdue ? ADMISSION_REFUSED : ADMISSION_WAITS;
    }
    bool has_leftovers = engine_has_leftovers(runner_engine(run->r));
    if (!has_leftovers && !engine_is_down(runner_engine(run->r))) return ADMISSION_GRANTED;

    /* A volume never has two writers. */
    if (has_leftovers && volumes == VOLUMES_OF_CONTAINERS) {
        *ret_why = "An earlier container may still write to the volume, and cannot be removed. Is the engine running?";
        if (!is_overdue) return ADMISSION_WAITS;
        return runner_engine(run->r)->is_podman ? ADMISSION_REFUSED : ADMISSION_LACKS_ENGINE;
    }

    /* Other containers wait instead of failing: the engine is probably restarting, and leftovers hold their ports. */
    return needs_engine && !is_overdue ? ADMISSION_WAITS : ADMISSION_GRANTED;
}
