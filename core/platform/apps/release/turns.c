/* How releases share the lock (core/operation/lock.h), and how long they wait. A release has its place in the queue
 * from when it was requested, takes the lock before its first change, and lets it go while it only waits for room or
 * for a person. */
#include "core/platform/apps/release/release_impl.h"

#include "core/base/hash.h"
#include "core/status/problems.h"
#include "core/tasks/availability.h"
#include "core/tasks/pulling.h"
#include "core/thrift/job_options.h"

/* ---------------- the lock ---------------- */

bool job_will_change(struct sched *s, const struct api_release_job *j, const struct api_release_request *request)
{
    const struct api_deploy_request *wanted = request_job(request, j->key);
    if (!wanted || !job_is_unchanged(s, wanted) || job_gets_other_image(s, j)) return true;
    return request->force && job_is_restarted_by_force(s, wanted->description);
}

/* The action of a job that waits is only a prediction, which an earlier release may have outdated. */
enum lock_scope release_scope(struct sched *s, const struct api_release *r, const struct api_release_request *request)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        const struct job *job = store_job(s->store, j->key);
        if (!job || j->action == API_RELEASE_ACTION_RUN || j->action == API_RELEASE_ACTION_CREATE) continue;
        if (!job_has_data(s, j->key)) continue;
        if (j->state == API_RELEASE_JOB_STATE_WAITING ? job_is_live(s, j->key) && job_will_change(s, j, request)
                                                      : j->action != API_RELEASE_ACTION_NONE && j->started_ms)
            return LOCK_DATA;
    }
    return LOCK_JOBS;
}

/* Those that wait for a release may always abort it. Of the way back, they can end only a wait that needs help. */
static void update_remedy(struct sched *s, struct execution *x)
{
    struct arena *a = &s->step.scratch;
    const char *remedy = execution_goes_back(x) ? execution_remedy(x, a) : "app abort";
    struct str command = remedy ? arena_strf(a, "%s %s", remedy, job_key_text(x->release->application, a).p) : STR("");
    if (remedy && !str_eq(command, x->remedy)) x->remedy = arena_str(&x->op.arena, command);
    x->op.claim.remedy = remedy ? x->remedy.p : NULL;
}

void execution_claim_lock(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    x->op.claim = (struct lock_claim){ .rank = r->reverts_to ? LOCK_RECOVERY : LOCK_PLANNED,
                                       .scope = release_scope(s, r, execution_request(s, x)),
                                       .key = x->op.record.application,
                                       .application = lock_application(r->application),
                                       .noun = arena_textf(&x->op.arena, "release %d", r->number),
                                       .since_ms = r->created_ms };
    update_remedy(s, x);

    /* Under a new leader, a release that has begun goes before all that wait. */
    if (execution_has_begun(x)) x->op.claim.since_ms = INT64_MIN;
    (void)lock_queue(s, &x->op.claim);
}

bool execution_has_lock(struct sched *s, struct execution *x)
{
    struct lock_claim *claim = &x->op.claim;
    if (claim->state == LOCK_HELD) return true;

    /* A new leader learns of the restarts in progress from the records of their jobs. */
    if (!records_are_checked(s)) {
        x->waits.all++;
        return operation_wait(&x->op, "The scheduler has just taken over.");
    }

    claim->scope = release_scope(s, x->release, execution_request(s, x));
    const struct lock_claim *obstacle = lock_take(s, claim);
    if (!obstacle) return true;

    x->waits.all++;
    x->waits.kinds |= WAIT_BIT(TURN);
    return operation_wait(&x->op, "It waits for the end of %s.", lock_explain(s, obstacle).p);
}

/* ---------------- long waits ---------------- */

static bool has_overdue_task(struct sched *s, const struct api_release_job *j, int64_t deadline_ms)
{
    enum { EXAMINED_TASKS = 16 };
    const struct job *job = store_job(s->store, j->key);
    if (!job || !job->n_in[API_SCHEDULE_STATUS_STARTING] || job_since_pull_ms(s, job) < deadline_ms) return false;

    const struct task *t = NULL;
    for (int i = 0; i < EXAMINED_TASKS && (t = store_job_previous(job, t)); i++) {
        if (t->status != API_SCHEDULE_STATUS_STARTING || task_last_event_ms(t) < j->started_ms) continue;
        if (task_age_ms(s, t) > config_grace_ms(t->config) + deadline_ms) return true;
    }
    return false;
}

bool job_is_overdue(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    int64_t *blocked_ms = &execution_progress(s, x, j)->blocked_ms, deadline_ms = job_deadline_ms(s, j->key);
    if (!job_is_blocked(s, j->key)) {
        *blocked_ms = 0;
        return has_overdue_task(s, j, deadline_ms);
    }
    if (!*blocked_ms) *blocked_ms = s->mono_ms;

    /* A task's own time limit counts only while it runs, so the release applies it to the wait for room as well. */
    int64_t limit_ms = option_positive(task_option(job_config(s, j->key), OPTION_TIME_LIMIT));
    const struct task *last = store_job_last_terminal(store_job(s->store, j->key));
    if (limit_ms && s->wall_ms - j->started_ms >= limit_ms && (!last || task_age_ms(s, last) >= limit_ms)) return true;
    return s->mono_ms - *blocked_ms > deadline_ms;
}

void report_wait_for_lock(struct sched *s, const struct lock_claim *c, const struct lock_claim *obstacle)
{
    struct str text = { 0 };
    if (obstacle)
        text = arena_strf(&s->step.scratch, "For more than %d minutes, %s has been waiting for the end of %s.",
                          LONG_WAIT_MS / 60000, lock_describe(s, c).p, lock_explain(s, obstacle).p);
    problem_set(s, PROBLEM_LOCK_WAIT, job_key_text(c->key, &s->step.scratch), s->wall_ms - LONG_WAIT_MS, text);
}

void execution_report_wait(struct sched *s, struct execution *x)
{
    const struct lock_claim *claim = &x->op.claim;
    if (!claim->key) return;
    update_remedy(s, x);
    if (claim->waiting_ms) return;

    /* The message changes with each progress. */
    uint64_t wait = operation_is_active(&x->op) ? hash_bytes(x->op.message.data, x->op.message.len, 0) : 0;
    bool was_long = x->wait_since_ms && s->mono_ms - x->wait_since_ms >= LONG_WAIT_MS;
    if (wait != x->wait || !x->wait_since_ms) x->wait_since_ms = s->mono_ms;
    x->wait = wait;
    if (!was_long) return;

    struct str text = { 0 };
    if (x->wait_since_ms != s->mono_ms)
        text = arena_strf(&s->step.scratch, "For more than %d minutes, %s has been waiting. %s", LONG_WAIT_MS / 60000,
                          lock_explain(s, claim).p, buf_cstr(&x->op.message));
    problem_set(s, PROBLEM_LOCK_WAIT, job_key_text(claim->key, &s->step.scratch), s->wall_ms - LONG_WAIT_MS, text);
}
