/* Runs one command in a container through Docker's socket. Unlike the exit status of `docker exec`, the result tells a
 * failure of the command from one of Docker. */
#ifndef AURORA_MESOS_LOCAL_DOCKER_EXEC_H
#define AURORA_MESOS_LOCAL_DOCKER_EXEC_H

#include "mesos/local/agent/container/engine.h"

struct docker_exec;

enum exec_end {
    EXEC_EXITED,    /* or the container is unable to start it */
    EXEC_TIMED_OUT, /* it still runs */
    EXEC_UNKNOWN,   /* Docker has failed; the command may still run */
};

struct docker_exec_config {
    const struct engine *engine;
    const char *container; /* its name; only read by docker_exec_start(), as are the next two */
    const struct words *argv;
    const char *variable; /* NAME=value, in addition to the container's */
    bool sees_processes;  /* Docker's process ids are ours */
    int output_fd;        /* for both streams; it is closed at the end; -1: none */
    /* Called once, from the loop. The exec has been freed. The status counts with EXEC_EXITED. */
    void (*on_end)(enum exec_end end, int status, void *arg);
    void *arg;
};

struct docker_exec *docker_exec_start(const struct docker_exec_config *c);
/* Stops waiting for the command. on_end follows, perhaps before this returns. */
void docker_exec_time_out(struct docker_exec *e);
/* Frees it. No on_end follows. */
void docker_exec_cancel(struct docker_exec *e);

#endif
