#include "core/placement/secrets.h"

#include "core/placement/placement_impl.h"

#include <utlist.h>

enum {
    FRESH_MS = 1000, /* the many attempts of a large job share one read */
    RETRY_MS = 2000,
    TIMEOUT_MS = 10000,
};

static void on_timeout(struct sched *s, struct sched_timer *t)
{
    const struct secret_reads *reads = container_of(t, struct secret_reads, timeout);
    secrets_on_read(s, &(struct secret_read){ .id = reads->id, .error = STR("Reading -secrets_dir timed out") });
}

static void start_next_read(struct sched *s)
{
    struct secret_reads *reads = &s->placement->pending.secrets;
    struct group *g = reads->queue;
    if (!g || sched_timer_is_set(&reads->timeout)) return;

    struct arena *a = &s->step.update->arena;
    struct secret_read *request = ARENA_NEW(a, struct secret_read);
    request->id = ++reads->id;
    request->role = arena_str(a, g->config->api->job->role);
    request->secrets = task_secrets(g->config->api, a);
    step_effect(&s->step, EFFECT_SECRETS)->secrets = request;

    reads->reading = g;
    sched_timer_set(s, &reads->timeout, TIMER_NEEDS_NOTHING, TIMEOUT_MS, on_timeout);
}

static void leave_queue(struct secret_reads *reads, struct group *g)
{
    if (g->secrets.prev) DL_DELETE2(reads->queue, g, secrets.prev, secrets.next);
    g->secrets.prev = NULL;
    if (reads->reading == g) reads->reading = NULL;
}

bool secrets_ready(struct sched *s, struct group *g)
{
    struct group_secrets *own = &g->secrets;
    if (!own->list.n) return true;
    if (own->unused || s->mono_ms < own->fresh_until_ms) {
        own->unused = false;
        return !own->error.p;
    }

    if (!own->prev) DL_APPEND2(s->placement->pending.secrets.queue, g, secrets.prev, secrets.next);
    start_next_read(s);
    return false;
}

/* After an error the earlier values stay, for tasks that have already booked an agent with them. */
static void keep_result(struct group_secrets *own, const struct secret_read *result, int64_t now_ms)
{
    struct arena old = own->arena;
    own->arena = (struct arena){ 0 };
    own->list = secret_list_copy(result->error.p ? own->list : result->secrets, &own->arena);
    own->error = arena_str(&own->arena, result->error);
    own->unused = !result->error.p;
    own->fresh_until_ms = now_ms + FRESH_MS;
    arena_release(&old);
}

void secrets_on_read(struct sched *s, const struct secret_read *result)
{
    struct secret_reads *reads = &s->placement->pending.secrets;
    if (result->id != reads->id) return;

    sched_timer_cancel(s, &reads->timeout);
    struct group *g = reads->reading;
    if (g) {
        leave_queue(reads, g);
        keep_result(&g->secrets, result, s->mono_ms);
        pending_try_after(s, g, result->error.p ? RETRY_MS : 0);
    }
    start_next_read(s);
}

void secrets_forget_group(struct sched *s, struct group *g)
{
    leave_queue(&s->placement->pending.secrets, g);
    arena_release(&g->secrets.arena);
}
