/* libuv on virtual time. loop.c and loop_tcp.c define the library's functions that wait or do I/O, and the linker takes
 * them instead of the real ones. uv_run() has the phases of libuv 1.44, in the same order. Only these two files include
 * this header. */
#ifndef AURORA_SIM_LOOP_H
#define AURORA_SIM_LOOP_H

#include "test/sim/lib/cluster.h"

#include <uv.h>

struct sim_node *loop_node(const uv_loop_t *loop);
int handle_init(uv_loop_t *loop, void *handle, uv_handle_type type);
/* The loop visits active handles only. Returns 0. */
int handle_set_active(void *handle, bool active);

bool tcp_is_ready(const uv_tcp_t *tcp);
void tcp_dispatch(uv_tcp_t *tcp);
void tcp_close(uv_tcp_t *tcp);

#endif
