/* getEdgeState: the feed of the jobs with routes. */
#include "core/platform/network/edges/edges_impl.h"

#include "core/tasks/availability.h"
#include "core/tasks/flapping.h"
#include "core/tasks/kills.h"
#include "core/tasks/unreachable.h"

enum {
    PAGE_ROWS = 500, /* jobs, routes and tasks; only the last job of a page may exceed it */
    BRIEF_PENALTY_MS = 5 * 1000,
};

/* ---------------- one job ---------------- */

/* The names of the ports that the routes lead to, and what the tasks of one config call them. */
struct port_names {
    struct str wanted[LIMIT_JOB_ROUTES], own[LIMIT_JOB_ROUTES];
    uint32_t n;
    struct route_list routes; /* as they are served */
    bool has_password;        /* any of those */
    const struct config *config;
};

static void want_port(struct port_names *names, const struct api_route *route)
{
    names->routes.v[names->routes.n++] = *route;
    names->has_password |= route->password_secret.p != NULL;
    if (!route->port.p || names->n == LIMIT_JOB_ROUTES) return;
    if (!strs_contain(names->wanted, names->n, route->port)) names->wanted[names->n++] = route->port;
}

static int32_t port_number(const struct task *t, struct str name)
{
    for (uint32_t i = 0; i < t->n_ports; i++)
        if (str_eq(t->ports[i].name, name)) return t->ports[i].port;
    return 0;
}

/* The port that the task's own routes have in place of the wanted one; unset: they have none. A public route decides
 * first, so that its visitors get only what was public in that version too. */
static struct str earlier_name(const struct port_names *names, struct str wanted, struct route_list own)
{
    struct str name = { 0 };
    for (const struct api_route *r = names->routes.v; r < names->routes.v + names->routes.n; r++) {
        const struct api_route *earlier = str_eq(r->port, wanted) ? route_serving(own, r->host, r->path) : NULL;
        if (!earlier || !earlier->port.p) continue;
        if (!r->password_secret.p) return earlier->port;
        if (!name.p) name = earlier->port;
    }
    return name;
}

/* If an update renames the port of a route, the old tasks go on serving it under their own name for it. They also do if
 * the job has passwords, since the name may stand for a guarded port in their version. */
static void find_own_names(struct sched *s, struct port_names *names, const struct task *t)
{
    struct route_list own = { 0 };
    names->config = t->config;
    for (uint32_t i = 0; i < names->n; i++) {
        names->own[i] = names->wanted[i];
        if (port_number(t, names->wanted[i]) && !names->has_password) continue;
        if (!own.n) own = task_routes(t->config->api, &s->step.scratch);
        struct str earlier = earlier_name(names, names->wanted[i], own);
        if (earlier.p) names->own[i] = earlier;
    }
}

static struct api_job_endpoint describe_endpoint(const struct task *t, const struct port_names *names, struct arena *a)
{
    struct api_job_endpoint e = { .task_id = arena_str(a, t->id), .host = arena_str(a, t->slave_host) };
    THRIFT_SET(&e, instance_id, t->instance_id);
    THRIFT_SET(&e, ports, ARENA_ARRAY(a, int32_t, names->n));
    e.ports_keys = ARENA_ARRAY(a, struct str, names->n);
    for (uint32_t i = 0; i < names->n; i++) {
        int32_t number = port_number(t, names->own[i]);
        if (!number) continue;
        e.ports_keys[e.n_ports] = names->wanted[i];
        e.ports[e.n_ports++] = number;
    }
    return e;
}

/* Whether the task, or the one that replaces it, should soon be available. */
static bool is_on_its_way(struct sched *s, const struct task *t)
{
    /* A task that keeps crashing is not worth waiting for, unless its update can still be rolled back. */
    if (t->status == API_SCHEDULE_STATUS_THROTTLED)
        return store_job_of(t)->active_update || throttle_ms(s, t) <= BRIEF_PENALTY_MS;
    return status_in(t->status, TASKS_STOPPING | ST(PENDING) | ST(ASSIGNED) | ST(STARTING));
}

static bool is_getting_instance(struct sched *s, const struct job *j)
{
    if (!j->record || j->record->goal != API_JOB_GOAL_RUNNING) return false;
    if (!j->record->instances && !job_follows_agents(j) && !j->active_update) return false;

    /* An update has no task between the end of an old one and the creation of the next. */
    uint32_t left = j->n_tasks - j->n_terminal;
    if (!left) return j->active_update != NULL;

    for (const struct task *t = NULL; left && (t = store_job_previous(j, t)); left--)
        if (is_on_its_way(s, t)) return true;
    return false;
}

/* The edges report when such a task is idle. While it keeps visitors waiting, their `hold` does not run out. */
static bool is_completing_requests(struct sched *s, const struct task *t)
{
    if (departure_awaits_edges(s, t)) return true;
    return status_in(t->status, TASKS_STOPPING) && !job_running_healthy(store_job_of(t)) && kill_delay_left_ms(s, t);
}

static struct api_route route_for_edges(struct api_route route)
{
    if (!route.password_secret.p) return route;

    route.protected_port = route.port;
    route.port = (struct str){ 0 };
    return route;
}

/* Returns the number of rows that it has looked at. */
static uint32_t describe_job(struct command *c, const struct routed_job *job, struct api_edge_job *out)
{
    struct route_list served = routes_as_served(c->s, job, &c->s->step.scratch);
    struct port_names names = { .routes.v = ARENA_ARRAY(&c->s->step.scratch, struct api_route, served.n + 1) };
    out->job = arena_str(c->a, job->entry.by_name.key);
    THRIFT_SET(out, routes, ARENA_ARRAY(c->a, struct api_route, served.n));
    for (uint32_t i = 0; i < served.n; i++) {
        if (route_rival(c->s, &served.v[i], job->key)) continue;
        const struct api_route *copy = thrift_clone(&api_route_desc, &served.v[i], c->a);
        out->routes[out->n_routes++] = route_for_edges(*copy);
        want_port(&names, copy);
    }

    /* Tasks that are reported lost in a mass failure stay listed. An edge finds out by itself which of them respond. */
    const struct job *j = names.n ? store_job(c->s->store, job->key) : NULL;
    uint32_t n_active = j ? j->n_tasks - j->n_terminal : 0;
    THRIFT_SET(out, endpoints, ARENA_ARRAY(c->a, struct api_job_endpoint, n_active));
    out->stopping_tasks = ARENA_ARRAY(c->a, struct str, n_active);
    for (const struct task *t = NULL; j && (t = store_job_previous(j, t));) {
        if (is_completing_requests(c->s, t)) out->stopping_tasks[out->n_stopping_tasks++] = arena_str(c->a, t->id);
        if (!task_runs_healthy(t) && !task_keeps_name(t)) continue;
        if (t->config != names.config) find_own_names(c->s, &names, t);
        out->endpoints[out->n_endpoints++] = describe_endpoint(t, &names, c->a);
    }
    out->has_stopping_tasks = out->n_stopping_tasks > 0;
    if (j && !out->n_endpoints && is_getting_instance(c->s, j)) THRIFT_SET(out, is_starting, true);
    return 1 + served.n + n_active;
}

/* ---------------- the call ---------------- */

static void respond(struct command *c, struct feed_page *page)
{
    struct api_edge_state *state = command_result(c)->edge_state = ARENA_NEW(c->a, struct api_edge_state);
    THRIFT_SET(state, jobs, ARENA_ARRAY(c->a, struct api_edge_job, page->next ? PAGE_ROWS : 0));
    for (uint32_t rows = 0; page->next && rows < PAGE_ROWS;)
        rows += describe_job(c, (const struct routed_job *)feed_page_take(page), &state->jobs[state->n_jobs++]);

    THRIFT_SET(state, is_reset, page->is_reset);
    THRIFT_SET(state, more, page->next != NULL);
    state->cursor = feed_page_cursor(page, c->a);
    THRIFT_SET(state, takes_unreached_tasks, true);
    THRIFT_SET(state, takes_full_at, true);
    state->certificates_mark =
        arena_strf(c->a, "%lld-%lld", (long long)page->feed->epoch, (long long)routes_certificates_version(c->s));
    state->framework_id = arena_strf(c->a, "%.*s", STR_ARG(store_framework_id(c->s->store)));
}

/* An edge that restarts has two calls for a while. */
static const struct feed_method edge_state = { respond, 2 * LIMIT_EDGES };

void edges_wake_calls(struct sched *s)
{
    feed_wake_calls(s, routes_feed(s));
}

bool edges_table_is_ready(struct command *c)
{
    return routes_are_ready(c->s) || command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT,
                                                  "The new leader has yet to register with Mesos and read its routes.");
}

void cmd_get_edge_state(struct command *c)
{
    const struct api_edge_request *request = ((const struct api_get_edge_state_args *)c->args)->request;
    if (!command_ready(c) || !edges_note_call(c, request) || !edges_table_is_ready(c)) return;
    feed_serve(c, routes_feed(c->s), &edge_state, request->cursor, request->wait_ms);
}
