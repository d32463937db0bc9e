/* Keeps the reserve of the agent's disks: when tasks reach it, one of them is stopped (growth.h). Mesos enforces no
 * size for a container of Docker, and none for `storage`. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_RESERVE_H
#define AURORA_MESOS_AGENT_OUTPUT_RESERVE_H

#include "mesos/agent/output/chore.h"
#include "mesos/agent/output/growth.h"
#include "mesos/agent/output/settings.h"

#include "core/launch/output_status.h"

#include <limits.h>

enum { DISK_OF_WORK, DISK_OF_ENGINE, GUARDED_DISKS };

/* Zeroed at first, except for the settings. It lasts as long as the process. */
struct reserve_guard {
    const struct output_settings *settings;
    char engine_directory[PATH_MAX]; /* empty: not known yet */
    int64_t surveyed_free_bytes[GUARDED_DISKS], earlier_free_bytes[GUARDED_DISKS], baseline_free_bytes[GUARDED_DISKS];
    int64_t surveyed_ms, earlier_ms, baseline_ms;
    char notice[OUTPUT_NOTICE_BYTES];
    int64_t notice_until_ms;

    /* The chore owns the fields below it. */
    struct chore chore;
    enum { FOR_BASELINE, FOR_SHORTAGE } purpose;
    dev_t short_device;
    struct growth_survey older, newer;
    char next_notice[OUTPUT_NOTICE_BYTES];
};

/* Returns whether a task has been stopped. Does not wait. */
bool reserve_guard_tick(struct reserve_guard *g, int64_t now_ms);
/* What the operator should know of the last stop; NULL: nothing. */
const char *reserve_guard_notice(const struct reserve_guard *g, int64_t now_ms);

#endif
