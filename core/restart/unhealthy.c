/* Acts on instances that stay unhealthy although Mesos does not kill them (core/tasks/health.h): it tells the job's
 * update, or restarts them for `health.restart_after`. All that it knows is in the store. */
#include "core/restart/restart.h"

#include "core/base/map.h"
#include "core/replace/replace.h"
#include "core/tasks/brake.h"
#include "core/tasks/health.h"
#include "core/thrift/job_options.h"
#include "core/update/update.h"

enum {
    LOOK_MS = 1000,
    PENDING_PATIENCE_MS = 5 * 60 * 1000, /* for a restarted instance that finds no agent after all */
};

/* A job that has such an instance. */
struct ailing_job {
    struct map_link by_text; /* first member */
    struct sched_timer timer;
    struct api_job_key *key;
    struct arena arena;
};

static int32_t restart_after_ms(const struct task *t)
{
    return option_positive(task_option(t->config->api, OPTION_RESTART_AFTER));
}

static bool is_ailing(const struct task *t)
{
    if (!t->unhealthy || t->status != API_SCHEDULE_STATUS_RUNNING) return false;
    return restart_after_ms(t) || task_option(t->config->api, OPTION_HEALTH_UNLIMITED).p;
}

static bool is_due(const struct sched *s, const struct task *t)
{
    return restart_after_ms(t) && task_unhealthy_ms(s, t) >= restart_after_ms(t) && !brake_doubts(s, t->id);
}

/* A restart lasts until the next task has a result of its check, or has crashed. */
static bool is_being_restarted(const struct sched *s, const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_RESTARTING) return true;
    if (!status_in(t->status, ST(PENDING) | ST(ASSIGNED) | ST(STARTING))) return false;
    if (t->status == API_SCHEDULE_STATUS_PENDING && task_age_ms(s, t) > PENDING_PATIENCE_MS) return false;

    const struct task *ancestor = store_task(s->store, t->ancestor_id);
    return ancestor && task_has_been_in(ancestor, ST(RESTARTING));
}

/* The instance that has been unhealthy for longest, if it is due and no other is being restarted; else NULL. */
static const struct task *choose_next(struct sched *s, const struct job *j)
{
    const struct task *next = NULL;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (is_being_restarted(s, t)) return NULL;
        if (is_ailing(t) && is_due(s, t)) next = t;
    }
    return next;
}

static void review_request(struct sched *s, struct replacement *r)
{
    if (choose_next(s, store_job_of(r->request.task)) != r->request.task) r->request.turn = REPLACE_DROPPED;
}

static void restart_next(struct sched *s, const struct job *j)
{
    static const struct replacement_hooks hooks = { .review = review_request };
    const struct task *t = choose_next(s, j);
    if (replacement_waiting_for(s, t, PARTY_UNHEALTHY)) return;

    replacement_withdraw_all(s, j->text, PARTY_UNHEALTHY);
    if (!t) return;
    struct replacement_request w = { .cause = GATE_UNHEALTHY, .task = t, .hooks = &hooks };
    w.message = arena_strf(&s->step.scratch, "Restarted after being unhealthy for %.10g s (health.restart_after).",
                           restart_after_ms(t) / 1000.0);
    (void)replacement_start(s, &w);
}

static void forget_job(struct sched *s, struct ailing_job *a)
{
    sched_timer_cancel(s, &a->timer);
    arena_release(&a->arena);
    map_delete(&s->ailing_jobs, a);
}

/* No event tells that a task has been unhealthy for long enough. */
static void on_look(struct sched *s, struct sched_timer *timer)
{
    struct ailing_job *a = container_of(timer, struct ailing_job, timer);
    sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, step_has_capacity(&s->step) ? LOOK_MS : 1, on_look);
    if (!step_has_capacity(&s->step)) return;

    const struct job *j = store_job(s->store, a->key);
    bool has_ailing = false;
    for (const struct task *t = NULL; j && j->n_unhealthy && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (!is_ailing(t)) continue;
        has_ailing = true;
        if (j->active_update && task_stays_unhealthy(s, t)) update_review_task(s, t);
    }
    if (has_ailing)
        restart_next(s, j);
    else
        forget_job(s, a);
}

/* A new leader hears of every job in this way. */
static void watch_job(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !j->n_unhealthy || map_find(&s->ailing_jobs, j->text)) return;

    struct ailing_job *a = map_add_new(&s->ailing_jobs, j->text, sizeof(*a));
    a->key = thrift_clone(&api_job_key_desc, key, &a->arena);
    sched_timer_set(s, &a->timer, TIMER_NEEDS_FRAMEWORK, LOOK_MS, on_look);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (is_ailing(c->task)) watch_job(s, task_job(c->task));
}

static void release(struct sched *s)
{
    while (s->ailing_jobs.first) forget_job(s, (struct ailing_job *)s->ailing_jobs.first);
}

const struct sched_feature unhealthy_feature = {
    .hears_rewrites = true,
    .release = release,
    .on_task_changed = on_task_changed,
    .on_job_changed = watch_job,
};
