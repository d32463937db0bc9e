#include "core/placement/agents/black_holes.h"

#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/status.h"
#include "core/tasks/stop_cause.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

#include <assert.h>

/* A job that is broken fails on many agents, but not on all of them in the same moment. What it made us think of the
 * first ones is therefore checked once more. */
enum { CHECK_MS = 30000, TRUSTED_AFTER_MS = 600000 };
/* Jobs that are remembered per agent. The latest ones count. */
enum { MAX_JOBS = 8 };

/* A job of which tasks have failed at once lately. */
struct failing_job {
    struct map_link by_key; /* first member */
    uint32_t n_agents;      /* that remember it */
    uint32_t running;       /* of its tasks, at its last failure */
};

struct job_failures {
    struct failing_job *job;
    uint32_t n;
};

/* An agent on which that has happened. */
struct failing_agent {
    struct map_link by_id; /* first member */
    enum agent_trust trust;
    bool checked;                       /* its doubts */
    bool has_one_crash;                 /* FAILURES_ONE_CRASH */
    struct job_failures jobs[MAX_JOBS]; /* the latest last */
    uint32_t n_jobs;
    int64_t since_ms;         /* wall clock: when `trust` has changed */
    int64_t rest_ms;          /* the last rest; 0: none yet */
    struct sched_timer timer; /* the end of the rest, or of the doubts */
    struct str host;
    char bytes[];
};

struct black_holes {
    struct map agents, jobs;
    uint32_t n_doubted, n_resting;
    struct stat *doubted, *resting, *rests;
};

/* ---------------- jobs ---------------- */

static struct failing_job *job_get(struct black_holes *b, struct str key)
{
    struct failing_job *j = (struct failing_job *)map_find(&b->jobs, key);
    return j ? j : map_add_new(&b->jobs, key, sizeof(*j));
}

static uint32_t running_tasks(const struct sched *s, const struct api_job_key *key)
{
    const struct job *job = store_job(s->store, key);
    return job ? job->n_in[API_SCHEDULE_STATUS_RUNNING] : 0;
}

/* Whether its failures say something about the agents. */
static bool runs_elsewhere(const struct failing_job *j)
{
    return j->n_agents == 1 || 2 * j->running >= j->n_agents;
}

/* Whether they say enough if no other job fails. */
static bool runs_nearly_everywhere(const struct failing_job *j)
{
    return j->running >= 20 * j->n_agents;
}

/* ---------------- agents ---------------- */

static struct failing_agent *agent_find(const struct sched *s, struct str id)
{
    return (struct failing_agent *)map_find(&s->black_holes->agents, id);
}

static struct failing_agent *agent_get(struct sched *s, const struct task *t)
{
    struct failing_agent *a = agent_find(s, t->slave_id);
    if (a) return a;
    a = map_add_new(&s->black_holes->agents, t->slave_id, sizeof(*a) + t->slave_host.n + 1);
    a->host = str_put(&(char *){ a->bytes }, t->slave_host.p ? t->slave_host : STR(""));
    return a;
}

static void forget_job(struct black_holes *b, struct failing_agent *a, uint32_t i)
{
    if (!--a->jobs[i].job->n_agents) map_delete(&b->jobs, a->jobs[i].job);
    a->n_jobs--;
    memmove(a->jobs + i, a->jobs + i + 1, (a->n_jobs - i) * sizeof(struct job_failures));
}

static void add_failure(struct black_holes *b, struct failing_agent *a, struct failing_job *j)
{
    struct job_failures f = { j, 1 };
    j->n_agents++;
    for (uint32_t i = 0; i < a->n_jobs; i++) {
        if (a->jobs[i].job != j) continue;
        f.n += a->jobs[i].n;
        forget_job(b, a, i);
    }
    if (a->n_jobs == MAX_JOBS) forget_job(b, a, 0);
    a->jobs[a->n_jobs++] = f;
}

static uint32_t count_jobs(const struct failing_agent *a)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < a->n_jobs; i++) n += runs_elsewhere(a->jobs[i].job);
    return n;
}

/* Whether several jobs fail on it, or one of which nearly all tasks run elsewhere. */
static bool is_doubtful(const struct sched *s, const struct failing_agent *a)
{
    uint32_t enough = (uint32_t)s->config.black_hole_jobs;
    bool yes = count_jobs(a) >= enough;
    for (uint32_t i = 0; i < a->n_jobs; i++) yes |= a->jobs[i].n >= enough && runs_nearly_everywhere(a->jobs[i].job);
    return yes;
}

/* ---------------- trust ---------------- */

static void on_time(struct sched *s, struct sched_timer *t);

static int64_t doubts_ms(const struct failing_agent *a)
{
    return 2 * a->rest_ms > TRUSTED_AFTER_MS ? 2 * a->rest_ms : TRUSTED_AFTER_MS;
}

static void announce(struct sched *s, const struct failing_agent *a)
{
    const struct api_host_attributes *h = store_host(s->store, a->host);
    struct api_save_host_attributes op = { .host_attributes = (struct api_host_attributes *)(uintptr_t)h,
                                           .has_trust = true,
                                           .trust = (enum api_agent_trust)a->trust };
    if (h) step_record(&s->step, &(struct api_op){ .save_host_attributes = &op });
}

static void set_trust(struct sched *s, struct failing_agent *a, enum agent_trust trust)
{
    struct black_holes *b = s->black_holes;
    stat_add(b->doubted, (trust == AGENT_DOUBTED) - (a->trust == AGENT_DOUBTED));
    stat_add(b->resting, (trust == AGENT_RESTS) - (a->trust == AGENT_RESTS));
    b->n_doubted += (uint32_t)(trust == AGENT_DOUBTED) - (uint32_t)(a->trust == AGENT_DOUBTED);
    b->n_resting += (uint32_t)(trust == AGENT_RESTS) - (uint32_t)(a->trust == AGENT_RESTS);
    a->trust = trust;
    a->since_ms = s->wall_ms;
    announce(s, a);
    offers_renew(s, a->by_id.key);
}

static int64_t count_agents(const struct sched *s)
{
    uint32_t offered = map_count(&s->placement->offers.by_id), busy = store_busy_agents(s->store);
    return offered > busy ? offered : busy;
}

static bool another_may_rest(const struct sched *s)
{
    return 100 * ((int64_t)s->black_holes->n_resting + 1) <= s->config.black_hole_max_agents * count_agents(s);
}

static void let_rest(struct sched *s, struct failing_agent *a)
{
    const struct sched_config *c = &s->config;
    int64_t next = a->rest_ms ? 2 * a->rest_ms : c->black_hole_initial_rest;
    a->rest_ms = next < c->black_hole_max_rest ? next : c->black_hole_max_rest;
    logline(LOG_WARN, "agent-rests", "agent=%s host=%s secs=%lld reason=\"tasks fail at startup\"",
            log_value(a->by_id.key).text, log_value(a->host).text, (long long)a->rest_ms / 1000);
    stat_add(s->black_holes->rests, 1);
    set_trust(s, a, AGENT_RESTS);
    sched_timer_set(s, &a->timer, TIMER_NEEDS_NOTHING, a->rest_ms, on_time);
}

static void doubt(struct sched *s, struct failing_agent *a)
{
    logline(LOG_WARN, "agent-doubted", "agent=%s host=%s jobs=%u reason=\"tasks of several jobs fail at startup\"",
            log_value(a->by_id.key).text, log_value(a->host).text, count_jobs(a));
    set_trust(s, a, AGENT_DOUBTED);
    a->checked = false;
    sched_timer_set(s, &a->timer, TIMER_NEEDS_NOTHING, CHECK_MS, on_time);
}

static void forget_agent(struct sched *s, struct failing_agent *a)
{
    sched_timer_cancel(s, &a->timer);
    while (a->n_jobs) forget_job(s->black_holes, a, a->n_jobs - 1);
    map_delete(&s->black_holes->agents, a);
}

/* The rest is over, or nothing has failed for some time. An agent is not forgotten as soon as it is trusted again: the
 * next failure is enough to doubt it. */
static void on_time(struct sched *s, struct sched_timer *t)
{
    struct failing_agent *a = container_of(t, struct failing_agent, timer);
    if (a->trust == AGENT_TRUSTED) {
        forget_agent(s, a);
        return;
    }
    bool goes_on = a->trust == AGENT_RESTS || (!a->checked && is_doubtful(s, a));
    a->checked = true;
    if (!goes_on)
        logline(LOG_INFO, "agent-trusted", "agent=%s host=%s", log_value(a->by_id.key).text, log_value(a->host).text);
    set_trust(s, a, goes_on ? AGENT_DOUBTED : AGENT_TRUSTED);
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, doubts_ms(a), on_time);
}

/* ---------------- failures ---------------- */

static int64_t assigned_ms(const struct task *t)
{
    for (uint32_t i = t->n_events; i; i--)
        if (t->events[i - 1].status == API_SCHEDULE_STATUS_ASSIGNED) return t->events[i - 1].timestamp_ms;
    return 0;
}

static bool has_failed_at_once(const struct sched *s, const struct task_changed *c)
{
    static const uint32_t active = ST(ASSIGNED) | ST(STARTING) | ST(RUNNING), bad = ST(FAILED) | ST(LOST);
    if (c->deleted || !task_was_in(c, active)) return false;
    if (!status_in(c->task->status, bad) || !c->task->slave_id.p || task_stop_cause(c->task) != STOP_OWN_FAILURE)
        return false;
    /* Each one-off command is a job of its own, and often fails by design. */
    if (task_is_one_off(c->task->config->api)) return false;
    return task_last_event_ms(c->task) - assigned_ms(c->task) <= s->config.black_hole_task_age;
}

/* Tasks that were on their way to a doubted agent say nothing new. */
static void judge(struct sched *s, struct failing_agent *a, const struct task *t)
{
    if (a->trust == AGENT_TRUSTED && is_doubtful(s, a))
        doubt(s, a);
    else if (a->trust == AGENT_DOUBTED && assigned_ms(t) > a->since_ms && count_jobs(a) >= s->config.black_hole_jobs &&
             another_may_rest(s))
        let_rest(s, a);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!s->config.black_hole_jobs || !has_failed_at_once(s, c)) return;
    struct failing_agent *a = agent_get(s, c->task);
    struct failing_job *j = job_get(s->black_holes, job_key_text(task_job(c->task), &s->step.scratch));
    a->has_one_crash = !a->n_jobs && (task_has_run(c->task) || !task_failed_on_untried_host(s, c->task));
    add_failure(s->black_holes, a, j);
    j->running = running_tasks(s, task_job(c->task));
    bool waits = a->trust == AGENT_RESTS || (a->trust == AGENT_DOUBTED && !a->checked);
    if (!waits) sched_timer_set(s, &a->timer, TIMER_NEEDS_NOTHING, doubts_ms(a), on_time);
    if (runs_elsewhere(j)) judge(s, a, c->task);
}

/* ---------------- read access ---------------- */

enum agent_trust agent_trust(const struct sched *s, struct str agent_id)
{
    const struct failing_agent *a = agent_find(s, agent_id);
    return a ? a->trust : AGENT_TRUSTED;
}

bool no_agent_is_trusted(const struct sched *s)
{
    return s->black_holes->n_doubted + s->black_holes->n_resting >= count_agents(s);
}

enum agent_failures agent_failures(const struct sched *s, struct str agent_id)
{
    const struct failing_agent *a = agent_find(s, agent_id);
    if (!a) return FAILURES_NONE;
    return a->has_one_crash ? FAILURES_ONE_CRASH : FAILURES_SUSPECT;
}

bool task_failed_on_untried_host(const struct sched *s, const struct task *t)
{
    enum { TERMINAL_LOOKS = 64 };
    if (!t->slave_host.p || task_last_event_ms(t) - assigned_ms(t) > s->config.black_hole_task_age) return false;

    struct arena a = { 0 };
    struct task_list oldest = store_host_current_tasks(s->store, t->slave_host, 1, &a);
    bool runs_older =
        oldest.n && oldest.v[0]->config != t->config && assigned_ms(oldest.v[0]) < t->events[0].timestamp_ms;
    arena_release(&a);
    if (runs_older) return false;

    const struct task *earlier = t;
    for (int i = 0; i < TERMINAL_LOOKS && (earlier = store_job_previous(store_job_of(t), earlier)); i++)
        if (str_eq(earlier->slave_host, t->slave_host) && task_stop_cause(earlier) != STOP_OWN_FAILURE) return false;
    return true;
}

void black_holes_each(const struct sched *s, void (*fn)(const struct doubtful_agent *a, void *arg), void *arg)
{
    for (const struct failing_agent *a = (void *)s->black_holes->agents.first; a; a = (void *)a->by_id.next)
        if (a->trust != AGENT_TRUSTED)
            fn(&(struct doubtful_agent){ a->by_id.key, a->host, a->trust, count_jobs(a),
                                         a->timer.timer.due_ms - s->mono_ms },
               arg);
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    struct black_holes *b = s->black_holes;
    b->doubted = stats_int(s->stats, "black_hole_agents_doubted");
    b->resting = stats_int(s->stats, "black_hole_agents_resting");
    b->rests = stats_int(s->stats, "black_hole_rests");
}

static void release(struct sched *s)
{
    while (s->black_holes->agents.first) forget_agent(s, (struct failing_agent *)s->black_holes->agents.first);
    assert(!s->black_holes->jobs.first);
}

const struct sched_feature black_holes_feature = {
    .state = FEATURE_STATE(black_holes),
    .init = init,
    .release = release,
    .on_task_changed = on_task_changed,
};
