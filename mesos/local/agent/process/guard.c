#include "mesos/local/agent/process/guard.h"

#include "core/base/err.h"
#include "mesos/local/agent/process/cgroups.h"

#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---------------- sessions ---------------- */

/* Reads /proc/PID/stat. False if the process has ended. */
static bool read_process(pid_t pid, struct session_process *ret)
{
    char text[KERNEL_FILE_BYTES];
    /* "pid (name) state ppid pgrp session ...". The name may contain any character, so look for the last ')'. */
    const char *at = strrchr(process_file_read(pid, "stat", text), ')');
    unsigned long parent, session, user, system, of_children, system_of_children, pages;
    if (!at || sscanf(at, ") %*c %lu %*d %lu %*d %*d %*u %*u %*u %*u %*u %lu %lu %lu %lu %*d %*d %*d %*d %*u %*u %lu",
                      &parent, &session, &user, &system, &of_children, &system_of_children, &pages) != 7)
        return false;
    double ticks = (double)sysconf(_SC_CLK_TCK);
    *ret = (struct session_process){ .pid = pid,
                                     .parent = (pid_t)parent,
                                     .session = (pid_t)session,
                                     .user_secs = (double)(user + of_children) / ticks,
                                     .system_secs = (double)(system + system_of_children) / ticks,
                                     .memory_bytes = (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) };
    return true;
}

/* Returns 0 at the end of /proc. */
static pid_t next_pid(DIR *proc)
{
    for (const struct dirent *e; (e = readdir(proc));)
        if (e->d_name[0] >= '1' && e->d_name[0] <= '9') return (pid_t)strtol(e->d_name, NULL, 10);
    return 0;
}

/* The session from which this one was started, or -1. */
static pid_t outer_session(pid_t session)
{
    struct session_process leader;
    if (!session || !read_process(session, &leader) || !leader.parent) return -1;
    return getsid(leader.parent);
}

pid_t session_of_command(pid_t session)
{
    if (getsid(session) != session) return session;
    DIR *proc = opendir("/proc");
    if (!proc) return session;

    /* Its id is a little higher, unless ids have wrapped around. */
    pid_t pid = 0;
    for (int wrapped = 0; wrapped <= 1 && !pid; wrapped++) {
        rewinddir(proc);
        while ((pid = next_pid(proc)))
            if ((pid < session) == wrapped && getsid(pid) == pid && outer_session(pid) == session) break;
    }
    closedir(proc);
    return pid ? pid : session;
}

void memory_census_take(struct memory_census *c)
{
    struct session_process p;
    c->n = 0;
    DIR *proc = opendir("/proc");
    if (!proc) return;
    for (pid_t pid; (pid = next_pid(proc));) {
        if (!read_process(pid, &p)) continue;
        p.outer_session = outer_session(p.session);
        if (p.pid == p.session) p.runner_mark = process_marks_of_runner(pid);
        ARRAY_GROW(c->processes, c->n + 1, c->cap);
        c->processes[c->n++] = p;
    }
    closedir(proc);
}

void session_signal(pid_t session, int signo)
{
    assert(session > 1); /* kill() would reach our own group, or every process */

    /* The first signal keeps a command from starting during the search. SIGKILL would remove the way to it. */
    kill(-session, signo == SIGKILL ? SIGSTOP : signo);
    pid_t inner = session_of_command(session);
    if (inner != session) kill(-inner, signo);
    if (signo == SIGKILL) kill(-session, signo);

    DIR *proc = opendir("/proc");
    if (!proc) return;
    /* The group has had the signal, and a second SIGTERM makes many servers exit without draining. */
    for (pid_t pid; (pid = next_pid(proc));) {
        pid_t its = getsid(pid);
        if ((its == session || its == inner) && getpgid(pid) != its) kill(pid, signo);
    }
    closedir(proc);
}

/* ---------------- the guard ---------------- */

enum order { ORDER_ADD, ORDER_REMOVE, ORDER_KILL };

struct message {
    enum order order;
    pid_t session;
};

/* False when mesos-local has ended. */
static bool next_message(int fd, struct message *ret)
{
    ssize_t n;
    do {
        n = read(fd, ret, sizeof(*ret));
    } while (n < 0);
    return n == (ssize_t)sizeof(*ret);
}

static void forget(pid_t *v, size_t *n, pid_t session)
{
    for (size_t i = 0; i < *n; i++) {
        if (v[i] != session) continue;
        v[i] = v[--*n];
        return;
    }
}

static _Noreturn void guard_main(int fd, struct process_marks marks)
{
    pid_t *sessions = NULL;
    size_t n = 0, cap = 0;
    setsid();            /* so that Ctrl-C does not reach the guard */
    process_marks_end(); /* if mesos-local is itself a task, the guard must outlast it */
    signal(SIGINT, SIG_IGN);
    signal(SIGTERM, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    prctl(PR_SET_NAME, "mesos-guard");
    for (struct message m; next_message(fd, &m);) {
        if (m.order == ORDER_ADD) {
            ARRAY_GROW(sessions, n + 1, cap);
            sessions[n++] = m.session;
        }
        if (m.order == ORDER_REMOVE) forget(sessions, &n, m.session);
        if (m.order == ORDER_KILL) session_signal(m.session, SIGKILL);
    }
    for (size_t i = 0; i < n; i++) session_signal(sessions[i], SIGKILL);
    process_marks_kill(marks);
    _exit(0);
}

/* Closes all inherited files. Otherwise a program that reads the output of mesos-local would wait for the guard to
 * end. */
static void close_others(int keep)
{
    int null = open("/dev/null", O_RDWR);
    for (int fd = 0; fd < 3; fd++) dup2(null, fd);
    for (int fd = 3; fd < 256; fd++)
        if (fd != keep) close(fd);
}

int guard_start(struct guard *g)
{
    int fds[2];
    struct process_marks marks;
    if (!process_marks_draw(&marks) || pipe2(fds, O_CLOEXEC)) return ERR_IO;
    pid_t pid = fork();
    if (pid == 0) {
        close_others(fds[0]);
        guard_main(fds[0], marks);
    }
    close(fds[0]);
    if (pid < 0) {
        close(fds[1]);
        return ERR_IO;
    }
    fcntl(fds[1], F_SETFL, O_NONBLOCK);
    *g = (struct guard){ pid, fds[1], marks };
    return 0;
}

static void tell(struct guard *g, enum order order, pid_t session)
{
    if (!g->pid) return;
    /* A pipe takes a message as a whole or not at all. If it is full, the guard is dead. */
    (void)!write(g->fd, &(struct message){ order, session }, sizeof(struct message));
}

void guard_add(struct guard *g, pid_t session)
{
    tell(g, ORDER_ADD, session);
}

void guard_remove(struct guard *g, pid_t session)
{
    tell(g, ORDER_REMOVE, session);
}

void guard_kill(struct guard *g, pid_t session)
{
    tell(g, ORDER_KILL, session);
}

void guard_stop(struct guard *g)
{
    if (!g->pid) return;
    close(g->fd);
    waitpid(g->pid, NULL, 0);
    *g = (struct guard){ 0 };
}
