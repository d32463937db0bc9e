/* The threads of simulated processes. They are coroutines: one runs at a time, until it blocks, and the seed decides
 * which is next. thread.c also puts them behind the thread functions of POSIX and libuv. */
#ifndef AURORA_SIM_THREAD_H
#define AURORA_SIM_THREAD_H

#include "test/sim/lib/cluster.h"

/* The node of the running thread; NULL outside of any, in an event of the world. */
struct sim_node *this_node(void);

void thread_start(struct sim_node *n, void (*run)(void *arg), void *arg);
void thread_sleep(uint64_t us);
/* Blocks until threads_wake() names the same channel, or until the world's time is until_us (UINT64_MAX: no limit). A
 * channel is any address. The node itself is the channel for I/O and signals. */
void thread_wait(const void *channel, uint64_t until_us);
void threads_wake(struct sim_node *n, const void *channel);
/* No thread of the node runs again. Does not return if the caller is one of them. */
void threads_kill(struct sim_node *n);

#endif
