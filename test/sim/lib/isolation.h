/* Runs each seed (seeds.h) in a child process with a temporary directory of its own. A run that kills simulated
 * processes then need not clean up after them, and cannot influence the next run. */
#ifndef AURORA_SIM_ISOLATION_H
#define AURORA_SIM_ISOLATION_H

#include <stddef.h>
#include <stdint.h>

/* As seeds_run(), but stops only after FAILURES=n failures (default 10), and needs no seeds_init(). run() adds to
 * `totals`, which has `size` bytes and no pointers. The first runs are repeated, and must give the same totals. */
uint64_t isolation_run(void (*run)(uint64_t seed, char why[256], void *totals), void *totals, size_t size);
/* The directory of the current run. */
const char *isolation_directory(void);

#endif
