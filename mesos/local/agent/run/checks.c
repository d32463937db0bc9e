/* Connects a run with its health checks. */
#include "mesos/local/agent/run/run_impl.h"

#include "mesos/local/agent/health.h"
#include "mesos/local/agent/stored_run.h"

void run_note_health(bool healthy, bool kill, void *arg)
{
    struct run *run = arg;

    /* The checks of a task that has exited fail, but its exit is what ends it. */
    if (run->runtime->is_alive(run) == ANSWER_NO) kill = false;

    run->checks.was_healthy |= healthy;
    run->checks.have_failed |= kill;
    stored_run_update(run);
    if (run->task) master_task_health(run->config->master, run->task, healthy, kill, run_now_ms(run));
}

static void on_answer(int64_t request, void *arg)
{
    struct run *run = arg;
    if (run->task) master_task_checked(run->config->master, run->task, request, run_now_ms(run));
}

void runner_check(void *handle, int64_t request)
{
    struct run *run = handle;
    if (run->health) health_request(run->health, request);
}

void run_start_checks(struct run *run)
{
    const struct container *holder = group_network(run->member.group);
    if (run->state != RUN_RUNNING || !run->info->health_check || run->health) return;
    if (run->runtime->is_alive(run) == ANSWER_NO) return;

    /* An adopted task may be seen before the holder of its network. on_network() then calls this again. */
    if (group_has_network(run->member.group) && !holder) return;

    struct health_config c = { .loop = run->config->loop,
                               .client = run->r->client,
                               .check = run->info->health_check,
                               .task_id = run->info->task_id->value,
                               .sandbox = &run->sandbox,
                               .env = run->env,
                               .hosts_file = run->hosts_file,
                               .binds = &run->binds,
                               .isolation = &run->isolation,
                               .container = run->container,
                               .network = holder ? holder : run->container,
                               .has_docker_executor = run->info->container && run->info->container->docker,
                               .guard = run->config->guard,
                               .mark = run->mark,
                               .has_passed = run->checks.was_healthy,
                               .on_result = run_note_health,
                               .on_answer = on_answer,
                               .arg = run };
    run->health = health_start(&c);
    run->open_parts++;
}

void run_stop_checks(struct run *run)
{
    if (run->health) health_close(run->health, run_part_closed);
    run->health = NULL;
}
