/* What a file means for the stored passwords. One pass serves both the check of the file and the beginning of its
 * deployment, so the two agree. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/record/record.h"

#include <assert.h>

struct file_job {
    const struct api_job_key *key;
    struct route_list routes;
    struct route_list served;      /* before the deployment */
    struct api_job_access *access; /* afterwards */
};

struct reading {
    struct sched *s;
    struct arena *a;
    struct deployed_file file;
    struct file_job *jobs;
    struct route_list guarded; /* the routes of all jobs that name a password */
    bool is_dry;

    struct str objection; /* the first reason to reject the file; unset: none */
    bool has_changes;
};

static bool names_password(const struct file_job *job, const struct api_route *route)
{
    return route_password_in(route, job->key->environment).p != NULL;
}

static bool declares_open(const struct file_job *job, const struct api_route *route)
{
    return route_is_declared_open(route, job->key->environment);
}

static void object(struct reading *x, struct str why)
{
    if (!x->objection.p) x->objection = why;
}

static void object_to_route(struct reading *x, const struct api_route *route, const char *why)
{
    object(x, arena_strf(x->a, "Route %s %s. Give it a \"password\", or make it public with \"password: none\".",
                         route_text(route, x->a), why));
}

/* ---------------- what the file says ---------------- */

/* The file's longest route for this host and path. Its job is *ret_job. NULL: there is none. */
static const struct api_route *file_route_for(const struct reading *x, struct str host, struct str path,
                                              const struct file_job **ret_job)
{
    const struct api_route *longest = NULL;
    for (const struct file_job *job = x->jobs; job < x->jobs + x->file.n_jobs; job++) {
        for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
            if (!str_eq(r->host, host) || !path_covers(r->path, path)) continue;
            if (longest && longest->path.n >= r->path.n) continue;
            longest = r;
            *ret_job = job;
        }
    }
    return longest;
}

static bool file_has_job(const struct reading *x, const struct api_job_key *key)
{
    for (uint32_t i = 0; i < x->file.n_jobs; i++)
        if (job_key_eq(x->jobs[i].key, key)) return true;
    return false;
}

/* Whether the file's route will get the requests for this path, and no route with a longer one. */
static bool will_serve(const struct reading *x, const struct api_route *route, struct str path)
{
    const struct file_job *job = NULL;
    if (!path_covers(route->path, path) || file_route_for(x, route->host, path, &job) != route) return false;

    const struct api_route_host *h = route_host(x->s, route->host);
    for (const struct api_route_claim *c = h->claims; c < h->claims + h->n_claims; c++)
        if (c->path.n > route->path.n && path_covers(c->path, path) && !file_has_job(x, c->job)) return false;
    return true;
}

static bool file_opens(const struct reading *x, struct str host, struct str path)
{
    const struct file_job *job = NULL;
    const struct api_route *route = file_route_for(x, host, path, &job);
    return route && route->path.n == path.n && declares_open(job, route);
}

/* Whether the host will have a password that covers `path`, beside one that is stored for that very path. */
static bool host_will_guard(const struct reading *x, const struct file_job *job, const struct api_route *route,
                            struct str path)
{
    /* An open route inherits nothing. */
    uint32_t shortest = declares_open(job, route) ? route->path.n + 1 : 1;
    for (const struct api_route *r = x->guarded.v; r < x->guarded.v + x->guarded.n; r++)
        if (r->path.n >= shortest && str_eq(r->host, route->host) && password_covers(r->path, path)) return true;

    struct password_list all = host_passwords(x->s, route->host, job->key->role);
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++) {
        if (p->path.n < shortest || str_eq(p->path, path) || !password_covers(p->path, path)) continue;
        if (!file_opens(x, route->host, p->path)) return true;
    }
    return false;
}

/* The job's longest route that names a password for this path of the port, on any host. NULL: there is none. */
static const struct api_route *port_guard(const struct file_job *job, struct str port, struct str path)
{
    const struct api_route *longest = NULL;
    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
        if (!names_password(job, r) || !str_eq(r->port, port) || !password_covers(r->path, path)) continue;
        if (!longest || r->path.n > longest->path.n) longest = r;
    }
    return longest;
}

/* Whether the file says anything on a guarded path that the route will serve. */
static bool decides_path(const struct reading *x, const struct file_job *job, const struct api_route *route,
                         struct str path)
{
    if (route->path.n == path.n && declares_open(job, route)) return true;
    if (host_will_guard(x, job, route, path)) return true;

    /* The decision on a path holds for every host of the port. That on a whole host holds for no other. */
    for (const struct api_route *r = job->routes.v; path.n > 1 && r < job->routes.v + job->routes.n; r++) {
        if (!str_eq(r->port, route->port) || !str_eq(r->path, path)) continue;
        if (names_password(job, r) || (declares_open(job, r) && path.n > route->path.n)) return true;
    }
    return false;
}

/* Whether a stored password that the route will serve may end with the deployment. */
static bool may_end(struct reading *x, const struct file_job *job, const struct api_route *route,
                    const struct api_route_password *p)
{
    if (decides_path(x, job, route, p->path)) return true;

    struct api_route place = { .host = route->host, .path = p->path };
    if (p->path.n == route->path.n)
        object_to_route(x, route, "has a password, and the file names none");
    else
        object(x, arena_strf(x->a,
                             "%s has a password, and the file names none. Add a route for it with a \"password\", or "
                             "make it public with \"password: none\".",
                             route_text(&place, x->a)));
    return false;
}

/* ---------------- open routes ---------------- */

/* Whether the job serves the route's requests without a password now. */
static bool is_public(const struct file_job *job, const struct api_route *route)
{
    const struct api_route *present = route_serving(job->served, route->host, route->path);
    return present && !present->redirect.p && !present->password_secret.p;
}

/* Whether the route leads to the port of one of the job's stored passwords. The file may have renamed that port. */
static bool has_port_of(const struct file_job *job, const struct api_route *route, const struct api_route_password *p)
{
    if (route->redirect.p) return false;
    if (str_eq(p->port, route->port)) return true;
    return !routes_lead_to_port(job->routes, p->port) && !routes_lead_to_port(job->served, route->port);
}

/* Whether the route would publish what the job now serves only with a password. */
static bool bypasses_stored_password(const struct reading *x, const struct file_job *job, const struct api_route *route)
{
    struct password_list all = job_passwords(job_access(x->s->store, job->key));
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++) {
        if (!has_port_of(job, route, p) || !password_covers(p->path, route->path)) continue;
        if (!file_opens(x, route->host, p->path)) return true;
    }
    return false;
}

static bool leaves_guarded_wildcard(const struct reading *x, const struct file_job *job, const struct api_route *route)
{
    struct str wildcard = wildcard_of_host(route->host, x->a);
    if (!wildcard.p || route_host(x->s, route->host)->n_claims) return false;

    struct password_list all = host_passwords(x->s, wildcard, job->key->role);
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++)
        if (password_covers(p->path, route->path) && !file_opens(x, wildcard, p->path)) return true;
    return false;
}

/* For a route that has neither a password nor `none`. Returns the openness that it has during the deployment. */
static enum api_openness judge_omission(struct reading *x, const struct file_job *job, const struct api_route *route)
{
    enum api_openness present = route_openness(job->access, route);
    const struct api_route *guard = port_guard(job, route->port, route->path);
    bool inherits = host_will_guard(x, job, route, route->path) || (guard && guard->path.n > 1);

    /* A password would lock out the callers of a route that release 0.10.0 has left open below one. */
    bool is_undecided = present == API_OPENNESS_UNDECIDED && is_public(job, route) &&
                        password_of_path(x->s, job->key, route, API_OPENNESS_INHERITS, route->path);
    if (is_undecided && (inherits || guard)) {
        object_to_route(x, route, "is public, although its host or its port has a password");
        return present;
    }
    if (inherits) return API_OPENNESS_INHERITS;

    /* may_end() judges the password of the route's own place. */
    if (password_find(host_passwords(x->s, route->host, job->key->role), (struct str){ 0 }, route->path))
        return present;

    if (guard)
        object_to_route(x, route,
                        arena_textf(x->a, "leads to the same port as %s, which has a password", guard->host.p));
    else if (!is_public(job, route) && bypasses_stored_password(x, job, route))
        object_to_route(x, route, "leads to a port that has a password");
    else if (leaves_guarded_wildcard(x, job, route))
        object_to_route(x, route, "takes its requests from a wildcard that has a password");
    else if (is_public(job, route) && bypasses_stored_password(x, job, route))
        return API_OPENNESS_OPEN; /* another route has served it in public, beside a password that is about to end */
    return present;
}

static enum api_openness choose_openness(struct reading *x, const struct file_job *job, const struct api_route *route)
{
    if (route->redirect.p || names_password(job, route)) return API_OPENNESS_INHERITS;
    if (!declares_open(job, route)) return judge_omission(x, job, route);
    return is_public(job, route) ? API_OPENNESS_OPEN : API_OPENNESS_OPENING;
}

/* Whether the file drops an open route, and guards its place. That route leads to new tasks until the update ends. */
static bool closes_dropped_route(const struct reading *x, const struct file_job *job, const struct api_route *old)
{
    if (route_find(job->routes, old->host, old->path)) return false;
    if (host_will_guard(x, job, old, old->path)) return true;

    const struct api_route *successor = route_serving(job->routes, old->host, old->path);
    const struct api_route *guard = port_guard(job, successor ? successor->port : old->port, old->path);
    return guard && (guard->path.n > 1 || !password_find(job_passwords(job->access), guard->port, guard->path));
}

static void read_open_routes(struct reading *x, struct file_job *job)
{
    /* A failed deployment may have left some that the job does not have. */
    struct api_job_access *access = job->access;
    uint32_t n = 0;
    for (uint32_t i = 0; i < access->n_open_routes; i++) {
        const struct api_route *old = route_find(job->served, access->open_routes[i].host, access->open_routes[i].path);
        if (old && !closes_dropped_route(x, job, old)) access->open_routes[n++] = access->open_routes[i];
    }
    access->n_open_routes = n;

    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
        enum api_openness openness = choose_openness(x, job, r);
        x->has_changes |= openness != route_openness(access, r);
        route_set_openness(access, r, openness);
    }
}

/* ---------------- passwords ---------------- */

/* `port` is unset for the list of a host. */
static void name_password(struct reading *x, struct password_list *all, const struct file_job *job,
                          const struct api_route *route, struct str port)
{
    struct api_route_password named = { .path = route->path,
                                        .secret = route_password_in(route, job->key->environment),
                                        .job = (struct api_job_key *)job->key,
                                        .port = port };
    struct api_route_password *stored = password_find(*all, port, route->path);
    if (stored) {
        /* Two hosts of a port may have different secrets, so only the list of a host tells a change. */
        x->has_changes |= !port.p && !str_eq(stored->secret, named.secret);
        if (stored->is_adopted) THRIFT_SET(&named, is_adopted, true);
        *stored = named;
        return;
    }

    x->has_changes = true;
    if (!password_add(all, named))
        object(x, arena_strf(x->a, "A host or a job may have at most %d paths with a password, including earlier ones.",
                             LIMIT_ROUTE_PASSWORDS));
}

/* The present routes lead to the new tasks under their own name for the port, until the deployment has ended. */
static void guard_earlier_ports(struct password_list *own, const struct file_job *job, const struct api_route *named)
{
    for (const struct api_route *old = job->served.v; old < job->served.v + job->served.n; old++) {
        if (!old->port.p || routes_lead_to_port(job->routes, old->port) || password_find(*own, old->port, named->path))
            continue;
        const struct api_route *successor = route_serving(job->routes, old->host, old->path);
        if (!successor || !str_eq(successor->port, named->port)) continue;

        struct api_route_password p = { .path = named->path,
                                        .secret = route_password_in(named, job->key->environment),
                                        .job = job->access->job,
                                        .port = old->port,
                                        .ended_by = job->access->job };
        (void)password_add(own, p);
    }
}

/* Those of the file replace all others, which guard the job until its deployment has replaced the old tasks. */
static void read_job_passwords(struct reading *x, struct file_job *job)
{
    struct password_list own = job_passwords(job->access);
    for (struct api_route_password *p = own.v; p < own.v + own.n; p++) {
        p->ended_by = job->access->job;
        for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
            if (!has_port_of(job, r, p) || r->path.n >= p->path.n || !will_serve(x, r, p->path)) continue;
            if (!may_end(x, job, r, p)) p->ended_by = NULL;
        }
    }

    /* A file that a queued release could not foresee ends nothing. */
    for (uint32_t i = 0; x->objection.p && i < own.n; i++) own.v[i].ended_by = NULL;

    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
        if (!names_password(job, r)) continue;
        name_password(x, &own, job, r, r->port);
        guard_earlier_ports(&own, job, r);
    }
    job->access->n_passwords = own.n;
    for (uint32_t i = 0; i < own.n; i++) x->has_changes |= own.v[i].ended_by != NULL;
}

/* A release may have been queued while another role or environment took the route. */
static bool has_say(const struct reading *x, const struct file_job *job, const struct api_route *route)
{
    const struct api_job_key *rival = route_rival(x->s, route, job->key);
    if (rival && !str_eq(rival->role, job->key->role)) return false;
    if (!x->file.application || x->file.deploys_whole_role) return true;

    const struct api_route_claim *loser = claim_of_loser(x->s, route, job->key);
    return !loser || is_earlier_owner(x->s, route, job->key, loser);
}

/* A login for staging must not lock production. */
static bool may_guard(struct reading *x, const struct file_job *job, const struct api_route *route)
{
    const struct api_route_claim *below = foreign_claim_below(x->s, route, job->key);
    if (!below || x->file.deploys_whole_role) return true;
    if (password_find(host_passwords(x->s, route->host, job->key->role), (struct str){ 0 }, route->path)) return true;

    object(x,
           arena_strf(x->a,
                      "The password of %s would also cover %s%.*s, which belongs to %s. That needs the permission "
                      "for the whole role.",
                      route_text(route, x->a), route->host.p, STR_ARG(below->path), job_key_text(below->job, x->a).p));
    return false;
}

static void read_host(struct reading *x, const struct file_job *job, struct str host)
{
    struct password_list all = host_passwords_edit(x->s, host, job->key->role, job->routes.n);
    for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++) {
        if (r->redirect.p || !str_eq(r->host, host) || !has_say(x, job, r)) continue;

        for (struct api_route_password *p = all.v; p < all.v + all.n; p++) {
            bool is_named = names_password(job, r) && str_eq(p->path, r->path);
            if (is_named || !will_serve(x, r, p->path) || !may_end(x, job, r, p)) continue;
            p->ended_by = (struct api_job_key *)job->key;
            x->has_changes = true;
        }
        if (names_password(job, r) && may_guard(x, job, r)) name_password(x, &all, job, r, (struct str){ 0 });
    }
    if (!x->is_dry) host_passwords_save(x->s, host, job->key->role, all);
}

static bool file_guards_host(const struct reading *x, struct str host)
{
    for (uint32_t i = 0; i < x->guarded.n; i++)
        if (str_eq(x->guarded.v[i].host, host)) return true;
    return false;
}

static bool is_guarded_host(const struct reading *x, const struct file_job *job, struct str host)
{
    return host_passwords(x->s, host, job->key->role).n || file_guards_host(x, host);
}

/* ---------------- the change ---------------- */

static void list_hosts(const struct reading *x, const struct file_job *job, struct route_list routes,
                       struct api_access_change *change)
{
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        if (is_guarded_host(x, job, r->host) && !strs_contain(change->hosts, change->n_hosts, r->host))
            change->hosts[change->n_hosts++] = r->host;
    }
}

/* A job that has nothing to do with passwords needs none. */
static void begin_change(const struct reading *x, struct file_job *job, struct str update_id)
{
    struct api_access_change *change = ARENA_NEW(x->a, struct api_access_change);
    *change =
        (struct api_access_change){ .application = (struct api_job_key *)x->file.application, .update_id = update_id };
    THRIFT_SET(change, hosts, ARENA_ARRAY(x->a, struct str, job->routes.n + job->served.n + 1));
    list_hosts(x, job, job->routes, change);
    list_hosts(x, job, job->served, change);

    struct api_job_access *access = job->access;
    access->change = change->n_hosts || access->n_passwords || access->n_open_routes ? change : NULL;
}

static void load_job(struct reading *x, struct file_job *job, const struct api_task_config *task)
{
    job->key = thrift_clone(&api_job_key_desc, task->job, x->a);
    job->routes = task_routes(task, x->a);

    /* A copy, because it points into records that are about to change. */
    const struct routed_job *present = routes_of_job(x->s, job->key);
    struct route_list served = present ? routes_as_served(x->s, present, x->a) : (struct route_list){ 0 };
    struct api_edge_job holder = { .has_routes = true, .routes = served.v, .n_routes = served.n };
    job->served = (struct route_list){ ((struct api_edge_job *)thrift_clone(&api_edge_job_desc, &holder, x->a))->routes,
                                       served.n };

    if (job->routes.n || job_access(x->s->store, job->key))
        job->access = job_access_edit(x->s, job->key, LIMIT_ROUTE_PASSWORDS);
}

static void load_file(struct reading *x)
{
    x->jobs = ARENA_ARRAY(x->a, struct file_job, x->file.n_jobs);
    uint32_t n_routes = 0;
    for (uint32_t i = 0; i < x->file.n_jobs; i++) {
        load_job(x, &x->jobs[i], x->file.jobs[i].description->task_config);
        n_routes += x->jobs[i].routes.n;
    }

    x->guarded.v = ARENA_ARRAY(x->a, struct api_route, n_routes + 1);
    for (const struct file_job *job = x->jobs; job < x->jobs + x->file.n_jobs; job++)
        for (const struct api_route *r = job->routes.v; r < job->routes.v + job->routes.n; r++)
            if (names_password(job, r)) x->guarded.v[x->guarded.n++] = *r;
}

static void read_file(struct reading *x, struct str update_id)
{
    /* This deployment replaces one that has not ended. */
    for (uint32_t i = 0; !x->is_dry && i < x->file.n_jobs; i++)
        passwords_cancel_change(x->s, x->file.jobs[i].description->task_config->job);
    load_file(x);

    /* Judge all jobs by the present passwords, before the first of those changes. */
    struct file_job *end = x->jobs + x->file.n_jobs;
    for (struct file_job *job = x->jobs; job < end; job++) {
        if (!job->access) continue;
        read_open_routes(x, job);
        read_job_passwords(x, job);
        begin_change(x, job, update_id);
    }

    for (struct file_job *job = x->jobs; job < end; job++) {
        if (job->access && !x->is_dry) job_access_save(x->s, job->access);
        for (uint32_t i = 0; i < job->routes.n; i++)
            if (is_guarded_host(x, job, job->routes.v[i].host) && is_first_of_host(job->routes, i))
                read_host(x, job, job->routes.v[i].host);
    }
}

/* ---------------- for commands ---------------- */

/* A file is judged against the table. Only a job that has had routes must wait for that. */
static bool table_knows(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (routes_are_ready(s) || !j) return true;

    const struct routed_job *job = routes_of_job(s, key);
    if (job && job->source.p) return true;
    return !j->record || !task_has_routes(record_job(s, j->record).task_config);
}

enum password_verdict passwords_admit(struct command *c, struct deployed_file file)
{
    for (uint32_t i = 0; i < file.n_jobs; i++) {
        if (table_knows(c->s, file.jobs[i].description->task_config->job)) continue;
        command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "The new leader is still reading the routes.");
        return PASSWORDS_REJECTED;
    }

    struct reading x = { .s = c->s, .a = &c->s->step.scratch, .file = file, .is_dry = true };
    read_file(&x, (struct str){ 0 });
    if (!x.objection.p) return x.has_changes ? PASSWORDS_CHANGE : PASSWORDS_STAY;
    REJECT(c, "%s", x.objection.p);
    return PASSWORDS_REJECTED;
}

void passwords_begin_release(struct sched *s, struct deployed_file file)
{
    assert(file.application);
    read_file(&(struct reading){ .s = s, .a = &s->step.scratch, .file = file }, (struct str){ 0 });
}

static struct deployed_file file_of_job(struct command *c, const struct api_task_config *task)
{
    struct api_deploy_request *request = ARENA_NEW(c->a, struct api_deploy_request);
    request->description = ARENA_NEW(c->a, struct api_job_configuration);
    request->description->task_config = (struct api_task_config *)task;
    return (struct deployed_file){ .jobs = request, .n_jobs = 1, .deploys_whole_role = c->deploys_whole_role };
}

bool passwords_admit_job(struct command *c, const struct api_task_config *task)
{
    return passwords_admit(c, file_of_job(c, task)) != PASSWORDS_REJECTED;
}

void passwords_begin_job(struct command *c, const struct api_task_config *task, const struct api_job_update_key *update)
{
    if (c->response->response_code != API_RESPONSE_CODE_OK || c->is_dry) return;
    struct reading x = { .s = c->s, .a = &c->s->step.scratch, .file = file_of_job(c, task) };
    read_file(&x, update ? arena_str(x.a, update->id) : (struct str){ 0 });
}
