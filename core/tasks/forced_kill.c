/* Tasks that got SIGKILL because they outlasted their grace period. */
#include "core/tasks/tasks.h"

#include "core/launch/plan.h"
#include "core/tasks/kills.h"

enum { EXAMINED_TASKS = 100 };

/* Mesos tells the signal only in its message. Docker and a shell turn it into a status. */
static bool reports_sigkill(struct str message)
{
    return str_eq(message, STR("Command terminated with signal Killed")) ||
           str_eq(message, STR("Command exited with status 137")) ||
           str_eq(message, STR("Container exited with status 137"));
}

/* Since the scheduler has asked for the stop, or since the checks began to fail; -1 if neither has happened. */
static int64_t stopping_ms(const struct sched *s, const struct task *t, const struct status_update *u)
{
    for (const struct task_event *e = t->events; e < t->events + t->n_events; e++)
        if (status_in(e->status, TASKS_STOPPING)) return s->wall_ms - e->timestamp_ms;
    return u->health == HEALTH_BAD ? task_age_ms(s, t) : -1;
}

void forced_kill_note(struct sched *s, const struct task *t, const struct status_update *u, struct task_order *o)
{
    if (!reports_sigkill(u->message)) return;
    const struct launch_plan *plan = config_plan(t->config);
    if (!launch_runs_command(plan)) return;

    const struct api_command_task *c = launch_command(plan);
    double grace_secs = c->has_kill_grace_secs ? c->kill_grace_secs : COMMAND_TASK_DEFAULT_GRACE_SECS;
    const char *advice = "Raise \"stop\", or set \"stop_signal\" to the signal that stops the program.";

    /* An update has asked for a longer time. If the task has not got that, raising it again is no cure. */
    int64_t raised_ms = kill_raised_stop_ms(s, t);
    if (raised_ms && stopping_ms(s, t, u) >= raised_ms / 1000 * 1000)
        grace_secs = (double)raised_ms / 1000;
    else if (raised_ms)
        advice = "The longer \"stop\" applies from the next task on.";

    /* The job has asked for SIGKILL. */
    if (grace_secs <= 0 || (plan->stop_signal && plan->stop_signal->number == STOP_SIGNAL_KILL)) return;

    /* An earlier SIGKILL has another sender, such as the kernel. Docker rounds the period down to seconds. */
    if (stopping_ms(s, t, u) < (int64_t)grace_secs * 1000) return;

    struct str note =
        arena_strf(&s->step.scratch, MESSAGE_FORCED_KILL "%g s, its grace period. %s", grace_secs, advice);

    /* The cause of a stop comes first, and an exit status last: task_exit(). */
    if (reports_sigkill(o->message)) {
        o->message = arena_strf(&s->step.scratch, "%s %.*s", note.p, STR_ARG(o->message));
        o->note = API_TASK_EVENT_NOTE_FORCED_KILL;
    } else {
        o->message = arena_strf(&s->step.scratch, "%.*s %s", STR_ARG(o->message), note.p);
    }
}

const struct task *forced_kill_latest(const struct job *j)
{
    const struct task *t = store_job_last_terminal(j);
    for (int n = 0; t && n < EXAMINED_TASKS; n++, t = store_job_previous(j, t))
        if (task_last_note(t) == API_TASK_EVENT_NOTE_FORCED_KILL) return t;
    return NULL;
}
