/* The budget of file descriptors. Accepted connections may not take the last ones: those are reserved for peers, for
 * health checks, and for the files and connections that the process opens itself, such as those of the log. */
#ifndef AURORA_NET_DESCRIPTORS_H
#define AURORA_NET_DESCRIPTORS_H

#include <stdbool.h>
#include <stdint.h>

/* The value is how many sixteenths of the limit a connection of this kind must leave free. */
enum descriptor_use {
    DESCRIPTOR_OWN = 0,
    DESCRIPTOR_PEER = 1,
    DESCRIPTOR_OVERFLOW = 3, /* a connection that replaces an idle one, or is only told its rejection */
    DESCRIPTOR_CLIENT = 4,
};

/* Raises the soft limit of open files to the hard limit. */
void descriptors_raise_limit(void);
/* How many descriptors may be open before a connection of this kind is rejected. The kernel assigns the lowest free
 * number, so a new descriptor is within the budget if its number is below this. */
uint32_t descriptors_budget(enum descriptor_use use);

#endif
