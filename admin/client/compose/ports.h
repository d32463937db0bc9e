/* The ports of a service. None is fixed: only a route publishes one. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_PORTS_H
#define AURORA_ADMIN_CLIENT_COMPOSE_PORTS_H

#include "admin/client/compose/project.h"
#include "core/base/limits.h"

/* Who could connect under Compose. */
enum port_reach {
    REACH_UNSTATED, /* the import has inferred the port, as from the image or from a caller's variable */
    REACH_PROJECT,
    REACH_MACHINE,
    REACH_ONE_ADDRESS, /* of the machine, such as that of a VPN */
    REACH_NETWORK,
};

struct port {
    const struct item *at;
    uint16_t host; /* under Compose; 0: any, or none */
    uint16_t container;
    bool is_udp;
    enum port_reach reach;
    bool is_routed;
    struct str name; /* in the job file, once it is written */
};

struct port_list {
    struct project *p;
    struct service *s;
    struct port v[LIMIT_TASK_PORT_DETAILS];
    uint32_t n;
    const struct service *unserved; /* the first that uses a port which is not known */
};

/* the port at the start of the text, or 0. */
uint16_t leading_port(struct str text);
/* the usual port of the service's image, or 0. */
uint16_t known_port(const struct service *s);
/* the entry for this TCP port of the container, which is added if it is new. */
struct port *require_port(struct service *s, uint16_t container);

#endif
