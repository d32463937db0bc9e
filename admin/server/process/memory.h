/* The memory of the process, as the kernel counts it. malloc's own statistics are not used, because in a large heap it
 * takes too long to sum up the free memory. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_MEMORY_H
#define AURORA_ADMIN_SERVER_PROCESS_MEMORY_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct memory {
    int64_t resident; /* bytes in use, including mapped files */
    int64_t own;      /* of these, heap and stacks */
    int64_t reserved; /* heap and stacks that are reserved, whether used or not */
};

/* Sets up malloc. Call it before anything large is allocated. */
void memory_setup(void);
/* Returns false if the kernel does not provide the figures. */
bool memory_read(struct memory *ret);
/* Returns unused heap memory to the system, which malloc does not do by itself after a burst. Does nothing unless the
 * heap has grown since the last time, or a pause has passed that grows with its cost. The work is done in the pool,
 * but other allocations wait for it, so call this in quiet moments. */
void memory_trim(uv_loop_t *loop, int64_t now_ms);

#endif
