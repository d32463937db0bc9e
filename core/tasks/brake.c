#include "core/tasks/brake.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/sched/sched_impl.h"

#include <utlist.h>

enum { SECOND_MS = 1000, MINUTE_MS = 60 * SECOND_MS, CONFIRMED_MS = 10 * MINUTE_MS };
/* So many agents may fail in a small cluster, where one of them is more than the percentage. */
enum { FEW_AGENTS = 2 };

struct waiting_task {
    bool may_pass; /* with the next news */
    struct str id, agent_id;
    struct waiting_task *prev, *next;
    UT_hash_handle hh;
    char bytes[];
};

struct failed_agent {
    struct map_link by_id; /* first member */
    uint32_t lost;         /* stored tasks that were given up in the present minute */
};

struct brake {
    /* The present minute begins with the first failure after the last one. */
    int64_t minute_ms;
    uint32_t tasks, all_agents;
    struct map agents;
    uint32_t most_lost; /* the highest value of failed_agent.lost */

    struct waiting_task *waiting; /* by id */
    struct waiting_task *queue;   /* the one that Mesos was asked about longest ago comes first */
    struct cursor *cursors;       /* in `waiting` */
    struct sched_timer ask;
    int64_t since_ms, wall_since_ms;
    int64_t passed; /* tasks let through since then */
    int64_t confirmed_until_ms;
    struct stat *n_waiting, *n_times;
};

/* ---------------- how many have failed ---------------- */

static void renew_minute(struct sched *s)
{
    struct brake *b = s->brake;
    if (b->tasks && s->mono_ms - b->minute_ms < MINUTE_MS) return;
    b->minute_ms = s->mono_ms;
    b->tasks = b->most_lost = 0;
    b->all_agents = store_busy_agents(s->store);
    map_delete_all(&b->agents);
}

/* One dead agent is no mass failure, however many tasks it had: an agent that accounts for most of the lost tasks may
 * exceed the limit, and then counts as one task. Unknown tasks, which are alive and would be killed, always count. */
static bool is_too_much(const struct sched *s, struct str agent_id, bool is_stored)
{
    const struct brake *b = s->brake;
    const struct failed_agent *a = (struct failed_agent *)map_find(&b->agents, agent_id);
    if (is_stored && a && 2 * a->lost > b->tasks) return false;

    uint32_t tasks = b->most_lost > s->config.mass_failure_max_tasks ? b->tasks - b->most_lost + 1 : b->tasks;
    if (s->config.mass_failure_max_tasks && tasks >= s->config.mass_failure_max_tasks) return true;

    int64_t percent = s->config.mass_failure_max_agents, agents = map_count(&b->agents) + 1;
    if (!percent || a || !agent_id.p) return false;
    return agents > FEW_AGENTS && 100 * agents > percent * b->all_agents;
}

static void count(struct brake *b, struct str agent_id, bool is_stored)
{
    b->tasks++;
    if (!agent_id.p) return;
    struct failed_agent *a = (struct failed_agent *)map_find(&b->agents, agent_id);
    if (!a) a = map_add_new(&b->agents, agent_id, sizeof(*a));
    a->lost += is_stored;
    if (a->lost > b->most_lost) b->most_lost = a->lost;
}

/* ---------------- tasks that wait ---------------- */

static struct waiting_task *find(const struct brake *b, struct str id)
{
    struct waiting_task *w = NULL;
    if (id.p && b->waiting) HASH_FIND(hh, b->waiting, id.p, id.n, w);
    return w;
}

static void on_ask(struct sched *s, struct sched_timer *t);

static void hold(struct sched *s)
{
    struct brake *b = s->brake;
    b->since_ms = s->mono_ms;
    b->wall_since_ms = s->wall_ms;
    b->passed = 0;
    stat_add(b->n_times, 1);
    logline(LOG_ERROR, "mass-failure",
            "tasks=%u agents=%u of_agents=%u hint=\"further tasks are held: see /massfailure\"", b->tasks,
            map_count(&b->agents), b->all_agents);
    sched_timer_set(s, &b->ask, TIMER_NEEDS_FRAMEWORK, SECOND_MS, on_ask);
}

/* Above the limit the news is not even remembered; it comes again. */
static void wait(struct sched *s, struct str id, struct str agent_id)
{
    struct brake *b = s->brake;
    if (!b->waiting) hold(s);
    if (HASH_COUNT(b->waiting) >= LIMIT_WAITING_FAILURES) return;
    struct waiting_task *w = xcalloc(1, sizeof(*w) + id.n + agent_id.n + 2);
    char *at = w->bytes;
    w->id = str_put(&at, id);
    w->agent_id = str_put(&at, agent_id);
    HASH_ADD_KEYPTR(hh, b->waiting, w->id.p, w->id.n, w);
    DL_APPEND(b->queue, w);
    stat_set(b->n_waiting, HASH_COUNT(b->waiting));
}

static void remove_waiting(struct brake *b, struct waiting_task *w)
{
    cursors_skip(b->cursors, w, w->hh.next);
    HASH_DEL(b->waiting, w);
    DL_DELETE(b->queue, w);
    free(w);
    stat_set(b->n_waiting, HASH_COUNT(b->waiting));
}

static void let_go(struct sched *s, struct waiting_task *w)
{
    struct brake *b = s->brake;
    remove_waiting(b, w);
    if (b->waiting) return;
    sched_timer_cancel(s, &b->ask);
    logline(LOG_INFO, "mass-failure-over", "seconds=%lld", (long long)(s->mono_ms - b->since_ms) / SECOND_MS);
}

uint32_t brake_waiting(const struct sched *s)
{
    return HASH_COUNT(s->brake->waiting);
}

bool brake_doubts(const struct sched *s, struct str task_id)
{
    return find(s->brake, task_id) != NULL;
}

void brake_walk(const struct sched *s, struct cursor *c)
{
    cursor_begin(c, &s->brake->cursors, s->brake->waiting, HASH_COUNT(s->brake->waiting));
}

struct str brake_next_task(struct cursor *c)
{
    const struct waiting_task *w = c->at;
    if (!w) return (struct str){ 0 };
    cursor_advance(c, w->hh.next);
    return w->id;
}

void brake_forget(struct sched *s, struct str task_id)
{
    struct waiting_task *w = find(s->brake, task_id);
    if (w) let_go(s, w);
}

bool brake_allows(struct sched *s, struct str task_id, struct str agent_id)
{
    struct brake *b = s->brake;
    struct waiting_task *w = find(b, task_id);
    renew_minute(s);
    bool is_stored = store_task(s->store, task_id) != NULL;
    bool confirmed = s->mono_ms < b->confirmed_until_ms;
    if (!confirmed && !(w && w->may_pass) && (b->waiting || is_too_much(s, agent_id, is_stored))) {
        if (!w) wait(s, task_id, agent_id);
        return false;
    }
    count(b, agent_id, is_stored);
    if (w) let_go(s, w);
    return true;
}

/* ---------------- asking Mesos ---------------- */

/* How many more tasks may pass, by the time for which the brake has been holding. */
static int64_t due(const struct sched *s)
{
    const struct brake *b = s->brake;
    return (s->mono_ms - b->since_ms) * s->config.mass_failure_tasks_per_min / MINUTE_MS - b->passed;
}

/* Asks about those at the head of the queue, which then go to its end. The answers are ordinary status updates. */
static void on_ask(struct sched *s, struct sched_timer *t)
{
    struct brake *b = s->brake;
    struct arena *a = &s->step.update->arena;
    uint32_t n = HASH_COUNT(b->waiting), max = (uint32_t)s->config.reconciliation_explicit_batch_size;
    if (n > max) n = max;
    struct task_on_agent *batch = ARENA_ARRAY(a, struct task_on_agent, n);
    for (uint32_t i = 0; i < n; i++) {
        struct waiting_task *w = b->queue;
        if (!w->may_pass && due(s) > 0) {
            w->may_pass = true;
            b->passed++;
        }
        batch[i] = (struct task_on_agent){ arena_str(a, w->id), arena_str(a, w->agent_id) };
        DL_DELETE(b->queue, w);
        DL_APPEND(b->queue, w);
    }
    struct effect *e = step_effect(&s->step, EFFECT_RECONCILE);
    e->reconcile.tasks = batch;
    e->reconcile.n = n;
    int64_t pause = s->config.reconciliation_explicit_batch_interval;
    bool confirmed = s->mono_ms < b->confirmed_until_ms;
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, confirmed || pause < SECOND_MS ? SECOND_MS : pause, on_ask);
}

/* ---------------- the feature ---------------- */

static void confirm(struct sched *s)
{
    struct brake *b = s->brake;
    b->confirmed_until_ms = s->mono_ms + CONFIRMED_MS;
    logline(LOG_WARN, "mass-failure-confirmed", "waiting=%u", HASH_COUNT(b->waiting));
    if (b->waiting) sched_timer_set(s, &b->ask, TIMER_NEEDS_FRAMEWORK, 0, on_ask);
}

void brake_look(const struct sched *s, struct brake_state *ret)
{
    const struct brake *b = s->brake;
    int64_t confirmed_ms = b->confirmed_until_ms - s->mono_ms;
    *ret = (struct brake_state){ .waiting = HASH_COUNT(b->waiting),
                                 .since_ms = b->wall_since_ms,
                                 .confirmed_ms = confirmed_ms > 0 ? confirmed_ms : 0,
                                 .tasks = b->tasks,
                                 .agents = map_count(&b->agents) };
}

static void init(struct sched *s)
{
    struct brake *b = s->brake;
    b->n_waiting = stats_int(s->stats, "mass_failure_tasks_waiting");
    b->n_times = stats_int(s->stats, "mass_failure_brakes");
}

static void release(struct sched *s)
{
    while (s->brake->waiting) remove_waiting(s->brake, s->brake->waiting);
    map_delete_all(&s->brake->agents);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_CONFIRM_FAILURE) confirm(s);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    brake_forget(s, c->task->id);
}

const struct sched_feature brake_feature = {
    .state = FEATURE_STATE(brake),
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
