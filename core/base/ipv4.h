/* IPv4 addresses as numbers, in the byte order of the machine. */
#ifndef AURORA_CORE_BASE_IPV4_H
#define AURORA_CORE_BASE_IPV4_H

#include "core/base/str.h"

/* -1 unless the text is a number up to 255 without a leading zero, which other programs would read as octal. */
int byte_parse(struct str text);
/* 0 unless the text is an IPv4 address. */
uint32_t address_parse(struct str text);

static inline bool address_is_loopback(uint32_t address)
{
    return address >> 24 == 127;
}

/* Whether an agent with this host name belongs to mesos-local. */
static inline bool host_is_loopback(struct str host)
{
    return address_is_loopback(address_parse(host));
}

#endif
