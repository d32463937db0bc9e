/* Counts work instead of time, so that a test notices a loop over all tasks on any machine. In the sanitizer build,
 * core/ and admin/api/ count each basic block that they execute; in other builds the count stays 0. */
#ifndef AURORA_TEST_WORK_H
#define AURORA_TEST_WORK_H

#include <stdint.h>

/* Basic blocks that this thread has executed. */
uint64_t work_done(void);

/* The compiler calls this at each basic block. */
void __sanitizer_cov_trace_pc(void);

#endif
