/* The instances of a job update in the order in which they are changed: first those to create, then those to change,
 * then those to remove, each by instance id. A rollback takes the reverse order.
 *
 * In a job with one instance per agent the first two parts change places. A new instance stands in for no other one
 * there, and a version should reach further agents only when it works on those that have the job. */
#ifndef AURORA_CORE_UPDATE_PLAN_H
#define AURORA_CORE_UPDATE_PLAN_H

#include "core/base/arena.h"

#include "api.gen.h"

enum plan_part { PLAN_CREATE, PLAN_CHANGE, PLAN_REMOVE, PLAN_PARTS };

/* Instances with consecutive ids that are changed in the same way. */
struct plan_range {
    int32_t first;
    enum plan_part part;
    int64_t at, n;                                         /* position of the first one, and how many */
    const struct api_instance_task_config *before, *after; /* of the stored update; NULL: the instances do not exist */
};

struct plan {
    struct plan_range *v;
    uint32_t n;
    int64_t end[PLAN_PARTS]; /* the position after each part */
    bool is_per_agent;
    int64_t total; /* instances */
};

/* Memory from a. */
void plan_init(struct plan *p, const struct api_job_update_instructions *in, struct arena *a);
/* The range with the instance at this position. */
const struct plan_range *plan_find(const struct plan *p, int64_t at);
/* The range with this instance; NULL if the update neither creates, changes nor removes it. */
const struct plan_range *plan_range_of(const struct plan *p, int32_t id);

/* The instances at the positions from `first` up to `end`, a group of an update. They come by instance id, whatever
 * part of the plan they are in, since that is the order of Aurora's events. In a job with one instance per
 * agent the ids mean nothing, so the parts keep their order. */
struct plan_group {
    int64_t at[PLAN_PARTS], end[PLAN_PARTS];
};
void plan_group_init(struct plan_group *g, const struct plan *p, int64_t first, int64_t end);
/* The range of the next instance, whose id goes to *ret_id. There must be one. */
const struct plan_range *plan_group_next(struct plan_group *g, const struct plan *p, int32_t *ret_id);

#endif
