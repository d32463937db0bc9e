/* What a task has used since its last sample, by the counts of its cgroup. Only one server knows it. */
#ifndef AURORA_CORE_BASE_RECENT_USE_H
#define AURORA_CORE_BASE_RECENT_USE_H

/* A label of a terminal status from mesos-local: the fields below in their order, separated by spaces. */
#define LABEL_LAST_USE "org.apache.aurora.last_use"

struct recent_use {
    double peak_mb, cpu_secs;
    double secs; /* the length of that time */
};

#endif
