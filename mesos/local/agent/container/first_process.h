/* The first process of a container, reached through the kernel and so without its engine. */
#ifndef AURORA_MESOS_LOCAL_FIRST_PROCESS_H
#define AURORA_MESOS_LOCAL_FIRST_PROCESS_H

#include "mesos/local/agent/answer.h"

#include <stdbool.h>
#include <sys/types.h>

/* A zeroed one is closed. */
struct first_process {
    int fd; /* a pidfd, which never leads to a later process with the same number */
};

/* Whether the process with this number is in the cgroup of the container with this id. It is open only after a yes.
 * The engine's numbers mean nothing here if mesos-local has another PID namespace, or another machine. */
enum answer first_process_open(struct first_process *p, pid_t pid, const char *container_id);
void first_process_close(struct first_process *p);

/* Both return false for a closed one. */
bool first_process_is_alive(const struct first_process *p);
bool first_process_signal(const struct first_process *p, int signo);

/* Enlarges the pipes of its output, so that it can go on writing while Docker does not read them. */
void first_process_widen_output(pid_t pid);

/* The number of a signal as Docker names it: "SIGINT", "int", "2" or "SIGRTMIN+3". 0: unknown. */
int signal_number(const char *name);

#endif
