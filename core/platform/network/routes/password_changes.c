/* Follows a deployment, and ends the passwords that its file has opened. Also stores those that come without a file. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/record/record.h"
#include "core/tasks/creation.h"

#include <assert.h>

/* ---------------- a change ---------------- */

/* Applies the progress to the passwords that the job's change ends. */
static void advance_passwords(struct password_list *all, const struct api_job_key *job,
                              enum deployment_progress progress)
{
    uint32_t n = 0;
    for (struct api_route_password *p = all->v; p < all->v + all->n; p++) {
        bool is_ending = p->ended_by && job_key_eq(p->ended_by, job);
        if (is_ending && progress == DEPLOYMENT_SUCCEEDED) continue;
        if (is_ending) p->has_is_lifted = p->is_lifted = progress == DEPLOYMENT_HAS_REPLACED;
        if (is_ending && progress == DEPLOYMENT_FAILED) p->ended_by = NULL;
        all->v[n++] = *p;
    }
    all->n = n;
}

/* After a success, the job's open routes are those that its config declares. */
static void settle_open_routes(struct sched *s, struct api_job_access *access, enum deployment_progress outcome)
{
    const struct job *j = store_job(s->store, access->job);
    struct route_list routes =
        task_routes(j && j->record ? record_job(s, j->record).task_config : NULL, &s->step.scratch);
    uint32_t n = 0;
    for (struct api_open_route *open = access->open_routes; open < access->open_routes + access->n_open_routes;
         open++) {
        if (outcome == DEPLOYMENT_FAILED && open->openness == API_OPENNESS_OPENING) continue;
        if (outcome == DEPLOYMENT_SUCCEEDED) {
            const struct api_route *route = route_find(routes, open->host, open->path);
            if (!route || !route_is_declared_open(route, access->job->environment)) continue;
            open->openness = API_OPENNESS_OPEN;
        }
        access->open_routes[n++] = *open;
    }
    access->n_open_routes = n;
}

static void advance_change(struct sched *s, const struct api_job_key *key, enum deployment_progress progress)
{
    struct api_job_access *access = job_access_edit(s, key, 0);
    struct api_access_change *change = access->change;
    assert(change);

    for (uint32_t i = 0; i < change->n_hosts; i++) {
        struct password_list all = host_passwords_edit(s, change->hosts[i], access->job->role, 0);
        advance_passwords(&all, access->job, progress);
        host_passwords_save(s, change->hosts[i], access->job->role, all);
    }
    struct password_list own = job_passwords(access);
    advance_passwords(&own, access->job, progress);
    access->n_passwords = own.n;
    THRIFT_SET(change, is_in_effect, progress == DEPLOYMENT_HAS_REPLACED);

    bool has_ended = progress == DEPLOYMENT_SUCCEEDED || progress == DEPLOYMENT_FAILED;
    if (has_ended) {
        settle_open_routes(s, access, progress);
        access->change = NULL;
    }
    job_access_save(s, access);
    for (uint32_t i = 0; has_ended && i < change->n_hosts; i++) host_passwords_tidy(s, change->hosts[i]);
}

static const struct api_access_change *change_of(const struct sched *s, const struct api_job_key *key)
{
    const struct api_job_access *access = job_access(s->store, key);
    return access ? access->change : NULL;
}

void passwords_cancel_change(struct sched *s, const struct api_job_key *key)
{
    if (change_of(s, key)) advance_change(s, key, DEPLOYMENT_FAILED);
}

void passwords_follow_release(struct sched *s, const struct api_job_key *application, const struct api_job_key *job,
                              enum deployment_progress progress)
{
    bool has_ended = progress == DEPLOYMENT_SUCCEEDED || progress == DEPLOYMENT_FAILED;
    const struct api_access_change *change = change_of(s, job);
    if (change && change->application && job_key_eq(change->application, application) &&
        (has_ended || change->is_in_effect != (progress == DEPLOYMENT_HAS_REPLACED)))
        advance_change(s, job, progress);

    /* The release may not have come to a new job. */
    if (has_ended) job_access_tidy(s, job);
}

/* An update may cover only some instances. A task that is being killed gets no new requests. */
static bool has_task_of_other_version(struct sched *s, const struct job *j)
{
    const struct api_task_config *wanted = record_job(s, j->record).task_config;
    const struct config *matching = NULL;
    for (const struct task *t = NULL; wanted && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (t->config == matching || t->status == API_SCHEDULE_STATUS_KILLING) continue;
        if (thrift_compare(&api_task_config_desc, t->config->api, wanted) != 0) return true;
        matching = t->config;
    }
    return false;
}

static bool update_has_succeeded(const struct sched *s, const struct api_job_key *job, struct str id)
{
    struct api_job_update_key key = { .job = (struct api_job_key *)job, .id = id };
    const struct api_job_update_details *d = store_update(s->store, &key);
    return d && d->update->summary->state->status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
}

bool passwords_follow_job(struct sched *s, const struct api_job_key *key)
{
    const struct api_access_change *change = change_of(s, key);
    const struct job *j = store_job(s->store, key);
    if (!change || change->application || creation_of(s, key) || (j && j->active_update)) return false;

    if (!j || !j->record || (change->update_id.p && !update_has_succeeded(s, key, change->update_id))) {
        advance_change(s, key, DEPLOYMENT_FAILED);
        return false;
    }
    if (has_task_of_other_version(s, j)) return true;
    advance_change(s, key, DEPLOYMENT_SUCCEEDED);
    return false;
}

/* ---------------- without a file ---------------- */

/* A job that is about to lose the route has no say in its password. */
static bool keeps_serving(const struct sched *s, const struct api_job_key *job, const struct api_route *route)
{
    const struct api_route_host *h = route_host(s, route->host);
    const struct api_route_claim *claim = serving_claim(h, route->path);
    if (!claim || !job_key_eq(claim->job, job)) return false;

    for (uint32_t i = 0; i < h->n_claims; i++)
        if (h->claims[i].takes_over && str_eq(h->claims[i].path, route->path)) return false;
    return true;
}

enum origin { FROM_VERSION, FROM_EARLIER_RELEASE };

/* Stores the route's password in `access`, which has capacity for it, and for its host, unless they have one there. */
static void add_missing_password(struct sched *s, struct api_job_access *access, const struct api_route *route,
                                 enum origin origin)
{
    struct api_route_password p = { .path = route->path,
                                    .secret = route_password_in(route, access->job->environment),
                                    .job = access->job };
    assert(p.secret.p);
    if (origin == FROM_EARLIER_RELEASE) THRIFT_SET(&p, is_adopted, true);

    struct str role = access->job->role;
    if (!password_find(host_passwords(s, route->host, role), p.port, p.path) && keeps_serving(s, access->job, route)) {
        struct password_list all = host_passwords_edit(s, route->host, role, 1);
        if (password_add(&all, p)) host_passwords_save(s, route->host, role, all);
    }

    struct password_list own = job_passwords(access);
    p.port = route->port;
    if (!password_find(own, p.port, p.path)) (void)password_add(&own, p);
    access->n_passwords = own.n;

    /* An opening that has yet to take effect belongs to a later version. */
    if (route_openness(access, route) != API_OPENNESS_OPENING) route_set_openness(access, route, API_OPENNESS_INHERITS);
}

void passwords_complete(struct sched *s, const struct api_job_key *key, struct route_list routes)
{
    bool is_relevant = false;
    for (uint32_t i = 0; i < routes.n; i++) is_relevant |= routes.v[i].password_secret.p || routes.v[i].is_open;
    if (!is_relevant || !job_access(s->store, key)) return;

    /* A route that is public, and is declared so, stays public beside the passwords that follow. */
    struct api_job_access *access = job_access_edit(s, key, routes.n);
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        if (!route_is_declared_open(r, key->environment) || route_openness(access, r) != API_OPENNESS_INHERITS)
            continue;
        if (!password_of_path(s, key, r, API_OPENNESS_INHERITS, r->path))
            route_set_openness(access, r, API_OPENNESS_OPEN);
    }

    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++)
        if (route_password_in(r, key->environment).p) add_missing_password(s, access, r, FROM_VERSION);
    job_access_save(s, access);
}

void passwords_follow_ports(struct sched *s, const struct api_job_key *key, struct route_list old,
                            const struct api_task_config *version)
{
    if (!job_passwords(job_access(s->store, key)).n) return;
    struct route_list routes = task_routes(version, &s->step.scratch);
    struct api_job_access *access = job_access_edit(s, key, LIMIT_ROUTE_PASSWORDS);
    struct password_list own = job_passwords(access);

    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        const struct api_route *before = route_serving(old, r->host, r->path);
        if (!r->port.p || !before || !before->port.p || routes_lead_to_port(routes, before->port)) continue;
        for (uint32_t i = 0; i < access->n_passwords; i++) {
            struct api_route_password copy = own.v[i];
            if (!str_eq(copy.port, before->port) || password_find(own, r->port, copy.path)) continue;
            copy.port = r->port;
            (void)password_add(&own, copy);
        }
    }
    access->n_passwords = own.n;
    job_access_save(s, access);
}

void passwords_keep(struct sched *s, const struct api_task_config *restored)
{
    passwords_cancel_change(s, restored->job);
    const struct routed_job *present = routes_of_job(s, restored->job);
    if (present) passwords_follow_ports(s, restored->job, present->routes, restored);
    passwords_complete(s, restored->job, task_routes(restored, &s->step.scratch));
}

/* ---------------- routes of release 0.10.0 ---------------- */

static bool has_claim(const struct sched *s, const struct api_job_key *job, const struct api_route *route)
{
    const struct api_route_host *h = route_host(s, route->host);
    for (uint32_t i = 0; i < h->n_claims; i++)
        if (str_eq(h->claims[i].path, route->path) && job_key_eq(h->claims[i].job, job)) return true;
    return false;
}

static void adopt_passwords(struct sched *s, struct api_job_access *access, struct route_list routes)
{
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++)
        if (route_password_in(r, access->job->environment).p && has_claim(s, access->job, r))
            add_missing_password(s, access, r, FROM_EARLIER_RELEASE);
}

/* Every deployment of a file with routes makes a record. So a job that has claims, and no record, is from 0.10.0. */
void passwords_adopt(struct sched *s, const struct api_job_key *key, struct route_list routes)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !routes.n || job_access(s->store, key)) return;

    struct api_job_access *access = job_access_edit(s, key, routes.n + LIMIT_ROUTE_PASSWORDS);
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        if (r->redirect.p || !has_claim(s, key, r)) continue;
        bool is_declared = route_is_declared_open(r, key->environment);
        route_set_openness(access, r, is_declared ? API_OPENNESS_OPEN : API_OPENNESS_UNDECIDED);
    }
    adopt_passwords(s, access, routes);

    /* That release kept a password for as long as a task of its version ran. */
    const struct config *last = NULL;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); last = t->config, s->step.sla_looks++)
        if (t->config != last) adopt_passwords(s, access, task_routes(t->config->api, &s->step.scratch));
    job_access_save(s, access);
}
