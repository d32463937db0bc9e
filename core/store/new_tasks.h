/* Tasks that are built before they are stored, so that a step can store thousands of them at once. */
#ifndef AURORA_CORE_STORE_NEW_TASKS_H
#define AURORA_CORE_STORE_NEW_TASKS_H

#include "core/store/store.h"

struct slot;

/* A zeroed one is empty. */
struct new_tasks {
    const struct task **v; /* counted references, also after the tasks have been stored */
    struct slot **slots;   /* until then */
    uint32_t n, cap;
};

/* Builds a task. It must be valid, and of the same job as the others; `config` is its config. */
void new_tasks_add(struct new_tasks *t, struct store *s, const struct api_scheduled_task *api, struct config *config);
/* Stores all of them, with the same result as store_apply() of an op that saves them. Their ids must be new. */
void new_tasks_store(struct new_tasks *t, struct store *s);
void new_tasks_release(struct new_tasks *t);

/* A task that never enters the store. The caller has its only reference. */
const struct task *new_task_unstored(struct store *s, const struct api_scheduled_task *api, struct config *config);

#endif
