/* IP addresses with a port, as text and as the socket functions take them. */
#ifndef AURORA_NET_ADDR_H
#define AURORA_NET_ADDR_H

#include "core/base/str.h"

#include <uv.h>

enum { ADDR_TEXT_MAX = 64 };

/* Parses an IPv4 or IPv6 literal; names are not resolved. ERR_INVALID. */
int addr_parse(const char *ip, uint16_t port, struct sockaddr_storage *ret);
uint16_t addr_port(const struct sockaddr_storage *a);
/* Writes "1.2.3.4:80" or "[::1]:80", or "?" for an address that is not known, and returns out. */
const char *addr_text(const struct sockaddr_storage *a, char out[ADDR_TEXT_MAX]);

/* An address without a port. An IPv4 address has the form ::ffff:1.2.3.4, so that it is the same host however it has
 * connected. All zero: not known. */
struct ip {
    uint8_t bytes[16];
};

struct ip addr_ip(const struct sockaddr_storage *a);
/* Parses "1.2.3.4" or "::1". ERR_INVALID. */
int ip_parse(struct str text, struct ip *ret);
bool ip_eq(struct ip a, struct ip b);
/* Whether the first bits of both are equal. Those of an IPv4 address begin at 96. */
bool ip_has_prefix(struct ip a, struct ip prefix, unsigned bits);
bool ip_is_v4(struct ip a);
bool ip_is_loopback(struct ip a);
/* What counts as one client: an IPv4 address, or the 64 bits that a provider gives to one customer. */
struct ip ip_client(struct ip a);
/* Writes "1.2.3.4" or "::1", or "?" for an address that is not known, and returns out. */
const char *ip_text(struct ip a, char out[ADDR_TEXT_MAX]);

#endif
