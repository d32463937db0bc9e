/* Chooses which instances of a restart are next, and records how their replacements end. All that it knows is in the
 * store. */
#include "core/restart/pace.h"

#include "core/base/logline.h"
#include "core/base/map.h"
#include "core/replace/success.h"
#include "core/replace/surge.h"
#include "core/jobs/ranges.h"
#include "core/record/facts.h"
#include "core/restart/balance.h"
#include "core/tasks/availability.h"
#include "core/tasks/pulling.h"
#include "core/thrift/job_key.h"

#include <assert.h>

enum {
    GATHER_MS = 200, /* for which outcomes are gathered while many instances are watched */
    MANY_WATCHED = 20,
    MOST_BLOCKED = 32,                              /* instances without room that others may pass */
    WATCHED_AT_ONCE = LIMIT_STEP_RESTART_LOOKS / 2, /* instances of a batch; the others follow as these pass */
    PATIENCE_MS = 10 * 60 * 1000,                   /* an instance that is not available by then has failed */
};

struct restarts {
    struct map pacers;
};

/* ---------------- the record ---------------- */

void restart_save(struct sched *s, const struct api_job_key *key, struct api_job_restart *r)
{
    struct api_job_record *record = record_load(s, key, &s->step.scratch);
    struct api_job_restart all[LIMIT_JOB_RESTARTS];
    THRIFT_SET(r, changed_ms, s->wall_ms);
    all[0] = *r;

    uint32_t n = 1;
    for (uint32_t i = 0; i < record->n_restarts && n < LIMIT_JOB_RESTARTS; i++)
        if (!str_eq(record->restarts[i].id, r->id)) all[n++] = record->restarts[i];

    bool is_new = !record->n_restarts || !str_eq(record->restarts[0].id, r->id);
    if (is_new || r->state != API_RESTART_STATE_RUNNING)
        logline(LOG_INFO, "restart", "job=%s id=%s state=%s restarted=%d failures=%d",
                job_key_text(key, &s->step.scratch).p, log_value(r->id).text,
                tenum_name(&api_restart_state_enum, (int32_t)r->state), r->restarted, r->failures);

    THRIFT_SET(record, restarts, all);
    record->n_restarts = n;
    record_save(s, record, (struct str){ 0 });
}

/* ---------------- sets of instances ---------------- */

/* Removes the lowest id from ranges that are not empty. */
static int32_t take_first(struct api_range **v, uint32_t *n)
{
    assert(*n > 0);
    struct api_range *range = *v;
    int32_t id = range->first;
    if (range->first < range->last) {
        range->first++;
    } else {
        (*v)++;
        (*n)--;
    }
    return id;
}

static void take_id(struct api_range **v, uint32_t *n, int32_t id, struct arena *a)
{
    if (id == (*v)->first) {
        (void)take_first(v, n);
        return;
    }

    struct ranges rest = { 0 };
    for (const struct api_range *r = *v; r < *v + *n; r++) {
        if (r->first < id) ranges_add(&rest, r->first, r->last < id ? r->last : id - 1, a);
        if (r->last > id) ranges_add(&rest, r->first > id ? r->first : id + 1, r->last, a);
    }
    *v = rest.v;
    *n = rest.n;
}

/* Adds ids to the ranges in *v and *n. */
static void add_ids(struct api_range **v, uint32_t *n, const struct ranges *more, struct arena *a)
{
    struct ranges all = { 0 };
    for (uint32_t i = 0, k = 0; i < *n || k < more->n;) {
        bool old_is_next = k == more->n || (i < *n && (*v)[i].first < more->v[k].first);
        struct api_range next = old_is_next ? (*v)[i++] : more->v[k++];

        /* Only in a corrupt record do the two overlap. */
        if (!all.n || next.first > all.v[all.n - 1].last) ranges_add(&all, next.first, next.last, a);
    }
    *v = all.v;
    *n = all.n;
}

/* ---------------- replacements ---------------- */

static void on_look(struct sched *s, struct sched_timer *timer);
static void review_request(struct sched *s, struct replacement *replacement);
static void on_stop(struct sched *s, struct replacement *replacement);

void pacer_look_within(struct sched *s, struct pacer *p, int64_t ms)
{
    if (sched_timer_is_set(&p->timer) && p->timer.timer.due_ms <= s->mono_ms + ms) return;
    sched_timer_set(s, &p->timer, TIMER_NEEDS_FRAMEWORK, ms, on_look);
}

/* In an application, the first task lasts the watch, and the others need only to start well. Each task with data has
 * files of its own. */
static bool watches_once(struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    return r->settings->watches_once && job_membership(s, j->text) && !job_has_data(s, &j->key);
}

static int64_t watch_of_next_ms(struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    const struct task *t = store_job_previous(j, NULL);
    if (!t || !r->restarted || !watches_once(s, j, r)) return r->settings->watch_ms;
    return start_well_ms(t->config, store_job_version(s->store, &j->key, j->record->release), r->settings->watch_ms);
}

/* For an instance that needs no stop any more. The failure that has led to a retry may have the batch's timestamp. */
static struct replacement_request request_to_watch(struct sched *s, struct pacer *p, const struct api_job_restart *r)
{
    const struct job *j = store_job(s->store, p->key);
    static const struct replacement_hooks hooks = { review_request, on_stop, pacer_on_news };
    return (struct replacement_request){ .cause = r->keeps_budget ? GATE_RESTART : GATE_SIZED_RESTART,
                                         .even_if_blocked = r->settings->even_if_blocked,
                                         .watch = { .is_wanted = true,
                                                    .ms = watch_of_next_ms(s, j, r),
                                                    .ends_with_check = !r->restarted && watches_once(s, j, r),
                                                    .needs_contact = true,
                                                    .since_ms = r->batch_ms + 1,
                                                    .counts_each_failure = r->is_rebalance,
                                                    .needs_edge = !r->settings->even_if_blocked,
                                                    .patience_ms = PATIENCE_MS },
                                         .hooks = &hooks,
                                         .arg = p };
}

int64_t restart_time_left_ms(const struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    int64_t waited_ms = s->wall_ms - r->changed_ms, in_touch_ms = s->mono_ms - sched_connected_since(s);

    /* A wait for the lock does not count either. */
    const struct pacer *p = (const struct pacer *)map_find(&s->restarts->pacers, j->text);
    if (p && p->locked_ms && s->mono_ms - p->locked_ms < waited_ms) waited_ms = s->mono_ms - p->locked_ms;

    return time_left_without_pulls(s, j, job_deadline_ms(s, &j->key),
                                   waited_ms < in_touch_ms ? waited_ms : in_touch_ms);
}

static struct replacement_request request_to_restart(struct sched *s, struct pacer *p, const struct api_job_restart *r,
                                                     const struct task *t)
{
    struct replacement_request w = request_to_watch(s, p, r);
    w.task = t;
    w.message = arena_strf(&s->step.scratch, "Restarted by %.*s", STR_ARG(r->user));
    w.batch = r->settings->batch_size;
    w.has_own_surge = true;
    w.surge = restart_surge_terms(r, t);

    int64_t left_ms = restart_time_left_ms(s, store_job_of(t), r);
    w.due_ms = s->mono_ms + left_ms + 1 + (left_ms < 0 ? PATIENCE_MS : 0);
    return w;
}

static void review_request(struct sched *s, struct replacement *replacement)
{
    const struct task *t = replacement->request.task;
    const struct api_job_restart *r = restart_running(store_job_of(t));
    if (!r || !ranges_have(r->waiting, r->n_waiting, t->instance_id)) {
        replacement->request.turn = REPLACE_DROPPED;
        return;
    }

    /* Wait for the next batch, or for the next look to drop the surge. */
    replacement->request = request_to_restart(s, replacement->request.arg, r, t);
    if (!s->connected || r->unfilled <= 0 || (replacement->request.surge.n && restart_surge_obstacle(s, r, t)))
        replacement->request.turn = REPLACE_DELAYED;
}

/* Takes the instance from those that are waiting. */
static void count_turn(struct sched *s, struct api_job_restart *r, int32_t id)
{
    take_id(&r->waiting, &r->n_waiting, id, &s->step.scratch);
    r->turns++;
    r->unfilled = r->n_waiting ? r->unfilled - 1 : 0;
    r->batch_ms = s->wall_ms;
}

/* The restart is stored in the transaction that stops the task. */
static void on_stop(struct sched *s, struct replacement *replacement)
{
    struct pacer *p = replacement->request.arg;
    struct arena *a = &s->step.scratch;
    struct api_job_restart *r = thrift_clone(&api_job_restart_desc, restart_running(store_job(s->store, p->key)), a);
    count_turn(s, r, replacement->instance);

    struct ranges begun = { 0 };
    ranges_add(&begun, replacement->instance, replacement->instance, a);
    add_ids(&r->current, &r->n_current, &begun, a);
    restart_save(s, p->key, r);
}

void pacer_on_news(struct sched *s, struct replacement *replacement)
{
    struct pacer *p = replacement->request.arg;
    if (replacement_waits(replacement)) pacer_look_within(s, p, 1);
    if (!replacement_has_ended(replacement)) return;

    const struct api_job_restart *r = restart_running(store_job(s->store, p->key));
    bool has_many = r && ranges_count(&(struct ranges){ .v = r->current, .n = r->n_current }) > MANY_WATCHED;
    pacer_look_within(s, p, has_many ? GATHER_MS : 1);
}

/* ---------------- the watch ---------------- */

/* Whether the last task of the instance has done its work. */
static bool has_finished(struct sched *s, const struct job *j, int32_t id)
{
    const struct task *t = store_job_last_terminal(j);
    for (; t && t->instance_id != id; t = store_job_previous(j, t)) s->step.sla_looks++;
    return t && t->status == API_SCHEDULE_STATUS_FINISHED;
}

/* The old task has left RUNNING in the step that restarted it, so an available task is a new one. */
static enum replacement_stage watch_instance(struct sched *s, const struct job *j, int32_t id,
                                             const struct replacement_request *w, struct str *ret_why)
{
    struct replacement *replacement = replacement_follow(s, j, id, w);
    enum replacement_stage stage = replacement->stage;
    if (replacement_has_ended(replacement)) replacement_withdraw(s, replacement);

    const struct task *t = store_job_instance(j, id);
    if (stage == STAGE_FAILED) *ret_why = watch_explain_failure(s, &w->watch, t);
    if (t || j->record->kind == API_JOB_KIND_SERVICE) return stage;

    /* An instance of a batch job gets no successor, so its own end decides. */
    *ret_why = STR("The task has ended");
    return has_finished(s, j, id) ? STAGE_PASSED : STAGE_FAILED;
}

/* Examines the lowest instances of the batch. Returns whether the watch of any is over. */
static bool watch_batch(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    struct arena *a = &s->step.scratch;
    struct replacement_request w = request_to_watch(s, p, r);
    struct ranges watched = { 0 }, failed = { 0 };
    bool has_changed = false;
    for (int looks = 0; r->n_current && looks < WATCHED_AT_ONCE; looks++, s->step.sla_looks++) {
        int32_t id = take_first(&r->current, &r->n_current);
        struct str why = { 0 };
        enum replacement_stage stage = watch_instance(s, j, id, &w, &why);
        has_changed |= stage >= STAGE_PASSED;

        if (stage < STAGE_PASSED) ranges_add(&watched, id, id, a);
        if (stage == STAGE_PASSED) r->restarted++;
        if (stage == STAGE_FAILED) {
            ranges_add(&failed, id, id, a);
            r->failures++;
            r->last_failure = arena_strf(a, "Instance %d did not stay up: %.*s", id, STR_ARG(why));
        }
    }
    add_ids(&r->current, &r->n_current, &watched, a);
    add_ids(&r->failed, &r->n_failed, &failed, a);
    return has_changed;
}

/* ---------------- the next batch ---------------- */

/* One that is pending, or is stopping already, gets a new process anyway. */
static bool must_be_stopped(const struct task *t)
{
    if (!t || task_is_leaving(t)) return false;
    return t->status != API_SCHEDULE_STATUS_PENDING && !status_in(t->status, TASKS_STOPPING);
}

/* The replacement is made again at the next look, when an extra that does not serve has given up its place. */
static enum gate_verdict drop_surge(struct api_job_restart *r, const char *why)
{
    r->uses_surge = false;
    r->without_surge = str_c(why);
    return GATE_WAITS_FOR_EXTRA;
}

/* Ends the restart, and returns true, if the task's extra has failed: its own successor would fail as well. */
static bool fail_with_extra(struct sched *s, struct api_job_restart *r, const struct task *t, bool is_late)
{
    struct str why = restart_extra_failure(s, r, t, is_late);
    if (!why.p) return false;

    r->state = API_RESTART_STATE_ABORTED;
    r->cause = arena_strf(&s->step.scratch, "before instance %d, because its extra instance has failed: %.*s",
                          t->instance_id, STR_ARG(why));
    return true;
}

/* Restarts the task if the engine allows it. A missing secret, a failed extra or the deadline ends the restart. */
static enum gate_verdict restart_task(struct sched *s, struct pacer *p, const struct job *j, const struct task *t,
                                      struct api_job_restart *r)
{
    struct arena *a = &s->step.scratch;
    struct replacement_request w = request_to_restart(s, p, r, t);
    if (w.surge.n && fail_with_extra(s, r, t, false)) return GATE_WAITS_FOR_EXTRA;

    const char *obstacle = NULL;
    if (w.surge.n && t->status != API_SCHEDULE_STATUS_THROTTLED) obstacle = restart_surge_obstacle(s, r, t);
    if (obstacle) return drop_surge(r, obstacle);

    struct replacement *replacement = replacement_waiting_for(s, t, PARTY_RESTART);
    if (!replacement || replacement->verdict != GATE_WAITS_FOR_LAUNCH) replacement = replacement_start(s, &w);
    if (!replacement_waits(replacement)) return GATE_ALLOWS;

    enum gate_verdict v = replacement->verdict;
    if (v == GATE_WAITS_FOR_LOCK || v == GATE_WAITS_FOR_IMAGE) p->locked_ms = s->mono_ms;
    if (v == GATE_WAITS_FOR_SURGE_QUOTA) return drop_surge(r, "the role has no quota for an extra instance");
    if (v == GATE_WAITS_FOR_LAUNCH) {
        r->state = API_RESTART_STATE_ABORTED;
        r->cause = arena_strf(a, "before instance %d, which could not start again: %s", t->instance_id,
                              buf_cstr(&replacement->obstacle));
        return v;
    }

    /* These two waits end by themselves, so they get more time. */
    int64_t left_ms = restart_time_left_ms(s, j, r);
    if (v == GATE_WAITS_FOR_CLEARING || task_may_recover(s, t)) left_ms += PATIENCE_MS;
    if (left_ms >= 0) return v;

    if (w.surge.n && fail_with_extra(s, r, t, true)) return v;
    bool awaits_extra = w.surge.n && (v == GATE_WAITS_FOR_EXTRA || v == GATE_WAITS_FOR_REPLACEMENT);
    if (awaits_extra && !restart_protects_site(s, r, t))
        return drop_surge(r, "no extra instance was available in time");
    r->state = API_RESTART_STATE_ABORTED;
    r->cause = arena_strf(a, "before instance %d, which %s", t->instance_id, gate_why(replacement));
    return v;
}

/* The lowest waiting instance that is unhealthy or throttled; NULL: none. One that may recover comes after the others,
 * which use up the budget that it needs. */
static const struct task *find_broken(struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    if (!j->n_unhealthy && !j->n_in[API_SCHEDULE_STATUS_THROTTLED]) return NULL;

    /* A corrupt record may have a range far larger than the job. */
    const struct task *recovering = NULL;
    for (const struct api_range *range = r->waiting; range < r->waiting + r->n_waiting; range++)
        for (int64_t id = range->first; id <= range->last && id - range->first < j->n_tasks; id++) {
            const struct task *t = store_job_instance(j, (int32_t)id);
            s->step.sla_looks++;
            if (!must_be_stopped(t)) continue;
            if (t->unhealthy ? !task_may_recover(s, t) : !gate_protects(s, t, t->config)) return t;
            if (!recovering && t->unhealthy) recovering = t;
        }
    return recovering;
}

/* Gives one waiting instance its turn: a broken one, or else the lowest whose next task does not lack room. */
static enum gate_verdict restart_next(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r,
                                      int32_t *ret_id)
{
    const struct task *broken = find_broken(s, j, r);
    if (broken) {
        *ret_id = broken->instance_id;
        return restart_task(s, p, j, broken, r);
    }

    int blocked = 0;
    for (const struct api_range *range = r->waiting; range < r->waiting + r->n_waiting; range++)
        for (int64_t id = range->first; id <= range->last && blocked < MOST_BLOCKED; id++, blocked++) {
            *ret_id = (int32_t)id;
            const struct task *t = store_job_instance(j, *ret_id);
            if (!must_be_stopped(t)) return GATE_ALLOWS;

            enum gate_verdict v = restart_task(s, p, j, t, r);
            if (v != GATE_WAITS_FOR_ROOM || r->state != API_RESTART_STATE_RUNNING) return v;
        }
    return GATE_WAITS_FOR_ROOM;
}

/* Restarts as many instances of the batch as the engine and the step allow. Returns whether the restart has changed. */
static bool fill_batch(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    if (r->without_surge.p) (void)surge_retire(s, j, NULL);

    struct arena *a = &s->step.scratch;
    struct ranges begun = { 0 };
    int32_t unfilled_before = r->unfilled;
    bool used_surge = r->uses_surge;
    enum gate_verdict v = GATE_ALLOWS;
    for (; r->unfilled > 0 && r->n_waiting && step_has_capacity(&s->step); s->step.sla_looks++) {
        int32_t id = 0;
        v = restart_next(s, p, j, r, &id);
        if (v != GATE_ALLOWS) break;

        count_turn(s, r, id);
        const struct task *t = store_job_instance(j, id);
        if (!t || task_is_leaving(t)) continue;

        /* Ranges must ascend, but an instance may have gone ahead of its turn. */
        if (begun.n && id <= begun.v[begun.n - 1].last) {
            add_ids(&r->current, &r->n_current, &begun, a);
            begun = (struct ranges){ 0 };
        }
        ranges_add(&begun, id, id, a);
    }
    add_ids(&r->current, &r->n_current, &begun, a);

    /* The instances that have been restarted must be watched while the next one waits. */
    if (!r->n_waiting || (gate_waits_in_queue(v) && r->n_current)) r->unfilled = 0;
    return r->unfilled != unfilled_before || r->uses_surge != used_surge || r->state != API_RESTART_STATE_RUNNING;
}

static bool has_too_many_failures(const struct api_job_restart *r)
{
    if (r->failures > r->settings->max_failures) return true;

    /* Each instance of this round has failed `round` times before. */
    return r->n_failed && r->round >= r->settings->max_retries;
}

static struct service_verdict restart_verdict(struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    /* The instances that it has not restarted may fail too. */
    int64_t others = (int64_t)job_present(j) - r->total;
    int64_t tolerated = (others > 0 ? others : 0) + r->failures;
    enum watch_scope scope = r->restarted && watches_once(s, j, r) ? WATCH_NO_TASK : WATCH_EACH_TASK;
    return service_judge(s, (struct service_question){ .job = &j->key,
                                                       .since_ms = r->batch_ms,
                                                       .scope = scope,
                                                       .waited_ms = s->wall_ms - r->changed_ms,
                                                       .watch_ms = &r->settings->watch_ms,
                                                       .tolerated = (int32_t)tolerated });
}

/* For a restart whose instances have all had their turn. Returns whether it has ended. */
static bool conclude(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    enum { VERDICT_MS = 250 };
    struct service_verdict v = { .outcome = API_SERVICE_OUTCOME_WORKS };
    if (!r->is_rebalance) v = restart_verdict(s, j, r);
    if (v.outcome == API_SERVICE_OUTCOME_UNDECIDED) {
        pacer_look_within(s, p, VERDICT_MS + job_present(j));
        return false;
    }

    r->state = v.outcome == API_SERVICE_OUTCOME_WORKS ? API_RESTART_STATE_COMPLETED : API_RESTART_STATE_FAILED;
    if (r->state == API_RESTART_STATE_FAILED) r->last_failure = v.why;
    return true;
}

/* Returns whether the restart has changed. */
static bool advance(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    if (r->unfilled > 0) return fill_batch(s, p, j, r);

    bool has_changed = watch_batch(s, p, j, r);
    if (has_too_many_failures(r)) {
        r->state = API_RESTART_STATE_FAILED;
        return true;
    }
    if (r->n_current) return has_changed;
    if (r->is_rebalance && !r->cause.p) return has_changed || rebalance_next(s, p, j, r);

    if (!r->n_waiting && !r->n_failed) {
        /* The job has its size again when the restart ends, unless the caller's time is limited. In an application,
         * nobody waits for the exit of an extra. */
        const struct task *last = watches_once(s, j, r) ? store_job_previous(j, NULL) : NULL;
        if (r->uses_surge && surge_retire(s, j, last ? last->config : NULL) && !r->due_ms) {
            pacer_look_within(s, p, SURGE_RETIRE_MS);
            return has_changed;
        }

        return conclude(s, p, j, r) || has_changed;
    }

    /* Those that have failed get another round. */
    if (!r->n_waiting) {
        r->waiting = r->failed;
        r->n_waiting = r->n_failed;
        r->n_failed = 0;
        r->round++;
    }
    r->unfilled = r->settings->batch_size;
    r->changed_ms = s->wall_ms; /* the deadline begins */
    (void)fill_batch(s, p, j, r);
    return true;
}

/* Ends the restart, and returns true, if something else has happened to the job. */
static bool give_way(const struct sched *s, const struct job *j, struct api_job_restart *r, bool is_first_look)
{
    /* The last run of a cron job outlasts its schedule, so the goal ENDED says nothing about its tasks. */
    bool was_killed = j->record->kind != API_JOB_KIND_CRON && j->record->goal == API_JOB_GOAL_ENDED;
    if (was_killed || job_is_stopped(j)) {
        r->state = API_RESTART_STATE_JOB_STOPPED;
        return true;
    }

    /* The update would count restarted instances as unavailable, and replaces most of them anyway. The restart waits
     * for one that only adds instances. */
    const struct api_job_update_details *rival = gate_rival(s, GATE_RESTART, j, NULL) ? j->active_update : NULL;
    if (rival && rival->update->instructions->n_initial_state) {
        r->state = API_RESTART_STATE_ABORTED;
        r->cause = STR("because an update of the job has begun");
        return true;
    }

    /* An older release has led for long, or the record is from a backup. No user expects the restart any more. */
    if (is_first_look && s->wall_ms - r->changed_ms - 2 * (int64_t)PATIENCE_MS > r->settings->watch_ms) {
        r->state = API_RESTART_STATE_ABORTED;
        r->cause = STR("because no scheduler has continued it for too long");
        return true;
    }
    return false;
}

/* ---------------- the feature ---------------- */

const struct task *restart_next_task(const struct sched *s, const struct job *j, const struct api_job_restart *r)
{
    if (r->n_waiting) return store_job_instance(j, r->waiting[0].first);
    const struct pacer *p = (const struct pacer *)map_find(&s->restarts->pacers, j->text);
    return p && p->move.has_instance ? store_job_instance(j, p->move.instance) : NULL;
}

static void drop_pacer(struct sched *s, struct pacer *p)
{
    sched_timer_cancel(s, &p->timer);
    balance_free(p->balance);
    arena_release(&p->arena);
    map_delete(&s->restarts->pacers, p);
}

static void on_look(struct sched *s, struct sched_timer *timer)
{
    struct pacer *p = container_of(timer, struct pacer, timer);
    const struct job *j = store_job(s->store, p->key);
    if (!restart_running(j)) {
        replacement_withdraw_all(s, p->by_text.key, PARTY_RESTART);
        drop_pacer(s, p);
        return;
    }
    if (!step_has_capacity(&s->step)) {
        pacer_look_within(s, p, 1);
        return;
    }

    /* A restart that has not begun waits for the end of a release, also while that updates the job. */
    if (j->active_update && !restart_running(j)->turns && gate_restart_awaits_lock(s, j)) {
        enum { RELEASE_POLL_MS = 500 };
        p->locked_ms = s->mono_ms;
        pacer_look_within(s, p, RELEASE_POLL_MS);
        return;
    }

    struct api_job_restart *r = thrift_clone(&api_job_restart_desc, restart_running(j), &s->step.scratch);
    bool has_ended = give_way(s, j, r, !p->has_looked);
    p->has_looked = true;
    if (has_ended || (s->connected && advance(s, p, j, r))) restart_save(s, p->key, r);
    if (!step_has_capacity(&s->step)) pacer_look_within(s, p, 1);
    s->step.sla_looks += 1 + r->n_waiting + r->n_current + r->n_failed; /* for the copy */
}

/* Each change of the record leads to a look in the next step. A new leader also hears of every job in this way. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    struct pacer *p = j ? (struct pacer *)map_find(&s->restarts->pacers, j->text) : NULL;

    /* One that has ended must still give up the room that it holds. */
    if (!p && !restart_running(j)) return;
    if (!p) {
        p = map_add_new(&s->restarts->pacers, j->text, sizeof(*p));
        p->key = thrift_clone(&api_job_key_desc, key, &p->arena);
    }
    pacer_look_within(s, p, 1);
}

/* Nothing moves on without Mesos. */
static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_REGISTERED) return;
    for (struct map_link *l = s->restarts->pacers.first; l; l = l->next) pacer_look_within(s, (struct pacer *)l, 1);
}

static void end_for_recovery(struct sched *s, const struct api_job_key *job)
{
    (void)restart_abort(s, job, STR("for a revert or a restore"));
}

static void init(struct sched *s)
{
    gate_set_restart_ender(s, end_for_recovery);
}

static void release(struct sched *s)
{
    while (s->restarts->pacers.first) drop_pacer(s, (struct pacer *)s->restarts->pacers.first);
}

const struct sched_feature restart_feature = {
    .state = FEATURE_STATE(restarts),
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_job_changed = on_job_changed,
};
