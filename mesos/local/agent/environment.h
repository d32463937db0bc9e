/* The environment of a command. It contains the variables that an agent and its command executor set
 * (src/slave/slave.cpp and src/launcher/executor.cpp of Mesos) and those of the task. Nothing is inherited from
 * mesos-local. */
#ifndef AURORA_MESOS_LOCAL_ENVIRONMENT_H
#define AURORA_MESOS_LOCAL_ENVIRONMENT_H

#include "mesos/local/master/master.h"

#define ENVIRONMENT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* A list for execve(). The caller frees it with words_free(). */
char **environment_new(const struct task *t, const Mesos__TaskInfo *info, const char *sandbox);

#endif
