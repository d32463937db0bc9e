/* The tasks of a response. A command only lists them. They are converted later, on any thread: all together if they are
 * few, otherwise one at a time while the response is encoded. A large read (core/sched/read.h) also leaves the building
 * of its response, and of this list, to that thread. */
#ifndef AURORA_CORE_STORE_ANSWER_TASKS_H
#define AURORA_CORE_STORE_ANSWER_TASKS_H

#include "core/thrift/encoder.h"

struct api_scheduled_task;
struct answer_tasks;
struct stat;
struct task;

/* Builds a response in `a`, and returns the number of its items. It reads only what never changes. */
typedef uint32_t answer_fill(void *arg, struct answer_tasks *tasks, struct arena *a);

struct answer_work {
    answer_fill *fill; /* NULL: there is none left */
    void *arg;
    size_t bytes;          /* that fill() will allocate, roughly */
    uint32_t *n_items;     /* what it has returned */
    struct stat *workload; /* gets n_items when the response is released; may be NULL */
};

struct answer_tasks {
    const struct task *const *v;
    uint32_t n;        /* 0: the response is complete */
    bool without_data; /* leaves out the data of executors */
    /* The list in the response, which is set but empty. */
    struct api_scheduled_task **array;
    uint32_t *count;
    struct answer_work work;
};

/* Does the work that is left, if any. It may set the list. */
void answer_tasks_prepare(struct answer_tasks *tasks, struct arena *a);
/* The same, and fills the list in the response. */
void answer_tasks_complete(struct answer_tasks *tasks, struct arena *a);
/* For an encoder, which `tasks` must outlive. They must be prepared. */
struct tlazy_list answer_tasks_lazy(const struct answer_tasks *tasks);
/* As thrift_estimate_size(). A response with work left is larger than `enough`. */
size_t answer_tasks_estimate_size(const struct answer_tasks *tasks, size_t enough);
/* task_to_api() without the executor's data. */
struct api_scheduled_task *task_without_data(const struct task *t, struct arena *a);

#endif
