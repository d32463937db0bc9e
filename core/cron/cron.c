/* When cron jobs run. Their schedules follow the wall clock, which can be set, while timers run on a monotonic one. The
 * next times are therefore kept apart, and compared with the wall clock at least every CLOCK_CHECK_MS. A time that has
 * passed meanwhile causes one run, late.
 *
 * An earlier leader may have recorded no runs. A new one sees from the tasks until when it has led, and begins after
 * that time, so that no time is used twice even if the clocks of the two differ. */
#include "core/cron/cron_impl.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/sched/long_command.h"
#include "core/store/task.h"
#include "core/volumes/restore.h"

enum {
    CLOCK_CHECK_MS = 10 * 1000,
    /* A clock that was ahead by more than this was wrong. The present one is trusted instead. */
    CLOCK_DIFFERENCE_MS = 5 * 60 * 1000,
    /* A run that was due may be lost if the leader ended within this time. */
    STARTING_MS = 10 * 1000,
};

/* ---------------- statistics ---------------- */

static const char *const counter_names[CRON_COUNTERS] = {
    [CRON_TRIGGERS] = "cron_job_triggers",
    [CRON_MISFIRES] = "cron_job_misfires",
    [CRON_PARSE_FAILURES] = "cron_job_parse_failures",
    [CRON_COLLISIONS] = "cron_job_collisions",
    [CRON_CONCURRENT_RUNS] = "cron_job_concurrent_runs",
    [CRON_LAUNCH_FAILURES] = "cron_job_launch_failures",
};

void cron_count(struct sched *s, enum cron_counter c)
{
    stat_add(s->cron->counters[c], 1);
}

static void show_state(struct sched *s, int64_t value)
{
    stat_set(stats_int(s->stats, "quartz_scheduler_running"), value);
    stat_set(stats_int(s->stats, "cron_jobs_loaded"), value);
}

/* ---------------- times ---------------- */

/* A job whose zone is unknown has no next run: in any other zone it would run at the wrong hour. */
static int64_t next_after(const struct cron_job *j, int64_t after_ms)
{
    return j->zone ? schedule_next(&j->schedule, j->zone, after_ms) : -1;
}

static void set_next(struct sched *s, struct cron_job *j, int64_t after_ms)
{
    int64_t next = next_after(j, after_ms);
    if (next < 0)
        timers_cancel(&s->cron->times, &j->next);
    else
        timers_set(&s->cron->times, &j->next, next);
    store_note_next_run(s->store, j->job, next < 0 ? 0 : next);
}

static void on_tick(struct sched *s, struct sched_timer *t);

/* Never in the present step, which may be full. */
static void set_tick(struct sched *s)
{
    int64_t next = timers_next(&s->cron->times), delay = next < s->wall_ms ? 0 : next - s->wall_ms;
    if (delay > CLOCK_CHECK_MS) delay = CLOCK_CHECK_MS;
    if (next == INT64_MAX)
        sched_timer_cancel(s, &s->cron->tick);
    else
        sched_timer_set(s, &s->cron->tick, TIMER_NEEDS_NOTHING, delay ? delay : 1, on_tick);
}

/* A clock that was far ahead has been set right: the times that were computed with it may be far away. */
static void follow_clock(struct sched *s)
{
    bool set_back = s->wall_ms < s->cron->looked_ms - CLOCK_DIFFERENCE_MS;
    s->cron->looked_ms = s->wall_ms;
    for (struct map_link *l = set_back ? s->cron->jobs.first : NULL; l; l = l->next)
        set_next(s, container_of(l, struct cron_job, by_text), s->wall_ms);
}

/* The clock may have been set since the time was computed. If no time has passed since the latest run, which may be an
 * earlier leader's, nothing is due. */
static void on_due(struct sched *s, struct cron_job *j)
{
    int64_t latest = store_job_created_ms(j->job, s->wall_ms + CLOCK_DIFFERENCE_MS);
    bool due = next_after(j, latest) <= s->wall_ms;
    set_next(s, j, due ? s->wall_ms : latest);

    /* A rehearsal starts no scheduled run, since the original cluster does. */
    if (due && !restore_is_rehearsal(s->store)) cron_trigger(s, j, false);
}

static void on_tick(struct sched *s, struct sched_timer *t)
{
    (void)t;
    follow_clock(s);
    for (int i = 0; i < LIMIT_STEP_CRON_JOBS && !long_command_slice_full(s, 1); i++) {
        struct timer *due = timers_pop(&s->cron->times, s->wall_ms);
        if (!due) break;
        on_due(s, container_of(due, struct cron_job, next));
    }
    set_tick(s);
}

/* ---------------- the table ---------------- */

struct cron_job *cron_job_find(const struct sched *s, struct str job)
{
    return (struct cron_job *)map_find(&s->cron->jobs, job);
}

static struct cron_job *put(struct sched *s, const struct job *job)
{
    struct cron_job *j = cron_job_find(s, job->text);
    if (!j) j = map_add_new(&s->cron->jobs, job->text, sizeof(*j));
    j->job = job;
    j->zone = cron_zone_of(s, job->cron);
    if (!j->zone) {
        cron_count(s, CRON_LAUNCH_FAILURES);
        logline(LOG_WARN, "time-zone-unknown", "job=%s reason=\"it does not run; install tzdata\"", j->by_text.key.p);
    }
    j->schedule = (struct schedule){ 0 };
    if (schedule_parse(job->cron->cron_schedule, &j->schedule) == 0) return j;
    cron_count(s, CRON_LAUNCH_FAILURES);
    logline(LOG_WARN, "cron-schedule-invalid", "job=%s schedule=%s", j->by_text.key.p,
            log_value(job->cron->cron_schedule).text);
    return j;
}

void cron_job_put(struct sched *s, const struct api_job_key *key)
{
    struct cron_job *j = put(s, store_job(s->store, key));
    cron_review_wish(s, j);
    set_next(s, j, s->wall_ms);
    set_tick(s);
}

void cron_job_remove(struct sched *s, struct cron_job *j)
{
    timers_cancel(&s->cron->times, &j->next);
    sched_timer_cancel(s, &j->waiting);
    map_delete(&s->cron->jobs, j);
}

static int64_t cron_next_run(const struct sched *s, struct str job)
{
    const struct cron_job *j = cron_job_find(s, job);
    return j && timer_is_set(&j->next) ? j->next.due_ms : -1;
}

uint32_t cron_next_runs(const struct sched *s, struct str job, int64_t *times, uint32_t max)
{
    uint32_t n = 0;
    for (int64_t ms = cron_next_run(s, job); ms >= 0 && n < max; ms = next_after(cron_job_find(s, job), ms))
        times[n++] = ms;
    return n;
}

/* ---------------- a new leader ---------------- */

/* Until when an earlier leader has taken care of the job. An event of its own tasks proves that. Another task's event
 * does so only for the time until shortly before. A schedule does not apply to the time before it was saved. */
static int64_t handled_until(const struct sched *s, const struct job *job)
{
    int64_t own = job->n_tasks ? task_last_event_ms(store_job_latest_task(job)) : 0;
    int64_t others = s->cron->newest_event_ms - STARTING_MS, until = own > others ? own : others;
    if (job->cron_saved_ms > until) until = job->cron_saved_ms;
    return until > s->wall_ms + CLOCK_DIFFERENCE_MS ? s->wall_ms : until;
}

/* With -cron_catch_up, the next time may have passed already. */
static bool load_job(const struct api_job_configuration *cron, void *arg)
{
    struct sched *s = arg;
    struct cron_job *j = put(s, store_job(s->store, cron->key));
    int64_t handled = handled_until(s, j->job), after = s->wall_ms - s->config.cron_catch_up;
    set_next(s, j, after > handled ? after : handled);
    cron_resume(s, j);
    return true;
}

/* The tasks that were announced in the first step of a leader are known at its end. */
static void on_step_end(struct sched *s)
{
    if (!s->leading || s->cron->loaded) return;
    s->cron->loaded = true;
    store_each_cron_job(s->store, load_job, s);
    set_tick(s);
    show_state(s, 1);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    int64_t ms = task_last_event_ms(c->task);
    if (!s->cron->loaded && ms > s->cron->newest_event_ms) s->cron->newest_event_ms = ms;
}

/* ---------------- life ---------------- */

static void init(struct sched *s)
{
    for (int i = 0; i < CRON_COUNTERS; i++) s->cron->counters[i] = stats_int(s->stats, counter_names[i]);
    show_state(s, 0);
    /* A run must leave a trace for as long as a new leader may look for it. */
    if (s->config.history_min_retention_threshold < s->config.cron_catch_up)
        s->config.history_min_retention_threshold = s->config.cron_catch_up;
}

static void release(struct sched *s)
{
    while (s->cron->jobs.first) cron_job_remove(s, container_of(s->cron->jobs.first, struct cron_job, by_text));
    timers_release(&s->cron->times);
    arena_release(&s->cron->zone_arena);
}

const struct sched_feature cron_feature = {
    .state = FEATURE_STATE(cron),
    .init = init,
    .release = release,
    .on_task_changed = on_task_changed,
    .on_step_end = on_step_end,
};
