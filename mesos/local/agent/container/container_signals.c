/* Stops a container. Signals for one of Docker go straight to its process if they can, since the daemon may be down. */
#include "mesos/local/agent/container/container_impl.h"

#include "core/base/logline.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum { KILL_WAIT_MS = 10000 };

void container_abandon(struct container *c)
{
    if (container_is_watched(c)) c->driver->abandon(c);
}

static void note_signalled(struct container *c)
{
    c->progress.is_signalled = true;
    container_note_progress(c);
}

static void on_signal_sent(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->signal = NULL;
    /* An engine that has lost the container, or hangs, must not keep the task alive. */
    if (result->status && c->order == ORDER_KILL_SENT && !c->progress.has_exited) container_abandon(c);
    if (!result->status) note_signalled(c);
    if (c->order == ORDER_KILL) container_send_signal(c);
    container_close_if_idle(c);
}

static void on_group_signalled(const struct child_result *result, void *arg)
{
    struct container *c = arg;
    c->signal = NULL;
    /* In an image without a shell, only the first process can be reached. */
    c->config.stop = CONTAINER_STOP_FIRST;
    if (!result->status) note_signalled(c);
    if (result->status || c->order == ORDER_KILL) container_send_signal(c);
    container_close_if_idle(c);
}

/* The id that a process has in its own PID namespace. */
static int own_pid_of(pid_t pid)
{
    char line[256];
    (void)snprintf(line, sizeof(line), "/proc/%d/status", (int)pid);
    FILE *status = fopen(line, "re");
    if (!status) return pid;
    while (fgets(line, sizeof(line), status))
        if (str_has_prefix(str_c(line), "NSpid:\t")) pid = (pid_t)strtol(strrchr(line, '\t'), NULL, 10);
    (void)fclose(status);
    return pid;
}

/* An engine signals only the first process, so a shell in the container signals the group. */
static void signal_group(struct container *c)
{
    char command[48];
    pid_t inner = session_of_command(c->pid);
    int n = snprintf(command, sizeof(command), "kill -TERM -%d", own_pid_of(c->pid));
    if (inner != c->pid) (void)snprintf(command + n, sizeof(command) - (size_t)n, " -%d", own_pid_of(inner));
    char *argv[] = { (char *)c->config.engine->program, "exec", c->name, "/bin/sh", "-c", command, NULL };
    struct child_config config = engine_call(c->config.engine, argv, on_group_signalled, c);
    c->signal = child_start(&config);
}

static void on_kill_overdue(uv_timer_t *timer)
{
    struct container *c = timer->data;
    logline(LOG_WARN, "container-kill-overdue", "name=%s", c->name);
    container_abandon(c);
}

/* Returns false if the engine has to send it. */
static bool signal_directly(struct container *c)
{
    if (!container_is_detached(c) || !c->progress.pid) return false;
    if (!first_process_is_alive(&c->process)) return true;

    if (c->order == ORDER_KILL) {
        if (!first_process_signal(&c->process, SIGKILL)) return false;
        c->order = ORDER_KILL_SENT;
        return true;
    }

    /* The first process leads its group. The scheduler's script starts the command in another one. */
    pid_t pid = c->progress.pid;
    if (c->config.stop == CONTAINER_STOP_ALL) {
        pid_t inner = session_of_command(pid);
        if (kill(-pid, SIGTERM) != 0) return false;
        if (inner != pid && inner > 1) (void)kill(-inner, SIGTERM);
    } else if (!first_process_signal(&c->process, c->progress.stop_signal)) {
        return false;
    }
    note_signalled(c);
    return true;
}

void container_send_signal(struct container *c)
{
    if (!container_is_watched(c) || c->progress.has_exited || c->order == ORDER_KILL_SENT) return;
    assert(c->order != ORDER_RUN);

    /* A second stop signal makes many servers exit without draining. */
    if (c->progress.is_signalled && c->order == ORDER_STOP) return;

    if ((!c->signal || c->order == ORDER_KILL) && signal_directly(c)) return;
    if (c->state != CONTAINER_RUNNING) return;

    /* One call at a time. SIGKILL does not wait for one that hangs, and follows when that has ended. */
    if (c->signal) {
        if (c->order == ORDER_KILL) child_kill(c->signal);
        return;
    }

    if (c->config.stop == CONTAINER_STOP_ALL && c->order == ORDER_STOP && c->pid > 1) {
        signal_group(c);
        return;
    }
    if (c->order == ORDER_KILL) c->order = ORDER_KILL_SENT;
    c->signal =
        container_call(c, "kill", "--signal", c->order == ORDER_KILL_SENT ? "KILL" : c->stop_signal, on_signal_sent);
}

void container_terminate(struct container *c)
{
    if (c->order != ORDER_RUN) return;
    c->order = ORDER_STOP;
    /* A pull can be abandoned. A container that is being created or started is signalled when that is over. */
    if (c->state == CONTAINER_PULLING) child_kill(c->step);
    container_send_signal(c);
}

void container_kill(struct container *c)
{
    if (c->order < ORDER_KILL) {
        c->order = ORDER_KILL;
        if (container_is_watched(c)) uv_timer_start(&c->kill_timer, on_kill_overdue, KILL_WAIT_MS, 0);
    }
    if (c->state == CONTAINER_PULLING) {
        child_kill(c->step);
    } else if (c->state == CONTAINER_KEPT) {
        container_remove(c);
    } else if (c->progress.has_run) {
        container_send_signal(c);
    } else {
        container_abandon(c);
    }
}
