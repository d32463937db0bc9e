#include "core/tasks/availability.h"

#include "core/launch/plan.h"
#include "core/tasks/brake.h"
#include "core/tasks/flapping.h"
#include "core/tasks/group_status.h"
#include "core/tasks/pulling.h"

/* A lookup among the tasks that are reported lost costs about as much as examining this many tasks. */
enum { LOOKUP_COST = 4 };
enum { REPORT_MS = 1000 }; /* for the report of a failed check to arrive */

bool task_is_available(const struct sched *s, const struct task *t)
{
    return task_runs_healthy(t) && !brake_doubts(s, t->id);
}

static int64_t round_ms(const struct api_health_check *check)
{
    return (int64_t)((check->interval_secs + check->timeout_secs) * 1000);
}

static int64_t timeout_ms(const struct api_health_check *check)
{
    return (int64_t)(check->timeout_secs * 1000);
}

/* If the checks are far apart, one is enough. */
static int64_t three_checks_ms(const struct api_health_check *check)
{
    enum { FURTHER_CHECKS_MS = 30 * 1000 };
    int64_t further_ms = 2 * (int64_t)(check->interval_secs * 1000);
    return round_ms(check) + (further_ms < FURTHER_CHECKS_MS ? further_ms : FURTHER_CHECKS_MS);
}

static int64_t grace_ms(const struct api_health_check *check)
{
    return (int64_t)(check->grace_period_secs * 1000);
}

/* Among the checks of the command and its sidecars; 0: there is none. */
static int64_t longest_ms(const struct config *config, int64_t (*time_of)(const struct api_health_check *check))
{
    const struct launch_plan *plan = config_plan(config);
    int64_t longest = 0;
    for (uint32_t i = 0; i < plan->n_processes; i++) {
        const struct api_health_check *check = plan->processes[i].command.health_check;
        if (check && time_of(check) > longest) longest = time_of(check);
    }
    return longest;
}

int64_t config_sustained_failure_ms(const struct config *config)
{
    enum { UNKNOWN_CHECK_MS = 20 * 1000 };
    int64_t ms = longest_ms(config, three_checks_ms);
    return ms ? ms : UNKNOWN_CHECK_MS;
}

int64_t config_check_round_ms(const struct config *config)
{
    int64_t ms = longest_ms(config, round_ms);
    return ms ? ms + REPORT_MS : 0;
}

int64_t config_check_timeout_ms(const struct config *config)
{
    return longest_ms(config, round_ms) ? longest_ms(config, timeout_ms) + REPORT_MS : 0;
}

bool config_has_check(const struct config *config)
{
    return launch_command(config_plan(config))->health_check != NULL;
}

int64_t config_grace_ms(const struct config *config)
{
    return longest_ms(config, grace_ms);
}

int64_t task_recovery_left_ms(const struct sched *s, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_RUNNING || !t->unhealthy) return 0;
    if (brake_doubts(s, t->id) || members_are_stopping(s, t)) return 0;

    /* Only the first of consecutive failures is an event. */
    int64_t left_ms = config_sustained_failure_ms(t->config) - task_age_ms(s, t);
    return left_ms > 0 ? left_ms : 0;
}

const char *task_why_unavailable(const struct sched *s, const struct task *t)
{
    if (task_is_available(s, t)) return NULL;
    if (t->status == API_SCHEDULE_STATUS_PARTITIONED) return "is on an unreachable agent";
    if (brake_doubts(s, t->id)) return "is reported lost in a mass failure";
    if (members_are_stopping(s, t)) return "is shutting down";
    if (t->status == API_SCHEDULE_STATUS_RUNNING) return "is failing its health check";
    if (t->status == API_SCHEDULE_STATUS_PENDING) return "is pending";
    if (t->status == API_SCHEDULE_STATUS_THROTTLED)
        return throttle_is_retry_delay(t) ? "is waiting for its retry" : "is throttled after repeated failures";
    if (task_is_pulling(s, t)) return "is pulling its image";
    if (status_in(t->status, ST(ASSIGNED) | ST(STARTING))) return "is starting";
    return status_in(t->status, TASKS_STOPPING) ? "is shutting down" : "is not running";
}

/* Starts from the store's count of healthy tasks and subtracts those that are too young. These changed last, so the
 * walk usually ends early. Only in a mass failure must it visit the whole job. */
bool job_has_available(struct sched *s, const struct job *j, int64_t needed, int64_t duration_ms)
{
    int64_t n = job_running_healthy(j);
    if (needed <= 0 || (duration_ms < 0 && !brake_waiting(s))) return n >= needed;

    for (const struct task *t = store_job_previous(j, NULL); t && n >= needed; t = store_job_previous(j, t)) {
        if (!brake_waiting(s) && task_last_event_ms(t) < s->wall_ms - duration_ms) break;
        s->step.sla_looks += brake_waiting(s) ? LOOKUP_COST : 1;
        if (task_runs_healthy(t)) n -= task_age_ms(s, t) <= duration_ms || !task_is_available(s, t);
    }
    return n >= needed;
}
