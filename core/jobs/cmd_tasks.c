/* getTasksStatus, getTasksWithoutConfigs. */
#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/jobs/commands.h"
#include "core/sched/command.h"

/* The tasks that match, kept until the answer is encoded. A query without criteria does not look at any task. */
static struct task_list find_tasks(struct command *c, const struct api_task_query *q)
{
    struct step *st = &c->s->step;
    bool many = store_task_count(c->s->store) > LIMIT_STEP_PINS;
    if (many && store_query_is_unlimited(q)) return command_page(step_pin_all(st), q);
    struct task_list l = command_page(store_query(c->s->store, q, c->a), q);
    if (l.n > LIMIT_STEP_PINS) step_pin_all(st);
    for (uint32_t i = 0; i < l.n && l.n <= LIMIT_STEP_PINS; i++) step_pin(st, l.v[i]);
    return l;
}

/* Only lists the tasks: converting 100,000 of them takes longer than a step may. */
static void answer_tasks(struct command *c, const struct api_task_query *sent, bool without_data)
{
    struct api_task_query *q = command_normal(c, &api_task_query_desc, sent);
    if (!q) {
        command_fail_blank(c);
        return;
    }
    if (!command_ready(c)) return;
    struct task_list l = find_tasks(c, q);
    struct api_schedule_status_result *r = ARENA_NEW(c->a, struct api_schedule_status_result);
    r->has_tasks = true;
    c->s->step.update->answer = (struct answer_tasks){ l.v, l.n, without_data, &r->tasks, &r->n_tasks };
    command_result(c)->schedule_status_result = r;
    command_workload(c, "scheduler_thrift_workload", l.n);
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
