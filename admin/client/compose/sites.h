/* A site is a host and path under which a project publishes a service. The readers find them in the settings of
 * proxies, proxies.c decides which proxies stay, and routes.c makes routes of the sites.
 *
 * A guard names the settings on the way to a site that are not known to be harmless. It withholds the route. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_SITES_H
#define AURORA_ADMIN_CLIENT_COMPOSE_SITES_H

#include "admin/client/compose/ports.h"

struct site {
    const struct item *at;
    struct service *service;
    struct str host;         /* empty: any, or one that no route can have */
    struct str written_host; /* by site_add(); empty if it stands for any host */
    const char *guard;       /* besides that of its service; NULL: none */
    bool is_replaced;        /* --host stands for its host */
    bool is_accepted;        /* --host names its service, so the route is written in spite of the guard */
    bool is_from_file;       /* of a proxy, and not from labels or variables */
    struct str path;
    uint16_t port;            /* of the container; 0: not named */
    bool is_exact_path;       /* Traefik's Path() */
    struct item *middlewares; /* the names of those that only Traefik can apply; may be NULL */
    struct site *next;
};

/* What the configuration of Caddy or nginx says. */
struct proxy_settings {
    const struct item *at;
    const struct port_list *published; /* NULL: its own ports are not the way in */
    struct site *sites;                /* those that it forwards to services */
    struct item hosts;                 /* a map with the names that it serves, each with its guard as the text */
    const char *guard;                 /* of all hosts */
    struct str extra;                  /* the first directive that does more than forward; unset: none */
    bool needs_certificate;            /* it serves HTTPS itself */
    bool sends_own_scheme;             /* in X-Forwarded-Proto */
    bool chooses_by_host;              /* it has several sites */
    uint16_t port;                     /* of plain HTTP; 0: not known */
    struct str plain_text; /* a Caddyfile that serves the same over plain HTTP; unset: no change is needed */
};

/* What the options of Traefik say. Its users take NULL for one that is not in the project. */
struct traefik {
    struct item public_entry_points; /* a map */
    bool requires_enable;            /* it ignores a service without traefik.enable */
    const char *guard;               /* of all hosts */
};

/* One --host. */
struct host_option {
    struct str service; /* empty: the web service */
    uint16_t port;
    struct str host, path;
};

/* ---- sites.c ---- */

/* Appends a copy, with its host and path in the form of a route. A path that no route can have is unset. */
struct site *site_add(struct project *p, struct site **list, struct site site);
/* Adds a setting to a guard, which may be NULL. */
void guard_add(const char **guard, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* For a note: a short guard as it is, and of a long one the setting that matters most. */
const char *guard_summary(const char *guard);
/* Guards the host for all services. An empty one stands for all hosts. */
void barrier_add(struct project *p, const struct item *at, struct str host, const char *guard);
/* Records that the proxy serves the host. The guard may be NULL. */
void proxy_add_host(struct proxy_settings *settings, struct str host, const char *guard);
/* The same for a host on a port that port_is_public() denies. */
void proxy_add_private_host(struct proxy_settings *settings, struct str host, uint16_t port);
/* Whether every visitor could connect to this port of a proxy. */
bool port_is_public(const struct port_list *published, uint16_t container);
/* Why a route cannot have the host, or NULL. */
const char *host_problem(struct str host);
/* Sets the service and the port from "http://app:8000" or "app". False if that is no service of the project. */
bool site_set_upstream(const struct project *p, struct site *site, struct str address);
bool service_has_site(const struct project *p, const struct service *s);
/* Whether one of its sites has a guard. */
bool service_is_guarded(const struct project *p, const struct service *s);
/* Whether the edge sets or passes on this header of a request, so that no other proxy must. */
bool is_forwarding_header(struct str name);
/* Whether a CA can issue a certificate for the host. */
bool host_is_certifiable(struct str host);
/* Returns NULL, or what is wrong with the text. */
const char *host_option_parse(const char *text, struct host_option *ret);

/* ---- the readers ---- */

/* traefik_labels.c: the service's labels and those of its `deploy`, as a map with names in lower case. */
struct item *labels_of(struct project *p, const struct service *s);
/* Adds those that the service defines to p->middlewares, since any router may use them. */
void collect_middlewares(struct project *p, const struct service *s);
void read_traefik_labels(struct project *p, struct service *s, const struct traefik *traefik);
/* traefik_options.c: `s` is the project's Traefik. */
struct traefik *read_traefik_options(struct project *p, struct service *s);
/* Guards the service unless each entry point in the label is public. */
void check_entry_points(const struct traefik *traefik, struct service *s, const struct item *label);
/* caddy.c */
void read_caddy_labels(struct project *p, struct service *s);
/* The guard of all hosts of a caddy-docker-proxy, or NULL. */
const char *caddy_proxy_guard(struct project *p, const struct service *s);
void read_caddyfile(struct project *p, const struct service *s, struct str text, struct proxy_settings *out);
/* nginx.c; the first needs the service's variables. */
void read_virtual_hosts(struct project *p, struct service *s);
/* The guard of all hosts of an nginx-proxy, or NULL. */
const char *nginx_proxy_guard(struct project *p, const struct service *s);
void read_nginx_file(struct project *p, struct str text, struct proxy_settings *out);

/* ---- traefik_job.c ---- */

/* Makes Traefik the `front` of the services whose middlewares it can apply without Docker. False if there are none. */
bool keep_traefik(struct project *p, struct service *traefik);
/* Gives it its routers in a file, once the ports of all services are known. */
void configure_traefik(struct project *p, struct service *traefik);

/* ---- proxies.c ---- */

/* Sets p->sites, and removes the services whose work the edge does. */
void replace_proxies(struct project *p);

/* ---- routes.c ---- */

/* Writes `ports` and `routes` of all jobs. */
void translate_routes(struct project *p);
/* The site's port or a guess, which gets a note. */
uint16_t site_port(struct project *p, const struct site *site);

#endif
