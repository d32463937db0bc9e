/* The records that Mesos's command executor writes to the stderr file of its task, or that of a group to its own. */
#ifndef AURORA_MESOS_LOCAL_EXECUTOR_LOG_H
#define AURORA_MESOS_LOCAL_EXECUTOR_LOG_H

#include "mesos/local/agent/sandbox/sandbox.h"

/* Opens the file for appending, without blocking on whatever the task has put there. -1 on failure. */
int executor_log_open(const struct sandbox *s);
/* Appends an INFO record in glog's format. `source` is "file.cpp:line". */
void executor_log(const struct sandbox *s, const char *source, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Creates the file with the records that precede a command. */
void executor_log_launch(const struct sandbox *s, const struct task *t);

#endif
