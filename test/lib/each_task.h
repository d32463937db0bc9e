/* Visits the tasks of a store in the order in which they were first stored, until `fn` returns false. */
#ifndef AURORA_TEST_EACH_TASK_H
#define AURORA_TEST_EACH_TASK_H

#include "core/store/store_impl.h"

static inline void store_each_task(const struct store *s, bool (*fn)(const struct task *t, void *arg), void *arg)
{
    for (uint32_t i = 0; i < s->versions.n; i++)
        if (version_at(&s->versions.tasks, i) && !fn(version_at(&s->versions.tasks, i), arg)) return;
}

#endif
