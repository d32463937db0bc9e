/* Makes sure that no command outlives mesos-local. Each command runs in a session of its own. When mesos-local ends,
 * for whatever reason, a guard process kills the sessions that are left, and the processes with one of its marks. */
#ifndef AURORA_MESOS_LOCAL_GUARD_H
#define AURORA_MESOS_LOCAL_GUARD_H

#include "mesos/local/agent/process/process_marks.h"

#include <stdint.h>
#include <sys/types.h>

struct guard {
    pid_t pid; /* 0: it has not been started */
    int fd;
    struct process_marks marks; /* those that tasks may get */
};

/* Forks the guard, so it must be called before any thread starts. ERR_IO. */
int guard_start(struct guard *g);
void guard_add(struct guard *g, pid_t session);
void guard_remove(struct guard *g, pid_t session);
/* Has the guard kill a session, as session_signal() does, so that the caller need not search /proc. */
void guard_kill(struct guard *g, pid_t session);
/* Kills the sessions that were added and not removed, and waits until the guard has done so. */
void guard_stop(struct guard *g);

/* A process and what it has used, its ended children included. */
struct session_process {
    pid_t pid, parent, session;
    pid_t outer_session;  /* that of the parent of its session's leader */
    uint64_t runner_mark; /* process_marks_of_runner(), if it leads its session */
    double user_secs, system_secs;
    uint64_t memory_bytes;
};
/* All processes of the machine at one moment, so that the tasks share one pass through /proc. */
struct memory_census {
    struct session_process *processes; /* malloc'ed */
    uint32_t n, cap;
};
void memory_census_take(struct memory_census *c);
/* The session that a process of this one has started, as the scheduler's script does for the command. Without one, the
 * given session. */
pid_t session_of_command(pid_t session);
/* Sends a signal to all processes of both sessions, which it finds in /proc, and to the process groups with the same
 * numbers. */
void session_signal(pid_t session, int signo);

#endif
