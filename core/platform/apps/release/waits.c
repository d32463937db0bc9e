/* What a release waits for, which command would end that, and when a later release takes its place. */
#include "core/platform/apps/release/release_impl.h"

#include "core/replace/replace.h"
#include "core/store/update_status.h"
#include "core/tasks/update_configs.h"
#include "core/update/engine.h"

#include <assert.h>

enum {
    ABSENCE_MS = 20 * 1000, /* after which an instance with data that has no agent is taken to need a person */
    IDLE_MS = 10 * 1000,    /* for which a release must be blocked or paused before a later one replaces it */
    DOUBT_MS = 2 * 1000,    /* for which the start or the exit of a crashing task may make a blocked job seem free */
};

/* ---------------- one job ---------------- */

/* Whether an instance with data waits for an agent that is down or drained, or for a restore. */
static bool data_is_absent(struct sched *s, const struct job *j)
{
    const struct task *t = j ? store_job_previous(j, NULL) : NULL;
    if (!t || !status_in(t->status, ST(PENDING) | ST(PARTITIONED))) return false;
    return task_age_ms(s, t) >= ABSENCE_MS && job_is_data_service(s, &j->key);
}

static bool is_idle(struct sched *s, const struct api_job_key *job)
{
    const struct job *j = store_job(s->store, job);
    const struct api_job_update_details *d = j ? j->active_update : NULL;
    if (d && update_in(d->update->summary->state->status, UPDATES_PAUSED)) return true;

    /* An update may be watching one instance while another lacks room. */
    bool may_be_watching = d && !update_is_stuck(s, j) && !gate_holdup(s, j->text) &&
                           update_idle_ms(s, d) < d->update->instructions->settings->min_wait_in_instance_running_ms;
    return (!may_be_watching && job_is_blocked(s, job)) || data_is_absent(s, j);
}

enum step_result execution_wait_as(struct sched *s, struct execution *x, const struct api_job_key *job,
                                   struct wait_state wait, struct str why)
{
    assert(why.n);
    bool needs_help = is_idle(s, job);
    if (needs_help) wait = (struct wait_state){ .kind = WAIT_FOR_HELP };
    x->waits.kinds |= 1u << wait.kind;
    x->waits.all++;
    x->waits.idle += needs_help;

    const struct api_release_job *j = release_job(x->release, job);
    struct job_progress *progress = j ? execution_progress(s, x, j) : NULL;
    if (progress) {
        progress->wait = 1u << wait.kind;
        progress->watch_ends_ms = wait.watch_left_ms ? s->mono_ms + wait.watch_left_ms : 0;
    }
    (void)operation_wait(&x->op, "%.*s: %.*s", STR_ARG(job->name), STR_ARG(why));
    return STEP_WAITING;
}

enum step_result execution_wait(struct sched *s, struct execution *x, const struct api_job_key *job,
                                enum wait_kind kind, struct str why)
{
    return execution_wait_as(s, x, job, (struct wait_state){ .kind = kind }, why);
}

enum step_result execution_await_update(struct sched *s, struct execution *x, const struct api_job_key *job)
{
    const struct job *j = store_job(s->store, job);
    assert(j && j->active_update);
    struct str why = update_waiting_for(s, j->active_update, &s->step.scratch);
    return execution_wait_as(s, x, job, update_wait(s, j), why.n ? why : STR("Its update is in progress."));
}

enum step_result execution_await_stop(struct sched *s, struct execution *x, const struct api_job_key *job)
{
    if (!job_exists(s, job) || job_is_live(s, job)) return STEP_DONE;
    return execution_wait(s, x, job, WAIT_FOR_EXIT, STR("It is stopping."));
}

/* ---------------- the release ---------------- */

const char *execution_remedy(const struct execution *x, struct arena *a)
{
    const struct api_release *r = x->release;
    bool is_blocked = x->waits.kinds & (WAIT_BIT(EDGE) | WAIT_BIT(HELP));
    if (execution_direction(x) == DIRECTION_FORWARD)
        return is_blocked || x->waits.kinds & (WAIT_BIT(RUN) | WAIT_BIT(EXIT) | WAIT_BIT(TURN)) ? "app abort" : NULL;

    /* The way back cannot be aborted, but a revert takes its place. */
    int32_t target = r->reverts_to ? r->reverts_to : r->replaces;
    return is_blocked && target ? arena_textf(a, "app revert --even-if-blocked --to %d", target) : NULL;
}

const struct api_release *execution_queued(struct sched *s, const struct execution *x)
{
    const struct api_stored_application *app = application_find(s, x->release->application);
    const struct api_stored_release *queued = app && app->queued ? release_find(s, app->key, app->queued) : NULL;
    return queued ? queued->info : NULL;
}

int32_t execution_follower(struct sched *s, const struct execution *x)
{
    const struct api_release *queued = execution_queued(s, x);
    return queued && !queued->reverts_to ? queued->number : 0;
}

/* Lets the queued release take the place of this one, which only waits. A release is rolled back first. A rollback or a
 * revert has nothing to return to, and ends. */
static enum step_result give_way(struct sched *s, struct execution *x, int32_t follower)
{
    struct str reason = arena_strf(&s->step.scratch, "It could not go on, so release %d has replaced it.", follower);
    struct api_release_failure failure = { .reason = reason, .is_abort = true };
    x->idle_since_ms = 0;
    if (!x->release->failure) x->release->replaced_by = follower;
    if (execution_direction(x) == DIRECTION_FORWARD) {
        execution_fail(x, failure);
        return STEP_ENDED;
    }

    for (uint32_t i = 0; i < x->release->n_jobs; i++) job_abort_update(s, x, &x->release->jobs[i], reason);
    execution_abandon(s, x, failure);
    return STEP_ENDED;
}

enum step_result execution_review_waits(struct sched *s, struct execution *x)
{
    assert(x->waits.idle <= x->waits.all);
    bool is_idle_now = x->waits.all && x->waits.idle == x->waits.all;
    if (is_idle_now || !x->busy_since_ms) x->busy_since_ms = is_idle_now ? 0 : s->mono_ms;
    if (is_idle_now && !x->idle_since_ms) x->idle_since_ms = s->mono_ms;
    if (!is_idle_now && s->mono_ms - x->busy_since_ms >= DOUBT_MS) x->idle_since_ms = 0;

    /* A job that was blocked may go on by itself, and so does an update under a new leader. */
    if (!is_idle_now || s->mono_ms - x->idle_since_ms < IDLE_MS) {
        if (x->op.claim.state == LOCK_ABSENT || execution_has_begun(x)) (void)execution_has_lock(s, x);
        return STEP_WAITING;
    }

    /* Work that waits for a person or for room holds nobody up. */
    lock_drop(s, &x->op.claim);
    int32_t follower = execution_follower(s, x);
    return follower ? give_way(s, x, follower) : STEP_WAITING;
}
