#include "core/store/new_tasks.h"

#include "core/store/store_impl.h"

#include <assert.h>

void new_tasks_add(struct new_tasks *t, struct store *s, const struct api_scheduled_task *api, struct config *config)
{
    if (t->n == t->cap) {
        t->cap = t->cap ? 2 * t->cap : 256;
        t->v = xrealloc(t->v, t->cap * sizeof(const struct task *));
        t->slots = xrealloc(t->slots, t->cap * sizeof(struct slot *));
    }
    struct slot *slot = store_slot_new(task_version_new(&s->strings, config, api, NULL));
    t->v[t->n] = task_ref(slot->task);
    t->slots[t->n++] = slot;
}

void new_tasks_store(struct new_tasks *t, struct store *s)
{
    assert(t->slots);
    store_add_slots(s, t->slots, t->n);
    free(t->slots);
    t->slots = NULL;
}

void new_tasks_release(struct new_tasks *t)
{
    for (uint32_t i = 0; i < t->n; i++) {
        task_unref(t->v[i]);
        if (!t->slots) continue;
        task_unref(t->slots[i]->task);
        free(t->slots[i]);
    }
    free(t->v);
    free(t->slots);
    *t = (struct new_tasks){ 0 };
}

const struct task *new_task_unstored(struct store *s, const struct api_scheduled_task *api, struct config *config)
{
    return task_version_new(&s->strings, config, api, NULL);
}
