/* A Mesos master that costs next to nothing, because it shares a process with the scheduler whose work is counted. It
 * sends real messages, but decodes none: it takes the calls from the effects that the driver gets.
 *
 * All tasks have the size of one slot, start at once, and run until they are killed. */
#ifndef AURORA_TEST_BENCH_SCRIPT_H
#define AURORA_TEST_BENCH_SCRIPT_H

#include "test/sim/lib/cluster.h"

enum { SCRIPT_AGENTS = 250, SCRIPT_SLOTS = 24, SLOT_CPUS = 1, SLOT_MB = 128 };

struct script_counts {
    unsigned registrations, offers, launched;
    unsigned running; /* acknowledgments of TASK_RUNNING */
};

void script_start(struct cluster *c);
struct script_counts script_counts(void);
/* The resources return with the next allocation. */
void script_rescind_offers(void);

#endif
