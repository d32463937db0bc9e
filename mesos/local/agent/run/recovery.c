/* The tasks of an earlier mesos-local: each is adopted, or its end is reported. */
#include "mesos/local/agent/run/run_impl.h"

#include "core/base/logline.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/container/port_files.h"
#include "mesos/local/agent/container/task_cgroup.h"
#include "mesos/local/agent/disk/upkeep.h"
#include "mesos/local/agent/stored_run.h"

#include <assert.h>

static void adopt(struct run *run, struct stored_task stored)
{
    const Mesos__Stored__Place *place = stored.launch->place;
    assert(place && run->state == RUN_RECOVERED);
    stored_run_restore_place(run, place);
    run->reported = MESOS__TASK_STATE__TASK_STARTING;
    run->checks.was_healthy = stored.progress->was_healthy;
    run->limits = task_limits_of(run->task, run->info);
    if (run->r->names) run_join_names(run);
    if (run->r->names) names_resume(run->names, place->names);
    run_join_group(run);
    if (place->holder && run->member.group) group_adopt_holder(&run->member, place->holder);

    run_enter(run, RUN_STARTING);
    run->runtime = &runtime_of_containers;
    runtime_adopt_container(run, stored.progress);
    if (stored.progress->has_kill_at_ms) runner_kill(run, stored_run_grace_left_ms(stored.progress));

    /* Replace a task whose port the operator has opened or closed, since Docker cannot publish a port again. */
    bool publishes = run->has_own_network && (task_info_is_docker(run->info) || task_info_cni_network(run->info));
    if (publishes && task_info_ports_differ(run->info, place->public_ports, run->config->public_ports))
        runner_kill(run, run_grace_ms(run));
}

/* The message of its end, or NULL. A container that is not adopted is stopped as a leftover. */
static const char *why_not_adopted(struct runner *r, struct stored_task stored)
{
    const char *why = stored_run_why_gone(stored);
    if (why) return why;
    if (!master_has_room_for(r->config.master, stored.launch))
        return "The agent no longer has the resources of the task";
    if (!engine_resume(&r->engine, stored.launch->place->docker_socket)) return "mesos-local no longer uses Docker";
    return NULL;
}

static void recover(struct runner *r, struct stored_task stored)
{
    const Mesos__Stored__Progress *progress = stored.progress;
    const char *why_gone = progress->has_ended ? NULL : why_not_adopted(r, stored);
    bool is_adopted = !progress->has_ended && !why_gone;
    struct run *run = run_new(r, stored.launch->info, RUN_RECOVERED);
    run->task = master_recover_task(r->config.master, stored.launch, progress, is_adopted, run);
    if (!run->task) task_store_remove(r->work_dir, run->info->task_id->value);
    run->checks.have_failed = progress->failed_checks;

    const Mesos__Stored__Outcome *outcome = progress->outcome;
    if (outcome) run_set_outcome(run, outcome->state, outcome->reason, "%s", outcome->message);
    if (run->task && stored.launch->place) task_set_sandbox(run->task, stored.launch->place->sandbox);
    if (run->task && is_adopted) {
        adopt(run, stored);
        return;
    }

    if (why_gone)
        run_set_outcome(run, progress->has_kill_at_ms ? MESOS__TASK_STATE__TASK_KILLED : MESOS__TASK_STATE__TASK_LOST,
                        MESOS__TASK_STATUS__REASON__REASON_SLAVE_RESTARTED, "%s", why_gone);
    run_enter_killed(run, uv_now(r->config.loop));
    run_start_soon(run);
}

void runner_start(struct runner *r)
{
    struct arena a = { 0 };
    size_t n = 0;
    const struct stored_task *tasks = r->config.is_server ? task_store_read(r->work_dir, &a, &n) : NULL;
    r->engine.is_adopting = true;
    for (size_t i = 0; i < n; i++) recover(r, tasks[i]);
    r->engine.is_adopting = false;
    if (r->config.is_server) port_files_keep(&r->engine.adopted);
    task_cgroups_sweep(r);
    if (n) r->sequence = tasks[n - 1].launch->sequence;
    if (n) logline(LOG_INFO, "recovered", "tasks=%zu containers=%zu", n, r->engine.adopted.n);
    arena_release(&a);

    r->upkeep = upkeep_new(r);
}
