/* What becomes of the ports that an application's services publish. A server has each fixed port only once, so only
 * those stay fixed that neither a route nor the job's address can replace. */
#include "admin/client/compose/sites.h"

/* The packaged settings offer this range, without the ports of the server's own programs. */
enum { FIRST_OFFERED = 1024, LAST_OFFERED = 9999 };
static const char taken_ports[] = "5050 8081 8083 8443 8600";

static const char tls_ports[] = "443 4443 8443 9443";
static const char other_protocols[] = "1025 1433 1883 1935 2022 2222 3306 3478 5222 5432 5672 6379 6881 8883 9092 9229 "
                                      "11211 22000 25565 27017 50000 51413";

static bool is_among(uint16_t number, const char *list)
{
    return is_listed(arena_strf(&client.arena, "%u", number), list);
}

bool is_usual_web_port(uint16_t number)
{
    return is_among(number, "80 3000 3001 4000 5000 8888 9000") || (number >= 8000 && number < 8100);
}

enum likelihood { NOT_HTTP, MAY_BE_HTTP, USUALLY_HTTP, IS_HTTP };

static enum likelihood http_likelihood(const struct port *port)
{
    if (port->is_udp) return NOT_HTTP;
    if (port->container == 80 || port->host == 80) return IS_HTTP;
    if (port->container < FIRST_OFFERED) return NOT_HTTP;
    if (is_among(port->container, tls_ports) || is_among(port->container, other_protocols)) return NOT_HTTP;
    return is_usual_web_port(port->container) ? USUALLY_HTTP : MAY_BE_HTTP;
}

const struct port *web_port(const struct service *s)
{
    const struct port *best = NULL;
    for (const struct port *port = s->ports->v; port < s->ports->v + s->ports->n; port++) {
        if (http_likelihood(port) == NOT_HTTP) continue;

        /* Published ports come first in the list, and win over private ones. */
        if (best && best->reach != REACH_PROJECT && port->reach == REACH_PROJECT) break;
        if (!best || http_likelihood(port) > http_likelihood(best)) best = port;
    }
    return best;
}

static bool stays_fixed(struct project *p, const struct service *s, const struct port *port, bool has_routes)
{
    if (port->is_routed) return false;
    if (has_routes && is_among(port->container, tls_ports)) {
        if (!s->caddyfile && !service_is_guarded(p, s))
            note_action(p, port->at,
                        "port %u is no longer published, since the edge serves HTTPS; let %s serve plain "
                        "HTTP, without a redirect",
                        port->host, s->from->name.p);
        return false;
    }

    if (has_routes && !service_is_backend(s) && http_likelihood(port) >= USUALLY_HTTP) {
        if (!service_is_guarded(p, s))
            note_add(p, port->at, "port %u is no longer published; for a route to it, add --host %s:%u=NAME",
                     port->host, s->from->name.p, port->container);
        return false;
    }

    /* A job's port is open on all addresses, so one that Compose opened on a single address stays private. */
    if (port->reach != REACH_NETWORK || service_is_backend(s)) {
        if (port->reach != REACH_MACHINE)
            note_add(p, port->at, "port %u is no longer published; if other machines need it, add \"host\" to it",
                     port->host);
        return false;
    }
    if (port->host < FIRST_OFFERED || port->host > LAST_OFFERED || is_among(port->host, taken_ports)) {
        if (port->host != 80 && port->host != 443)
            note_action(p, port->at, "a server does not offer this port; to publish it, add a \"host\" from %d to %d",
                        FIRST_OFFERED, LAST_OFFERED);
        return false;
    }

    /* A file for several environments gets no fixed port, for which the second one would wait for ever. */
    if (strstr(p->key.p, "{{")) {
        note_add(p, port->at, "port %u is no longer published; to publish it, bind a \"host\" for each environment",
                 port->host);
        return false;
    }

    note_add(p, port->at, "this port stays fixed, so no other job can have it; on one server, add it to OPEN_PORTS");
    return true;
}

void release_host_ports(struct project *p, struct service *s, bool has_routes)
{
    for (struct port *port = s->ports->v; port < s->ports->v + s->ports->n; port++)
        if (port->host && !stays_fixed(p, s, port, has_routes)) port->host = 0;
}
