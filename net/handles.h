/* Handles with memory of their own. libuv closes a handle in a later phase of the loop, so an object that embeds one
 * must wait for a callback before it is freed. With these, it can be freed immediately. */
#ifndef AURORA_NET_HANDLES_H
#define AURORA_NET_HANDLES_H

#include "core/base/alloc.h"

#include <stdlib.h>
#include <uv.h>

static inline uv_timer_t *loop_timer_new(uv_loop_t *loop, void *data)
{
    uv_timer_t *timer = xcalloc(1, sizeof(*timer));
    uv_timer_init(loop, timer);
    timer->data = data;
    return timer;
}

static inline uv_idle_t *loop_idle_new(uv_loop_t *loop, void *data)
{
    uv_idle_t *idle = xcalloc(1, sizeof(*idle));
    uv_idle_init(loop, idle);
    idle->data = data;
    return idle;
}

static inline void loop_handle_closed(uv_handle_t *handle)
{
    free(handle);
}

/* Takes any handle that begins a malloc'ed block. Its callback is not called again. */
static inline void loop_handle_free(void *handle)
{
    uv_close(handle, loop_handle_closed);
}

#endif
