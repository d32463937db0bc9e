/* With `update.surge`, a worker that is slow to stop hands its instance over, so that its successor need not wait.
 * The old task becomes an extra (core/replace/surge.h), and so an instance still has only one task. It applies to the
 * updates of releases, and all that it knows is in the store. */
#include "core/update/update.h"

#include "core/replace/surge.h"
#include "core/placement/fit/holds.h"
#include "core/quota/quota.h"
#include "core/store/config_ports.h"
#include "core/tasks/kills.h"
#include "core/tasks/tasks.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/task_routes.h"

/* From the stop signal to the first attempt, so that a program that exits promptly never meets its successor; and
 * between attempts. */
enum { ATTEMPT_MS = 1000 };

struct handover {
    struct map_link by_id; /* first member */
    struct sched_timer timer;
};

static bool is_worker(const struct config *config)
{
    return surge_applies(config->api) && !config_fixed_ports(config) && !task_has_routes(config->api);
}

/* Whether the update of a release is killing the task, and has given it more than the default time. */
static bool may_hand_over(struct sched *s, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_KILLING || t->is_extra || !t->slave_id.p) return false;

    const struct job *j = store_job_of(t);
    const struct api_job_update_details *d = j->active_update;
    if (!d || !j->record || j->record->release_watch == API_RELEASE_WATCH_NO_RELEASE) return false;
    if (!task_killing_update(t).p || !is_worker(t->config)) return false;

    /* Only the file can say that two tasks of an instance may work at the same time. */
    if (!surge_of_update(d)) return false;

    return kill_grace_ms(s, t) > COMMAND_TASK_DEFAULT_GRACE_SECS * INT64_C(1000);
}

/* Finds room for the config beside all tasks, and without preemption. */
static bool find_room(struct sched *s, struct config *config, struct fit_answer *ret)
{
    if (!quota_has_room(s, config, 1)) return false;
    struct fit_question q = fit_question_for(s, config, -1);
    q.may_preempt = false;
    *ret = (struct fit_answer){ .verdict = FIT_UNKNOWN };
    (void)fit_search(s, &q, NULL, ret);
    return ret->verdict == FIT_YES && !ret->needs_preemption;
}

/* Returns false if it lacks room, and should be tried again. */
static bool hand_over(struct sched *s, const struct task *t)
{
    const struct api_task_config *next = replacement_config(s, t);
    struct config *successor = next ? store_intern_config(s->store, next) : NULL;
    int32_t instance = t->instance_id, number = surge_free_number(store_job_of(t));
    bool applies = successor && is_worker(successor) && number >= 0;

    struct fit_answer room;
    bool has_room = applies && find_room(s, successor, &room);
    if (has_room) {
        task_make_extra(s, t, number);
        hold_take(s, successor, instance, &room);
        tasks_insert(s, successor, &instance, 1, "update");
    }
    config_unref(successor);
    return has_room || !applies;
}

/* ---------------- the feature ---------------- */

static void forget(struct sched *s, struct handover *h)
{
    sched_timer_cancel(s, &h->timer);
    map_delete(&s->handovers, h);
}

static void on_attempt(struct sched *s, struct sched_timer *timer)
{
    struct handover *h = container_of(timer, struct handover, timer);
    const struct task *t = store_task(s->store, h->by_id.key);
    if (!step_has_capacity(&s->step))
        sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, 1, on_attempt);
    else if (!t || !may_hand_over(s, t) || hand_over(s, t))
        forget(s, h);
    else
        sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, ATTEMPT_MS, on_attempt);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->deleted || c->task->status != API_SCHEDULE_STATUS_KILLING) return;
    const struct task *t = store_task(s->store, c->task->id);
    if (!t || !may_hand_over(s, t) || map_find(&s->handovers, t->id)) return;

    struct handover *h = map_add_new(&s->handovers, t->id, sizeof(*h));
    sched_timer_set(s, &h->timer, TIMER_NEEDS_FRAMEWORK, kill_delay_left_ms(s, t) + ATTEMPT_MS, on_attempt);
}

static void release(struct sched *s)
{
    while (s->handovers.first) forget(s, (struct handover *)s->handovers.first);
}

const struct sched_feature handover_feature = { .release = release, .on_task_changed = on_task_changed };
