#include "core/placement/queue/secrets.h"

#include "core/launch/variables.h"
#include "core/placement/placement_impl.h"
#include "core/store/secret_records.h"

#include <assert.h>
#include <utlist.h>

enum {
    FRESH_MS = 1000, /* the many attempts of a large job share one read */
    TIMEOUT_MS = 10000,
};

static void on_timeout(struct sched *s, struct sched_timer *t)
{
    const struct secret_reads *reads = container_of(t, struct secret_reads, timeout);
    secrets_on_read(s, &(struct secret_read){ .id = reads->id, .error = STR("Reading -secrets_dir timed out") });
}

uint64_t secrets_stamp(const struct sched *s, const struct api_job_key *job, struct secret_list list)
{
    uint64_t stamp = 0;
    for (uint32_t i = 0; i < list.n; i++) {
        const struct api_stored_secret *stored = store_job_secret(s->store, job, list.v[i].name);
        if (stored) stamp += hash_bytes(&stored->changed_ms, sizeof(stored->changed_ms), i) + stored->environment.n;
    }
    return stamp;
}

static void start_next_read(struct sched *s)
{
    struct secret_reads *reads = &s->placement->pending.secrets;
    struct secret_request *r = reads->queue;
    if (!r || sched_timer_is_set(&reads->timeout)) return;

    struct arena *a = &s->step.update->arena;
    struct secret_read *request = ARENA_NEW(a, struct secret_read);
    request->id = ++reads->id;
    if (r->task) {
        request->role = arena_str(a, r->task->job->role);
        request->environment = arena_str(a, r->task->job->environment);
        request->secrets = secret_list_copy(launch_plan_make(r->task, &s->step.scratch)->secrets, a);
    } else {
        request->role = arena_str(a, r->role);
        request->secrets = secret_list_copy((struct secret_list){ &(struct secret){ .name = r->name }, .n = 1 }, a);
    }
    struct api_job_key reader = { .role = request->role, .environment = request->environment };
    r->stamp = secrets_stamp(s, &reader, request->secrets);
    step_effect(&s->step, EFFECT_SECRETS)->secrets = request;

    reads->reading = r;
    sched_timer_set(s, &reads->timeout, TIMER_NEEDS_NOTHING, TIMEOUT_MS, on_timeout);
}

void secrets_request(struct sched *s, struct secret_request *r)
{
    assert(r->task || r->name.p);
    assert(r->done);
    if (!r->prev) DL_APPEND(s->placement->pending.secrets.queue, r);
    start_next_read(s);
}

void secrets_cancel(struct sched *s, struct secret_request *r)
{
    if (!r->prev) return;
    struct secret_reads *reads = &s->placement->pending.secrets;
    DL_DELETE(reads->queue, r);
    r->prev = NULL;
    if (reads->reading == r) reads->reading = NULL;
}

void secrets_release(struct sched *s)
{
    struct secret_reads *reads = &s->placement->pending.secrets;
    while (reads->queue) secrets_cancel(s, reads->queue);
    sched_timer_cancel(s, &reads->timeout);
}

/* Unset if the task may have all its secrets. */
static struct str why_withheld(struct sched *s, const struct api_task_config *task, struct secret_list secrets)
{
    struct arena *a = &s->step.scratch;
    for (const struct secret *secret = secrets.v; secret < secrets.v + secrets.n; secret++) {
        struct str why = features_withhold_secret(s, task, secret->name, a);
        if (why.p) return arena_strf(a, "Secret %s %s", secret_path_in_job(task->job, secret, a), why.p);
    }
    return (struct str){ 0 };
}

void secrets_on_read(struct sched *s, const struct secret_read *result)
{
    struct secret_reads *reads = &s->placement->pending.secrets;
    if (result->id != reads->id) return;

    sched_timer_cancel(s, &reads->timeout);
    struct secret_request *r = reads->reading;
    if (r) {
        struct secret_read checked = *result;
        struct arena *a = &s->step.scratch;
        if (r->task && !checked.error.p) checked.error = why_withheld(s, r->task, checked.secrets);
        if (r->task && !checked.error.p) {
            const struct launch_plan *plan = launch_plan_make(r->task, a);
            if (r->earlier) variables_reuse_files(*r->earlier, &checked.secrets);
            variables_merge_files(plan, &checked.secrets, a);
            checked.error = launch_secrets_problem(plan, checked.secrets, a);
        }
        secrets_cancel(s, r);
        r->done(s, r, &checked);
    }
    start_next_read(s);
}

/* ---------------- for pending groups ---------------- */

/* After an error the earlier values stay, for tasks that have already booked an agent with them. */
static void keep_result(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct group *g = container_of(r, struct group, secrets.request);
    struct group_secrets *own = &g->secrets;

    bool is_news = !own->fresh_until_ms || !result->error.p != !own->error.p;
    if (result->error.p) pending_wait_end(s, g);

    struct arena old = own->arena;
    own->arena = (struct arena){ 0 };
    own->list = secret_list_copy(result->error.p ? own->list : result->secrets, &own->arena);
    own->error = arena_str(&own->arena, result->error);
    own->unused = !result->error.p;
    if (!result->error.p) own->stamp = r->stamp;
    own->fresh_until_ms = s->mono_ms + FRESH_MS;
    arena_release(&old);
    for (struct hold *h = g->holds; h && is_news; h = h->next_of_group) hold_follow_secrets(s, h);
    pending_try_after(s, g, result->error.p ? SECRETS_RETRY_MS : 0);
}

bool secrets_are_outdated(const struct sched *s, const struct group *g)
{
    return g->secrets.stamp != secrets_stamp(s, g->config->api->job, g->secrets.list);
}

bool secrets_ready(struct sched *s, struct group *g)
{
    struct group_secrets *own = &g->secrets;
    if (!own->list.n) return true;
    bool is_fresh = own->unused || s->mono_ms < own->fresh_until_ms;
    own->unused = false;
    if (is_fresh && own->error.p) return false;
    if (is_fresh && !secrets_are_outdated(s, g)) return true;

    own->request.task = g->config->api;
    own->request.earlier = &own->list;
    own->request.done = keep_result;
    secrets_request(s, &own->request);
    return false;
}

void secrets_forget_group(struct sched *s, struct group *g)
{
    secrets_cancel(s, &g->secrets.request);
    arena_release(&g->secrets.arena);
}
