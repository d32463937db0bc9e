/* The routes of a job, as its config stores them, and the rules that each must meet. */
#ifndef AURORA_CORE_THRIFT_TASK_ROUTES_H
#define AURORA_CORE_THRIFT_TASK_ROUTES_H

#include "core/base/arena.h"
#include "core/thrift/job_options.h"

/* In TaskConfig.metadata: a JSON list of Route, in the order of the file. */
#define OPTION_ROUTES "aurora.routes"
/* The host, path, holdMs and isOpen of the routes with `hold` or `password: none`, in the same form. They are stored
 * apart, because earlier releases drop all routes of a job if one has a field that they do not know, and here only that
 * entry. */
#define OPTION_ROUTE_DETAILS "aurora.route_holds"
/* "true" if the file of a job with routes sets `shutdown_delay` to the value that it would have by default. */
#define OPTION_DELAY_IS_CHOSEN "aurora.shutdown_delay_is_chosen"

enum { ROUTES_SHUTDOWN_DELAY_MS = 10 * 1000 }; /* that default */
enum { ROUTE_MAX_RATE_PERIOD_SECS = 3600 };

struct route_list {
    struct api_route *v;
    uint32_t n;
};

/* `task` may be NULL. */
static inline bool task_has_routes(const struct api_task_config *task)
{
    return task_option(task, OPTION_ROUTES).p != NULL;
}
/* Copies. There are none unless all are valid: an older leader stores any metadata. `task` may be NULL. */
struct route_list task_routes(const struct api_task_config *task, struct arena *a);
/* The same from the value of OPTION_ROUTES, and so without details. Returns NULL, or what is wrong with it. */
const char *routes_decode(struct str stored, struct route_list *ret, struct arena *a);
/* The values of OPTION_ROUTES and OPTION_ROUTE_DETAILS; unset if no route belongs into one. */
struct str routes_encode(struct route_list routes, struct arena *a);
struct str route_details_encode(struct route_list routes, struct arena *a);

/* Whether the task has the shutdown delay that its routes bring, and not one that a user has set. */
bool task_has_default_delay(const struct api_task_config *task);
/* Whether the entry is OPTION_ROUTE_DETAILS or OPTION_DELAY_IS_CHOSEN, which have no job field of their own. */
bool metadata_is_route_detail(const struct api_metadata *m);

/* Returns NULL, or why the route cannot follow the earlier ones of its job. */
const char *route_error(const struct api_route *route, struct route_list earlier);
/* The part of that which also applies to the earlier jobs of a file. */
const char *route_conflict(const struct api_route *route, struct route_list earlier);
/* NULL if the list has none with this host and path. */
const struct api_route *route_find(struct route_list routes, struct str host, struct str path);
bool routes_lead_to_port(struct route_list routes, struct str port);
/* Whether a route with the path `prefix` matches all requests for `path`. */
bool path_covers(struct str prefix, struct str path);
/* The route that gets the requests for this host and path, if the list is all that there is. NULL: none does. */
const struct api_route *route_serving(struct route_list routes, struct str host, struct str path);
bool routes_agree_on_certificate(const struct api_route *a, const struct api_route *b);
/* The secret that the route names for this environment; unset: none. */
struct str route_password_in(const struct api_route *route, struct str environment);
/* Whether it has `password: none`, or this environment in `except`. */
bool route_is_declared_open(const struct api_route *route, struct str environment);
/* "example.com" or "example.com/shop" */
const char *route_text(const struct api_route *route, struct arena *a);

/* Whether it has `password` or `rate`. */
static inline bool route_has_guard(const struct api_route *route)
{
    return route->password_secret.p || route->is_open || route->has_rate_requests;
}

static inline bool route_is_wildcard(const struct api_route *route)
{
    return str_has_prefix(route->host, "*.");
}

#endif
