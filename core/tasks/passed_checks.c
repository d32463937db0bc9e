#include "core/tasks/passed_checks.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/launch/plan.h"
#include "core/launch/task_members.h"
#include "core/tasks/availability.h"
#include "core/tasks/failed_checks.h"
#include "core/tasks/status.h"

#include <assert.h>

enum { MOST_REQUESTS = 1000 }; /* at a time; further tasks are judged by their silence */

/* The latest request for the checks of one task. It is kept until silence would prove as much. */
struct check_request {
    struct map_link by_task; /* first member */
    struct sched_timer timer;
    int64_t asked_ms;    /* on the monotonic clock */
    uint32_t unanswered; /* a bit for each of launch_plan.processes whose pass has not been reported */
};
_Static_assert(LIMIT_TASK_SIDECARS < 32, "each process has a bit in check_request.unanswered");

struct passed_checks {
    bool takes_requests; /* the master has said so, in a status update */
    struct map requests;
};

/* ---------------- asking ---------------- */

static struct check_request *find_request(const struct sched *s, struct str task_id)
{
    return (struct check_request *)map_find(&s->passed_checks->requests, task_id);
}

static void forget(struct sched *s, struct check_request *r)
{
    sched_timer_cancel(s, &r->timer);
    map_delete(&s->passed_checks->requests, r);
}

static void on_expired(struct sched *s, struct sched_timer *timer)
{
    forget(s, container_of(timer, struct check_request, timer));
}

/* A read may ask, so the request leaves in a step of its own. */
static void on_due(struct sched *s, struct sched_timer *timer)
{
    struct check_request *r = container_of(timer, struct check_request, timer);
    const struct task *t = store_task(s->store, r->by_task.key);
    if (!t || t->status != API_SCHEDULE_STATUS_RUNNING) {
        forget(s, r);
        return;
    }

    struct arena *a = &s->step.update->arena;
    const struct launch_plan *plan = config_plan(t->config);
    for (uint32_t i = 0; i < plan->n_processes; i++) {
        if (!(r->unanswered & 1u << i)) continue;
        struct effect *e = step_effect(&s->step, EFFECT_CHECK);
        e->check.task_id = member_task_id(t->id, plan->processes[i].sidecar, a);
        e->check.agent_id = arena_str(a, t->slave_id);
        e->check.request = r->asked_ms;
    }
    sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, config_check_round_ms(t->config), on_expired);
}

/* `r` is the task's earlier request, or NULL. */
static void ask(struct sched *s, const struct task *t, struct check_request *r)
{
    struct passed_checks *all = s->passed_checks;
    if (!all->takes_requests || (!r && map_count(&all->requests) >= MOST_REQUESTS)) return;
    if (!r) r = map_add_new(&all->requests, t->id, sizeof(*r));

    const struct launch_plan *plan = config_plan(t->config);
    r->asked_ms = s->mono_ms;
    r->unanswered = 0;
    for (uint32_t i = 0; i < plan->n_processes; i++)
        if (plan->processes[i].command.health_check) r->unanswered |= 1u << i;
    assert(r->unanswered);
    sched_timer_set(s, &r->timer, TIMER_NEEDS_FRAMEWORK, 0, on_due);
}

/* ---------------- the evidence ---------------- */

/* Whether a check that began within `ms` has been reported to pass, or all of `silence_ms` has gone by since. */
static bool has_evidence(struct sched *s, const struct task *t, int64_t ms, int64_t silence_ms)
{
    assert(t->status == API_SCHEDULE_STATUS_RUNNING && ms >= 0);
    if (failed_check_is_tolerated(s, t)) return false;
    if (ms >= silence_ms) return true;

    struct check_request *r = find_request(s, t->id);
    if (r && s->mono_ms - r->asked_ms <= ms) return !r->unanswered;
    ask(s, t, r);
    return false;
}

bool task_passed_check_within(struct sched *s, const struct task *t, int64_t ms)
{
    return has_evidence(s, t, ms, config_check_round_ms(t->config));
}

bool task_has_lasted(struct sched *s, const struct task *t, int64_t watch_ms)
{
    if (!watch_ms) return true;
    int64_t since_end_ms = task_age_ms(s, t) - watch_ms;
    return since_end_ms >= 0 && has_evidence(s, t, since_end_ms, config_check_timeout_ms(t->config));
}

/* ---------------- the feature ---------------- */

static void take_answer(struct sched *s, const struct status_update *u)
{
    struct str sidecar, id = member_id_split(u->task_id, &sidecar);
    struct check_request *r = find_request(s, id);
    const struct task *t = r && r->asked_ms == u->check_request ? store_task(s->store, id) : NULL;
    if (!t || u->health != HEALTH_GOOD) return;

    const struct launch_plan *plan = config_plan(t->config);
    const struct launch_process *process = launch_process_named(plan, sidecar);
    if (process) r->unanswered &= ~(1u << (process - plan->processes));
    job_changed(s, task_job(t));
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_REGISTERED) s->passed_checks->takes_requests = false;
    for (uint32_t i = 0; ev->type == EV_STATUS && i < s->step.update->statuses_taken; i++) {
        const struct status_update *u = &ev->status.v[i];
        s->passed_checks->takes_requests |= u->takes_check_requests;
        if (u->check_request) take_answer(s, u);
    }
}

static void release(struct sched *s)
{
    while (s->passed_checks->requests.first) forget(s, (struct check_request *)s->passed_checks->requests.first);
}

const struct sched_feature passed_checks_feature = {
    .state = FEATURE_STATE(passed_checks),
    .release = release,
    .on_event = on_event,
};
