/* listRoutes */
#include "core/platform/network/edges/edges_impl.h"

#include "core/platform/network/certificates/certificates.h"
#include "core/sched/read.h"
#include "core/tasks/availability.h"
#include "core/tasks/unconfirmed.h"
#include "core/platform/network/traffic/traffic.h"

#include <stdlib.h>

enum { ROUTE_COST = 5 }; /* in the rows of LIMIT_READ_ROWS */

struct route_row {
    struct api_route_status status;
    struct route_row *next;
};

struct listing {
    struct api_routes_result result;
    struct route_row *rows;
};

struct routes_read {
    struct batched_read read; /* first member */
    struct str role;          /* unset: all */
    struct listing *listing;
};

static struct api_route_status describe_route(struct sched *s, const struct routed_job *job,
                                              const struct api_route *route, struct arena *a)
{
    struct api_route_status status = { .route = thrift_clone(&api_route_desc, route, a),
                                       .job = thrift_clone(&api_job_key_desc, job->key, a),
                                       .url = route_url(s, route, a) };

    THRIFT_SET(&status, needs_password, route->password_secret.p != NULL);

    /* Show the route's own choice too. A path that only a stored password sets apart has none. */
    const struct api_route *own = route_find(job->routes, route->host, route->path);
    if (own) status.route = thrift_clone(&api_route_desc, own, a);

    /* Every user may read this, and the name of a secret is part of the job's private config. */
    status.route->secret = status.route->password_secret = (struct str){ 0 };

    const struct job *j = store_job(s->store, job->key);
    bool is_running = j && j->record && j->record->goal == API_JOB_GOAL_RUNNING;
    THRIFT_SET(&status, available, j && !job_is_unconfirmed(s, j) ? (int32_t)job_running_healthy(j) : 0);
    THRIFT_SET(&status, instances, is_running ? j->record->instances : 0);
    if (is_running && job_follows_agents(j)) status.instances = (int32_t)job_present(j);

    const struct api_job_key *rival = route_rival(s, route, job->key);
    if (rival) status.served_by = thrift_clone(&api_job_key_desc, rival, a);
    const struct api_job_key *loser = route_takes_from(s, route, job->key);
    if (loser) status.takes_from = thrift_clone(&api_job_key_desc, loser, a);
    if (j && !rival && !route->redirect.p) status.traffic = traffic_recent(s, j->text, a);
    if (route->certificate != API_ROUTE_CERTIFICATE_NONE) status.certificate = certificate_status(s, route->host, a);
    return status;
}

static void add_job(struct sched *s, struct routes_read *x, const struct routed_job *job)
{
    if (x->role.p && !str_eq(x->role, job->key->role)) return;
    struct route_list served = routes_as_served(s, job, &s->step.scratch);
    for (uint32_t i = 0; i < served.n; i++) {
        struct route_row *row = ARENA_NEW(&x->read.arena, struct route_row);
        *row = (struct route_row){ describe_route(s, job, &served.v[i], &x->read.arena), x->listing->rows };
        x->listing->rows = row;
        x->listing->result.n_routes++;
    }
}

static bool add_next_jobs(struct sched *s, struct batched_read *r)
{
    for (uint32_t rows = 0; r->cursor.at && rows < LIMIT_READ_ROWS;) {
        const struct routed_job *job = routes_next_job(&r->cursor);
        add_job(s, (struct routes_read *)r, job);
        rows += 1 + job->routes.n * ROUTE_COST;
    }
    return r->cursor.at;
}

static int compare_routes(const void *a, const void *b)
{
    const struct api_route_status *x = a, *y = b;
    int order = str_cmp(x->route->host, y->route->host);
    if (!order) order = str_cmp(x->route->path, y->route->path);
    return order ? order : thrift_compare(&api_job_key_desc, x->job, y->job);
}

static uint32_t sort_rows(void *arg, struct answer_tasks *unused, struct arena *a)
{
    (void)unused;
    struct listing *listing = arg;
    struct api_routes_result *r = &listing->result;
    THRIFT_SET(r, routes, ARENA_ARRAY(a, struct api_route_status, r->n_routes));
    uint32_t n = 0;
    for (const struct route_row *row = listing->rows; row; row = row->next) r->routes[n++] = row->status;
    if (n) qsort(r->routes, n, sizeof(*r->routes), compare_routes);
    return n;
}

static void finish_listing(struct command *c, struct batched_read *r)
{
    struct listing *listing = ((struct routes_read *)r)->listing;
    edges_describe(c->s, &listing->result, c->a);
    if (listing->result.n_routes > LIMIT_READ_ROWS)
        read_is_large(c, listing->result.n_routes * sizeof(struct api_route_status));
    command_result(c)->routes_result = &listing->result;
    read_complete(c, sort_rows, listing, false);
}

void cmd_list_routes(struct command *c)
{
    static const struct batched_read_kind kind = { add_next_jobs, finish_listing };
    const struct api_list_routes_args *args = c->args;
    if ((args->job && !command_key_ok(c, args->job)) || !command_ready(c) || !edges_table_is_ready(c)) return;

    struct routes_read *x = xcalloc(1, sizeof(*x));
    x->listing = ARENA_NEW(&x->read.arena, struct listing);
    x->role = arena_str(&x->read.arena, args->role);
    if (!args->job)
        routes_walk(c->s, &x->read.cursor);
    else if (routes_has_job(c->s, args->job))
        add_job(c->s, x, routes_of_job(c->s, args->job));
    batched_read_start(c, &x->read, &kind);
}
