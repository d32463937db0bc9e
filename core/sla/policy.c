/* SLA policies that the scheduler decides itself: a job must keep a number or a percentage of its tasks running. */
#include "core/sla/sla_impl.h"

#include "core/base/limits.h"
#include "core/sched/availability.h"

#include <assert.h>

bool sla_policy_complete(const struct api_sla_policy *p)
{
    if (!p) return false;
    if (p->percentage_sla_policy)
        return p->percentage_sla_policy->has_percentage && p->percentage_sla_policy->has_duration_secs;
    if (p->count_sla_policy) return p->count_sla_policy->has_count && p->count_sla_policy->has_duration_secs;
    return p->coordinator_sla_policy && p->coordinator_sla_policy->coordinator_url.n;
}

/* Small jobs, and jobs that may be preempted, have no claim. */
static bool has_claim(const struct sched *s, const struct task *t, int64_t active)
{
    return (t->config->api->production || s->config.sla_aware_kill_non_prod) &&
           active >= s->config.min_required_instances_for_sla_check;
}

/* How many of `active` tasks must run while one is stopped. A policy that would allow none to be stopped allows one. */
static int64_t least_count(const struct api_count_sla_policy *p, int64_t active)
{
    return p->count < active ? p->count : active - 1;
}

static int64_t least_percentage(const struct api_percentage_sla_policy *p, int64_t active)
{
    double wanted = p->percentage, n = (double)active;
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

bool sla_policy_allows(struct sched *s, const struct task *t, const struct api_sla_policy *p)
{
    assert(p->percentage_sla_policy || p->count_sla_policy);
    const struct job *j = store_job(s->store, task_job(t));
    int64_t active = j->n_tasks - j->n_terminal;
    assert(active > 0);
    if (!has_claim(s, t, active)) return true;
    const struct api_percentage_sla_policy *percentage = p->percentage_sla_policy;
    int64_t least = percentage ? least_percentage(percentage, active) : least_count(p->count_sla_policy, active);
    if (least <= 0) return true;
    int64_t duration_ms = duration_ms_of(p);
    bool counts = task_is_available(s, t) && task_age_ms(s, t) > duration_ms;
    return job_has_available(s, j, least + counts, duration_ms);
}
