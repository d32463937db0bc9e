/* Kills: the stop signal, the grace period, and SIGKILL. */
#include "mesos/local/agent/run/run_impl.h"

#include "mesos/local/agent/stored_run.h"

#include <assert.h>

void run_kill_now(struct run *run)
{
    stored_run_update(run);
    run_stop_checks(run);
    if (run_is_with_runtime(run)) run->runtime->kill(run);
}

void run_kill_for_disk(struct run *run, const char *message)
{
    assert(run_is_running(run));
    run_set_outcome(run, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LIMITATION_DISK,
                    "%s", message);
    run_kill_now(run);
}

static void on_grace_over(uv_timer_t *timer)
{
    run_kill_now(timer->data);
}

static void on_cancelled(uv_timer_t *timer)
{
    run_finish(timer->data);
}

/* Ends the wait of a launch in this state. The other steps before the start are short, and then see the kill. */
static void interrupt(struct run *run, enum run_state step)
{
    if (step == RUN_FETCHING) session_signal(run->fetcher.pid, SIGKILL);
    if (step == RUN_JOINING) uv_timer_start(&run->timer, on_cancelled, 0, 0);
}

void runner_kill(void *handle, int64_t grace_ms)
{
    struct run *run = handle;
    assert(run->task);
    enum run_state before = run->state;
    uint64_t grace = grace_ms < 0 || before == RUN_JOINING ? 0 : (uint64_t)grace_ms;

    /* A repeated kill can shorten the remaining time, but not extend it. */
    uint64_t at = uv_now(run->config->loop) + grace;
    if (run->kill_at && at >= run->kill_at) return;

    run_enter_killed(run, at);
    stored_run_update(run);
    run_stop_checks(run);
    interrupt(run, before);
    if (!run_is_with_runtime(run)) return;

    if (run->state != before) run->runtime->terminate(run);
    uv_timer_start(&run->timer, on_grace_over, grace, 0);
}

void runner_forget(void *handle)
{
    struct run *run = handle;
    enum run_state before = run->state;
    run->task = NULL;
    run_enter_killed(run, uv_now(run->config->loop));
    interrupt(run, before);
    run_kill_now(run);
}
