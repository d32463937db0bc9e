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

/* The growth of the tasks on one disk, since that has reached its reserve or a task was stopped for it. */
struct growth_count {
    const char *path; /* on the disk */
    dev_t device;
    struct growth_survey survey; /* the last one */
    time_t since;                /* when that was taken, or else when the count began */
    int64_t free_bytes;          /* at that time */
    char *stopped_job;           /* as in struct shortage; owned */
    int64_t left_bytes;
};

struct guarded_disk {
    enum disk_state {
        DISK_AMPLE,
        DISK_NEWLY_SHORT,   /* no survey has begun since */
        DISK_SURVEYED_ONCE, /* so its growth is only estimated */
        DISK_SHORT,
    } state;
    time_t ample_at;  /* when it was last seen to be ample; 0: never */
    int64_t short_ms; /* when it was last seen to be short */
    int64_t surveyed_ms;
    int64_t surveyed_free_bytes, earlier_free_bytes, baseline_free_bytes;
    struct growth_count count; /* the chore's, while that runs */
};

/* Zeroed at first, except for the settings. It lasts as long as the process. */
struct reserve_guard {
    const struct output_settings *settings;
    struct guarded_disk disks[GUARDED_DISKS];
    int64_t earlier_ms, baseline_ms;
    char notice[OUTPUT_NOTICE_BYTES];
    int64_t notice_until_ms;

    /* These change only while no chore runs. */
    char engine_directory[PATH_MAX]; /* empty: not known yet */
    bool engine_has_own_disk;
    struct growth_survey baseline;

    /* The chore owns the fields below it. */
    struct chore chore;
    struct guarded_disk *short_disk; /* NULL: it takes next_baseline */
    struct growth_survey next_baseline;
    char next_notice[OUTPUT_NOTICE_BYTES];
};

/* Returns whether a task has been stopped. Does not wait. */
bool reserve_guard_tick(struct reserve_guard *g, int64_t now_ms);
/* What the operator should know of the last stop; NULL: nothing. */
const char *reserve_guard_notice(const struct reserve_guard *g, int64_t now_ms);

#endif
