/* Looks at each running restart a few times a second, and moves it on. All that it knows is in the store. */
#include "core/restart/restart.h"

#include "core/base/logline.h"
#include "core/base/map.h"
#include "core/gate/surge.h"
#include "core/jobs/ranges.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
#include "core/tasks/downloads.h"
#include "core/tasks/health.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"
#include "core/update/in_place.h"
#include "core/update/instance.h"

#include <assert.h>

enum {
    LOOK_MS = 200,
    MOST_BLOCKED = 32,            /* instances without room that others may pass */
    PATIENCE_MS = 10 * 60 * 1000, /* an instance that is not available by then has failed */
};

/* A job with a running restart. */
struct pacer {
    struct map_link by_text; /* first member */
    struct sched_timer timer;
    bool has_looked;
    uint64_t ticket; /* of gate_check_launch() */
    struct api_job_key *key;
    struct arena arena;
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

/* ---------------- the watch ---------------- */

enum watch { WATCH_GOES_ON, WATCH_PASSED, WATCH_FAILED, WATCH_IS_MOOT };

/* Whether the last task of the instance has done its work. */
static bool has_finished(struct sched *s, const struct job *j, int32_t id)
{
    const struct task *t = store_job_last_terminal(j);
    for (; t && t->instance_id != id; t = store_job_previous(j, t)) s->step.sla_looks++;
    return t && t->status == API_SCHEDULE_STATUS_FINISHED;
}

/* The old task has left RUNNING in the step that restarted it, so an available task is a new one. */
static enum watch watch_instance(struct sched *s, const struct job *j, const struct api_job_restart *r, int32_t id,
                                 struct str *ret_why)
{
    const struct task *t = store_job_instance(j, id);

    /* A user has removed the instance, or its agent has left. */
    if (t && task_is_leaving(t)) return WATCH_IS_MOOT;
    if (!t && j->record->kind == API_JOB_KIND_SERVICE) return WATCH_IS_MOOT;

    /* An instance of a batch job gets no successor. */
    if (!t) {
        *ret_why = STR("The task has ended");
        return has_finished(s, j, id) ? WATCH_PASSED : WATCH_FAILED;
    }

    /* Its history also tells of a task that has crashed between two looks, or before its first health check. The
     * failure that has led to a retry may have the timestamp of the batch. */
    if (instance_own_failures(s, t, r->batch_ms + 1, 0) > 0) {
        const struct task *exited = instance_last_failure(s->store, t);
        *ret_why = exited ? task_exit(exited, &s->step.scratch)->message : STR("The task has exited");
        return WATCH_FAILED;
    }

    if (task_stays_unhealthy(s, t)) {
        *ret_why = STR("It keeps failing its health check");
        return WATCH_FAILED;
    }

    /* Time without Mesos counts neither for the instance nor against it. */
    int64_t in_touch_ms = s->mono_ms - sched_connected_since(s);
    if (task_is_available(s, t)) {
        bool has_passed = task_age_ms(s, t) >= r->settings->watch_ms && in_touch_ms >= r->settings->watch_ms;
        return has_passed ? WATCH_PASSED : WATCH_GOES_ON;
    }
    if (s->wall_ms - r->batch_ms < PATIENCE_MS || in_touch_ms < PATIENCE_MS) return WATCH_GOES_ON;

    *ret_why = arena_strf(&s->step.scratch, "After 10 minutes it %s", task_why_unavailable(s, t));
    return WATCH_FAILED;
}

/* Examines the lowest instances of the batch. Returns whether the watch of any is over. */
static bool watch_batch(struct sched *s, const struct job *j, struct api_job_restart *r)
{
    struct arena *a = &s->step.scratch;
    struct ranges watched = { 0 }, failed = { 0 };
    bool has_changed = false;
    for (int looks = 0; r->n_current && looks < LIMIT_STEP_RESTART_LOOKS; looks++, s->step.sla_looks++) {
        int32_t id = take_first(&r->current, &r->n_current);
        struct str why = { 0 };
        enum watch watch = watch_instance(s, j, r, id, &why);
        has_changed |= watch != WATCH_GOES_ON;

        if (watch == WATCH_GOES_ON) ranges_add(&watched, id, id, a);
        if (watch == WATCH_PASSED) r->restarted++;
        if (watch == WATCH_FAILED) {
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

static void on_look(struct sched *s, struct sched_timer *timer);
static void on_job_changed(struct sched *s, const struct api_job_key *key);

static void ask_again(struct sched *s, const struct task *t)
{
    on_job_changed(s, task_job(t));
}

/* One that is pending, or is stopping already, gets a new process anyway. */
static bool must_be_stopped(const struct task *t)
{
    if (!t || task_is_leaving(t)) return false;
    return t->status != API_SCHEDULE_STATUS_PENDING && !status_in(t->status, TASKS_STOPPING);
}

/* For how long the gate may hold back the next instance. */
static int64_t deadline_ms(const struct sched *s, const struct job *j)
{
    const struct api_stored_job_version *v = store_job_version(s->store, &j->key, j->record->release);
    int64_t ms = v ? option_positive(metadata_value(v->metadata, v->n_metadata, STR(OPTION_PROGRESS_DEADLINE))) : 0;
    return ms ? ms : PATIENCE_MS;
}

/* The gate is asked again at the next look, when an extra that does not serve has given up its place. */
static enum gate_verdict drop_surge(struct api_job_restart *r, const char *why)
{
    r->uses_surge = false;
    r->without_surge = str_c(why);
    return GATE_WAITS_FOR_EXTRA;
}

/* Restarts the task if the gate allows it. A secret that is missing, or the deadline, ends the restart. */
static enum gate_verdict restart_task(struct sched *s, struct pacer *p, const struct job *j, const struct task *t,
                                      struct api_job_restart *r)
{
    struct arena *a = &s->step.scratch;
    struct gate_request q = { .cause = r->keeps_budget ? GATE_RESTART : GATE_SIZED_RESTART,
                              .task = t,
                              .message = arena_strf(a, "Restarted by %.*s", STR_ARG(r->user)),
                              .successor = t->config,
                              .even_if_blocked = r->settings->even_if_blocked,
                              .batch = r->settings->batch_size,
                              .max_unavailable = max_unavailable_of(t->config->api),
                              .surge = restart_surge_terms(r, t),
                              .ask_again = ask_again };
    struct str why;
    enum gate_verdict v = GATE_ALLOWS;

    /* The renewal of a certificate is awaited at the gate. */
    if (!q.even_if_blocked && !download_obstacle(s, t->config, 0, a).p)
        v = gate_check_launch(s, t->config, &p->ticket, &why);
    if (v == GATE_WAITS_FOR_LAUNCH) {
        r->state = API_RESTART_STATE_ABORTED;
        r->cause = arena_strf(a, "before instance %d, which could not start again: %s", t->instance_id, why.p);
    }
    if (v != GATE_ALLOWS) return v;

    /* It has no process to stop. */
    if (t->status == API_SCHEDULE_STATUS_THROTTLED) {
        task_restart(s, t, q.message);
        return GATE_ALLOWS;
    }

    const char *obstacle = q.surge.n ? restart_surge_obstacle(s, r, t) : NULL;
    if (obstacle) return drop_surge(r, obstacle);

    v = gate_stop(s, &q);
    if (v == GATE_ALLOWS) return v;
    if (v == GATE_WAITS_FOR_SURGE_QUOTA) return drop_surge(r, "the role has no quota for an extra instance");

    /* These two waits end by themselves. */
    int64_t most_ms = deadline_ms(s, j);
    if (v == GATE_WAITS_FOR_CLEARING || task_may_recover(s, t)) most_ms += PATIENCE_MS;
    if (s->wall_ms - r->changed_ms <= most_ms || s->mono_ms - sched_connected_since(s) <= most_ms) return v;

    if (q.surge.n && (v == GATE_WAITS_FOR_EXTRA || v == GATE_WAITS_FOR_REPLACEMENT))
        return drop_surge(r, "no extra instance was available in time");
    r->state = API_RESTART_STATE_ABORTED;
    r->cause = arena_strf(a, "before instance %d, which %s", t->instance_id, gate_why(s, t, q.cause));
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
            if (!gate_protects(s, t, t->config)) return t;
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

/* The gate calls back when the room is there. Until then only the request must be renewed, and the deadline kept. */
static void await_room(struct sched *s, struct pacer *p, const struct job *j, const struct api_job_restart *r)
{
    int64_t ms = gate_retry_ms(GATE_WAITS_FOR_ROOM, 1), left_ms = r->changed_ms + deadline_ms(s, j) - s->wall_ms;
    if (left_ms < ms) ms = left_ms;
    if (ms > LOOK_MS) sched_timer_set(s, &p->timer, TIMER_NEEDS_FRAMEWORK, ms, on_look);
}

/* Restarts as many instances of the batch as the gate and the step allow. Returns whether the restart has changed. */
static bool fill_batch(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    if (r->without_surge.p) (void)surge_retire(s, j);

    struct arena *a = &s->step.scratch;
    struct ranges begun = { 0 };
    int32_t unfilled_before = r->unfilled;
    bool used_surge = r->uses_surge;
    enum gate_verdict v = GATE_ALLOWS;
    for (; r->unfilled > 0 && r->n_waiting && step_has_capacity(&s->step); r->unfilled--, s->step.sla_looks++) {
        int32_t id = 0;
        v = restart_next(s, p, j, r, &id);
        if (v != GATE_ALLOWS) break;

        take_id(&r->waiting, &r->n_waiting, id, a);
        r->turns++;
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
    if (gate_waits_in_queue(v) && !r->n_current) await_room(s, p, j, r);
    if (v == GATE_WAITS_FOR_ANSWER) sched_timer_set(s, &p->timer, TIMER_NEEDS_FRAMEWORK, gate_retry_ms(v, 1), on_look);
    r->batch_ms = s->wall_ms;
    return r->unfilled != unfilled_before || r->uses_surge != used_surge || r->state != API_RESTART_STATE_RUNNING;
}

static bool has_too_many_failures(const struct api_job_restart *r)
{
    if (r->failures > r->settings->max_failures) return true;

    /* Each instance of this round has failed `round` times before. */
    return r->n_failed && r->round >= r->settings->max_retries;
}

/* Returns whether the restart has changed. */
static bool advance(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r)
{
    if (r->unfilled > 0) return fill_batch(s, p, j, r);

    bool has_changed = watch_batch(s, j, r);
    if (has_too_many_failures(r)) {
        r->state = API_RESTART_STATE_FAILED;
        return true;
    }
    if (r->n_current) return has_changed;

    if (!r->n_waiting && !r->n_failed) {
        /* The job has its size again when the restart ends, unless the caller's time is limited. */
        if (r->uses_surge && surge_retire(s, j) && !r->due_ms) return has_changed;

        r->state = API_RESTART_STATE_COMPLETED;
        return true;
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

    /* The update would count restarted instances as unavailable, and replaces most of them anyway. */
    if (j->active_update && !update_is_in_place(j->active_update)) {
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

static void drop_pacer(struct sched *s, struct pacer *p)
{
    sched_timer_cancel(s, &p->timer);
    map_remove(&s->restarts->pacers, &p->by_text);
    arena_release(&p->arena);
    free(p);
}

static void on_look(struct sched *s, struct sched_timer *timer)
{
    struct pacer *p = container_of(timer, struct pacer, timer);
    const struct job *j = store_job(s->store, p->key);
    if (!restart_running(j)) {
        for (const struct task *t = NULL; j && (t = store_job_previous(j, t)); s->step.sla_looks++)
            gate_withdraw(s, t, GATE_RESTART);
        drop_pacer(s, p);
        return;
    }

    sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, step_has_capacity(&s->step) ? LOOK_MS : 1, on_look);
    if (!step_has_capacity(&s->step)) return;

    struct api_job_restart *r = thrift_clone(&api_job_restart_desc, restart_running(j), &s->step.scratch);
    bool has_ended = give_way(s, j, r, !p->has_looked);
    p->has_looked = true;
    if (has_ended || (s->connected && advance(s, p, j, r))) restart_save(s, p->key, r);
    s->step.sla_looks += 1 + r->n_waiting + r->n_current + r->n_failed; /* for the copy */
}

/* Each change of the record leads to a look in the next step. A new leader also hears of every job in this way. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    struct pacer *p = j && s->restarts->pacers.first ? (struct pacer *)map_find(&s->restarts->pacers, j->text) : NULL;

    /* One that has ended must still give up the room that it holds. */
    if (!p && !restart_running(j)) return;
    if (!p) {
        p = xcalloc(1, sizeof(*p));
        p->key = thrift_clone(&api_job_key_desc, key, &p->arena);
        map_add(&s->restarts->pacers, &p->by_text, arena_str(&p->arena, j->text));
    }
    sched_timer_set(s, &p->timer, TIMER_NEEDS_FRAMEWORK, 1, on_look);
}

static void init(struct sched *s)
{
    s->restarts = xcalloc(1, sizeof(*s->restarts));
}

static void release(struct sched *s)
{
    while (s->restarts->pacers.first) drop_pacer(s, (struct pacer *)s->restarts->pacers.first);
    free(s->restarts);
}

const struct sched_feature restart_feature = { .init = init, .release = release, .on_job_changed = on_job_changed };
