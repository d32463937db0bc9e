/* The field `routes`. core/thrift/task_routes.h has the rules that do not depend on the rest of the job. */
#include "core/jobspec/field.h"
#include "core/launch/task_secrets.h"

#include <ctype.h>
#include <math.h>

static const struct field timeout_field = { .name = "routes.timeout", .min = 0.001, .max = 86400 };
static const struct field hold_field = { .name = "routes.hold", .max = 600 };
static const struct field rate_field = { .name = "routes.rate", .min = 1, .max = ROUTE_MAX_RATE_PERIOD_SECS };
static const struct field password_field = { .name = "routes.password" };

/* ---- the rest of the job ---- */

/* `http`, or else the only port. Unset if there is neither. */
static struct str default_port(const struct api_task_config *task)
{
    if (task_config_has_port(task, STR("http"))) return STR("http");

    struct str only = { 0 };
    for (uint32_t i = 0; i < task->n_resources; i++) {
        if (!task->resources[i].named_port.p) continue;
        if (only.p) return (struct str){ 0 };
        only = task->resources[i].named_port;
    }
    return only;
}

static const char *error_in_job(const struct api_route *route, const struct api_task_config *task,
                                const struct api_command_task *command)
{
    if ((route->secret.p && !secret_name_valid(route->secret)) ||
        (route->password_secret.p && !secret_name_valid(route->password_secret)))
        return "the name of a secret must consist of letters, digits and \"_-.\" and not start with a dot";
    if (route->redirect.p) return NULL;

    if (!task_config_has_port(task, route->port)) return "\"port\" must be the name of one of \"ports\"";
    for (uint32_t i = 0; i < command->n_ports; i++)
        if (str_eq(command->ports[i].name, route->port) && str_eq(command->ports[i].protocol, STR("udp")))
            return "its port is UDP, but edges connect with TCP";
    return NULL;
}

bool check_routes(const struct api_task_config *task, struct jobspec_report *r)
{
    if (!task_has_routes(task)) return true;
    struct route_list routes;
    const char *error = routes_decode(task_option(task, OPTION_ROUTES), &routes, r->arena);
    if (error) return report_error(r, NULL, "metadata \"" OPTION_ROUTES "\": %s", error);
    if (!task->is_service) return report_error(r, NULL, "field \"routes\" requires a service, not a batch or cron job");

    struct api_command_task command = { 0 };
    bool runs_command = executor_runs_command(task->executor_config);
    if (runs_command &&
        command_task_read(executor_data(task->executor_config, r->arena), r->arena, &command, NULL) != 0)
        return true;

    bool gets_requests = false;
    for (uint32_t i = 0; i < routes.n; i++) {
        error = error_in_job(&routes.v[i], task, &command);
        if (error) return report_error(r, NULL, "route %s: %s", report_quote(r, routes.v[i].host), error);
        gets_requests |= !routes.v[i].redirect.p;
    }
    if (gets_requests && runs_command && !command.health_check)
        report_warning(r, NULL,
                       "the job has \"routes\" but no \"health\", so instances get requests before they are ready");
    return true;
}

/* ---- reading ---- */

/* Unset for NULL. */
static struct str read_text(struct draft *d, const struct field *f, const struct node *n)
{
    return n ? read_word(d, f, n) : (struct str){ 0 };
}

static struct str read_host(struct draft *d, const struct field *f, const struct node *n)
{
    struct str host = arena_str(d->arena, read_text(d, f, n));
    for (uint32_t i = 0; i < host.n; i++) ((char *)host.p)[i] = (char)tolower((unsigned char)host.p[i]);
    return host;
}

static void read_certificate(struct draft *d, const struct field *f, const struct node *n, struct api_route *route)
{
    if (!n || str_eq(n->string, STR("auto"))) return;
    if (str_eq(n->string, STR("none"))) {
        route->certificate = API_ROUTE_CERTIFICATE_NONE;
        return;
    }

    /* route_error() rejects any other value without quoting it, since it may be a key. */
    route->certificate = API_ROUTE_CERTIFICATE_SECRET;
    if (node_count(n) == 1) route->secret = read_text(d, f, given_field(n, "secret"));
}

static void read_password(struct draft *d, const struct node *n, struct api_route *route)
{
    static const char *const known[] = { "secret", "except", NULL };
    if (!n) return;

    /* Unlike other fields without a value, it does not count as absent: the site would be public. */
    if (n->kind == NODE_NULL) {
        (void)report_error(d->report, n,
                           "field \"routes.password\" has no value; write {\"secret\": \"name\"}, or none to make "
                           "the route public");
        return;
    }
    if (n->kind == NODE_STRING && str_eq(n->string, STR("none"))) {
        THRIFT_SET(route, is_open, true);
        return;
    }

    /* The message quotes no value, which may be a password. */
    const struct node *secret = n->kind == NODE_OBJECT ? given_field(n, "secret") : NULL;
    if (!secret) {
        (void)report_error(d->report, n, "field \"routes.password\" must be {\"secret\": \"name\"} or none");
        return;
    }
    report_unknown_fields(d, &password_field, n, known);
    route->password_secret = read_word(d, &password_field, secret);

    const struct node *except = given_field(n, "except");
    for (const struct node *item = except ? first_item(except) : NULL; item; item = next_item(except, item))
        *DRAFT_APPEND(d, route, open_environments) = read_word(d, &password_field, item);
}

/* route_error() rejects the zeros that a malformed value leaves. */
static void read_rate(struct draft *d, const struct node *n, struct api_route *route)
{
    if (!n) return;
    route->has_rate_requests = route->has_rate_period_secs = true;
    struct node period = *n;
    int64_t requests;
    if (n->kind != NODE_STRING || !text_parse_i64(str_cut(&period.string, '/'), &requests)) return;
    if (requests < 1 || requests > INT32_MAX || !period.string.n) return;

    /* "100/s" is "100/1s". */
    bool has_number = isdigit((unsigned char)period.string.p[0]);
    period.string = arena_strf(d->arena, "%s%.*s", has_number ? "" : "1", STR_ARG(period.string));
    struct scalar secs;
    if (!field_parse(d, &rate_field, &field_type_duration, &period, &secs) || floor(secs.number) < secs.number) return;
    route->rate_requests = (int32_t)requests;
    route->rate_period_secs = (int32_t)secs.number;
}

static struct api_route read_route(struct draft *d, const struct field *f, const struct node *n)
{
    static const char *const known[] = { "host", "path",        "port",     "redirect", "timeout",
                                         "hold", "certificate", "password", "rate",     NULL };
    if (n->kind == NODE_OBJECT) report_unknown_fields(d, f, n, known);

    struct api_route route = { .has_certificate = true };
    route.host = read_host(d, f, n->kind == NODE_STRING ? n : given_field(n, "host"));
    if (!route.host.p) report_error(d->report, n, "an entry of \"routes\" must be a host, or an object with \"host\"");

    route.path = read_text(d, f, given_field(n, "path"));
    if (!route.path.p) route.path = STR("/");
    if (route.path.n > 1 && route.path.p[route.path.n - 1] == '/') route.path.n--;

    route.redirect = read_host(d, f, given_field(n, "redirect"));
    route.port = read_text(d, f, given_field(n, "port"));
    if (!route.port.p && !route.redirect.p) route.port = default_port(d->task);
    read_certificate(d, f, given_field(n, "certificate"), &route);
    read_password(d, node_member(n, "password"), &route);
    read_rate(d, given_field(n, "rate"), &route);

    struct scalar secs;
    const struct node *timeout = given_field(n, "timeout");
    if (timeout && field_parse(d, &timeout_field, &field_type_duration, timeout, &secs))
        THRIFT_SET(&route, timeout_ms, (int32_t)llround(secs.number * 1000));
    const struct node *hold = given_field(n, "hold");
    if (hold && field_parse(d, &hold_field, &field_type_duration, hold, &secs))
        THRIFT_SET(&route, hold_ms, (int32_t)llround(secs.number * 1000));
    return route;
}

static void read_routes(struct draft *d, const struct field *f, const struct node *n)
{
    struct route_list routes = { ARENA_ARRAY(d->arena, struct api_route, LIMIT_JOB_ROUTES), 0 };
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        struct api_route route = read_route(d, f, item);
        if (d->report->error.text.p) return;

        const char *error = route_error(&route, routes);
        if (!error) error = error_in_job(&route, d->task, d->command);
        if (error) {
            report_error(d->report, item, "route %s: %s", report_quote(d->report, route.host), error);
            return;
        }
        routes.v[routes.n++] = route;
    }
    if (routes.n) draft_add_metadata(d, STR(OPTION_ROUTES), routes_encode(routes, d->arena));
    struct str details = route_details_encode(routes, d->arena);
    if (details.p) draft_add_metadata(d, STR(OPTION_ROUTE_DETAILS), details);
}

/* ---- writing ---- */

static void write_guard(const struct api_route *r, struct buf *out)
{
    if (r->has_rate_requests) {
        json_add_name(out, STR("rate"));
        buf_addf(out, "\"%d/%ds\"", r->rate_requests, r->rate_period_secs);
    }
    if (r->is_open) json_add_string_field(out, "password", STR("none"));
    if (!r->password_secret.p) return;

    json_begin_object_field(out, "password");
    json_add_string_field(out, "secret", r->password_secret);
    if (r->n_open_environments) {
        json_begin_array_field(out, "except");
        for (uint32_t i = 0; i < r->n_open_environments; i++) json_add_string_element(out, r->open_environments[i]);
        json_end_array(out);
    }
    json_end_object(out);
}

static void write_route(const struct api_route *r, struct str usual_port, struct buf *out)
{
    bool names_port = r->port.p && !str_eq(r->port, usual_port);
    bool has_details = r->path.n > 1 || names_port || r->redirect.p || r->has_timeout_ms || r->has_hold_ms;
    if (!has_details && !route_has_guard(r) && r->certificate == API_ROUTE_CERTIFICATE_AUTO) {
        json_add_string_element(out, r->host);
        return;
    }

    json_begin_object_element(out);
    json_add_string_field(out, "host", r->host);
    if (r->path.n > 1) json_add_string_field(out, "path", r->path);
    if (names_port) json_add_string_field(out, "port", r->port);
    if (r->redirect.p) json_add_string_field(out, "redirect", r->redirect);
    if (r->has_timeout_ms) {
        json_add_name(out, STR("timeout"));
        field_type_duration.format(&timeout_field, (struct scalar){ .number = r->timeout_ms / 1000.0 }, out);
    }
    if (r->has_hold_ms) {
        json_add_name(out, STR("hold"));
        field_type_duration.format(&hold_field, (struct scalar){ .number = r->hold_ms / 1000.0 }, out);
    }
    if (r->certificate == API_ROUTE_CERTIFICATE_NONE) json_add_string_field(out, "certificate", STR("none"));
    if (r->secret.p) {
        json_begin_object_field(out, "certificate");
        json_add_string_field(out, "secret", r->secret);
        json_end_object(out);
    }
    write_guard(r, out);
    json_end_object(out);
}

static void write_list(struct route_list routes, struct str usual_port, struct buf *out)
{
    if (!routes.n) return;
    buf_addc(out, '[');
    for (uint32_t i = 0; i < routes.n; i++) write_route(&routes.v[i], usual_port, out);
    json_end_array(out);
}

static void write_routes(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    struct arena a = { 0 };
    write_list(task_routes(d->task, &a), default_port(d->task), out);
    arena_release(&a);
}

/* For field_decode_metadata(), which does not have the job. */
static void format_routes(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    struct arena a = { 0 };
    struct route_list routes;
    (void)routes_decode(value.text, &routes, &a);
    write_list(routes, (struct str){ 0 }, out);
    arena_release(&a);
}

const struct field_type field_type_routes = { "a list of hosts", .format = format_routes, .from_json = read_routes,
                                              .to_json = write_routes };
