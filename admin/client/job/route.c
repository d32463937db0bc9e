/* aurora route list */
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_routes.h"

static struct job_pattern pattern;

static const char *key_text(const struct api_job_key *key)
{
    return one_line(job_key_text(key, &client.arena));
}

static const char *note_of(const struct api_route_status *r)
{
    if (r->served_by) return textf("served by %s", key_text(r->served_by));
    if (r->route->redirect.p) return textf("redirects to %s", one_line(r->route->redirect));
    return "";
}

static const char *access_of(const struct api_route_status *r)
{
    if (r->route->redirect.p || !r->has_needs_password) return "-";
    return r->needs_password ? "password" : "public";
}

/* "until 2027-03-31", "pending", "failing". */
static const char *certificate_cell(const struct api_route_status *route)
{
    const struct api_certificate_status *c = route->certificate;
    if (!c) return "-";
    if (!c->has_expires_ms) return c->error.p ? "failing" : "pending";

    const char *remark = "";
    if (c->source == API_CERTIFICATE_SOURCE_OWN_CA) remark = ", own CA";
    if (c->error.p) remark = ", failing";
    return textf("until %.10s%s", time_text(c->expires_ms), remark);
}

/* Prints each host's last error, which is too long for a cell. */
static void warn_of_certificates(const struct api_routes_result *all)
{
    struct str last_host = { 0 };
    for (const struct api_route_status *r = all->routes; r < all->routes + all->n_routes; r++) {
        const struct api_certificate_status *c = r->certificate;
        if (!c || !c->error.p || str_eq(r->route->host, last_host)) continue;
        last_host = r->route->host;

        const char *next = "";
        if (c->has_next_order_ms) next = textf(" Next attempt: %s.", time_text(c->next_order_ms));
        warn("%s: %s%s", one_line(last_host), one_line(c->error), next);
    }
}

static void print_routes(const struct api_routes_result *all)
{
    struct table_out table = { 0 };
    table_row(&table, "HOST", "JOB", "AVAILABLE", "REQUESTS", "ERRORS", "TIME", "ACCESS", "CERTIFICATE", "NOTE", NULL);
    for (const struct api_route_status *r = all->routes; r < all->routes + all->n_routes; r++) {
        const char *host = one_line(str_c(route_text(r->route, &client.arena)));
        const char *available = textf("%d/%d", r->available, r->instances);
        struct api_traffic_figures f = r->traffic ? *r->traffic : (struct api_traffic_figures){ 0 };
        table_row(&table, host, key_text(r->job), available, count_text(r->traffic, f.requests),
                  count_text(r->traffic, f.errors), figure_text(f.has_response_ms, f.response_ms, 0, " ms"),
                  access_of(r), certificate_cell(r), note_of(r), NULL);
    }
    table_print(&table);
    warn_of_certificates(all);
}

static void print_edges(const struct api_routes_result *all)
{
    const char *names = "";
    for (uint32_t i = 0; i < all->n_edges; i++) {
        const struct api_edge_status *e = &all->edges[i];
        if (e->edge) names = textf("%s%s%s", names, i ? ", " : "", one_line(e->edge->name));
        if (e->problem.p) warn("%s", one_line(e->problem));
    }

    if (all->n_edges)
        say("Edges: %s", names);
    else if (all->n_routes)
        warn("No aurora-edge is running, so nothing serves these routes.");
}

static enum status list(struct cluster *c)
{
    struct api_routes_result *all = ARENA_NEW(&client.arena, struct api_routes_result);
    struct api_list_routes_args args = { .role = job_pattern_role(&pattern) };
    enum status st = rpc_fetch(c, API_METHOD_LIST_ROUTES, &args, &api_routes_result_desc, all);
    if (st) return st;

    uint32_t n = 0;
    for (uint32_t i = 0; i < all->n_routes; i++) {
        const struct api_route_status *row = &all->routes[i];
        if (row->route && job_key_valid(row->job) && job_pattern_fits(&pattern, row->job)) all->routes[n++] = *row;
    }
    all->n_routes = n;

    if (client.json) return print_json(&api_routes_result_desc, all);
    if (n)
        print_routes(all);
    else
        say("No routes.");
    print_edges(all);
    return STATUS_OK;
}

static const struct option list_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &pattern, "the jobs; by default, all"),
    OPTIONS_END,
};

const struct verb route_list = {
    .name = "list",
    .summary = "List host names, with the jobs that serve them",
    .description = "Requests, errors (5xx) and the response time are those of the whole job in the last five minutes. "
                   "ACCESS says whether visitors need a password now. It also names the edges, and warns of those that "
                   "are behind.",
    .options = list_options,
    .run_in = list,
};
