/* Asks for the verdict (core/replace/success.h) on each service of a release, from its first change to its end. A
 * service that has passed early may fail while later jobs are deployed, and an unchanged one may not work with the
 * others. */
#include "core/platform/apps/release/release_impl.h"

#include "core/tasks/tasks.h"

enum {
    ROUND_MS = 1000,              /* between two rounds while jobs are being changed */
    DOWN_DEADLINE_MS = 30 * 1000, /* for an unchanged service that was down before */
};

static bool is_unchanged(const struct api_release_job *j)
{
    return j->action == API_RELEASE_ACTION_NONE;
}

static bool is_judged(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    if (j->state == API_RELEASE_JOB_STATE_FAILED || release_job_is_changing(j)) return false;
    if (!job_is_live(s, j->key) || store_cron_job(s->store, j->key)) return false;

    /* The user who has aborted a release wants all services to work. */
    if (execution_is_turned_back(x)) return j->state != API_RELEASE_JOB_STATE_WAITING || x->release->failure->is_abort;

    /* Skip a job that another command has deployed since. */
    if (job_was_redeployed(s, j) || member_of_other(s, x->release->application, j->key)) return false;
    if (j->action == API_RELEASE_ACTION_STOP) return false;
    return j->state != API_RELEASE_JOB_STATE_WAITING || is_unchanged(j);
}

/* Whether the service may be failing only because of another job. */
static bool is_excused(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    for (const struct api_release_job *k = x->release->jobs; k < x->release->jobs + x->release->n_jobs; k++) {
        /* A migration may lock what the service reads, and a rollback would do nothing for an unchanged one. */
        bool is_changing = release_job_is_changing(k) && k->action != API_RELEASE_ACTION_STOP;
        if (is_changing && k->action == API_RELEASE_ACTION_RUN && is_unchanged(j)) return true;

        const struct job *other = k == j ? NULL : store_job(s->store, k->key);
        if (!other || !other->record || !job_is_down(other, other->record)) continue;

        /* A database that has gone down by itself gets a verdict of its own. */
        if (!is_changing && !k->was_down && is_judged(s, x, k) && job_has_data(s, k->key) && !job_has_data(s, j->key))
            return true;

        /* The service may call the jobs before it, and any that has data or a port. */
        if (!is_changing) continue;
        if (k < j || job_has_data(s, k->key) || job_has_ports(s, k->key)) return true;
    }
    return false;
}

/* When the release last did something that the service has not been watched with; 0: never. */
static int64_t last_change_ms(const struct execution *x, const struct api_release_job *j)
{
    int64_t last_ms = 0;
    for (const struct api_release_job *k = x->release->jobs; k < x->release->jobs + x->release->n_jobs; k++) {
        bool is_earlier_change = k < j && !is_unchanged(k) && k->action != API_RELEASE_ACTION_SCHEDULE;
        bool is_later_run = k > j && k->action == API_RELEASE_ACTION_RUN;
        bool counts = k->action == API_RELEASE_ACTION_STOP || is_later_run || (is_earlier_change && is_unchanged(j));
        if (counts && k != j && k->finished_ms > last_ms) last_ms = k->finished_ms;
    }
    return last_ms;
}

struct service_times *execution_times(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    if (!x->times) x->times = ARENA_ARRAY(&x->op.arena, struct service_times, x->release->n_jobs);
    struct service_times *times = &x->times[j - x->release->jobs];
    if (!times->since_ms) times->since_ms = s->wall_ms;
    return times;
}

void service_excuse(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    struct service_times *times = execution_times(s, x, j);
    times->since_ms = s->wall_ms;
    times->undecided_ms = 0;
}

struct service_verdict service_verdict_of(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    struct service_times *times = execution_times(s, x, j);
    if (!times->undecided_ms) times->undecided_ms = s->mono_ms;
    struct service_question q = { .job = j->key,
                                  .since_ms = times->since_ms,
                                  .changed_ms = last_change_ms(x, j),
                                  .waited_ms = s->mono_ms - times->undecided_ms };

    /* The release is not to blame for instances that were failing before, and does not wait long for them. */
    if (is_unchanged(j) && j->was_failing) q.tolerated = INT32_MAX;
    bool is_in_a_hurry = x->round.kind == ROUND_FINAL || execution_goes_back(x);
    if (is_unchanged(j) && j->was_down && is_in_a_hurry) q.deadline_ms = DOWN_DEADLINE_MS;

    struct service_verdict v = service_judge(s, q);
    if (v.outcome == API_SERVICE_OUTCOME_WORKS) times->undecided_ms = 0;

    /* The instance's next start decides, so it need not sit out its penalty. */
    if (v.throttled && times->since_ms != s->wall_ms)
        task_restart(s, v.throttled, STR("Started again for the verdict of a release"));
    return v;
}

void services_note_state(struct sched *s, struct execution *x)
{
    /* The release is not to blame for what happens before its first change. */
    if (x->release->failure) return;
    for (const struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++)
        if (j->started_ms && !is_unchanged(j)) return;

    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        const struct job *job = store_job(s->store, j->key);
        bool is_down = job_was_down_lately(s, j->key);
        bool is_failing = job && job->record && job->record->state == API_JOB_STATE_FAILING;
        x->is_changed |= is_down != j->was_down || is_failing != j->was_failing;
        j->was_down = j->has_was_down = is_down;
        j->was_failing = j->has_was_failing = is_failing;
    }
}

/* The release fails at its end without a rollback, which would undo other fixes and repair nothing. */
static void note_still_down(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (x->down.job && !job_key_eq(x->down.job, j->key) && !j->remark.n) {
        j->remark = STR("is still down too");
        x->is_changed = true;
    }
    if (x->down.job) return;

    const char *reason = job_add_cause(s, j, "It was down before the release, and still is.");
    struct api_release_failure failure = { .job = j->key,
                                           .reason = str_c(reason),
                                           .task_exit = job_failure_since(s, j->key, j->started_ms),
                                           .has_is_abort = true };
    THRIFT_SET(&failure, is_deployed, true);
    x->down = *(struct api_release_failure *)thrift_clone(&api_release_failure_desc, &failure, &x->op.arena);
}

static void note_failure(struct sched *s, struct execution *x, struct api_release_job *j, struct str why)
{
    if (execution_is_turned_back(x)) {
        if (j->state == API_RELEASE_JOB_STATE_WAITING) j->action = API_RELEASE_ACTION_NONE;
        struct str fate = j->state == API_RELEASE_JOB_STATE_ROLLED_BACK ? STR("has its earlier version") : j->remark;
        struct str remark = arena_strf(&s->step.scratch, "%.*s%sdoes not work", STR_ARG(fate), fate.n ? ", and " : "");
        execution_mark(s, x, j, API_RELEASE_JOB_STATE_FAILED, remark.p);
    } else if (j->was_down && (!x->release->reverts_to || is_unchanged(j))) {
        note_still_down(s, x, j);
    } else {
        const char *reason = arena_textf(&s->step.scratch, "It does not work. %s", why.p);
        (void)forward_fail(s, x, j, job_add_crash(s, j, reason), (struct str){ 0 });
    }
}

static void judge_service(struct sched *s, struct execution *x, struct api_release_job *j, enum round_kind kind)
{
    if (!is_judged(s, x, j)) return;

    /* A later job may yet repair a service that was down. */
    if (kind == ROUND_MEANWHILE && j->was_down) return;

    /* Such a service may well work, but it cannot fail. */
    if (is_excused(s, x, j)) service_excuse(s, x, j);

    struct service_verdict v = service_verdict_of(s, x, j);
    if (v.outcome == API_SERVICE_OUTCOME_FAILS) note_failure(s, x, j, v.why);

    /* The service was only interrupted, since it works without the version that has failed. */
    bool has_failed_to_recover = j->was_down && j->state == API_RELEASE_JOB_STATE_KEPT && j->update_id.p;
    if (v.outcome == API_SERVICE_OUTCOME_WORKS && has_failed_to_recover && !execution_is_turned_back(x))
        (void)forward_fail(s, x, j, "Its update has failed, and its earlier version works.", (struct str){ 0 });

    if (v.outcome != API_SERVICE_OUTCOME_UNDECIDED || x->round.is_undecided) return;
    x->round.is_undecided = true;
    if (kind == ROUND_FINAL) (void)execution_wait(s, x, j->key, v.why);
}

bool services_judge(struct sched *s, struct execution *x, enum round_kind kind)
{
    struct round *round = &x->round;
    if (round->kind != kind) *round = (struct round){ .kind = kind };
    if (kind == ROUND_MEANWHILE && s->mono_ms < round->next_ms) return false;

    bool was_turned_back = execution_is_turned_back(x);
    for (; round->at < x->release->n_jobs && execution_is_turned_back(x) == was_turned_back; round->at++) {
        if (!execution_has_capacity(s, x)) return false;
        judge_service(s, x, &x->release->jobs[round->at], kind);
    }

    x->services_are_judged = !round->is_undecided;
    *round = (struct round){ .kind = kind, .next_ms = s->mono_ms + ROUND_MS };
    return x->services_are_judged || execution_is_turned_back(x) != was_turned_back;
}
