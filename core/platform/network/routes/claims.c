/* The stored record of each host: its role, and the jobs that claim its paths. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/tasks/availability.h"

#include <assert.h>

enum { CLAIM_LOOKS = 20 }; /* the cost of one claim in a review, for step.sla_looks */

/* ---------------- reading ---------------- */

const struct api_route_host *route_host(const struct sched *s, struct str host)
{
    static const struct api_route_host empty;
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_ROUTE_HOST, host);
    if (!r || !r->route_host) return &empty;

    /* A backup may have been edited. */
    for (uint32_t i = 0; i < r->route_host->n_claims; i++)
        if (!r->route_host->claims[i].job) return &empty;
    return r->route_host;
}

const struct api_route *claimed_route(const struct sched *s, struct str host, const struct api_route_claim *claim)
{
    const struct routed_job *job = routes_of_job(s, claim->job);
    return job ? route_find(job->routes, host, claim->path) : NULL;
}

struct api_route_claim *serving_claim(const struct api_route_host *h, struct str path)
{
    for (uint32_t i = 0; i < h->n_claims; i++)
        if ((!path.p || str_eq(h->claims[i].path, path)) && str_eq(h->claims[i].job->role, h->role))
            return &h->claims[i];
    return NULL;
}

const struct api_job_key *route_rival(const struct sched *s, const struct api_route *route,
                                      const struct api_job_key *job)
{
    const struct api_route_host *h = route_host(s, route->host);
    const struct api_route_claim *claim = serving_claim(h, route->path);
    if (!claim && !str_eq(h->role, job->role)) claim = serving_claim(h, (struct str){ 0 });
    return claim && !job_key_eq(claim->job, job) ? claim->job : NULL;
}

struct str routes_next_host(const struct sched *s, struct str after)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_ROUTE_HOST, after);
    r = store_next_record(s->store, API_RECORD_KIND_ROUTE_HOST, r);
    return r ? r->key : (struct str){ 0 };
}

struct host_tls routes_host_tls(const struct sched *s, struct str host)
{
    const struct api_route_host *h = route_host(s, host);
    struct host_tls tls = { .certificate = API_ROUTE_CERTIFICATE_NONE };
    for (uint32_t i = 0; i < h->n_claims && tls.certificate == API_ROUTE_CERTIFICATE_NONE; i++) {
        const struct api_route_claim *claim = &h->claims[i];
        const struct api_route *route = claimed_route(s, host, claim);
        if (route && serving_claim(h, claim->path) == claim)
            tls = (struct host_tls){ route->certificate, route->secret, claim->job };
    }
    return tls;
}

/* ---------------- changing ---------------- */

/* A copy in the step's scratch memory, with capacity for n more claims. */
static struct api_route_host *edit_host(struct sched *s, struct str host, uint32_t n)
{
    struct api_route_host *h = thrift_clone(&api_route_host_desc, route_host(s, host), &s->step.scratch);
    THRIFT_SET(h, claims, ARENA_EXTEND(&s->step.scratch, h->claims, h->n_claims, n));
    s->step.sla_looks += (h->n_claims + 1) * CLAIM_LOOKS;
    return h;
}

static void save_host(struct sched *s, struct str host, struct api_route_host *h)
{
    /* The host passes to the next role in line when its own has no claim left. */
    if (h->n_claims && !serving_claim(h, (struct str){ 0 })) h->role = h->claims[0].job->role;

    if (h->n_claims) {
        if (thrift_compare(&api_route_host_desc, h, route_host(s, host)) == 0) return;
        struct api_feature_record record = { .kind = API_RECORD_KIND_ROUTE_HOST, .key = host, .route_host = h };
        step_save_record(&s->step, &record);
    } else if (store_record(s->store, API_RECORD_KIND_ROUTE_HOST, host)) {
        step_remove_record(&s->step, API_RECORD_KIND_ROUTE_HOST, host);
    }

    host_passwords_tidy(s, host);
    s->routes->hosts_version++;
    for (uint32_t i = 0; i < h->n_claims; i++) routes_note_change(s, h->claims[i].job);
}

/* A new claim goes to the end of the line. */
static struct api_route_claim *ensure_claim(const struct sched *s, struct str host, struct api_route_host *h,
                                            const struct api_job_key *job, struct str path)
{
    for (uint32_t i = 0; i < h->n_claims; i++)
        if (str_eq(h->claims[i].path, path) && job_key_eq(h->claims[i].job, job)) return &h->claims[i];

    h->claims[h->n_claims] =
        (struct api_route_claim){ .path = path, .job = (struct api_job_key *)job, .has_takes_over = true };
    THRIFT_SET(&h->claims[h->n_claims], since_ms, claim_since_ms(s, host, h, path, job));
    return &h->claims[h->n_claims++];
}

static void move_before(struct api_route_claim *claim, struct api_route_claim *first)
{
    assert(first <= claim);
    struct api_route_claim moved = *claim;
    moved.takes_over = false;
    memmove(first + 1, first, (size_t)(claim - first) * sizeof(*claim));
    *first = moved;
}

/* Whether the job has an instance, and the table has its route without the password of an earlier version. */
static bool can_serve(const struct sched *s, struct str host, const struct api_route_claim *claim)
{
    const struct job *j = store_job(s->store, claim->job);
    const struct api_route *route = claimed_route(s, host, claim);
    return j && job_running_healthy(j) > 0 && route && !route_awaits_opening(s, claim->job, route);
}

static bool goes_first(const struct sched *s, struct str host, const struct api_route_claim *claim,
                       const struct api_route_claim *first)
{
    if (claim == first) return true;
    if (job_has_ended(s, claim->job)) return false;
    if (job_yields_routes(s, first->job, claim->job)) return true;

    /* The old job serves until the new one can, so that a move fails no request. */
    return claim->takes_over && can_serve(s, host, claim);
}

static void advance_claims(const struct sched *s, struct str host, struct api_route_host *h)
{
    for (uint32_t i = 0; i < h->n_claims; i++) {
        struct api_route_claim *claim = &h->claims[i];
        if (!claim->path.p || !str_eq(claim->job->role, h->role)) continue;
        struct api_route_claim *first = serving_claim(h, claim->path);
        if (goes_first(s, host, claim, first)) move_before(claim, first);
    }
}

/* Of one job, or with NULL of all. */
static void drop_unwanted(const struct sched *s, struct str host, struct api_route_host *h,
                          const struct api_job_key *job)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < h->n_claims; i++) {
        bool is_examined = !job || job_key_eq(h->claims[i].job, job);
        if (!is_examined || claimed_route(s, host, &h->claims[i])) h->claims[n++] = h->claims[i];
    }
    h->n_claims = n;
}

bool claims_review(struct sched *s, struct str host, const struct routed_job *job)
{
    struct api_route_host *h = edit_host(s, host, job->routes.n);
    for (uint32_t i = 0; i < job->routes.n; i++)
        if (str_eq(job->routes.v[i].host, host)) (void)ensure_claim(s, host, h, job->key, job->routes.v[i].path);
    drop_unwanted(s, host, h, job->key);
    advance_claims(s, host, h);
    save_host(s, host, h);

    for (uint32_t i = 0; i < h->n_claims; i++)
        if (h->claims[i].takes_over && job_key_eq(h->claims[i].job, job->key)) return true;
    return false;
}

void claims_take(struct sched *s, struct str host, const struct api_job_key *job, struct route_list routes)
{
    struct api_route_host *h = edit_host(s, host, routes.n);
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        if (!str_eq(r->host, host)) continue;

        /* The latest order counts, so it cancels a move that has not happened yet. */
        for (uint32_t i = 0; i < h->n_claims; i++)
            if (str_eq(h->claims[i].path, r->path)) h->claims[i].takes_over = false;
        if (route_rival(s, r, job)) ensure_claim(s, host, h, job, r->path)->takes_over = true;
    }
    advance_claims(s, host, h);
    save_host(s, host, h);
}

static void pass_on(struct sched *s, const struct api_route *route, const struct api_job_key *job)
{
    struct api_route_host *h = edit_host(s, route->host, 0);
    struct api_route_claim *first = serving_claim(h, route->path);
    if (!first || !job_key_eq(first->job, job)) return;

    for (struct api_route_claim *next = first + 1; next < h->claims + h->n_claims; next++) {
        const struct job *j = store_job(s->store, next->job);
        if (!str_eq(next->path, route->path) || !str_eq(next->job->role, h->role)) continue;
        if (!j || !j->record || j->record->goal != API_JOB_GOAL_RUNNING) continue;
        move_before(next, first);
        save_host(s, route->host, h);
        return;
    }
}

void routes_pass_on(struct sched *s, const struct api_task_config *task)
{
    struct route_list routes = task_routes(task, &s->step.scratch);
    for (uint32_t i = 0; i < routes.n; i++) pass_on(s, &routes.v[i], task->job);
}

bool claims_drop_stale(struct sched *s, struct str host)
{
    struct api_route_host *h = edit_host(s, host, 0);
    drop_unwanted(s, host, h, NULL);
    save_host(s, host, h);
    return h->n_claims > 0;
}
