/* Follows the active job updates. Only those that are rolling have an updater. The updaters take turns in one queue,
 * and each step does a limited amount of their work. */
#include "core/record/record.h"
#include "core/update/engine.h"

#include "core/base/limits.h"
#include "core/replace/replace.h"
#include "core/placement/fit/holds.h"
#include "core/placement/fit/retained.h"
#include "core/store/task.h"
#include "core/store/update_status.h"
#include "core/tasks/tasks.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/thrift/thrift.h"
#include "core/update/canary.h"
#include "core/update/fsm.h"
#include "core/update/plan.h"
#include "core/update/update.h"
#include "core/update/updater.h"

#include <assert.h>
#include <utlist.h>

struct active_update {
    struct map_link by_job;                       /* first member */
    const struct api_job_update_details *details; /* in the store */
    int64_t pulsed_ms;                            /* monotonic clock; NEVER */
    struct updater *updater;                      /* NULL unless the update is rolling */
    int64_t planned_size;                         /* cache of planned_size(); -1: not computed */
    int when_blocked;                             /* cache of update_when_blocked(), which reads all events */
    bool queued;
    struct active_update *prev, *next; /* in the queue */
};

#define NEVER (INT64_MIN / 2)

struct updates {
    struct map active;
    struct active_update *queue; /* those with work to do */
    struct sched_timer work;
    struct stat *recovery_errors;
};

static struct active_update *find(const struct sched *s, const struct api_job_key *job)
{
    if (!s->updates->active.first) return NULL;
    struct arena a = { 0 };
    struct map_link *found = map_find(&s->updates->active, job_key_text(job, &a));
    arena_release(&a);
    return (struct active_update *)found;
}

static enum api_job_update_status status_of(const struct api_job_update_details *d)
{
    return d->update->summary->state->status;
}

/* A change that no user has asked for. The message may be unset. */
static void set_status(struct sched *s, const struct api_job_update_details *d, enum api_job_update_status status,
                       struct str message)
{
    update_apply_event(s, d, (struct api_job_update_event){ .status = status, .message = message });
}

/* ---------------- the queue ---------------- */

static void enqueue(struct updates *us, struct active_update *a)
{
    if (!a->queued) DL_APPEND(us->queue, a);
    a->queued = true;
}

static void dequeue(struct updates *us, struct active_update *a)
{
    if (a->queued) DL_DELETE(us->queue, a);
    a->queued = false;
}

static void on_work(struct sched *s, struct sched_timer *t);

void update_wake(struct sched *s, struct active_update *a)
{
    struct updates *us = s->updates;
    enqueue(us, a);
    if (!sched_timer_is_set(&us->work)) sched_timer_set(s, &us->work, TIMER_NEEDS_FRAMEWORK, 0, on_work);
}

/* ---------------- pulses ---------------- */

static int64_t pulse_timeout(const struct api_job_update_details *d)
{
    return d->update->instructions->settings->block_if_no_pulses_after_ms;
}

bool update_misses_pulse(const struct sched *s, const struct api_job_update_details *d)
{
    if (pulse_timeout(d) <= 0) return false;
    const struct active_update *a = find(s, d->update->summary->key->job);
    return !a || a->details != d || s->mono_ms - a->pulsed_ms >= pulse_timeout(d);
}

bool update_pulse(struct sched *s, const struct api_job_update_key *key)
{
    struct active_update *a = find(s, key->job);
    if (!a || !str_eq(a->details->update->summary->key->id, key->id) || pulse_timeout(a->details) <= 0) return false;
    a->pulsed_ms = s->mono_ms;
    enum api_job_update_status status = status_of(a->details);
    int next = update_target(UPDATE_PULSE, status);
    assert(next != UPDATE_NO_STATUS);
    if (next != (int)status) set_status(s, a->details, (enum api_job_update_status)next, (struct str){ 0 });
    return true;
}

/* Pulses are not stored. A new leader assumes that one came with the last event, unless the update was waiting. */
static int64_t last_pulse(const struct sched *s, const struct api_job_update_details *d)
{
    if (update_in(status_of(d), UPDATES_AWAITING_PULSE)) return NEVER;
    int64_t age = s->wall_ms - d->update_events[d->n_update_events - 1].timestamp_ms;
    return s->mono_ms - (age > 0 ? age : 0);
}

/* ---------------- active updates ---------------- */

static void begin_to_roll(struct sched *s, struct active_update *a)
{
    bool forward = status_of(a->details) == API_JOB_UPDATE_STATUS_ROLLING_FORWARD;
    a->updater = updater_new(s, a->details, forward, a->when_blocked, a);
    if (a->updater) {
        update_wake(s, a);
        return;
    }
    stat_add(s->updates->recovery_errors, 1);
    set_status(s, a->details, API_JOB_UPDATE_STATUS_ERROR,
               STR("Internal scheduler error: Update group size(s) must be positive."));
}

static void stop_rolling(struct sched *s, struct active_update *a)
{
    dequeue(s->updates, a);
    updater_free(s, a->updater);
    a->updater = NULL;
}

/* Follows an active update of a job, of which there is at most one. */
static void follow(struct sched *s, const struct api_job_update_details *d, int64_t pulsed_ms)
{
    struct str job = job_key_text(d->update->summary->key->job, &s->step.scratch);
    struct active_update *a = map_add_new(&s->updates->active, job, sizeof(*a));
    a->details = d;
    a->pulsed_ms = pulsed_ms;
    a->when_blocked = update_when_blocked(d);
    a->planned_size = -1;

    /* Aurora's own updates keep nothing from other jobs. */
    if (a->when_blocked) retained_begin(s, store_job(s->store, d->update->summary->key->job));
    if (update_in(status_of(d), UPDATES_ROLLING)) begin_to_roll(s, a);
}

static void forget(struct sched *s, struct active_update *a)
{
    stop_rolling(s, a);
    map_delete(&s->updates->active, a);
}

void update_apply_event(struct sched *s, const struct api_job_update_details *d, struct api_job_update_event e)
{
    enum api_job_update_status status = e.status;
    assert(!d->n_update_events || update_may_become(status_of(d), status) || e.has_when_blocked);
    update_event(s, d, e);
    record_update_changed(s, d);
    struct active_update *a = find(s, d->update->summary->key->job);
    if (!a || a->details != d) return;
    if (e.has_when_blocked) a->when_blocked = e.when_blocked;
    a->planned_size = -1;
    stop_rolling(s, a);
    if (update_in(status, UPDATES_ROLLING)) begin_to_roll(s, a);
    if (update_in(status, UPDATES_ACTIVE)) return;
    retained_end(s, a->by_job.key);
    forget(s, a);
}

void update_begin(struct sched *s, const struct api_job_update *update, struct api_job_update_event first)
{
    struct api_save_job_update op = { .job_update = (struct api_job_update *)update };
    step_record(&s->step, &(struct api_op){ .save_job_update = &op });
    const struct api_job_update_details *d = store_update(s->store, update->summary->key);
    bool waits = pulse_timeout(d) > 0;
    first.status = waits ? API_JOB_UPDATE_STATUS_ROLL_FORWARD_AWAITING_PULSE : API_JOB_UPDATE_STATUS_ROLLING_FORWARD;
    update_event(s, d, first);
    assert(!find(s, update->summary->key->job));
    follow(s, d, NEVER);
}

/* Users cannot add or kill instances during an update, so the result holds until the update changes its direction. */
static int64_t planned_size(struct sched *s, struct active_update *a, const struct job *j)
{
    if (a->planned_size >= 0) return a->planned_size;

    struct plan plan;
    plan_init(&plan, a->details->update->instructions, &s->step.scratch);
    a->planned_size = update_turned_back(a->details) ? plan.total - plan.end[PLAN_CREATE] : plan.end[PLAN_CHANGE];
    for (const struct task *t = store_job_previous(j, NULL); t; t = store_job_previous(j, t)) {
        s->step.sla_looks++;
        a->planned_size += !plan_range_of(&plan, t->instance_id) && task_is_instance(s, t);
    }
    return a->planned_size;
}

static struct sla_goal goal_of_job(struct sched *s, const struct job *j)
{
    struct active_update *a = find(s, &j->key);
    if (!a || !a->updater || job_follows_agents(j)) return (struct sla_goal){ .final_size = -1 };
    int64_t size = planned_size(s, a, j);
    return (struct sla_goal){ size, updater_size_at_gate(s, a->updater, size) };
}

struct str update_waiting_for(const struct sched *s, const struct api_job_update_details *d, struct arena *a)
{
    const struct active_update *active = update_is_active(d) ? find(s, d->update->summary->key->job) : NULL;
    if (!active || active->details != d) return (struct str){ 0 };
    if (canary_awaits_promotion(d)) return canary_report(s, d, a);
    if (update_in(status_of(d), UPDATES_PAUSED)) return STR("The update is paused until a user resumes it.");
    if (!active->updater) return STR("The update needs a pulse (pulseJobUpdate).");
    if (!s->connected) return STR("The scheduler is not connected to Mesos.");
    return updater_waiting_for(s, active->updater, a);
}

void update_steer(struct sched *s, const struct api_job_update_details *d, enum api_job_update_status to,
                  struct str user, struct str message)
{
    if (!update_may_become(d->update->summary->state->status, to)) return;
    update_apply_event(s, d, (struct api_job_update_event){ .status = to, .user = user, .message = message });
}

bool update_is_stuck(const struct sched *s, const struct job *j)
{
    const struct active_update *a = j->active_update ? find(s, &j->key) : NULL;
    return a && a->updater && updater_is_stuck(a->updater);
}

bool update_has_started_well(const struct sched *s, const struct job *j)
{
    const struct active_update *a = j->active_update ? find(s, &j->key) : NULL;
    return a && a->updater && updater_has_started_well(s, a->updater);
}

struct wait_state update_wait(const struct sched *s, const struct job *j)
{
    assert(j->active_update);
    const struct active_update *a = find(s, &j->key);

    /* Without an updater, it is paused or needs a pulse. */
    return a && a->updater ? updater_wait(s, a->updater) : (struct wait_state){ .kind = WAIT_FOR_HELP };
}

/* ---------------- work ---------------- */

static void fail(struct sched *s, const struct active_update *a, bool forward)
{
    bool back = updater_rolls_back(s, a->updater);
    struct str message = updater_failure(s, a->updater, &s->step.scratch);
    if (!back && forward && a->details->update->instructions->settings->rollback_on_failure)
        message =
            arena_strf(&s->step.scratch,
                       "%s It is not rolled back, because instances of the previous version were down.", message.p);
    set_status(s, a->details, back ? API_JOB_UPDATE_STATUS_ROLLING_BACK : API_JOB_UPDATE_STATUS_FAILED, message);
}

static void pause_for_canaries(struct sched *s, const struct active_update *a)
{
    struct api_job_update_event pause = { .status = API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED,
                                          .message = STR(MESSAGE_CANARY_PAUSE) };
    THRIFT_SET(&pause, note, API_UPDATE_EVENT_NOTE_CANARY_PAUSE);
    update_apply_event(s, a->details, pause);
}

/* One piece of work. The update may be gone afterwards. */
static void work_on(struct sched *s, struct active_update *a)
{
    bool forward = status_of(a->details) == API_JOB_UPDATE_STATUS_ROLLING_FORWARD;
    if (update_misses_pulse(s, a->details)) {
        set_status(s, a->details,
                   forward ? API_JOB_UPDATE_STATUS_ROLL_FORWARD_AWAITING_PULSE
                           : API_JOB_UPDATE_STATUS_ROLL_BACK_AWAITING_PULSE,
                   STR("Pulses from external service have timed out."));
        return;
    }
    switch (updater_work(s, a->updater)) {
    case UPDATER_BUSY:
        enqueue(s->updates, a);
        return;
    case UPDATER_WAITS:
        return;
    case UPDATER_PAUSES:
        set_status(s, a->details, API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED, STR("Update auto paused"));
        return;
    case UPDATER_CANARIES_DONE:
        pause_for_canaries(s, a);
        return;
    case UPDATER_DONE:
        set_status(s, a->details, forward ? API_JOB_UPDATE_STATUS_ROLLED_FORWARD : API_JOB_UPDATE_STATUS_ROLLED_BACK,
                   (struct str){ 0 });
        return;
    case UPDATER_FAILED:
        fail(s, a, forward);
        return;
    }
}

static void on_work(struct sched *s, struct sched_timer *t)
{
    struct updates *us = s->updates;
    for (int i = 0; us->queue && i < LIMIT_STEP_UPDATE_LOOKS && step_has_capacity(&s->step); i++) {
        struct active_update *a = us->queue;
        dequeue(us, a);
        work_on(s, a);
    }
    /* The next step goes on: a timer of 0 ms would run again in this one. */
    if (us->queue) sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_work);
}

/* ---------------- replacements ---------------- */

/* No instance goes missing: a task that an update has killed is replaced in the step in which it terminates, whether
 * the update is still rolling, is paused or has ended. The task's KILLING event names the update. */
static void insert_if_absent(struct sched *s, const struct api_task_config *api, int32_t id)
{
    const struct job *j = store_job(s->store, api->job);
    if (j && store_job_instance(j, id)) return;

    struct config *config = hold_intern_config(s, hold_of(s, api->job, id), api);
    tasks_insert(s, config, &id, 1, "update");
    config_unref(config);
}

static void replacement_on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->deleted || c->from < 0 || !status_in(c->task->status, TASKS_TERMINAL)) return;
    const struct api_task_config *config = replacement_config(s, c->task);
    if (config) insert_if_absent(s, config, c->task->instance_id);
}

/* Earlier releases and Java Aurora leave an instance without a task while its update is paused. A new leader fills
 * these gaps, so that an abort cannot make them permanent. */
static void replacement_fill_gaps(struct sched *s, const struct api_job_update_details *d)
{
    const struct job *j = store_job(s->store, d->update->summary->key->job);
    for (uint32_t i = 0; i < d->n_instance_events && !step_full(&s->step); i++) {
        int32_t id = d->instance_events[i].instance_id;
        if (store_job_instance(j, id)) continue;
        const struct api_task_config *before = update_config_before(d, id), *after = update_config_after(d, id);
        if (before && after) insert_if_absent(s, update_turned_back(d) ? before : after, id);
    }
}

/* ---------------- events ---------------- */

void update_review_task(struct sched *s, const struct task *t)
{
    struct active_update *a = find(s, task_job(t));
    if (a && a->updater) updater_task_changed(s, a->updater, t);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    replacement_on_task_changed(s, c);
    if (c->from >= 0) update_review_task(s, c->task);
    if (c->deleted && !store_job_has_tasks(s->store, task_job(c->task))) update_remove_stats(s, task_job(c->task));
}

/* A damaged log may hold several active updates of one job. Only the latest is carried out. */
static void take_over(struct sched *s, const struct api_job_update_details *d)
{
    const struct job *job = store_job(s->store, d->update->summary->key->job);
    if (job->active_update == d) {
        replacement_fill_gaps(s, d);
        follow(s, d, last_pulse(s, d));
    } else {
        set_status(s, d, API_JOB_UPDATE_STATUS_ERROR,
                   STR("Internal scheduler error: Another update of the job is active."));
    }
}

static void on_leading(struct sched *s)
{
    enum api_job_update_status active[UPDATE_STATES];
    uint32_t n = 0;
    for (int i = 0; i < UPDATE_STATES; i++)
        if (update_in((enum api_job_update_status)i, UPDATES_ACTIVE)) active[n++] = (enum api_job_update_status)i;
    struct api_job_update_query q = { .has_update_statuses = true, .n_update_statuses = n, .update_statuses = active };
    struct update_list l = store_updates(s->store, &q, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) take_over(s, l.v[i]);
}

static void init(struct sched *s)
{
    s->updates->recovery_errors = stats_int(s->stats, "job_update_recovery_errors");
    update_events_init(s);
    sla_set_goal_source(s, goal_of_job);
}

static void release(struct sched *s)
{
    while (s->updates->active.first) forget(s, (struct active_update *)s->updates->active.first);
}

const struct sched_feature update_feature = {
    .state = FEATURE_STATE(updates),
    .init = init,
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
};
