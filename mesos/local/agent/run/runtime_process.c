/* Runs a task as a process of the host, in a session of its own. */
#include "mesos/local/agent/run/run_impl.h"

#include "mesos/local/agent/disk/storage.h"
#include "mesos/local/agent/disk/transfer.h"
#include "mesos/local/agent/sandbox/executor_log.h"
#include "mesos/agent/output/paths.h"

#include <assert.h>
#include <signal.h>

enum { MEMORY_POLL_MS = 200 };

static void on_exit_of(uv_process_t *p, int64_t exit_status, int term_signal)
{
    struct run *run = p->data;
    /* Its children must end as well, as with a container. */
    session_signal(p->pid, SIGKILL);
    process_marks_kill(run->mark);
    guard_remove(run->config->guard, p->pid);
    uv_close((uv_handle_t *)p, run_handle_closed);
    run_end_metering(run);
    if (run_take_memory_kills(run)) run_set_out_of_memory(run, run->limits.memory_bytes);
    run_finish_exited(run, exit_status, term_signal);
}

/* Reports what a real agent does: there, a helper process starts, fails, and writes the reason to the task's stderr. */
static void spawn_failed(struct run *run, const char *program, int err)
{
    sandbox_complain(&run->sandbox, "Failed to launch command '%s': %s\n", program, uv_strerror(err));
    run_report(run, MESOS__TASK_STATE__TASK_RUNNING, -1, NULL);
    run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, -1,
                    err == UV_E2BIG ? "Command exited with status 7" : "Command exited with status 1");
    run_finish(run);
}

static void on_memory_poll(uv_timer_t *timer)
{
    struct run *run = timer->data;
    assert(run_is_running(run));
    uint64_t period = uv_now(timer->loop) / MEMORY_POLL_MS;
    if (run->r->census_period != period) memory_census_take(&run->r->census);
    run->r->census_period = period;

    uint64_t used = session_memory_bytes(&run->r->census, run_session(run, &run->r->census));
    if (used <= run->limits.memory_bytes) return;
    run_set_out_of_memory(run, used);
    uv_timer_stop(timer);
    run_kill_now(run);
}

/* Sets the outcome if that fails. */
static bool isolate(struct run *run)
{
    struct isolation_config c = { .loop = run->config->loop,
                                  .guard = run->config->guard,
                                  .cgroup_root = run->config->cgroup_root,
                                  .container_id = run_container_id(run),
                                  .limits = run->limits,
                                  .max_processes = run->config->max_processes };
    for (const struct run *other = run->r->runs; other && !c.shared; other = other->next)
        if (run_has_executor(other, run->records)) c.shared = other->isolation.pids;

    /* The tasks of a group that share their memory share one cgroup. */
    if (task_group_memory(run->task)) {
        c.container_id = task_parent_container_id(run->task);
        c.limits = run_group_limits(run);
    }

    struct buf why = { 0 };
    bool ok = isolation_begin(&run->isolation, &c, &why);
    if (!ok) run_set_launch_failure(run, buf_cstr(&why));
    if (ok && run->isolation.cgroup) meter_open(&run->meter, run->isolation.cgroup);
    buf_release(&why);
    return ok;
}

static void start_process(struct run *run)
{
    const Mesos__CommandInfo *c = run->info->command;
    run_say_starting(run);
    if (!c->value) { /* the command executor aborts */
        run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_EXECUTOR_TERMINATED,
                        "Executor terminated");
        run_finish(run);
        return;
    }
    struct words argv = { 0 };
    if (c->shell) WORDS_ADD(&argv, "sh", "-c");
    if (c->shell || !c->n_arguments) WORDS_ADD(&argv, c->value);
    if (!c->shell) words_add_list(&argv, (const char *const *)c->arguments, c->n_arguments);
    uv_process_options_t o = {
        .exit_cb = on_exit_of, .file = c->shell ? "/bin/sh" : c->value, .args = argv.v, .env = run->env
    };
    struct words own_env = { 0 };
    if (transfer_command(run, &run->r->engine, &argv, &own_env)) {
        o.args = argv.v;
        o.env = own_env.v;
    }
    executor_log_launch(&run->sandbox, run->task);
    run->hosts_file = names_make_hosts_file(run->names);
    /* Only the command executor passes everything in one argument. */
    bool too_large = !run->sandbox.parent && launch_argument_too_long(c, run->env);
    run->mark = process_marks_take(&run->config->guard->marks);
    process_marks_begin(run->mark);
    int err = too_large ? UV_E2BIG : run_spawn(run, &run->process, o);
    process_marks_end();
    words_release(&argv);
    words_release(&own_env);
    if (err) {
        spawn_failed(run, o.file, err);
        return;
    }

    guard_add(run->config->guard, run->process.pid);
    run_set_running(run, run->process.pid);
    run_start_metering(run);
    if (run->config->enforce_memory && run->limits.memory_bytes && !run->meter.memory)
        uv_timer_start(&run->timer, on_memory_poll, MEMORY_POLL_MS, MEMORY_POLL_MS);
}

static void start(struct run *run)
{
    if (!storage_prepare_binds(run, &run->binds)) {
        run_set_launch_failure(run, "Failed to create the mount point of a shared directory");
        run_finish(run);
    } else if (run->confinement.is_isolated && !isolate(run)) {
        run_finish(run);
    } else {
        start_process(run);
    }
}

static void terminate(struct run *run)
{
    assert(run->state == RUN_STOPPING);
    /* On a real agent, the scheduler's script finds the processes of its task in their cgroup. */
    if (!run->isolation.pids) process_marks_list(run->mark, path_format("%s.procs", run->sandbox.path).text);
    if (run->sandbox.parent) {
        kill(run->pid, SIGTERM); /* the default executor signals only the first process */
    } else {
        session_signal(run->pid, SIGTERM);
        executor_log(&run->sandbox, "executor.cpp:969", "Sent SIGTERM to the following process trees:\n[ \n--- %d\n]",
                     run->pid);
    }
}

static void kill_session(struct run *run)
{
    assert(run_is_running(run));
    session_signal(run->pid, SIGKILL);
}

static enum answer is_alive(const struct run *run)
{
    return run->pid ? ANSWER_YES : ANSWER_NO;
}

const struct runtime runtime_of_processes = {
    .start = start, .terminate = terminate, .kill = kill_session, .is_alive = is_alive
};
