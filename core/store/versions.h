/* The present versions of all tasks, in the order in which the tasks were first stored. A deleted task leaves a hole
 * (NULL), and images share the array. Once three quarters of it are holes, each
 * change closes a few of them; the order stays the same. */
#ifndef AURORA_CORE_STORE_VERSIONS_H
#define AURORA_CORE_STORE_VERSIONS_H

#include "core/base/shared_array.h"
#include "core/store/store.h"

/* A zeroed one is empty. */
struct versions {
    struct shared_array tasks;
    uint32_t n; /* holes included */
    uint32_t n_tasks;
    uint32_t n_changes; /* versions so far */
    /* While holes are being closed: the tasks before the gap have been moved together, those after it have not. */
    bool closing;
    uint32_t gap, gap_end;
    struct store_walk *walks; /* in progress */
};

/* NULL: a hole. */
static inline const struct task *version_at(const struct shared_array *tasks, uint32_t at)
{
    return *(const struct task *const *)shared_array_at(tasks, sizeof(struct task *), at);
}

/* Each sets t->change; the first also sets t->slot->at. */
void versions_add(struct versions *vs, const struct task *t);
void versions_replace(struct versions *vs, uint32_t at, const struct task *t);
void versions_remove(struct versions *vs, uint32_t at);
void versions_release(struct versions *vs);

#endif
