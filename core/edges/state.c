/* getEdgeState: the jobs that have changed since an edge's cursor, a page at a time. Without any, the call waits. */
#include "core/edges/edges_impl.h"

#include "core/base/text.h"
#include "core/sched/long_command.h"
#include "core/tasks/availability.h"
#include "core/tasks/flapping.h"
#include "core/tasks/kills.h"
#include "core/tasks/unreachable.h"

enum {
    MAX_WAIT_MS = 20 * 1000,
    PAGE_ROWS = 500, /* jobs, routes and tasks; only the last job of a page may exceed it */
    BRIEF_PENALTY_MS = 5 * 1000,
};

/* "EPOCH-VERSION-BEGAN" in the RPC. */
struct position {
    int64_t epoch;
    int64_t version; /* the edge has all changes up to it */
    int64_t began;   /* the table's version at the edge's last reset; it needs no earlier removal */
};

struct edge_call {
    struct long_command command; /* first member */
    struct position from;
    struct sched_timer patience;
};

static struct position read_cursor(struct str text)
{
    struct position p;
    bool is_valid = text_parse_i64(str_cut(&text, '-'), &p.epoch) && text_parse_i64(str_cut(&text, '-'), &p.version) &&
                    text_parse_i64(text, &p.began);
    return is_valid ? p : (struct position){ 0 };
}

static bool can_continue(const struct sched *s, struct position p)
{
    int64_t forgotten = (int64_t)routes_forgotten_version(s);
    if (p.epoch != s->edges->epoch || p.version > (int64_t)routes_version(s)) return false;
    return p.version >= forgotten || p.began >= forgotten;
}

/* ---------------- one job ---------------- */

/* The names of the ports that the routes lead to, and what the tasks of one config call them. */
struct port_names {
    struct str wanted[LIMIT_JOB_ROUTES], own[LIMIT_JOB_ROUTES];
    const struct api_route *routes[LIMIT_JOB_ROUTES]; /* one for each */
    uint32_t n;
    const struct config *config;
};

static void want_port(struct port_names *names, const struct api_route *route)
{
    if (!route->port.p || names->n == LIMIT_JOB_ROUTES) return;
    for (uint32_t i = 0; i < names->n; i++)
        if (str_eq(names->wanted[i], route->port)) return;
    names->routes[names->n] = route;
    names->wanted[names->n++] = route->port;
}

static int32_t port_number(const struct task *t, struct str name)
{
    for (uint32_t i = 0; i < t->n_ports; i++)
        if (str_eq(t->ports[i].name, name)) return t->ports[i].port;
    return 0;
}

/* If an update renames the port of a route, the old tasks go on serving it under their own name for it. */
static void find_own_names(struct sched *s, struct port_names *names, const struct task *t)
{
    struct route_list own = { 0 };
    names->config = t->config;
    for (uint32_t i = 0; i < names->n; i++) {
        names->own[i] = names->wanted[i];
        if (port_number(t, names->wanted[i])) continue;
        if (!own.n) own = task_routes(t->config->api, &s->step.scratch);
        const struct api_route *route = route_find(own, names->routes[i]->host, names->routes[i]->path);
        if (route) names->own[i] = route->port;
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

/* An edge gets the password only where it applies. */
static struct api_route route_for_edges(struct api_route route, struct str environment)
{
    route.password_secret = route_password_in(&route, environment);
    route.has_open_environments = false;
    route.n_open_environments = 0;
    if (!route.password_secret.p) return route;

    route.protected_port = route.port;
    route.port = (struct str){ 0 };
    return route;
}

/* Returns the number of rows that it has looked at. */
static uint32_t describe_job(struct command *c, const struct routed_job *job, struct api_edge_job *out)
{
    struct port_names names = { 0 };
    out->job = arena_str(c->a, job->by_text.key);
    THRIFT_SET(out, routes, ARENA_ARRAY(c->a, struct api_route, job->routes.n));
    for (uint32_t i = 0; i < job->routes.n; i++) {
        if (route_rival(c->s, &job->routes.v[i], job->key)) continue;
        const struct api_route *copy = thrift_clone(&api_route_desc, &job->routes.v[i], c->a);
        out->routes[out->n_routes++] = route_for_edges(*copy, job->key->environment);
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
    return 1 + job->routes.n + n_active;
}

/* ---------------- the call ---------------- */

static void respond(struct command *c, struct long_command *l)
{
    struct position p = ((struct edge_call *)l)->from;
    int64_t newest = (int64_t)routes_version(c->s);
    struct api_edge_state *state = command_result(c)->edge_state = ARENA_NEW(c->a, struct api_edge_state);
    THRIFT_SET(state, is_reset, !can_continue(c->s, p));
    if (state->is_reset) p = (struct position){ .epoch = c->s->edges->epoch, .began = newest };

    const struct routed_job *job = routes_changed_since(c->s, (uint64_t)p.version);
    THRIFT_SET(state, jobs, ARENA_ARRAY(c->a, struct api_edge_job, job ? PAGE_ROWS : 0));
    for (uint32_t rows = 0; job && rows < PAGE_ROWS; job = (const struct routed_job *)job->by_text.next) {
        rows += describe_job(c, job, &state->jobs[state->n_jobs++]);
        p.version = (int64_t)job->version;
    }

    THRIFT_SET(state, takes_stray_errors, true);
    THRIFT_SET(state, takes_unreachable_ports, true);
    THRIFT_SET(state, more, job != NULL);
    if (!state->more) p.version = newest;
    state->certificates_mark =
        arena_strf(c->a, "%lld-%lld", (long long)p.epoch, (long long)routes_certificates_version(c->s));
    state->framework_id = arena_strf(c->a, "%.*s", STR_ARG(store_framework_id(c->s->store)));
    state->cursor = arena_strf(c->a, "%lld-%lld-%lld", (long long)p.epoch, (long long)p.version, (long long)p.began);
}

static enum slice await_change(struct sched *s, struct long_command *l)
{
    const struct edge_call *call = (struct edge_call *)l;
    bool has_news = !can_continue(s, call->from) || call->from.version < (int64_t)routes_version(s);
    return has_news || !sched_timer_is_set(&call->patience) ? SLICE_LAST : SLICE_WAITS;
}

static void on_patience_end(struct sched *s, struct sched_timer *t)
{
    (void)s;
    long_command_wake(&container_of(t, struct edge_call, patience)->command);
}

static void release_call(struct sched *s, struct long_command *l)
{
    sched_timer_cancel(s, &((struct edge_call *)l)->patience);
    free(l);
}

static const struct long_command_kind edge_call_kind = { await_change, respond, release_call };

void edges_wake_calls(struct sched *s)
{
    if (s->edges->woken_version == routes_version(s)) return;
    s->edges->woken_version = routes_version(s);
    for (struct long_command *l = s->long_commands; l; l = l->next)
        if (l->kind == &edge_call_kind) long_command_wake(l);
}

/* Waiting calls must leave room for other long commands. An edge that restarts has two for a while. */
static bool may_wait(const struct sched *s)
{
    uint32_t n = 0;
    for (const struct long_command *l = s->long_commands; l; l = l->next) n += l->kind == &edge_call_kind;
    return n < 2 * LIMIT_EDGES;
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
    if (!c->s->edges->epoch) c->s->edges->epoch = c->s->wall_ms + (int64_t)rng_below(&c->s->rng, INT64_MAX / 2);

    struct edge_call *call = xcalloc(1, sizeof(*call));
    call->from = read_cursor(request->cursor.p ? request->cursor : STR(""));
    int32_t wait_ms = request->wait_ms < MAX_WAIT_MS ? request->wait_ms : MAX_WAIT_MS;
    if (wait_ms > 0 && may_wait(c->s))
        sched_timer_set(c->s, &call->patience, TIMER_NEEDS_NOTHING, wait_ms, on_patience_end);
    long_command_start(c, &call->command, &edge_call_kind);
}
