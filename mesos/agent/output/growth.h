/* How much of each disk the running tasks use, and how fast that grows. A survey visits every file. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_GROWTH_H
#define AURORA_MESOS_AGENT_OUTPUT_GROWTH_H

#include "mesos/agent/output/checkpoint.h"
#include "mesos/agent/output/processes.h"

/* A directory, which counts toward one of its task's sizes. */
struct part {
    const char *key;
    enum { PART_OF_DISK, PART_OF_VOLUME, PART_KINDS } kind;
    dev_t device;
    int64_t bytes, growth_bytes;
    struct growing_task *task; /* NULL: a shared directory that has not grown */
    struct part *next;
};

struct growing_task {
    struct checkpoint checkpoint;
    int64_t written_bytes, newly_written_bytes;
    struct growing_task *next;
};

/* A zeroed one is empty. */
struct growth_survey {
    struct arena arena;
    struct growing_task *tasks;
    struct part *parts;
    const char *engine_directory; /* on the disk with the containers' layers; NULL: none runs */
};

/* Growth counts from `older`, or else from `newer`. In a directory that both lack, the last minute's files count. */
void growth_survey_take(struct growth_survey *ret, const char *work_dir, const struct growth_survey *older,
                        const struct growth_survey *newer);
void growth_survey_release(struct growth_survey *s);

/* By how much the task has grown on this disk beyond its sizes. */
int64_t growth_beyond_sizes(const struct growth_survey *s, const struct growing_task *t, dev_t device);
/* The task that grows fastest beyond its sizes, and a database last. NULL: none does. */
const struct growing_task *growth_choose_culprit(const struct growth_survey *s, dev_t device);

#endif
