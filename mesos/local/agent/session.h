/* One command of LAUNCH_NESTED_CONTAINER_SESSION: a process beside a task, with pipes or a terminal. It always has the
 * task's user, directory and environment. When it exits, the processes that it has started are killed. */
#ifndef AURORA_MESOS_LOCAL_SESSION_H
#define AURORA_MESOS_LOCAL_SESSION_H

#include "mesos/local/agent/run.h"

#include <sys/ioctl.h>

struct session;

struct session_config {
    uv_loop_t *loop;
    struct guard *guard;
    const struct run *run;   /* only during session_start() */
    const char *script;      /* likewise */
    struct winsize terminal; /* ws_row is 0 without one */
    void (*on_output)(bool is_stderr, struct str data, void *arg);
    /* The input of session_write() has been written, or has failed. */
    void (*on_written)(bool ok, void *arg);
    /* The last call: all output has been passed on, and the session is freed. The status is that of waitpid(2). */
    void (*on_end)(int status, void *arg);
    /* The time is one of uv_now(). */
    bool (*has_docker_failed_since)(uint64_t since_ms, void *arg);
    void *arg;
};

/* Returns NULL if the process cannot start, with libuv's error in *ret_err. */
struct session *session_start(const struct session_config *c, int *ret_err);
/* Takes over the data, and closes the input afterwards if `eof` is set. One write at a time. False: the input is
 * closed, and on_written is not called. */
bool session_write(struct session *s, struct buf *data, bool eof);
void session_resize(struct session *s, struct winsize size);
void session_pause(struct session *s, bool paused);
/* on_end follows, once the remaining output has been read. */
void session_kill(struct session *s);

#endif
