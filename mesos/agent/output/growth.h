/* How much of each disk the running tasks use, by how much that has grown, and which task a shortage stops. A survey
 * visits every file. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_GROWTH_H
#define AURORA_MESOS_AGENT_OUTPUT_GROWTH_H

#include "mesos/agent/output/checkpoint.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/processes.h"

/* A directory, which counts toward one of its task's sizes. A shared one is a part of each task that can write it. */
struct part {
    const char *key;
    enum part_kind { PART_OWN, PART_SHARED, PART_VOLUME } kind;
    dev_t device;
    int64_t bytes;
    int64_t step_bytes;   /* what the task has added since the previous survey */
    bool is_estimated;    /* no earlier survey of this count has the directory, so the step is an upper bound */
    int64_t growth_bytes; /* the sum of the task's steps since the count began; it may be negative */
    struct growing_task *task;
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

/* What is known of the time before a survey. */
struct growth_past {
    const struct growth_survey *previous; /* of the same count; empty for its first survey */
    const struct growth_survey *baseline; /* from before the count; may be empty */
    time_t since;                         /* when `previous` was taken, or else when the count began */
};

/* The steps are not a part of the growth yet. */
void growth_survey_take(struct growth_survey *ret, const char *work_dir, struct growth_past past);
/* Adds the steps on this disk to the growth. The estimated ones share what the disk has lost in their time. */
void growth_survey_count(struct growth_survey *s, dev_t device, int64_t lost_bytes);
void growth_survey_release(struct growth_survey *s);

/* A disk that has reached its reserve. */
struct shortage {
    struct disk_space space;
    struct str stopped_job; /* whose task was stopped last in this shortage; unset: none */
    int64_t left_bytes;     /* of the reserve, after that stop; without one, all of it */
};

/* By how much the task has grown, in the sizes that it exceeds. */
int64_t growth_beyond_sizes(const struct growth_survey *s, const struct growing_task *t);
/* The task that must be stopped now, or NULL. */
const struct growing_task *growth_choose_culprit(const struct growth_survey *s, struct shortage shortage);

#endif
