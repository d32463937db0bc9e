/* What the kernel has counted in the cgroup of a task: CPU time, memory, and kills for memory.
 *
 * Memory is what the task needs: its own pages, shared memory, and what the kernel cannot take back. The kernel's
 * high-water mark includes the page cache, so the cache must be read every few seconds to subtract it. */
#ifndef AURORA_MESOS_LOCAL_METER_H
#define AURORA_MESOS_LOCAL_METER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct meter_reading {
    double user_secs, system_secs;
    uint64_t needed_bytes, cache_bytes;
    uint64_t high_bytes;    /* of both together, since the mark was last reset */
    uint64_t faulted_bytes; /* all pages that its processes have ever touched for the first time */
    uint64_t limit_hits;    /* how often the kernel had to reclaim memory at the cgroup's limit */
    uint64_t shortages;     /* how often that was not enough */
    uint64_t kills;         /* of processes, whether the cgroup or the machine had run out */
};

/* A zeroed one is closed. */
struct meter {
    char *memory, *cpu; /* directories, which differ only on cgroups v1 */
    bool is_v1;
    int high_fd; /* memory.peak; 0: it has no peaks */
    struct meter_reading last;
    uint64_t peak_bytes; /* the most that it has needed since its owner last lowered this */
};

/* For a cgroup of ours (cgroups.h). It has peaks on Linux 5.19 or later. */
void meter_open(struct meter *m, const char *cgroup);
/* For the engine's cgroup of a running container, which ends with it. It stays closed if that counts no memory. */
void meter_open_container(struct meter *m, pid_t pid, const char *container_id);
void meter_close(struct meter *m);

/* Both keep the last reading if it is closed, or the cgroup is gone. The second is cheaper, and only keeps the peak
 * and the kills up to date. */
void meter_read(struct meter *m);
void meter_poll(struct meter *m);

/* The most that was needed between two readings. */
uint64_t meter_peak_between(const struct meter_reading *before, const struct meter_reading *now);

#endif
