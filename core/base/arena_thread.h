/* For programs whose threads come and go. */
#ifndef AURORA_CORE_BASE_ARENA_THREAD_H
#define AURORA_CORE_BASE_ARENA_THREAD_H

/* Frees the memory that the calling thread keeps for its next arenas. A thread that exits without this leaks it. */
void arena_thread_release(void);

#endif
