/* Clocks, randomness and exit of simulated processes. system.c puts them behind the functions of libc and libuv. */
#ifndef AURORA_SIM_SYSTEM_H
#define AURORA_SIM_SYSTEM_H

#include "test/sim/lib/cluster.h"

uint64_t clock_monotonic_us(const struct sim_node *n);
/* The world's time at which the node's monotonic clock will show mono_us, if its rate stays the same. */
uint64_t clock_world_us(const struct sim_node *n, uint64_t mono_us);
/* From now on the monotonic clock runs at `rate` per mille of the true speed. */
void clock_set_rate(struct sim_node *n, uint64_t rate);

#endif
