/* getTasksStatus, getTasksWithoutConfigs. */
#include "core/jobs/commands.h"
#include "core/sched/read.h"

/* Only lists the tasks: they are converted while the response is encoded. */
static uint32_t fill_tasks(void *search, struct answer_tasks *tasks, struct arena *a)
{
    struct task_list l = task_search_result(search, a);
    tasks->v = l.v;
    tasks->n = l.n;
    return l.n;
}

static void answer_tasks(struct command *c, const struct api_task_query *sent, bool without_data)
{
    if (!sent) {
        command_fail_blank(c);
        return;
    }
    if (!command_ready(c)) return;
    struct api_schedule_status_result *r = ARENA_NEW(c->a, struct api_schedule_status_result);
    r->has_tasks = true;
    c->s->step.update->answer =
        (struct answer_tasks){ .without_data = without_data, .array = &r->tasks, .count = &r->n_tasks };
    command_result(c)->schedule_status_result = r;
    read_complete(c, fill_tasks, read_tasks(c, thrift_clone(&api_task_query_desc, sent, c->a), 0), true);
}

void cmd_get_tasks_status(struct command *c)
{
    const struct api_get_tasks_status_args *args = c->args;
    answer_tasks(c, args->query, false);
}

void cmd_get_tasks_without_configs(struct command *c)
{
    const struct api_get_tasks_without_configs_args *args = c->args;
    answer_tasks(c, args->query, true);
}
