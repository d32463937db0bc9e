/* Follows the cgroup of a task (process/meter.h): its peak, and its kills for memory. */
#include "mesos/local/agent/run/run_impl.h"

#include "core/tasks/status_message.h"
#include "mesos/local/agent/stored_run.h"

/* The page cache changes fastest at the start, which may also be all of a short run. */
enum { YOUNG_MS = 15000, YOUNG_POLL_MS = 250, POLL_MS = 2000 };
enum { DYING_MS = 1500 };

bool run_take_memory_kills(struct run *run)
{
    const struct meter_reading *last = &run->meter.last;
    if (last->kills <= run->told.kills) return false;

    /* A kill without a new shortage in the task's cgroup means that the machine has run out. */
    run->told.shortage = last->shortages > run->told.shortages ? SHORTAGE_OF_TASK : SHORTAGE_OF_MACHINE;
    run->kill_seen_ms = 0;
    run->told.kills = last->kills;
    run->told.shortages = last->shortages;
    return true;
}

void run_complain_of_memory(const struct run *run)
{
    bool is_machine = run->told.shortage == SHORTAGE_OF_MACHINE;
    sandbox_complain(&run->sandbox, "mesos-local: %s\n",
                     is_machine ? "the machine has run out of memory" : "the container has exceeded its memory limit");
}

void run_report_lost_process(struct run *run)
{
    const char *message = run->told.shortage == SHORTAGE_OF_MACHINE ? MESSAGE_MACHINE_OUT_OF_MEMORY : NULL;
    run_complain_of_memory(run);
    stored_run_update(run);
    if (run->task) master_task_memory_kill(run->config->master, run->task, message, run_now_ms(run));
}

static void on_poll(uv_timer_t *timer);

/* All tasks share one wakeup. */
static void await_poll(struct run *run)
{
    uint64_t now_ms = uv_now(run->config->loop);
    uint64_t period_ms = run->meter.high_fd && now_ms - run->metered_ms < YOUNG_MS ? YOUNG_POLL_MS : POLL_MS;
    uv_timer_start(&run->timer, on_poll, period_ms - now_ms % period_ms, 0);
}

/* A kill that ends the task is reported with that end, which can take a moment. A command never survives one. */
static bool has_survived_a_kill(struct run *run)
{
    uint64_t now_ms = uv_now(run->config->loop);
    if (!run->container || run->meter.last.kills <= run->told.kills) return false;
    if (!run->kill_seen_ms) run->kill_seen_ms = now_ms;

    /* Only the kernel's answer counts, since the engine's may be old. */
    bool is_alive = container_progress(run->container)->pid && container_is_alive(run->container) == ANSWER_YES;
    return is_alive && now_ms - run->kill_seen_ms >= DYING_MS;
}

static void on_poll(uv_timer_t *timer)
{
    struct run *run = timer->data;
    if (run->exited_ms) return;
    meter_poll(&run->meter);
    if (has_survived_a_kill(run) && run_take_memory_kills(run)) run_report_lost_process(run);
    if (!run_is_killed(run)) await_poll(run);
}

void run_start_metering(struct run *run)
{
    if (!run->metered_ms) run->metered_ms = run->told.cpu_at_ms = uv_now(run->config->loop);
    if (run->meter.memory && !run_is_killed(run)) await_poll(run);
}

void run_end_metering(struct run *run)
{
    if (run->exited_ms) return;
    meter_read(&run->meter);
    run->exited_ms = uv_now(run->config->loop);
    if (!run->metered_ms) run->metered_ms = run->told.cpu_at_ms = run->exited_ms;
}
