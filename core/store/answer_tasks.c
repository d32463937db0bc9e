#include "core/store/answer_tasks.h"

#include "core/store/task.h"
#include "core/thrift/command_task.h"

struct api_scheduled_task *task_without_data(const struct task *t, struct arena *a)
{
    struct api_scheduled_task *task = ARENA_NEW(a, struct api_scheduled_task);
    task_to_api(t, task, a);
    const struct api_task_config *stored = task->assigned_task->task;
    if (!stored->executor_config) return task;

    struct api_task_config *copy = ARENA_COPY(a, stored);
    task_set_executor(copy, stored->executor_config->name, (struct long_str){ 0 }, a);
    task->assigned_task->task = copy;
    return task;
}

static const void *convert_task(const void *source, uint32_t i, struct arena *a)
{
    const struct answer_tasks *tasks = source;
    if (tasks->without_data) return task_without_data(tasks->v[i], a);

    struct api_scheduled_task *task = ARENA_NEW(a, struct api_scheduled_task);
    task_to_api(tasks->v[i], task, a);
    return task;
}

void answer_tasks_prepare(struct answer_tasks *tasks, struct arena *a)
{
    answer_fill *fill = tasks->work.fill;
    tasks->work.fill = NULL;
    if (fill) *tasks->work.n_items = fill(tasks->work.arg, tasks, a);
}

void answer_tasks_complete(struct answer_tasks *tasks, struct arena *a)
{
    answer_tasks_prepare(tasks, a);
    if (!tasks->n) return;
    struct api_scheduled_task *array = ARENA_ARRAY(a, struct api_scheduled_task, tasks->n);
    for (uint32_t i = 0; i < tasks->n; i++) array[i] = *(const struct api_scheduled_task *)convert_task(tasks, i, a);
    *tasks->array = array;
    *tasks->count = tasks->n;
    tasks->n = 0;
}

struct tlazy_list answer_tasks_lazy(const struct answer_tasks *tasks)
{
    return (struct tlazy_list){ .field = tasks->array, .n = tasks->n, .element = convert_task, .source = tasks };
}

size_t answer_tasks_estimate_size(const struct answer_tasks *tasks, size_t enough)
{
    size_t size = tasks->work.fill ? enough + 1 : 0;
    for (uint32_t i = 0; i < tasks->n && size <= enough; i++) size += task_bytes(tasks->v[i]);
    return size;
}
