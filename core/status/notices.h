/* What needs attention in the cluster as a whole: state that an older leader has dropped, or would harm. */
#ifndef AURORA_CORE_STATUS_NOTICES_H
#define AURORA_CORE_STATUS_NOTICES_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature notices_feature;

/* Appends to result->notices, which is unset or has LIMIT_STATUS_ROWS places. */
void notices_describe(const struct sched *s, struct api_cluster_status_result *result, struct arena *a);

#endif
