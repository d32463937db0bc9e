/* Instance ids as ascending ranges, the form in which clients and the log have them; and the instances of a job grouped
 * by config. */
#ifndef AURORA_CORE_JOBS_RANGES_H
#define AURORA_CORE_JOBS_RANGES_H

#include "core/store/store.h"

struct ranges {
    struct api_range *v;
    uint32_t n, cap;
};

/* Appends the ids from `first` to `last`, which must be greater than all others. */
void ranges_add(struct ranges *r, int32_t first, int32_t last, struct arena *a);
/* The number of ids. */
uint64_t ranges_count(const struct ranges *r);

struct config_groups {
    struct api_config_group *v;
    const struct task **first; /* of each group. Whoever shows a group must keep this task, which keeps the config. */
    uint32_t n;
    size_t config_bytes; /* of the encodings of all configs */
};

/* Groups tasks, given in ascending order of instances. The order of the groups is that of their first instances. */
struct config_groups config_groups(struct task_list l, struct arena *a);

#endif
