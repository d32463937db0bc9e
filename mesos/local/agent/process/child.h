/* Runs a helper program, such as the client of a container engine, as the user of mesos-local, and collects what it
 * writes. */
#ifndef AURORA_MESOS_LOCAL_CHILD_H
#define AURORA_MESOS_LOCAL_CHILD_H

#include "core/base/str.h"
#include "mesos/local/agent/process/guard.h"

#include <uv.h>

struct child;

/* Valid during the callback. */
struct child_result {
    int status;         /* 128 + N after signal N, and 127 if the program could not be started */
    const char *output; /* the beginning of its standard output */
    const char *error;  /* the end of its standard error, in one line */
};

struct child_config {
    uv_loop_t *loop;
    struct guard *guard;
    char **argv;
    const char *cwd;          /* NULL: that of mesos-local */
    char **env;               /* NULL: that of mesos-local */
    struct str input;         /* it can be opened as /dev/stdin, and is never on a disk */
    int stdout_fd, stderr_fd; /* files to append to; 0: none */
    uint64_t timeout_ms;      /* then it is killed; 0: never */
    /* Called once, from the loop. The child no longer exists. */
    void (*on_end)(const struct child_result *result, void *arg);
    void *arg;
};

/* The configuration and its files are not needed afterwards. */
struct child *child_start(const struct child_config *c);
/* on_end still follows. NULL is accepted. */
void child_kill(struct child *child);

#endif
