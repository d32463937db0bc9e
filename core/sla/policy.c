/* The rules that the scheduler decides itself: how many instances of a job must stay available. */
#include "core/sla/sla_impl.h"

#include "core/base/limits.h"
#include "core/placement/fit/holds.h"
#include "core/tasks/availability.h"

#include <assert.h>

bool sla_policy_complete(const struct api_sla_policy *p)
{
    if (!p) return false;
    if (p->percentage_sla_policy)
        return p->percentage_sla_policy->has_percentage && p->percentage_sla_policy->has_duration_secs;
    if (p->count_sla_policy) return p->count_sla_policy->has_count && p->count_sla_policy->has_duration_secs;
    return p->coordinator_sla_policy && p->coordinator_sla_policy->coordinator_url.n;
}

/* A task that an update kills is replaced in the step in which it terminates, so every instance has a task. That of a
 * full agent does not count in a job with one instance per agent: no other agent could take it, and no wait helps. */
static int64_t present_instances(struct sched *s, const struct job *j)
{
    int64_t n = job_present(j);
    uint32_t pending = job_follows_agents(j) ? j->n_in[API_SCHEDULE_STATUS_PENDING] : 0;
    for (const struct task *t = NULL; pending && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        pending -= t->status == API_SCHEDULE_STATUS_PENDING;
        n -= t->config->is_per_agent && fit_is_crowded_out(s, t);
    }
    return n;
}

void sla_set_goal_source(struct sched *s, sla_goal_fn goal_of)
{
    s->sla->goal_of = goal_of;
}

static struct sla_goal goal_of(struct sched *s, const struct job *j)
{
    return j->active_update ? s->sla->goal_of(s, j) : (struct sla_goal){ .final_size = -1 };
}

/* A paused update may never continue, so the job then has its present size, be that above or below the goal. */
int64_t sla_job_size(struct sched *s, const struct job *j)
{
    struct sla_goal goal = goal_of(s, j);
    return goal.final_size >= 0 ? goal.size : present_instances(s, j);
}

bool sla_policy_applies(struct sched *s, const struct task *t, const struct api_sla_policy *p)
{
    if (!p || p->coordinator_sla_policy) return p != NULL;
    if (!t->config->api->production && !s->config.sla_aware_kill_non_prod) return false;

    const struct job *j = store_job(s->store, task_job(t));
    int64_t least = s->config.min_required_instances_for_sla_check;
    return job_present(j) >= least || goal_of(s, j).final_size >= least;
}

/* How many of `size` tasks must run while one is stopped. A policy that would allow none to be stopped allows one. */
static int64_t least_count(const struct api_count_sla_policy *p, int64_t size)
{
    return p->count < size ? p->count : size - 1;
}

static int64_t least_percentage(const struct api_percentage_sla_policy *p, int64_t size)
{
    double wanted = p->percentage, n = (double)size;
    if (!((1 - wanted / 100.0) * n >= 1)) wanted = (n - 1) / n * 100; /* also if it is not a number */
    if (wanted <= 0) return 0;
    int64_t least = (int64_t)(wanted / 100 * n);
    while (least && (double)(least - 1) / n * 100.0 >= wanted) least--;
    while ((double)least / n * 100.0 < wanted) least++;
    return least;
}

/* Users may say anything. A negative duration counts every task that runs. */
static int64_t duration_ms_of(const struct api_sla_policy *p)
{
    int64_t most = LIMIT_TIMER_DELAY_MS / 1000;
    int64_t secs =
        p->percentage_sla_policy ? p->percentage_sla_policy->duration_secs : p->count_sla_policy->duration_secs;
    if (secs < -1) return -1000;
    return (secs < most ? secs : most) * 1000;
}

/* How many other instances must be available while one is stopped. */
static int64_t least_available(struct sched *s, const struct job *j, const struct api_sla_policy *p)
{
    assert(p->percentage_sla_policy || p->count_sla_policy);
    int64_t size = sla_job_size(s, j);
    if (!size) return 0;
    const struct api_percentage_sla_policy *percentage = p->percentage_sla_policy;
    return percentage ? least_percentage(percentage, size) : least_count(p->count_sla_policy, size);
}

bool sla_policy_allows(struct sched *s, const struct task *t, const struct api_sla_policy *p)
{
    const struct job *j = store_job(s->store, task_job(t));
    int64_t least = least_available(s, j, p);
    if (least <= 0) return true;
    int64_t duration_ms = duration_ms_of(p);
    bool counts = task_age_ms(s, t) > duration_ms;
    return job_has_available(s, j, least + counts, duration_ms);
}

int64_t sla_uptime_wait_ms(struct sched *s, const struct task *t, const struct api_sla_policy *p)
{
    const struct job *j = store_job(s->store, task_job(t));
    return duration_ms_of(p) > 0 && job_has_available(s, j, least_available(s, j, p) + 1, -1) ? duration_ms_of(p) : 0;
}

bool sla_budget_allows(struct sched *s, const struct task *t, struct max_unavailable max)
{
    if (!max.amount) return true;
    const struct job *j = store_job(s->store, task_job(t));
    int64_t size = sla_job_size(s, j), budget = max.is_percentage ? size * max.amount / 100 : max.amount;
    if (budget < 1) budget = 1;
    return job_has_available(s, j, size - budget + 1, -1);
}

/* Follows the task's ancestors. If none of the latest ones ran, it is the creation of the oldest of them. */
int64_t sla_outage_began_ms(struct sched *s, const struct task *t)
{
    enum { ANCESTORS = 8, LOOKUP_COST = 10 };
    int64_t began_ms = task_last_event_ms(t);
    for (int n = 0; t && n < ANCESTORS; n++, t = store_task(s->store, t->ancestor_id)) {
        s->step.sla_looks += LOOKUP_COST;
        for (uint32_t i = t->n_events; i > 0; i--) {
            if (t->events[i - 1].status == API_SCHEDULE_STATUS_RUNNING) return began_ms;
            began_ms = t->events[i - 1].timestamp_ms;
        }
    }
    return began_ms;
}

bool sla_has_recent_outage(struct sched *s, const struct job *j, int64_t window_ms)
{
    if (job_has_available(s, j, present_instances(s, j), -1)) return false;
    int64_t healthy = j->n_in[API_SCHEDULE_STATUS_RUNNING] - j->n_unhealthy;
    if (!job_has_available(s, j, healthy, -1)) return true; /* some are reported lost, which has no timestamp */

    int64_t from_ms = s->wall_ms - window_ms;
    const struct task *t = NULL;
    while ((t = store_job_previous(j, t)) && task_last_event_ms(t) > from_ms) {
        s->step.sla_looks++;
        if (!task_runs_healthy(t) && !task_is_leaving(t) && !t->is_extra && sla_outage_began_ms(s, t) > from_ms)
            return true;
    }
    return false;
}
