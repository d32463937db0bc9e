/* Notes when the output of one executor's tasks arrives, in the files of core/launch/output_times.h.
 *
 * Those files are in the sandbox, because an agent serves nothing else. Only a file that this module has just created
 * is written, through its descriptor, so nothing that the job does to names can redirect a write. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_ARRIVALS_H
#define AURORA_MESOS_AGENT_OUTPUT_ARRIVALS_H

#include "mesos/agent/output/streams.h"

/* A zeroed one is empty. */
struct arrivals {
    char *sandbox;
    struct ledger *v; /* one for each stream */
    uint32_t n, cap;
};

/* Adds the tasks' own streams that it lacks. It borrows their descriptors. */
void arrivals_adopt(struct arrivals *a, const struct streams *s, const char *sandbox);
/* Whether a stream has changed since its last note. It waits for nothing that a job controls. */
bool arrivals_look(struct arrivals *a);
/* Notes the changes that the last look has found. This can wait for the disk, and for a writer. */
void arrivals_note(struct arrivals *a);
void arrivals_release(struct arrivals *a);

int64_t wall_clock_ms(void);

#endif
