/* The metrics that exist from the start. */
#include "core/base/stats.h"
#include "core/sched/sched_impl.h"

void sched_counters_init(struct sched *s)
{
    static const struct {
        const char *name;
        size_t off;
    } counters[] = {
#define COUNTER(field, text) { text, offsetof(struct sched_counters, field) }
        COUNTER(illegal_transitions, "scheduler_illegal_task_state_transitions"),
        COUNTER(timed_out_tasks, "timed_out_tasks"),
        COUNTER(lost_tasks, "lost_tasks"),
        COUNTER(kill_retries, "task_kill_retries"),
        COUNTER(tasks_pruned, "tasks_pruned"),
        COUNTER(explicit_runs, "reconciliation_explicit_runs"),
        COUNTER(implicit_runs, "reconciliation_implicit_runs"),
        COUNTER(slaves_lost, "slaves_lost"),
        COUNTER(executors_lost, "scheduler_lost_executors"),
        COUNTER(disconnects, "scheduler_framework_disconnects"),
        COUNTER(reregisters, "scheduler_framework_reregisters"),
        COUNTER(registered, "framework_registered"),
        COUNTER(status_updates, "scheduler_status_update"),
        COUNTER(accept_races, "offer_accept_races"),
#undef COUNTER
    };
    static const char *const workloads[] = {
        "addInstances",      "createJob",      "createOrUpdateCronTemplate",
        "drainHosts",        "endMaintenance", "killTasks",
        "maintenanceStatus", "pruneTasks",     "restartShards",
        "slaDrainHosts",     "startJobUpdate", "startMaintenance",
    };
    for (size_t i = 0; i < sizeof counters / sizeof *counters; i++)
        *(struct stat **)((char *)&s->count + counters[i].off) = stats_int(s->stats, counters[i].name);
    /* These are there from the beginning, as in Aurora. */
    for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++)
        stats_intf(s->stats, "thrift_workload_%s", workloads[i]);
    /* Prometheus does not count the first value of a series as an increase. */
    stats_int(s->stats, "task_lost_SOURCE_MASTER");
    stats_int(s->stats, "task_lost_SOURCE_SLAVE");
    stats_int(s->stats, "task_lost_SOURCE_EXECUTOR");
    s->count.start_time = stats_histogram(s->stats, "task_start", HISTOGRAM_LONG);
    stats_timer(s->stats, "task_throttle", "ms");
    stats_timer(s->stats, "scheduled_task_penalty", "ms");
}
