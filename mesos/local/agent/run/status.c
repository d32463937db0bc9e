/* What the master hears of a run: its start, its outcome and its end. */
#include "mesos/local/agent/run/run_impl.h"

#include "core/tasks/status_message.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/local/agent/sandbox/executor_log.h"
#include "mesos/local/agent/stored_run.h"

#include <stdlib.h>

int64_t run_now_ms(const struct run *run)
{
    return run->config->clock_base_ms + (int64_t)uv_now(run->config->loop);
}

void run_report(struct run *run, Mesos__TaskState state, int reason, const char *message)
{
    run->reported = state;
    if (run->task) master_task_event(run->config->master, run->task, state, reason, message, run_now_ms(run));
}

void run_say_starting(struct run *run)
{
    if (run->reported == MESOS__TASK_STATE__TASK_STAGING) run_report(run, MESOS__TASK_STATE__TASK_STARTING, -1, NULL);
}

void run_set_running(struct run *run, pid_t pid)
{
    run_enter(run, RUN_RUNNING);
    run->pid = pid;
    executor_log(&run->sandbox, "executor.cpp:740", "Forked command at %d", pid);
    run_report(run, MESOS__TASK_STATE__TASK_RUNNING, -1, NULL);
    run_start_checks(run);
}

/* ---------------- the outcome ---------------- */

bool run_has_outcome(const struct run *run)
{
    return run->outcome.message.len > 0;
}

void run_set_outcome(struct run *run, Mesos__TaskState state, int reason, const char *format, ...)
{
    if (run_has_outcome(run)) return;
    run->outcome.state = state;
    run->outcome.reason = reason;
    va_list ap;
    va_start(ap, format);
    buf_vaddf(&run->outcome.message, format, ap);
    va_end(ap);
}

/* An agent reports its own failures with a reason. The default executor only passes the agent's text on. */
void run_set_launch_failure(struct run *run, const char *why)
{
    bool by_executor = run->reported != MESOS__TASK_STATE__TASK_STAGING && run->sandbox.parent;
    run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED,
                    by_executor ? -1 : MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LAUNCH_FAILED, "%s%s",
                    by_executor && *why ? "" : "Failed to launch container: ", why);
}

void run_set_engine_failure(struct run *run, const char *why)
{
    run_set_outcome(run, MESOS__TASK_STATE__TASK_LOST, -1,
                    "Docker is not working, so the task could not start; see 'systemctl status docker containerd'. %s",
                    why);
}

void run_set_out_of_memory(struct run *run, uint64_t used_bytes)
{
    struct buf text = { 0 };
    if (run->told.shortage == SHORTAGE_OF_MACHINE)
        buf_adds(&text, MESSAGE_MACHINE_OUT_OF_MEMORY);
    else
        memory_limit_text(run->limits.memory_bytes, used_bytes, &text);
    run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LIMITATION_MEMORY,
                    "%s", buf_cstr(&text));
    buf_release(&text);
}

/* ---------------- the end ---------------- */

void run_report_outcome(void *arg)
{
    struct run *run = arg;
    run_report(run, run->outcome.state, run->outcome.reason, buf_cstr(&run->outcome.message));
    run->task = NULL;
    uv_close((uv_handle_t *)&run->timer, run_handle_closed);
}

static void leave_group(void *arg)
{
    struct run *run = arg;
    if (group_leave(&run->member)) run_report_outcome(run);
}

void run_finish(struct run *run)
{
    run_set_outcome(run, MESOS__TASK_STATE__TASK_KILLED, MESOS__TASK_STATUS__REASON__REASON_TASK_KILLED_DURING_LAUNCH,
                    "Killed before delivery to the executor");
    struct recent_use use;
    if (run->task && run->exited_ms && run_take_recent_use(run, &use)) task_set_last_use(run->task, &use);
    meter_close(&run->meter);

    run_enter(run, RUN_ENDED);
    stored_run_update(run);
    run_stop_checks(run);
    uv_timer_stop(&run->timer);
    run->pid = 0;
    names_leave(run->names);
    run->names = NULL;
    run->hosts_file = NULL;
    if (run->records) records_end(run);
    free(run->records);
    run->records = NULL;

    /* The end is reported only when the last process has exited, since a successor may get the same volume. */
    if (isolation_end(&run->isolation, leave_group, run)) leave_group(run);
}

void exit_text(int64_t exit_status, int term_signal, struct buf *out)
{
    if (term_signal) {
        buf_addf(out, "terminated with signal %s", strsignal(term_signal));
    } else {
        buf_addf(out, "exited with status %lld", (long long)exit_status);
    }
}

void run_finish_exited(struct run *run, int64_t exit_status, int term_signal)
{
    struct buf text = { 0 };
    buf_adds(&text, task_info_is_docker(run->info) ? "Container " : "Command ");
    exit_text(exit_status, term_signal, &text);
    executor_log(&run->sandbox, "executor.cpp:1041", "%s (pid: %d)", buf_cstr(&text), run->pid);
    executor_log(&run->sandbox, "process.cpp:935", "Stopped the socket accept loop");

    Mesos__TaskState state = MESOS__TASK_STATE__TASK_FAILED;
    if (run_is_killed(run))
        state = MESOS__TASK_STATE__TASK_KILLED;
    else if (exit_status == 0 && term_signal == 0)
        state = MESOS__TASK_STATE__TASK_FINISHED;
    run_set_outcome(run, state, -1, "%s", buf_cstr(&text));
    buf_release(&text);
    run_finish(run);
}
