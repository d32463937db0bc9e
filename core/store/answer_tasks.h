/* The tasks of a response. A command only lists them. They are converted later, on any thread: all together if they are
 * few, otherwise one at a time while the response is encoded. */
#ifndef AURORA_CORE_STORE_ANSWER_TASKS_H
#define AURORA_CORE_STORE_ANSWER_TASKS_H

#include "core/thrift/encoder.h"

struct api_scheduled_task;
struct task;

struct answer_tasks {
    const struct task *const *v;
    uint32_t n;        /* 0: the response is complete */
    bool without_data; /* leaves out the data of executors */
    /* The list in the response, which is set but empty. */
    struct api_scheduled_task **array;
    uint32_t *count;
};

/* Fills the list in the response. */
void answer_tasks_complete(struct answer_tasks *tasks, struct arena *a);
/* For an encoder, which `tasks` must outlive. */
struct tlazy_list answer_tasks_lazy(const struct answer_tasks *tasks);
/* As thrift_estimate_size(). */
size_t answer_tasks_estimate_size(const struct answer_tasks *tasks, size_t enough);

#endif
