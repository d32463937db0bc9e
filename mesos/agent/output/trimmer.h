/* Follows the executors of one work directory: a watch for each that runs, and sweeps for the rest. It lives as long as
 * its process, which may be killed at any time. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_TRIMMER_H
#define AURORA_MESOS_AGENT_OUTPUT_TRIMMER_H

#include "mesos/agent/output/settings.h"

enum { TRIMMER_TICK_MS = 50 };

struct trimmer;

struct trimmer *trimmer_new(const struct output_settings *settings);
/* `now_ms` is on a monotonic clock. Returns false if the output of some task cannot be trimmed. */
bool trimmer_tick(struct trimmer *t, int64_t now_ms);

#endif
