/* What a project has published, and the routes that --host makes of it. The import reads no settings of a proxy. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_ROUTES_H
#define AURORA_ADMIN_CLIENT_COMPOSE_ROUTES_H

#include "admin/client/compose/ports.h"

/* One --host. */
struct host_option {
    struct str service; /* empty: not named */
    uint16_t port;      /* 0: not named */
    struct str host, path;
};

/* ---- routes.c ---- */

/* Returns NULL, or what is wrong with the text. */
const char *host_option_parse(const char *text, struct host_option *ret);
/* Writes `ports` and `routes` of all jobs. */
void translate_routes(struct project *p);

/* ---- labels.c ---- */

/* Whether a proxy that asks Docker would read the label. */
bool is_routing_label(const struct item *label);
/* A map of such labels of the service, and of its variables for nginx-proxy, with names in lower case. */
struct item *routing_labels(const struct service *s);
/* The port of the container that one of those names, or 0. */
uint16_t port_of_label(const struct item *label);
/* Whether they ask a proxy to send it requests over HTTP. */
bool is_routed_by_labels(const struct service *s);
/* Says what the labels did, and which --host takes their place. The service's routes must have been written. */
void note_routing_labels(struct project *p, const struct service *s);

/* ---- proxies.c ---- */

/* Removes the services that only work through Docker's socket, or only get certificates. */
void leave_out_docker_clients(struct project *p);
/* Says what the route to this service means for the project's own proxy. */
void note_own_proxy(struct project *p, const struct service *routed);

#endif
