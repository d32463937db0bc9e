/* Options that protect a service. They travel as metadata, which Java Aurora and earlier releases keep but ignore. A
 * value that cannot be read counts as absent, so that stored jobs always load. */
#ifndef AURORA_CORE_THRIFT_AVAILABILITY_OPTIONS_H
#define AURORA_CORE_THRIFT_AVAILABILITY_OPTIONS_H

#include "core/base/str.h"

#include "api.gen.h"

/* In TaskConfig.metadata: a positive number of instances, or a percentage from "1%" to "100%". */
#define OPTION_MAX_UNAVAILABLE "aurora.max_unavailable"
/* In TaskConfig.metadata: milliseconds from the decision to stop a running task to the kill. */
#define OPTION_SHUTDOWN_DELAY "aurora.shutdown_delay_ms"
/* In JobUpdateRequest.metadata: milliseconds for which an update may complete no instance. */
#define OPTION_PROGRESS_DEADLINE "aurora.progress_deadline_ms"

struct max_unavailable {
    int32_t amount; /* 0: not set */
    bool is_percentage;
};

/* The value of an entry; unset if there is none. */
struct str metadata_value(const struct api_metadata *v, uint32_t n, struct str key);
/* Replaces the option by one at the end of a new list. An unset value removes it. */
void task_set_option(struct api_task_config *task, const char *key, struct str value, struct arena *a);
/* A decimal number from 1 to INT32_MAX; 0 for anything else. */
int32_t option_positive(struct str text);
struct max_unavailable max_unavailable_parse(struct str text);
struct max_unavailable max_unavailable_of(const struct api_task_config *c);

#endif
