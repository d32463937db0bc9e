/* What a rolling update is waiting for, and the deadline that ends the wait. */
#include "core/base/buf.h"
#include "core/base/order.h"
#include "core/replace/surge.h"
#include "core/placement/placement.h"
#include "core/tasks/availability.h"
#include "core/tasks/health.h"
#include "core/tasks/kills.h"
#include "core/tasks/launch_failures.h"
#include "core/thrift/job_options.h"
#include "core/tasks/pulling.h"
#include "core/update/engine.h"
#include "core/update/updater_impl.h"
#include "core/volumes/copies.h"

enum { DESCRIBED_INSTANCES = 3 };

static int64_t deadline_ms(const struct updater *u)
{
    const struct api_job_update_summary *summary = u->details->update->summary;
    return option_positive(metadata_value(summary->metadata, summary->n_metadata, STR(OPTION_PROGRESS_DEADLINE)));
}

static bool is_watched(const struct sched *s, const struct instance *i)
{
    const struct task *t = instance_task(s, i);
    return t && t->config == i->target && task_is_available(s, t);
}

/* ---------------- deliberate waits ---------------- */

/* Each wait has a limit that follows from the job, so a kill that hangs, or a policy that is never met, still runs into
 * the deadline. */

void progress_await_shutdown(struct sched *s, struct instance *i, const struct task *t)
{
    if (!sched_timer_is_set(&i->updater->deadline)) return;
    int64_t delay_ms = option_positive(task_option(t->config->api, OPTION_SHUTDOWN_DELAY));

    /* An update that takes a task over from a drain or a restart does not begin its shutdown again. */
    int64_t age_ms = task_age_ms(s, t);
    for (uint32_t n = t->n_events; n > 1 && status_in(t->events[n - 2].status, TASKS_STOPPING); n--)
        age_ms += t->events[n - 1].timestamp_ms - t->events[n - 2].timestamp_ms;
    i->wait_ends_ms = s->mono_ms - age_ms + delay_ms + kill_grace_ms(s, t);
}

/* The gate is asked with a backoff, so its consent may come that much later. */
void progress_await_uptime(struct sched *s, struct instance *i)
{
    const struct replacement_request *w = &i->wish->request;
    int64_t uptime_ms = sla_uptime_wait_ms(s, w->task, gate_limits_of(s, w).policy);
    if (uptime_ms) i->wait_ends_ms = i->updater->progress_ms + uptime_ms + i->wish->policy_delay_ms;
}

/* The holder of the lock and a pull have time limits of their own. */
void progress_await_operation(struct instance *i)
{
    i->wait_ends_ms = INT64_MAX;
}

/* Only the first failure counts, or an instance whose health keeps changing would put the deadline off for ever. */
void progress_await_recovery(struct sched *s, struct instance *i, const struct task *t)
{
    if (!task_may_recover(s, t) || i->updater->cause == GATE_AURORA_UPDATE) return;
    if (!i->recovery_ms) i->recovery_ms = s->mono_ms + task_recovery_left_ms(s, t);
    if (i->wait_ends_ms < i->recovery_ms) i->wait_ends_ms = i->recovery_ms;
}

/* The deadline counts from the end of the latest wait. */
static void excuse_wait(const struct sched *s, const struct instance *i)
{
    int64_t until_ms = i->wait_ends_ms < s->mono_ms ? i->wait_ends_ms : s->mono_ms;
    if (i->wait_ends_ms && until_ms > i->updater->deadline_from_ms) i->updater->deadline_from_ms = until_ms;
}

void progress_end_wait(struct sched *s, struct instance *i)
{
    excuse_wait(s, i);
    i->wait_ends_ms = 0;
}

/* ---------------- the deadline ---------------- */

static bool any_watch_has_begun(struct sched *s, struct updater *u)
{
    if (!u->working) return false;
    for (const struct instance *i = u->working; i; i = i->working_next)
        if (is_watched(s, i)) return true;
    return u->surge && extras_find_watched(s, u);
}

void progress_give_up(struct sched *s, struct updater *u)
{
    u->deadline_passed = true;
    u->restore.at = 0;
    update_wake(s, u->owner);
}

static void on_deadline(struct sched *s, struct sched_timer *t)
{
    struct updater *u = container_of(t, struct updater, deadline);
    for (const struct instance *i = u->working; i; i = i->working_next) excuse_wait(s, i);

    /* Neither the time of a transfer in the job nor time without Mesos counts against the update. */
    int64_t held_ms = transfer_held_until_ms(s, u->details->update->summary->key->job, ANY_INSTANCE);
    if (held_ms > u->deadline_from_ms) u->deadline_from_ms = held_ms;
    int64_t from_ms = sched_connected_since(s) > u->deadline_from_ms ? sched_connected_since(s) : u->deadline_from_ms;

    /* A pull has a time limit of its own. */
    int64_t since_pull_ms = job_since_pull_ms(s, updater_job(s, u));
    if (since_pull_ms < s->mono_ms - from_ms) from_ms = s->mono_ms - since_pull_ms;
    int64_t left_ms = from_ms + deadline_ms(u) - s->mono_ms;

    /* A watch that has begun may finish, but only one: an instance whose health keeps changing would begin the next
     * one forever. */
    if (left_ms <= 0 && !u->deadline_extended && any_watch_has_begun(s, u)) {
        u->deadline_extended = true;
        left_ms = (int64_t)u->settings->min_wait_in_instance_running_ms + 1;
    }
    if (left_ms > 0) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, left_ms, on_deadline);
        return;
    }

    progress_give_up(s, u);
}

void progress_made(struct sched *s, struct updater *u)
{
    int64_t ms = deadline_ms(u);
    u->deadline_passed = u->deadline_extended = false;
    u->progress_ms = u->deadline_from_ms = s->mono_ms;
    if (ms) sched_timer_set(s, &u->deadline, TIMER_NEEDS_FRAMEWORK, ms, on_deadline);
}

bool updater_is_stuck(const struct updater *u)
{
    return u->launch_obstacle.len || (u->deferred && !u->working && u->is_stalled);
}

/* ---------------- explanations ---------------- */

static void describe_instance(const struct sched *s, const struct instance *i, struct buf *out)
{
    const struct task *t = instance_task(s, i);
    buf_addf(out, "%sInstance %d ", out->len ? " " : "", i->id);
    const char *why = gate_why(i->wish);
    if (why)
        buf_adds(out, why);
    else if (t && !task_is_available(s, t))
        placement_why_unavailable(s, t, out);
    else
        buf_adds(out, "is being changed");
    buf_addc(out, '.');
}

static void describe_watched(const struct updater *u, const int32_t *ids, int n, struct buf *out)
{
    buf_addf(out, "%s%s %d", out->len ? " " : "", n > 1 ? "Instances" : "Instance", ids[0]);
    for (int k = 1; k < n; k++) buf_addf(out, "%s%d", k + 1 < n ? ", " : " and ", ids[k]);
    buf_addf(out, " must stay healthy for %g s.", u->watch_ms / 1000.0);
}

struct str updater_waiting_for(const struct sched *s, const struct updater *u, struct arena *a)
{
    if (u->launch_obstacle.len)
        return arena_strf(a, "%.*s, so the new version cannot start.", (int)u->launch_obstacle.len,
                          (const char *)u->launch_obstacle.data);
    const struct instance *canary = u->working || !u->canaries ? NULL : unavailable_canary(s, u);
    if (canary)
        return arena_strf(a, "Canary instance %d %s.", canary->id, task_why_unavailable(s, instance_task(s, canary)));
    if (!u->working && u->n_deferred_for_room) return arena_str(a, buf_view(&u->room_obstacle));
    if (!u->working && u->deferred)
        return arena_strf(a, "Instance %d needs more quota than the role has left.", u->deferred->id);
    if (sched_timer_is_set(&u->extras.retire)) return STR("The extra instances are shutting down.");
    if (!u->working) return (struct str){ 0 };

    struct buf out = { 0 };
    int64_t n = 0;
    int32_t watched[DESCRIBED_INSTANCES];
    int n_watched = 0;
    for (const struct instance *i = u->working; i && n < DESCRIBED_INSTANCES; i = i->working_next, n++) {
        if (i->gate == GATE_ALLOWS && is_watched(s, i))
            watched[n_watched++] = i->id;
        else
            describe_instance(s, i, &out);
    }
    if (n_watched) describe_watched(u, watched, n_watched, &out);
    if (u->surge && !surge_describe(s, updater_job(s, u), &out) && extras_find_watched(s, u))
        buf_addf(&out, " An extra instance must stay healthy for %g s.", u->watch_ms / 1000.0);
    if (n < u->n_working) buf_addf(&out, " %lld instances are in progress.", (long long)u->n_working);

    return buf_take(&out, a);
}

static struct wait_state wait_for_watch(const struct sched *s, const struct updater *u, const struct task *t)
{
    int64_t left_ms = u->watch_ms - task_age_ms(s, t);
    if (left_ms <= 0 && features_reach(s, t).reach == REACH_NONE) return (struct wait_state){ .kind = WAIT_FOR_EDGE };
    return (struct wait_state){ .kind = WAIT_FOR_WATCH, .watch_left_ms = max_i64(left_ms, 0) };
}

static struct wait_state wait_of_instance(const struct sched *s, const struct instance *i)
{
    const struct updater *u = i->updater;
    if (i->gate == GATE_WAITS_FOR_EDGE) return (struct wait_state){ .kind = WAIT_FOR_EDGE };
    if (i->gate >= GATE_WAITS_FOR_QUOTA) return (struct wait_state){ .kind = WAIT_FOR_HELP };
    if (i->gate == GATE_WAITS_FOR_EXTRA) {
        const struct task *extra = extras_find_watched(s, u);
        return extra ? wait_for_watch(s, u, extra) : (struct wait_state){ .kind = WAIT_FOR_START };
    }
    if (i->gate != GATE_ALLOWS) return (struct wait_state){ .kind = WAIT_FOR_TURN };

    const struct task *t = instance_task(s, i);
    if (is_watched(s, i)) return wait_for_watch(s, u, t);
    return (struct wait_state){ .kind = t && status_in(t->status, TASKS_STOPPING) ? WAIT_FOR_EXIT : WAIT_FOR_START };
}

struct wait_state updater_wait(const struct sched *s, const struct updater *u)
{
    if (updater_is_stuck(u)) return (struct wait_state){ .kind = WAIT_FOR_HELP };
    if (!u->working)
        return (struct wait_state){ .kind = sched_timer_is_set(&u->extras.retire) ? WAIT_FOR_EXIT : WAIT_FOR_START };

    /* Examine only the first few, since a batch may have thousands of instances. */
    struct wait_state longest = { .kind = WAIT_FOR_WATCH };
    int n = 0;
    for (const struct instance *i = u->working; i && n < DESCRIBED_INSTANCES; i = i->working_next, n++)
        longest = wait_longer(longest, wait_of_instance(s, i));
    return longest;
}

static const char *how_it_failed(const struct sched *s, const struct updater *u, int32_t id, struct arena *a)
{
    const struct task *t = store_job_instance(updater_job(s, u), id);
    if (t && task_stays_unhealthy(s, t)) return "keeps failing its health check";
    if (t && features_judge_requests(s, t) == REQUESTS_REJECTED)
        return arena_textf(a, "is running, but %s", features_explain_requests(s, t, a).p);

    const struct task *failed = t ? instance_last_failure(s->store, t) : NULL;
    if (failed && launch_failed_to_fetch(failed)) return "could not download its files";

    struct watch watch = updater_watch(u, 0);
    if (t && watch_finds_unreachable(s, &watch, t))
        return "cannot be reached by any edge; it must listen on its port at 0.0.0.0";

    /* It may have recovered while the failure was put off. */
    if (t && u->restore.has_failed && !failed) return "failed its health check";
    return "exited";
}

struct str updater_failure(const struct sched *s, const struct updater *u, struct arena *a)
{
    if (u->n_failed > u->settings->max_failed_instances)
        return arena_strf(a, "Latest failure: instance %d %s.", u->last_failed, how_it_failed(s, u, u->last_failed, a));
    if (updater_has_too_many_failures(u))
        return arena_strf(a, "Latest failure: extra instance %d %s.", u->extras.last_failed,
                          how_it_failed(s, u, u->extras.last_failed, a));
    if (u->lacks_proof) return STR("No instance of the new version has passed its watch, so the old ones stay.");
    for (const struct instance *i = u->working; i; i = i->working_next)
        if (replacement_waits(i->wish) && i->wish->pull_has_failed)
            return arena_strf(a, "Instance %d was not stopped. %.*s.", i->id, (int)i->wish->obstacle.len,
                              (const char *)i->wish->obstacle.data);
    struct str waiting = updater_waiting_for(s, u, a);
    return arena_strf(a, "No progress within the deadline of %g s. %.*s", (double)deadline_ms(u) / 1000,
                      STR_ARG(waiting));
}
