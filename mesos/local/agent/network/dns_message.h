/* As much of DNS messages as mesos-local needs to ask for addresses, and to pass queries on. */
#ifndef AURORA_MESOS_LOCAL_DNS_MESSAGE_H
#define AURORA_MESOS_LOCAL_DNS_MESSAGE_H

#include "core/base/buf.h"

#include <netinet/in.h>

/* Appends a query for the IPv4 addresses of a name. False if DNS cannot spell the name. */
bool dns_write_query(struct buf *out, uint16_t id, struct str name);
/* Whether the message asks about the domain, or about a name below it. */
bool dns_asks_below(struct str message, struct str domain);
bool dns_has_id(struct str message, uint16_t id);
/* Whether a response says what the name has, as opposed to reporting a failure. */
bool dns_is_conclusive(struct str response);
/* Calls visit() for each A record, and stores what it leaves in *address. Stops where the message is malformed. */
void dns_visit_addresses(uint8_t *response, size_t n, void (*visit)(struct in_addr *address, void *arg), void *arg);

#endif
