/* Whether the next task of an instance works. The answer follows from the stored tasks, so every leader agrees.
 * Only what edges report is not stored, and a new leader hears it again. */
#include "core/replace/replace_impl.h"

#include "core/placement/agents/black_holes.h"
#include "core/placement/placement.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
#include "core/tasks/health.h"
#include "core/tasks/passed_checks.h"
#include "core/tasks/pulling.h"
#include "core/tasks/stop_cause.h"

/* ---------------- failures ---------------- */

/* The ancestors with the task's config that stopped by their own failure since a time. Stops counting above `most`. */
static int64_t count_failures(const struct store *s, const struct task *t, int64_t since_ms, int64_t most)
{
    int64_t n = 0;
    const struct config *config = t->config;
    while (t->ancestor_id.p && t->events[0].timestamp_ms >= since_ms && n <= most) {
        const struct task *ancestor = store_task(s, t->ancestor_id);
        /* Old tasks may have been pruned. Each task knows how often those before it have FAILED. */
        if (!ancestor) return n + t->failure_count;
        if (ancestor->config != config) break;
        n += task_stop_cause(ancestor) == STOP_OWN_FAILURE;
        t = ancestor;
    }
    return n;
}

const struct task *instance_last_failure(const struct store *s, const struct task *t)
{
    do {
        t = store_task(s, t->ancestor_id);
    } while (t && task_stop_cause(t) != STOP_OWN_FAILURE);
    return t;
}

/* One broken agent must fail no update and no restart. A broken version fails again on the next one. */
static bool agent_may_be_to_blame(const struct sched *s, const struct task *t)
{
    /* An instance that is bound to its agent cannot try another. */
    if (config_is_pinned(t->config)) return false;

    const struct task *failed = instance_last_failure(s->store, t);
    if (!failed || !task_failed_on_untried_host(s, failed)) return false;

    /* If the instance was there before, or was crashing already, it is no move that has broken it. */
    const struct task *before = store_task(s->store, failed->ancestor_id);
    if (!before) return true;
    return !str_eq(before->slave_host, failed->slave_host) && task_stop_cause(before) != STOP_OWN_FAILURE;
}

static int64_t count_exits(const struct sched *s, const struct watch *w, const struct task *t)
{
    int64_t n = count_failures(s->store, t, w->since_ms, w->max_failures + 1);
    if (n == 1 && !w->counts_each_failure && agent_may_be_to_blame(s, t)) return 0;
    return n;
}

bool watch_finds_unreachable(const struct sched *s, const struct watch *w, const struct task *t)
{
    if (!w->needs_edge || !task_is_available(s, t) || task_age_ms(s, t) < w->ms + REACH_PATIENCE_MS) return false;

    struct task_reach r = features_reach(s, t);
    return r.reach == REACH_NONE && r.has_failed;
}

int64_t watch_failures(const struct sched *s, const struct watch *w, const struct task *t)
{
    /* A task that stays unhealthy has used up its retries, since nothing will start it again. */
    if (task_stays_unhealthy(s, t)) return w->max_failures + 1;

    /* So has one that no request can reach, or whose version fails too many of them. */
    if (watch_finds_unreachable(s, w, t)) return w->max_failures + 1;
    if (w->judges_requests && features_judge_requests(s, t) == REQUESTS_REJECTED) return w->max_failures + 1;
    return count_exits(s, w, t);
}

/* ---------------- time ---------------- */

/* When an available task will have passed, on the monotonic clock. */
static int64_t passing_ms(const struct sched *s, const struct watch *w, int64_t stable_ms)
{
    int64_t in_touch_ms = w->needs_contact ? sched_connected_since(s) + w->ms : 0;
    return stable_ms > in_touch_ms ? stable_ms : in_touch_ms;
}

/* Time without Mesos counts neither for the instance nor against it. A pull has a time limit of its own. */
static int64_t patience_left_ms(const struct sched *s, const struct watch *w, const struct job *j)
{
    int64_t waited_ms = s->wall_ms - w->since_ms, in_touch_ms = s->mono_ms - sched_connected_since(s);
    return time_left_without_pulls(s, j, w->patience_ms, waited_ms < in_touch_ms ? waited_ms : in_touch_ms);
}

enum replacement_stage watch_judge(struct sched *s, const struct watch *w, const struct task *t, int64_t *stable_ms)
{
    if (watch_failures(s, w, t) > w->max_failures) return STAGE_FAILED;
    if (!task_is_available(s, t))
        return w->patience_ms && patience_left_ms(s, w, store_job_of(t)) <= 0 ? STAGE_FAILED : STAGE_STARTING;

    /* Measure the task's age only once: the wall clock may be set, and differs between leaders. */
    if (!*stable_ms) {
        int64_t age_ms = s->wall_ms - task_last_event_ms(t);
        if (age_ms < 0) age_ms = 0;
        *stable_ms = s->mono_ms + (age_ms < w->ms ? w->ms - age_ms : 0);
    }
    if (s->mono_ms < passing_ms(s, w, *stable_ms)) return STAGE_WATCHED;
    if (w->ends_with_check && !task_has_lasted(s, t, w->ms)) return STAGE_WATCHED;
    return w->needs_edge && features_reach(s, t).reach == REACH_NONE ? STAGE_WATCHED : STAGE_PASSED;
}

int64_t watch_next_ms(const struct sched *s, const struct replacement *r)
{
    enum { POLL_MS = 250 }; /* for the check and the edge */
    const struct watch *w = &r->request.watch;
    if (r->stage == STAGE_WATCHED) {
        int64_t left_ms = passing_ms(s, w, r->stable_ms) - s->mono_ms;
        return left_ms > 0 ? left_ms : POLL_MS;
    }
    return w->patience_ms ? patience_left_ms(s, w, store_job(s->store, r->job->key)) : INT64_MAX;
}

struct str watch_explain_failure(struct sched *s, const struct watch *w, const struct task *t)
{
    if (count_exits(s, w, t) > w->max_failures) {
        const struct task *exited = instance_last_failure(s->store, t);
        return exited ? task_exit(exited, &s->step.scratch)->message : STR("The task has exited");
    }
    if (watch_finds_unreachable(s, w, t)) return STR("No edge can connect to it");
    if (task_stays_unhealthy(s, t)) return STR("It keeps failing its health check");
    return arena_strf(&s->step.scratch, "After %lld minutes it %s", (long long)w->patience_ms / 60000,
                      task_why_unavailable(s, t));
}
