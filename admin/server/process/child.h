/* A program that the scheduler runs, such as lego or restic. All functions block, so they need a thread of their own.
 * The program inherits no descriptor of the scheduler, and is killed when that thread ends, also in a crash. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_CHILD_H
#define AURORA_ADMIN_SERVER_PROCESS_CHILD_H

#include "core/base/arena.h"
#include "core/base/buf.h"

#include <stdatomic.h>
#include <sys/types.h>

enum child_data {
    CHILD_NO_DATA,
    /* Its standard input ends only by child_end_input(), and not when the scheduler dies. So it cannot take a part of
     * its input for the whole. */
    CHILD_READS_DATA,
    CHILD_WRITES_DATA, /* to its standard output */
};

struct child {
    /* Set by the caller. */
    enum child_data data;
    const atomic_bool *is_cancelled;
    int limit_secs; /* 0: none */

    pid_t pid;
    int data_fd;
    struct buf messages; /* the end of its output, apart from data; the caller releases it */
    bool was_stopped;    /* child_finish() has had to end it */
    int status;          /* of waitpid(), after child_finish() */

    /* private */
    int message_fd;
    uint64_t deadline_ns;
};

/* The scheduler's variables for proxies and CAs, and those with one of the prefixes, after `own`. Both lists end with
 * NULL. The first of each name counts. */
char **child_environment(const char *const *own, const char *const *prefixes, struct arena *a);

/* Looks argv[0] up in PATH. Returns an errno, or 0 if child_finish() must follow. */
int child_start(struct child *c, const char *const *argv, char *const *environment);
/* Collects its messages, and does not wait. False if it has exited, is cancelled, or has reached its limit. */
bool child_goes_on(struct child *c);
bool child_write(struct child *c, const void *bytes, size_t n);
void child_end_input(struct child *c);
/* Appends up to n bytes. False at their end, and if it is cancelled or has reached its limit. */
bool child_read(struct child *c, struct buf *out, size_t n);
/* Ends it now. That also fails another thread's write to data_fd. */
void child_stop(struct child *c);
/* Waits for its exit, or stops it. Returns whether it has exited by itself with status 0. */
bool child_finish(struct child *c);

#endif
