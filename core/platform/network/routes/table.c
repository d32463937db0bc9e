/* The leader's table of the jobs with routes. It follows the job records, and keeps the claims in step with them. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/platform/network/routes/passwords.h"
#include "core/platform/network/routes/reach.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"

#include <assert.h>

enum {
    KEPT_REMOVALS = 1000, /* an edge that has missed more starts again */
    OLD_CONFIGS = 4,      /* of an update, whose routes stay until it ends */
    REVIEW_LOOKS = 50,    /* the cost of a job and of each route, for step.sla_looks */
    CHANGE_LOOKS = 100,   /* what a new route adds to that */
};

/* ---------------- the table ---------------- */

static struct routed_job *find_job(const struct sched *s, const struct api_job_key *key)
{
    if (!s->routes->feed.entries.first) return NULL;
    const struct job *j = store_job(s->store, key);
    struct arena a = { 0 };
    struct map_link *l = map_find(&s->routes->feed.entries, j ? j->text : job_key_text(key, &a));
    arena_release(&a);
    return (struct routed_job *)l;
}

static struct routed_job *add_job(struct routes *all, const struct job *j)
{
    struct routed_job *job = xcalloc(1, sizeof(*job));
    job->key = thrift_clone(&api_job_key_desc, &j->key, &job->arena);
    feed_add(&all->feed, &job->entry, arena_str(&job->arena, j->text));
    map_add(&all->jobs_by_age, &job->by_age, job->entry.by_name.key);
    return job;
}

static void free_job(struct routes *all, struct routed_job *job)
{
    if (job->is_queued) map_remove(&all->queue, &job->in_queue);
    cursors_skip(all->cursors, &job->by_age, job->by_age.next);
    map_remove(&all->jobs_by_age, &job->by_age);
    feed_remove(&all->feed, &job->entry);
    arena_release(&job->routes_arena);
    arena_release(&job->arena);
    free(job);
}

void routes_note_change(struct sched *s, const struct api_job_key *key)
{
    struct routed_job *job = find_job(s, key);
    if (job) feed_note_change(&s->routes->feed, &job->entry);
}

/* Forgets many at a time, because it must pass over the other jobs. */
static void forget_removals(struct routes *all)
{
    assert(!all->queue.first);
    uint32_t n = map_count(&all->feed.entries) - all->n_jobs_with_routes;
    if (n <= KEPT_REMOVALS) return;

    for (struct map_link *l = all->feed.entries.first, *next; l && n > KEPT_REMOVALS / 2; l = next) {
        next = l->next;
        struct routed_job *job = (struct routed_job *)l;
        if (job->routes.n) continue;
        free_job(all, job);
        n--;
    }
}

/* ---------------- what a job wants ---------------- */

/* Configs with different routes. Of two routes with one host and path, the earlier counts. */
struct sources {
    const struct api_task_config *v[1 + OLD_CONFIGS];
    uint32_t n;
};

static void add_source(struct sources *all, const struct api_task_config *task)
{
    struct str stored = task_option(task, OPTION_ROUTES);
    if (!stored.p || !task->is_service) return;
    for (uint32_t i = 0; i < all->n; i++)
        if (str_eq(task_option(all->v[i], OPTION_ROUTES), stored)) return;
    all->v[all->n++] = task;
}

/* `j` may be NULL. */
static struct sources find_sources(const struct sched *s, const struct job *j)
{
    struct sources all = { 0 };
    if (!j || !j->record) return all;
    add_source(&all, record_job(s, j->record).task_config);

    const struct api_job_update_instructions *in = j->active_update ? j->active_update->update->instructions : NULL;
    for (uint32_t i = 0; in && i < in->n_initial_state && i < OLD_CONFIGS; i++)
        add_source(&all, in->initial_state[i].task);
    return all;
}

/* Sets job->routes. */
static void merge_sources(struct sched *s, const struct sources *sources, struct routed_job *job)
{
    struct arena *scratch = &s->step.scratch;
    struct route_list all = { ARENA_ARRAY(scratch, struct api_route, (size_t)sources->n * LIMIT_JOB_ROUTES + 1), 0 };
    for (uint32_t i = 0; i < sources->n; i++) {
        struct route_list version = task_routes(sources->v[i], scratch);
        for (const struct api_route *r = version.v; r < version.v + version.n; r++)
            if (!route_find(all, r->host, r->path)) all.v[all.n++] = *r;
    }

    struct api_edge_job holder = { .has_routes = true, .routes = all.v, .n_routes = all.n };
    const struct api_edge_job *copy = thrift_clone(&api_edge_job_desc, &holder, &job->routes_arena);
    job->routes = (struct route_list){ copy->routes, copy->n_routes };
}

static void review_hosts(struct sched *s, struct routed_job *job, struct route_list routes)
{
    for (uint32_t i = 0; i < routes.n; i++)
        if (is_first_of_host(routes, i)) job->takes_over |= claims_review(s, routes.v[i].host, job);
    s->step.sla_looks += (routes.n + 1) * REVIEW_LOOKS;
}

static void replace_routes(struct sched *s, struct routed_job *job, const struct sources *sources, struct str joined)
{
    struct routes *all = s->routes;
    struct route_list old = job->routes;
    struct arena old_arena = job->routes_arena;
    job->routes_arena = (struct arena){ 0 };
    job->source = arena_str(&job->routes_arena, joined);
    merge_sources(s, sources, job);
    passwords_adopt(s, job->key, job->routes);
    passwords_follow_ports(s, job->key, old, sources->v[0]);
    s->step.sla_looks += job->routes.n * CHANGE_LOOKS;

    all->n_routes = all->n_routes - old.n + job->routes.n;
    all->n_jobs_with_routes = all->n_jobs_with_routes - (old.n > 0) + (job->routes.n > 0);
    all->hosts_version++;
    feed_note_change(&all->feed, &job->entry);
    review_hosts(s, job, old);
    arena_release(&old_arena);
}

/* Differs whenever the result of merge_sources() does. */
static struct str join_sources(struct sched *s, const struct sources *sources)
{
    struct str joined = STR("");
    for (uint32_t i = 0; i < sources->n; i++) {
        struct str routes = task_option(sources->v[i], OPTION_ROUTES);
        struct str details = task_option(sources->v[i], OPTION_ROUTE_DETAILS);
        joined = arena_strf(&s->step.scratch, "%s%.*s%.*s", joined.p, STR_ARG(routes), STR_ARG(details));
    }
    return joined;
}

/* The job stays in the queue until the end, so that its own changes of records do not cause another review. */
static void review_job(struct sched *s, struct routed_job *job)
{
    job->takes_over = false;
    job->awaits_tasks = passwords_follow_job(s, job->key);

    struct sources sources = find_sources(s, store_job(s->store, job->key));
    struct str joined = join_sources(s, &sources);
    if (!str_eq(joined, job->source)) replace_routes(s, job, &sources, joined);
    review_hosts(s, job, job->routes);

    passwords_complete(s, job->key, job->routes);
    job_access_tidy(s, job->key);
    map_remove(&s->routes->queue, &job->in_queue);
    job->is_queued = false;
}

/* ---------------- the feature ---------------- */

static void queue_review(struct routes *all, struct routed_job *job)
{
    if (!job->is_queued) map_add(&all->queue, &job->in_queue, job->entry.by_name.key);
    job->is_queued = true;
}

void routes_request_review(struct sched *s, const struct api_job_key *key)
{
    struct routed_job *job = find_job(s, key);
    if (!job) return;
    queue_review(s->routes, job);
    feed_note_change(&s->routes->feed, &job->entry);
}

/* Edges hear of every change of such a job, because they hold its requests only while it is getting an instance. */
static bool lacks_instance(const struct job *j)
{
    return j && !job_running_healthy(j);
}

/* A job may have them after its last route has gone. */
static bool has_passwords_to_review(const struct sched *s, const struct job *j)
{
    const struct api_job_access *access = job_access(s->store, &j->key);
    return access && (access->change || !j->record);
}

/* A new leader hears of every job here, as it checks their records. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    struct routed_job *job = find_job(s, key);
    const struct job *j = store_job(s->store, key);
    if (!job && j && (find_sources(s, j).n || has_passwords_to_review(s, j))) job = add_job(s->routes, j);
    if (!job && !j && s->leading) job_access_tidy(s, key);
    if (!job) return;
    queue_review(s->routes, job);
    if (job->routes.n && lacks_instance(j)) feed_note_change(&s->routes->feed, &job->entry);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!s->routes->feed.entries.first) return;
    struct routed_job *job = find_job(s, task_job(c->task));
    if (job && job->awaits_tasks) queue_review(s->routes, job);
    if (!job || !job->routes.n) return;

    const uint32_t listed = ST(RUNNING) | ST(PARTITIONED);
    bool is_listed = task_was_in(c, listed) || status_in(c->task->status, listed);
    if (!is_listed && !lacks_instance(store_job(s->store, job->key))) return;
    feed_note_change(&s->routes->feed, &job->entry);
    if (job->takes_over) queue_review(s->routes, job);
}

/* The last leader may have ended before a review, and an older one changes jobs without their claims. */
static void clear_next_host(struct sched *s)
{
    struct routes *all = s->routes;
    struct str host = arena_str(&s->step.scratch, routes_next_host(s, str_c(buf_cstr(&all->last_host))));
    all->has_cleared_hosts = !host.p;
    if (!host.p || !claims_drop_stale(s, host)) return;
    buf_set(&all->last_host, host);
}

static bool has_work(const struct sched *s)
{
    return s->routes->queue.first || (!s->routes->is_ready && s->leading && records_are_checked(s));
}

static void work(struct sched *s, struct sched_timer *t)
{
    struct routes *all = s->routes;
    while (has_work(s) && step_has_capacity(&s->step)) {
        if (all->queue.first)
            review_job(s, container_of(all->queue.first, struct routed_job, in_queue));
        else if (!all->has_cleared_hosts)
            clear_next_host(s);
        else
            all->is_ready = !password_records_tidy_next(s);
    }

    if (!has_work(s))
        forget_removals(all);
    else if (!sched_timer_is_set(t))
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, 1, work);
}

/* New claims are stored with the command that causes them, ahead of the queue, so that the next command sees them. */
static void review_admitted(struct sched *s)
{
    struct map_link *queued = map_find(&s->routes->queue, str_c(buf_cstr(&s->routes->admitted)));
    buf_reset(&s->routes->admitted);

    /* A plan admits routes too, but must not change the store. */
    if (queued && s->step.bytes) review_job(s, container_of(queued, struct routed_job, in_queue));
}

static void on_step_end(struct sched *s)
{
    if (s->routes->admitted.len) review_admitted(s);

    /* What a full step leaves belongs to the timer, since a read must not change the store. */
    if (has_work(s) && !sched_timer_is_set(&s->routes->timer)) work(s, &s->routes->timer);
}

void routes_certificates_changed(struct sched *s)
{
    s->routes->certificates_version = ++s->routes->feed.version;

    /* Edges are woken at the end of a step, so cause one. */
    sched_timer_set(s, &s->routes->timer, TIMER_NEEDS_NOTHING, 0, work);
}

static void release(struct sched *s)
{
    struct routes *all = s->routes;
    for (struct map_link *l = all->feed.entries.first, *next; l; l = next) {
        next = l->next;
        free_job(all, (struct routed_job *)l);
    }
    while (all->edges.first) reach_forget_edge(s, all->edges.first->key);
    buf_release(&all->last_host);
    buf_release(&all->last_tidied);
    buf_release(&all->admitted);
}

const struct sched_feature routes_feature = {
    .state = FEATURE_STATE(routes),
    .release = release,
    .on_task_changed = on_task_changed,
    .on_job_changed = on_job_changed,
    .on_step_end = on_step_end,
    .on_deployment = routes_on_deployment,
    .delays_stop = edges_would_miss_successor,
    .reach = reach_of_task,
    .urls = routes_urls,
    .kept_secrets = passwords_kept_secrets,
    .withholds_secret = routes_withhold_secret,
};

/* ---------------- reading ---------------- */

bool routes_are_ready(const struct sched *s)
{
    return s->routes->is_ready;
}

const struct routed_job *routes_of_job(const struct sched *s, const struct api_job_key *key)
{
    return find_job(s, key);
}

bool routes_has_job(const struct sched *s, const struct api_job_key *key)
{
    const struct routed_job *job = find_job(s, key);
    return job && job->routes.n;
}

uint64_t routes_hosts_version(const struct sched *s)
{
    return s->routes->hosts_version;
}

uint64_t routes_certificates_version(const struct sched *s)
{
    return s->routes->certificates_version;
}

struct feed *routes_feed(const struct sched *s)
{
    return &s->routes->feed;
}

void routes_walk(const struct sched *s, struct cursor *c)
{
    cursor_begin(c, &s->routes->cursors, s->routes->jobs_by_age.first, map_count(&s->routes->jobs_by_age));
}

const struct routed_job *routes_next_job(struct cursor *c)
{
    struct map_link *l = (struct map_link *)c->at;
    if (!l) return NULL;
    cursor_advance(c, l->next);
    return container_of(l, struct routed_job, by_age);
}
