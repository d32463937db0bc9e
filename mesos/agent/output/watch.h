/* Keeps the output of one running executor within its `disk`, notes when it arrives, and explains a kill for disk at
 * its end. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_WATCH_H
#define AURORA_MESOS_AGENT_OUTPUT_WATCH_H

#include "mesos/agent/output/settings.h"

/* What all watches share in one tick. */
struct watch_tick {
    int64_t now_ms;
    int64_t free_bytes; /* of the file system. While it stands still, no sandbox needs to be searched or measured */
    uint32_t n_watches;
};

struct watch;

/* `executor` is that of checkpoint_read(). The settings outlive the watch. */
struct watch *watch_new(const struct output_settings *settings, const char *executor, int64_t now_ms);
/* Starts what is due, and waits for nothing that a job controls. Returns false, and frees the watch, once the executor
 * has terminated or turns out to be another framework's. */
bool watch_step(struct watch *w, const struct watch_tick *tick);
/* Whether the last attempt to trim has failed. */
bool watch_is_failing(const struct watch *w);

#endif
