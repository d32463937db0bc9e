/* The signals that the field `stop_signal` may name. */
#ifndef AURORA_CORE_LAUNCH_STOP_SIGNAL_H
#define AURORA_CORE_LAUNCH_STOP_SIGNAL_H

#include "core/thrift/job_options.h"

struct stop_signal {
    const char *name;    /* "SIGINT" */
    int number;          /* on Linux */
    bool shell_survives; /* a shell that is waiting for a program neither exits nor passes it on */
};

enum { STOP_SIGNAL_KILL = 9, STOP_SIGNAL_TERM = 15 };

/* With or without "SIG", in any letter case. NULL if no such signal can stop a task. */
const struct stop_signal *stop_signal_named(struct str name);
/* NULL if the job has not chosen one. */
const struct stop_signal *stop_signal_of(const struct api_task_config *task);

#endif
