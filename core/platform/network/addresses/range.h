/* The range of -job_addresses. Addresses are numbers in the byte order of the host. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ADDRESSES_RANGE_H
#define AURORA_CORE_PLATFORM_NETWORK_ADDRESSES_RANGE_H

#include "core/base/arena.h"
#include "core/base/ipv4.h"

enum { RANGE_MAX_SIZE = 1 << 16 };

/* Jobs get neither its first 16 addresses, which each machine uses itself, nor the last. */
struct address_range {
    uint32_t base;
    uint32_t size; /* 0: there is no range */
};

/* The rule that the flag's value breaks, or NULL. */
const char *range_flag_problem(struct str text);
/* Of a value without a problem. */
struct address_range range_of(struct str text);
uint32_t range_capacity(struct address_range r);
/* `index` is below the capacity. */
uint32_t range_address(struct address_range r, uint32_t index);
/* Whether a job can have the address. */
bool range_has(struct address_range r, uint32_t address);

struct str address_text(uint32_t address, struct arena *a);
/* Whether instances get addresses too. Jobs need all of a small range, and in the trial, whose range is on the
 * loopback, each address costs a container. */
static inline bool range_covers_instances(struct address_range r)
{
    return r.size >= 256 && !address_is_loopback(r.base);
}

#endif
