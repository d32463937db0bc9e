#include "core/status/secret_watch.h"

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/placement/queue/secrets.h"
#include "core/store/secret_records.h"

#include <assert.h>

/* Launches share the reader, and must hardly ever find it busy. */
enum { JOB_PAUSE_MS = 20, SWEEP_PAUSE_MS = 5000 };
enum { PLAN_BYTES_PER_TASK = 32 };

struct secret_user {
    struct map_link by_text; /* first member */
    struct config *config;   /* that is read */
    struct buf problem;
};

struct secret_watch {
    struct map users;
    struct secret_user *current; /* that is read now or next; NULL between two sweeps */
    struct secret_request request;
    struct sched_timer pause;
    uint32_t n_stored; /* secrets, when the last sweep was due */
};

/* NULL unless it has secrets. `j` may be NULL. */
static struct config *latest_config(const struct job *j)
{
    const struct task *t = j ? store_job_previous(j, NULL) : NULL;
    if (!t || !config_plan(t->config)->secrets.n) return NULL;
    return t->config;
}

static void remove_user(struct secret_watch *w, struct secret_user *user)
{
    config_unref(user->config);
    buf_release(&user->problem);
    map_delete(&w->users, user);
}

/* ---------------- the sweep ---------------- */

static void read_next(struct sched *s, struct sched_timer *t);

static void advance(struct sched *s)
{
    struct secret_watch *w = s->secret_watch;
    w->current = (struct secret_user *)w->current->by_text.next;
    sched_timer_set(s, &w->pause, TIMER_NEEDS_NOTHING, w->current ? JOB_PAUSE_MS : SWEEP_PAUSE_MS, read_next);
}

static void on_read(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct secret_user *user = s->secret_watch->current;
    assert(user && r->task == user->config->api);
    bool had_problem = user->problem.len > 0;

    buf_reset(&user->problem);
    if (result->error.p) buf_addf(&user->problem, "%.*s, so no instance could start again.", STR_ARG(result->error));
    if (had_problem != (user->problem.len > 0)) job_changed(s, r->task->job);
    advance(s);
}

static void read_next(struct sched *s, struct sched_timer *t)
{
    struct secret_watch *w = container_of(t, struct secret_watch, pause);
    if (!w->current) w->current = (struct secret_user *)w->users.first;
    struct secret_user *user = w->current;
    if (!user) return;

    struct config *config = latest_config(store_job(s->store, user->config->api->job));
    if (!config) {
        advance(s);
        remove_user(w, user);
        return;
    }

    /* The problem of one config says nothing about another. */
    if (config != user->config) {
        buf_reset(&user->problem);
        config_unref(user->config);
        user->config = config_ref(config);
    }
    w->request = (struct secret_request){ .task = config->api, .done = on_read };
    secrets_request(s, &w->request);
}

/* ---------------- jobs ---------------- */

uint32_t secret_watch_add(struct sched *s, const struct job *j)
{
    struct secret_watch *w = s->secret_watch;
    const struct task *latest = store_job_previous(j, NULL);
    if (!latest) return 0;

    /* A new leader has to make the launch plan first. */
    uint32_t cost = (uint32_t)(latest->config->n_bytes / PLAN_BYTES_PER_TASK);
    struct config *config = latest_config(j);
    if (!config || map_find(&w->users, j->text)) return cost;

    if (!w->users.first) sched_timer_set(s, &w->pause, TIMER_NEEDS_NOTHING, SWEEP_PAUSE_MS, read_next);
    struct secret_user *user = map_add_new(&w->users, j->text, sizeof(*user));
    user->config = config_ref(config);
    return cost;
}

struct str secret_watch_problem(const struct sched *s, struct str job_text)
{
    struct secret_user *user = (struct secret_user *)map_find(&s->secret_watch->users, job_text);
    if (!user || !user->problem.len) return (struct str){ 0 };

    /* The job has been updated or stopped since the read. */
    if (user->config != latest_config(store_job(s->store, user->config->api->job))) return (struct str){ 0 };
    return str_c(buf_cstr(&user->problem));
}

/* ---------------- the feature ---------------- */

/* A launch proves that the secrets are back, sooner than the sweep would. */
static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct map *users = &s->secret_watch->users;
    if (!users->first || c->task->status != API_SCHEDULE_STATUS_ASSIGNED) return;

    const struct job *j = store_job(s->store, task_job(c->task));
    struct secret_user *user = j ? (struct secret_user *)map_find(users, j->text) : NULL;
    if (user && user->config == c->task->config) buf_reset(&user->problem);
}

/* A stored secret that is created or deleted ends the pause between two sweeps. */
static void on_step_end(struct sched *s)
{
    struct secret_watch *w = s->secret_watch;
    if (!w->users.first || w->current) return;

    uint32_t n_stored = store_secrets(s->store, (struct str){ 0 }).n;
    if (n_stored != w->n_stored) sched_timer_set(s, &w->pause, TIMER_NEEDS_NOTHING, 1, read_next);
    w->n_stored = n_stored;
}

static void release(struct sched *s)
{
    struct secret_watch *w = s->secret_watch;
    secrets_cancel(s, &w->request);
    while (w->users.first) remove_user(w, (struct secret_user *)w->users.first);
}

const struct sched_feature secret_watch_feature = {
    .state = FEATURE_STATE(secret_watch),
    .release = release,
    .on_task_changed = on_task_changed,
    .on_step_end = on_step_end,
};
