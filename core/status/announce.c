/* Judges a job a second after it has changed, and stores the verdict if that is new. Events are made from the log, so
 * this is how they show it; the delay keeps a busy job to one write a second. The same look finds out when a version
 * has become available. */
#include "core/status/status.h"

#include "core/base/map.h"
#include "core/base/stats.h"
#include "core/record/record.h"
#include "core/status/problems.h"
#include "core/status/secret_watch.h"
#include "core/thrift/job_key.h"

#include <assert.h>

enum {
    SETTLE_MS = 1000,
    NO_REASON = -1,                        /* the job needs no attention, and has no metric */
    MAX_JOB_COST = LIMIT_RECORD_LOOKS / 8, /* in tasks, beyond those that its verdict has examined */
};

/* A job that is due for a look, or has a metric or a problem. */
struct watched_job {
    struct map_link by_text; /* first member */
    struct timer due;
    int shown_reason; /* in the job's metric, or NO_REASON */
    bool has_problem;
    struct api_job_key key;
};

struct state_gauge {
    const struct sched *s;
    enum api_job_state state;
};

struct verdicts {
    struct map jobs;
    struct watched_job *found; /* the last one: most changes in a row are of one job. NULL: none */
    struct timers times;       /* on the monotonic clock */
    struct sched_timer tick;
    struct sched_timer first_round; /* waits until a new leader has looked at every job */
    int64_t first_round_due_ms;     /* when the last of those looks is due; 0: not known yet */
    struct stat *n_need_attention;
    struct state_gauge gauges[JOB_STATES];
    bool is_announcing;
};

/* ---------------- when to look ---------------- */

static struct watched_job *watch_job(struct verdicts *all, const struct job *j)
{
    if (all->found && str_eq(all->found->by_text.key, j->text)) return all->found;
    struct watched_job *w = (struct watched_job *)map_find(&all->jobs, j->text);
    if (w) return all->found = w;

    /* The parts of the key are those of its text. */
    w = map_add_new(&all->jobs, j->text, sizeof(*w));
    const char *text = w->by_text.key.p;
    w->key.role = (struct str){ text, j->key.role.n };
    w->key.environment = (struct str){ text + j->key.role.n + 1, j->key.environment.n };
    w->key.name = (struct str){ text + j->text.n - j->key.name.n, j->key.name.n };
    w->shown_reason = NO_REASON;
    return all->found = w;
}

static void unwatch_job(struct verdicts *all, struct watched_job *w)
{
    timers_cancel(&all->times, &w->due);
    if (all->found == w) all->found = NULL;
    map_delete(&all->jobs, w);
}

static void look_at_due_jobs(struct sched *s, struct sched_timer *t);

/* Never in the present step, which may be full. */
static void set_tick(struct sched *s)
{
    int64_t next_ms = timers_next(&s->verdicts->times);
    if (next_ms == INT64_MAX) return;
    sched_timer_set(s, &s->verdicts->tick, TIMER_NEEDS_NOTHING, next_ms > s->mono_ms ? next_ms - s->mono_ms : 1,
                    look_at_due_jobs);
}

static void look_soon(struct sched *s, struct watched_job *w)
{
    struct verdicts *all = s->verdicts;
    int64_t due_ms = s->mono_ms + SETTLE_MS;
    if (timer_is_set(&w->due) && w->due.due_ms <= due_ms) return;
    bool is_first = due_ms < timers_next(&all->times);
    timers_set(&all->times, &w->due, due_ms);
    if (is_first) set_tick(s);
}

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    struct verdicts *all = s->verdicts;
    if (all->is_announcing) return;
    const struct job *j = store_job(s->store, key);
    struct watched_job *w =
        j ? watch_job(all, j) : (struct watched_job *)map_find(&all->jobs, job_key_text(key, &s->step.scratch));
    if (w) look_soon(s, w);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->from < 0) return; /* a new leader hears of every job when its record is checked */
    if (task_is_present(c->task))
        look_soon(s, watch_job(s->verdicts, store_job_of(c->task)));
    else
        on_job_changed(s, task_job(c->task));
}

/* ---------------- the look ---------------- */

static const char *metric_name(struct sched *s, const struct watched_job *w)
{
    const char *reason = tenum_name(&api_job_reason_enum, w->shown_reason);
    assert(reason);
    return arena_textf(&s->step.scratch, "job_needs_attention_%s/%s", w->by_text.key.p, reason);
}

/* Only jobs that need attention have a metric of their own. */
static void show_reason(struct sched *s, struct watched_job *w, int reason)
{
    if (reason == w->shown_reason) return;
    bool had_metric = w->shown_reason != NO_REASON, has_metric = reason != NO_REASON;

    if (had_metric) stats_remove(s->stats, metric_name(s, w));
    stat_add(s->verdicts->n_need_attention, has_metric - had_metric);
    w->shown_reason = reason;
    if (has_metric) stat_set(stats_int_untracked(s->stats, metric_name(s, w)), 1);
}

/* Returns the number of tasks examined. */
static uint32_t announce_verdict(struct sched *s, struct watched_job *w, const struct job *j)
{
    struct api_job_record *r = record_load(s, &j->key, &s->step.scratch);
    struct verdict v;
    job_verdict(s, j, r, &v);
    show_reason(s, w, verdict_needs_attention(&v) ? (int)v.reason : NO_REASON);
    w->has_problem = job_problems_update(s, j, r, &v);

    /* Time alone may prove the version or change the verdict. The next look is at the earlier of these. */
    int64_t wait_ms = 0;
    bool is_proven = version_prove(s, r, PROOF_WATCHED, &wait_ms);
    if (v.expires_ms && (!wait_ms || v.expires_ms < wait_ms)) wait_ms = v.expires_ms;
    if (wait_ms) timers_set(&s->verdicts->times, &w->due, s->mono_ms + (wait_ms > SETTLE_MS ? wait_ms : SETTLE_MS));

    bool is_new = !r->has_reason || r->reason != v.reason || r->state != v.state;
    if (!r->has_goal || (!is_new && !is_proven)) return v.cost;
    THRIFT_SET(r, state, v.state);
    THRIFT_SET(r, reason, v.reason);
    s->verdicts->is_announcing = true;
    record_save(s, r, is_new ? verdict_text(s, j, r, &v, &s->step.scratch) : (struct str){ 0 });
    s->verdicts->is_announcing = false;
    return v.cost;
}

static void look_at_due_jobs(struct sched *s, struct sched_timer *t)
{
    (void)t;
    struct verdicts *all = s->verdicts;
    uint32_t looks = 0;
    for (int i = 0; i < LIMIT_STEP_RECORDS && looks < LIMIT_RECORD_LOOKS / 2 && !step_full(&s->step); i++) {
        struct timer *due = timers_pop(&all->times, s->mono_ms);
        if (!due) break;

        struct watched_job *w = container_of(due, struct watched_job, due);
        const struct job *j = store_job(s->store, &w->key);
        if (j) {
            looks += secret_watch_add(s, j);
            looks += announce_verdict(s, w, j);
            looks += j->n_tasks < MAX_JOB_COST ? j->n_tasks : MAX_JOB_COST;
        } else {
            show_reason(s, w, NO_REASON);
            job_problems_end(s, w->by_text.key);
            w->has_problem = false;
        }
        if (!timer_is_set(&w->due) && w->shown_reason == NO_REASON && !w->has_problem) unwatch_job(all, w);
    }
    set_tick(s);
}

/* ---------------- the feature ---------------- */

static void await_first_round(struct sched *s, struct sched_timer *t)
{
    /* The check of a job's record asks for a look at it. */
    struct verdicts *all = s->verdicts;
    if (!all->first_round_due_ms && records_are_checked(s)) all->first_round_due_ms = s->mono_ms + SETTLE_MS;

    if (all->first_round_due_ms && timers_next(&all->times) > all->first_round_due_ms)
        problems_note_examined(s, SUBJECT_JOB);
    else
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, SETTLE_MS, await_first_round);
}

static void on_leading(struct sched *s)
{
    sched_timer_set(s, &s->verdicts->first_round, TIMER_NEEDS_FRAMEWORK, SETTLE_MS, await_first_round);
}

static int64_t count_jobs_in_state(void *arg)
{
    const struct state_gauge *g = arg;
    return store_job_counts(g->s->store)->in_state[g->state];
}

static void init(struct sched *s)
{
    struct verdicts *all = s->verdicts;
    all->n_need_attention = stats_int(s->stats, "jobs_need_attention");
    for (int state = 0; state < JOB_STATES; state++) {
        all->gauges[state] = (struct state_gauge){ s, (enum api_job_state)state };
        struct str name = arena_strf(&s->step.scratch, "jobs_in_state_%s", tenum_name(&api_job_state_enum, state));
        stats_gauge(s->stats, name.p, count_jobs_in_state, &all->gauges[state]);
    }
}

static void release(struct sched *s)
{
    struct verdicts *all = s->verdicts;
    while (all->jobs.first) unwatch_job(all, (struct watched_job *)all->jobs.first);
    timers_release(&all->times);
}

const struct sched_feature verdict_feature = {
    .state = FEATURE_STATE(verdicts),
    .init = init,
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
    .on_job_changed = on_job_changed,
};
